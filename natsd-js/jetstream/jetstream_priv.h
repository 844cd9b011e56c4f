/*
 * jetstream_priv - shared by the files of this folder and nobody else.
 *
 *	jetstream.c  the life of it, and the accounts
 *	answer.c     answers that wait until what they say is durable
 *	api.c	     $JS.API: who is asked what, and what all answers have
 *	api_stream.c api_message.c  what is asked
 *	js_stream.c  one stream: made, found again, changed, ended
 *	publish.c    a message on a subject of a stream
 *	direct.c	     messages that are read directly
 *	republish.c  messages that are published again
 *	retention.c  messages that nobody needs any more
 *	counter.h    messages that count
 *	markers.c    what is left of a subject whose last message was too old
 *	applied.c    which of them are stored and not yet answered
 *	names.c	     eight characters that stand for something
 *	consumer.h   consumers, in files of their own
 */
#ifndef NATSD_JS_JETSTREAM_PRIV_H
#define NATSD_JS_JETSTREAM_PRIV_H

#include "common/json/json_when.h"
#include "natsd-js/api/stream_config.h"
#include "natsd-js/jetstream/jetstream.h"
#include "natsd-js/store/store.h"

/* ---- who asked, and what is said ---- */

struct request { /* of the hub's, what outlives its callback */
	struct hub_link *link;
	uint64_t at, end;
	struct ingress ingress;
	uint32_t account;
	struct buf reply; /* empty: nobody wants to know */
};

struct answer {
	struct answer *next;
	struct request to;
	uint64_t ticket; /* of the store: what it says is durable with it; 0: not submitted yet */
	uint64_t verdict;
	struct buf headers, body;
	bool silent; /* the request is only finished */
	struct {	/* what is published beside it; to NULL: nothing */
		char *to;
		struct buf headers, body;
	} also;
	const struct js_stream *stored_in; /* NULL: it acknowledges no message */
	uint64_t stored_as;
};

struct answers { /* in the order of their tickets */
	struct answer *first, **end;
};

/* ---- streams ---- */

struct js_stream {
	struct js_stream *next; /* of the account */
	struct js_account *account;
	struct stream_config *config;
	struct stream *stored;
	uint64_t uid; /* of what is stored, also when that has gone */
	struct transform *transform; /* of its subjects; NULL: none */
	char last_id[JS_NAME_MAX + 1]; /* of its last message; longer ones are cut */
	struct applied *applied;       /* requests that are stored and not answered (applied.h) */
	uint32_t applied_count, applied_room;
	uint32_t applied_old; /* of these: of the life before */
	bool noted; /* in the list of js->noted */
	struct js_stream *next_noted;
	struct js_consumer *consumers; /* by name (consumer.h) */
	uint32_t consumer_count;
	uint64_t *settled; /* sequences that a consumer has done with in this turn (retention.c) */
	uint32_t settled_count, settled_room;
	struct js_stream *next_settled;
	int64_t counted_at; /* when a message came that nobody wanted; ns since the epoch, in this life */
	struct transform *republish; /* NULL: nothing is published again */
};

struct js_account {
	struct js_account *next;
	struct jetstream *js;
	uint32_t id;
	char name[ACCOUNT_NAME_MAX + 1];
	struct js_stream *streams; /* by name */
	uint64_t api_total, api_errors;
};

/* Whose a subscription is: its number comes from the stream's unique id, the same in every life. */
struct interest_slot {
	uint64_t sid; /* 0: free */
	struct js_stream *stream;
	struct js_consumer *consumer; /* it hears acknowledgements; NULL: it is of the stream itself */
};

struct jetstream {
	struct hub *hub;
	struct disk *disk;
	struct store *store; /* NULL: there is none, and nothing is answered */
	struct js_account *accounts;
	struct interest_slot *slots; /* a power of two, half of them free */
	uint32_t slot_count, slots_used;
	struct answers waiting;
	struct answer *spare; /* used again, with their memory */
	unsigned spares;
	struct js_stream *noted; /* with requests that were applied in this turn */
	struct wheel *wheel;		/* of consumers */
	struct js_consumer *hungry;	/* who waits there may get something in this turn */
	struct js_consumer *changed;	/* since the last commit */
	struct js_stream *settled;	/* with messages that may not be needed any more */
	bool more;			/* some had to leave off, so that others have their turn */
	struct buf scratch, pinned;	/* headers of a message on its way */
	const struct options *options;
};

#define SID_API 16u

/* jetstream.c */
struct js_account *js_account_of(struct jetstream *, uint32_t id);
int js_slot_add(struct jetstream *, uint64_t sid, struct js_stream *, struct js_consumer *); /* -1: no memory */
void js_slot_drop(struct jetstream *, uint64_t sid);
const struct interest_slot *js_slot_find(const struct jetstream *, uint64_t sid); /* NULL: nobody's */

/* js_name_key - under which a stream, or a consumer of one, stands among the slots, too: `in` tells those of one name apart.
 * Others may have the same. */
uint64_t js_name_key(uint64_t in, struct str name);

/* answer.c: answer_new - for the request, whose reply it takes a copy of; one that was used before, so that a message costs no
 * memory.  NULL: there is none, and the request is finished without an answer.  answer_send - when all that was put in this turn is durable.  answers_turn - that has the ticket. */
struct answer *answer_new(struct jetstream *, const struct hub_request *);
void answer_send(struct jetstream *, struct answer *);
void answers_turn(struct jetstream *, uint64_t ticket);

/* api.c */
struct api_call {
	struct jetstream *js;
	struct js_account *account;
	const struct hub_request *rq;
	struct str stream; /* its name, as the subject has it */
	struct json_out *j; /* in an object, behind its type */
	struct api_failure why;
	bool unheard; /* nobody listens there: no answer at all */
};
void api_request(struct jetstream *, const struct hub_request *);
void write_when(struct json_out *, const struct json_when *); /* the zero time when it was not said */
bool api_is_empty(struct str body); /* also an object without members */
struct js_stream *api_stream(struct api_call *); /* the one of the subject; NULL: call->why */
/* api_read_optional - a body that may be left out; what is no object or array is as good as nothing.  0; -1: call->why. */
int api_read_optional(struct api_call *, const struct json_record *, void *to, struct arena *);

/* api_stream.c, api_message.c: 0; -1: call->why. */
int api_account_info(struct api_call *);
int api_stream_create(struct api_call *);
int api_stream_update(struct api_call *);
int api_stream_info(struct api_call *);
int api_stream_names(struct api_call *);
int api_stream_list(struct api_call *);
int api_stream_delete(struct api_call *);
int api_stream_purge(struct api_call *);
int api_message_get(struct api_call *);
int api_message_delete(struct api_call *);

/* api_consumer.c: likewise. */
int api_consumer_create(struct api_call *);
int api_consumer_info(struct api_call *);
int api_consumer_names(struct api_call *);
int api_consumer_list(struct api_call *);
int api_consumer_delete(struct api_call *);
int api_consumer_pause(struct api_call *);
int api_consumer_reset(struct api_call *);
int api_consumer_unpin(struct api_call *);

/* js_stream.c */
struct js_stream *js_stream_find(struct js_account *, struct str name);
/* js_stream_create, js_stream_update - take the configuration over when they succeed.  -1: why. */
int js_stream_create(struct jetstream *, struct js_account *, struct stream_config *, struct hub_link *,
    struct js_stream **, struct api_failure *);
int js_stream_update(struct jetstream *, struct js_stream *, struct stream_config *, struct hub_link *,
    struct api_failure *);
int js_stream_delete(struct jetstream *, struct js_stream *, struct hub_link *, struct api_failure *);
int js_stream_recover(struct jetstream *, struct stream *, struct err *);
void js_stream_subscribe(struct jetstream *, struct js_stream *, struct hub *);
void js_stream_info(struct api_call *, struct js_stream *, bool details);
struct stream_limits js_stream_limits(const struct js_stream *);
/* js_again - after STORE_BUSY: what was put is written, and a checkpoint may make room.  false: that did not
 * help. */
bool js_again(struct jetstream *, enum store_result, unsigned *tries);

/* republish.c: a message that was stored is published again, with its answer.  last: the sequence that was the last one of its
 * subject. */
void republish(const struct js_stream *, const struct store_message *, uint64_t last, struct answer *);

/*
 * retention.c: retention_takes - some consumer wants a message of this subject, or it is kept anyway.
 *	retention_settled - a consumer has done with it.  retention_turn - what nobody needs any more goes.
 *	retention_sweep - the same for all that there is, when consumers or the retention changed; untaken: also what no
 *	consumer takes.
 */
bool retention_takes(const struct js_stream *, struct str subject);
void retention_settled(struct jetstream *, struct js_stream *, uint64_t seq);
void retention_turn(struct jetstream *);
void retention_sweep(struct jetstream *, struct js_stream *, bool untaken);

/* markers.c: what is too old goes, and markers come. */
void stream_expire_marked(struct jetstream *, struct js_stream *, int64_t now);

/* publish.c: js_publish_failed - it could not be stored after all, which is found out before it is acknowledged. */
void js_publish(struct jetstream *, struct js_stream *, const struct hub_request *);
/* js_publish_own - of the server itself: nobody waits for an answer. */
void js_publish_own(struct jetstream *, struct js_stream *, struct str subject, struct str headers);
void js_publish_failed(struct jetstream *, const struct js_stream *, uint64_t seq);

#endif
