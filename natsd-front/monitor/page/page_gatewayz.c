/*
 * /gatewayz: connections to other clusters.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "common/options/tls_options.h"
#include "natsd-front/link/links.h"
#include "natsd-front/monitor/page/page_gatewayz.h"
#include "natsd-front/monitor/snapshot_gateways.h"

#define INTEREST_ONLY_THRESHOLD 1000
#define TLS_TIMEOUT_S 2.0

static const struct snapshot_gateways *
gateways(const struct facts *f)
{
	static const struct snapshot_gateways none;

	if (f->workers == NULL || f->workers->nparts == 0 ||
	    f->workers->parts[ROUTE_WORKER].gateways == NULL)
		return (&none);
	return (f->workers->parts[ROUTE_WORKER].gateways);
}

static bool
passes(const char *filter, struct str name)
{
	return (filter == NULL || str_eq(str_of(filter), name));
}

static int
gatewayz_parse(struct page_call *call)
{
	struct page_gatewayz *o = &call->gatewayz;

	o->name = params_text(&call->params, "gw_name");
	call->acc = params_text(&call->params, "acc_name");
	if (page_parse_subs(&call->params, &o->subs, &o->detail) != 0)
		return (-1);
	return (params_bool(&call->params, "accs", &o->accounts));
}

static void
gatewayz_needs(const struct page_call *call, struct facts_needs *needs)
{
	needs->workers = true;
	needs->what = SNAPSHOT_COUNTERS;
	if (call->gatewayz.accounts || call->acc != NULL)
		needs->what |= SNAPSHOT_GATEWAY_INTEREST;
}

static void
subs_json(struct json_out *j, const struct page_gatewayz *o, const struct snapshot_sub *subs,
    uint32_t n)
{
	uint32_t queues = 0;

	for (uint32_t i = 0; i < n; i++)
		queues += subs[i].queue[0] != '\0';
	json_ku64(j, "num_subs", n);
	json_ku64_oe(j, "num_queue_subs", queues);
	if (!o->subs)
		return;
	json_key(j, o->detail ? "subscriptions_list_detail" : "subscriptions_list");
	json_array_begin(j);
	for (uint32_t i = 0; i < n; i++)
		if (o->detail)
			page_sub_json(j, &subs[i], false);
		else
			json_str(j, str_of(subs[i].subject));
	json_array_end(j);
}

static int
by_account(const void *a, const void *b)
{
	return (strcmp(((const struct snapshot_sub *)a)->account->name,
	    ((const struct snapshot_sub *)b)->account->name));
}

/* Moves *end behind the account's subscriptions, and returns how many they are. */
static uint32_t
pass_account(const struct snapshot_conn *c, struct str account, uint32_t *end)
{
	uint32_t n = 0;

	for (; c->subs != NULL && *end < c->nsubs; ++*end) {
		int order = str_cmp(str_of(c->subs[*end].account->name), account);

		if (order > 0)
			break;
		n += order == 0;
	}
	return (n);
}

static void
accounts_json(struct json_out *j, const struct page_call *call, const struct snapshot_gateway *g)
{
	uint32_t end = 0, shown = 0;

	if (g->conn.subs != NULL)
		qsort(g->conn.subs, g->conn.nsubs, sizeof(*g->conn.subs), by_account);
	for (uint32_t i = 0; i < g->naccounts; i++) {
		const struct snapshot_gateway_account *a = &g->accounts[i];
		uint32_t n = pass_account(&g->conn, a->name, &end);

		if (!passes(call->acc, a->name))
			continue;
		if (shown++ == 0) {
			json_key(j, "accounts");
			json_array_begin(j);
		}
		json_object_begin(j);
		json_kstr(j, "name", a->name);
		json_kstr(j, "interest_mode", str_of(a->mode));
		json_ku64_oe(j, "no_interest_count", a->unwanted);
		json_ku64(j, "interest_only_threshold", INTEREST_ONLY_THRESHOLD);
		if (n != 0)
			subs_json(j, &call->gatewayz, &g->conn.subs[end - n], n);
		json_object_end(j);
	}
	if (shown != 0)
		json_array_end(j);
}

static void
gateway_json(struct json_out *j, const struct page_call *call, const struct facts *f,
    const struct snapshot_gateway *g)
{
	json_object_begin(j);
	json_kbool(j, "configured", g->configured);
	json_key(j, "connection");
	page_conn_json(j, &(struct page_connz){ .auth = false }, f, &g->conn);
	accounts_json(j, call, g);
	json_object_end(j);
}

static void
outbound_json(struct json_out *j, const struct page_call *call, const struct facts *f)
{
	const struct snapshot_gateways *all = gateways(f);
	bool begun = call->gatewayz.name == NULL || f->o->gateway_port == 0;

	json_key(j, "outbound_gateways");
	if (begun)
		json_object_begin(j);
	for (uint32_t i = 0; i < all->nconns; i++) {
		if (!all->conns[i].outbound || !passes(call->gatewayz.name, all->conns[i].name))
			continue;
		if (!begun)
			json_object_begin(j);
		begun = true;
		json_key_str(j, all->conns[i].name);
		gateway_json(j, call, f, &all->conns[i]);
	}
	if (begun)
		json_object_end(j);
	else
		json_put_null(j);
}

static void
inbound_json(struct json_out *j, const struct page_call *call, const struct facts *f)
{
	const struct snapshot_gateways *all = gateways(f);
	struct str current = STR_NONE;

	json_key(j, "inbound_gateways");
	json_object_begin(j);
	for (uint32_t i = 0; i < all->nconns; i++) {
		const struct snapshot_gateway *g = &all->conns[i];

		if (g->outbound || !passes(call->gatewayz.name, g->name))
			continue;
		if (!str_eq(g->name, current)) {
			if (current.n != 0)
				json_array_end(j);
			current = g->name;
			json_key_str(j, current);
			json_array_begin(j);
		}
		gateway_json(j, call, f, g);
	}
	if (current.n != 0)
		json_array_end(j);
	json_object_end(j);
}

static int
gatewayz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct json_out j;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	json_kstr(&j, "server_id", str_of(f->o->server_id));
	json_ktime(&j, "now", f->now, false);
	json_kstr_oe(&j, "name", str_of(f->o->gateway_name));
	json_kstr_oe(&j, "host", gateways(f)->host);
	json_ki64_oe(&j, "port", gateways(f)->port);
	outbound_json(&j, call, f);
	inbound_json(&j, call, f);
	page_natsd(&j, call, f);
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_gatewayz = {
	.path = "/gatewayz",
	.counter = FACTS_GATEWAYZ,
	.count_first = true,
	.parse = gatewayz_parse,
	.needs = gatewayz_needs,
	.build = gatewayz_build,
};

void
page_gateways_states(struct json_out *j, const struct facts *f)
{
	const struct snapshot_gateways *all = gateways(f);
	uint64_t mappings = 0;

	if (all->nclusters == 0)
		return;
	for (unsigned i = 0; i < f->workers->nparts; i++)
		mappings += f->workers->parts[i].reply_paths;
	json_ku64(j, "reply_mappings", mappings);
	json_ku64(j, "reply_prefixes", all->reply_prefixes);
	json_key(j, "gateways");
	json_object_begin(j);
	for (uint32_t i = 0; i < all->nclusters; i++) {
		json_key_str(j, all->clusters[i].name);
		json_object_begin(j);
		json_kstr(j, "state", str_of(all->clusters[i].state));
		json_ki64(j, "failed_attempts", all->clusters[i].failures);
		json_ki64(j, "last_delay", all->clusters[i].delay_ms * NS_PER_MS);
		json_object_end(j);
	}
	json_object_end(j);
}

/* ---- /varz ---- */

/* The entry for our own cluster has only its configured URLs. */
static void
urls_json(struct json_out *j, const struct snapshot_gateways *all, const struct gateway_remote *r)
{
	char address[LINK_ADDRESS_MAX];
	struct server_url url;

	json_key(j, "urls");
	for (uint32_t i = 0; i < all->nclusters; i++)
		if (str_eq(all->clusters[i].name, str_of(r->name))) {
			json_raw(j, all->clusters[i].urls);
			return;
		}
	json_array_begin(j);
	for (struct str rest = str_of(r->urls); rest.n > 0;)
		if (server_url_parse(str_cut(&rest, '\n'), &url, NULL) == 0)
			json_str(j, str_of(link_url_address(address, &url)));
	json_array_end(j);
}

static void
remotes_json(struct json_out *j, const struct facts *f)
{
	json_key(j, "gateways");
	json_array_begin(j);
	for (size_t i = 0; i < f->o->gateways.n; i++) {
		const struct gateway_remote *r = &f->o->gateways.at[i];

		json_object_begin(j);
		json_kstr(j, "name", str_of(r->name));
		if (r->tls != NULL)
			json_knum(j, "tls_timeout", (double)r->tls->timeout_ns / NS_PER_S);
		urls_json(j, gateways(f), r);
		json_object_end(j);
	}
	json_array_end(j);
}

static void
block_json(struct json_out *j, const struct facts *f)
{
	const struct options *o = f->o;
	const struct tls_options *tls = o->gateway_tls;

	json_kstr(j, "name", str_of(o->gateway_name));
	json_kstr(j, "host", str_of(o->gateway_host));
	json_ki64(j, "port", o->gateway_port);
	json_knum(j, "auth_timeout", (double)o->gateway_auth_timeout / NS_PER_S);
	json_knum(j, "tls_timeout", tls != NULL ? (double)tls->timeout_ns / NS_PER_S : TLS_TIMEOUT_S);
	json_kbool_oe(j, "tls_required", tls != NULL);
	json_kbool_oe(j, "tls_verify", tls != NULL);
	json_kstr_oe(j, "advertise", str_of(o->gateway_advertise));
	json_ki64_oe(j, "connect_retries", o->gateway_connect_retries);
	if (o->gateways.n != 0)
		remotes_json(j, f);
	json_kbool_oe(j, "reject_unknown", o->gateway_reject_unknown);
	json_ki64_oe(j, "write_deadline", o->gateway_write_deadline);
	if (o->gateway_write_timeout != POLICY_DEFAULT)
		json_kstr(j, "write_timeout",
		    str_of(o->gateway_write_timeout == POLICY_CLOSE ? "close" : "retry"));
	if (tls != NULL && tls->not_after_s > 0 && tls->not_after_s < INT64_MAX / NS_PER_S)
		json_ktime(j, "tls_cert_not_after", (struct wall){ tls->not_after_s * NS_PER_S }, false);
}

void
page_gateways_varz(struct json_out *j, const struct facts *f)
{
	json_key(j, "gateway");
	json_object_begin(j);
	if (f->o->gateway_port != 0 || f->o->gateway_tls != NULL)
		block_json(j, f);
	json_object_end(j);
}

/* ---- STATSZ ---- */

static void
stats_json(struct json_out *j, const struct snapshot_gateways *all, const struct snapshot_gateway *g)
{
	uint64_t msgs = 0, bytes = 0, inbound = 0;

	for (uint32_t i = 0; i < all->nconns; i++)
		if (!all->conns[i].outbound && str_eq(all->conns[i].name, g->name)) {
			msgs += all->conns[i].conn.in_msgs;
			bytes += all->conns[i].conn.in_bytes;
			inbound++;
		}
	json_object_begin(j);
	json_ku64(j, "gwid", g->conn.cid);
	json_kstr(j, "name", g->name);
	page_flow(j, "sent", g->conn.out_msgs, g->conn.out_bytes);
	page_flow(j, "received", msgs, bytes);
	json_ku64(j, "inbound_connections", inbound);
	json_object_end(j);
}

void
page_gateways_statsz(struct json_out *j, const struct facts *f)
{
	const struct snapshot_gateways *all = gateways(f);
	uint32_t shown = 0;

	for (uint32_t i = 0; i < all->nconns; i++) {
		if (!all->conns[i].outbound)
			continue;
		if (shown++ == 0) {
			json_key(j, "gateways");
			json_array_begin(j);
		}
		stats_json(j, all, &all->conns[i]);
	}
	if (shown != 0)
		json_array_end(j);
}

/* ---- /metrics, by the names of prometheus-nats-exporter ---- */

#define FIGURES 12u

struct figure {
	const char *name;
	double value;
};

static struct figure
figure_of(const struct snapshot_gateway *g, struct wall now, unsigned i)
{
	const struct snapshot_conn *c = &g->conn;
	const struct figure figures[FIGURES] = {
		{ "configured", g->configured },
		{ "conn_start_time_seconds", (double)c->start_wall_ns / NS_PER_S },
		{ "conn_last_activity_seconds", (double)c->last_wall_ns / NS_PER_S },
		{ "conn_uptime_seconds", (double)(now.ns - c->start_wall_ns) / NS_PER_S },
		{ "conn_idle_seconds", (double)(now.ns - c->last_wall_ns) / NS_PER_S },
		{ "conn_rtt", (double)c->rtt_ns / NS_PER_S },
		{ "conn_pending_bytes", (double)c->pending_bytes },
		{ "conn_in_msgs", (double)c->in_msgs },
		{ "conn_out_msgs", (double)c->out_msgs },
		{ "conn_in_bytes", (double)c->in_bytes },
		{ "conn_out_bytes", (double)c->out_bytes },
		{ "conn_subscriptions", c->nsubs },
	};

	return (figures[i]);
}

static void
family(struct metrics *m, const struct facts *f, bool outbound, unsigned which)
{
	const struct snapshot_gateways *all = gateways(f);
	const char *prefix =
	    outbound ? "gnatsd_gatewayz_outbound_gateway" : "gnatsd_gatewayz_inbound_gateway";
	char cid[24];

	for (uint32_t i = 0, shown = 0; i < all->nconns; i++) {
		const struct snapshot_gateway *g = &all->conns[i];
		struct figure figure = figure_of(g, f->now, which);

		if (g->outbound != outbound)
			continue;
		if (shown++ == 0)
			metrics_family(m, prefix, str_of(figure.name), METRICS_GAUGE, NULL);
		metrics_sample(m);
		metrics_label(m, "gateway_name", str_of(f->o->gateway_name));
		metrics_label(m, "cid", (struct str){ cid, num_put_u64(cid, g->conn.cid) });
		metrics_label(m, "remote_gateway_name", g->name);
		metrics_label(m, "server_id", str_of(f->o->server_id));
		metrics_num(m, figure.value);
	}
}

void
page_gateways_metrics(struct metrics *m, const struct facts *f)
{
	for (unsigned i = 0; i < FIGURES; i++) {
		family(m, f, true, i);
		family(m, f, false, i);
	}
}
