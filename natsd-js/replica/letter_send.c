/*
 * A consumer's leader sends its dead letters (messages that it has given up delivering) to their
 * target stream, in sequence order.  Deliveries that wait for this are marked LETTER_SENDING, in
 * memory only: a new leader sees that their ack wait has expired, and marks them again.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/killpoint.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/letters.h"

/* Size at which a request to the target stream takes no more dead letters. */
#define ROUND_BYTES ((size_t)256 << 10)
#define PATIENCE_FIRST_NS (250 * NS_PER_MS)
#define PATIENCE_MOST_NS (4 * NS_PER_S)
#define LETTER_STEPS 8u

/* A consumer leader's state for sending dead letters (messages that the consumer has given up on)
 * to their target stream.  It exists while some wait to be sent, or the target may still keep its
 * list of those that it has stored, which prevents duplicates. */
struct letters {
	struct replica *replica;
	struct js_consumer *consumer;
	struct timer timer;
	/* The request to the target stream's leader; open until its reply arrives. */
	struct call call;
	/* Nanoseconds before the next retry; doubles up to PATIENCE_MOST_NS until a reply
	 * arrives. */
	int64_t patience;
	/* Token from the target stream's leader that permits one request with dead letters
	 * (letters.h); 0: none. */
	uint64_t ticket;
	/* No dead letter below this stream sequence waits to be sent. */
	uint64_t from;
	/* Sequences (u64) of the dead letters that the target stream's last reply reported as
	 * stored or refused, and whose deliveries have yet to be updated. */
	struct fifo stored, refused;
	/* The reason that the target stream gave for refusing dead letters. */
	char why[API_TEXT_MAX];
	/* Mean size of the dead letters in the last request to the target stream. */
	size_t letter_bytes;
	/* The target stream's last reply ended the exchange: it no longer tracks which of this
	 * consumer's dead letters it has stored, and expects no further request. */
	bool ended;
	/* The consumer was reset, so the next reply's list of stored dead letters is ignored. */
	bool after_reset;
	/* It has been logged that a server of the target stream does not support dead letters. */
	bool warned;
};

static void on_timer(struct timer *);

static void
due_in(struct letters *l, int64_t ns)
{
	timer_set(&l->consumer->stream->lane->timers, &l->timer, l->consumer->js->now + ns);
}

static void
be_patient(struct letters *l)
{
	due_in(l, l->patience);
	l->patience = earlier_of(2 * l->patience, PATIENCE_MOST_NS);
}

/* ---- its life ---- */

static void
begin(struct replica *r)
{
	r->letters = must_alloc(sizeof(*r->letters));
	*r->letters = (struct letters){ .replica = r, .consumer = r->consumer, .timer.fire = on_timer,
		.patience = PATIENCE_FIRST_NS };
	due_in(r->letters, 0);
}

void
letters_due(struct js_consumer *c, uint64_t seq)
{
	struct letters *l = c->replica->letters;

	if (l == NULL)
		begin(c->replica);
	else if (seq < l->from)
		l->from = seq;
}

void
letters_resume(struct replica *r)
{
	if (consumer_dead_letter(r->consumer->config).n > 0 || r->consumer->progress.open.sending > 0)
		begin(r);
}

void
letters_reset(struct replica *r)
{
	struct letters *l = r->letters;

	if (l == NULL)
		return;
	call_cancel(&l->call);
	fifo_free(&l->stored);
	fifo_free(&l->refused);
	l->ticket = 0;
	l->after_reset = true;
	due_in(l, 0);
}

void
letters_stop(struct replica *r)
{
	struct letters *l = r->letters;

	if (l == NULL)
		return;
	letters_reset(r);
	timer_stop(&r->stream->lane->timers, &l->timer);
	free(l);
	r->letters = NULL;
}

static void
finish(struct letters *l)
{
	/* Have the consumer check its inactive_threshold, which does not apply while dead letters
	 * are pending. */
	consumer_due(l->consumer, l->consumer->js->now);
	letters_stop(l->replica);
}

/* ---- replies ---- */

static void
take_reply(struct request *rq, void *letters)
{
	struct letters *l = letters;
	struct round_reply reply;

	if (!round_reply_read(rq->msg.payload, &reply))
		return;
	(void)snprintf(l->why, sizeof(l->why), STR_FMT, STR_ARG(reply.why));
	call_cancel(&l->call);
	fifo_add(&l->stored, l->after_reset ? STR_NONE : reply.stored);
	fifo_add(&l->refused, reply.refused);
	l->ticket = reply.ticket;
	l->ended = reply.ticket == 0;
	l->after_reset = l->warned = false;
	l->patience = PATIENCE_FIRST_NS;
	due_in(l, 0);
}

static enum result
may_go_on(const struct letters *l)
{
	struct js_stream *s = l->consumer->stream;

	return (js_stream_pauses_consumers(s) ? WAIT_STREAM : lane_may_go_on(s->lane));
}

/* Handles the reply of the stream to which the messages in `seqs` were sent as dead letters.  If it
 * has `stored` them, the consumer's pending deliveries of those messages end, even ones that this
 * leader has not yet found overdue.  Otherwise a retry is scheduled. */
static enum result
settle(struct letters *l, struct fifo *seqs, bool stored)
{
	enum result result;

	while (fifo_size(seqs) > 0) {
		struct rd in = fifo_peek(seqs);
		struct delivery *d = deliveries_find(&l->consumer->progress.open, rd_u64(&in));

		if ((result = may_go_on(l)) != RESULT_OK ||
		    (stored && d != NULL && !d->given_up && (result = consumer_end_delivery(l->consumer, d, true)) != RESULT_OK))
			return (result);
		if (!stored && d != NULL && d->letter == LETTER_SENDING)
			consumer_retry_letter(l->consumer, d, l->letter_bytes, str_of(l->why));
		steps_take(LETTER_STEPS);
		fifo_drop_to(seqs, &in);
		KILL_POINT("js: letter settled");
	}
	return (RESULT_OK);
}

/* ---- the deliveries that wait ---- */

/* Finds the next delivery, from sequence *from on, that is to be sent as a dead letter, and
 * advances *from.  NULL: there is none, or the slice has ended. */
static struct delivery *
next_to_send(struct deliveries *open, uint64_t *from)
{
	struct delivery *d = open->sending == 0 ? NULL : deliveries_from(open, *from);

	for (; d != NULL && d->letter != LETTER_SENDING && !steps_spent(); d = deliveries_after(open, d))
		steps_take(1);
	if (d != NULL)
		*from = d->seq;
	return (d != NULL && d->letter == LETTER_SENDING ? d : NULL);
}

/* Handles the waiting dead letters when there is no stream to send them to.  They are retried later
 * or, if the consumer is no longer configured for dead letters, become ordinary overdue
 * deliveries. */
static void
withdraw(struct letters *l)
{
	struct js_consumer *c = l->consumer;
	bool asked = consumer_exhaust_policy(c->config) == EXHAUST_DEAD_LETTER;
	struct delivery *d;
	enum result result;

	while ((result = may_go_on(l)) == RESULT_OK && (d = next_to_send(&c->progress.open, &l->from)) != NULL) {
		steps_take(LETTER_STEPS);
		if (!asked) {
			deliveries_set_letter(&c->progress.open, d, LETTER_NONE);
			consumer_await(c, d, OVERDUE_WALL);
		} else {
			consumer_retry_letter(c, d, 0, STR("no other stream takes its subject"));
		}
	}
	if (c->progress.open.sending == 0)
		finish(l);
	else
		js_stream_resume(c->stream, &l->timer, result == RESULT_OK ? RESULT_AGAIN : result);
}

/* ---- requests ---- */

static void
write_head(const struct letters *l, struct buf *body)
{
	const struct js_consumer *c = l->consumer;
	struct str subject = consumer_dead_letter(c->config);
	char origin[ORIGIN_MAX];
	struct wr out;

	(void)snprintf(origin, sizeof(origin), "%s.%s.%" PRId64, c->stream->name.p, c->name.p, l->replica->created);
	body->len = 0;
	out = must_append(body, 8 + 8 + 1 + 2 + strlen(origin) + 4 + subject.n);
	wr_u64(&out, l->ticket);
	wr_u64(&out, l->replica->assigned);
	wr_u8(&out, c->progress.open.sending > 0);
	wr_str16(&out, str_of(origin));
	wr_str32(&out, subject);
}

static void
write_letter(const struct js_consumer *c, const struct delivery *d, const struct store_message *m, struct buf *body)
{
	struct arena memory = ARENA_INIT;
	struct str headers = consumer_letter_headers(c, m, (uint64_t)d->again + 1, &memory);
	struct wr out = must_append(body, 8 + 4 + headers.n + 4 + m->payload.n);

	wr_u64(&out, m->seq);
	wr_str32(&out, headers);
	wr_str32(&out, m->payload);
	steps_take(LETTER_STEPS);
	steps_take_bytes(m->payload.n);
	arena_free(&memory);
}

/* Appends message `seq` as a dead letter to the request in `body`.  Only RESULT_OK means that it
 * was added. */
static enum result
add_letter(struct letters *l, uint64_t seq, struct buf *body)
{
	struct js_consumer *c = l->consumer;
	struct js_stream *s = c->stream;
	struct store_message m;
	enum result r;
	struct delivery *d;
	struct err err;

	if (seq > stream_last_seq(s->stored))
		return (WAIT_PEER); /* this copy of the stream is behind */
	r = STORE_TRY(stream_load_surviving(s->stored, seq, &m, &err));
	if (is_unfinished(r))
		return (r);
	if ((d = deliveries_find(&c->progress.open, seq)) == NULL)
		return (RESULT_AGAIN);
	if (r == RESULT_OK) {
		write_letter(c, d, &m, body);
	} else if (r != RESULT_NONE) {
		consumer_retry_letter(c, d, 0, str_of(err.text));
	} else {
		consumer_lose_delivery(c, d);
	}
	return (r == RESULT_OK ? r : RESULT_AGAIN);
}

/* Appends the next batch of waiting dead letters to the request `body`.  RESULT_OK: at least one
 * was added. */
static enum result
add_letters(struct letters *l, struct buf *body)
{
	struct deliveries *open = &l->consumer->progress.open;
	const struct delivery *d = next_to_send(open, &l->from);
	uint64_t seq = l->from;
	enum result result = RESULT_AGAIN;
	unsigned n = 0;

	while (d != NULL && (result = add_letter(l, seq++, body)) == RESULT_OK && ++n < ROUND_LETTERS &&
	    n < open->sending && body->len < ROUND_BYTES && !steps_spent())
		d = next_to_send(open, &seq);
	l->letter_bytes = n == 0 ? 0 : body->len / n;
	return (n > 0 ? RESULT_OK : result);
}

static void
send_round(struct letters *l, const struct asset *target)
{
	struct js_consumer *c = l->consumer;
	struct buf body = BUF_UNBOUNDED;
	char subject[CALL_SUBJECT_MAX];
	enum result result;

	write_head(l, &body);
	if (l->ticket != 0 && c->progress.open.sending > 0 && (result = add_letters(l, &body)) != RESULT_OK) {
		js_stream_resume(c->stream, &l->timer, result);
	} else {
		(void)snprintf(subject, sizeof(subject), LETTERS_SUBJECT, target->catalog->name.p, target->name.p);
		if (consumer_is_replicated(c))
			group_confirm_read(&l->replica->group);
		call_begin(&l->call, c->js, take_reply, l);
		call_send_through(&l->call, c->gate, c->stream->lane, str_of(subject), 0, buf_str(&body));
		l->ticket = 0;
		l->ended = false;
		be_patient(l);
	}
	buf_free(&body);
}

/* ---- the timer ---- */

/* Whether the target stream has a server without support for dead letters; logs that once.  Such a
 * server would lose the record of which letters are already stored, which prevents duplicates. */
static bool
has_plain_host(struct letters *l, const struct asset *target)
{
	uint64_t host = support_plain_host(target);

	if (host != 0 && !l->warned)
		log_error("JetStream " REPLICA_FMT " holds its dead letters back: " DEAD_LETTER_KEY
		    " is not supported by server " STR_FMT " of stream %s", REPLICA_ARG(l->replica),
		    STR_ARG(node_of(target->cluster, host)->name), target->name.p);
	return (l->warned = host != 0);
}

static void
go_on(struct letters *l)
{
	const struct consumer_config *config = l->consumer->config;
	const struct cluster *cl = l->replica->cluster;
	const struct asset *stream = cl->recovered ? asset_of(l->consumer->stream->replica) : NULL;
	const struct asset *target = stream == NULL ? NULL : support_letter_target(stream, config);

	if (l->ended && l->consumer->progress.open.sending == 0)
		finish(l);
	else if (target != NULL && !has_plain_host(l, target))
		send_round(l, target);
	else if (consumer_dead_letter(config).n == 0 || (target == NULL && stream != NULL && cl->current))
		withdraw(l);
	else
		be_patient(l);
}

static void
on_timer(struct timer *t)
{
	struct letters *l = OWNER_OF(t, struct letters, timer);
	struct js_consumer *c = l->consumer;
	const struct replica *r = l->replica;
	enum result result;

	consumer_at_work(c, WORK_TIMER);
	call_cancel(&l->call);
	if (r->duty != DUTY_LEAD || r->parks ||
	    (replica_has_log(r) && (!r->group.leading || group_admit(&r->group, ADMIT_BULK) != RESULT_OK)))
		js_stream_resume(c->stream, t, WAIT_PEER);
	else if ((result = may_go_on(l)) != RESULT_OK || (result = consumer_catch_up(c)) != RESULT_OK ||
	    (result = settle(l, &l->stored, true)) != RESULT_OK || (result = settle(l, &l->refused, false)) != RESULT_OK ||
	    (result = may_go_on(l)) != RESULT_OK || (result = lane_room(js_memory_lane(c->js), 0)) != RESULT_OK)
		js_stream_resume(c->stream, t, result);
	else
		go_on(l);
}
