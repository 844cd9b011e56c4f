/*
 * sums_merge - the parts of the index as one: keys in order, of each what the newest part that has it says.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_MERGE_H
#define NATSD_JS_STORE_SUBJECT_SUMS_MERGE_H

#include <lmdb.h>
#include <stdbool.h>
#include <stdint.h>

#include "natsd-js/store/subject/sums_pairs.h"
#include "natsd-js/store/subject/sums_run_old.h"

#define SUMS_RUNS_MAX 64u

struct merge_part {
	uint64_t serial;    /* of the run; UINT64_MAX: it is none */
	struct sums_run *run; /* of merge_add_run; else NULL */
	MDB_txn *txn;	    /* of the cursor, and the caller's */
	MDB_cursor *cursor; /* or */
	const struct sums_pair *pairs; /* behind the key of the moment */
	size_t left;
	MDB_val key, value;
	bool ended, same; /* same: it has the key of the moment */
};

struct sums_merge {
	struct merge_part parts[SUMS_RUNS_MAX + 2];
	unsigned count;
	MDB_val from; /* parts that are added begin at this key; merge_begin sets it to the prefix */
	const uint8_t *prefix; /* of all keys; the caller's */
	size_t prefix_n;
	int error; /* of LMDB; sticky */
};

/* merge_begin - of keys that begin so; of none: all but those of stream 0.
 * merge_add, merge_add_pairs - the next part, older than those before.  A txn that reads.
 * merge_add_run - the same, for the owner.  merge_can_move - before merge_next on such parts.
 *	false: a bounded read has timed out, and nothing has happened.
 * merge_next - the next key; NULL: there is none, or an error.
 * merge_end - closes the cursors. */
void merge_begin(struct sums_merge *, const uint8_t *prefix, size_t n);
void merge_add(struct sums_merge *, uint64_t serial, MDB_txn *, MDB_dbi);
void merge_add_pairs(struct sums_merge *, const struct sums_pair *, size_t n);
bool merge_add_run(struct sums_merge *, struct sums_run *, struct mono now);
bool merge_can_move(const struct sums_merge *, struct mono now);
const struct merge_part *merge_next(struct sums_merge *);
void merge_end(struct sums_merge *);

#endif
