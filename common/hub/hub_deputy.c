/*
 * Waiting for the disk on the hub's own thread.
 *
 * Waking a sync thread and being woken by it cost more than the commit of a lone request.  The hub
 * therefore makes such commits itself, and a deputy thread keeps a slow or hung disk from stopping other
 * work: it looks every few milliseconds, and runs the turns while it finds the same call unfinished.
 * The deputy is started on first use, and parks when no calls are made.
 */
#include "config.h"

#include <sys/param.h>

#include <poll.h>

#include "common/hub/hub_priv.h"

#define STREAK_MIN 16u		   /* lone requests before the first is adopted */
#define STREAK_MAX 64u		   /* each slow call takes STREAK_MIN, so that a few do not end the adopting */
#define GAP_MAX_NS (10 * NS_PER_MS) /* between two of them; with slower ones the deputy wakes as often as is saved */
#define BOUND_CALL_MAX_NS NS_PER_MS	  /* with a slower disk, a disk-bound role has more to gain from overlapping */
#define WATCH_MS 5		   /* other work waits at most twice as long */
#define STACK_BYTES ((size_t)8 << 20) /* as much as a main thread has */

/* ---- the deputy's thread ---- */

static bool
is_in_call(uint64_t calls)
{
	return (calls % 2 == 1);
}

static void
stand_in(struct hub *h)
{
	struct hub_deputy *d = &h->deputy;

	if (pthread_mutex_trylock(&d->turns) != 0)
		return;
	d->may_adopt = false;
	h->turns.clock_ns = 0; /* each thread has its own */
	while (is_in_call(atomic_load(&d->calls)) && !h->stopping)
		hub_turn(h);
	h->turns.clock_ns = 0;
	d->may_adopt = true;
	doorbell_ring(&h->bell); /* the last turn ended with a wait, whose cause the main thread has to see */
	pthread_mutex_unlock(&d->turns);
}

/* Sequentially consistent, as in hub_run_adopted: one of the two threads sees the other's store. */
static void
park(struct hub_deputy *d, uint64_t calls)
{
	atomic_store(&d->parked, true);
	if (atomic_load(&d->calls) != calls && atomic_exchange(&d->parked, false))
		return;
	while (sem_wait(&d->unpark) != 0)
		; /* interrupted */
}

static void *
watch(void *arg)
{
	struct hub *h = arg;
	struct hub_deputy *d = &h->deputy;

	for (;;) {
		uint64_t calls = atomic_load(&d->calls);

		(void)poll(NULL, 0, WATCH_MS);
		if (atomic_load(&d->calls) != calls)
			continue;
		if (is_in_call(calls))
			stand_in(h);
		else
			park(d, calls);
	}
	return (NULL);
}

static bool
create_thread(struct hub *h)
{
	pthread_attr_t attr;
	pthread_t thread;
	bool created;

	if (pthread_attr_init(&attr) != 0)
		return (false);
	created = pthread_attr_setstacksize(&attr, STACK_BYTES) == 0 &&
	    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED) == 0 &&
	    pthread_create(&thread, &attr, watch, h) == 0;
	pthread_attr_destroy(&attr);
	return (created);
}

static bool
start(struct hub *h)
{
	struct hub_deputy *d = &h->deputy;

	if (sem_init(&d->unpark, 0, 0) != 0)
		return (false);
	pthread_mutex_init(&d->turns, NULL);
	pthread_mutex_lock(&d->turns);
	if ((d->started = create_thread(h)))
		return (true);
	pthread_mutex_unlock(&d->turns);
	pthread_mutex_destroy(&d->turns);
	sem_destroy(&d->unpark);
	d->streak = 0;
	return (false);
}

/* ---- the main thread ---- */

static bool
input_waits(struct hub *h)
{
	struct hub_link *l;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->in != NULL && ring_write_seen(inbox_ring(l->in)) != ring_read_at(inbox_ring(l->in)))
			return (true);
	return (false);
}

bool
hub_adopt(struct hub *h, void (*fn)(void *), void *arg)
{
	struct hub_deputy *d = &h->deputy;
	struct mono now = mono_now();
	int64_t gap = mono_diff_ns(now, d->offered_at);
	bool lone = d->may_adopt && d->fn == NULL && gap < GAP_MAX_NS &&
	    (h->role->disk_bound || (h->taken != d->taken && !input_waits(h)));

	d->offered_at = now;
	d->taken = h->taken;
	d->streak = lone ? d->streak + (d->streak < STREAK_MAX) : 0;
	if (d->streak < STREAK_MIN || (!d->started && !start(h)))
		return (false);
	d->fn = fn;
	d->arg = arg;
	return (true);
}

void
hub_wait_ended(struct hub *h)
{
	if (h->taken != h->deputy.taken)
		h->deputy.streak = 0;
}

bool
hub_run_adopted(struct hub *h)
{
	struct hub_deputy *d = &h->deputy;
	void (*fn)(void *) = d->fn;
	void *arg = d->arg;

	if (fn == NULL)
		return (false);
	d->fn = NULL;
	atomic_fetch_add(&d->calls, 1);
	pthread_mutex_unlock(&d->turns);
	if (atomic_load(&d->parked) && atomic_exchange(&d->parked, false))
		sem_post(&d->unpark);
	fn(arg);
	atomic_fetch_add(&d->calls, 1);
	if (pthread_mutex_trylock(&d->turns) != 0) {
		doorbell_ring(&h->bell);
		pthread_mutex_lock(&d->turns);
	}
	/* Somebody else had to wait. */
	if (h->role->disk_bound && (h->taken != d->taken || input_waits(h)) &&
	    mono_diff_ns(mono_now(), d->offered_at) > BOUND_CALL_MAX_NS)
		d->streak -= MIN(d->streak, STREAK_MIN);
	return (true);
}
