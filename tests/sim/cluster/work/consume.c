/*
 * Workers: they pull, and acknowledge, reject or forget what they get.
 */
#include "config.h"

#include <inttypes.h>

#include "common/base/num.h"
#include "tests/sim/cluster/work/work.h"

#define BATCH_MAX 32
#define DELAY_NS (1200 * MS) /* of a rejection */

/* Its deliveries are recorded when they arrive, also those that the worker no longer waits for. */
struct pull {
	struct stream *stream;
	int64_t expires_at, idle_since;
	struct delivery *deliveries[BATCH_MAX];
	unsigned batch, count;
};

uint64_t
ack_token(struct str subject, enum ack_token token)
{
	unsigned from_end = token;
	uint64_t number = 0;
	const char *dot;

	for (; (dot = memrchr(subject.p, '.', subject.n)) != NULL;
	    subject.n = (size_t)(dot - subject.p))
		if (from_end-- == 0)
			(void)num_parse_u64((struct str){ dot + 1,
			    subject.n - (size_t)(dot + 1 - subject.p) }, 0, UINT64_MAX, &number);
	return (number);
}

/* ---- deliveries ---- */

struct delivery *
delivery_record(struct stream *s, struct consumer *consumer, const struct reply *r)
{
	struct stored shown = stored_from_delivery(r);

	consumer->servers |= request_servers(r->request);
	consumer->is_alone |= s->was_alone;
	return (consumer_delivered(consumer, &(struct delivery){ .message = stream_recognise(s, &shown),
	    .count = (unsigned)ack_token(r->packet->reply, ACK_COUNT), .number = ack_token(r->packet->reply, ACK_NUMBER),
	    .request = r->request->number, .asked_at = r->request->sent_at, .arrived_at = r->arrived_at }));
}

/* With an order per key, a delivery says that the earlier messages of that key are finished. */
static struct delivery *
take_delivery(struct stream *s, const struct reply *r)
{
	const struct request *pull = r->request;
	struct delivery *d = delivery_record(s, s->consumer, r);
	struct message *m = d->message;

	judge_majority(pull, "a delivery");
	message_delivered(m, d->count, pull->sent_at, pull->number);
	if (s->letters != NULL)
		JUDGE(RULE_DELIVERY, s->name, d->count > MAX_DELIVER, "m%u is delivered %u times", m->number, d->count);
	if (s->orders_keys)
		history_add_reading(&s->history,
		    &(struct reading){ .request = pull->number, .rule = RULE_ORDER, .key = m->key,
		    .last_seq = m->seq - 1, .may_be_stale = true, .stored_up_to = m->seq,
		    .sent_at = pull->sent_at });
	return (d);
}

static void
take_pull_reply(struct request *rq, const struct reply *r)
{
	struct pull *p = rq->arg;
	struct consumer *consumer = p->stream->consumer;

	consumer->servers |= request_servers(rq);
	if (r->status == 0 || r->status == STATUS_EXPIRED)
		consumer_was_idle(consumer, rq->number, p->idle_since, now() < p->expires_at ? now() : p->expires_at);
	p->idle_since = now();
	if (r->status == STATUS_EXPIRED)
		return;
	judge_error(r);
	if (r->status != 0)
		return;
	JUDGE_UNLESS(request_is_troubled(rq, LOSES_REPLIES, rq->sent_at), RULE_DELIVERY, rq->topic, p->count == p->batch,
	    "#%u gets more than its batch", rq->number);
	if (p->count < p->batch)
		p->deliveries[p->count++] = take_delivery(p->stream, r);
	else
		(void)take_delivery(p->stream, r);
}

/* ---- answers ---- */

static void
take_confirmation(struct request *rq, const struct reply *r)
{
	struct delivery *d = rq->arg;

	if (!succeeded(r) || d->confirmed_at != NEVER)
		return;
	d->confirmed_at = now();
	if (d->answer == ACKNOWLEDGED && d->message->ack_confirmed_at == NEVER)
		d->message->ack_confirmed_at = now();
}

static struct request *
answer(struct client *c, const struct stream *s, struct delivery *d, const char *subject, const char *body)
{
	struct request *rq = client_send(c, s->name, subject, "", str_of(body));

	rq->on_reply = take_confirmation;
	rq->arg = d;
	return (rq);
}

static struct request *
acknowledge(struct client *c, struct stream *s, struct delivery *d, const char *subject)
{
	struct request *rq = answer(c, s, d, subject, dice_percent(&c->dice, 10) ? "+TERM" : "+ACK");
	struct message *m = d->message;

	delivery_answered(d, ACKNOWLEDGED, 0);
	m->may_be_acknowledged = true;
	if (s->kind == QUEUE)
		(void)history_add_removal(&s->history, &(struct removal){ .request = rq->number,
		    .key = m->key, .first_seq = m->seq, .last_seq = m->seq, .is_deferred = true });
	return (rq);
}

const char *
delivery_put_off(struct delivery *d, struct dice *dice)
{
	unsigned drawn = dice_below(dice, 4);
	int64_t delay = drawn == 2 ? dice_between(dice, DELAY_NS / 4, DELAY_NS) : 0;

	delivery_answered(d, drawn == 3 ? IN_PROGRESS : REJECTED, delay);
	return (drawn == 3 ? "+WPI" : delay == 0 ? "-NAK" : json_of("-NAK {'delay':%" PRId64 "}", delay));
}

/* ---- a worker ---- */

unsigned
consume(struct client *c, struct stream *s, bool reliably)
{
	int64_t expires_ns = dice_between(&c->dice, PROMPT_NS + 100 * MS, 3 * PROMPT_NS);
	struct pull *p = allocate(sizeof(*p));
	struct request *ack = NULL, *rq;
	const struct reply *r;
	unsigned count = 0;

	*p = (struct pull){ .stream = s, .expires_at = now() + expires_ns, .idle_since = now(),
		.batch = reliably ? BATCH_MAX : (unsigned)dice_scale(&c->dice, 1, BATCH_MAX) };
	rq = api_send(c, s, "CONSUMER.MSG.NEXT", json_of("{'batch':%u,'expires':%" PRId64 "}", p->batch, expires_ns));
	rq->on_reply = take_pull_reply;
	rq->arg = p;
	while (count < p->batch && succeeded(r = request_next(rq, PATIENCE_NS))) {
		struct delivery *d = p->deliveries[count++];

		if (!reliably && dice_percent(&c->dice, 5))
			fiber_sleep(dice_scale(&c->dice, 50 * MS, 400 * MS));
		if (reliably || dice_percent(&c->dice, 70))
			ack = acknowledge(c, s, d, r->packet->reply.p);
		else if (dice_percent(&c->dice, 60))
			(void)answer(c, s, d, r->packet->reply.p, delivery_put_off(d, &c->dice));
	}
	if (ack != NULL)
		(void)request_next(ack, PATIENCE_NS);
	return (count);
}

void
op_consume(struct client *c, struct stream *s)
{
	if (s->has_consumer)
		(void)consume(c, s, false);
}
