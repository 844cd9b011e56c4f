/*
 * arena - memory for what is made together and goes together: a document that was read, a configuration.
 *
 * One thread.  A shortage is sticky: who makes many small things looks once, at the end.
 */
#ifndef COMMON_ARENA_H
#define COMMON_ARENA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/str.h"

struct arena_chunk;

struct arena {
	struct arena_chunk *chunks;
	uint8_t *at; /* free room of the newest chunk */
	size_t left;
	bool failed; /* some memory was refused */
};
#define ARENA_INIT ((struct arena){ .chunks = NULL })

/* arena_get - n zeros, aligned for anything; NULL: no memory.
 * arena_str - a copy; STR_NONE: no memory, or it is empty. */
void *arena_get(struct arena *, size_t n);
struct str arena_str(struct arena *, struct str);

void arena_free(struct arena *); /* and all that came from it */
bool arena_free_some(struct arena *, unsigned chunks); /* the same in steps; true: it is empty */
void arena_wipe(struct arena *); /* the same for one that held secrets */

#endif
