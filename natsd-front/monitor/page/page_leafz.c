/* What monitoring shows of leaf nodes: /leafz, its metrics, and their parts of /varz and /healthz. */
#include "config.h"

#include "natsd-front/monitor/page/page_leafz.h"

#include <stdlib.h>

#include "common/base/num.h"
#include "common/text/server_url.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/leaf/leaves.h"

/* The next established leaf connection, of the account unless that is NULL; NULL at the end. */
static const struct snapshot_conn *
next_leaf(const struct facts *f, const char *account, uint32_t *at)
{
	uint32_t first = 0; /* of this part, among the connections of all */

	for (const struct snapshot_part *part = f->workers->parts; part < f->workers->parts + f->workers->nparts; part++) {
		while (*at - first < part->nconns) {
			const struct snapshot_conn *c = &part->conns[(*at)++ - first];

			if (c->leaf != NULL && (account == NULL || strcmp(account, c->account) == 0))
				return (c);
		}
		first += part->nconns;
	}
	return (NULL);
}

static uint32_t
count_leafs(const struct facts *f, const char *account)
{
	uint32_t n = 0;

	for (uint32_t at = 0; next_leaf(f, account, &at) != NULL;)
		n++;
	return (n);
}

/* ---- /leafz ---- */

static int
leafz_parse(struct page_call *call)
{
	call->acc = params_text(&call->params, "acc");
	return (params_bool(&call->params, "subs", &call->connz.subs));
}

static void
leafz_needs(const struct page_call *call, struct facts_needs *needs)
{
	needs->workers = true;
	needs->what = SNAPSHOT_LEAFS | (call->connz.subs ? SNAPSHOT_SUBS : 0);
}

static void
leaf_json(struct json_out *j, const struct snapshot_conn *c)
{
	char rtt[PAGE_TIME_MAX];

	json_object_begin(j);
	json_ku64(j, "id", c->cid);
	json_kstr(j, "name", str_of(c->name));
	json_kbool(j, "is_spoke", c->leaf->spoke);
	json_kbool_oe(j, "is_isolated", c->leaf->isolated);
	json_kstr(j, "account", str_of(c->account));
	json_kstr(j, "ip", str_of(c->ip));
	json_ku64(j, "port", c->port);
	page_rtt(rtt, c->rtt_ns);
	json_kstr(j, "rtt", str_of(c->rtt_ns == 0 ? "0s" : rtt));
	json_ku64(j, "in_msgs", c->in_msgs);
	json_ku64(j, "out_msgs", c->out_msgs);
	json_ku64(j, "in_bytes", c->in_bytes);
	json_ku64(j, "out_bytes", c->out_bytes);
	json_ku64(j, "subscriptions", c->nsubs);
	if (c->subs != NULL) {
		json_key(j, "subscriptions_list");
		json_array_begin(j);
		for (uint32_t i = 0; i < c->nsubs; i++)
			json_str(j, str_of(c->subs[i].subject));
		json_array_end(j);
	}
	json_kstr(j, "compression", str_of(c->leaf->compression));
	json_kbool_oe(j, "websocket", c->leaf->websocket);
	if (c->proxy[0] != '\0') {
		json_key(j, "proxy");
		json_object_begin(j);
		json_kstr(j, "key", str_of(c->proxy));
		json_object_end(j);
	}
	json_object_end(j);
}

struct member {
	const char *account, *cluster;
};

static int
by_cluster(const void *va, const void *vb)
{
	const struct member *a = va, *b = vb;
	int order = strcmp(a->account, b->account);

	return (order != 0 ? order : strcmp(a->cluster, b->cluster));
}

static void
clusters_json(struct json_out *j, const struct facts *f, const char *account)
{
	struct member *all = calloc(count_leafs(f, account) + 1, sizeof(*all));
	const struct snapshot_conn *c;
	size_t n = 0;

	if (all == NULL) {
		j->failed = true;
		return;
	}
	for (uint32_t at = 0; (c = next_leaf(f, account, &at)) != NULL;)
		if (!c->leaf->spoke && c->leaf->cluster[0] != '\0')
			all[n++] = (struct member){ c->account, c->leaf->cluster };
	qsort(all, n, sizeof(*all), by_cluster);
	json_key(j, "clusters");
	json_array_begin(j);
	for (size_t first = 0, end = 0; first < n; first = end) {
		while (end < n && by_cluster(&all[first], &all[end]) == 0)
			end++;
		json_object_begin(j);
		json_kstr(j, "account", str_of(all[first].account));
		json_kstr(j, "name", str_of(all[first].cluster));
		json_ku64(j, "connections", end - first);
		json_object_end(j);
	}
	json_array_end(j);
	free(all);
}

static void
missing_json(struct json_out *j, const struct facts *f)
{
	struct err why;
	uint32_t at = 0;

	if (!page_leaf_next_missing(f, &at, &why))
		return;
	json_key(j, "missing_remotes");
	json_array_begin(j);
	do
		json_str(j, str_of(why.text));
	while (page_leaf_next_missing(f, &at, &why));
	json_array_end(j);
}

static int
leafz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	const struct snapshot_conn *c;
	struct json_out j;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	json_kstr(&j, "server_id", str_of(f->o->server_id));
	json_ktime(&j, "now", f->now, false);
	json_ku64(&j, "leafnodes", count_leafs(f, call->acc));
	json_key(&j, "leafs");
	json_array_begin(&j);
	for (uint32_t at = 0; (c = next_leaf(f, call->acc, &at)) != NULL;)
		leaf_json(&j, c);
	json_array_end(&j);
	if (page_natsd_begin(&j, call, f)) {
		clusters_json(&j, f, call->acc);
		missing_json(&j, f);
		json_object_end(&j);
	}
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_leafz = {
	.path = "/leafz",
	.counter = FACTS_LEAFZ,
	.count_first = true,
	.parse = leafz_parse,
	.needs = leafz_needs,
	.build = leafz_build,
};

/* ---- /metrics ---- */

static void
sample(struct metrics *m, const struct facts *f, const struct snapshot_conn *c, size_t which)
{
	const double values[] = { 1, (double)c->rtt_ns / NS_PER_S, (double)c->in_msgs,
		(double)c->out_msgs, (double)c->in_bytes, (double)c->out_bytes, c->nsubs };
	char port[sizeof("18446744073709551615")];

	metrics_sample(m);
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_label(m, "account", str_of(c->account));
	metrics_label(m, "account_id", str_of(c->account));
	metrics_label(m, "ip", str_of(c->ip));
	metrics_label(m, "port", (struct str){ port, num_put_u64(port, c->port) });
	metrics_label(m, "name", str_of(c->name));
	metrics_num(m, values[which]);
}

void
page_leaf_metrics(struct metrics *m, const struct facts *f)
{
	static const char *const names[] = { "info", "conn_rtt", "conn_in_msgs", "conn_out_msgs",
		"conn_in_bytes", "conn_out_bytes", "conn_subscriptions_total" };
	uint32_t n = count_leafs(f, NULL);
	const struct snapshot_conn *c;

	metrics_family(m, "gnatsd_leafz", STR("conn_nodes_total"), METRICS_GAUGE, NULL);
	metrics_sample(m);
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_u64(m, n);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && n > 0; i++) {
		metrics_family(m, "gnatsd_leafz", str_of(names[i]), METRICS_GAUGE, NULL);
		for (uint32_t at = 0; (c = next_leaf(f, NULL, &at)) != NULL;)
			sample(m, f, c, i);
	}
}

/* ---- /varz and /healthz ---- */

static void
remote_json(struct json_out *j, const struct leaf_remote *r)
{
	json_object_begin(j);
	json_kstr(j, "local_account", r->account);
	if (r->tls != NULL)
		json_knum(j, "tls_timeout", (double)r->tls->timeout_ns / NS_PER_S);
	json_key(j, "urls");
	json_array_begin(j);
	for (struct str rest = r->urls; rest.n > 0;)
		json_str(j, server_url_split(str_cut(&rest, '\n')).address);
	json_array_end(j);
	if (r->deny_exports.n != 0 || r->deny_imports.n != 0) {
		json_key(j, "deny");
		json_object_begin(j);
		server_info_list(j, "exports", r->deny_exports.p);
		server_info_list(j, "imports", r->deny_imports.p);
		json_object_end(j);
	}
	json_kbool_oe(j, "tls_ocsp_peer_verify", r->tls != NULL && r->tls->ocsp_peer.verify);
	json_object_end(j);
}

void
page_leaf_varz(struct json_out *j, const struct options *o)
{
	const struct tls_options *tls = o->leaf_tls;

	if (o->leaf_port != 0 || tls != NULL) {
		json_kstr(j, "host", str_of(o->leaf_host));
		json_ki64(j, "port", o->leaf_port);
		json_knum(j, "auth_timeout", (double)o->leaf_auth_timeout / NS_PER_S);
		json_knum(j, "tls_timeout", tls == NULL ? 2 : (double)tls->timeout_ns / NS_PER_S);
	}
	json_kbool_oe(j, "tls_required", tls != NULL);
	json_kbool_oe(j, "tls_verify", tls != NULL && tls->verify);
	if (o->leaf.nremotes > 0) {
		json_key(j, "remotes");
		json_array_begin(j);
		for (uint32_t i = 0; i < o->leaf.nremotes; i++)
			remote_json(j, &o->leaf.remotes[i]);
		json_array_end(j);
	}
	json_kbool_oe(j, "tls_ocsp_peer_verify", tls != NULL && tls->ocsp_peer.verify);
	json_ki64_oe(j, "write_deadline", o->leaf_write_deadline);
}

bool
page_leaf_next_missing(const struct facts *f, uint32_t *cursor, struct err *e)
{
	while (*cursor < f->o->leaf.nremotes) {
		uint32_t i = (*cursor)++, at = 0;
		const struct leaf_remote *r = &f->o->leaf.remotes[i];
		const struct snapshot_conn *c;

		while ((c = next_leaf(f, NULL, &at)) != NULL && c->leaf->remote != i)
			continue;
		if (c == NULL && !r->disabled) {
			err_set(e, "leafnode remote for account \"%s\" (urls=[%s]) is not connected",
			    r->account.p, r->shown_urls.p);
			return (true);
		}
	}
	return (false);
}
