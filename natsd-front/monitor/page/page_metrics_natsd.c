/* natsd's own metrics: natsd_*. */
#include "config.h"

#include <stdio.h>

#include "common/base/num.h"
#include "common/base/version.h"
#include "common/options/tls_expiry.h"
#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page_metrics.h"

static const char *const role_names[STATUS_ROLES] = { [STATUS_FRONT] = "front", [PEER_JS] = "js",
	[PEER_RAFT] = "raft", [STATUS_KEEPER] = "keeper", [STATUS_LOOKUP] = "lookup" };

static uint64_t is_up(const struct status_role *r) { return (r->state == CTL_PEER_UP); }
static uint64_t restarts(const struct status_role *r) { return (r->restarts); }

static void
family(struct metrics *m, const char *name, enum metrics_type type, const char *help)
{
	metrics_family(m, "natsd", str_of(name), type, help);
}

static void
of_roles(struct metrics *m, const struct facts *f, uint64_t (*value)(const struct status_role *))
{
	unsigned i;

	for (i = 0; i < STATUS_ROLES; i++) {
		if (!f->roles[i].known)
			continue;
		metrics_sample(m);
		metrics_label(m, "role", str_of(role_names[i]));
		metrics_u64(m, value(&f->roles[i]));
	}
}

static void
roles(struct metrics *m, const struct facts *f)
{
	family(m, "role_up", METRICS_GAUGE, "whether the process is there and ready");
	of_roles(m, f, is_up);
	family(m, "role_restarts_total", METRICS_COUNTER, "deaths that the supervisor made good");
	of_roles(m, f, restarts);
}

static void
worker_label(struct metrics *m, unsigned i)
{
	char text[16];

	snprintf(text, sizeof(text), "%u", i);
	metrics_label(m, "worker", str_of(text));
}

static void
rings(struct metrics *m, const struct facts *f)
{
	const struct snapshot_part *parts = f->workers->parts;
	unsigned i, k;

	family(m, "ring_used_bytes", METRICS_GAUGE,
	    "in the ring of a worker to a role, not yet finished with");
	for (i = 0; i < f->workers->nparts; i++) {
		for (k = 0; k < PEER_COUNT; k++) {
			metrics_sample(m);
			worker_label(m, i);
			metrics_label(m, "role", str_of(role_names[k]));
			metrics_u64(m, parts[i].ring_bytes[k]);
		}
	}
	family(m, "ring_listed_bytes", METRICS_GAUGE, "that found no room in a ring and wait for it");
	for (i = 0; i < f->workers->nparts; i++) {
		metrics_sample(m);
		worker_label(m, i);
		metrics_u64(m, parts[i].waiting_bytes);
	}
}

static void
waiting(struct metrics *m, const struct facts *f)
{
	static const char *const names[SNAPSHOT_WAITS] = { [WAIT_RING] = "ring", [WAIT_ROLE] = "role",
		[WAIT_STALL] = "slow_receiver", [WAIT_AUTH] = "authentication" };
	unsigned i, k;

	family(m, "waiting_connections", METRICS_GAUGE,
	    "that wait for what is named before they are read again");
	for (i = 0; i < f->workers->nparts; i++) {
		for (k = 0; k < SNAPSHOT_WAITS; k++) {
			metrics_sample(m);
			worker_label(m, i);
			metrics_label(m, "for", str_of(names[k]));
			metrics_u64(m, f->workers->parts[i].waiting[k]);
		}
	}
}

static void
workers(struct metrics *m, const struct facts *f)
{
	unsigned i;

	family(m, "worker_connections", METRICS_GAUGE, "open, by worker thread");
	for (i = 0; i < f->workers->nparts; i++) {
		metrics_sample(m);
		worker_label(m, i);
		metrics_u64(m, f->workers->parts[i].conns_open);
	}
	family(m, "worker_dropped_messages_total", METRICS_COUNTER,
	    "for want of memory or of room towards another thread");
	for (i = 0; i < f->workers->nparts; i++) {
		metrics_sample(m);
		worker_label(m, i);
		metrics_u64(m, f->workers->parts[i].stats.dropped);
	}
	family(m, "link_dropped_messages_total", METRICS_COUNTER,
	    "from other servers, for which natsd-js or natsd-raft had no room");
	metrics_sample(m);
	metrics_u64(m, facts_worker_stats(f).overrun);
}

static void
discards(struct metrics *m, const struct facts *f)
{
	family(m, "discarded_messages_total", METRICS_COUNTER, "dropped on purpose, by reason");
	for (enum discard_reason why = 0; why < DISCARD_REASONS; why++) {
		uint64_t sum = 0;

		for (unsigned i = 0; i < f->workers->nparts; i++)
			sum += f->workers->parts[i].stats.discarded[why];
		metrics_sample(m);
		metrics_label(m, "reason", str_of(discard_label(why)));
		metrics_u64(m, sum);
	}
}

static void
rate_sample(struct metrics *m, const struct rate_rule *r)
{
	metrics_sample(m);
	metrics_label(m, "kind", str_of(rate_kind_name(r->kind)));
	metrics_label(m, "name", r->name);
}

static void
rate_limits(struct metrics *m, const struct rate_limits *all)
{
	if (all->rules.n == 0)
		return;
	family(m, "rate_limit_held_seconds_total", METRICS_COUNTER, "that publishers have waited for the limit");
	for (size_t i = 0; i < all->rules.n; i++) {
		rate_sample(m, &all->rules.at[i]);
		metrics_num(m, (double)all->at[i]->held_us / 1e6);
	}
	family(m, "rate_limit_held_connections", METRICS_GAUGE, "that the limit is slowing down");
	for (size_t i = 0; i < all->rules.n; i++) {
		rate_sample(m, &all->rules.at[i]);
		metrics_u64(m, all->at[i]->contenders);
	}
}

static void
disk(struct metrics *m, const struct facts *f)
{
	if (f->usage.disk_bytes == 0)
		return;
	family(m, "disk_size_bytes", METRICS_GAUGE, "of the file system that holds the file streams");
	metrics_sample(m);
	metrics_u64(m, f->usage.disk_bytes);
	family(m, "disk_free_bytes", METRICS_GAUGE, "on that file system");
	metrics_sample(m);
	metrics_u64(m, f->usage.disk_free_bytes);
}

static void
certificates(struct metrics *m, const struct facts *f)
{
	struct str rest = str_of(f->o->tls_expiries);
	struct tls_expiry x;

	if (rest.n == 0)
		return;
	family(m, "tls_expiry_timestamp_seconds", METRICS_GAUGE,
	    "when the first certificate of a file in use expires");
	while (tls_expiry_next(&rest, &x)) {
		metrics_sample(m);
		metrics_label(m, "block", x.block);
		metrics_label(m, "kind", x.kind);
		metrics_label(m, "file", x.file);
		metrics_i64(m, x.at_s);
	}
}

static uint64_t
figure(struct json_value v)
{
	uint64_t n;

	return (num_parse_u64(v.text, 0, UINT64_MAX, &n) == 0 ? n : 0);
}

static void
durations(struct metrics *m, struct json_value histogram, const char *total_key)
{
	struct json_value counts = pick_path(histogram, "counts"), count;
	uint64_t sum = 0;
	char bound[32];
	size_t at = 0;

	for (unsigned i = 0; i <= TURN_BUCKETS && pick_next(counts, &at, &count); i++) {
		if (i < TURN_BUCKETS)
			snprintf(bound, sizeof(bound), "%g", (double)turn_bucket_us[i] / 1e6);
		metrics_part(m, "_bucket");
		metrics_label(m, "le", i < TURN_BUCKETS ? str_of(bound) : STR("+Inf"));
		metrics_u64(m, sum += figure(count));
	}
	metrics_part(m, "_sum");
	metrics_num(m, (double)figure(pick_path(histogram, total_key)) / 1e9);
	metrics_part(m, "_count");
	metrics_u64(m, sum);
}

static void
turns_and_commits(struct metrics *m, struct json_value report)
{
	family(m, "jetstream_turn_cpu_max_seconds", METRICS_GAUGE, "the longest turn of this natsd-js process");
	metrics_sample(m);
	metrics_num(m, (double)figure(pick_path(report, "turns.max_ns")) / 1e9);
	family(m, "jetstream_turn_cpu_seconds", METRICS_HISTOGRAM, "processor time of each turn of natsd-js");
	durations(m, pick_path(report, "turns"), "cpu_ns");
	if (pick_path(report, "commits").kind != JSON_OBJECT)
		return;
	family(m, "jetstream_commit_seconds", METRICS_HISTOGRAM, "from submitting a commit of the file store until it is written");
	durations(m, pick_path(report, "commits"), "total_ns");
}

static void
jetstream(struct metrics *m, const struct facts *f)
{
	uint64_t unstored = 0;

	for (unsigned i = 0; i < f->workers->nparts; i++)
		unstored += f->workers->parts[i].stats.unstored;
	family(m, "client_dropped_messages_total", METRICS_COUNTER,
	    "from clients, for which natsd-js had no room");
	metrics_sample(m);
	metrics_u64(m, unstored);
	if (f->js_report == NULL)
		return;
	family(m, "jetstream_refused_requests_total", METRICS_COUNTER, "because their queue was full");
	metrics_sample(m);
	metrics_u64(m, figure(pick_path(js_report(f), "refused")));
	family(m, "jetstream_stale_requests_total", METRICS_COUNTER, "kept for too long during a restart, and dropped");
	metrics_sample(m);
	metrics_u64(m, figure(pick_path(js_report(f), "stale")));
	family(m, "jetstream_evicted_messages_total", METRICS_COUNTER, "removed below max_bytes because the disk was full");
	metrics_sample(m);
	metrics_u64(m, figure(pick_path(js_report(f), "evicted_messages")));
	family(m, "jetstream_key_rotation_running", METRICS_GAUGE, "1 until no file needs another key than the configured one");
	metrics_sample(m);
	metrics_u64(m, str_eq(pick_path(js_report(f), "key_rotation.state").text, STR("\"running\"")));
	family(m, "jetstream_key_rotation_bytes_total", METRICS_COUNTER, "rewritten with the configured key");
	metrics_sample(m);
	metrics_u64(m, figure(pick_path(js_report(f), "key_rotation.rewritten_bytes")));
	family(m, "jetstream_waiting_requests", METRICS_GAUGE, "in the queues of streams and accounts");
	metrics_sample(m);
	metrics_u64(m, figure(pick_path(js_report(f), "waiting")));
	family(m, "jetstream_spilled_bytes", METRICS_GAUGE, "of waiting requests that have left their ring");
	metrics_sample(m);
	metrics_u64(m, figure(pick_path(js_report(f), "spilled_bytes")));
	turns_and_commits(m, js_report(f));
}

void
page_metrics_natsd(struct metrics *m, const struct facts *f)
{
	family(m, "build_info", METRICS_GAUGE, "always 1");
	metrics_sample(m);
	metrics_label(m, "version", STR(PACKAGE_VERSION));
	metrics_label(m, "commit", str_of(version_commit));
	metrics_u64(m, 1);
	roles(m, f);
	family(m, "reload_failed", METRICS_GAUGE, "1 if the last reload was refused");
	metrics_sample(m);
	metrics_u64(m, f->usage.reload_failed);
	family(m, "supervisor_outdated", METRICS_GAUGE, "1 if another supervisor is installed");
	metrics_sample(m);
	metrics_u64(m, (f->usage.outdated & ROLE_SUPERVISOR) != 0);
	disk(m, f);
	certificates(m, f);
	rings(m, f);
	waiting(m, f);
	workers(m, f);
	if (f->o->jetstream)
		jetstream(m, f);
	discards(m, f);
	rate_limits(m, &f->settings->rates);
	family(m, "closed_connections_total", METRICS_COUNTER, "that are gone");
	metrics_sample(m);
	metrics_u64(m, f->closed_total);
	family(m, "log_dropped_lines_total", METRICS_COUNTER, "that the log could not take");
	metrics_sample(m);
	metrics_u64(m, f->usage.log_dropped);
}
