/*
 * notes - short-lived records in a file of the volatile store, which outlive natsd-js.
 *
 * A note begins with the int64_t monotonic time at which it expires.  Notes are a cache: one that
 * cannot be written is logged and lost.
 */
#ifndef NATSD_JS_CORE_NOTES_H
#define NATSD_JS_CORE_NOTES_H

#include "common/base/str.h"
#include "common/disk/disk.h"

struct notes { /* zeroed but for the disk */
	struct disk *disk;
	size_t bytes, compacted_bytes; /* of the file: now, and after it was last rewritten */
};

/* notes_load - calls `read` for each that has not expired.  Before the first notes_add. */
typedef void note_reader(void *arg, struct str note);
void notes_load(struct notes *, note_reader *read, void *arg);
void notes_add(struct notes *, struct str note);

#endif
