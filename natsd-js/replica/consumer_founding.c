/*
 * A consumer that gains a log begins it with a snapshot of its state, which is prepared in slices.  It serves
 * nobody meanwhile, but its messages may go.  Those changes are noted, and logged behind the snapshot.
 *
 * If all members have lost the log, the snapshot is made of the ledger that this one still has.  So is that of
 * a restored consumer, whose ledger comes from its assignment or from the base that its replica has kept.
 */
#include "config.h"

#include "natsd-js/replica/replica.h"

static void
begin(struct replica *r)
{
	struct saved_state positions;

	if (r->ledger.started)
		consumer_take_positions(r->consumer, &r->ledger.progress);
	positions = saved_positions_of(r->consumer);
	r->founding = must_alloc(sizeof(*r->founding));
	r->founding->snapshot = r->founding->lost = BUF_UNBOUNDED;
	ledger_set(&r->founding->state, &positions, js_clocks(r->stream->js), r->consumer->filters_hash);
}

static enum result
copy_deliveries(struct founding *f, struct js_consumer *c, struct deliveries *open)
{
	struct deliveries *to = &f->state.progress.open;

	for (struct delivery *d = deliveries_from(open, f->from); d != NULL; d = deliveries_after(open, d)) {
		int64_t at = later(saved_delivery_of(c, open, d).time, c->js->now - c->js->wall);
		struct delivery *copy = must_have(deliveries_add(to, d->seq, d->number, at));

		deliveries_count(to, copy, d->again);
		if (d->given_up)
			deliveries_give_up(to, copy);
		(void)deliveries_set_key(to, copy, deliveries_key_of(open, d), d->is_bookmark);
		f->from = d->seq + 1;
		steps_take(1);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

enum result
founding_advance(struct replica *r)
{
	struct deliveries *open = r->ledger.started ? &r->ledger.progress.open : &r->consumer->progress.open;
	struct founding *f;

	if (r->founding == NULL)
		begin(r);
	f = r->founding;
	if (f->encoded)
		return (RESULT_OK);
	if ((f->snapshot.len == 0 && copy_deliveries(f, r->consumer, open) != RESULT_OK) ||
	    ledger_encode(&f->state, js_clocks(r->stream->js), &f->snapshot) != RESULT_OK)
		return (RESULT_AGAIN);
	f->encoded = true;
	steps_take_bytes(f->state.progress.open.room * sizeof(struct delivery));
	ledger_free(&f->state);
	return (steps_spent() ? RESULT_AGAIN : RESULT_OK);
}

void
founding_read_assigned(struct replica *r, const struct assignment *as)
{
	struct js_consumer *c = r->consumer;
	struct saved_consumer *saved = must_have(saved_consumer_new(c->name));
	struct buf entry = BUF_UNBOUNDED;
	struct err err;

	must(buf_addf(&entry, "{\"config\":%s,\"state\":%s}", as->config.p, as->state.p));
	if (saved_consumer_read_entry(saved, buf_str(&entry), &err) == 0)
		ledger_set(&r->ledger, &saved->state, js_clocks(c->js), c->filters_hash);
	else
		log_warn("JetStream " REPLICA_FMT " starts without its state: %s", REPLICA_ARG(r), err.text);
	saved_consumer_free(saved);
	buf_free(&entry);
}

void
founding_keep_base(struct replica *r)
{
	if (!r->ledger.started)
		return;
	r->base = BUF_UNBOUNDED;
	STEPS_UNIT((void)ledger_encode(&r->ledger, js_clocks(r->stream->js), &r->base));
	replica_changed(r);
	/* Compact the log after its next entry, since a very large base does not fit into the record. */
	r->group.compaction.entries = UINT32_MAX / 2;
}

void
founding_read_base(struct replica *r)
{
	if (r->base.len > 0)
		STEPS_UNIT((void)ledger_decode(&r->ledger, js_clocks(r->stream->js), buf_str(&r->base)));
}

void
founding_drop_base(struct replica *r)
{
	if (r->base.len == 0)
		return;
	buf_free(&r->base);
	replica_changed(r);
}

void
founding_track(struct replica *r, const struct position *lost)
{
	struct founding *f = r->founding;

	if (f == NULL)
		return;
	f->moved = true;
	if (lost != NULL && lost->seq < f->from)
		must(buf_add(&f->lost, lost, sizeof(*lost)));
}

void
founding_free(struct replica *r)
{
	if (r->founding == NULL)
		return;
	ledger_free(&r->founding->state);
	buf_free(&r->founding->snapshot);
	buf_free(&r->founding->lost);
	free(r->founding);
	r->founding = NULL;
}
