/*
 * A leader whose majority has no disk space for an entry that is already in the log.
 *
 * That entry blocks all later ones, including the purge that would make room.  So the leader ends
 * its term, and cuts its log before that entry.  This is safe for the entries of its own term:
 * only this leader can have counted its copy of them, and it knows that it has not committed them.
 * The result is that of a crash before their sync.  No client has had an acknowledgement for them.
 *
 * An entry of an earlier term may be committed without this leader knowing, and is never removed.
 * The leader then lets the other members elect one of themselves, which Raft allows only if the
 * winner has all committed entries.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define REFUSAL_MS 800 /* a compaction may end a refusal; a follower retries about once a second */

static enum raft_support
accepts_entries(const struct raft *g, const struct raft_peer *p, uint64_t unused)
{
	(void)unused;
	return (p == g->self || (raft_is_live(g, p) && p->refused <= p->match) ? leader_weight(g, p) : SUPPORT_NONE);
}

static bool
refuses_uncommitted(const struct raft *g, const struct raft_peer *p)
{
	return (p->member && p->refused > MAX(p->match, g->commit));
}

static bool
is_blocked(const struct raft *g)
{
	FOR_PEERS(p, g)
		if (refuses_uncommitted(g, p))
			return (!members_agree(g, accepts_entries, 0));
	return (false);
}

static bool
owns_uncommitted(const struct raft *g)
{
	return (entries_term(g, g->commit + 1) == g->term);
}

static enum raft_support
is_live_follower(const struct raft *g, const struct raft_peer *p, uint64_t unused)
{
	(void)unused;
	return (p != g->self && raft_is_live(g, p) ? leader_weight(g, p) : SUPPORT_NONE);
}

void
blockage_refused(struct raft *g, struct raft_peer *p, uint64_t index)
{
	if (index <= p->match || index > g->log.last.index)
		return;
	if (index != p->refused)
		p->refused_at = g->host->now;
	p->refused = index;
	/* A snapshot takes the follower past a committed entry. */
	g->lead.snapshot_wanted |= index > g->snapshot->at.index && index <= g->commit;
	if (index <= g->commit || is_within(g, p->refused_at, REFUSAL_MS) || !is_blocked(g))
		return;
	if (owns_uncommitted(g)) {
		election_follow(g, g->term);
		election_start(g);
	} else if (members_agree(g, is_live_follower, 0)) {
		election_follow(g, g->term);
		g->election.abstains_until = g->host->now + QUORUM_MS;
	}
}

/* The entries that the followers have stored stay, so that they can elect this server again. */
uint64_t
blockage_last_kept(const struct raft *g)
{
	uint64_t last = g->log.last.index;

	if (!is_blocked(g) || !owns_uncommitted(g))
		return (last);
	FOR_PEERS(p, g)
		if (refuses_uncommitted(g, p))
			last = MIN(last, p->refused - 1);
	return (last);
}
