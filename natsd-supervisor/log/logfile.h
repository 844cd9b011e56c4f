/*
 * logfile - where log lines end: a file that rotates, or stderr; nats-server's line format
 * (client.md 18.5).
 *
 *	[<pid>] <YYYY/MM/DD HH:MM:SS.uuuuuu> [INF] <text>\n
 *
 * pid is the supervisor's in every line.  A line that cannot be written (full disk, reader gone) is
 * dropped and counted; the first line that fits again says how many are missing.  A pipe, a
 * terminal or a socket that nobody reads takes what it has room for.  A disk is waited for, so the
 * supervisor's loop goes through logqueue.h.
 */
#ifndef SUPERVISOR_LOGFILE_H
#define SUPERVISOR_LOGFILE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/log.h"
#include "common/base/str.h"

struct logfile;

struct logfile_options {
	const char *path;    /* "" or NULL: stderr */
	const char *syslog;  /* instead of stderr: see syslog_sink_open; NULL: no */
	bool time, utc;	     /* date and time before each line; in UTC */
	int64_t size_limit;  /* bytes before the file is rotated; 0: never */
	int64_t max_files;   /* kept, the one in use included; <= 0: all */
};

/* logfile_open - 0640, appended to.  NULL: the reason (a start is refused). */
struct logfile *logfile_open(const struct logfile_options *, struct err *);
void logfile_close(struct logfile *);

/* logfile_reopen - the same path again (SIGUSR1); says so in the new file.  The old one stays in
 * use when it fails. */
int logfile_reopen(struct logfile *, struct err *);

/* logfile_reconfigure - after a reload.  -1: nothing changed. */
int logfile_reconfigure(struct logfile *, const struct logfile_options *, struct err *);

void logfile_write(struct logfile *, enum log_level, int64_t wall_ns, struct str text);

/* logfile_missed - says that so many lines were lost before they got here. */
void logfile_missed(struct logfile *, uint64_t lines);

uint64_t logfile_dropped(const struct logfile *); /* lines, since the start */

#endif
