/*
 * client_event - clients that come, go, or are refused, told in the system account (monitoring-events.md 18.1 to
 * 18.3).  Nothing is written when nobody listens.
 */
#ifndef FRONT_CLIENT_CLIENT_EVENT_H
#define FRONT_CLIENT_CLIENT_EVENT_H

struct conn;

/* client_event_connect - it passed authentication, at its CONNECT or in a reload.
 * client_event_end - it is closed: its account, user and figures still stand. */
void client_event_connect(struct conn *);
void client_event_end(struct conn *);

#endif
