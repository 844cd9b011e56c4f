/*
 * move - a connection changes its worker, between its opening and its login.
 *
 *	conn_move --> conn_send_moving --> main thread --> conn_arrive
 *	 paused	       end of the turn	    LOCAL_MOVE	    conn_kind.opened, then its held input
 *
 * It keeps its id, its TLS and WebSocket, and its input.  It must have no subscription, login or state of its
 * protocol.  The main thread transfers it in worker_public.conns, and its new worker has settings at least as new.
 *
 * A route moves after its greeting, and is not counted.  Instead of the main thread, conn_kind.departs takes it to
 * conn_arrive, which does not call conn_kind.opened for it.
 */
#ifndef FRONT_CONN_MOVE_H
#define FRONT_CONN_MOVE_H

#include "natsd-front/conn/conn.h"

/* conn_move - from its parser, which has to stop. */
void conn_move(struct conn *, unsigned to);

/* conn_send_moving - after conn_flush_dirty.  One whose socket has not taken all its output is closed instead. */
void conn_send_moving(struct worker *);

/* conn_arrive - NULL: no memory, and it is closed.  conn_move_drop - closes one that will not arrive; any thread.
 * Neither releases the record's settings. */
struct conn *conn_arrive(struct worker *, const struct local_move *);
void conn_move_drop(const struct local_move *);

#endif
