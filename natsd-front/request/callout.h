/*
 * callout - asks an application, over NATS, who a connecting client is.
 *
 *	worker			helper			any worker
 *	callout_start	-->	sign, encrypt
 *	publish, park	<--'				callout_take: the first reply
 *				decrypt, verify	    <--'
 *	check, admit	<--'
 *
 * The client is refused unless all of that succeeds within the authorization timeout.
 */
#ifndef FRONT_REQUEST_CALLOUT_H
#define FRONT_REQUEST_CALLOUT_H

#include "common/json/json_out.h"

struct account;
struct conn;
struct delivery;
struct sub;

/* callout_start - publishes the request in that account.  The connection waits, or is closed. */
void callout_start(struct conn *, struct account *);

/* callout_take - a message on the server's inbox for replies.  False: no request awaits it. */
bool callout_take(struct delivery *, struct sub *);

/* callout_describe - the request's members about the server and the client (callout_json.c). */
void callout_describe(struct json_out *, struct conn *, bool encrypted);

#endif
