/*
 * consumer - a position in a stream, the deliveries that await an acknowledgement, and the clients
 * that wait for messages.
 *
 *	consumer.c		created, updated, reset, deleted
 *	consumer_timer.c	everything that is due, by one timer
 *	consumer_follow.c	messages come into the stream, and go; consumer_news.c: for very many consumers
 *	consumer_next.c		which message is next, and how many are left
 *	consumer_order.h	order per key
 *	consumer_deliver.c	a message leaves
 *	consumer_pull.c		waiting pull requests; consumer_group.c: which is served first
 *	consumer_push.c		flow control, heartbeats and the rate limit
 *	consumer_ack.c		acknowledgements and redelivery; consumer_exhaust.c: its end
 *	consumer_subject.c	its subscriptions and reply subjects
 *	consumer_keep.c		its state in the store
 *	consumer_info.c		its JSON; consumer_diagnosis.c: why it delivers nothing
 *	progress.h		the rules of its positions; progress_log.h: where they are logged
 *
 * Times are nanoseconds of the monotonic clock unless they say "wall".
 */
#ifndef NATSD_JS_JETSTREAM_CONSUMER_H
#define NATSD_JS_JETSTREAM_CONSUMER_H

#include "common/base/histogram.h"
#include "common/base/sort.h"
#include "natsd-js/api/ack_subject.h"
#include "natsd-js/consumer/progress_log.h"
#include "natsd-js/stream/proposal.h"

struct publish;

struct pull_body { /* the names are those of the JSON */
	int64_t batch, expires, max_bytes, idle_heartbeat, min_pending, min_ack_pending, priority;
	bool no_wait, is_json;
	struct str group, id;
};

/* A pull request while it waits. */
struct pull {
	TAILQ_ENTRY(pull) link;
	struct js_consumer *consumer;
	uint64_t id, turn;	  /* tickets: from its arrival, and from when it last queued up */
	int64_t batch, max_bytes; /* that it still takes; 0 bytes: any number */
	int64_t expires;
	uint64_t ends_after; /* no_wait: the log's `proposed` when it first found no message left */
	int64_t heartbeat, heartbeat_at;
	int64_t min_pending, min_ack_pending; /* overflow groups; 0: no condition */
	unsigned priority;		      /* the lowest is served first */
	bool no_wait, served;
	bool abandoned;	      /* its reply subject has lost its subscriber */
	bool grouped;	      /* it names a priority group */
	bool stored, changed; /* the store has it; not as it is now */
	char pin[NAME_LONG];  /* the pin that it knows; empty: none */
	struct watch watch;   /* on its reply subject */
	struct str reply;
};

struct pin {
	char id[NAME_LONG]; /* empty: no client is pinned */
	int64_t since_wall, until;
};

struct push { /* not stored: flow control and rate begin anew after a restart */
	struct watch watch;
	bool bound; /* the deliver subject has a subscriber */
	bool fresh; /* just created, and the front has not reported on that yet */
	bool unsorted; /* it has got a subscriber since its timer last ran */
	int64_t heartbeat_at, sent_at;
	double tokens; /* bytes that the rate limit allowed at tokens_at */
	int64_t tokens_at;
	bool short_of_tokens; /* a message waits for them */
	int64_t bytes, window; /* on their way; the most that may be */
	int64_t asked;	       /* of these, the outstanding flow control request covers so many */
	char flow[5];	       /* last token of its reply subject; empty: none is outstanding */
};

struct replay {		   /* at the original speed; not stored */
	uint64_t until;	   /* the last sequence when it began; 0: not, or over */
	int64_t last_wall; /* time of the message before; 0: none */
	int64_t sent_at;   /* when that left */
	int64_t due_at;	   /* when the one that was last held back may leave */
};

/* Events that only its diagnosis reads; not stored.  A `wall` of 0: there was none. */
struct hitches {
	struct {	      /* the first delivery with which it last reached max_ack_pending */
		uint64_t seq;
		int64_t wall;
	} filled;
	struct denial { /* the last delivery that permissions kept from its subscriber */
		struct position at;
		int64_t wall, since_wall;
	} denied;
	struct failed_pull { /* the last pull, if it could get nothing and no delivery has followed */
		enum { PULL_FINE, PULL_REFUSED, PULL_UNHEARD, PULL_TOO_SMALL } kind;
		int64_t wall;
		union {
			char status[64]; /* PULL_REFUSED */
			struct {	 /* PULL_TOO_SMALL: for this message */
				uint64_t seq;
				size_t size;
				int64_t max_bytes;
			};
		};
	} pull;
};

struct letter_refusal { /* the last one of a consumer's dead letters; not stored */
	int64_t logged_at, retry_at;
	char why[API_TEXT_MAX]; /* empty: all have been stored since */
};

/* deliver_policy last_per_subject: up to progress.lasts_until, only the listed sequences are delivered. */
struct lasts {
	uint64_t *seqs;
	uint64_t lost; /* a sequence that may have replaced the next one, which therefore waits; 0: none */
	uint32_t count, at;
};

struct js_consumer {
	struct jetstream *js;
	struct js_stream *stream;
	struct consumer_config *config;
	struct str name; /* terminated */
	uint64_t id;	 /* random: tells it from an earlier consumer of its name */
	int64_t created_wall;
	uint64_t blame;		 /* its key (core/blame.h) */
	const char *offline;	 /* why it can only be deleted; NULL: it is in service */
	const struct consumer_log_ops *log;
	struct replica *replica; /* the state behind that table, if it is assigned */
	struct gate *gate;	 /* NULL: it is not replicated */
	uint32_t shown_changes;	 /* counts its changes of leader, and the items that it has applied as a follower */
	bool being_saved;	 /* a backup reads its ledger, so it applies nothing while the stream is frozen */
	uint32_t offers;	 /* to the meta leader, after a restore (cluster/adopt.c) */
	struct endpoint *endpoints;
	struct filter_entry *filters; /* in the stream's tree */
	uint64_t search;	      /* the last search of that tree that found it */
	uint64_t news_next;	      /* the first of the stream's news that it has not had */

	struct progress progress; /* stored, and in its log */
	bool begins_anew;	  /* stored: an earlier copy may have served, so its deliver policy applies as of created_wall */

	/* Derived from that, the configuration and the stream. */
	struct lasts lasts;
	struct stream_filter *filter; /* made when it is needed */
	uint64_t skip_to;	      /* no message below matches; UINT64_MAX: none at all */
	struct order *order;	      /* NULL: it has no order per key */
	int64_t left, held;	      /* num_pending: from next_seq on, and below it */
	bool left_known;
	bool suspect; /* a death counts against it */
	struct {      /* until it is known: the part of it up to a sequence; 0: none */
		uint64_t upto;
		int64_t left;
	} counted;
	struct timer count_timer; /* in the background, while the rest is counted */
	uint64_t filters_hash;	  /* stored with `left` */
	uint64_t left_stored_at;  /* the stream's last sequence then */
	bool outdated;	    /* some open deliveries may be below the stream's first message */
	int64_t overdue_at; /* no delivery times out earlier */
	struct {	    /* the search for those that have */
		uint64_t from; /* 0: none is under way */
		int64_t next;
	} overdue;

	/* Of its clients and timing; a new leader begins these anew. */
	int64_t delivered_wall, acked_wall; /* 0: never */
	int64_t held_until;		    /* no deliveries before: the reply to its creation comes first */
	TAILQ_HEAD(pull_list, pull) pulls;
	uint32_t waiting, abandoned; /* all pulls; those without a subscriber */
	uint64_t tickets;
	struct pin pin;
	struct push push;
	struct replay replay;
	struct hitches hitches;
	struct letter_refusal *refusal; /* NULL: there was none */
	struct histogram *latency; /* from storing to delivery; only with sample_freq */

	struct timer timer;
	int64_t active_at;
	struct {	       /* the search for the latest deadline, before a pull consumer counts as inactive */
		uint64_t from; /* 0: none is under way */
		int64_t active_at, latest;
	} idle;
	bool paused;  /* when its timer last looked */
	bool standby; /* it does not lead: no subscriptions, no timer */
	bool limited; /* delivery stopped at max_ack_pending */

	struct dirty dirty;
	bool pulls_changed;
	bool labels_changed; /* its stored configuration has other labels than it needs */
	struct buf chunks; /* uint64_t: the chunks of `open` that changed */
	struct rewrite *rewrite; /* not NULL: the store has yet to get some chunks of replaced deliveries */
};

static inline struct js_consumer *
js_consumer_find(const struct js_stream *s, struct str name)
{
	return (name_list_find(&s->consumers, name));
}

static inline bool
consumer_is_replicated(const struct js_consumer *c)
{
	return (c->gate != NULL);
}

/*
 * consumer_is_volatile - all that it changes dies with this server.
 * consumer_begin_bypass - js_stream_begin_bypass for work on it, if it is volatile.  It may be NULL.
 */
bool consumer_config_is_volatile(const struct consumer_config *);

static inline bool
consumer_is_volatile(const struct js_consumer *c)
{
	return (c->config->mem_storage && !consumer_is_replicated(c) && consumer_config_is_volatile(c->config));
}

static inline struct stream_bypass
consumer_begin_bypass(const struct js_consumer *c)
{
	return (js_stream_begin_bypass(c != NULL && consumer_is_volatile(c) ? c->stream : NULL));
}

static inline bool
consumer_is_follower(const struct js_consumer *c)
{
	return (c->standby && consumer_is_replicated(c));
}

/* consumer_at_work - a death from now on counts against it. */
static inline void
consumer_at_work(const struct js_consumer *c, enum work work)
{
	if (c->stream->lane->forked)
		return;
	blame_track(c->blame, work);
	if (c->offline == NULL)
		blame_stage(c->name, work);
}

/* consumers_at_once - so many of a stream may be visited in one piece. */
static inline uint64_t
consumers_at_once(const struct js_stream *s)
{
	uint64_t slice = js_slice_steps(s->js->options);

	return ((slice > STEPS_SLICE_MIN ? slice : STEPS_SLICE_MIN) / 4);
}

/* ---- consumer.c ---- */

/* consumer_matches - it takes messages with this subject.  consumer_overlaps - with some that match this filter. */
bool consumer_matches(const struct js_consumer *, struct str subject);
bool consumer_overlaps(const struct js_consumer *, struct str filter);

/* consumer_new - one of the stream, at no position yet; takes the configuration over. */
struct js_consumer *consumer_new(struct js_stream *, struct str name, uint64_t id, int64_t created,
    struct consumer_config *);
void consumers_free(struct js_stream *); /* what is stored stays */

/* consumers_shed - before their stream is deleted, deletes as many as one turn could not.  Without `announce`
 * they live on at other servers. */
enum result consumers_shed(struct js_stream *, bool announce);

/* consumers_unload - stores and frees a slice of them.  With `ends` they are announced as deleted. */
enum result consumers_unload(struct js_stream *, bool ends);

/* consumer_tag - a number for a request's progress (request_save_progress), by which consumer_of_tag finds it. */
uint64_t consumer_tag(const struct js_consumer *);
struct js_consumer *consumer_of_tag(const struct js_stream *, uint64_t tag);

void consumer_set_standby(struct js_consumer *, bool);
/* consumer_propose_reset - to that sequence; 0: to its floor.  0; -1: why. */
int consumer_propose_reset(struct js_consumer *, uint64_t seq, struct api_failure *);

/* consumer_finish_reset - drops a slice of the deliveries from before a reset, for task.c. */
enum result consumer_finish_reset(struct js_consumer *);

/* consumer_moved - its positions or bounds have changed without a delivery or an acknowledgement. */
void consumer_moved(struct js_consumer *);

/* Waiting clients are told: that it is deleted; that the server shuts down. */
void consumer_announce_deletion(struct js_consumer *);
void consumers_shut_down(struct js_stream *);

/* ---- consumer_timer.c ---- */

/* consumer_due - it is looked at by that time.  consumer_wake - now, if a client waits. */
void consumer_due(struct js_consumer *, int64_t at);
void consumer_wake(struct js_consumer *);

/* consumer_leaves_fork - before work that reaches beyond its stream.  true: its lane is forked, and
 * its timer will fire on the hub's thread instead. */
bool consumer_leaves_fork(struct js_consumer *);
int64_t consumer_pause_left(const struct js_consumer *); /* 0: it is not paused */

/* ---- consumer_follow.c ---- */

/* consumers_see - a message was stored; true: one whose filter matches may be beyond it.
 * consumers_lose - one is about to go, or all are, without a subject. */
bool consumers_see(struct js_stream *, uint64_t seq, struct str subject);
void consumers_lose(struct js_stream *, uint64_t first, uint64_t last, struct str subject, enum removal);

/* consumers_are_delivering - a consumer with a waiting client has yet to deliver messages that have just arrived.
 * That ends within a few turns unless more arrive. */
bool consumers_are_delivering(const struct js_stream *);

struct stream_change {
	uint64_t first, last;
	struct str subject; /* empty: not known, or not one */
	bool arrives;	    /* else they go */
	bool purged;
	bool uncovers; /* an older message of the subject may become its last one */
};

/* consumer_follow_late - the same for one consumer, which the change need not concern. */
void consumer_follow_late(struct js_consumer *, const struct stream_change *);

/* consumer_drop_outdated - its deliveries below the stream's first message. */
enum result consumer_drop_outdated(struct js_consumer *);

/* consumers_follow_purge - after a purge, which has left no message that
 * matches if it was `complete`.  No consumer may be deleted meanwhile. */
struct purge_followers { /* zeroed at first */
	bool listed;
	struct buf list; /* struct js_consumer *: those that have yet to follow */
	bool many;	 /* too many for the list: they are found by ... */
	struct name_walk *walk;
	uint64_t first;	 /* the first sequence left that matches; 0: not looked up yet */
};
enum result consumers_follow_purge(struct js_stream *, struct purge_followers *, struct filter, bool complete);

/* consumer_track_refiltered - some of its open deliveries may not match its present filters. */
void consumer_track_refiltered(struct js_consumer *);

/* ---- consumer_news.c ---- */

/* news_add - a copy of the change, which the consumers get later.
 * news_load - the removals that some had not got before a crash; all consumers are loaded.
 * news_prefetch - before that: reads what it needs. */
void news_add(struct js_stream *, const struct stream_change *);
void news_load(struct js_stream *);
enum result news_prefetch(struct js_stream *);
bool news_is_outstanding(const struct js_stream *);
void news_free(struct js_stream *); /* what is stored stays */

/* consumer_catch_up - with its stream's news.
 * consumer_catch_up_at_once - before it gives up its deliveries, so that those that were lost are announced. */
enum result consumer_catch_up(struct js_consumer *);
void consumer_catch_up_at_once(struct js_consumer *);

static inline bool
consumer_is_behind(const struct js_consumer *c)
{
	return (c->news_next != c->stream->news_end);
}

/* ---- consumer_next.c ---- */

/* consumer_seek - it has delivered nothing, and goes on at that sequence; 0: by its deliver policy. */
void consumer_seek(struct js_consumer *, uint64_t seq);
void consumer_set_bounds(struct js_consumer *, const struct bounds *);
enum result consumer_find_start(struct js_consumer *); /* one slice of that, for task.c */

/* consumer_drop_filter - forgets what it knows of the messages ahead.  Also before the store's stream
 * is deleted. */
void consumer_drop_filter(struct js_consumer *);
void consumers_drop_filters(struct js_stream *);

/*
 * consumer_count - RESULT_OK: consumer_left is up to date, or the stream cannot be read.  Otherwise it is being
 *	counted in the background, and the consumer is woken afterwards.
 * consumer_count_for_reply - the same, and nothing is delivered between the count and the next call.
 * consumer_recount - after its position has moved, or a range of messages has gone.
 */
#define REPLY_HOLD_NS (5 * NS_PER_S) /* at most, after the last such call */
enum result consumer_count(struct js_consumer *);
enum result consumer_count_exactly(struct js_consumer *); /* with the messages that an order per key holds */
enum result consumer_count_for_reply(struct js_consumer *);
void consumer_recount(struct js_consumer *);

static inline uint64_t
consumer_left(const struct js_consumer *c)
{
	return ((c->left < 0 ? 0 : (uint64_t)c->left) + (c->held < 0 ? 0 : (uint64_t)c->held));
}

/* consumer_unacknowledged - as max_ack_pending counts them. */
static inline uint32_t
consumer_unacknowledged(const struct js_consumer *c)
{
	return (c->progress.open.open - c->progress.open.letters);
}

struct next_message {
	struct store_message m; /* borrowed until the next call on the store */
	uint32_t attempt;	/* from 1 */
	uint64_t left;		/* behind it */
	uint64_t key;		/* of a first delivery with an order per key; else 0 */
	uint64_t successor;	/* with a key: its next held message; 0: none */
};

/* consumer_next - the message to deliver.  It stays the next one until it is delivered.  RESULT_NONE: the
 * stream has ended, or `limited` is set.  After any other result but RESULT_OK, a timer of the consumer goes on. */
enum result consumer_next(struct js_consumer *, struct next_message *);
void consumer_resume(struct js_consumer *, enum result); /* timer_resume() for its timer */

/* ---- consumer_deliver.c ---- */

#define CONSUMER_SUBJECT_MAX (3 * JS_NAME_MAX + 160)

struct outgoing {
	struct next_message next;
	struct str reply, headers, payload;
	size_t size; /* as max_bytes counts it */
	char text[CONSUMER_SUBJECT_MAX];
};

/*
 * consumer_serve - delivers until nothing or nobody is left, or other consumers should have a turn.
 * consumer_deliver - one message, to that subject.  false: its delivery cannot be recorded.
 * consumer_status - "NATS/1.0 " and this.
 */
enum result consumer_serve(struct js_consumer *);
bool consumer_deliver(struct js_consumer *, struct str to, const struct outgoing *);
void consumer_status(const struct js_consumer *, struct str to, struct str reply, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/* consumer_heartbeat - sends one if *at has come, and moves *at on without drift. */
void consumer_heartbeat(const struct js_consumer *, struct str to, int64_t interval, int64_t *at);

/* ---- consumer_pull.c ---- */

void consumer_pull(struct js_consumer *, const struct request *, struct str body);
bool consumer_offer_pulls(struct js_consumer *, struct outgoing *); /* false: none took it */

/* consumer_tend_pulls - expiry and heartbeats.  at_end: no message is left for no_wait requests. */
void consumer_tend_pulls(struct js_consumer *, bool at_end);

/* consumer_end_pulls - all, with this status; pending: and what each still wanted. */
void consumer_end_pulls(struct js_consumer *, const char *status, bool pending);
void consumer_drop_pulls_to(struct js_consumer *, struct str reply);

struct pull *pull_add(struct js_consumer *, const struct pull *like); /* a copy, in its turn */
void pull_free(struct pull *);

/* ---- consumer_group.c ---- */

enum turn { TURN_NOW, TURN_LATER, TURN_NEVER /* it has a pin that is over */ };

/* consumer_turn_of - for the message at hand.  consumer_pin - it gets that message. */
enum turn consumer_turn_of(const struct js_consumer *, const struct pull *, const struct outgoing *);
void consumer_pin(struct js_consumer *, struct pull *, struct outgoing *);
void consumer_unpin(struct js_consumer *, struct str group, const char *reason);
void consumer_tend_pin(struct js_consumer *);

/* consumer_group_refusal - the status for a request that does not suit the consumer; NULL: it does. */
const char *consumer_group_refusal(struct js_consumer *, const struct pull_body *);

/* ---- consumer_push.c ---- */

void consumer_push_begin(struct js_consumer *); /* also with another deliver subject */
void consumer_sort_redeliveries(struct js_consumer *); /* if it has got a subscriber */

/* consumer_requeue - queues a slice of its open deliveries, from *from on, for task.c. */
enum result consumer_requeue(struct js_consumer *, uint64_t *from);

bool consumer_push_ready(const struct js_consumer *);
bool consumer_offer_push(struct js_consumer *, struct outgoing *); /* false: not now */
void consumer_tend_push(struct js_consumer *);
void consumer_take_flow(struct request *, void *consumer);

/* ---- consumer_ack.c, consumer_exhaust.c ---- */

void consumer_take_ack(struct request *, void *consumer);

#define OVERDUE_WALL NS_PER_S /* the stored or logged time of a delivery whose ack_wait counts as passed */

/* consumer_propose_ack - 0; -1: it cannot be recorded, and must not be confirmed. */
int consumer_propose_ack(struct js_consumer *, enum ack_kind, struct position);
int consumer_propose_overdue(struct js_consumer *, struct position); /* likewise: its ack_wait has passed */

/* consumer_ack_older - before ACK_UP_TO that position, acknowledges all but a few deliveries. */
enum result consumer_ack_older(struct js_consumer *, struct position);

void consumer_lose_delivery(struct js_consumer *, struct delivery *); /* its message is gone */
int64_t consumer_deadline(const struct js_consumer *, const struct delivery *);
void consumer_await(struct js_consumer *, struct delivery *, int64_t since_wall);
void consumer_await_retry(struct js_consumer *, struct delivery *, int64_t at); /* as LETTER_REFUSED */
enum result consumer_tend_deliveries(struct js_consumer *); /* queues those that are overdue */

/* consumer_undelivered - the front found no subscriber on `to` for that delivery. */
void consumer_undelivered(struct js_consumer *, struct str to, const struct ack_subject *);

/* consumer_is_last_attempt - max_deliver allows no further one.
 * consumer_exhaust - ends its deliveries by the consumer's policy. */
bool consumer_is_last_attempt(const struct js_consumer *, const struct delivery *);
enum result consumer_exhaust(struct js_consumer *, struct delivery *);

/* consumer_end_delivery - announces it as exhausted; with `drop` it counts as acknowledged. */
enum result consumer_end_delivery(struct js_consumer *, struct delivery *, bool drop);
struct str consumer_letter_headers(const struct js_consumer *, const struct store_message *, uint64_t deliveries,
    struct arena *);

/* consumer_retry_letter - the dead letter of that delivery was refused, and is tried again later. */
void consumer_retry_letter(struct js_consumer *, struct delivery *, size_t bytes, struct str why);

/* letter_publish - as publish_now, but a stream that would discard the message at once refuses it. */
enum result letter_publish(struct publish *);

/* ---- consumer_subject.c ---- */

void consumer_listen(struct js_consumer *);
struct str consumer_ack_subject(const struct js_consumer *, const struct next_message *,
    char text[CONSUMER_SUBJECT_MAX]);
struct str consumer_flow_subject(const struct js_consumer *, char text[CONSUMER_SUBJECT_MAX]);

/* consumer_of_delivery - by the reply subject, which it reads.  NULL: this server has none. */
struct js_consumer *consumer_of_delivery(const struct js_account *, struct str reply, struct ack_subject *);

/* consumer_subject_stream - the stream that a subject of consumer_listen names.  NULL: none. */
struct js_stream *consumer_subject_stream(const struct js_account *, struct str subject);

/* ---- consumer_keep.c ---- */

void consumer_check(const struct js_consumer *); /* ends natsd-js if its progress breaks a rule */

/* consumer_changed - it is written with the commit, and the delivery of `seq` too unless that is 0. */
void consumer_changed(struct js_consumer *, uint64_t seq);
void consumer_write_changes(struct js_consumer *);	 /* in this slice, or the commit would write those of many */
void pull_changed(struct pull *);

/* consumer_replace_deliveries - takes these over as its open ones.  The store follows in the background, so this
 *	is only for a consumer whose state is in a replicated log.
 * consumer_complete_rewrite - the store follows with the open commit.  consumer_abandon_rewrite - it does not. */
void consumer_replace_deliveries(struct js_consumer *, struct deliveries *);
void consumer_complete_rewrite(struct js_consumer *);
void consumer_abandon_rewrite(struct js_consumer *);

/* A long backlog's count is stored with the position, so that a restart need not repeat it.
 * consumer_keep_count - it is written anew, if it is such a one.  consumers_keep_counts - of all. */
#define COUNT_KEPT_EVERY 65536u /* sequences, for a consumer that does not move */
void consumer_keep_count(struct js_consumer *);
void consumers_keep_counts(struct js_stream *);
void pull_forget(const struct pull *);
void consumer_forget(struct js_consumer *); /* its stored deliveries go in slices */
void consumers_stop_forgetting(struct js_stream *); /* the rest goes at the next load */
void consumer_forget_config(const struct js_consumer *); /* if the store can; the rest goes at the next load */

/* consumer_store_detached - into a stream that is being restored: a consumer that has only its
 * definition, positions and deliveries, whose times are wall times.  0; -1: why.
 * consumer_store_deliveries - only those; each call brings all that it has of any CONSUMER_CHUNK sequences. */
#define CONSUMER_CHUNK 64u
int consumer_store_deliveries(struct stream *, struct js_consumer *, struct err *);
int consumer_store_detached(struct stream *, struct js_consumer *, uint64_t epoch, struct err *);

/* consumers_load - a slice of them and their state.
 * RESULT_ERROR: one cannot be read, and none stays loaded, since retention would ignore that one. */
struct consumers_loading { /* zeroed at first; the caller frees the table */
	unsigned stage;
	struct stream_keys_cursor cursor;
	struct id_table ids; /* of those that are loaded */
	struct js_consumer *partial; /* not NULL: its state is loaded ... */
	unsigned kind;		     /* ... up to this kind ... */
	struct stream_keys_cursor state_cursor; /* ... and key */
	struct sorting sorting;			/* of its redeliveries, after all kinds */
};
enum result consumers_load(struct js_stream *, struct consumers_loading *, struct err *);

/* ---- consumer_info.c ---- */

/* consumer_prepare_info - as consumer_count; on a follower for the position in its log.
 * consumer_info_write - the members of consumer info, after that.  The _report variant is for /jsz. */
enum result consumer_prepare_info(struct js_consumer *);
enum consumer_info_config { CONFIG_NONE, CONFIG_STORED, CONFIG_WITH_VERSIONS };
void consumer_info_write(struct json_out *, struct js_consumer *, enum consumer_info_config);
void consumer_info_write_report(struct json_out *, struct js_consumer *, enum consumer_info_config);

void consumer_reply_created(struct api_call *, struct js_consumer *); /* or updated */

/* ---- consumer_diagnosis.c ---- */

void consumer_write_diagnosis(struct json_out *, struct js_consumer *); /* the member "natsd", after its info */

/* consumer_is_stuck - whether an operator has to act.  It fills the diagnosis in either way, and counts no messages for it. */
struct diagnosis;
bool consumer_is_stuck(struct js_consumer *, struct diagnosis *);
void consumer_track_denial(struct js_consumer *, const struct ack_subject *); /* permissions have dropped that delivery */

#endif
