/*
 * simulate - runs a JetStream cluster from seeds.  README.md describes the words that it takes.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "tests/sim/cluster/jobs.h"
#include "tests/sim/cluster/plan.h"

struct campaign {
	const char *command, *programs;
	uint64_t seed, seeds;
	uint64_t jobs; /* seeds that run at the same time */
	bool survey; /* a failing seed gets one line, and the next one follows */
	bool tally;  /* the judgements of each rule are printed in the end */
	bool twice;  /* each seed runs twice, and fails only if its histories differ */
	char **words;
};

static uint64_t ended_by[RULES]; /* seeds */

static bool
take_number(const char *word, struct str name, uint64_t *number)
{
	return (str_starts(str_of(word), name) &&
	    num_parse_u64(str_of(word + name.n), 0, UINT32_MAX, number) == 0);
}

static bool
parse_words(struct campaign *c)
{
	for (char **word = c->words; *word != NULL; word++) {
		if (strcmp(*word, "survey") == 0) {
			c->survey = true;
		} else if (strcmp(*word, "tally") == 0) {
			c->tally = true;
		} else if (strcmp(*word, "twice") == 0) {
			c->twice = true;
		} else if (!take_number(*word, STR("seed="), &c->seed) &&
		    !take_number(*word, STR("seeds="), &c->seeds) &&
		    !take_number(*word, STR("jobs="), &c->jobs) && !plan_is_word(*word)) {
			fprintf(stderr,
			    "simulate: cannot use \"%s\"; see tests/sim/cluster/README.md\n",
			    *word);
			return (false);
		}
	}
	return (true);
}

static void
explain(const struct campaign *c, uint64_t seed, enum rule violated)
{
	struct plan small = plan_shrink(plan_make(seed, c->words), violated, c->programs);
	struct verdict v = plan_run(&small, c->programs);

	small.trace.level = TRACE_EVENTS;
	small.trace.topic = v.topic;
	(void)plan_run(&small, c->programs);
	printf("%s: %s\nShrunk to:\n\t%s %s\n", rule_name(v.rule), v.text, c->command, plan_words(&small));
}

static void
add_up(struct verdict *total, const struct verdict *v)
{
	total->digest = total->digest * 31 + v->digest;
	total->steps += v->steps;
	total->requests += v->requests;
	total->virtual_ns += v->virtual_ns;
	for (unsigned rule = 0; rule < RULES; rule++) {
		total->tallies[rule].judged += v->tallies[rule].judged;
		total->tallies[rule].excusable += v->tallies[rule].excusable;
		total->tallies[rule].excused += v->tallies[rule].excused;
	}
	ended_by[v->rule]++;
}

static void
print_tallies(const struct verdict *total, uint64_t off)
{
	printf("%-12s %10s %10s %10s %10s\n", "rule", "judged", "excusable", "excused", "violated");
	for (unsigned rule = RULE_NONE + 1; rule < RULES; rule++) {
		const struct tally *t = &total->tallies[rule];

		if (rule != RULE_SIMULATOR)
			printf("%-12s %10" PRIu64 " %10" PRIu64 " %10" PRIu64 " %10" PRIu64 "%s\n", rule_name(rule), t->judged,
			    t->excusable, t->excused, ended_by[rule], (off & RULE_BIT(rule)) != 0 ? " (off)" : "");
	}
}

static struct seed_result
run_seed(const void *campaign, uint64_t seed)
{
	const struct campaign *c = campaign;
	struct plan p = plan_make(seed, c->words);
	struct seed_result r = { .verdict = plan_run(&p, c->programs) };

	r.has_two_histories = c->twice && plan_run(&p, c->programs).digest != r.verdict.digest;
	return (r);
}

static bool
passes(const struct campaign *c, uint64_t seed, const struct seed_result *r)
{
	struct plan p = plan_make(seed, c->words);
	const struct verdict *v = &r->verdict;

	if (r->has_two_histories) {
		printf("seed %" PRIu64 " has two histories\n\t%s\n", seed, plan_words(&p));
		return (false);
	}
	if (v->rule == RULE_NONE || (p.off & RULE_BIT(v->rule)) != 0 || c->twice)
		return (true);
	printf("seed %" PRIu64 " fails, %s%s%s: %s\n\t%s\n", seed, rule_name(v->rule),
	    v->topic[0] != '\0' ? " in " : "", v->topic, v->text, plan_words(&p));
	return (false);
}

static bool
run_campaign(const struct campaign *c)
{
	struct plan first = plan_make(c->seed, c->words);
	bool is_traced = first.trace.level != TRACE_NOTHING;
	struct jobs jobs = { .run = run_seed, .context = c, .first_seed = c->seed, .seeds = c->seeds,
		.count = is_traced ? 1 : (unsigned)MAX(1, MIN(MIN(c->jobs, c->seeds), JOBS_MAX)) };
	struct verdict total = { .digest = 0 };
	struct seed_result last;
	uint64_t done = 0, failed = 0;

	jobs_begin(&jobs);
	while (done < c->seeds && (failed == 0 || c->survey)) {
		last = jobs_next(&jobs);
		add_up(&total, &last.verdict);
		failed += !passes(c, c->seed + done++, &last);
	}
	jobs_end(&jobs);
	if (failed > 0 && !c->survey && !c->twice && !is_traced)
		explain(c, c->seed + done - 1, last.verdict.rule);
	if (c->tally)
		print_tallies(&total, first.off);
	printf("%" PRIu64 " seeds, %" PRIu64 " failed, %" PRIu64 " ended by a rule that is off: %" PRIu64 " requests and %" PRIu64
	    " steps in %" PRId64 " virtual seconds, digest %016" PRIx64 "\n", done, failed,
	    c->twice ? 0 : done - failed - ended_by[RULE_NONE], total.requests, total.steps, total.virtual_ns / 1000000000, total.digest);
	return (failed == 0);
}

int
main(int argc, char *argv[])
{
	struct campaign c = { .command = argv[0], .seed = 1, .seeds = 1, .jobs = 1, .words = argv + (argc > 0) };
	char *self = realpath("/proc/self/exe", NULL);

	if (self == NULL || !parse_words(&c))
		return (2);
	c.programs = dirname(self);
	setlinebuf(stdout);
	return (run_campaign(&c) ? 0 : 1);
}
