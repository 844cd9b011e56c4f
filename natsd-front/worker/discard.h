/*
 * discard - messages that the server drops on purpose without telling their sender.
 *
 * Each is counted by its reason for /metrics.  A worker logs one line a minute for each reason.
 */
#ifndef FRONT_WORKER_DISCARD_H
#define FRONT_WORKER_DISCARD_H

#include "common/base/str.h"

struct account;
struct worker;

/* D(NAME, label in /metrics, log level, explanation).  INFO: the configuration asks for it. */
/* clang-format off */
#define DISCARD_LIST(D) \
	D(SUBSCRIBER_DENIED, "subscriber_denied", INFO, "a subscriber may not receive it") \
	D(LINK_DENIED, "link_denied", INFO, "the permissions of a link forbid it") \
	D(MQTT_ISOLATION, "mqtt_isolation", INFO, "users may not receive the state of MQTT") \
	D(MAPPING_LOSS, "mapping_loss", INFO, "a weighted mapping drops it") \
	D(SLOW_SUBSCRIBER, "slow_subscriber", WARN, "a subscriber is slow, and publishers do not stall") \
	D(DISGUISED_REQUEST, "disguised_request", WARN, "it would reach a service under another name") \
	D(FOREIGN_RAFT, "foreign_raft", WARN, "it poses as Raft traffic") \
	D(RESERVED_REPLY, "reserved_reply", WARN, "its reply subject is reserved") \
	D(IMPORT_LOOP, "import_loop", WARN, "it has passed this import before, or too many") \
	D(UNKNOWN_ACCOUNT, "unknown_account", WARN, "this server does not have its account") \
	D(UNFIT_FOR_LINK, "unfit_for_link", WARN, "a link cannot carry its subject, headers or size") \
	D(UNFIT_FOR_MQTT, "unfit_for_mqtt", WARN, "an MQTT client cannot take its topic or size")
/* clang-format on */

enum discard_reason {
#define DISCARD_ENUM(NAME, ...) DISCARD_##NAME,
	DISCARD_LIST(DISCARD_ENUM)
#undef DISCARD_ENUM
	DISCARD_REASONS
};

/* discard - counts one copy of a message.  The account may be NULL.  The worker's thread. */
void discard(struct worker *, enum discard_reason, const struct account *, struct str subject);

const char *discard_label(enum discard_reason);

#endif
