/*
 * pack - the workers' state as an image (docs/internals/restart-front.md).
 *
 * The workers have halted (LOCAL_HALT) and their threads have ended, so one thread does all of this alone:
 *
 *	pack_settle	what is on its way between the workers arrives
 *	pack_head	SERVER; the caller adds the ACCOUNT records
 *	pack_rest	all others, and END
 */
#ifndef FRONT_LOOP_PACK_H
#define FRONT_LOOP_PACK_H

#include "natsd-front/image/image.h"
#include "natsd-front/worker/worker.h"

struct pack_sockets { /* in the order of the CONN records.  The array is the caller's, the sockets stay the connections' */
	int *at;
	uint32_t n, room;
};

void pack_settle(struct shared *);
void pack_head(struct shared *, struct image_out *);
void pack_rest(struct shared *, struct image_out *, struct pack_sockets *);

/* For the size of an image, while the workers run.  pack_worker_bytes - of its connections and rings; on its thread.
 * pack_tables - the records of what the workers share; any thread. */
uint64_t pack_worker_bytes(const struct worker *);
void pack_tables(struct shared *, struct image_out *);

#endif
