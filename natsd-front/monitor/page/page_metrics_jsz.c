/*
 * The JetStream part of /metrics, with the names and labels of prometheus-nats-exporter.
 *
 * The samples of a family must stand together, so one walk through the report fills a buffer for
 * each family.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/json/json_when.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page_metrics.h"

enum level { SERVER, ACCOUNT, STREAM, CONSUMER, SOURCE, MIRROR, LEVELS };

enum reading {
	NUMBER,	  /* 0 if the report leaves it out */
	OPTIONAL, /* no sample then */
	AGE,	  /* an optional time, shown as the seconds since */
};

static const struct {
	const char *prefix;
	const char *key; /* in the parent: of a list of these objects, or of a single one */
	enum level parent;
} levels[LEVELS] = {
	[SERVER] = { "jetstream_server", NULL, LEVELS },
	[ACCOUNT] = { "jetstream_account", "account_details", SERVER },
	[STREAM] = { "jetstream_stream", "stream_detail", ACCOUNT },
	[CONSUMER] = { "jetstream_consumer", "consumer_detail", STREAM },
	[SOURCE] = { "jetstream_stream_source", "sources", STREAM },
	[MIRROR] = { "jetstream_stream_mirror", "mirror", STREAM },
};

/* Labels that come from the report; they also apply to the levels below. */
static const struct {
	const char *name, *path;
	enum level level;
} labels[] = {
	{ "cluster", "meta.name", SERVER },
	{ "meta_leader", "meta.leader", SERVER },
	{ "account", "name", ACCOUNT },
	{ "account_name", "name", ACCOUNT },
	{ "account_id", "id", ACCOUNT },
	{ "stream_name", "name", STREAM },
	{ "stream_leader", "cluster.leader", STREAM },
	{ "stream_raft_group", "cluster.raft_group", STREAM },
	{ "consumer_name", "name", CONSUMER },
	{ "consumer_leader", "cluster.leader", CONSUMER },
	{ "consumer_desc", "config.description", CONSUMER },
	{ "source_name", "name", SOURCE },
	{ "source_api", "external.api", SOURCE },
	{ "source_deliver", "external.deliver", SOURCE },
	{ "source_filter", "filter_subject", SOURCE }, /* natsd only: a name may occur twice */
	{ "mirror_name", "name", MIRROR },
	{ "mirror_api", "external.api", MIRROR },
	{ "mirror_deliver", "external.deliver", MIRROR },
};

#define LABELS (sizeof(labels) / sizeof(labels[0]))

static const struct family {
	const char *name, *path;
	enum level level;
	enum reading reading;
} families[] = {
	{ "total_streams", "streams", SERVER, NUMBER },
	{ "total_consumers", "consumers", SERVER, NUMBER },
	{ "total_messages", "messages", SERVER, NUMBER },
	{ "total_message_bytes", "bytes", SERVER, NUMBER },
	{ "max_memory", "reserved_memory", ACCOUNT, NUMBER },
	{ "max_storage", "reserved_storage", ACCOUNT, NUMBER },
	{ "memory_used", "memory", ACCOUNT, NUMBER },
	{ "storage_used", "storage", ACCOUNT, NUMBER },
	{ "total_messages", "state.messages", STREAM, NUMBER },
	{ "total_bytes", "state.bytes", STREAM, NUMBER },
	{ "first_seq", "state.first_seq", STREAM, NUMBER },
	{ "last_seq", "state.last_seq", STREAM, NUMBER },
	{ "consumer_count", "state.consumer_count", STREAM, NUMBER },
	{ "subject_count", "state.num_subjects", STREAM, NUMBER },
	{ "limit_messages", "config.max_msgs", STREAM, NUMBER },
	{ "limit_bytes", "config.max_bytes", STREAM, NUMBER },
	{ "delivered_consumer_seq", "delivered.consumer_seq", CONSUMER, NUMBER },
	{ "delivered_stream_seq", "delivered.stream_seq", CONSUMER, NUMBER },
	{ "ack_floor_consumer_seq", "ack_floor.consumer_seq", CONSUMER, NUMBER },
	{ "ack_floor_stream_seq", "ack_floor.stream_seq", CONSUMER, NUMBER },
	{ "num_ack_pending", "num_ack_pending", CONSUMER, NUMBER },
	{ "num_redelivered", "num_redelivered", CONSUMER, NUMBER },
	{ "num_waiting", "num_waiting", CONSUMER, NUMBER },
	{ "num_pending", "num_pending", CONSUMER, NUMBER },
	{ "last_delivery_seconds", "delivered.last_active", CONSUMER, AGE },
	{ "last_ack_seconds", "ack_floor.last_active", CONSUMER, AGE },
	{ "lag", "lag", SOURCE, NUMBER },
	{ "active_duration_ns", "active", SOURCE, NUMBER },
	{ "lag", "lag", MIRROR, NUMBER },
	{ "active_duration_ns", "active", MIRROR, NUMBER },
	/* natsd only */
	{ "delivery_latency_p50_ns", "delivery_latency.p50", CONSUMER, OPTIONAL },
	{ "delivery_latency_p90_ns", "delivery_latency.p90", CONSUMER, OPTIONAL },
	{ "delivery_latency_p99_ns", "delivery_latency.p99", CONSUMER, OPTIONAL },
};

#define FAMILIES (sizeof(families) / sizeof(families[0]))

struct walk {
	const struct facts *facts;
	char *values[LABELS]; /* of the present object and its parents; NULL: none */
	bool follower[LEVELS]; /* this server does not lead the object's Raft group */
	unsigned source;       /* its place in the list; the report omits some of what two sources can differ in */
	struct metrics out[FAMILIES];
	struct buf text[FAMILIES];
};

static struct str
is_leader(const struct walk *w, enum level level)
{
	return (w->follower[level] ? STR("false") : STR("true"));
}

static bool
is_within(enum level level, enum level outer)
{
	while (level != outer && level != LEVELS)
		level = levels[level].parent;
	return (level == outer);
}

static void
begin_sample(struct metrics *m, const struct walk *w, enum level level)
{
	const struct options *o = w->facts->o;
	char place[16];

	metrics_sample(m);
	metrics_label(m, "server_id", str_of(o->server_id));
	metrics_label(m, "server_name", str_of(o->server_name));
	metrics_label(m, "domain", str_of(o->js_domain));
	metrics_label(m, "is_meta_leader", is_leader(w, SERVER));
	for (size_t i = 0; i < LABELS; i++)
		if (is_within(level, labels[i].level))
			metrics_label(m, labels[i].name, str_of(w->values[i] != NULL ? w->values[i] : ""));
	if (level >= STREAM)
		metrics_label(m, "is_stream_leader", is_leader(w, STREAM));
	if (level == CONSUMER)
		metrics_label(m, "is_consumer_leader", is_leader(w, CONSUMER));
	if (level == SOURCE) {
		snprintf(place, sizeof(place), "%u", w->source);
		metrics_label(m, "source_index", str_of(place));
	}
}

static void
sample(struct metrics *m, const struct walk *w, const struct family *family, struct json_value v)
{
	char why[JSON_RECORD_WHY_MAX];
	struct json_when when;

	if (family->reading == NUMBER || (family->reading == OPTIONAL && v.kind == JSON_NUMBER)) {
		begin_sample(m, w, family->level);
		metrics_digits(m, v.kind == JSON_NUMBER ? v.text : STR("0"));
	} else if (v.kind == JSON_STRING && json_when_read(v.text, &when, why) == 0) {
		begin_sample(m, w, family->level);
		metrics_num(m, ((double)w->facts->now.ns - (double)json_when_ns(&when)) / NS_PER_S);
	}
}

static void
set_labels(struct walk *w, enum level level, struct json_value object)
{
	struct json_value group = pick_path(object, level == SERVER ? "meta" : "cluster");
	char *leader = js_text(pick_path(group, "leader"));

	w->follower[level] = group.kind == JSON_OBJECT &&
	    (leader == NULL || strcmp(leader, w->facts->o->server_name) != 0);
	free(leader);
	for (size_t i = 0; i < LABELS; i++)
		if (labels[i].level == level) {
			free(w->values[i]);
			w->values[i] = js_text(pick_path(object, labels[i].path));
		}
}

static void
visit(struct walk *w, enum level level, struct json_value object)
{
	struct json_value member, element;

	set_labels(w, level, object);
	if (level == STREAM)
		w->source = 0;
	for (size_t i = 0; i < FAMILIES; i++)
		if (families[i].level == level)
			sample(&w->out[i], w, &families[i], pick_path(object, families[i].path));
	for (enum level child = ACCOUNT; child < LEVELS; child++) {
		if (levels[child].parent != level)
			continue;
		member = pick_path(object, levels[child].key);
		if (member.kind == JSON_OBJECT)
			visit(w, child, member);
		for (size_t at = 0; pick_next(member, &at, &element);)
			visit(w, child, element);
	}
	if (level == SOURCE)
		w->source++;
	set_labels(w, level, (struct json_value){ .kind = JSON_NULL });
}

static void
setting(struct metrics *m, const struct walk *w, const char *name, int64_t value)
{
	metrics_family(m, levels[SERVER].prefix, str_of(name), METRICS_GAUGE, NULL);
	begin_sample(m, w, SERVER);
	metrics_i64(m, value);
}

void
page_metrics_jsz(struct metrics *m, const struct facts *f)
{
	struct walk w = { .facts = f };

	if (f->js_report != NULL)
		set_labels(&w, SERVER, js_report(f));
	setting(m, &w, "jetstream_disabled", f->js_report == NULL);
	setting(m, &w, "max_memory", f->o->js_max_memory);
	setting(m, &w, "max_storage", f->o->js_max_store);
	if (f->js_report == NULL)
		return;
	for (size_t i = 0; i < FAMILIES; i++) {
		w.text[i] = BUF_INIT(PAGE_BYTES_MAX);
		metrics_begin(&w.out[i], &w.text[i]);
		w.out[i].rename = m->rename;
		metrics_family(&w.out[i], levels[families[i].level].prefix,
		    str_of(families[i].name), METRICS_GAUGE, NULL);
	}
	visit(&w, SERVER, js_report(f));
	for (size_t i = 0; i < FAMILIES; i++) {
		if (metrics_end(&w.out[i]) != 0 || buf_add_str(m->to, buf_str(&w.text[i])) != 0)
			m->failed = true;
		buf_free(&w.text[i]);
	}
}
