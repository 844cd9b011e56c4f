/*
 * sort - sorts an array in place and in slices (steps.h).  Equal elements end in any order.
 */
#ifndef NATSD_COMMON_BASE_SORT_H
#define NATSD_COMMON_BASE_SORT_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/result.h"

struct sorting { /* private; zeroed at first */
	enum { SORT_CHECKING, SORT_BUILDING, SORT_TAKING, SORT_DONE } stage;
	size_t at;
};

/* sort_slice - arguments as for qsort().  After RESULT_AGAIN the caller leaves the array as it is. */
enum result sort_slice(struct sorting *, void *base, size_t count, size_t size, int (*compare)(const void *, const void *));

/* For qsort() and bsearch(): items that are, or begin with, a uint64_t or a struct str. */
int sort_by_u64(const void *, const void *);
int sort_by_str(const void *, const void *);

#endif
