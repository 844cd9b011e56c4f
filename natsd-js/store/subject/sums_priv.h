/*
 * The state of the subject index.  sums.c is the owner's side, and sums_write.c the writer's.
 *
 * The index is a list of runs, each of which names the one before it, and a base with newer changes.
 * A write goes to the base if it fits.  Otherwise it becomes a run together with the base's contents,
 * which counts once the emptied base names it.  A merge replaces neighbouring runs with one rename.
 *
 * LMDB cannot encrypt, so an encrypted index has no base: every write becomes a run, by its rename.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_PRIV_H
#define NATSD_JS_STORE_SUBJECT_SUMS_PRIV_H

#include <pthread.h>

#include "natsd-js/store/subject/sums_merge.h"

#define MERGES_MAX 4u
#define VOID_KEPT 32768u /* So many void keys are not worth tidying. */

struct sums_writer {
	pthread_mutex_t lock; /* guards the rest, and is held while the disk works */
	struct run_reader reader;
	uint64_t serial; /* is the highest one that was used */
	unsigned merge_count; /* A later merge has newer runs, and ends first. */
	struct merge_plan plans[MERGES_MAX];
	struct sums_merge *merges[MERGES_MAX];
	unsigned rest; /* counts the chances to merge that are let pass after a failure */
	bool has_void; /* enough void keys for an urgent merge, which has not been tried */
	struct sums_batch *removals; /* are not written yet */
	uint32_t removal_count, removal_room;
	struct sums_run *retired; /* were replaced, and are still open */
};

struct sums_verification {
	uint64_t uid, subjects;
	struct sums_point point;
	struct sums_cursor cursor;
};

struct sums {
	struct coding_keys keys;
	struct disk *own_disk;
	struct run_folder folder;
	size_t base_bytes;
	struct sums_writer writer;

	/* Only the writer changes these. */
	pthread_mutex_t lock; /* The owner holds it to read, the writer to publish.  It is recursive. */
	struct sums_base *base; /* may be NULL */
	struct run_set runs;
	_Atomic bool changed;	  /* sums_tidy has not counted the void keys of `runs` yet */
	_Atomic uint64_t merge_bytes, copy_bytes; /* see sums_merge_bytes */
	_Atomic uint64_t drafted;		  /* see struct run_folder */
	_Atomic bool merging;	      /* see sums_is_merging */
	_Atomic bool has_leftovers; /* A removal or a retired run waits for sums_tidy. */

	/* These are the owner's. */
	struct run_reader reader;
	uint64_t asked_keys; /* were in the runs at the last sums_is_untidy */
	struct sums_verification verification;
};

/*
 * sums_load - opens the runs, and removes files that are not needed.  0; -1 with a reason.
 * sums_unload - ends the merges and closes all runs.
 */
int sums_load(struct sums *, struct err *);
void sums_unload(struct sums *);
uint64_t sums_key_count(const struct run_set *);

#endif
