/*
 * reply_path - the way back for a reply whose subscription may not have reached us yet.
 *
 * A server that sends a request through a gateway puts a prefix before a new reply subject:
 *
 *	_GR_.NUmM6c.gv6Zxj._INBOX.1		hashes of its cluster's name and of its id
 *
 * Subscribers see the subject without it.  Their reply travels with it, to that server.
 */
#ifndef FRONT_BASE_REPLY_PATH_H
#define FRONT_BASE_REPLY_PATH_H

#include "common/base/str.h"
#include "natsd-front/base/slots.h"

#define REPLY_PREFIX_BYTES 19u
#define REPLY_HASH_BYTES 6u
#define REPLY_CLUSTER_AT 5u
#define REPLY_SERVER_AT 12u
#define REPLY_PATH_MS 2000 /* by then every server knows a subscription */

struct reply_path {
	struct outlet outlet; /* of the link towards that cluster; none: there is no such link */
	char prefix[REPLY_PREFIX_BYTES];
};

static inline bool
reply_has_prefix(struct str subject)
{
	return (subject.n > REPLY_PREFIX_BYTES && memcmp(subject.p, "_GR_.", 5) == 0);
}

static inline struct str
reply_without_prefix(struct str subject)
{
	if (!reply_has_prefix(subject))
		return (subject);
	return ((struct str){ subject.p + REPLY_PREFIX_BYTES, subject.n - REPLY_PREFIX_BYTES });
}

#endif
