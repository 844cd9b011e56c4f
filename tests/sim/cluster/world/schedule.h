/*
 * schedule - virtual time, and who runs next: an event, a fiber, or a thread of a program.
 *
 * Fibers let clients and faults be written as sequential code.  One runs until it sleeps or waits.
 */
#ifndef SIM_CLUSTER_SCHEDULE_H
#define SIM_CLUSTER_SCHEDULE_H

#include "common/base/mono.h"
#include "tests/sim/cluster/shim/lockstep.h"

#define TIME_ORIGIN (1000 * NS_PER_S)
#define MS ((int64_t)NS_PER_MS)
#define SECONDS ((int64_t)NS_PER_S)

struct fiber;

static inline int64_t
now(void)
{
	return (lockstep->now);
}

/* schedule_begin - makes the shared memory; its descriptor.  lag_ns: the usual one, at most. */
int schedule_begin(uint64_t seed, int64_t lag_ns);

/* schedule_run - calls `stepped` for each process that hands the baton back. */
[[noreturn]] void schedule_run(void (*stepped)(unsigned process));

struct pace *pace_of(unsigned process);

/* schedule_at - calls fn then.  Events of the same time run in the order in which they were set. */
void schedule_at(int64_t time, void (*fn)(void *), void *arg);

void fiber_start(void (*fn)(void *), void *arg);
struct fiber *fiber_self(void);
void fiber_sleep(int64_t ns);

/* fiber_wait - until fiber_wake or the deadline; callers check their condition in a loop. */
void fiber_wait(int64_t deadline);
void fiber_wake(struct fiber *);

#endif
