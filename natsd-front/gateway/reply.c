/* Reply prefixes: put on for new subscriptions, and followed when the reply comes back. */
#include "config.h"

#include <stdio.h>

#include "natsd-front/gateway/gateway.h"

static void
expire(struct recent_subs *recent, struct mono now)
{
	for (; recent->oldest < recent->next; recent->oldest++) {
		struct recent_sub *s = &recent->ring[recent->oldest % GATEWAY_RECENT_MAX];

		if (mono_before(now, s->until))
			return;
		filter_tree_remove(&recent->tree, &s->filter);
	}
}

void
reply_note_subscription(struct gateways *all, const struct interest_key *k)
{
	struct recent_subs *recent = &all->recent;
	struct recent_sub *s = &recent->ring[recent->next % GATEWAY_RECENT_MAX];
	struct mono now = all->links->w->now, until = mono_add_ms(now, REPLY_PATH_MS);

	expire(recent, now);
	if (recent->next - recent->oldest == GATEWAY_RECENT_MAX ||
	    filter_tree_add(&recent->tree, k->subject, s, &s->filter) != 0) {
		recent->overflow_until = until;
		return;
	}
	s->account = k->account;
	s->until = until;
	recent->next++;
}

static bool
is_of_other_account(void *account, void *item)
{
	return (((const struct recent_sub *)item)->account != account);
}

struct str
reply_prefix_for(struct gateways *all, const struct delivery *d)
{
	struct recent_subs *recent = &all->recent;

	interest_update(all->links);
	expire(recent, d->w->now);
	if (mono_before(d->w->now, recent->overflow_until) ||
	    !filter_tree_match(&recent->tree, d->msg->reply, is_of_other_account, d->account))
		return ((struct str){ all->reply_prefix, REPLY_PREFIX_BYTES });
	return (STR_NONE);
}

static struct handle
outlet_to_cluster(struct gateways *all, const char *prefix)
{
	const struct remote_cluster *r;

	NAME_LIST_FOREACH(r, &all->remotes)
		if (memcmp(r->hash, prefix + REPLY_CLUSTER_AT, REPLY_HASH_BYTES) == 0 &&
		    gateway_is_up(r->outbound))
			return (r->outbound->link.outlet->handle);
	return (HANDLE_NONE);
}

static struct handle
outlet_to_server(const struct gateways *all, const char *prefix, const struct account *a)
{
	const struct cluster_server *s =
	    cluster_server_by_hash(cluster_of(all->links->w), prefix + REPLY_SERVER_AT);
	const struct server_link *route = s != NULL ? cluster_route_to(s, a) : NULL;

	return (route != NULL ? route->outlet->handle : HANDLE_NONE);
}

/* No subscriber has had the reply yet, so the last server on its path delivers it to everybody. */
static bool
follow_prefix(struct gateways *all, struct account *a, struct link_msg *m)
{
	struct str to = msg_to(&m->msg);
	bool ours = memcmp(to.p, all->reply_prefix, REPLY_SERVER_AT) == 0;
	struct handle next = HANDLE_NONE;

	if (!ours && m->msg.source == MSG_FROM_LEAF)
		next = outlet_to_cluster(all, to.p);
	else if (ours && m->msg.source != MSG_FROM_ROUTE)
		next = outlet_to_server(all, to.p, a);
	if (next.life != 0)
		deliver_to_outlet(all->links->w, a, &m->msg, NULL, next);
	if (next.life != 0 || !ours)
		return (next.life != 0);
	msg_set_to(&m->msg, reply_without_prefix(to));
	m->origin.relayed = m->origin.all_queues = true;
	return (deliver(all->links->w, a, &m->msg, NULL) == DELIVER_TAKEN);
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
	all->links->gateway_hooks = &hooks;
}

void
reply_end(struct gateways *all)
{
	expire(&all->recent, (struct mono){ INT64_MAX });
}
