/*
 * /metrics: what prometheus-nats-exporter makes of the pages /varz, /connz, /subsz, /routez,
 * /accstatz and /healthz, under the same names, without it; and natsd's own.
 *
 * Like the exporter, it makes a metric of every number of a page, named by its path; so a number
 * that a page gains is a metric at once.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/num.h"
#include "common/json/pick.h"
#include "natsd-front/monitor/page/metrics.h"
#include "natsd-front/monitor/page/page.h"
#include "natsd-front/monitor/page/page_gatewayz.h"
#include "natsd-front/monitor/page/page_leafz.h"
#include "natsd-front/monitor/page/page_metrics.h"
#include "natsd-front/monitor/problem/survey.h"
#include "natsd-front/conn/tally.h"

#define DEPTH_MAX 8u /* of objects in a page */

/* Strings of a page that are shown, as a label of a sample whose value is 1. */
static const char *const shown[] = { "server_id", "server_name", "version", "domain", "leader",
	"name" };

static int
parse_prefix(struct params *p, struct page_metrics *o)
{
	if ((o->prefix = params_text(p, "prefix")) == NULL ||
	    (strlen(o->prefix) <= METRICS_RENAME_MAX &&
		o->prefix[strspn(o->prefix, "abcdefghijklmnopqrstuvwxyz_")] == '\0'))
		return (0);
	return (params_refuse(p, "prefix must be up to %u lower-case letters and underscores",
	    METRICS_RENAME_MAX));
}

/* Each level includes those before it; the default is the last. */
static int
parse_jsz(struct params *p, struct page_metrics *o)
{
	static const struct {
		const char *name;
		uint32_t parts;
	} levels[] = {
		{ "server", SURVEY_QUERY },
		{ "accounts", QUERY_ACCOUNTS },
		{ "streams", QUERY_STREAMS | QUERY_CONFIG | QUERY_DIAGNOSIS },
		{ "consumers", QUERY_CONSUMERS | QUERY_LATENCY },
		{ "all", 0 },
	};
	char *level = params_text(p, "jsz");
	bool found = false;

	for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]) && !found; i++) {
		o->js_parts |= levels[i].parts;
		found = strcmp(levels[i].name, level != NULL ? level : "all") == 0;
	}
	free(level);
	if (!found)
		return (params_refuse(p, "jsz must be server, accounts, streams, consumers or all"));
	return (0);
}

static int
metrics_parse(struct page_call *call)
{
	struct page_metrics *o = &call->metrics;
	char *connz = params_text(&call->params, "connz");
	int64_t offset = 0;

	o->detailed = connz != NULL && strcmp(connz, "detailed") == 0;
	free(connz);
	if (params_int(&call->params, "limit", &o->limit) != 0 ||
	    params_bool(&call->params, "no-accountz", &o->no_accountz) != 0 ||
	    parse_prefix(&call->params, o) != 0 || parse_jsz(&call->params, o) != 0)
		return (-1);
	page_range(&offset, &o->limit);
	return (0);
}

static void
metrics_needs(const struct page_call *call, struct facts_needs *needs)
{
	needs->js = (struct frame_query){ .parts = call->metrics.js_parts, .limit = UINT32_MAX };
	needs->workers = needs->usage = needs->accounts = true;
	needs->what = SNAPSHOT_COUNTERS | SNAPSHOT_CONNS | SNAPSHOT_TALLIES | SNAPSHOT_LOAD;
}

/* ---- pages of numbers ---- */

struct flat {
	struct metrics *m;
	const char *prefix;
	struct str server_id;
	struct arena memory;
	char path[METRICS_NAME_MAX];
};

static void flatten(struct flat *, struct json_value, size_t at, unsigned depth);

static bool
is_shown(const char *key)
{
	unsigned i;

	for (i = 0; i < sizeof(shown) / sizeof(shown[0]); i++) {
		if (strcmp(shown[i], key) == 0)
			return (true);
	}
	return (false);
}

static void
number(const struct flat *f, struct json_value v)
{
	int64_t n;

	metrics_family(f->m, f->prefix, str_of(f->path), METRICS_GAUGE, NULL);
	metrics_sample(f->m);
	metrics_label(f->m, "server_id", f->server_id);
	if (num_parse_i64(v.text, INT64_MIN, INT64_MAX, &n) == 0)
		metrics_i64(f->m, n);
	else
		metrics_num(f->m, strtod(v.text.p, NULL)); /* the object goes on behind it */
}

static void
text(struct flat *f, struct json_value v)
{
	metrics_family(f->m, f->prefix, str_of(f->path), METRICS_GAUGE, NULL);
	metrics_sample(f->m);
	metrics_label(f->m, "server_id", f->server_id);
	metrics_label(f->m, "value", pick_view(v, &f->memory));
	metrics_u64(f->m, 1);
}

static void
member(struct flat *f, const char *key, struct json_value v, size_t at, unsigned depth)
{
	size_t n = strlen(key);

	if (at + n + 2 > sizeof(f->path))
		return;
	memcpy(f->path + at, key, n + 1);
	if (v.kind == JSON_NUMBER) {
		number(f, v);
	} else if (v.kind == JSON_STRING && is_shown(key)) {
		text(f, v);
	} else if (v.kind == JSON_OBJECT && depth < DEPTH_MAX && strcmp(f->path, "natsd") != 0) {
		f->path[at + n] = '_';
		flatten(f, v, at + n + 1, depth + 1);
	}
}

static void
flatten(struct flat *f, struct json_value object, size_t at, unsigned depth)
{
	struct json_value key, v;

	for (size_t i = 0; pick_next_member(object, &i, &key, &v);)
		member(f, pick_text(key, &f->memory).p, v, at, depth);
}

static int
flatten_page(struct metrics *m, const char *prefix, const struct page *page, const struct facts *f)
{
	struct page_call call;
	struct flat flat = { .m = m, .prefix = prefix, .server_id = str_of(f->o->server_id) };
	struct buf json = BUF_INIT(PAGE_BYTES_MAX);
	struct json_value all = { .kind = JSON_NULL };

	if (page_begin(&call, page, STR_NONE) == 0 && page->build(&call, f, &json) == 0)
		all = pick_document(buf_str(&json));
	flatten(&flat, all, 0, 0);
	m->failed |= all.kind != JSON_OBJECT || flat.memory.failed;
	arena_free(&flat.memory);
	buf_free(&json);
	page_end(&call);
	return (m->failed ? -1 : 0);
}

/* The exporter has these, of all the texts of a page, in milliseconds since the epoch. */
static void
times(struct metrics *m, const struct facts *f)
{
	metrics_family(m, "gnatsd_varz", STR("start"), METRICS_GAUGE, NULL);
	metrics_sample(m);
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_i64(m, f->o->start_wall_ns / NS_PER_MS);
	metrics_family(m, "gnatsd_varz", STR("config_load_time"), METRICS_GAUGE, NULL);
	metrics_sample(m);
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_i64(m, f->o->config_load_wall_ns / NS_PER_MS);
}

/* ---- accounts ---- */

struct account_figures {
	const struct facts_account *a;
	struct tally t;
};

static uint64_t conns_of(const struct account_figures *a) { return (a->a->conns); }
static uint64_t subs_of(const struct account_figures *a) { return (a->a->stats.subs); }
static uint64_t leafs_of(const struct account_figures *a) { return (a->a->leafs); }
static uint64_t total_of(const struct account_figures *a) { return (conns_of(a) + leafs_of(a)); }
static uint64_t sent_msgs_of(const struct account_figures *a) { return (a->t.out_msgs); }
static uint64_t sent_bytes_of(const struct account_figures *a) { return (a->t.out_bytes); }
static uint64_t received_msgs_of(const struct account_figures *a) { return (a->t.in_msgs); }
static uint64_t received_bytes_of(const struct account_figures *a) { return (a->t.in_bytes); }
static uint64_t slow_of(const struct account_figures *a) { return (a->t.slow_consumers); }

static const struct {
	const char *name;
	uint64_t (*value)(const struct account_figures *);
} account_metrics[] = {
	{ "current_connections", conns_of },
	{ "total_connections", total_of },
	{ "subscriptions", subs_of },
	{ "leaf_nodes", leafs_of },
	{ "sent_messages", sent_msgs_of },
	{ "sent_bytes", sent_bytes_of },
	{ "received_messages", received_msgs_of },
	{ "received_bytes", received_bytes_of },
	{ "slow_consumers", slow_of },
};

static void
account_labels(struct metrics *m, const struct facts *f, const struct facts_account *a)
{
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_label(m, "account", str_of(a->name));
	metrics_label(m, "account_id", str_of(a->name));
	metrics_label(m, "account_name", str_of(a->name));
}

static int
accounts(struct metrics *m, const struct facts *f)
{
	struct account_figures *list = calloc(f->naccounts + 1, sizeof(*list));
	unsigned i;
	size_t k;

	if (list == NULL)
		return (-1);
	for (k = 0; k < f->naccounts; k++) {
		list[k].a = &f->accounts[k];
		list[k].t = facts_tally(f, &f->accounts[k]);
	}
	for (i = 0; i < sizeof(account_metrics) / sizeof(account_metrics[0]); i++) {
		metrics_family(m, "gnatsd_accstatz", str_of(account_metrics[i].name),
		    METRICS_GAUGE, NULL);
		for (k = 0; k < f->naccounts; k++) {
			metrics_sample(m);
			account_labels(m, f, list[k].a);
			metrics_u64(m, account_metrics[i].value(&list[k]));
		}
	}
	free(list);
	return (0);
}

/* ---- all of it ---- */

static void
health(struct metrics *m, const struct facts *f, const char *prefix, struct page_healthz check)
{
	const char *status = page_health_status(&check, f);
	bool ok = strcmp(status, "ok") == 0;

	metrics_family(m, prefix, STR("status"), METRICS_GAUGE, NULL);
	metrics_sample(m);
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_u64(m, !ok); /* the exporter's two metrics have opposite senses */
	metrics_family(m, prefix, STR("status_value"), METRICS_GAUGE, NULL);
	metrics_sample(m);
	metrics_label(m, "server_id", str_of(f->o->server_id));
	metrics_label(m, "value", str_of(status));
	metrics_u64(m, ok);
}

static int
metrics_build(struct page_call *call, const struct facts *f, struct buf *out)
{
	struct metrics m;

	metrics_begin(&m, out);
	m.rename = call->metrics.prefix;
	if (flatten_page(&m, "gnatsd_varz", &page_varz, f) != 0)
		return (-1);
	times(&m, f);
	if (flatten_page(&m, "gnatsd_subsz", &page_subsz, f) != 0 ||
	    flatten_page(&m, "gnatsd_routez", &page_routez, f) != 0 ||
	    page_metrics_connz(&m, &call->metrics, f) != 0 || accounts(&m, f) != 0)
		return (-1);
	if (!call->metrics.no_accountz)
		page_metrics_accountz(&m, f);
	health(&m, f, "gnatsd_healthz", (struct page_healthz){ .details = false });
	if (f->o->jetstream) {
		health(&m, f, "gnatsd_healthz_js_enabled_only",
		    (struct page_healthz){ .js_enabled_only = true });
		health(&m, f, "gnatsd_healthz_js_server_only",
		    (struct page_healthz){ .js_server_only = true });
		page_metrics_jsz(&m, f);
	}
	page_leaf_metrics(&m, f);
	page_gateways_metrics(&m, f);
	page_metrics_natsd(&m, f);
	page_metrics_problems(&m, f);
	return (metrics_end(&m));
}

const struct page page_metrics = {
	.path = "/metrics",
	.counter = FACTS_UNCOUNTED,
	.kind = PAGE_METRICS,
	.parse = metrics_parse,
	.needs = metrics_needs,
	.build = metrics_build,
};
