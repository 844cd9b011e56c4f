/*
 * server_reports - the other servers as they report themselves in the system account, and the connections
 * that each account has on them, which count against its limits here.
 *
 * A server is known from its first STATSZ or CONNS event until its SHUTDOWN or LAMEDUCK event, or
 * until it has been silent for 150 seconds.  All of it runs on ROUTE_WORKER.
 */
#ifndef FRONT_REQUEST_SERVER_REPORTS_H
#define FRONT_REQUEST_SERVER_REPORTS_H

#include "natsd-front/deliver/fan.h"
#include "natsd-front/image/image.h"

/* server_reports_new - `restarted`: other servers may still count connections of the front before this one.
 * NULL: no memory. */
struct census *server_reports_new(struct worker *, bool restarted);
void server_reports_free(struct census *);

/* server_reports_listen - the server has got links after its start.  NULL is fine.  0; -1: no memory. */
int server_reports_listen(struct census *); /* NULL is fine */

bool server_reports_take(struct delivery *, struct sub *); /* of its own subscriptions */
void server_reports_tick(struct worker *);		   /* at least every ten seconds */

uint32_t server_reports_servers_using(const struct worker *, const struct account *);
struct subscriber_counts *server_reports_counts(const struct worker *);

/* server_reports_ask - for the connections of an account that was just loaded.  Outside of deliver(). */
void server_reports_ask(struct worker *, struct account *);

/* server_reports_relay - passes a client's request about its own account on to the other servers, as
 * "$SYS.REQ.ACCOUNT.<account>.<what>".  Any worker, outside of deliver(). */
void server_reports_relay(struct worker *, const struct account *, const char *what, struct str reply,
    struct str body);

/* Through a hand-over; a NULL census is fine.  server_reports_unpack - CENSUS or REPORT.  0; -1: the reason. */
void server_reports_pack(const struct census *, struct image_out *);
int server_reports_unpack(struct census *, const struct image_record *, struct err *);

#endif
