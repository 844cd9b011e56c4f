/*
 * slice_rig - one stream in a store, for tests of slices and costs.
 */
#ifndef TESTS_UNIT_SLICE_RIG_H
#define TESTS_UNIT_SLICE_RIG_H

#include <stdint.h>

#include "common/base/steps.h"
#include "natsd-js/store/store.h"

enum sums_place { SUMS_IN_MEMORY, SUMS_IN_INDEX, SUMS_SEALED, SUMS_PLACES };

struct slice_rig {
	char dir[32], index[64];
	struct coding_keys keys;
	struct store_options options;
	struct disk *disk;
	struct store *store;
	struct stream *stream;
};

/* slice_rig_begin - with an index, few sums stay in memory after a checkpoint.
 * slice_rig_reopen - closes the store and opens it with rig->options. */
void slice_rig_begin(struct slice_rig *, enum sums_place, uint32_t block_bytes);
void slice_rig_reopen(struct slice_rig *);
void slice_rig_end(struct slice_rig *);

/* slice_rig_settle - two checkpoints: full blocks have their contents.
 * slice_rig_append - the message's sequence. */
void slice_rig_settle(struct slice_rig *);
uint64_t slice_rig_append(struct slice_rig *, struct store_message);

/* IN_TURN - evaluates a call into `result`, in a turn with the smallest slice. */
#define IN_TURN(result, call)                                                                      \
	do {                                                                                       \
		steps_begin_turn(STEPS_SLICE_MIN);                                                 \
		(result) = (call);                                                                 \
		steps_end_turn();                                                                  \
	} while (0)

#endif
