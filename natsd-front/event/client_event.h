/*
 * client_event - clients that come, go, or are refused, told in the system account (monitoring-events.md 18.1 to
 * 18.3).  Nothing is written when nobody listens.
 */
#ifndef FRONT_CLIENT_CLIENT_EVENT_H
#define FRONT_CLIENT_CLIENT_EVENT_H

#include "common/base/buf.h"
#include "common/base/str.h"

struct conn;

/* client_event_connect - it passed authentication, at its CONNECT or in a reload.
 * client_event_end - it is closed: its account, user and figures still stand. */
void client_event_connect(struct conn *);
void client_event_end(struct conn *);

/* client_event_requester - the JSON object that describes the sender of a request, written over
 * the contents of scratch.  STR_NONE when it does not fit. */
struct str client_event_requester(const struct conn *, struct buf *scratch);

#endif
