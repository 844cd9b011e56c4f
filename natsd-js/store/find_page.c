/*
 * A sorted page of the subjects that match a filter, in slices.
 *
 * Subjects arrive in no order.  A heap with the largest on top keeps those that belong to the page
 * or to one before it; at the end, the page's part of the heap is sorted in place.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "natsd-js/store/find_priv.h"

#define SLICE_SUBJECTS 8192u
#define ABANDONED_NS NS_PER_S

struct row {
	struct filter_state state;
	size_t len;
	char text[];
};

struct page {
	uint64_t question;		      /* a hash of the arguments */
	uint64_t last_seq, messages, changes; /* of the stream and its sums, after the last slice */
	struct mono sliced_at;
	struct sums_walk walk;
	struct row **rows;
	size_t count, room, heap; /* rows from `heap` on are sorted */
	uint64_t wanted, total;
	/* during a slice: */
	struct stream_filter *filter;
	uint64_t budget;
	enum store_result result;
	struct err *err;
};

/* ---- the heap ---- */

static struct str
row_text(const struct row *row)
{
	return ((struct str){ .p = row->text, .n = row->len });
}

static bool
is_before(const struct row *a, const struct row *b)
{
	return (str_cmp(row_text(a), row_text(b)) < 0);
}

static void
heap_replace_top(struct page *p, struct row *row)
{
	size_t at = 0, child;

	for (; (child = 2 * at + 1) < p->heap; at = child) {
		child += child + 1 < p->heap && is_before(p->rows[child], p->rows[child + 1]);
		if (!is_before(row, p->rows[child]))
			break;
		p->rows[at] = p->rows[child];
	}
	p->rows[at] = row;
}

static int
heap_add(struct page *p, struct row *row)
{
	size_t at = p->count;
	struct row **rows;

	if (p->count == p->wanted) {
		free(p->rows[0]);
		heap_replace_top(p, row);
		return (0);
	}
	if (p->count == p->room) {
		rows = reallocarray(p->rows, p->room * 2 + 16, sizeof(struct row *));
		if (rows == NULL)
			return (-1);
		p->rows = rows;
		p->room = p->room * 2 + 16;
	}
	for (; at > 0 && is_before(p->rows[(at - 1) / 2], row); at = (at - 1) / 2)
		p->rows[at] = p->rows[(at - 1) / 2];
	p->rows[at] = row;
	p->heap = ++p->count;
	return (0);
}

static void
heap_sort(struct page *p, uint64_t offset)
{
	for (; p->heap > offset && p->budget > 0; p->budget--) {
		struct row *top = p->rows[0];

		heap_replace_top(p, p->rows[--p->heap]);
		p->rows[p->heap] = top;
	}
}

static void
heap_clear(struct page *p)
{
	while (p->count > 0)
		free(p->rows[--p->count]);
	p->total = p->heap = 0;
}

/* ---- collecting ---- */

static enum store_result
collect(struct page *p, struct str subject, struct sum *sum)
{
	enum store_result result;
	struct row *row;

	p->total++;
	if (p->count == p->wanted && (p->count == 0 || str_cmp(subject, row_text(p->rows[0])) > 0))
		return (STORE_OK);
	row = malloc(sizeof(*row) + subject.n);
	if (row == NULL)
		return (store_no_memory(p->err));
	row->len = subject.n;
	memcpy(row->text, subject.p, subject.n);
	result = sum_settle(p->filter->stream, row_text(row), sum, p->err);
	row->state = (struct filter_state){ sum->count, sum->first, sum->last };
	if (heap_add(p, row) == 0)
		return (result);
	free(row);
	return (store_no_memory(p->err));
}

static bool
visit(void *arg, struct str subject, struct sum *sum)
{
	struct page *p = arg;

	if (filter_matches(p->filter, subject))
		p->result = collect(p, subject, sum);
	return (--p->budget > 0 && p->result == STORE_OK);
}

/* Most listings are short, and then the groups of prefixes lead straight to their subjects. */
static enum store_result
collect_at_once(struct page *p)
{
	struct stream_filter *f = p->filter;
	enum store_result result = f->count == 1 && !f->literal ?
	    stream_sums_each(f->stream, filter_prefix(f), visit, p, p->err) :
	    filter_each(f, visit, p, p->err);

	p->walk.done = p->budget > 0;
	if (!p->walk.done)
		heap_clear(p);
	return (result);
}

/* ---- the slices ---- */

void
page_forget(struct stream *s)
{
	if (s->page == NULL)
		return;
	heap_clear(s->page);
	free(s->page->rows);
	free(s->page);
	s->page = NULL;
}

bool
page_is_running(struct stream *s)
{
	if (s->page != NULL && mono_diff_ns(mono_now(), s->page->sliced_at) > ABANDONED_NS)
		page_forget(s);
	return (s->page != NULL);
}

static uint64_t
question_of(const struct stream_filter *f, uint64_t offset, uint64_t limit)
{
	uint64_t hash = XXH3_64bits_withSeed(&offset, sizeof(offset), limit);

	for (unsigned i = 0; i < f->count; i++)
		hash = XXH3_64bits_withSeed(f->subjects[i].p, f->subjects[i].n, hash);
	return (hash);
}

static bool
is_outdated(const struct page *p, const struct stream *s)
{
	return (p->last_seq != s->last_seq || p->messages != s->messages ||
	    p->changes != s->subjects.changes || s->sums_doubtful);
}

/* A listing that was disturbed starts again without a budget, so that it is sure to end. */
static enum store_result
slice(struct stream_filter *f, uint64_t offset, uint64_t limit, struct err *err)
{
	uint64_t question = question_of(f, offset, limit);
	struct stream *s = f->stream;
	struct page *p = s->page;
	bool disturbed = p != NULL && (p->question != question || is_outdated(p, s));
	bool first = p == NULL || disturbed;
	enum store_result result;

	if (first) {
		page_forget(s);
		if ((p = s->page = calloc(1, sizeof(*p))) == NULL)
			return (store_no_memory(err));
		p->question = question;
		p->wanted = limit > UINT64_MAX - offset ? UINT64_MAX : offset + limit;
	}
	p->filter = f;
	p->err = err;
	p->budget = disturbed ? UINT64_MAX : SLICE_SUBJECTS;
	result = first ? collect_at_once(p) :
			 stream_sums_walk(s, filter_prefix(f), &p->walk, visit, p, err);
	if (p->walk.done)
		heap_sort(p, offset);
	p->last_seq = s->last_seq;
	p->messages = s->messages;
	p->changes = s->subjects.changes;
	p->sliced_at = mono_now();
	if (result != STORE_OK || p->result != STORE_OK)
		return (result != STORE_OK ? result : p->result);
	return (p->walk.done && p->heap <= offset ? STORE_OK : STORE_BUSY);
}

enum store_result
stream_subjects_page(struct stream_filter *f, uint64_t offset, uint64_t limit,
    void (*fn)(void *, struct str, const struct filter_state *), void *arg, uint64_t *total,
    struct err *err)
{
	struct stream *s = f->stream;
	enum store_result result = stream_ready(s, err);

	if (result == STORE_OK)
		result = slice(f, offset, limit, err);
	*total = result == STORE_OK ? s->page->total : 0;
	for (uint64_t i = offset; result == STORE_OK && i < s->page->count; i++)
		fn(arg, row_text(s->page->rows[i]), &s->page->rows[i]->state);
	if (result != STORE_BUSY)
		page_forget(s);
	return (result);
}
