/*
 * Between the state of a running consumer and its saved form.
 */
#include "config.h"

#include "natsd-js/replica/replica.h"

void
saved_state_of(struct js_consumer *c, struct saved_state *s)
{
	struct deliveries *open = consumer_show_ledger(c, true);
	int64_t to_wall = open == &c->open ? c->js->wall - c->js->now : 0;

	*s = (struct saved_state){ .delivered = { c->delivered.number, c->delivered.seq },
		.ack_floor = { c->floor.number, c->floor.seq }, .bounds = consumer_bounds(c) };
	for (struct delivery *d = deliveries_from(open, 0); d != NULL; d = deliveries_after(open, d)) {
		int64_t time = later(d->at, to_wall);

		/* One that is queued for redelivery has to be overdue after a restore. */
		must(saved_state_add(s, &(struct saved_delivery){ .stream_seq = d->seq,
		    .pending = !d->given_up, .consumer_seq = d->number, .redeliveries = d->again,
		    .time = d->queued != 0 || time < 1 ? 1 : time }));
	}
}

void
saved_state_unpack(const struct saved_state *s, struct position *delivered, struct position *floor,
    struct deliveries *open)
{
	*delivered = (struct position){ s->delivered.consumer_seq, s->delivered.stream_seq };
	*floor = (struct position){ s->ack_floor.consumer_seq, s->ack_floor.stream_seq };
	for (size_t i = 0; i < s->count; i++) {
		const struct saved_delivery *from = &s->list[i];
		uint64_t number = from->consumer_seq != 0 ? from->consumer_seq : floor->number + 1;
		struct delivery *d = must_have(deliveries_add(open, from->stream_seq, number, from->time));

		deliveries_count(open, d,
		    from->redeliveries < INT32_MAX ? (uint32_t)from->redeliveries : INT32_MAX);
		if (!from->pending)
			deliveries_give_up(open, d);
	}
}

struct bounds
saved_state_bounds(const struct saved_state *s)
{
	struct bounds b = s->bounds;

	if (b.next_seq <= s->delivered.stream_seq)
		b.next_seq = s->delivered.stream_seq + 1;
	return (b);
}
