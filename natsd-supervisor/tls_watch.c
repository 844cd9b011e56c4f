#include "config.h"

#include "natsd-supervisor/tls_watch.h"

#include <event2/event.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/mono.h"
#include "natsd-supervisor/config/tls_expiries.h"
#include "natsd-supervisor/config/tls_renew.h"
#include "natsd-supervisor/reload.h"
#include "natsd-supervisor/server.h"

#define EXPIRY_CHECK_S 600
#define WARN_EVERY_NS (86400 * NS_PER_S)
#define OFFER_AGAIN_NS (30 * NS_PER_S) /* after a program has refused a valid set */

struct tls_watch {
	struct server *server;
	struct event *look, *expiry;

	/* Fingerprints of the files; 0: none. */
	uint64_t seen;	 /* at the last look */
	uint64_t in_use; /* known to be what the server uses */
	uint64_t logged; /* whose refusal is in the log */
	struct mono offer_at;

	struct chore chore;  /* one look; it has the members above, and holds off reloads */
	struct options next; /* what it has read, if `renewed` */
	bool renewed;

	uint64_t expiries; /* hash of the option that warn_at is for */
	struct mono warn_at;
};

/* ---- expiry ---- */

/* Once a day, and at once for other certificates. */
static void
warn_of_expiry(struct tls_watch *w)
{
	const struct options *o = supervise_options(w->server->supervise);
	uint64_t expiries = XXH3_64bits(o->tls_expiries, strlen(o->tls_expiries));

	if (expiries == w->expiries && mono_before(mono_now(), w->warn_at))
		return;
	w->expiries = expiries;
	w->warn_at = mono_add_ns(mono_now(), tls_expiries_warn(o) ? WARN_EVERY_NS : 0);
}

static void
on_expiry_check(evutil_socket_t fd, short what, void *ctx)
{
	(void)fd;
	(void)what;
	warn_of_expiry(ctx);
}

/* ---- renewal ---- */

static void
log_refusal(struct tls_watch *w, const char *why)
{
	if (w->logged != w->seen)
		log_warn("Changed TLS files are not used: %s", why);
	w->logged = w->seen;
}

static void
renew(struct tls_watch *w)
{
	const struct options *o = &w->server->options;
	struct err e;
	int changed;

	if (options_copy(&w->next, o, &e) != 0) {
		log_refusal(w, e.text);
		return;
	}
	changed = tls_renew(&w->next, &e);
	if (tls_renew_fingerprint(o) != w->seen)
		w->seen = 0;
	else if (changed < 0)
		log_refusal(w, e.text);
	else if (changed == 0)
		w->in_use = w->seen;
	else
		w->renewed = true;
}

/* Each look starts the timer anew, so that two are never less than the interval apart. */
static void
schedule_look(struct tls_watch *w)
{
	int64_t ns = w->server->options.tls_watch;
	struct timeval in = { .tv_sec = (time_t)(ns / NS_PER_S),
		.tv_usec = (suseconds_t)(ns % NS_PER_S / NS_PER_US) };

	event_del(w->look);
	event_base_update_cache_time(w->server->base);
	if (ns != 0 && event_add(w->look, &in) != 0)
		log_error("TLS files are no longer watched: out of memory");
}

static void
look(void *ctx)
{
	struct tls_watch *w = ctx;
	uint64_t before = w->seen;

	w->seen = tls_renew_fingerprint(&w->server->options);
	if (w->seen != before)
		w->offer_at = mono_now();
	else if (w->seen != w->in_use && !mono_before(mono_now(), w->offer_at))
		renew(w);
}

static void
on_looked(void *ctx)
{
	struct tls_watch *w = ctx;
	struct server *s = w->server;

	if (w->renewed && !s->stopping && !s->lame_duck)
		reload_certificates(s, &w->next);
	else
		reload_release(s);
	w->renewed = false;
	options_free(&w->next);
	schedule_look(w);
}

static void
on_look(evutil_socket_t fd, short what, void *ctx)
{
	struct tls_watch *w = ctx;
	struct server *s = w->server;

	(void)fd;
	(void)what;
	if (s->ready && !s->stopping && !s->lame_duck && reload_hold(s))
		chore_start(s->chores, &w->chore, look, on_looked, w);
	else
		schedule_look(w);
}

void
tls_watch_applied(struct tls_watch *w, const char *why)
{
	if (why[0] != '\0') {
		log_refusal(w, why);
		w->offer_at = mono_add_ns(mono_now(), OFFER_AGAIN_NS);
		return;
	}
	w->in_use = w->seen;
	log_info("Reloaded TLS certificates");
	warn_of_expiry(w);
}

void
tls_watch_reloaded(struct tls_watch *w)
{
	w->seen = w->in_use = 0;
	schedule_look(w);
	warn_of_expiry(w);
}

struct tls_watch *
tls_watch_new(struct server *s, struct err *e)
{
	const struct timeval every = { .tv_sec = EXPIRY_CHECK_S };
	struct tls_watch *w = calloc(1, sizeof(*w));

	if (w == NULL || (w->look = evtimer_new(s->base, on_look, w)) == NULL ||
	    (w->expiry = event_new(s->base, -1, EV_PERSIST, on_expiry_check, w)) == NULL ||
	    event_add(w->expiry, &every) != 0) {
		tls_watch_free(w);
		err_set(e, "timers for certificates: out of memory");
		return (NULL);
	}
	w->server = s;
	tls_watch_reloaded(w);
	return (w);
}

void
tls_watch_free(struct tls_watch *w)
{
	if (w == NULL)
		return;
	if (w->look != NULL)
		event_free(w->look);
	if (w->expiry != NULL)
		event_free(w->expiry);
	free(w);
}
