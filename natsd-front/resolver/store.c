/* Keeps the resolver's stored account JWTs in memory, and saves and expires them.  They are a copy
 * of the JWT directory on disk or, for a memory resolver, start as the configuration's
 * resolver_preload. */
#include "config.h"

#include <sodium.h>
#include <stdlib.h>

#include "natsd-front/resolver/resolver_priv.h"

void
store_log_failure(struct entry *e, struct errand *errand, const char *failure)
{
	(void)errand;
	if (failure != NULL)
		log_warn("Resolver: account [%s]: %s", e->name, failure);
}

/* Adds a JWT to r->hash or removes it; with XOR, both are the same operation. */
static void
toggle_hash(struct resolver *r, struct str token)
{
	uint8_t digest[STORE_HASH_BYTES];

	crypto_hash_sha256(digest, (const uint8_t *)token.p, token.n);
	for (size_t i = 0; i < sizeof(digest); i++)
		r->hash[i] ^= digest[i];
}

/* Replaces *to with a copy of a JWT or delete request.  Without memory *to becomes NULL; the keeper
 * is then asked for the text when it is needed. */
static void
set_text(char **to, struct str text)
{
	free(*to);
	*to = text.n == 0 ? NULL : strndup(text.p, text.n);
}

/* The Unix time at which to remove a JWT from the store; 0: never.  A JWT that enables JetStream
 * stays when it has expired, since the account's streams need it after a restart. */
static int64_t
removal_time(struct str token)
{
	struct arena arena = ARENA_INIT;
	struct account_claims claims = { .jwt.expires = 0 };
	int64_t at = jwt_parse(&claims.jwt, token, JWT_ACCOUNT, &arena, NULL) == 0 ? claims.jwt.expires : 0;

	if (at != 0 && account_claims_read(&claims, &arena, NULL) == 0 && claims.account.jetstream.enabled)
		at = 0;
	arena_free(&arena);
	return (at);
}

static void
set_token(struct entry *e, struct str token)
{
	struct resolver *r = e->resolver;

	e->stale = false;
	e->used = mono_now();
	if (str_eq(str_of(e->token), token))
		return;
	if (e->token != NULL) {
		toggle_hash(r, str_of(e->token));
		r->stored--;
	}
	set_text(&e->token, token);
	entry_touch(e);
	if (e->token == NULL)
		return;
	toggle_hash(r, str_of(e->token));
	r->stored++;
	e->expires = removal_time(token);
	if (e->account != NULL || e->imported || e->fetching)
		install_stored(e);
}

/* Applies a delete request, unless the JWT in use is newer.  The keeper only compares with its
 * files, from which a cache resolver may have evicted that JWT. */
static void
note_delete(struct entry *e, struct str request)
{
	const struct trust *trust = e->resolver->settings->trust;
	int64_t issued_at = trust_issued_at(trust, request, JWT_GENERIC);
	const struct claimed *c = entry_claimed(e);

	set_token(e, STR_NONE);
	if (c != NULL && c->claims.jwt.issued_at > issued_at)
		return;
	if ((options_keep_deletions(trust->options) || e->account != NULL) &&
	    trust_issued_at(trust, str_of(e->deletion), JWT_GENERIC) <= issued_at)
		set_text(&e->deletion, request);
	uninstall(e);
}

void
store_note(struct entry *e, enum keep_type type, struct str text)
{
	text = str_trim(text);
	if (type == KEEP_SAVE || type == KEEP_DELETION)
		set_text(&e->deletion, type == KEEP_SAVE ? STR_NONE : text);
	if (type == KEEP_SAVE || type == KEEP_ACCOUNT)
		set_token(e, text);
	if (type == KEEP_DELETE)
		note_delete(e, text);
}

/* ---- limits ---- */

static void
evict(struct entry *e)
{
	set_token(e, STR_NONE);
	keeper_ask(e, KEEP_EVICT, STR_NONE, store_log_failure, NULL);
}

static bool
make_room(struct resolver *r)
{
	struct entry *e, *oldest = NULL;

	if (r->stored + r->saving < r->o->resolver_limit)
		return (true);
	if (r->o->resolver != RESOLVER_CACHE)
		return (false);
	NAME_LIST_FOREACH(e, &r->entries)
		if (e->token != NULL && e->requests == 0 &&
		    (oldest == NULL || mono_before(e->used, oldest->used)))
			oldest = e;
	if (oldest != NULL)
		evict(oldest);
	return (true);
}

void
store_expire(struct resolver *r)
{
	int64_t ttl = r->o->resolver_ttl, seconds = jwt_now();
	struct mono now = mono_now();
	struct entry *e;

	if (!options_have_jwt_dir(r->o))
		return;
	NAME_LIST_FOREACH(e, &r->entries)
		if (e->token != NULL && e->requests == 0 &&
		    (ttl > 0 ? mono_diff_ns(now, e->used) > ttl : e->expires > 0 && e->expires < seconds))
			evict(e);
}

/* ---- changes ---- */

void
store_save(struct entry *e, const struct jwt *jwt, store_done *done, struct errand *errand)
{
	const struct claimed *c = entry_claimed(e);
	struct resolver *r = e->resolver;
	struct err why;

	/* Refuse a JWT that is older than the one in use or than the account's deletion.
	 * natsd-keeper repeats this check against the JWT files. */
	if (trust_check_newer(r->settings->trust, jwt, c == NULL ? STR_NONE : c->claims.jwt.token,
	    str_of(e->deletion), &why) != 0)
		done(e, errand, why.text);
	else if (e->token == NULL && !make_room(r))
		done(e, errand, "jwt store is full");
	else
		keeper_ask(e, KEEP_SAVE, jwt->token, done, errand);
}

/* Whether the JWT is newer than the account's stored JWT and delete request.  Of two JWTs from the
 * same second the one that sorts last wins, so that all servers agree. */
static bool
is_newer(const struct entry *e, const struct jwt *jwt)
{
	const struct trust *trust = e->resolver->settings->trust;
	int64_t stored = trust_issued_at(trust, str_of(e->token), JWT_ACCOUNT);

	if (trust_issued_at(trust, str_of(e->deletion), JWT_GENERIC) >= jwt->issued_at)
		return (false);
	return (jwt->issued_at != stored ? jwt->issued_at > stored :
	    str_cmp(jwt->token, str_of(e->token)) > 0);
}

void
store_merge(struct entry *e, struct str token, store_done *done)
{
	struct claimed *c;
	struct err why;
	bool invalid;

	if (str_eq(token, str_of(e->token))) {
		done(e, NULL, NULL);
		return;
	}
	c = claimed_new(e->resolver->settings, TRUST_NOW, str_of(e->name), token, &invalid, &why);
	if (c != NULL && is_newer(e, &c->claims.jwt))
		store_save(e, &c->claims.jwt, done, NULL);
	else
		done(e, NULL, c == NULL ? why.text : NULL);
	claimed_release(c);
}

/* ---- at the start and at a reload ---- */

static void
preload(struct resolver *r)
{
	for (struct str rest = str_of(r->o->resolver_preload); rest.n > 0;) {
		struct str token = str_cut(&rest, '\n');
		struct entry *e = entry_get(r, str_cut(&token, '\t'));

		if (e == NULL)
			log_error("Skipping a preloaded account: invalid key, or out of memory");
		else if (options_have_jwt_dir(r->o))
			store_merge(e, token, store_log_failure);
		else
			set_token(e, token);
	}
}

/* Why a reload has left a memory resolver's account without a valid preloaded JWT; NULL: it has
 * one. */
static const char *
preload_problem(const struct entry *e)
{
	struct claimed *c;
	bool invalid, valid;

	if (e->token == NULL)
		return ("removed");
	if (str_eq(str_of(e->token), e->account->claimed->claims.jwt.token))
		return (NULL);
	c = claimed_new(e->resolver->settings, TRUST_NOW, str_of(e->name), str_of(e->token), &invalid, NULL);
	valid = c != NULL;
	claimed_release(c);
	return (valid ? NULL : "bad claims");
}

/* Removes an account that the previous front handed over but that has been deleted.  A missing JWT
 * proves that only for a full resolver, since a cache may have evicted it. */
static void
compare_inherited(struct entry *e)
{
	const struct resolver *r = e->resolver;
	const struct claimed *c = entry_claimed(e);

	e->inherited = false;
	if (c == NULL || e->token != NULL)
		return;
	if (r->o->resolver == RESOLVER_FULL ||
	    trust_issued_at(r->settings->trust, str_of(e->deletion), JWT_GENERIC) >= c->claims.jwt.issued_at) {
		log_warn("Account [%s] was handed over, but is not in the store", e->name);
		uninstall(e);
	}
}

static void
sweep(struct resolver *r)
{
	const char *problem;
	struct entry *e;

	NAME_LIST_FOREACH(e, &r->entries) {
		if (e->stale)
			set_token(e, STR_NONE);
		if (e->inherited && r->o->resolver != RESOLVER_URL)
			compare_inherited(e);
		if (r->o->resolver == RESOLVER_MEMORY && entry_claimed(e) != NULL &&
		    (problem = preload_problem(e)) != NULL) {
			log_info("Reloaded: deleting account [%s]: \"%s\"", problem, e->name);
			uninstall(e);
		}
	}
}

static void
on_preloaded(struct entry *system, struct errand *errand, const char *failure)
{
	store_log_failure(system, errand, failure);
	resolver_scanned(system->resolver);
}

static void
on_scanned(struct entry *system, struct errand *errand, const char *failure)
{
	store_log_failure(system, errand, failure);
	if (failure == NULL && system->resolver->scans == 1)
		sweep(system->resolver);
	preload(system->resolver);
	/* This read is only a barrier: the keeper answers in order, so on_preloaded() runs after
	 * the JWTs of resolver_preload are written. */
	keeper_ask(system, KEEP_READ, STR_NONE, on_preloaded, NULL);
}

void
store_scan(struct resolver *r)
{
	struct entry *e;

	NAME_LIST_FOREACH(e, &r->entries)
		e->stale = true;
	if (!options_have_jwt_dir(r->o)) {
		preload(r);
		sweep(r);
		resolver_scanned(r);
	} else if ((e = entry_get(r, str_of(r->o->system_account))) != NULL) {
		keeper_ask(e, KEEP_SCAN, STR_NONE, on_scanned, NULL);
	} else {
		fatal("no memory for the system account");
	}
}
