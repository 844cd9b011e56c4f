/*
 * Entries that wait in memory until space.c lets them go to the disk.
 *
 * The journal writes in order, so one record that finds no room would block all groups.  A burst
 * therefore waits here, where it can still be discarded.  A waiting entry is not part of the log:
 * to Raft it is an append that the network has delayed, or proposals that have yet to be sent.
 *
 * Each group keeps its order, and the groups take turns.  A backlog ends with the leader's term.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

struct raft_waiting {
	STAILQ_ENTRY(raft_waiting) link;
	struct raft_arrival arrival;
	char bytes[]; /* copies of the arrival's items and reply subject */
};

static size_t
size_of(const struct raft_arrival *a)
{
	return (sizeof(struct raft_waiting) + a->append.items.n + a->reply.n);
}

/* Whether the entry may go to the log at once instead of being queued.  One larger than
 * space_window() is always queued, so that the disk reserve can be enlarged for it first. */
bool
backlog_lets_pass(const struct raft *g, const struct wire_append *a)
{
	return (g->backlog.count == 0 && a->items.n <= space_window(g) && space_admits(g, a) == SPACE_GO);
}

void
backlog_add(struct raft *g, const struct raft_arrival *a)
{
	struct raft_waiting *w = must_have(malloc(size_of(a)));
	struct wr out = wr_of(w->bytes, size_of(a) - sizeof(*w));

	wr_bytes(&out, a->append.items.p, a->append.items.n);
	wr_bytes(&out, a->reply.p, a->reply.n);
	w->arrival = *a;
	w->arrival.append.items.p = w->bytes;
	w->arrival.append.trailer = STR_NONE;
	w->arrival.reply.p = w->bytes + a->append.items.n;
	if (g->backlog.count++ == 0) {
		STAILQ_INIT(&g->backlog.entries);
		TAILQ_INSERT_TAIL(&g->host->backlogged, g, backlog.link);
	}
	STAILQ_INSERT_TAIL(&g->backlog.entries, w, link);
	g->host->backlog_bytes += size_of(a);
}

/* Dequeues the first entry of the group's backlog; the caller frees it.  If more remain, the group
 * moves to the end of host->backlogged, so that groups take turns. */
static struct raft_waiting *
remove_first(struct raft *g)
{
	struct raft_waiting *w = STAILQ_FIRST(&g->backlog.entries);

	STAILQ_REMOVE_HEAD(&g->backlog.entries, link);
	g->host->backlog_bytes -= size_of(&w->arrival);
	TAILQ_REMOVE(&g->host->backlogged, g, backlog.link);
	if (--g->backlog.count > 0)
		TAILQ_INSERT_TAIL(&g->host->backlogged, g, backlog.link);
	return (w);
}

void
backlog_discard(struct raft *g)
{
	while (g->backlog.count > 0)
		free(remove_first(g));
}

void
backlog_release_first(struct raft *g)
{
	struct raft_waiting *w = remove_first(g);

	raft_touch(g);
	if (g->role == RAFT_LEADER)
		leader_send(g, entries_copy(&w->arrival.append), w->arrival.append.count);
	else
		follower_take(g, &w->arrival);
	free(w);
}

void
backlog_release_fitting(struct raft *g)
{
	while (g->backlog.count > 0 && space_fits(g, &STAILQ_FIRST(&g->backlog.entries)->arrival.append))
		backlog_release_first(g);
}

static enum space_rule
rule_for_first(const struct raft *g)
{
	return (space_admits(g, &STAILQ_FIRST(&g->backlog.entries)->arrival.append));
}

bool
backlog_is_ready(const struct raft_host *h)
{
	return (!TAILQ_EMPTY(&h->backlogged) && rule_for_first(TAILQ_FIRST(&h->backlogged)) != SPACE_WAIT);
}

/* Handles the waiting entries for which disk space can now be granted or refused.  On a refusal a
 * leader resigns.  A follower processes the append anyway, since it may hold that entry already. */
void
backlog_run(struct raft_host *h)
{
	while (backlog_is_ready(h)) {
		struct raft *g = TAILQ_FIRST(&h->backlogged);

		if (g->role == RAFT_LEADER && rule_for_first(g) == SPACE_REFUSE)
			raft_resign(g);
		else
			backlog_release_first(g);
	}
}
