/* OCSP at the start and at a reload: settings are used only when their staples are there. */
#include "config.h"

#include "natsd-front/net/dns.h"
#include "natsd-front/ocsp/peer_check.h"
#include "natsd-front/ocsp/stapler.h"
#include "natsd-front/process/front.h"

static void
on_revoked(void *arg)
{
	struct front *f = arg;

	log_error("Shutting down: the OCSP status of a server certificate is not good");
	ctl_send_lame_done(f->ctl, &(struct ctl_lame_done){ 0 }, NULL);
}

static void
on_first_staples(void *arg, const char *failure)
{
	struct front *f = arg;

	if (failure != NULL)
		fatal("%s", failure);
	f->waits_staples = false;
	front_open(f);
}

static void
on_cache(void *arg)
{
	struct front *f = arg;

	f->waits_ocsp_cache = false;
	front_open(f);
}

static void
on_offered_staples(void *f, const char *failure)
{
	reload_prepared(f, failure);
}

int
front_ocsp_make(struct front *f, struct err *e)
{
	struct stapler_setup setup = { .ready = on_first_staples, .revoked = on_revoked, .ctx = f };
	const struct options *o = &f->settings->o;

	stapler_warn(f->settings);
	f->ocsp_cache = (struct ocsp_cache){ .shared = f->shared, .loaded = on_cache, .ctx = f };
	ocsp_cache_configure(&f->ocsp_cache, o);
	f->waits_ocsp_cache = options_cache_peers(o);
	f->waits_staples = stapler_wanted(f->settings);
	if (!f->waits_staples && o->ocsp == STAPLE_UNSET && !options_check_peers(o))
		return (0);
	if (f->dns == NULL && (f->dns = dns_new(f->base, e)) == NULL)
		return (-1);
	setup.net = (struct ocsp_network){ f->base, f->dns };
	if ((f->peer_checks = peer_checks_new(&setup.net, &f->ocsp_cache)) == NULL)
		return (err_set(e, "no memory"));
	if (f->waits_staples && (f->stapler = stapler_new(&setup, f->settings, NULL, e)) == NULL)
		return (-1);
	return (0);
}

int
front_ocsp_offer(struct front *f, struct err *e)
{
	struct stapler_setup setup = { .net = { f->base, f->dns }, .ready = on_offered_staples,
		.revoked = on_revoked, .ctx = f };
	bool staples = stapler_wanted(f->next);

	if (f->waits_staples)
		return (err_set(e, "the first OCSP staples are still being fetched; try again"));
	if (f->peer_checks == NULL && (staples || options_check_peers(&f->next->o)))
		return (err_set(e, "config reload not supported for turning on OCSP, unless the server "
		    "was started with the option ocsp"));
	if (staples && (f->next_stapler = stapler_new(&setup, f->next, f->stapler, e)) == NULL)
		return (-1);
	return (0);
}

void
front_ocsp_use(struct front *f)
{
	stapler_warn(f->settings);
	stapler_free(f->stapler);
	f->stapler = f->next_stapler;
	f->next_stapler = NULL;
	ocsp_cache_configure(&f->ocsp_cache, &f->settings->o);
	if (f->waits_ocsp_cache && !options_cache_peers(&f->settings->o))
		on_cache(f);
}

void
front_ocsp_free(struct front *f)
{
	stapler_free(f->stapler);
	stapler_free(f->next_stapler);
	peer_checks_free(f->peer_checks);
	ocsp_cache_free(&f->ocsp_cache);
}
