/*
 * consumer - one consumer of a stream (jetstream-consumers.md 11 to 22).
 *
 *	consumer.c	  made, changed, ended; its turn and its clock
 *	consumer_subject.c  where it listens
 *	consumer_keep.c	  what of it stands beside the messages of its stream, and comes back from there
 *	consumer_next.c	  which message is the next one, and how many are left
 *	consumer_pull.c	  who waits for messages, and gets them
 *	consumer_group.c  who of them is served first
 *	consumer_push.c	  those that do not wait to be asked
 *	consumer_deliver.c  a message as it leaves, and what is known of it then
 *	consumer_ack.c	  acknowledgements, and what is delivered again
 *	deliveries.c	  what is not acknowledged
 *	api_consumer.c	  what is asked on $JS.API.CONSUMER
 *
 * A turn delivers first and writes what it changed to the store then; both become visible together (common/hub/hub.h).
 */
#ifndef NATSD_JS_JETSTREAM_CONSUMER_H
#define NATSD_JS_JETSTREAM_CONSUMER_H

#include "common/base/wheel.h"
#include "natsd-js/api/ack_subject.h"
#include "natsd-js/api/consumer_config.h"
#include "natsd-js/consumer/deliveries.h"
#include "natsd-js/jetstream/jetstream_priv.h"
#include "natsd-js/jetstream/names.h"

/* A time so many ns behind another one, whatever a client has asked for. */
static inline int64_t
later(int64_t at, int64_t ns)
{
	return (ns > 0 && at > INT64_MAX - ns ? INT64_MAX : at + ns);
}

struct position { /* of one delivery: in the consumer's order, and in the stream's */
	uint64_t number, seq;
};

/* A request for messages, as long as it waits.  Times are ns of the monotonic clock. */
struct pull {
	struct pull *next;
	uint32_t thread;      /* of the front, where it came in */
	int64_t batch;	      /* messages that it still wants */
	int64_t max_bytes;    /* bytes that it still takes; 0: any number */
	int64_t expires;      /* 0: never */
	int64_t beat, beat_at; /* each so many ns it hears that we are here, and when next; 0: not */
	uint64_t given;	      /* messages that it got */
	bool no_wait;
	bool grouped;	      /* it says its group: it is no shorthand */
	unsigned priority;    /* those with less come first; PULL_LAST: without one */
	int64_t min_pending, min_ack_pending; /* only with so many; 0: with any */
	char pin[NAME_LONG];  /* which pin it knows; empty: none */
	char reply[];
};
#define PULL_LAST 10u

struct pin { /* of one client, in this life */
	char id[NAME_LONG]; /* empty: nobody has it */
	int64_t since;	    /* ns since the epoch */
	int64_t until;	    /* monotonic */
};

struct pull_asked { /* the names are those of the JSON */
	int64_t batch, expires, max_bytes, idle_heartbeat, min_pending, min_ack_pending, priority;
	bool no_wait, is_json;
	struct str group, id;
};

/* What one that delivers without being asked remembers beside that; a new life begins anew. */
struct push {
	bool heard;	 /* somebody listens on the deliver subject */
	uint64_t change; /* which is known from this one on (frame_heard) */
	int64_t beat_at;
	int64_t rate_at; /* by the rate limit all that was sent is over then */
	int64_t bytes, window, asked; /* on their way; as many may be; for so many an answer was asked */
	char flow[5];	 /* to this name; empty: none is outstanding */
};

struct replay { /* at the speed at which they came; a new life begins anew */
	uint64_t until;	 /* the last sequence that there was when it began; 0: not, or over */
	int64_t time;	 /* of the message before, ns since the epoch; 0: there was none */
	int64_t sent_at; /* when that left; monotonic */
};

#define CONSUMER_CHUNK 64u /* sequences whose deliveries stand in one value of the store */

struct js_consumer {
	struct js_consumer *next; /* of the stream, by name */
	struct js_stream *stream;
	struct consumer_config *config;
	char *name;
	uint64_t id;	 /* of this one, whatever came before under its name */
	int64_t created; /* ns since the epoch */

	struct stream_filter *filter;
	uint64_t next_seq, next_number; /* what is looked at next, and how it will be counted */
	struct position delivered, floor;
	int64_t delivered_at, acked_at; /* ns since the epoch; 0: never */
	struct deliveries open;
	uint64_t *lasts; /* last messages of their subjects, which come first; up to `resume` there is nothing else */
	uint32_t lasts_count, lasts_at;
	uint64_t resume;
	int64_t left; /* messages at or behind next_seq */
	bool left_doubtful;

	struct replay replay;
	struct push push;
	struct pin pin;
	struct pull *pulls, **pulls_end;
	unsigned waiting;
	struct js_consumer *next_hungry; /* those with somebody who waits */
	bool hungry;			 /* in the list of js->hungry */
	bool paused;			 /* when it was looked at last */
	bool limited;			 /* as much as may be is not acknowledged */

	struct wheel_timer timer;
	int64_t due;	   /* what it is set to; INT64_MAX: not set */
	int64_t active_at; /* somebody was here; both monotonic */

	struct js_consumer *next_changed;
	bool changed, pulls_changed;
	uint64_t *chunks; /* that changed */
	uint32_t chunk_count, chunk_room;
};

/* ---- consumer.c ---- */

struct js_consumer *js_consumer_find(const struct js_stream *, struct str name);
/* consumer_make - takes the configuration over.  -1: why.  consumer_change - the same, for one that is there. */
int consumer_make(struct jetstream *, struct js_stream *, struct consumer_config *, struct hub_link *,
    struct js_consumer **, struct api_failure *);
int consumer_change(struct jetstream *, struct js_consumer *, struct consumer_config *, struct hub_link *,
    struct api_failure *);
/* consumer_reset - it begins anew at that sequence, and forgets what it delivered. */
void consumer_reset(struct jetstream *, struct js_consumer *, uint64_t seq);
/* consumer_end - those who wait hear of it; all it had in the store goes, too. */
void consumer_end(struct jetstream *, struct js_consumer *, struct hub_link *);
/* consumers_let_go - what they hold of the store's stream, which is about to go.  consumers_take_up - it stays.
 * consumers_free - of a stream that has gone, with all that the store had. */
void consumers_let_go(struct js_stream *);
void consumers_take_up(struct js_stream *);
void consumers_free(struct jetstream *, struct js_stream *, struct hub_link *);
/* consumer_add - one that was made, or found in the store. */
int consumer_add(struct jetstream *, struct js_consumer *);
void consumer_free(struct jetstream *, struct js_consumer *);

bool consumer_takes(const struct js_consumer *, struct str subject);
/* consumers_see - a message was stored.  consumers_lose - some go: a store_told.  consumers_purged - they went because
 * somebody said so: consumers go on behind them, as if they had seen them. */
void consumers_see(struct jetstream *, struct js_stream *, uint64_t seq, struct str subject);
void consumers_lose(void *js_stream, uint64_t first, uint64_t last, struct str subject, enum removal);
void consumers_purged(struct jetstream *, struct js_stream *);

/* consumers_turn - whoever waits gets what there is.  In how many ms it has to be called again at the latest; -1. */
int consumers_turn(struct jetstream *, struct mono now);
/* consumer_clock - looks at all that can be due, and sets its timer anew.  consumer_due - it is to ring at that time at
 * the latest. */
void consumer_clock(struct jetstream *, struct js_consumer *, int64_t now);
void consumer_due(struct jetstream *, struct js_consumer *, int64_t at);
/* consumer_wake - there may be something for those who wait. */
void consumer_wake(struct jetstream *, struct js_consumer *);

bool consumer_is_paused(const struct js_consumer *);
bool consumer_acks(const struct js_consumer *); /* what it delivers has to be acknowledged */

/* ---- consumer_subject.c ---- */

/* consumer_slots - what comes for its subscriptions is its own.  consumer_subscribe - from the catalogue.
 * consumer_listen, consumer_listen_no_more - because of a request on that link. */
int consumer_slots(struct jetstream *, struct js_consumer *, bool add);
void consumer_subscribe(struct js_consumer *, struct hub *);
void consumer_listen(struct js_consumer *, struct hub_link *);
void consumer_listen_no_more(struct js_consumer *, struct hub_link *);

/* ---- consumer_keep.c ---- */

/* consumer_changed - it is written with the next commit.  seq: with what is known of this delivery; 0: of none. */
void consumer_changed(struct jetstream *, struct js_consumer *, uint64_t seq);
void consumers_keep(struct jetstream *);
int consumer_keep_config(struct jetstream *, struct js_consumer *, struct err *);
void consumer_forget(struct jetstream *, struct js_consumer *);
void consumers_load(struct jetstream *, struct js_stream *);

/* ---- consumer_next.c ---- */

int consumer_start(struct js_consumer *, struct err *); /* where a new one begins */
int consumer_filter(struct js_consumer *);		/* after its configuration changed; -1: no memory */
int consumer_lasts(struct js_consumer *, struct err *);	/* the list, made again */
uint64_t consumer_left(struct js_consumer *);

enum next { NEXT_MESSAGE, NEXT_NONE, NEXT_LIMIT };
struct next_message {
	struct store_message m;
	uint32_t delivery; /* from 1 on */
	bool from_lasts, from_queue;
};
/* consumer_next - the message is good until the stream changes.  consumer_not_next - nobody took it. */
enum next consumer_next(struct jetstream *, struct js_consumer *, struct next_message *);
void consumer_not_next(struct js_consumer *, const struct next_message *);

/* ---- consumer_pull.c ---- */

void consumer_pull(struct jetstream *, struct js_consumer *, const struct hub_request *, struct str body);
void consumer_serve(struct jetstream *, struct js_consumer *, int64_t now);
/* consumer_pulls_look - who is over hears so; end: there is nothing left for those who do not want to wait.
 * The next time that something is due; INT64_MAX: nothing is. */
int64_t consumer_pulls_look(struct jetstream *, struct js_consumer *, int64_t now, bool end);
void consumer_pulls_end(struct jetstream *, struct js_consumer *, const char *status);
/* consumer_unheard - nobody listens on that subject any more. */
void consumer_unheard(struct jetstream *, struct js_consumer *, struct str reply);
void consumer_add_pull(struct js_consumer *, struct pull *);

/* ---- consumer_deliver.c ---- */

struct outgoing {
	struct str subject, reply, headers, payload;
	size_t size; /* what counts for limits: all of it */
};
/* consumer_outgoing - good until the next one.  -1: no memory. */
int consumer_outgoing(struct jetstream *, struct js_consumer *, struct next_message *, struct outgoing *);
/* consumer_send - to whoever listens on `to`.  false: there is no room; a turn follows when there is some. */
bool consumer_send(struct jetstream *, const struct js_consumer *, uint32_t thread, struct str to,
    const struct outgoing *);
/* consumer_replay_begin - at once when it is not asked for.  consumer_replay_at - when this one may leave; now, if it may. */
void consumer_replay_begin(struct js_consumer *);
int64_t consumer_replay_at(struct js_consumer *, const struct next_message *, int64_t now);
void consumer_note(struct jetstream *, struct js_consumer *, const struct next_message *, int64_t now);
/* consumer_say - a status: what stands behind NATS/1.0. */
void consumer_say(struct jetstream *, const struct js_consumer *, uint32_t thread, struct str to, struct str reply,
    const char *fmt, ...) __attribute__((format(printf, 6, 7)));

/* ---- consumer_group.c ---- */

enum turn { TURN_NOW, TURN_LATER, TURN_NEVER /* it has a pin that is over */ };
/* consumer_turn_of - for a message that is at hand; pinned: it has got the pin for it, which consumer_not_pinned() takes
 * back.  consumer_add_pin - to what leaves.  -1: no memory. */
enum turn consumer_turn_of(struct jetstream *, struct js_consumer *, struct pull *, int64_t now, bool *pinned);
void consumer_not_pinned(struct js_consumer *);
int consumer_add_pin(struct jetstream *, const struct js_consumer *, struct outgoing *);
void consumer_unpin(struct jetstream *, struct js_consumer *, struct str group, const char *reason);
int64_t consumer_pin_look(struct jetstream *, struct js_consumer *, int64_t now); /* as consumer_pulls_look */
/* consumer_group_refusal - the status for what does not go with the consumer; NULL: it does. */
const char *consumer_group_refusal(struct jetstream *, struct js_consumer *, const struct pull_asked *);

/* ---- consumer_push.c ---- */

void consumer_push_begin(struct js_consumer *);
void consumer_serve_push(struct jetstream *, struct js_consumer *, int64_t now);
int64_t consumer_push_look(struct jetstream *, struct js_consumer *, int64_t now); /* as consumer_pulls_look */
void consumer_heard(struct jetstream *, struct js_consumer *, const struct frame_heard *);
void consumer_flow(struct jetstream *, struct js_consumer *, const struct hub_request *);

/* ---- consumer_ack.c ---- */

void consumer_ack(struct jetstream *, struct js_consumer *, const struct hub_request *);
struct str consumer_trimmed(struct str); /* what somebody sent, without the blanks at its ends */
/* consumer_release - this delivery is settled: the floor follows. */
void consumer_release(struct jetstream *, struct js_consumer *, struct delivery *);
int64_t consumer_wait(const struct js_consumer *, const struct delivery *); /* ns, from its last delivery on */
/* consumer_overdue - what was not acknowledged in time is delivered again.  When it has to be asked again. */
int64_t consumer_overdue(struct jetstream *, struct js_consumer *, int64_t now);
void consumer_give_up(struct jetstream *, struct js_consumer *, struct delivery *);
/* consumer_undelivered - nobody took it: it does not count, and comes again at once. */
void consumer_undelivered(struct jetstream *, struct js_consumer *, uint64_t seq);

#endif
