/*
 * admission - decides which messages are kept for natsd-js or natsd-raft while it is down or its
 * ring is nearly full.  They wait in the front's memory, up to a limit of which each account gets a
 * share.
 */
#ifndef FRONT_ROLE_ADMISSION_H
#define FRONT_ROLE_ADMISSION_H

#include "natsd-front/role/peer.h"

/* bytes that may wait for natsd-js; nats-server's default for max_buffered_size */
#define LINK_BUFFER_BYTES ((size_t)128 << 20)
/* Extra bytes of messages that may wait for natsd-js once the normal limit, LINK_BUFFER_BYTES, is
 * reached.  Each account may use an eighth of them, so that none can shut out the others. */
#define RESERVE_BYTES ((size_t)64 << 20)

/* admission_grants - whether the message may be queued.  One that finds no room is counted as
 * dropped; if it came from another server for natsd-js, its sender gets an error reply. */
bool admission_grants(struct worker *, struct peer *, struct account *, const struct msg *);

/*
 * admission_is_api_request - whether the subject is that of an API request.  These are not kept
 * while the role is down, since they must not take effect long after the client has given up.
 * admission_is_of_client - the message comes neither from another server nor from the role itself.
 */
bool admission_is_api_request(const struct peer *, struct str subject);
bool admission_is_of_client(const struct peer *, const struct msg *);

#endif
