/*
 * Workers: they pull, and acknowledge, reject or forget what they get.
 */
#include "config.h"

#include <inttypes.h>

#include "common/base/num.h"
#include "tests/sim/cluster/work/work.h"

#define PULL_NS (300 * MS)
#define BATCH_MAX 32

static const char *const refusals[] = { "-NAK", "-NAK", "-NAK {\"delay\":1200000000}", "+WPI" };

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

static void
take_confirmation(struct request *rq, const struct reply *r)
{
	struct message *m = rq->arg;

	if (succeeded(r) && m->ack_confirmed_at == NEVER)
		m->ack_confirmed_at = now();
}

static struct request *
acknowledge(struct client *c, struct stream *s, struct message *m, const char *subject)
{
	struct request *rq = client_send(c, s->name, subject, "", STR("+ACK"));

	rq->on_reply = take_confirmation;
	rq->arg = m;
	if (s->kind == QUEUE)
		(void)history_add_removal(&s->history, &(struct removal){ .request = rq->number,
		    .key = m->key, .first_seq = m->seq, .last_seq = m->seq, .is_deferred = true });
	return (rq);
}

/* With an order per key, a delivery says that the earlier messages of that key are finished. */
static struct message *
take_delivery(struct stream *s, const struct request *pull, const struct packet *p)
{
	struct message *m = stream_recognise(s, pull, p->subject.p, ack_token(p->reply, ACK_SEQ),
	    p->payload);

	if (m == NULL)
		return (NULL);
	message_delivered(m, (unsigned)ack_token(p->reply, ACK_COUNT), pull->sent_at, pull->number);
	m->delivered_at = now();
	if (s->letters != NULL && m->deliveries > MAX_DELIVER)
		violation("delivery", s->name, "m%u is delivered %u times", m->number, m->deliveries);
	if (s->orders_keys)
		history_add_reading(&s->history,
		    &(struct reading){ .request = pull->number, .rule = "order", .key = m->key,
		    .last_seq = m->seq - 1, .may_be_stale = true, .stored_up_to = m->seq,
		    .sent_at = pull->sent_at });
	return (m);
}

unsigned
consume(struct client *c, struct stream *s, bool reliably)
{
	unsigned batch = reliably ? BATCH_MAX : (unsigned)dice_scale(&c->dice, 1, BATCH_MAX),
	    count = 0;
	struct request *ack = NULL, *pull = api_send(c, s, "CONSUMER.MSG.NEXT",
	    text_of("{\"batch\":%u,\"expires\":%" PRId64 "}", batch, PULL_NS));
	const struct reply *r;
	struct message *m;

	while (count < batch && succeeded(r = request_next(pull, PATIENCE_NS)) &&
	    (m = take_delivery(s, pull, r->packet)) != NULL) {
		count++;
		if (reliably || dice_percent(&c->dice, 70))
			ack = acknowledge(c, s, m, r->packet->reply.p);
		else if (dice_percent(&c->dice, 60))
			(void)client_send(c, s->name, r->packet->reply.p, "",
			    str_of(refusals[dice_between(&c->dice, 0, 3)]));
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
