/* syslog_sink - sends log lines to a syslog daemon without ever waiting for it. */
#ifndef SUPERVISOR_SYSLOG_SINK_H
#define SUPERVISOR_SYSLOG_SINK_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/log.h"
#include "common/base/str.h"

struct syslog_sink;

/*
 * syslog_sink_open - connects to "udp://host:port", "tcp://host:port" or "unix:///path", or with ""
 * to the local daemon.  Only this call may wait, for the name and the connection.  NULL: the reason.
 */
struct syslog_sink *syslog_sink_open(const char *url, struct err *);
void syslog_sink_close(struct syslog_sink *); /* NULL is fine */

/* syslog_sink_write - false: the line was dropped.  A lost connection is made again. */
bool syslog_sink_write(struct syslog_sink *, enum log_level, int64_t wall_ns, struct str text);

#endif
