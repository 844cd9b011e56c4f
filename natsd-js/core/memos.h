/*
 * memos - short-lived records in a file of the volatile store, which outlive natsd-js.
 *
 * A memo begins with the int64_t monotonic time at which it expires.  One that cannot be written is logged and lost.
 */
#ifndef NATSD_JS_CORE_MEMOS_H
#define NATSD_JS_CORE_MEMOS_H

#include "common/base/str.h"
#include "common/disk/disk.h"

struct memos { /* to initialise, set the first three members and zero the rest */
	struct disk *disk;
	const char *file;
	bool has_own_clock; /* memos expire by `clock`, which only memos_advance moves */
	int64_t clock, last_expiry;
	size_t bytes, compacted_bytes; /* file size now, and after the last rewrite */
};

/* memos_load - calls `read` for each memo that has not expired.  Call it before any memos_add. */
typedef void memo_reader(void *arg, struct str memo);
void memos_load(struct memos *, memo_reader *read, void *arg);
void memos_add(struct memos *, struct str memo);

/* memos_advance - sets the current time, against which the saved records (memos) expire.  Removes
 * their file if all of them have expired. */
void memos_advance(struct memos *, int64_t clock);

#endif
