#include "config.h"

#include <sys/param.h>

#include <stdio.h>

#include "natsd-js/replica/reconcile.h"
#include "natsd-js/stream/task.h"

#define PATIENCE_FIRST_NS (500 * NS_PER_MS)
#define PATIENCE_MOST_NS (16 * NS_PER_S)

struct reconciliation {
	struct call call; /* open while the leader's reply is awaited */
	uint64_t term;	  /* the Raft term in which the leader was asked */
	int64_t ask_at, patience;
	/* Numbers of the last request sent, and of the request whose reply is being received. */
	uint64_t asked, answered;

	struct id_cursor cursor;
	/* Identifies the leader's natsd-js process; the position in its list of message ids
	 * (`cursor`) is valid only in that process. */
	uint64_t process;
	struct fifo ids;  /* message ids that are received and not stored yet */

	struct seq_gaps gaps;
	size_t next_gap; /* index in `gaps` of the next range to remove or to check */
};

/* ---- asking the leader ---- */

static int
take_ids(struct replica *r, struct reconciliation *x, struct str page)
{
	struct rd in = rd_of(page.p, page.n);
	uint64_t process = rd_u64(&in), part = rd_u64(&in), end = rd_u64(&in), slot = rd_u64(&in);
	bool more = rd_u8(&in) != 0;
	struct str ids = rd_bytes(&in, rd_left(&in));

	if (in.short_ || ids.n % STORE_ID_BYTES != 0)
		return (-1);
	fifo_add(&x->ids, ids);
	x->process = process;
	x->cursor = (struct id_cursor){ .after = x->cursor.after, .part = part, .end = end, .slot = slot };
	call_cancel(&x->call);
	if (!more)
		replica_sync(r, SYNC_DONE);
	return (0);
}

static int
take_gaps(struct replica *r, struct reconciliation *x, struct str piece)
{
	if (op_gaps_decode(piece, &x->gaps) != 0)
		return (-1);
	if (x->gaps.listed == x->gaps.last_seq)
		replica_sync(r, SYNC_DONE);
	return (0);
}

static void
take_reply(struct request *rq, void *replica)
{
	struct replica *r = replica;
	struct reconciliation *x = r->log.reconciliation;

	steps_take_bytes(rq->msg.payload.n);
	/* The leader's list of deleted sequences arrives in pieces.  If this piece answers another
	 * request than the last piece did, start the list anew: the two may differ. */
	if (call_part(rq) != x->answered)
		x->gaps.listed = 0;
	x->answered = call_part(rq);
	if ((r->log.stage == SYNC_IDS ? take_ids : take_gaps)(r, x, rq->msg.payload) != 0)
		return;
	x->ask_at = rq->js->now + x->patience;
	group_wake(&r->group);
}

/* Asks the leader for its next page of deduplication ids, or for its deleted sequences.  The
 * request may wait long behind publishes on the leader, so a late reply is accepted even after the
 * request was sent again. */
static void
ask(struct replica *r, struct reconciliation *x)
{
	struct jetstream *js = r->stream->js;
	char subject[CALL_SUBJECT_MAX];
	struct json_out j;

	if (x->term != r->group.status.term)
		x->patience = PATIENCE_FIRST_NS;
	else if (call_is_open(&x->call))
		x->patience = earlier_of(2 * x->patience, PATIENCE_MOST_NS);
	if (x->term != r->group.status.term || !call_is_open(&x->call))
		call_begin(&x->call, js, take_reply, r);
	x->term = r->group.status.term;
	x->ask_at = js->now + x->patience;
	call_body_begin(js, &j);
	json_ku64(&j, "term", x->term);
	json_kbool(&j, "gaps", r->log.stage != SYNC_IDS);
	json_ku64(&j, "after", x->cursor.after);
	json_ku64(&j, "last", stream_last_seq(r->stream->stored));
	json_ku64(&j, "process", x->process);
	json_ku64(&j, "part", x->cursor.part);
	json_ku64(&j, "end", x->cursor.end);
	json_ku64(&j, "slot", x->cursor.slot);
	(void)snprintf(subject, sizeof(subject), RECONCILE_SUBJECT, r->name);
	call_send(&x->call, str_of(subject), ++x->asked, call_body_end(&j));
}

/* ---- changing the copy ---- */

static enum result
store_ids(struct js_stream *s, struct fifo *ids)
{
	struct err err;
	enum result result;

	while (fifo_size(ids) > 0) {
		struct rd in = fifo_peek(ids);

		if ((result = stream_should_pause(s->stored) ? WAIT_ROOM : lane_may_go_on(s->lane)) != RESULT_OK ||
		    (result = STORE_TRY(stream_id_import(s->stored, &in, &err))) != RESULT_OK)
			return (result);
		fifo_drop_to(ids, &in);
		js_stream_touch(s);
	}
	return (RESULT_OK);
}

/* Removes the messages that the leader has listed as deleted, but does not advance this copy's last
 * sequence.  Log entries up to the last sequence would be skipped as already stored, and their
 * other effects, such as deduplication ids, would be lost. */
static enum result
remove_gaps(struct js_stream *s, struct reconciliation *x)
{
	const struct seq_range *head = (const void *)x->gaps.ranges.data;
	uint64_t below = x->gaps.ranges.len > 0 && head->first == 1 ? MIN(head->count, stream_last_seq(s->stored)) + 1 : 0;

	return (catchup_remove(s, below, &x->gaps.ranges, &x->next_gap));
}

bool
reconcile_omits(struct replica *r, uint64_t seq)
{
	struct reconciliation *x = r->log.reconciliation;
	const struct seq_range *gaps;
	size_t count;

	if (r->log.stage != SYNC_REPLAY)
		return (false);
	gaps = (const void *)x->gaps.ranges.data;
	count = x->gaps.ranges.len / sizeof(*gaps);
	while (x->next_gap < count && gaps[x->next_gap].first + gaps[x->next_gap].count <= seq)
		x->next_gap++;
	return (x->next_gap < count && gaps[x->next_gap].first <= seq);
}

/* ---- the stages ---- */

void
reconcile_free(struct replica *r)
{
	struct reconciliation *x = r->log.reconciliation;

	if (x == NULL)
		return;
	call_cancel(&x->call);
	fifo_free(&x->ids);
	buf_free(&x->gaps.ranges);
	free(x);
	r->log.reconciliation = NULL;
}

void
reconcile_begin(struct replica *r, uint64_t after)
{
	reconcile_free(r);
	r->log.reconciliation = must_alloc(sizeof(*r->log.reconciliation));
	*r->log.reconciliation =
	    (struct reconciliation){ .cursor.after = replica_rules(r)->unreconciled ? 0 : after, .gaps.ranges = BUF_UNBOUNDED };
}

void
reconcile_enter_stage(struct replica *r)
{
	struct reconciliation *x = r->log.reconciliation;

	if (!replica_rules(r)->unreconciled) {
		reconcile_free(r);
	} else if (x != NULL) {
		call_cancel(&x->call);
		x->next_gap = 0;
	}
}

/* Whether no leader can send this copy its deduplication ids and deleted sequences: this server is
 * the leader, or the leader lacks that feature.  Being elected as an observer, only to pass the log
 * on, does not count, since another leader soon follows. */
static bool
has_nobody_to_ask(const struct replica *r)
{
	const struct group *g = &r->group;

	return ((group_is_elected(g) && !g->observer) || node_of(r->cluster, g->status.leader)->cannot_reconcile);
}

/* Ends the catch-up without the leader's list of deleted messages.  This copy then cannot know
 * which old messages the leader dropped to stay within the stream's limits, so it enforces the
 * limits itself. */
static enum result
finish_without_leader(struct replica *r)
{
	enum result result;

	if (!sync_is_making_room(r->log.stage)) {
		if ((result = js_stream_ready(r->stream, 0)) != RESULT_OK)
			return (result);
		task_enforce_limits(r->stream, NULL);
		js_stream_changed(r->stream);
	}
	replica_sync(r, SYNC_NOBODY_TO_ASK);
	return (RESULT_OK);
}

static enum result
await_leader(struct replica *r, struct reconciliation *x)
{
	const struct group *g = &r->group;

	if (has_nobody_to_ask(r))
		return (finish_without_leader(r));
	if (g->status.leader != 0 && (!call_is_open(&x->call) || x->term != g->status.term || g->js->now >= x->ask_at))
		ask(r, x);
	/* A replica that failed to store a message on a full disk does not campaign, and retries
	 * the message only under a leader.  So if there is no leader and the disk has room again,
	 * clear the failure to let the replica campaign. */
	if (sync_is_making_room(r->log.stage) && g->status.leader == 0 && !store_is_full(r->stream->lane->store))
		replica_fail(r, NULL);
	return (WAIT_PEER);
}

/* Does the work of the copy's present stage of catching up with its leader (sync.h).  RESULT_OK
 * means that it has entered another stage. */
static enum result
advance(struct replica *r, struct reconciliation *x)
{
	enum sync_stage stage = r->log.stage;
	enum result result;

	if (!sync_is_making_room(stage) && (result = store_ids(r->stream, &x->ids)) != RESULT_OK)
		return (result);
	if (stage != SYNC_REMOVE && stage != SYNC_ROOM_REMOVE)
		return (await_leader(r, x));
	if ((result = remove_gaps(r->stream, x)) != RESULT_OK)
		return (result);
	replica_sync(r, SYNC_DONE);
	if (stage == SYNC_ROOM_REMOVE)
		replica_fail(r, NULL);
	return (RESULT_OK);
}

enum result
reconcile_advance(struct replica *r)
{
	enum result result = RESULT_OK;

	if (!replica_rules(r)->applies && !sync_is_fetching(r->log.stage)) {
		if (r->log.reconciliation == NULL)
			reconcile_begin(r, stream_last_seq(r->stream->stored));
		result = advance(r, r->log.reconciliation);
		fitness_review(r);
		if (result == RESULT_OK && !replica_rules(r)->applies)
			result = RESULT_AGAIN;
	}
	if (r->log.stage == SYNC_REPLAY && stream_last_seq(r->stream->stored) >= r->log.reconciliation->gaps.last_seq)
		replica_sync(r, SYNC_DONE);
	return (result);
}
