#include "config.h"

#include "natsd-front/deliver/queue.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/sort.h"
#include "common/subject/subject.h"
#include "natsd-front/deliver/stall.h"
#include "natsd-front/deliver/trail.h"

/*
 * guess_member() makes one random draw per this many members, so that failed draws cost less than
 * ranking all members.
 */
#define MEMBERS_PER_DRAW 4u
/* queue_claim_of() finds the best rank among a queue group's members.  If more than this many are
 * on the preferred kind of link, it tries a random sample before it resorts to ranking each one. */
#define CLAIM_RANKED_MAX 16u

static_assert(PLACE_GATEWAY < TRIE_PLACES, "a match knows each place");

struct group {
	const struct trie_result *match;
	const struct trie_queue *queue;
};

static struct sub *
member(const struct group *g, uint32_t i)
{
	return ((struct sub *)g->match->subs[g->queue->first + i]);
}

static bool
was_asked(const struct search *search, unsigned worker)
{
	return ((search->so_far.asked[worker / 64] >> worker % 64 & 1) != 0);
}

static bool
has_refused(const struct search *search, const struct sub *remote)
{
	struct outlet outlet = sub_outlet(remote);

	for (size_t at = 0; at < search->refused.n; at += sizeof(outlet))
		if (memcmp(search->refused.p + at, &outlet, sizeof(outlet)) == 0)
			return (true);
	return (false);
}

/*
 * Finds `name` among the queue groups that the sending server listed in the message.  NULL: it is
 * not listed.
 */
static const struct str *
find_listed(const struct msg_origin *from, struct str name)
{
	return (from->nqueues == 0 ? NULL : bsearch(&name, from->queues, from->nqueues, sizeof(name), sort_by_str));
}

/* ---- ranks ---- */

/*
 * For a link's message whose subject was mapped here: whether this member also matches the original
 * subject, but the sender did not list its group.  The sender has then chosen another member.
 */
static bool
was_passed_over(const struct delivery *d, const struct sub *s)
{
	const struct msg_origin *from = d->msg->origin;

	return (from != NULL && from->unmapped.n != 0 && d->via == NULL && subject_matches(from->unmapped, sub_subject(s)) &&
	    find_listed(from, sub_queue(s)) == NULL);
}

static uint64_t
local_rank(const struct delivery *d, const struct sub *s)
{
	if (sub_denies(s, d->w->permits, d->msg->subject))
		return (RANK(TIER_DENYING, 0));
	return (RANK(sub_is_held(s) ? TIER_HELD : TIER_CLUSTER, 0));
}

static uint64_t
search_rank(const struct delivery *d, const struct group *g, const struct sub *s)
{
	const struct search *search = d->search;
	unsigned worker = s->kind == SUB_CONN ? s->worker : d->w->index;

	if ((s->kind == SUB_REMOTE) != (search->round >= ROUND_LINKS))
		return (RANK_NEVER);
	if (s->kind == SUB_REMOTE)
		return (has_refused(search, s) ? RANK_NEVER : trail_rank(d, g->match, s));
	if (s == search->refuser || was_asked(search, worker) || (search->round == ROUND_OWN && worker != d->w->index))
		return (RANK_NEVER);
	return (local_rank(d, s));
}

static uint64_t
rank_of(const struct delivery *d, const struct group *g, const struct sub *s)
{
	if (d->search != NULL)
		return (search_rank(d, g, s));
	if (was_passed_over(d, s))
		return (RANK_NEVER);
	return (s->kind == SUB_REMOTE ? remote_rank(d, s) : local_rank(d, s));
}

/* ---- the members in one account ---- */

static enum offer
offer_to(struct delivery *d, struct sub *s)
{
	if (s->kind != SUB_CONN)
		return (deliver_inside(d, s) ? OFFER_TAKEN : OFFER_REFUSED);
	if (s->worker == d->w->index)
		return (deliver_here(d, s) ? OFFER_TAKEN : OFFER_REFUSED);
	stall_note_receiver(d->w, s);
	if (d->search == NULL)
		return (fan_add_queue(d->w->fan, s) ? OFFER_AWAY : OFFER_REFUSED);
	if (!sub_claim(s))
		return (OFFER_REFUSED);
	deliver_search_away(d, s->worker, s->handle);
	return (OFFER_TAKEN);
}

/*
 * Returns the index of a random member of this rank.  A subscription of another server is weighted
 * by the number of members that it has announced.
 */
static uint32_t
draw(struct worker *w, const struct group *g, const uint64_t *ranks, uint64_t rank)
{
	uint64_t sum = 0, drawn;
	uint32_t i;

	for (i = 0; i < g->queue->n; i++)
		sum += ranks[i] == rank ? sub_weight(member(g, i)) : 0;
	drawn = worker_random(w, sum < UINT32_MAX ? (uint32_t)sum : UINT32_MAX);
	for (i = 0, sum = 0; i + 1 < g->queue->n; i++)
		if (ranks[i] == rank && (sum += sub_weight(member(g, i))) > drawn)
			break;
	return (i);
}

static uint64_t
lowest(const uint64_t *ranks, uint32_t n)
{
	uint64_t rank = RANK_NEVER;

	for (uint32_t i = 0; i < n; i++)
		rank = ranks[i] < rank ? ranks[i] : rank;
	return (rank);
}

/*
 * Offers the job to the members, most preferred (lowest rank) first, until one takes it.  Ranks are
 * computed once, since other threads change what they depend on.  `tried` has already refused, or
 * is NULL.
 */
static enum offer
offer_by_rank(struct delivery *d, const struct group *g, const struct sub *tried)
{
	struct fan *f = d->w->fan;
	enum offer result = OFFER_REFUSED;
	uint32_t n = g->queue->n;
	uint64_t rank;

	if (ARRAY_RESERVE(f->ranks, f->ranks_size, n) != 0) {
		delivery_lost(d->w, d->publisher);
		return (OFFER_REFUSED);
	}
	for (uint32_t i = 0; i < n; i++)
		f->ranks[i] = member(g, i) == tried ? RANK_NEVER : rank_of(d, g, member(g, i));
	while (result == OFFER_REFUSED && (rank = lowest(f->ranks, n)) != RANK_NEVER) {
		uint32_t at = draw(d->w, g, f->ranks, rank);

		for (uint32_t i = 0; i < n && result == OFFER_REFUSED; i++, at = (at + 1) % n) {
			if (f->ranks[at] != rank)
				continue;
			f->ranks[at] = RANK_NEVER;
			result = offer_to(d, member(g, at));
		}
	}
	return (result);
}

struct span { /* a range of indexes into a group's members; `to` is exclusive */
	uint32_t from, to;
	/* The lowest rank that a queue member in the range can have; members of lower rank are
	 * offered a job first. */
	uint64_t rank;
};

/*
 * Returns the range of the preferred members: those in the cluster, else those on our leaf
 * connections, else those on other servers' leaf connections.  It is empty if only gateways remain.
 */
static struct span
best_span(const struct delivery *d, const struct group *g)
{
	const uint32_t *ends = g->queue->ends;
	uint32_t local = ends[PLACE_LOCAL];
	bool uses_routes = ends[PLACE_ROUTE] > local && remote_is_on_path(d, member(g, local));

	if (local > 0 || uses_routes)
		return ((struct span){ 0, uses_routes ? ends[PLACE_ROUTE] : local, RANK(TIER_CLUSTER, 0) });
	if (ends[PLACE_LEAF] > ends[PLACE_ROUTE])
		return ((struct span){ ends[PLACE_ROUTE], ends[PLACE_LEAF], RANK(TIER_LEAF, 0) });
	return ((struct span){ ends[PLACE_LEAF], ends[PLACE_ROUTED_LEAF], RANK(TIER_ROUTED_LEAF, 0) });
}

static uint64_t
weight_before(const struct group *g, uint32_t i)
{
	return (trie_weight_before(g->match, g->queue->first + i));
}

/* Picks a random member of the span, by weight.  The span must not be empty. */
static struct sub *
draw_in(struct worker *w, const struct group *g, struct span s)
{
	uint64_t before = weight_before(g, s.from), weight = weight_before(g, s.to) - before;
	uint32_t drawn = worker_random(w, weight < UINT32_MAX ? (uint32_t)weight : UINT32_MAX);

	if (weight == s.to - s.from)
		return (member(g, s.from + drawn));
	while (s.to - s.from > 1) {
		uint32_t middle = s.from + (s.to - s.from) / 2;

		if (weight_before(g, middle) > before + drawn)
			s.to = middle;
		else
			s.from = middle;
	}
	return (member(g, s.from));
}

/*
 * Picks a member of a large queue group without ranking all members by preference.  Draws at
 * random, by weight, among the members at the preferred location (best_span()), until one has the
 * best rank possible there; the first nearly always has.  NULL: the caller must rank all members.
 */
static struct sub *
guess_member(const struct delivery *d, const struct group *g)
{
	struct span span;

	if (d->search != NULL || d->msg->far)
		return (NULL);
	span = best_span(d, g);
	for (uint32_t draws = (span.to - span.from + MEMBERS_PER_DRAW - 1) / MEMBERS_PER_DRAW; draws > 0; draws--) {
		struct sub *s = draw_in(d->w, g, span);

		if (rank_of(d, g, s) == span.rank)
			return (s);
	}
	return (NULL);
}

enum offer
queue_offer(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	const struct group g = { r, q };
	struct sub *first = guess_member(d, &g);
	enum offer result;

	if (d->search != NULL && d->search->round == ROUND_LINKS)
		trail_note_members(d, r, q);
	if (first != NULL && (result = offer_to(d, first)) != OFFER_REFUSED)
		return (result);
	return (offer_by_rank(d, &g, first));
}

/*
 * Returns the best rank (order of preference) among the queue group's members in one account, and
 * the total weight of the members with that rank.  To avoid ranking every member, this assumes that
 * all members in our cluster have the best rank, and only samples the members behind other links if
 * they are many.  If the job was refused and another member is being sought (d->search), the order
 * of preference changes as that search widens, so all members get the same rank and weight.
 */
struct queue_claim
queue_claim_of(const struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	const struct group g = { r, q };
	struct queue_claim best = { RANK_NEVER, 0 };
	struct span span;

	if (d->search != NULL)
		return ((struct queue_claim){ RANK(TIER_CLUSTER, 0), q->n });
	span = best_span(d, &g);
	if (span.rank == RANK(TIER_CLUSTER, 0) ||
	    (span.to - span.from > CLAIM_RANKED_MAX && guess_member(d, &g) != NULL))
		best = (struct queue_claim){ span.rank, weight_before(&g, span.to) - weight_before(&g, span.from) };
	for (uint32_t i = best.weight == 0 || d->msg->far ? q->ends[PLACE_ROUTE] : q->n; i < q->n; i++) {
		uint64_t rank = rank_of(d, &g, member(&g, i));

		if (rank < best.rank)
			best = (struct queue_claim){ rank, 0 };
		if (rank == best.rank)
			best.weight += sub_weight(member(&g, i));
	}
	return (best);
}

/* ---- the rounds of a search for another member (queue.h) ---- */

static enum offer
run_rounds(struct delivery *d, enum offer (*offer)(struct delivery *, const void *), const void *ctx)
{
	struct search *search = d->search;
	struct worker *w = d->w;

	search->begun = true;
	for (; search->round < ROUNDS; search->round++) {
		if (search->round == ROUND_LINKS && w->shared->links == NULL)
			break;
		if (search->round == ROUND_LINKS && w->index != ROUTE_WORKER) {
			deliver_search_away(d, ROUTE_WORKER, HANDLE_NONE);
			return (OFFER_TAKEN);
		}
		if (offer(d, ctx) != OFFER_REFUSED)
			return (OFFER_TAKEN);
		if (search->round == ROUND_OWN)
			search->so_far.asked[w->index / 64] |= (uint64_t)1 << w->index % 64;
	}
	return (trail_return(d) ? OFFER_TAKEN : OFFER_REFUSED);
}

enum offer
queue_choose(struct delivery *d, struct str name, enum offer (*offer)(struct delivery *, const void *), const void *ctx)
{
	const struct msg_origin *from = d->msg->origin;
	const struct str *listed;
	struct search search;
	enum offer result;

	if (d->search != NULL)
		return (run_rounds(d, offer, ctx));
	if (from == NULL || (listed = find_listed(from, name)) == NULL)
		return (offer(d, ctx));
	if (from->offered != NULL)
		from->offered[listed - from->queues] = true;
	if ((result = offer(d, ctx)) != OFFER_REFUSED)
		return (result);
	/*
	 * The sender chose this server for the group, but no member took the job.  Search the other
	 * servers, including those to which the message would not normally be forwarded.
	 */
	search = (struct search){ .round = ROUND_LINKS, .queue = name };
	d->search = &search;
	result = run_rounds(d, offer, ctx);
	d->search = NULL;
	return (result);
}

static enum offer
offer_in_account(struct delivery *d, const void *group)
{
	const struct group *g = group;

	return (queue_offer(d, g->match, g->queue));
}

enum offer
queue_choose_in(struct delivery *d, const struct trie_result *r, const struct trie_queue *q)
{
	if (!queue_needs_member(d, q->name))
		return (OFFER_REFUSED);
	return (queue_choose(d, q->name, offer_in_account, &(struct group){ r, q }));
}

bool
queue_needs_member(const struct delivery *d, struct str name)
{
	const struct msg_origin *from = d->msg->origin;

	if (d->search != NULL)
		return (str_eq(name, d->search->queue));
	return (from == NULL || from->all_queues || find_listed(from, name) != NULL);
}

/* ---- searches for a queue member that first match the subject again ---- */

static enum offer
offer_to_nobody(struct delivery *d, const void *ctx)
{
	(void)d;
	(void)ctx;
	return (OFFER_REFUSED);
}

static bool
search_one(struct delivery *d)
{
	struct worker *w = d->w;
	const struct trie_result *r = trie_cache_match(w->cache, d->account->id, d->account->trie, msg_to(d->msg));
	bool taken = false;

	if (r == NULL) {
		delivery_lost(w, d->publisher);
		return (false);
	}
	for (uint32_t i = 0; i < r->plain && !d->requested; i++)
		if (((const struct sub *)r->subs[i])->kind == SUB_IMPORT)
			return (w->hooks->cross(d, r));
	for (uint32_t i = 0; i < r->nqueues; i++)
		taken |= queue_choose_in(d, r, &r->queues[i]) != OFFER_REFUSED;
	return (taken);
}

bool
queue_search(struct delivery *d, struct str names, struct search *start)
{
	bool taken = false;

	d->claimed = false;
	while (names.n > 0) {
		struct search search = *start;

		search.queue = str_cut(&names, ' ');
		d->search = &search;
		taken |= search_one(d);
		if (!search.begun && d->msg->origin != NULL && d->msg->origin->way_back.n != 0)
			taken |= run_rounds(d, offer_to_nobody, NULL) != OFFER_REFUSED;
		start->passed_on |= search.passed_on;
	}
	d->search = NULL;
	return (taken);
}

static bool
search_from_link(struct worker *w, struct account *a, const struct msg *m, struct str name, uint16_t flags)
{
	struct search search = { .round = ROUND_WORKERS, .flags = flags };
	struct delivery d;
	bool taken;

	delivery_begin(&d, w, a, m, NULL);
	taken = queue_search(&d, name, &search);
	if (!taken)
		delivery_untaken(&d);
	delivery_end(&d);
	return (taken);
}

bool
queue_search_arrived(struct worker *w, struct account *a, const struct msg *m)
{
	return (m->origin->nqueues == 1 && search_from_link(w, a, m, m->origin->queues[0], LOCAL_SOLE));
}

bool
queue_search_unoffered(struct worker *w, struct account *a, const struct msg *m)
{
	const struct msg_origin *from = m->origin;
	bool taken = false;

	for (size_t i = 0; i < from->nqueues; i++)
		if (!from->offered[i] && find_listed(from, from->queues[i]) == &from->queues[i])
			taken |= search_from_link(w, a, m, from->queues[i], 0);
	return (taken);
}
