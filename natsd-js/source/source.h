/*
 * source - copies messages into a stream from other streams (origins), for its mirror or its
 * sources.
 *
 * A mirror or source is a client of the public API, as in nats-server: it asks the origin for a
 * push consumer and subscribes to its deliver subject.  So the origin may be in another account or
 * on another server, wherever imports lead.  A copied message and the new position in the origin
 * are committed together, and flow control is answered after that commit.
 *
 *	source.c	the sources of a stream, their stored state and their info
 *	source_setup.c	requests the consumer, with retries
 *	source_copy.c	handles the consumer's messages and heartbeats
 *	source_diagnosis.c	explains why a source copies nothing
 */
#ifndef NATSD_JS_SOURCE_SOURCE_H
#define NATSD_JS_SOURCE_SOURCE_H

#include "common/json/json_in.h"
#include "natsd-js/stream/js_stream.h"

/* sources_configure - starts and stops the stream's sources to match the configuration, which they
 * borrow from now on.  NULL stops all, when the stream is deleted or unloaded. */
void sources_configure(struct js_stream *, const struct stream_config *);

/*
 * In a cluster, only a stream's leader copies messages from its sources.
 *
 * sources_follow_standby - restarts the sources after this server has gained or lost the stream's
 * leadership.
 *
 * sources_see - advances a source's committed position, given the Nats-Stream-Source header of a
 * copied message that was committed.
 */
void sources_follow_standby(struct js_stream *);
void sources_see(struct js_stream *, struct str header);

/* Write and read, for a Raft snapshot, how far each source has copied its origin (position.h).  The
 * headers of the copied messages tell that too, but those messages may have been removed.
 * sources_summarize returns the number of positions written. */
uint64_t sources_summarize(const struct js_stream *, struct buf *positions);
void sources_take_summary(struct js_stream *, struct str positions);

/* Write and read the sources' positions as the member "sources" of a stream's annex, the JSON
 * object with its state other than messages. */
void sources_write_positions(struct json_out *, const struct js_stream *);
void sources_read_positions(struct js_stream *, struct json_value annex);

/*
 * For a stream that is not in service, as during a restore.
 * source_name - builds in the buffer the `name` that its struct source would have.
 * source_read_position - parses a Nats-Stream-Source header, unless it is another source's.
 * source_store_detached - stores a source's position.  Returns stream_put's result.
 */
struct str source_name(const struct stream_source *, struct buf *);
void source_read_position(const struct stream_source *, struct str name, struct str header,
    uint64_t *seq, char identity[NAME_SHORT]);
enum result source_store_detached(struct stream *, struct str name, uint64_t seq,
    const char *identity, struct err *);

/*
 * A new mirror answers no direct gets for its origin until it has caught up once.  Replicas learn
 * of that from an entry in the stream's log.
 * sources_have_mirrored - whether the stream is a mirror that has caught up once.
 */
bool sources_have_mirrored(const struct js_stream *);
void sources_set_mirrored(struct js_stream *);

/* sources_write - the member "mirror" or "sources" of stream info, if it has one. */
void sources_write(struct json_out *, const struct js_stream *, bool with_diagnosis);

/* ---- within this folder ---- */

enum source_state {
	/* The source searches the stored messages backwards for the last one that it has copied. */
	SOURCE_SEARCHING,
	SOURCE_WAITING,	  /* it waits before it asks the origin for a consumer */
	SOURCE_ASKING,
	SOURCE_COPYING,
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): grouped by meaning; a stream has few */
struct source {
	struct js_stream *stream;
	const struct stream_source *config;
	bool mirror;
	struct arena memory;
	/* `name` is "<origin> <filters> <destinations>".  It identifies the source across updates
	 * and in Nats-Stream-Source. */
	struct str name, origin, mapping;
	/* One for each configured subject transform; a NULL entry leaves the subject as it is. */
	struct transform **transforms;
	unsigned transform_count;
	/* This mirror's entry in the account's table of mirrors that serve direct gets. */
	struct filter_entry *direct;

	/* Durable state, also in Raft logs, snapshots and backups.  A mirror's position is its
	 * stream's last sequence. */
	uint64_t committed_seq;	   /* origin sequence up to which copying is done; 0: none */
	char identity[NAME_SHORT]; /* the origin's Nats-Stream-Identity; empty: unknown */
	bool filling;		   /* a mirror that has never caught up */

	/* State of the current attempt to copy, on the stream's leader only. */
	/* Origin sequence up to which messages are copied, including copies that Raft has yet to
	 * commit. */
	uint64_t seq;
	bool recreated; /* the origin was deleted and created anew, so copy from its start */
	uint64_t search_below, search_span;

	enum source_state state;
	struct timer timer;
	struct dirty dirty;
	struct endpoint *endpoints; /* subscription to the API's reply, or to the deliveries */
	struct watch origin_api;    /* watches for subscribers to an external origin's API */
	bool cut_off;		    /* nobody subscribes to the external origin's API */
	char consumer[JS_NAME_MAX + 1];
	uint64_t number; /* consumer sequence of the last delivery received */
	uint64_t lag;
	/* In ns: the heartbeat interval; the monotonic times of the last request to the origin, and
	 * of its last message (0: never). */
	int64_t heartbeat, asked_at, heard_at;
	unsigned failures;
	/* How often the origin has stopped sending since the source last caught up.  Each time
	 * doubles the timeout, since on a slow link one message can take long. */
	unsigned silences;
	unsigned api_level; /* JetStream API level in its requests; lowered for an older origin */
	uint64_t stalled_on; /* hash of the flow control subject that the last heartbeats named */
	unsigned stalls;
	uint64_t refused_seq; /* origin sequence of the last message that this stream refused */
	char *error; /* the API error for stream info, as JSON; NULL: none */

	/* The remaining members serve source_diagnose. */
	char *refusal;			    /* why refused_seq was refused; NULL: none was */
	/* Wall times at which this stream first refused the origin's message refused_seq, and at
	 * which the error now shown in stream info began. */
	int64_t refused_wall, failing_wall;
	uint64_t passed_seq; /* origin sequence that the consumer's last heartbeat reported */
};

#define SOURCE_TIMEOUT "timeout waiting for the origin"

/* source_copied_seq - the sequence in the origin stream up to which messages are copied
 * (source.seq).  For a mirror, it first sets that to the mirror's own last sequence. */
uint64_t source_copied_seq(struct source *);
/* source_changed - marks the source's state as changed, so that the next commit stores it. */
void source_changed(struct source *);
void source_set_lag(struct source *, uint64_t messages);
void source_set_error(struct source *, struct str json);
void source_fail(struct source *, enum api_error, const char *text);
/* source_search - one slice of the search for the source's position in the stored messages. */
enum result source_search(struct source *);
struct diagnosis;
void source_diagnose(const struct source *, struct diagnosis *);
/* source_write_diagnosis - writes the diagnosis as the JSON member "natsd". */
void source_write_diagnosis(struct json_out *, const struct source *);

void source_on_timer(struct timer *);
void source_restart(struct source *); /* starts over soon, with a new consumer */
void source_listen(struct source *, struct str subject, const struct endpoint_ops *);
void source_delete_consumer(const struct source *);

void source_copy_from(struct source *, struct str deliver_subject);
/* source_skip_to - advances a mirror to `seq`, because its origin has no messages up to there. */
void source_skip_to(struct source *, uint64_t seq);

#endif
