/*
 * sequencer - publishes events, replies and traces in the order of their `server.seq`.
 *
 * Any thread writes such a message with server_info(), which leaves the number open.  The message
 * gets its number together with its place in one queue, and is compressed afterwards, outside the
 * lock.  ROUTE_WORKER publishes the queue, and treats it like other input (loop/causal_order.h): it notes
 * what is there, catches up with the other workers, and then publishes what it has noted.
 */
#ifndef FRONT_DELIVER_SEQUENCER_H
#define FRONT_DELIVER_SEQUENCER_H

#include "common/text/encoding.h"
#include "natsd-front/worker/worker.h"

struct sequencer *sequencer_new(const struct doorbell *); /* of ROUTE_WORKER; NULL: no memory */
void sequencer_free(struct sequencer *);		  /* NULL is fine */

/* sequencer_resume - after a restart of the front, numbers go on above all earlier ones. */
void sequencer_resume(struct sequencer *, int64_t server_start_wall_ns);

/* For an image.  sequencer_last - the last number given.  sequencer_continue - goes on behind it, before any thread runs. */
uint64_t sequencer_last(struct sequencer *);
void sequencer_continue(struct sequencer *, uint64_t last);

/* sequencer_submit - copies the message; any thread, also inside deliver().  JSON without `server`
 * stays as it is.  Without memory, or when too much is queued, it is dropped and counted. */
void sequencer_submit(struct sequencer *, struct account *, struct str subject, struct str json,
    enum encoding);

/* These do nothing on other workers.  sequencer_flush - at shutdown: all that is complete, now. */
bool sequencer_has_input(const struct worker *);
void sequencer_note_input(struct worker *);
void sequencer_publish(struct worker *);
void sequencer_flush(struct worker *);

#endif
