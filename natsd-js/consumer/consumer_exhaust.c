/*
 * A message has used up max_deliver.  As in nats-server it stays in the stream, unless the consumer's
 * metadata asks to drop it or to make a dead letter of it.  A dead letter that cannot be stored keeps its delivery
 * open, and is tried until it can.
 */
#include "config.h"

#include <sys/param.h>

#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/publish.h"

#define RETRY_NS NS_PER_S
#define LOG_NS (60 * NS_PER_S)
/* The retries of one consumer are spaced, to at most 10,000 letters or 10 MB a second. */
#define LETTER_GAP_NS (100 * NS_PER_US)
#define BYTE_GAP_NS 100
#define LETTER_STEPS 16u

bool
consumer_is_last_attempt(const struct js_consumer *c, const struct delivery *d)
{
	return (d->letter || (c->config->max_deliver > 0 && (int64_t)d->again + !d->unseen >= c->config->max_deliver));
}

/* JetStream's own headers were meant for the first stream, and would act on the second. */
struct str
consumer_letter_headers(const struct js_consumer *c, const struct store_message *m, uint64_t deliveries,
    struct arena *memory)
{
	static const char *const own[] = { "Nats-", NULL };
	struct buf *out = &c->stream->lane->scratch;

	headers_begin(out, headers_without(memory, m->headers, own));
	headers_add_place(out, c->stream->name, m);
	headers_add(out, "Nats-Consumer", c->name);
	headers_add_number(out, "Nats-Num-Delivered", deliveries);
	return (must_copy(memory, headers_end(out)));
}

/* ---- the target ---- */

static bool
is_beyond(void *seq, void *consumer)
{
	return (((const struct js_consumer *)consumer)->progress.next_seq > *(const uint64_t *)seq);
}

/* Why the stream would not keep the decided message; NULL: it would. */
static const char *
discards(struct publish *p)
{
	struct store_message *m = &p->proposed.m;
	const struct js_stream *s = p->stream;
	bool unwanted = false;

	if (s->limits.max_bytes > 0 && store_message_bytes(m) > s->limits.max_bytes)
		return ("the letter exceeds max_bytes of its stream");
	if (s->config->retention == RETENTION_INTEREST)
		STEPS_UNIT(unwanted = filter_tree_match(&s->filters, m->subject, is_beyond, &m->seq));
	return (unwanted ? "its stream has interest retention, and no consumer for the letter" : NULL);
}

enum result
letter_publish(struct publish *p)
{
	enum result r = publish_decide(p);
	const char *why;

	if (r != RESULT_OK)
		return (r);
	if ((why = discards(p)) != NULL)
		return (result_of(api_fail(&p->why, API_STREAM_STORE_FAILED, why, NULL)));
	return (publish_propose(p));
}

/* ---- the consumer ---- */

static struct letter_refusal *
track_refusal(struct js_consumer *c, struct str why)
{
	struct letter_refusal *last = c->refusal != NULL ? c->refusal : (c->refusal = must_alloc(sizeof(*last)));

	str_terminate(last->why, sizeof(last->why), (struct str){ why.p, MIN(why.n, sizeof(last->why) - 1) });
	if (last->logged_at == 0 || c->js->now - last->logged_at >= LOG_NS) {
		last->logged_at = c->js->now;
		log_warn("JetStream consumer '%s > %s > %s' keeps a dead letter, and tries again: %s",
		    STREAM_ARG(c->stream), c->name.p, last->why);
	}
	return (last);
}

void
consumer_retry_letter(struct js_consumer *c, struct delivery *d, size_t bytes, struct str why)
{
	struct letter_refusal *last = track_refusal(c, why);

	last->retry_at = MAX(c->js->now + RETRY_NS, last->retry_at + LETTER_GAP_NS + (int64_t)bytes * BYTE_GAP_NS);
	consumer_await_retry(c, d, last->retry_at);
	steps_take(LETTER_STEPS);
}

static enum result
copy_to(struct js_stream *to, const struct store_message *m, struct err *err)
{
	enum result r = js_stream_ready(to, m->headers.n + m->payload.n);
	struct publish p;

	if (r != RESULT_OK)
		return (r);
	publish_begin(&p, to, FROM_SERVER, m);
	if ((r = letter_publish(&p)) != RESULT_OK)
		(void)err_set(err, "%s", p.why.text);
	publish_end(&p);
	return (r);
}

/* Only a stream of the same storage can take the copy in one commit with the acknowledgement. */
static enum result
copy_letter(struct js_consumer *c, struct delivery d, size_t *bytes, struct err *err)
{
	struct store_message m, letter = { .subject = consumer_dead_letter(c->config) };
	struct js_stream *s = c->stream, *to = filter_tree_first(&s->account->subjects, letter.subject);
	struct arena memory = ARENA_INIT;
	enum result r;

	if (to == NULL || to == s || to->offline != NULL || to->lane->first != s->lane->first) {
		(void)err_set(err, "no other stream of the same storage takes its subject");
		return (RESULT_ERROR);
	}
	if ((r = STORE_TRY(stream_load_surviving(s->stored, d.seq, &m, err))) != RESULT_OK)
		return (r);
	letter.headers = consumer_letter_headers(c, &m, (uint64_t)d.again + 1, &memory);
	letter.payload = must_copy(&memory, m.payload);
	*bytes = letter.payload.n;
	r = copy_to(to, &letter, err);
	arena_free(&memory);
	return (r);
}

static enum result
store_dead_letter(struct js_consumer *c, struct delivery *d)
{
	struct err err = { .text = "the message cannot be read" };
	uint64_t seq = d->seq;
	size_t bytes = 0;
	enum result r = copy_letter(c, *d, &bytes, &err);

	if ((d = deliveries_find(&c->progress.open, seq)) == NULL)
		return (RESULT_OK); /* reading it found it lost */
	if (r == RESULT_OK)
		return (consumer_end_delivery(c, d, true));
	if (r == RESULT_NONE)
		consumer_lose_delivery(c, d);
	else if (!is_unfinished(r))
		consumer_retry_letter(c, d, bytes, str_of(err.text));
	return (is_unfinished(r) ? r : RESULT_OK);
}

/* In a cluster the delivery stays open until the target has confirmed the letter. */
static enum result
send_dead_letter(struct js_consumer *c, struct delivery *d)
{
	struct position at = { d->number, d->seq };
	bool is_logged = d->letter != LETTER_NONE && d->queued == 0;

	deliveries_set_letter(&c->progress.open, d, LETTER_SENDING);
	if (!is_logged && consumer_propose_overdue(c, at) != 0) {
		deliveries_set_letter(&c->progress.open, d, LETTER_NONE);
		return (WAIT_ROOM);
	}
	c->log->record(c, &(struct consumer_event){ EVENT_LETTER, .at = at });
	return (RESULT_OK);
}

enum result
consumer_end_delivery(struct js_consumer *c, struct delivery *d, bool drop)
{
	struct position at = { d->number, d->seq };
	uint64_t deliveries = (uint64_t)d->again + 1;

	if (consumer_propose_ack(c, drop ? ACK_ONE : ACK_EXHAUSTED, at) != 0)
		return (WAIT_ROOM);
	advise_max_deliveries(c, at.seq, deliveries);
	if (c->refusal != NULL && c->progress.open.letters == 0)
		*c->refusal = (struct letter_refusal){ .logged_at = c->refusal->logged_at };
	return (RESULT_OK);
}

enum result
consumer_exhaust(struct js_consumer *c, struct delivery *d)
{
	enum exhaust_policy policy = consumer_exhaust_policy(c->config);

	if (!lane_has_room(c->stream->lane, 0))
		return (WAIT_ROOM);
	if (policy != EXHAUST_DEAD_LETTER)
		return (consumer_end_delivery(c, d, policy == EXHAUST_DROP));
	if (consumer_leaves_fork(c))
		return (RESULT_AGAIN);
	if (c->log->assigned)
		return (send_dead_letter(c, d));
	return (stream_fenced(c->stream->stored) == NULL ? store_dead_letter(c, d) : WAIT_ROOM);
}
