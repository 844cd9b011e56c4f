/*
 * Where a new consumer starts depends on the end of its stream.  Its first leader therefore chooses the
 * start only when its own copy has all that the stream's leader had after the creation.  The other
 * members take the start from the log.
 */
#include "config.h"

#include "natsd-js/replica/replica.h"

#define BEHIND_NS (100 * NS_PER_MS) /* between two looks at a copy that catches up */

/* Returns when to look again; 0: it is current. */
static int64_t
await_copy(struct replica *r)
{
	const struct replica *copy = r->stream->replica;
	int64_t now = r->stream->js->now;
	struct peers present;

	if (stream_awaits_repair(r->stream->stored))
		return (now + BEHIND_NS);
	if (copy->duty == DUTY_LEAD)
		return (0);
	if (!copy->logged || copy->log.catchup != NULL || replica_assignment(r) == NULL)
		return (now + (copy->logged ? BEHIND_NS : BUSY_RETRY_NS));
	present = roll_call_poll(&r->roll_call, r);
	if (copy->group.status.leader == 0 || group_is_elected(&copy->group) ||
	    !peers_has(&present, copy->group.status.leader))
		return (now + BEHIND_NS); /* an answer wakes it */
	return (stream_last_seq(r->stream->stored) >= roll_call_last_seq(r->roll_call) ? 0 : now + NS_PER_MS);
}

static void
finish(struct replica *r)
{
	r->unstarted = false;
	replica_changed(r);
}

bool
consumer_start(struct replica *r)
{
	struct js_stream *s = r->stream;
	int64_t at = s->js->now + BUSY_RETRY_NS;

	if (!r->unstarted && !r->seeking)
		return (true);
	if (!r->seeking && !js_stream_is_busy(s) && lane_has_room(s->lane, 0) && (at = await_copy(r)) == 0) {
		consumer_seek(r->consumer, 0);
		r->seeking = true;
		at = s->js->now + NS_PER_MS;
	}
	if (!r->seeking || js_stream_is_busy(s)) {
		replica_due(r, at);
		return (false);
	}
	r->seeking = false;
	finish(r);
	return (true);
}

void
consumer_start_is_logged(struct replica *r)
{
	if (r->unstarted) {
		(void)r->consumer->log->shown(r->consumer, true);
		finish(r);
	}
	replica_due(r, r->stream->js->now); /* the reply to its creation has waited */
}
