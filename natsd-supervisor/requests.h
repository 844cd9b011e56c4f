/*
 * requests - the --signal commands that wait for their outcome.
 *
 * The server connects to the command at once (platform/callback.h), and later sends one packet: "+"
 * and a remark that may be empty, or "-" and the reason.  A plan is packets of "=" and a part of its
 * text, and then one with the digit of the exit status.
 */
#ifndef SUPERVISOR_REQUESTS_H
#define SUPERVISOR_REQUESTS_H

#include <sys/types.h>

#include "common/base/err.h"

#define REQUEST_RESTART_FRONT "restart-front"
#define REQUEST_RESET_FRONT "reset-front"
#define REQUEST_RESTART_JS "restart-js"
#define REQUEST_RESTART_RAFT "restart-raft"
#define REQUEST_UPGRADE "upgrade"
#define REQUEST_RELOAD "reload-wait"
#define REQUEST_PLAN "reload-plan"
#define REQUEST_PLAN_JSON "reload-plan-json"

struct requests;
struct server;

/* requests_send - the command's side; waits, and prints the remark.  The exit status; -1: the reason. */
int requests_send(pid_t server, const char *request, struct err *);

/* requests_new - the server's side; serves one request at a time.  NULL: the reason. */
struct requests *requests_new(struct server *, struct err *);
void requests_free(struct requests *);

/* requests_reloaded - a reload has ended and no other one is queued.  why: "" after success. */
void requests_reloaded(struct requests *, const char *why);

#endif
