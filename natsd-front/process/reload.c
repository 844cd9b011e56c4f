/* A new configuration: kept beside the one in use, then handed to every worker, or dropped. */
#include "config.h"

#include <sys/param.h>

#include <stdlib.h>
#include <string.h>

#include "common/options/access.h"
#include "common/base/log.h"
#include "common/ring/shm.h"
#include "natsd-front/import/import.h"
#include "natsd-front/loop/forecast.h"
#include "natsd-front/process/front.h"
#include "natsd-front/request/request.h"
#include "natsd-front/resolver/resolver.h"
#include "natsd-front/ocsp/stapler.h"

static void
offer_drop(struct front *f)
{
	stapler_free(f->next_stapler);
	f->next_stapler = NULL;
	imports_close(f->next);
	settings_release(f->next);
	f->next = NULL;
}

static int
offer_read(struct front *f, struct ctl_msg *m, struct err *e)
{
	uint8_t *p;
	size_t n;

	if (shm_read_all(m->fds[0], OPTIONS_ENCODED_MAX, &p, &n, e) != 0)
		return (-1);
	f->next = settings_new(p, n, e);
	explicit_bzero(p, n); /* passwords are in it */
	free(p);
	if (f->next == NULL || settings_bind(f->next, &f->shared->accounts, e) != 0 ||
	    imports_open(f->next, f->shared, e) != 0)
		return (-1);
	rate_limits_inherit(&f->next->rates, &f->settings->rates);
	return (requests_open(f->shared, f->next, e));
}

static void
answer(struct front *f, uint32_t generation, const char *why)
{
	struct ctl_config_valid m = { .generation = generation, .why = str_of(why) };

	ctl_send_config_valid(f->ctl, &m, NULL);
}

/* How long authentication may take concerns nobody who is there already. */
static bool
access_differs(const struct options *from, const struct options *to)
{
	struct access as_before = *from->access;

	as_before.timeout_ns = to->access->timeout_ns;
	return (!access_equal(&as_before, to->access) || strcmp(from->unix_users, to->unix_users) != 0);
}

static uint64_t
all_clients(const struct front *f)
{
	uint64_t all = 0;

	for (unsigned i = 0; i < f->shared->nworkers; i++)
		all += front_clients(f, i);
	return (all);
}

static uint64_t
over_max_connections(uint64_t all, const struct settings *s)
{
	uint64_t max = s->max_conns < 0 ? 0 : s->max_conns == 0 ? all : (uint64_t)s->max_conns;

	return (all > max ? all - max : 0);
}

/* ---- a plan ---- */

/* The supervisor offers nothing else until it has the answer. */
static void
begin_forecast(struct front *f)
{
	struct forecast *fc = calloc(1, sizeof(*fc) + f->next->o.access->naccounts * sizeof(fc->staying[0]));

	if (fc == NULL) {
		reload_prepared(f, "no memory");
		return;
	}
	fc->next = f->next;
	fc->access_changed = access_differs(&f->settings->o, &f->next->o);
	f->forecast = fc;
	f->forecasters = f->shared->nworkers;
	front_tell_all(f, LOCAL_FORECAST, (const void *)&fc, sizeof(void *));
}

static uint64_t
closed_by_limits(const struct front *f, const struct forecast *fc)
{
	uint64_t all = all_clients(f), left = all - MIN(all, fc->closed), over = over_max_connections(all, fc->next), in_accounts = 0;

	for (size_t i = 0; i < fc->next->o.access->naccounts; i++) {
		const struct account_settings *a = &fc->next->accounts[i];
		uint64_t staying = fc->staying[i], everywhere = staying + (uint64_t)a->account->remote_conns;

		if (a->max_conns >= 0 && everywhere > (uint64_t)a->max_conns)
			in_accounts += MIN(staying, everywhere - (uint64_t)a->max_conns);
	}
	return (MIN(left, over + in_accounts));
}

static void
tell_impact(const struct front *f, enum ctl_impact_kind kind, uint64_t count)
{
	ctl_send_impact(f->ctl, &(struct ctl_impact){ .kind = kind, .count = count }, NULL);
}

void
reload_counted(struct front *f)
{
	if (--f->forecasters > 0)
		return;
	tell_impact(f, IMPACT_CLOSED, f->forecast->closed + closed_by_limits(f, f->forecast));
	tell_impact(f, IMPACT_RECHECKED, f->forecast->rechecked);
	tell_impact(f, IMPACT_SUBSCRIPTIONS, f->forecast->subscriptions);
	free(f->forecast);
	f->forecast = NULL;
	reload_prepared(f, NULL);
}

/* ---- a reload ---- */

void
reload_offer(struct front *f, struct ctl_msg *m)
{
	struct ctl_config c;
	struct err e = { .text = "" };

	if (ctl_get_config(m, &c) != 0)
		fatal("broken CONFIG");
	offer_drop(f);
	f->answer_later = 0;
	if (offer_read(f, m, &e) != 0 || (!f->next->o.is_plan && front_ocsp_offer(f, &e) != 0)) {
		offer_drop(f);
		answer(f, c.generation, e.text);
	} else if (f->next->o.is_plan) {
		begin_forecast(f);
	} else if (f->next_stapler == NULL) {
		reload_prepared(f, NULL);
	}
}

void
reload_prepared(struct front *f, const char *failure)
{
	uint32_t generation = f->next->o.generation;

	if (failure != NULL) {
		offer_drop(f);
		answer(f, generation, failure);
	} else if (f->old != NULL) {
		/* Some worker still uses the settings before these: reload_used() answers. */
		f->answer_later = generation;
	} else {
		answer(f, generation, "");
	}
}

/* How many have to go when max_connections became smaller, and from which worker. */
static void
spread_closing(struct front *f, const struct settings *s, uint32_t *counts)
{
	uint64_t all = all_clients(f), over = over_max_connections(all, s), left = over;
	unsigned i;
	uint32_t n;

	for (i = 0; i < f->shared->nworkers; i++) {
		n = front_clients(f, i);
		counts[i] = all == 0 ? 0 : (uint32_t)(over * n / all);
		left -= counts[i];
	}
	for (i = 0; left > 0; i = (i + 1) % f->shared->nworkers) {
		n = front_clients(f, i);
		if (counts[i] < n || i + 1 == f->shared->nworkers)
			counts[i]++;
		left--;
	}
	if (over != 0)
		log_info("Closed %llu connections to fall within max_connections",
		    (unsigned long long)over);
}

static void
tell_workers(struct front *f)
{
	uint32_t counts[SHARED_WORKERS_MAX] = { 0 };
	struct local_settings m = { .settings = f->settings,
		.access_changed = access_differs(&f->old->o, &f->settings->o) };
	unsigned i;

	spread_closing(f, f->settings, counts);
	for (i = 0; i < f->shared->nworkers; i++) {
		m.close_random = counts[i];
		local_say(&f->threads[i].link, LOCAL_SETTINGS, &m, sizeof(m));
	}
	f->old_users = f->shared->nworkers;
	f->unsettled = m.access_changed;
	front_flush(f);
}

void
reload_use(struct front *f, uint32_t generation)
{
	struct err e;

	if (f->next == NULL || f->next->o.generation != generation)
		fatal("CONFIG_USE of generation %u, which was not offered", generation);
	f->old = f->settings;
	f->settings = f->next;
	f->next = NULL;
	status_set_settings(f->status, f->settings);
	options_set_log(&f->settings->o);
	options_set_polling(&f->settings->o);
	accept_settings(f);
	front_ocsp_use(f);
	if (front_begin_sub_log(f, &e) != 0)
		fatal("%s", e.text);
	tell_workers(f);
	front_pass_lookup_socket(f);
	if (f->resolver != NULL)
		resolver_reload(f->resolver, f->settings);
}

void
reload_drop(struct front *f, uint32_t generation)
{
	if (f->next == NULL || f->next->o.generation != generation)
		return;
	offer_drop(f);
	f->answer_later = 0;
}

void
reload_used(struct front *f)
{
	struct ctl_config_used used;
	uint32_t unpinned;

	if (f->old_users == 0 || --f->old_users != 0)
		return;
	if (f->unsettled) {
		f->unsettled = false;
		f->old_users = f->shared->nworkers;
		front_tell_all(f, LOCAL_SETTLE, NULL, 0);
		return;
	}
	imports_close(f->old);
	settings_release(f->old);
	f->old = NULL;
	used.generation = f->settings->o.generation;
	ctl_send_config_used(f->ctl, &used, NULL);
	unpinned = atomic_exchange(&f->shared->unpinned, 0);
	if (unpinned != 0)
		log_info("Disconnect %u clients due to pinned certs reload", unpinned);
	if (f->answer_later == 0)
		return;
	answer(f, f->answer_later, "");
	f->answer_later = 0;
}
