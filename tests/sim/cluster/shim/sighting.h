/*
 * sighting - what the shim of natsd-raft (raft.c) has seen of one member of a Raft group, for model/consensus.h.
 */
#ifndef SIM_CLUSTER_SIGHTING_H
#define SIM_CLUSTER_SIGHTING_H

#include <stdbool.h>
#include <stdint.h>

#define SIGHTINGS_MAX 65536u /* between two turns of the simulator */

struct log_point {
	uint64_t term, index;
};

/* Sets of servers have a bit for each.  A server that has been replaced or renamed has none. */
struct member_state {
	uint64_t term;
	unsigned voted_for, members; /* sets */
	unsigned size;		     /* of which a majority decides */
	bool leads, is_in_doubt, is_in_memory;
	bool has_yielded; /* it has voted for an empty log, and is about to discard its own */
	bool is_changing; /* the members are not those of the last state, or are not committed */
	struct log_point snapshot, committed, durable, last;
	struct log_point inherited; /* of a leader: the end of its log when it was elected */
};

enum sighting_kind {
	SEEN_STATE,	 /* after each input to the group, behind the entries that it has committed */
	SEEN_WRITTEN,	 /* `entry` has been added to the log */
	SEEN_COMMITTED,	 /* `entry` is committed, as the member knows in `entry.known_in` */
	SEEN_READ_ASKED, /* `read.token` */
	SEEN_READ_GIVEN, /* `read` */
	SEEN_FORCED,	 /* an operator has overruled the majority, by an eviction or a rescue */
	SEEN_DELETED,	 /* the server has dropped the group, with its term and vote */
};

struct sighting {
	enum sighting_kind kind;
	unsigned server;
	char group[40];
	union {
		struct member_state state;
		struct {
			struct log_point at;
			uint64_t hash, known_in;
		} entry;
		struct {
			uint64_t token, index;
		} read;
	};
};

#endif
