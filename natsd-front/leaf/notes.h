/*
 * notes - what the sender remembers of the jobs on one leaf connection, so that their tickets (seal.h)
 * need not hold it.  A text is stored once however often it is used, and is found by its place.
 *
 *	| old | young |		places only rise
 *
 * Nobody says when a job is done, so notes expire by generations.  The old ones go once the other server
 * has read all their jobs and has had NOTES_GRACE_S to return them.  No note makes room for another.
 * Its connection's worker only.
 */
#ifndef FRONT_LEAF_NOTES_H
#define FRONT_LEAF_NOTES_H

#include "common/base/buf.h"
#include "common/base/id_table.h"
#include "common/base/mono.h"

#define NOTES_GRACE_S 60
#define NOTES_FULL UINT64_MAX

struct notes { /* zeroed, it has none */
	struct buf bytes;
	uint64_t first;		/* the place of the first byte */
	size_t old_bytes;	/* at the front */
	struct mono closed;	/* no later job uses an old note */
	struct id_table young;	/* by the hash of a text: its offset, plus one */
};

/* notes_add - the place of that text.  NOTES_FULL: the young ones would exceed `most` bytes, or no memory. */
uint64_t notes_add(struct notes *, struct str text, size_t most);

/* notes_from - all bytes from that place on, until the next change.  Empty: it has expired. */
struct str notes_from(const struct notes *, uint64_t place);

/* notes_age - the other server has read all that was sent before `read`. */
void notes_age(struct notes *, struct mono read, struct mono now);

/* notes_inherit - those of an earlier front, as old ones, into zeroed notes.  0; -1: no memory. */
int notes_inherit(struct notes *, uint64_t first, struct str bytes, struct mono now);

void notes_free(struct notes *);

#endif
