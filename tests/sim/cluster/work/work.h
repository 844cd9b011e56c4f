/*
 * work - what clients do to the cluster, and how they record it in the model.
 *
 *	streams.c	the streams and consumers of a run
 *	subjects.c	their subjects
 *	publish.c	publishes and removals
 *	read.c		gets
 *	recognise.c	which message a reply shows
 *	judge.c		the rules for any single reply
 *	consume.c	pulls and acknowledgements
 *	readers.c	short-lived pull and push consumers of all kinds
 *	copies.c	dead letters, mirrors and sources
 *	counter.c, timetable.c, backup.c	counters; schedules; backups and restores
 *	limits.c	a stream at its limits
 *	outgrow.c	a stream that fills its disk
 *	inspect.c	lists, infos and monitoring reports
 *	script.c	fixed dialogues, for the other settings and requests
 *	bulk.c		many subjects, ids or consumers
 *	neighbour.c	one account's flood beside another's requests
 *	amnesia.c	a memory stream that is scaled while it may lose all copies
 *	stranded.c	clients of a server that is cut off
 *	clients.c	the mix of these
 *	healing.c	when the cluster is whole again
 *	audit.c		progress, and the contents at the end
 *	replicas.c	the comparison of copies
 *	leftovers.c	what remains when all is deleted
 *
 * All of it runs in fibers.  world/rules.h lists the rules.
 */
#ifndef SIM_CLUSTER_WORK_H
#define SIM_CLUSTER_WORK_H

#include "tests/sim/cluster/model/consumer.h"
#include "tests/sim/cluster/plan.h"
#include "tests/sim/cluster/world/client.h"

#define MESSAGE_BYTES_MAX (160u << 10)
#define TTL_MAX_NS (3 * SECONDS)
#define PATIENCE_NS (2 * SECONDS)   /* of a client, for one reply */
#define LASTING_SETTLES_NS SECONDS  /* from the start of a lasting fault to the first probe */
#define FAILOVER_NS (10 * SECONDS)  /* from there to the end of one that succeeds */
#define PROGRESS_NS (20 * SECONDS)  /* within which a healthy majority serves */
#define RECOVERY_NS (90 * SECONDS)  /* within which the cluster is whole after its faults */
#define STALE_NS (500 * MS)	    /* by which a healthy copy is behind at most */
#define NEIGHBOUR_NS (500 * MS)
#define SHORT_SLICE_STEPS 200 /* with the features "neighbour" and "crowd" */
#define ACK_WAIT_NS SECONDS
#define MAX_DELIVER 2u		    /* of consumers with dead letters */
#define CONSUMER "C"
#define GET_ALL "{\"seq\":1,\"next_by_subj\":\">\",\"batch\":1000000}" /* a direct get */
#define STATUS_END_OF_BATCH 204u
#define STATUS_NOT_FOUND 404u
#define STATUS_EXPIRED 408u

/* The API's err_code. */
enum {
	ERROR_UNAVAILABLE = 10008,
	ERROR_NO_CONSUMER = 10014,
	ERROR_NO_MESSAGE = 10037,
	ERROR_NO_SEQUENCE = 10043,
	ERROR_NO_STREAM = 10059,
	ERROR_WRONG_SEQUENCE = 10071,
	ERROR_STORE_FAILED = 10077, /* also for a limit under discard: new */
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
	unsigned number;    /* of the run */
	const char *prefix; /* of its subjects, which have one more token for the key */
	enum stream_kind kind;
	uint32_t account;
	unsigned keys; /* see enum extra_key */
	unsigned replicas;
	bool was_alone; /* it has had, or was asked to have, only one */
	unsigned unconfirmed_shrinks; /* updates that were to take it from more than three replicas */
	const char *deleted_consumers; /* " <name> " for each whose deletion was confirmed; NULL */
	int64_t max_age_ns;
	const char *retention;
	bool in_memory, compressed;
	bool has_consumer, orders_keys;
	struct consumer *consumer; /* its settings and deliveries */
	struct stream *letters; /* where its dead letters go; NULL */
	struct stream *origin;	/* of a COPIED one */
	struct stream *mirror;	/* NULL */
	uint64_t read_up_to;	/* of a source: its copies up to this sequence of the origin were read, and may be purged */
	uint64_t ready_seq;	/* of a mirror: it has this one before it answers for its origin */
	const char *settings;	/* members of its configuration in place of the usual ones; NULL */
	bool refuses;		/* it is full, or has no interest, until the audit */
	bool lacks_direct;	/* it has no allow_direct yet */
	bool is_private;	/* to the client that creates it; others leave it alone */
	bool exists;		/* its creation was confirmed, and nobody has asked to delete it */
	int64_t created_at;	/* when that confirmation came */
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

/* stream_derive - makes it the COPIED stream of that origin. */
void stream_derive(struct stream *, struct stream *origin);

/* streams_note_copy - that server has one of the named stream. */
void streams_note_copy(const struct server *, struct str account, struct str stream);

/* stream_basics - an account, keys, replicas and a storage that suit the faults of the run. */
struct stream stream_basics(const char *name, enum stream_kind, struct dice *);

/* stream_create - insists on it, and on its consumer. */
void stream_create(struct stream *);

/* stream_pick - one of those kinds that all clients share; NULL.  account: 0 for any. */
struct stream *stream_pick(struct dice *, unsigned kinds, uint32_t account);

/* stream_configure - verb: "CREATE" or "UPDATE". */
const struct reply *stream_configure(struct client *, struct stream *, const char *verb);

/* streams_allow_direct - ends `lacks_direct`. */
void streams_allow_direct(void);

/* stream_take_letters - ends `refuses`. */
void stream_take_letters(struct client *, struct stream *);

/* api_send - to "$JS.API.<operation>.<stream>".
 * api_ask - the same, and waits for the first reply; NULL: none came.
 * api_insist - repeats that until it succeeds, or fails with `harmless`. */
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

/* json_of - like text_of, and turns each ' into ". */
char *json_of(const char *format, ...) PRINTF_LIKE(1);

/* wall_text - what a right clock shows at that virtual time, in RFC 3339.  wall_parse - the reverse. */
const char *wall_text(int64_t time);
int64_t wall_parse(const char *text);

/* ---- subjects.c ---- */

/* The keys from a stream's `keys` on.  No filter can name the last two alone, since their tokens are wildcards. */
enum extra_key { AUDIT_KEY, STAR_KEY, ARROW_KEY, EXTRA_KEYS };

/* stream_subject - for ANY_KEY, the filter for all of them. */
const char *stream_subject(const struct stream *, uint32_t key);

/* stream_prefix - the one for a new stream. */
const char *stream_prefix(const struct stream *);

/* key_position - of the key among the tokens, from 1. */
unsigned key_position(const struct stream *);

/* choose_key - one to publish to. */
uint32_t choose_key(const struct stream *, struct dice *);

/* ---- judge.c ---- */

/* request_servers - those on which a request depends, beside the ones that have its stream. */
unsigned request_servers(const struct request *);

/* request_is_troubled - whether a fault with one of those harms can have affected it since then. */
bool request_is_troubled(const struct request *, unsigned harms, int64_t since);

/* judge_error - only a fault excuses one.  The reply may be NULL, or a success. */
void judge_error(const struct reply *);

/* judge_wait - for a client's after_wait: only a fault excuses a time-out. */
void judge_wait(const struct request *, bool has_timed_out);

/* judge_log - replication repairs a copy that a mistake has spoilt, and leaves only this trace. */
void judge_log(const struct program *, struct str line);

/* judge_majority - the request has got `what`, which needs a majority if its stream has replicas. */
void judge_majority(const struct request *, const char *what);

/* ---- recognise.c ---- */

/* A message as a reply shows it.  Its texts are terminated. */
struct stored {
	const struct request *request;
	uint64_t seq; /* 0: there is none */
	int64_t time;
	const char *subject;
	const char *headers; /* "Key: value\r\n" for each, without those that only the reply adds */
	struct str payload;
};

struct stored stored_from_get(const struct reply *);
struct stored stored_from_direct_get(const struct reply *);
struct stored stored_from_delivery(const struct reply *);

/* stored_header - the last of that key; "". */
const char *stored_header(const struct stored *, const char *key);

/* stored_size - the bytes that the stream counts for it. */
uint64_t stored_size(const struct stream *, const struct stored *);

/* stream_recognise - the message that it shows, after a check of all its parts.
 * direct_message - the same for a reply to a direct get, which may come from the stream's mirror. */
struct message *stream_recognise(struct stream *, const struct stored *);
struct message *direct_message(struct stream *, const struct reply *);
bool is_from_mirror(const struct stream *, const struct reply *);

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

/* make_room - purges the key of a message that has exceeded a limit, or the oldest message.  false: that has failed. */
bool make_room(struct client *, struct stream *, const struct message *refused);

/* judge_late_success - for on_reply: a request that was refused must not succeed later. */
void judge_late_success(struct request *, const struct reply *);

/* removal_follow - records the answer to that request in the removal. */
void removal_follow(struct request *, struct removal *);

/* ---- read.c ---- */

/* The linearizable gets.  false: no answer, or an error; *found is NULL if there is no message. */
bool read_last(struct client *, struct stream *, uint32_t key, struct message **found);
bool read_next(struct client *, struct stream *, uint64_t from_seq, struct message **found);
bool read_next_stored(struct client *, struct stream *, uint64_t from_seq, struct message **found, struct stored *);
void read_seq(struct client *, struct stream *, uint64_t seq);

/* read_direct - the first message of that key, or ANY_KEY, from a sequence on. */
void read_direct(struct client *, struct stream *, uint32_t key, uint64_t from_seq);

/* read_copies - sends some direct gets for the last message of a key, and does not wait. */
void read_copies(struct client *, struct stream *, uint32_t key);

/* read_stored - the first message from that sequence on, without the model.  false: as above. */
bool read_stored(struct client *, struct stream *, uint64_t from_seq, struct stored *);

void op_get(struct client *, struct stream *);
void op_get_last(struct client *, struct stream *);
void op_get_by_time(struct client *, struct stream *);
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

/* delivery_record - checks the message of a delivery, and adds it to that consumer of the stream. */
struct delivery *delivery_record(struct stream *, struct consumer *, const struct reply *);

/* delivery_put_off - records a random answer that does not finish it, and returns the body of that. */
const char *delivery_put_off(struct delivery *, struct dice *);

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

/* mirror_join_late - creates the mirror before that end or the next, unless it exists. */
void mirror_join_late(int64_t end);

/* copy_seen - a stream of dead letters, or with a source, has shown a message of its origin so. */
void copy_seen(const struct stream *, struct message *, const struct stored *);
/* copies_restore - replaces a stream that has a source by its backup, while no client works. */
void copies_restore(void);

void op_empty_copy(struct client *, struct stream *);
condition copy_is_complete;

/* ---- counter.c, timetable.c, backup.c, script.c, neighbour.c, amnesia.c, outgrow.c ---- */

void op_count(struct client *, struct stream *);
condition counter_adds_up;

void op_schedule(struct client *, struct stream *);
condition timetable_is_kept;

void op_backup(struct client *, struct stream *);

/* stream_restore_in_place - backs it up, deletes it and restores it.  false: a fault has kept it from that. */
bool stream_restore_in_place(struct stream *);

void scripts_run_until(int64_t end);

/* scripts_begin_durable - runs some up to a random step.  scripts_finish_durable - the rest, perhaps after a restore. */
void scripts_begin_durable(void);
void scripts_finish_durable(void);

void neighbour_check(void);
void amnesia_check(void);

/* outgrown_check - the stream of the fault "outgrown-disk" has kept its messages. */
void outgrown_check(void);

/* ---- limits.c ---- */

void limits_work_until(int64_t end);

/* limit_exceeded - by the `state` of an info with its subjects; NULL. */
const char *limit_exceeded(const struct stream *, json_t *state);

/* limits_empty - whether they leave nothing of the stream in the end. */
bool limits_empty(const struct stream *);
condition stream_is_empty;

/* ---- bulk.c ---- */

/* Each makes a stream of its own, and works on it until the end. */
void bulk_of_subjects(int64_t end);
void bulk_of_consumers(int64_t end);

/* ---- inspect.c ---- */

void op_inspect(struct client *, struct stream *);
condition stream_is_listed, refuses_first_aid;

/* server_report - these parts of its monitoring report, for json_decref.  NULL: no answer came. */
json_t *server_report(struct server *, uint32_t parts);

/* servers_are_healthy - NULL, or else what is wrong. */
const char *servers_are_healthy(void);

/* ---- clients.c ---- */

/* clients_work_until - returns when they have all finished.  On a second call they go on. */
void clients_work_until(int64_t end);

/* clients_start - one operation in a fiber of its own.  clients_await - until all have finished. */
void clients_start(void (*op)(struct client *, struct stream *), struct client *, struct stream *);
void clients_await(void);

/* op_deploy - deletes a new stream if it exists, creates it, and publishes.  It takes no stream. */
void op_deploy(struct client *, struct stream *);

/* op_several - some of the usual operations, each beside the others. */
void op_several(struct client *, struct stream *);

/* client_operate - so many operations of the usual mix, of those that concern only this stream. */
void client_operate(struct client *, struct stream *, unsigned count);

/* ---- stranded.c ---- */

/* clients_strand - on a server that is cut off until then.  hears_nothing: it is so in both directions. */
void clients_strand(struct server *, int64_t until, bool hears_nothing, struct dice *);

/* ---- orphans.c ---- */

/* orphans_delete - an operator asks, in the background, until the server has deleted its orphan of that name. */
void orphans_delete(const struct server *, const struct stream *);

/* orphans_take_warning - judges a line of a program's log, and deletes an orphan that natsd is right to keep. */
void orphans_take_warning(const struct program *, struct str line);

/* ---- healing.c ---- */

void healing_begin(void);

/* healing_obstacle - why a trouble has not healed; NULL: all have. */
const char *healing_obstacle(void);

/* stream_is_whole - by that reply to its info request, which may be NULL, and by that of its consumer.  As a condition. */
const char *stream_is_whole(struct client *, const struct stream *, const struct reply *info);

/* ---- replicas.c ---- */

condition has_equal_copies, has_equal_consumers;

/* ---- audit.c ---- */

/* await - violates the rule unless the condition comes to hold within that time. */
void await(struct client *, struct stream *, condition *, enum rule, int64_t patience_ns);

void audit_await_recovery(void);

/* audit_progress - each stream takes a message, shows it and delivers, within PROGRESS_NS. */
void audit_progress(bool replicated_only);

/* audit_answers - from FAILOVER_NS after a lasting fault has begun, each request is answered within PATIENCE_NS. */
void audit_answers(const struct server *faulty, int64_t began);

/* audit_two_faults - the streams that keep a majority without those servers serve within PROGRESS_NS.
 * audit_return - with one of them back, all replicated ones serve again. */
void audit_two_faults(unsigned faulty_servers);
void audit_return(bool was_orderly);

/* audit_consumers - their replicas agree, and they deliver what they owe although nobody publishes. */
void audit_consumers(void);

void audit_contents(void);

/* ---- leftovers.c ---- */

void leftovers_note_start(void);
void leftovers_check(void);

#endif
