/*
 * A replicated consumer: the leader's changes go into the log, and the log into every member's ledger.
 */
#include "config.h"

#include "common/base/varint.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/retention.h"

#define ITEM_MAX (1 + 4 * VARINT_MAX + 1)

static bool
is_leading(const struct js_consumer *c)
{
	return (c->group != NULL && c->group->leading && c->replica->duty == DUTY_LEAD);
}

/* ---- into the log ---- */

static void
log_delivered(struct js_consumer *c, struct position at, uint64_t attempt, int64_t time, bool given_up)
{
	char item[ITEM_MAX];
	struct wr out = wr_of(item, sizeof(item));

	wr_u8(&out, OP_DELIVERED);
	wr_uvarint(&out, at.number);
	wr_uvarint(&out, at.seq);
	wr_uvarint(&out, attempt);
	wr_varint(&out, time);
	if (attempt > 1)
		wr_u8(&out, given_up);
	group_propose_bytes(c->group, ITEM_NORMAL, (struct str){ item, wr_len(&out) });
}

/* alone: only this message, whatever the consumer's policy. */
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
	group_propose_bytes(c->group, ITEM_NORMAL, (struct str){ item, wr_len(&out) });
}

static struct wr
log_start(struct js_consumer *c, enum op op, uint64_t seq, size_t trailer_bytes)
{
	struct wr out = group_propose(c->group, ITEM_NORMAL, 1 + 8 + trailer_bytes);

	wr_u8(&out, (uint8_t)op);
	wr_u64(&out, seq < INT64_MAX ? seq : INT64_MAX); /* a snapshot holds no higher one */
	return (out);
}

/* A request for redelivery is logged as a delivery that is overdue. */
static void
log_ack(struct js_consumer *c, const struct proposal *p, struct position at)
{
	const struct delivery *d = deliveries_find(&c->open, at.seq);

	if (p->progress.ack == ACK_UP_TO && (at.number <= c->floor.number || at.seq <= c->floor.seq))
		return; /* the consumer ignores it, too */
	/* The client chose both numbers. */
	if (at.seq > c->delivered.seq)
		at.seq = c->delivered.seq;
	if (at.number > c->delivered.number)
		at.number = c->delivered.number;
	if (d != NULL)
		at = (struct position){ d->number, d->seq };
	if (p->progress.ack == ACK_UP_TO)
		log_acked(c, at, false);
	else if (d == NULL)
		return;
	else if (p->progress.ack == ACK_ONE)
		log_acked(c, at, c->config->ack_policy != ACK_EXPLICIT);
	else if (p->progress.ack == ACK_EXHAUSTED)
		log_delivered(c, at, (uint64_t)d->again + 2, p->time, true);
	else
		log_delivered(c, at, 1, p->progress.ack == ACK_POSTPONE ? p->time : NS_PER_S, false);
}

void
consumer_log_proposal(const struct proposal *p)
{
	struct position at = { p->progress.number, p->progress.seq };
	struct js_consumer *c = p->consumer;

	if (!is_leading(c))
		return;
	if (p->kind == PROPOSE_ACK) {
		log_ack(c, p, at);
	} else if (p->kind == PROPOSE_CONSUMER_RESET) {
		(void)log_start(c, OP_RESET, at.seq, 0);
	} else if (p->kind == PROPOSE_DELIVERY) {
		log_delivered(c, at, p->progress.attempt, p->time, false);
		if (c->config->ack_policy == ACK_NONE &&
		    c->stream->config->retention != RETENTION_LIMITS)
			log_acked(c, at, false);
	}
}

void
consumer_log_removal(struct js_consumer *c, const struct delivery *d)
{
	if (is_leading(c))
		log_acked(c, (struct position){ d->number, d->seq }, true);
}

void
consumer_log_position(struct js_consumer *c)
{
	struct wr out;

	if (!is_leading(c))
		return;
	out = log_start(c, OP_SKIP, c->next_seq, LEDGER_TRAILER_BYTES);
	ledger_write_trailer(&out, &(struct ledger){ .delivered = c->delivered, .floor = c->floor,
	    .bounds = consumer_bounds(c), .filters_hash = c->filters_hash });
}

static void
log_pull(struct js_consumer *c, enum op op, struct str reply)
{
	struct wr out = group_propose(c->group, ITEM_NORMAL, 1 + reply.n);

	wr_u8(&out, (uint8_t)op);
	wr_bytes(&out, reply.p, reply.n);
}

void
consumer_log_pull(const struct pull *p, bool waits)
{
	if (is_leading(p->consumer))
		log_pull(p->consumer, waits ? OP_ADD_PULL : OP_REMOVE_PULL, p->reply);
}

/* ---- taking the lead ---- */

/* If no natsd has logged the bounds, this member knows only the changes of filter that it has seen. */
uint64_t
consumer_settled_from(const struct js_consumer *c)
{
	const struct ledger *l = c->group != NULL ? &c->replica->ledger : NULL;

	if (l == NULL || !l->bounded)
		return (l != NULL && l->bounds.settled_from > c->settled_from ? l->bounds.settled_from : c->settled_from);
	return (l->filters_hash == c->filters_hash ? l->bounds.settled_from : l->bounds.next_seq);
}

static void
take_positions(struct js_consumer *c, const struct ledger *l)
{
	struct bounds b = l->bounds;

	if (c->group != NULL)
		b.settled_from = consumer_settled_from(c);
	consumer_set_bounds(c, &b);
	c->delivered = l->delivered;
	c->floor = l->floor;
}

void
consumer_take_ledger(struct js_consumer *c, struct ledger *l)
{
	struct delivery *d, *copy;

	if (!l->started)
		return;
	consumer_drop_deliveries(c);
	take_positions(c, l);
	for (d = deliveries_from(&l->open, 0); d != NULL; d = deliveries_after(&l->open, d)) {
		copy = must_have(deliveries_add(&c->open, d->seq, d->number,
		    later(d->at, c->js->now - c->js->wall)));
		deliveries_count(&c->open, copy, d->again);
		if (d->given_up)
			deliveries_give_up(&c->open, copy);
		consumer_changed(c, d->seq);
	}
	consumer_note_refiltered(c);
	c->overdue_at = 0;
	c->overdue.from = 0;
	consumer_changed(c, 0);
}

struct deliveries *
consumer_show_ledger(struct js_consumer *c, bool move)
{
	if (c->group == NULL || !c->standby || !c->replica->ledger.started)
		return (&c->open);
	if (move) {
		consumer_drop_deliveries(c);
		take_positions(c, &c->replica->ledger);
	}
	return (&c->replica->ledger.open);
}

/* The first leader's position, or all that a consumer did before it had this log. */
static void
log_first_state(struct js_consumer *c)
{
	struct ledger state = { .started = false };
	struct buf item = BUF_UNBOUNDED;
	struct saved_state saved;

	if (c->delivered.number == 0 && !c->replica->unlogged) {
		consumer_log_position(c);
		return;
	}
	saved_state_of(c, &saved);
	ledger_set(&state, &saved, c->filters_hash);
	ledger_encode(&state, c->js->wall, &item);
	group_propose_bytes(c->group, ITEM_SNAPSHOT, buf_str(&item));
	buf_free(&item);
	ledger_free(&state);
	free(saved.list);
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

void
consumer_log_lead(struct replica *r)
{
	struct js_consumer *c = r->consumer;
	uint64_t first = stream_first_seq(r->stream->stored);
	struct delivery *d;

	consumer_take_ledger(c, &r->ledger);
	if (!r->ledger.started || r->unlogged)
		log_first_state(c);
	else if (!r->ledger.bounded || r->ledger.filters_hash != c->filters_hash)
		consumer_log_position(c);
	while (first > 0 && (d = deliveries_within(&c->open, 0, first - 1)) != NULL)
		consumer_lose_delivery(c, d);
	end_inherited_pulls(c, &r->ledger);
}

/* ---- out of the log ---- */

static void
on_settled(void *replica, uint64_t seq)
{
	const struct replica *r = replica;

	if (!r->ledger.replaying)
		retention_release(r->stream, seq);
}

static bool
apply(struct group *g, const struct log_item *item)
{
	struct replica *r = OWNER_OF(g, struct replica, group);
	struct str body = item->bytes;
	unsigned op = op_cut(&body);
	bool started = r->ledger.started;
	struct err err;
	int rc = 0;

	consumer_at_work(r->consumer, WORK_APPLY);
	if (item->type == ITEM_NORMAL)
		STEPS_UNIT(rc = ledger_apply(&r->ledger, r->consumer->config, item->bytes, on_settled, r));
	else if (item->type == ITEM_SNAPSHOT)
		rc = ledger_decode(&r->ledger, item->bytes);
	if (rc != 0) {
		(void)err_set(&err, "unknown consumer entry op type: %u", op);
		replica_fail(r, err.text);
		return (false);
	}
	replica_note_logged(r, item);
	if (r->ledger.started && !started)
		consumer_start_is_logged(r);
	if (r->ledger.replaying)
		return (true);
	if (item->type == ITEM_SNAPSHOT || (item->type == ITEM_NORMAL &&
	    (op == OP_RESET || (op == OP_SKIP && r->stream->retention_waited))))
		retention_review(r->stream);
	else if (!item->own && (op == OP_DELIVERED || op == OP_ACKED))
		*(op == OP_ACKED ? &r->consumer->acked_wall : &r->consumer->delivered_wall) = g->js->wall;
	return (true);
}

static void
changed(struct group *g)
{
	struct replica *r = OWNER_OF(g, struct replica, group);

	if (r->ledger.replaying && group_is_current(g)) {
		r->ledger.replaying = false;
		if (r->ledger.delivered.number > 0)
			retention_review(r->stream);
	}
	replica_group_changed(r);
}

static enum snapshot_result
snapshot(struct group *g, struct buf *out)
{
	struct replica *r = OWNER_OF(g, struct replica, group);

	consumer_at_work(r->consumer, WORK_APPLY);
	if (r->ledger.started)
		ledger_encode(&r->ledger, g->js->wall, out);
	return (r->ledger.started ? SNAPSHOT_TAKEN : SNAPSHOT_NOT_NOW);
}

const struct group_ops consumer_group_ops = { apply, changed, snapshot, replica_lose_log };
