/*
 * crew - threads that do the parts of one job side by side (fork and join).
 *
 * The caller does part 0, and each further part has a thread, which sleeps between jobs.  A part sees
 * all that the caller wrote before crew_run, and the caller then sees all that the parts wrote.
 *
 * Owner: one thread calls crew_run.
 */
#ifndef COMMON_CREW_H
#define COMMON_CREW_H

#include "common/base/err.h"

#define CREW_MAX 8u /* parts; the caller wakes the threads one by one, so more would gain little */

struct crew;

/* crew_new - starts the threads.  NULL: the reason. */
struct crew *crew_new(unsigned parts, struct err *);
void crew_free(struct crew *); /* NULL is fine */

/* crew_run - calls `work` once for each part whose bit is set, and returns when all are done. */
void crew_run(struct crew *, unsigned part_bits, void (*work)(void *, unsigned part), void *);

#endif
