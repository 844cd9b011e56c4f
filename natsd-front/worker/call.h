/*
 * call - a function that has to run on a certain worker, because that worker has its data.
 *
 * The call travels through the ring like a message, so it runs before anything that follows from the caller's input.
 */
#ifndef FRONT_WORKER_CALL_H
#define FRONT_WORKER_CALL_H

#include "natsd-front/worker/worker.h"

struct call {
	void (*fn)(struct worker *, const struct call *); /* it may run inside deliver() */
	int64_t number;
	struct str texts[2]; /* short; copied */
	void *block;	     /* for free(3), or NULL; fn takes it over */
};

/* call_on - at once, if that is the caller's worker.  False: no memory, and the block stays the caller's. */
bool call_on(struct worker *, unsigned worker, const struct call *);

/* For a LOCAL_CALL.  call_discard - its worker has stopped. */
void call_run(struct worker *, const struct ring_rec *);
void call_discard(const struct ring_rec *);

#endif
