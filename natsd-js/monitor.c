#include "config.h"

#include <stdio.h>

#include "common/base/histogram.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/monitor.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/parallel.h"
#include "natsd-js/stream/stream_info.h"

#define FAULT_TEXT_MAX (2 * QUERY_NAME_MAX + ERR_TEXT_MAX + 64)

/* An array that is left out, with its key, unless it gets an element. */
struct list {
	struct json_out *j;
	const char *key;
	bool begun;
};

static void
list_begin_object(struct list *l)
{
	if (!l->begun) {
		json_key(l->j, l->key);
		json_array_begin(l->j);
	}
	l->begun = true;
	json_object_begin(l->j);
}

static void
list_end(const struct list *l)
{
	if (l->begun)
		json_array_end(l->j);
}

static struct js_account *
named_account(const struct jetstream *js, const struct frame_query *q)
{
	struct js_account *a = name_list_find(&js->accounts, q->account);

	return (a != NULL && a->limits.enabled ? a : NULL);
}

/* ---- figures ---- */

struct stats {
	uint64_t used[STORAGES], reserved[STORAGES];
	uint64_t accounts, ha_assets, api_level, api_total, api_errors;
};

static void
write_stats(struct json_out *j, const struct stats *st)
{
	json_ku64(j, "memory", st->used[STORAGE_MEMORY]);
	json_ku64(j, "storage", st->used[STORAGE_FILE]);
	json_ku64(j, "reserved_memory", st->reserved[STORAGE_MEMORY]);
	json_ku64(j, "reserved_storage", st->reserved[STORAGE_FILE]);
	json_ku64(j, "accounts", st->accounts);
	json_ku64(j, "ha_assets", st->ha_assets);
	json_key(j, "api");
	json_object_begin(j);
	json_ku64(j, "level", st->api_level);
	json_ku64(j, "total", st->api_total);
	json_ku64(j, "errors", st->api_errors);
	json_object_end(j);
}

static void
write_server_stats(struct json_out *j, const struct jetstream *js)
{
	struct stats st = { .api_level = API_LEVEL, .api_total = js->api_total,
		.api_errors = js->api_errors,
		.ha_assets = js->cluster == NULL ? 0 : js->cluster->groups.count };
	const struct js_account *a;

	NAME_LIST_FOREACH(a, &js->accounts) {
		st.accounts += a->limits.enabled;
		for (unsigned i = 0; i < STORAGES; i++) {
			st.used[i] += a->used_bytes[i];
			st.reserved[i] += a->reserved_bytes[i];
		}
	}
	json_key(j, "stats");
	json_object_begin(j);
	write_stats(j, &st);
	json_object_end(j);
}

static void
write_totals(struct json_out *j, const struct jetstream *js)
{
	uint64_t streams = 0, consumers = 0, messages = 0, bytes = 0, cached = 0;
	uint64_t led[2] = { 0, 0 }; /* streams, consumers */
	const struct js_consumer *c;
	const struct lane *l;
	const struct js_account *a;
	const struct js_stream *s;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams) {
			if (s->offline != NULL)
				continue;
			streams++;
			led[0] += !s->standby;
			NAME_LIST_FOREACH(c, &s->consumers)
				led[1] += !c->standby && !c->config->direct;
			consumers += s->consumers.count - s->direct_consumers;
			messages += stream_messages(s->stored);
			bytes += s->used_bytes;
		}
	json_ku64(j, "streams", streams);
	json_ku64(j, "consumers", consumers);
	json_ku64_oe(j, "streams_leader", led[0]);
	json_ku64_oe(j, "consumers_leader", led[1]);
	json_ku64(j, "messages", messages);
	json_ku64(j, "bytes", bytes);
	json_ku64(j, "threads", js->lanes[STORAGE_MEMORY]->owners);
	json_ku64(j, "parallel_runs", js->forks);
	LANE_FOREACH(l, js->lanes[STORAGE_FILE])
		cached += store_cached_bytes(l->store);
	if (js->lanes[STORAGE_FILE] != NULL)
		json_ku64(j, "write_cache_bytes", cached);
}

/* ---- details ---- */

static void
write_latency(struct json_out *j, const struct histogram *latency)
{
	json_key(j, "delivery_latency");
	json_object_begin(j);
	json_ki64(j, "p50", histogram_percentile(latency, 50));
	json_ki64(j, "p90", histogram_percentile(latency, 90));
	json_ki64(j, "p99", histogram_percentile(latency, 99));
	json_object_end(j);
}

static void
write_consumers(struct json_out *j, struct js_stream *s, uint32_t parts, bool direct)
{
	struct list list = { .j = j, .key = direct ? "direct_consumer_detail" : "consumer_detail" };
	struct js_consumer *c;

	NAME_LIST_FOREACH(c, &s->consumers) {
		if (c->config->direct != direct)
			continue;
		list_begin_object(&list);
		consumer_info_write(j, c, (parts & QUERY_CONFIG) ? CONFIG_STORED : CONFIG_NONE);
		if ((parts & QUERY_LATENCY) && c->latency != NULL)
			write_latency(j, c->latency);
		json_object_end(j);
	}
	list_end(&list);
}

static void
write_groups(struct json_out *j, const struct js_stream *s)
{
	struct list list = { .j = j, .key = "consumer_raft_groups" };
	const struct js_consumer *c;

	json_kstr(j, "stream_raft_group", str_of(s->replica->name));
	NAME_LIST_FOREACH(c, &s->consumers) {
		if (c->replica == NULL)
			continue;
		list_begin_object(&list);
		json_kstr(j, "name", c->name);
		json_kstr(j, "raft_group", str_of(c->replica->name));
		json_object_end(j);
	}
	list_end(&list);
}

static void
write_stream(struct json_out *j, struct js_stream *s, uint32_t parts)
{
	json_kstr(j, "name", s->name);
	json_ktime(j, "created", (struct wall){ .ns = js_stream_created(s) }, false);
	stream_info_write_cluster(j, s);
	if (parts & QUERY_CONFIG) {
		json_key(j, "config");
		stream_config_write(j, s->config, false);
	}
	stream_info_write_state(j, s, 0, NULL);
	if (parts & QUERY_CONSUMERS)
		write_consumers(j, s, parts, false);
	if ((parts & QUERY_CONSUMERS) && (parts & QUERY_DIRECT))
		write_consumers(j, s, parts, true);
	sources_write(j, s);
	if ((parts & QUERY_GROUPS) && s->replica != NULL)
		write_groups(j, s);
}

static void
write_streams(struct json_out *j, const struct js_account *a, uint32_t parts)
{
	struct list list = { .j = j, .key = "stream_detail" };
	struct js_stream *s;

	NAME_LIST_FOREACH(s, &a->streams) {
		if (s->offline != NULL || j->failed || ((parts & QUERY_LED) && s->standby))
			continue;
		list_begin_object(&list);
		write_stream(j, s, parts);
		json_object_end(j);
	}
	list_end(&list);
}

/* As in nats-server, an account's "reserved" figures are its limits, and -1 wraps around. */
static void
write_account(struct list *list, const struct js_account *a, uint32_t parts)
{
	struct stats st = { .api_total = a->api_total, .api_errors = a->api_errors,
		.reserved[STORAGE_MEMORY] = (uint64_t)js_account_limits(a, 1)->max_memory,
		.reserved[STORAGE_FILE] = (uint64_t)js_account_limits(a, 1)->max_store };

	memcpy(st.used, a->used_bytes, sizeof(st.used));
	list_begin_object(list);
	json_kstr(list->j, "name", a->name);
	json_kstr(list->j, "id", a->name);
	write_stats(list->j, &st);
	if (parts & QUERY_STREAMS)
		write_streams(list->j, a, parts);
	json_object_end(list->j);
}

static void
write_accounts(struct json_out *j, const struct jetstream *js, const struct frame_query *q)
{
	const struct js_account *named = named_account(js, q), *a;
	struct list list = { .j = j, .key = "account_details" };
	uint32_t rank = 0;

	NAME_LIST_FOREACH(a, &js->accounts) {
		if (!a->limits.enabled)
			continue;
		if (named != NULL ? a == named : rank >= q->offset && rank - q->offset < q->limit)
			write_account(&list, a, q->parts);
		rank++;
	}
	list_end(&list);
}

/* ---- health ---- */

static void
write_fault(struct list *faults, const struct js_stream *s, const char *what, const char *why)
{
	char text[FAULT_TEXT_MAX];

	snprintf(text, sizeof(text), "JetStream stream " STREAM_FMT " %s: %s", STREAM_ARG(s), what,
	    why);
	list_begin_object(faults);
	json_kstr(faults->j, "type", STR("STREAM"));
	json_kstr(faults->j, "account", s->account->name);
	json_kstr(faults->j, "stream", s->name);
	json_kstr(faults->j, "error", str_of(text));
	json_object_end(faults->j);
}

/* A loss stops counting against health once limits or a purge have passed it. */
static void
check_stream(struct list *faults, const struct js_stream *s, uint32_t parts)
{
	const char *fenced = stream_fenced(s->stored);
	char count[64];
	uint64_t lost;

	if (s->offline != NULL) {
		write_fault(faults, s, "could not be recovered", s->offline);
	} else if (fenced != NULL || s->lane->failure != NULL) {
		write_fault(faults, s, "write error", fenced != NULL ? fenced : s->lane->failure);
	} else if (s->lane->index == STORAGE_FILE && store_is_full(s->lane->store)) {
		write_fault(faults, s, "write error", "the disk is full");
	} else if ((lost = stream_lost(s->stored, (parts & QUERY_PAST_LOSSES) != 0)) > 0) {
		snprintf(count, sizeof(count), "%llu message(s) lost", (unsigned long long)lost);
		write_fault(faults, s, "is damaged", count);
	}
}

static void
check_asset(struct list *faults, const struct asset *a)
{
	const char *why = report_asset_fault(a);
	char text[FAULT_TEXT_MAX + QUERY_NAME_MAX];

	if (why == NULL)
		return;
	if (a->parent == NULL)
		snprintf(text, sizeof(text), "JetStream stream '%s > %s' is not current: %s",
		    a->catalog->name.p, a->name.p, why);
	else
		snprintf(text, sizeof(text), "JetStream consumer '%s > %s > %s' is not current: %s",
		    a->catalog->name.p, a->parent->name.p, a->name.p, why);
	list_begin_object(faults);
	json_kstr(faults->j, "type", a->parent == NULL ? STR("STREAM") : STR("CONSUMER"));
	write_asset_names(faults->j, a);
	json_kstr(faults->j, "error", str_of(text));
	json_object_end(faults->j);
}

static bool
is_asked_for(struct str name, struct str asked)
{
	return (asked.n == 0 || str_eq(name, asked));
}

static void
check_assets(struct list *faults, const struct cluster *cl, const struct frame_query *q)
{
	const struct asset *s, *c;
	const struct catalog *a;

	NAME_LIST_FOREACH(a, &cl->catalogs)
		NAME_LIST_FOREACH(s, &a->streams) {
			if (!is_asked_for(a->name, q->account) || !is_asked_for(s->name, q->stream))
				continue;
			check_asset(faults, s);
			NAME_LIST_FOREACH(c, &s->consumers)
				if (is_asked_for(c->name, q->consumer))
					check_asset(faults, c);
		}
}

static void
write_health(struct json_out *j, const struct jetstream *js, const struct frame_query *q)
{
	const struct js_account *account = named_account(js, q), *a;
	const struct js_stream *stream = NULL, *s;
	struct list faults = { .j = j, .key = "faults" };

	if (account != NULL)
		stream = js_stream_find(account, q->stream);
	if (js->cluster != NULL)
		json_kstr_oe(j, "meta_fault", str_of(report_meta_fault(js->cluster)));
	json_kbool(j, "stream_found", stream != NULL);
	json_kbool(j, "consumer_found",
	    stream != NULL && js_consumer_find(stream, q->consumer) != NULL);
	NAME_LIST_FOREACH(a, &js->accounts) {
		if (q->account.n != 0 && !str_eq(a->name, q->account))
			continue;
		NAME_LIST_FOREACH(s, &a->streams)
			if (q->stream.n == 0 || str_eq(s->name, q->stream))
				check_stream(&faults, s, q->parts);
	}
	if (js->cluster != NULL)
		check_assets(&faults, js->cluster, q);
	list_end(&faults);
}

static void
add_immovable(void *ctx, const struct js_stream *s, struct str consumer)
{
	struct list *l = ctx;

	list_begin_object(l);
	json_kstr(l->j, "account", s->account->name);
	json_kstr(l->j, "stream", s->name);
	json_kstr_oe(l->j, "consumer", consumer);
	json_object_end(l->j);
}

static void
write_immovable(struct json_out *j, const struct jetstream *js)
{
	struct list list = { .j = j, .key = "immovable" };
	const struct js_account *a;

	NAME_LIST_FOREACH(a, &js->accounts)
		if (a->isolated)
			leaf_link_each_immovable(a, add_immovable, &list);
	list_end(&list);
}

/* The details come last, so that the front finds the rest without passing over them. */
void
jetstream_report(struct jetstream *js, const struct frame_query *q, struct json_out *j)
{
	parallel_settle(js);
	if (q->parts & QUERY_STATS)
		write_server_stats(j, js);
	if ((q->parts & QUERY_STATS) && js->cluster != NULL)
		report_meta(j, js->cluster);
	if (q->parts & QUERY_TOTALS)
		write_totals(j, js);
	if ((q->parts & QUERY_TOTALS) && js->cluster != NULL)
		write_immovable(j, js);
	if (q->parts & QUERY_HEALTH)
		write_health(j, js, q);
	if (q->parts & QUERY_ACCOUNTS)
		write_accounts(j, js, q);
}
