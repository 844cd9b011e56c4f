/*
 * deferred_free - frees large structures bit by bit in later turns, so that discarding one does not
 * stall the event loop.
 */
#ifndef NATSD_JS_STORE_BASE_DEFERRED_FREE_H
#define NATSD_JS_STORE_BASE_DEFERRED_FREE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/id_table.h"

struct discarded; /* a list of structures that wait to be freed; NULL: empty */

/* Frees one part of the large structure `state`, and charges the work to the current slice.
 * Returns true once all of it is freed. */
typedef bool discard_fn(void *state);

/*
 * discard - frees a large structure by calling the function on `state` repeatedly.  If the slice is
 * used up first, a copy of `state` is queued on the list.  Without a list, or without memory for
 * the copy, all is freed at once.
 *
 * discard_more - continues to free the queued structures for one slice.
 */
void discard(struct discarded **list, discard_fn *, void *state, size_t state_bytes);
void discard_more(struct discarded **list);

/* discard_table - leaves the table empty, and discards its memory; with `items` also each of them, by free(). */
void discard_table(struct discarded **list, struct id_table *, bool items);

#endif
