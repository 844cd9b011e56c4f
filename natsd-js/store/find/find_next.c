/*
 * Finds the next message that matches a subject filter.
 *
 * If the filter has collected the hashes of its matching subjects, only messages with such a hash
 * are read.  They are found in a full block's table of contents, or in the subject hashes kept for
 * the block being written.  Otherwise all messages are read one by one.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/find/filter.h"

/* A block is searched in windows of sequences, and all of the filter's subject hashes are looked up
 * for each window.  To spread that cost, the window grows by this many sequences per hash. */
#define WIDTH_PER_HASH 256u
#define WIDTH_LEAST 4096u
#define WIDTH_MAX (1u << 18)
/* A search of more messages than this in a block that is still being filled loads the block's
 * subject hashes, instead of reading each message. */
#define HASHES_WORTH 1024u
#define HASHES_PER_STEP 16u

enum result
message_matches(struct stream_filter *f, struct block *b, uint32_t number, struct err *err)
{
	struct record r;
	enum result result = block_read(b, b->first + number, &r, err);

	/* A damaged message counts as a match, since its subject is unknown.  The caller notices
	 * the damage when it loads the message, or else by checking f->damaged. */
	if (result == RESULT_DAMAGED) {
		f->damaged = b->first + number;
		return (RESULT_OK);
	}
	return (result != RESULT_OK || filter_matches(f, r.subject) ? result : RESULT_NONE);
}

/* ---- candidates in a full block ---- */

static uint32_t
width_of(const struct list *l)
{
	uint32_t width = WIDTH_LEAST + l->count * WIDTH_PER_HASH;

	return (width < WIDTH_MAX ? width : WIDTH_MAX);
}

static void
collect_hash(struct candidates *k, struct contents *c, uint32_t hash)
{
	uint32_t count, at = contents_find(c, hash, &count), n;

	for (uint32_t i = contents_from(c, at, count, k->low); i < at + count; i++) {
		n = contents_number(c, i);
		if (n < k->low || n > k->high) {
			k->beyond = n > k->high && n < k->beyond ? n : k->beyond;
			break;
		}
		k->bits[(n - k->low) / 64] |= UINT64_C(1) << (n - k->low) % 64;
	}
}

/* Sets a bit in `k` for each of the block's messages low..high whose subject hash is in `l`.  The
 * list has nearly the order of the block's index, so few index pages are read twice.  False: no
 * usable index, or no memory. */
static bool
collect(const struct list *l, struct candidates *k, struct block *b, uint32_t low, uint32_t high)
{
	struct contents *c = block_contents(b);
	uint32_t words = (high - low) / 64 + 1;
	struct steps_held held;

	k->block = 0;
	if (c == NULL)
		return (false);
	if (words > k->words) {
		free(k->bits);
		k->bits = reallocarray(NULL, words, sizeof(*k->bits));
		k->words = k->bits == NULL ? 0 : words;
	}
	if (k->bits == NULL)
		return (false);
	memset(k->bits, 0, words * sizeof(*k->bits));
	k->low = low;
	k->high = high;
	k->beyond = INDEX_NONE;
	held = steps_hold();
	for (uint32_t i = 0; i < l->size; i++)
		if (l->slots[i] != 0)
			collect_hash(k, c, l->slots[i]);
	steps_release(held);
	k->block = c->bad ? 0 : b->number;
	return (!c->bad);
}

static bool
has_collected(const struct candidates *k, const struct block *b, uint32_t number)
{
	return (k->bits != NULL && k->block == b->number && number >= k->low && number <= k->high);
}

static uint32_t
collected_next(const struct candidates *k, const struct block *b, uint32_t from)
{
	for (uint32_t i = from - k->low; i <= k->high - k->low; i++) {
		uint64_t bits = k->bits[i / 64] >> i % 64;

		i = bits == 0 ? i | 63 : i + (uint32_t)__builtin_ctzll(bits);
		if (bits != 0 && !block_dead(b, k->low + i))
			return (k->low + i);
	}
	return (INDEX_NONE);
}

static uint32_t
collected_prev(const struct candidates *k, const struct block *b, uint32_t upto)
{
	for (uint32_t i = upto - k->low + 1; i-- > 0;) {
		uint64_t bits = k->bits[i / 64] << (63 - i % 64);

		i -= bits == 0 ? i % 64 : (uint32_t)__builtin_clzll(bits);
		if (bits != 0 && !block_dead(b, k->low + i))
			return (k->low + i);
	}
	return (INDEX_NONE);
}

/* ---- candidates in the open block ---- */

static bool
has_hashes(struct block *b, uint32_t numbers)
{
	if (numbers > HASHES_WORTH)
		block_hashes_load(b);
	return (b->hashed == HASHES_WHOLE);
}

static bool
is_listed(const struct list *l, const struct block *b, uint32_t n)
{
	return (n < b->hashes_room && list_has(l, (uint32_t)b->hashes[n]) && !block_dead(b, n));
}

static uint32_t
hashed_next(const struct list *l, const struct block *b, uint32_t from, uint32_t to)
{
	uint32_t n = from;

	while (n <= to && !is_listed(l, b, n))
		n++;
	steps_take((n - from) / HASHES_PER_STEP);
	return (n <= to ? n : INDEX_NONE);
}

static uint32_t
hashed_prev(const struct list *l, const struct block *b, uint32_t from, uint32_t to)
{
	uint32_t n = to + 1;

	while (n > from && !is_listed(l, b, n - 1))
		n--;
	steps_take((to + 1 - n) / HASHES_PER_STEP);
	return (n > from ? n - 1 : INDEX_NONE);
}

/* ---- one step ---- */

/* Returns the block's first live message in from..*to that the subject hashes in `l` do not rule
 * out.  Positions are relative to the block's first sequence.  INDEX_NONE: there is none up to *to,
 * which is lowered if only part of the range was searched. */
static uint32_t
candidate_next(const struct list *l, struct candidates *k, struct block *b, uint32_t from,
    uint32_t *to)
{
	uint32_t high = block_numbers(b) - 1, n;

	if (l->state != LIST_MADE)
		return (block_live_next(b, from));
	high = high - from > width_of(l) ? from + width_of(l) : high;
	if (!has_collected(k, b, from) && (*to - from < l->count || !collect(l, k, b, from, high)))
		return (has_hashes(b, *to - from) ? hashed_next(l, b, from, *to) :
		    block_live_next(b, from));
	n = collected_next(k, b, from);
	if (n == INDEX_NONE && k->beyond <= *to)
		*to = k->beyond - 1;
	return (n);
}

/* Searches the block backwards from position `to` for a live message whose subject may be in `l`.
 * INDEX_NONE: there is none down to *from, which is raised if only part of the range was
 * searched. */
static uint32_t
candidate_prev(const struct list *l, struct candidates *k, struct block *b, uint32_t *from,
    uint32_t to)
{
	uint32_t low = to > WIDTH_MAX ? to - WIDTH_MAX : 0;

	if (l->state != LIST_MADE)
		return (block_live_prev(b, to));
	if (!has_collected(k, b, to) && (to - *from < l->count || !collect(l, k, b, low, to)))
		return (has_hashes(b, to - *from) ? hashed_prev(l, b, *from, to) :
		    block_live_prev(b, to));
	*from = *from > k->low ? *from : k->low;
	return (collected_prev(k, b, to));
}

static enum result
look_at(struct stream_filter *f, struct block *b, uint32_t number, struct err *err)
{
	uint64_t began = steps_taken();
	enum result result = message_matches(f, b, number, err);

	/* Count the work that a list of the matching subjects would have saved, to decide when to
	 * build one.  It saves only the reading of messages that do not match. */
	f->scanned += result == RESULT_NONE ? steps_taken() - began : 0;
	return (result);
}

/* Whether the block can be searched with subject_seek() instead of message by message: the filter
 * is one literal subject, and the block has cached subject hashes or a table of contents. */
static bool
is_sought(const struct stream_filter *f, const struct block *b)
{
	return (f->literal && (b->searched || b->contents_at != 0));
}

enum result
search_step(struct stream_filter *f, struct candidates *k, uint64_t *at, uint64_t last,
    struct err *err)
{
	struct stream *s = f->stream;
	uint32_t i = block_find_index(s, *at), from, to, n = INDEX_NONE;
	struct block *b = i < s->blocks->count && s->blocks->list[i]->first <= last ? s->blocks->list[i] : NULL;
	enum result result;
	bool sought;

	if (b == NULL || b->live == 0) {
		*at = (b == NULL || b->last > last ? last : b->last) + 1;
		return (RESULT_NONE);
	}
	from = number_from(b, *at);
	to = number_upto(b, last);
	sought = is_sought(f, b);
	result = sought ? subject_seek(b, f->subjects[0], from, false, &n, err) : block_need_removals(b, err);
	if (result != RESULT_OK)
		return (RESULT_ERROR);
	if (!sought)
		n = candidate_next(&f->list, k, b, from, &to);
	if (n > to) {
		steps_take(1);
		*at = b->first + to + 1;
		return (RESULT_NONE);
	}
	result = sought ? RESULT_OK : look_at(f, b, n, err);
	*at = b->first + n + (result == RESULT_NONE);
	return (result);
}

enum result
search_step_back(struct stream_filter *f, struct candidates *k, uint64_t *at, uint64_t first,
    struct err *err)
{
	struct stream *s = f->stream;
	uint32_t i = block_find_index(s, *at), from, n;
	enum result result;
	struct block *b;

	i += i < s->blocks->count && s->blocks->list[i]->first <= *at;
	b = i > 0 && s->blocks->list[i - 1]->last >= first ? s->blocks->list[i - 1] : NULL;
	if (b == NULL || b->live == 0) {
		*at = (b == NULL || b->first < first ? first : b->first) - 1;
		return (RESULT_NONE);
	}
	if (block_need_removals(b, err) != RESULT_OK)
		return (RESULT_ERROR);
	from = number_from(b, first);
	n = candidate_prev(&f->list, k, b, &from, number_upto(b, *at));
	if (n == INDEX_NONE || n < from) {
		steps_take(1);
		*at = b->first + from - 1;
		return (RESULT_NONE);
	}
	result = look_at(f, b, n, err);
	*at = b->first + n - (result == RESULT_NONE);
	return (result);
}

/* ---- by a key of the index ---- */

/* Loads message `seq` if its subject has this key in the subject index; else RESULT_NONE.  A
 * damaged message gives RESULT_NONE too, since the per-subject counts leave lost messages out. */
static enum result
load_if_keyed(struct stream *s, uint64_t seq, struct str key, struct store_message *m, struct err *err)
{
	enum result result = stream_load(s, seq, m, err);

	return (result == RESULT_DAMAGED || (result == RESULT_OK && !sums_key_is_of(key, m->subject)) ? RESULT_NONE : result);
}

static enum result
scan_for_key(struct stream *s, struct str key, const struct sum *sum, struct store_message *m, struct err *err)
{
	struct list list = { .state = LIST_MADE };
	struct candidates k = { .block = 0 };
	enum result result = RESULT_NONE;

	list_add_hash(&list, (uint32_t)sums_key_hash(key));
	for (uint64_t at = sum->first; result == RESULT_NONE && at < sum->last;) {
		uint32_t i = block_find_index(s, at), to, n;
		struct block *b = i < s->blocks->count ? s->blocks->list[i] : NULL;

		if (b == NULL || b->first >= sum->last)
			break;
		if (b->live == 0) {
			at = b->last + 1;
		} else if (block_need_removals(b, err) != RESULT_OK) {
			result = RESULT_ERROR;
		} else {
			to = number_upto(b, sum->last);
			n = candidate_next(&list, &k, b, number_from(b, at), &to);
			at = b->first + (n <= to ? n : to) + 1;
			result = n <= to ? load_if_keyed(s, at - 1, key, m, err) : RESULT_NONE;
		}
	}
	free(k.bits);
	list_clear(&list);
	return (result);
}

/* Loads a message whose subject has this key in the subject index.  Tries sum->last first; that
 * message may have been removed, and the subject's range of sequences is then scanned. */
enum result
search_key(struct stream *s, struct str key, const struct sum *sum, struct store_message *m, struct err *err)
{
	enum result result = load_if_keyed(s, sum->last, key, m, err);

	if (result == RESULT_NONE)
		STEPS_UNIT(result = scan_for_key(s, key, sum, m, err));
	return (result);
}

/* ---- from the sums of a few subjects ---- */

/* Returns a lower bound on the sequence of the subject's first message at or after `from`;
 * UINT64_MAX: there is none.  *exact tells whether the bound is known to be that very sequence. */
static uint64_t
sum_next(const struct sum *sum, uint64_t from, bool *exact)
{
	*exact = !sum->first_old;
	if (sum->last < from)
		return (UINT64_MAX);
	if (sum->first >= from)
		return (sum->first);
	/* The first message is below `from`, so if the subject has only two, the next is its
	 * last. */
	*exact = !sum->last_old && (sum->last == from || (sum->count == 2 && !sum->first_old));
	return (*exact ? sum->last : from);
}

/* Gets a subject's message count and sequence range; false if it has no messages.  They are cached
 * only for a filter without wildcards, which asks for the same subject repeatedly. */
static bool
sum_get(struct stream_filter *f, struct str subject, struct sum *sum)
{
	const struct subject_sum *known;

	if (!f->literal)
		return (stream_sum_peek(f->stream, subject, sum));
	known = stream_sum(f->stream, subject);
	if (known != NULL)
		*sum = sum_of(known);
	return (known != NULL);
}

/* Advances *at to the lowest sequence that can match, judging by the first and last sequence of
 * each of the filter's subjects.  True: the message there is known to match. */
static bool
summed_next(struct stream_filter *f, uint64_t *at)
{
	struct rd in = rd_of(f->list.few.data, f->list.few.len);
	uint64_t least = f->stream->last_seq + 1, next;
	struct steps_held held = steps_hold();
	bool found = false, exact;
	struct sum sum;

	for (uint32_t i = 0; i < (f->literal ? 1 : f->list.subjects) && least > *at; i++) {
		if (!sum_get(f, f->literal ? f->subjects[0] : rd_str16(&in), &sum))
			continue;
		next = sum_next(&sum, *at, &exact);
		found = next < least ? exact : found;
		least = next < least ? next : least;
		steps_take(1);
	}
	steps_release(held);
	if (f->stream->sums->doubtful || bounded_reads_are_late())
		return (false);
	*at = least;
	return (found);
}

/* ---- the search ---- */

/* Skips the sequences quiet_from..quiet_to - 1.  They were appended while the search was suspended,
 * and were found not to match at that time. */
static void
skip_quiet(struct search *x, uint64_t end)
{
	if (x->quiet_from == 0 || x->at < x->quiet_from)
		return;
	if (x->at < x->quiet_to)
		x->at = x->quiet_to < end ? x->quiet_to : end;
	if (x->quiet_to != UINT64_MAX)
		x->quiet_from = 0;
}

static enum result
search_run(struct stream_filter *f, struct search *x, struct err *err)
{
	uint64_t last = f->stream->last_seq;
	enum result result;
	bool summed = false;

	if (x->hit || (f->literal && summed_next(f, &x->at)))
		return (RESULT_OK);
	for (skip_quiet(x, last + 1); x->at <= last; skip_quiet(x, last + 1)) {
		if (list_try(f) != RESULT_OK)
			return (RESULT_AGAIN);
		if (!summed && !f->literal && f->list.state == LIST_MADE &&
		    f->list.subjects <= LIST_FEW) {
			summed = true;
			if (summed_next(f, &x->at))
				return (RESULT_OK);
			continue;
		}
		result = search_step(f, &x->candidates, &x->at, last, err);
		if (result != RESULT_NONE)
			return (result);
		if (x->at <= last && slice_is_over(f->began))
			return (RESULT_AGAIN);
	}
	return (RESULT_NONE);
}

enum result
search_next(struct stream_filter *f, struct search *x, uint64_t from, uint64_t *seq, struct err *err)
{
	enum result result;

	if (from < x->low || from > x->at || x->at == 0) {
		x->low = x->at = from == 0 ? 1 : from;
		x->hit = false;
	}
	result = search_run(f, x, err);
	*seq = result == RESULT_OK ? x->at : 0;
	if (!is_unfinished(result)) {
		x->quiet_from = 0;
	} else if (x->quiet_from == 0) {
		x->quiet_from = f->stream->last_seq + 1;
		x->quiet_to = UINT64_MAX;
	}
	return (result == RESULT_NONE ? RESULT_OK : result);
}

void
search_change(struct search *x, const struct change *c)
{
	if (c->appended && x->quiet_from != 0 && x->quiet_to == UINT64_MAX)
		x->quiet_to = c->seq;
	x->hit &= c->appended || c->seq != x->at;
}

void
search_clear(struct search *x)
{
	free(x->candidates.bits);
	*x = (struct search){ .at = 0 };
}

enum result
filter_next(struct stream_filter *f, uint64_t from, uint64_t *seq, struct err *err)
{
	const struct search *counted = &f->tally.search;

	from = from == 0 ? 1 : from;
	if (filter_is_all(f) || stream_is_offline(f->stream) || from > f->stream->last_seq)
		return (stream_live_next(f->stream, from, seq, err));
	(void)filter_begin(f);
	/* Skip the range in which the filter's last count has already found no match. */
	if (from >= counted->low && from < counted->at &&
	    (from < f->next.low || f->next.at < counted->at)) {
		f->next.low = from;
		f->next.at = counted->at;
	}
	return (filter_end(f, search_next(f, &f->next, from, seq, err), err));
}

static enum result
load_next(struct stream_filter *f, uint64_t seq, bool surviving, struct store_message *m, struct err *err)
{
	uint64_t found, lost = 0;
	enum result result = filter_next(f, seq, &found, err);

	if (result != RESULT_OK)
		return (result);
	if (f->stream->blocks->losses.seqs.size > 0 && (!surviving || stream_awaits_repair(f->stream)))
		lost = stream_lost_among(f->stream, filter_texts(f), seq, found != 0 ? found - 1 : UINT64_MAX, err);
	if (found == 0 && lost == 0)
		return (RESULT_NONE);
	m->seq = lost != 0 ? lost : found;
	return (lost != 0 ? RESULT_DAMAGED : stream_load(f->stream, found, m, err));
}

enum result
stream_next(struct stream_filter *f, uint64_t seq, struct store_message *m, struct err *err)
{
	return (load_next(f, seq, false, m, err));
}

enum result
stream_next_surviving(struct stream_filter *f, uint64_t seq, struct store_message *m, struct err *err)
{
	enum result result = load_next(f, seq, true, m, err);

	return (result == RESULT_DAMAGED && !stream_awaits_repair(f->stream) ? store_unfinished(err) : result);
}
