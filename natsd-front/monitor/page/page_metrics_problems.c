/* The problems that status.html lists, by the same rules, as metrics. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/options/tls_expiry.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page_gatewayz.h"
#include "natsd-front/monitor/page/page_leafz.h"
#include "natsd-front/monitor/page/page_metrics.h"
#include "natsd-front/route/cluster.h"

#define SILENT_NS (5 * NS_PER_S)
#define LAG_MAX 1000
#define TALLY_MAX ((size_t)1 << 20)

enum problem { PROCESS_DOWN, UNHEALTHY, STREAM_FAULT, NO_LEADER, REPLICA_OFFLINE, REPLICA_LAGGING, ROUTE_MISSING, LEAF_MISSING,
	GATEWAY_DOWN, CERTIFICATE_EXPIRED, STORAGE_FULL, NO_INDEX, PROBLEMS };

static const char *const causes[PROBLEMS] = { [PROCESS_DOWN] = "process_down", [UNHEALTHY] = "unhealthy",
	[STREAM_FAULT] = "stream_fault", [NO_LEADER] = "no_leader", [REPLICA_OFFLINE] = "replica_offline",
	[REPLICA_LAGGING] = "replica_lagging", [ROUTE_MISSING] = "route_missing", [LEAF_MISSING] = "leaf_remote_missing",
	[GATEWAY_DOWN] = "gateway_down", [CERTIFICATE_EXPIRED] = "certificate_expired", [STORAGE_FULL] = "storage_nearly_full",
	[NO_INDEX] = "no_subject_index" };

struct count { /* for two labels; there are as many as servers or codes */
	const char *kind;
	char *name;
	uint64_t n;
};

struct survey {
	const struct facts *facts;
	uint64_t problems[PROBLEMS];
	struct buf replicas, held_up; /* of struct count */
	bool failed;
};

/* ---- counting by labels ---- */

static struct count *
counts_of(const struct buf *tally, size_t *n)
{
	*n = tally->len / sizeof(struct count);
	return ((struct count *)(void *)tally->data);
}

static void
count(struct survey *s, struct buf *tally, const char *kind, const char *name)
{
	size_t n;
	struct count *all = counts_of(tally, &n), first = { .kind = kind, .n = 1 };

	for (size_t i = 0; i < n; i++)
		if (strcmp(all[i].kind, kind) == 0 && strcmp(all[i].name, name) == 0) {
			all[i].n++;
			return;
		}
	if ((first.name = strdup(name)) == NULL || buf_add(tally, &first, sizeof(first)) != 0) {
		free(first.name);
		s->failed = true;
	}
}

/* Also frees the tally. */
static void
write_counts(struct metrics *m, struct buf *tally, const char *kind_label, const char *name_label)
{
	size_t n;
	struct count *all = counts_of(tally, &n);

	for (size_t i = 0; i < n; i++) {
		metrics_sample(m);
		metrics_label(m, kind_label, str_of(all[i].kind));
		metrics_label(m, name_label, str_of(all[i].name));
		metrics_u64(m, all[i].n);
		free(all[i].name);
	}
	buf_free(tally);
}

/* ---- JetStream ---- */

static bool
is_routed(const struct facts *f, const char *server)
{
	for (uint32_t i = 0; i < facts_routes(f); i++)
		if (strcmp(f->workers->parts[ROUTE_WORKER].routes[i].name, server) == 0)
			return (true);
	return (false);
}

/* is_local: all members are in this cluster, so a missing route shows sooner than silence. */
static enum problem
judge_replica(const struct facts *f, struct json_value peer, const char *name, bool leads, bool is_local)
{
	if (strcmp(name, f->o->server_name) == 0)
		return (PROBLEMS);
	if (pick_bool(peer, "offline") || (is_local && !is_routed(f, name)))
		return (REPLICA_OFFLINE);
	if (leads && (pick_u64(peer, "lag") >= LAG_MAX || (!pick_bool(peer, "current") && pick_u64(peer, "active") > SILENT_NS)))
		return (REPLICA_LAGGING);
	return (PROBLEMS);
}

static void
survey_group(struct survey *s, struct json_value group, bool is_local)
{
	struct json_value replicas = pick(group, "replicas"), peer;
	char *leader = js_text(pick(group, "leader"));
	bool leads = leader != NULL && strcmp(leader, s->facts->o->server_name) == 0;

	if (group.kind == JSON_OBJECT && (leader == NULL || leader[0] == '\0'))
		s->problems[NO_LEADER]++;
	free(leader);
	for (size_t at = 0; pick_next(replicas, &at, &peer);) {
		char *name = js_text(pick(peer, "name"));
		enum problem p = name == NULL ? PROBLEMS : judge_replica(s->facts, peer, name, leads, is_local);

		if (p != PROBLEMS) {
			s->problems[p]++;
			count(s, &s->replicas, p == REPLICA_OFFLINE ? "offline" : "lagging", name);
		}
		free(name);
	}
}

static void
survey_reader(struct survey *s, const char *kind, struct json_value reader)
{
	struct json_value diagnosis = pick(reader, "natsd");
	char *code = pick_bool(diagnosis, "held_up") ? js_text(pick(diagnosis, "code")) : NULL;

	if (code != NULL)
		count(s, &s->held_up, kind, code);
	free(code);
}

/* A stream that moves has members in two clusters. */
static void
survey_asset(struct survey *s, struct json_value asset)
{
	struct json_value group = pick(asset, "cluster");

	survey_group(s, group, pick(group, "desired").kind != JSON_OBJECT);
}

static void
survey_stream(struct survey *s, struct json_value stream)
{
	struct json_value consumers = pick(stream, "consumer_detail"), sources = pick(stream, "sources"), each;

	survey_asset(s, stream);
	survey_reader(s, "mirror", pick(stream, "mirror"));
	for (size_t at = 0; pick_next(sources, &at, &each);)
		survey_reader(s, "source", each);
	for (size_t at = 0; pick_next(consumers, &at, &each);) {
		survey_asset(s, each);
		survey_reader(s, "consumer", each);
	}
}

static uint64_t
nearly_full(uint64_t used, int64_t size)
{
	return (size > 0 && used >= (uint64_t)(size - size / 10) ? 1 : 0);
}

static void
survey_jetstream(struct survey *s, struct json_value report)
{
	struct json_value accounts = pick(report, "account_details"), faults = pick(report, "faults"), account, each;
	const struct options *o = s->facts->o;

	s->problems[STORAGE_FULL] += nearly_full(pick_u64(pick(report, "stats"), "storage"), o->js_max_store) +
	    nearly_full(pick_u64(pick(report, "stats"), "memory"), o->js_max_memory);
	s->problems[NO_INDEX] = pick(report, "index_error").kind == JSON_STRING ? 1 : 0;
	for (size_t at = 0; pick_next(faults, &at, &each);)
		s->problems[STREAM_FAULT]++;
	survey_group(s, pick(report, "meta"), o->gateway_name[0] == '\0' && !o->leaf.given);
	for (size_t at = 0; pick_next(accounts, &at, &account);) {
		struct json_value streams = pick(account, "stream_detail");

		for (size_t next = 0; pick_next(streams, &next, &each);)
			survey_stream(s, each);
	}
}

/* ---- the server ---- */

/* The configured routes may include this server itself. */
static uint64_t
missing_routes(const struct facts *f)
{
	uint64_t configured = 0, reached = 1 + (f->workers->nparts > 0 ? facts_routed_servers(f) : 0u);

	for (struct str urls = str_of(f->o->cluster_routes); str_cut(&urls, '\n').n > 0;)
		configured++;
	return (configured > reached ? configured - reached : 0);
}

static void
survey_server(struct survey *s, const struct facts *f)
{
	struct str expiries = str_of(f->o->tls_expiries);
	struct page_healthz check = { .operators_valid = options_operator_mode(f->o) };
	struct tls_expiry x;
	struct err why;

	for (unsigned i = 0; i < STATUS_ROLES; i++)
		if (i != STATUS_LOOKUP && f->roles[i].known && f->roles[i].state != CTL_PEER_UP)
			s->problems[PROCESS_DOWN]++;
	while (tls_expiry_next(&expiries, &x))
		s->problems[CERTIFICATE_EXPIRED] += x.at_s < f->now.ns / NS_PER_S ? 1 : 0;
	for (uint32_t at = 0; page_leaf_next_missing(f, &at, &why);)
		s->problems[LEAF_MISSING]++;
	s->problems[UNHEALTHY] = strcmp(page_health_status(&check, f), "ok") == 0 ? 0 : 1;
	s->problems[STORAGE_FULL] += nearly_full(f->usage.disk_bytes - f->usage.disk_free_bytes, (int64_t)f->usage.disk_bytes);
	s->problems[ROUTE_MISSING] = missing_routes(f);
	s->problems[GATEWAY_DOWN] = page_gateways_down(f);
}

static void
write_state(struct metrics *m, const struct survey *s)
{
	static const char *const states[] = { "ok", "degraded", "unavailable" };
	size_t state = 0;

	metrics_family(m, "natsd", STR("problems"), METRICS_GAUGE, "that the status page lists, by cause");
	for (enum problem p = 0; p < PROBLEMS; p++) {
		metrics_sample(m);
		metrics_label(m, "cause", str_of(causes[p]));
		metrics_u64(m, s->problems[p]);
		if (s->problems[p] > 0)
			state = s->problems[UNHEALTHY] > 0 ? 2 : 1;
	}
	metrics_family(m, "natsd", STR("state"), METRICS_GAUGE, "1 for the verdict of the status page");
	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
		metrics_sample(m);
		metrics_label(m, "state", str_of(states[i]));
		metrics_u64(m, i == state ? 1 : 0);
	}
}

void
page_metrics_problems(struct metrics *m, const struct facts *f)
{
	struct survey s = { .facts = f, .replicas = BUF_INIT(TALLY_MAX), .held_up = BUF_INIT(TALLY_MAX) };

	survey_server(&s, f);
	if (f->js_report != NULL)
		survey_jetstream(&s, js_report(f));
	write_state(m, &s);
	if (s.replicas.len > 0)
		metrics_family(m, "natsd", STR("jetstream_troubled_replicas"), METRICS_GAUGE, "on another server, in this server's groups");
	write_counts(m, &s.replicas, "state", "peer");
	if (s.held_up.len > 0)
		metrics_family(m, "natsd", STR("jetstream_held_up"), METRICS_GAUGE, "consumers, mirrors and sources that cannot go on");
	write_counts(m, &s.held_up, "kind", "cause");
	m->failed |= s.failed;
}
