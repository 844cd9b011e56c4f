/*
 * consensus - Raft's invariants for each group, across all servers and all lives of their programs.
 *
 *	leaders		a term has at most one, and a majority has voted for it
 *	logs		entries with the same term and index are equal.  So are all that are committed at one index,
 *			and a snapshot ends at such an entry
 *	commit		a majority has synced an entry before it is committed.  Each later leader has it, and so has
 *			a member that had synced it, when its doubt ends
 *	read-index	it covers all that was committed anywhere when it was asked for
 *
 * Only two things take a commit back (docs/internals/raft.md).  A group in memory begins anew if none of its members
 * has the entry any more; all rules hold again from that leader on.  An operator's eviction or rescue excuses its group for good.
 * A group that all its members have deleted is forgotten, and its name is free again.
 */
#ifndef SIM_CLUSTER_CONSENSUS_H
#define SIM_CLUSTER_CONSENSUS_H

#include "tests/sim/cluster/shim/sighting.h"

/* consensus_judge - takes the sightings of all servers in the order in which they were made. */
void consensus_judge(const struct sighting *);

/* consensus_leader - the set with the server that leads the latest term of that group; 0: it has had none. */
unsigned consensus_leader(const char *group);

/* consensus_holders - the set of servers whose natsd-raft has that group now. */
unsigned consensus_holders(const char *group);

/* consensus_forget - all servers have ended, and those that follow begin with empty disks. */
void consensus_forget(void);

#endif
