#include "config.h"

#include <stddef.h>

#include "natsd-js/consumer/progress.h"
#include "natsd-js/core/must.h"

void
position_limit(struct position *at, struct position most)
{
	if (at->number > most.number)
		at->number = most.number;
	if (at->seq > most.seq)
		at->seq = most.seq;
}

void
progress_start(struct progress *p, uint64_t seq)
{
	p->next_seq = seq;
	p->delivered = p->floor = (struct position){ .seq = seq - 1 };
}

void
progress_rewind(struct progress *p, uint64_t seq)
{
	const struct delivery *oldest = deliveries_from(&p->open, 0);
	uint64_t needed = oldest != NULL ? oldest->seq : p->next_seq;

	if (seq > needed || seq < p->settled_from)
		p->settled_from = seq;
	p->lasts_until = 0;
	progress_start(p, seq);
}

void
progress_reset(struct progress *p, uint64_t seq)
{
	progress_rewind(p, seq);
	deliveries_free(&p->open);
}

/* ---- deliveries ---- */

static void
count_attempt(struct progress *p, struct delivery *d, uint64_t attempt)
{
	if (attempt > (uint64_t)d->again + 1 && attempt <= INT32_MAX)
		deliveries_count(&p->open, d, (uint32_t)attempt - 1);
}

struct delivery *
progress_deliver(struct progress *p, struct position at, uint64_t attempt, bool awaits_ack)
{
	bool first = at.seq >= p->next_seq;
	struct delivery *d;

	if (at.number > p->delivered.number)
		p->delivered.number = at.number;
	if (first) {
		p->delivered.seq = at.seq;
		p->next_seq = at.seq + 1;
	}
	if (!awaits_ack) {
		p->floor = p->delivered;
		return (NULL);
	}
	d = first ? must_have(deliveries_add(&p->open, at.seq, at.number, 0)) : deliveries_find(&p->open, at.seq);
	if (d == NULL || d->given_up)
		return (NULL);
	count_attempt(p, d, attempt);
	return (d);
}

void
progress_give_up(struct progress *p, struct delivery *d, uint64_t attempt)
{
	count_attempt(p, d, attempt);
	deliveries_give_up(&p->open, d);
}

/* ---- acknowledgements ---- */

static struct delivery *
first_awaited(struct deliveries *open, uint64_t from)
{
	struct delivery *d = deliveries_from(open, from);

	while (d != NULL && d->given_up)
		d = deliveries_after(open, d);
	return (d);
}

void
progress_ack(struct progress *p, struct delivery *d)
{
	struct position was = { d->number, d->seq };
	bool awaited = !d->given_up;
	struct delivery *next;

	deliveries_drop(&p->open, d);
	if (!awaited)
		return;
	if (p->open.open == 0) {
		p->floor = p->delivered;
	} else if (was.number == p->floor.number + 1) {
		next = first_awaited(&p->open, was.seq + 1);
		p->floor = next == NULL ? was : (struct position){ next->number - 1, next->seq - 1 };
		position_limit(&p->floor, p->delivered);
	}
}

bool
progress_floor_has_reached(const struct progress *p, struct position at)
{
	return (at.number <= p->floor.number || at.seq <= p->floor.seq);
}

void
progress_ack_up_to(struct progress *p, struct position acked, progress_settled *settled, void *arg)
{
	struct delivery *d;

	if (progress_floor_has_reached(p, acked))
		return;
	if ((d = deliveries_find(&p->open, acked.seq)) != NULL)
		acked.number = d->number; /* a redelivery carries a higher one */
	while ((d = deliveries_within(&p->open, 0, acked.seq)) != NULL) {
		uint64_t seq = d->seq;

		progress_ack(p, d);
		settled(arg, seq);
	}
	p->floor = p->open.open == 0 ? p->delivered : acked;
	position_limit(&p->floor, p->delivered);
}

/* ---- messages that are passed over ---- */

void
progress_skip(struct progress *p, uint64_t seq)
{
	if (p->next_seq < seq)
		p->next_seq = seq;
}

void
progress_skip_purged(struct progress *p, uint64_t seq)
{
	progress_skip(p, seq);
	if (p->floor.seq < seq - 1)
		p->floor.seq = seq - 1;
	p->delivered.seq = p->next_seq - 1;
	if (p->open.open == 0)
		p->floor = p->delivered;
}

bool
progress_has_finished(struct progress *p, uint64_t seq)
{
	return (seq < p->next_seq && deliveries_find(&p->open, seq) == NULL);
}
