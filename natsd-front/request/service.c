#include "config.h"

#include "natsd-front/request/service.h"

#include <stddef.h>

#include "natsd-front/monitor/page/page.h"
#include "natsd-front/request/fill.h"

/* ---- options, by the structs of nats-server that its errors name ---- */

#define AS(key, kind, member, called)					\
	{ .name = key, .type = JSON_TYPE_##kind, .at = offsetof(struct request_options, member),	\
	    .as = called }
#define HERE(key, kind, member) AS(key, kind, member, NULL)
#define CHECKED(key, kind)						\
	{ .name = key, .type = JSON_TYPE_##kind, .at = JSON_NOT_KEPT }

#define FILTERS									\
	HERE("server_name", TEXT, server_name), HERE("cluster", TEXT, cluster),	\
	    HERE("host", TEXT, host), HERE("exact_match", BOOL, exact_match),	\
	    HERE("tags", TEXTS, tags), HERE("domain", TEXT, domain)

static const struct json_field connz_fields[] = {
	AS("sort", TEXT, sort, "server.SortOpt"), HERE("auth", BOOL, auth),
	HERE("subscriptions", BOOL, subscriptions),
	HERE("subscriptions_detail", BOOL, subscriptions_detail),
	HERE("offset", INT, offset), HERE("limit", INT, limit),
	HERE("cid", UINT64, cid), HERE("mqtt_client", TEXT, mqtt_client),
	AS("state", INT, state, "server.ConnState"), HERE("user", TEXT, user),
	HERE("acc", TEXT, acc), HERE("filter_subject", TEXT, filter_subject), FILTERS,
};
static const struct json_field subsz_fields[] = {
	HERE("offset", INT, offset), HERE("limit", INT, limit),
	HERE("subscriptions", BOOL, subscriptions), HERE("account", TEXT, account),
	HERE("test", TEXT, test), FILTERS,
};
static const struct json_field accountz_fields[] = {
	HERE("account", TEXT, account), FILTERS,
};
static const struct json_field statz_fields[] = {
	HERE("accounts", TEXTS, accounts),
	HERE("include_unused", BOOL, include_unused), FILTERS,
};
static const struct json_field healthz_fields[] = {
	HERE("js-enabled", BOOL, js_enabled),
	HERE("js-enabled-only", BOOL, js_enabled_only),
	HERE("js-server-only", BOOL, js_server_only), CHECKED("js-meta-only", BOOL),
	HERE("leaf-remotes-connected", BOOL, leaf_remotes),
	HERE("operators-valid", BOOL, operators_valid),
	HERE("account", TEXT, account), HERE("stream", TEXT, stream),
	HERE("consumer", TEXT, consumer), HERE("details", BOOL, details), FILTERS,
};
static const struct json_field jsz_fields[] = {
	HERE("account", TEXT, account), HERE("accounts", BOOL, jsz.accounts),
	HERE("streams", BOOL, jsz.streams), HERE("consumer", BOOL, jsz.consumers),
	HERE("direct_consumer", BOOL, jsz.direct_consumers),
	HERE("config", BOOL, jsz.config), HERE("leader_only", BOOL, jsz.leader_only),
	HERE("offset", INT, jsz.offset), HERE("limit", INT, jsz.limit),
	HERE("raft", BOOL, jsz.raft), CHECKED("stream_leader_only", BOOL), FILTERS,
};
static const struct json_field routez_fields[] = {
	HERE("subscriptions", BOOL, subscriptions),
	HERE("subscriptions_detail", BOOL, subscriptions_detail), FILTERS,
};
static const struct json_field nsubs_fields[] = {
	HERE("acc", TEXT, acc), HERE("subject", TEXT, test), HERE("queue", TEXT, name),
};
static const struct json_field gatewayz_fields[] = {
	HERE("name", TEXT, name), HERE("accounts", BOOL, all), HERE("account_name", TEXT, account),
	HERE("subscriptions", BOOL, subscriptions),
	HERE("subscriptions_detail", BOOL, subscriptions_detail), FILTERS,
};
static const struct json_field leafz_fields[] = {
	HERE("subscriptions", BOOL, subscriptions), HERE("account", TEXT, account),
	FILTERS,
};
static const struct json_field ipqueuesz_fields[] = {
	FILTERS, HERE("all", BOOL, all),
	HERE("filter", TEXT, filter),
};
static const struct json_field raftz_fields[] = {
	FILTERS, HERE("account", TEXT, account), HERE("group", TEXT, name),
};
static const struct json_field profilez_fields[] = {
	HERE("name", TEXT, name), CHECKED("debug", INT),
	{ .name = "duration", .type = JSON_TYPE_INT, .at = JSON_NOT_KEPT, .as = "time.Duration" }, FILTERS,
};
static const struct json_field plain_fields[] = { FILTERS };
#undef FILTER
static const struct json_field order_fields[] = {
	HERE("cid", UINT64, cid), HERE("trace", BOOL, trace), FILTERS,
};
static const struct json_field evict_fields[] = {
	HERE("account", TEXT, account), HERE("mqtt_client", TEXT, mqtt_client), FILTERS,
};

static const struct json_record connz = JSON_RECORD("ConnzEventOptions", connz_fields),
    subsz = JSON_RECORD("SubszEventOptions", subsz_fields),
    accountz = JSON_RECORD("AccountzEventOptions", accountz_fields),
    statz = JSON_RECORD("AccountStatzEventOptions", statz_fields),
    healthz = JSON_RECORD("HealthzEventOptions", healthz_fields),
    jsz = JSON_RECORD("JszEventOptions", jsz_fields),
    routez = JSON_RECORD("RoutezEventOptions", routez_fields),
    nsubs = JSON_RECORD("accNumSubsReq", nsubs_fields),
    gatewayz = JSON_RECORD("GatewayzEventOptions", gatewayz_fields),
    leafz = JSON_RECORD("LeafzEventOptions", leafz_fields),
    ipqueuesz = JSON_RECORD("IpqueueszEventOptions", ipqueuesz_fields),
    raftz = JSON_RECORD("RaftzEventOptions", raftz_fields),
    profilez = JSON_RECORD("ProfilezEventOptions", profilez_fields),
    statsz = JSON_RECORD("StatszEventOptions", plain_fields),
    varz = JSON_RECORD("VarzEventOptions", plain_fields),
    expvarz = JSON_RECORD("ExpvarzEventOptions", plain_fields),
    info = JSON_RECORD("AccInfoEventOptions", plain_fields),
    evict = JSON_RECORD("EvictOptions", evict_fields),
    order = JSON_RECORD("EventFilterOptions", order_fields);

/* ---- the table ---- */

/* One server, and all of them. */
#define SERVER(name, ...)							\
	{ .subject = "$SYS.REQ.SERVER.@." name, __VA_ARGS__ },			\
	{ .subject = "$SYS.REQ.SERVER.PING." name, __VA_ARGS__ }
#define ORDER(name, what)							\
	{ .subject = "$SYS.REQ.SERVER.@." name, .options = &order, .act = what, .mute = true }
#define ACCOUNT(name, ...) { .subject = "$SYS.REQ.ACCOUNT.*." name, __VA_ARGS__ }
#define OTHERS(name, ...)							\
	{ .subject = "$SYS.REQ." name, .where = SERVICE_OTHERS, __VA_ARGS__ }
#define STATSZ .options = &statsz, .page = &page_statsz, .bare = true, .announces = true

static const struct service services[] = {
	{ .subject = "$SYS.REQ.SERVER.PING", STATSZ },
	SERVER("STATSZ", STATSZ),
	SERVER("IDZ", .page = &page_idz, .bare = true),
	SERVER("VARZ", .options = &varz, .page = &page_varz),
	SERVER("SUBSZ", .options = &subsz, .page = &page_subsz, .fill = fill_subsz),
	SERVER("CONNZ", .options = &connz, .page = &page_connz, .fill = fill_connz),
	SERVER("ROUTEZ", .options = &routez, .page = &page_routez, .fill = fill_routez),
	SERVER("GATEWAYZ", .options = &gatewayz, .page = &page_gatewayz, .fill = fill_gatewayz),
	SERVER("LEAFZ", .options = &leafz, .page = &page_leafz, .fill = fill_leafz),
	SERVER("ACCOUNTZ", .options = &accountz, .page = &page_accountz, .fill = fill_accountz),
	SERVER("JSZ", .options = &jsz, .page = &page_jsz, .fill = fill_jsz),
	SERVER("HEALTHZ", .options = &healthz, .page = &page_healthz, .fill = fill_healthz),
	SERVER("PROFILEZ", .options = &profilez, .page = &page_profilez, .fill = fill_profilez),
	SERVER("EXPVARZ", .options = &expvarz, .page = &page_debug_vars),
	SERVER("IPQUEUESZ", .options = &ipqueuesz, .page = &page_ipqueuesz, .fill = fill_ipqueuesz),
	SERVER("RAFTZ", .options = &raftz, .page = &page_raftz, .fill = fill_raftz),
	{ .subject = "$SYS.REQ.SERVER.@.RELOAD", .options = &info, .act = order_reload },
	ORDER("KICK", order_kick),
	ORDER("LDM", order_lame),
	ORDER("NATSD.TRACE", order_trace),
	{ .subject = "$SYS.REQ.SERVER.@.NATSD.EVICT", .options = &evict, .act = order_evict },
	ACCOUNT("CONNZ", .options = &connz, .page = &page_connz, .fill = fill_account_connz),
	ACCOUNT("SUBSZ", .options = &subsz, .page = &page_subsz, .fill = fill_account_subsz),
	ACCOUNT("LEAFZ", .options = &leafz, .page = &page_leafz, .fill = fill_account_leafz),
	ACCOUNT("JSZ", .options = &jsz, .page = &page_account_jsz, .fill = fill_account_jsz),
	ACCOUNT("INFO", .options = &info, .page = &page_account, .fill = fill_account),
	ACCOUNT("STATZ", .options = &statz, .page = &page_accstatz, .fill = fill_account_statz),
	ACCOUNT("CONNS", .page = &page_account_conns, .fill = fill_account_statz, .bare = true),
	{ .subject = "$SYS.REQ.USER.INFO", .write = user_info },
	{ .subject = "$SYS.DEBUG.SUBSCRIBERS", .page = &page_subscribers, .fill = fill_subscribers,
	    .bare = true, .sums = true },
	{ .subject = "$SYS.REQ.ACCOUNT.NSUBS", .options = &nsubs, .page = &page_subscribers,
	    .fill = fill_nsubs, .bare = true, .mute = true },
	OTHERS("ACCOUNT.PING.CONNZ", .options = &connz, .page = &page_connz, .fill = fill_own_connz),
	OTHERS("SERVER.PING.CONNZ", .options = &connz, .page = &page_connz, .fill = fill_own_connz),
	OTHERS("ACCOUNT.PING.STATZ", .options = &statz, .page = &page_accstatz, .fill = fill_own_statz),
	OTHERS("USER.INFO", .write = user_info),
};

const struct service *
service_at(unsigned i)
{
	return (i < sizeof(services) / sizeof(services[0]) ? &services[i] : NULL);
}
