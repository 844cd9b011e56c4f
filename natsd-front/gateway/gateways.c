#include "config.h"

#include <stdlib.h>

#include "common/text/address.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/gateway/gateway.h"

/* ---- what the servers of our own cluster tell each other ---- */

static void
write_route_info(void *ctx, struct json_out *j)
{
	const struct gateways *all = ctx;

	json_kstr(j, "gateway_url", str_of(all->url));
}

static void
on_server_changed(void *ctx, const struct cluster_server *server, bool joined)
{
	const struct gateways *all = ctx;
	struct gateway *g;

	LIST_FOREACH(g, &gateways_own(all)->conns, entry) {
		if (gateway_is_inbound(g) && server->gateway_url[0] != '\0')
			gateway_send_info(g);
		if (gateway_is_up(g) && g->remote != NULL && joined)
			gateway_gossip_to_server(server, g->remote);
	}
}

static void
on_route_info(void *ctx, const struct link_info *info)
{
	if (info->gateway_cmd == GATEWAY_GOSSIP)
		remote_clusters_discover(ctx, info->gateway, &info->gateway_urls);
	else
		log_error("Unknown command %lld from server " STR_FMT, (long long)info->gateway_cmd,
		    STR_ARG(info->server_id));
}

/* ---- the other clusters, nearest first ---- */

static int
by_distance(const void *a, const void *b)
{
	const struct remote_cluster *x = ((const struct name_entry *)a)->item;
	const struct remote_cluster *y = ((const struct name_entry *)b)->item;

	return ((x->rtt_ns > y->rtt_ns) - (x->rtt_ns < y->rtt_ns));
}

void
gateways_rank(struct gateways *all)
{
	struct name_entry *sorted = calloc(gateways_own(all)->remotes.count + 1u, sizeof(*sorted));
	struct buf names = BUF_INIT(CLUSTER_NEIGHBOURS_MAX);
	struct remote_cluster *r;
	size_t n = 0;

	if (sorted == NULL)
		return;
	NAME_LIST_FOREACH(r, &gateways_own(all)->remotes)
		if (gateway_is_up(r->outbound))
			sorted[n++] = (struct name_entry){ str_of(r->name), r };
	qsort(sorted, n, sizeof(*sorted), by_distance);
	for (size_t i = 0; i < n; i++)
		(void)buf_addf(&names, STR_FMT "\n", STR_ARG(sorted[i].name));
	cluster_neighbours_set(buf_str(&names));
	buf_free(&names);
	free(sorted);
}

/* ---- start, changes, end ---- */

static void
find_own_address(struct gateways *all)
{
	const struct options *o = gateways_options(all);
	struct str host = str_of(o->gateway_host), told = str_of(o->gateway_advertise);
	struct str interfaces = buf_str(&all->links->interfaces);

	all->port = o->gateway_port;
	if (told.n != 0) {
		(void)address_told(told, o->gateway_port, &host, &all->port, NULL);
	} else if (str_eq(host, STR("0.0.0.0")) || str_eq(host, STR("::"))) {
		if (interfaces.n != 0)
			host = str_cut(&interfaces, '\n');
		else
			log_error("Could not find any non-local IP for gateway \"%s\" with listen "
				  "specification \"%s\"", o->gateway_name, o->gateway_host);
	}
	str_terminate(all->host, sizeof(all->host), host);
	log_info("%s for gateway \"%s\" is %s%s", told.n != 0 ? "Advertise address" : "Address",
	    o->gateway_name, told.n != 0 ? "set to " : "", link_address(all->url, host, all->port));
}

struct gateways *
gateways_new(struct links *links, struct err *e)
{
	struct gateways *all = calloc(1, sizeof(*all));

	if (all != NULL)
		all->links = links;
	if (all == NULL || !remote_clusters_configure(all)) {
		gateways_free(all);
		err_set(e, "no memory for gateways");
		return (NULL);
	}
	find_own_address(all);
	offer_begin(all);
	reply_begin(all);
	all->routes = (struct cluster_observer){ .write_info = write_route_info,
		.server_changed = on_server_changed, .gateway_info = on_route_info, .ctx = all };
	cluster_observe(cluster_of(links->w), &all->routes);
	return (all);
}

void
gateways_free(struct gateways *all)
{
	if (all == NULL)
		return;
	remote_clusters_free(all);
	reply_end(all);
	free(all);
}

struct gateways *
gateways_of(const struct worker *w)
{
	return (w->index == ROUTE_WORKER ? w->shared->gateways : NULL);
}

void
gateways_accept(struct gateways *all, const struct local_adopt *socket)
{
	(void)gateway_new(all, socket, NULL);
}

static void
add_account(struct gateway *g, struct account *a)
{
	if (gateway_is_inbound(g))
		offer_account(g, a);
	else if (gateway_is_up(g))
		wanted_add_account(g, a);
}

void
gateways_add_account(struct gateways *all, struct account *a)
{
	struct gateway *g;

	if (all == NULL)
		return;
	LIST_FOREACH(g, &gateways_own(all)->conns, entry)
		add_account(g, a);
}

void
gateways_reload(struct gateways *all, const struct settings *old)
{
	struct gateway *g;

	if (all == NULL)
		return;
	LIST_FOREACH(g, &gateways_own(all)->conns, entry) {
		if (!gateway_check_pins(g))
			atomic_fetch_add(&all->links->w->shared->unpinned, 1);
		gateway_each_account(g, add_account);
	}
	remote_clusters_reload(all, &old->o);
}

void
gateways_stop(struct gateways *all)
{
	struct gateway *g;

	if (all == NULL)
		return;
	LIST_FOREACH(g, &gateways_own(all)->conns, entry)
		conn_close(g->link.conn, REASON_SHUTDOWN);
}

void
gateways_report_subs(struct gateways *all)
{
	struct gateway *g;

	if (all == NULL)
		return;
	LIST_FOREACH(g, &gateways_own(all)->conns, entry)
		link_report_subs(&g->link);
}
