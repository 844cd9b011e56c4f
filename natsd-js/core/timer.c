#include "config.h"

#include "natsd-js/core/must.h"
#include "natsd-js/core/timer.h"

static void
put(struct timers *all, uint32_t place, struct timer *t)
{
	all->heap[place] = t;
	t->place = place;
}

/* Moves the hole at `place` up or down until the timer fits into it. */
static void
sift(struct timers *all, uint32_t place, struct timer *t)
{
	uint32_t child;

	for (; place > 1 && all->heap[place / 2]->at > t->at; place /= 2)
		put(all, place, all->heap[place / 2]);
	for (; (child = place * 2) <= all->count; place = child) {
		if (child < all->count && all->heap[child + 1]->at < all->heap[child]->at)
			child++;
		if (all->heap[child]->at >= t->at)
			break;
		put(all, place, all->heap[child]);
	}
	put(all, place, t);
}

void
timer_set(struct timers *all, struct timer *t, int64_t at)
{
	if (at == TIMER_NEVER) {
		timer_stop(all, t);
		return;
	}
	if (t->place == 0 && all->count + 1 >= all->room) {
		all->room = all->room == 0 ? 16 : all->room * 2;
		all->heap = must_have(reallocarray(all->heap, all->room, sizeof(struct timer *)));
	}
	t->at = at;
	sift(all, t->place != 0 ? t->place : ++all->count, t);
}

void
timer_stop(struct timers *all, struct timer *t)
{
	struct timer *last;

	if (t->place == 0)
		return;
	last = all->heap[all->count--];
	if (last != t)
		sift(all, t->place, last);
	t->place = 0;
}

void
timer_advance(struct timers *all, struct timer *t, int64_t at)
{
	if (t->place == 0 || at < t->at)
		timer_set(all, t, at);
}

int64_t
timers_next(const struct timers *all)
{
	return (all->count == 0 ? TIMER_NEVER : all->heap[1]->at);
}

bool
timers_next_is_local(const struct timers *all)
{
	return (all->count > 0 && all->heap[1]->local);
}

void
timers_fire(struct timers *all)
{
	struct timer *t = all->heap[1];

	timer_stop(all, t);
	t->fire(t);
}

void
timer_fire_if_due(struct timers *timers, struct timer *t, int64_t now)
{
	if (t->place == 0 || t->at > now)
		return;
	timer_stop(timers, t);
	t->fire(t);
}

void
timers_free(struct timers *all)
{
	free(all->heap);
	*all = (struct timers){ .heap = NULL };
}
