/*
 * work - what clients do to the cluster, and how they record it in the model.
 *
 *	streams.c	the streams and consumers of a run
 *	publish.c	publishes and removals
 *	read.c		gets
 *	consume.c	pulls and acknowledgements
 *	readers.c	short-lived pull and push consumers of all kinds
 *	copies.c	dead letters, mirrors and sources
 *	counter.c, timetable.c, backup.c	counters; schedules; backups and restores
 *	inspect.c	lists, infos and monitoring reports
 *	script.c	fixed dialogues, for the other settings and requests
 *	bulk.c		many subjects, ids or consumers
 *	neighbour.c	one account's flood beside another's requests
 *	clients.c	the mix of these
 *	audit.c		progress, and the contents at the end
 *	leftovers.c	what remains when all is deleted
 *
 * All of it runs in fibers.  Beside the rules of the model (model/model.h) it checks:
 *
 *	rule		violated when
 *	corrupt		a reply shows a message that nobody has published so, or that was not asked for
 *	answered	a change is confirmed twice, although no natsd-js has crashed
 *	unanswered	a request has no reply, although nothing but restart-js has happened, or a lasting fault has settled
 *	declined	a valid request gets an error, likewise
 *	overtaken	a purge takes effect before an earlier read of its connection
 *	snapshot	a multi_last get shows no single state
 *	order		a message is delivered before an earlier one of its key is finished
 *	skipped		a consumer has passed over a message
 *	letter		a dead letter does not arrive, or arrives twice or too early
 *	copy		a mirror or source lacks a message, or has it twice or out of order
 *	delivery	a delivery contradicts the settings of its consumer, a pause or a reset
 *	counter		a total is not the sum of the increments before it, each taken once
 *	schedule	a schedule fires twice, early, never, or after its end
 *	backup		a restored stream is not a state that its original had
 *	info		a list, an info or a health report contradicts the streams
 *	script		a dialogue gets another reply than the one that it states
 *	bulk		a count, or a subject's last message, is wrong among very many
 *	reload		new options are refused, or not in force
 *	neighbour	a request takes more than NEIGHBOUR_NS beside another account's flood
 *	replicas	the copies of a stream differ in the end
 *	progress	a healthy majority does not serve in time
 *	failover	it takes more than FAILOVER_NS after a lasting fault has begun
 *	recovery	the cluster does not become whole after its faults
 *	leftover	files, subscriptions, counted bytes or memory remain
 */
#ifndef SIM_CLUSTER_WORK_H
#define SIM_CLUSTER_WORK_H

#include "tests/sim/cluster/model/model.h"
#include "tests/sim/cluster/plan.h"
#include "tests/sim/cluster/world/client.h"

#define MESSAGE_BYTES_MAX (160u << 10)
#define TTL_MAX_NS (3 * SECONDS)
#define PATIENCE_NS (2 * SECONDS)   /* of a client, for one reply */
#define LASTING_SETTLES_NS SECONDS  /* from the start of a lasting fault to the first probe */
#define FAILOVER_NS (10 * SECONDS)  /* from there to the end of one that succeeds */
#define PROGRESS_NS (20 * SECONDS)  /* within which a healthy majority serves */
#define RECOVERY_NS (90 * SECONDS)  /* within which the cluster is whole after its faults */
#define NEIGHBOUR_NS (500 * MS)
#define SHORT_SLICE_STEPS 200 /* with the features "neighbour" and "crowd" */
#define ACK_WAIT_NS SECONDS
#define MAX_DELIVER 2u		    /* of consumers with dead letters */
#define CONSUMER "C"
#define GET_ALL "{\"seq\":1,\"next_by_subj\":\">\",\"batch\":1000000}" /* a direct get */
#define STATUS_END_OF_BATCH 204u
#define STATUS_NOT_FOUND 404u

/* The API's err_code. */
enum {
	ERROR_UNAVAILABLE = 10008,
	ERROR_NO_CONSUMER = 10014,
	ERROR_NO_MESSAGE = 10037,
	ERROR_NO_STREAM = 10059,
	ERROR_WRONG_SEQUENCE = 10071,
};

enum stream_kind {
	LOG = 1 << 0,
	BUCKET = 1 << 1,
	QUEUE = 1 << 2,
	LETTERS = 1 << 3,
	MIRROR = 1 << 4,
	SOURCED = 1 << 5,
	COUNTER = 1 << 6,
	TIMETABLE = 1 << 7,
	AD_HOC = 1 << 8, /* made by a script, a restore or a flood */

	PUBLISHED = LOG | BUCKET | QUEUE,    /* the model has their histories */
	COPIED = LETTERS | MIRROR | SOURCED, /* they hold messages of their origin's history */
};

struct stream;

/* A condition that is asked again and again: NULL if it holds, or else what is wrong. */
typedef const char *condition(struct client *, struct stream *);

struct stream {
	struct stream *next;
	const char *name;
	const char *prefix; /* of its subjects, which go on with ".k" and the key */
	enum stream_kind kind;
	uint32_t account;
	unsigned keys; /* one more is left to the audit */
	unsigned replicas;
	const char *retention;
	bool in_memory, compressed;
	bool has_consumer, orders_keys;
	struct stream *letters; /* where its dead letters go; NULL */
	struct stream *origin;	/* of a COPIED one */
	const char *settings;	/* members of its configuration in place of the usual ones; NULL */
	bool refuses;		/* it is full, or has no interest, until the audit */
	bool is_private;	/* to the client that deletes it and creates it again */
	bool exists;		/* its creation was confirmed, and nobody has asked to delete it */
	uint64_t highest_seq;	/* that any client has seen */
	struct history history;
};

extern struct stream *streams; /* also the deleted ones */

/* NOLINTNEXTLINE(bugprone-macro-parentheses): s is a name that it declares */
#define EACH_STREAM(s) for (struct stream *s = streams; (s) != NULL; (s) = (s)->next)

/* ---- streams.c ---- */

void streams_create(void);
void streams_delete(void);

/* stream_add - a new one with the name and settings of this, which is not created yet. */
struct stream *stream_add(const struct stream *);

/* stream_basics - an account, keys, replicas and a storage that suit the faults of the run. */
struct stream stream_basics(const char *name, enum stream_kind, struct dice *);

/* stream_create - insists on it, and on its consumer. */
void stream_create(struct stream *);

/* stream_pick - one of those kinds that all clients share; NULL.  account: 0 for any. */
struct stream *stream_pick(struct dice *, unsigned kinds, uint32_t account);

/* stream_configure - verb: "CREATE" or "UPDATE". */
const struct reply *stream_configure(struct client *, const struct stream *, const char *verb);

/* stream_take_letters - ends `refuses`. */
void stream_take_letters(struct client *, struct stream *);

const char *stream_subject(const struct stream *, uint32_t key);

/* api_send - to "$JS.API.<operation>.<stream>".
 * api_ask - the same, and waits for the first reply; NULL: none came.
 * api_insist - repeats that until it succeeds, or fails with `harmless`.  NULL: a violation. */
struct request *api_send(struct client *, const struct stream *, const char *operation,
    const char *body);
const struct reply *api_ask(struct client *, const struct stream *, const char *operation,
    const char *body);
const struct reply *api_insist(struct client *, const struct stream *, const char *operation,
    const char *body, unsigned harmless);

static inline bool
succeeded(const struct reply *r)
{
	return (r != NULL && r->error == 0);
}

/* judge_error - for an error that only a fault can excuse.  r may be NULL, or a success. */
void judge_error(const struct stream *, const struct reply *r);

/* json_of - like text_of, and turns each ' into ". */
char *json_of(const char *format, ...) PRINTF_LIKE(1);

/* wall_text - what a right clock shows at that virtual time, in RFC 3339. */
const char *wall_text(int64_t time);

/* ---- publish.c ---- */

/*
 * message_plain - of a random size, without expectations.  message_new - adds one to the history.
 */
struct message message_plain(struct client *, uint32_t key);
struct message *message_new(struct stream *, struct message given);

/* message_payload - its `bytes`, for free(). */
char *message_payload(const struct message *);

/* publish - sends it, again if it has an id, and waits.  true: it was acknowledged. */
bool publish(struct client *, struct stream *, struct message *);

/* publish_begin - sends a plain message once, and does not wait. */
void publish_begin(struct client *, struct stream *, uint32_t key);

void op_publish(struct client *, struct stream *);
void op_burst(struct client *, struct stream *);
void op_repeat(struct client *, struct stream *);
void op_append(struct client *, struct stream *);
void op_compare_and_set(struct client *, struct stream *);
void op_batch(struct client *, struct stream *);
void op_fast_batch(struct client *, struct stream *);
void op_purge(struct client *, struct stream *);
void op_delete(struct client *, struct stream *);

/* removal_follow - records the answer to that request in the removal. */
void removal_follow(struct request *, struct removal *);

/* ---- read.c ---- */

/* stream_recognise - the message that a reply shows, which is checked; NULL after a violation. */
struct message *stream_recognise(struct stream *, const struct request *, const char *subject,
    uint64_t seq, struct str payload);

/* direct_message - the same for a reply to a direct get. */
struct message *direct_message(struct stream *, const struct request *, const struct reply *);

/* The linearizable gets.  false: no answer, or an error; *found is NULL if there is no message. */
bool read_last(struct client *, struct stream *, uint32_t key, struct message **found);
bool read_next(struct client *, struct stream *, uint64_t from_seq, struct message **found);
void read_seq(struct client *, struct stream *, uint64_t seq);

/* read_copies - sends some direct gets for the last message of a key, and does not wait. */
void read_copies(struct client *, struct stream *, uint32_t key);

/* A message as STREAM.MSG.GET shows it.  Its texts are terminated. */
struct stored {
	const struct request *request;
	uint64_t seq; /* 0: there is none */
	const char *subject, *time;
	struct str headers, payload;
};

/* read_stored - the first message from that sequence on, without the model.  false: as above. */
bool read_stored(struct client *, struct stream *, uint64_t from_seq, struct stored *);

void op_get(struct client *, struct stream *);
void op_get_last(struct client *, struct stream *);
void op_direct_get(struct client *, struct stream *);
void op_flood(struct client *, struct stream *);
void op_multi_get(struct client *, struct stream *);
void op_read_and_purge(struct client *, struct stream *); /* of a private stream */

/* ---- consume.c ---- */

/*
 * consume - one pull.  Without `reliably` some deliveries are rejected or ignored.  How many came.
 */
unsigned consume(struct client *, struct stream *, bool reliably);

void op_consume(struct client *, struct stream *);

/* The numbers in the reply subject of a delivery, from its end. */
enum ack_token { ACK_PENDING, ACK_TIME, ACK_NUMBER, ACK_SEQ, ACK_COUNT };
uint64_t ack_token(struct str subject, enum ack_token);

/* ---- readers.c ---- */

/* Each of them begins, uses, changes or ends the client's own consumer. */
void op_pull_reader(struct client *, struct stream *);
void op_push_reader(struct client *, struct stream *);
condition readers_have_all;

/* ---- copies.c ---- */

void copies_add(void);

/* copy_seen - a COPIED stream has shown a message of its origin at that sequence. */
void copy_seen(const struct stream *, struct message *, uint64_t seq, unsigned request);
condition copy_is_complete;

/* ---- counter.c, timetable.c, backup.c, script.c, neighbour.c ---- */

void op_count(struct client *, struct stream *);
condition counter_adds_up;

void op_schedule(struct client *, struct stream *);
condition timetable_is_kept;

void op_backup(struct client *, struct stream *);

void scripts_run_until(int64_t end);
void neighbour_check(void);

/* ---- bulk.c ---- */

/* Each makes a stream of its own, and works on it until the end. */
void bulk_of_subjects(int64_t end);
void bulk_of_consumers(int64_t end);

/* ---- inspect.c ---- */

void op_inspect(struct client *, struct stream *);
condition stream_is_listed, stream_is_healthy;

/* ---- clients.c ---- */

/* clients_work_until - returns when they have all finished. */
void clients_work_until(int64_t end);

/* client_operate - so many operations of the usual mix, of those that concern only this stream. */
void client_operate(struct client *, struct stream *, unsigned count);

/* ---- audit.c ---- */

void audit_await_recovery(void);

/* audit_progress - each stream takes a message, shows it and delivers, within PROGRESS_NS. */
void audit_progress(bool replicated_only);

/* audit_answers - from FAILOVER_NS after a lasting fault has begun, each request is answered within PATIENCE_NS. */
void audit_answers(const struct server *faulty, int64_t began);

void audit_contents(void);

/* ---- leftovers.c ---- */

void leftovers_note_start(void);
void leftovers_check(void);

#endif
