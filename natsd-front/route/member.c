/*
 * The other servers of the cluster, and which route to each has which pool slot or dedicated
 * account.
 */
#include "config.h"

#include <stdlib.h>

#include "common/crypto/name_hash.h"
#include "natsd-front/event/peer_event.h"
#include "natsd-front/route/route.h"

#define POOL_MAX 1024
#define SPREAD_WORKERS_LEAST 3u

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

unsigned
cluster_size(const struct cluster *cl)
{
	return (cl != NULL ? 1 + cl->nmembers : 0);
}

struct member *
member_find(const struct cluster *cl, struct str id)
{
	struct cluster_server *s = cluster_roster(cl)->members;

	while (s != NULL && !str_eq(str_of(s->id), id))
		s = s->next;
	return ((struct member *)s);
}

struct route *
member_route_at(const struct member *m, struct route_place place)
{
	struct route *r;

	LIST_FOREACH(r, &member_roster(m)->routes, in_member)
		if (route_facts(r)->place.dedicated == place.dedicated &&
		    route_facts(r)->place.slot == place.slot && !route_has(r, POST_CLOSED))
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

/*
 * The open route to server `m` that carries the account, or NULL.  Accounts are hashed to pool
 * slots by our own pool size, even if the other server's differs.
 */
struct route *
member_route_for(const struct member *m, const struct account *a)
{
	int64_t size = cluster_roster(m->cluster)->pool_size;
	struct route_place place = { NULL, 0 };

	if (member_roster(m)->pool_size != 0 && size > 0 &&
	    (place.dedicated = id_table_get(&cluster_roster(m->cluster)->dedicated, a->id)) == NULL)
		place.slot = fnv1a(a->name) % size;
	return (member_route_at(m, place));
}

struct route *
member_any_route(const struct member *m)
{
	struct route *r = member_route_at(m, (struct route_place){ NULL, 0 });

	return (r != NULL ? r : LIST_FIRST(&member_roster(m)->routes));
}

bool
member_has_post(const struct member *m, unsigned post)
{
	const struct route *r;

	LIST_FOREACH(r, &member_roster(m)->routes, in_member)
		if (route_has(r, post) && !route_has(r, POST_CLOSED))
			return (true);
	return (false);
}

struct outlet
cluster_outlet_to(const struct cluster *cl, const char *hash, const struct account *a)
{
	const struct member *m = cl != NULL ? id_table_get(&cluster_control(cl)->by_hash, key_of_hash(hash)) : NULL;
	const struct route *r = m != NULL ? member_route_for(m, a) : NULL;

	return (r != NULL ? route_outlet(r) : OUTLET_NONE);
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
	const struct id_table *dedicated = &cluster_roster(m->cluster)->dedicated;
	struct account *a;

	*found = (struct route_place){ NULL, 0 };
	for (; found->slot < slots(m->cluster, member_roster(m)->pool_size); found->slot++)
		if (member_route_at(m, *found) == NULL)
			return (true);
	found->slot = 0;
	turn %= dedicated->count + 1;
	for (size_t at = 0; member_roster(m)->pool_size != 0 && (a = id_table_next(dedicated, &at)) != NULL;) {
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
	for (const struct cluster_observer *o = cluster_control(m->cluster)->observers; o != NULL; o = o->next)
		if (o->server_changed != NULL)
			o->server_changed(o->ctx, &m->server, joined);
}

static struct member *
member_new(struct cluster *cl, const struct link_info *info, int64_t pool_size)
{
	struct member *m = malloc(sizeof(*m));
	struct cluster_server *s = (struct cluster_server *)m;

	if (m == NULL)
		return (NULL);
	*m = (struct member){ .server.next = cluster_roster(cl)->members, .cluster = cl,
		.unchecked_roster.pool_size = pool_size,
		.unchecked_control = { .first_worker = cluster_control(cl)->next_worker,
		    .urls = { BUF_INIT(ROUTE_URLS_MAX), BUF_INIT(ROUTE_URLS_MAX) } } };
	str_terminate(s->id, sizeof(s->id), info->server_id);
	str_terminate(s->name, sizeof(s->name), info->server_name);
	str_terminate(s->gateway_url, sizeof(s->gateway_url), info->gateway_url);
	if (info->leafnode_urls.n != 0)
		str_terminate(s->leaf_url, sizeof(s->leaf_url), info->leafnode_urls.list[0]);
	if (id_table_put(&cluster_control(cl)->by_hash, key_of_server(s), s) != 0) {
		free(m);
		return (NULL);
	}
	cluster_control(cl)->next_worker = (cluster_control(cl)->next_worker + (unsigned)slots(cl,
	    pool_size)) % cl->w->shared->nworkers;
	links_lock(cl->links);
	cluster_roster_to_change(cl)->members = s;
	links_unlock(cl->links);
	cl->nmembers++;
	return (m);
}

static void
accept_dedicated(struct route *r, struct str name, int64_t pool_size)
{
	struct account *a = links_account(r->cluster->w, name);

	if (pool_size == 0)
		link_refuse(route_link(r), REASON_PROTOCOL, "Not possible to have a dedicated route for "
		    "account \"" STR_FMT "\" between those servers", STR_ARG(name));
	else if (a == NULL)
		link_refuse(route_link(r), REASON_MISSING_ACCOUNT,
		    "Unable to lookup account \"" STR_FMT "\": account missing", STR_ARG(name));
	else if ((route_facts_to_set(r)->place.dedicated =
	    id_table_get(&cluster_roster(r->cluster)->dedicated, a->id)) == NULL)
		link_refuse(route_link(r), REASON_PROTOCOL, "No route for account \"%s\"", a->name);
}

/*
 * Assigns the route its pool slot or dedicated account, which the dialling side chooses.  False:
 * the route is closing.
 */
static bool
find_place(struct route *r, const struct member *m, const struct link_info *info, int64_t pool_size)
{
	long long slot = info->route_pool_idx;
	bool needed = true;

	if (slot != 0 && (route_control(r)->target != NULL || pool_size == 0))
		link_refuse(route_link(r), REASON_PROTOCOL,
		    "Route pool index should not be set but is set to %lld", slot);
	else if (slot < 0 || slot >= slots(r->cluster, pool_size) || pool_size > POOL_MAX)
		link_refuse(route_link(r), REASON_PROTOCOL,
		    "Invalid route pool index: %lld - pool size is %lld", slot, (long long)pool_size);
	else if (route_control(r)->target != NULL)
		needed = m == NULL || member_lacks(m, (uint64_t)route_control(r)->target->failures,
		    &route_facts_to_set(r)->place);
	else if (info->route_account.n != 0)
		accept_dedicated(r, info->route_account, pool_size);
	else
		route_facts_to_set(r)->place.slot = slot;
	if (!needed || (m != NULL && member_route_at(m, route_facts(r)->place) != NULL))
		conn_close(route_conn(r), REASON_DUPLICATE_ROUTE);
	return (route_conn(r)->state != CONN_CLOSING);
}

static bool
is_system_route(const struct route *r)
{
	return (route_facts(r)->place.dedicated != NULL && route_facts(r)->place.dedicated->id == ACCOUNT_SYSTEM);
}

/*
 * Chooses the worker for a route.  It stays on ROUTE_WORKER if it carries Raft's messages, which
 * leave through that worker; if it has subscriptions already, which cannot move; or if there are
 * only two workers, where the extra hop for JetStream's replies would cost more than it gains.  A
 * slot or dedicated account always gets the same worker, so messages stay in order across a
 * reconnect.
 */
static unsigned
worker_for(const struct route *r)
{
	const struct route_facts *f = route_facts(r);
	int64_t pool_size = member_roster(f->member)->pool_size;
	unsigned workers = r->cluster->w->shared->nworkers;
	int64_t place = f->place.dedicated != NULL ? slots(r->cluster, pool_size) + f->place.dedicated->id
	    : f->place.slot;

	if (workers < SPREAD_WORKERS_LEAST || pool_size == 0 || is_system_route(r) || route_conn(r)->subs.count != 0)
		return (ROUTE_WORKER);
	return ((member_control(f->member)->first_worker + (unsigned)place) % workers);
}

/*
 * Lists the route and sends it all our interest under one hold of the lock, so that no change of
 * interest comes between the two.
 */
static void
start_announcing(struct route *r)
{
	struct member *m = route_facts(r)->member;
	unsigned worker = worker_for(r);

	links_lock(r->cluster->links);
	LIST_INSERT_HEAD(&member_roster_to_change(m)->routes, r, in_member);
	if (worker != ROUTE_WORKER) {
		member_control(m)->is_spread = true;
		route_move(r, worker);
	}
	announce_all(r);
	links_unlock(r->cluster->links);
}

static void
start_traffic(struct route *r, const struct link_info *info, bool first)
{
	route_own(r)->pings_at_once = route_control(r)->target != NULL &&
	    member_roster(route_facts(r)->member)->pool_size != 0;
	link_start_pings(route_link(r));
	if (!route_control(r)->info_sent)
		route_send_info(r, true);
	if (route_facts(r)->place.dedicated != NULL)
		route_forget_pooled(r);
	start_announcing(r);
	if (first) {
		urls_take(route_facts(r)->member, info);
		tell_observers(route_facts(r)->member, true);
	}
	if (first || route_facts(r)->place.slot == 0)
		route_introduce(r, info);
	if (r->worker == ROUTE_WORKER)
		route_begin_traffic(r);
}

static void
set_pool_size(struct member *m, int64_t size)
{
	links_lock(m->cluster->links);
	member_roster_to_change(m)->pool_size = size;
	links_unlock(m->cluster->links);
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
		set_pool_size(m, pool_size);
	if (!find_place(r, m, info, pool_size))
		return;
	if (first && (m = member_new(cl, info, pool_size)) == NULL) {
		conn_no_memory(route_conn(r), REASON_READ_ERROR, "a route");
		return;
	}
	if (first && pooled && pool_size != cluster_options(cl)->cluster_pool_size)
		conn_log(route_conn(r), LOG_LVL_WARN, "Route pool sizes differ, using %lld connections",
		    (long long)slots(cl, pool_size));
	interest_update(cl->w);
	member_control(m)->grown = cl->w->now;
	route_facts_to_set(r)->member = m;
	/*
	 * Flush the system account's route last: JetStream's reply that a stream exists must not
	 * overtake the stream's subscriptions on the other routes.  See also fence.c.
	 */
	if (is_system_route(r))
		route_conn(r)->flags |= CONN_FLUSH_LAST;
	start_traffic(r, info, first);
}

/*
 * Restores a handed-over route's pool slot or dedicated account; false: invalid or taken.  The slot
 * is checked against POOL_MAX, since the other server may just have made its pool smaller.
 */
static bool
inherit_place(struct route *r, const struct member *m, const struct link_info *info)
{
	const struct account *a = info->route_account.n != 0 ? links_account(r->cluster->w, info->route_account) : NULL;
	struct route_place place = { a != NULL ? id_table_get(&cluster_roster(r->cluster)->dedicated, a->id) : NULL,
		info->route_pool_idx };

	route_facts_to_set(r)->place = place;
	return ((place.dedicated != NULL) == (info->route_account.n != 0) && place.slot >= 0 &&
	    place.slot < (place.dedicated != NULL ? 1 : slots(r->cluster, POOL_MAX)) &&
	    info->route_pool_size >= 0 && info->route_pool_size <= POOL_MAX &&
	    (!is_system_route(r) || r->worker == ROUTE_WORKER) && (m == NULL || member_route_at(m, place) == NULL));
}

/*
 * Registers a route restored in a hand-over with its server.  Telling the gateway and leaf code of
 * that server sends nothing, since their connections are restored after the routes.
 */
int
member_inherit(struct route *r, const struct link_info *info, unsigned first_worker, struct err *e)
{
	struct member *m = member_find(r->cluster, info->server_id);
	bool first = m == NULL;

	if (!inherit_place(r, m, info))
		return (err_set(e, "it has no place"));
	if (first && (m = member_new(r->cluster, info, info->route_pool_size)) == NULL)
		return (err_set(e, "no memory"));
	member_control(m)->first_worker = first_worker;
	member_control(m)->is_spread |= r->worker != ROUTE_WORKER;
	route_facts_to_set(r)->member = m;
	LIST_INSERT_HEAD(&member_roster_to_change(m)->routes, r, in_member);
	if (is_system_route(r))
		route_conn(r)->flags |= CONN_FLUSH_LAST;
	if (first) {
		urls_take(m, info);
		tell_observers(m, true);
	}
	return (0);
}

void
member_free(struct member *m)
{
	for (unsigned i = 0; i < ROUTE_URL_KINDS; i++)
		buf_free(&member_control(m)->urls[i]);
	free(m);
}

void
member_leave(struct route *r)
{
	struct cluster *cl = r->cluster;
	struct member *m = route_facts(r)->member;
	struct cluster_server **at;

	links_lock(cl->links);
	at = &cluster_roster_to_change(cl)->members;
	while (*at != &m->server)
		at = &(*at)->next;
	LIST_REMOVE(route_to_unlist(r), in_member);
	if (LIST_EMPTY(&member_roster(m)->routes))
		*at = m->server.next;
	links_unlock(cl->links);
	if (!LIST_EMPTY(&member_roster(m)->routes))
		return;
	cl->nmembers--;
	id_table_remove(&cluster_control(cl)->by_hash, key_of_server(&m->server));
	peer_event_of_server(cl->w, route_link(r)->name, "SHUTDOWN");
	tell_observers(m, false);
	urls_update(cl);
	member_free(m);
}
