/*
 * commit_share - how much one account may publish into a commit of the file store, beside an account that publishes little.
 *
 * A publish waits for the work on those ahead of it in the ring, for the commit in flight, and for its own.  Publishes
 * beyond an account's share are parked for a later commit, which shortens all three.  An account gets no new share while
 * its last one is in flight.  The share grows with the time of the disk's fastest commits, so that a slow disk keeps its
 * throughput.
 */
#ifndef NATSD_JS_DISPATCH_COMMIT_SHARE_H
#define NATSD_JS_DISPATCH_COMMIT_SHARE_H

#include "natsd-js/stream/js_stream.h"

/* For a publish whose lane is chosen.  share_is_spent - it has to wait; sets `crowds`.  share_count - it has run. */
bool share_is_spent(struct request *);
void share_count(const struct request *);

#endif
