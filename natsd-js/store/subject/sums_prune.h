/*
 * sums_prune - takes a key out of a run, in place.
 *
 * The key of a link in a branch is always a beginning of the first key below that link.  So a key shows only on the path
 * to its leaf, and a link that led with it is given a beginning of the key that follows.  Each page is synced before the
 * one above it is written, so the tree is right at any moment; a torn page counts as damage.  The Bloom filter keeps its bits.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_PRUNE_H
#define NATSD_JS_STORE_SUBJECT_SUMS_PRUNE_H

#include <pthread.h>

#include "natsd-js/store/subject/sums_run.h"

/*
 * run_prune - other threads may read the run while they hold `readers`, which is never held while the disk works.
 *	RESULT_NONE: no page has changed.  RESULT_ERROR: the disk has failed, a page is damaged, or, rarely, a branch has no
 *	room for its new link.  Then only a merge removes the rest of the key.
 */
enum result run_prune(struct run_reader *, const struct run_section *, struct str key, pthread_mutex_t *readers);

#endif
