/* The requests with which operators and other servers manage account JWTs. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "natsd-front/base/server_info.h"
#include "natsd-front/resolver/resolver_priv.h"

/* A request to delete accounts, which are handled one after the other. */
struct deletion {
	/* A dummy request, passed to keeper_ask() in place of the client's real one (`errand`).
	 * The callback casts it to this struct, so it must be first. */
	struct errand proxy;
	struct errand *errand;
	struct arena arena;
	struct strs accounts;
	size_t next, failed;
	struct err why; /* the reason for the last failure */
};

static void
end_reply(struct errand *errand, struct json_out *j, const struct options *o)
{
	server_info(j, o);
	json_object_end(j);
	if (json_end(j) != 0 || buf_add(&errand->replies, "\n", 1) != 0)
		buf_free(&errand->replies);
}

static void
write_status(const struct resolver *r, struct errand *errand, struct str account,
    const char *message, const char *failure)
{
	char text[2 * ERR_TEXT_MAX];
	struct json_out j;

	json_begin(&j, &errand->replies, 0);
	json_object_begin(&j);
	json_key(&j, failure == NULL ? "data" : "error");
	json_object_begin(&j);
	json_kstr_oe(&j, "account", account);
	json_ku64(&j, "code", failure == NULL ? 200 : 500);
	if (failure == NULL) {
		json_kstr(&j, "message", str_of(message));
	} else {
		snprintf(text, sizeof(text), "%s - %s", message, failure);
		json_kstr(&j, "description", str_of(text));
		log_error("%s - " STR_FMT " - %s", message, STR_ARG(account), failure);
	}
	json_object_end(&j);
	end_reply(errand, &j, r->o);
}

static void
answer(struct resolver *r, struct errand *errand, struct str account, const char *message,
    const char *failure)
{
	write_status(r, errand, account, message, failure);
	errand_return(r, errand);
}

/* ---- UPDATE ---- */

static const struct wording {
	const char *updated, *skipped, *failed, *invalid;
} wordings[] = {
	{ "jwt updated", "jwt update skipped", "jwt update resulted in error", "jwt validation failed" },
	{ "jwt updated cache", "jwt update cache skipped", "jwt update cache resulted in error",
	    "jwt update cache validation failed" },
};

static const struct wording *
wording_of(const struct resolver *r)
{
	return (&wordings[r->o->resolver == RESOLVER_CACHE]);
}

/* Answers a request to update an account's JWT.  The reply is sent once the workers and natsd-js
 * use the new claims. */
static void
on_updated(struct entry *e, struct errand *errand, const char *failure)
{
	const struct wording *words = wording_of(e->resolver);

	write_status(e->resolver, errand, str_of(e->name),
	    failure == NULL ? words->updated : words->failed, failure);
	entry_await(e, errand);
}

static void
refuse_update(struct resolver *r, struct errand *errand, bool invalid, const char *why)
{
	char list[ERR_TEXT_MAX + sizeof("validation errors: []")];
	struct arena arena = ARENA_INIT;
	struct str account = errand->account;
	struct jwt jwt;

	if (account.n == 0)
		account = jwt_parse(&jwt, errand->body, JWT_ACCOUNT, &arena, NULL) == 0 ?
		    jwt.subject : STR("n/a");
	snprintf(list, sizeof(list), "validation errors: [%s]", why);
	if (errand->body.n == 0 && !options_have_jwt_dir(r->o))
		answer(r, errand, account, "jwt update error", "request body is empty");
	else if (invalid && options_have_jwt_dir(r->o))
		answer(r, errand, account, wording_of(r)->invalid, list);
	else
		answer(r, errand, account, wording_of(r)->failed,
		    invalid ? "account validation failed" : why);
	arena_free(&arena);
}

static void
apply_update(struct resolver *r, struct errand *errand, struct claimed *c)
{
	const struct jwt *jwt = &c->claims.jwt;
	struct entry *e = entry_get(r, jwt->subject);
	bool stores = options_have_jwt_dir(r->o);
	struct err why;

	if (e == NULL)
		refuse_update(r, errand, false, "out of memory");
	else if (!stores && jwt_check_time(jwt, jwt_now(), &why) != 0)
		refuse_update(r, errand, true, why.text);
	else if (stores ? r->o->resolver == RESOLVER_CACHE && e->account == NULL :
	    entry_claimed(e) == NULL)
		answer(r, errand, jwt->subject, wording_of(r)->skipped, NULL);
	else if (!stores)
		on_updated(e, errand, install_token(e, jwt->token, &why) == 0 ? NULL : why.text);
	else if (claimed_compile(c, r->o, &why) != 0)
		answer(r, errand, jwt->subject, wording_of(r)->invalid, why.text);
	else
		store_save(e, jwt, on_updated, errand);
}

static void
serve_update(struct resolver *r, struct errand *errand)
{
	struct err why;
	bool invalid;
	struct claimed *c =
	    claimed_new(r->settings, TRUST_NOW, errand->account, str_trim(errand->body), &invalid, &why);

	if (c == NULL)
		refuse_update(r, errand, invalid, why.text);
	else
		apply_update(r, errand, c);
	claimed_release(c);
}

/* ---- DELETE ---- */

static void
deletion_free(struct deletion *d)
{
	arena_free(&d->arena);
	free(d);
}

static void
deletion_drop(struct helper_job *job)
{
	struct deletion *d = (struct deletion *)job;

	d->errand->job.drop(&d->errand->job);
	deletion_free(d);
}

static store_done on_deleted;

static void
delete_next(struct resolver *r, struct deletion *d)
{
	char message[96];
	struct entry *e;

	if (d->next < d->accounts.n) {
		if ((e = entry_get(r, d->accounts.at[d->next])) != NULL) {
			keeper_ask(e, KEEP_DELETE, d->errand->body, on_deleted, &d->proxy);
			return;
		}
		d->failed += d->accounts.n - d->next;
		err_set(&d->why, "out of memory");
	}
	if (d->failed == 0)
		snprintf(message, sizeof(message), "deleted %zu accounts", d->accounts.n);
	else
		snprintf(message, sizeof(message), "deleted %zu accounts, failed for %zu",
		    d->accounts.n - d->failed, d->failed);
	answer(r, d->errand, STR(""), message, d->failed == 0 ? NULL : d->why.text);
	deletion_free(d);
}

static void
on_deleted(struct entry *e, struct errand *proxy, const char *failure)
{
	struct deletion *d = (struct deletion *)proxy;

	d->next++;
	if (failure != NULL) {
		d->failed++;
		err_set(&d->why, "%s", failure);
	}
	delete_next(e->resolver, d);
}

static void
serve_delete(struct resolver *r, struct errand *errand)
{
	struct deletion *d = calloc(1, sizeof(*d));
	char message[128], signer[NKEY_PUBLIC_TEXT];
	struct jwt jwt;

	if (d == NULL) {
		errand_return(r, errand);
		return;
	}
	d->proxy.job.drop = deletion_drop;
	d->errand = errand;
	if (trust_deletion(r->settings->trust, errand->body, true, &jwt, &d->accounts, &d->arena,
	    &d->why) == 0) {
		delete_next(r, d);
		return;
	}
	str_terminate(signer, sizeof(signer), jwt.subject);
	snprintf(message, sizeof(message), "delete accounts request by %s failed", signer);
	answer(r, errand, STR(""), message, d->why.text);
	deletion_free(d);
}

/* ---- LIST, PACK and the replies to our own PACK ---- */

static void
write_list(const struct resolver *r, struct errand *errand)
{
	const struct entry *e;
	struct json_out j;

	json_begin(&j, &errand->replies, 0);
	json_object_begin(&j);
	json_key(&j, "data");
	json_array_begin(&j);
	NAME_LIST_FOREACH(e, &r->entries)
		if (e->token != NULL)
			json_str(&j, str_of(e->name));
	json_array_end(&j);
	end_reply(errand, &j, r->o);
}

/* Replies with all stored JWTs and deletions, unless the requester's hash shows that it has the
 * same JWTs.  The empty message that marks the end is left out if the list is incomplete. */
static void
write_pack(const struct resolver *r, struct errand *errand)
{
	bool same = str_eq(errand->body, (struct str){ (const char *)r->hash, sizeof(r->hash) });
	int64_t now = jwt_now();
	int rc = 0;

	for (uint32_t i = 0; i < r->entries.count && !same && rc == 0; i++) {
		const struct entry *e = r->entries.at[i].item;

		if (e->token != NULL && (e->expires <= 0 || e->expires >= now))
			rc = buf_addf(&errand->replies, "%s|%s\n", e->name, e->token);
		else if (e->deletion != NULL && options_keep_deletions(r->o))
			rc = buf_addf(&errand->replies, "-%s|%s\n", e->name, e->deletion);
	}
	if (rc == 0)
		(void)buf_add(&errand->replies, "\n", 1);
}

/* Merges a line of another server's PACK reply: "account|JWT", or "-account|delete request".  The
 * keeper verifies a delete request. */
static void
merge_line(struct resolver *r, struct str token)
{
	struct str name = str_cut(&token, '|');
	bool deleted = str_starts(name, STR("-"));
	struct entry *e = entry_get(r, deleted ? (struct str){ name.p + 1, name.n - 1 } : name);

	if (e == NULL || token.n == 0 || token.n > JWT_MAX)
		log_error("Resolver: a malformed line in another server's pack");
	else if (!deleted)
		store_merge(e, token, store_log_failure);
	else if (r->o->resolver_allow_delete && !str_eq(token, str_of(e->deletion)))
		keeper_ask(e, KEEP_DELETE, token, store_log_failure, NULL);
}

void
protocol_serve(struct resolver *r, struct errand *errand)
{
	struct entry *e = name_list_find(&r->entries, errand->account);

	switch (errand->kind) {
	case ERRAND_LOAD:
		if ((e = load_want(r, errand->account)) == NULL)
			break;
		entry_await(e, errand);
		return;
	case ERRAND_UPDATE:
		serve_update(r, errand);
		return;
	case ERRAND_DELETE:
		serve_delete(r, errand);
		return;
	case ERRAND_LOOKUP:
		(void)buf_addf(&errand->replies, "%s\n", e == NULL || e->token == NULL ? "" : e->token);
		break;
	case ERRAND_LIST:
		write_list(r, errand);
		break;
	case ERRAND_PACK:
		write_pack(r, errand);
		break;
	case ERRAND_MERGE:
		for (struct str rest = errand->body; rest.n > 0;)
			merge_line(r, str_cut(&rest, '\n'));
		break;
	case ERRAND_FOUND:
		if (e != NULL)
			load_found(e, errand->body);
		break;
	}
	errand_return(r, errand);
}
