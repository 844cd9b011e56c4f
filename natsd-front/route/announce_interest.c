/*
 * Announces our interest on routes: RS+ for clients' subscriptions, LS+ with the origin cluster for
 * those of leaf nodes.  If the other server does not support that LS+, they are counted in the RS+.
 */
#include "config.h"

#include "natsd-front/route/route.h"

struct pass { /* one walk over the interest of the accounts that a route carries */
	struct route *route;
	/* Returns 1 to announce the subject, -1 to withdraw it, 0 to send nothing. */
	int (*verdict)(const struct pass *, struct str subject);
	const struct permit *old;
};

bool
route_supports_origin(const struct route *r, struct str origin)
{
	return (origin.n != 0 && (str_eq(origin, STR("_")) ? route_facts(r)->reads_unnamed
	    : route_facts(r)->reads_origins));
}

static uint64_t
weight_without_origin(const struct route *r, const struct interest_counts *all, uint64_t unnamed)
{
	if (route_facts(r)->reads_unnamed)
		return (all->by[INTEREST_LOCAL]);
	return (all->by[INTEREST_LOCAL] + (route_facts(r)->reads_origins ? unnamed : all->by[INTEREST_LEAF]));
}

static void
write_line(struct route *r, const struct worker *by, const struct interest_key *k, uint64_t weight)
{
	struct link_sub line = { .subject = k->subject, .queue = k->queue, .weight = weight };
	bool of_leaf = route_supports_origin(r, k->origin);

	if (of_leaf && (weight != 0 || route_facts(r)->reads_origin_in_unsub))
		line.origin = k->origin;
	if (route_facts(r)->place.dedicated == NULL)
		line.account_name = str_of(k->account->name);
	route_send_sub(r, by, of_leaf ? "LS" : "RS", &line);
}

void
announce_change(void *cluster, const struct interest_change *c)
{
	struct cluster *cl = cluster;
	uint64_t unnamed = interest_unnamed(cl->links, c->key, &c->all);

	if (!permissions_import(cl->permits->imports, c->key.subject))
		return;
	for (const struct cluster_server *s = cluster_roster(cl)->members; s != NULL; s = s->next) {
		struct route *r = member_route_for((const struct member *)s, c->key.account);
		uint64_t weight;

		if (r == NULL)
			continue;
		weight = route_supports_origin(r, c->key.origin) ? c->of_origin.by[INTEREST_LEAF]
							: weight_without_origin(r, &c->all, unnamed);
		if (weight == 0)
			withdrawal_mark_route(r, c->by, c->is_withdrawal);
		if (c->key.queue.n != 0 || weight == 0 || (int64_t)weight == c->delta)
			write_line(r, c->by, &c->key, weight);
	}
}

static void
pass_entry(void *arg, const struct interest_key *k, const struct interest_counts *counts)
{
	const struct pass *p = arg;
	uint64_t weight = 0;
	int verdict;

	if (k->origin.n == 0)
		weight = weight_without_origin(p->route, counts, interest_unnamed(p->route->cluster->links, *k, counts));
	else if (route_supports_origin(p->route, k->origin))
		weight = counts->by[INTEREST_LEAF];
	if (weight != 0 && (verdict = p->verdict(p, k->subject)) != 0)
		write_line(p->route, p->route->cluster->w, k, verdict > 0 ? weight : 0);
}

static void
pass_account(struct account *a, void *arg)
{
	struct pass *p = arg;

	if (member_route_for(route_facts(p->route)->member, a) == p->route)
		interest_walk(p->route->cluster->links, a, pass_entry, p);
}

static void
pass_all(struct pass p)
{
	accounts_each(&p.route->cluster->w->shared->accounts, pass_account, &p);
}

static int
if_imported(const struct pass *p, struct str subject)
{
	return (permissions_import(p->route->cluster->permits->imports, subject));
}

static int
if_import_changed(const struct pass *p, struct str subject)
{
	return (if_imported(p, subject) - permissions_import(p->old, subject));
}

static int
if_newly_exported(const struct pass *p, struct str subject)
{
	return (if_imported(p, subject) && permissions_export(route_control(p->route)->exports, subject) &&
	    !permissions_export(p->old, subject));
}

void
announce_account(struct route *r, struct account *a)
{
	pass_account(a, &(struct pass){ r, if_imported, NULL });
}

void
announce_all(struct route *r)
{
	pass_all((struct pass){ r, if_imported, NULL });
}

void
announce_imports(struct route *r, const struct permit *old)
{
	pass_all((struct pass){ r, if_import_changed, old });
}

void
announce_exports(struct route *r, const struct permit *old)
{
	pass_all((struct pass){ r, if_newly_exported, old });
}
