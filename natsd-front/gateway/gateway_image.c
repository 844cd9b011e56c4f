#include "config.h"

#include "natsd-front/gateway/gateway_image.h"

#include "natsd-front/gateway/gateway.h"

void
gateways_pack(const struct gateways *all, struct image_out *out)
{
	const struct remote_cluster *r;

	if (all == NULL)
		return;
	NAME_LIST_FOREACH(r, &gateways_own(all)->remotes)
		if (!r->forgotten || r->outbound != NULL)
			image_put_neighbour(out, &(struct image_neighbour){ .name = str_of(r->name), .discovered = buf_str(&r->discovered),
			    .rtt_ns = r->rtt_ns, .was_connected = r->was_connected });
}

int
gateways_unpack(struct gateways *all, const struct image_neighbour *record, struct err *e)
{
	struct remote_cluster *r;

	if (all == NULL || record->rtt_ns < 0)
		return (err_set(e, "it is invalid"));
	if ((r = remote_clusters_inherit(all, record->name, record->discovered)) != NULL) {
		r->rtt_ns = record->rtt_ns;
		r->was_connected = record->was_connected;
	}
	return (0);
}

/*
 * Resumes the gateways after a hand-over.  It is unknown then which subscriptions other clusters
 * have yet to learn of.  So for REPLY_PATH_MS every request gets the reply prefix that leads its
 * reply back here.
 */
void
gateways_serve(struct gateways *all)
{
	if (all == NULL)
		return;
	gateways_own(all)->recent.all_until = mono_add_ms(mono_now(), REPLY_PATH_MS);
	gateways_rank(all);
}

/* ---- a connection ---- */

void
gateway_pack(const struct conn *c, struct image_out *out)
{
	const struct gateway *g = gateway_of(c->link);
	const struct gateway_account *ga;
	char address[LINK_ADDRESS_MAX];

	link_pack(c, IMAGE_KIND_GATEWAY, out);
	image_put_gateway(out, &(struct image_gateway){ .cluster = str_of(g->name), .connect = buf_str(&g->connect),
	    .address = str_of(g->remote != NULL ? link_url_address(address, &g->remote->url) : ""),
	    .server_id = str_of(g->id), .is_registered = g->registered, .is_optimistic = g->optimistic });
	NAME_LIST_FOREACH(ga, &g->accounts)
		image_put_mode(out, &(struct image_mode){ str_of(ga->name), (uint8_t)ga->mode, ga->declined });
	NAME_LIST_FOREACH(ga, &g->accounts)
		wanted_pack(ga, out);
	link_pack_subs(c, out);
	conn_pack_input(c, out);
}

static int
unpack_outbound(struct gateway *g, const struct image_gateway *record, struct err *e)
{
	struct remote_cluster *r = name_list_find(&gateways_own(g->all)->remotes, record->cluster);

	if (r == NULL || r->outbound != NULL || !record->is_registered || link_unpack_address(record->address, &r->url) != 0)
		return (err_set(e, "this server does not dial its cluster"));
	dial_cancel(&r->dial);
	r->forgotten = false;
	gateway_bind(g, r);
	if (link_inherited_open(&g->link))
		gateway_each_account(g, wanted_add_account);
	return (0);
}

/*
 * Checks the saved CONNECT again after a hand-over.  That would restart the ping timer, so the
 * timer is saved and restored.
 */
static void
repeat_connect(struct gateway *g, struct str connect)
{
	struct conn *c = g->link.conn;
	struct mono ping_at = c->ping_at;
	int64_t pinged = g->link.pinged;

	c->parser.connect_only = true;
	gateway_on_connect(&g->link, connect);
	c->ping_at = ping_at;
	g->link.pinged = pinged;
}

static int
unpack_greeting(struct gateway *g, const struct image_gateway *record, struct err *e)
{
	struct conn *c = g->link.conn;

	if (c->s2 != NULL)
		return (err_set(e, "it does not fit its connection"));
	str_terminate(g->id, sizeof(g->id), record->server_id);
	g->registered = record->is_registered;
	g->optimistic = record->is_optimistic;
	if (!gateway_check_pins(g))
		return (0);
	if ((c->flags & CONN_DIALLED) != 0)
		return (unpack_outbound(g, record, e));
	repeat_connect(g, record->connect);
	return (0);
}

static int
unpack_mode(struct gateway *g, const struct image_mode *record, struct err *e)
{
	struct gateway_account *ga;
	struct account *a;

	if (record->mode > MODE_INTEREST_ONLY)
		return (err_set(e, "it is invalid"));
	if ((ga = gateway_account(g, record->account)) == NULL)
		return (0);
	ga->mode = (enum gateway_mode)record->mode;
	ga->declined = record->is_declined;
	if (g->remote != NULL && (a = links_account(g->all->links->w, record->account)) != NULL)
		wanted_add_account(g, a);
	return (0);
}

int
gateway_unpack(struct conn *c, const struct image_record *record, struct err *e)
{
	struct gateway *g = gateway_of(c->link);
	struct link_sub line;

	if (record->type == IMAGE_GATEWAY)
		return (unpack_greeting(g, &record->gateway, e));
	if (record->type == IMAGE_MODE)
		return (unpack_mode(g, &record->mode, e));
	if (record->type != IMAGE_REMOTE_SUB)
		return (err_set(e, "a gateway has none"));
	if (link_unpack_sub(&g->link, &record->remote_sub, LINK_ACCOUNT, &line, e) != 0)
		return (-1);
	wanted_unpack(g, &line);
	return (0);
}
