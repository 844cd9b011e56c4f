/* Finds an account's JWT.  If it is not in memory, a URL resolver fetches it by HTTP; a resolver
 * with a JWT directory reads it from there, or else asks the other servers. */
#include "config.h"

#include <stdio.h>

#include "natsd-front/request/claims.h"
#include "natsd-front/resolver/resolver_priv.h"

/* Most account JWTs that are fetched at once.  A limit is needed, since any client can cause a
 * fetch by naming an account. */
#define FETCHES_MAX 1024u
#define REFETCH_NS (NS_PER_S * 9 / 10) /* least time between two fetches of a known account's JWT */

struct entry *
load_want(struct resolver *r, struct str name)
{
	struct entry *e = entry_get(r, name);

	if (e != NULL) {
		e->wanted = true;
		entry_touch(e);
	}
	return (e);
}

static bool
is_usable(const struct entry *e)
{
	const struct claimed *c = entry_claimed(e);

	return (c != NULL && c->claims.jwt.token.n > 0 && !claimed_expired(c) &&
	    claimed_operator(c, e->resolver->settings) != NULL);
}

static bool
is_settled(const struct entry *e)
{
	return (is_usable(e) && !e->inherited);
}

/* If `e` is the system account and has no JWT yet, installs provisional claims for it.  JWTs are
 * pushed through the system account, so its own could otherwise never arrive. */
void
load_bootstrap(struct entry *e)
{
	const struct resolver *r = e->resolver;
	struct claimed *c;

	if (e->account != NULL || e->token != NULL || strcmp(e->name, r->o->system_account) != 0)
		return;
	if ((c = claimed_bootstrap(r->settings)) != NULL && install(e, c, NULL) == 0)
		log_info("Using bootstrapping system account");
}

static void
finish(struct entry *e, const char *failure)
{
	if (!e->fetching)
		return;
	e->fetching = e->inherited = false;
	e->resolver->fetches--;
	entry_touch(e);
	if (failure == NULL)
		return;
	log_debug("Account [%s] fetch failed: %s", e->name, failure);
	if (e->update == NULL)
		load_bootstrap(e);
	else
		(void)install_token(e, str_of(e->update), NULL);
}

/* ---- the directory and other servers ---- */

static void
on_merged(struct entry *e, struct errand *errand, const char *failure)
{
	(void)errand;
	install_stored(e);
	finish(e, failure);
}

void
load_found(struct entry *e, struct str token)
{
	if (token.n == 0)
		finish(e, "account jwt not found");
	else if (e->fetching)
		store_merge(e, token, on_merged);
}

static void
on_read(struct entry *e, struct errand *errand, const char *failure)
{
	store_log_failure(e, errand, failure);
	install_stored(e);
	if (is_usable(e) || failure != NULL ||
	    claims_ask(e->resolver->setup.shared, ERRAND_LOOKUP, str_of(e->name), STR_NONE) != 0)
		finish(e, NULL);
}

/* ---- the URL ---- */

static struct lookup *
get(struct resolver *r, const char *account, void (*done)(void *, const struct lookup_result *),
    void *arg, struct err *e)
{
	char url[OPTIONS_URL_MAX + 1 + NKEY_PUBLIC_TEXT];
	struct lookup_request rq = { .type = LOOKUP_ACCOUNT, .timeout_ns = r->o->resolver_timeout,
		.done = done, .arg = arg };
	struct str base = str_of(r->o->resolver_url);

	base.n -= base.n > 0 && base.p[base.n - 1] == '/';
	snprintf(url, sizeof(url), STR_FMT "/%s", STR_ARG(base), account);
	rq.text = str_of(url);
	return (lookup_start(r->setup.http, &rq, e));
}

static void
on_http(void *arg, const struct lookup_result *got)
{
	struct entry *e = arg;
	struct err why;

	e->http = NULL;
	if (got->failure == NULL && install_token(e, str_trim(got->data), &why) != 0)
		log_warn("Account [%s] validation failed: %s", e->name, why.text);
	finish(e, got->failure);
}

static void
on_probe(void *arg, const struct lookup_result *got)
{
	struct resolver *r = arg;
	const char *url = r->o->resolver_url, *credentials_end = strrchr(url, '@');

	r->probe = NULL;
	if (got->failure != NULL)
		fatal("could not fetch <\"%s\">: %s", credentials_end == NULL ? url : credentials_end + 1,
		    got->failure);
	resolver_scanned(r);
}

int
load_probe(struct resolver *r, struct err *e)
{
	return ((r->probe = get(r, "", on_probe, r, e)) == NULL ? err_wrap(e, "resolver") : 0);
}

/* ---- all sources ---- */

static void
fetch(struct resolver *r, struct entry *e)
{
	struct err why;

	e->fetching = true;
	e->fetched = mono_now();
	r->fetches++;
	if (r->o->resolver != RESOLVER_URL)
		keeper_ask(e, KEEP_READ, STR_NONE, on_read, NULL);
	else if ((e->http = get(r, e->name, on_http, e, &why)) == NULL)
		finish(e, why.text);
}

void
load_step(struct entry *e)
{
	struct resolver *r = e->resolver;
	int64_t age = mono_diff_ns(mono_now(), e->fetched);
	bool wanted = e->wanted;

	e->wanted = false;
	/* The JWT was pushed to this server during the fetch. */
	if (e->fetching && e->http == NULL && is_usable(e))
		finish(e, NULL);
	if (e->fetching && e->http == NULL && age > r->o->resolver_timeout)
		finish(e, "fetching jwt timed out");
	if (!wanted || e->fetching || is_settled(e))
		return;
	e->used = mono_now();
	install_stored(e);
	if (is_settled(e) || r->o->resolver <= RESOLVER_MEMORY ||
	    (e->account != NULL && age < REFETCH_NS))
		return;
	/* If too many fetches are running, retry later only if the server itself needs the JWT; a
	 * client has to ask again. */
	if (r->fetches < FETCHES_MAX)
		fetch(r, e);
	else
		e->wanted = e->waiting == NULL || e->imported;
}
