/*
 * peer_check - the option ocsp_peer: whether any certificate of a client's chain is revoked.
 *
 * It is the last step of a handshake.  The worker sends the handshake to the main thread
 * (LOCAL_OCSP), which consults its cache and the responders, and returns it like a helper.  The audit of an
 * inherited connection does the same (conn/cert_audit.h), but fails only if a revocation is known.
 */
#ifndef FRONT_OCSP_PEER_CHECK_H
#define FRONT_OCSP_PEER_CHECK_H

#include "natsd-front/ocsp/cache.h"

struct peer_checks;
struct tls_handshake;

/* peer_checks_new - the cache must outlive them.  NULL: no memory. */
struct peer_checks *peer_checks_new(const struct ocsp_network *, struct ocsp_cache *);
void peer_checks_free(struct peer_checks *); /* after the workers have ended; NULL is fine */

/* peer_checks_begin - the cache is loaded.  Until then checks wait, since it may know of a revocation. */
void peer_checks_begin(struct peer_checks *);

/* peer_check - takes the handshake, and returns it as TLS_OK or TLS_FAILED. */
void peer_check(struct peer_checks *, struct tls_handshake *);

#endif
