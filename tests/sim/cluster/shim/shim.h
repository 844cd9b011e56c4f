/*
 * shim - what natsd-js and natsd-raft are linked with to run in lockstep with the simulator.
 *
 * Calls of the product's own objects are replaced by the linker's --wrap (see local.mk).  The few
 * that libevent makes too are replaced by defining the symbol.
 */
#ifndef SIM_CLUSTER_SHIM_H
#define SIM_CLUSTER_SHIM_H

#include "tests/sim/cluster/shim/lockstep.h"

/* REPLACE - defines a function of the C library for the whole process. */
#define REPLACE(type, name, parameters)                                                            \
	type replace_##name parameters __asm__(#name);                                             \
	type replace_##name parameters

extern struct process *own_process;
extern struct machine *own_machine;

/* Off without the baton, and for what the shim and the C library keep of each thread. */
extern thread_local bool heap_is_counted;
void heap_begin(void);

/* shim_sleep - hands the baton back for so long.  Preserves errno. */
void shim_sleep(int64_t ns);

#endif
