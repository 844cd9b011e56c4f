/*
 * Puts an account's new JWT into effect.  The account points at the new claims at once.  Then every
 * worker checks its connections against them, and natsd-js reads the limits from the account table.
 * The resolver's entry is busy until all have reported back.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/sort.h"
#include "natsd-front/request/request.h"
#include "natsd-front/resolver/resolver_priv.h"

#define JS_WAIT_MS 1500 /* longest wait for natsd-js; less than clients wait for their login */

struct promised {
	const struct accounts *all;
	const struct account *except;
	/* bytes: INT64_MAX minus the accounts' limits so far; negative if their sum is larger */
	int64_t memory_left, store_left;
};

/* Subtracts an account's JetStream storage limit, if positive, from the bytes still available,
 * *left.  Does nothing once *left is negative, to avoid an overflow. */
static void
take_from(int64_t *left, int64_t limit)
{
	if (*left >= 0 && limit > 0)
		*left -= limit;
}

static void
promise(struct promised *p, const struct access_jetstream *js)
{
	for (size_t i = 0; js->enabled && i < (js->tiered ? ACCESS_TIERS : 1); i++) {
		take_from(&p->memory_left, js->tiers[i].max_memory);
		take_from(&p->store_left, js->tiers[i].max_store);
	}
}

static void
promise_to_other(struct account *a, void *arg)
{
	struct promised *p = arg;
	struct access_jetstream js;

	if (a != p->except && account_table_limits(p->all->table, a->id, &js))
		promise(p, &js);
}

/* Without a cluster, the JetStream limits of all accounts together must not exceed the server's.
 * An account may always keep or lower its limits.  Returns the error, or NULL if `wanted` fits. */
static const char *
shortage(const struct entry *e, const struct access_jetstream *wanted)
{
	const struct options *o = e->resolver->o;
	struct promised p = { .all = &e->resolver->setup.shared->accounts, .except = e->account,
		.memory_left = INT64_MAX, .store_left = INT64_MAX };
	struct promised before = p;
	struct access_jetstream former;
	bool limits_memory, limits_store;

	if (!o->jetstream || o->js_cluster_size != 0)
		return (NULL);
	if (account_table_limits(p.all->table, e->account->id, &former))
		promise(&before, &former);
	promise(&p, wanted);
	limits_memory = o->js_max_memory >= 0 && p.memory_left < before.memory_left;
	limits_store = o->js_max_store >= 0 && p.store_left < before.store_left;
	if (limits_memory || limits_store)
		accounts_each(p.all, promise_to_other, &p);
	if (limits_memory && p.memory_left < INT64_MAX - o->js_max_memory)
		return ("insufficient memory resources available (10028)");
	if (limits_store && p.store_left < INT64_MAX - o->js_max_store)
		return ("insufficient storage resources available (10047)");
	return (NULL);
}

/* For JetStream limits that exceed the server's: the account keeps its former ones.  If it had none
 * it gets no JetStream, unless it has stored streams, which are always served. */
static void
refuse_limits(struct entry *e, struct access_jetstream *limits, const char *why)
{
	const struct account_table *table = e->resolver->setup.shared->accounts.table;
	struct access_jetstream former;

	e->lacks_storage = !account_table_limits(table, e->account->id, &former) || !former.enabled;
	if (e->lacks_storage && e->has_streams) {
		e->lacks_storage = false;
		log_warn("JetStream limits of account [%s] exceed the server's: %s; "
		    "they apply because it has stored streams", e->account->name, why);
		return;
	}
	*limits = e->lacks_storage ? (struct access_jetstream){ .api_imported = true } : former;
	log_error("Error configuring jetstream for account [%s]: %s; %s", e->account->name, why,
	    limits->enabled ? "its former limits stay" : "it has no JetStream");
}

static void
replace(struct entry *e, struct claimed *c)
{
	struct accounts *all = &e->resolver->setup.shared->accounts;
	struct access_jetstream limits = { .enabled = false };
	const char *why;

	if (c != NULL && e->account != all->system)
		limits = c->claims.account.jetstream;
	else if (c != NULL && c->claims.account.jetstream.enabled)
		log_error("Not allowed to enable JetStream on the system account");
	e->lacks_storage = false;
	if ((why = shortage(e, &limits)) != NULL)
		refuse_limits(e, &limits, why);
	account_set_claims(all, e->account, c);
	account_table_set_limits(all->table, e->account->id, &limits);
	if (e->resolver->o->jetstream)
		e->js_until = mono_add_ms(mono_now(), JS_WAIT_MS);
	entry_tell_workers(e, LOCAL_CLAIMS, (struct local_account){ .cid = 0 });
	entry_claims_changed(e);
}

int
install(struct entry *e, struct claimed *c, struct err *err)
{
	const struct resolver *r = e->resolver;
	struct shared *sh = r->setup.shared;
	struct account *a = accounts_named(&sh->accounts, str_of(e->name), err);
	struct err why;

	if (a == NULL || (e->account == NULL && requests_open_account(sh, a, r->o, err) != 0)) {
		claimed_release(c);
		return (-1);
	}
	if (claimed_compile(c, r->o, &why) != 0)
		log_error("Error adding subject mapping for account [%s]: %s", e->name, why.text);
	e->account = a;
	replace(e, c);
	return (0);
}

void
uninstall(struct entry *e)
{
	(void)updates_note(e, STR_NONE, NULL); /* cannot fail, since it only removes an entry */
	if (entry_claimed(e) != NULL)
		replace(e, NULL);
}

/*
 * Whether `next` may become the account's JWT.  An expired one admits no login, but is accepted if
 * it replaces another or if the account has streams, which JetStream then keeps running.
 */
static int
check_successor(const struct entry *e, const struct jwt *next, struct err *err)
{
	const struct claimed *present = entry_claimed(e);

	if (((present == NULL && !e->has_streams) || next->not_before > jwt_now()) &&
	    jwt_check_time(next, jwt_now(), err) != 0)
		return (-1);
	return (trust_check_newer(e->resolver->settings->trust, next,
	    present == NULL ? STR_NONE : present->claims.jwt.token, str_of(e->deletion), err));
}

int
install_token(struct entry *e, struct str token, struct err *err)
{
	const struct claimed *present = entry_claimed(e);
	enum trust_time when = present == NULL && e->inherited ? TRUST_EARLIER : TRUST_NOW;
	struct claimed *c;
	bool invalid;

	if (present == NULL || e->inherited)
		token = updates_latest(e, token);
	if (present != NULL && str_eq(present->claims.jwt.token, token))
		return (0);
	if ((c = claimed_new(e->resolver->settings, when, str_of(e->name), token, &invalid, err)) == NULL)
		return (-1);
	if (check_successor(e, &c->claims.jwt, err) != 0 ||
	    (present != NULL && updates_note(e, token, err) != 0)) {
		claimed_release(c);
		return (-1);
	}
	if (present != NULL && present->claims.jwt.token.n == 0)
		log_info("System account fetched and updated");
	return (install(e, c, err));
}

void
install_stored(struct entry *e)
{
	struct err why;

	if (e->token != NULL && install_token(e, str_of(e->token), &why) != 0)
		log_warn("Account [%s]: the stored JWT is not used: %s", e->name, why.text);
}

/* Closes the newest connections above the account's limit.  e->cids may list a connection more than
 * once, if updates of the JWT overlapped. */
static void
trim_connections(struct entry *e)
{
	const struct claimed *c = entry_claimed(e);
	int64_t room = c == NULL ? ACCESS_NO_LIMIT : c->claims.account.max_conns;
	int64_t elsewhere = c == NULL ? 0 : c->account->remote_conns;
	uint64_t *cids = (void *)e->cids.data;
	size_t n = e->cids.len / sizeof(*cids);

	if (room >= 0)
		room = room > elsewhere ? room - elsewhere : 0;
	qsort(cids, n, sizeof(*cids), sort_by_u64);
	for (size_t i = 0; i < n && room >= 0; i++)
		if ((i == 0 || cids[i] != cids[i - 1]) && room-- == 0)
			entry_tell_workers(e, LOCAL_TRIM, (struct local_account){ .cid = cids[i] });
	buf_free(&e->cids);
}

/* Loads an account for which natsd-js has found stored streams.  If the account was denied
 * JetStream because its limits exceed the server's, its JWT is installed again: an account with
 * streams gets its limits regardless. */
static void
want_for_jetstream(struct resolver *r, struct str name)
{
	struct entry *e = load_want(r, name);

	if (e == NULL)
		return;
	e->has_streams = true;
	if (e->lacks_storage)
		replace(e, claimed_hold(entry_claimed(e)));
}

void
resolver_report(struct resolver *r, enum local_type type, const struct local_account *m)
{
	const struct account *a = accounts_get(&r->setup.shared->accounts, m->id);
	struct entry *e = a == NULL ? NULL : name_list_find(&r->entries, str_of(a->name));

	if (type == LOCAL_JS_WANTS)
		want_for_jetstream(r, str_of(m->name));
	if (e == NULL)
		return;
	if (type == LOCAL_JS_SERVES)
		e->js_until = (struct mono){ 0 };
	if (type == LOCAL_CONNECTED && buf_add(&e->cids, &m->cid, sizeof(m->cid)) != 0)
		log_error("Account [%s]: no memory to apply its connection limit", e->name);
	if (type == LOCAL_REVIEWED && --e->reviews == 0 && e->cids.len > 0)
		trim_connections(e);
	if (e->reviews == 0)
		entry_free_old_imports(e);
	entry_touch(e);
}
