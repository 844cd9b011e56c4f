/*
 * peer_rules - what natsd-js and natsd-raft may subscribe to and publish on (faults.md rule 22):
 * the ring's other side may be hostile, so a table decides and not its good will.
 */
#ifndef FRONT_PEER_RULES_H
#define FRONT_PEER_RULES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/str.h"
#include "common/options/access.h"

/* peer_rules_sub, peer_rules_pub - role: PEER_JS or PEER_RAFT.  answer: a PUB that answers a
 * request (its tail has the ingress number): it may go to any inbox, but not into the server's own
 * names. */
bool peer_rules_sub(unsigned role, uint32_t account, struct str subject);
bool peer_rules_pub(unsigned role, uint32_t account, struct str subject, bool answer);

/* peer_rules_withhold - no role gets this message, even by a wildcard: an auth callout holds a client's credentials. */
static inline bool
peer_rules_withhold(struct str subject)
{
	return (str_eq(subject, STR(ACCESS_CALLOUT_SUBJECT)));
}

/* peer_rules_audit - it is a JetStream API request that can cause an audit event, so natsd-js is told its client. */
bool peer_rules_audit(struct str subject);

#endif
