/* All leaf connections of a server: start, reload, and what they share with routes. */
#include "config.h"

#include <stdlib.h>

#include "common/text/address.h"
#include "natsd-front/gateway/gateways.h"
#include "natsd-front/leaf/leaf.h"

static void
each_established(struct worker *w, leaf_fn *fn)
{
	for (uint32_t i = 0; w->leafs != 0 && i < w->conns.size; i++) {
		const struct conn *c = slots_at(&w->conns, i);

		if (c != NULL && c->state != CONN_CLOSING && leaf_is_established(c))
			fn(leaf_of(c));
	}
}

/* ---- addresses ---- */

static void
find_own_address(struct leaves *all)
{
	const struct options *o = &leaves_settings(all)->o;
	struct str host = str_of(o->leaf_host);
	struct str interfaces = buf_str(&all->links->interfaces);

	all->port = o->leaf_port;
	if (o->leaf_advertise[0] != '\0')
		(void)address_told(str_of(o->leaf_advertise), o->leaf_port, &host, &all->port, NULL);
	else if (interfaces.n != 0 && (str_eq(host, STR("0.0.0.0")) || str_eq(host, STR("::"))))
		host = str_cut(&interfaces, '\n');
	str_terminate(all->host, sizeof(all->host), host);
	link_address(all->address, host, all->port);
}

static bool
is_advertised(const struct options *o)
{
	return (o->leaf_port != 0 && !o->leaf_no_advertise);
}

static void
write_url_list(const struct leaves *all, const struct options *o, struct json_out *j, struct str others)
{
	json_key(j, "leafnode_urls");
	json_array_begin(j);
	if (is_advertised(o))
		json_str(j, str_of(all->address));
	while (others.n > 0) {
		struct str url = str_cut(&others, '\n');

		if (!is_advertised(o) || !str_eq(url, str_of(all->address)))
			json_str(j, url);
	}
	json_array_end(j);
}

void
leaf_write_urls(const struct leaf *l, struct json_out *j)
{
	struct leaves *all = l->all;

	cluster_write_urls(leaf_worker(l)->shared->cluster, j, "ws_connect_urls", LISTENER_WEBSOCKET, true);
	links_lock(all->links);
	write_url_list(all, leaf_options(l), j, buf_str(&leaves_shared(all)->other_urls));
	links_unlock(all->links);
}

static void
write_route_info(void *ctx, struct json_out *j)
{
	const struct leaves *all = ctx;

	if (is_advertised(&leaves_settings(all)->o))
		write_url_list(all, &leaves_settings(all)->o, j, STR_NONE);
}

/*
 * Finds another server with the same leaf URL as `s`, in the list that starts at `from`.  Several
 * servers may advertise one load balancer.
 */
static const struct cluster_server *
namesake(const struct cluster_server *from, const struct cluster_server *s)
{
	while (from != NULL && (from == s || strcmp(from->leaf_url, s->leaf_url) != 0))
		from = from->next;
	return (from);
}

/*
 * Collects the other servers' leaf URLs, without duplicates.  If memory runs out, a URL is left
 * out.
 */
static void
list_other_urls(struct leaves *all)
{
	leaves_shared(all)->other_urls.len = 0;
	for (const struct cluster_server *s = cluster_servers(cluster_of(all->w)); s != NULL; s = s->next)
		if (s->leaf_url[0] != '\0' && namesake(s->next, s) == NULL)
			(void)buf_addf(&leaves_shared(all)->other_urls, "%s\n", s->leaf_url);
}

static void
server_changed(void *ctx, const struct cluster_server *s, bool joined)
{
	struct leaves *all = ctx;
	struct leaf_account *home;
	struct leaf *l;

	(void)joined;
	if (s->leaf_url[0] == '\0' || namesake(cluster_servers(cluster_of(all->w)), s) != NULL)
		return;
	links_lock(all->links);
	list_other_urls(all);
	for (size_t at = 0; (home = id_table_next(&leaves_shared(all)->accounts, &at)) != NULL;)
		LIST_FOREACH(l, &leaf_roster(home)->leaves, in_account)
			leaf_post_urls(l, all->w);
	links_unlock(all->links);
}

/*
 * Reconnects the dialled connections, since the dialled servers learn our cluster's name only from
 * CONNECT.
 */
static void
cluster_renamed(void *ctx)
{
	struct leaves *all = ctx;
	struct remote *r;

	for (size_t at = 0; (r = id_table_next(&leaves_control(all)->remotes, &at)) != NULL;)
		if (r->leaf != NULL && leaf_own(r->leaf)->phase >= LEAF_ADMISSION)
			conn_close(leaf_conn(r->leaf), REASON_CLUSTER_NAME);
}

/* ---- start, reload, end ---- */

struct leaves *
leaves_new(struct worker *w, struct err *e)
{
	struct leaves *all = calloc(1, sizeof(*all));

	if (all == NULL) {
		err_set(e, "no memory for leaf nodes");
		return (NULL);
	}
	*all = (struct leaves){ .w = w, .links = w->shared->links,
		.unchecked_shared = { .sid = BUF_INIT(UINT32_MAX), .other_urls = BUF_INIT(UINT32_MAX) },
		.interest = { .sources = INTEREST_BIT(INTEREST_SOURCES) - 1,
		    .changed = leaf_interest_changed, .collect = leaf_post_collect, .ctx = all },
		.cluster = { .write_info = write_route_info, .server_changed = server_changed,
		    .renamed = cluster_renamed, .ctx = all } };
	find_own_address(all);
	links_lock(all->links);
	list_other_urls(all);
	links_unlock(all->links);
	interest_observe(w->shared->links, &all->interest);
	cluster_report_subs(cluster_of(w));
	gateways_report_subs(gateways_of(w));
	cluster_observe(cluster_of(w), &all->cluster);
	remotes_configure(all);
	return (all);
}

struct leaves *
leaves_of(const struct worker *w)
{
	return (w->index == ROUTE_WORKER ? w->shared->leaves : NULL);
}

static void
reload_compression(struct leaf *l)
{
	if (!leaf_public(l)->is_dialled)
		leaf_own(l)->compression = compression_reload(leaf_link(l), leaf_own_compression(l),
		    leaf_own(l)->compression);
}

/* Forces a reconnect, since only the handshake decides which JetStream traffic may cross. */
static void
force_reconnect(struct leaf *l)
{
	conn_close(leaf_conn(l), REASON_CLIENT_CLOSED);
}

void
leaves_reload(struct worker *w, const struct settings *old)
{
	if (leaves_of(w) != NULL)
		remotes_configure(leaves_of(w));
	if (strcmp(old->o.leaf_compression, w->settings->o.leaf_compression) != 0)
		each_established(w, reload_compression);
	if (strcmp(old->o.js_domain, w->settings->o.js_domain) != 0)
		each_established(w, force_reconnect);
}

static void
announce_mappings(struct leaf *l)
{
	links_lock(l->all->links);
	leaf_announce_mappings(l, leaf_public(l)->home);
	links_unlock(l->all->links);
}

void
leaves_announce_jetstream(struct worker *w)
{
	each_established(w, announce_mappings);
	if (w->leafs != 0)
		interest_update(w);
}

void
leaves_stop(struct leaves *all)
{
	struct remote *r;

	if (all == NULL)
		return;
	leaves_control(all)->stopped = true;
	for (size_t at = 0; (r = id_table_next(&leaves_control(all)->remotes, &at)) != NULL;)
		dial_cancel(&r->dial);
}

void
leaves_free(struct leaves *all)
{
	struct leaf_account *home;

	if (all == NULL)
		return;
	remotes_free(all);
	for (size_t at = 0; (home = id_table_next(&leaves_shared(all)->accounts, &at)) != NULL;)
		free(home);
	id_table_free(&leaves_shared(all)->accounts);
	buf_free(&leaves_shared(all)->sid);
	buf_free(&leaves_shared(all)->other_urls);
	free(all);
}

/* ---- monitoring ---- */

bool
leaf_is_established(const struct conn *c)
{
	return (c->listener == LISTENER_LEAF && c->link != NULL && leaf_public(leaf_of(c))->home != NULL);
}

struct leaf_report *
leaf_report(const struct conn *c)
{
	const struct leaf *l = leaf_of(c);
	size_t cluster_bytes = strlen(leaf_peer(l)->cluster) + 1;
	struct leaf_report *r = malloc(sizeof(*r) + cluster_bytes);

	if (r == NULL)
		return (NULL);
	*r = (struct leaf_report){ .remote = UINT32_MAX, .spoke = leaf_is_spoke(l),
		.compression = compression_name(compression_in_use(leaf_link(l), leaf_own(l)->compression)),
		.isolated = leaf_peer(l)->isolated, .websocket = c->ws != NULL };
	if (leaf_own(l)->remote != NULL)
		r->remote = (uint32_t)(leaf_own(l)->remote->config - leaf_options(l)->leaf.remotes);
	memcpy(r->cluster, leaf_peer(l)->cluster, cluster_bytes);
	return (r);
}
