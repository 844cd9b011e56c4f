/*
 * sums_scan - reads a stream's part of the base and its sections as one:
 * keys in order, each with its newest value.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_SCAN_H
#define NATSD_JS_STORE_SUBJECT_SUMS_SCAN_H

#include "natsd-js/store/subject/sums_base.h"
#include "natsd-js/store/subject/sums_run.h"

#define SUMS_RUNS_MAX 64u

struct run_set { /* The newest run comes first. */
	unsigned count;
	struct sums_run *list[SUMS_RUNS_MAX];
};

/* A chain is those sections of a stream that are not void. */
struct sums_chain {
	uint64_t uid;
	const struct run_section *newest; /* is NULL for an unknown stream */
	enum section_kind oldest;
	unsigned count;
	const struct run_section *list[SUMS_RUNS_MAX]; /* lacks those without keys */
};

/* chain_find - returns RESULT_NONE for an unknown or removed stream, RESULT_ERROR for a damaged one. */
enum result chain_find(struct sums_chain *, const struct run_set *, uint64_t uid);

struct sums_scan {
	enum result result; /* stays RESULT_OK until a read fails */
	struct run_reader *reader;
	struct str prefix;
	const struct sums_pair *pairs; /* The caller may set sorted pairs, which are the newest. */
	size_t pairs_left;
	bool is_taken; /* The lowest key of the cursors was returned. */
	unsigned count;
	struct run_cursor *order[1 + SUMS_RUNS_MAX]; /* has strictly falling keys */
	struct run_cursor cursors[1 + SUMS_RUNS_MAX]; /* The first has only the pair of `base`. */
	struct base_cursor base;
};

/*
 * scan_begin - starts at the key `from`, and ends behind the keys with the prefix.  The runs must
 *	stay open meanwhile.  The view may be NULL.  scan_end must follow, and may be repeated.
 * scan_next - returns a pair that is valid until the next call, or NULL at the end or a failure.
 */
void scan_begin(struct sums_scan *, struct run_reader *, struct base_view *,
    const struct sums_chain *, struct str prefix, struct str from);
const struct sums_pair *scan_next(struct sums_scan *);
void scan_end(struct sums_scan *);

#endif
