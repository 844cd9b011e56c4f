/*
 * The removals that an atomic batch causes.  From the first message whose removals have to wait, two tasks name the
 * rest of the batch and read from its messages what is to be done: first the purges, then the limits.
 */
#include "config.h"

#include <errno.h>
#include <strings.h>

#include "common/text/header.h"
#include "natsd-js/stream/headers.h"
#include "natsd-js/stream/task_priv.h"

#define MESSAGE_STEPS 4u

bool
task_waits_for_batch(const struct js_stream *s)
{
	return (s->batch_bytes > 0 && (js_stream_is_busy(s) || !lane_has_room(s->lane, s->batch_bytes)));
}

bool
task_covers_message(struct js_stream *s, uint64_t seq)
{
	if (s->batch_bytes == 0 || (s->batch_end != 0 && !task_waits_for_batch(s)))
		return (false);
	if (s->batch_end != 0) {
		task_enqueue(s, &(struct task){ .kind = TASK_ROLL_UPS, .keep = seq, .seq = s->batch_end, .overtakes = true });
		task_enqueue(s, &(struct task){ .kind = TASK_LIMITS, .keep = seq, .seq = s->batch_end });
	}
	s->batch_end = 0;
	return (true);
}

static bool
is_word(struct str value, const char *word)
{
	return (value.n == strlen(word) && strncasecmp(value.p, word, value.n) == 0);
}

/* false: a part of that is queued. */
static bool
purge_for(struct js_stream *s, const struct store_message *m)
{
	struct str roll_up = header_get(m->headers, STR("Nats-Rollup"));
	bool done = true;

	if (str_eq(header_get(m->headers, STR("Nats-Schedule-Next")), STR("purge")))
		done = task_purge_ahead(s, headers_purge_filter(m, header_get(m->headers, STR("Nats-Scheduler"))), m->seq);
	if (is_word(roll_up, "sub") || is_word(roll_up, "all"))
		done &= task_purge_ahead(s, is_word(roll_up, "all") ? FILTER_ALL : headers_purge_filter(m, m->subject), m->seq);
	return (done);
}

/* A message that is gone has been replaced by a later one, or was not stored. */
static enum result
take_next(struct js_stream *s, struct task *t, struct arena *memory, struct err *err)
{
	struct store_message m;
	enum result r = STORE_TRY(stream_load(s->stored, t->keep, &m, err));

	if (r != RESULT_OK) {
		t->keep += r == RESULT_NONE || r == RESULT_DAMAGED;
		return (r == RESULT_NONE || r == RESULT_DAMAGED ? RESULT_OK : r);
	}
	m.subject = must_copy(memory, m.subject);
	if (t->kind == TASK_LIMITS) {
		t->keep += (r = task_limits_slice(s, &m.subject, err)) == RESULT_OK;
		return (r);
	}
	m.headers = must_copy(memory, m.headers);
	t->keep++;
	return (purge_for(s, &m) ? RESULT_OK : RESULT_AGAIN);
}

enum result
task_batch_slice(struct js_stream *s, struct task *t, struct err *err)
{
	enum result r = RESULT_OK;

	if (t->kind == TASK_ROLL_UPS && !STAILQ_EMPTY(&s->blocked_tasks)) { /* or each of its purges might join that list */
		errno = EAGAIN;
		return (result_of(err_sys(err, "finish an earlier removal")));
	}
	while (r == RESULT_OK && t->keep < t->seq) {
		struct arena memory = ARENA_INIT;

		steps_take(MESSAGE_STEPS);
		if ((r = take_next(s, t, &memory, err)) == RESULT_OK && t->keep < t->seq)
			r = lane_may_go_on(s->lane);
		arena_free(&memory);
	}
	return (r);
}
