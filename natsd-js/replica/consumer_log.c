/*
 * A replicated consumer.  The leader's changes go into the Raft log, and every member applies the
 * log to its ledger, the consumer's committed state.
 */
#include "config.h"

#include <sys/param.h>

#include "common/base/varint.h"
#include "natsd-js/consumer/consumer_order.h"
#include "natsd-js/replica/letters.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define EXPIRY_ATTEMPTS 3u
#define LOSS_STEPS 4u
#define ITEM_MAX (1 + 5 * VARINT_MAX + 1 + 8)

static bool
is_leading(const struct js_consumer *c)
{
	return (consumer_is_replicated(c) && c->replica->group.leading && c->replica->duty == DUTY_LEAD);
}

/* ---- proposing the leader's changes ---- */

/* Proposes the log item that records a delivery (OP_DELIVERED).  ledger.h describes the item's
 * optional fields. */
static void
log_delivered(const struct proposal *p, struct position at, uint64_t attempt, int64_t time)
{
	char item[ITEM_MAX];
	struct wr out = wr_of(item, sizeof(item));

	wr_u8(&out, OP_DELIVERED);
	wr_uvarint(&out, at.number);
	wr_uvarint(&out, at.seq);
	wr_uvarint(&out, attempt);
	wr_varint(&out, time);
	if (attempt > 1) {
		wr_u8(&out, p->kind == PROPOSE_ACK);
	} else if (p->kind == PROPOSE_DELIVERY && p->progress.key != 0) {
		wr_u8(&out, 0);
		wr_u64(&out, p->progress.key);
		wr_uvarint(&out, p->progress.successor);
	} else if (p->kind == PROPOSE_ACK && p->progress.ack == ACK_POSTPONE) {
		wr_u8(&out, 0);
		wr_u64(&out, (uint64_t)p->consumer->js->wall);
	}
	group_propose_bytes(&p->consumer->replica->group, ITEM_NORMAL, (struct str){ item, wr_len(&out) });
}

/* Proposes an OP_ACKED item.  With `alone` it covers only this message, whatever the consumer's ack
 * policy. */
static void
log_acked(struct js_consumer *c, struct position at, bool alone)
{
	char item[ITEM_MAX];
	struct wr out = wr_of(item, sizeof(item));

	wr_u8(&out, OP_ACKED);
	wr_uvarint(&out, at.number);
	wr_uvarint(&out, at.seq);
	if (alone)
		wr_u8(&out, 1);
	group_propose_bytes(&c->replica->group, ITEM_NORMAL, (struct str){ item, wr_len(&out) });
}

static struct wr
log_start(struct js_consumer *c, enum op op, uint64_t seq, size_t trailer_bytes)
{
	struct wr out = group_propose(&c->replica->group, ITEM_NORMAL, 1 + 8 + trailer_bytes);

	wr_u8(&out, (uint8_t)op);
	/* A snapshot cannot encode a sequence above INT64_MAX. */
	wr_u64(&out, seq < INT64_MAX ? seq : INT64_MAX);
	return (out);
}

/* Proposes the log item for a client's acknowledgement.  The log has no item for a NAK, so a NAK is
 * logged as a delivery whose timestamp makes it due for redelivery. */
static void
log_ack(struct js_consumer *c, const struct proposal *p, struct position at)
{
	const struct delivery *d = deliveries_find(&c->progress.open, at.seq);

	if (p->progress.ack == ACK_UP_TO && progress_floor_has_reached(&c->progress, at))
		return; /* already acknowledged; the consumer ignores this ack too */
	/* Both numbers come from the client, so limit them to what has been delivered. */
	if (at.seq > c->progress.delivered.seq)
		at.seq = c->progress.delivered.seq;
	if (at.number > c->progress.delivered.number)
		at.number = c->progress.delivered.number;
	if (d != NULL)
		at = (struct position){ d->number, d->seq };
	if (p->progress.ack == ACK_UP_TO)
		log_acked(c, at, false);
	else if (d == NULL)
		return;
	else if (p->progress.ack == ACK_ONE)
		log_acked(c, at, c->config->ack_policy != ACK_EXPLICIT);
	else if (p->progress.ack == ACK_EXHAUSTED)
		log_delivered(p, at, (uint64_t)d->again + 2, p->time);
	else
		log_delivered(p, at, 1, p->progress.ack == ACK_POSTPONE ? p->time : NS_PER_S);
}

static void
record_proposal(const struct proposal *p)
{
	struct position at = { p->progress.number, p->progress.seq };
	struct js_consumer *c = p->consumer;

	if (p->kind == PROPOSE_CONSUMER_RESET)
		letters_reset(c->replica);
	if (!is_leading(c))
		return;
	if (p->kind == PROPOSE_ACK) {
		log_ack(c, p, at);
	} else if (p->kind == PROPOSE_CONSUMER_RESET) {
		(void)log_start(c, OP_RESET, at.seq, 0);
	} else if (p->kind == PROPOSE_DELIVERY) {
		log_delivered(p, at, p->progress.key != 0 ? 1 : p->progress.attempt, p->time);
		if (c->config->ack_policy == ACK_NONE &&
		    c->stream->config->retention != RETENTION_LIMITS)
			log_acked(c, at, false);
	}
}

/* Logs the next stream sequence that the consumer will read, as an OP_SKIP item.  A consumer that
 * delivers in order per key may pass a nonzero `key`; the item then also says that messages with
 * that key are held back from sequence `seq` on. */
static void
record_position(struct js_consumer *c, uint64_t key, uint64_t seq)
{
	const uint64_t numbers[] = { c->progress.key_seed, key, seq };
	size_t count = key != 0 ? 3 : c->progress.key_seed != 0;
	struct wr out;

	if (!is_leading(c)) {
		founding_track(c->replica, NULL);
		return;
	}
	out = log_start(c, OP_SKIP, c->progress.next_seq, count * sizeof(*numbers) + LEDGER_TRAILER_BYTES);
	for (size_t i = 0; i < count; i++)
		wr_u64(&out, numbers[i]);
	ledger_write_trailer(&out, &c->progress, c->filters_hash);
}

static void
log_pull(struct js_consumer *c, enum op op, struct str reply)
{
	struct wr out = group_propose(&c->replica->group, ITEM_NORMAL, 1 + reply.n);

	wr_u8(&out, (uint8_t)op);
	wr_bytes(&out, reply.p, reply.n);
}

/* Asks the meta leader to delete an inactive consumer, and schedules a repetition. */
static void
expire(struct js_consumer *c)
{
	struct asset *a = asset_of(c->replica);
	struct json_out j;

	consumer_due(c, c->js->now + NS_PER_S);
	if (a == NULL)
		return;
	/* A meta leader that runs nats-server 2.14 ignores the DELETE request below.  So every few
	 * attempts, also propose the removal directly to the meta log. */
	if (++a->expiries % EXPIRY_ATTEMPTS == 0 && a->applied != NULL && asset_is_settled(a))
		meta_forward(a->cluster, OP_REMOVE_CONSUMER, a->applied);
	call_body_begin(a->cluster->js, &j);
	write_asset_names(&j, a);
	json_ktime(&j, "created", (struct wall){ c->replica->created }, false);
	call_publish(a->cluster->js, STR(CONSUMER_ASSIGNMENT "DELETE"), STR_NONE, call_body_end(&j));
}

static void
record(struct js_consumer *c, const struct consumer_event *e)
{
	switch (e->kind) {
	case EVENT_PROPOSAL:
		record_proposal(e->proposal);
		break;
	case EVENT_POSITION:
		record_position(c, e->key, e->at.seq);
		break;
	case EVENT_LOSS:
		if (is_leading(c))
			log_acked(c, e->at, true);
		else
			founding_track(c->replica, &e->at);
		break;
	case EVENT_LETTER:
		letters_due(c, e->at.seq);
		break;
	case EVENT_PULL_BEGINS:
	case EVENT_PULL_ENDS:
		if (is_leading(c))
			log_pull(c, e->kind == EVENT_PULL_BEGINS ? OP_ADD_PULL : OP_REMOVE_PULL, e->reply);
		break;
	case EVENT_EXPIRED:
		expire(c);
		break;
	case EVENT_DELETED:
	case EVENT_MOVED:
		replica_delete(c->replica, e->kind == EVENT_DELETED);
		break;
	}
}

/* ---- taking the lead ---- */

/* Returns the stream sequence from which the consumer's present filters have been in effect,
 * according to its committed state.  Below it, the consumer may have skipped messages that match
 * now.  A nats-server leader does not log this sequence; the filter changes that this server has
 * seen are then used too. */
static uint64_t
committed_settled_from(const struct js_consumer *c)
{
	const struct ledger *l = &c->replica->ledger;

	if (!l->bounded)
		return (MAX(l->progress.settled_from, c->progress.settled_from));
	return (l->filters_hash == c->filters_hash ? l->progress.settled_from : l->progress.next_seq);
}

/* Copies, in slices, the consumer's committed state, which is to replace its pending deliveries.
 * Returns WAIT_STREAM while the old deliveries are being rewritten to the store, since replacing
 * them would force that write to finish in one turn. */
static enum result
copy_ledger(struct replica *r)
{
	enum result result = ledger_copy(&r->ledger);

	return (result == RESULT_OK && r->consumer->rewrite != NULL ? WAIT_STREAM : result);
}

/* Whether the consumer has state from before this Raft log, which the leader must log as a
 * snapshot. */
static bool
needs_snapshot(const struct replica *r)
{
	return (r->logging == LOGGING_PARTIAL || r->base.len > 0 ||
	    (!r->ledger.started && r->consumer->progress.delivered.number != 0));
}

enum result
consumer_log_prepare_lead(struct replica *r)
{
	uint64_t phase = steps_begin_item();
	enum result result = needs_snapshot(r) ? founding_advance(r) : RESULT_OK;

	if (result == RESULT_OK && r->ledger.started)
		result = copy_ledger(r);
	steps_end_item(phase);
	return (result);
}

void
consumer_take_ledger(struct js_consumer *c, struct ledger *l)
{
	if (!l->started)
		return;
	STEPS_UNIT((void)ledger_copy(l));
	consumer_replace_deliveries(c, &l->copy);
	consumer_take_positions(c, &l->progress);
	consumer_track_refiltered(c);
	if (c->order != NULL) {
		consumer_order_forget(c);
		consumer_due(c, c->js->now);
	}
	c->overdue_at = 0;
	c->overdue.from = 0;
	consumer_changed(c, 0);
}

/* Proposes the consumer's existing state as a snapshot, then the changes made while that snapshot
 * was being built. */
static void
log_snapshot(struct replica *r)
{
	const struct founding *f = r->founding;
	struct position at;

	group_propose_bytes(&r->group, ITEM_SNAPSHOT, buf_str(&f->snapshot));
	for (size_t i = 0; i < f->lost.len; i += sizeof(at)) {
		memcpy(&at, f->lost.data + i, sizeof(at));
		log_acked(r->consumer, at, true);
	}
	if (f->moved)
		record_position(r->consumer, 0, 0);
	founding_free(r);
}

static bool
still_waits(const struct js_consumer *c, struct str reply)
{
	const struct pull *p;

	TAILQ_FOREACH(p, &c->pulls, link)
		if (str_eq(p->reply, reply))
			return (true);
	return (false);
}

static void
end_inherited_pulls(struct js_consumer *c, struct ledger *l)
{
	const char *reply;

	NAME_LIST_FOREACH(reply, &l->pulls)
		if (!still_waits(c, str_of(reply)) && !str_starts(str_of(reply), STR("$JS."))) {
			log_pull(c, OP_REMOVE_PULL, str_of(reply));
			consumer_status(c, str_of(reply), STR_NONE, "409 Leadership Change");
		}
	ledger_forget_pulls(l);
}

/* Drops the pending deliveries of messages below the stream's first sequence.  The consumer's timer
 * continues if one slice is not enough. */
static void
lose_outdated(struct js_consumer *c)
{
	uint64_t first = stream_first_seq(c->stream->stored), phase = steps_begin_item();
	struct delivery *d;

	for (uint64_t from = 0; (d = deliveries_sent_from(&c->progress.open, from)) != NULL && d->seq < first;) {
		from = d->seq;
		if (steps_spent()) {
			c->outdated = true;
			consumer_due(c, c->js->now);
			break;
		}
		steps_take(LOSS_STEPS);
		consumer_lose_delivery(c, d);
	}
	steps_end_item(phase);
}

void
consumer_log_lead(struct replica *r)
{
	struct js_consumer *c = r->consumer;

	consumer_take_ledger(c, &r->ledger);
	if (needs_snapshot(r))
		STEPS_UNIT(log_snapshot(r));
	else if (!r->ledger.bounded || r->ledger.filters_hash != c->filters_hash)
		record_position(c, 0, 0);
	lose_outdated(c);
	STEPS_UNIT(end_inherited_pulls(c, &r->ledger));
}

enum result
consumer_log_leave(struct replica *r)
{
	enum result result;

	if (r->duty != DUTY_LEAD && r->departure != DEPARTURE_HAS_LEDGER) {
		if ((result = copy_ledger(r)) != RESULT_OK)
			return (result);
		consumer_take_ledger(r->consumer, &r->ledger);
		r->departure = DEPARTURE_HAS_LEDGER;
	}
	return (r->consumer->rewrite == NULL ? RESULT_OK : WAIT_STREAM);
}

/* ---- applying committed items ---- */

static void
on_settled(void *replica, uint64_t seq)
{
	const struct replica *r = replica;

	if (!r->ledger.replaying)
		retention_release(r->stream, seq);
}

static enum result
apply_parts(struct replica *r, struct str item)
{
	enum result result;

	do
		STEPS_UNIT(result = ledger_apply_part(&r->ledger, r->consumer->config, item, on_settled, r));
	while (result == RESULT_AGAIN && !steps_spent());
	return (result);
}

static enum result
apply_item(struct group *g, const struct log_item *item)
{
	struct replica *r = OWNER_OF(g, struct replica, group);
	struct ledger_item logged = { item->bytes, js_clocks(g->js), !r->ledger.replaying && group_is_current(g) };
	struct str body = item->bytes;
	unsigned op = op_cut(&body);
	uint64_t from = r->ledger.progress.next_seq;
	bool started = r->ledger.started;
	enum result result = RESULT_OK;

	consumer_at_work(r->consumer, WORK_APPLY);
	task_follower_consumer_changes(r->stream);
	r->consumer->shown_changes += r->consumer->standby;
	if (r->departure == DEPARTURE_HAS_LEDGER)
		r->departure = DEPARTURE_DRAINING;
	if (item->type == ITEM_NORMAL && apply_parts(r, item->bytes) != RESULT_OK)
		return (RESULT_AGAIN);
	if (item->type == ITEM_NORMAL)
		STEPS_UNIT(result = result_of(ledger_apply(&r->ledger, r->consumer->config, logged, on_settled, r)));
	else if (item->type == ITEM_SNAPSHOT)
		result = ledger_decode(&r->ledger, logged.applied, item->bytes);
	if (is_unfinished(result))
		return (result);
	if (result != RESULT_OK)
		return (replica_reject(r, op));
	replica_track_logged(r, item);
	/* Only a snapshot that a leader has logged as an item makes the base unnecessary.  The one at
	 * status.snapshot may be from this member's compaction, while the leader's log has none. */
	if (item->type == ITEM_SNAPSHOT && item->index > g->status.snapshot)
		founding_drop_base(r);
	if (r->ledger.started && !started)
		consumer_start_is_logged(r);
	if (r->ledger.replaying) {
		r->ledger.may_be_reset |= item->type == ITEM_SNAPSHOT || (item->type == ITEM_NORMAL && op == OP_RESET);
		return (RESULT_OK);
	}
	if (item->type == ITEM_NORMAL && op == OP_DELIVERED)
		retention_delivered(r->stream, &r->ledger.progress, from);
	if (item->type == ITEM_SNAPSHOT || (item->type == ITEM_NORMAL &&
	    (op == OP_RESET || (op == OP_SKIP && r->stream->retention_waited))))
		retention_review(r->stream);
	else if (!item->own && (op == OP_DELIVERED || op == OP_ACKED))
		*(op == OP_ACKED ? &r->consumer->acked_wall : &r->consumer->delivered_wall) = g->js->wall;
	return (RESULT_OK);
}

/* Starts the ledger for a log that begins without a snapshot.  If the consumer was restored, the items build on its
 * first state.  An earlier release has kept no base, so the assignment is asked too, although an update drops the state
 * from it. */
static void
begin_ledger(struct replica *r)
{
	const struct assignment *as;

	founding_read_base(r);
	if (r->base.len > 0 || (as = replica_assignment(r)) == NULL || as->state.n == 0)
		return;
	STEPS_UNIT(founding_read_assigned(r, as));
	founding_keep_base(r);
}

/* Applies a committed item of a consumer's Raft log.  After this server has lost the log, it
 * applies all items again from the start.  The consumer state built from them before (r->ledger)
 * must then be cleared, unless the first item is a snapshot, which replaces it. */
static enum result
apply(struct group *g, const struct log_item *item)
{
	struct replica *r = OWNER_OF(g, struct replica, group);

	if (r->consumer->standby && r->consumer->being_saved && r->stream->frozen > 0)
		return (WAIT_STREAM);
	if (r->logging == LOGGING_PARTIAL && item->type == ITEM_NORMAL && r->ledger.started) {
		ledger_free(&r->ledger);
		r->ledger.replaying = true;
	}
	if (item->type == ITEM_NORMAL && !r->ledger.started)
		begin_ledger(r);
	return (apply_item(g, item));
}

/* While its log is replayed, a consumer releases no message.  One that has neither delivered nor been reset has none to release,
 * but the sweep of an interest stream may have taken it for needing messages. */
static void
end_replay(struct replica *r)
{
	struct ledger *l = &r->ledger;

	l->replaying = false;
	if (l->progress.delivered.number > 0 || l->may_be_reset ||
	    (r->stream->retention_waited && r->stream->config->retention == RETENTION_INTEREST))
		retention_review(r->stream);
	l->may_be_reset = false;
}

static void
changed(struct group *g)
{
	struct replica *r = OWNER_OF(g, struct replica, group);

	if (!g->leading || !needs_snapshot(r))
		founding_free(r);
	if (r->ledger.replaying && group_is_current(g))
		end_replay(r);
	replica_group_changed(r);
}

static enum result
snapshot(struct group *g, struct buf *out)
{
	struct replica *r = OWNER_OF(g, struct replica, group);

	consumer_at_work(r->consumer, WORK_APPLY);
	if (!r->ledger.started)
		return (RESULT_NONE);
	return (ledger_encode(&r->ledger, js_clocks(g->js), out));
}

const struct group_ops consumer_group_ops = { apply, changed, snapshot, replica_lose_log };

/* ---- struct consumer_log_ops ---- */

static struct consumer_log_status
status(struct js_consumer *c)
{
	struct replica *r = c->replica;
	struct ledger *l = &r->ledger;
	bool trails = c->stream->replica->duty != DUTY_LEAD;

	if (!consumer_is_replicated(c))
		return ((struct consumer_log_status){ &c->progress, c->progress.settled_from,
		    .provisional = replica_lacks_start(r), .pauses = r->parks });
	/* On a follower, `followed` tells the caller to read the consumer's progress from
	 * r->ledger, the state that Raft has committed.  A follower that leaves its group copies
	 * that state into the consumer before the ledger is freed; from then on `followed` is
	 * false. */
	return ((struct consumer_log_status){ &l->progress, committed_settled_from(c), .replaying = l->replaying,
	    .lags = r->group.applied.index < MAX(r->group.status.commit, r->group.received),
	    .provisional = !l->started || (l->bounded && l->filters_hash != c->filters_hash), .pauses = r->parks,
	    .followed = c->standby && l->started && r->departure != DEPARTURE_HAS_LEDGER && r->left_commit == 0,
	    .proposed = trails ? r->group.proposed : 0, .confirmed = trails ? r->group.confirmed : 0 });
}

static bool
has_room(const struct js_consumer *c)
{
	return (!consumer_is_replicated(c) ||
	    (group_admit(&c->replica->group, ADMIT_BULK) == RESULT_OK && !replica_is_held_back(c->replica)));
}

static void
free_replica(struct js_consumer *c)
{
	replica_free(c->replica);
}

const struct consumer_log_ops replica_consumer_log = {
	.assigned = true,
	.record = record,
	.status = status,
	.has_room = has_room,
	.free = free_replica,
};
