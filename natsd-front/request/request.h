/*
 * request - what the server itself answers: `$SYS.REQ.>` and its like (monitoring-events.md 20 to 22).
 *
 * The subjects of service.h stand in the tries like anybody's subscriptions: in the system account, and
 * a few in every other one.  So permissions, no responders and traces need nothing of their own.
 *
 *	worker of who asks			helper of HELPER_PAGES
 *	deliver -> request_take -- struct request -->	answer_make
 *	sequencer_publish  <-- the reply ------------------+
 */
#ifndef FRONT_REQUEST_H
#define FRONT_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/str.h"
#include "natsd-front/worker/helpers.h"

#define REQUEST_ANSWER_MAX (512u << 20)

/* The ids of own subscriptions above the rows of service.h. */
#define REQUEST_SID_CENSUS 900u /* and up */
#define REQUEST_SID_CALLOUT 1000u
#define REQUEST_SID_CLAIMS 1001u /* and up */

struct account;
struct conn;
struct delivery;
struct options;
struct press;
struct service;
struct settings;
struct shared;
struct sub;
struct worker;

struct request {
	struct helper_job job; /* first */
	const struct service *service;
	struct shared *shared;
	struct press *press;
	struct account *account; /* where it was asked and is answered */
	struct str subject, reply, headers, body; /* in text[] */
	struct buf answer; /* headers, payload, CR LF; empty: silence */
	size_t answer_hdr;
	struct err why; /* an order was not followed */
	char text[];
};

/* requests_open - the subjects of all accounts of these settings that do not have them yet; without a system
 * account there are none.  0; -1.  The main thread. */
int requests_open(struct shared *, const struct settings *, struct err *);
int requests_open_account(struct shared *, struct account *, const struct options *, struct err *);

/* request_take - a message for one of them.  False: it is refused, as if nobody were there. */
bool request_take(struct delivery *, struct sub *);

/* request_announce - the figures of the server (STATSZ), if anybody listens. */
void request_announce(struct worker *);

#endif
