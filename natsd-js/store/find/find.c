/*
 * Looking up one subject.  These calls are not sliced: each counts as one piece of work.
 */
#include "config.h"

#include "natsd-js/store/find/filter.h"

/* ---- by subject ---- */

/*
 * Only a hash was compared.  Sets *found if the message has the subject, or is damaged: its subject is then
 * lost, and loading it reports that.
 */
static enum result
confirm(struct block *b, uint32_t number, struct str subject, uint32_t *found, struct err *err)
{
	enum result result;
	struct record r;

	if (number >= block_numbers(b) || block_dead(b, number))
		return (RESULT_OK);
	result = block_read(b, b->first + number, &r, err);
	if (result == RESULT_ERROR)
		return (result);
	if (result != RESULT_OK || str_eq(r.subject, subject))
		*found = number;
	return (RESULT_OK);
}

static enum result
said_next(struct block *b, struct contents *c, struct str subject, uint32_t from, uint32_t *found, struct err *err)
{
	uint32_t count, at = contents_find(c, (uint32_t)subject_hash(subject), &count);

	for (uint32_t i = contents_from(c, at, count, from); i < at + count && *found == INDEX_NONE; i++)
		if (confirm(b, contents_number(c, i), subject, found, err) != RESULT_OK)
			return (RESULT_ERROR);
	return (RESULT_OK);
}

static enum result
said_prev(struct block *b, struct contents *c, struct str subject, uint32_t upto, uint32_t *found, struct err *err)
{
	uint32_t count, at = contents_find(c, (uint32_t)subject_hash(subject), &count), n;

	for (uint32_t i = contents_from(c, at, count, upto + 1); i > at && *found == INDEX_NONE; i--) {
		n = contents_number(c, i - 1);
		if (n <= upto && confirm(b, n, subject, found, err) != RESULT_OK)
			return (RESULT_ERROR);
	}
	return (RESULT_OK);
}

enum result
subject_seek(struct block *b, struct str subject, uint32_t from, bool prev, uint32_t *number,
    struct err *err)
{
	enum result result = block_need_removals(b, err);
	struct contents *c;

	*number = INDEX_NONE;
	steps_take(1);
	if (result != RESULT_OK)
		return (result);
	c = !b->searched ? block_contents(b) : NULL;
	if (c != NULL) {
		result = prev ? said_prev(b, c, subject, from, number, err) : said_next(b, c, subject, from, number, err);
		if (bounded_reads_are_late())
			return (read_is_late(err));
		if (result != RESULT_OK || !c->bad)
			return (result);
		(void)block_contents(b); /* it is given up */
	}
	return (block_hashes_seek(b, subject_tag(subject), from, prev, number, err));
}

/* The first sequence in from..upto with this subject in *seq; 0: none. */
static enum result
seek_next(struct stream *s, struct str subject, uint64_t from, uint64_t upto, uint64_t *seq,
    struct err *err)
{
	*seq = 0;
	for (uint32_t i = block_find_index(s, from); i < s->blocks->count; i++) {
		struct block *b = s->blocks->list[i];
		enum result result;
		uint32_t n;

		if (b->first > upto)
			break;
		if (b->live == 0)
			continue;
		result = subject_seek(b, subject, number_from(b, from), false, &n, err);
		if (result != RESULT_OK)
			return (result);
		if (n == INDEX_NONE)
			continue;
		*seq = b->first + n <= upto ? b->first + n : 0;
		return (RESULT_OK);
	}
	return (RESULT_OK);
}

/* The last sequence in from..upto with this subject in *seq; 0: none. */
static enum result
seek_prev(struct stream *s, struct str subject, uint64_t from, uint64_t upto, uint64_t *seq,
    struct err *err)
{
	*seq = 0;
	for (uint32_t i = block_find_index(s, upto) + 1; i > 0; i--) {
		struct block *b = i > s->blocks->count ? NULL : s->blocks->list[i - 1];
		enum result result;
		uint32_t n;

		if (b == NULL || b->first > upto || b->live == 0)
			continue;
		if (b->last < from)
			break;
		result = subject_seek(b, subject, upto < b->last ? (uint32_t)(upto - b->first) :
		    block_numbers(b) - 1, true, &n, err);
		if (result != RESULT_OK)
			return (result);
		if (n == INDEX_NONE)
			continue;
		*seq = b->first + n >= from ? b->first + n : 0;
		return (RESULT_OK);
	}
	return (RESULT_OK);
}

enum result
subject_prev(struct stream *s, struct str subject, uint64_t from, uint64_t upto, uint64_t *seq,
    struct err *err)
{
	struct steps_held held = steps_hold();
	enum result result = seek_prev(s, subject, from, upto, seq, err);

	steps_release(held);
	return (result);
}

enum result
sum_settle(struct stream *s, struct str subject, struct sum *sum, struct err *err)
{
	enum result result = RESULT_OK;
	uint64_t seq;

	if (sum->first_old) {
		struct steps_held held = steps_hold();

		result = seek_next(s, subject, sum->first, UINT64_MAX, &seq, err);
		steps_release(held);
		if (result != RESULT_OK)
			return (result);
		sum->first = seq != 0 ? seq : sum->first;
		sum->first_old = false;
	}
	if (sum->last_old) {
		result = subject_prev(s, subject, sum->first, sum->last, &seq, err);
		if (result != RESULT_OK)
			return (result);
		sum->last = seq != 0 ? seq : sum->first;
		sum->last_old = false;
	}
	return (RESULT_OK);
}

enum result
subject_settle(struct stream *s, struct subject_sum *at, struct err *err)
{
	struct sum sum = sum_of(at);
	enum result result;

	if (!at->first_old && !at->last_old)
		return (RESULT_OK);
	result = sum_settle(s, subject_text(at), &sum, err);
	if (result != RESULT_OK)
		return (result);
	subject_set_bounds(at, sum.first, sum.last);
	/* The old bounds in the index stay valid, so readers need not pile up unwritten sums. */
	if (!stream_sums_wait(s))
		subjects_changed(&s->sums->subjects, at);
	return (RESULT_OK);
}

/* ---- the API ---- */

/* What the sum says, or the truth when the sum is found wrong. */
static enum result
last_of(struct stream *s, struct str subject, uint64_t upto, uint64_t *seq, struct err *err)
{
	enum result result = stream_ready(s, err);
	struct subject_sum *at;
	struct sum sum;

	*seq = 0;
	if (result != RESULT_OK || !stream_sum_peek(s, subject, &sum))
		return (result);
	if (sum.last_old) { /* what is found out is kept */
		at = stream_sum(s, subject);
		result = at == NULL ? RESULT_OK : subject_settle(s, at, err);
		if (at == NULL || result != RESULT_OK)
			return (result);
		sum.first = at->first;
		sum.last = at->last;
	}
	if (sum.last <= upto)
		*seq = sum.last;
	else if (sum.first <= upto)
		result = subject_prev(s, subject, sum.first, upto, seq, err);
	return (result);
}

static enum result
load_last(struct stream *s, struct str subject, uint64_t upto, struct store_message *m, struct err *err)
{
	enum result result = RESULT_OK;

	for (unsigned i = 0; i < 2; i++) {
		result = last_of(s, subject, upto, &m->seq, err);
		if (result != RESULT_OK || (result = stream_sums_answered(s, err)) != RESULT_OK)
			return (result);
		if (m->seq == 0)
			return (RESULT_NONE);
		result = stream_load(s, m->seq, m, err);
		if (result == RESULT_DAMAGED || result == RESULT_ERROR || (result == RESULT_OK && str_eq(m->subject, subject)))
			return (result);
		/* An index that leads elsewhere is made again, but once: the request is repeated after that. */
		if (s->find->misled_to == m->seq)
			break;
		s->find->misled_to = m->seq;
		recount_request(s);
	}
	return (RESULT_NONE);
}

enum result
stream_last(struct stream *s, struct str subject, uint64_t upto, struct store_message *m,
    struct err *err)
{
	enum result result = load_last(s, subject, upto, m, err);

	if (result != RESULT_OK && result != RESULT_NONE)
		return (result);
	if (stream_lost_among(s, FILTERS_OF(filter_only(subject)), result == RESULT_OK ? m->seq : 0, upto, err) != 0)
		return (RESULT_DAMAGED);
	return (result);
}
