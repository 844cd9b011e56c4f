/*
 * detach - takes a TLS connection over from OpenSSL, so that a hand-over can save its state
 * (docs/internals/restart-front.md).  The peer sees nothing of that.
 *
 * While OpenSSL serves the connection, natsd's own record layer (layer.h) only notes the secrets,
 * counts the records, and keeps a copy of an incomplete one.  At the end OpenSSL encrypts a test
 * record, the probe, which is never sent.  If that decrypts with the noted secret and sequence
 * number, no sent record has used this number, and the layer continues with it.  So a wrong count
 * ends the connection, and repeats no nonce.
 */
#ifndef FRONT_TLS_DETACH_H
#define FRONT_TLS_DETACH_H

#include "natsd-front/image/records.h"
#include "natsd-front/tls/tls.h"

/*
 * While OpenSSL serves a connection, these record its secrets and sequence numbers in natsd's own
 * record layer, tls->layer, which must exist.
 *
 * tls_follow_secret - takes the TLS 1.3 secrets from OpenSSL's key log callback.
 *
 * tls_follow_message - counts the records that OpenSSL's message callback reports.
 *
 * tls_follow_established - after the handshake, derives the keys if it is TLS 1.2.  Frees the layer
 * if natsd does not implement the cipher suite.
 */
void tls_follow_secret(const SSL *, const char *line);
void tls_follow_message(struct tls *, bool is_ours, int type, struct str message);
void tls_follow_established(struct tls *);

/* tls_can_detach - whether the handshake is complete and natsd's record layer has the secrets,
 * which needs TLS 1.3, or TLS 1.2 without CBC.  It stays true after tls_detach(). */
bool tls_can_detach(const struct tls *);

/* tls_is_amid_message - OpenSSL holds a part of a KeyUpdate, ticket or other handshake message, so
 * tls_detach() would fail now.  Requires tls_can_detach(). */
bool tls_is_amid_message(const struct tls *);

/*
 * tls_detach - switches to natsd's record layer, frees the SSL object, and returns 0.  -1 if that
 * is not possible now, and OpenSSL goes on.  Also -1 without memory or if the noted keys prove
 * wrong; the connection can then send nothing more.
 */
int tls_detach(struct tls *);

/* tls_inherit - restores the TLS state that the previous front has saved.  It encrypts nothing
 * before tls_inherited_begin().  NULL: failed, see the err. */
struct tls *tls_inherit(const struct image_tls *, struct err *);
void tls_inherited_begin(struct tls *);

#endif
