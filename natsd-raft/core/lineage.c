/*
 * Finds a fork that compaction has hidden.
 *
 * Members that are restored from older disks give out indexes again, and often terms too.  So the list of members also names the
 * first index of each recent term, with a random number.  A member tells each candidate and each new leader the number
 * that covers its commit index.  In one history a leader has the same there, or none: a leader of another make ends the list.
 * A candidate with another number does without that vote, so the majority's history prevails whatever the terms are.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

void
lineage_extend(struct raft *g, struct wire_lineage *l)
{
	if (!g->mode.has_lineage)
		return;
	if (l->count == WIRE_LINEAGE_MAX)
		memmove(l->terms, l->terms + 1, --l->count * sizeof(*l->terms));
	l->terms[l->count++] = (struct wire_term_start){ g->term_start, (uint32_t)host_token(g->host) | 1 };
}

/* 0: the list does not reach back to this index. */
static uint32_t
nonce_in(const struct wire_lineage *l, uint64_t index)
{
	for (uint32_t i = l->count; i > 0; i--)
		if (l->terms[i - 1].index <= index)
			return (l->terms[i - 1].nonce);
	return (0);
}

/* The log has the earlier lists, back to its snapshot's. */
static uint32_t
nonce_at(const struct raft *g, uint64_t index)
{
	uint32_t nonce = nonce_in(&g->lineage, index);
	struct wire_members then;

	if (nonce != 0 || index == 0 || index >= g->change_index)
		return (nonce);
	(void)members_at(g, index, &then);
	return (nonce_in(&then.lineage, index));
}

void
lineage_tell(struct raft *g, const struct raft_peer *to)
{
	if (g->mode.has_lineage)
		remote_signal(g, to, (struct wire_signal){ .type = SIGNAL_LINEAGE, .index = g->commit, .value = nonce_at(g, g->commit) });
}

void
lineage_compare(struct raft *g, const struct wire_signal *s)
{
	uint32_t nonce = s->value == 0 ? 0 : nonce_at(g, s->index);
	struct raft_peer *from = members_find(g, s->from);
	bool differs = nonce != 0 && nonce != s->value;

	if (g->role != RAFT_LEADER) {
		if (from != NULL)
			from->refutes = differs;
	} else if (s->term == g->term && nonce != 0 && (differs || (g->mode.open && s->index <= g->log.last.index))) {
		remote_signal(g, from != NULL ? from : members_hear(g, s->from),
		    (struct wire_signal){ .type = differs ? SIGNAL_FORKED : SIGNAL_KIN, .index = s->index });
	}
}
