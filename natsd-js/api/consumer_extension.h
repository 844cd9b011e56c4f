/*
 * consumer_extension - natsd's own consumer settings.  They are metadata, which clients and
 * nats-server pass on unchanged:
 *
 *	natsd.max_deliver_policy	drop, dead_letter
 *	natsd.dead_letter		the subject of dead letters
 *	natsd.rate_limit_burst		bytes
 *	natsd.order_key			positions of subject tokens, from 1: 2 or 2,3
 */
#ifndef NATSD_JS_API_CONSUMER_EXTENSION_H
#define NATSD_JS_API_CONSUMER_EXTENSION_H

#include "natsd-js/api/consumer_config.h"

#define DEAD_LETTER_KEY "natsd.dead_letter"
#define ORDER_KEY "natsd.order_key"

enum exhaust_policy { EXHAUST_KEEP, EXHAUST_DROP, EXHAUST_DEAD_LETTER };

enum exhaust_policy consumer_exhaust_policy(const struct consumer_config *);
struct str consumer_dead_letter(const struct consumer_config *); /* empty: not set */
int64_t consumer_burst(const struct consumer_config *);		 /* 0: not set */

/* consumer_order_tokens - a bit for each token of the key, the lowest for the first.  0: not set, or not usable. */
uint32_t consumer_order_tokens(const struct consumer_config *);

/* consumer_natsd_only - the name of a setting that every server of the consumer must support (catalog/support.h);
 * NULL: it has none.  `drop` is none: a server that ignores it only keeps the message. */
const char *consumer_natsd_only(const struct consumer_config *);

/* consumer_stored_features - those of stored_feature.h that its settings use. */
unsigned consumer_stored_features(const struct consumer_config *, bool clustered);

/* consumer_extension_check - refuses a setting that is invalid or would have no effect.  0; -1. */
int consumer_extension_check(const struct consumer_config *, struct api_failure *);

#endif
