/*
 * Detects diverged logs even when the differing entries have been compacted away.
 *
 * Members that are restored from older disks reuse indexes, and often terms too.  So the list of
 * members also holds the *lineage*: the first index of each recent term, with a random nonce.  A
 * member tells each candidate and each new leader the nonce at its commit index.  If the logs
 * agree, the receiver has the same nonce there, or none, since a nats-server leader drops the
 * lineage.  A candidate with a different nonce does not count that member's vote, so the majority's
 * log prevails whatever the terms are.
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

/* Returns the random number drawn by the leader of the term that contains `index`; 0: the list does
 * not reach back that far. */
static uint32_t
nonce_in(const struct wire_lineage *l, uint64_t index)
{
	for (uint32_t i = l->count; i > 0; i--)
		if (l->terms[i - 1].index <= index)
			return (l->terms[i - 1].nonce);
	return (0);
}

/* Each leader draws a random nonce for its term, by which diverged logs are detected.  Returns the
 * nonce of the term that contains log entry `index`; 0: unknown.  Only recent terms are listed, so
 * if the current list lacks that term, tries the list as it was at `index`. */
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
lineage_request_check(struct raft *g, const struct raft_peer *to)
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
		    (struct wire_signal){ .type = differs ? SIGNAL_FORKED : SIGNAL_SAME_LINEAGE, .index = s->index });
	}
}
