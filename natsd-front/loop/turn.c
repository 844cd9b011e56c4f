#include "config.h"

#include <event2/event.h>
#include <poll.h>
#include <stdlib.h>

#include "natsd-front/base/owner_check.h"
#include "natsd-front/conn/move.h"
#include "natsd-front/deliver/reply_paths.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/deliver/stall.h"
#include "natsd-front/import/replies.h"
#include "natsd-front/link/interest_set.h"
#include "natsd-front/loop/base_fd.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/deliver.h"
#include "natsd-front/loop/gather.h"
#include "natsd-front/loop/causal_order.h"
#include "natsd-front/loop/retire.h"
#include "natsd-front/loop/turn.h"
#include "natsd-front/worker/helpers.h"
#include "natsd-front/deliver/msg_trace.h"
#include "natsd-front/deliver/own_msg.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/gateway/gateways.h"
#include "natsd-front/monitor/snapshot.h"
#include "natsd-front/tls/library.h"
#include "natsd-front/worker/worker.h"
#include "natsd-front/mqtt/mqtt.h"

/* an idle worker wakes once a second for this long, to release memory */
#define REST_SECONDS 3
#define ROLE_POLL_MS WHEEL_TICK_MS
/* wake-ups between two drains of the bell, which may be a pipe and must not fill up */
#define BELL_CLEAR_EVERY 256

/* ---- rings that this thread consumes ---- */

/* Calls fn for each incoming ring until it returns false.  While the worker waits for a record in
 * w->awaited, only that ring and the main thread's are visited. */
static bool
each_ring(struct worker *w, bool (*fn)(struct ring *))
{
	unsigned i;

	if (!fn(w->main.from))
		return (false);
	if (w->awaited != NULL)
		return (fn(w->awaited));
	for (i = 0; i < w->shared->nworkers; i++)
		if (w->links[i].from != NULL && !fn(w->links[i].from))
			return (false);
	for (i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL && !w->peers[i]->faulty && !fn(w->peers[i]->from))
			return (false);
	return (true);
}

static bool
ring_awake(struct ring *r)
{
	ring_wake(r);
	return (true);
}

static bool
ring_is_empty(struct ring *r)
{
	return (ring_write_seen(r) == ring_read_at(r));
}

void
turn_read_main_ring(struct worker *w)
{
	struct ring_rec rec;

	while (ring_peek(w->main.from, &rec) == 1) {
		/*
		 * A reload, a role's change of state and a hand-over step wait until natsd-js's
		 * earlier output is handled, to keep events in order.  They do not wait while the
		 * workers halt, since a halted one could block that output for ever.
		 */
		if ((rec.type == LOCAL_SETTINGS || rec.type == LOCAL_PEER_STATE || rec.type == LOCAL_RETIRE) &&
		    !peer_caught_up(w->peers[PEER_JS]) && !w->shared->halting)
			return;
		w->worked = true;
		worker_from_main(w, &rec);
		ring_next(w->main.from, &rec);
		ring_release(w->main.from, rec.end);
	}
}

/* ---- a turn ---- */

void
turn_awake(struct worker *w)
{
	each_ring(w, ring_awake);
	qsbr_online(w->qsbr);
	w->online = true;
}

void
turn_asleep(struct worker *w)
{
	qsbr_offline(w->qsbr);
	w->online = false;
}

void
turn_enter(struct worker *w)
{
	owner_note_turn(w->index);
	if (w->in_turn)
		return;
	if (!w->online)
		turn_awake(w);
	w->in_turn = true;
	if (w->shared->cluster != NULL)
		w->shared->pub[w->index].rests = false;
	w->worked = false;
	w->subs_left = WORKER_SUBS_A_TURN;
	w->receivers_left = WORKER_RECEIVERS_A_TURN;
	w->now = mono_now();
	w->wall_ns = w->now.ns + w->wall_offset_ns;
	turn_read_main_ring(w);
	order_turn(w);
}

static void
report_blocked(struct worker *w)
{
	uint64_t n = tls_rate_blocked(&w->shared->tls_rate);

	if (n > 0)
		log_warn("Rejected %llu connections due to TLS rate limiting",
		    (unsigned long long)n);
}

static void
report_dropped(struct worker *w)
{
	if (w->stats.dropped != w->dropped_told)
		log_error("worker %u: no memory for %llu messages, which were dropped", w->index,
		    (unsigned long long)(w->stats.dropped - w->dropped_told));
	if (w->stats.overrun != w->overrun_told)
		log_warn("JetStream is not keeping up: dropped %llu messages from other servers",
		    (unsigned long long)(w->stats.overrun - w->overrun_told));
	if (w->stats.unstored != w->unstored_told)
		log_warn("JetStream is away or not keeping up: dropped %llu messages from clients",
		    (unsigned long long)(w->stats.unstored - w->unstored_told));
	w->unstored_told = w->stats.unstored;
	w->dropped_told = w->stats.dropped;
	w->overrun_told = w->stats.overrun;
}

static void
second_work(struct worker *w)
{
	unsigned i;

	if (mono_diff_ns(w->now, w->second) < NS_PER_S)
		return;
	w->second = w->now;
	w->wall_offset_ns = wall_now().ns - w->now.ns;
	if (w->rest_due > 0)
		w->rest_due--;
	report_dropped(w);
	report_blocked(w);
	reply_paths_expire(w);
	if (gateways_of(w) != NULL)
		gateways_prune(gateways_of(w));
	blob_store_trim(w->mem.blobs);
	pool_trim(w->mem.segs);
	pool_trim(w->conn_pool);
	ring_rest(ring_out_ring(w->main.to));
	for (i = 0; i < w->shared->nworkers; i++)
		if (w->links[i].to != NULL)
			ring_rest(ring_out_ring(w->links[i].to));
	for (i = 0; i < PEER_COUNT; i++)
		if (w->peers[i] != NULL)
			ring_rest(ring_out_ring(w->peers[i]->to));
}

static void
stop_when_done(struct worker *w)
{
	if (!w->stopping || w->stopped)
		return;
	if (w->lingering.head != NULL && mono_before(w->now, w->stop_by))
		return;
	w->stopped = true;
	worker_say_main(w, LOCAL_STOPPED, NULL, 0);
}

/* Tells the other workers that this one has passed on all that it has read from routes.  A route
 * with pending input would be in one of the lists that are tested here. */
static void
note_rest(struct worker *w)
{
	if (w->shared->cluster != NULL && !w->congested && w->resume.head == NULL && w->ring_wait.head == NULL &&
	    w->order_wait.head == NULL && w->auth_wait.head == NULL)
		atomic_store_explicit(&w->shared->pub[w->index].rests, true, memory_order_release);
}

static void
turn_leave(struct worker *w)
{
	if (w->shared->helpers != NULL)
		helpers_collect(w->shared->helpers, w);
	wheel_run(w->wheel, w->now, conn_on_timer, w);
	if (w->replies_due.ns != 0)
		replies_run(w);
	if (w->mqtt != NULL)
		mqtt_take_replies(w);
	conn_run_waiting(w);
	cluster_turn(w);
	if (w->mqtt != NULL)
		mqtt_send_requests(w);
	snapshot_obey(w);
	if (w->retire.look_at.ns != 0)
		retire_turn(w);
	stop_when_done(w);
	own_msg_send(w);
	msg_trace_send(w);
	interest_collect(w);
	if (w->nholds != 0)
		stall_run(w);
	worker_publish(w);
	link_flush(&w->main);
	while (w->dirty.head != NULL || w->closing.head != NULL || w->moving.head != NULL) {
		conn_flush_dirty(w);
		if (w->moving.head != NULL)
			conn_send_moving(w);
		if (w->closing.head != NULL) {
			conn_end_turn(w);
			interest_collect(w);
			worker_publish(w);
		}
	}
	note_rest(w);
	peers_check(w);
	snapshot_answer(w);
	if (w->worked) {
		atomic_store_explicit(&w->shared->pub[w->index].useful,
		    w->stats.in_msgs + w->stats.out_msgs, memory_order_relaxed);
		w->rest_due = REST_SECONDS;
	}
	second_work(w);
	qsbr_quiescent(w->qsbr);
	qsbr_reclaim(w->shared->qsbr);
	w->in_turn = false;
	owner_note_turn(OWNER_NOBODY);
}

/* ---- waiting for events ---- */

static void
earlier(struct mono *when, struct mono other)
{
	if (other.ns != 0 && (when->ns == 0 || mono_before(other, *when)))
		*when = other;
}

struct mono
turn_next_wake(const struct worker *w)
{
	struct mono when = { 0 }, wheel = { 0 };

	if (wheel_next(w->wheel, &wheel))
		earlier(&when, wheel);
	earlier(&when, w->holds_due);
	if (w->role_wait.head != NULL)
		earlier(&when, mono_add_ms(w->now, ROLE_POLL_MS));
	if (w->rest_due > 0 || w->reply_paths != NULL)
		earlier(&when, mono_add_ns(w->second, NS_PER_S));
	else if (gateways_of(w) != NULL && gateways_due(gateways_of(w)).ns != 0)
		/* One second is added, since second_work(), which handles this deadline, runs at
		 * most once a second. */
		earlier(&when, mono_add_ns(gateways_due(gateways_of(w)), NS_PER_S));
	if (w->stopping)
		earlier(&when, w->stop_by);
	earlier(&when, w->retire.look_at);
	earlier(&when, w->replies_due);
	earlier(&when, cluster_next_turn(w));
	if (w->mqtt != NULL)
		earlier(&when, mqtt_next_turn(w));
	earlier(&when, gather_next(w->gather));
	return (when);
}

static void
arm_tick(struct worker *w)
{
	struct mono when = turn_next_wake(w);
	struct timeval tv;
	int64_t ns;

	if (when.ns == w->tick_at.ns)
		return;
	w->tick_at = when;
	if (when.ns == 0) {
		event_del(w->tick_event);
		return;
	}
	ns = mono_diff_ns(when, mono_now());
	ns = ns < 0 ? 0 : ns + NS_PER_US; /* the event loop rounds down */
	tv.tv_sec = ns / NS_PER_S;
	tv.tv_usec = ns % NS_PER_S / NS_PER_US;
	event_add(w->tick_event, &tv);
}

static void
on_tick(evutil_socket_t fd, short what, void *arg)
{
	struct worker *w = arg;

	(void)fd;
	(void)what;
	turn_enter(w);
	w->tick_at = (struct mono){ 0 };
}

static void
on_bell(evutil_socket_t fd, short what, void *arg)
{
	struct worker *w = arg;

	(void)fd;
	(void)what;
	/* The event is edge-triggered, so each wake-up is seen without draining the bell. */
	if ((w->rung + 1) % BELL_CLEAR_EVERY == 0)
		doorbell_clear(&w->shared->pub[w->index].bell);
	turn_enter(w);
	w->rung++;
}

/* Whether the worker has work that does not show in its incoming rings. */
static bool
has_work_outside_rings(const struct worker *w)
{
	/* The last two terms cover connections that still wait for room in a ring, although it
	 * became free later in this turn. */
	return (w->resume.head != NULL || w->copying != NULL || w->own != NULL || w->stopped || cluster_is_due(w) ||
	    (w->awaited == NULL && sequencer_has_input(w)) ||
	    (!w->congested && w->ring_wait.head != NULL) ||
	    (!w->roles_unready && w->role_wait.head != NULL));
}

bool
turn_has_work(struct worker *w)
{
	return (has_work_outside_rings(w) || !each_ring(w, ring_is_empty) ||
	    atomic_load(&w->shared->pub[w->index].ask) != NULL);
}

void
turn_rings_awake(struct worker *w)
{
	each_ring(w, ring_awake);
}

bool
turn_may_sleep(struct worker *w)
{
	if (has_work_outside_rings(w))
		return (false);
	if (each_ring(w, ring_sleep) && atomic_load(&w->shared->pub[w->index].ask) == NULL)
		return (true);
	each_ring(w, ring_awake);
	return (false);
}

/* turn_may_sleep for this worker and all others that its thread runs. */
static bool
may_sleep(struct worker *w)
{
	if (has_work_outside_rings(w) || !turn_may_sleep(w))
		return (false);
	if (gather_sleep(w->gather))
		return (true);
	each_ring(w, ring_awake);
	return (false);
}

/*
 * If a publisher is held back (deliver/stall.h) and the next timer is near, waits for it in ppoll()
 * and returns true.  The event loop's clock moves in steps of up to 10 ms, which would prolong a
 * hold of 5 ms by more than half.
 */
static bool
await_end_of_hold(const struct worker *w)
{
	int64_t ns;

	if ((w->nholds == 0 && !gather_has_holds(w->gather)) || w->base_fd == -1 || w->tick_at.ns == 0 ||
	    (ns = mono_diff_ns(w->tick_at, mono_now())) > WHEEL_TICK_MS * NS_PER_MS)
		return (false);
	if (ns > 0)
		(void)ppoll(&(struct pollfd){ .fd = w->base_fd, .events = POLLIN }, 1, &(struct timespec){ .tv_nsec = ns }, NULL);
	return (true);
}

/*
 * Callback of waiter_await(); true if the event loop has run.  Polling only tests the loop's
 * descriptor, so the loop runs once per wait and a turn follows its callbacks.  A loop without a
 * descriptor (base_fd.h) blocks at once.
 */
static bool
look_for_events(void *arg, bool block)
{
	struct worker *w = arg;
	struct pollfd loop = { .fd = w->base_fd, .events = POLLIN };

	if (!block && loop.fd != -1 && poll(&loop, 1, 0) == 0)
		return (false);
	event_base_loop(w->base, await_end_of_hold(w) ? EVLOOP_ONCE | EVLOOP_NONBLOCK : EVLOOP_ONCE);
	return (true);
}

/* Polls or sleeps until the worker has an event.  Both count as idle time in slept_ns, which
 * decides whether workers share a thread. */
static void
sleep_until_event(struct worker *w)
{
	struct worker_public *pub = &w->shared->pub[w->index];
	struct mono begin = mono_now(), end;

	atomic_store_explicit(&pub->asleep_since, begin.ns, memory_order_relaxed);
	turn_asleep(w);
	(void)waiter_await(&w->waiter, gather_take_traffic(w), look_for_events, w);
	end = w->in_turn ? w->now : mono_now();
	atomic_store_explicit(&pub->asleep_since, 0, memory_order_relaxed);
	atomic_store_explicit(&pub->slept_ns,
	    atomic_load_explicit(&pub->slept_ns, memory_order_relaxed) + mono_diff_ns(end, begin),
	    memory_order_relaxed);
}

static void
turn_wait(struct worker *w)
{
	owner_note_turn(w->index);
	arm_tick(w);
	if (may_sleep(w))
		sleep_until_event(w);
	else
		event_base_loop(w->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
	gather_awake(w->gather);
}

void
turn_take(struct worker *w)
{
	turn_enter(w);
	turn_leave(w);
}

void *
turn_loop(void *arg)
{
	struct worker *w = arg;

	w->qsbr = qsbr_register(w->shared->qsbr);
	if (w->qsbr == NULL || mqtt_start(w) != 0)
		fatal("no memory for worker %u", w->index);
	tls_library_thread_begin();
	owner_note_thread(1);
	turn_take(w);
	while (!w->stopped) {
		if (gather_asked(&w->shared->pub[w->index]) && !w->stopping)
			gather_go(w);
		turn_wait(w);
		turn_take(w);
		gather_turn(w->gather);
	}
	gather_end(w->gather);
	if (w->mqtt != NULL && !w->shared->halting)
		mqtt_free(w);
	snapshot_forget(w);
	owner_note_thread(-1);
	tls_library_thread_end();
	turn_asleep(w);
	qsbr_unregister(w->qsbr);
	return (NULL);
}

/* ---- setup ---- */

int
turn_make_events(struct worker *w)
{
	struct event_config *cfg = event_config_new();
	int next;

	if (cfg == NULL)
		return (-1);
	/*
	 * No EVENT_BASE_FLAG_PRECISE_TIMER: it costs a system call in each turn.  No epoll change
	 * list either: it would miss a socket that is closed and whose descriptor is reused in the
	 * same turn.
	 */
	event_config_set_flag(cfg, EVENT_BASE_FLAG_NOLOCK | EVENT_BASE_FLAG_IGNORE_ENV |
	    EVENT_BASE_FLAG_NO_CACHE_TIME);
	next = base_fd_next();
	w->base = event_base_new_with_config(cfg);
	w->base_fd = base_fd_check(w->base, next);
	event_config_free(cfg);
	if (w->base == NULL)
		return (-1);
	w->bell_event = event_new(w->base, w->shared->pub[w->index].bell.wait,
	    EV_READ | EV_PERSIST | EV_ET, on_bell, w);
	w->tick_event = event_new(w->base, -1, 0, on_tick, w);
	if (w->bell_event == NULL || w->tick_event == NULL || event_add(w->bell_event, NULL) != 0)
		return (-1);
	return (0);
}
