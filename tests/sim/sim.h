/*
 * sim - up to seven servers with one Raft group, in one process and in simulated time.  Everything
 * follows from a seed.  The invariants of oracle.c are checked after every step; a violation prints
 * the seed and aborts.  NATSD_SIM_TRACE=1 prints every message.
 */
#ifndef TESTS_SIM_SIM_H
#define TESTS_SIM_SIM_H

#include "natsd-raft/core/raft.h"
#include "tests/unit/seed.h"

#define SIM_SERVERS 7u
#define SIM_INDEXES 4096u
#define SIM_TERMS 4096u
#define SIM_PROPOSAL_MAX 400000u
#define SIM_DELAY_MAX 3000u /* ms, of a message */

struct sim_server {
	struct sim *sim;
	unsigned number;
	char name[4];
	uint64_t id;
	bool is_1_1_0; /* the network drops its signals about disk space */
	bool foreign; /* the network hides natsd's extensions from and to it */
	bool wiped, forgot; /* ever: its disk; a log in memory */
	struct raft_host *host; /* NULL: it is down */
	struct raft *raft;
	int64_t clock_offset, due;

	struct buf disk; /* records: type u16, str32 */
	size_t synced, syncing;
	int64_t sync_at, full_until;
	bool suspended;

	uint64_t checked; /* its commit index when the oracle last looked ... */
	uint64_t cut, last; /* ... and the indexes of its snapshot and its last entry */
	uint64_t stored;    /* its owner has the entries up to here, which a snapshot only describes */
};

struct sim_weather {
	unsigned loss, duplicates, late, corrupt; /* in a thousand messages */
	unsigned latency, sync;			  /* at most so many ms */
};

struct sim_packet;

struct sim {
	uint64_t seed;
	struct seed random;
	int64_t now;
	bool trace;
	unsigned count, founders; /* servers, and first members among them */
	bool open;
	bool quorum_varies;
	bool in_memory; /* only term and vote outlast a crash */
	size_t snapshot_bytes, proposal_bytes;
	bool unawaited; /* most proposals are */
	struct sim_server servers[SIM_SERVERS];

	struct sim_weather weather;
	bool cut[SIM_SERVERS][SIM_SERVERS]; /* from, to */
	int64_t arrival[SIM_SERVERS][SIM_SERVERS];
	TAILQ_HEAD(sim_packets, sim_packet) packets; /* by arrival */
	uint64_t group_messages; /* all but pulses */
	size_t largest_payload;

	uint64_t proposals, reads;
	uint64_t commit;
	struct {
		uint64_t term, state; /* state: a hash of all entries up to this one */
		uint64_t known_in;    /* the term in which it was seen committed */
	} committed[SIM_INDEXES];
	uint64_t leaders[SIM_TERMS];
	struct id_table written; /* term and index to a hash of the entry */
};

#define FOR_SERVERS(s, sim) \
	for (struct sim_server *(s) = (sim)->servers; (s) < (sim)->servers + (sim)->count; (s)++)

/* sim.c */
struct sim *sim_new(uint64_t seed, unsigned count); /* all servers are down */
void sim_free(struct sim *);
void sim_run(struct sim *, int64_t ms);
[[noreturn]] void sim_fail(const struct sim *, const char *why);
unsigned sim_below(struct sim *, unsigned n);
struct sim_server *sim_leader(struct sim *); /* of the highest term; NULL */
void sim_start(struct sim_server *);
void sim_crash(struct sim_server *); /* keeps any prefix of the unsynced records */
void sim_suspend(struct sim_server *);
void sim_wipe(struct sim_server *);
struct raft *sim_enter(struct sim_server *); /* for a request; its outputs follow in sim_run() */
uint64_t sim_propose(struct sim_server *);
void sim_read(struct sim_server *);
void sim_compact(struct sim_server *); /* its owner has applied or fetched all that is committed */

/* network.c */
void network_send(void *server, const struct raft_message *);
int64_t network_due(const struct sim *);
void network_deliver(struct sim *); /* the first packet */
void network_isolate(struct sim_server *);
void network_heal(struct sim *);

/* oracle.c */
void oracle_changed(void *server, struct raft *);
void oracle_read(void *server, struct raft *, uint64_t token, uint64_t index);
void oracle_written(struct sim *, uint16_t type, struct str record);
void oracle_state(const struct sim *, uint64_t index, uint8_t *to); /* snapshot_bytes of it */

/* chaos.c: random faults and requests; then, with all faults healed, progress. */
void chaos_run(uint64_t seed);

#endif
