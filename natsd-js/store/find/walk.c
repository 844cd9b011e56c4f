#include "config.h"

#include <sys/param.h>

#include <stdlib.h>
#include <string.h>

#include "common/base/id_table_sweep.h"
#include "natsd-js/store/block/block.h"
#include "natsd-js/store/find/filter.h"
#include "natsd-js/store/find/walk.h"
#include "natsd-js/store/subject/stream_sums.h"

/* Most bytes in walk.prefix, which holds the start of a subject followed by one token of a
 * filter. */
#define PREFIX_MAX (3u * UINT16_MAX)
/* Reading this many non-matching keys of the subject index costs as much as one seek past them. */
#define MISSES_LEAST 8u
/* A search token by token gives way to a plain scan of all subjects, which is then cheaper, once it
 * has visited about 1/DESCENT_SHARE of them. */
#define DESCENT_SHARE 16u
/* Assumed work steps per subject, which decides how much of a scan of all subjects fits into one
 * slice. */
#define SWEPT_STEPS 8u

struct level { /* the subjects below one prefix */
	size_t prefix_n;
	/* Visit every subject, or every longer prefix, at this level, instead of looking up only
	 * the tokens that the filters name. */
	bool all_subjects, all_groups;
	bool looks_up;
	struct str token; /* the filter token that was last looked up under this level's prefix */
	struct sums_cursor cursor;
};

struct walk {
	struct stream *stream;
	const struct filter_tree *tree;
	struct filter only;
	walk_visit *visit;
	void *arg;
	uint64_t epoch;
	enum { WALK_NEW, WALK_MEMORY, WALK_INDEX, WALK_ENDED } phase;
	struct prefix_cursor cursor;
	/* The subject prefix of the deepest entry in `levels`; a step may temporarily append a
	 * token. */
	struct buf prefix;
	/* The number of consecutive keys under `prefix` in the subject index that did not match the
	 * filter.  At misses_max, the walk stops scanning that prefix key by key, and descends into
	 * it by the filter's tokens instead. */
	size_t misses, misses_max;
	/* Subjects and prefixes visited so far; with too many, the walk switches to a full scan. */
	uint64_t met;
	bool sweeps;
	uint64_t swept;	 /* how far a scan of all subjects has come in their hash table in memory */
	/* A full scan visits the subjects in memory in hash order, and then the index on disk if
	 * some are not in memory.  All subjects below this hash position were visited in memory, so
	 * the scan of the index skips them. */
	uint64_t passed;
	/* The fields from here to `err` describe the current call of walk_run(), except that
	 * `failed` (no memory) stays set. */
	uint64_t began, until;
	bool stopped, failed;
	/* Result of reading a subject from a message, because it is too long for the index to hold
	 * in full. */
	enum result naming;
	struct err *err;
	unsigned depth;
	struct level levels[PREFIX_TOKENS_MAX + 1];
};

static bool
must_stop(const struct walk *w)
{
	return (w->stopped || w->failed || w->naming == RESULT_ERROR || w->epoch != w->stream->epoch ||
	    steps_taken() >= w->until || slice_is_over(w->began) || bounded_reads_are_late());
}

static bool
matches(const struct walk *w, struct str subject)
{
	if (filter_is_any(w->only))
		return (w->tree == NULL || filter_tree_first(w->tree, subject) != NULL);
	steps_take(1);
	return (filter_takes(w->only, subject));
}

static struct filter_follow
follow(const struct walk *w, struct str after)
{
	if (w->tree == NULL)
		return ((struct filter_follow){ .any_last = true, .any_inner = true });
	return (filter_tree_follow(w->tree, buf_str(&w->prefix), after));
}

static void
report(struct walk *w, struct str subject, const struct sum *sum)
{
	steps_take(1);
	if (sum->count > 0 && !w->visit(w->arg, subject, sum))
		w->stopped = true;
}

static bool
prefix_extend(struct walk *w, size_t keep, struct str more)
{
	w->prefix.len = keep;
	w->failed |= more.n > 0 && buf_add_str(&w->prefix, more) != 0;
	return (!w->failed);
}

/* ---- levels ---- */

/* Whether the prefix has fewer than `tokens` subjects and longer prefixes directly below it.
 * Visiting them all is then cheaper than looking up each of the filters' tokens. */
static bool
has_fewer(const struct prefix_group *g, size_t tokens)
{
	size_t n = 0;

	for (const struct prefix_link *l = g->subjects; l != NULL && n < tokens; l = l->next)
		n++;
	for (const struct prefix_link *l = g->groups; l != NULL && n < tokens; l = l->next)
		n++;
	steps_take(n / 4);
	return (n < tokens);
}

/* Makes w->prefix the walk's next deeper level, if a subject with that prefix can match.  `g` holds
 * those subjects in memory; NULL while the index on disk is walked. */
static void
enter(struct walk *w, const struct prefix_group *g)
{
	struct filter_follow next = follow(w, STR_NONE);
	struct level *l = &w->levels[w->depth];
	bool any = next.any_last || next.any_inner, all;

	if (!any && next.literals == 0)
		return;
	all = w->depth == PREFIX_TOKENS_MAX ||
	    (g == NULL ? any : next.literals > 0 && has_fewer(g, next.literals + 1));
	l->prefix_n = w->prefix.len;
	l->all_subjects = all || next.any_last;
	l->all_groups = all || next.any_inner;
	l->looks_up = next.literals > 0 && !(l->all_subjects && l->all_groups);
	l->token = STR_NONE;
	sums_rewind(&l->cursor, g != NULL || !all);
	w->cursor.subject = g != NULL && l->all_subjects ? g->subjects : NULL;
	w->cursor.groups[w->depth++] = g != NULL && l->all_groups ? g->groups : NULL;
}

static void
enter_prefix(struct walk *w)
{
	const struct prefix_group *g = NULL;

	if (w->phase == WALK_INDEX ||
	    (g = prefixes_find(&w->stream->sums->subjects.prefixes, buf_str(&w->prefix))) != NULL)
		enter(w, g);
}

static void
look_up_subject(struct walk *w)
{
	struct str subject = buf_str(&w->prefix);
	const struct subject_sum *known = subjects_find(&w->stream->sums->subjects, subject);
	struct sum sum = { .count = 0 };

	if ((known == NULL && w->phase == WALK_MEMORY) || !matches(w, subject))
		return;
	if (known != NULL)
		sum = sum_of(known);
	if (known != NULL || stream_sum_peek(w->stream, subject, &sum))
		report(w, subject, &sum);
}

/* Takes the next literal token that the filters have at this depth, and appends it to the current
 * prefix.  Looks the result up both as a whole subject and as a prefix of longer ones. */
static void
look_up(struct walk *w, struct level *l)
{
	l->token = follow(w, l->token).next;
	l->looks_up = l->token.p != NULL;
	if (!l->looks_up || !prefix_extend(w, l->prefix_n, l->token))
		return;
	if (!l->all_subjects)
		look_up_subject(w);
	if (!l->all_groups && prefix_extend(w, w->prefix.len, STR(".")))
		enter_prefix(w);
}

/* ---- in memory ---- */

static void
next_subject(struct walk *w)
{
	const struct subject_sum *known = (const struct subject_sum *)w->cursor.subject;
	struct sum sum = sum_of(known);

	w->met++;
	w->cursor.subject = known->link.next;
	__builtin_prefetch(known->link.next);
	if (matches(w, subject_text(known)))
		report(w, subject_text(known), &sum);
}

static void
next_group(struct walk *w)
{
	const struct prefix_group *g = (const struct prefix_group *)w->cursor.groups[w->depth - 1];

	w->cursor.groups[w->depth - 1] = g->link.next;
	w->met++;
	steps_take(1);
	if (prefix_extend(w, 0, prefix_text(g)))
		enter(w, g);
}

/* ---- sweeping ---- */

static bool
is_own_key(struct str subject)
{
	return (subject.n > 0 && subject.n <= SUMS_TEXT_MAX);
}

static bool
passed_in_memory(const struct walk *w, struct str subject)
{
	return (w->passed > 0 && id_table_position((uint32_t)keyed_hash(subject)) < w->passed);
}

bool
walk_sweeps(const struct walk *w)
{
	return (w->sweeps);
}

bool
walk_will_pass(const struct walk *w, struct str subject)
{
	return (w->sweeps && (w->phase == WALK_MEMORY ? !w->stream->sums->subjects.partial : is_own_key(subject)));
}

bool
walk_has_passed(const struct walk *w, struct str subject)
{
	const struct sums_cursor *c = &w->levels[0].cursor;

	return (passed_in_memory(w, subject) || (w->sweeps && w->phase == WALK_INDEX && is_own_key(subject) &&
	    (c->ended || str_cmp(subject, (struct str){ c->key, c->n }) < 0)));
}

static void
sweep_subject(void *arg, void *item)
{
	struct walk *w = arg;
	const struct stream_sums *sums = w->stream->sums;
	struct str subject = subject_text(item);
	struct sum sum = sum_of(item);

	if (sums->subjects.partial && subject_is_indexed(item, sums->landed) && is_own_key(subject))
		steps_take(1); /* skipped here: the scan of the subject index will report it */
	else if (matches(w, subject))
		report(w, subject, &sum);
}

/* How many subjects one step of a scan of the whole subject table visits: as many as fit into a
 * slice. */
static size_t
sweep_width(void)
{
	return ((steps_slice() != 0 ? steps_slice() : STEPS_SLICE) / SWEPT_STEPS);
}

static void
sweep_memory(struct walk *w)
{
	const struct subjects *t = &w->stream->sums->subjects;

	w->swept = id_table_sweep(&t->sums, w->swept, sweep_width(), sweep_subject, w);
	if (!t->partial)
		w->passed = w->swept;
	if (w->swept < ID_TABLE_END)
		return;
	w->phase = t->partial ? WALK_INDEX : WALK_ENDED;
	w->depth = 1;
	w->levels[0] = (struct level){ .prefix_n = 0 };
	sums_rewind(&w->levels[0].cursor, false);
}

static bool
should_sweep(const struct walk *w)
{
	const struct subjects *t = &w->stream->sums->subjects;

	return (!w->sweeps && w->tree != NULL && w->met > sweep_width() + MAX(t->count, t->sums.count) / DESCENT_SHARE);
}

static void
sweep_begin(struct walk *w)
{
	w->sweeps = w->stopped = true;
	w->phase = WALK_MEMORY;
	w->cursor.subject = w->cursor.groups[0] = NULL;
}

/* ---- in the index ---- */

/* Counts a key of the subject index that does not match.  True: so many in a row share its prefix
 * that seeking to the wanted keys is cheaper than reading on. */
static bool
miss(struct walk *w, struct str subject)
{
	size_t n = w->levels[w->depth - 1].prefix_n;
	const char *dot = subject.n > n ? memchr(subject.p + n, '.', subject.n - n) : NULL;
	struct str group = { .p = subject.p, .n = dot == NULL ? 0 : (size_t)(dot - subject.p) + 1 };

	if (dot == NULL || w->depth > PREFIX_TOKENS_MAX)
		return (false);
	if (!str_eq(group, buf_str(&w->prefix))) {
		if (!prefix_extend(w, n, (struct str){ .p = subject.p + n, .n = group.n - n }))
			return (false);
		w->misses = 0;
		w->misses_max = MISSES_LEAST;
	}
	if (++w->misses == MISSES_LEAST)
		w->misses_max += 4 * follow(w, STR_NONE).literals;
	return (w->misses == w->misses_max);
}

static bool
see_key(void *arg, struct str subject, bool whole, const struct sum *stored)
{
	struct walk *w = arg;
	const struct subject_sum *known;
	struct store_message m;
	struct sum sum;

	/* The index does not hold a long subject in full, so read it from one of the subject's
	 * messages. */
	if (!whole && (w->naming = search_key(w->stream, subject, stored, &m, w->err)) != RESULT_OK)
		return (!must_stop(w));
	if (!whole)
		subject = m.subject;
	if (!matches(w, subject) || passed_in_memory(w, subject))
		return (!(whole && !w->sweeps && miss(w, subject)) && !must_stop(w));
	/* Count the match: when w->met grows large, should_sweep() switches from searching token by
	 * token to scanning all subjects.  Subjects that do not match are not counted, since that
	 * scan would have to read them too. */
	w->met++;
	known = subjects_find(&w->stream->sums->subjects, subject);
	sum = known != NULL ? sum_of(known) : *stored;
	report(w, subject, &sum);
	return (!must_stop(w) && !should_sweep(w));
}

static enum result
next_keys(struct walk *w, struct level *l, struct err *err)
{
	struct stream *s = w->stream;
	enum result result;

	w->misses = 0;
	w->misses_max = MISSES_LEAST;
	if (sums_each_from(s->store->subjects->index, s->uid, buf_str(&w->prefix), &l->cursor, see_key, w) ==
	    RESULT_ERROR) {
		stream_sums_damaged(s);
		result = stream_sums_ready(s, err);
		return (result == RESULT_OK ? RESULT_NONE : result);
	}
	if (w->misses == w->misses_max && !w->failed && !bounded_reads_are_late()) {
		sums_skip(buf_str(&w->prefix), &l->cursor);
		enter(w, NULL);
	}
	return (RESULT_OK);
}

/* ---- the walk ---- */

/* Advances the walk to its next phase: the subjects in memory, then those in the index on disk,
 * unless memory has them all.  In this order, a subject that is evicted from memory during the walk
 * is still found in the index. */
static void
next_phase(struct walk *w)
{
	w->phase++;
	if (w->phase == WALK_INDEX && !w->stream->sums->subjects.partial)
		w->phase = WALK_ENDED;
	w->prefix.len = 0;
	if (w->phase != WALK_ENDED)
		enter_prefix(w);
}

static enum result
step(struct walk *w, struct err *err)
{
	struct level *l = &w->levels[w->depth - 1];

	w->prefix.len = l->prefix_n;
	if (w->cursor.subject != NULL)
		next_subject(w);
	else if (w->cursor.groups[w->depth - 1] != NULL)
		next_group(w);
	else if (!l->cursor.ended)
		return (next_keys(w, l, err));
	else if (l->looks_up)
		look_up(w, l);
	else
		w->depth--;
	return (RESULT_OK);
}

enum result
walk_run(struct walk *w, uint64_t until, struct err *err)
{
	enum result result = stream_sums_ready(w->stream, err);

	if (w->phase == WALK_NEW)
		w->epoch = w->stream->epoch;
	w->began = steps_taken();
	w->until = until;
	w->stopped = false;
	w->naming = RESULT_OK;
	w->err = err;
	while (result == RESULT_OK && w->phase != WALK_ENDED && !must_stop(w)) {
		if (w->depth == 0)
			next_phase(w);
		else if (should_sweep(w))
			sweep_begin(w);
		else if (w->sweeps && w->phase == WALK_MEMORY)
			sweep_memory(w);
		else
			result = step(w, err);
	}
	if (bounded_reads_are_late()) /* a read timed out, so subjects may have been skipped */
		return (read_is_late(err));
	if (result != RESULT_OK)
		return (result);
	if (w->naming == RESULT_ERROR)
		return (RESULT_ERROR);
	if (w->failed)
		return (store_no_memory(err));
	if (w->epoch != w->stream->epoch)
		return (RESULT_NONE);
	return (w->phase == WALK_ENDED ? RESULT_OK : RESULT_AGAIN);
}

struct walk *
walk_new(struct stream *s, const struct filter_tree *tree, struct filter only, walk_visit *visit, void *arg)
{
	struct walk *w = malloc(sizeof(*w));

	if (w == NULL)
		return (NULL);
	memset(w, 0, offsetof(struct walk, levels));
	w->stream = s;
	w->tree = tree;
	w->only = only;
	w->visit = visit;
	w->arg = arg;
	w->prefix = BUF_INIT(PREFIX_MAX);
	prefixes_add_cursor(&s->sums->subjects.prefixes, &w->cursor);
	return (w);
}

void
walk_free(struct walk *w)
{
	if (w == NULL)
		return;
	LIST_REMOVE(&w->cursor, link);
	buf_free(&w->prefix);
	free(w);
}
