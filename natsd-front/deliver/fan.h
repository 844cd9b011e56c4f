/*
 * fan - one delivery in work: what its parts (deliver*.c, queue.c, trail.c) share.
 */
#ifndef FRONT_FAN_H
#define FRONT_FAN_H

#include <stdatomic.h>

#include "natsd-front/conn/conn.h"
#include "natsd-front/deliver/deliver.h"

struct fan_list { /* receivers of another worker */
	struct handle *at;
	uint32_t n, size;
};

struct fan_queue { /* a queue member of another worker */
	struct handle member;
	uint16_t worker;
	struct str name;
};

/*
 * joint - what the receivers of several workers say together: whether any of them took a message, all of whom may refuse it.
 * Each record that has such receivers holds it, and the publisher's worker while it writes them.
 */
struct joint {
	_Atomic uint32_t holders;
	_Atomic bool taken, denied;
};

struct fan {
	struct fan_list *to; /* [nworkers] */
	uint32_t remote;     /* receivers in all lists */
	struct fan_queue *queues;
	uint32_t nqueues, queues_size;
	struct buf chosen, chosen_queues; /* deliver_remote.c */
	uint64_t *ranks; /* queue.c */
	size_t ranks_size;
	struct buf search_words; /* trail.c */
	uint8_t traits; /* enum sub_trait: of any receiver in `to` and `queues` */
	bool starved; /* no memory for a receiver of another worker */
	char *line; /* of receivers without headers */
	size_t line_size;
};

struct delivery {
	struct worker *w;
	struct account *account;
	const struct msg *msg;
	struct conn *publisher; /* of this worker, or NULL */
	struct local_source source;
	uint32_t chosen_from; /* its part of fan->chosen */
	uint64_t cid, subs_made; /* of the publisher, when it published */
	bool meets_import; /* set by a SUB_IMPORT among its receivers */
	bool denied; /* permissions have kept it from a receiver */
	bool stalled; /* it has counted towards a hold on its publisher (stall.h) */
	bool several; /* more than one subscription matched */
	bool claimed; /* by the publisher's worker, see sub_claim() */
	bool returns; /* a job takes its way back over a leaf connection (way_back.h) */
	bool requested; /* came through a service import, so it follows no stream import */
	uint16_t hop; /* for a link: msg_trace_next_hop(); 0: none */
	bool streamed; /* came through a stream import: the server takes no request from it */
	const struct import *via; /* that import */
	const struct delivery *exported; /* and the delivery in the account that it has left */
	struct search *search; /* queue.h; NULL: this is the first choice */
	struct joint *joint; /* NULL: none */
	struct blob *blob;	/* the body, when it is shared: one share is ours */
	size_t blob_at;
	struct str queues;	/* for a link: the groups chosen for it, with blanks between */
	struct str plain_line;	/* made when first needed */
};

/*
 * The steps of deliver(), for a message that goes to several accounts.  delivery_begin() and
 * delivery_end() stand around the others, which return whether a receiver took it.  Receivers on
 * other workers count as having taken it.
 */
void delivery_begin(struct delivery *, struct worker *, struct account *, const struct msg *,
    struct conn *publisher);
bool deliver_to_plain(struct delivery *, const struct trie_result *);
bool deliver_to_queue(struct delivery *, const struct trie_result *, const struct trie_queue *); /* queue_offer() */

/* fan_add, fan_add_queue - false: at its limit, or no memory (starved); nobody is added. */
bool fan_add(struct worker *, struct sub *);
bool fan_add_queue(struct fan *, struct sub *);

/* delivery_lost - no memory for somebody who should have got a message: its publisher, one of this worker's or
 * NULL, has to know, and is closed. */
void delivery_lost(struct worker *, struct conn *publisher);

/* delivery_share - the body in a blob of its own or of its publisher.  False: no memory. */
bool delivery_share(struct delivery *);
void delivery_end(struct delivery *);

/* deliver_here - writes to a subscription of this worker.  False: it did not take it. */
bool deliver_here(struct delivery *, struct sub *);

/* delivery_grant_reply - a connection with permissions may answer what it was sent (client.md 11.5). */
void delivery_grant_reply(struct conn *, struct str reply);

/* A delivery from a leaf node may be of a namesake in another domain. */
static inline bool
is_from_own_consumer(const struct msg *m)
{
	return (m->to.n != 0 && (m->source == MSG_FROM_JETSTREAM || msg_is_routed(m)));
}

/* delivery_untaken - nobody took it.  If it is a consumer's and permissions are a cause, natsd-js is told. */
void delivery_untaken(const struct delivery *);

/* deliver_fan_out - records for all other workers that fan names, with these flags of struct local_msg. */
void deliver_fan_out(struct delivery *, uint16_t flags);

/* joint_drop - of a record that is over: taken by somebody or not; the last one tells the publisher when nobody took it. */
void joint_drop(struct delivery *, struct joint *, bool taken); /* NULL is fine */

/* deliver_search_away - the search goes on at another worker, with that member or outlet if it is not HANDLE_NONE. */
void deliver_search_away(struct delivery *, unsigned worker, struct handle member);

/* deliver_inside - to a subscription without a connection.  False: it did not take it. */
bool deliver_inside(struct delivery *, struct sub *);

/*
 * Subscriptions of other servers that take a message are stacked in fan->chosen until delivery_end().
 * Those behind a stream import stay there for the delivery in the exporting account.
 * deliver_to_links - sends to those from this offset on that were reached by way of d->via.
 * deliver_remote_away - the record for one link of another worker.  is_leaf: it is known to be a leaf connection.
 */
void deliver_to_links(struct delivery *, size_t from);
void deliver_remote_away(struct delivery *, struct outlet, bool is_leaf);

/* delivery_sender - the publisher, or else the leaf connection that it came in on; NULL: neither. */
const struct conn *delivery_sender(const struct delivery *);

#endif
