/*
 * drills - set pieces for what random work seldom meets.  One of them ends each run; drill.h says how they are written.
 */
#ifndef SIM_CLUSTER_DRILLS_H
#define SIM_CLUSTER_DRILLS_H

#include <stdint.h>

/* drill_name - of each; NULL behind the last. */
const char *drill_name(unsigned drill);

/* drills_of_seed - the set with the one that the seed chooses. */
uint64_t drills_of_seed(uint64_t seed);

/* drills_run - those of the plan, from a fiber.  It replaces the servers of the run, and their files. */
void drills_run(void);

#endif
