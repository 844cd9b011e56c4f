/*
 * A leader confirms, by a quorum's replies to a new round of heartbeats, that it still leads.  It
 * must do so before it gives out a read index, and before it tells a member that may have lost log
 * entries that its log is complete again.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

struct pending_read {
	uint64_t token, round, index;
};

static uint64_t
new_round(struct raft *g)
{
	leader_wake(g);
	return (++g->lead.round);
}

static enum raft_support
answered(const struct raft *g, const struct raft_peer *p, uint64_t round)
{
	return (p == g->self || p->round >= round ? leader_weight(g, p) : SUPPORT_NONE);
}

void
raft_read(struct raft *g, uint64_t token)
{
	struct pending_read r = { .token = token, .index = MAX(g->commit, g->term_start) };

	if (g->role != RAFT_LEADER)
		return;
	r.round = new_round(g);
	/* If the list is full, this read replaces the newest one, for which its result also holds. */
	if (buf_add(&g->lead.reads, &r, sizeof(r)) != 0 && g->lead.reads.len > 0)
		memcpy(g->lead.reads.data + g->lead.reads.len - sizeof(r), &r, sizeof(r));
}

void
raft_forget_reads(struct raft *g)
{
	buf_free(&g->lead.reads);
}

static void
answer_reads(struct raft *g)
{
	struct pending_read r;
	size_t at;

	for (at = 0; at < g->lead.reads.len; at += sizeof(r)) {
		memcpy(&r, g->lead.reads.data + at, sizeof(r));
		if (!members_agree(g, answered, r.round))
			break;
		g->host->env->read(g->host->ctx, g, r.token, r.index);
	}
	buf_drop_front(&g->lead.reads, at);
}

/* On the leader: handles a peer's report that it may have lost entries.  The peer is trusted again
 * once it has our log up to the present end, and a new heartbeat round has confirmed that we still
 * lead.  That proves that this log has every committed entry that the peer acknowledged. */
void
confirm_doubt(struct raft *g, struct raft_peer *p)
{
	p->doubt = true;
	p->match = p->complete = 0;
	p->goal = g->log.last.index;
	p->vouch_round = new_round(g);
}

/*
 * Whether at least half of the members have confirmed our leadership since `doubted` reported that
 * it may have lost entries.  Half is enough to rule out a newer leader, since it overlaps every
 * majority.  While a membership change is uncommitted, the previous members could elect a leader
 * too, so half is then enough only if that change adds `doubted`.
 */
static bool
half_has_answered(const struct raft *g, const struct raft_peer *doubted)
{
	struct wire_members before;
	uint32_t count = 0;

	FOR_PEERS(p, g)
		count += p->member && answered(g, p, doubted->vouch_round) == SUPPORT_FULL;
	if (2 * count < g->size || !doubted->member)
		return (false);
	if (g->change_index <= g->commit)
		return (true);
	(void)members_at(g, g->change_index - 1, &before);
	return (!wire_members_has(&before, doubted->id) && before.size + 1 == g->size);
}

void
confirm_flush(struct raft *g)
{
	if (g->lead.reads.len > 0 && g->commit >= g->term_start)
		answer_reads(g);
	FOR_PEERS(p, g) {
		if (!p->doubt || p->match < p->goal || p->round < p->vouch_round ||
		    (!members_agree(g, answered, p->vouch_round) && !half_has_answered(g, p)))
			continue;
		remote_signal(g, p, (struct wire_signal){ .type = SIGNAL_VOUCH, .index = p->goal });
		/* SIGNAL_VOUCH, which tells the peer that it has recovered all lost entries, may
		 * not arrive.  Start a new heartbeat round, and repeat the signal if the peer's
		 * reply still reports a possible loss. */
		p->vouch_round = new_round(g);
	}
}
