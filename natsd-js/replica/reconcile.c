#include "config.h"

#include <sys/param.h>

#include <stdio.h>

#include "natsd-js/replica/reconcile.h"
#include "natsd-js/stream/task.h"

#define PATIENCE_FIRST_NS (500 * NS_PER_MS)
#define PATIENCE_MOST_NS (16 * NS_PER_S)
#define LEADERLESS_NS (20 * NS_PER_S) /* after which no reconciled member is expected to be elected */

enum stage { GETTING_IDS, GETTING_GAPS, REMOVING, APPLYING };

struct reconciliation {
	enum stage stage;
	struct call call; /* open while a reply is awaited ... */
	uint64_t term;	  /* ... from the leader of this term */
	int64_t ask_at, patience;

	struct id_cursor cursor;
	uint64_t process; /* of the leader that has made the cursor */
	struct fifo ids;  /* received, and not stored yet */

	struct seq_gaps gaps;
	size_t next_gap; /* to remove, or to look at */
	bool for_room;	 /* the copy had stopped at a message that its disk could not take */
	bool early;	 /* these gaps only make room: the ids are still due, and the gaps again after them */
};

/* ---- asking the leader ---- */

static int
take_ids(struct reconciliation *x, struct str page)
{
	struct rd in = rd_of(page.p, page.n);
	uint64_t process = rd_u64(&in), part = rd_u64(&in), end = rd_u64(&in), slot = rd_u64(&in);
	bool more = rd_u8(&in) != 0;
	struct str ids = rd_bytes(&in, rd_left(&in));

	if (in.short_ || ids.n % STORE_ID_BYTES != 0)
		return (-1);
	if (ids.n > 0) {
		struct wr out = fifo_push(&x->ids, ids.n);

		wr_bytes(&out, ids.p, ids.n);
	}
	x->process = process;
	x->cursor = (struct id_cursor){ .after = x->cursor.after, .part = part, .end = end, .slot = slot };
	x->stage = more ? GETTING_IDS : GETTING_GAPS;
	call_cancel(&x->call);
	return (0);
}

static int
take_gaps(struct reconciliation *x, struct str piece)
{
	if (op_gaps_decode(piece, &x->gaps) != 0)
		return (-1);
	if (x->gaps.listed == x->gaps.last_seq) {
		x->stage = REMOVING;
		call_cancel(&x->call);
	}
	return (0);
}

static void
take_reply(struct request *rq, void *replica)
{
	struct replica *r = replica;
	struct reconciliation *x = r->log.reconciliation;

	steps_take_bytes(rq->msg.payload.n);
	if ((x->stage == GETTING_IDS ? take_ids(x, rq->msg.payload) : take_gaps(x, rq->msg.payload)) != 0)
		return;
	x->ask_at = rq->js->now + x->patience;
	group_wake(&r->group);
}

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
	x->term = r->group.status.term;
	x->ask_at = js->now + x->patience;
	x->gaps.listed = 0;
	call_begin(&x->call, js, take_reply, r);
	call_body_begin(js, &j);
	json_ku64(&j, "term", x->term);
	json_kbool(&j, "gaps", x->stage == GETTING_GAPS);
	json_ku64(&j, "after", x->cursor.after);
	json_ku64(&j, "last", stream_last_seq(r->stream->stored));
	json_ku64(&j, "process", x->process);
	json_ku64(&j, "part", x->cursor.part);
	json_ku64(&j, "end", x->cursor.end);
	json_ku64(&j, "slot", x->cursor.slot);
	(void)snprintf(subject, sizeof(subject), RECONCILE_SUBJECT, r->name);
	call_send(&x->call, str_of(subject), 0, call_body_end(&j));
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

static enum result
return_to_ids(struct reconciliation *x)
{
	call_cancel(&x->call);
	x->early = false;
	x->stage = GETTING_IDS;
	return (RESULT_AGAIN);
}

static void
mark_unreconciled(struct replica *r)
{
	if (r->log.unreconciled)
		return;
	r->log.unreconciled = true;
	r->log.was_current = false;
	replica_changed(r);
	replica_listen(r);
}

/* The copy's last sequence stays, since the log has more for the later ones than their messages. */
static enum result
remove_gaps(struct js_stream *s, struct reconciliation *x)
{
	const struct seq_range *head = (const void *)x->gaps.ranges.data;
	uint64_t below = x->gaps.ranges.len > 0 && head->first == 1 ? MIN(head->count, stream_last_seq(s->stored)) + 1 : 0;
	enum result result;

	if ((result = catchup_remove(s, below, &x->gaps.ranges, &x->next_gap)) != RESULT_OK)
		return (result);
	x->next_gap = 0;
	x->stage = APPLYING;
	return (x->early ? return_to_ids(x) : RESULT_OK);
}

bool
reconcile_omits(struct replica *r, uint64_t seq)
{
	struct reconciliation *x = r->log.reconciliation;
	const struct seq_range *gaps;
	size_t count;

	if (x == NULL || x->stage != APPLYING)
		return (false);
	gaps = (const void *)x->gaps.ranges.data;
	count = x->gaps.ranges.len / sizeof(*gaps);
	while (x->next_gap < count && gaps[x->next_gap].first + gaps[x->next_gap].count <= seq)
		x->next_gap++;
	return (x->next_gap < count && gaps[x->next_gap].first <= seq);
}

/* ---- the whole ---- */

static struct reconciliation *
begin(struct replica *r, uint64_t after)
{
	struct reconciliation *x = must_alloc(sizeof(*x));

	*x = (struct reconciliation){ .cursor.after = after, .gaps.ranges = BUF_UNBOUNDED };
	return (r->log.reconciliation = x);
}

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
reconcile_require(struct replica *r, uint64_t after)
{
	reconcile_free(r);
	(void)begin(r, r->log.unreconciled ? 0 : after);
	mark_unreconciled(r);
}

/* Until the gaps arrive, a reconciled copy stays what its log has made it, and so may lead. */
void
reconcile_make_room(struct replica *r)
{
	bool has_ids = !r->log.unreconciled;
	struct reconciliation *x;

	if (r->log.reconciliation == NULL)
		(void)begin(r, has_ids ? stream_last_seq(r->stream->stored) : 0);
	x = r->log.reconciliation;
	x->for_room = true;
	x->early |= r->log.catchup != NULL || fifo_size(&x->ids) > 0 || (x->stage == GETTING_IDS && !has_ids);
	call_cancel(&x->call);
	x->stage = GETTING_GAPS;
	x->next_gap = 0;
	group_wake(&r->group);
}

bool
reconcile_is_due(const struct replica *r)
{
	const struct reconciliation *x = r->log.reconciliation;

	return (x == NULL ? r->log.unreconciled && r->log.catchup == NULL : r->log.catchup == NULL || x->early);
}

static void
finish(struct replica *r)
{
	reconcile_free(r);
	r->log.unreconciled = false;
	replica_changed(r);
}

/* An observer is elected only to pass its log on. */
static bool
has_to_lead(const struct group *g)
{
	return (group_is_elected(g) && !g->observer);
}

static bool
has_nobody_to_ask(const struct replica *r)
{
	return (has_to_lead(&r->group) || node_of(r->cluster, r->group.status.leader)->cannot_reconcile);
}

/* Nothing tells then which of the earlier messages the fetched ones have displaced. */
static enum result
do_without(struct replica *r)
{
	enum result result;

	if ((result = js_stream_ready(r->stream, 0)) != RESULT_OK)
		return (result);
	task_enforce_limits(r->stream, NULL);
	js_stream_changed(r->stream);
	finish(r);
	return (RESULT_OK);
}

static enum result
advance(struct replica *r, struct reconciliation *x)
{
	const struct group *g = &r->group;
	enum result result;

	if (!x->early && (result = store_ids(r->stream, &x->ids)) != RESULT_OK)
		return (result);
	if (x->stage == REMOVING) {
		mark_unreconciled(r);
		return (remove_gaps(r->stream, x));
	}
	if (has_nobody_to_ask(r))
		return (x->early ? return_to_ids(x) : do_without(r));
	if (g->status.leader != 0 && (!call_is_open(&x->call) || x->term != g->status.term || g->js->now >= x->ask_at))
		ask(r, x);
	/* That message is tried again only after an election, in which a stopped copy would not stand. */
	if (x->for_room && g->status.leader == 0 && !store_is_full(r->stream->lane->store))
		replica_fail(r, NULL);
	return (WAIT_PEER);
}

enum result
reconcile_advance(struct replica *r)
{
	struct reconciliation *x = r->log.reconciliation != NULL ? r->log.reconciliation : begin(r, 0);

	if (x->stage != APPLYING) {
		enum result result = advance(r, x);

		fitness_review(r);
		if (result != RESULT_OK)
			return (result);
	}
	if (r->log.reconciliation != NULL && stream_last_seq(r->stream->stored) >= r->log.reconciliation->gaps.last_seq)
		finish(r);
	return (RESULT_OK);
}

bool
reconcile_needs_leader(const struct replica *r)
{
	const struct reconciliation *x = r->log.reconciliation;
	const struct group *g = &r->group;

	return (r->log.unreconciled && (x == NULL || x->stage < REMOVING) && !has_to_lead(g) &&
	    (g->status.size != 1 || (g->status.state & GROUP_LEARNER)) &&
	    (g->status.leader != 0 || g->js->now - g->leader_changed_at < LEADERLESS_NS));
}
