#include "config.h"

#include "natsd-js/core/must.h"
#include "natsd-js/core/timer.h"

static void
note_place(struct heap *h, uint32_t index)
{
	((struct timer *)h->at[index].item)->place = index + 1;
}

static struct timer *
first(const struct timers *all)
{
	return (all->heap.at[0].item);
}

void
timer_set(struct timers *all, struct timer *t, int64_t at)
{
	struct heap_entry e = { .rank = at, .item = t };

	if (at == TIMER_NEVER) {
		timer_stop(all, t);
		return;
	}
	t->at = at;
	all->heap.placed = note_place;
	if (t->place == 0)
		must(heap_add(&all->heap, e));
	else
		heap_replace(&all->heap, t->place - 1, e);
}

void
timer_stop(struct timers *all, struct timer *t)
{
	if (t->place != 0)
		heap_remove(&all->heap, t->place - 1);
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
	return (all->heap.count == 0 ? TIMER_NEVER : first(all)->at);
}

bool
timers_next_is_local(const struct timers *all)
{
	return (all->heap.count > 0 && first(all)->local);
}

void
timers_fire(struct timers *all)
{
	struct timer *t = first(all);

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
	heap_free(&all->heap);
}
