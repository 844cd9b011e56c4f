/*
 * sums_pairs - keys and values on their way to the index, as one run of bytes: of each pair its length and
 * key, its length and value.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_PAIRS_H
#define NATSD_JS_STORE_SUBJECT_SUMS_PAIRS_H

#include <stddef.h>
#include <stdint.h>

#include "natsd-js/store/subject/sums.h"

struct sums_pair {
	const uint8_t *key, *value; /* value NULL: it goes */
	size_t n, value_n;
};

/* sums_pairs_add - value_n 0: the key goes.  -1: no memory.
 * sums_pairs_sort - those of all batches in the order of their keys, to be freed; NULL: no memory. */
int sums_pairs_add(struct buf *, const struct sums_pair *);
struct sums_pair *sums_pairs_sort(const struct sums_batch *, unsigned n, size_t *count);

#endif
