/*
 * Counts the messages that match a filter, from a given sequence to the end of the stream.
 *
 * It starts at the nearest sequence whose count is known, and examines only the messages in
 * between.  Known counts are: zero at the stream's end, the filter's previous result, and the
 * per-subject message totals.
 */
#include "config.h"

#include "natsd-js/store/find/filter.h"

#define SPAN_NONE ((struct span){ .low = 1, .high = 0 })
#define BLOCKS_PER_STEP 16u
#define POSTINGS_PER_STEP 8u
/* Up to this many messages are counted by reading them, without using the per-subject counts. */
#define READ_WORTH 16u
/* Least steps of work allowed for counting matches from the per-subject counts, before the blocks
 * are read instead. */
#define SURVEY_LEAST 128u
/* Estimated steps of work to read one message and match it against a filter. */
#define MESSAGE_STEPS 4u
/* A filter's cached message count is dropped after this many removals without a query. */
#define IDLE_MAX 65536u
/* Most attempts at a count in one call; it starts over if the stream's per-subject counts were
 * rebuilt meanwhile. */
#define RESTARTS_MAX 3u

static bool
span_has(struct span span, uint64_t seq)
{
	return (seq >= span.low && seq <= span.high);
}

/* ---- all messages ---- */

static enum result
count_block(struct block *b, uint64_t first, uint64_t last, uint64_t *n, struct err *err)
{
	if (b->live > 0 && (first > b->first || last < b->last) && block_need_removals(b, err) != RESULT_OK)
		return (RESULT_ERROR);
	if (b->live == 0)
		return (RESULT_OK);
	*n += block_live_count(b, number_from(b, first));
	if (last < b->last)
		*n -= block_live_count(b, number_from(b, last + 1));
	return (RESULT_OK);
}

enum result
stream_count_range(struct stream *s, uint64_t first, uint64_t last, uint64_t *n, struct err *err)
{
	enum result result = stream_ready(s, err);
	uint32_t begin = block_find_index(s, first), i = begin;

	*n = 0;
	for (; result == RESULT_OK && first <= last && i < s->blocks->count && s->blocks->list[i]->first <= last;
	     i++)
		result = count_block(s->blocks->list[i], first, last, n, err);
	steps_take(1 + (i - begin) / BLOCKS_PER_STEP);
	return (result);
}

/* Returns an upper bound on the number of messages in the span, without reading from disk. */
static uint64_t
span_cost(const struct stream *s, struct span span)
{
	uint32_t begin = block_find_index(s, span.low), i = begin;
	uint64_t n = 0, part;

	for (; span.low <= span.high && i < s->blocks->count && s->blocks->list[i]->first <= span.high; i++) {
		const struct block *b = s->blocks->list[i];

		part = b->live == 0 ? 0 : number_upto(b, span.high) - number_from(b, span.low) + 1;
		n += part < b->live ? part : b->live;
	}
	steps_take((i - begin) / BLOCKS_PER_STEP);
	return (n);
}

static enum result
count_all(struct stream *s, uint64_t from, struct filter_state *st, struct err *err)
{
	uint32_t i = s->blocks->count;
	enum result result = stream_live_next(s, from, &st->first_seq, err);

	while (result == RESULT_OK && st->first_seq != 0 && i > 0 && st->last_seq == 0) {
		struct block *b = s->blocks->list[--i];

		if (b->live > 0 && (result = block_need_removals(b, err)) == RESULT_OK && b->live > 0)
			st->last_seq = b->first + block_live_prev(b, block_numbers(b) - 1);
	}
	return (result != RESULT_OK ? RESULT_ERROR :
	    stream_count_range(s, from, UINT64_MAX, &st->messages, err));
}

/* ---- in the contents of one block ---- */

static uint64_t
live_postings(const struct block *b, struct contents *c, uint32_t begin, uint32_t end)
{
	uint64_t n = 0;

	if (b->live == c->messages)
		return (end - begin);
	steps_take((end - begin) / POSTINGS_PER_STEP);
	for (uint32_t i = begin; i < end; i++)
		n += !block_dead(b, contents_number(c, i));
	return (n);
}

/* Counts the block's messages that have this subject hash and match the filter.  If more than
 * CONTENTS_FEW have the hash, the block's index guarantees that they share one subject, so only one
 * is read. */
static enum result
count_hash(struct stream_filter *f, struct block *b, struct contents *c, uint32_t hash,
    struct err *err)
{
	struct postings *p = &f->tally.postings;
	uint32_t count, at = contents_find(c, hash, &count), begin = contents_from(c, at, count, p->low);

	for (uint32_t end = contents_from(c, at, count, p->high + 1); end > begin; end--) {
		uint32_t n = contents_number(c, end - 1);
		enum result result;

		if (n > p->high || block_dead(b, n))
			continue;
		result = message_matches(f, b, n, err);
		if (result != RESULT_OK && result != RESULT_NONE)
			return (result);
		if (result == RESULT_OK) {
			p->messages += count > CONTENTS_FEW ? live_postings(b, c, begin, end) : 1;
			p->last = b->first + n > p->last ? b->first + n : p->last;
		}
		if (count > CONTENTS_FEW)
			break;
	}
	return (RESULT_OK);
}

/* Begins or resumes counting the span's matches in block `b` by the block's subject index, and
 * returns that index.  NULL: the caller has to read the messages instead. */
static struct contents *
postings_begin(struct stream_filter *f, struct block *b, struct span span)
{
	struct postings *p = &f->tally.postings;
	uint32_t low = number_from(b, span.low), high = number_upto(b, span.high);
	bool resumed = p->block == b->number && p->low == low && p->high <= high;
	struct contents *c;

	if (resumed && (p->live != b->live || p->listed != f->list.count))
		p->disturbed = b->number;
	if (f->list.state != LIST_MADE || p->disturbed == b->number ||
	    (!resumed && high - low < f->list.count) || (c = block_contents(b)) == NULL || !c->distinct)
		return (NULL);
	if (!resumed)
		*p = (struct postings){ .block = b->number, .low = low, .high = high, .live = b->live,
			.listed = f->list.count };
	return (c);
}

/* Continues to count the block's matching messages, by looking up each of the filter's subject
 * hashes in the block's index `c`.  RESULT_NONE: that index is damaged. */
static enum result
postings_run(struct stream_filter *f, struct block *b, struct contents *c, struct err *err)
{
	struct postings *p = &f->tally.postings;

	while (p->slot < f->list.size) {
		uint32_t hash = f->list.slots[p->slot++];

		if (hash == 0)
			continue;
		if (count_hash(f, b, c, hash, err) != RESULT_OK || c->bad) {
			p->block = 0;
			return (c->bad ? RESULT_NONE : RESULT_ERROR);
		}
		if (slice_is_over(f->began))
			return (RESULT_AGAIN);
	}
	p->block = 0;
	return (RESULT_OK);
}

/* ---- spans ---- */

static void
tally_add(struct tally *t, bool subtract, uint64_t n, uint64_t last)
{
	t->n += subtract ? -n : n;
	if (n > 0 && last >= t->last) {
		t->last = last;
		t->last_exact = true;
	}
}

/* Counts the block's matches within `span` by reading each message, and advances span->low.  Used
 * when the filter has no list of the matching subjects' hashes. */
static enum result
count_by_reading(struct stream_filter *f, struct block *b, struct span *span, bool subtract, struct err *err)
{
	uint32_t to = number_upto(b, span->high);

	for (uint32_t n = number_from(b, span->low); (n = block_live_next(b, n)) <= to; n++) {
		enum result result = message_matches(f, b, n, err);

		if (result != RESULT_OK && result != RESULT_NONE)
			return (result);
		tally_add(&f->tally, subtract, result == RESULT_OK, b->first + n);
		span->low = b->first + n + 1;
		if (slice_is_over(f->began))
			return (RESULT_OK);
	}
	span->low = b->first + to + 1;
	return (RESULT_OK);
}

/* Counts the filter's matches in a first part of the sequence range `span`, and advances span->low
 * past that part.  The count is added to f->tally, or subtracted from it. */
static enum result
span_step(struct stream_filter *f, struct span *span, bool subtract, struct err *err)
{
	struct stream *s = f->stream;
	struct tally *t = &f->tally;
	uint32_t i = block_find_index(s, span->low);
	struct block *b = i < s->blocks->count ? s->blocks->list[i] : NULL;
	struct contents *c = NULL;
	enum result result;

	if (b != NULL && b->live > 0 && b->first <= span->high) {
		if (block_need_removals(b, err) != RESULT_OK)
			return (RESULT_ERROR);
		if (f->list.state == LIST_BROAD)
			return (count_by_reading(f, b, span, subtract, err));
		c = postings_begin(f, b, *span);
	}
	result = c != NULL ? postings_run(f, b, c, err) :
	    search_step(f, &t->search.candidates, &span->low, span->high, err);
	if (result == RESULT_OK && c != NULL) {
		tally_add(t, subtract, t->postings.messages, t->postings.last);
		span->low = b->first + t->postings.high + 1;
	} else if (result == RESULT_OK) {
		tally_add(t, subtract, 1, span->low++);
	}
	return (result == RESULT_NONE ? RESULT_OK : result);
}

static enum result
count_span(struct stream_filter *f, struct span *span, bool subtract, struct err *err)
{
	enum result result = RESULT_OK;

	while (result == RESULT_OK && span->low <= span->high) {
		result = list_try(f);
		if (result == RESULT_OK)
			result = span_step(f, span, subtract, err);
		if (result == RESULT_OK && span->low <= span->high && slice_is_over(f->began))
			result = RESULT_AGAIN;
	}
	return (result);
}

/* ---- the tally ---- */

void
tally_change(struct tally *t, const struct change *c)
{
	search_change(&t->search, c);
	if (c->appended) {
		if (t->running)
			tally_add(t, false, 1, c->seq);
		return;
	}
	t->n -= c->seq >= t->from;
	t->n += span_has(t->tail, c->seq);
	if (span_has(t->shift, c->seq))
		t->n = t->subtract ? t->n - 1 : t->n + 1;
	t->last_exact &= c->seq != t->last;
	if (!t->running && ++t->idle > IDLE_MAX)
		t->valid = t->search.hit = false;
}

static struct span
between(uint64_t a, uint64_t b)
{
	return (a < b ? (struct span){ a, b - 1 } : (struct span){ b, a - 1 });
}

/* Makes a cached count of matching messages start at sequence `from`.  The range between the old
 * and new start is noted in t->shift, for its matches to be added or subtracted later.  false: an
 * earlier such range is unfinished, and cannot be extended to `from`. */
static bool
tally_move(struct tally *t, uint64_t from)
{
	if (t->shift.low > t->shift.high) {
		t->shift = between(t->from, from);
		t->subtract = from > t->from;
	} else if (t->subtract && from >= t->from) {
		t->shift.high = from - 1;
	} else if (from != t->from) {
		return (false);
	}
	t->from = from;
	return (true);
}

static uint64_t
tally_cost(const struct stream_filter *f)
{
	return (span_cost(f->stream, f->tally.shift) + span_cost(f->stream, f->tally.tail));
}

static void
tally_set(struct tally *t, uint64_t from, uint64_t n, struct span tail)
{
	t->valid = t->running = true;
	t->from = from;
	t->n = n;
	t->shift = SPAN_NONE;
	t->tail = tail;
	t->postings.block = 0;
}

static void
plan(struct stream_filter *f, uint64_t from)
{
	struct span rest = { from, f->stream->last_seq };
	struct tally *t = &f->tally;
	bool resumed = t->running;
	uint64_t cost = UINT64_MAX, afresh = span_cost(f->stream, rest);

	if (!resumed)
		t->tail.high = rest.high;
	if (t->valid && tally_move(t, from))
		cost = tally_cost(f);
	if (afresh < cost) {
		cost = afresh;
		tally_set(t, from, 0, rest);
		t->last = from - 1;
		t->last_exact = false;
	}
	t->running = true;
	t->idle = 0;
	if (!resumed && cost > READ_WORTH && MESSAGE_STEPS * cost > f->survey_cost)
		survey_begin(f, from, SURVEY_LEAST + MESSAGE_STEPS * cost, true);
}

static void
take_survey(struct stream_filter *f)
{
	const struct survey *v = f->survey;
	struct tally *t = &f->tally;
	uint64_t from = t->from, known = v->split ? 1 : v->from, end = f->stream->last_seq + 1;

	t->search.low = v->from;
	t->search.at = v->first < end ? v->first : end;
	t->search.hit = v->first_exact;
	if (span_cost(f->stream, between(known, from)) > tally_cost(f))
		return;
	tally_set(t, known, v->split ? v->total : v->after, SPAN_NONE);
	(void)tally_move(t, from);
	t->last = v->last;
	t->last_exact = v->last_exact;
}

static enum result
run_survey(struct stream_filter *f)
{
	enum result result;

	if (f->survey == NULL || !f->survey->for_tally)
		return (RESULT_OK);
	result = survey_run(f);
	if (is_unfinished(result))
		return (result);
	if (result == RESULT_OK)
		take_survey(f);
	survey_free(f);
	return (RESULT_OK);
}

static enum result
find_last(struct stream_filter *f, struct err *err)
{
	struct tally *t = &f->tally;
	enum result result = RESULT_NONE;

	while (!t->last_exact && t->last >= t->from) {
		if (list_try(f) != RESULT_OK)
			return (RESULT_AGAIN);
		result = search_step_back(f, &t->search.candidates, &t->last, t->from, err);
		t->last_exact = result == RESULT_OK;
		if (result != RESULT_NONE)
			return (result);
		if (slice_is_over(f->began))
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

static enum result
tally_run(struct stream_filter *f, uint64_t from, struct filter_state *st, struct err *err)
{
	struct tally *t = &f->tally;
	enum result result;
	uint64_t first = 0;

	if (!t->running || t->from != from)
		plan(f, from);
	result = run_survey(f);
	if (result == RESULT_OK)
		result = count_span(f, &t->shift, t->subtract, err);
	if (result == RESULT_OK)
		result = count_span(f, &t->tail, false, err);
	if (result == RESULT_OK && t->n > 0)
		result = find_last(f, err);
	if (result == RESULT_OK && t->n > 0)
		result = search_next(f, &t->search, from, &first, err);
	if (is_unfinished(result))
		return (result);
	t->running = false;
	t->valid = result == RESULT_OK;
	t->tail = (struct span){ f->stream->last_seq + 1, UINT64_MAX };
	t->search.quiet_from = 0;
	t->search.hit = first != 0;
	*st = first == 0 ? (struct filter_state){ .messages = 0 } :
	    (struct filter_state){ .messages = t->n, .first_seq = first, .last_seq = t->last };
	return (result);
}

/* Counts the messages of one literal subject from sequence `from` on, using only the subject's
 * total and its first and last sequences.  RESULT_NONE: those do not suffice, since `from` lies
 * between the two. */
static enum result
count_literal(struct stream_filter *f, uint64_t from, struct filter_state *st, struct err *err)
{
	struct subject_sum *sum = stream_sum(f->stream, f->subjects[0]);
	enum result result = sum == NULL ? RESULT_OK : subject_settle(f->stream, sum, err);

	if (result != RESULT_OK || (result = stream_sums_answered(f->stream, err)) != RESULT_OK)
		return (result);
	if (sum == NULL || from > sum->last)
		return (result);
	if (from <= sum->first)
		*st = (struct filter_state){ sum->count, sum->first, sum->last };
	else if (from == sum->last || sum->count == 2)
		*st = (struct filter_state){ 1, sum->last, sum->last };
	return (st->messages > 0 ? RESULT_OK : RESULT_NONE);
}

enum result
stream_filtered(struct stream_filter *f, uint64_t seq, struct filter_state *st, struct err *err)
{
	struct stream *s = f->stream;
	enum result result;
	unsigned restarts = 0;

	*st = (struct filter_state){ .messages = 0 };
	if (s->messages == 0 || seq > s->last_seq)
		return (stream_ready(s, err));
	if (filter_is_all(f))
		return (count_all(s, seq, st, err));
	if (f->literal && !f->tally.running && (result = count_literal(f, seq, st, err)) != RESULT_NONE)
		return (result);
	do {
		if (s->sums->doubtful && (result = stream_sums_ready(s, err)) != RESULT_OK)
			return (result);
		(void)filter_begin(f);
		result = tally_run(f, seq == 0 ? 1 : seq, st, err);
	} while (f->epoch != s->epoch && result == RESULT_OK && ++restarts < RESTARTS_MAX);
	return (filter_end(f, result, err));
}
