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

/*
 * How a consumer, mirror or source is doing.  The status page lists all but READER_FINE as held up.
 */
enum reader_state {
	READER_FINE,
	READER_WAITS, /* a normal wait, for its client or for a matching message */
	READER_STUCK, /* an operator has to act */
};

/* Each row has a cause's name, its code in replies, and the enum reader_state that it implies.  The
 * codes are stable, and described in docs/troubleshooting.md. */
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
	int64_t since_wall; /* wall time at which the cause began; 0: unknown */
	char reason[API_TEXT_MAX + 256];
};

/* diagnose - fills in the diagnosis, truncating a long reason.  Always returns true. */
bool diagnose(struct diagnosis *, enum cause, int64_t since_wall, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

enum reader_state diagnosis_state(const struct diagnosis *);
/* diagnosis_write - writes the diagnosis as the JSON member "natsd". */
void diagnosis_write(struct json_out *, const struct diagnosis *);

/* printf helpers for a count with its noun: "1 message", "2 messages". */
#define COUNT_FMT "%" PRIu64 " %s%s"
#define COUNT_ARG(n, noun) (uint64_t)(n), (noun), (n) == 1 ? "" : "s"

/*
 * diagnosis_wall - converts a monotonic time to wall time; 0 stays 0.
 * diagnosis_round - rounds a duration down for display: to seconds, or below one to milliseconds.
 */
int64_t diagnosis_wall(const struct jetstream *, int64_t at);
int64_t diagnosis_round(int64_t ns);

/*
 * Each returns true, and fills in the diagnosis, if:
 * stream_diagnose_hang - the stream's disk does not answer, so a request might wait for ever;
 * stream_diagnose_store - the disk hangs, or the store cannot even record a delivery;
 * stream_diagnose_intake - the store takes no new messages.
 */
bool stream_diagnose_hang(const struct js_stream *, struct diagnosis *);
bool stream_diagnose_store(const struct js_stream *, struct diagnosis *);
bool stream_diagnose_intake(const struct js_stream *, struct diagnosis *);

/* stream_diagnose_filters - true if none of the filters can match a subject of the stream.  With n
 * == 0 everything matches. */
bool stream_diagnose_filters(const struct js_stream *, const struct str *filters, unsigned n, struct diagnosis *);

#endif
