/* Metrics for the server's problems (problem/survey.h), and for the consumers, mirrors and sources
 * that cannot make progress, by cause. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-front/monitor/page/js_report.h"
#include "natsd-front/monitor/page/page_metrics.h"
#include "natsd-front/monitor/problem/survey.h"

#define TALLY_MAX ((size_t)1 << 20)

struct count { /* how many consumers, mirrors or sources (`kind`) are stuck for one cause */
	const char *kind;
	char *code;
	uint64_t n;
};

struct held_up {
	struct buf counts; /* array of struct count */
	bool failed;
};

/* ---- the server's problems ---- */

static void
write_causes(struct metrics *m, const struct survey *s, bool hints)
{
	for (enum problem p = 0; p < PROBLEMS; p++) {
		if ((problem_rows[p].severity == SEVERITY_HINT) != hints)
			continue;
		metrics_sample(m);
		metrics_label(m, "cause", str_of(problem_rows[p].cause));
		metrics_u64(m, s->of[p].count);
	}
}

static void
write_replicas(struct metrics *m, const struct findings *found, const char *state)
{
	for (unsigned i = 0; i < found->n; i++) {
		metrics_sample(m);
		metrics_label(m, "state", str_of(state));
		metrics_label(m, "peer", found->listed[i].subject);
		metrics_u64(m, found->listed[i].count);
	}
}

static void
write_survey(struct metrics *m, const struct survey *s)
{
	metrics_family(m, "natsd", STR("problems"), METRICS_GAUGE, "that an operator should act on, by cause");
	write_causes(m, s, false);
	metrics_family(m, "natsd", STR("hints"), METRICS_GAUGE, "that need no action, by cause");
	write_causes(m, s, true);
	metrics_family(m, "natsd", STR("state"), METRICS_GAUGE, "1 for the verdict of the status page");
	for (enum severity worst = 0; worst < SEVERITIES; worst++) {
		metrics_sample(m);
		metrics_label(m, "state", str_of(state_names[worst]));
		metrics_u64(m, worst == survey_worst(s) ? 1 : 0);
	}
	if (s->of[PROBLEM_REPLICA_OFFLINE].n + s->of[PROBLEM_REPLICA_LAGGING].n == 0)
		return;
	metrics_family(m, "natsd", STR("jetstream_troubled_replicas"), METRICS_GAUGE, "on another server, in this server's groups");
	write_replicas(m, &s->of[PROBLEM_REPLICA_OFFLINE], "offline");
	write_replicas(m, &s->of[PROBLEM_REPLICA_LAGGING], "lagging");
}

/* ---- consumers, mirrors and sources that are stuck ---- */

static struct count *
counts_of(const struct held_up *h, size_t *n)
{
	*n = h->counts.len / sizeof(struct count);
	return ((struct count *)(void *)h->counts.data);
}

static void
count_reader(struct held_up *h, const char *kind, struct json_value reader)
{
	struct json_value diagnosis = pick(reader, "natsd");
	size_t n;
	struct count *all = counts_of(h, &n), first = { .kind = kind, .n = 1 };

	if (!pick_bool(diagnosis, "held_up") || (first.code = js_text(pick(diagnosis, "code"))) == NULL)
		return;
	for (size_t i = 0; i < n; i++)
		if (strcmp(all[i].kind, kind) == 0 && strcmp(all[i].code, first.code) == 0) {
			all[i].n++;
			free(first.code);
			return;
		}
	if (buf_add(&h->counts, &first, sizeof(first)) != 0) {
		free(first.code);
		h->failed = true;
	}
}

static void
count_stream(struct held_up *h, struct json_value stream)
{
	struct json_value consumers = pick(stream, "consumer_detail"), sources = pick(stream, "sources"), each;

	if (pick_bool(stream, "orphan"))
		return;
	count_reader(h, "mirror", pick(stream, "mirror"));
	for (size_t at = 0; pick_next(sources, &at, &each);)
		count_reader(h, "source", each);
	for (size_t at = 0; pick_next(consumers, &at, &each);)
		count_reader(h, "consumer", each);
}

static void
write_held_up(struct metrics *m, struct json_value accounts)
{
	struct held_up h = { .counts = BUF_INIT(TALLY_MAX) };
	struct json_value account, stream;
	struct count *all;
	size_t n;

	for (size_t at = 0; pick_next(accounts, &at, &account);) {
		struct json_value streams = pick(account, "stream_detail");

		for (size_t next = 0; pick_next(streams, &next, &stream);)
			count_stream(&h, stream);
	}
	all = counts_of(&h, &n);
	if (n > 0)
		metrics_family(m, "natsd", STR("jetstream_held_up"), METRICS_GAUGE, "consumers, mirrors and sources that cannot go on");
	for (size_t i = 0; i < n; i++) {
		metrics_sample(m);
		metrics_label(m, "kind", str_of(all[i].kind));
		metrics_label(m, "cause", str_of(all[i].code));
		metrics_u64(m, all[i].n);
		free(all[i].code);
	}
	buf_free(&h.counts);
	m->failed |= h.failed;
}

void
page_metrics_problems(struct metrics *m, const struct facts *f)
{
	struct survey survey = { .is_partial = false };

	m->failed |= survey_take(&survey, f) != 0;
	write_survey(m, &survey);
	survey_free(&survey);
	write_held_up(m, pick(js_report(f), "account_details"));
}
