/*
 * A sorted page of the subjects that match a filter.
 *
 * The store keeps the sorted listing, with a filter of its own, so that the caller need not keep one
 * between slices, and so that the next page costs only by its size.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/tree.h"
#include "natsd-js/store/find/filter.h"

#define ABANDONED_NS (5 * NS_PER_S)
#define CALL_STEPS (UINT64_C(8) * STEPS_SLICE) /* also outside a turn */
#define INSERT_STEPS 8u
#define RESTARTS_MAX 3u /* in one call, because the sums were made again */

struct row {
	struct tree_node node; /* must be first; in the tree while it has messages */
	uint64_t messages;
};

struct sorted {
	struct census census; /* must be first */
	struct tree rows;
};

struct page {
	struct page *next;
	struct stream_filter *filter;
	struct mono asked_at;
};

/* ---- the listing ---- */

static int
by_subject(const void *subject, const struct tree_node *row)
{
	return (str_cmp(*(const struct str *)subject, census_text(row, sizeof(struct row))));
}

static void
row_set(struct sorted *x, struct row *row, uint64_t messages)
{
	struct str subject = census_text(row, sizeof(*row));

	if (row->messages == 0)
		tree_add(&x->rows, &row->node, &subject, by_subject);
	else if (messages == 0)
		tree_remove(&x->rows, &subject, by_subject);
	steps_take(row->messages == 0 || messages == 0 ? INSERT_STEPS : 0);
	row->messages = messages;
}

static bool
row_add(void *sorted, void *row, struct str subject, const struct sum *sum)
{
	(void)subject;
	row_set(sorted, row, sum->count);
	return (true);
}

static void
row_update(void *sorted, void *row, const struct change *c)
{
	row_set(sorted, row, c->sum->count);
}

static const struct census_kind sorted_kind = { sizeof(struct row), row_add, row_update, NULL };

static enum result
sort(struct stream_filter *f, struct err *err)
{
	for (unsigned i = 0; i < RESTARTS_MAX; i++) {
		enum result result = stream_sums_ready(f->stream, err);

		if (result != RESULT_OK)
			return (result);
		(void)filter_begin(f);
		if (f->rows == NULL && filter_rows(f, &sorted_kind, sizeof(struct sorted)) == NULL)
			return (store_no_memory(err));
		result = census_run(f->rows, steps_taken() + CALL_STEPS, err);
		if (result != RESULT_NONE)
			return (result);
	}
	err_set(err, "the index of the stream has to be made again");
	return (RESULT_ERROR);
}

/* ---- those that are kept ---- */

static void
page_free(struct page **at)
{
	struct page *p = *at;

	*at = p->next;
	stream_filter_free(p->filter);
	free(p);
}

void
stream_find_free(struct stream *s)
{
	for (struct page **at = &s->store->find->listings; *at != NULL;) {
		if ((*at)->filter->stream == s)
			page_free(at);
		else
			at = &(*at)->next;
	}
	free(s->find->digests);
}

void
pages_tend(struct store *store, struct mono now)
{
	for (struct page **at = &store->find->listings; *at != NULL; at = &(*at)->next)
		if (mono_diff_ns(now, (*at)->asked_at) > ABANDONED_NS) {
			page_free(at);
			return;
		}
}

static bool
is_same(const struct stream_filter *a, const struct stream_filter *b)
{
	bool same = a->stream == b->stream && a->count == b->count;

	for (unsigned i = 0; same && i < a->count; i++)
		same = str_eq(a->subjects[i], b->subjects[i]);
	return (same);
}

/* Its place in the store's list; NULL: no memory. */
static struct page **
page_get(const struct stream_filter *f)
{
	struct page **at = &f->stream->store->find->listings;

	while (*at != NULL && !is_same((*at)->filter, f))
		at = &(*at)->next;
	if (*at == NULL && (*at = calloc(1, sizeof(**at))) != NULL &&
	    ((*at)->filter = stream_filter_new(f->stream, filter_texts(f))) == NULL)
		page_free(at);
	return (*at == NULL ? NULL : at);
}

/* ---- one page ---- */

struct output {
	void (*fn)(void *, struct str, uint64_t);
	void *arg;
	uint64_t left;
};

static bool
put_row(void *arg, struct tree_node *node)
{
	struct output *out = arg;

	out->fn(out->arg, census_text(node, sizeof(struct row)), ((struct row *)node)->messages);
	steps_take(1);
	return (--out->left > 0);
}

static enum result
put_page(struct stream_filter *f, uint64_t offset, struct str behind, struct output out, uint64_t *total,
    struct err *err)
{
	struct page **at = page_get(f);
	uint64_t limit = out.left;
	enum result result;
	struct steps_held held;
	const struct tree *rows;

	*total = 0;
	if (at == NULL)
		return (store_no_memory(err));
	f = (*at)->filter;
	(*at)->asked_at = mono_now();
	result = sort(f, err);
	if (result == RESULT_OK) {
		rows = &((struct sorted *)f->rows)->rows;
		*total = tree_count(rows);
		if (behind.n > 0)
			offset = tree_rank(rows, &behind, by_subject, true);
		held = steps_hold();
		if (limit > 0 && offset < *total)
			(void)tree_each(rows, (size_t)offset, put_row, &out);
		steps_release(held);
	}
	if (is_unfinished(result) || (offset < *total && limit <= *total - offset))
		return (filter_end(f, result, err));
	page_free(at);
	return (result);
}

enum result
stream_subjects_page(struct stream_filter *f, uint64_t offset, uint64_t limit,
    void (*fn)(void *, struct str, uint64_t), void *arg, uint64_t *total, struct err *err)
{
	return (put_page(f, offset, STR_NONE, (struct output){ fn, arg, limit }, total, err));
}

enum result
stream_subjects_behind(struct stream_filter *f, struct str subject, uint64_t limit,
    void (*fn)(void *, struct str, uint64_t), void *arg, uint64_t *total, struct err *err)
{
	return (put_page(f, 0, subject, (struct output){ fn, arg, limit }, total, err));
}
