/*
 * atomic - what the staging of an atomic batch (atomic.c) and its commit (atomic_commit.c) share.
 */
#ifndef NATSD_JS_BATCH_ATOMIC_H
#define NATSD_JS_BATCH_ATOMIC_H

#include "natsd-js/batch/batch.h"

/* A staged message is its subject, headers and payload, each a str32. */
void atomic_encode(struct buf *, const struct store_message *);
size_t atomic_staged_size(const struct store_message *);
size_t atomic_journal_size(const struct store_message *); /* the room that storing it needs */

struct atomic_size { /* sums over its messages */
	size_t staged, journal;
	size_t purges; /* tasks_purge_bytes */
};

/* atomic_check_size - of a whole batch.  atomic_check_memory - it may take so many more bytes.  0; -1: p->why. */
int atomic_check_size(struct publish *, struct atomic_size);
int atomic_check_memory(struct publish *, size_t bytes);

/*
 * atomic_commit_begin - for the request that ends the batch; with_last: its own message belongs to it.
 * atomic_commit_continue - while that request holds the stream.  The batch is NULL if it was closed meanwhile.
 * Both defer the request, or else answer it and close the batch.
 */
void atomic_commit_begin(struct request *, struct batch *, const struct publish *last, bool with_last);
void atomic_commit_continue(struct request *, struct batch *, const struct publish *last);
void atomic_commit_free(struct atomic_commit *); /* also of NULL */

#endif
