/*
 * Between the state of a running consumer and its saved form.
 */
#include "config.h"

#include "common/base/must.h"
#include "natsd-js/archive/saved_consumer.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/core/timer.h"

struct saved_state
saved_positions_of(struct js_consumer *c)
{
	consumer_follow_log(c);
	return ((struct saved_state){ .delivered = { c->progress.delivered.number, c->progress.delivered.seq },
	    .ack_floor = { c->progress.floor.number, c->progress.floor.seq }, .bounds = progress_bounds(&c->progress) });
}

/* One that is queued for redelivery has to be overdue after a restore. */
struct saved_delivery
saved_delivery_of(const struct js_consumer *c, const struct deliveries *shown, const struct delivery *d)
{
	int64_t time = later(d->at, c->js->wall - c->js->now);

	return ((struct saved_delivery){ .stream_seq = d->seq, .pending = !d->given_up || d->is_bookmark,
	    .consumer_seq = d->number, .redeliveries = d->again, .time = d->queued != 0 || d->is_bookmark || time < 1 ? 1 : time,
	    .key = deliveries_key_of(shown, d), .is_bookmark = d->is_bookmark });
}

void
saved_state_of(struct js_consumer *c, struct saved_state *s)
{
	struct deliveries *open = consumer_shown_deliveries(c);

	*s = saved_positions_of(c);
	for (struct delivery *d = deliveries_from(open, 0); d != NULL; d = deliveries_after(open, d)) {
		struct saved_delivery saved = saved_delivery_of(c, open, d);

		must(saved_state_add(s, &saved));
	}
}

/* The length of the list does not tell, because a key's second bookmark is dropped from it. */
static size_t
count_unpacked(const struct saved_state *s, const struct deliveries *open)
{
	size_t low = 0, high = open->end == 0 ? 0 : s->count;

	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (s->list[mid].stream_seq <= open->list[open->end - 1].seq)
			low = mid + 1;
		else
			high = mid;
	}
	return (low);
}

enum result
saved_state_unpack_part(const struct saved_state *s, int64_t shift, struct progress *p)
{
	struct deliveries *open = &p->open;
	size_t done = count_unpacked(s, open);

	p->next_seq = s->bounds.next_seq > s->delivered.stream_seq ? s->bounds.next_seq : s->delivered.stream_seq + 1;
	p->lasts_until = s->bounds.lasts_until;
	p->settled_from = s->bounds.settled_from;
	p->key_seed = s->bounds.key_seed;
	p->delivered = (struct position){ s->delivered.consumer_seq, s->delivered.stream_seq };
	p->floor = (struct position){ s->ack_floor.consumer_seq, s->ack_floor.stream_seq };
	while (done < s->count) {
		const struct saved_delivery *from = &s->list[done++];
		uint64_t number = from->consumer_seq != 0 ? from->consumer_seq : p->floor.number + 1;
		struct delivery *d = must_have(deliveries_add(open, from->stream_seq, number, later(from->time, shift)));

		deliveries_count(open, d,
		    from->redeliveries < INT32_MAX ? (uint32_t)from->redeliveries : INT32_MAX);
		if (!from->pending)
			deliveries_give_up(open, d);
		(void)deliveries_set_key(open, d, from->key, from->is_bookmark);
		steps_take(1);
		if (steps_spent())
			break;
	}
	return (done == s->count ? RESULT_OK : RESULT_AGAIN);
}

void
saved_state_unpack(const struct saved_state *s, int64_t shift, struct progress *p)
{
	STEPS_UNIT((void)saved_state_unpack_part(s, shift, p));
}
