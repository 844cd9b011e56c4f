/* All leaf connections of a server: start, reload, and what they share with routes. */
#include "config.h"

#include <stdlib.h>

#include "common/text/address.h"
#include "natsd-front/leaf/leaf.h"

static void
each_established(struct leaves *all, void (*fn)(struct leaf *))
{
	struct leaf_account *home;
	struct leaf *l;

	for (size_t at = 0; (home = id_table_next(&all->accounts, &at)) != NULL;)
		LIST_FOREACH(l, &home->leaves, in_account)
			fn(l);
}

/* ---- addresses ---- */

static void
find_own_address(struct leaves *all)
{
	const struct options *o = &all->w->settings->o;
	struct str host = str_of(o->leaf_host);
	struct str interfaces = buf_str(&all->w->shared->links->interfaces);

	all->port = o->leaf_port;
	if (o->leaf_advertise[0] != '\0')
		(void)address_told(str_of(o->leaf_advertise), o->leaf_port, &host, &all->port, NULL);
	else if (interfaces.n != 0 && (str_eq(host, STR("0.0.0.0")) || str_eq(host, STR("::"))))
		host = str_cut(&interfaces, '\n');
	str_terminate(all->host, sizeof(all->host), host);
	link_address(all->address, host, all->port);
}

static bool
is_advertised(const struct leaves *all)
{
	const struct options *o = &all->w->settings->o;

	return (o->leaf_port != 0 && !o->leaf_no_advertise);
}

/* Several servers may advertise one load balancer. */
static bool
is_repeated(const struct leaves *all, const struct cluster_server *s)
{
	for (const struct cluster_server *later = s->next; later != NULL; later = later->next)
		if (strcmp(later->leaf_url, s->leaf_url) == 0)
			return (true);
	return (is_advertised(all) && strcmp(all->address, s->leaf_url) == 0);
}

static void
write_url_list(const struct leaves *all, struct json_out *j, const struct cluster_server *others)
{
	json_key(j, "leafnode_urls");
	json_array_begin(j);
	if (is_advertised(all))
		json_str(j, str_of(all->address));
	for (const struct cluster_server *s = others; s != NULL; s = s->next)
		if (s->leaf_url[0] != '\0' && !is_repeated(all, s))
			json_str(j, str_of(s->leaf_url));
	json_array_end(j);
}

void
leaves_write_urls(struct leaves *all, struct json_out *j)
{
	cluster_write_urls(cluster_of(all->w), j, "ws_connect_urls", LISTENER_WEBSOCKET, true);
	write_url_list(all, j, cluster_servers(cluster_of(all->w)));
}

static void
write_route_info(void *all, struct json_out *j)
{
	if (is_advertised(all))
		write_url_list(all, j, NULL);
}

static void
server_changed(void *all, const struct cluster_server *s, bool joined)
{
	const struct cluster_server *other = cluster_servers(cluster_of(((struct leaves *)all)->w));

	(void)joined;
	while (other != NULL && (other == s || strcmp(other->leaf_url, s->leaf_url) != 0))
		other = other->next;
	if (s->leaf_url[0] != '\0' && other == NULL)
		each_established(all, leaf_send_urls);
}

/* Hubs learn the name from CONNECT only. */
static void
cluster_renamed(void *ctx)
{
	struct leaves *all = ctx;
	struct remote *r;

	for (size_t at = 0; (r = id_table_next(&all->remotes, &at)) != NULL;)
		if (r->leaf != NULL && r->leaf->phase >= LEAF_ADMISSION)
			conn_close(r->leaf->link.conn, REASON_CLUSTER_NAME);
}

/* ---- start, reload, end ---- */

struct leaves *
leaves_new(struct worker *w, struct err *e)
{
	unsigned ignored = ~w->shared->links->observed;
	struct leaves *all = malloc(sizeof(*all));

	if (all == NULL) {
		err_set(e, "no memory for leaf nodes");
		return (NULL);
	}
	*all = (struct leaves){ .w = w, .sid = BUF_INIT(UINT32_MAX),
		.interest = { .sources = INTEREST_BIT(INTEREST_SOURCES) - 1,
		    .changed = leaf_interest_changed, .ctx = all },
		.cluster = { .write_info = write_route_info, .server_changed = server_changed,
		    .renamed = cluster_renamed, .ctx = all } };
	find_own_address(all);
	interest_observe(w->shared->links, &all->interest);
	link_report_subs(w, ignored);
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
	if (l->remote == NULL && !leaf_is_closing(l))
		l->compression = compression_reload(&l->link, leaf_own_compression(l), l->compression);
}

/* The two sides have agreed at their greeting on what JetStream traffic may cross. */
static void
greet_anew(struct leaf *l)
{
	if (!leaf_is_closing(l))
		conn_close(l->link.conn, REASON_CLIENT_CLOSED);
}

void
leaves_reload(struct leaves *all, const struct settings *old)
{
	if (all == NULL)
		return;
	remotes_configure(all);
	if (strcmp(old->o.leaf_compression, all->w->settings->o.leaf_compression) != 0)
		each_established(all, reload_compression);
	if (strcmp(old->o.js_domain, all->w->settings->o.js_domain) != 0)
		each_established(all, greet_anew);
}

static void
announce_mappings(struct leaf *l)
{
	if (!leaf_is_closing(l))
		leaf_announce_mappings(l, l->home);
}

void
leaves_announce_jetstream(struct leaves *all)
{
	if (all == NULL)
		return;
	each_established(all, announce_mappings);
	interest_update(all->w->shared->links);
}

void
leaves_stop(struct leaves *all)
{
	struct remote *r;

	if (all == NULL)
		return;
	all->stopped = true;
	for (size_t at = 0; (r = id_table_next(&all->remotes, &at)) != NULL;)
		dial_cancel(&r->dial);
}

void
leaves_free(struct leaves *all)
{
	struct leaf_account *home;

	if (all == NULL)
		return;
	remotes_free(all);
	for (size_t at = 0; (home = id_table_next(&all->accounts, &at)) != NULL;) {
		buf_free(&home->mapped);
		free(home);
	}
	id_table_free(&all->accounts);
	buf_free(&all->sid);
	free(all);
}

/* ---- monitoring ---- */

bool
leaf_is_established(const struct conn *c)
{
	return (c->listener == LISTENER_LEAF && c->link != NULL && leaf_of(c)->home != NULL);
}

struct leaf_report *
leaf_report(const struct conn *c)
{
	const struct leaf *l = leaf_of(c);
	size_t cluster_bytes = strlen(l->link.cluster) + 1;
	struct leaf_report *r = malloc(sizeof(*r) + cluster_bytes);

	if (r == NULL)
		return (NULL);
	*r = (struct leaf_report){ .remote = UINT32_MAX, .spoke = leaf_is_spoke(l),
		.compression = compression_name(compression_in_use(&l->link, l->compression)),
		.isolated = l->link.isolated, .websocket = c->ws != NULL };
	if (l->remote != NULL)
		r->remote = (uint32_t)(l->remote->config - leaf_options(l)->leaf.remotes);
	memcpy(r->cluster, l->link.cluster, cluster_bytes);
	return (r);
}
