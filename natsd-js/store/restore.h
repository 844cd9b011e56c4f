/*
 * restore - a stream is made from a backup, and hidden until all of it is there.
 *
 *	restore_begin(store, &config, &restore, &err);
 *	restore_message(restore, &message, &err);	for each, and then restore_complete
 *	while (is_unfinished(r = restore_end(restore, &stream, &err)))
 *		turns of the store
 *	ticket = store_submit(store);		durable with it
 *
 * Its files are written as those of any stream are, but nothing finds it, and the next life of the
 * store removes what was not ended.  It appears by one record in the journal, which restore_end
 * puts there when all of its files are durable: a crash leaves all of it or nothing.  Memory: the
 * write cache of the store and the small state.  Owner: that of the store.
 */
#ifndef NATSD_JS_STORE_RESTORE_H
#define NATSD_JS_STORE_RESTORE_H

#include <stddef.h>
#include <stdint.h>

#include "natsd-js/store/store.h"

struct restore;

/*
 * restore_begin - RESULT_ERROR: there is a stream of that name; WAIT_ROOM, RESULT_FULL as for stream_create.
 * restore_end - the stream is there: *restore is freed.  WAIT_ROOM: again after turns of the
 *	store, which writes its files; RESULT_FULL, RESULT_ERROR: not all was written, or they cannot
 *	be, or the name is taken; it may be tried again, or given up.
 * restore_abandon - nothing of it is left; NULL is fine.  Before its store is closed.
 */
enum result restore_begin(struct store *, const struct stream_identity *, struct restore **,
    struct err *);
enum result restore_end(struct restore **, struct stream **, struct err *);
void restore_abandon(struct restore *);

/*
 * Those that return int: 0; -1 with a reason.
 *
 * restore_ready - ask before every megabyte or so.  WAIT_ROOM: wait for turns of the store.
 * restore_message - keeps its sequence, which must be above all before it, and its id.
 * restore_remove - whatever was restored in first..last.
 * restore_complete - all is there, and sequences up to last_seq are used; restore_end comes next.
 *	created: replaces that of restore_begin, unless 0.
 * restore_stream - the hidden stream: for reading, stream_put and stream_compress.
 */
enum result restore_ready(struct restore *, struct err *);
int restore_message(struct restore *, const struct store_message *, struct err *);
int restore_remove(struct restore *, uint64_t first, uint64_t last, struct err *);
int restore_complete(struct restore *, int64_t created, uint64_t last_seq, int64_t last_time,
    struct err *);
struct stream *restore_stream(const struct restore *);

#endif
