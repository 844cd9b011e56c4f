/*
 * stream_loader - fills a hidden stream (store/restore.h) with what the readers of this folder find, in
 * the form that js_stream_load() expects.
 *
 *	loader_begin(&l, store, account, config, &err);
 *	... loader_message, loader_consumer ...		while restore_ready(l.restore) allows
 *	loader_complete(&l, &err);
 *	restore_end(&l.restore, &stream, &err);
 *	loader_free(&l);
 *
 * Functions that return int: 0; -1 with the reason.
 */
#ifndef NATSD_JS_ARCHIVE_STREAM_LOADER_H
#define NATSD_JS_ARCHIVE_STREAM_LOADER_H

#include "common/base/name_list.h"
#include "natsd-js/archive/saved_consumer.h"
#include "natsd-js/archive/saved_progress.h"
#include "natsd-js/store/restore.h"

/* The steps of the readers give RESULT_AGAIN after each entry, and WAIT_PEER when they need more input. */

struct loader {
	struct restore *restore;
	const struct stream_config *config; /* checked; the caller's */
	int64_t began;			    /* ns since the epoch */

	/* The caller may change these after loader_begin. */
	uint64_t max_payload;
	struct consumer_around around;
	/* admit - a further check of each consumer.  May be NULL. */
	int (*admit)(struct loader *, const struct consumer_config *, struct api_failure *);
	bool keep_expired; /* the server expires them, and so writes their delete markers */
	struct saved_progress *progress; /* sees the messages; then the loader's.  May be NULL */
	uint64_t epoch; /* of the outbox: consumers in memory end with it */

	int64_t created;	  /* of the stream; 0: now */
	struct buf annex;	  /* of the archive (stream/annex.h), for when the stream is loaded */
	uint64_t announced_bytes; /* by the archive, before its messages */
	uint64_t stored_seq;	  /* of the last message */
	uint64_t last_seq;	  /* the highest one used */
	bool begins_at_one;	  /* none is used, and the archive says first_seq 1 instead of 0 */
	int64_t last_time;
	struct name_list consumers; /* struct saved_consumer */
	uint32_t consumers_stored;
	uint64_t consumer_id; /* of the one that is partly stored; 0: none is */
	size_t consumer_bytes;
};

int loader_begin(struct loader *, struct store *, struct str account, const struct stream_config *,
    struct err *);

/* loader_free - removes the stream unless restore_end has shown it.  A zeroed loader is fine. */
void loader_free(struct loader *);

/* loader_message - its sequence is above stored_seq.  loader_reach - a sequence was used. */
int loader_message(struct loader *, const struct store_message *, struct err *);
void loader_reach(struct loader *, uint64_t seq, int64_t time);

/*
 * loader_consumer - the one of that name, made if it is new, about which `bytes` more are to be
 *	read.  loader_complete stores it.  NULL with the reason.
 * loader_store_consumer - one of the caller's, after all messages.
 */
struct saved_consumer *loader_consumer(struct loader *, struct str name, size_t bytes, struct err *);
int loader_store_consumer(struct loader *, const struct saved_consumer *, struct err *);

/* loader_store_consumers - one slice.  loader_complete stores the rest. */
enum result loader_store_consumers(struct loader *, struct err *);
int loader_complete(struct loader *, struct err *);

#endif
