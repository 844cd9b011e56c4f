/*
 * A message has used up max_deliver.  As in nats-server it stays in the stream, unless the consumer's
 * metadata asks to drop it or to make a dead letter of it.
 */
#include "config.h"

#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/publish.h"

enum copied { COPY_STORED, COPY_REFUSED, COPY_LATER };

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

/* Only a stream of the same storage can take the copy in one commit with the acknowledgement. */
static enum copied
store_dead_letter(struct js_consumer *c, uint64_t seq, uint64_t deliveries)
{
	struct str subject = consumer_dead_letter(c->config);
	struct js_stream *s = c->stream, *to = filter_tree_first(&s->account->subjects, subject);
	struct arena memory = ARENA_INIT;
	enum copied result = COPY_LATER;
	enum store_result r;
	struct store_message m;
	struct err err;

	if (to == NULL || to == s || to->offline != NULL || to->lane->first != s->lane->first) {
		log_warn("JetStream consumer '%s > %s > %s' keeps a dead letter: no other stream of "
			 "the same storage takes its subject", STREAM_ARG(s), c->name.p);
		return (COPY_REFUSED);
	}
	if ((r = STORE_TRY(stream_load(s->stored, seq, &m, &err))) != STORE_OK)
		return (r == STORE_BUSY ? COPY_LATER : COPY_REFUSED);
	m.headers = consumer_letter_headers(c, &m, deliveries, &memory);
	m.payload = must_copy(&memory, m.payload);
	if (!js_stream_is_busy(to) && lane_has_room(to->lane, m.headers.n + m.payload.n) &&
	    (r = publish_own(to, subject, m.headers, m.payload)) != STORE_BUSY)
		result = r == STORE_OK ? COPY_STORED : COPY_REFUSED;
	arena_free(&memory);
	return (result);
}

/* In a cluster the delivery stays open until the target has confirmed the letter. */
static bool
send_dead_letter(struct js_consumer *c, struct delivery *d)
{
	struct position at = { d->number, d->seq };

	deliveries_mark_letter(&c->progress.open, d, true);
	if (consumer_propose_overdue(c, at) != 0) {
		deliveries_mark_letter(&c->progress.open, d, false);
		return (false);
	}
	c->log->send_letter(c, at.seq);
	return (true);
}

bool
consumer_end_delivery(struct js_consumer *c, struct delivery *d, bool drop)
{
	struct position at = { d->number, d->seq };
	uint64_t deliveries = (uint64_t)d->again + 1;

	if (consumer_propose_ack(c, drop ? ACK_ONE : ACK_EXHAUSTED, at) != 0)
		return (false);
	advise_max_deliveries(c, at.seq, deliveries);
	return (true);
}

bool
consumer_exhaust(struct js_consumer *c, struct delivery *d)
{
	enum exhaust_policy policy = consumer_exhaust_policy(c->config);
	bool drop = policy == EXHAUST_DROP;
	uint64_t seq = d->seq;

	if (!lane_has_room(c->stream->lane, 0) ||
	    (policy == EXHAUST_DEAD_LETTER && consumer_leaves_fork(c)))
		return (false);
	if (policy == EXHAUST_DEAD_LETTER && c->log->send_letter != NULL)
		return (send_dead_letter(c, d));
	if (policy == EXHAUST_DEAD_LETTER && stream_fenced(c->stream->stored) == NULL) {
		enum copied copied = store_dead_letter(c, seq, (uint64_t)d->again + 1);

		if (copied == COPY_LATER)
			return (false);
		if ((d = deliveries_find(&c->progress.open, seq)) == NULL)
			return (true); /* reading it found it lost */
		drop = copied == COPY_STORED;
	}
	return (consumer_end_delivery(c, d, drop));
}
