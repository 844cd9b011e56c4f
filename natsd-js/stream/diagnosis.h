/*
 * diagnosis - why a consumer, mirror or source makes no progress: a code and one sentence.
 *
 *	consumer/consumer_diagnosis.c	decides for a consumer; source/source_diagnosis.c: for a mirror or source
 *	replica/replica_diagnosis.c	what the members of their groups add to that
 *	admin/api_diagnosis.c		the request, and the answer when no leader can give one
 *
 * It is made on request, and changes nothing.  Each function that looks for causes returns true, with the
 * diagnosis filled in, if it has found one.
 */
#ifndef NATSD_JS_STREAM_DIAGNOSIS_H
#define NATSD_JS_STREAM_DIAGNOSIS_H

#include <inttypes.h>

#include "natsd-js/stream/js_stream.h"

/* The codes are stable, and described in docs/troubleshooting.md.  true: the status page lists it as held up. */
#define CAUSE_LIST(C)						\
	C(OFFLINE, "offline", true)				\
	C(NO_QUORUM, "no_quorum", true)				\
	C(STREAM_NO_QUORUM, "stream_no_quorum", true)		\
	C(UNSUPPORTED, "unsupported", true)			\
	C(FOLLOWER, "follower", false)				\
	C(CATCHING_UP, "catching_up", true)			\
	C(DISK_FULL, "disk_full", true)				\
	C(DISK_STALLED, "disk_stalled", true)			\
	C(DISK_ERROR, "disk_error", true)			\
	C(PAUSED, "paused", true)				\
	C(BUSY, "busy", false)					\
	C(PERMISSION_DENIED, "permission_denied", true)		\
	C(KEYS_IN_USE, "order_key", true)			\
	C(NO_SUBSCRIBER, "no_subscriber", true)			\
	C(FLOW_CONTROL, "flow_control", true)			\
	C(MAX_ACK_PENDING, "max_ack_pending", true)		\
	C(MAX_BYTES, "max_bytes_too_small", true)		\
	C(PULL_REFUSED, "pull_refused", true)			\
	C(NO_PULL, "no_pull", true)				\
	C(PINNED, "pinned_elsewhere", true)			\
	C(OVERFLOW, "below_overflow", true)			\
	C(RATE_LIMIT, "rate_limit", false)			\
	C(REPLAY, "replay_timing", false)			\
	C(DELIVERING, "delivering", false)			\
	C(DEAD_LETTER, "dead_letter_waits", true)		\
	C(AWAITING_ACK, "awaiting_ack", false)			\
	C(EXHAUSTED, "deliveries_used_up", true)		\
	C(FILTER_MISMATCH, "filter_cannot_match", true)		\
	C(FUTURE_START, "start_in_future", true)		\
	C(STREAM_EMPTY, "stream_empty", false)			\
	C(NO_MATCH, "filter_matches_nothing", true)		\
	C(CAUGHT_UP, "caught_up", false)			\
	C(ORIGIN_MISSING, "origin_missing", true)		\
	C(ORIGIN_UNREACHABLE, "origin_unreachable", true)	\
	C(ORIGIN_REFUSES, "origin_refuses", true)		\
	C(DESTINATION_REFUSES, "destination_refuses", true)	\
	C(STARTING, "starting", false)				\
	C(COPYING, "copying", false)

#define CAUSE_ENUM(NAME, ...) CAUSE_##NAME,
enum cause { CAUSE_LIST(CAUSE_ENUM) };
#undef CAUSE_ENUM

struct diagnosis {
	enum cause cause;
	int64_t since_wall; /* 0: not known */
	char reason[API_TEXT_MAX + 256];
};

/* diagnose - fills it in; a long reason is cut.  true. */
bool diagnose(struct diagnosis *, enum cause, int64_t since_wall, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

void diagnosis_write(struct json_out *, const struct diagnosis *); /* the member "natsd" */

/* For reasons: "1 message", "2 messages". */
#define COUNT_FMT "%" PRIu64 " %s%s"
#define COUNT_ARG(n, noun) (uint64_t)(n), (noun), (n) == 1 ? "" : "s"

/* diagnosis_wall - of a time of the monotonic clock; 0 stays 0.  diagnosis_round - a duration, for a reader. */
int64_t diagnosis_wall(const struct jetstream *, int64_t at);
int64_t diagnosis_round(int64_t ns);

/*
 * stream_diagnose_hang - its disk does not answer, so that a request of the stream might wait for ever.
 * stream_diagnose_store - that, or its store can record nothing, not even a delivery.
 * stream_diagnose_intake - its store takes no new messages.
 */
bool stream_diagnose_hang(const struct js_stream *, struct diagnosis *);
bool stream_diagnose_store(const struct js_stream *, struct diagnosis *);
bool stream_diagnose_intake(const struct js_stream *, struct diagnosis *);

/* stream_diagnose_filters - none of them can match a subject that the stream takes.  No filter matches all. */
bool stream_diagnose_filters(const struct js_stream *, const struct str *filters, unsigned n, struct diagnosis *);

#endif
