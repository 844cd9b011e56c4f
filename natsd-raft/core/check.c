/* Checks a Raft group's invariants after each raft_flush().  In builds with kill points, a
 * violation ends the process. */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define HOLDS(condition) ((condition) ? (void)0 : bug("Raft group %s violates %s", g->name, #condition))

static void
check_log(const struct raft *g)
{
	const struct raft_snapshot *oldest = g->postponed[0], *newest = g->postponed[1];

	HOLDS(g->log.base.index <= g->snapshot->at.index && g->snapshot->at.index <= g->commit);
	HOLDS(g->commit <= g->log.last.index && g->log.durable <= g->log.last.index);
	HOLDS(entries_term(g, g->log.last.index) == g->log.last.term);
	HOLDS((g->log.bytes == 0) == (g->log.base.index == g->log.last.index) && g->log.bytes <= g->host->log_bytes);
	HOLDS(on_disk(g, g->log.bytes) <= g->host->file_bytes && g->host->file_bytes <= g->host->log_bytes + g->host->snapshot_bytes);
	HOLDS(oldest == NULL || (g->secured < oldest->at.index && oldest->at.index <= g->commit));
	HOLDS(newest == NULL || (oldest != NULL && oldest->at.index < newest->at.index));
}

static void
check_role(const struct raft *g)
{
	HOLDS((g->role == RAFT_LEADER) == (g->leader == g->host->id));
	HOLDS(g->role == RAFT_FOLLOWER || (g->vote == g->host->id && g->catchup.token == 0));
	HOLDS(g->role != RAFT_CANDIDATE || g->leader == 0);
	HOLDS(g->role != RAFT_LEADER || (!g->doubt && g->log.last.term == g->term));
	HOLDS(g->role == RAFT_LEADER || (g->lead.batch == NULL && g->lead.successor == 0 && g->lead.congested_at == 0));
	HOLDS(g->doubt || !g->term_unsure);
	HOLDS(g->leader != 0 || (!g->asleep && g->backlog.count == 0));
}

void
raft_check(const struct raft *g)
{
	uint32_t members = 0;

	check_log(g);
	check_role(g);
	FOR_PEERS(p, g) {
		members += p->member;
		HOLDS(p->complete <= p->match && p->match <= g->log.last.index);
		HOLDS(g->role == RAFT_LEADER || (p->feed == NULL && p->match == 0));
	}
	HOLDS(members == g->members && members <= g->size);
}
