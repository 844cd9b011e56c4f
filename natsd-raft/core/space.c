/*
 * Flow control by disk space and memory.  A log shrinks only when its owner has applied entries, which an owner with a full
 * disk cannot do.  The log must not take the space that this owner needs to recover, nor that for a purge's entry.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define FREE_PART 8u /* for all logs; the journal may hold each entry several times */
#define ALLOWED_LEAST ((uint64_t)1 << 20)
#define SHARE_LEAST ((uint64_t)64 << 10)
#define REMOVAL_BYTES 4096u /* an entry with purges or deletions is no larger */
#define SNAPSHOT_WAIT_MS (QUORUM_MS - STALL_MS) /* after the last commit; a nats-server takes no snapshot on request */

/* An incomplete member takes the leader's snapshot instead of pausing. */
static bool
exceeds_memory(const struct raft *g)
{
	return (g->log.bytes > g->host->log_limit && !g->incomplete);
}

bool
raft_is_overfull(const struct raft *g)
{
	const struct raft_host *h = g->host;
	uint64_t allowed = MAX(h->free_bytes / FREE_PART, ALLOWED_LEAST);

	return (exceeds_memory(g) || (h->log_bytes > allowed && !g->mode.in_memory &&
	    g->log.bytes > MAX(allowed / MAX(h->groups.count, 1), SHARE_LEAST)));
}

/* The free space does not show what is still to be written, and commits may leave half of a segment unused. */
static bool
has_free(const struct raft_host *h, uint64_t bytes)
{
	return (h->free_bytes >= bytes + 2 * (h->written - MIN(h->free_as_of, h->written)));
}

/* A new generation of the journal, as at each start, copies all logs. */
static bool
is_short_of_space(const struct raft *g)
{
	return (raft_is_overfull(g) &&
	    (exceeds_memory(g) || !has_free(g->host, g->host->spared_bytes + g->host->log_bytes)));
}

static bool
awaits_snapshot(const struct raft *g)
{
	return (g->leader_commit > g->log.last.index && is_within(g, g->leader_commit_at, SNAPSHOT_WAIT_MS));
}

/* The journal writes in order, so an entry that does not fit would block the snapshot that frees this log's space. */
static bool
would_block_journal(const struct raft *g, const struct wire_append *a)
{
	return (a->items.n > REMOVAL_BYTES && g->log.bytes > g->host->spared_bytes &&
	    !has_free(g->host, g->host->spared_bytes / 3 + a->items.n));
}

bool
space_refuses(const struct raft *g, const struct wire_append *a)
{
	return (is_short_of_space(g) && (awaits_snapshot(g) || would_block_journal(g, a)));
}

/* A follower pauses while the leader commits without it.  When commits cease, a heartbeat makes it catch up. */
bool
space_skips(struct raft *g, const struct wire_append *a)
{
	if (!is_short_of_space(g))
		return (false);
	g->skipped = true;
	return (a->count > 0 || awaits_snapshot(g));
}

/*
 * The leader's snapshot shortens the log, but brings no messages.  The owner stays an observer until it has stored them.
 * Two new members with full disks would otherwise take turns to acknowledge messages that only the leader keeps.
 */
bool
space_is_lacking(const struct raft *g)
{
	return (raft_is_overfull(g) || (g->skipped && g->mode.observer));
}

/* The leader answers with a heartbeat, whose acknowledgement lets it go on. */
void
space_freed(struct raft *g)
{
	struct raft_peer *leader = members_find(g, g->leader);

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
	bool any = false, blocked = g->postponed[0] != NULL && raft_is_overfull(g);

	FOR_PEERS(p, g)
		any |= p->overfull && p->member;
	if (!blocked && (!any || members_agree(g, has_space, 0)))
		g->lead.congested_at = 0;
	else if (g->lead.congested_at == 0)
		g->lead.congested_at = g->host->now;
}
