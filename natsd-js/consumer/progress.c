#include "config.h"

#include <stddef.h>

#include "natsd-js/consumer/progress.h"

void
position_limit(struct position *at, struct position most)
{
	if (at->number > most.number)
		at->number = most.number;
	if (at->seq > most.seq)
		at->seq = most.seq;
}

static struct delivery *
first_awaited(struct deliveries *open, uint64_t from)
{
	struct delivery *d = deliveries_from(open, from);

	while (d != NULL && d->given_up)
		d = deliveries_after(open, d);
	return (d);
}

void
progress_release(struct deliveries *open, struct delivery *d, struct position delivered,
    struct position *floor)
{
	struct position was = { d->number, d->seq };
	bool awaited = !d->given_up;
	struct delivery *next;

	deliveries_drop(open, d);
	if (!awaited)
		return;
	if (open->open == 0) {
		*floor = delivered;
	} else if (was.number == floor->number + 1) {
		next = first_awaited(open, was.seq + 1);
		*floor = next == NULL ? was : (struct position){ next->number - 1, next->seq - 1 };
		position_limit(floor, delivered);
	}
}

void
progress_acked_up_to(const struct deliveries *open, struct position acked, struct position delivered,
    struct position *floor)
{
	*floor = open->open == 0 ? delivered : acked;
	position_limit(floor, delivered);
}

uint64_t
progress_settled_after_reset(struct deliveries *open, const struct bounds *b, uint64_t seq)
{
	const struct delivery *oldest = deliveries_from(open, 0);
	uint64_t needed = oldest != NULL ? oldest->seq : b->next_seq;

	return (seq > needed || seq < b->settled_from ? seq : b->settled_from);
}
