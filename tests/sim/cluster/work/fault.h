/*
 * fault - one fault of a run, for the files that have their functions.
 */
#ifndef SIM_CLUSTER_FAULT_H
#define SIM_CLUSTER_FAULT_H

#include "tests/sim/cluster/work/work.h"

struct fault;

struct fault_kind {
	const char *name;
	void (*run)(struct fault *);
	unsigned traits; /* enum fault_trait */
};

struct fault {
	const struct fault_kind *kind;
	unsigned number;
	struct dice dice;
	struct server *server, *other;
	struct program *program; /* of that server */
	struct stream *stream;	 /* see choose_stream */
	int64_t begins_at, duration_ns;
	bool lasts, is_over;
};

/* ---- faults.c ---- */

/*
 * A fault says what it affects before it acts, which begins its trouble (model/trouble.h).
 *
 * announce - its server.  announce_everywhere - all servers.
 * announce_trouble - as given, with the harms of its kind unless the trouble names its own.
 * choose_stream - one of those kinds as f->stream, on all servers.  false: there is none.
 */
void announce(const struct fault *, const char *detail);
void announce_everywhere(const struct fault *, const char *detail);
void announce_trouble(const struct fault *, struct trouble, const char *detail);
bool choose_stream(struct fault *, unsigned kinds);

/* hold - waits until the fault is to end. */
void hold(const struct fault *);

/* claim - the right to stop its server, which it announces.  false: another fault has it, or it may not lose its memory.
 * release - gives up that right.  start_again - holds, starts the server and releases it. */
bool claim(const struct fault *);
void release(const struct fault *);
void start_again(const struct fault *);

/* may_lose_data - the copies of that server may be destroyed, since those of the others are safe. */
bool may_lose_data(const struct server *);

/* ---- outages.c: programs, servers, routes and clocks ---- */

void kill_js(struct fault *);
void kill_raft(struct fault *);
void kill_front(struct fault *);
void restart_js(struct fault *);
void restart_raft(struct fault *);
void pause_program(struct fault *);
void slow_program(struct fault *);
void stop_server(struct fault *);
void lame_duck(struct fault *);
void kill_server(struct fault *);
void cut_power(struct fault *);
void black_out(struct fault *);
void rename_server(struct fault *);
void isolate(struct fault *);
void cut_route(struct fault *);
void one_way(struct fault *);
void slow_routes(struct fault *);
void flap_routes(struct fault *);
void late_route(struct fault *);
void step_clock(struct fault *);

/* ---- sides.c, outgrow.c ---- */

void change_sides(struct fault *);
void outgrow_disk(struct fault *);

/* ---- disks.c ---- */

void slow_disk(struct fault *);
void hang_disk(struct fault *);
void fail_reads(struct fault *);
void fail_writes(struct fault *);
void fail_syncs(struct fault *);
void fill_disk(struct fault *);
void use_up_inodes(struct fault *);
void flip_bit(struct fault *);
void damage_block(struct fault *);
void damage_state(struct fault *);
void damage_log(struct fault *);
void wipe_disk(struct fault *);

/* ---- operator.c ---- */

/* operator_of - a new client.  ask_system - sends "$JS.API.<operation>" in the system account, and waits. */
struct client *operator_of(const struct fault *, uint32_t account);
const struct reply *ask_system(const struct fault *, const char *operation, const char *body);

/* leader_in - by the info of a stream or consumer, which may be NULL or an error.  NULL: it names none. */
struct server *leader_in(const struct reply *info);

/* hand_over - of f->stream or its consumer, or else of the meta group.  successor: NULL for any. */
void hand_over(struct fault *, const struct server *successor);

void step_down(struct fault *);
void step_down_meta(struct fault *);
void hand_over_to_laggard(struct fault *);
void read_from_laggard(struct fault *);
void reload_options(struct fault *);
void reload_limits(struct fault *);
void reload_account(struct fault *);

/* ---- members.c ---- */

void scale_stream(struct fault *);
void move_stream(struct fault *);
void cancel_move(struct fault *);
void evacuate(struct fault *);
void remove_peer(struct fault *);
void replace_server(struct fault *);
void break_move(struct fault *);
void reshape(struct fault *);

#endif
