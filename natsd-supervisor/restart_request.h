/*
 * restart_request - carries "--signal restart-js" and "restart-raft" to the server and the
 * outcome back.
 *
 * The command listens on an abstract socket named after the role and a random number, and queues
 * SIGURG with that number.  The server connects at once and later sends one packet: "+" or "-" and
 * the reason.
 * So whoever may signal the server may ask, the server has no control socket to protect, and a
 * process that does not know the request ignores it.
 */
#ifndef SUPERVISOR_RESTART_REQUEST_H
#define SUPERVISOR_RESTART_REQUEST_H

#include <sys/types.h>

#include <signal.h>

#include "common/base/err.h"
#include "common/base/role.h"

#define RESTART_SIGNAL SIGURG

struct event_base;
struct restart_listener;
struct supervise;

/* restart_request - the command's side; waits.  0: the new process serves; -1: the reason. */
int restart_request(pid_t server, enum role, struct err *);

/* restart_listener_new - the server's side; serves one request at a time.  NULL: the reason. */
struct restart_listener *restart_listener_new(struct event_base *, struct supervise *,
    struct err *);
void restart_listener_free(struct restart_listener *);

#endif
