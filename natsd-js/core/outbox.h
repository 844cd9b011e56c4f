/*
 * outbox - a queue of entries in memory that survives a crash of natsd-js.
 *
 * A position counts the bytes appended so far.  Three positions divide the queue:
 *
 *	... forgotten | may be sent | waits for its commit |
 *	          released      committed                 end
 *
 * `released` and `committed` are in the shared memory.  `end` is not: after a crash the queue ends
 * at `committed`, or at the later position that the store recorded with its last commit.
 *
 * The memory has two halves.  Entries are appended to one until the other is wholly released, so no
 * entry wraps, and only about twice the backlog is ever touched.
 *
 * Only natsd-js writes this memory.  One thread.
 */
#ifndef NATSD_JS_CORE_OUTBOX_H
#define NATSD_JS_CORE_OUTBOX_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/base/str.h"

struct outbox {
	struct outbox_shared *shared;
	uint8_t *halves[2];
	size_t half_bytes;
	size_t touched[2]; /* bytes of each half that hold pages */
	uint64_t start[2]; /* position of the first byte of each half */
	unsigned current;  /* the half that is appended to */
	uint64_t epoch;	   /* random, never 0: the same for as long as this memory exists */
	uint64_t released, committed, end;
};

struct outbox_entry {
	uint16_t type;	 /* the caller's; not 0 */
	struct str body; /* valid until its position is released */
};

/*
 * outbox_attach - to page-aligned memory that is zeroed or was left by an earlier natsd-js.
 * outbox_recover - keeps the entries up to the position that the store recorded (0: none), and
 *	drops the uncommitted rest.  Before the first append.
 * Both 0; -1: the memory has another layout, or is inconsistent.
 */
int outbox_attach(struct outbox *, void *memory, size_t bytes, struct err *);
int outbox_recover(struct outbox *, uint64_t recorded, struct err *);

/* outbox_room - the largest body that fits.  outbox_append - space for a body that fits. */
size_t outbox_room(struct outbox *);
void *outbox_append(struct outbox *, uint16_t type, size_t bytes);

/* outbox_read - the entry at a position below `end`; returns the position of the next. */
uint64_t outbox_read(const struct outbox *, uint64_t position, struct outbox_entry *);

void outbox_commit(struct outbox *, uint64_t position);
void outbox_release(struct outbox *, uint64_t position);

/* outbox_trim - if the queue is empty, returns the pages that a burst has touched. */
void outbox_trim(struct outbox *);

#endif
