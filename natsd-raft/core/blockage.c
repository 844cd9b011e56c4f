/*
 * Handles a log entry that cannot be committed because too many members have no disk space for it.
 *
 * That entry blocks all later ones, including the purge that would make room.  So the leader ends
 * its term, and it and its followers *cut* their logs: they remove that entry and all after it.
 *
 * The leader does so only if it knows that the entry was never committed, and so never
 * acknowledged.  An entry of its own term must be beyond its commit index.  An entry of an earlier
 * term must also be missing on a majority of the members, counting only those that have lost no
 * data; they could just as well have elected a leader without it.
 *
 * It is not enough that exactly half of the members, such as one of two, lack the entry.  One of
 * them may have been restored from an older disk, or the earlier leader may have been removing that
 * member and have committed the entry without its reply.
 *
 * If the entry cannot be removed, the group is *blocked* until disk space is freed or an absent
 * member returns.  natsd-js meanwhile refuses the group's API requests with that reason.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

/* How long a follower must keep refusing an entry before the leader treats the log as blocked,
 * since a compaction may still make room for it.  A follower retries each second. */
#define REFUSAL_MS 800

static bool
refuses(const struct raft_peer *p)
{
	return (p->member && p->refusal.index > p->match);
}

static enum raft_support
accepts_entries(const struct raft *g, const struct raft_peer *p, uint64_t unused)
{
	(void)unused;
	return (p == g->self || (raft_is_live(g, p) && !refuses(p)) ? leader_weight(g, p) : SUPPORT_NONE);
}

static bool
majority_lacks(const struct raft *g, const struct wire_members *members, uint64_t index)
{
	uint32_t lacking = 0;

	FOR_PEERS(p, g)
		lacking += wire_members_has(members, p->id) && refuses(p) && p->refusal.index <= index && !p->refusal.in_doubt;
	return (lacking > MAX(members->size, members->count) / 2);
}

/* Whether the entry is certain never to have been committed.  One of an earlier term must be
 * missing on a majority both of the present members and of the members at that time, since servers
 * that an operator has since removed by force may have committed it. */
static bool
was_never_committed(const struct raft *g, uint64_t index)
{
	struct wire_members then, now;

	if (index <= g->commit)
		return (false);
	if (entries_term(g, index) == g->term)
		return (true);
	(void)members_at(g, index, &then);
	members_now(g, &now);
	return (majority_lacks(g, &then, index) && majority_lacks(g, &now, index));
}

struct wire_point
blockage_find_cut(const struct raft *g)
{
	uint64_t first = UINT64_MAX;

	FOR_PEERS(p, g)
		if (refuses(p) && was_never_committed(g, p->refusal.index))
			first = MIN(first, p->refusal.index);
	if (first == UINT64_MAX || members_agree(g, accepts_entries, 0))
		return ((struct wire_point){ 0, 0 });
	return ((struct wire_point){ entries_term(g, first), first });
}

void
blockage_cut(struct raft *g, struct wire_point first)
{
	if (first.index <= g->commit || !entries_have(g, first))
		return;
	entries_truncate(g, first.index - 1);
	state_write_cut(g);
}

bool
raft_is_blocked(const struct raft *g)
{
	return (g->role == RAFT_LEADER && g->lead.blocked_term == g->term && g->commit < g->term_start);
}

void
blockage_note_peer_full(struct raft *g, struct raft_peer *p, const struct wire_signal *s)
{
	if (s->index <= p->match || s->index > g->log.last.index)
		return;
	if (s->index != p->refusal.index)
		p->refusal.since = g->host->now;
	p->refusal.index = s->index;
	p->refusal.in_doubt = s->value != 0;
	/* The entry for which the follower has no room is already committed, so a snapshot can be
	 * sent in its place. */
	if (s->index <= g->commit) {
		g->lead.snapshot_wanted |= s->index > g->snapshot->at.index;
		return;
	}
	if (is_within(g, p->refusal.since, REFUSAL_MS) || members_agree(g, accepts_entries, 0))
		return;
	if (blockage_find_cut(g).index == 0) {
		g->lead.blocked_term = g->term;
		return;
	}
	election_follow(g, g->term);
	election_start(g);
}

/*
 * A natsd up to 1.1.0 reports neither a refused entry nor a limit on the bytes in flight.  It only
 * says that its log lacks disk space, and asks for the same entries again and again.  That proves
 * nothing about entries of earlier terms, so it counts as a member that may have lost data.
 */
void
blockage_note_catchup(struct raft *g, struct raft_peer *p, uint64_t index)
{
	if (p->lacks == RESOURCE_DISK && remote_is_up(p) && raft_flight_limit(g->host, p->remote) == UINT64_MAX)
		blockage_note_peer_full(g, p, &(struct wire_signal){ .index = index + 1, .value = 1 });
}
