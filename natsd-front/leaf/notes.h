/*
 * notes - data about the jobs sent on one leaf connection, which is needed if a job is returned.
 * Keeping it here shortens the token sent with each job (seal.h).  A text is stored once however
 * often it is used, and is found by its place, a byte position.
 *
 *	| old | young |		places only rise
 *
 * The other server does not report finished jobs, so notes expire by generations.  The old ones go
 * once the other server has read all their jobs and has had NOTES_GRACE_S to return them.  A note
 * is never evicted to make room.  Only the connection's worker may use the notes.
 */
#ifndef FRONT_LEAF_NOTES_H
#define FRONT_LEAF_NOTES_H

#include "common/base/buf.h"
#include "common/base/id_table.h"
#include "common/base/mono.h"

#define NOTES_GRACE_S 60
#define NOTES_FULL UINT64_MAX

struct notes { /* a zeroed struct is empty and ready for use */
	struct buf bytes;
	uint64_t first; /* position of the first byte of `bytes` among all bytes ever added */
	size_t old_bytes;	/* size of the old generation, at the start of `bytes` */
	/* When the older of the two generations of notes stopped being used for new jobs. */
	struct mono closed;
	struct id_table young;	/* index of the young generation: hash of a text -> offset + 1 */
};

/*
 * notes_add - stores the text, or finds a recent copy, and returns its position for notes_from().
 * NOTES_FULL: the young generation would exceed `most` bytes, or no memory.
 */
uint64_t notes_add(struct notes *, struct str text, size_t most);

/*
 * notes_from - all bytes from a position that notes_add() returned; valid until the notes change.
 * Empty: the note has expired.
 */
struct str notes_from(const struct notes *, uint64_t place);

/*
 * notes_age - drops the old generation and starts a new one, if the grace period is over.  The
 * other server has read everything that was sent before the time `read`.
 */
void notes_age(struct notes *, struct mono read, struct mono now);

/*
 * notes_inherit - fills a zeroed struct with `bytes` as its old generation, as after a hand-over.
 * 0; -1: no memory.
 */
int notes_inherit(struct notes *, uint64_t first, struct str bytes, struct mono now);

void notes_free(struct notes *);

#endif
