/*
 * Messages grow old: by the limit of their stream, or by what they say themselves.
 *
 * A block knows a time before which none of it expires, in its entry of the state file too; a stream
 * has one timer for the first of its blocks.  The first time that a block is due its expiry times are
 * read into a heap; from then on expiry costs by the messages that are due.
 */
#include "config.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/sort.h"
#include "natsd-js/store/change/change.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/subject/stream_sums.h"

#define SPACING_NS (250 * NS_PER_MS) /* between two looks at a stream */
#define DEADLINES_MAX (4u << 20)     /* in the heaps of one owner; further blocks are read each time */

void
stream_expires(struct stream *s, int64_t when)
{
	int64_t now, in;

	if (s->removal->expires != 0 && s->removal->expires <= when)
		return;
	s->removal->expires = when;
	if (s->store->expiry->wheel == NULL || s->hidden)
		return;
	now = store_wall_for(s->store, when);
	in = when <= now ? 0 : when - now;
	s->removal->stream = s;
	wheel_set(s->store->expiry->wheel, &s->removal->timer, mono_add_ns(mono_now(), in));
}

/* When something may be due next, and not before `least`. */
static void
expires_again(struct stream *s, int64_t least)
{
	int64_t when = 0;
	struct store_message m;
	enum result result;
	uint64_t seq = 0;

	for (uint32_t i = 0; i < s->blocks->count && !s->removal->ttl_ignored; i++) {
		const struct block *b = s->blocks->list[i];

		if (b->expires != 0 && (when == 0 || b->expires < when))
			when = b->expires;
	}
	for (uint32_t i = 0; i < s->timeline.count && s->removal->max_age > 0; i++) {
		int64_t at = stream_age_deadline(s, s->timeline.falls[i].aging.oldest);

		if (at != INT64_MAX && (when == 0 || at < when))
			when = at;
	}
	/* What cannot be read now is tried again. */
	bounded_reads_begin();
	if (s->removal->max_age > 0 && stream_live_next(s, s->removal->aging.from, &seq, NULL) != RESULT_OK &&
	    !stream_is_offline(s))
		when = least;
	result = seq == 0 || seq > period_last(&s->timeline, 0) ? RESULT_NONE : stream_load(s, seq, &m, NULL);
	(void)bounded_reads_end();
	if (result == RESULT_ERROR)
		when = least;
	else if (result == RESULT_OK && (when == 0 || stream_age_deadline(s, m.time) < when))
		when = stream_age_deadline(s, m.time);
	s->removal->expires = 0;
	if (s->store->expiry->wheel != NULL)
		wheel_stop(s->store->expiry->wheel, &s->removal->timer);
	if (when != 0)
		stream_expires(s, when > least ? when : least);
}

void
stream_max_age(struct stream *s, int64_t ns, int64_t now)
{
	const struct timeline *t = &s->timeline;

	s->removal->max_age = ns;
	store_see_clock(s->store, now);
	store_note_stored_time(s->store, s->last_time);
	for (uint32_t i = 0; i < t->count; i++)
		store_note_stored_time(s->store, t->falls[i].before);
	expires_again(s, store_clock(s->store, now));
}

void
stream_ignore_ttl(struct stream *s, bool ignore)
{
	s->removal->ttl_ignored = ignore;
}

bool
stream_expiry_is_due(struct stream *s, int64_t now)
{
	return (s->removal->expires != 0 && s->removal->expires <= now && !stream_is_offline(s) &&
	    s->removal->expires <= stream_expiry_time(s, now));
}

/* ---- what is due ---- */

struct expiry { /* where an unfinished stream_expire goes on */
	uint64_t aged;	   /* below it, what is too old is gone or was refused */
	uint64_t refused;  /* below it are all that were refused */
	uint64_t ttl_from; /* the blocks below it are done */
	uint64_t *list;	   /* what was found due in the last of them */
	size_t at, count, room;
	int64_t next; /* when the rest of that block is due; 0: never */
	uint32_t block; /* its number ... */
	uint64_t block_last; /* ... and last sequence then */
};

void
expiry_forget(struct stream *s)
{
	const struct expiry *e = s->removal->expiry;

	if (e == NULL)
		return;
	free(e->list);
	free(s->removal->expiry);
	s->removal->expiry = NULL;
}

struct expiring {
	struct expiry *progress;
	uint64_t began;
	struct stream *stream;
	int64_t now;
	bool (*may)(void *, const struct store_message *, enum removal, bool);
	void *arg;
	struct err *err;
	bool refused;
	unsigned steps;
};

/* It was asked for, and refused, less than EXPIRE_AGAIN_NS ago. */
static bool
was_refused(const struct stream *s, uint64_t seq)
{
	for (unsigned i = 0; i < EXPIRE_PERIODS; i++)
		if (seqset_has(&s->removal->refused[i], seq))
			return (true);
	return (false);
}

static void
refused_forget(struct stream *s, int64_t now)
{
	struct seqset oldest = s->removal->refused[EXPIRE_PERIODS - 1];

	if (now >= s->removal->refused_at && now - s->removal->refused_at < EXPIRE_AGAIN_NS / 2)
		return;
	seqset_clear(&oldest);
	memmove(&s->removal->refused[1], &s->removal->refused[0], (EXPIRE_PERIODS - 1) * sizeof(oldest));
	s->removal->refused[0] = oldest;
	s->removal->refused_at = now;
}

/* Asks, and removes. */
static enum result
expire_one(struct expiring *x, const struct store_message *m, enum removal why)
{
	struct stream *s = x->stream;
	struct subject_sum *sum = x->may == NULL ? NULL : stream_sum(s, m->subject);
	enum result result;
	uint64_t seq = m->seq;
	bool last = sum != NULL && sum->count == 1;

	if (bounded_reads_are_late())
		return (read_is_late(x->err));
	if (x->may != NULL && s->sums->doubtful) /* it may be the last one */
		return (recount_failure(x->err));
	/* A replica that has restarted knows no refusals, and must remove the same messages. */
	if (last && was_refused(s, seq)) {
		x->refused = true;
		return (RESULT_OK);
	}
	result = store_slice_step(s->store, &x->steps, x->err);
	if (result != RESULT_OK)
		return (result);
	if (x->may != NULL && !x->may(x->arg, m, why, last)) {
		/* Without memory for it, it is asked for again a little early. */
		(void)seqset_add(&s->removal->refused[0], seq, seq);
		x->refused = true;
		return (RESULT_OK);
	}
	s->removal->why = why;
	result = stream_remove_range(s, seq, seq, x->err);
	s->removal->why = REMOVAL_ASKED;
	return (result);
}

/* From the oldest message on; those that never expire are passed over, and those at the beginning only once. */
static enum result
expire_period(struct expiring *x, struct aging *aging, uint64_t last)
{
	struct stream *s = x->stream;
	struct expiry *e = x->progress;
	uint64_t seq = aging->from > e->aged ? aging->from : e->aged;
	enum result result;
	struct store_message m;

	while ((result = stream_live_next(s, seq, &seq, x->err)) == RESULT_OK && seq != 0 && seq <= last) {
		unsigned removals = x->steps; /* they end a slice by themselves */

		x->refused = false;
		result = stream_load(s, seq, &m, x->err);
		/* One that cannot be read has no known age. */
		if (result == RESULT_DAMAGED)
			result = RESULT_OK;
		else if (result == RESULT_OK && m.time > x->now - s->removal->max_age)
			break;
		else if (result == RESULT_OK && (m.expires != STORE_NEVER || s->removal->ttl_ignored))
			result = expire_one(x, &m, REMOVAL_MAX_AGE);
		if (result != RESULT_OK)
			return (result);
		e->aged = ++seq;
		if (x->refused)
			e->refused = seq;
		if (e->refused <= aging->from)
			aging_move(aging, seq, aging->oldest);
		if (slice_is_over(x->began) && x->steps == removals)
			return (store_unfinished(x->err));
	}
	if (result == RESULT_OK && e->refused <= aging->from)
		aging_move(aging, aging->from, seq != 0 && seq <= last ? m.time : INT64_MAX);
	return (result);
}

static enum result
expire_by_age(struct expiring *x)
{
	struct stream *s = x->stream;
	struct timeline *t = &s->timeline;

	for (uint32_t i = 0; i <= t->count; i++) {
		struct aging *aging = i == 0 ? &s->removal->aging : &t->falls[i - 1].aging;
		uint64_t last = period_last(t, i);
		enum result result;

		if (last < x->progress->aged || (i > 0 && aging->oldest > x->now - s->removal->max_age))
			continue;
		if ((result = expire_period(x, aging, last)) != RESULT_OK || i == t->count)
			return (result);
		x->progress->aged = last + 1;
		if (slice_is_over(x->began))
			return (store_unfinished(x->err));
	}
	return (RESULT_OK);
}

static void
due_next(struct expiry *e, int64_t when)
{
	if (e->next == 0 || when < e->next)
		e->next = when;
}

static int
due_add(struct expiry *e, uint64_t seq)
{
	if (ARRAY_RESERVE(e->list, e->room, e->count + 1) != 0)
		return (-1);
	e->list[e->count++] = seq;
	return (0);
}

/* Visits the heap in preorder, and skips the subtrees that are not due.  -1: no memory. */
static int
due_collect(struct expiry *e, const struct block *b, int64_t now)
{
	const struct heap *d = &b->deadlines;
	uint32_t i = 0;

	for (;;) {
		if (i < d->count && d->at[i].rank <= now) {
			if (block_is_live(b, d->at[i].number) && due_add(e, b->first + d->at[i].number) != 0)
				return (-1);
			i = 2 * i + 1;
			continue;
		}
		if (i < d->count)
			due_next(e, d->at[i].rank);
		while (i > 0 && i % 2 == 0) /* a right child: its parent is done */
			i = (i - 1) / 2;
		if (i++ == 0)
			return (0);
	}
}

static enum result
due_find(struct expiring *x, struct block *b)
{
	struct expiry *e = x->progress;
	enum result result = block_deadlines_load(b, x->err);

	e->at = e->count = 0;
	e->next = 0;
	e->block = b->number;
	e->block_last = b->last;
	if (result == RESULT_OK && due_collect(e, b, x->now) != 0)
		result = store_no_memory(x->err);
	if (e->count > 1)
		qsort(e->list, e->count, sizeof(*e->list), sort_by_u64);
	steps_take(e->count);
	if (e->next == 0 || x->stream->store->blocks->deadlines > DEADLINES_MAX)
		block_deadlines_drop(b);
	return (result);
}

/* The block stays due until all that was found is gone, and if more was appended meanwhile. */
static enum result
due_expire(struct expiring *x)
{
	struct expiry *e = x->progress;
	struct store_message m;
	struct block *b;

	while (e->at < e->count) {
		unsigned removals = x->steps;
		enum result result = stream_load(x->stream, e->list[e->at], &m, x->err);

		x->refused = false;
		if (result == RESULT_OK)
			result = expire_one(x, &m, REMOVAL_TTL);
		if (result != RESULT_OK && result != RESULT_NONE && result != RESULT_DAMAGED)
			return (result);
		if (x->refused)
			due_next(e, x->now);
		if (++e->at < e->count && slice_is_over(x->began) && x->steps == removals)
			return (store_unfinished(x->err));
	}
	b = e->block == 0 ? NULL : block_find(x->stream, e->block_last);
	if (b != NULL && b->number == e->block && b->last == e->block_last)
		block_expired(b, e->next);
	e->block = 0;
	return (RESULT_OK);
}

static enum result
expire_by_ttl(struct expiring *x)
{
	struct stream *s = x->stream;
	struct expiry *e = x->progress;
	enum result result = due_expire(x);
	bool scanned = false;
	uint32_t i;

	while (result == RESULT_OK && (i = block_find_index(s, e->ttl_from)) < s->blocks->count) {
		struct block *b = s->blocks->list[i];
		bool due = b->expires != 0 && b->expires <= x->now;

		if (due && scanned && steps_spent())
			return (store_unfinished(x->err));
		scanned |= due;
		e->ttl_from = i + 1 < s->blocks->count ? b->last + 1 : UINT64_MAX;
		if (due && (result = due_find(x, b)) == RESULT_OK)
			result = due_expire(x);
	}
	return (result);
}

int64_t
stream_expiry_time(struct stream *s, int64_t now)
{
	return (store_clock_for(s->store, now, s->removal->expires <= now ? s->removal->expires : 0));
}

enum result
stream_expire(struct stream *s, int64_t now,
    bool (*may)(void *, const struct store_message *, enum removal, bool), void *arg,
    struct err *err)
{
	return (s->removal->expires == 0 ? RESULT_OK : stream_expire_at(s, stream_expiry_time(s, now), may, arg, err));
}

enum result
stream_expire_at(struct stream *s, int64_t now,
    bool (*may)(void *, const struct store_message *, enum removal, bool), void *arg,
    struct err *err)
{
	struct expiring x = { .stream = s, .may = may, .arg = arg, .err = err, .began = steps_taken() };
	enum result result;

	if (s->removal->expires == 0 || stream_is_offline(s))
		return (RESULT_OK);
	if (s->removal->expiry == NULL && (s->removal->expiry = calloc(1, sizeof(*s->removal->expiry))) == NULL)
		return (store_no_memory(err));
	x.progress = s->removal->expiry;
	x.now = now;
	refused_forget(s, now);
	result = s->removal->max_age > 0 ? expire_by_age(&x) : RESULT_OK;
	if (result == RESULT_OK && !s->removal->ttl_ignored)
		result = expire_by_ttl(&x);
	if (!is_unfinished(result))
		expiry_forget(s);
	expires_again(s, is_unfinished(result) ? now : now + SPACING_NS);
	return (result);
}

/* ---- timers ---- */

struct due_streams {
	void (*fn)(void *, struct stream *);
	void *arg;
};

static void
fired(struct wheel_timer *t, void *arg)
{
	struct due_streams *d = arg;
	struct stream_removal *r = (void *)((char *)t - offsetof(struct stream_removal, timer));

	d->fn(d->arg, r->stream);
}

/* At the start, and when the wall clock was set. */
static void
timers_set(struct store *store, struct mono now)
{
	if (store->expiry->wheel == NULL && (store->expiry->wheel = wheel_new(now)) == NULL)
		return;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		expires_again(s, 1);
}

void
store_due(struct store *store, struct mono now, void (*fn)(void *, struct stream *), void *arg)
{
	struct due_streams d = { .fn = fn, .arg = arg };
	int64_t mono = mono_now().ns, offset = store_wall(store) - mono, raw_offset = wall_now().ns - mono;

	if (store->expiry->wheel == NULL || llabs(offset - store->expiry->offset) > SPACING_NS ||
	    llabs(raw_offset - store->expiry->raw_offset) > SPACING_NS) {
		store->expiry->raw_offset = raw_offset;
		store->expiry->offset = offset;
		STEPS_UNIT(timers_set(store, now));
	}
	if (store->expiry->wheel != NULL)
		wheel_run(store->expiry->wheel, now, fired, &d);
}

bool
store_due_next(const struct store *store, struct mono *when)
{
	return (store->expiry->wheel != NULL && wheel_next(store->expiry->wheel, when));
}

void
expiry_resume(struct stream *s)
{
	int64_t expires = s->removal->expires;

	s->removal->expires = 0;
	if (expires != 0)
		stream_expires(s, expires);
}

void
stream_removal_free(struct stream *s)
{
	purge_forget(s);
	over_forget(s);
	expiry_forget(s);
	if (s->store->expiry->wheel != NULL)
		wheel_stop(s->store->expiry->wheel, &s->removal->timer);
	for (unsigned i = 0; i < EXPIRE_PERIODS; i++)
		seqset_free(&s->removal->refused[i]);
}
