#include "config.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "tests/sim/cluster/world/schedule.h"
#include "tests/sim/cluster/world/trace.h"

#define LINE_MAX_BYTES 700

static struct trace_options options;
static struct verdict *verdict;

void
trace_begin(const struct trace_options *o, struct verdict *v)
{
	options = *o;
	verdict = v;
}

struct verdict *
trace_verdict(void)
{
	return (verdict);
}

enum trace_level
trace_level(void)
{
	return (options.level);
}

double
seconds_of(int64_t ns)
{
	return ((double)(ns - TIME_ORIGIN) / 1e9);
}

void
trace_bytes(const void *bytes, size_t n)
{
	verdict->digest = XXH3_64bits_withSeed(bytes, n, verdict->digest + (uint64_t)now());
}

void
trace(const char *topic, const char *format, ...)
{
	char line[LINE_MAX_BYTES];
	va_list ap;

	if (options.level == TRACE_NOTHING ||
	    (topic != NULL && options.topic[0] != '\0' && strcmp(topic, options.topic) != 0))
		return;
	va_start(ap, format);
	vsnprintf(line, sizeof(line), format, ap);
	va_end(ap);
	for (char *p = line; *p != '\0'; p++)
		if (*p < ' ' || *p > '~')
			*p = *p == '\r' || *p == '\n' ? ' ' : '?';
	printf("%10.6f %s\n", seconds_of(now()), line);
}

const char *
rule_name(unsigned rule)
{
#define RULE_NAME(NAME, name) name,
	static const char *const names[] = { "", RULE_LIST(RULE_NAME) NULL };

	return (names[rule]);
}

bool
rule_count(enum rule rule, bool is_wrong, bool has_excuse)
{
	struct tally *t = &verdict->tallies[rule];

	t->judged++;
	t->excusable += has_excuse;
	t->excused += has_excuse && is_wrong;
	return (is_wrong && !has_excuse);
}

void
violation(enum rule rule, const char *topic, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(verdict->text, sizeof(verdict->text), format, ap);
	va_end(ap);
	verdict->rule = rule;
	snprintf(verdict->topic, sizeof(verdict->topic), "%s", topic == NULL ? "" : topic);
	trace_end();
}

/* The programs end with it, by their parent-death signal. */
void
trace_end(void)
{
	verdict->virtual_ns = now() - TIME_ORIGIN;
	fflush(stdout);
	_exit(0);
}

void *
allocate(size_t bytes)
{
	void *p = calloc(1, bytes);

	if (p == NULL)
		lockstep_fail("no memory");
	return (p);
}

char *
text_of(const char *format, ...)
{
	va_list ap;
	char *text;

	va_start(ap, format);
	if (vasprintf(&text, format, ap) < 0)
		lockstep_fail("no memory");
	va_end(ap);
	return (text);
}
