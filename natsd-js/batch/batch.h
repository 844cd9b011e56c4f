/*
 * batch - several messages of one publisher with one acknowledgement.
 *
 * An atomic batch (atomic.c) is staged, then decided as a whole and stored in one commit.  A fast
 * batch (fast.c) is stored message by message, under flow control.  An open batch of either kind is
 * kept with its stream, so it outlives natsd-js; it does not outlive the server.
 */
#ifndef NATSD_JS_BATCH_BATCH_H
#define NATSD_JS_BATCH_BATCH_H

#include "natsd-js/stream/publish.h"

#define BATCH_ID_MAX 64u

enum batch_kind { BATCH_ATOMIC, BATCH_FAST };

struct batch {
	struct js_stream *stream;
	enum batch_kind kind;
	struct str id;
	struct timer timeout;
	struct dirty dirty;

	struct batch_progress {
		uint64_t count;		/* the highest batch sequence accepted */
		uint64_t journal_bytes; /* atomic: what its commit will need */
		uint64_t stored_seq;	/* fast: stream sequence of its last message */
		uint64_t unused;	/* keeps the layout that an upgrade finds in the store */
		uint64_t acked;		/* fast: the batch sequence last acknowledged */
		uint64_t spacing;	/* fast: messages between two acknowledgements */
	} progress;

	uint64_t overdue_until; /* not 0: its time is up, unless one of the stream's first so many requests continues it */

	/* Of an atomic one.  Its messages are in the store's pieces, and then in `unstored`. */
	size_t staged_bytes; /* of both; they count against its account */
	uint32_t pieces;
	struct buf unstored;
	struct atomic_commit *commit; /* NULL: none has begun */
};

/* A request whose publish is begun.  batch_is_fast - by its reply subject. */
void batch_take_atomic(struct request *, struct publish *);
void batch_take_fast(struct request *, struct publish *);
bool batch_is_fast(const struct request *, struct publish *);

struct batch *batch_find(const struct js_stream *, enum batch_kind, struct str id);
struct batch *batch_open(struct js_stream *, enum batch_kind, struct str id); /* NULL: too many */
void batch_changed(struct batch *, size_t staged_bytes); /* its timeout begins anew */
void batch_close(struct batch *);

/* batch_gather - appends a slice of its staged bytes; *piece is 0 at first. */
enum result batch_gather(const struct batch *, uint32_t *piece, struct buf *to);

/* batch_strip_level - removes Nats-Required-Api-Level.  -1: the level is too high. */
int batch_strip_level(struct publish *);

void batches_load(struct js_stream *);
void batches_configure(struct js_stream *); /* closes those that are no longer allowed */
void batches_close(struct js_stream *);	    /* all, when it stops serving */
void batches_free(struct js_stream *);

#endif
