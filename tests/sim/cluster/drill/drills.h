/*
 * drills - set pieces for what random work seldom meets.  One of them ends each run; drill.h says how they are written.
 */
#ifndef SIM_CLUSTER_DRILLS_H
#define SIM_CLUSTER_DRILLS_H

#include <stdint.h>

#include "common/base/str.h"

/* drills_exist - whether each of the names, which commas separate, is a drill's or "all". */
bool drills_exist(struct str names);

/* drill_of_seed - the name of the drill that the seed chooses. */
const char *drill_of_seed(uint64_t seed);

/* drills_run - those of the plan, from a fiber.  It replaces the servers of the run, and their files. */
void drills_run(void);

#endif
