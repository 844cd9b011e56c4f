/*
 * conn_image - saves and restores in a hand-over what all kinds of connection have: identity,
 * counters, output and input.
 *
 * The new front first builds a connection in memory only, while no worker runs.  Nothing touches
 * the socket before conn_inherited_begin, so another front can take it over if this one fails.
 */
#ifndef FRONT_CONN_CONN_IMAGE_H
#define FRONT_CONN_CONN_IMAGE_H

#include "natsd-front/conn/conn.h"
#include "natsd-front/image/image.h"

/* conn_is_link - it is a route, gateway or leaf connection.
 * conn_is_established_link - it is one, and the exchange of INFO and CONNECT is complete. */
bool conn_is_link(const struct conn *);
bool conn_is_established_link(const struct conn *);

/* conn_tls_terms - the TLS settings that a new connection would get now from the same listener or
 * remote. */
struct tls_terms conn_tls_terms(const struct conn *);

/*
 * conn_keeping - whether the connection can be kept in a hand-over, or why not.  The old and the
 * new front both ask here.  The result does not depend on the time: once a connection is open, only
 * its end or a reload changes it.
 * conn_log_unkept - logs that the connection cannot be kept, and why.
 */
enum keeping conn_keeping(const struct conn *);
void conn_log_unkept(const struct conn *, enum keeping);

/* conn_pack - writes the hand-over records CONN, TLS, S2 and WS, and the unsent output.
 * conn_pack_input - writes the unparsed input, as the records INPUT and WS_INPUT. */
void conn_pack(const struct conn *, enum image_kind, struct image_out *);
void conn_pack_input(const struct conn *, struct image_out *);

/*
 * conn_unpack - makes a connection from a CONN record and the socket in the struct local_adopt,
 * which it takes over.  The record's address is used if the socket has none.  NULL: failed.
 * conn_unpack_end - call it after the connection's last record.  Closes the connection unless
 * conn_keeping() accepts it.  Returns 0, or -1 on error.
 */
struct conn *conn_unpack(struct worker *, struct local_adopt, const struct image_conn *, struct err *);
int conn_unpack_end(struct conn *, const struct image_conn *, struct err *);

/* conn_unpack_input - restores the unparsed input; call it after auth_unpack().  Returns 0, or -1
 * on error. */
int conn_unpack_input(struct conn *, const struct image_input *, struct err *);

/* conn_inherited_begin - starts to serve an unpacked connection, from its worker's next turn. */
void conn_inherited_begin(struct conn *);

#endif
