/*
 * fault - one fault of a run, for the two files that have their functions.
 */
#ifndef SIM_CLUSTER_FAULT_H
#define SIM_CLUSTER_FAULT_H

#include "tests/sim/cluster/world/server.h"

struct fault {
	const struct fault_kind *kind;
	unsigned number;
	struct dice dice;
	struct server *server, *other;
	struct program *program; /* of that server */
	int64_t begins_at, duration_ns;
	bool lasts;
};

/* ---- faults.c ---- */

void announce(const struct fault *, const char *detail);

/* hold - waits until the fault is to end. */
void hold(const struct fault *);

/* claim - the right to stop its server.  false: another fault has it.
 * start_again - holds, starts the server and gives up that right. */
bool claim(const struct fault *);
void start_again(const struct fault *);

/* ---- operator.c ---- */

void step_down(struct fault *);
void step_down_meta(struct fault *);
void hand_over_to_laggard(struct fault *);
void read_from_laggard(struct fault *);
void scale_stream(struct fault *);
void move_stream(struct fault *);
void cancel_move(struct fault *);
void break_move(struct fault *);
void evacuate(struct fault *);
void remove_peer(struct fault *);
void replace_server(struct fault *);
void reload_options(struct fault *);
void reload_limits(struct fault *);
void reload_account(struct fault *);

#endif
