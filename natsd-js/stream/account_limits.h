/*
 * account_limits - the limits of an account and of the server.
 *
 * The functions that return int give 0, or -1 with the reason.
 */
#ifndef NATSD_JS_STREAM_ACCOUNT_LIMITS_H
#define NATSD_JS_STREAM_ACCOUNT_LIMITS_H

#include "natsd-js/api/consumer_config.h"
#include "natsd-js/serve/account.h"

/*
 * In a container, earlier releases had a higher default for max_memory_store.  That *ceiling* replaces the present
 * default, until the server stops, once the memory streams reserve more than the default or a leader has sent more.
 *
 * js_memory_limit_open - when the lane of memory streams has been opened.
 * js_memory_limit_follow - after its reserved or used bytes have changed.
 */
void js_memory_limit_open(struct jetstream *);
void js_memory_limit_follow(struct jetstream *);

/* js_account_may_reserve - a stream of this configuration beside the account's `others` of its tier.
 * joins: it is new to that tier. */
int js_account_may_reserve(const struct js_account *, const struct stream_config *,
    const struct account_figures *others, bool joins, struct api_failure *);

/* js_server_may_reserve - on this server, for a new stream or for the update of `old`.
 * js_server_may_reserve_beside - if the server's other streams of that storage reserve so many bytes. */
int js_server_may_reserve(const struct jetstream *, const struct stream_config *,
    const struct stream_config *old, struct api_failure *);
int js_server_may_reserve_beside(const struct jetstream *, const struct stream_config *, uint64_t others,
    struct api_failure *);

/* js_account_may_store - `bytes` more in a stream of that configuration. */
int js_account_may_store(const struct js_account *, const struct stream_config *, uint64_t bytes,
    struct api_failure *);

/* js_exceeds_limit - the server's streams of that storage hold more than its limit, and take no messages. */
bool js_exceeds_limit(const struct jetstream *, enum storage);

/* js_account_has_space - storing `bytes` more reaches neither limit. */
bool js_account_has_space(const struct js_account *, enum storage, uint64_t bytes);

/* js_account_consumer_limits - what the consumers of such a stream are checked against. */
struct consumer_around js_account_consumer_limits(const struct js_account *, const struct stream_config *);

/* js_volume_limit - what file streams can have of the volume now, with the bytes that they use, whatever max_file_store allows. */
int64_t js_volume_limit(const struct jetstream *, uint64_t used);

#endif
