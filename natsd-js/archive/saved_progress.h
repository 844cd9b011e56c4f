/*
 * saved_progress - how far a stream's sources and schedules had come, from nats-server's files
 * sources.db and sched.db.  The messages alone do not tell: those that would may have been removed.
 *
 *	p = saved_progress_new(config);
 *	saved_progress_read_sources(p, file, &err);	each optional
 *	saved_progress_read_schedules(p, file, &err);
 *	saved_progress_see(p, &message, &headers);	each message, in order
 *	saved_progress_store(p, stream, &err);
 *
 * Both files begin with a version u8, a count u64 and the stream's next sequence u64 at the time of
 * writing; the messages from there on correct them.  Functions that return int: 0; -1 with the reason.
 */
#ifndef NATSD_JS_ARCHIVE_SAVED_PROGRESS_H
#define NATSD_JS_ARCHIVE_SAVED_PROGRESS_H

#include "natsd-js/api/stream_config.h"
#include "natsd-js/store/store.h"
#include "natsd-js/stream/headers.h"

struct saved_progress;

struct saved_progress *saved_progress_new(const struct stream_config *); /* which it borrows */
void saved_progress_free(struct saved_progress *);			 /* NULL is fine */

int saved_progress_read_sources(struct saved_progress *, struct str file, struct err *);
int saved_progress_read_schedules(struct saved_progress *, struct str file, struct err *);
void saved_progress_see(struct saved_progress *, const struct store_message *,
    const struct js_headers *);

/* saved_progress_store - into the small state of a stream that is not loaded. */
int saved_progress_store(const struct saved_progress *, struct stream *, struct err *);

#endif
