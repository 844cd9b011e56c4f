/*
 * Leadership transfer.  The leader refuses proposals until those that it has accepted are committed
 * and the successor holds them.  Then it appends an entry that tells the successor to campaign at
 * once, and steps down.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

/* Time for the chosen successor to catch up with the leader's log; after that the best member is
 * taken. */
#define LEVEL_MS 1000
#define RELAY_MS 5000 /* the same for all members, if this leader is a relay */

static bool
is_eligible(const struct raft *g, const struct raft_peer *p)
{
	return (p != NULL && p != g->self && p->member && !p->doubt && raft_is_live(g, p));
}

static bool
is_better(const struct raft_peer *p, const struct raft_peer *than)
{
	if (p->round != than->round)
		return (p->round > than->round);
	if (p->match != than->match)
		return (p->match > than->match);
	return (remote_is_up(p) && !remote_is_up(than));
}

static const struct raft_peer *
best_member(const struct raft *g)
{
	const struct raft_peer *best = NULL;

	FOR_PEERS(p, g)
		if (is_eligible(g, p) && (best == NULL || is_better(p, best)))
			best = p;
	return (best);
}

static void
hand_over(struct raft *g, const struct raft_peer *to)
{
	leader_append_fitting(g);
	/* Append the entry that names our successor, unless uncommitted entries must be removed for
	 * lack of disk space (blockage.c).  The followers learn which entries to remove from our
	 * resignation message, and would ignore that message once a successor is named. */
	if (to != NULL && blockage_find_cut(g).index == 0)
		leader_append(g, &(struct wire_item){ ITEM_TRANSFER, str_of(peer_text(to->id).text) });
	election_follow(g, g->term);
}

void
raft_resign(struct raft *g)
{
	if (g->role == RAFT_LEADER)
		hand_over(g, best_member(g));
}

/* Whether this leader was elected only to pass its log in memory on: it may not serve, and has logged no proposal since. */
static bool
is_relay(const struct raft *g)
{
	const struct raft_entry *last = raft_entry(g, g->log.last.index);

	return (g->mode.in_memory && g->mode.observer && last != NULL && last->control);
}

/* A member discards a refill that is interrupted (raft_log_is_stranded).  If each relay left before its
 * end, that member would never get the log. */
static bool
has_yet_to_relay(const struct raft *g)
{
	if (!is_relay(g))
		return (false);
	FOR_PEERS(p, g)
		if (p != g->self && p->member && raft_is_live(g, p) && p->match < g->term_start)
			return (true);
	return (false);
}

/* Begins to transfer the leadership, to `preferred` if possible.  It starts a new round of
 * heartbeats, whose replies show which possible successors are running now. */
void
raft_transfer(struct raft *g, uint64_t preferred)
{
	const struct raft_peer *p = members_find(g, preferred);

	if (g->role != RAFT_LEADER || g->lead.successor != 0)
		return;
	g->lead.successor = p != NULL && p->member ? preferred : g->host->id;
	g->lead.transfer_until = g->host->now + (is_relay(g) ? RELAY_MS : LEVEL_MS);
	g->lead.round++;
	leader_wake(g);
	host_arm(g, LEVEL_MS, 0);
}

void
transfer_continue(struct raft *g)
{
	const struct raft_peer *p = members_find(g, g->lead.successor);

	if (p == g->self) /* our own id as successor means that any member will do */
		p = best_member(g);
	if (is_eligible(g, p) && p->round == g->lead.round && p->match == raft_last_accepted(g) && !has_yet_to_relay(g) &&
	    (g->host->disk_failed ? g->commit : raft_applicable(g)) == g->log.last.index)
		hand_over(g, p);
	else if (g->host->now >= g->lead.transfer_until || g->members == 1)
		raft_resign(g);
}

void
transfer_received(struct raft *g, const struct wire_append *a)
{
	struct rd in = rd_of(a->items.p, a->items.n);
	struct wire_item item;

	if (group_item_next(&in, &item.type, &item.data) && item.type == ITEM_TRANSFER)
		election_name_successor(g, peer_of_text(item.data));
}
