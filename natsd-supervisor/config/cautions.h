/*
 * cautions - warnings about a valid configuration.  Unlike nats-server's own warnings, they do not
 * make -t fail.
 */
#ifndef SUPERVISOR_CAUTIONS_H
#define SUPERVISOR_CAUTIONS_H

#include "common/options/options.h"

typedef void caution_fn(const char *text);

/* cautions_log - a caution_fn that logs a warning. */
void cautions_log(const char *text);

/* cautions_lines - one for each line of a report's cautions. */
void cautions_lines(struct str lines, caution_fn *);

/* cautions_inert - one for each option that is set and only tunes Go's runtime. */
void cautions_inert(const struct options *, caution_fn *);

/* cautions_files - one for each of log_file and pid_file that this user cannot write.  A file may be
 * tested on another machine, or by another user, than the one that will run it. */
void cautions_files(const struct options *, caution_fn *);

/* cautions_certificates - those of listeners that have expired. */
void cautions_certificates(const struct options *, caution_fn *);

/* cautions_logins - one that names the users who can log in over the network by name alone. */
void cautions_logins(const struct options *, caution_fn *);

/* cautions_socket_would_guard - whether it is such a user only for want of a Unix-domain socket. */
struct access_user;
bool cautions_socket_would_guard(const struct options *, const struct access_user *);

#endif
