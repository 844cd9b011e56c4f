/*
 * Recording, and the rules that can be judged at once.
 */
#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/model/model.h"
#include "tests/sim/cluster/world/schedule.h"
#include "tests/sim/cluster/world/trace.h"

#define MESSAGES_MAX (1u << 18)

static struct message *messages[MESSAGES_MAX];
static unsigned message_count;

struct message *
history_add_message(struct history *h, const struct message *given)
{
	struct message *m = allocate(sizeof(*m));

	if (++message_count == MESSAGES_MAX)
		lockstep_fail("too many messages");
	*m = *given;
	m->history = h;
	m->number = message_count;
	m->sent_at = now();
	m->stored_by = m->first_delivered_at = m->ack_confirmed_at = NEVER;
	*(h->last_message == NULL ? &h->messages : &h->last_message->next) = m;
	h->last_message = messages[m->number] = m;
	return (m);
}

struct removal *
history_add_removal(struct history *h, const struct removal *given)
{
	struct removal *r = allocate(sizeof(*r));

	*r = *given;
	r->next = h->removals;
	r->sent_at = now();
	r->answered_at = NEVER;
	h->removals = r;
	return (r);
}

struct reading *
history_add_reading(struct history *h, const struct reading *given)
{
	struct reading *r = allocate(sizeof(*r));

	*r = *given;
	r->next = h->readings;
	r->answered_at = now();
	h->readings = r;
	return (r);
}

struct message *
message_numbered(uint64_t number)
{
	return (number <= message_count ? messages[number] : NULL);
}

struct message *
history_find(const struct history *h, uint64_t seq)
{
	struct message *m = h->messages;

	while (m != NULL && m->seq != seq)
		m = m->next;
	return (m);
}

static void
learn_seq(struct message *m, uint64_t seq, unsigned request)
{
	const struct message *other = m->seq == 0 ? history_find(m->history, seq) : NULL;

	JUDGE(RULE_TWICE, m->history->name, m->seq != 0 && m->seq != seq,
	    "m%u has had sequence %" PRIu64 " since %.6f, and #%u gives it %" PRIu64,
	    m->number, m->seq, seconds_of(m->stored_by), request, seq);
	JUDGE(RULE_SEQUENCE, m->history->name, other != NULL,
	    "sequence %" PRIu64 " has belonged to m%u since %.6f, and #%u gives it to m%u",
	    seq, other->number, seconds_of(other->stored_by), request, m->number);
	if (m->seq == 0) {
		m->seq = seq;
		m->stored_by = now();
	}
}

/* The messages of a batch have consecutive numbers, and are stored together in a row. */
void
message_has_seq(struct message *m, uint64_t seq, unsigned request)
{
	if (m->batch == NULL)
		learn_seq(m, seq, request);
	for (struct message *x = m->batch; x != NULL && x->batch == m->batch; x = x->next)
		learn_seq(x, seq + x->number - m->number, request);
}

void
message_has_time(struct message *m, int64_t time, unsigned request)
{
	JUDGE(RULE_TIME, m->history->name, m->time != 0 && m->time != time, "m%u has had the time %.9f, and #%u gives it %.9f",
	    m->number, seconds_of(m->time), request, seconds_of(time));
	m->time = time;
}

void
message_delivered(struct message *m, unsigned count, int64_t pulled_at, unsigned request)
{
	JUDGE(RULE_REDELIVERED, m->history->name, m->ack_confirmed_at < pulled_at,
	    "#%u gets m%u, whose acknowledgement was confirmed at %.6f", request, m->number, seconds_of(m->ack_confirmed_at));
	m->first_delivered_at = MIN(m->first_delivered_at, now());
	m->delivered_at = now();
	if (m->deliveries < count) {
		m->deliveries = count;
		m->pulled_at = pulled_at;
	}
	m->may_be_uncounted &= count < m->deliveries;
}
