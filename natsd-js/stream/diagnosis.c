#include "config.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/subject/subject.h"
#include "natsd-js/stream/diagnosis.h"
#include "natsd-js/stream/verdict.h"

#define DIAGNOSIS_STEPS 8u
#define PAIRS_MAX 256u /* most comparisons of a filter with a stream subject */

static const struct {
	const char *code;
	enum reader_state state;
} causes[] = {
#define CAUSE_ROW(NAME, code, state) { code, READER_##state },
	CAUSE_LIST(CAUSE_ROW)
#undef CAUSE_ROW
};

bool
diagnose(struct diagnosis *d, enum cause cause, int64_t since_wall, const char *fmt, ...)
{
	va_list args;

	d->cause = cause;
	d->since_wall = since_wall;
	va_start(args, fmt);
	vsnprintf(d->reason, sizeof(d->reason), fmt, args);
	va_end(args);
	steps_take(DIAGNOSIS_STEPS);
	return (true);
}

enum reader_state
diagnosis_state(const struct diagnosis *d)
{
	return (causes[d->cause].state);
}

void
diagnosis_write(struct json_out *j, const struct diagnosis *d)
{
	json_key(j, "natsd");
	json_object_begin(j);
	json_kstr(j, "code", str_of(causes[d->cause].code));
	json_kstr(j, "reason", str_of(d->reason));
	if (d->since_wall != 0)
		json_ktime(j, "since", (struct wall){ .ns = d->since_wall }, false);
	json_kbool_oe(j, "held_up", diagnosis_state(d) != READER_FINE);
	json_object_end(j);
}

int64_t
diagnosis_wall(const struct jetstream *js, int64_t at)
{
	return (at == 0 ? 0 : js->wall - (js->now - at));
}

int64_t
diagnosis_round(int64_t ns)
{
	return (ns < 0 ? 0 : ns - ns % (ns < NS_PER_S ? NS_PER_MS : NS_PER_S));
}

/* ---- causes in the stream ---- */

static enum cause
cause_of(const char *write_error)
{
	return (strcasestr(write_error, "no space left") != NULL ? CAUSE_DISK_FULL : CAUSE_DISK_ERROR);
}

bool
stream_diagnose_hang(const struct js_stream *s, struct diagnosis *d)
{
	struct verdict v = verdict_on_store(s);

	return ((v.state == FITNESS_READS_HANG || v.state == FITNESS_WRITES_HANG) &&
	    diagnose(d, CAUSE_DISK_STALLED, diagnosis_wall(s->js, v.since), "The disk does not complete its %s.",
	    v.state == FITNESS_READS_HANG ? "reads" : "writes"));
}

bool
stream_diagnose_store(const struct js_stream *s, struct diagnosis *d)
{
	struct verdict v = verdict_on_writing(s);

	if (!v.records_nothing)
		return (stream_diagnose_hang(s, d));
	if (v.state == FITNESS_FENCED)
		return (diagnose(d, cause_of(v.reason), 0, "The store cannot write: %s.", v.reason));
	return (diagnose(d, CAUSE_DISK_FULL, 0, "The disk is full, and the store can record nothing."));
}

bool
stream_diagnose_intake(const struct js_stream *s, struct diagnosis *d)
{
	struct verdict v = verdict_on_writing(s);

	if (v.state == FITNESS_FENCED)
		return (diagnose(d, cause_of(v.reason), 0, "The stream takes no new messages: %s.", v.reason));
	return (v.state == FITNESS_FULL &&
	    diagnose(d, CAUSE_DISK_FULL, 0, "The disk is full, so the stream takes no new messages."));
}

/* Whether none of the filters can match a subject of the stream; if so, fills in `d`.  A stream
 * with sources, a mirror or a transform may hold any subject, so it is not checked. */
bool
stream_diagnose_filters(const struct js_stream *s, const struct str *filters, unsigned n, struct diagnosis *d)
{
	const struct json_strs *subjects = &s->config->subjects;

	if (n == 0 || subjects->n == 0 || s->sources.count > 0 || s->config->subject_transform != NULL ||
	    (uint64_t)n * subjects->n > PAIRS_MAX)
		return (false);
	steps_take(n * subjects->n);
	for (unsigned i = 0; i < n; i++)
		for (unsigned k = 0; k < subjects->n; k++)
			if (subject_collide(filters[i], subjects->list[k]))
				return (false);
	return (diagnose(d, CAUSE_FILTER_MISMATCH, 0,
	    "The filter (" STR_FMT "%s) cannot match the subjects of the stream %s (" STR_FMT "%s).", STR_ARG(filters[0]),
	    n > 1 ? ", ..." : "", s->name.p, STR_ARG(subjects->list[0]), subjects->n > 1 ? ", ..." : ""));
}
