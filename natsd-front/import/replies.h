/*
 * replies - the way back for responses that cross accounts.
 *
 * A request gets a new reply subject, `_R_.<account>.<id>`, in the account that it enters.  Its
 * mapping to the original one ends with the last response, at the export's threshold, or when the
 * requester stops subscribing.  Each of these costs the same however many mappings there are.
 *
 * Every worker has a table for the requests that it routed, and runs its timers.  The id names the
 * table, and a mutex lets the responder's worker use it.  A mapping is one allocation; only those
 * that outlive a tick of the timers are also indexed by the requester's subject.
 */
#ifndef FRONT_REPLIES_H
#define FRONT_REPLIES_H

#include "natsd-front/image/image.h"
#include "natsd-front/import/latency.h"
#include "natsd-front/worker/worker.h"

#define REPLY_SUBJECT_MAX 17
#define REPLIES_BYTES_MAX ((size_t)1 << 30) /* of one table; further requests find no responder */

struct reply {
	struct account *requester, *responder;
	struct str original; /* the reply subject in the requester's account */
	uint64_t export_id;
	int64_t threshold_ns;
	bool singleton;
	bool api_timeout; /* at the threshold, the server responds that JetStream is unavailable */
	struct latency_sample *sample; /* NULL: its latency is not reported */
	char subject[REPLY_SUBJECT_MAX]; /* filled in by replies_add() */
};

struct replies *replies_new(unsigned nworkers); /* NULL: no memory */
void replies_free(struct replies *, unsigned nworkers);

/* replies_filter - matches all reply subjects that are made for this account. */
struct str replies_filter(const struct shared *, const struct account *,
    char out[REPLY_SUBJECT_MAX]);

/* replies_add - keeps a copy and takes its sample over.  0; -1: no room, the sample stays yours. */
int replies_add(struct worker *, struct reply *);

/*
 * replies_claim - the mapping for a response in this account; NULL: there is none.  It ends now if
 *	it is a singleton or this is the `last` response; else its threshold starts again.
 * replies_release - done with it.  Anything but LATENCY_OK ends it.  responder may be NULL.
 */
struct reply *replies_claim(struct worker *, const struct account *, struct str subject, bool last);
void replies_release(struct worker *, struct reply *, enum latency_status,
    const struct conn *responder);

bool replies_has(struct worker *, const struct account *, struct str subject);

/* replies_interest_lost - a subscription to this filter was removed. */
void replies_interest_lost(struct worker *, const struct account *, struct str filter);

/* replies_run - the worker's timers, if worker->replies_due has come. */
void replies_run(struct worker *);

/* For an image.  replies_unpack - while no worker runs, after the subscriptions.  0; -1: the reason. */
void replies_pack(const struct shared *, struct image_out *);
int replies_unpack(struct shared *, const struct image_reply *, struct err *);

#endif
