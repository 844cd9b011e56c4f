#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/json/json_in.h"
#include "common/options/access.h"
#include "natsd-front/monitor/closed.h"
#include "natsd-front/monitor/facts.h"
#include "natsd-front/worker/shared.h"
#include "natsd-front/account/claimed.h"

struct closed_list { /* being copied */
	struct snapshot_conn *at;
	size_t n, size;
	bool subs, failed;
};

struct account_list { /* as they are at run time */
	struct account **at; /* [size] */
	size_t n, size;
};

static void copy_closed(const struct snapshot_conn *, void *);
static int gather_accounts(struct facts *, struct shared *, struct err *);

/* The pause after a timeout keeps a row of requests from each waiting for a natsd-js that hangs. */
static void
gather_js(struct facts *f, struct shared *shared, const struct frame_query *query)
{
	struct mono asked = mono_now();
	char why[JSON_IN_WHY];

	if (!f->o->jetstream || query->parts == 0 ||
	    (mono_before(asked, f->js_ask_at) && f->roles[PEER_JS].life == f->js_silent_life))
		return;
	f->js_report = snapshot_js(shared, query, FACTS_JS_PATIENCE_MS);
	if (f->js_report != NULL && strcmp(f->js_report, FRAME_STATUS_TOO_LARGE) == 0) {
		struct frame_query less = *query;

		free(f->js_report);
		f->js_report = NULL;
		f->js_too_large = true;
		less.parts &= ~(uint32_t)QUERY_ACCOUNTS;
		if (less.parts != query->parts)
			gather_js(f, shared, &less);
	} else if (f->js_report == NULL) {
		f->js_ask_at = mono_add_ns(mono_now(), mono_diff_ns(mono_now(), asked) / 2);
		f->js_silent_life = f->roles[PEER_JS].life;
	} else if (json_in_check(str_of(f->js_report), why) != 0) {
		log_error("monitoring: the reply of natsd-js is not JSON: %s", why);
		free(f->js_report);
		f->js_report = NULL;
	}
}

int
facts_gather(struct facts *f, const struct facts_source *from, const struct facts_needs *needs,
    struct err *e)
{
	struct closed_list closed = { .subs = needs->subs };
	struct ctl_usage usage;
	unsigned i;

	f->now = wall_now();
	f->settings = status_settings(from->status);
	f->o = &f->settings->o;
	f->live_accounts = &from->shared->accounts;
	f->listening = status_listening(from->status);
	f->is_lame_duck = status_is_lame_duck(from->status);
	for (i = 0; i < STATUS_ROLES; i++)
		status_role(from->status, i, &f->roles[i]);
	if (needs->accounts && gather_accounts(f, from->shared, e) != 0)
		return (-1);
	f->closed_total = closed_ring_total(from->shared->closed);
	if (needs->closed)
		closed_ring_visit(from->shared->closed, copy_closed, &closed);
	f->closed = closed.at;
	f->nclosed = closed.n;
	if (closed.failed)
		return (err_set(e, "no memory for closed connections"));
	gather_js(f, from->shared, &needs->js);
	if (needs->usage && status_usage(from->status, &usage, FACTS_PATIENCE_MS) == 0)
		f->usage = usage;
	if (needs->workers && (f->workers = snapshot_take(from->shared, needs->what, needs->cid,
		FACTS_PATIENCE_MS)) == NULL)
		return (err_set(e, "no memory for what the workers say"));
	return (0);
}

void
facts_forget(struct facts *f)
{
	size_t i;

	settings_release(f->settings);
	f->settings = NULL;
	f->o = NULL;
	snapshot_free(f->workers);
	f->workers = NULL;
	f->js_too_large = false;
	free(f->js_report);
	f->js_report = NULL;
	for (i = 0; i < f->nclosed; i++)
		snapshot_conn_clear(&f->closed[i]);
	free(f->closed);
	f->closed = NULL;
	for (i = 0; i < f->naccounts; i++)
		claimed_release(f->accounts[i].claimed);
	free(f->accounts);
	f->accounts = NULL;
	f->naccounts = 0;
	f->nclosed = 0;
}

static void
note_account(struct account *a, void *arg)
{
	struct account_list *l = arg;

	if (l->n < l->size)
		l->at[l->n++] = a;
}

static int
by_name(const void *a, const void *b)
{
	return (strcmp((*(struct account *const *)a)->name, (*(struct account *const *)b)->name));
}

static struct account *
find_account(const struct account_list *l, struct str name)
{
	struct account key, *at = &key, **found;

	if (name.n >= sizeof(key.name))
		return (NULL);
	memcpy(key.name, name.p, name.n);
	key.name[name.n] = '\0';
	found = bsearch(&at, l->at, l->n, sizeof(*l->at), by_name);
	return (found == NULL ? NULL : *found);
}

static void
fill_account(struct facts_account *f, const struct account *a, const struct access_account *said)
{
	uint64_t far = a->gateway_subs;

	f->name = a->name;
	f->said = said;
	f->live = a;
	f->id = a->id;
	f->conns = atomic_load_explicit(&a->conns, memory_order_relaxed);
	f->leafs = a->leafs;
	f->conns = f->conns > f->leafs ? f->conns - f->leafs : 0;
	trie_stats(a->trie, &f->stats);
	f->stats.subs -= far < f->stats.subs ? far : f->stats.subs;
}

/* The system account is among the configured ones already. */
static void
add_claimed(struct facts *f, struct claimed *c)
{
	struct facts_account *to;

	if (c == NULL)
		return;
	to = &f->accounts[c->account->id == ACCOUNT_SYSTEM ? f->o->access->system_account : f->naccounts++];
	fill_account(to, c->account, &c->claims.account);
	to->claimed = c;
}

/* An account that left the configuration is not shown: nobody can be in it. */
static int
gather_accounts(struct facts *f, struct shared *s, struct err *e)
{
	const struct access *access = f->o->access;
	struct account_list l = { .size = s->accounts.highest };
	struct account *a;
	size_t i;

	l.at = calloc(l.size + 1, sizeof(struct account *));
	f->accounts = calloc(access->naccounts + l.size, sizeof(*f->accounts));
	if (l.at == NULL || f->accounts == NULL) {
		free(l.at);
		return (err_set(e, "no memory for accounts"));
	}
	accounts_each(&s->accounts, note_account, &l);
	qsort(l.at, l.n, sizeof(*l.at), by_name);
	for (i = 0; i < access->naccounts; i++) {
		if ((a = find_account(&l, access->accounts[i].name)) != NULL)
			fill_account(&f->accounts[f->naccounts++], a, &access->accounts[i]);
	}
	for (i = 0; i < l.n; i++)
		add_claimed(f, account_hold_claims(&s->accounts, l.at[i]));
	f->pinned_account_fails = s->pinned_account_fails;
	f->cluster = s->cluster;
	f->ocsp_cache = &s->ocsp_cache;
	free(l.at);
	return (0);
}

/* What the list holds can be cleared at any time. */
static void
copy_closed(const struct snapshot_conn *c, void *arg)
{
	struct closed_list *l = arg;

	if (l->failed)
		return;
	if (ARRAY_RESERVE(l->at, l->size, l->n + 1) != 0) {
		l->failed = true;
		return;
	}
	if (snapshot_conn_copy(&l->at[l->n++], c, l->subs) != 0)
		l->failed = true;
}
