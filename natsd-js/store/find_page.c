/*
 * A sorted page of the subjects that match a filter.
 *
 * Subjects arrive in no order.  Only those that can still belong to the page or to one before it
 * are kept: whenever there are twice as many, the upper half is dropped.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/find_priv.h"

struct row {
	struct filter_state state;
	size_t len;
	char text[];
};

struct page {
	struct row **rows;
	size_t count, room;
	uint64_t wanted, total;
	bool bounded; /* nothing above rows[wanted - 1] is needed */
	bool no_memory;
};

static struct str
row_text(const struct row *row)
{
	return ((struct str){ .p = row->text, .n = row->len });
}

static int
by_text(const void *a, const void *b)
{
	const struct row *const *x = a, *const *y = b;

	return (str_cmp(row_text(*x), row_text(*y)));
}

static void
page_sort(struct page *p)
{
	if (p->count > 1)
		qsort(p->rows, p->count, sizeof(struct row *), by_text);
	while (p->count > p->wanted)
		free(p->rows[--p->count]);
	p->bounded = p->count == p->wanted;
}

static struct row *
page_add(struct page *p, size_t len)
{
	struct row **rows, *row;

	if (p->count == p->room) {
		rows = reallocarray(p->rows, p->room * 2 + 16, sizeof(struct row *));
		if (rows == NULL)
			return (NULL);
		p->rows = rows;
		p->room = p->room * 2 + 16;
	}
	row = malloc(sizeof(*row) + len);
	if (row != NULL)
		p->rows[p->count++] = row;
	return (row);
}

static void
collect(void *arg, struct str subject, const struct filter_state *state)
{
	struct page *p = arg;
	struct row *row;

	p->total++;
	if (p->wanted == 0 ||
	    (p->bounded && str_cmp(subject, row_text(p->rows[p->wanted - 1])) > 0))
		return;
	row = page_add(p, subject.n);
	if (row == NULL) {
		p->no_memory = true;
		return;
	}
	*row = (struct row){ .state = *state, .len = subject.n };
	memcpy(row->text, subject.p, subject.n);
	if (p->count / 2 >= p->wanted)
		page_sort(p);
}

enum store_result
stream_subjects_page(struct stream_filter *f, uint64_t offset, uint64_t limit,
    void (*fn)(void *, struct str, const struct filter_state *), void *arg, uint64_t *total,
    struct err *err)
{
	struct page p = { .wanted = limit > UINT64_MAX - offset ? UINT64_MAX : offset + limit };
	enum store_result result = stream_subjects(f, collect, &p, err);

	if (result == STORE_OK && p.no_memory)
		result = store_no_memory(err);
	*total = p.total;
	page_sort(&p);
	for (size_t i = 0; i < p.count; i++) {
		if (result == STORE_OK && i >= offset)
			fn(arg, row_text(p.rows[i]), &p.rows[i]->state);
		free(p.rows[i]);
	}
	free(p.rows);
	return (result);
}
