/*
 * conn_image - what all kinds of connection have in an image: identity, counters, output and input.
 *
 * An inherited connection is built in memory only.  Nothing touches its socket before conn_inherited_begin,
 * so another front can still take it over.  No worker runs meanwhile.
 */
#ifndef FRONT_CONN_CONN_IMAGE_H
#define FRONT_CONN_CONN_IMAGE_H

#include "natsd-front/conn/conn.h"
#include "natsd-front/image/image.h"

/* conn_is_link - its peer is to be a server.  conn_is_established_link - and the greeting is over. */
bool conn_is_link(const struct conn *);
bool conn_is_established_link(const struct conn *);

/* conn_tls_terms - those that a new connection of the same origin would have to meet. */
struct tls_terms conn_tls_terms(const struct conn *);

/*
 * conn_keeping - the one decision of a hand-over, for the old front's count and for the successor's adoption.  It is no
 * new login, and does not depend on the time: once a connection is open, only its end or a reload changes the result.
 * conn_log_unkept - names the connection and that result in the log.
 */
enum keeping conn_keeping(const struct conn *);
void conn_log_unkept(const struct conn *, enum keeping);

/* conn_pack - CONN, its output, TLS, S2 and WS.  conn_pack_input - INPUT and WS_INPUT. */
void conn_pack(const struct conn *, enum image_kind, struct image_out *);
void conn_pack_input(const struct conn *, struct image_out *);

/* conn_unpack - takes the socket over.  The carried address is used if the adoption has none.  NULL: the reason.
 * conn_unpack_end - after its last part.  Closes it unless conn_keeping() agrees.  0; -1: the reason. */
struct conn *conn_unpack(struct worker *, struct local_adopt, const struct image_conn *, struct err *);
int conn_unpack_end(struct conn *, const struct image_conn *, struct err *);

/* conn_unpack_input - after its login.  0; -1: the reason. */
int conn_unpack_input(struct conn *, const struct image_input *, struct err *);

/* conn_inherited_begin - this front serves it from its worker's next turn on. */
void conn_inherited_begin(struct conn *);

#endif
