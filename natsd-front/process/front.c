#include "config.h"

#include <sys/random.h>

#include <event2/event.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/zone.h"
#include "common/options/access.h"
#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "common/base/resident.h"
#include "common/options/tls_options.h"
#include "natsd-front/deliver/sequencer.h"
#include "natsd-front/import/import.h"
#include "natsd-front/link/links.h"
#include "natsd-front/loop/assembly.h"
#include "natsd-front/loop/turn.h"
#include "natsd-front/process/front.h"
#include "natsd-front/loop/gather.h"
#include "natsd-front/worker/helpers.h"
#include "natsd-front/monitor/problem/problem_log.h"
#include "natsd-front/monitor/monitor.h"
#include "natsd-front/monitor/press.h"
#include "natsd-front/role/peer.h"
#include "natsd-front/request/request.h"
#include "natsd-front/resolver/resolver.h"
#include "natsd-front/account/sub_log.h"
#include "natsd-front/request/server_reports.h"
#include "natsd-front/request/conns_event.h"

#define SYNCED_WAIT_MS 250 /* clients are let in by then, whoever is not ready */
#define CONFIRM_LINKS_MS 3000 /* READY waits so long for inherited links to answer */
#define STARTED_MS 200 /* then nothing of the start is needed any more */
#define HELPERS_MOST 16 /* threads of a class */

uint64_t
front_random(uint64_t n)
{
	uint64_t r;

	if (getrandom(&r, sizeof(r), GRND_NONBLOCK) != sizeof(r))
		r = (uint64_t)mono_now().ns;
	return (r % n);
}

uint64_t
front_conns(const struct front *f)
{
	uint64_t n = 0;
	unsigned i;

	for (i = 0; i < f->shared->nworkers; i++)
		n += atomic_load_explicit(&f->shared->pub[i].conns, memory_order_relaxed);
	return (n);
}

uint32_t
front_clients(const struct front *f, unsigned worker)
{
	const struct shared *sh = f->shared;
	uint32_t others = sh->pub[worker].leftovers + sh->pub[worker].leaf_conns;
	uint32_t all = sh->pub[worker].conns;

	return (all > others ? all - others : 0);
}

void
front_flush(struct front *f)
{
	unsigned i;

	for (i = 0; i < f->shared->nworkers; i++)
		link_flush(&f->threads[i].link);
}

void
front_tell_all(struct front *f, enum local_type type, const void *what, uint32_t n)
{
	unsigned i;

	for (i = 0; i < f->shared->nworkers; i++)
		local_say(&f->threads[i].link, type, what, n);
	front_flush(f);
}

/* ---- the event loop ---- */

/* Before the loop waits: rings know that we sleep, or there is something and we look again. */
static void
hear_and_sleep(struct front *f)
{
	unsigned i;
	bool again;

	do {
		again = false;
		front_hear(f);
		front_usage(f);
		for (i = 0; i < f->shared->nworkers; i++)
			if (!ring_sleep(f->threads[i].link.from))
				again = true;
		if (again)
			for (i = 0; i < f->shared->nworkers; i++)
				ring_wake(f->threads[i].link.from);
	} while (again);
	front_flush(f);
}

static void
arm_ctl_write(struct front *f)
{
	if (ctl_wants_write(f->ctl))
		event_add(f->ctl_write_event, NULL);
}

static void
on_bell(evutil_socket_t fd, short what, void *arg)
{
	struct front *f = arg;
	unsigned i;

	(void)fd;
	(void)what;
	doorbell_clear(&f->bell);
	for (i = 0; i < f->shared->nworkers; i++)
		ring_wake(f->threads[i].link.from);
	hear_and_sleep(f);
	arm_ctl_write(f);
}

static void
on_ctl(evutil_socket_t fd, short what, void *arg)
{
	struct front *f = arg;
	struct err e;

	(void)fd;
	if ((what & EV_WRITE) && ctl_flush(f->ctl, &e) != 0)
		fatal("natsd-front: control: %s", e.text);
	if (what & EV_READ)
		front_control(f);
	arm_ctl_write(f);
}

/* It ends a hand-over, whose reply names the links that were lost. */
static void
say_ready(evutil_socket_t fd, short what, void *arg)
{
	struct front *f = arg;
	const struct links *links = f->shared->links;

	(void)fd;
	(void)what;
	if (links != NULL && links->unconfirmed > 0 && mono_before(mono_now(), f->ready_by) &&
	    event_base_once(f->base, -1, EV_TIMEOUT, say_ready, f, &(struct timeval){ .tv_usec = 1000 }) == 0)
		return;
	ctl_send_ready(f->ctl, &(struct ctl_ready){ .lost_links = links != NULL ? links->lost : 0 }, NULL);
	arm_ctl_write(f);
}

void
front_open(struct front *f)
{
	struct err e;

	if (!f->waits_synced || f->shared->lacks_staples || f->waits_ocsp_cache || f->waits_resolver ||
	    f->stopping)
		return;
	KILL_POINT("front: opening");
	f->waits_synced = false;
	event_del(f->synced_event);
	if (accept_begin(f, &e) != 0)
		fatal("natsd-front: %s", e.text);
	f->ready_by = mono_add_ms(mono_now(), CONFIRM_LINKS_MS);
	say_ready(-1, 0, f);
}

static void
on_synced_late(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	front_open(arg);
}

static int
main_events(struct front *f, struct err *e)
{
	if ((f->base = event_base_new()) == NULL ||
	    (f->http = lookup_link_new(f->base, NULL, NULL)) == NULL)
		return (err_set(e, "no event loop"));
	f->ctl_event = event_new(f->base, ctl_fd(f->ctl), EV_READ | EV_PERSIST, on_ctl, f);
	f->ctl_write_event = event_new(f->base, ctl_fd(f->ctl), EV_WRITE, on_ctl, f);
	f->bell_event = event_new(f->base, f->bell.wait, EV_READ | EV_PERSIST, on_bell, f);
	f->synced_event = event_new(f->base, -1, 0, on_synced_late, f);
	if (f->ctl_event == NULL || f->ctl_write_event == NULL || f->bell_event == NULL ||
	    f->synced_event == NULL || event_add(f->ctl_event, NULL) != 0 ||
	    event_add(f->bell_event, NULL) != 0)
		return (err_set(e, "no events"));
	return (0);
}

/* ---- workers ---- */

static int
make_links(struct front *f, struct err *e)
{
	unsigned i, j, n = f->shared->nworkers;
	struct worker *a, *b;

	for (i = 0; i < n; i++) {
		a = f->threads[i].worker;
		if (link_make(&f->threads[i].link, &f->bell, &a->main, &f->bells[i],
		    LOCAL_RING_BYTES_MAIN, e) != 0)
			return (-1);
		for (j = i + 1; j < n; j++) {
			b = f->threads[j].worker;
			if (worker_link(a, b, e) != 0)
				return (-1);
		}
	}
	return (0);
}

static int
make_census(struct front *f, struct err *e)
{
	struct worker *w = f->threads[ROUTE_WORKER].worker;

	if (f->settings->o.access->system_account == ACCESS_NO_ACCOUNT)
		return (0);
	if (f->shared->restarted)
		sequencer_resume(f->shared->sequencer, f->settings->o.start_wall_ns);
	f->shared->census = server_reports_new(w, f->shared->restarted);
	f->shared->conns_events = conns_events_new(w);
	return (f->shared->census == NULL || f->shared->conns_events == NULL ? err_set(e, "no memory") : 0);
}

static int
make_monitor(struct front *f, struct err *e)
{
	if (f->monitor_fd < 0)
		return (0);
	f->monitor = monitor_new(f->monitor_fd, f->monitor_tls, f->press,
	    f->settings->o.http_base_path, e);
	if (f->monitor == NULL)
		return (-1);
	f->monitor_fd = -1;
	return (0);
}

static int
make_accounts(struct front *f, struct err *e)
{
	const struct access *a = f->settings->o.access;

	if (a->system_account != ACCESS_NO_ACCOUNT &&
	    accounts_name_system(&f->shared->accounts, a->accounts[a->system_account].name, e) != 0)
		return (-1);
	if (f->accounts != NULL && accounts_use_table(&f->shared->accounts, f->accounts, e) != 0)
		return (-1);
	if (settings_bind(f->settings, &f->shared->accounts, e) != 0 ||
	    imports_open(f->settings, f->shared, e) != 0)
		return (-1);
	return (requests_open(f->shared, f->settings, e));
}

static int
make_press(struct front *f, struct err *e)
{
	f->press = f->shared->press = press_new(f->shared, f->status);
	f->shared->problem_log = problem_log_new(f->shared);
	return (f->press == NULL || f->shared->problem_log == NULL ? err_set(e, "no memory for pages") : 0);
}

/* Slow jobs take no more than half of the processors, so that workers go on. */
static int
make_helpers(struct front *f, struct err *e)
{
	int64_t cpus = f->settings->o.processors;
	unsigned n = cpus > HELPERS_MOST ? HELPERS_MOST : (unsigned)cpus;

	f->shared->helpers = helpers_new(f->shared, n, n / 2 == 0 ? 1 : n / 2, e);
	return (f->shared->helpers == NULL ? -1 : 0);
}

static void
resolver_tells(void *f, enum local_type type, const void *what, uint32_t n)
{
	front_tell_all(f, type, what, n);
}

static void
resolver_ready(void *arg)
{
	struct front *f = arg;

	f->waits_resolver = false;
	front_open(f);
}

/* What needs files comes here, before the sandbox. */
static int
make_resolver(struct front *f, struct err *e)
{
	struct resolver_setup setup = { .base = f->base, .http = f->http, .shared = f->shared, .ctx = f,
		.restarted = f->hello.cid_base > 0, .updates = f->updates, .js = &f->peers[PEER_JS],
		.tell_workers = resolver_tells, .ready = resolver_ready };
	const struct options *o = &f->settings->o;

	if ((options_operator_mode(o) || o->callout_issuer[0] != '\0') && zones_load() != 0)
		return (err_set(e, "no memory for time zones"));
	if (!options_operator_mode(o))
		return (0);
	f->waits_resolver = true;
	return ((f->resolver = resolver_new(&setup, f->settings, e)) == NULL ? -1 : 0);
}

static void
make_gather(struct front *f)
{
	struct worker *host = f->threads[0].worker;

	host->gather = gather_new(host, seating_next, SEATING_WINDOW_NS);
	if (host->gather == NULL)
		log_info("natsd.gather has no effect with %s: every worker keeps a thread of its own",
		    event_base_get_method(host->base));
}

int
front_begin_sub_log(struct front *f, struct err *e)
{
	if (!options_have_links(&f->settings->o) || f->shared->sub_log != NULL)
		return (0);
	f->shared->sub_log = sub_log_new(e);
	return (f->shared->sub_log == NULL ? -1 : 0);
}

int
front_make(struct front *f, struct err *e)
{
	const struct options *o = &f->settings->o;
	uint32_t closed = o->max_closed_clients < 0 ? 0
	    : o->max_closed_clients > UINT32_MAX    ? UINT32_MAX
						    : (uint32_t)o->max_closed_clients;
	unsigned i, n = f->hello.front_threads;

	f->shared = assembly_shared_new(n, f->hello.natsd_life, closed);
	if (f->shared == NULL)
		return (err_set(e, "no memory"));
	f->shared->last_cid = f->hello.cid_base;
	f->shared->restarted = f->hello.cid_base != 0;
	if (front_begin_sub_log(f, e) != 0)
		return (-1);
	if (o->tls != NULL)
		f->shared->tls_rate.most = o->tls->rate_limit;
	if (make_accounts(f, e) != 0 || make_helpers(f, e) != 0 || make_press(f, e) != 0)
		return (-1);
	if (doorbell_make(&f->bell, e) != 0 || main_events(f, e) != 0)
		return (-1);
	status_main_bell(f->status, &f->bell);
	for (i = 0; i < n; i++) {
		f->shared->pub[i].bell = f->bells[i];
		f->threads[i].worker = assembly_worker_new(f->shared, i, f->settings, e);
		if (f->threads[i].worker == NULL)
			return (-1);
	}
	if (make_links(f, e) != 0 || make_resolver(f, e) != 0 || front_ocsp_make(f, e) != 0)
		return (-1);
	if (n > 1 && o->gather)
		make_gather(f);
	if (assembly_links_new(f->threads[ROUTE_WORKER].worker, e) != 0)
		return (-1);
	if (!f->parcel.is_given)
		front_tell_peers(f);
	return (make_census(f, e) != 0 ? -1 : make_monitor(f, e));
}

int
front_start(struct front *f, struct err *e)
{
	pthread_attr_t attr;
	unsigned i;
	int rc = 0;

	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, WORKER_STACK_BYTES);
	for (i = 0; i < f->shared->nworkers && rc == 0; i++) {
		rc = pthread_create(&f->threads[i].id, &attr, turn_loop, f->threads[i].worker);
		f->threads[i].runs = rc == 0;
	}
	pthread_attr_destroy(&attr);
	if (rc == 0 && helpers_start(f->shared->helpers, e) != 0)
		return (-1);
	if (rc != 0)
		return (err_set(e, "no thread for worker %u: error %d", i - 1, rc));
	return (f->monitor == NULL ? 0 : monitor_start(f->monitor, e));
}

/* Who waits for the start is served first. */
static void
on_started(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	(void)arg;
	resident_settle();
}

/* The connections belong to the successor now, so nothing may be closed in good order. */
[[noreturn]] static void
hand_over(struct front *f)
{
	struct err e;

	if (parcel_pack(f, &e) == 0)
		_exit(0);
	log_error("natsd-front cannot hand its connections over: %s", e.text);
	_exit(1);
}

int
front_run(struct front *f)
{
	struct timeval wait = { .tv_usec = SYNCED_WAIT_MS * 1000 }, soon = { .tv_usec = STARTED_MS * 1000 };
	struct ctl_stopped stopped = { 0 };
	unsigned i;

	f->waits_synced = true;
	if (f->hello.dev_roles != 0)
		event_add(f->synced_event, &wait);
	else
		front_open(f);
	announce_begin(f);
	event_base_once(f->base, -1, EV_TIMEOUT, on_started, NULL, &soon);
	hear_and_sleep(f);
	event_base_dispatch(f->base);
	status_over(f->status);
	monitor_stop(f->monitor);
	f->monitor = NULL;
	for (i = 0; i < f->shared->nworkers; i++)
		pthread_join(f->threads[i].id, NULL);
	if (f->shared->halting)
		hand_over(f);
	helpers_stop(f->shared->helpers);
	ctl_send_stopped(f->ctl, &stopped, NULL);
	return (0);
}

static void
free_event(struct event *ev)
{
	if (ev != NULL)
		event_free(ev);
}

bool
front_abandons_helpers(struct front *f)
{
	if (!helpers_stuck(f->shared->helpers))
		return (false);
	helpers_abandon(f->shared->helpers);
	return (true);
}

void
front_free(struct front *f)
{
	unsigned i;

	accept_end(f);
	announce_end(f);
	resolver_free(f->resolver);
	front_ocsp_free(f);
	lookup_link_free(f->http);
	free_event(f->lame_event);
	free_event(f->retire.look);
	free_event(f->synced_event);
	free_event(f->bell_event);
	free_event(f->ctl_write_event);
	free_event(f->ctl_event);
	if (f->base != NULL)
		event_base_free(f->base);
	if (f->shared != NULL)
		assembly_links_free(f->shared);
	if (f->threads != NULL && f->threads[0].worker != NULL)
		gather_free(f->threads[0].worker->gather);
	for (i = 0; f->shared != NULL && i < f->shared->nworkers; i++) {
		assembly_worker_free(f->threads[i].worker);
		link_free(&f->threads[i].link);
	}
	imports_close(f->next);
	imports_close(f->settings);
	imports_close(f->old);
	settings_release(f->next);
	settings_release(f->settings);
	settings_release(f->old);
	if (f->shared != NULL)
		helpers_free(f->shared->helpers);
	press_free(f->press);
	assembly_shared_free(f->shared);
	status_free(f->status);
	account_table_detach(f->accounts);
	ctl_free(f->ctl);
	free(f->threads);
	turns_free(&f->turns);
	free(f->bells);
}
