/*
 * proposal - the one way to change a stream or a consumer, in three steps.
 *
 *	decide	 the request's handler checks it, and fills in a proposal with everything that the
 *		 change needs, times and random values included.  Nothing changes.
 *	propose	 the proposal is recorded.  Only the log can refuse it (a full or failing disk), and
 *		 then nothing has changed.
 *	apply	 the state follows.  It cannot refuse, and reads neither clock nor chance for
 *		 anything that is stored.
 *
 * On a single server the log is the store's journal, and a proposal is applied as soon as it is in
 * the open commit.  The next decision therefore sees all proposals in flight, while the outbox hides
 * them from clients until they are durable.  Messages that are decided together before any of them
 * is proposed see each other through struct in_flight (stream/publish.h).
 *
 * In a cluster the changes of a replicated stream go into its group's log instead, and come back as
 * `committed` proposals on every member (replica/replica.h).
 *
 * Removals by limits, age and retention follow from the applied state and are not proposed.
 */
#ifndef NATSD_JS_STREAM_PROPOSAL_H
#define NATSD_JS_STREAM_PROPOSAL_H

#include "natsd-js/api/consumer_config.h"
#include "natsd-js/stream/js_stream.h"

/* P(KIND, record, apply) */
#define PROPOSAL_LIST(P)                                                                           \
	P(STREAM_CREATE, js_stream_record_create, js_stream_apply_create)                          \
	P(STREAM_UPDATE, js_stream_record_update, js_stream_apply_update)                          \
	P(STREAM_DELETE, js_stream_record_delete, js_stream_apply_delete)                          \
	P(MESSAGE, message_record, message_apply)                                                  \
	P(REMOVE, removal_record, removal_apply)                                                   \
	P(PURGE, purge_record, purge_apply)                                                        \
	P(CONSUMER_CREATE, consumer_record_config, consumer_apply_create)                          \
	P(CONSUMER_UPDATE, consumer_record_config, consumer_apply_update)                          \
	P(CONSUMER_DELETE, consumer_record_delete, consumer_apply_delete)                          \
	P(CONSUMER_RESET, consumer_record_progress, consumer_apply_reset)                          \
	P(DELIVERY, consumer_record_progress, consumer_apply_delivery)                             \
	P(ACK, consumer_record_progress, consumer_apply_ack)

#define PROPOSAL_KIND(KIND, ...) PROPOSE_##KIND,
enum proposal_kind { PROPOSAL_LIST(PROPOSAL_KIND) };
#undef PROPOSAL_KIND

enum rollup { ROLLUP_NONE, ROLLUP_SUBJECT, ROLLUP_ALL };

struct proposed_message {
	struct store_message m; /* seq: the next, or a later one in a mirror */
	struct str id;		/* its Nats-Msg-Id, also without a duplicate window */
	bool skipped;		/* no consumer has interest: it only uses up its sequence */
	bool fetched;		/* from a copy that has applied its limits */
	enum rollup rollup;
	struct str ends_schedule; /* this subject is purged with it */
	/* For a replicated log, which acknowledges it. */
	struct str sent_subject; /* before the stream's transform; empty: that did not apply */
	struct str reply, batch;
	struct str receipt; /* of a dead letter */
	uint64_t batch_seq;
	bool batch_ends;

	uint64_t previous;	  /* of its subject, for republishing */
};

struct proposed_purge {
	struct filter filter;
	uint64_t below; /* 0: any sequence */
	uint64_t keep;
};

enum ack_kind {
	ACK_ONE,
	ACK_UP_TO,
	ACK_REDELIVER, /* at once */
	ACK_RETURNED,  /* likewise, and the last delivery does not count: nobody received it */
	ACK_POSTPONE,  /* the wait for it begins at the proposal's time */
	ACK_EXHAUSTED, /* no more deliveries */
};

struct proposal {
	enum proposal_kind kind;
	bool committed;			 /* by a replicated log */
	enum result result;		 /* out; unfinished: a message or removal has failed, and is to be repeated */
	const struct frame_msg *request; /* REMOVE, PURGE: such a log answers it; may be NULL */
	int64_t time;		      /* ns since the epoch */
	struct js_stream *stream;     /* set by STREAM_CREATE, freed by STREAM_DELETE */
	struct js_consumer *consumer; /* likewise */
	union {
		struct {
			struct js_account *account;
			struct stream_config *config; /* taken over on success */
			struct stream *stored;	      /* from record to apply */
		} setup;
		struct proposed_message *message;
		struct {
			uint64_t seq;
			bool erase;
			uint64_t cut; /* from record to apply */
		} removal;
		struct {
			struct proposed_purge what;
			uint64_t purged; /* out: so far */
			bool unfinished; /* out: a task of the stream goes on with it */
		} purge;
		struct {
			struct consumer_config *config; /* taken over on success */
			struct str name;
			uint64_t id;
			int64_t created;
		} definition;
		struct {
			enum ack_kind ack;
			uint64_t seq, number; /* in the stream, and among the deliveries */
			uint32_t attempt;     /* DELIVERY: from 1 */
			uint64_t key, successor; /* DELIVERY: as in struct next_message */
		} progress;
	};
};

/* propose - records and applies.  The lane has room.  0; -1: why, and nothing has changed. */
int propose(struct proposal *, struct api_failure *);

#define PROPOSAL_STEPS(KIND, record, apply)                                                        \
	int record(struct proposal *, struct api_failure *);                                       \
	void apply(struct proposal *);
PROPOSAL_LIST(PROPOSAL_STEPS) /* for propose() alone */
#undef PROPOSAL_STEPS

#endif
