/*
 * trace - what a run reports: the lines of its history, their digest, and its verdict.
 *
 * A run is a process of its own that ends with the first violation, so little in it is ever freed.
 */
#ifndef SIM_CLUSTER_TRACE_H
#define SIM_CLUSTER_TRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tests/sim/cluster/world/rules.h"

#define PRINTF_LIKE(format_at) __attribute__((format(printf, format_at, (format_at) + 1)))

#define TOPIC_MAX 32

struct verdict {
	enum rule rule;	       /* the one that was violated */
	char topic[TOPIC_MAX]; /* the stream that this concerns; may be empty */
	char text[2048];
	uint64_t digest; /* of the whole history */
	uint64_t steps, requests;
	int64_t virtual_ns;
	struct tally tallies[RULES];
};

enum trace_level {
	TRACE_NOTHING,
	TRACE_EVENTS,	/* faults, requests and replies, and the servers' logs */
	TRACE_MESSAGES, /* also what natsd-js and natsd-raft publish */
};

struct trace_options {
	enum trace_level level;
	const char *topic; /* prints only the lines with this topic or none; empty: all */
};

/* trace_begin - the verdict is written to *verdict, which the parent process reads. */
void trace_begin(const struct trace_options *, struct verdict *verdict);
struct verdict *trace_verdict(void);

/* trace - one line of the history.  topic: the name of a stream, or NULL. */
void trace(const char *topic, const char *format, ...) PRINTF_LIKE(2);
enum trace_level trace_level(void);

/* trace_bytes - adds to the digest what is too much to be printed. */
void trace_bytes(const void *, size_t);

/* JUDGE - counts a judgement of the rule, and ends the run with that text if it is wrong.
 * JUDGE_UNLESS - the same for a rule that faults can excuse. */
#define JUDGE(rule, topic, is_wrong, ...) JUDGE_UNLESS(false, rule, topic, is_wrong, __VA_ARGS__)
#define JUDGE_UNLESS(has_excuse, rule, topic, is_wrong, ...) \
	(rule_is_violated(rule, is_wrong, has_excuse) ? violation(rule, topic, __VA_ARGS__) : (void)0)

/* rule_count - counts the judgement; true: it is a violation.  violation - ends the run. */
bool rule_count(enum rule, bool is_wrong, bool has_excuse);
[[noreturn]] void violation(enum rule, const char *topic, const char *format, ...) PRINTF_LIKE(3);

/* Inline, so that an analyser knows that a violation's text is made only for a wrong result. */
static inline bool
rule_is_violated(enum rule rule, bool is_wrong, bool has_excuse)
{
	return (rule_count(rule, is_wrong, has_excuse) && is_wrong);
}

/* trace_end - ends the run with the verdict as it stands. */
[[noreturn]] void trace_end(void);

/* Memory for the rest of the run: zeroed; formatted. */
void *allocate(size_t);
char *text_of(const char *format, ...) PRINTF_LIKE(1);

/* seconds_of - a virtual time as the trace shows it. */
double seconds_of(int64_t ns);

#endif
