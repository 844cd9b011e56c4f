/*
 * subscribers - $SYS.DEBUG.SUBSCRIBERS: how many clients of an account, on all servers, subscribe to
 * a subject.  The server that is asked counts its own (fill_subscribers), asks the others with
 * $SYS.REQ.ACCOUNT.NSUBS (fill_nsubs), and waits half a second at most.
 */
#ifndef FRONT_REQUEST_SUBSCRIBERS_H
#define FRONT_REQUEST_SUBSCRIBERS_H

#include "common/base/id_table.h"
#include "natsd-front/request/request.h"

#define SUBSCRIBERS_INBOX "$SYS._INBOX_.%s." /* with our id; the number of a count follows */

struct subscriber_counts { /* under way; zeroed: none.  ROUTE_WORKER only */
	struct id_table by_number;
	uint64_t last_number;
};

/* subscribers_ask_others - the request has our own count as its answer.  False: send that.
 * subscribers_take_reply - a message to the inbox. */
bool subscribers_ask_others(struct worker *, const struct request *);
void subscribers_take_reply(struct subscriber_counts *, struct str subject, struct str payload);
void subscribers_free(struct subscriber_counts *);

#endif
