/*
 * Flow control by credit.  A log shrinks only when its owner has applied entries and enough copies are complete.
 *
 * The server has one budget of memory and one of disk space for all logs.  From each, a log gets as *credit* what the
 * others leave, and at least an equal share, so one that cannot shrink does not stop the others.  Of memory it gets twice
 * what they leave: many busy logs then take about the budget, a single one twice that, and all together less than three times.
 * A log beyond its credit is *overfull*:
 *
 *	its owner	is asked for a snapshot;
 *	a follower	tells its leader, and ignores entries before the resource itself runs out;
 *	a leader	admits no new messages while it needs such a follower, or its own log cannot shrink.
 *
 * A server whose disk is full says so with its pulse, and counts as overfull in all groups.  Otherwise a leader would append
 * messages that its majority cannot take, and they would hold up every later entry, including that of a purge.
 * For the same reason a server with little space limits the bytes that leaders have in flight to it.
 *
 * Another program can fill the disk at any moment.  So the unsynced entries of all groups stay within
 * a *window* that the log's reserve can take, and further ones wait in backlog.c.  An entry is refused
 * if it would take the space that a purge's entry, a snapshot or a restart needs.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define FREE_PART 8u /* all logs get this fraction of the free space; the journal holds copies too */
#define BUDGET_LEAST ((uint64_t)1 << 20)
#define SHARE_LEAST ((uint64_t)64 << 10)
#define REMOVAL_BYTES 4096u /* an entry with purges or deletions is no larger */
#define WINDOW_PART 8u /* the window is this fraction of the reserve */
#define REMOVALS_ROOM (GROUP_RESERVE_BYTES / 4) /* bytes of the reserve that large entries leave free */
/* How long a follower waits for a snapshot after the leader's last commit.  A nats-server makes none on request. */
#define SNAPSHOT_WAIT_MS (QUORUM_MS - STALL_MS)

/* On a full disk the logs must be short enough to be rewritten within the reserve. */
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

/* Half of the budget, since several servers lead.  Where memory is scarcer, its own limits apply. */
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

/* The margin is for the entries that are on their way when the leader learns of an overfull log. */
static bool
is_short_of_memory(const struct raft *g)
{
	uint64_t budget = g->host->memory_budget, most = budget + left_by_others(g, budget) + budget / 2;

	return (g->log.bytes > RAFT_LOG_LIMIT || (g->log.bytes > credit(g, RESOURCE_MEMORY) && g->host->log_bytes > most));
}

/* The space for a copy of so many bytes in a new generation of the journal, and for the writes until the next. */
static uint64_t
room_to_copy(uint64_t bytes)
{
	return (bytes + bytes / 2);
}

/*
 * The disk as it will be when the journal has reached `position`.  Bytes since the last measurement count twice, because
 * commits may leave half of a segment unused.  A new generation of the journal, as at each start, copies all logs.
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
 * Whether a follower that is short of space should wait for the leader's snapshot instead of fetching
 * entries.  A leader may make none while too few members have all its committed messages
 * (g->secured), so then the wait ends as soon as commits cease.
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

/* Messages may go into the reserve, since the entry of a purge may follow them; but not those of a follower whose log is long. */
static enum space_use
use_of(const struct raft *g, size_t entry_bytes)
{
	if (entry_bytes <= REMOVAL_BYTES)
		return (USE_REMOVAL);
	return (g->role != RAFT_LEADER && g->log.bytes > g->host->kept_for_js_bytes && is_short_of_space(g) ? USE_MESSAGE : USE_PROGRESS);
}

/* An entry needs its space twice: now, and for its copy in the next generation. */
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

/* A follower pauses while the leader commits without it.  When commits cease, a heartbeat makes it catch up. */
bool
space_skips(struct raft *g, const struct wire_append *a)
{
	if (!is_short_of_space(g))
		return (false);
	g->skipped_for = raft_exhausted(g);
	return (a->count > 0 || awaits_snapshot(g));
}

/*
 * The leader's snapshot shortens the log, but brings no messages.  The owner stays an observer until it has stored them.
 * Two new members with full disks would otherwise take turns to acknowledge messages that only the leader keeps.
 */
enum raft_resource
space_lacking(const struct raft *g)
{
	return (g->mode.observer && g->skipped_for == RESOURCE_DISK ? RESOURCE_DISK : raft_exhausted(g));
}

/* The leader answers with a heartbeat, whose acknowledgement lets it go on. */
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

/* The leader's owner limits its own proposals. */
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
