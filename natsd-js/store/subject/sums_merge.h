/*
 * sums_merge - makes one run of neighbouring runs, the base and batches, some keys at a time.
 *
 * Void sections are not read.  A stream with a page that cannot be read gets a SECTION_DAMAGED,
 * so that damage stops no merge and concerns no other stream.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_MERGE_H
#define NATSD_JS_STORE_SUBJECT_SUMS_MERGE_H

#include "natsd-js/store/subject/sums_scan.h"

struct merge_plan {
	struct run_set from;
	struct base_view *base; /* may be NULL; otherwise the merge must end in one step */
	const struct sums_batch *batches;
	unsigned batch_count;
	uint64_t serial, previous; /* are those of the new run */
};

struct sums_merge;

/* merge_new returns NULL with errno.  Its arguments must outlive the merge. */
struct sums_merge *merge_new(const struct run_folder *, struct run_reader *, const struct merge_plan *);
void merge_free(struct sums_merge *); /* accepts NULL */

/*
 * merge_step - handles up to *keys keys, and subtracts them.  At the end it sets *run to the new,
 *	durable run.  0; -1 with errno, as for build_finish.
 */
int merge_step(struct sums_merge *, uint64_t *keys, struct sums_run **run);

#endif
