/* The requests are STREAM.MSG.GET, since a nats-server with the only replica serves no catch-up. */
#include "config.h"

#include "natsd-js/replica/read_back.h"

#include <sys/param.h>

#include <inttypes.h>
#include <stdio.h>

#include "common/base/num.h"
#include "common/json/pick.h"
#include "common/subject/subject.h"
#include "natsd-js/replica/replica.h"

/* The requests share the leader's API queue with those of clients.  So a server reads back at most
 * COPIES_MAX copies at once, each with at most BATCH_MAX requests for about BATCH_BYTES. */
#define COPIES_MAX 8u
#define BATCH_MAX 32u
#define BATCH_BYTES ((uint64_t)1 << 20)
#define SILENCE_NS (5 * NS_PER_S) /* a request without a reply for so long is sent again later */
#define NO_MESSAGE_FOUND 10037

/* The requests about one message.  The last two follow only if the leader returns a newer message in
 * its place, and show whether max_msgs_per_subject has removed it. */
enum question {
	ASK_MESSAGE, /* this message, or with that limit the next one on its subject */
	ASK_OLDEST,  /* the oldest message on its subject, which must be newer */
	ASK_COUNT,   /* the number of messages on its subject, which must be at the limit */
};

struct own_message {
	uint64_t seq, bytes;
	int64_t time, expires;	  /* as in struct store_message */
	uint64_t max_per_subject; /* 0: no such limit can have removed it */
	enum question question;	  /* the unanswered request */
};

/* The stream's limits and the leader's state, as of its last stream info.  0: no limit. */
struct leader_limits {
	uint64_t first_seq, messages, bytes;
	uint64_t max_msgs, max_bytes, max_age, max_per_subject;
	bool removes_in_order; /* only a client's request removes a message before an older one */
};

struct read_back {
	struct replica *replica;
	struct read_back_goal goal;
	struct leader_limits limits;
	uint64_t next;		    /* all sequences before this one have passed the check */
	struct own_message missing; /* the first message that the leader has not returned; seq 0: none */
	uint64_t logged_seq;	    /* the last missing message that the log has named */
	uint64_t bytes_below_first; /* of this copy's last message before the leader's first; 0: unknown */

	struct call call; /* open while this copy counts towards COPIES_MAX */
	struct timer silence;
	uint64_t after_batch; /* the sequence that follows the present batch */
	struct own_message awaited[BATCH_MAX];
	unsigned awaited_count;
};

enum result
read_back_next_message(struct stream *stored, uint64_t seq, struct store_message *m)
{
	uint64_t last;
	enum result result;
	struct err err;

	while ((result = STORE_TRY(stream_next_run(stored, seq, &seq, &last, &err))) == RESULT_OK &&
	    (result = STORE_TRY(stream_load(stored, seq, m, &err))) == RESULT_DAMAGED && stream_lost_after(stored, seq - 1) == seq)
		seq = stream_lost_run_end(stored, seq) + 1;
	return (result);
}

/* ---- messages that the leader need not have ---- */

static struct leader_limits
limits_of(struct json_value info)
{
	struct json_value config = pick(info, "config"), state = pick(info, "state");
	bool discards_old = str_eq(pick(config, "discard").text, STR("\"old\""));

	return ((struct leader_limits){ .first_seq = pick_u64(state, "first_seq"), .messages = pick_u64(state, "messages"),
	    .bytes = pick_u64(state, "bytes"), .max_msgs = discards_old ? pick_u64(config, "max_msgs") : 0,
	    .max_bytes = discards_old ? pick_u64(config, "max_bytes") : 0, .max_age = pick_u64(config, "max_age"),
	    .removes_in_order = str_eq(pick(config, "retention").text, STR("\"limits\"")) && !pick_bool(config, "allow_msg_ttl") &&
	    !pick_bool(config, "allow_rollup_hdrs") && pick_u64(config, "max_msgs_per_subject") == 0,
	    .max_per_subject = pick_bool(config, "discard_new_per_subject") ? 0 : pick_u64(config, "max_msgs_per_subject") });
}

static bool
has_expired(const struct own_message *own, uint64_t max_age, int64_t wall)
{
	if (own->expires == STORE_NEVER)
		return (false);
	return ((own->expires != 0 && own->expires <= wall) ||
	    (max_age > 0 && own->time < wall && (uint64_t)wall - (uint64_t)own->time >= max_age));
}

static enum result
measure_below_first(struct read_back *b)
{
	uint64_t seq = b->limits.removes_in_order && b->limits.first_seq > 0 ? MIN(b->limits.first_seq - 1, b->goal.last) : 0;
	struct store_message m;
	struct err err;
	enum result result = seq > 0 ? STORE_TRY(stream_load(b->replica->stream->stored, seq, &m, &err)) : RESULT_NONE;

	b->bytes_below_first = result == RESULT_OK ? store_message_bytes(&m) : 0;
	return (result);
}

/* Whether a leader that has lost nothing would have removed this message as well.  max_bytes has
 * removed a message that does not fit beside those that the leader has.  It has then removed all
 * older ones too, unless a client had deleted that very message, which this copy cannot know. */
static bool
limits_remove(const struct read_back *b, const struct own_message *own)
{
	const struct leader_limits *l = &b->limits;
	bool is_full = (l->max_msgs > 0 && l->messages >= l->max_msgs) ||
	    (l->max_bytes > 0 && l->bytes + MAX(own->bytes, b->bytes_below_first) > l->max_bytes);

	return ((is_full && own->seq < l->first_seq) || has_expired(own, l->max_age, b->replica->stream->js->wall));
}

static bool
is_still_missing(const struct read_back *b)
{
	struct store_message m;
	struct err err;

	return (b->missing.seq != 0 && !limits_remove(b, &b->missing) &&
	    STORE_TRY(stream_load(b->replica->stream->stored, b->missing.seq, &m, &err)) != RESULT_NONE);
}

/* ---- requests ---- */

static void
stop_reading(struct read_back *b)
{
	b->replica->cluster->read_backs -= call_is_open(&b->call);
	call_cancel(&b->call);
	timer_stop(&js_memory_lane(b->replica->stream->js)->timers, &b->silence);
	b->awaited_count = 0;
}

static void
on_silence(struct timer *t)
{
	stop_reading(OWNER_OF(t, struct read_back, silence));
}

static void
expect_reply(struct read_back *b)
{
	struct jetstream *js = b->replica->stream->js;

	timer_set(&js_memory_lane(js)->timers, &b->silence, js->now + SILENCE_NS);
}

static void
ask_for(struct read_back *b, const struct own_message *own, struct str message_subject)
{
	const struct js_stream *s = b->replica->stream;
	char subject[CALL_SUBJECT_MAX];
	struct json_out j;

	(void)snprintf(subject, sizeof(subject), "$JS.API.STREAM.%s.%s", own->question == ASK_COUNT ? "INFO" : "MSG.GET", s->name.p);
	call_body_begin(s->js, &j);
	if (own->question != ASK_COUNT)
		json_ku64(&j, "seq", own->question == ASK_OLDEST ? 1 : own->seq);
	if (own->max_per_subject > 0)
		json_kstr(&j, own->question == ASK_COUNT ? "subjects_filter" : "next_by_subj", message_subject);
	expect_reply(b);
	call_send_for(&b->call, s->account, str_of(subject), own->seq, call_body_end(&j));
	b->awaited[b->awaited_count++] = *own;
}

/* RESULT_NONE: the batch reaches the end of the goal. */
static enum result
ask_for_batch(struct read_back *b)
{
	struct store_message m;
	uint64_t bytes = 0;

	for (unsigned n = 0; n < BATCH_MAX && bytes < BATCH_BYTES; n++) {
		enum result result = read_back_next_message(b->replica->stream->stored, b->after_batch, &m);
		struct own_message own;

		if (result == RESULT_NONE || (result == RESULT_OK && m.seq > b->goal.last)) {
			b->after_batch = b->goal.last + 1;
			return (RESULT_NONE);
		}
		if (result != RESULT_OK)
			return (result);
		own = (struct own_message){ .seq = m.seq, .bytes = store_message_bytes(&m), .time = m.time, .expires = m.expires,
			.max_per_subject = subject_valid_publish(m.subject) ? b->limits.max_per_subject : 0 };
		if (!limits_remove(b, &own))
			ask_for(b, &own, m.subject);
		b->after_batch = m.seq + 1;
		b->replica->log.inquiries = 0; /* a dropped copy whose check advances is no orphan */
		bytes += own.bytes;
		steps_take(1);
	}
	return (RESULT_OK);
}

/* Called when no request is unanswered.  Sends the next batch, or ends the reading. */
static void
read_on(struct read_back *b, struct request *rq)
{
	enum result result = b->missing.seq == 0 ? RESULT_OK : RESULT_ERROR;

	expect_reply(b);
	while (result == RESULT_OK && b->awaited_count == 0) {
		b->next = b->after_batch;
		if ((result = ask_for_batch(b)) == RESULT_OK && steps_spent())
			result = RESULT_AGAIN;
	}
	if (b->awaited_count > 0 || request_yield(rq, result))
		return;
	stop_reading(b);
	b->next = b->missing.seq != 0 ? b->missing.seq : b->after_batch;
	if (result == RESULT_NONE)
		b->goal.ask_info(b->replica);
}

/* ---- replies ---- */

/* The number of messages in a stream info that was asked for one subject. */
static uint64_t
count_on_subject(struct json_value info)
{
	struct json_value subject, count;
	size_t at = 0;
	uint64_t n;

	return (pick_next_member(pick_path(info, "state.subjects"), &at, &subject, &count) &&
	    num_parse_u64(count.text, 0, UINT64_MAX, &n) == 0 ? n : 0);
}

/* Whether the reply shows that the leader has `own`, or that newer messages have displaced it. */
static bool
accounts_for(struct json_value reply, const struct own_message *own)
{
	struct json_value message = pick(reply, "message");
	uint64_t seq = pick_u64(message, "seq");

	if (own->question == ASK_COUNT)
		return (count_on_subject(reply) >= own->max_per_subject);
	return (seq == own->seq ? pick_time(message, "time") == own->time : seq > own->seq && own->max_per_subject == 1);
}

static void
judge_reply(struct read_back *b, struct own_message own, struct json_value reply)
{
	struct json_value message = pick(reply, "message");
	struct arena memory = ARENA_INIT;

	if (accounts_for(reply, &own))
		return;
	if (own.question != ASK_COUNT && own.max_per_subject > 0 && pick_u64(message, "seq") > own.seq) {
		own.question = own.question == ASK_MESSAGE ? ASK_OLDEST : ASK_COUNT;
		ask_for(b, &own, pick_str(message, "subject", &memory));
		arena_free(&memory);
	} else if (b->missing.seq == 0 || own.seq < b->missing.seq) {
		b->missing = own;
	}
}

static void
take_message(struct request *rq, void *read_back)
{
	struct json_value reply = pick_document(rq->msg.payload);
	struct read_back *b = read_back;

	if (pick(reply, "message").kind != JSON_OBJECT && pick(reply, "state").kind != JSON_OBJECT &&
	    pick_u64(pick(reply, "error"), "err_code") != NO_MESSAGE_FOUND)
		return;
	for (unsigned i = 0; i < b->awaited_count; i++)
		if (b->awaited[i].seq == call_part(rq)) {
			struct own_message own = b->awaited[i];

			b->awaited[i] = b->awaited[--b->awaited_count];
			judge_reply(b, own, reply);
			break;
		}
	if (b->awaited_count == 0)
		read_on(b, rq);
}

/* ---- the whole ---- */

static struct read_back *
read_back_for(struct replica *r, struct read_back_goal goal)
{
	struct read_back *b = r->log.read_back;

	if (b == NULL || b->goal.leader != goal.leader || b->goal.first != goal.first || b->goal.ask_info != goal.ask_info) {
		read_back_free(r);
		log_info("JetStream " REPLICA_FMT " reads its messages back from " STR_FMT " before it gives them up", REPLICA_ARG(r),
		    STR_ARG(node_of(r->cluster, goal.leader)->name));
		b = r->log.read_back = must_alloc(sizeof(*b));
		*b = (struct read_back){ .replica = r, .next = goal.first, .silence.fire = on_silence };
	}
	b->goal = goal;
	return (b);
}

static void
log_missing(struct read_back *b)
{
	const struct replica *r = b->replica;

	if (b->logged_seq != b->missing.seq)
		log_warn("JetStream " REPLICA_FMT " keeps its messages: its leader " STR_FMT " does not return message %" PRIu64
		    ", and a nats-server does not tell a loss from a removal", REPLICA_ARG(r),
		    STR_ARG(node_of(r->cluster, b->goal.leader)->name), b->missing.seq);
	b->logged_seq = b->missing.seq;
}

bool
read_back_continue(struct replica *r, struct read_back_goal goal, struct request *rq, struct json_value info)
{
	struct read_back *b = read_back_for(r, goal);

	b->limits = limits_of(info);
	if (request_yield(rq, measure_below_first(b)))
		return (false);
	if (call_is_open(&b->call)) {
		if (b->awaited_count == 0)
			read_on(b, rq);
	} else if (is_still_missing(b)) {
		log_missing(b);
	} else if (b->next > goal.last) {
		return (true);
	} else if (r->cluster->read_backs == COPIES_MAX) {
		r->log.inquiries = 0; /* a dropped copy that waits for its turn is no orphan either */
	} else {
		r->cluster->read_backs++;
		call_begin(&b->call, rq->js, take_message, b);
		b->missing.seq = 0;
		b->after_batch = b->next;
		read_on(b, rq);
	}
	return (false);
}

void
read_back_free(struct replica *r)
{
	if (r->log.read_back != NULL)
		stop_reading(r->log.read_back);
	free(r->log.read_back);
	r->log.read_back = NULL;
}
