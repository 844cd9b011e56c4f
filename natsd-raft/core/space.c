/*
 * Flow control by disk space.  A log shrinks only when its owner has applied entries, which an owner with a full
 * disk cannot do.  The log must not take the space that this owner needs to recover, nor that for a purge's entry.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define FREE_PART 8u /* for all logs; the journal may hold each entry several times */
#define ALLOWED_LEAST ((uint64_t)1 << 20)
#define SHARE_LEAST ((uint64_t)64 << 10)
#define SNAPSHOT_WAIT_MS (QUORUM_MS - STALL_MS) /* after the last commit; a nats-server takes no snapshot on request */

bool
raft_is_overfull(const struct raft *g)
{
	const struct raft_host *h = g->host;
	uint64_t allowed = MAX(h->free_bytes / FREE_PART, ALLOWED_LEAST);

	return (h->log_bytes > allowed && !g->mode.in_memory &&
	    g->log.bytes > MAX(allowed / MAX(h->groups.count, 1), SHARE_LEAST));
}

/* A burst can arrive faster than the disk takes it, and the free space does not show what is still to be written. */
static bool
has_free(const struct raft_host *h, uint64_t bytes)
{
	return (h->free_bytes >= bytes + (h->written - MIN(h->free_as_of, h->written)));
}

/* The last of the space is kept for entries that the leader cannot commit without this follower. */
bool
space_needs_snapshot(const struct raft *g)
{
	return (!has_free(g->host, g->host->spared_bytes / 2) && g->pause.commit > g->log.last.index &&
	    is_within(g, g->pause.commit_at, SNAPSHOT_WAIT_MS) && raft_is_overfull(g));
}

/* A follower pauses while the leader commits without it.  When commits cease, a heartbeat makes it catch up. */
bool
space_skips(struct raft *g, const struct wire_append *a)
{
	if (a->commit != g->pause.commit) {
		g->pause.commit = a->commit;
		g->pause.commit_at = g->host->now;
	}
	if (has_free(g->host, g->host->spared_bytes + g->host->log_bytes) || !raft_is_overfull(g))
		return (false);
	g->pause.skipped = true;
	return (a->count > 0 || space_needs_snapshot(g) ||
	    (a->commit > g->log.last.index && is_within(g, g->pause.commit_at, STALL_MS)));
}

/*
 * The leader's snapshot shortens the log, but brings no messages.  The owner stays an observer until it has stored them.
 * Two full followers would otherwise take turns to acknowledge messages that only the leader keeps.
 */
bool
space_is_lacking(const struct raft *g)
{
	return (raft_is_overfull(g) || (g->pause.skipped && g->mode.observer));
}

/* The leader answers with a heartbeat, whose acknowledgement lets it go on. */
void
space_freed(struct raft *g)
{
	struct raft_peer *leader = members_find(g, g->leader);

	g->pause.skipped = false;
	if (!g->said_overfull || raft_is_overfull(g))
		return;
	g->said_overfull = false;
	if (g->role == RAFT_FOLLOWER && leader != NULL)
		remote_signal(g, leader, (struct wire_signal){ .type = SIGNAL_WAKE });
}

/* The leader's owner limits its own proposals. */
static enum raft_support
has_space(const struct raft *g, const struct raft_peer *p, uint64_t unused)
{
	(void)unused;
	return (p == g->self || (!p->overfull && raft_is_current(g, p)) ? SUPPORT_FULL : SUPPORT_NONE);
}

void
space_review(struct raft *g)
{
	bool any = false;

	FOR_PEERS(p, g)
		any |= p->overfull && p->member;
	if (!any || members_agree(g, has_space, 0))
		g->lead.congested_at = 0;
	else if (g->lead.congested_at == 0)
		g->lead.congested_at = g->host->now;
}
