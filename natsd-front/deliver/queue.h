/*
 * queue - which member of a queue group gets a message, which is then called a job.
 *
 * The first choice is made where the job is published or arrives.  It takes a member of another worker or server on trust,
 * and shares the copy that plain subscribers get.  If that member has left or refuses, the same function chooses again.
 * That is a search, which concerns the group alone, and has these rounds:
 *
 *	ROUND_OWN	the members of the worker that refused; it is not asked again
 *	ROUND_WORKERS	those of the other workers
 *	ROUND_LINKS	on ROUTE_WORKER: servers that the search has not visited (trail.h), by links of any worker
 *	ROUND_LAST	a server that knows no trails, or else back the way that the search came
 *
 * After them, a job that has a way back (way_back.h) takes it.
 * Each round covers the exporting account and all that import the subject as a stream.
 */
#ifndef FRONT_QUEUE_H
#define FRONT_QUEUE_H

#include "natsd-front/deliver/fan.h"

enum round { ROUND_OWN, ROUND_WORKERS, ROUND_LINKS, ROUND_LAST, ROUNDS };

struct search {
	struct local_search so_far; /* goes with the job from worker to worker */
	enum round round;
	struct str queue;
	const struct sub *refuser; /* the member that was tried just now; may be NULL */
	struct str refused;	   /* struct outlet, not aligned: links that were sent the job and did not take it */
	uint16_t flags;		   /* of its records */
	bool begun;		   /* the group has members here, so its rounds have run */
	bool passed_on;		   /* to another worker: what becomes of it is not known here */
};

/* The lower its rank, the sooner a member is tried.  A rank is a tier, and an order within it. */
enum tier {
	TIER_FAR,
	TIER_CLUSTER,
	TIER_LEAF,
	TIER_ROUTED_LEAF,
	TIER_GATEWAY,
	TIER_HELD,
	TIER_DENYING,
	TIER_COPY, /* plain subscribers there would get the job again */
	TIER_BACK,
};
#define RANK(tier, order) ((uint64_t)(tier) << 56 | ((uint64_t)(order) & (UINT64_MAX >> 8)))
#define RANK_NEVER UINT64_MAX

/* Where a member stands in a match (trie_sub.place): by the best tier that it can have. */
enum place { PLACE_LOCAL, PLACE_ROUTE, PLACE_LEAF, PLACE_ROUTED_LEAF, PLACE_GATEWAY };

enum offer { OFFER_REFUSED, OFFER_TAKEN, OFFER_AWAY /* it stands in the fan, for another worker */ };

/* queue_is_served - false if the message is not for this group: another server has served it, or a search is for another. */
bool queue_is_served(const struct delivery *, struct str name);

/*
 * queue_choose - gives the job to one member.  `offer` calls queue_offer() for each account in which the group has members,
 *	until one does not refuse.
 * queue_choose_in - the same for a group that spans no import.
 */
enum offer queue_choose(struct delivery *, struct str name, enum offer (*offer)(struct delivery *, const void *),
    const void *ctx);
enum offer queue_choose_in(struct delivery *, const struct trie_result *, const struct trie_queue *);
enum offer queue_offer(struct delivery *, const struct trie_result *, const struct trie_queue *);

/* For the choice between the accounts in which a group has members: their best rank, and the weight of those that have it. */
struct queue_claim {
	uint64_t rank, weight;
};
struct queue_claim queue_claim_of(const struct delivery *, const struct trie_result *, const struct trie_queue *);

/*
 * queue_search - runs a search for each of these groups, which have blanks between.  The delivery is that in the exporting
 * account.  Results of the worker's trie cache are invalid afterwards.  False: nobody is left.
 */
bool queue_search(struct delivery *, struct str names, struct search *);

/* queue_search_arrived - a message of another server that carries a trail.  False: nobody is left. */
bool queue_search_arrived(struct worker *, struct account *, const struct msg *);

/* queue_search_unoffered - after deliver() of a message with a way back: for its groups that have no members here. */
bool queue_search_unoffered(struct worker *, struct account *, const struct msg *);

/* ---- deliver_remote.c and trail.c: members on other servers ---- */

/* remote_rank - for the first choice. */
uint64_t remote_rank(const struct delivery *, const struct sub *);

/* remote_tier, remote_place - by the kind of link alone.
 * remote_is_on_path, remote_is_permitted - the message may go there. */
uint64_t remote_tier(const struct sub *);
enum place remote_place(const struct sub *);
bool remote_is_on_path(const struct delivery *, const struct sub *);
bool remote_is_permitted(const struct delivery *, const struct sub *);

#endif
