/*
 * client_event - clients that come, go, or are refused, told in the system account (monitoring-events.md 18.1 to
 * 18.3).  Nothing is written when nobody listens.
 */
#ifndef FRONT_CLIENT_CLIENT_EVENT_H
#define FRONT_CLIENT_CLIENT_EVENT_H

#include "common/base/buf.h"
#include "common/base/str.h"

struct account;
struct conn;
struct worker;

/* client_event_connect - it passed authentication, at its CONNECT or in a reload.
 * client_event_end - it is closed: its account, user and figures still stand. */
void client_event_connect(struct conn *);
void client_event_end(struct conn *);

struct requester {
	const struct conn *conn;       /* NULL: an internal source ... */
	const struct account *account; /* ... in this account */
	bool details;		       /* else only account and round-trip time */
	bool server;		       /* name this server even without details */
	struct str via;		       /* the last account of a chain of imports; may be empty */
	struct str reply;	       /* the original reply subject; may be empty */
};

/* client_event_requester - the JSON object that describes the sender of a request, written over
 * the contents of scratch.  STR_NONE when it does not fit. */
struct str client_event_requester(const struct worker *, const struct requester *,
    struct buf *scratch);

#endif
