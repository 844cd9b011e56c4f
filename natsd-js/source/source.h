/*
 * source - a stream copies from other streams: from one mirror origin, or from several sources.
 *
 * Each is a client of the public API, as in nats-server: it asks the origin for a push consumer and
 * subscribes to its deliver subject.  So the origin may be in another account or on another server,
 * wherever imports lead.  The position changes in one commit with the copy, and flow control is
 * answered after that commit.
 *
 *	source.c	the sources of a stream, their stored state and their info
 *	source_setup.c	asks for the consumer, again and again
 *	source_copy.c	takes its messages and heartbeats
 *	source_diagnosis.c	why it copies nothing
 */
#ifndef NATSD_JS_SOURCE_SOURCE_H
#define NATSD_JS_SOURCE_SOURCE_H

#include "common/json/json_in.h"
#include "natsd-js/stream/js_stream.h"

/* sources_configure - starts and stops them by this configuration, which they borrow from now on;
 * NULL: the stream is deleted, or unloaded if it still has its store. */
void sources_configure(struct js_stream *, const struct stream_config *);

/* In a cluster only the leader copies.  sources_see - a copy with this Nats-Stream-Source was
 * committed. */
void sources_follow_standby(struct js_stream *);
void sources_see(struct js_stream *, struct str header);

/* Their positions in a snapshot (position.h), which outlast the copies.  sources_summarize - returns how many. */
uint64_t sources_summarize(const struct js_stream *, struct buf *positions);
void sources_take_summary(struct js_stream *, struct str positions);

/* The same as the member "sources" of a stream's annex. */
void sources_write_positions(struct json_out *, const struct js_stream *);
void sources_read_positions(struct js_stream *, struct json_value annex);

/*
 * For a stream that is not loaded.
 * source_name - that of struct source; it borrows from the buffer.
 * source_read_position - from a Nats-Stream-Source header; changes nothing if it is another source's.
 * source_store_detached - results as of stream_put.
 */
struct str source_name(const struct stream_source *, struct buf *);
void source_read_position(const struct stream_source *, struct str name, struct str header,
    uint64_t *seq, char identity[NAME_SHORT]);
enum result source_store_detached(struct stream *, struct str name, uint64_t seq,
    const char *identity, struct err *);

/*
 * A new mirror answers no gets for its origin until it has once caught up with it.  With replicas, a note says so.
 * sources_have_mirrored - that has happened; false without a mirror.
 */
bool sources_have_mirrored(const struct js_stream *);
void sources_set_mirrored(struct js_stream *);

/* sources_write - the member "mirror" or "sources" of stream info, if it has one. */
void sources_write(struct json_out *, const struct js_stream *, bool with_diagnosis);

/* ---- within this folder ---- */

enum source_state {
	SOURCE_SEARCHING, /* the stored messages, backwards, for its position */
	SOURCE_WAITING,	  /* until it asks for a consumer */
	SOURCE_ASKING,
	SOURCE_COPYING,
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): grouped by meaning; a stream has few */
struct source {
	struct js_stream *stream;
	const struct stream_source *config;
	bool mirror;
	struct arena memory;
	/* "<origin> <filters> <destinations>" names it across updates and in Nats-Stream-Source. */
	struct str name, origin, mapping;
	struct transform **transforms; /* one for each of the configuration's; NULL: unchanged */
	unsigned transform_count;
	struct filter_entry *direct; /* in the account's direct_mirrors */

	/* Stored, and in logs, snapshots and backups.  A mirror's position is its stream's last sequence. */
	uint64_t committed_seq;	   /* in the origin: it needs no message up to here; 0: none */
	char identity[NAME_SHORT]; /* of the origin; empty: unknown */
	bool filling;		   /* a mirror that has never caught up */

	/* Of the leader's present attempt. */
	uint64_t seq;	/* committed_seq, with the copies in flight to a replicated log */
	bool recreated; /* the origin was: it is copied from its start */
	uint64_t search_below, search_span;

	enum source_state state;
	struct timer timer;
	struct dirty dirty;
	struct endpoint *endpoints; /* the reply subject, or the deliver subject */
	struct watch origin_api;    /* of an external origin */
	bool cut_off;		    /* nobody subscribes to that API */
	char consumer[JS_NAME_MAX + 1];
	uint64_t number; /* of the consumer's last delivery */
	uint64_t lag;
	int64_t heartbeat, asked_at, heard_at; /* monotonic; 0: never */
	unsigned failures;
	unsigned silences; /* consumers that fell silent since it last caught up */
	unsigned api_level; /* that it asks for: lowered for an older origin */
	uint64_t stalled_on; /* hash of the flow control subject that the last heartbeats named */
	unsigned stalls;
	uint64_t refused_seq; /* the last one whose refusal was logged */
	char *error; /* as JSON; NULL: none */

	/* For its diagnosis. */
	char *refusal;			    /* why refused_seq was refused; NULL: none was */
	int64_t refused_wall, failing_wall; /* since when it is, and since when there is an error */
	uint64_t passed_seq;		    /* the position of the consumer in its last heartbeat */
};

#define SOURCE_TIMEOUT "timeout waiting for the origin"

uint64_t source_taken(struct source *); /* `seq`, after a mirror's has followed its stream */
void source_changed(struct source *); /* it is written with the commit */
void source_set_lag(struct source *, uint64_t messages);
void source_set_error(struct source *, struct str json);
void source_fail(struct source *, enum api_error, const char *text);
enum result source_search(struct source *); /* one slice */
struct diagnosis;
void source_diagnose(const struct source *, struct diagnosis *);
void source_write_diagnosis(struct json_out *, const struct source *); /* the member "natsd" */

void source_on_timer(struct timer *);
void source_restart(struct source *); /* soon, with a new consumer */
void source_listen(struct source *, struct str subject, const struct endpoint_ops *);
void source_delete_consumer(const struct source *);

void source_copy_from(struct source *, struct str deliver_subject);
void source_skip_to(struct source *, uint64_t seq); /* a mirror's origin has nothing up to there */

#endif
