/* OCSP at the start and at a reload: new settings take effect only once the OCSP responses to
 * staple to their certificates are available. */
#include "config.h"

#include "common/options/staple.h"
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
	f->shared->lacks_staples = false;
	front_open(f);
}

static void
on_cache(void *arg)
{
	struct front *f = arg;
	struct stapler_setup setup = { .net = { f->base, f->http }, .ready = on_first_staples,
		.cache = &f->ocsp_cache, .revoked = on_revoked, .ctx = f, .is_successor = f->shared->restarted };
	struct err e;

	if (f->shared->lacks_staples && f->stapler == NULL &&
	    (f->stapler = stapler_new(&setup, f->settings, &e)) == NULL)
		fatal("%s", e.text);
	f->waits_ocsp_cache = false;
	peer_checks_begin(f->peer_checks);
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
	const struct options *o = &f->settings->o;

	stapler_warn(f->settings);
	f->ocsp_cache = (struct ocsp_cache){ .shared = f->shared, .loaded = on_cache, .ctx = f };
	ocsp_cache_configure(&f->ocsp_cache, o);
	f->waits_ocsp_cache = options_keep_ocsp(o);
	f->shared->lacks_staples = options_need_staples(o);
	f->peer_checks = peer_checks_new(&(struct ocsp_network){ f->base, f->http }, &f->ocsp_cache);
	if (f->peer_checks == NULL)
		return (err_set(e, "no memory"));
	if (!f->waits_ocsp_cache)
		peer_checks_begin(f->peer_checks);
	return (0);
}

int
front_ocsp_offer(struct front *f, struct err *e)
{
	struct stapler_setup setup = { .net = { f->base, f->http }, .ready = on_offered_staples,
		.cache = &f->ocsp_cache, .revoked = on_revoked, .ctx = f };
	bool staples = options_need_staples(&f->next->o);

	if (f->shared->lacks_staples)
		return (err_set(e, "the first OCSP staples are still being fetched; try again"));
	if (staples && (f->next_stapler = stapler_new(&setup, f->next, e)) == NULL)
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
	if (f->waits_ocsp_cache && !options_keep_ocsp(&f->settings->o))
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
