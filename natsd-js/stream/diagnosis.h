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

/* The status page lists all as held up that are not fine. */
enum reader_state {
	READER_FINE,
	READER_WAITS, /* as it may in a healthy system: for its client, or for a message that matches */
	READER_STUCK, /* an operator has to act */
};

/* The codes are stable, and described in docs/troubleshooting.md. */
#define CAUSE_LIST(C)						\
	C(OFFLINE, "offline", STUCK)				\
	C(NO_QUORUM, "no_quorum", STUCK)			\
	C(STREAM_NO_QUORUM, "stream_no_quorum", STUCK)		\
	C(UNSUPPORTED, "unsupported", STUCK)			\
	C(FOLLOWER, "follower", FINE)				\
	C(CATCHING_UP, "catching_up", WAITS)			\
	C(DISK_FULL, "disk_full", STUCK)			\
	C(DISK_STALLED, "disk_stalled", STUCK)			\
	C(DISK_ERROR, "disk_error", STUCK)			\
	C(PAUSED, "paused", WAITS)				\
	C(BUSY, "busy", FINE)					\
	C(PERMISSION_DENIED, "permission_denied", STUCK)	\
	C(KEYS_IN_USE, "order_key", WAITS)			\
	C(NO_SUBSCRIBER, "no_subscriber", STUCK)		\
	C(FLOW_CONTROL, "flow_control", STUCK)			\
	C(MAX_ACK_PENDING, "max_ack_pending", STUCK)		\
	C(MAX_BYTES, "max_bytes_too_small", STUCK)		\
	C(PULL_REFUSED, "pull_refused", STUCK)			\
	C(NO_PULL, "no_pull", STUCK)				\
	C(PINNED, "pinned_elsewhere", WAITS)			\
	C(OVERFLOW, "below_overflow", WAITS)			\
	C(RATE_LIMIT, "rate_limit", FINE)			\
	C(REPLAY, "replay_timing", FINE)			\
	C(DELIVERING, "delivering", FINE)			\
	C(DEAD_LETTER, "dead_letter_waits", STUCK)		\
	C(AWAITING_ACK, "awaiting_ack", FINE)			\
	C(EXHAUSTED, "deliveries_used_up", WAITS)		\
	C(FILTER_MISMATCH, "filter_cannot_match", WAITS)	\
	C(FUTURE_START, "start_in_future", WAITS)		\
	C(STREAM_EMPTY, "stream_empty", FINE)			\
	C(NO_MATCH, "filter_matches_nothing", WAITS)		\
	C(CAUGHT_UP, "caught_up", FINE)				\
	C(ORIGIN_MISSING, "origin_missing", STUCK)		\
	C(ORIGIN_UNREACHABLE, "origin_unreachable", STUCK)	\
	C(ORIGIN_REFUSES, "origin_refuses", STUCK)		\
	C(DESTINATION_REFUSES, "destination_refuses", STUCK)	\
	C(STARTING, "starting", FINE)				\
	C(COPYING, "copying", FINE)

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

enum reader_state diagnosis_state(const struct diagnosis *);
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
