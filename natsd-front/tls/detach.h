/*
 * detach - takes a TLS 1.3 connection away from OpenSSL, so that an image can hold it
 * (docs/internals/restart-front.md).
 *
 * While OpenSSL serves the connection, its layer (layer.h) only follows: it notes the secrets, counts the records,
 * and keeps a copy of an incomplete one.  OpenSSL's last record is a KeyUpdate, and the layer begins with the next
 * secret.  So the two never seal with the same key, whether or not the count was right.
 */
#ifndef FRONT_TLS_DETACH_H
#define FRONT_TLS_DETACH_H

#include "natsd-front/image/records.h"
#include "natsd-front/tls/tls.h"

/* tls_follow_secret - for the key log callback: the connection gets a layer, if it speaks TLS 1.3.
 * tls_follow_message - for the message callback of such a connection. */
void tls_follow_secret(const SSL *, const char *line);
void tls_follow_message(struct tls_layer *, bool is_ours, int type, struct str message);

/* tls_can_detach - it is established, and has been followed.  That stays true when it is detached. */
bool tls_can_detach(const struct tls *);

/* tls_is_amid_message - of one that can: OpenSSL holds a part of a KeyUpdate or ticket, so it cannot at this moment. */
bool tls_is_amid_message(const struct tls *);

/*
 * tls_detach - frees the SSL object.  What it appends to `out` must be sent in either case.  0; -1: OpenSSL goes on,
 * because the peer is in the middle of a KeyUpdate or ticket, there is no memory, or the last record was not as expected.
 */
int tls_detach(struct tls *, struct buf *out);

/* tls_inherit - a detached one, which seals nothing before tls_inherited_begin.  NULL: the reason. */
struct tls *tls_inherit(const struct image_tls *, struct err *);
void tls_inherited_begin(struct tls *);

#endif
