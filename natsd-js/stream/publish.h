/*
 * publish - a message on its way into a stream.
 *
 *	ingest.c	takes it from a client, and acknowledges it
 *	publish.c	decides: the checks, in the order of nats-server
 *	message.c	records and applies the proposal
 */
#ifndef NATSD_JS_STREAM_PUBLISH_H
#define NATSD_JS_STREAM_PUBLISH_H

#include "natsd-js/stream/headers.h"
#include "natsd-js/stream/proposal.h"

enum origin {
	FROM_CLIENT,
	FROM_SERVER, /* a delete marker, a scheduled message, a dead letter */
	FROM_SOURCE, /* another stream has checked its headers */
	FROM_MIRROR, /* likewise, and it keeps its sequence and time */
	FROM_LOG,    /* the leader of the stream has decided on it */
	FROM_CATCH_UP, /* likewise, and what it displaced is gone already */
};

/* Messages of an atomic batch that are decided and not yet proposed.  Zeroed: none. */
struct in_flight {
	struct name_list subjects; /* the last struct publish of each */
	struct name_list ids;
	uint64_t count;
	uint64_t added, bytes; /* by which the stream will grow */
};

struct publish {
	struct js_stream *stream;
	enum origin origin;
	struct in_flight *before; /* NULL: it is decided alone */
	struct request *rq;	  /* keeps the progress of a long search; NULL: searches are not sliced */
	struct arena memory;	  /* for what is rewritten */
	const struct js_headers *h;
	struct proposed_message proposed;
	uint64_t duplicate;  /* sequence of the message that has its id; 0: none */
	struct str total;    /* of a counter */
	uint64_t on_subject; /* in an atomic batch: messages of its subject, with it */
	enum result search; /* publish.c: unfinished, if a check has failed for that reason */
	struct api_failure why;
	struct js_headers parsed;
};

extern const struct endpoint_ops publish_endpoint;

/* publish_begin - borrows the message; its time 0 is now.  publish_end - frees. */
void publish_begin(struct publish *, struct js_stream *, enum origin, const struct store_message *);
void publish_end(struct publish *);

/*
 * publish_decide - fills in `proposed`, or `duplicate`.
 * publish_propose - stores what was decided.
 * publish_now - both.
 * RESULT_ERROR: it is refused, see p->why.  Unfinished: nothing is stored, and the publish has to begin again later.
 */
enum result publish_decide(struct publish *);
enum result publish_propose(struct publish *);
enum result publish_now(struct publish *);

/* publish_reads_wait - reads in slices what deciding the message needs, for a fast batch, whose searches are not sliced.
 *	true: the request is deferred. */
bool publish_reads_wait(struct request *, const struct store_message *);

/* publish_derive - in place of publish_decide, for what the leader has decided. */
void publish_derive(struct publish *, bool transform);

/* publish_refuse - with an error that has no text to fill in.  -1. */
static inline int
publish_refuse(struct publish *p, enum api_error error)
{
	(void)api_fail(&p->why, error, NULL, NULL);
	return (-1);
}

/* publish_admissible - the checks that need no header: sealed, size, storage.  0; -1: p->why. */
int publish_admissible(struct publish *);

/* publish_own - publish_now for a message of the server.  A stream's first refusal is logged. */
enum result publish_own(struct js_stream *, struct str subject, struct str headers, struct str payload);

/* The reply to a publisher (ingest.c); none if the stream has no_ack. */
struct pub_ack {
	uint64_t seq;
	bool duplicate;
	struct str total, batch;
	uint64_t count;	     /* of the batch */
};
void publish_ack(const struct request *, const struct pub_ack *);
/* publish_nak - a replicated stream sends the refusal once a majority has confirmed its leader. */
void publish_nak(struct request *, const struct api_failure *);

/* message_last_used - the id and time that go with the stream's last sequence (message.c).  They are
 *	unknown while message_last_waits. */
const struct last_message *message_last_used(struct js_stream *);
struct str message_lasting_id(const struct last_message *); /* its id, unless that was erased */
bool message_last_waits(struct js_stream *); /* for the disk, from which it has to be read */
int64_t message_last_time(struct js_stream *); /* also without that record; 0: unknown */
void message_erase_id(struct js_stream *, uint64_t seq); /* of a message that was erased */
void message_restore_last(struct js_stream *, int64_t time, struct str id);

#endif
