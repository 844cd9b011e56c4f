#include "config.h"

#include <event2/event.h>
#include <stdlib.h>

#include "natsd-front/request/claims.h"
#include "natsd-front/resolver/resolver_priv.h"

#define MINUTE_NS (60 * NS_PER_S)

/* ---- entries ---- */

void
entry_touch(struct entry *e)
{
	if (!e->busy)
		TAILQ_INSERT_TAIL(&e->resolver->busy, e, link);
	e->busy = true;
	event_active(e->resolver->turn, EV_TIMEOUT, 0);
}

struct entry *
entry_get(struct resolver *r, struct str name)
{
	struct entry *e = name_list_find(&r->entries, name);

	if (e != NULL || !nkey_is(name, NKEY_ACCOUNT) || (e = calloc(1, sizeof(*e))) == NULL)
		return (e);
	e->resolver = r;
	e->cids = BUF_INIT(SIZE_MAX / 2);
	str_terminate(e->name, sizeof(e->name), name);
	if (name_list_add(&r->entries, str_of(e->name), e) != 0) {
		free(e);
		return (NULL);
	}
	entry_touch(e);
	return (e);
}

static void
drop_all(struct helper_job *job)
{
	for (struct helper_job *next; job != NULL; job = next) {
		next = job->next;
		job->drop(job);
	}
}

static void
entry_free(struct entry *e)
{
	drop_all(e->waiting);
	lookup_cancel(e->http);
	entry_free_imports(e);
	buf_free(&e->cids);
	free(e->token);
	free(e->deletion);
	free(e->update);
	free(e);
}

void
entry_await(struct entry *e, struct errand *errand)
{
	errand->job.next = e->waiting;
	e->waiting = &errand->job;
	entry_touch(e);
}

void
errand_return(struct resolver *r, struct errand *errand)
{
	helpers_return(r->setup.shared->helpers, &errand->job);
}

void
entry_tell_workers(struct entry *e, enum local_type type, struct local_account m)
{
	const struct resolver_setup *setup = &e->resolver->setup;

	m.id = e->account->id;
	e->reviews += setup->shared->nworkers;
	setup->tell_workers(setup->ctx, type, &m, sizeof(m));
	entry_touch(e);
}

bool
entry_is_loading(const struct entry *e)
{
	return (e->wanted || e->fetching ||
	    (mono_before(mono_now(), e->js_until) && !ctl_peer_has_ended(e->resolver->setup.js->state)));
}

static void
settle(struct resolver *r, struct entry *e)
{
	struct helper_job *job;

	TAILQ_REMOVE(&r->busy, e, link);
	e->busy = false;
	if (e->account != NULL)
		e->account->in_service = e->account->claimed != NULL;
	while ((job = e->waiting) != NULL) {
		e->waiting = job->next;
		errand_return(r, (struct errand *)job);
	}
	if (e->account != NULL || e->token != NULL || e->deletion != NULL || e->requests > 0 ||
	    e->http != NULL || e->imported || e->update != NULL || e->has_streams)
		return;
	name_list_remove(&r->entries, str_of(e->name));
	entry_free(e);
}

static void
on_turn(evutil_socket_t fd, short what, void *arg)
{
	static const struct timeval deadline_poll = { .tv_usec = 50000 };
	struct resolver *r = arg;
	struct entry *e, *next;

	(void)fd;
	(void)what;
	if (r->scans > 0)
		return;
	TAILQ_FOREACH(e, &r->busy, link)
		load_step(e);
	resolve_pending_imports(r);
	for (e = TAILQ_FIRST(&r->busy); e != NULL; e = next) {
		next = TAILQ_NEXT(e, link);
		if (!entry_is_loading(e) && e->reviews == 0 && !entry_awaits_exporter(e))
			settle(r, e);
	}
	if (!TAILQ_EMPTY(&r->busy) && !evtimer_pending(r->turn, NULL))
		event_add(r->turn, &deadline_poll);
}

void
resolver_errand(struct resolver *r, struct errand *errand)
{
	if (r->scans == 0) {
		protocol_serve(r, errand);
		return;
	}
	errand->job.next = NULL;
	*r->held_end = &errand->job;
	r->held_end = &errand->job.next;
}

/* ---- periodic work, at least once a second ---- */

static void
warn_of_operators(struct resolver *r)
{
	const struct trust *t = r->settings->trust;
	struct err why;

	for (size_t i = 0; i < t->noperators; i++) {
		if (trust_check_operator(&t->operators[i], &why) == 0)
			continue;
		why.text[0] = 'T';
		log_error("%s; reload a renewed operator JWT to recover", why.text);
		r->warned = mono_now();
	}
}

static void
on_tick(evutil_socket_t fd, short what, void *arg)
{
	struct resolver *r = arg;
	int64_t interval = r->o->resolver_interval > 0 ? r->o->resolver_interval : MINUTE_NS;
	const struct claimed *system = r->setup.shared->accounts.system->claimed;
	struct mono now = mono_now();
	struct entry *e;

	(void)fd;
	(void)what;
	if (r->scans > 0)
		return;
	if (system != NULL && system->claims.jwt.token.n == 0)
		(void)load_want(r, str_of(r->o->system_account));
	if (r->warned.ns == 0 || mono_diff_ns(now, r->warned) >= MINUTE_NS)
		warn_of_operators(r);
	store_expire(r);
	NAME_LIST_FOREACH(e, &r->entries)
		if (e->relink_at != 0 && e->relink_at <= jwt_now())
			entry_imports_outdated(e);
	if (r->o->resolver == RESOLVER_FULL && mono_diff_ns(now, r->synced) >= interval) {
		r->synced = now;
		(void)claims_ask(r->setup.shared, ERRAND_PACK, STR_NONE,
		    (struct str){ (const char *)r->hash, sizeof(r->hash) });
	}
}

/* ---- start, reload, end ---- */

/* Asks for the JWT of an account that exists already: the system account, or one that was in use
 * before a reload or under an earlier front. */
static void
want_known(struct account *a, void *resolver)
{
	struct resolver *r = resolver;
	struct entry *e = load_want(r, str_of(a->name));
	struct access_jetstream limits;

	if (e == NULL)
		return;
	e->has_streams |= account_table_limits(r->setup.shared->accounts.table, a->id, &limits) && limits.enabled;
	/* resolves its imports again, since a reload may have changed which accounts are trusted */
	entry_imports_outdated(e);
}

void
resolver_scanned(struct resolver *r)
{
	struct helper_job *job;

	if (--r->scans > 0)
		return;
	accounts_each(&r->setup.shared->accounts, want_known, r);
	on_turn(-1, 0, r);
	while ((job = r->held) != NULL) {
		r->held = job->next;
		protocol_serve(r, (struct errand *)job);
	}
	r->held_end = &r->held;
	r->setup.ready(r->setup.ctx);
}

static void
use_settings(struct resolver *r, const struct settings *s)
{
	settings_release(r->settings);
	r->settings = settings_hold(s);
	r->o = &s->o;
	r->scans++;
}

static void
on_start(evutil_socket_t fd, short what, void *arg)
{
	struct resolver *r = arg;
	struct err e;

	(void)fd;
	(void)what;
	if (r->o->resolver != RESOLVER_URL || r->setup.restarted)
		store_scan(r);
	else if (load_probe(r, &e) != 0)
		fatal("%s", e.text);
}

struct resolver *
resolver_new(const struct resolver_setup *setup, const struct settings *s, struct err *e)
{
	int64_t ms = s->o.resolver_interval / NS_PER_MS;
	struct timeval tick = { .tv_sec = 1 };
	struct resolver *r = calloc(1, sizeof(*r));

	err_set(e, "no memory for the account resolver");
	if (r == NULL)
		return (NULL);
	/* A tick syncs the JWTs with other servers only if a whole resolver_interval has passed.
	 * With one tick per interval, a slightly early one would double the wait, so tick at just
	 * over half the interval. */
	if (ms > 0 && ms < 1000)
		tick = (struct timeval){ .tv_usec = ms * 505 };
	r->setup = *setup;
	r->held_end = &r->held;
	r->synced = mono_now();
	TAILQ_INIT(&r->busy);
	STAILQ_INIT(&r->requests);
	use_settings(r, s);
	r->turn = evtimer_new(setup->base, on_turn, r);
	r->tick = event_new(setup->base, -1, EV_PERSIST, on_tick, r);
	if (r->turn != NULL && r->tick != NULL && event_add(r->tick, &tick) == 0 &&
	    claims_open(setup->shared, r->o, e) == 0 && updates_restore(r, e) == 0 &&
	    event_base_once(setup->base, -1, EV_TIMEOUT, on_start, r, NULL) == 0)
		return (r);
	resolver_free(r);
	return (NULL);
}

void
resolver_reload(struct resolver *r, const struct settings *s)
{
	use_settings(r, s);
	store_scan(r);
}

void
resolver_free(struct resolver *r)
{
	struct entry *e;

	if (r == NULL)
		return;
	keeper_link_free(r);
	drop_all(r->held);
	NAME_LIST_FOREACH(e, &r->entries) {
		if (e->account != NULL)
			account_set_claims(&r->setup.shared->accounts, e->account, NULL);
		entry_free(e);
	}
	name_list_free(&r->entries);
	lookup_cancel(r->probe);
	if (r->turn != NULL)
		event_free(r->turn);
	if (r->tick != NULL)
		event_free(r->tick);
	settings_release(r->settings);
	free(r);
}
