#include "config.h"

#include <stdio.h>

#include "common/base/histogram.h"
#include "natsd-js/accounts.h"
#include "natsd-js/api/api_level.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/dispatch/parallel.h"
#include "natsd-js/monitor.h"
#include "natsd-js/reload.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/stream_info.h"
#include "natsd-js/trouble.h"

#define FAULT_TEXT_MAX (2 * QUERY_NAME_MAX + ERR_TEXT_MAX + 64)

/* How long a report waits for exact num_pending counts before it shows the last known ones. */
#define COUNT_WAIT_MAX_NS (4 * NS_PER_S)
/* How long a stream is reported as a problem after a full disk made it evict messages. */
#define EVICTION_SHOWN_NS (3600 * NS_PER_S)
/* JSON arrays in a stream's report: ordinary consumers, direct consumers, and their Raft groups. */
#define CONSUMER_ARRAYS 3u

/* An array that is left out, with its key, unless it gets an element. */
struct list {
	struct json_out *j;
	const char *key;
	bool begun;
};

struct stats {
	uint64_t used[STORAGES], reserved[STORAGES];
	uint64_t accounts, ha_assets, api_level, api_total, api_errors;
};

/* A monitoring report in progress.  It is written in stages, each of which may take several turns,
 * so streams and consumers may be created and deleted meanwhile. */
struct report {
	struct jetstream *js;
	const struct frame_query *query;
	struct json_out *j;
	int64_t begun_at;
	unsigned stage;
	struct name_walk walk;
	bool pending; /* the stream at which `walk` stands is only partly written */

	struct stats stats;
	uint64_t streams, consumers, streams_led, consumers_led, messages, bytes;
	char evicting[FAULT_TEXT_MAX]; /* the stream with the latest recent eviction; empty: none */
	int64_t evicted_at;
	char unknown_account[ACCOUNT_NAME_MAX + 1]; /* last one reported, to avoid repeats */
	struct list list; /* the JSON array that the current stage fills */

	uint32_t rank;		 /* enabled accounts passed so far, for offset and limit */
	bool in_account;	 /* an account's JSON object is open */
	struct list stream_list; /* the open account's "stream_detail" array */
	unsigned array; /* which of the current stream's CONSUMER_ARRAYS is being written */
	struct list consumer_list;
	struct name_walk consumer_walk;

	struct trouble trouble;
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

static bool
walk_on(struct report *r)
{
	return (name_walk_next(&r->walk, &r->js->accounts, js_walk_children));
}

static void
add_account(struct stats *st, const struct js_account *a)
{
	st->accounts += a->limits.enabled;
	for (unsigned i = 0; i < STORAGES; i++) {
		st->used[i] += a->used_bytes[i];
		st->reserved[i] += a->reserved_bytes[i];
	}
}

static void
add_stream(struct report *r, const struct js_stream *s)
{
	if (s->offline != NULL)
		return;
	r->streams++;
	r->streams_led += !s->standby;
	r->consumers += s->listed_consumers.count;
	r->consumers_led += s->consumers_led;
	r->messages += stream_messages(s->stored);
	r->bytes += s->used_bytes;
	if (s->eviction.at > r->evicted_at && r->js->now - s->eviction.at < EVICTION_SHOWN_NS) {
		r->evicted_at = s->eviction.at;
		snprintf(r->evicting, sizeof(r->evicting), STREAM_FMT, STREAM_ARG(s));
	}
}

static enum result
count_all(struct report *r)
{
	while (!steps_spent()) {
		if (!walk_on(r))
			return (RESULT_OK);
		if (r->walk.depth == 1)
			add_account(&r->stats, r->walk.item[0]);
		else
			add_stream(r, r->walk.item[1]);
		if (r->walk.depth == 2 || !(r->query->parts & QUERY_TOTALS))
			name_walk_skip(&r->walk);
	}
	return (RESULT_AGAIN);
}

static enum result
write_server_stats(struct report *r)
{
	const struct jetstream *js = r->js;

	r->stats.api_level = API_LEVEL;
	r->stats.api_total = js->api_total;
	r->stats.api_errors = js->api_errors;
	r->stats.ha_assets = js->cluster == NULL ? 0 : js->groups->by_id.count;
	json_key(r->j, "stats");
	json_object_begin(r->j);
	write_stats(r->j, &r->stats);
	json_object_end(r->j);
	if (js->cluster != NULL)
		report_meta(r->j, js->cluster);
	return (RESULT_OK);
}

static enum result
write_totals(struct report *r)
{
	const struct jetstream *js = r->js;
	struct json_out *j = r->j;
	const struct lane *l;
	struct str index_error = STR_NONE;
	uint64_t cached = 0;

	json_ku64(j, "streams", r->streams);
	json_ku64(j, "consumers", r->consumers);
	json_ku64_oe(j, "streams_leader", r->streams_led);
	json_ku64_oe(j, "consumers_leader", r->consumers_led);
	json_ku64(j, "messages", r->messages);
	json_ku64(j, "bytes", r->bytes);
	json_ku64(j, "threads", js->lanes[STORAGE_MEMORY]->owners);
	json_ku64(j, "parallel_runs", js->forks);
	json_ku64(j, "waiting", js->parked);
	json_ku64(j, "refused", js->refused);
	json_ku64(j, "stale", js->stale);
	json_ku64(j, "evicted_messages", js->evicted_messages);
	json_kstr_oe(j, "evicting_stream", str_of(r->evicting));
	LANE_FOREACH(l, js->lanes[STORAGE_FILE]) {
		cached += store_cached_bytes(l->store);
		if (index_error.n == 0)
			index_error = str_of(store_index_error(l->store));
	}
	json_kstr_oe(j, "index_error", index_error);
	if (js->lanes[STORAGE_FILE] != NULL) {
		json_ku64(j, "write_cache_bytes", cached);
		durations_write(j, "commits", "total_ns", &js->lanes[STORAGE_FILE]->commit_times);
	}
	reload_write_rotation(j, js);
	return (RESULT_OK);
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

static enum result
write_consumer(struct report *r, struct js_consumer *c)
{
	uint32_t parts = r->query->parts;
	enum result result;

	if (c->offline != NULL || c->config->direct != (r->array == 1))
		return (RESULT_OK);
	consumer_at_work(c, WORK_REPORT);
	if (is_unfinished(result = consumer_prepare_info(c)) && r->js->now - r->begun_at < COUNT_WAIT_MAX_NS)
		return (result);
	list_begin_object(&r->consumer_list);
	STEPS_UNIT(consumer_info_write_report(r->j, c, (parts & QUERY_CONFIG) ? CONFIG_STORED : CONFIG_NONE));
	if ((parts & QUERY_LATENCY) && c->latency != NULL)
		write_latency(r->j, c->latency);
	if ((parts & QUERY_DIAGNOSIS) && c->standby)
		json_ku64(r->j, "follower_pending", consumer_left(c));
	if (parts & QUERY_DIAGNOSIS)
		STEPS_UNIT(consumer_write_diagnosis(r->j, c));
	json_object_end(r->j);
	return (RESULT_OK);
}

static void
write_group(struct report *r, const struct js_consumer *c)
{
	if (c->replica == NULL)
		return;
	list_begin_object(&r->consumer_list);
	json_kstr(r->j, "name", c->name);
	json_kstr(r->j, "raft_group", str_of(c->replica->name));
	json_object_end(r->j);
}

static enum result
write_array(struct report *r, const struct js_stream *s)
{
	enum result result;

	for (struct name_walk next = r->consumer_walk; !steps_spent(); r->consumer_walk = next) {
		if (r->j->failed || !name_walk_next(&next, &s->consumers, NULL))
			return (RESULT_OK);
		if (r->array == 2)
			write_group(r, next.item[0]);
		else if ((result = write_consumer(r, next.item[0])) != RESULT_OK)
			return (result);
	}
	return (RESULT_AGAIN);
}

static void
begin_stream(struct report *r, struct js_stream *s)
{
	struct json_out *j = r->j;

	js_stream_at_work(s, WORK_REPORT);
	list_begin_object(&r->stream_list);
	json_kstr(j, "name", s->name);
	json_ktime(j, "created", (struct wall){ .ns = s->log->describe(s).created }, false);
	s->log->write_info(j, s, NULL);
	if ((r->query->parts & QUERY_DIAGNOSIS) && r->js->cluster != NULL)
		report_copy(j, s);
	if (r->query->parts & QUERY_CONFIG) {
		json_key(j, "config");
		stream_config_write(j, s->config, false);
	}
	stream_info_write_state(j, s, NULL);
	r->pending = true;
	r->array = 0;
}

/* Writes the stream's consumers and closes its object.  s is NULL if it was deleted meanwhile. */
static enum result
finish_stream(struct report *r, struct js_stream *s)
{
	static const char *const keys[CONSUMER_ARRAYS] = { "consumer_detail", "direct_consumer_detail",
		"consumer_raft_groups" };
	static const uint32_t needs[CONSUMER_ARRAYS] = { QUERY_CONSUMERS, QUERY_CONSUMERS | QUERY_DIRECT,
		QUERY_GROUPS };
	enum result result;

	for (; r->array < CONSUMER_ARRAYS; r->array++) {
		bool wanted = s != NULL && (r->query->parts & needs[r->array]) == needs[r->array];

		if (r->consumer_list.key == NULL && s != NULL && r->array == 2) {
			STEPS_UNIT(sources_write(r->j, s, (r->query->parts & QUERY_DIAGNOSIS) != 0));
			if (wanted && s->replica != NULL)
				json_kstr(r->j, "stream_raft_group", str_of(s->replica->name));
		}
		r->consumer_list.j = r->j;
		r->consumer_list.key = keys[r->array];
		if (wanted && (result = write_array(r, s)) != RESULT_OK)
			return (result);
		list_end(&r->consumer_list);
		r->consumer_list = (struct list){ .key = NULL };
		r->consumer_walk.depth = 0;
	}
	json_object_end(r->j);
	r->pending = false;
	return (RESULT_OK);
}

/* Opens an account's JSON object.  As in nats-server, its "reserved" figures are its limits, and -1
 * (unlimited) is shown as the largest unsigned number. */
static void
begin_account(struct report *r, const struct js_account *a)
{
	struct stats st = { .api_total = a->api_total, .api_errors = a->api_errors,
		.reserved[STORAGE_MEMORY] = (uint64_t)js_account_limits(a, 1)->max_memory,
		.reserved[STORAGE_FILE] = (uint64_t)js_account_limits(a, 1)->max_store };

	memcpy(st.used, a->used_bytes, sizeof(st.used));
	list_begin_object(&r->list);
	json_kstr(r->j, "name", a->name);
	json_kstr(r->j, "id", a->name);
	write_stats(r->j, &st);
	r->in_account = true;
	r->stream_list = (struct list){ .j = r->j, .key = "stream_detail" };
}

static void
end_account(struct report *r)
{
	if (!r->in_account)
		return;
	list_end(&r->stream_list);
	json_object_end(r->j);
	r->in_account = false;
}

static void
visit_account(struct report *r, const struct js_account *a)
{
	const struct frame_query *q = r->query;
	const struct js_account *named = named_account(r->js, q);

	end_account(r);
	if (a->limits.enabled &&
	    (named != NULL ? a == named : r->rank >= q->offset && r->rank - q->offset < q->limit))
		begin_account(r, a);
	r->rank += a->limits.enabled;
	if (!r->in_account || !(q->parts & QUERY_STREAMS))
		name_walk_skip(&r->walk);
}

/* Writes one slice of the accounts' details.  A stream may be freed between slices, so it is looked
 * up again by name.  Accounts are never freed. */
static enum result
write_accounts(struct report *r)
{
	struct js_stream *s;
	enum result result;

	while (!steps_spent()) {
		if (r->pending && (result = finish_stream(r, js_stream_find(r->walk.item[0],
		    (struct str){ r->walk.name[1], r->walk.len[1] }))) != RESULT_OK)
			return (result);
		if (r->j->failed || !walk_on(r)) {
			end_account(r);
			return (RESULT_OK);
		}
		if (r->walk.depth == 1) {
			visit_account(r, r->walk.item[0]);
			continue;
		}
		name_walk_skip(&r->walk);
		s = r->walk.item[1];
		if (s->offline == NULL && !((r->query->parts & QUERY_LED) && s->standby))
			STEPS_UNIT(begin_stream(r, s));
	}
	return (RESULT_AGAIN);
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

/* Reports faults of the stream's storage.  Faults of its Raft log are left to check_asset. */
static void
check_stream(struct list *faults, const struct js_stream *s, uint32_t parts)
{
	static const char *const kinds[] = { [FITNESS_FULL] = "write error", [FITNESS_FENCED] = "write error",
		[FITNESS_WRITES_HANG] = "write error", [FITNESS_UNREADABLE] = "read error",
		[FITNESS_READS_HANG] = "read error", [FITNESS_OFFLINE] = "could not be recovered" };
	const char *reason;
	enum fitness state = fitness_of(s, &reason);
	uint64_t lost = stream_lost(s->stored);
	char count[64];

	if (kinds[state] != NULL) {
		write_fault(faults, s, kinds[state], reason);
	} else if (state == FITNESS_DAMAGED || (lost > 0 && (parts & QUERY_PAST_LOSSES) != 0)) {
		snprintf(count, sizeof(count), "%llu message(s) lost", (unsigned long long)lost);
		write_fault(faults, s, "is damaged", lost > 0 ? count : reason);
	}
}

static void
check_consumer(struct list *faults, const struct js_consumer *c)
{
	char text[FAULT_TEXT_MAX + QUERY_NAME_MAX];

	if (c->offline == NULL)
		return;
	snprintf(text, sizeof(text), "JetStream consumer '%s > %s > %s' is offline: %s", STREAM_ARG(c->stream),
	    c->name.p, c->offline);
	list_begin_object(faults);
	json_kstr(faults->j, "type", STR("CONSUMER"));
	json_kstr(faults->j, "account", c->stream->account->name);
	json_kstr(faults->j, "stream", c->stream->name);
	json_kstr(faults->j, "consumer", c->name);
	json_kstr(faults->j, "error", str_of(text));
	json_object_end(faults->j);
}

/* Reports a missing account only once, however many streams it has. */
static void
write_unknown_account(struct report *r, struct str name)
{
	char text[FAULT_TEXT_MAX];

	if (str_eq(name, str_of(r->unknown_account)))
		return;
	snprintf(r->unknown_account, sizeof(r->unknown_account), STR_FMT, STR_ARG(name));
	snprintf(text, sizeof(text), r->js->cluster != NULL ? "JetStream can not lookup account \"%s\": account missing" :
	    "JetStream account '%s' could not be resolved", r->unknown_account);
	list_begin_object(&r->list);
	json_kstr(r->j, "type", STR("ACCOUNT"));
	json_kstr(r->j, "account", name);
	json_kstr(r->j, "error", str_of(text));
	json_object_end(r->j);
}

static void
check_asset(struct report *r, const struct asset *a)
{
	const struct js_account *account = asset_account(a);
	const char *why = report_asset_fault(a);
	char text[FAULT_TEXT_MAX + QUERY_NAME_MAX];
	struct list *faults = &r->list;

	if (why == NULL)
		return;
	if (account == NULL || !account->configured) {
		write_unknown_account(r, a->catalog->name);
		return;
	}
	if (a->parent == NULL)
		snprintf(text, sizeof(text), "JetStream stream '%s > %s' is not current: %s",
		    a->catalog->name.p, a->name.p, why);
	else
		snprintf(text, sizeof(text), "JetStream consumer '%s > %s > %s' is not current: %s",
		    a->catalog->name.p, a->parent->name.p, a->name.p, why);
	list_begin_object(faults);
	json_kstr(faults->j, "type", a->parent == NULL ? STR("STREAM") : STR("CONSUMER"));
	write_asset_names(faults->j, a);
	json_kbool_oe(faults->j, "is_joining", (r->query->parts & QUERY_TROUBLE) != 0 && report_is_joining(a));
	json_kstr(faults->j, "error", str_of(text));
	json_object_end(faults->j);
}

/* Whether the query selects the account, stream or consumer at which the walk stands.  If not, the
 * walk also skips what lies below it. */
static bool
is_asked_for(struct report *r)
{
	const struct str asked[] = { r->query->account, r->query->stream, r->query->consumer };
	unsigned i = r->walk.depth - 1;

	return (asked[i].n == 0 || name_walk_keep_to(&r->walk, asked[i]));
}

static enum result
write_health(struct report *r)
{
	const struct js_account *account = named_account(r->js, r->query);
	const struct js_stream *s = account == NULL ? NULL : js_stream_find(account, r->query->stream);

	if (r->js->cluster != NULL)
		json_kstr_oe(r->j, "meta_fault", str_of(report_meta_fault(r->js->cluster)));
	json_kbool(r->j, "stream_found", s != NULL);
	json_kbool(r->j, "consumer_found", s != NULL && js_consumer_find(s, r->query->consumer) != NULL);
	return (RESULT_OK);
}

static void
check_stored_account(void *report, struct str name)
{
	struct report *r = report;
	const struct js_account *a = name_list_find(&r->js->accounts, name);

	if ((a == NULL || !a->configured) && (r->query->account.n == 0 || str_eq(r->query->account, name)))
		write_unknown_account(r, name);
}

/* Reports unknown accounts that have stored streams.  In a cluster, check_assets does that. */
static enum result
check_accounts(struct report *r)
{
	if (r->js->cluster == NULL)
		STEPS_UNIT(js_accounts_each_unserved(r->js, check_stored_account, r));
	return (RESULT_OK);
}

static enum result
check_streams(struct report *r)
{
	const struct js_stream *s;

	while (!steps_spent()) {
		if (!walk_on(r))
			return (RESULT_OK);
		if (!is_asked_for(r) || r->walk.depth == 1)
			continue;
		if (r->walk.depth == 3) {
			check_consumer(&r->list, r->walk.item[2]);
			continue;
		}
		check_stream(&r->list, s = r->walk.item[1], r->query->parts);
		if (s->consumers_offline == 0)
			name_walk_skip(&r->walk);
	}
	return (RESULT_AGAIN);
}

static enum result
check_assets(struct report *r)
{
	while (!steps_spent()) {
		if (r->js->cluster == NULL || !catalog_walk(r->js->cluster, &r->walk))
			return (RESULT_OK);
		if (is_asked_for(r) && r->walk.depth > 1)
			check_asset(r, r->walk.item[r->walk.depth - 1]);
	}
	return (RESULT_AGAIN);
}

static enum result
write_immovable(struct report *r)
{
	const struct js_account *a;
	const struct js_stream *s;

	while (!steps_spent()) {
		if (r->js->cluster == NULL || !walk_on(r))
			return (RESULT_OK);
		if (!(a = r->walk.item[0])->isolated)
			name_walk_skip(&r->walk);
		if (!a->isolated || r->walk.depth == 1 ||
		    !leaf_link_is_immovable(s = r->walk.item[1], r->walk.depth == 3 ? r->walk.item[2] : NULL))
			continue;
		list_begin_object(&r->list);
		json_kstr(r->j, "account", a->name);
		json_kstr(r->j, "stream", s->name);
		if (r->walk.depth == 3)
			json_kstr(r->j, "consumer", (struct str){ r->walk.name[2], r->walk.len[2] });
		json_object_end(r->j);
	}
	return (RESULT_AGAIN);
}

static enum result
write_trouble(struct report *r)
{
	return (trouble_write(&r->trouble, r->js, r->j));
}

/* ---- the stages ---- */

/* The stages of a monitoring report, in the order in which they are written.  The long
 * "account_details" come last, so that the front finds the other members without scanning them. */
static const struct stage {
	uint32_t parts;			/* the stage runs if the query has any of these bits */
	enum result (*write)(struct report *);
	const char *list; /* key of the stage's JSON array, which the next stage may continue */
} stages[] = {
	{ QUERY_STATS | QUERY_TOTALS, count_all, NULL },
	{ QUERY_STATS, write_server_stats, NULL },
	{ QUERY_TOTALS, write_totals, NULL },
	{ QUERY_TOTALS, write_immovable, "immovable" },
	{ QUERY_HEALTH, write_health, NULL },
	{ QUERY_HEALTH, check_accounts, "faults" },
	{ QUERY_HEALTH, check_streams, "faults" },
	{ QUERY_HEALTH, check_assets, "faults" },
	{ QUERY_TROUBLE, write_trouble, NULL },
	{ QUERY_ACCOUNTS, write_accounts, "account_details" },
	{ 0, NULL, NULL },
};

static void
begin_stage(struct report *r)
{
	const char *key = stages[r->stage].list;

	r->walk.depth = 0;
	if (key != NULL && r->list.key != NULL && strcmp(key, r->list.key) == 0)
		return;
	list_end(&r->list);
	r->list = (struct list){ .j = r->j, .key = key };
}

enum result
jetstream_report(struct jetstream *js, const struct frame_query *q, struct json_out *j, bool first)
{
	struct report *r = js->report != NULL ? js->report : (js->report = must_alloc(sizeof(*r)));
	enum result result = RESULT_OK;

	parallel_settle(js);
	if (first) {
		trouble_free(&r->trouble);
		*r = (struct report){ .js = js, .query = q, .j = j, .begun_at = mono_now().ns };
	}
	while (stages[r->stage].write != NULL &&
	    (!(q->parts & stages[r->stage].parts) || (result = stages[r->stage].write(r)) == RESULT_OK)) {
		r->stage++;
		begin_stage(r);
	}
	blame_nobody();
	return (result);
}

void
jetstream_report_free(struct jetstream *js)
{
	if (js->report != NULL)
		trouble_free(&js->report->trouble);
	free(js->report);
}
