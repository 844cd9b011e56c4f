/* script - the fixture of scripted Raft histories: a simulated group, and its servers by role. */
#ifndef TESTS_SIM_SCRIPT_H
#define TESTS_SIM_SCRIPT_H

#include "tests/sim/sim.h"
#include "tests/unit/unit.h"

#define VARIANTS 10 /* seeds of each scripted history */
#define SCRIPT(test) tcase_add_loop_test(tc, test, 0, VARIANTS / (int)unit_step(5))

static struct sim *sim;
static struct sim_server *leader, *second, *third;

static inline void
find_roles(void)
{
	leader = sim_leader(sim);
	ck_assert_ptr_nonnull(leader);
	second = &sim->servers[(leader->number + 1) % 3];
	third = &sim->servers[(leader->number + 2) % 3];
}

static inline void
commit_one(void)
{
	uint64_t index = sim_propose(leader);

	sim_run(sim, 50);
	ck_assert_uint_gt(index, 0);
	ck_assert_uint_ge(raft_applicable(leader->raft), index);
}

static inline void
start_all(void)
{
	FOR_SERVERS(s, sim)
		sim_start(s);
	sim_run(sim, 10000 + sim_below(sim, 1000));
	find_roles();
}

static inline void
start_three(int seed)
{
	sim = sim_new((uint64_t)seed, 3);
	start_all();
}

static inline void
finish(void)
{
	if (sim != NULL)
		sim_free(sim);
	sim = NULL;
}

#endif
