/*
 * trace - what a run reports: the lines of its history, their digest, and its verdict.
 *
 * A run is a process of its own that ends with the first violation, so little in it is ever freed.
 */
#ifndef SIM_CLUSTER_TRACE_H
#define SIM_CLUSTER_TRACE_H

#include <stddef.h>
#include <stdint.h>

#define PRINTF_LIKE(format_at) __attribute__((format(printf, format_at, (format_at) + 1)))

#define RULE_MAX 32
#define TOPIC_MAX 32

struct verdict {
	char rule[RULE_MAX];   /* the one that was violated; empty: none */
	char topic[TOPIC_MAX]; /* the stream that this concerns; may be empty */
	char text[2048];
	uint64_t digest; /* of the whole history */
	uint64_t steps, requests;
	int64_t virtual_ns;
};

enum trace_level {
	TRACE_NOTHING,
	TRACE_EVENTS,	/* faults, requests and replies, and the servers' logs */
	TRACE_MESSAGES, /* also what natsd-js and natsd-raft publish */
};

struct trace_options {
	enum trace_level level;
	const char *topic;   /* prints only the lines with this topic or none; empty: all */
	const char *ignored; /* rules whose violation ends no run, between commas */
};

/* trace_begin - the verdict is written to *verdict, which the parent process reads. */
void trace_begin(const struct trace_options *, struct verdict *verdict);
struct verdict *trace_verdict(void);

/* trace - one line of the history.  topic: the name of a stream, or NULL. */
void trace(const char *topic, const char *format, ...) PRINTF_LIKE(2);
enum trace_level trace_level(void);

/* trace_bytes - adds to the digest what is too much to be printed. */
void trace_bytes(const void *, size_t);

/* violation - ends the run, unless that rule is ignored. */
void violation(const char *rule, const char *topic, const char *format, ...) PRINTF_LIKE(3);

/* trace_end - ends the run with the verdict as it stands. */
void trace_end(void) __attribute__((noreturn));

/* Memory for the rest of the run: zeroed; formatted. */
void *allocate(size_t);
char *text_of(const char *format, ...) PRINTF_LIKE(1);

/* seconds_of - a virtual time as the trace shows it. */
double seconds_of(int64_t ns);

#endif
