/*
 * jobs - the requests under way.  Each blocks a thread of its own, so a slow one holds up no other.
 *
 * getaddrinfo(3) cannot be interrupted.  A request whose time is over is answered at once, and its
 * thread is collected when it ends.  Everything here is called on the main thread.
 */
#ifndef LOOKUP_JOBS_H
#define LOOKUP_JOBS_H

#include "common/message/lookup.h"
#include "natsd-lookup/https.h"

#define JOBS_MAX 1024u /* threads for each type of request; more requests are refused */

struct event_base;
struct jobs;

/* Receives the one answer to a request, with the `client` that jobs_start() was given. */
typedef void jobs_answer(void *client, const struct lookup_msg *);

struct jobs *jobs_new(struct event_base *, jobs_answer *, struct err *); /* NULL: the reason */

/* jobs_start - copies a valid request and holds `https` for it.  May answer before it returns. */
void jobs_start(struct jobs *, const struct lookup_msg *request, struct https *, void *client);

/* jobs_abandon - detaches the threads that are left.  If there are any, it returns true, and the process has to exit. */
bool jobs_abandon(struct jobs *);
void jobs_free(struct jobs *);	     /* only when idle */

#endif
