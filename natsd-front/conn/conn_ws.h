/*
 * conn_ws - the WebSocket layer of a connection, between its socket (or TLS) and its protocol.
 *
 *	socket --conn_ws_read--> frames --conn_ws_open--> payload --> parser
 *	socket <--conn_ws_write-- | framed | not yet framed | <-- c->out
 *
 * Protocols append plain bytes to c->out as on any connection.  The front of that queue is framed
 * when everything framed before has been written.
 */
#ifndef FRONT_CONN_WS_H
#define FRONT_CONN_WS_H

#include <sys/types.h>

#include "natsd-front/image/image.h"
#include "natsd-front/websocket/upgrade.h"

struct conn;
struct conn_ws_room;

void conn_ws_room_free(struct conn_ws_room *); /* of a worker; NULL is fine */

/* conn_ws_receive - reads more of the upgrade request into the held input. */
void conn_ws_receive(struct conn *);

/* conn_ws_upgrade - answers the request that is held.  True: c->ws is set.  False: the request is
 * incomplete, or the connection is closing. */
bool conn_ws_upgrade(struct conn *, size_t seen_bytes);

/* conn_ws_begin_client - our own upgrade request was granted; these frames followed the response. */
void conn_ws_begin_client(struct conn *, struct ws_mode, struct str frames);
bool conn_ws_deflates(const struct conn *); /* false on other connections */

/* conn_ws_read - like read(2), into a buffer of the worker.  Call conn_ws_open while
 * conn_ws_holds, and conn_ws_keep before another connection reads. */
ssize_t conn_ws_read(struct conn *);
void conn_ws_feed(struct conn *, struct str); /* in its place, when S2 lies below */
bool conn_ws_holds(const struct conn *);
size_t conn_ws_open(struct conn *, uint8_t *to, size_t n);
void conn_ws_keep(struct conn *);

/* conn_ws_check_end - all payload is parsed: acts on a close frame or bad frame that followed. */
void conn_ws_check_end(struct conn *);

/* conn_ws_write - like out_write.  conn_ws_unwritten - a pong or the close frame is due. */
ssize_t conn_ws_write(struct conn *);
bool conn_ws_unwritten(const struct conn *);

/* conn_ws_closing - a close frame for c->reason follows the output.  conn_ws_forget - the output
 * was dropped.  These and conn_ws_free do nothing on other connections. */
void conn_ws_closing(struct conn *);
void conn_ws_forget(struct conn *);
void conn_ws_free(struct conn *);

/* From the upgrade request.  NULL: absent, or no WebSocket. */
const char *conn_ws_cookie(const struct conn *, enum ws_cookie);
const char *conn_ws_forwarded_for(const struct conn *);

/* conn_ws_detach - from its worker, for a move (move.h).  conn_ws_attach - to the next; false: no memory.
 * Both do nothing without a WebSocket. */
void conn_ws_detach(struct conn *);
bool conn_ws_attach(struct conn *);

/*
 * For an image (conn_image.h).  The first two do nothing without a WebSocket.
 * conn_ws_unpack - after the output.  conn_ws_unpack_input - after the parser's input; it closes a connection whose
 * frames this front cannot take.  Both: 0; -1: the reason.
 */
void conn_ws_pack(const struct conn *, struct image_out *);
void conn_ws_pack_input(const struct conn *, struct image_out *);
int conn_ws_unpack(struct conn *, const struct image_ws *, struct err *);
int conn_ws_unpack_input(struct conn *, const struct image_ws_input *, struct err *);

#endif
