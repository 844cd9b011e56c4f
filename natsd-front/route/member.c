/* The other servers, and which route has which place. */
#include "config.h"

#include <stdlib.h>

#include "common/crypto/name_hash.h"
#include "natsd-front/event/peer_event.h"
#include "natsd-front/route/route.h"

#define POOL_MAX 1024

static uint64_t
key_of_hash(const char *hash)
{
	uint64_t key = 0;

	memcpy(&key, hash, REPLY_HASH_BYTES);
	return (key);
}

static uint64_t
key_of_server(const struct cluster_server *s)
{
	char hash[NAME_HASH_CHARS + 1];

	return (key_of_hash(name_hash(str_of(s->id), hash).p));
}

const struct cluster_server *
cluster_server_by_hash(const struct cluster *cl, const char *hash)
{
	return (cl != NULL ? id_table_get(&cl->by_hash, key_of_hash(hash)) : NULL);
}

unsigned
cluster_size(const struct cluster *cl)
{
	return (cl != NULL ? 1 + cl->nmembers : 0);
}

struct member *
member_find(const struct cluster *cl, struct str id)
{
	struct cluster_server *s = cl->members;

	while (s != NULL && !str_eq(str_of(s->id), id))
		s = s->next;
	return ((struct member *)s);
}

struct route *
member_route_at(const struct member *m, struct route_place place)
{
	struct route *r;

	LIST_FOREACH(r, &m->routes, in_member)
		if (r->place.dedicated == place.dedicated && r->place.slot == place.slot &&
		    r->link.conn->state != CONN_CLOSING)
			break;
	return (r);
}

static uint32_t
fnv1a(const char *name)
{
	uint32_t hash = 2166136261u;

	for (; *name != '\0'; name++)
		hash = (hash ^ (uint8_t)*name) * 16777619u;
	return (hash);
}

/* Each server spreads the accounts by its own pool size. */
struct route *
member_route_for(const struct member *m, const struct account *a)
{
	int64_t size = cluster_options(m->cluster)->cluster_pool_size;
	struct route_place place = { NULL, 0 };

	if (m->pool_size != 0 && size > 0 &&
	    (place.dedicated = id_table_get(&m->cluster->dedicated, a->id)) == NULL)
		place.slot = fnv1a(a->name) % size;
	return (member_route_at(m, place));
}

struct server_link *
cluster_route_to(const struct cluster_server *s, const struct account *a)
{
	const struct member *m = (const struct member *)s;
	struct route *r = a != NULL ? member_route_for(m, a)
				    : member_route_at(m, (struct route_place){ NULL, 0 });

	return ((struct server_link *)(r != NULL || a != NULL ? r : LIST_FIRST(&m->routes)));
}

static int64_t
slots(const struct cluster *cl, int64_t their_size)
{
	int64_t ours = cluster_options(cl)->cluster_pool_size;

	if (their_size == 0)
		return (1);
	return (ours > their_size ? ours : their_size);
}

bool
member_lacks(const struct member *m, uint64_t turn, struct route_place *found)
{
	const struct id_table *dedicated = &m->cluster->dedicated;
	struct account *a;

	*found = (struct route_place){ NULL, 0 };
	for (; found->slot < slots(m->cluster, m->pool_size); found->slot++)
		if (member_route_at(m, *found) == NULL)
			return (true);
	found->slot = 0;
	turn %= dedicated->count + 1;
	for (size_t at = 0; m->pool_size != 0 && (a = id_table_next(dedicated, &at)) != NULL;) {
		if (member_route_at(m, (struct route_place){ a, 0 }) != NULL)
			continue;
		found->dedicated = a;
		if (turn-- == 0)
			break;
	}
	return (found->dedicated != NULL);
}

/* ---- joining and leaving ---- */

static void
tell_observers(const struct member *m, bool joined)
{
	for (const struct cluster_observer *o = m->cluster->observers; o != NULL; o = o->next)
		if (o->server_changed != NULL)
			o->server_changed(o->ctx, &m->server, joined);
}

static struct member *
member_new(struct cluster *cl, const struct link_info *info)
{
	struct member *m = malloc(sizeof(*m));
	struct cluster_server *s = (struct cluster_server *)m;

	if (m == NULL)
		return (NULL);
	*m = (struct member){ .server.next = cl->members, .cluster = cl,
		.urls = { BUF_INIT(ROUTE_URLS_MAX), BUF_INIT(ROUTE_URLS_MAX) } };
	str_terminate(s->id, sizeof(s->id), info->server_id);
	str_terminate(s->name, sizeof(s->name), info->server_name);
	str_terminate(s->gateway_url, sizeof(s->gateway_url), info->gateway_url);
	if (info->leafnode_urls.n != 0)
		str_terminate(s->leaf_url, sizeof(s->leaf_url), info->leafnode_urls.list[0]);
	if (id_table_put(&cl->by_hash, key_of_server(s), s) != 0) {
		free(m);
		return (NULL);
	}
	cl->members = s;
	cl->nmembers++;
	return (m);
}

static void
accept_dedicated(struct route *r, struct str name, int64_t pool_size)
{
	struct account *a = links_account(r->cluster->links, name);

	if (pool_size == 0)
		link_refuse(&r->link, REASON_PROTOCOL, "Not possible to have a dedicated route for "
		    "account \"" STR_FMT "\" between those servers", STR_ARG(name));
	else if (a == NULL)
		link_refuse(&r->link, REASON_MISSING_ACCOUNT,
		    "Unable to lookup account \"" STR_FMT "\": account missing", STR_ARG(name));
	else if ((r->place.dedicated = id_table_get(&r->cluster->dedicated, a->id)) == NULL)
		link_refuse(&r->link, REASON_PROTOCOL, "No route for account \"%s\"", a->name);
}

/* The side that dialled chooses. */
static bool
find_place(struct route *r, const struct member *m, const struct link_info *info, int64_t pool_size)
{
	long long slot = info->route_pool_idx;
	bool needed = true;

	if (slot != 0 && (r->target != NULL || pool_size == 0))
		link_refuse(&r->link, REASON_PROTOCOL,
		    "Route pool index should not be set but is set to %lld", slot);
	else if (slot < 0 || slot >= slots(r->cluster, pool_size) || pool_size > POOL_MAX)
		link_refuse(&r->link, REASON_PROTOCOL,
		    "Invalid route pool index: %lld - pool size is %lld", slot, (long long)pool_size);
	else if (r->target != NULL)
		needed = m == NULL || member_lacks(m, (uint64_t)r->target->failures, &r->place);
	else if (info->route_account.n != 0)
		accept_dedicated(r, info->route_account, pool_size);
	else
		r->place.slot = slot;
	if (!needed || (m != NULL && member_route_at(m, r->place) != NULL))
		conn_close(r->link.conn, REASON_DUPLICATE_ROUTE);
	return (r->link.conn->state != CONN_CLOSING);
}

static void
start_traffic(struct route *r, const struct link_info *info, bool first)
{
	link_start_pings(&r->link);
	if (!r->info_sent)
		route_send_info(r, true);
	if (r->place.dedicated != NULL)
		route_forget_pooled(r->member, r->place.dedicated);
	if (first) {
		urls_take(r->member, info);
		tell_observers(r->member, true);
	}
	if (first || r->place.slot == 0)
		route_introduce(r, info);
	announce_all(r);
	if (r->target != NULL && r->member->pool_size != 0)
		link_ping(&r->link);
}

void
member_register(struct route *r, const struct link_info *info)
{
	struct cluster *cl = r->cluster;
	struct member *m = member_find(cl, info->server_id);
	bool first = m == NULL;
	bool pooled = info->route_pool_size > 0 && cluster_options(cl)->cluster_pool_size > 0;
	int64_t pool_size = pooled ? info->route_pool_size : 0;

	if (m != NULL && pool_size <= POOL_MAX)
		m->pool_size = pool_size;
	if (!find_place(r, m, info, pool_size))
		return;
	if (first && (m = member_new(cl, info)) == NULL) {
		conn_no_memory(r->link.conn, REASON_READ_ERROR, "a route");
		return;
	}
	if (first && pooled && pool_size != cluster_options(cl)->cluster_pool_size)
		conn_log(r->link.conn, LOG_LVL_WARN, "Route pool sizes differ, using %lld connections",
		    (long long)slots(cl, pool_size));
	interest_update(cl->w);
	m->pool_size = pool_size;
	m->grown = cl->w->now;
	r->member = m;
	/* The reply that a stream exists must not overtake its subscriptions on the other routes. */
	if (r->place.dedicated != NULL && r->place.dedicated->id == ACCOUNT_SYSTEM)
		r->link.conn->flags |= CONN_FLUSH_LAST;
	LIST_INSERT_HEAD(&m->routes, r, in_member);
	start_traffic(r, info, first);
}

void
member_leave(struct route *r)
{
	struct cluster_server **at = &r->cluster->members;
	struct member *m = r->member;

	LIST_REMOVE(r, in_member);
	peer_event_route_ended(&r->link);
	if (!LIST_EMPTY(&m->routes))
		return;
	while (*at != &m->server)
		at = &(*at)->next;
	*at = m->server.next;
	r->cluster->nmembers--;
	id_table_remove(&r->cluster->by_hash, key_of_server(&m->server));
	peer_event(&r->link, "SHUTDOWN");
	tell_observers(m, false);
	urls_update(m->cluster);
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		buf_free(&m->urls[i]);
	free(m);
}
