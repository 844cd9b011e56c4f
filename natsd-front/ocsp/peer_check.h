/*
 * peer_check - the option ocsp_peer: whether any certificate of a client's chain is revoked.
 *
 * It is the last step of a TLS handshake.  The worker sends the handshake to the main thread
 * (LOCAL_OCSP), which consults its cache and the responders, and sends it back.  A connection that
 * was handed over is checked in the same way (conn/cert_audit.h), but fails only if a revocation is
 * known.
 */
#ifndef FRONT_OCSP_PEER_CHECK_H
#define FRONT_OCSP_PEER_CHECK_H

#include "natsd-front/ocsp/cache.h"

struct peer_checks;
struct tls_handshake;

/* peer_checks_new - creates the state for OCSP checks of peers' certificates.  The ocsp_cache must
 * outlive it.  NULL: no memory. */
struct peer_checks *peer_checks_new(const struct ocsp_network *, struct ocsp_cache *);
void peer_checks_free(struct peer_checks *); /* after the workers have ended; NULL is fine */

/* peer_checks_begin - lets the OCSP checks of peer certificates run, including those that are
 * waiting.  Call it once the OCSP cache is loaded, since the cache may know of a revocation. */
void peer_checks_begin(struct peer_checks *);

/* peer_check - takes over the handshake, and sends it back to its worker with the result TLS_OK or
 * TLS_FAILED. */
void peer_check(struct peer_checks *, struct tls_handshake *);

#endif
