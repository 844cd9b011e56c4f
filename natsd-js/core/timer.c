#include "config.h"

#include "common/base/must.h"
#include "common/base/steps.h"
#include "natsd-js/core/timer.h"

static void
track_place(struct heap *h, uint32_t index)
{
	((struct timer *)h->at[index].item)->place = index + 1;
}

static struct timer *
first(const struct timers *all)
{
	return (all->heap.at[0].item);
}

static void
place_at(struct timers *all, struct timer *t, int64_t at)
{
	struct heap_entry e = { .rank = at, .item = t };

	t->at = at;
	t->at_limit = false;
	all->heap.placed = track_place;
	if (t->place == 0)
		must(heap_add(&all->heap, e));
	else
		heap_replace(&all->heap, t->place - 1, e);
}

static void
end_wait(struct timers *all, struct timer *t)
{
	struct waiters *w = &all->waiters[t->events / WAIT_ROOM];

	if (t->events == 0)
		return;
	TAILQ_REMOVE(&w->list, t, link);
	if (w->woken > --w->count)
		w->woken = w->count;
	all->waiting--;
	t->events = 0;
}

static void
begin_wait(struct timers *all, struct timer *t, unsigned events)
{
	struct waiters *w = &all->waiters[events / WAIT_ROOM];

	end_wait(all, t);
	if (w->count++ == 0)
		TAILQ_INIT(&w->list);
	TAILQ_INSERT_TAIL(&w->list, t, link);
	all->waiting++;
	t->events = (uint8_t)events;
}

#ifdef NATSD_KILLPOINTS
static void
note_deadline(struct timer *t, int64_t at)
{
	t->deadline = at == 0 || t->deadline == 0 ? at : earlier_of(t->deadline, at);
}

#define has_reached_deadline(t, now) ((t)->deadline != 0 && (t)->deadline <= (now))
#else
#define note_deadline(t, at) ((void)0)
#define has_reached_deadline(t, now) ((void)(now), true)
#endif

void
timer_set(struct timers *all, struct timer *t, int64_t at)
{
	end_wait(all, t);
	if (at == TIMER_NEVER)
		timer_stop(all, t);
	else
		place_at(all, t, at);
}

void
timer_stop(struct timers *all, struct timer *t)
{
	end_wait(all, t);
	if (t->place != 0)
		heap_remove(&all->heap, t->place - 1);
	t->place = 0;
	note_deadline(t, 0);
}

void
timer_advance(struct timers *all, struct timer *t, int64_t at)
{
	note_deadline(t, at);
	if (at < (t->place == 0 ? TIMER_NEVER : t->at))
		place_at(all, t, at);
}

void
timer_wait(struct timers *all, struct timer *t, unsigned events, int64_t now)
{
	if (t->place != 0 && !t->at_limit)
		note_deadline(t, t->at);
	if (t->place == 0 || now + WAIT_LIMIT_NS < t->at) {
		place_at(all, t, now + WAIT_LIMIT_NS);
		t->at_limit = true;
	}
	if (events == 0) /* a retry after a failure waits only for its time */
		note_deadline(t, t->at);
	if (all->doubted == t)
		all->doubted = NULL;
	if ((t->events & events) != events)
		begin_wait(all, t, t->events | events);
}

void
timer_retry_at(struct timers *all, struct timer *t, int64_t at)
{
	if (all->doubted == t)
		all->doubted = NULL;
	timer_set(all, t, at);
}

void
timer_resume(struct timers *all, struct timer *t, enum result r, int64_t now)
{
	if (r == RESULT_AGAIN)
		timer_advance(all, t, now + 1);
	else if (r != RESULT_OK)
		timer_wait(all, t, is_unfinished(r) ? r : 0u, now);
}

/* Schedules the timers in `w` whose event has happened, until the slice ends.  It always schedules
 * at least one, so that the event loop runs again and handles the rest. */
static void
wake_some(struct timers *all, struct waiters *w, int64_t now)
{
	for (unsigned n = 0; w->woken > 0; n++) {
		struct timer *t = TAILQ_FIRST(&w->list);
		bool delayed = n >= CROWD_SIZE && (t->events & (WAIT_READ | WAIT_STREAM)) == 0;

		w->woken--;
		timer_set(all, t, earlier_of(t->at, delayed ? now + CROWD_DELAY_NS : now));
		steps_take(1);
		if (steps_spent())
			break;
	}
}

void
timers_wake(struct timers *all, unsigned events, int64_t now)
{
	for (unsigned set = 1; set < EVENT_SETS && all->waiting > 0; set++) {
		struct waiters *w = &all->waiters[set];

		if (events & (set * WAIT_ROOM))
			w->woken = w->count;
		wake_some(all, w, now);
	}
}

int64_t
timers_next(const struct timers *all)
{
	return (all->heap.count == 0 ? TIMER_NEVER : first(all)->at);
}

const struct timer *
timers_first(const struct timers *all)
{
	return (first(all));
}

bool
timers_next_is_local(const struct timers *all)
{
	return (all->heap.count > 0 && first(all)->local);
}

unsigned
timers_fire(struct timers *all, int64_t now)
{
	struct timer *t = first(all);
	unsigned events = t->events;
	bool is_unwoken = t->at_limit && all->waiters[events / WAIT_ROOM].woken == 0 && !has_reached_deadline(t, now);

	all->doubted = is_unwoken ? t : NULL;
	timer_stop(all, t);
	t->fire(t);
	return (all->doubted != NULL ? events : 0);
}

void
timers_free(struct timers *all)
{
	heap_free(&all->heap);
}
