/*
 * notes - stores data about the jobs sent on one leaf connection, which is needed if the other
 * server returns a job undelivered.  The token sent with each job (seal.h) then needs only the
 * data's *place*, a byte position that is never reused.  A text is stored once however many jobs
 * use it.
 *
 * The other server does not report finished jobs, so the notes are kept in two generations, old and
 * young.  The old one is dropped once the other server has read all jobs that refer to it, and has
 * had NOTES_GRACE_S to return them.  A note is never evicted to make room.  Only the connection's
 * worker may use the notes.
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
	/* Size of the older texts at the start of `bytes`, which are the next to expire, all at
	 * once. */
	size_t old_bytes;
	/* When the older of the two generations of notes stopped being used for new jobs. */
	struct mono closed;
	/* Finds the texts in the newer part of `bytes`, after old_bytes, so that each is stored
	 * only once: hash of a text -> offset + 1. */
	struct id_table young;
};

/*
 * notes_add - stores the text, or finds a recent copy, and returns its position for notes_from().
 * Texts are kept in two generations, each of which expires as a whole.  NOTES_FULL: the younger
 * would exceed `most` bytes, or there is no memory.
 */
uint64_t notes_add(struct notes *, struct str text, size_t most);

/*
 * notes_from - all bytes from a position that notes_add() returned; valid until the notes change.
 * Empty: the note has expired.
 */
struct str notes_from(const struct notes *, uint64_t place);

/*
 * notes_age - expires the data kept in case the other server returns a job.  The data has two
 * generations.  The older is dropped, and the younger takes its place, once that server has read
 * all the older one's jobs and has had NOTES_GRACE_S to return them.  It is known to have read all
 * that was sent before the time `read`.
 */
void notes_age(struct notes *, struct mono read, struct mono now);

/* notes_inherit - restores into a zeroed struct the data that the previous front kept in case sent
 * jobs are returned.  `first` is the position of the first of `bytes`, as notes_from() counts
 * positions.  New jobs do not reuse this data, and it is the next to expire.  Returns 0, or -1
 * without memory. */
int notes_inherit(struct notes *, uint64_t first, struct str bytes, struct mono now);

void notes_free(struct notes *);

#endif
