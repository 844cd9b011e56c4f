/*
 * work - what clients do to the cluster, and how they record it in the model.
 *
 *	streams.c	the streams and consumers of a run
 *	publish.c	publishes and removals
 *	read.c		gets
 *	consume.c	pulls and acknowledgements
 *	clients.c	the mix of these
 *	audit.c		progress, and the contents at the end
 *	leftovers.c	what remains when all is deleted
 *
 * All of it runs in fibers.  Beside the rules of the model (model/model.h) it checks:
 *
 *	rule		violated when
 *	corrupt		a reply shows a message that nobody has published so
 *	answered	a change is confirmed twice, although no natsd-js has crashed
 *	unanswered	a request has no reply, although nothing but restart-js has happened
 *	overtaken	a purge takes effect before an earlier read of its connection
 *	snapshot	a multi_last get shows no single state
 *	order		a message is delivered before an earlier one of its key is finished
 *	skipped		a consumer has passed over a message
 *	letter		a dead letter does not arrive, or arrives twice
 *	replicas	the copies of a stream differ in the end
 *	progress	a healthy majority does not serve in time
 *	failover	it takes more than FAILOVER_NS after a lasting fault has begun
 *	recovery	the cluster does not become whole after its faults
 *	leftover	files or subscriptions remain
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
#define ACK_WAIT_NS SECONDS
#define MAX_DELIVER 2u		    /* of consumers with dead letters */
#define CONSUMER "C"
#define GET_ALL "{\"seq\":1,\"next_by_subj\":\">\",\"batch\":1000000}" /* a direct get */
#define STATUS_END_OF_BATCH 204u

/* The API's err_code. */
enum {
	ERROR_UNAVAILABLE = 10008,
	ERROR_NO_MESSAGE = 10037,
	ERROR_NO_STREAM = 10059,
};

enum stream_kind { LOG = 1, BUCKET = 2, QUEUE = 4, LETTERS = 8 };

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

void op_publish(struct client *, struct stream *);
void op_burst(struct client *, struct stream *);
void op_repeat(struct client *, struct stream *);
void op_append(struct client *, struct stream *);
void op_compare_and_set(struct client *, struct stream *);
void op_batch(struct client *, struct stream *);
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

/* ---- clients.c ---- */

/* clients_work_until - returns when they have all finished. */
void clients_work_until(int64_t end);

/* ---- audit.c ---- */

void audit_await_recovery(void);

/* audit_progress - each stream takes a message, shows it and delivers, within PROGRESS_NS. */
void audit_progress(bool replicated_only);

void audit_contents(void);

/* ---- leftovers.c ---- */

void leftovers_note_start(void);
void leftovers_check(void);

#endif
