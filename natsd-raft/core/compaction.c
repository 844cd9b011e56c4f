/*
 * Decides when a snapshot from natsd-js may shorten the log.
 *
 * A stream's snapshot has no messages.  A member that installs its leader's discards the entries
 * that natsd-js has not applied, and is *incomplete* until natsd-js has fetched the messages.  It
 * still counts for commits.  So that a majority keeps every message, no member compacts beyond the
 * *secured* index, which a majority of complete members has acknowledged, and a complete member
 * installs only snapshots beyond the end of its log.
 *
 * An index that all members have acknowledged is secured too, because a group that has just grown
 * may have no complete majority yet.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

static uint64_t
newest_index(const struct raft *g)
{
	const struct raft_snapshot *s = g->postponed[1] != NULL ? g->postponed[1] : g->postponed[0];

	return (MAX(g->snapshot->at.index, s != NULL ? s->at.index : 0));
}

/*
 * Makes a snapshot at `index`, to be installed once g->secured, the index up to which the log may
 * be compacted, reaches it.  Two snapshots can wait, and a third replaces the newer.  If the older
 * were replaced, a g->secured that always lags a little would never reach any.
 */
static void
postpone(struct raft *g, uint64_t index, struct str data)
{
	struct raft_snapshot **slot = &g->postponed[g->postponed[0] != NULL];
	struct wire_point at = { entries_term(g, index), index };
	uint8_t bytes[WIRE_MEMBERS_BYTES];
	struct wire_members members;

	(void)members_at(g, index, &members);
	snapshot_release(*slot);
	*slot = snapshot_new(at, wire_members_encode(bytes, &members), data);
}

void
compaction_secure(struct raft *g, uint64_t index)
{
	struct raft_snapshot *s;

	g->secured = MAX(g->secured, index);
	while ((s = g->postponed[0]) != NULL && s->at.index <= g->secured) {
		g->postponed[0] = g->postponed[1];
		g->postponed[1] = NULL;
		snapshot_install(g, s);
		space_freed(g);
	}
}

void
raft_compact(struct raft *g, uint64_t index, struct str data)
{
	if (index < g->snapshot->at.index || index > g->commit)
		return;
	if (g->incomplete) {
		g->incomplete = false;
		state_write(g);
	}
	if (index > newest_index(g))
		postpone(g, index, data);
	g->skipped_for = RESOURCE_NONE;
	g->lead.snapshot_wanted = false;
	compaction_secure(g, g->secured);
	raft_touch(g);
}

/* Installs the leader's snapshot.  The flag that natsd-js has yet to fetch its messages
 * (`incomplete`) is written first, so that a crash cannot leave the snapshot without the flag. */
void
compaction_install_from_leader(struct raft *g, struct raft_snapshot *s)
{
	if (g->log_continuity.term == g->term)
		g->log_continuity.snapshot = s->at.index;
	if (!g->incomplete && s->at.index > newest_index(g)) {
		g->incomplete = true;
		state_write(g);
	}
	snapshot_install(g, s);
}

void
compaction_forget(struct raft *g)
{
	snapshot_release(g->postponed[0]);
	snapshot_release(g->postponed[1]);
	g->postponed[0] = g->postponed[1] = NULL;
	g->secured = 0;
	g->incomplete = false;
}

bool
raft_wants_snapshot(const struct raft *g)
{
	return (g->incomplete || g->lead.snapshot_wanted || raft_exhausted(g) != RESOURCE_NONE);
}

/* ---- the leader ---- */

static enum raft_support
secures(const struct raft *g, const struct raft_peer *p, uint64_t index)
{
	if (p->match < index)
		return (SUPPORT_NONE);
	return (p->complete >= index ? leader_weight(g, p) : SUPPORT_DOUBTFUL);
}

static void
try_index(struct raft *g, uint64_t index)
{
	if (index > g->secured && index <= g->commit && members_agree(g, secures, index))
		compaction_secure(g, index);
}

void
compaction_review(struct raft *g)
{
	g->self->complete = g->incomplete ? 0 : g->self->match;
	try_index(g, g->commit);
	FOR_PEERS(p, g)
		try_index(g, p->match);
}
