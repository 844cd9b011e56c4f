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

/* The state of restoring a stream from an archive.  The functions that read an archive into it
 * return RESULT_AGAIN after each entry, and WAIT_PEER when they need more input. */
struct loader {
	struct restore *restore;
	const struct stream_config *config; /* already validated; owned by the caller */
	int64_t began;			    /* when the restore began, in ns since the epoch */

	/* The caller may change these after loader_begin. */
	uint64_t max_payload;
	struct consumer_around around;
	/* admit - a further check of each consumer.  May be NULL. */
	int (*admit)(struct loader *, const struct consumer_config *, struct api_failure *);
	/* Also load messages whose TTL has passed, so that the server expires them later and writes
	 * their delete markers. */
	bool keep_expired;
	/* Positions of the stream's sources and schedules, updated from each loaded message.  The
	 * loader frees it.  May be NULL. */
	struct saved_progress *progress;
	/* The random id of the outbox's shared memory, which changes when the whole server
	 * restarts.  It is stored with restored consumers that have memory storage, which last only
	 * until it changes. */
	uint64_t epoch;

	int64_t created;	  /* the stream's creation time; 0: use the present time */
	/* The archived stream's state other than messages (stream/annex.h), kept until the stream
	 * is loaded. */
	struct buf annex;
	/* The stream's size, as the archive states it ahead of the messages. */
	uint64_t announced_bytes;
	uint64_t stored_seq;	  /* sequence of the last message stored */
	/* The restored stream's last sequence so far, including deleted messages. */
	uint64_t last_seq;
	/* The stream never had a message, and the archive gives first_seq as 1 instead of 0. */
	bool begins_at_one;
	int64_t last_time;
	struct name_list consumers; /* struct saved_consumer */
	uint32_t consumers_stored;
	uint64_t consumer_id; /* id of the consumer whose state is partly stored; 0: none */
	size_t consumer_bytes;
};

int loader_begin(struct loader *, struct store *, struct str account, const struct stream_config *,
    struct err *);

/* loader_free - frees the loader, and deletes the restored stream unless restore_end() has made it
 * visible.  Accepts a zeroed loader. */
void loader_free(struct loader *);

/*
 * loader_message - adds a message to the stream; its sequence must be above stored_seq.
 *
 * loader_reach - raises the stream's last sequence to at least `seq`, without adding a message.
 */
int loader_message(struct loader *, const struct store_message *, struct err *);
void loader_reach(struct loader *, uint64_t seq, int64_t time);

/*
 * loader_consumer - finds or adds the named consumer, which loader_complete will store.  `bytes` is
 * the size of the data about to be read for it.  NULL: the consumers exceed their size limit.
 *
 * loader_store_consumer - stores a consumer that the caller owns.  Call it after all messages are
 * loaded.
 */
struct saved_consumer *loader_consumer(struct loader *, struct str name, size_t bytes, struct err *);
int loader_store_consumer(struct loader *, const struct saved_consumer *, struct err *);

/* loader_store_consumers - writes as many of the archive's consumers to the store as fit into one
 * slice.  loader_complete writes any that are left. */
enum result loader_store_consumers(struct loader *, struct err *);
int loader_complete(struct loader *, struct err *);

#endif
