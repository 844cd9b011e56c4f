/*
 * A dropped copy asks the stream's present leader whether it has all of the copy's messages.
 *
 * The request is the one for stream info, which nats-server answers too.  A natsd after 1.1.0 adds
 * its timestamp for the copy's last sequence, which shows whether both have the same message there.
 * With each request it also reads some of its messages, so that its list of losses includes damage
 * that no reader has met yet.  A nats-server lists no losses, and is asked for each message (read_back.h).
 *
 * Without a leader every replica answers, but none can pass its messages on.  So the copy stays,
 * unless its server is assigned again: the election may then need that server's vote, which it
 * cannot give before the old copy is gone.  Only an equal timestamp counts in that case.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/replica/loss_match.h"
#include "natsd-js/replica/read_back.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/stream_info.h"

/* Without a leader, the check stays with one replica until that has been silent for so long. */
#define SILENCE_NS NS_PER_S

/* The timestamp of message `seq`; 0 if there is no such message, or it cannot be read. */
static int64_t
time_of(const struct js_stream *s, uint64_t seq, enum result *result)
{
	struct store_message m;
	struct err err;

	*result = s->offline != NULL ? RESULT_NONE : STORE_TRY(stream_load(s->stored, seq, &m, &err));
	return (*result == RESULT_OK ? m.time : 0);
}

/* ---- answering ---- */

/* Reads messages after *done, up to `last`, for one time slice.  The store records any damage. */
static enum result
read_slice(struct stream *stored, uint64_t *done, uint64_t last)
{
	struct store_message m;
	enum result result;

	do {
		steps_take(1);
		if ((result = read_back_next_message(stored, *done + 1, &m)) == RESULT_OK || result == RESULT_NONE)
			*done = result == RESULT_OK && m.seq < last ? m.seq : last;
	} while (result == RESULT_OK && *done < last && !steps_spent());
	return (result);
}

enum result
successor_answer(struct json_out *j, const struct replica *r, struct json_value question)
{
	uint64_t last = pick_u64(question, "time_of"), after = pick_u64(question, "read_after"), done = after;
	enum result result = RESULT_OK;
	int64_t time = last == 0 ? 0 : time_of(r->stream, last, &result);

	if (last == 0 || is_unfinished(result))
		return (result);
	if (r->stream->lane->index != STORAGE_FILE)
		done = last;
	else if (after < last && is_unfinished(result = read_slice(r->stream->stored, &done, last)) && done == after)
		return (result);
	json_ku64_oe(j, "natsd_time", (uint64_t)time);
	json_key(j, "natsd_read");
	json_object_begin(j);
	write_peer(j, "peer", r->cluster->self);
	json_ku64(j, "after", after);
	json_ku64(j, "up_to", done);
	json_object_end(j);
	return (RESULT_OK);
}

/* ---- asking ---- */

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

static uint64_t
leader_of(struct json_value info)
{
	struct arena memory = ARENA_INIT;
	struct str name = pick_str(pick(info, "cluster"), "leader", &memory);
	uint64_t peer = name.n > 0 ? peer_of_name(name) : 0;

	arena_free(&memory);
	return (peer);
}

/* Takes a natsd's report of the messages that it has read, and asks it to read on.  Returns true
 * once it has read all up to `last`.  What another server has read does not count. */
static bool
take_reading(struct replica *r, struct json_value read, uint64_t last, bool leads)
{
	struct successor *x = &r->log.successor;
	uint64_t peer = pick_peer(read, "peer"), up_to = pick_u64(read, "up_to");

	if (peer != x->peer) {
		if (!leads && x->read_up_to > 0 && r->stream->js->now - x->read_at < SILENCE_NS)
			return (false);
		x->peer = peer;
		x->read_up_to = 0;
	}
	if (pick_u64(read, "after") == x->read_up_to && up_to > x->read_up_to) {
		x->read_up_to = up_to;
		x->read_at = r->stream->js->now;
		r->log.inquiries = 0;
		if (up_to < last)
			successor_ask(r);
	}
	return (x->read_up_to >= last);
}

/* Whether the server that has sent `info` has shown that it can read the messages up to `last`.
 * A natsd up to 1.1.0 does not read them, but reports the damage that it knows of. */
static bool
has_read_all(struct replica *r, struct request *rq, struct json_value info, uint64_t last)
{
	struct read_back_goal goal = { .leader = leader_of(info), .first = 1, .last = last, .ask_info = successor_ask };
	const struct node *leader = node_of(r->cluster, goal.leader);

	if (pick(info, "natsd_read").kind == JSON_OBJECT)
		return (take_reading(r, pick(info, "natsd_read"), last, goal.leader != 0));
	if (goal.leader == 0 || (leader->jetstream && !leader->plain) || r->stream->lane->index != STORAGE_FILE)
		return (true);
	return (r->stream->offline == NULL && read_back_continue(r, goal, rq, info));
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
	bool leads = leader_of(info) != 0, are_known = own != 0 && theirs != 0;

	if (a == NULL || request_yield(rq, result) || !covers(r->stream, pick(info, "state"), seq) || (are_known && own != theirs))
		return;
	if (!leads && !(are_known && asset_is_here(a)))
		return;
	if (!has_read_all(r, rq, info, seq))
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
	json_ku64(&j, "read_after", r->log.successor.read_up_to);
	call_send(call, asset_info_subject(a, subject), last, call_body_end(&j));
}

bool
successor_has_all(const struct replica *r)
{
	const struct js_stream *s = r->stream;

	return ((s->offline == NULL && stream_messages(s->stored) == 0) || r->log.successor.has_up_to >= stream_last_seq(s->stored));
}

void
successor_cancel(struct replica *r)
{
	read_back_free(r);
	r->log.successor.read_up_to = 0;
	call_cancel(&r->log.successor.call);
}
