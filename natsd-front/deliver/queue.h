/*
 * queue - which member of a queue group gets a message, which is then called a job.
 *
 * The first choice is made where the job is published or arrives.  It assumes that a member on
 * another worker or server will accept, and sends the job in the same copy of the message that
 * plain subscribers there get.  If that member has left or refuses, the same function chooses
 * again.  That is a search, which concerns the group alone, and has these rounds:
 *
 *	ROUND_OWN	the members of the worker that refused; it is not asked again
 *	ROUND_WORKERS	those of the other workers
 *	ROUND_LINKS	servers not yet visited (trail.h); ROUTE_WORKER chooses among all links
 *	ROUND_LAST	a server without support for trail.h, or else a server visited earlier
 *
 * If all rounds fail, a job from a leaf connection may be returned to its sender (way_back.h).
 * Each round covers the exporting account and all that import the subject as a stream.
 */
#ifndef FRONT_QUEUE_H
#define FRONT_QUEUE_H

#include "natsd-front/deliver/fan.h"

enum round { ROUND_OWN, ROUND_WORKERS, ROUND_LINKS, ROUND_LAST, ROUNDS };

struct search {
	struct local_search so_far; /* the state that travels with the job between workers */
	enum round round;
	struct str queue;
	/* The queue member that has just refused the job; may be NULL. */
	const struct sub *refuser;
	/* Links that were sent the job and refused it: an unaligned array of struct outlet. */
	struct str refused;
	uint16_t flags; /* LOCAL_* flags for the ring records that carry the job to other workers */
	/* The search has found the group on this server, and has begun to try its members. */
	bool begun;
	bool passed_on; /* another worker continues the search, so the outcome is unknown here */
};

/* Classes of queue group members, in the order in which they are tried.  A member's rank combines
 * its class with its order within the class; the lowest rank goes first. */
enum tier {
	TIER_FAR,
	TIER_CLUSTER,
	TIER_LEAF,
	TIER_ROUTED_LEAF,
	TIER_GATEWAY,
	TIER_HELD,
	TIER_DENYING,
	/* A member on a server that also has ordinary subscribers to the subject.  Sending the job
	 * there would deliver the message to those a second time. */
	TIER_COPY,
	TIER_BACK,
};
#define RANK(tier, order) ((uint64_t)(tier) << 56 | ((uint64_t)(order) & (UINT64_MAX >> 8)))
#define RANK_NEVER UINT64_MAX

/*
 * The order of a group's members in a match result (trie_sub.place): local ones first, then by kind
 * of link, in order of preference.
 */
enum place { PLACE_LOCAL, PLACE_ROUTE, PLACE_LEAF, PLACE_ROUTED_LEAF, PLACE_GATEWAY };

enum offer {
	OFFER_REFUSED, /* the member did not take the job */
	OFFER_TAKEN,   /* the member took the job */
	OFFER_AWAY     /* the job is queued for another worker */
};

/*
 * queue_needs_member - whether this delivery must choose a member of the queue group `name`.  False:
 * the sending server has not listed the group, or this is a retry for another group.
 */
bool queue_needs_member(const struct delivery *, struct str name);

/*
 * queue_choose - gives the job to one member of the queue group `name`.  Through imports, the group
 * may have members in several accounts; the callback `offer` must call queue_offer() for each such
 * account, until one does not refuse.
 *
 * queue_choose_in - gives the job to one member of a group that lies in a single account.
 */
enum offer queue_choose(struct delivery *, struct str name, enum offer (*offer)(struct delivery *, const void *),
    const void *ctx);
enum offer queue_choose_in(struct delivery *, const struct trie_result *, const struct trie_queue *);
enum offer queue_offer(struct delivery *, const struct trie_result *, const struct trie_queue *);

/*
 * What a queue group has to offer in one account: the best rank among its members, and the total
 * weight of the members with that rank.  Used to choose an account if the group spans imports.
 */
struct queue_claim {
	uint64_t rank, weight;
};
struct queue_claim queue_claim_of(const struct delivery *, const struct trie_result *, const struct trie_queue *);

/*
 * queue_search - looks for another member of each group in `names` (separated by spaces).  The
 * delivery must be the one in the exporting account.  Invalidates earlier results of the worker's
 * trie cache.  False: no member took the job.
 */
bool queue_search(struct delivery *, struct str names, struct search *);

/*
 * queue_search_arrived - continues a search for a queue member that another server has begun
 * (trail.h).  False: no member took the job.
 */
bool queue_search_arrived(struct worker *, struct account *, const struct msg *);

/*
 * queue_search_unoffered - call after deliver() of a message that can be returned to its sender
 * (way_back.h).  Searches for members of the listed groups that deliver() did not find here.
 */
bool queue_search_unoffered(struct worker *, struct account *, const struct msg *);

/* ---- deliver_remote.c and trail.c: members on other servers ---- */

/*
 * remote_rank - how early a queue member on another server is tried in the first choice for a job:
 * lower is earlier.  RANK_NEVER: it may not get the job.
 */
uint64_t remote_rank(const struct delivery *, const struct sub *);

/*
 * These concern a queue group member that is reached over a link.
 *
 * remote_tier - its rank when a member is chosen (lowest first), by the kind of link and a
 * gateway's round-trip time.
 *
 * remote_place - where it is sorted among the group's members in a match result, by the kind of
 * link.
 *
 * remote_is_on_path - whether the forwarding rules let the message go to its link.
 *
 * remote_is_permitted - whether the link's permissions allow the message.
 */
uint64_t remote_tier(const struct sub *);
enum place remote_place(const struct sub *);
bool remote_is_on_path(const struct delivery *, const struct sub *);
bool remote_is_permitted(const struct delivery *, const struct sub *);

#endif
