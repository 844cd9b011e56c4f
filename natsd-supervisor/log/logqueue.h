/*
 * logqueue - a bounded queue in front of the log file, and the thread that empties it.
 *
 * After the opening, only that thread touches the file or syslog, in the order of the calls here.
 * A line that finds the queue full is dropped; the log says how many are missing where they would
 * have stood.  Any thread may call, and only logqueue_flush and logqueue_close wait.
 */
#ifndef SUPERVISOR_LOGQUEUE_H
#define SUPERVISOR_LOGQUEUE_H

#include "natsd-supervisor/log/logfile.h"

#define LOGQUEUE_BYTES ((size_t)4 << 20)
#define LOGQUEUE_FLUSH_MS 5000

struct logqueue;

/* logqueue_new - takes the file over.  NULL: the reason; the file is still yours. */
struct logqueue *logqueue_new(struct logfile *, struct err *);

/* logqueue_close - flushes, and frees queue and file.  False: the flush failed; nothing is freed. */
bool logqueue_close(struct logqueue *);

void logqueue_write(struct logqueue *, enum log_level, int64_t wall_ns, struct str text);

/* As in logfile.h.  A failure is logged. */
void logqueue_reopen(struct logqueue *);
void logqueue_reconfigure(struct logqueue *, const struct logfile_options *);

/* logqueue_end - the position behind what is queued now.
 * logqueue_passed - whether all before that position has been written. */
uint64_t logqueue_end(struct logqueue *);
bool logqueue_passed(struct logqueue *, uint64_t position);

/* logqueue_flush - waits for what is queued now.  False: not within LOGQUEUE_FLUSH_MS. */
bool logqueue_flush(struct logqueue *);

/* logqueue_dropped - lines that the queue or the file could not take, since the start. */
uint64_t logqueue_dropped(struct logqueue *);

#endif
