/*
 * consumer_config - how a consumer is to be: what a client says, what is made of it, and what is said no to
 * (jetstream-consumers.md 2 to 7).
 *
 * As stream_config.h: read from a request, checked against its stream, never changed from then on.
 */
#ifndef NATSD_JS_API_CONSUMER_CONFIG_H
#define NATSD_JS_API_CONSUMER_CONFIG_H

#include "natsd-js/api/stream_config.h"

enum deliver_policy { DELIVER_ALL, DELIVER_LAST, DELIVER_NEW, DELIVER_BY_START_SEQUENCE,
	DELIVER_BY_START_TIME, DELIVER_LAST_PER_SUBJECT, DELIVER_POLICIES };
enum ack_policy { ACK_NONE, ACK_ALL, ACK_EXPLICIT, ACK_FLOW_CONTROL };
enum replay_policy { REPLAY_INSTANT, REPLAY_ORIGINAL };
enum priority_policy { PRIORITY_NONE, PRIORITY_OVERFLOW, PRIORITY_PINNED_CLIENT, PRIORITY_PRIORITIZED };
enum consumer_action { CONSUMER_CREATE_OR_UPDATE, CONSUMER_CREATE, CONSUMER_UPDATE };

struct consumer_config { /* the names are those of the JSON; times in ns */
	struct arena memory;
	struct str durable_name, name, description;
	unsigned deliver_policy, ack_policy, replay_policy, priority_policy; /* enums, as above */
	uint64_t opt_start_seq, rate_limit_bps;
	struct json_when opt_start_time, pause_until;
	int64_t ack_wait, max_deliver, max_waiting, max_ack_pending, max_batch, max_expires, max_bytes;
	struct json_ints backoff;
	struct str filter_subject, sample_freq, deliver_subject, deliver_group;
	struct json_strs filter_subjects, priority_groups;
	bool flow_control, headers_only, mem_storage, direct, sourcing;
	int64_t idle_heartbeat, inactive_threshold, num_replicas, priority_timeout;
	struct json_pairs metadata;
	/* Of the request. */
	struct str stream_name;
	unsigned action; /* enum consumer_action */
	bool pedantic;	 /* what would be corrected is refused */
};

/* consumer_config_read, consumer_config_write, consumer_config_free, consumer_config_same - as those of
 * stream_config.h. */
struct consumer_config *consumer_config_read(struct str body, bool strict, struct api_failure *);
void consumer_config_free(struct consumer_config *);
void consumer_config_write(struct json_out *, const struct consumer_config *, bool told);
bool consumer_config_same(const struct consumer_config *, const struct consumer_config *);

/* consumer_config_encode - appends a body for consumer_config_read.  0; -1: no memory. */
int consumer_config_encode(struct buf *, const struct consumer_config *);

/* What it is checked against. */
struct consumer_around {
	const struct stream_config *stream;
	bool standalone;
	bool existing; /* the stream's subjects may have come to include its deliver subject */
	int64_t max_ack_pending, account_max_ack_pending; /* limits, 0: none, likewise: */
	int64_t max_request_batch;
};

/*
 * consumer_config_placed - what the subject of the request says goes with the body: stream, name, durable or
 *	not, filter.  Before the stream is looked for.  0; -1: why.
 * consumer_config_check - fills in what was left out, corrects what can be, refuses the rest.  0; -1: why.
 * consumer_config_may_replace - an update of `old`.  0; -1: why.
 */
int consumer_config_placed(struct consumer_config *, struct str subject, struct api_failure *);
int consumer_config_check(struct consumer_config *, const struct consumer_around *, struct api_failure *);
int consumer_config_may_replace(const struct consumer_config *old, const struct consumer_config *,
    struct api_failure *);

/* priority_group_valid - the name; an empty one is, too. */
bool priority_group_valid(struct str);

/* consumer_filters - one, several or none: *n of them. */
const struct str *consumer_filters(const struct consumer_config *, unsigned *n);
bool consumer_same_filters(const struct consumer_config *, const struct consumer_config *); /* in the same order */

static inline bool
consumer_is_push(const struct consumer_config *c)
{
	return (c->deliver_subject.n > 0);
}

/* consumer_is_internal - a mirror or a source reads through it. */
static inline bool
consumer_is_internal(const struct consumer_config *c)
{
	return (c->direct || c->sourcing);
}

static inline bool
consumer_exceeds(const struct consumer_config *c, const struct consumer_limits *limits)
{
	return ((limits->inactive_threshold > 0 && c->inactive_threshold > limits->inactive_threshold) ||
	    (limits->max_ack_pending > 0 && c->max_ack_pending > limits->max_ack_pending));
}

#endif
