/*
 * commit_share - limits the bytes that a busy account may publish into one commit of the file
 * store while another account publishes little, to keep that account's latency low.
 *
 * A publish waits for the requests ahead of it in the ring, for the commit being written, and for
 * its own commit.  Deferring a busy account's excess publishes to a later commit shortens all three
 * waits.  While a commit with its publishes is being written, that account adds none to the next.
 * The limit grows with the duration of the disk's fastest commits, so that a slow disk keeps its
 * throughput.
 */
#ifndef NATSD_JS_DISPATCH_COMMIT_SHARE_H
#define NATSD_JS_DISPATCH_COMMIT_SHARE_H

#include "natsd-js/stream/js_stream.h"

/*
 * These limit the bytes that a busy account publishes into one commit.  The request must be a
 * publish whose `lane` is set.
 *
 * share_is_spent - whether the publish must wait for a later commit.  Also notes in request.crowds
 * whether its account publishes heavily while another publishes little; only then does the limit
 * apply.
 *
 * share_count - adds an executed publish to its account's bytes in the open commit.
 */
bool share_is_spent(struct request *);
void share_count(const struct request *);

#endif
