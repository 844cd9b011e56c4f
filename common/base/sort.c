/*
 * Heapsort, which can stop anywhere and needs no memory.  qsort() is faster, and is used where it cannot take long.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/sort.h"
#include "common/base/steps.h"
#include "common/base/str.h"

#define ELEMENT_STEPS 2u /* in qsort() */

struct array {
	char *base;
	size_t count, size;
	int (*compare)(const void *, const void *);
};

static bool
is_less(const struct array *a, size_t i, size_t j)
{
	return (a->compare(a->base + i * a->size, a->base + j * a->size) < 0);
}

static void
exchange(const struct array *a, size_t i, size_t j)
{
	char *restrict x = a->base + i * a->size, *restrict y = a->base + j * a->size;

	for (size_t k = 0; k < a->size; k++) {
		char byte = x[k];

		x[k] = y[k];
		y[k] = byte;
	}
	steps_take(1);
}

static void
sift_down(const struct array *a, size_t at, size_t end)
{
	for (size_t child; (child = 2 * at + 1) < end; at = child) {
		if (child + 1 < end && is_less(a, child, child + 1))
			child++;
		if (!is_less(a, at, child))
			return;
		exchange(a, at, child);
	}
}

static void
check_next(struct sorting *s, const struct array *a)
{
	if (++s->at >= a->count) {
		s->stage = SORT_DONE;
	} else if (!is_less(a, s->at, s->at - 1)) {
		return;
	} else if (steps_slice() == 0 || a->count * ELEMENT_STEPS <= steps_slice()) {
		qsort(a->base, a->count, a->size, a->compare);
		steps_take(a->count * ELEMENT_STEPS);
		s->stage = SORT_DONE;
	} else {
		*s = (struct sorting){ SORT_BUILDING, a->count / 2 };
	}
}

static void
advance(struct sorting *s, const struct array *a)
{
	if (s->stage == SORT_CHECKING) {
		check_next(s, a);
	} else if (s->stage == SORT_BUILDING) {
		sift_down(a, --s->at, a->count);
		if (s->at == 0)
			*s = (struct sorting){ SORT_TAKING, a->count };
	} else {
		exchange(a, 0, --s->at);
		sift_down(a, 0, s->at);
		if (s->at == 1)
			s->stage = SORT_DONE;
	}
}

enum result
sort_slice(struct sorting *s, void *base, size_t count, size_t size, int (*compare)(const void *, const void *))
{
	const struct array a = { base, count, size, compare };

	while (s->stage != SORT_DONE) {
		advance(s, &a);
		steps_take(1);
		if (steps_spent())
			break;
	}
	return (s->stage == SORT_DONE ? RESULT_OK : RESULT_AGAIN);
}

int
sort_by_u64(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return ((x > y) - (x < y));
}

int
sort_by_str(const void *a, const void *b)
{
	return (str_cmp(*(const struct str *)a, *(const struct str *)b));
}
