/*
 * endpoint - JetStream's subscriptions at the front ("endpoints"), and its requests to be told
 * whether a subject has subscribers ("watches").  All are sent again to a new front.
 */
#ifndef NATSD_JS_SERVE_ENDPOINT_H
#define NATSD_JS_SERVE_ENDPOINT_H

#include "natsd-js/serve/state.h"

#define JETSTREAM_SID (UINT64_C(1) << 63) /* every subscription id of JetStream has this bit */

struct endpoint_ops {
	unsigned kind; /* enum request_kind bits of the endpoint's requests */
	/* route - sets the request's stream and kind where the subscription does not decide them.
	 * Changes nothing else: a parked request is routed again.  May be NULL. */
	void (*route)(struct request *);
	/* take - does the work, and replies. */
	void (*take)(struct request *, void *arg);
	/* refuse - replies with this error and changes nothing.  NULL: no reply. */
	void (*refuse)(struct request *, const struct api_failure *);
	/* dry_run - for a traced message that must not be delivered: reports through hub_traced()
	 * what take() would do.  NULL: nothing is reported. */
	void (*dry_run)(struct request *, const struct hub_request *);
	bool takes_deliveries; /* it receives a consumer's deliveries, for a mirror or source */
};

struct endpoint_owner {
	struct js_account *account;
	struct js_stream *stream; /* the stream in whose queue the requests wait; may be NULL */
	struct lane *lane;	  /* the lane of `stream` */
	uint64_t id;		  /* unique in the account, and the same after a restart */
	const struct endpoint_ops *ops;
	void *arg;
	struct js_consumer *consumer; /* the consumer that the requests are for; may be NULL */
	struct str queue;	      /* queue group, in static memory; empty: none */
	bool is_loading;	      /* `stream` is still being loaded */
};

struct endpoint {
	struct endpoint *next; /* next endpoint in its owner's list */
	struct endpoint_owner owner;
	uint64_t sid;
	struct str subject;
	TAILQ_ENTRY(endpoint) link;
};

/*
 * endpoint_open - subscribes, and adds the endpoint to *list.  The front learns of it with the
 * commit of the stream's lane, before any later reply.  If the same owner already subscribes to the
 * subject in another list, the new endpoint takes that subscription over, and closing the old list
 * does not end it.
 *
 * endpoints_close - unsubscribes the whole list.  Messages still on their way get a 503.
 */
void endpoint_open(struct endpoint **list, const struct endpoint_owner *, struct str subject);
void endpoints_close(struct endpoint **list);

/*
 * endpoints_withdraw - unsubscribes, but still serves the messages that are on their way.  Returns
 *	the withdrawal's number; 0: nothing was withdrawn, as with the front of an earlier release.
 * withdrawal_is_pending - whether such messages may still arrive.  The caller limits its wait.
 * endpoints_renew - undoes a withdrawal.
 */
uint64_t endpoints_withdraw(const struct endpoint *list);
bool withdrawal_is_pending(const struct jetstream *, uint64_t number);
void endpoints_renew(const struct endpoint *list);

/*
 * Has the front report whether a subject has subscribers.  Its user embeds it and sets `changed`.
 */
struct watch {
	void (*changed)(struct watch *, bool interest);
	/* Identifies the watch in frames to and from the front; 0: the watch is not active. */
	uint64_t id;
	uint64_t change; /* number of the front's newest report; 0: none yet */
	uint32_t account;
	bool matching;		   /* any subscription that matches counts, not only an equal one */
	/* Always report the initial state through `changed`.  Without this flag, a watch that
	 * counts wildcard subscriptions too (`matching`) starts by assuming that there are
	 * subscribers, and gets its first call only when there are none. */
	bool doubts;
	/* The front will send no report: the subject is invalid, or the request to watch it could
	 * not be sent. */
	bool is_lost;
	struct str subject, queue; /* borrowed until watch_end */
	LIST_ENTRY(watch) link;
};

/*
 * watch_begin - starts to watch whether the subject has subscribers.  `changed` is called soon with
 * the initial state, and then at each change.  But a watch that also counts wildcard matches
 * (`matching`) assumes that there are subscribers, and is first called when there are none; set
 * `doubts` to get its initial state anyway.
 *
 * watch_end - stops watching; harmless if the watch has not begun.
 *
 * watch_awaits_report - whether the front has yet to report the initial state, for a watch without
 * `matching`.  The report wakes work that waits for WAIT_PEER.
 */
void watch_begin(struct js_account *, struct watch *, struct str subject, struct str queue);
void watch_end(struct jetstream *, struct watch *);
bool watch_awaits_report(const struct watch *);
void watch_report(struct jetstream *, const struct frame_heard *);

/*
 * These send a new front all of natsd-js's subscriptions and watches (requests to report a
 * subject's interest).  endpoints_begin_announcing starts from the first.  endpoints_announce sends
 * as many as fit into the slice, and returns RESULT_AGAIN if more remain.
 */
void endpoints_begin_announcing(struct jetstream *);
enum result endpoints_announce(struct jetstream *);

#endif
