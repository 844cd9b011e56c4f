/*
 * server_reports - tracks the other servers by their events in the system account.  It also tracks
 * each account's connections on those servers, which count against the account's limits here.
 *
 * A server is known from its first STATSZ or CONNS event until its SHUTDOWN or LAMEDUCK event, or
 * until it has been silent for 150 seconds.  This code runs only on the worker ROUTE_WORKER.
 */
#ifndef FRONT_REQUEST_SERVER_REPORTS_H
#define FRONT_REQUEST_SERVER_REPORTS_H

#include "natsd-front/deliver/fan.h"
#include "natsd-front/image/image.h"

/* server_reports_new - starts tracking the other servers and their connection counts.  `restarted`:
 * this front replaces an earlier one, whose connections other servers may still count against
 * account limits.  NULL: no memory. */
struct census *server_reports_new(struct worker *, bool restarted);
void server_reports_free(struct census *);

/* server_reports_listen - subscribes to the other servers' reports, when a server gets links only
 * after its start.  Does nothing for NULL.  Returns 0, or -1 without memory. */
int server_reports_listen(struct census *);

/* Handles another server's event that matched a subscription of this module.  False: it is a local
 * message, and is ignored. */
bool server_reports_take(struct delivery *, struct sub *);
/* server_reports_tick - forgets servers that have stopped reporting, and repeats this server's
 * connection counts when due.  Call it at least every ten seconds. */
void server_reports_tick(struct worker *);

uint32_t server_reports_servers_using(const struct worker *, const struct account *);
struct subscriber_counts *server_reports_counts(const struct worker *);

/* server_reports_ask - asks the other servers for their connection counts of an account that was
 * just loaded.  Do not call it within deliver(). */
void server_reports_ask(struct worker *, struct account *);

/* server_reports_relay - passes a client's request about its own account on to the other servers, as
 * "$SYS.REQ.ACCOUNT.<account>.<what>".  Any worker, outside of deliver(). */
void server_reports_relay(struct worker *, const struct account *, const char *what, struct str reply,
    struct str body);

/*
 * server_reports_pack - saves the other servers' connection counts for a hand-over.
 *
 * server_reports_unpack - restores one CENSUS or REPORT record.  Returns 0, or -1 with the reason
 * in err.
 *
 * Both accept a NULL census.
 */
void server_reports_pack(const struct census *, struct image_out *);
int server_reports_unpack(struct census *, const struct image_record *, struct err *);

#endif
