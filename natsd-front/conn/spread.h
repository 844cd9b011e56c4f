/*
 * spread - the system calls, TLS and compression of links, on several threads.
 *
 * These are the links of ROUTE_WORKER.  When enough of them have I/O to do in the same turn,
 * the worker lends them to a crew of threads, takes a part itself, and goes on when all are
 * back.  Nothing else runs on the worker meanwhile, so no other code ever sees a lent connection.
 *
 * The crew calls conn_input and conn_write, as the worker does for a connection that is not lent.
 * A thread may change only the connections lent to it and their io_room.  It may read the worker.
 * conn_close and conn_arm leave their changes to the worker for conn_returned.
 */
#ifndef FRONT_CONN_SPREAD_H
#define FRONT_CONN_SPREAD_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/crew.h"

struct conn;
struct spread;
struct worker;

/* spread_new - over at most so many threads, counting the worker's.  NULL: the reason. */
struct spread *spread_new(struct worker *, unsigned threads, enum crew_late, struct err *);
void spread_free(struct spread *); /* NULL is fine */
void spread_trim(struct spread *); /* about once a second: frees unused buffers */

/*
 * spread_defers_event - true: conn_serve is left to spread_run_events.
 * spread_run_events - follows the events of each turn.  Input is parsed in the order of those events.
 */
bool spread_defers_event(struct spread *, struct conn *, int what);
void spread_run_events(struct spread *);

/* spread_defers_output - true: its output, to which so many bytes were just copied, waits for spread_write
 * although there is much of it. */
bool spread_defers_output(const struct conn *, size_t copied);

/* spread_write - flushes those of worker->dirty for which it pays.  They stay in that list. */
void spread_write(struct spread *);

#endif
