#include "config.h"

#include <event2/event.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/steps.h"
#include "common/disk/disk.h"
#include "common/disk/disk_wait.h"
#include "common/hub/hub_priv.h"
#include "common/base/killpoint.h"
#include "common/base/leaks.h"
#include "common/base/log.h"
#include "common/sandbox/sandbox.h"

#define FINISH_MS 500 /* at a shutdown, for requests that have arrived */
#define PROGRESS_MS 500 /* between two reports to the watchdog */
#define LINGER_MS 2000

#ifdef HAVE_SYS_EVENTFD_H
#define BELL_CLEAR_EVERY 16u
#else
#define BELL_CLEAR_EVERY 1u /* a pipe that has filled up would never ring again */
#endif

static const struct timeval one_second = { .tv_sec = 1 };

/* ---- events: they only say that a turn is due ---- */

static struct hub *
note_event(void *arg)
{
	struct hub *h = arg;

	h->woken = true;
	return (h);
}

static void
on_ctl(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	hub_ctl_read(note_event(arg));
}

static void
on_ctl_writable(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	hub_ctl_flush(note_event(arg));
}

static void
on_bell(evutil_socket_t fd, short what, void *arg)
{
	struct hub *h = note_event(arg);

	(void)fd;
	(void)what;
	if (++h->rung % h->clear_every == 0)
		doorbell_clear(&h->bell);
}

static void
on_tick(evutil_socket_t fd, short what, void *arg)
{
	struct hub *h = note_event(arg);
	struct hub_link *l;

	(void)fd;
	(void)what;
	TAILQ_FOREACH(l, &h->links, entry)
		if (l->out != NULL)
			ring_rest(ring_out_ring(l->out));
	spill_trim(&h->spill);
	buf_free(&h->frame);
}

static void
on_soon(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	(void)note_event(arg);
}

static void
make_events(struct hub *h)
{
	struct event_config *c = event_config_new();

	if (c == NULL || (h->base = event_base_new_with_config(c)) == NULL)
		fatal("event loop: no memory");
	event_config_free(c);
	h->clear_every = (event_base_get_features(h->base) & EV_FEATURE_ET) != 0 ? BELL_CLEAR_EVERY : 1;
	h->ctl_read = event_new(h->base, ctl_fd(h->ctl), EV_READ | EV_PERSIST, on_ctl, h);
	h->ctl_write = event_new(h->base, ctl_fd(h->ctl), EV_WRITE, on_ctl_writable, h);
	h->bell_read = event_new(h->base, h->bell.wait, EV_READ | EV_PERSIST | EV_ET, on_bell, h);
	h->tick = event_new(h->base, -1, EV_PERSIST, on_tick, h);
	h->soon = event_new(h->base, -1, 0, on_soon, h);
	if (h->ctl_read == NULL || h->ctl_write == NULL || h->bell_read == NULL || h->tick == NULL ||
	    h->soon == NULL)
		fatal("event loop: no memory");
	event_add(h->ctl_read, NULL);
	event_add(h->bell_read, NULL);
	event_add(h->tick, &one_second);
}

/* ---- life ---- */

struct hub *
hub_new(const struct hub_role *role, void *ctx)
{
	struct hub *h = calloc(1, sizeof(*h));

	log_to_supervisor(CTL_LOG_FD);
	log_bound_repeats();
	steps_use_clock();
	pthread_setname_np(pthread_self(), role_program(role->role)); /* we were started by descriptor */
	if (h == NULL)
		fatal("no memory");
	h->role = role;
	h->ctx = ctx;
	h->bell = DOORBELL_NONE;
	h->store = -1;
	h->frame = BUF_INIT(RING_BYTES_MAX);
	TAILQ_INIT(&h->links);
	if ((h->ctl = ctl_new(CTL_FD, role->role, ROLE_SUPERVISOR, 0)) == NULL)
		fatal("control: no memory");
	hub_ctl_handover(h);
	return (h);
}

void
hub_confine(struct hub *h)
{
	int dirs[2];
	struct sandbox_request rq = { .role = h->role->role, .dirs = dirs, .allow_probe = KILLPOINT_BUILD };
	struct err e = { .sys = 0 };

	if (h->file_store != -1)
		dirs[rq.ndirs++] = h->file_store;
	if (disk_is_directory(h->store))
		dirs[rq.ndirs++] = h->store;
	make_events(h);
	if (h->role->open != NULL && h->role->open(h->ctx, h, h->store, &e) != 0)
		fatal("%s", e.text);
	/* Under an instrument of a test build the filter would stop the instrument. */
	if (!killpoint_no_sandbox() && sandbox_enter(&rq, &e) != 0)
		fatal("%s", e.text);
	if (h->role->recover == NULL || h->role->recover(h->ctx, &e) == 0)
		return;
	log_bytes(LOG_LVL_FATAL, e.text, strlen(e.text));
	exit(disk_is_at_fault(&e) ? CTL_EXIT_DISK : 1);
}

static int
sooner_of(int ms, int other)
{
	return (ms < 0 || (other >= 0 && other < ms) ? other : ms);
}

/* What the role finishes now is answered and released as what it finished at once. */
static void
role_turn(struct hub *h)
{
	struct hub_link *l, *next;
	struct timeval soon;
	int ms = -1;

	steps_begin_slice();
	hub_link_announce(h);
	h->flush_awaited = false;
	if (h->role->turn != NULL)
		ms = h->role->turn(h->ctx, h);
	steps_begin_slice();
	ms = sooner_of(ms, hub_query_turn(h));
	if (h->announcing)
		ms = 0;
	TAILQ_FOREACH_SAFE(l, &h->links, entry, next)
		if (l->in != NULL && l->out != NULL)
			hub_link_settle(l);
	if (h->flush_awaited && hub_flush(h)) /* then no reader will ring for it */
		ms = 0;
	steps_begin_slice();
	if ((ms = sooner_of(ms, hub_spill_turn(h))) < 0)
		return;
	soon = (struct timeval){ .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 };
	event_add(h->soon, &soon);
}

/* true: there may be more input. */
static bool
work(struct hub *h)
{
	bool more;

	if (h->role->slice_steps != NULL)
		steps_begin_turn(h->role->slice_steps(hub_options(h)));
	more = h->behind = hub_drain(h);
	role_turn(h);
	steps_end_turn();
	return (more);
}

/* Records the last turn's CPU time, without that of polling.  One reading is enough, since this clock stops during sleep. */
static void
measure_turn(struct hub_turns *t)
{
	struct timespec ts;
	int64_t ns, polled_ns = t->polled_ns;

	t->polled_ns = 0;
	if (clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts) != 0)
		return;
	ns = ts.tv_sec * NS_PER_S + ts.tv_nsec - t->clock_ns;
	if ((t->clock_ns += ns) == ns)
		return; /* the start is no turn */
	durations_add(&t->cpu, ns > polled_ns ? ns - polled_ns : 0);
}

/* true: it has waited for the disk, and the role has yet to see the result. */
static bool
work_and_commit(struct hub *h)
{
	bool waited;

	(void)work(h);
	hub_ctl_flush(h);
	DISK_WAIT("the deputy covers it", waited = hub_run_adopted(h));
	return (waited);
}

static bool
look_for_events(void *arg, bool block)
{
	struct hub *h = arg;

	h->woken = false;
	event_base_loop(h->base, block ? EVLOOP_ONCE : EVLOOP_NONBLOCK);
	return (h->woken);
}

/* An unfinished request waits for a sync or for another program. */
static bool
expects_answer(const struct hub *h)
{
	const struct hub_link *l;

	TAILQ_FOREACH(l, &h->links, entry)
		if (l->in != NULL && inbox_open(l->in) > 0)
			return (true);
	return (false);
}

static void
await_events(struct hub *h)
{
	struct waiter_work done = { .messages = h->taken - h->taken_at_wait,
		.expects_answer = expects_answer(h) };

	h->taken_at_wait = h->taken;
	h->turns.polled_ns += waiter_await(&h->waiter, done, look_for_events, h);
}

void
hub_turn(struct hub *h)
{
	struct hub_link *l;
	bool waited;

	if (h->role->slice_steps != NULL)
		measure_turn(&h->turns);
	(void)disk_waits_ban(h->role->slice_steps != NULL);
	if ((waited = work_and_commit(h)) && !h->stopping)
		waited = work_and_commit(h); /* the reply leaves before the event loop is asked */
	if (h->stopping) /* the deputy has taken the order */
		return;
	if (!waited && hub_may_sleep(h))
		await_events(h);
	else
		(void)look_for_events(h, false);
	TAILQ_FOREACH(l, &h->links, entry)
		hub_link_wake(l);
}

static void
linger(struct hub *h)
{
	struct mono until = mono_add_ms(mono_now(), LINGER_MS);

	while (h->role->lingers(h->ctx) && !hub_has_ended(h, ROLE_FRONT) && mono_before(mono_now(), until)) {
		(void)poll(NULL, 0, 1);
		hub_ctl_read_ends(h);
		(void)work(h);
	}
}

/* At a restart the next process takes what is left in the front's inboxes. */
static void
finish(struct hub *h)
{
	struct mono until = mono_add_ms(mono_now(), FINISH_MS);
	struct hub_link *l;

	hub_link_announce(h);
	for (bool more = !h->restarting; more && mono_before(mono_now(), until);)
		more = work(h);
	hub_query_end(h, NULL);
	if (h->role->lingers != NULL)
		linger(h);
	if (h->role->stop != NULL)
		h->role->stop(h->ctx, h);
	TAILQ_FOREACH(l, &h->links, entry)
		if (l->in != NULL && l->out != NULL)
			hub_link_settle(l);
}

int
hub_run(struct hub *h)
{
	struct ctl_ready ready = { 0 };
	struct ctl_stopped stopped = { 0 };
	struct hub_link *l, *next;
	struct err e;

	h->running = true;
	TAILQ_FOREACH_SAFE(l, &h->links, entry, next)
		if (l->in != NULL && l->out != NULL && !l->peer_gone)
			hub_link_greet(h, l);
	hub_link_announce(h);
	if (ctl_send_ready(h->ctl, &ready, &e) != 0)
		fatal("control: %s", e.text);
	h->deputy.may_adopt = true;
	while (!h->stopping)
		hub_turn(h);
	h->deputy.may_adopt = false;
	(void)disk_waits_ban(false);
	finish(h);
	ctl_send_stopped(h->ctl, &stopped, &e);
	log_flush();
	leaks_search(h);
	return (0);
}

const struct options *
hub_options(const struct hub *h)
{
	return (&h->options);
}

const struct account_table *
hub_accounts(const struct hub *h)
{
	return (h->accounts);
}

const struct doorbell *
hub_bell(const struct hub *h)
{
	return (&h->bell);
}

uint32_t
hub_life(const struct hub *h)
{
	return (ctl_life(h->ctl));
}

bool
hub_is_behind(const struct hub *h)
{
	return (h->behind);
}

bool
hub_dev(const struct hub *h)
{
	return (h->dev);
}

bool
hub_after_fault(const struct hub *h)
{
	return (h->after_fault);
}

void
hub_progress(struct hub *h)
{
	struct mono now = mono_now();
	struct err e;

	if (mono_before(now, h->progress_at))
		return;
	h->progress_at = mono_add_ms(now, PROGRESS_MS);
	if (ctl_send_pong(h->ctl, &(struct ctl_pong){ .useful = h->useful }, &e) == 0)
		hub_ctl_flush(h);
}
