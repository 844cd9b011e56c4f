/*
 * Calls with an answer for each subject that matches: its last message, or its sums.
 *
 * A sum may have only bounds of its first and last sequence.  Such rows wait in a queue until the
 * blocks have been searched for them.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/tree.h"
#include "natsd-js/store/find/filter.h"

#define CHUNK_WORDS 8u
#define CHUNK_SEQS (UINT64_C(64) * CHUNK_WORDS)
#define RESTARTS_MAX 3u /* in one call, because the sums were made again */

struct row {
	struct row *next; /* in the queue */
	struct sum sum;
	uint64_t answer; /* of stream_lasts; 0: none */
	bool queued;
};

struct chunk { /* of a set of sequences that is always in order */
	struct tree_node node; /* must be first */
	uint64_t number;
	uint64_t bits[CHUNK_WORDS];
};

struct listing {
	struct census census; /* must be first */
	struct row *queue;
	uint64_t upto;
	size_t max;
	struct tree chunks;
	size_t answers;
};

static void
enqueue(struct listing *x, struct row *row)
{
	if (row->queued)
		return;
	row->queued = true;
	row->next = x->queue;
	x->queue = row;
}

static struct row *
dequeue(struct listing *x)
{
	struct row *row = x->queue;

	x->queue = row->next;
	row->queued = false;
	steps_take(1);
	return (row);
}

static enum result
made_again(struct err *err)
{
	err_set(err, "the index of the stream has to be made again");
	return (RESULT_ERROR);
}

/* ---- the set of answers ---- */

static int
by_number(const void *key, const struct tree_node *node)
{
	uint64_t a = *(const uint64_t *)key, b = ((const struct chunk *)node)->number;

	return ((a > b) - (a < b));
}

static void
flip(struct listing *x, uint64_t seq)
{
	uint64_t number = seq / CHUNK_SEQS;
	struct chunk *c = (struct chunk *)tree_find(&x->chunks, &number, by_number);

	steps_take(2);
	if (c == NULL && (c = arena_get(&x->census.memory, sizeof(*c))) != NULL) {
		c->number = number;
		tree_add(&x->chunks, &c->node, &number, by_number);
	}
	if (c != NULL)
		c->bits[seq % CHUNK_SEQS / 64] ^= UINT64_C(1) << seq % 64;
	x->census.failed |= c == NULL;
}

static void
answer(struct listing *x, struct row *row, uint64_t seq)
{
	if (row->answer != 0)
		flip(x, row->answer);
	if (seq != 0)
		flip(x, seq);
	x->answers += seq != 0;
	x->answers -= row->answer != 0;
	row->answer = seq;
}

static bool
copy_chunk(void *arg, struct tree_node *node)
{
	const struct chunk *c = (const struct chunk *)node;
	struct stream_lasts *out = arg;

	for (uint64_t i = 0; i < CHUNK_WORDS; i++)
		for (uint64_t bits = c->bits[i]; bits != 0; bits &= bits - 1)
			out->seqs[out->count++] =
			    c->number * CHUNK_SEQS + i * 64 + (uint64_t)__builtin_ctzll(bits);
	return (true);
}

/* ---- the last messages ---- */

static void
last_by_sum(struct listing *x, struct row *row)
{
	bool known = !row->sum.last_old && row->sum.last <= x->upto;

	answer(x, row, row->sum.count > 0 && known ? row->sum.last : 0);
	if (row->sum.count > 0 && !known && row->sum.first <= x->upto)
		enqueue(x, row);
}

static bool
last_add(void *arg, void *row, struct str subject, const struct sum *sum)
{
	struct listing *x = arg;

	(void)subject;
	((struct row *)row)->sum = *sum;
	last_by_sum(x, row);
	return (x->answers <= x->max);
}

static void
last_update(void *arg, void *item, const struct change *c)
{
	struct listing *x = arg;
	struct row *row = item;

	row->sum = sum_of(c->sum);
	if (c->appended ? c->seq <= x->upto : c->seq == row->answer)
		last_by_sum(x, row);
}

static const struct census_kind lasts_kind = { sizeof(struct row), last_add, last_update, NULL };

static enum result
lasts_run(struct stream_filter *f, struct listing *x, struct err *err)
{
	enum result result = census_run(&x->census, UINT64_MAX, err);

	while (result == RESULT_OK && x->queue != NULL && x->answers <= x->max) {
		struct row *row = dequeue(x);
		uint64_t seq = 0;

		if (row->sum.count > 0)
			result = subject_prev(f->stream, census_text(row, sizeof(*row)), row->sum.first,
			    row->sum.last < x->upto ? row->sum.last : x->upto, &seq, err);
		answer(x, row, seq);
		if (result == RESULT_OK && x->queue != NULL && slice_is_over(f->began))
			result = RESULT_AGAIN;
	}
	if (x->census.failed)
		return (store_no_memory(err));
	if (result != RESULT_ERROR && f->epoch != f->stream->epoch)
		return (RESULT_NONE);
	return (is_unfinished(result) && x->answers > x->max ? RESULT_OK : result);
}

/* RESULT_NONE: it has to begin again. */
static enum result
lasts_slice(struct stream_filter *f, uint64_t upto, size_t max, struct stream_lasts *out,
    struct err *err)
{
	enum result result;
	struct listing *x;

	(void)filter_begin(f);
	x = (struct listing *)f->rows;
	if (x == NULL || x->census.kind != &lasts_kind || x->upto != upto)
		x = filter_rows(f, &lasts_kind, sizeof(*x));
	if (x == NULL)
		return (store_no_memory(err));
	x->upto = upto;
	x->max = max;
	result = lasts_run(f, x, err);
	if (result == RESULT_OK && x->answers > max) {
		out->count = max + 1;
	} else if (result == RESULT_OK && x->answers > 0) {
		out->seqs = reallocarray(NULL, x->answers, sizeof(*out->seqs));
		if (out->seqs == NULL)
			return (store_no_memory(err));
		(void)tree_each(&x->chunks, 0, copy_chunk, out);
		steps_take(out->count / 16);
	}
	return (result);
}

/* A loss cannot matter if each subject that is asked for has a later message. */
static bool
may_lack_lasts(const struct stream_filter *f, uint64_t upto, const struct stream_lasts *found, struct err *err)
{
	uint64_t from = f->literals && found->count == f->count && found->seqs != NULL ? found->seqs[0] : 0;

	return (stream_lost_among(f->stream, filter_texts(f), from, upto, err) != 0);
}

enum result
stream_lasts(struct stream_filter *f, uint64_t upto, size_t max, struct stream_lasts *out,
    struct err *err)
{
	enum result result = RESULT_NONE;

	*out = (struct stream_lasts){ .count = 0 };
	for (unsigned i = 0; i < RESTARTS_MAX && result == RESULT_NONE; i++)
		if ((result = stream_sums_ready(f->stream, err)) == RESULT_OK)
			result = lasts_slice(f, upto, max, out, err);
	if (!is_unfinished(result))
		filter_rows_free(f);
	result = filter_end(f, result == RESULT_NONE ? made_again(err) : result, err);
	return (result == RESULT_OK && may_lack_lasts(f, upto, out, err) ? RESULT_DAMAGED : result);
}

/* ---- the sums ---- */

/* Subjects that appear when all others were found are left out, so that it ends. */
static bool
sum_add(void *arg, void *row, struct str subject, const struct sum *sum)
{
	struct listing *x = arg;

	(void)subject;
	((struct row *)row)->sum = *sum;
	if (x->census.walk != NULL)
		enqueue(x, row);
	return (true);
}

static void
sum_update(void *arg, void *row, const struct change *c)
{
	(void)arg;
	((struct row *)row)->sum = sum_of(c->sum);
}

static const struct census_kind sums_kind = { sizeof(struct row), sum_add, sum_update, NULL };

static enum result
sums_report(struct stream_filter *f, struct listing *x, stream_subject_fn *fn, void *arg,
    struct err *err)
{
	while (x->queue != NULL) {
		struct row *row = dequeue(x);
		struct str subject = census_text(row, sizeof(*row));
		struct sum *sum = &row->sum;

		if (sum->count > 0 && sum_settle(f->stream, subject, sum, err) != RESULT_OK)
			return (RESULT_ERROR);
		if (sum->count > 0)
			fn(arg, subject, &(struct filter_state){ sum->count, sum->first, sum->last });
		if (x->queue != NULL && slice_is_over(f->began))
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

static enum result
sums_slice(struct stream_filter *f, stream_subject_fn *fn, void *arg, struct err *err)
{
	bool reporting = f->rows != NULL && f->rows->kind == &sums_kind && f->rows->walk == NULL;
	enum result result;

	if (!filter_begin(f) && reporting) {
		err_set(err, "the stream was purged, cut or repaired while its subjects were listed");
		return (RESULT_ERROR);
	}
	if ((f->rows == NULL || f->rows->kind != &sums_kind) &&
	    filter_rows(f, &sums_kind, sizeof(struct listing)) == NULL)
		return (store_no_memory(err));
	result = census_run(f->rows, UINT64_MAX, err);
	return (result != RESULT_OK ? result : sums_report(f, (struct listing *)f->rows, fn, arg, err));
}

enum result
stream_subjects(struct stream_filter *f, stream_subject_fn *fn, void *arg, struct err *err)
{
	enum result result = RESULT_NONE;

	for (unsigned i = 0; i < RESTARTS_MAX && result == RESULT_NONE; i++)
		if ((result = stream_sums_ready(f->stream, err)) == RESULT_OK)
			result = sums_slice(f, fn, arg, err);
	if (!is_unfinished(result))
		filter_rows_free(f);
	return (filter_end(f, result == RESULT_NONE ? made_again(err) : result, err));
}
