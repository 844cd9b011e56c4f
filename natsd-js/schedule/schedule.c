/*
 * The live schedules of a stream.  They are stored under these keys of the stream:
 *
 *	timer/<sequence>	the next time i64, and the subject
 *	timers			present once all stored messages were searched for schedules, which is
 *				needed after a restore or when an existing stream begins to allow them
 */
#include "config.h"

#include <sys/param.h>

#include <stdio.h>

#include "common/base/checksum.h"
#include "common/base/clock_guard.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-js/schedule/schedule.h"

#define KEY_PREFIX STR("timer/")
#define SEARCHED_KEY STR("timers")
/* The longest sleep of a schedule's timer.  When the wall clock is set, all timers are recomputed,
 * but that pass can miss a schedule if others are added or removed meanwhile. */
#define RECHECK_NS (3600 * NS_PER_S)
#define CLOCK_CHECK_NS (5 * NS_PER_S)
#define GRID_NS (4 * NS_PER_MS)
#define SCHEDULE_BYTES 300u /* approximate heap use of a schedule, without its subject */

struct schedule {
	struct js_stream *stream;
	struct timer timer;
	uint64_t seq;
	int64_t at; /* next firing, in ns since the epoch */
	/* If the wall clock was set back after `at` was computed: the next firing by the present
	 * clock.  Otherwise 0. */
	int64_t sooner;
	struct str subject;
};

struct schedules {
	struct timer clock;
	/*
	 * The range of (wall - monotonic time) at which timers were set, to detect a clock change.
	 */
	int64_t least_offset, most_offset;
	/* While all timers are recomputed after a clock change: the position in by_subject.  Else
	 * 0. */
	size_t rearm_at;
	struct js_stream *stream;
	struct id_table by_subject;
	uint64_t seed; /* random hash seed, so that clients cannot make subjects collide */
	struct timer search, prune;
	uint64_t search_at, search_end;
	int64_t fired_until; /* repetitions due up to this wall time have fired on another server */
};

static void on_timer(struct timer *);

static uint64_t
hash_of(const struct js_stream *s, struct str subject)
{
	return (XXH3_64bits_withSeed(subject.p, subject.n, s->schedules->seed));
}

static struct schedule *
find(const struct js_stream *s, struct str subject)
{
	return (id_table_get(&s->schedules->by_subject, hash_of(s, subject)));
}

static struct str
key_of(uint64_t seq, char key[SMALL_KEY_MAX])
{
	struct wr out = wr_of(key, SMALL_KEY_MAX);

	wr_bytes(&out, KEY_PREFIX.p, KEY_PREFIX.n);
	wr_u64(&out, __builtin_bswap64(seq));
	return ((struct str){ key, wr_len(&out) });
}

static struct str
encode(struct str subject, int64_t at, struct buf *value)
{
	char bytes[8];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_u64(&out, (uint64_t)at);
	value->len = 0;
	must(buf_add(value, bytes, sizeof(bytes)) || buf_add_str(value, subject));
	return (buf_str(value));
}

static void
store(const struct schedule *e, bool live)
{
	char key[SMALL_KEY_MAX];

	(void)js_stream_flush(e->stream, key_of(e->seq, key),
	    live ? encode(e->subject, e->at, &e->stream->lane->scratch) : STR_NONE);
}

enum result
schedule_store_detached(struct stream *stored, struct str subject, uint64_t seq, int64_t at,
    struct err *err)
{
	struct buf value = BUF_UNBOUNDED;
	enum result result;
	char key[SMALL_KEY_MAX];

	result = stream_put(stored, key_of(seq, key), encode(subject, at, &value), err);
	buf_free(&value);
	return (result);
}

enum result
schedules_complete_detached(struct stream *stored, struct err *err)
{
	return (stream_put(stored, SEARCHED_KEY, STR("1"), err));
}

/* Sets the timer.  Its time is rounded up to GRID_NS and offset by the sequence, so that schedules
 * that are due together fire in stream order. */
static void
arm(struct schedule *e)
{
	const struct jetstream *js = e->stream->js;
	struct schedules *all = e->stream->schedules;
	int64_t due = e->sooner != 0 ? e->sooner : e->at;
	int64_t at = js->now + (due > js->wall ? earlier_of(due - js->wall, RECHECK_NS) : 0);

	all->least_offset = MIN(all->least_offset, js->wall - js->now);
	all->most_offset = MAX(all->most_offset, js->wall - js->now);
	timer_advance(&e->stream->lane->timers, &all->clock, js->now + CLOCK_CHECK_NS);
	timer_set(&e->stream->lane->timers, &e->timer,
	    (at / GRID_NS + 1) * GRID_NS + (int64_t)(e->seq % GRID_NS));
}

/* Sets the schedule's timer for its next firing, e->at.  If both that time and the stream's highest
 * message timestamp are well in the future, e->at may stem from a wall clock that was wrongly
 * ahead.  The timer then fires at once, so that its callback can correct e->at. */
static void
arm_unchecked(struct schedule *e)
{
	struct js_stream *s = e->stream;
	int64_t plausible = s->js->wall + CLOCK_GUARD_JUMP_NS;

	arm(e);
	if (e->at > plausible && stream_highest_time(s->stored) > plausible)
		timer_advance(&s->lane->timers, &e->timer, s->js->now);
}

/* Periodically checks whether the wall clock was set.  If so, it sets all schedules' timers anew,
 * since they run on the monotonic clock. */
static void
follow_clock(struct timer *t)
{
	struct schedules *all = OWNER_OF(t, struct schedules, clock);
	struct js_stream *s = all->stream;
	int64_t offset = s->js->wall - s->js->now;
	struct schedule *e;

	if (all->by_subject.count > 0)
		timer_set(&s->lane->timers, t, s->js->now + CLOCK_CHECK_NS);
	if (all->rearm_at == 0 && offset - NS_PER_S < all->least_offset && offset + NS_PER_S > all->most_offset)
		return;
	if (all->rearm_at == 0)
		all->least_offset = all->most_offset = offset;
	while ((e = id_table_next(&all->by_subject, &all->rearm_at)) != NULL) {
		if (e->timer.at > s->js->now)
			arm_unchecked(e);
		steps_take(1);
		if (steps_spent()) {
			js_stream_resume(s, t, RESULT_AGAIN);
			return;
		}
	}
	all->rearm_at = 0;
}

static int64_t
heap_bytes(struct str subject)
{
	return ((int64_t)(SCHEDULE_BYTES + 2 * subject.n));
}

static void
count_heap(struct js_stream *s, int64_t bytes)
{
	s->account->schedule_bytes += bytes;
	s->js->schedule_bytes += bytes;
}

/*
 * Whether there is memory for a schedule on this subject; replacing one is always allowed.  An
 * account may use no more of the schedules' memory budget than remains free for other accounts.
 */
bool
schedule_has_room(const struct js_stream *s, struct str subject)
{
	int64_t most = (int64_t)options_budget(s->js->options, INT64_MAX, 8);

	return (s->js->schedule_bytes + s->account->schedule_bytes < most ||
	    (s->schedules != NULL && find(s, subject) != NULL));
}

static struct schedule *
add(struct js_stream *s, struct str subject, uint64_t seq, int64_t at)
{
	struct schedule *e = must_alloc(sizeof(*e) + subject.n);
	char *text = (char *)(e + 1);

	*e = (struct schedule){ s, { .fire = on_timer }, seq, at, 0, str_place(&text, subject) };
	must(id_table_put(&s->schedules->by_subject, hash_of(s, subject), e));
	count_heap(s, heap_bytes(subject));
	arm_unchecked(e);
	return (e);
}

static void
release(struct schedule *e)
{
	count_heap(e->stream, -heap_bytes(e->subject));
	timer_stop(&e->stream->lane->timers, &e->timer);
	free(e);
}

static void
cancel(struct schedule *e)
{
	struct js_stream *s = e->stream;

	store(e, false);
	id_table_remove(&s->schedules->by_subject, hash_of(s, e->subject));
	release(e);
}

int
schedule_announced(struct str next, int64_t *at)
{
	char quoted[JSON_WHEN_MAX + 2], why[JSON_RECORD_WHY_MAX];
	struct json_when when;

	if (next.n == 0 || next.n >= JSON_WHEN_MAX)
		return (-1);
	(void)snprintf(quoted, sizeof(quoted), "\"" STR_FMT "\"", STR_ARG(next));
	if (json_when_read(str_of(quoted), &when, why) != 0)
		return (-1);
	*at = json_when_ns(&when);
	return (0);
}

/* Sets a schedule's next firing from `next`, the Nats-Schedule-Next header of a message that it
 * produced.  Followers need that, and so does a leader that replays its log after a restart. */
static void
follow_leader(struct schedule *e, struct str next)
{
	int64_t at;

	if (e == NULL || schedule_announced(next, &at) != 0 || (!e->stream->standby && at <= e->at))
		return;
	e->at = at;
	e->sooner = 0;
	store(e, true);
	arm_unchecked(e);
}

void
schedules_see(struct js_stream *s, const struct store_message *m)
{
	struct schedule *replaced = find(s, m->subject);
	struct js_headers h;
	bool repeats;
	int64_t at;

	headers_read(&h, m->headers);
	if (replaced != NULL)
		cancel(replaced);
	if ((s->standby || stream_is_replicated(s)) && h.scheduler.n > 0 && h.schedule_next.n > 0)
		follow_leader(find(s, h.scheduler), h.schedule_next);
	if (h.schedule.n > 0 && schedule_next(&h, m->time, m->time, &at, &repeats) == 0)
		store(add(s, m->subject, m->seq, at), true);
}

/* A message is being removed.  If it is a schedule, a timer cancels that soon, since the store must
 * not be changed during a removal. */
void
schedules_lose(struct js_stream *s, uint64_t seq, struct str subject)
{
	struct schedule *e = subject.n == 0 ? NULL : find(s, subject);

	if (subject.n == 0)
		timer_advance(&s->lane->timers, &s->schedules->prune, s->js->now);
	else if (e != NULL && e->seq == seq)
		timer_advance(&s->lane->timers, &e->timer, s->js->now);
}

static bool
take_first_subject(void *subject, struct str key, struct str value)
{
	struct rd in = rd_of(value.p, value.n);

	(void)key;
	(void)rd_u64(&in);
	*(struct str *)subject = rd_bytes(&in, rd_left(&in));
	return (false);
}

void
schedules_erase(struct js_stream *s, uint64_t seq)
{
	struct str subject = STR_NONE;
	char key[SMALL_KEY_MAX];
	struct schedule *e;

	(void)stream_keys_from(s->stored, key_of(seq, key), NULL, take_first_subject, &subject);
	if (subject.n > 0 && (e = find(s, subject)) != NULL && e->seq == seq)
		cancel(e);
}

/*
 * Cancels the schedules whose defining messages lie before the stream's first sequence.  It runs
 * after bulk removals, which do not report each message.
 */
static void
prune(struct timer *t)
{
	struct js_stream *s = OWNER_OF(t, struct schedules, prune)->stream;
	enum result result;

	js_stream_at_work(s, WORK_TIMER);
	while ((result = steps_spent() ? RESULT_AGAIN : js_stream_ready(s, 0)) == RESULT_OK) {
		struct str subject = STR_NONE;
		struct schedule *e;

		(void)stream_keys_from(s->stored, KEY_PREFIX, NULL, take_first_subject, &subject);
		if (subject.n == 0 || (e = find(s, subject)) == NULL || e->seq >= stream_first_seq(s->stored))
			return;
		cancel(e);
	}
	js_stream_resume(s, t, result);
}

/* ---- firing ---- */

static void
keep(struct arena *memory, struct store_message *m)
{
	m->headers = must_copy(memory, m->headers);
	m->payload = must_copy(memory, m->payload);
}

static struct str
copy_headers(const struct schedule *e, const struct js_headers *h, struct str own, struct str next,
    struct arena *memory)
{
	static const char *const dropped[] = { "Nats-Schedule", "Nats-Expected-", "Nats-Msg-Id:",
		"Nats-TTL:", "Nats-Rollup:", NULL };
	struct buf *out = &e->stream->lane->scratch;

	headers_begin(out, headers_without(memory, own, dropped));
	headers_add(out, "Nats-Scheduler", e->subject);
	headers_add(out, "Nats-Schedule-Next", next);
	if (h->schedule_ttl.n > 0)
		headers_add(out, "Nats-TTL", h->schedule_ttl);
	if (h->schedule_rollup.n > 0)
		headers_add(out, "Nats-Rollup", h->schedule_rollup);
	return (must_copy(memory, headers_end(out)));
}

/* Publishes the scheduled message.  RESULT_OK: e->at is the next firing.  RESULT_NONE: the schedule
 * has ended.  Anything else: try again. */
static enum result
fire(struct schedule *e, struct store_message m, struct arena *memory)
{
	struct js_stream *s = e->stream;
	struct store_message sampled;
	char text[JSON_WHEN_MAX];
	enum result r;
	struct js_headers h;
	struct err err;
	bool repeats;
	int64_t next;

	keep(memory, &m);
	headers_read(&h, m.headers);
	if (!subject_valid_publish(h.schedule_target) || str_eq(h.schedule_target, e->subject) ||
	    schedule_next(&h, e->at, s->js->wall, &next, &repeats) != 0)
		return (RESULT_NONE);
	if (h.schedule_source.n > 0 &&
	    (r = STORE_TRY(stream_last(s->stored, h.schedule_source, UINT64_MAX, &sampled, &err))) != RESULT_NONE) {
		if (r != RESULT_OK)
			return (r);
		m = sampled;
		keep(memory, &m);
	}
	m.headers = copy_headers(e, &h, m.headers,
	    repeats ? time_text(next - next % NS_PER_S, text) : STR("purge"), memory);
	if (!lane_has_room(s->lane, m.headers.n + m.payload.n))
		return (WAIT_ROOM);
	if ((r = publish_own(s, h.schedule_target, m.headers, m.payload)) != RESULT_OK)
		return (r);
	/* A one-time schedule has now fired.  On a replicated stream it stays until Raft has
	 * committed the message just published. */
	if (!repeats)
		return (stream_is_replicated(s) ? WAIT_PEER : RESULT_NONE);
	e->at = next;
	store(e, true);
	return (RESULT_OK);
}

void
schedules_follow(struct js_stream *s, int64_t time)
{
	if (s->schedules != NULL)
		s->schedules->fired_until = time;
}

/* Advances a repeating schedule past fired_until, the time up to which another server has fired it.
 * The next time is computed from the schedule's own message `m`.  The fired messages name that time
 * in a header too, but may have been removed. */
static void
skip_fired(struct schedule *e, struct store_message *m, struct arena *memory)
{
	int64_t until = e->stream->schedules->fired_until, next;
	struct js_headers h;
	bool repeats;

	keep(memory, m);
	headers_read(&h, m->headers);
	if (schedule_next(&h, e->at, until, &next, &repeats) == 0 && repeats) {
		e->at = next;
		store(e, true);
	}
}

/* Detects that the wall clock was set back: the planned firing e->at is then more than a minute
 * plus two repetitions away.  If so, returns the next firing by the present clock; otherwise 0.
 * The margin keeps a small correction from repeating a firing. */
static int64_t
time_after_correction(const struct schedule *e, const struct store_message *m)
{
	int64_t wall = e->stream->js->wall, at = wall + CLOCK_GUARD_JUMP_NS;
	struct js_headers h;
	bool repeats;

	if (at >= e->at)
		return (0);
	headers_read(&h, m->headers);
	for (unsigned i = 0; i < 2; i++)
		if (schedule_next(&h, at, at, &at, &repeats) != 0 || !repeats || at >= e->at)
			return (0);
	return (schedule_next(&h, wall, wall, &at, &repeats) == 0 ? at : 0);
}

/* If the wall clock was set back, notes in e->sooner the schedule's next firing by the present
 * clock.  That time replaces the planned one, e->at, only once it is due, since the clock may yet
 * be set forward again. */
static void
follow_correction(struct schedule *e, const struct store_message *m)
{
	struct js_stream *s = e->stream;
	int64_t next = time_after_correction(e, m);

	if (next == 0 || e->sooner == 0 || e->sooner > next || s->standby) {
		e->sooner = next;
	} else if (e->sooner <= s->js->wall) {
		e->at = e->sooner;
		e->sooner = 0;
		s->schedules->fired_until = earlier_of(s->schedules->fired_until, e->at - 1);
	}
}

static void
on_timer(struct timer *t)
{
	struct schedule *e = OWNER_OF(t, struct schedule, timer);
	struct js_stream *s = e->stream;
	struct arena memory = ARENA_INIT;
	struct store_message m;
	struct err err;
	enum result r;

	js_stream_at_work(s, WORK_TIMER);
	r = js_stream_is_busy(s) ? WAIT_STREAM : STORE_TRY(stream_load_surviving(s->stored, e->seq, &m, &err));
	if (r == RESULT_OK && e->at <= s->schedules->fired_until)
		skip_fired(e, &m, &memory);
	if (r == RESULT_OK)
		follow_correction(e, &m);
	if (r == RESULT_OK && !s->standby && s->log->touches(s, e->subject))
		r = WAIT_PEER;
	else if (r == RESULT_OK && e->at <= s->js->wall)
		r = s->standby ? RESULT_ERROR : s->config->sealed ? RESULT_NONE : fire(e, m, &memory);
	if (r == RESULT_OK)
		arm(e);
	else if (r == RESULT_NONE)
		cancel(e);
	else if (is_unfinished(r))
		js_stream_resume(s, t, r);
	else
		timer_retry_at(&s->lane->timers, t, s->js->now + NS_PER_S);
	arena_free(&memory);
}

/* ---- loading ---- */

static enum result
adopt_if_last(struct js_stream *s, struct store_message m)
{
	struct arena memory = ARENA_INIT;
	uint64_t seq = m.seq;
	struct err err;
	enum result r = STORE_TRY(stream_last(s->stored, must_copy(&memory, m.subject), UINT64_MAX, &m, &err));

	if (r == RESULT_OK && m.seq == seq)
		schedules_see(s, &m);
	arena_free(&memory);
	return (is_unfinished(r) ? r : RESULT_OK);
}

static void
search(struct timer *t)
{
	struct schedules *all = OWNER_OF(t, struct schedules, search);
	struct js_stream *s = all->stream;
	struct stream_filter *f = must_have(stream_filter_new(s->stored, FILTERS_ALL));
	enum result r;
	struct store_message m;
	struct err err;

	js_stream_at_work(s, WORK_TIMER);
	while ((r = lane_may_go_on(s->lane)) == RESULT_OK) {
		r = all->search_at > all->search_end ? RESULT_NONE :
						       STORE_TRY(stream_next_surviving(f, all->search_at, &m, &err));
		if (r != RESULT_OK || (header_get(m.headers, STR("Nats-Schedule")).n > 0 &&
		    find(s, m.subject) == NULL && (r = adopt_if_last(s, m)) != RESULT_OK))
			break;
		all->search_at = m.seq + 1;
	}
	stream_filter_free(f);
	if (r == RESULT_NONE)
		(void)js_stream_flush(s, SEARCHED_KEY, STR("1"));
	else
		js_stream_resume(s, t, r);
}

static bool
load_one(void *stream, struct str key, struct str value)
{
	struct rd name = rd_of(key.p, key.n), in = rd_of(value.p, value.n);
	int64_t at = (int64_t)rd_u64(&in);
	struct str subject = rd_bytes(&in, rd_left(&in));

	if (subject.n == 0 || find(stream, subject) != NULL)
		return (false);
	(void)add(stream, subject, __builtin_bswap64(rd_u64(&name)), at);
	return (true);
}

void
schedules_configure(struct js_stream *s)
{
	struct str value;

	if (!s->config->allow_msg_schedules || s->schedules != NULL)
		return;
	s->schedules = must_alloc(sizeof(*s->schedules));
	*s->schedules = (struct schedules){ .stream = s, .seed = random_u64(), .search.fire = search, .prune.fire = prune,
		.clock.fire = follow_clock, .least_offset = INT64_MAX, .most_offset = INT64_MIN,
		.search_end = stream_last_seq(s->stored) };
	js_stream_read_keys(s, KEY_PREFIX, load_one, s);
	timer_set(&s->lane->timers, &s->schedules->prune, s->js->now);
	if (stream_get(s->stored, SEARCHED_KEY, &value) != RESULT_OK)
		timer_set(&s->lane->timers, &s->schedules->search, s->js->now);
}

void
schedules_free(struct js_stream *s)
{
	struct schedule *e;

	if (s->schedules == NULL)
		return;
	for (size_t i = 0; (e = id_table_next(&s->schedules->by_subject, &i)) != NULL;)
		release(e);
	timer_stop(&s->lane->timers, &s->schedules->search);
	timer_stop(&s->lane->timers, &s->schedules->prune);
	timer_stop(&s->lane->timers, &s->schedules->clock);
	id_table_free(&s->schedules->by_subject);
	free(s->schedules);
}
