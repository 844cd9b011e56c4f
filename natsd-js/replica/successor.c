/*
 * A copy that has left its group asks the stream's present leader whether it has all of the copy's
 * messages.
 *
 * The request is the one for stream info, which nats-server answers too.  A natsd after 1.1.0 adds
 * its timestamp for the copy's last sequence, which shows whether both have the same message there.
 *
 * Without a leader every replica answers, but none can pass its messages on.  So the copy stays,
 * unless its server is assigned again: the election may then need that server's vote, which it
 * cannot give before the old copy is gone.  Only an equal timestamp counts in that case.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/replica/loss_match.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/stream_info.h"

/* The timestamp of message `seq`; 0 if there is no such message, or it cannot be read. */
static int64_t
time_of(const struct js_stream *s, uint64_t seq, enum result *result)
{
	struct store_message m;
	struct err err;

	*result = s->offline != NULL ? RESULT_NONE : STORE_TRY(stream_load(s->stored, seq, &m, &err));
	return (*result == RESULT_OK ? m.time : 0);
}

bool
successor_write_time(struct json_out *j, const struct replica *r, uint64_t seq)
{
	enum result result;
	int64_t time = time_of(r->stream, seq, &result);

	json_ku64_oe(j, "natsd_time", (uint64_t)time);
	return (!is_unfinished(result));
}

static bool
may_omit_losses(struct json_value state)
{
	struct json_value list = pick(pick(state, "lost"), "msgs"), item;
	unsigned n = 0;

	for (size_t at = 0; n < LOST_SHOWN && pick_next(list, &at, &item);)
		n++;
	return (n == LOST_SHOWN);
}

/* Whether the copy with this state reaches `seq`, and has lost no message to damage that ours may hold. */
static bool
covers(const struct js_stream *s, struct json_value state, uint64_t seq)
{
	uint64_t lost = loss_match_state(s->stored, state, UINT64_MAX).needs;

	if (may_omit_losses(state))
		return (false);
	return (pick_u64(state, "last_seq") >= seq && (lost == 0 || lost < stream_first_seq(s->stored)));
}

static void
take_info(struct request *rq, void *replica)
{
	struct json_value info = pick_document(rq->msg.payload);
	uint64_t theirs = pick_u64(info, "natsd_time"), seq = call_part(rq);
	struct replica *r = replica;
	struct asset *a = asset_find(r->cluster, r->stream->account->name, r->stream->name, STR_NONE);
	enum result result;
	uint64_t own = (uint64_t)time_of(r->stream, seq, &result);
	bool leads = pick(pick(info, "cluster"), "leader").kind == JSON_STRING, are_known = own != 0 && theirs != 0;

	if (a == NULL || is_unfinished(result) || !covers(r->stream, pick(info, "state"), seq) || (are_known && own != theirs))
		return;
	if (!leads && !(are_known && asset_is_here(a)))
		return;
	r->log.successor.has_up_to = seq;
	asset_unsettle(a);
}

void
successor_ask(struct replica *r)
{
	const struct asset *a = asset_find(r->cluster, r->stream->account->name, r->stream->name, STR_NONE);
	uint64_t last = stream_last_seq(r->stream->stored);
	struct call *call = &r->log.successor.call;
	char subject[CALL_SUBJECT_MAX];
	struct json_out j;

	if (a == NULL || successor_has_all(r))
		return;
	if (!call_is_open(call))
		call_begin(call, r->stream->js, take_info, r);
	call_body_begin(r->stream->js, &j);
	json_ku64(&j, "time_of", last);
	call_send(call, asset_info_subject(a, subject), last, call_body_end(&j));
}

bool
successor_has_all(const struct replica *r)
{
	const struct js_stream *s = r->stream;

	return ((s->offline == NULL && stream_messages(s->stored) == 0) || r->log.successor.has_up_to >= stream_last_seq(s->stored));
}
