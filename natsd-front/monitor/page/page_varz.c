/*
 * /varz: the server at a glance (3).  Everything fresh with each request.
 */
#include "config.h"

#include <stdio.h>
#include <time.h>

#include "common/base/version.h"
#include "common/options/access.h"
#include "common/options/tls_options.h"
#include "common/options/tls_expiry.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/base/server_info.h"
#include "natsd-front/monitor/page/page_claims.h"
#include "natsd-front/monitor/page/page_gatewayz.h"
#include "natsd-front/monitor/page/page_leafz.h"
#include "natsd-front/route/cluster.h"
#include "natsd-front/worker/shared.h"
#include "natsd-front/base/cluster_name.h"
#include "natsd-front/link/links.h"

#define TLS_TIMEOUT_NS (2LL * NS_PER_S) /* without TLS */

static void
varz_needs(const struct page_call *call, struct facts_needs *needs)
{
	(void)call;
	needs->workers = needs->usage = needs->accounts = true;
	needs->what = SNAPSHOT_COUNTERS;
	needs->js.parts = QUERY_STATS;
}

static void
identity(struct json_out *j, const struct facts *f)
{
	const struct options *o = f->o;

	json_kstr(j, "server_id", str_of(o->server_id));
	json_kstr(j, "server_name", str_of(o->server_name[0] != '\0' ? o->server_name : o->server_id));
	json_kstr(j, "version", STR(NATS_VERSION));
	json_ku64(j, "proto", 1);
	json_kstr_oe(j, "git_commit", str_of(version_commit));
	json_kstr(j, "go", STR(PACKAGE_STRING));
	json_kstr(j, "host", str_of(f->settings->listeners[LISTENER_CLIENT].info_host));
	json_ki64(j, "port", f->settings->listeners[LISTENER_CLIENT].info_port);
	json_kbool_oe(j, "auth_required", access_required(o->access) || options_operator_mode(o));
	json_kbool_oe(j, "tls_required", o->tls != NULL && !o->allow_non_tls);
	json_kbool_oe(j, "tls_verify", o->tls != NULL && o->tls->verify);
	json_kbool_oe(j, "tls_ocsp_peer_verify", o->tls != NULL && o->tls->ocsp_peer.verify);
	cluster_write_urls(f->cluster, j, "connect_urls", LISTENER_CLIENT, true);
	cluster_write_urls(f->cluster, j, "ws_connect_urls", LISTENER_WEBSOCKET, true);
}

/* Seconds, as the file may say them with a fraction. */
static void
seconds(struct json_out *j, const char *key, int64_t ns)
{
	json_knum(j, key, (double)ns / NS_PER_S);
}

/* A certificate may outlive what fits into nanoseconds. */
static void
expiry(struct json_out *j, int64_t s)
{
	char text[64];
	time_t when = (time_t)s;
	struct tm tm;

	if (gmtime_r(&when, &tm) == NULL ||
	    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm) == 0)
		return;
	json_kstr(j, "tls_cert_not_after", str_of(text));
}

static void
pinned_certs(struct json_out *j, const struct tls_options *tls)
{
	char hex[2 * TLS_PIN_BYTES + 1];

	if (tls == NULL || tls->npins == 0)
		return;
	json_key(j, "tls_pinned_certs");
	json_array_begin(j);
	for (size_t i = 0; i < tls->npins; i++) {
		for (size_t k = 0; k < TLS_PIN_BYTES; k++)
			snprintf(hex + 2 * k, 3, "%02x", tls->pins[i][k]);
		json_str(j, str_of(hex));
	}
	json_array_end(j);
}

static void
allowed_origins(struct json_out *j, struct str lines)
{
	if (lines.n == 0)
		return;
	json_key(j, "allowed_origins");
	json_array_begin(j);
	while (lines.n > 0)
		json_str(j, str_cut(&lines, '\n'));
	json_array_end(j);
}

static void
websocket(struct json_out *j, const struct options *o)
{
	json_key(j, "websocket");
	json_object_begin(j);
	json_kstr_oe(j, "host", o->ws_port == 0 ? STR_NONE : str_of(o->ws_host));
	json_ki64_oe(j, "port", o->ws_port);
	json_kstr_oe(j, "advertise", str_of(o->ws_advertise));
	json_kstr_oe(j, "no_auth_user", str_of(o->ws_no_auth_user));
	json_kstr_oe(j, "jwt_cookie", str_of(o->ws_jwt_cookie));
	json_ki64_oe(j, "handshake_timeout", o->ws_handshake_timeout);
	if (o->ws_auth_timeout != 0)
		seconds(j, "auth_timeout", o->ws_auth_timeout);
	json_kbool_oe(j, "no_tls", o->ws_no_tls);
	json_kbool_oe(j, "tls_map", o->ws_tls != NULL && o->ws_tls->map);
	pinned_certs(j, o->ws_tls);
	json_kbool_oe(j, "same_origin", o->ws_same_origin);
	allowed_origins(j, str_of(o->ws_allowed_origins));
	json_kbool_oe(j, "compression", o->ws_compression);
	json_kbool_oe(j, "tls_ocsp_peer_verify", o->ws_tls != NULL && o->ws_tls->ocsp_peer.verify);
	if (o->ws_tls != NULL)
		expiry(j, o->ws_tls->not_after_s);
	json_object_end(j);
}

static void
mqtt(struct json_out *j, const struct options *o)
{
	json_key(j, "mqtt");
	json_object_begin(j);
	json_kstr_oe(j, "host", o->mqtt_port == 0 ? STR_NONE : str_of(o->mqtt_host));
	json_ki64_oe(j, "port", o->mqtt_port);
	json_kstr_oe(j, "no_auth_user", str_of(o->mqtt_no_auth_user));
	if (o->mqtt_auth_timeout != 0)
		seconds(j, "auth_timeout", o->mqtt_auth_timeout);
	json_kbool_oe(j, "tls_map", o->mqtt_tls != NULL && o->mqtt_tls->map);
	if (o->mqtt_port != 0)
		seconds(j, "tls_timeout", o->mqtt_tls == NULL ? TLS_TIMEOUT_NS : o->mqtt_tls->timeout_ns);
	pinned_certs(j, o->mqtt_tls);
	json_kstr_oe(j, "js_domain", str_of(o->mqtt_js_domain));
	json_ki64_oe(j, "ack_wait", o->mqtt_ack_wait);
	json_ki64_oe(j, "max_ack_pending", o->mqtt_max_ack_pending);
	json_kbool_oe(j, "tls_ocsp_peer_verify", o->mqtt_tls != NULL && o->mqtt_tls->ocsp_peer.verify);
	if (o->mqtt_tls != NULL)
		expiry(j, o->mqtt_tls->not_after_s);
	json_object_end(j);
}

static void
leafnodes(struct json_out *j, const struct options *o)
{
	json_key(j, "leaf");
	json_object_begin(j);
	page_leaf_varz(j, o);
	if (o->leaf_tls != NULL)
		expiry(j, o->leaf_tls->not_after_s);
	json_object_end(j);
}

static struct str
policy_text(int64_t policy)
{
	if (policy == POLICY_CLOSE)
		return (STR("close"));
	if (policy == POLICY_RETRY)
		return (STR("retry"));
	return (STR_NONE);
}

static void
route_urls(struct json_out *j, struct str urls)
{
	char address[LINK_ADDRESS_MAX];
	struct server_url url;

	if (urls.n == 0)
		return;
	json_key(j, "urls");
	json_array_begin(j);
	while (urls.n > 0)
		if (server_url_parse(str_cut(&urls, '\n'), &url, NULL) == 0)
			json_str(j, str_of(link_url_address(address, &url)));
	json_array_end(j);
}

static void
cluster(struct json_out *j, const struct options *o)
{
	json_key(j, "cluster");
	json_object_begin(j);
	if (o->cluster_port != 0 || strcmp(o->cluster_name, o->server_name) != 0)
		json_kstr_oe(j, "name", cluster_name(o));
	if (o->cluster_port != 0 || o->cluster_tls != NULL) {
		json_kstr(j, "addr", str_of(o->cluster_host));
		json_ki64(j, "cluster_port", o->cluster_port);
		json_knum(j, "auth_timeout", (double)o->cluster_auth_timeout / NS_PER_S);
		route_urls(j, str_of(o->cluster_routes));
		json_knum(j, "tls_timeout",
		    o->cluster_tls != NULL ? (double)o->cluster_tls->timeout_ns / NS_PER_S : 2);
		json_kbool_oe(j, "tls_required", o->cluster_tls != NULL);
		json_kbool_oe(j, "tls_verify", o->cluster_tls != NULL);
		json_ki64(j, "pool_size", o->cluster_pool_size);
		json_ki64_oe(j, "write_deadline", o->cluster_write_deadline);
		json_kstr_oe(j, "write_timeout", policy_text(o->cluster_write_timeout));
		if (o->cluster_tls != NULL)
			expiry(j, o->cluster_tls->not_after_s);
	}
	json_object_end(j);
}

static void
limits(struct json_out *j, const struct facts *f)
{
	const struct options *o = f->o;

	json_ki64(j, "max_connections", o->max_connections);
	json_ki64_oe(j, "max_subscriptions", o->max_subscriptions);
	json_ki64(j, "ping_interval", o->ping_interval);
	json_ki64(j, "ping_max", o->ping_max);
	json_kstr(j, "http_host", str_of(o->http_host));
	json_ki64(j, "http_port", o->http_port);
	json_kstr(j, "http_base_path", str_of(o->http_base_path));
	json_ki64(j, "https_port", o->https_port);
	seconds(j, "auth_timeout", o->access->timeout_ns);
	json_ki64(j, "max_control_line", o->max_control_line);
	json_ki64_oe(j, "max_connect_line", o->max_connect_line);
	json_ki64(j, "max_payload", o->max_payload);
	json_ki64(j, "max_pending", o->max_pending);
	cluster(j, o);
	page_gateways_varz(j, f);
	leafnodes(j, o);
	mqtt(j, o);
	websocket(j, o);
	js_write_summary(j, f, true);
	seconds(j, "tls_timeout", o->tls == NULL ? TLS_TIMEOUT_NS : o->tls->timeout_ns);
	json_ki64(j, "write_deadline", o->write_deadline);
	json_kstr_oe(j, "write_timeout", policy_text(o->write_timeout));
}

static void
process(struct json_out *j, const struct facts *f)
{
	char uptime[PAGE_TIME_MAX];

	page_uptime(uptime, f->now.ns - f->o->start_wall_ns);
	json_ktime(j, "start", (struct wall){ .ns = f->o->start_wall_ns }, false);
	json_ktime(j, "now", f->now, false);
	json_kstr(j, "uptime", str_of(uptime));
	json_ku64(j, "mem", f->usage.rss_bytes);
	json_ku64(j, "cores", f->cores);
	json_ku64(j, "gomaxprocs", f->threads);
	json_knum(j, "cpu", (double)f->usage.cpu_permille / 10);
}

static void
traffic(struct json_out *j, const struct facts *f, const struct worker_stats *c)
{
	json_ku64(j, "connections", facts_clients(f));
	json_ku64(j, "total_connections", c->total_conns);
	json_ku64(j, "routes", facts_routes(f));
	json_ku64(j, "remotes", facts_routed_servers(f));
	json_ku64(j, "leafnodes", facts_leafs(f));
	json_ku64(j, "in_msgs", c->in_msgs);
	json_ku64(j, "in_bytes", c->in_bytes);
	json_ku64(j, "in_client_msgs", c->linked[MSG_FROM_CLIENT].in_msgs);
	json_ku64(j, "in_client_bytes", c->linked[MSG_FROM_CLIENT].in_bytes);
	json_ku64(j, "out_msgs", c->out_msgs);
	json_ku64(j, "out_bytes", c->out_bytes);
	json_ku64(j, "out_client_msgs", c->linked[MSG_FROM_CLIENT].out_msgs);
	json_ku64(j, "out_client_bytes", c->linked[MSG_FROM_CLIENT].out_bytes);
	json_ku64(j, "slow_consumers", c->slow_consumers);
	json_ku64(j, "stale_connections", c->stale_conns);
	json_ku64(j, "stalled_clients", c->stalled);
}

static void
requests(struct json_out *j, const struct facts *f)
{
	static const char *const names[FACTS_PAGES] = { [FACTS_ROOT] = "/",
		[FACTS_ACCOUNTZ] = "/accountz", [FACTS_ACCSTATZ] = "/accstatz",
		[FACTS_CONNZ] = "/connz", [FACTS_GATEWAYZ] = "/gatewayz",
		[FACTS_HEALTHZ] = "/healthz", [FACTS_JSZ] = "/jsz", [FACTS_LEAFZ] = "/leafz",
		[FACTS_ROUTEZ] = "/routez", [FACTS_SUBSZ] = "/subsz", [FACTS_VARZ] = "/varz" };
	unsigned i;

	json_key(j, "http_req_stats");
	json_object_begin(j);
	for (i = 0; i < FACTS_PAGES; i++)
		json_ku64_oe(j, names[i], f->requests[i]);
	json_object_end(j);
}

static void
ocsp_cache(struct json_out *j, const struct ocsp_cache_stats *s)
{
	uint64_t good = s->by_status[0], revoked = s->by_status[1], unknown = s->by_status[2];

	json_key(j, "ocsp_peer_cache");
	json_object_begin(j);
	json_kstr(j, "cache_type", STR("local"));
	json_ku64_oe(j, "cache_hits", s->hits);
	json_ku64_oe(j, "cache_misses", s->misses);
	json_ku64_oe(j, "cached_responses", good + revoked + unknown);
	json_ku64_oe(j, "cached_revoked_responses", revoked);
	json_ku64_oe(j, "cached_good_responses", good);
	json_ku64_oe(j, "cached_unknown_responses", unknown);
	json_object_end(j);
}

static void
configuration(struct json_out *j, const struct facts *f)
{
	const struct options *o = f->o;

	json_ktime(j, "config_load_time", (struct wall){ .ns = o->config_load_wall_ns }, false);
	json_kstr(j, "config_digest", str_of(o->config_digest));
	server_info_tags(j, o);
	server_info_metadata(j, o);
	server_info_features(j, o);
	page_claims_operators(j, f);
	server_info_list(j, "allowed_algorithms", o->allowed_algorithms);
	server_info_list(j, "key_algorithms", "ed25519");
	json_kstr_oe(j, "system_account", facts_system_account(f));
	json_ku64_oe(j, "pinned_account_fails", f->pinned_account_fails);
	if (o->ocsp_cache && options_check_peers(o))
		ocsp_cache(j, f->ocsp_cache);
}

static uint64_t
subscriptions(const struct facts *f)
{
	uint64_t sum = 0;
	size_t i;

	for (i = 0; i < f->naccounts; i++)
		sum += f->accounts[i].stats.subs;
	return (sum);
}

/* Trusted ones; a block that names none is there, and empty. */
static void
proxies(struct json_out *j, const struct access *a)
{
	if (!a->has_proxies)
		return;
	json_key(j, "proxies");
	json_object_begin(j);
	if (a->nproxies > 0) {
		json_key(j, "trusted");
		json_array_begin(j);
		for (size_t i = 0; i < a->nproxies; i++) {
			json_object_begin(j);
			json_kstr(j, "key", a->proxies[i]);
			json_object_end(j);
		}
		json_array_end(j);
	}
	json_object_end(j);
}

static void
certificates(struct json_out *j, struct str lines)
{
	struct tls_expiry x;

	if (lines.n == 0)
		return;
	json_key(j, "certificates");
	json_array_begin(j);
	while (tls_expiry_next(&lines, &x)) {
		json_object_begin(j);
		json_kstr(j, "block", x.block);
		json_kstr(j, "kind", x.kind);
		json_kstr(j, "file", x.file);
		expiry(j, x.at_s);
		json_object_end(j);
	}
	json_array_end(j);
}

static int
varz_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct worker_stats c = facts_worker_stats(f);
	struct json_out j;

	json_begin(&j, out, page_indent(call, 2));
	json_object_begin(&j);
	identity(&j, f);
	limits(&j, f);
	process(&j, f);
	traffic(&j, f, &c);
	json_ku64(&j, "subscriptions", subscriptions(f));
	requests(&j, f);
	configuration(&j, f);
	page_by_kind(&j, &c, false);
	page_by_kind(&j, &c, true);
	json_key(&j, "disk_io_wait_stats");
	json_object_begin(&j);
	json_ku64(&j, "waiters", 0);
	json_ku64(&j, "waits", 0);
	json_ku64(&j, "wait_time", 0);
	json_ku64(&j, "max_wait_time", 0);
	json_object_end(&j);
	proxies(&j, f->o->access);
	if (f->o->tls != NULL)
		expiry(&j, f->o->tls->not_after_s);
	if (page_natsd_begin(&j, call, f)) {
		certificates(&j, str_of(f->o->tls_expiries));
		json_object_end(&j);
	}
	json_object_end(&j);
	return (json_end(&j));
}

const struct page page_varz = {
	.path = "/varz",
	.counter = FACTS_VARZ,
	.count_first = true,
	.needs = varz_needs,
	.build = varz_build,
};
