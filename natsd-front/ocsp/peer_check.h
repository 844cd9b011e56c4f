/*
 * peer_check - the option ocsp_peer: whether any certificate of a client's chain is revoked.
 *
 * It is the last step of a handshake.  The worker sends the handshake to the main thread
 * (LOCAL_OCSP), which consults its cache and the responders, and returns it like a helper.
 */
#ifndef FRONT_OCSP_PEER_CHECK_H
#define FRONT_OCSP_PEER_CHECK_H

#include "common/options/options.h"
#include "natsd-front/ocsp/query.h"

struct peer_checks;
struct shared;
struct tls_handshake;

struct peer_checks *peer_checks_new(const struct ocsp_network *, struct shared *); /* NULL: memory */
void peer_checks_free(struct peer_checks *); /* after the workers have ended; NULL is fine */

/* peer_checks_configure - follows ocsp_cache; at the start and after each reload. */
void peer_checks_configure(struct peer_checks *, const struct options *);

/* peer_check - takes the handshake, and returns it as TLS_OK or TLS_FAILED. */
void peer_check(struct peer_checks *, struct tls_handshake *);

#endif
