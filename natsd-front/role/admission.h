/*
 * admission - which messages are kept for a role that is not ready: it is away, or its ring is nearly full.
 * They are listed behind the ring, within a limit of which each account gets a share.
 */
#ifndef FRONT_ROLE_ADMISSION_H
#define FRONT_ROLE_ADMISSION_H

#include "natsd-front/role/peer.h"

#define LINK_BUFFER_BYTES ((size_t)128 << 20) /* nats-server's default for max_buffered_size */
#define RESERVE_BYTES ((size_t)64 << 20) /* beyond that; an account gets an eighth, and shuts no other out */

/* admission_grants - false: the message is counted, and refused if it came from another server. */
bool admission_grants(struct worker *, struct peer *, struct account *, const struct msg *);

/* admission_is_api_request - it must not take effect long after its client has given up, so it is not kept for an absent role.
 * admission_is_of_client - it comes neither from another server nor from the role itself. */
bool admission_is_api_request(const struct peer *, struct str subject);
bool admission_is_of_client(const struct peer *, const struct msg *);

#endif
