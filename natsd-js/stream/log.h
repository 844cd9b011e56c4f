/*
 * log - where the changes of a stream are logged: in the store's journal, or in a replicated log.
 *
 * A stream begins with journal_stream_log, in which a proposal takes effect at once and nothing is ever in
 * flight.  A stream that is assigned to this server gets the table of replica/.
 */
#ifndef NATSD_JS_STREAM_LOG_H
#define NATSD_JS_STREAM_LOG_H

#include "common/json/json_out.h"
#include "natsd-js/api/stream_config.h"

struct diagnosis;
struct js_stream;
struct proposal;
struct publish;
struct stream_keys_cursor;

struct stream_log_ops {
	bool assigned; /* by a meta leader, which alone updates and deletes it */

	/* propose - a message, removal or purge of a replicated stream, which comes back when it is committed.
	 * 0; -1: this server does not lead. */
	int (*propose)(struct proposal *, struct api_failure *);
	bool (*has_room)(const struct js_stream *); /* for more proposals */

	/* owns_entry - this server has decided the change that is being applied, and so announces it.
	 * leads - it is the leader, and has all that is committed. */
	bool (*owns_entry)(const struct js_stream *);
	bool (*leads)(const struct js_stream *);
	/* is_behind_meta - other members may serve consumers that this server has not heard of. */
	bool (*is_behind_meta)(const struct js_stream *);
	/* confirm_read - later replies wait until a majority has confirmed the leadership. */
	void (*confirm_read)(struct js_stream *);

	/* ---- proposals in flight ---- */
	uint64_t (*last_seq)(const struct js_stream *); /* with their messages */
	uint64_t (*proposed)(const struct js_stream *); /* the number of the last one */
	bool (*is_in_flight)(const struct js_stream *, uint64_t number);
	/* touches - they may change what the stream holds of this subject. */
	bool (*touches)(struct js_stream *, struct str subject);
	/* defers - the decision on this message depends on them.  Its request must be deferred, and is parked
	 * until more of them are applied. */
	bool (*defers)(struct publish *);

	/* expires_alone - it may remove what its own clock finds expired.
	 * log_expiry - otherwise the log orders that.  false: call again later. */
	bool (*expires_alone)(const struct js_stream *);
	bool (*log_expiry)(struct js_stream *);
	void (*log_positions)(struct js_stream *); /* of its sources */

	/* ---- for its info ---- */
	int64_t (*created)(const struct js_stream *);
	uint64_t (*consumer_count)(const struct js_stream *);
	/* requested_config - with a new retention policy that is still held back. */
	const struct stream_config *(*requested_config)(const struct js_stream *);
	void (*write_info)(struct json_out *, const struct js_stream *); /* the member "cluster" */
	/* diagnose - why its sources or, with for_consumer, a consumer on this server get nothing.  May be NULL. */
	bool (*diagnose)(const struct js_stream *, bool for_consumer, struct diagnosis *);

	/* load_consumer_logs - a slice of them, after the last consumer of a sliced load. */
	enum result (*load_consumer_logs)(struct js_stream *, struct stream_keys_cursor *);
	void (*free)(struct js_stream *); /* what is stored stays */
};

extern const struct stream_log_ops journal_stream_log;

#endif
