/*
 * detach - takes a connection away from OpenSSL, so that an image can hold it
 * (docs/internals/restart-front.md).  The peer sees nothing of that.
 *
 * While OpenSSL serves the connection, its layer (layer.h) only follows: it notes the secrets, counts
 * the records, and keeps a copy of an incomplete one.  At the end OpenSSL seals a probe, which is never
 * sent.  If that opens with the noted secret and number, all records that were sent have earlier ones,
 * and the layer goes on in the probe's place.  So a wrong count ends the connection, and repeats no nonce.
 */
#ifndef FRONT_TLS_DETACH_H
#define FRONT_TLS_DETACH_H

#include "natsd-front/image/records.h"
#include "natsd-front/tls/tls.h"

/*
 * These three are for a connection that has a layer.
 * tls_follow_secret, tls_follow_message - for OpenSSL's callbacks for the key log and for messages.
 * tls_follow_established - when the handshake has ended.  Frees a layer that cannot serve its suite.
 */
void tls_follow_secret(const SSL *, const char *line);
void tls_follow_message(struct tls *, bool is_ours, int type, struct str message);
void tls_follow_established(struct tls *);

/* tls_can_detach - it is established, and has been followed: it has TLS 1.3, or TLS 1.2 without CBC.
 * That stays true when it is detached. */
bool tls_can_detach(const struct tls *);

/* tls_is_amid_message - of one that can: OpenSSL holds a part of a KeyUpdate, ticket or other handshake
 * message, so it cannot at this moment. */
bool tls_is_amid_message(const struct tls *);

/*
 * tls_detach - frees the SSL object.  0; -1: it cannot, or not at this moment, and OpenSSL goes on.  Also -1:
 * there is no memory or the probe was not as expected, and the connection can seal nothing any more.
 */
int tls_detach(struct tls *);

/* tls_inherit - a detached one, which seals nothing before tls_inherited_begin.  NULL: the reason. */
struct tls *tls_inherit(const struct image_tls *, struct err *);
void tls_inherited_begin(struct tls *);

#endif
