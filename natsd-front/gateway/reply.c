/*
 * Reply prefixes (base/reply_path.h).  A request gets one if its reply subscription is too new for
 * other clusters to know, and the reply is routed by that prefix.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "natsd-front/gateway/gateway.h"

struct recent_account {
	struct filter_tree tree;
	uint32_t count;
	/*
	 * Until this time, all reply subjects of the account get the gateway reply prefix, as if
	 * their subscriptions were too new for other clusters to know.  Set when a new subscription
	 * cannot be added to `tree`.
	 */
	struct mono overflow_until;
};

struct recent_sub {
	TAILQ_ENTRY(recent_sub) link;
	struct recent_account *account;
	struct filter_entry *filter;
	struct mono until;
};

static void
expire(struct recent_subs *recent, struct mono now)
{
	for (struct recent_sub *s = TAILQ_FIRST(&recent->by_age), *next;
	    s != NULL && !mono_before(now, s->until); s = next) {
		next = TAILQ_NEXT(s, link);
		TAILQ_REMOVE(&recent->by_age, s, link);
		filter_tree_remove(&s->account->tree, &s->filter);
		s->account->count--;
		free(s);
	}
}

/* Finds or adds the record of the account's recent subscriptions.  NULL: no memory. */
static struct recent_account *
recent_of(struct recent_subs *recent, const struct account *a)
{
	struct recent_account *found = id_table_get(&recent->by_account, a->id);

	if (found != NULL || (found = calloc(1, sizeof(*found))) == NULL ||
	    id_table_put(&recent->by_account, a->id, found) == 0)
		return (found);
	free(found);
	return (NULL);
}

void
reply_note_subscription(struct gateways *all, const struct interest_key *k)
{
	struct mono now = all->links->w->now, until = mono_add_ms(now, REPLY_PATH_MS);
	struct recent_account *a = recent_of(&gateways_own(all)->recent, k->account);
	struct recent_sub *s;

	expire(&gateways_own(all)->recent, now);
	if (a == NULL)
		return;
	s = a->count < GATEWAY_RECENT_MAX ? calloc(1, sizeof(*s)) : NULL;
	if (s == NULL || filter_tree_add(&a->tree, k->subject, s, &s->filter) != 0) {
		a->overflow_until = until;
		free(s);
		return;
	}
	s->account = a;
	s->until = until;
	a->count++;
	TAILQ_INSERT_TAIL(&gateways_own(all)->recent.by_age, s, link);
}

/*
 * The prefix that routes a reply back to this server, if its subscription may be too new for other
 * clusters to know; else empty.  $JS.ACK subjects get no prefix: the acknowledgement may come back
 * through an import, where nats-server would not strip it.
 */
struct str
reply_prefix_for(struct gateways *all, const struct delivery *d)
{
	const struct recent_account *a;

	if (str_starts(d->msg->reply, STR("$JS.ACK.")))
		return (STR_NONE);
	interest_update(d->w);
	expire(&gateways_own(all)->recent, d->w->now);
	a = id_table_get(&gateways_own(all)->recent.by_account, d->account->id);
	if (mono_before(d->w->now, gateways_own(all)->recent.all_until) ||
	    (a != NULL && (mono_before(d->w->now, a->overflow_until) ||
	    filter_tree_first(&a->tree, d->msg->reply) != NULL)))
		return ((struct str){ all->reply_prefix, REPLY_PREFIX_BYTES });
	return (STR_NONE);
}

/* The cluster whose hash is in this reply prefix.  NULL: unknown. */
static const struct remote_cluster *
cluster_in(struct gateways *all, const char *prefix)
{
	struct mono now = all->links->w->now;
	struct str name = prefix_cache_get(&gateways_own(all)->prefixes, prefix, now);
	const struct remote_cluster *r;

	if (name.n > 0)
		return (name_list_find(&gateways_own(all)->remotes, name));
	NAME_LIST_FOREACH(r, &gateways_own(all)->remotes) {
		if (memcmp(r->hash, prefix + REPLY_CLUSTER_AT, REPLY_HASH_BYTES) == 0) {
			prefix_cache_put(&gateways_own(all)->prefixes, prefix, str_of(r->name), now);
			return (r);
		}
	}
	return (NULL);
}

static bool
is_our_cluster(const struct gateways *all, const char *prefix)
{
	return (memcmp(prefix, all->reply_prefix, REPLY_SERVER_AT) == 0);
}

static struct outlet
outlet_to_cluster(struct worker *w, const char *prefix)
{
	struct gateways *all = w->shared->gateways;
	const struct remote_cluster *r;

	if (w->index != ROUTE_WORKER)
		return (is_our_cluster(all, prefix) ? OUTLET_NONE : OUTLET_OF_PREFIX);
	r = cluster_in(all, prefix);
	return (r != NULL && gateway_is_up(r->outbound) ? r->outbound->link.id : OUTLET_NONE);
}

static struct outlet
outlet_to_server(struct worker *w, const char *prefix, const struct account *a)
{
	if (w->index != ROUTE_WORKER)
		return (memcmp(prefix, w->shared->gateways->reply_prefix, REPLY_PREFIX_BYTES) == 0 ? OUTLET_NONE : OUTLET_OF_PREFIX);
	return (cluster_outlet_to(cluster_of(w), prefix + REPLY_SERVER_AT, a));
}

static bool
deliver_without_prefix(struct worker *w, struct account *a, struct msg m)
{
	struct msg_origin origin;

	msg_set_to(&m, reply_without_prefix(msg_to(&m)));
	if (m.origin != NULL) {
		origin = *m.origin;
		origin.relayed = origin.all_queues = true;
		m.origin = &origin;
	}
	return (deliver(w, a, &m, NULL) == DELIVER_TAKEN);
}

/*
 * Forwards a reply towards the server that its prefix names.  No subscriber gets it on the way, so
 * the last server strips the prefix and delivers it like a new message.
 */
static bool
follow_prefix(struct worker *w, struct account *a, const struct msg *m)
{
	const char *prefix = msg_to(m).p;
	bool ours = is_our_cluster(w->shared->gateways, prefix);
	struct outlet next = OUTLET_NONE;

	if (!ours && (m->source == MSG_FROM_LEAF || m->origin == NULL))
		next = outlet_to_cluster(w, prefix);
	else if (ours && m->source != MSG_FROM_ROUTE)
		next = outlet_to_server(w, prefix, a);
	if (next.handle.life == 0)
		return (ours && deliver_without_prefix(w, a, *m));
	deliver_to_outlet(w, a, m, NULL, next);
	return (true);
}

struct mono
gateways_due(const struct gateways *all)
{
	return (prefix_cache_due(&gateways_own(all)->prefixes));
}

void
gateways_prune(struct gateways *all)
{
	prefix_cache_prune(&gateways_own(all)->prefixes, all->links->w->now);
}

void
reply_begin(struct gateways *all)
{
	static const struct gateway_hooks hooks = { outlet_to_cluster, follow_prefix };
	const struct options *o = gateways_options(all);
	char cluster[NAME_HASH_CHARS + 1], server[NAME_HASH_CHARS + 1];

	name_hash(str_of(o->gateway_name), cluster);
	name_hash(str_of(o->server_id), server);
	snprintf(all->reply_prefix, sizeof(all->reply_prefix), "_GR_.%.6s.%.6s.", cluster, server);
	TAILQ_INIT(&gateways_own(all)->recent.by_age);
	all->links->gateway_hooks = &hooks;
}

void
reply_end(struct gateways *all)
{
	struct recent_account *a;

	expire(&gateways_own(all)->recent, (struct mono){ INT64_MAX });
	prefix_cache_prune(&gateways_own(all)->prefixes, (struct mono){ INT64_MAX });
	for (size_t at = 0; (a = id_table_next(&gateways_own(all)->recent.by_account, &at)) != NULL;)
		free(a);
	id_table_free(&gateways_own(all)->recent.by_account);
}
