/*
 * Where a new consumer starts depends on the end of its stream.  Its first leader therefore chooses the
 * start only when its own copy has all that the stream's leader had after the creation.  The other
 * members take the start from the log.
 */
#include "config.h"

#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/task.h"

static bool
copy_is_current(struct replica *r)
{
	const struct replica *copy = r->stream->replica;
	const struct roll_call *call;

	if (stream_awaits_repair(r->stream->stored))
		return (false);
	if (copy->duty == DUTY_LEAD)
		return (true);
	if (!replica_has_log(copy) || sync_is_fetching(copy->log.stage) || replica_assignment(r) == NULL)
		return (false);
	call = roll_call_poll(&r->roll_call, r, asset_of(r)->index);
	return (copy->group.status.leader != 0 && !group_is_elected(&copy->group) &&
	    peers_has(&call->present, copy->group.status.leader) &&
	    stream_last_seq(r->stream->stored) >= call->last_seq);
}

enum result
consumer_start(struct replica *r)
{
	struct js_stream *s = r->stream;
	enum result result;

	if (r->start == START_CHOSEN)
		return (RESULT_OK);
	if (r->start == START_OPEN) {
		if ((result = js_stream_ready(s, 0)) != RESULT_OK)
			return (result);
		if (!copy_is_current(r))
			return (WAIT_PEER);
		consumer_seek(r->consumer, 0);
		r->start = START_SEEKING;
	}
	if (js_stream_is_busy(s))
		return (WAIT_STREAM);
	r->start = START_CHOSEN;
	replica_changed(r);
	return (RESULT_OK);
}

void
consumer_start_is_logged(struct replica *r)
{
	if (replica_lacks_start(r)) {
		consumer_follow_log(r->consumer);
		r->start = r->start == START_SEEKING ? START_OVERTAKEN : START_CHOSEN;
		replica_changed(r);
	}
	task_resume_sweeps(r->stream);
	replica_due(r, r->stream->js->now); /* the reply to its creation has waited */
}
