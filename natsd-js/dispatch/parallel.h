/*
 * parallel - the streams of different owners work side by side, within one turn of the hub.
 *
 * Each stream has an owner, by the hash of its name, and each owner a thread and a lane of either
 * storage.  While several owners are busy, requests with REQUEST_LOCAL are queued by owner.  Before
 * anything else happens the lanes are forked: each owner runs its queue, and at the end of the turn
 * its local timers, on its own thread.  What an owner cannot do, the hub's thread does after the
 * join.  So every stream sees its requests in the order of their arrival.
 *
 * In a fork, code may change only its stream, that stream's consumers and its owner's lanes.  It may
 * read the rest, which stands still.  Only watches take a lock.
 *
 * With one owner js->parallel is NULL, and these functions do nothing.
 */
#ifndef NATSD_JS_DISPATCH_PARALLEL_H
#define NATSD_JS_DISPATCH_PARALLEL_H

#include "natsd-js/stream/js_stream.h"

void parallel_start(struct jetstream *);
void parallel_stop(struct jetstream *);

/* parallel_queue - takes a copy of a routed request.  false: the caller has to run it. */
bool parallel_queue(const struct request *);

/* parallel_settle - runs what is queued.  That closes no endpoint and deletes no stream.
 * parallel_turn - the same with the timers; decides whether the next turn queues. */
void parallel_settle(struct jetstream *);
void parallel_turn(struct jetstream *);

#endif
