/*
 * sequencer - publishes system events, replies and traces in the order of their JSON field
 * `server.seq`.
 *
 * Any thread may write such a message with server_info(), which leaves `seq` blank.  The message is
 * numbered and queued in one step under a lock, and compressed afterwards.  One worker,
 * ROUTE_WORKER, publishes the queue.  So that no event overtakes its cause (loop/causal_order.h),
 * it notes which messages are queued, handles the older messages of the other workers, and only
 * then publishes the noted ones.
 */
#ifndef FRONT_DELIVER_SEQUENCER_H
#define FRONT_DELIVER_SEQUENCER_H

#include "common/text/encoding.h"
#include "natsd-front/worker/worker.h"

/* Takes the bell that wakes ROUTE_WORKER, the worker that publishes the queued messages.  NULL: no
 * memory. */
struct sequencer *sequencer_new(const struct doorbell *);
void sequencer_free(struct sequencer *);		  /* NULL is fine */

/* sequencer_resume - after a restart of the front, advances the `server.seq` counter of events
 * beyond any value that an earlier front can have used. */
void sequencer_resume(struct sequencer *, int64_t server_start_wall_ns);

/*
 * For a hand-over.
 *
 * sequencer_last - the last `server.seq` that was assigned.
 *
 * sequencer_continue - continues the numbering after `last`.  Call it before any thread runs.
 */
uint64_t sequencer_last(struct sequencer *);
void sequencer_continue(struct sequencer *, uint64_t last);

/* sequencer_submit - queues a copy of the message for publishing, and fills in `server.seq` if the
 * JSON has a `server` object.  Any thread may call it, also inside deliver().  Without memory, or
 * when too much is queued, the message is dropped and counted. */
void sequencer_submit(struct sequencer *, struct account *, struct str subject, struct str json,
    enum encoding);

/*
 * These functions do nothing on workers other than ROUTE_WORKER.
 *
 * sequencer_has_input - whether server events are queued for publishing.
 *
 * sequencer_note_input - takes the events that are ready off the queue.
 *
 * sequencer_publish - publishes the events so taken.
 *
 * sequencer_flush - at shutdown, publishes at once all that are ready.
 */
bool sequencer_has_input(const struct worker *);
void sequencer_note_input(struct worker *);
void sequencer_publish(struct worker *);
void sequencer_flush(struct worker *);

#endif
