/*
 * jobs - runs a range of seeds in several processes, and hands out the results in the order of the seeds.
 */
#ifndef SIM_CLUSTER_JOBS_H
#define SIM_CLUSTER_JOBS_H

#include "tests/sim/cluster/world/trace.h"

#define JOBS_MAX 64u

struct seed_result {
	struct verdict verdict;
	bool has_two_histories;
};

struct jobs {
	struct seed_result (*run)(const void *context, uint64_t seed);
	const void *context;
	uint64_t first_seed, seeds;
	unsigned count; /* of processes; with 1, jobs_next runs each seed itself */

	/* Private, and zero at first. */
	uint64_t taken;
	int pipes[JOBS_MAX];
};

/* jobs_begin - also binds the caller to one processor, and makes it the parent of orphaned programs. */
void jobs_begin(struct jobs *);

/* jobs_next - the result of the next seed.  At most `seeds` calls. */
struct seed_result jobs_next(struct jobs *);

/* jobs_end - waits for the seeds that have begun, and drops their results.  Only then may the caller use plan_run. */
void jobs_end(struct jobs *);

#endif
