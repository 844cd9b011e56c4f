/*
 * Binds a leaf connection to the account that the configuration names, and enforces the account's
 * limit on leaf connections.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-front/account/claimed.h"
#include "natsd-front/conn/auth_bind.h"
#include "natsd-front/leaf/leaf.h"
#include "natsd-front/worker/errand.h"

struct load {
	struct errand errand; /* must be first: pointers to it are cast to this struct */
	char name[ACCOUNT_NAME_MAX + 1];
};

static bool
needs_claims(const struct settings *s, struct str name)
{
	return (options_operator_mode(&s->o) && !str_eq(name, STR("$G")));
}

/* Returns the account's JWT claims, which the caller must release.  NULL: it has no valid JWT. */
static struct claimed *
valid_claims(struct worker *w, struct str name)
{
	const struct account *a = accounts_find(&w->shared->accounts, name);
	struct claimed *c = a == NULL ? NULL : account_hold_claims(&w->shared->accounts, a);

	/*
	 * The system account is exempt from these checks, since only the upstream server may have
	 * its JWT.
	 */
	if (c == NULL || a->id == ACCOUNT_SYSTEM ||
	    (!claimed_expired(c) && claimed_operator(c, w->settings) != NULL))
		return (c);
	claimed_release(c);
	return (NULL);
}

bool
leaf_account_is_ready(struct leaves *all, struct str name)
{
	struct claimed *c;
	bool ready;

	if (!needs_claims(leaves_settings(all), name))
		return (true);
	c = valid_claims(all->w, name);
	ready = c != NULL && (c->account->in_service || c->account->id == ACCOUNT_SYSTEM);
	claimed_release(c);
	return (ready);
}

static void
load_drop(struct helper_job *job)
{
	free(job);
}

static void
load_done(struct helper_job *job, struct worker *w)
{
	if (leaves_of(w) != NULL)
		remotes_account_loaded(leaves_of(w), ((struct load *)job)->errand.account);
	load_drop(job);
}

bool
leaf_account_load(struct worker *w, struct str name)
{
	struct load *load = malloc(sizeof(*load));

	if (load == NULL)
		return (false);
	str_terminate(load->name, sizeof(load->name), name);
	load->errand = (struct errand){ .kind = ERRAND_LOAD, .account = str_of(load->name),
		.job = { .done = load_done, .drop = load_drop } };
	if (worker_send_errand(w, &load->errand))
		return (true);
	free(load);
	return (false);
}

/*
 * The account's limits, from its JWT.  NULL: there is no valid JWT; a fetch is then started, so
 * that the next connection attempt may succeed.
 */
static const struct account_settings *
claimed_limits(struct leaf *l, struct str name)
{
	struct claimed *c = valid_claims(leaf_worker(l), name);

	if (c == NULL) {
		(void)leaf_account_load(leaf_worker(l), name);
		return (NULL);
	}
	claimed_release(leaf_own(l)->claimed);
	leaf_own(l)->claimed = c;
	leaf_own(l)->claimed_limits = (struct account_settings){ .account = c->account, .mappings = c->mappings };
	account_settings_limit(&leaf_own(l)->claimed_limits, &c->claims.account, leaf_worker(l)->settings);
	return (&leaf_own(l)->claimed_limits);
}

bool
leaf_bind(struct leaf *l, struct str name)
{
	const struct settings *s = leaf_worker(l)->settings;
	const struct account_settings *limits =
	    needs_claims(s, name) ? claimed_limits(l, name) : settings_account(s, name);

	if (limits == NULL)
		conn_close(leaf_conn(l), REASON_MISSING_ACCOUNT);
	else if (leaf_public(l)->home != NULL)
		auth_rebind(leaf_conn(l), limits, NULL);
	else
		(void)auth_bind_to(leaf_conn(l), limits, NULL);
	return (!leaf_is_closing(l));
}

static void
refuse_surplus(struct leaf *l)
{
	link_refuse(leaf_link(l), REASON_MAX_ACCOUNT_CONNECTIONS,
	    "maximum account active connections exceeded");
}

/*
 * Closes the connection if it exceeds the account's max_leafs.  Only older connections count
 * against it; they follow it in the list, which begins with the newest.
 */
bool
leaf_within_limit(struct leaf *l)
{
	struct leaf_account *home = leaf_account_of(l);
	int64_t room = leaf_conn(l)->limits->said->max_leafs;
	const struct leaf *older;

	if (home == NULL)
		return (false);
	if ((leaf_roster(home)->max_leafs = room) < 0)
		return (true);
	if (leaf_public(l)->home == NULL)
		room -= home->account->remote_leafs;
	older = leaf_public(l)->home != NULL ? LIST_NEXT(l, in_account) : LIST_FIRST(&leaf_roster(home)->leaves);
	for (; older != NULL; older = LIST_NEXT(older, in_account))
		room -= !leaf_seen_closing(older, leaf_worker(l));
	if (room <= 0)
		refuse_surplus(l);
	return (room > 0);
}

static void
dismiss_surplus(const struct leaf_account *home, const struct worker *w)
{
	int64_t total = home->account->leafs + home->account->remote_leafs;
	struct leaf *l;

	if (leaf_roster(home)->max_leafs < 0 || total <= leaf_roster(home)->max_leafs)
		return;
	LIST_FOREACH(l, &leaf_roster(home)->leaves, in_account)
		total -= leaf_seen_closing(l, w);
	LIST_FOREACH(l, &leaf_roster(home)->leaves, in_account)
		if (!leaf_seen_closing(l, w) && total-- > leaf_roster(home)->max_leafs)
			leaf_dismiss(l, w, refuse_surplus);
}

void
leaves_close_surplus(struct leaves *all, const struct account *a)
{
	const struct leaf_account *home;

	if (all == NULL)
		return;
	links_lock(all->links);
	if ((home = id_table_get(&leaves_shared(all)->accounts, a->id)) != NULL)
		dismiss_surplus(home, all->w);
	links_unlock(all->links);
}
