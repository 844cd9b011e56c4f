/*
 * memos - short-lived records in a file of the volatile store, which outlive natsd-js.
 *
 * A memo begins with the int64_t monotonic time at which it expires.  One that cannot be written is logged and lost.
 */
#ifndef NATSD_JS_CORE_MEMOS_H
#define NATSD_JS_CORE_MEMOS_H

#include "common/base/str.h"
#include "common/disk/disk.h"

struct memos { /* zeroed but for the first three */
	struct disk *disk;
	const char *file;
	bool has_own_clock; /* they expire only by memos_advance */
	int64_t clock, last_expiry;
	size_t bytes, compacted_bytes; /* of the file: now, and after it was last rewritten */
};

/* memos_load - calls `read` for each that has not expired.  Before the first memos_add. */
typedef void memo_reader(void *arg, struct str memo);
void memos_load(struct memos *, memo_reader *read, void *arg);
void memos_add(struct memos *, struct str memo);

/* memos_advance - sets their own clock.  The file goes when all have expired. */
void memos_advance(struct memos *, int64_t clock);

#endif
