/*
 * Catch-up of a stream's replica that is behind the leader's Raft snapshot.  The snapshot says
 * which sequences exist, but holds no messages.  The replica removes the messages that no longer
 * exist, and fetches the missing ones from the leader.  Meanwhile it applies no log entries and
 * does not lead.  Afterwards it still has to get the leader's deduplication ids and deletions
 * (reconcile.h).
 */
#include "config.h"

#include <inttypes.h>

#include "common/json/pick.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/replica/reconcile.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/stream/task.h"

#define STALL_NS	   (5 * NS_PER_S)
#define RETRY_NS	   NS_PER_S
#define STUCK_NS	   (6 * STALL_NS)

struct catchup {
	struct stream_summary goal;
	/* The JSON that natsd has added to the snapshot being caught up to (note_of_summary); may
	 * be empty. */
	struct buf note;
	bool to_snapshot;
	/* Index in goal.deleted of the next range of messages to remove from this copy. */
	size_t range;
	struct call call;
	/* Peer id of the leader to which the last catch-up request was sent. */
	uint64_t leader;
	int64_t ask_at;
	int64_t progress_at; /* when the catch-up began, or last stored a message */
};

/* ---- removing ---- */

/* Converts the result of a removal during a catch-up.  A failure that may pass, such as an
 * unreadable block, becomes a wait for the disk, since nothing else would repeat the removal.
 * Other failures are ignored. */
static enum result
as_removal(const struct js_stream *s, enum result r, const struct err *err)
{
	if (is_unfinished(r))
		return (r);
	return (r == RESULT_ERROR && removal_may_succeed_later(s, err) ? removal_await_disk(s) : RESULT_OK);
}

static enum result
remove_range(struct js_stream *s, struct seq_range *range)
{
	uint64_t end = range->first + range->count, seq, last;
	enum result r;
	struct err err = { .sys = 0 };

	steps_take(1);
	while ((r = STORE_TRY(stream_next_run(s->stored, range->first, &seq, &last, &err))) == RESULT_OK && seq < end)
		for (; seq <= last && seq < end; seq++) {
			if ((r = lane_room(s->lane, 0)) != RESULT_OK ||
			    (r = as_removal(s, STORE_TRY(stream_remove(s->stored, seq, &err)), &err)) != RESULT_OK)
				return (r);
			*range = (struct seq_range){ seq + 1, end - seq - 1 };
			steps_take(1);
			if (steps_spent())
				return (RESULT_AGAIN);
		}
	return (as_removal(s, r, &err));
}

enum result
catchup_remove(struct js_stream *s, uint64_t below, struct buf *list, size_t *next)
{
	struct seq_range *ranges = (void *)list->data;
	size_t count = list->len / sizeof(*ranges);
	enum result result;

	if ((result = js_stream_ready(s, 0)) != RESULT_OK)
		return (result);
	if (below > 1 && below > stream_first_seq(s->stored))
		task_purge(s, &(struct proposed_purge){ .below = below });
	while (result == RESULT_OK && !js_stream_is_busy(s) && *next < count)
		if ((result = remove_range(s, &ranges[*next])) == RESULT_OK && ++*next < count && steps_spent())
			result = RESULT_AGAIN;
	js_stream_changed(s);
	return (js_stream_is_busy(s) ? WAIT_STREAM : result);
}

/* ---- fetching ---- */

static void
stop_leader(struct request *rq, struct replica *r, const char *why)
{
	request_reply(rq, STR_NONE, str_of(why));
	call_cancel(&r->log.catchup->call);
	r->log.catchup->ask_at = r->stream->js->now + RETRY_NS;
}

/* Decodes a catch-up item from the leader: a message, or a range of deleted sequences.  *range gets
 * the sequences that it covers.  0; -1: malformed. */
static int
decode(struct replica *r, struct str item, struct op_message *m, struct seq_range *range)
{
	struct str body = item;

	*m = (struct op_message){ .time = 0 };
	if (op_cut(&body) == OP_DELETE_RANGE)
		return (op_range_decode(body, range) != 0 || range->count == 0 ? -1 : 0);
	if (item.n == 0 || op_message_decode(item, m, &r->cluster->unpacked) != 0)
		return (-1);
	*range = (struct seq_range){ m->number, 1 };
	return (0);
}

/* Stores one message, or range of deleted sequences, that the leader has sent for a catch-up, and
 * acknowledges it with an empty reply.  A reply with an error text makes the leader stop sending.
 * The empty message with which the leader ends a batch also ends the current request. */
static void
take(struct request *rq, void *replica)
{
	struct replica *r = replica;
	struct catchup *c = r->log.catchup;
	struct seq_range range;
	struct op_message m;
	uint64_t last;
	enum result result;

	if (decode(r, rq->msg.payload, &m, &range) != 0 ||
	    range.first != stream_last_seq(r->stream->stored) + 1 || range.first > c->goal.last_seq) {
		stop_leader(rq, r, "bad catchup msg");
		return;
	}
	last = range.first + range.count - 1;
	if ((result = stream_store_copy(r, &m, last < c->goal.last_seq ? last : c->goal.last_seq, false)) == RESULT_OK) {
		if (op_is_lost_range(rq->msg.payload))
			stream_inherit_losses(r->stream->stored, range.first);
		request_reply(rq, STR_NONE, STR_NONE);
		c->progress_at = rq->js->now;
		c->ask_at = rq->js->now + STALL_NS;
		js_signal(rq->js, WAIT_PEER);
	} else if (r->failure != NULL) {
		stop_leader(rq, r, r->failure);
	} else {
		rq->result = result;
	}
}

static void
ask(struct replica *r, const struct assignment *as, uint64_t index)
{
	struct catchup *c = r->log.catchup;
	struct json_out j;

	call_begin(&c->call, r->stream->js, take, r);
	c->call.stream = r->stream;
	call_body_begin(r->cluster->js, &j);
	write_peer(&j, "peer", r->cluster->self);
	json_ku64(&j, "first_seq", stream_last_seq(r->stream->stored) + 1);
	json_ku64(&j, "last_seq", c->goal.last_seq);
	json_kbool(&j, "delete_ranges", true);
	json_ku64(&j, "min_applied", index);
	call_send(&c->call, as->sync, 0, call_body_end(&j));
	/* Repeat the first request to a leader sooner: if it was just elected, it may not have
	 * subscribed to catch-up requests yet. */
	c->ask_at = r->stream->js->now + (c->leader != r->group.status.leader ? RETRY_NS : STALL_NS);
	c->leader = r->group.status.leader;
}

enum result
catchup_give_up(struct replica *r, uint64_t last)
{
	log_error("JetStream " REPLICA_FMT " has lost its messages %" PRIu64 " to %" PRIu64,
	    REPLICA_ARG(r), stream_last_seq(r->stream->stored) + 1, last);
	return (stream_store_copy(r, &(struct op_message){ .time = 0 }, last, false));
}

static enum result
fetch(struct replica *r, uint64_t index)
{
	const struct assignment *as = replica_assignment(r);
	const struct group_status *st = &r->group.status;
	struct catchup *c = r->log.catchup;

	if (stream_last_seq(r->stream->stored) >= c->goal.last_seq)
		return (RESULT_OK);
	if (as == NULL)
		return (WAIT_PEER);
	if ((as->group.peers.n == 1 && st->size == 1) || (as->group.memory && fitness_has_fetched_most(r, &as->group.peers)))
		return (catchup_give_up(r, c->goal.last_seq));
	if (st->leader != 0 && !group_is_elected(&r->group) &&
	    (st->leader != c->leader || r->stream->js->now >= c->ask_at))
		ask(r, as, index);
	return (WAIT_PEER);
}

/* ---- the whole ---- */

static struct stream_summary *
begin(struct replica *r)
{
	r->log.catchup = must_alloc(sizeof(*r->log.catchup));
	r->log.catchup->goal.deleted = r->log.catchup->note = BUF_UNBOUNDED;
	r->log.catchup->progress_at = r->stream->js->now;
	return (&r->log.catchup->goal);
}

static void
lack_messages(struct replica *r)
{
	reconcile_begin(r, stream_last_seq(r->stream->stored));
	replica_sync(r, SYNC_LACKS_MESSAGES);
	log_info("Catchup for " REPLICA_FMT " up to sequence %" PRIu64, REPLICA_ARG(r), r->log.catchup->goal.last_seq);
	fitness_review(r);
}

bool
catchup_is_stuck(const struct replica *r)
{
	return (r->log.catchup != NULL && r->stream->js->now - r->log.catchup->progress_at >= STUCK_NS);
}

void
catchup_cancel(struct replica *r)
{
	struct catchup *c = r->log.catchup;

	if (c == NULL)
		return;
	call_cancel(&c->call);
	buf_free(&c->goal.deleted);
	buf_free(&c->note);
	free(c);
	r->log.catchup = NULL;
	group_await_backlog(&r->group);
}

/* Adopts the leader's first_seq of 1 for a stream that has never had a message.  Such a stream
 * normally reports 0, but a restore may have set 1. */
static enum result
take_first_seq(struct js_stream *s, const struct stream_summary *goal)
{
	struct err err;
	enum result result;

	if (goal->first_seq != 1 || goal->last_seq != 0)
		return (RESULT_OK);
	result = STORE_TRY(stream_info_begin_at_one(s->stored, &err));
	return (is_unfinished(result) ? result : RESULT_OK);
}

static enum result
proceed(struct replica *r, uint64_t index)
{
	struct catchup *c = r->log.catchup;
	enum result result;

	if ((result = catchup_remove(r->stream, c->goal.first_seq, &c->goal.deleted, &c->range)) != RESULT_OK ||
	    (result = fetch(r, index)) != RESULT_OK || (result = lane_room(r->stream->lane, 0)) != RESULT_OK ||
	    (result = take_first_seq(r->stream, &c->goal)) != RESULT_OK)
		return (result);
	r->log.replaying = stream_last_seq(r->stream->stored) > c->goal.last_seq;
	r->log.replay_next = c->goal.last_seq + 1;
	if (c->to_snapshot && (result = note_apply_summary(r, buf_str(&c->note))) != RESULT_OK)
		return (result);
	r->log.failed = c->goal.failed;
	replica_sync(r, SYNC_DONE);
	fitness_review(r);
	return (RESULT_OK);
}

enum result
catchup_to_snapshot(struct replica *r, const struct log_item *item)
{
	if (r->log.catchup == NULL) {
		struct stream_summary *goal = begin(r);

		if (stream_summary_decode(item->bytes, goal) != 0) {
			catchup_cancel(r);
			replica_fail(r, "corrupt stream snapshot detected");
			return (RESULT_ERROR);
		}
		if (r->log.missing_first_seq != 0 && r->log.missing_first_seq < goal->first_seq && replica_rules(r)->unreconciled)
			goal->first_seq = r->log.missing_first_seq;
		r->log.missing_first_seq = 0;
		if (goal->source_count > 0 && goal->last_seq >= stream_last_seq(r->stream->stored))
			sources_take_summary(r->stream, goal->sources);
		must(buf_add_str(&r->log.catchup->note, note_of_summary(goal)));
		STEPS_UNIT(log_revival_read(r, pick_document(note_of_summary(goal))));
		r->log.catchup->to_snapshot = true;
		if (goal->last_seq > stream_last_seq(r->stream->stored))
			lack_messages(r);
		else
			replica_sync(r, SYNC_GOT_SNAPSHOT);
	}
	return (proceed(r, item->index));
}

enum result
catchup_to_sequence(struct replica *r, uint64_t seq, uint64_t index)
{
	if (r->log.catchup == NULL) {
		begin(r)->last_seq = seq;
		r->log.catchup->goal.failed = r->log.failed;
		lack_messages(r);
	}
	return (proceed(r, index));
}
