/*
 * support - which servers may host a consumer with a setting that consumer_natsd_only() names.
 *
 * A *plain* server would ignore the setting: a nats-server, or an earlier natsd.  A natsd meta leader keeps such a
 * consumer, its stream and the target of its dead letters away from those.  If another meta leader does not, the
 * consumer's natsd members deliver nothing, and say why.
 */
#ifndef NATSD_JS_CATALOG_SUPPORT_H
#define NATSD_JS_CATALOG_SUPPORT_H

#include "natsd-js/catalog/catalog.h"

/* support_plain_host - a server that has or is to get the asset, and is known to be plain.  0: none.  NULL is fine. */
uint64_t support_plain_host(const struct asset *);

/* support_may_have_plain_host - there is one, or a server that has not described itself to this one yet. */
bool support_may_have_plain_host(const struct asset *);

/* support_check - the servers can host a consumer of the stream with this configuration.  old: the one that it
 * replaces; may be NULL.  0; -1: why. */
int support_check(const struct asset *stream, const struct consumer_config *, const struct consumer_config *old,
    struct api_failure *);

/* support_is_needed - by a stream with this configuration.  stream: NULL if it is new. */
bool support_is_needed(const struct catalog *, const struct asset *stream, const struct stream_config *);

/* support_letter_target - the stream that takes the dead letters of such a consumer of `stream`; NULL: none. */
const struct asset *support_letter_target(const struct asset *stream, const struct consumer_config *);

#endif
