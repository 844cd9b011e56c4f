/*
 * deferred_free - frees large structures in slices, behind the calls that no longer need them.
 */
#ifndef NATSD_JS_STORE_BASE_DEFERRED_FREE_H
#define NATSD_JS_STORE_BASE_DEFERRED_FREE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/id_table.h"

struct discarded; /* a list of them; NULL: empty */

/* Frees a piece, and counts its steps.  true: nothing is left. */
typedef bool discard_fn(void *state);

/*
 * discard - frees pieces until the slice of steps is used up; then a copy of the state is put on the
 *	list.  Without a list, or without memory for the copy, all is freed at once.
 * discard_more - a slice of what is on the list.
 */
void discard(struct discarded **list, discard_fn *, void *state, size_t state_bytes);
void discard_more(struct discarded **list);

/* discard_table - leaves the table empty, and discards its memory; with `items` also each of them, by free(). */
void discard_table(struct discarded **list, struct id_table *, bool items);

#endif
