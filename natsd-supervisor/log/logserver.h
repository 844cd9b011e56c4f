/*
 * logserver - the reading end of the children's log sockets, and the supervisor's own lines.
 *
 * One socket a child, so that a flood of one starves neither another nor the control messages; at
 * most LOGSERVER_BATCH lines of one child a turn.
 */
#ifndef SUPERVISOR_LOGSERVER_H
#define SUPERVISOR_LOGSERVER_H

#include "common/base/err.h"
#include "natsd-supervisor/log/logqueue.h"

#define LOGSERVER_BATCH 64

#define LAST_WORDS_MAX 256

struct event_base;
struct logserver;

/* Why a child ended, in its own words; "" when it said nothing. */
struct last_words {
	char text[LAST_WORDS_MAX];
	bool fatal; /* it said so itself: what its libraries add is no better */
	bool quiet; /* a fatal line is only kept, not logged */
};

/* logserver_new - from now on the supervisor's own log_*() lines go to the queue too, from any
 * thread.  A fatal one is flushed, since the process is about to end. */
struct logserver *logserver_new(struct event_base *, struct logqueue *, struct err *);
void logserver_free(struct logserver *);

/*
 * logserver_child - a socketpair: reads one end, gives the other, for descriptor CTL_LOG_FD of a
 * child.  The reading end goes when the last writer has closed and all is read.  last_words: kept up
 * to date until logserver_bury; the last fatal line, or the last one of its stderr.  -1.
 */
int logserver_child(struct logserver *, struct last_words *, struct err *);

/* logserver_stderr - the same for a child's descriptor 2: what libraries and the C runtime have to say
 * at its end stands in the log, line by line, and nowhere else. */
int logserver_stderr(struct logserver *, struct last_words *, struct err *);

/* logserver_bury - these children are dead: reads what they still had to say. */
void logserver_bury(struct logserver *, const struct last_words *);

/* logserver_dropped - lines that the log could not take, since the start. */
uint64_t logserver_dropped(const struct logserver *);

/* logserver_drain - reads what is there now: before the process exits. */
void logserver_drain(struct logserver *);

#endif
