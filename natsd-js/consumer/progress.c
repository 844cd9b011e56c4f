#include "config.h"

#include <stddef.h>

#include "common/base/must.h"
#include "natsd-js/consumer/progress.h"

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

/* Held messages are delivered late, so the oldest open delivery need not be the first in the stream. */
static void
raise_keyed_floor(struct progress *p)
{
	struct delivery *d = deliveries_from(&p->open, p->floor.seq + 1);
	uint64_t oldest = order_keys_first_number(p->open.keys);

	while (d != NULL && d->given_up && !d->is_bookmark)
		d = deliveries_after(&p->open, d);
	p->floor = p->delivered;
	if (oldest != 0)
		position_limit(&p->floor, (struct position){ oldest - 1, UINT64_MAX });
	if (d != NULL)
		position_limit(&p->floor, (struct position){ UINT64_MAX, d->seq - 1 });
}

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

static bool
may_bookmark(struct progress *p, uint64_t seq)
{
	return (seq == 0 || (seq < UINT64_MAX - 1 && deliveries_find(&p->open, seq) == NULL));
}

struct delivery *
progress_deliver_first(struct progress *p, struct position at, uint64_t key, uint64_t successor)
{
	struct delivery *d;

	if (at.seq >= p->next_seq) {
		d = progress_deliver(p, at, 1, true);
		(void)deliveries_set_key(&p->open, d, key, false);
		return (d);
	}
	if ((d = deliveries_find(&p->open, at.seq)) == NULL || !d->is_bookmark || at.number == 0 || !may_bookmark(p, successor))
		return (NULL);
	d = deliveries_drop_bookmark(&p->open, d, at.number, successor);
	progress_skip(p, successor + 1);
	p->delivered.number = at.number > p->delivered.number ? at.number : p->delivered.number;
	p->delivered.seq = at.seq > p->delivered.seq ? at.seq : p->delivered.seq;
	raise_keyed_floor(p);
	return (d);
}

void
progress_bookmark(struct progress *p, uint64_t key, uint64_t seq)
{
	bool moves = deliveries_hold(&p->open, key, UINT64_MAX);

	if (key == 0 || !may_bookmark(p, seq))
		return;
	deliveries_bookmark(&p->open, key, seq);
	progress_skip(p, seq + 1);
	if (moves)
		raise_keyed_floor(p);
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
	if (p->key_seed != 0) {
		raise_keyed_floor(p);
	} else if (p->open.open == 0) {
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
	while ((d = deliveries_sent_from(&p->open, 0)) != NULL && d->seq <= acked.seq) {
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
	p->delivered.seq = p->next_seq - 1;
	if (p->key_seed != 0) {
		raise_keyed_floor(p);
		return;
	}
	if (p->floor.seq < seq - 1)
		p->floor.seq = seq - 1;
	if (p->open.open == 0)
		p->floor = p->delivered;
}

bool
progress_has_finished(struct progress *p, uint64_t seq)
{
	return (seq < p->next_seq && deliveries_find(&p->open, seq) == NULL);
}
