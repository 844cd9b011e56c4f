/*
 * server - one simulated natsd: a real natsd-js and natsd-raft, with stand-ins for the rest.
 *
 *	server.c	its configuration, its start and its ends
 *	program.c	what natsd-supervisor does for one program: handover, watchdog, restarts
 *	front.c		what natsd-front does: the rings, and its part in JetStream
 *	volume.c	its files, as seen from outside
 */
#ifndef SIM_CLUSTER_SERVER_H
#define SIM_CLUSTER_SERVER_H

#include <sys/types.h>

#include "common/message/ctl.h"
#include "common/message/frame.h"
#include "common/options/options.h"
#include "tests/sim/cluster/world/router.h"

#define WALL_ORIGIN (INT64_C(1800000000) * NS_PER_S)
#define CLIENT_ACCOUNTS 3u
#define FIRST_CLIENT_ACCOUNT 3u /* behind $G and $SYS */

enum { JS, RAFT };

enum program_state { PROGRAM_GONE, PROGRAM_WAITING, PROGRAM_STARTING, PROGRAM_UP };

struct program {
	struct server *server;
	enum role role;
	unsigned process; /* in struct lockstep */
	enum program_state state;
	pid_t pid;
	struct ctl *ctl;
	int log;
	uint32_t life, restarts;
	bool seems_up; /* to the front, which is not told of an orderly restart */
	bool stopping, restarting, after_fault;
	bool announced_reopening; /* of a stream that it could not read */
	bool may_die;		  /* by itself: it may fail to start, or meet a kill point */
	const char *kill_spec;	  /* see common/base/killpoint.h */
	unsigned armed_lives;	  /* so many of its next ones get that */
	const char *offer_answer; /* see program_offer */
	unsigned silent_ticks, short_lives;
	int64_t started_at, start_at;
	int64_t hindered_at; /* when a fault was last seen to pause or slow it, or its disk */
	int64_t crashed_at; /* when it last ended without being asked to */
};

struct server {
	const char *label; /* "n1": its name in the trace */
	const char *name;  /* its server_name at the next start; at first the label */
	bool up;
	bool is_lame;	     /* it is in lame duck mode, and takes no new clients */
	bool had_disk_fault; /* so its programs may exit with an error, until the recovery */
	bool had_failed_reads;
	uint32_t account_without_js; /* at its next start; 0: none */
	uint64_t incapable; /* of these, as it tells the others (common/message/capability.h) */
	unsigned index, starts;
	unsigned front_life; /* counts on through the starts of the server */
	int accounts, memory_store, outbox;
	struct options options;
	struct program programs[PROGRAMS_EACH];
	struct rings *rings;
	struct front *front;
};

/* What all servers of a run have in common. */
struct cluster_setup {
	uint64_t seed;
	unsigned servers;
	const char *programs; /* the folder of the two executables */
	const char *folder;   /* for the stores */
	int lockstep_fd;
	bool must_rest; /* a program that never waits violates "spins" */
	bool hides_natsd; /* the natsd-raft of each server takes the others for nats-servers */
	bool has_forks;	  /* an operator lets histories fork or meet, so the rules of Raft do not hold across servers */
	bool has_echoes; /* as with --dev-roles */
	int64_t volume_bytes, sync_ns;
	void (*configure)(struct options *, unsigned start); /* at each start of a server, from 1 */
	void (*has_warned)(const struct program *, struct str line);
	void (*has_logged)(const struct program *, struct str line); /* at any level; may be NULL */
	void (*has_copy)(const struct server *, struct str account, struct str stream); /* in a cluster */
};

extern struct cluster_setup cluster;
extern struct server servers[SERVERS_MAX];

static inline struct machine *
machine_of(const struct server *s)
{
	return (&lockstep->machines[s->index]);
}

static inline struct disk_faults *
disk_faults_of(const struct program *p)
{
	return (&lockstep->processes[p->process].faults);
}

/* ---- server.c ---- */

void cluster_begin(const struct cluster_setup *);
const char *account_name(uint32_t account);

void server_start(struct server *);
void server_stop(struct server *); /* in order; from a fiber, which waits for the end */
void server_kill(struct server *); /* also what the death of natsd-supervisor does */
void server_kill_front(struct server *); /* the next one starts at once, without clients and routes */
void server_cut_power(struct server *, struct dice *);

/* server_limits - those of an account, in the options of a server that is up.
 * server_reload - hands the options, which the caller has changed, to the programs. */
struct access_jetstream *server_limits(struct server *, uint32_t account);
void server_reload(struct server *);

/* server_is_ready - it is up, and so are its programs. */
bool server_is_ready(const struct server *);

/* ---- program.c ---- */

void program_init(struct program *, struct server *, unsigned which);
void program_start(struct program *);
void program_kill(struct program *); /* it is restarted if its server is up */
void program_stop(struct program *, bool restart);
void program_stepped(unsigned process);
void program_reload(struct program *);
/* program_offer - has it check the options and drop them.  Its impacts and its refusal as text; NULL: no answer came. */
const char *program_offer(struct program *, int64_t patience_ns);
void program_meet_front(struct program *); /* gives it new rings, for the successor of a dead front */

/* ---- front.c ---- */

void front_start(struct server *);
void front_stop(struct server *);
void front_announce_lame_duck(struct server *);
void front_announce_shutdown(struct server *);
void front_interest_changed(unsigned server, const struct subscription *added);

/* front_serve - handles what the program has written to its ring. */
void front_serve(struct program *);

/* front_publish - for a client.  false: no responders. */
bool front_publish(struct server *, const struct packet *);

/* front_passes_to_all - it passes this request of a client to the system account, where every server gets it. */
bool front_passes_to_all(const struct packet *);

/* front_holds_back - natsd-front would pause a client that publishes this. */
bool front_holds_back(const struct server *, struct str subject);

/* front_report - asks natsd-js as a monitoring page does, one at a time, and waits.  NULL: no answer came. */
const char *front_report(struct server *, uint32_t parts, int64_t patience_ns);

/* front_ask - the same for any query, to either program. */
const char *front_ask(struct program *, const struct frame_query *, int64_t patience_ns);

/* front_ring - to the program.  The caller flushes what it writes. */
struct ring_out *front_ring(const struct program *);

/* front_last_traced - the answer to the last dry run, as "STREAM SUBJECT ERROR"; NULL: none since the last call. */
const char *front_last_traced(struct server *);

unsigned front_subscriptions(const struct program *);

/* fronts_reconciliations - how often a member has asked its leader for ids or gaps, behind a catch-up. */
unsigned fronts_reconciliations(void);

/* ---- volume.c ---- */

/* volume_path - of a file or folder below the store directory of a program. */
const char *volume_path(const struct program *, const char *name);

enum damage { DAMAGE_BIT, DAMAGE_ZEROED_END, DAMAGE_TRUNCATED, DAMAGE_MISSING, DAMAGES };

/* volume_open - the store directory of a program, which is made if need be. */
int volume_open(const struct program *);

/* volume_lose_unsynced - each sector of each write that was not synced may be undone. */
void volume_lose_unsynced(struct server *, struct dice *);

/* volume_write_back - the kernel has written this file of the program, so a power cut leaves it as it is. */
void volume_write_back(const struct program *, const char *name);

/* volume_damage - one file of that program whose name ends so.  Its path; NULL: there is none. */
const char *volume_damage(const struct program *, const char *suffix, enum damage, struct dice *);

/* volume_state_has - whether the state file in the folder of that path contains the text. */
bool volume_state_has(const char *beside, const char *text);

/* volume_wipe - replaces the disk of a server that is down. */
void volume_wipe(struct server *);

/* volume_usage - the bytes of the files below a folder of the program; *example: one of them. */
int64_t volume_usage(const struct program *, const char *folder, const char **example);

void volume_remove_tree(const char *path);
void volume_copy_tree(const char *from, const char *to); /* which it replaces */

#endif
