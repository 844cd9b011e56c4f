/*
 * Limits the memory and disk space that the Raft logs take.  A log shrinks only when natsd-js has
 * applied its entries and enough members hold their messages.
 *
 * The server has one budget of memory and one of disk space for all logs.  A log's *credit* is what
 * it may use of a budget: what the other logs leave, but at least an equal share, so that a log
 * that cannot shrink does not stop the rest.  For memory, what the others leave counts double.
 * Many busy logs then take about the budget, a single one twice the budget, and the total stays
 * below three times the budget.
 *
 * A log beyond its credit is *overfull*, and natsd-js is asked for a snapshot.  An overfull
 * follower tells its leader, and starts to ignore entries before memory or disk space really runs
 * out.  A leader admits no new messages while it needs such a follower, or while its own log is
 * overfull and cannot shrink.
 *
 * A server whose disk is full says so with its keep-alives, and counts as overfull in all groups.
 * Otherwise a leader would append messages that no majority can store, and they would hold up every
 * later entry, including that of a purge.  For the same reason a server with little space limits
 * the bytes that leaders have in flight to it.
 *
 * Another program can fill the disk at any moment.  So the unsynced entries of all groups are
 * limited to a size, the *window*, that fits into the reserve; further entries wait in memory
 * (entry_backlog.c).  An entry is refused if it would take the space that a purge's entry, a snapshot or
 * a restart needs.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

/* All Raft logs together normally get only 1/8 of the free disk space, since the journal also needs
 * room to rewrite them. */
#define FREE_PART 8u
#define BUDGET_LEAST ((uint64_t)1 << 20)
#define SHARE_LEAST ((uint64_t)64 << 10)
/* On a nearly full disk, an entry of up to this size is treated as a purge or deletion.  natsd-raft
 * does not interpret entries, so it judges by size. */
#define REMOVAL_BYTES 4096u
/* New entries wait in memory once the unsynced bytes of all groups reach 1/WINDOW_PART of the
 * reserve. */
#define WINDOW_PART 8u
#define REMOVALS_ROOM (GROUP_RESERVE_BYTES / 4) /* bytes of the reserve that large entries leave free */
/* How long a follower that is short of space waits for the leader's snapshot instead of fetching
 * entries, counted from the leader's last commit.  The wait is limited, since a nats-server leader
 * makes no snapshot on request. */
#define SNAPSHOT_WAIT_MS (QUORUM_MS - STALL_MS)

/* The bytes that all Raft logs together may hold, judging by the free disk space.  On a full disk
 * this is small enough for the logs to be rewritten within the reserve. */
static uint64_t
disk_budget(const struct raft_host *h)
{
	uint64_t rewritable = MAX(h->free_bytes / 3 + h->reserve_bytes / 3, BUDGET_LEAST / 4);

	return (MAX(h->free_bytes / FREE_PART, MIN(rewritable, BUDGET_LEAST)));
}

uint64_t
raft_budget(const struct raft_host *h)
{
	return (MIN(h->memory_budget, disk_budget(h)));
}

/* The bytes of uncommitted entries that each other server may have in flight to this one: half of
 * the logs' disk budget, since several leaders may send at once.  Unlimited if the memory budget is
 * no larger, since the limits on memory then apply first. */
uint64_t
space_flight_limit(const struct raft_host *h)
{
	return (disk_budget(h) < h->memory_budget ? disk_budget(h) / 2 : UINT64_MAX);
}

static uint64_t
left_by_others(const struct raft *g, uint64_t budget)
{
	return (budget - MIN(g->host->log_bytes - g->log.bytes, budget));
}

static uint64_t
credit(const struct raft *g, enum raft_resource of)
{
	uint64_t budget = of == RESOURCE_DISK ? disk_budget(g->host) : g->host->memory_budget;
	uint64_t share = MAX(budget / MAX(g->host->groups.count, 1), SHARE_LEAST);

	return (MAX(share, (of == RESOURCE_DISK ? 1 : 2) * left_by_others(g, budget)));
}

static enum raft_resource
exceeded_by(const struct raft *g, uint64_t bytes)
{
	if (!g->mode.in_memory && bytes > credit(g, RESOURCE_DISK))
		return (RESOURCE_DISK);
	return (bytes > MIN(credit(g, RESOURCE_MEMORY), RAFT_LOG_LIMIT) ? RESOURCE_MEMORY : RESOURCE_NONE);
}

enum raft_resource
raft_exhausted(const struct raft *g)
{
	return (exceeded_by(g, g->log.bytes));
}

bool
space_is_half_used(const struct raft *g)
{
	return (exceeded_by(g, 2 * (uint64_t)g->log.bytes) != RESOURCE_NONE);
}

/* Whether the log is too large for memory: it exceeds RAFT_LOG_LIMIT, or it exceeds its share while
 * all logs together exceed the budget by a margin.  The margin is for entries that are already in
 * flight when the leader learns that the log is full. */
static bool
is_short_of_memory(const struct raft *g)
{
	uint64_t budget = g->host->memory_budget, most = budget + left_by_others(g, budget) + budget / 2;

	return (g->log.bytes > RAFT_LOG_LIMIT || (g->log.bytes > credit(g, RESOURCE_MEMORY) && g->host->log_bytes > most));
}

/* The disk space needed to rewrite `bytes` of Raft logs in the journal: the copy itself, and half
 * as much again for the writes until the next rewrite. */
static uint64_t
room_to_copy(uint64_t bytes)
{
	return (bytes + bytes / 2);
}

/*
 * Estimates the disk space situation once the journal has been written up to byte `position`.
 * Bytes written since free space was last measured count twice, because commits may leave half of a
 * segment unused.  Room for a copy of all logs is set aside, because the journal writes one at each
 * start and before it frees old records.
 */
static struct space_gauge
gauge_at(const struct raft_host *h, uint64_t position, uint64_t margin)
{
	uint64_t unmeasured = 2 * (position - MIN(h->free_as_of, position));

	return ((struct space_gauge){ .free = h->free_bytes, .reserve = h->reserve_bytes, .margin = margin + unmeasured,
	    .for_removals = room_to_copy(h->file_bytes) + unmeasured });
}

static bool
disk_takes(struct space_gauge gauge, enum space_use use)
{
	return (space_rule(space_level(&gauge), use) == SPACE_GO);
}

bool
space_is_full(const struct raft_host *h)
{
	return (!disk_takes(gauge_at(h, h->written, h->kept_for_js_bytes / 3), USE_MESSAGE));
}

static bool
is_short_of_space(const struct raft *g)
{
	const struct raft_host *h = g->host;

	return (is_short_of_memory(g) ||
	    (raft_exhausted(g) == RESOURCE_DISK && !disk_takes(gauge_at(h, h->written, h->kept_for_js_bytes + h->log_bytes), USE_MESSAGE)));
}

/*
 * Whether a follower that is short of space should wait for the leader's snapshot instead of
 * fetching entries.  It waits up to SNAPSHOT_WAIT_MS after the leader's commit index last advanced.
 * If too few members have stored all committed messages (g->secured lags), the leader may be unable
 * to make a snapshot, so the wait is only half a heartbeat.
 */
static bool
awaits_snapshot(const struct raft *g)
{
	int64_t wait = g->secured < g->leader_commit ? HEARTBEAT_MS / 2 : SNAPSHOT_WAIT_MS;

	return (g->leader_commit > g->log.last.index && is_within(g, g->leader_commit_at, wait));
}

bool
space_awaits_snapshot(const struct raft *g)
{
	return (is_short_of_space(g) && awaits_snapshot(g));
}

/* Classifies a log entry, to decide how much of a nearly full disk it may use.  A small entry
 * counts as a removal.  Larger ones may use the reserve too (USE_PROGRESS), since a purge that
 * frees space may follow them in the log; but not on a follower that has a long log and is short of
 * space. */
static enum space_use
use_of(const struct raft *g, size_t entry_bytes)
{
	if (entry_bytes <= REMOVAL_BYTES)
		return (USE_REMOVAL);
	return (g->role != RAFT_LEADER && g->log.bytes > g->host->kept_for_js_bytes && is_short_of_space(g) ? USE_MESSAGE : USE_PROGRESS);
}

/* Whether the disk has room for an entry.  The entry counts twice, since it is copied when the logs
 * are next rewritten to free the journal. */
static bool
entry_fits(const struct raft *g, size_t bytes, uint64_t position)
{
	struct space_gauge gauge = gauge_at(g->host, position, g->host->kept_for_js_bytes / 3 + bytes);

	gauge.for_removals += bytes + room_to_copy(bytes) + REMOVALS_ROOM;
	return (disk_takes(gauge, use_of(g, bytes)));
}

bool
space_fits(const struct raft *g, const struct wire_append *a)
{
	return (entry_fits(g, a->items.n, g->host->written));
}

uint64_t
space_window(const struct raft *g)
{
	if (g->mode.in_memory || g->host->free_bytes == UINT64_MAX)
		return (UINT64_MAX);
	return (MAX(g->host->reserve_bytes, GROUP_RESERVE_BYTES) / WINDOW_PART);
}

enum space_rule
space_admits(const struct raft *g, const struct wire_append *a)
{
	const struct raft_host *h = g->host;
	uint64_t unsynced = h->written - MIN(h->synced, h->written), window = space_window(g);

	if (g->mode.in_memory || a->count == 0 || a->control)
		return (SPACE_GO);
	if (!entry_fits(g, a->items.n, h->synced))
		return (SPACE_REFUSE);
	if (unsynced >= window || (a->items.n > window && h->reserve_grows) || !space_fits(g, a))
		return (SPACE_WAIT);
	return (SPACE_GO);
}

/* Whether this follower ignores an append for lack of memory or disk space, and lets the leader
 * commit without it.  Heartbeats are ignored only while the follower awaits a snapshot, which it
 * does only as long as the leader's commit index keeps advancing.  After that, the next heartbeat
 * starts a catch-up. */
bool
space_skips(struct raft *g, const struct wire_append *a)
{
	if (!is_short_of_space(g))
		return (false);
	g->skipped_for = raft_exhausted(g);
	return (a->count > 0 || awaits_snapshot(g));
}

/*
 * Whether the disk will take another entry as large as the newest, which the leader may send as soon
 * as we acknowledge.  That needs three times the size, since natsd-js has yet to write the newest
 * entry to its journal and to a block.  An empty log gives no size to judge by.
 */
static bool
next_entry_fits(const struct raft *g)
{
	const struct raft_entry *newest = raft_entry(g, g->log.last.index);

	return (g->mode.in_memory || newest == NULL || entry_fits(g, 3 * raft_entry_items(newest).n, g->host->written));
}

/*
 * Returns the resource, if any, that this follower reports to its leader as exhausted.
 *
 * A follower that has skipped entries for lack of disk space keeps reporting a full disk until
 * natsd-js has stored the missed messages and ended its observer mode.  Room in the log is not
 * enough: a snapshot from the leader empties the log, but brings no messages.  Two new members with
 * full disks could otherwise take turns acknowledging messages that only the leader stores.
 */
enum raft_resource
space_lacking(const struct raft *g)
{
	if ((g->mode.observer && g->skipped_for == RESOURCE_DISK) || !next_entry_fits(g))
		return (RESOURCE_DISK);
	return (raft_exhausted(g));
}

/* If we have told the leader that our log is full and it has room again, wakes the leader.  The
 * leader then sends a heartbeat, and learns from our acknowledgement that it may send more
 * entries. */
void
space_freed(struct raft *g)
{
	if (!g->said_overfull || raft_exhausted(g) != RESOURCE_NONE)
		return;
	g->said_overfull = false;
	if (g->role == RAFT_FOLLOWER)
		remote_signal(g, members_find(g, g->leader), (struct wire_signal){ .type = SIGNAL_WAKE });
}

static enum raft_resource
lack_of(const struct raft *g, const struct raft_peer *p)
{
	return (!g->mode.in_memory && remote_is_up(p) && p->remote->is_full ? RESOURCE_DISK : p->lacks);
}

/* Whether member `p` is up to date and has room for more entries.  The leader itself always counts,
 * since its natsd-js limits what it proposes. */
static enum raft_support
has_space(const struct raft *g, const struct raft_peer *p, uint64_t unused)
{
	(void)unused;
	return (p == g->self || (lack_of(g, p) == RESOURCE_NONE && raft_is_current(g, p)) ? SUPPORT_FULL : SUPPORT_NONE);
}

static struct raft_shortage
find_shortage(const struct raft *g)
{
	if (g->postponed[0] != NULL && raft_exhausted(g) != RESOURCE_NONE)
		return ((struct raft_shortage){ raft_exhausted(g), 0 });
	if (is_short_of_memory(g))
		return ((struct raft_shortage){ RESOURCE_MEMORY, g->self->id });
	FOR_PEERS(p, g)
		if (p->member && lack_of(g, p) != RESOURCE_NONE && !members_agree(g, has_space, 0))
			return ((struct raft_shortage){ lack_of(g, p), p->id });
	return ((struct raft_shortage){ RESOURCE_NONE, 0 });
}

void
space_update_shortage(struct raft *g)
{
	g->lead.shortage = find_shortage(g);
	if (g->lead.shortage.resource == RESOURCE_NONE)
		g->lead.congested_at = 0;
	else if (g->lead.congested_at == 0)
		g->lead.congested_at = g->host->now;
}
