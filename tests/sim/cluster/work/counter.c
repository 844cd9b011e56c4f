/*
 * A counter.  Its n-th increment is 10^n, so each digit of a total says how often one was added.
 */
#include "config.h"

#include <inttypes.h>

#include "tests/sim/cluster/work/work.h"

#define INCREMENTS_MAX 60u

struct increment {
	int64_t sent_at, confirmed_at;
	uint64_t seq;	   /* 0: unconfirmed */
	const char *total; /* in the confirmation */
	bool is_refused;
};

static struct increment increments[INCREMENTS_MAX];
static unsigned count;

static void
take_total(struct request *rq, const struct reply *r)
{
	struct increment *i = rq->arg;

	i->is_refused |= r == rq->first && r->error != 0 && r->error != ERROR_UNAVAILABLE;
	if (!succeeded(r) || i->seq != 0)
		return;
	i->seq = reply_number(r, "seq");
	i->total = reply_text(r, "val");
	i->confirmed_at = now();
}

void
op_count(struct client *c, struct stream *s)
{
	struct dice dice = dice_for(plan.seed, "key of the counter", 0);
	struct request *rq;

	if (count == INCREMENTS_MAX)
		return;
	rq = client_send(c, s->name, stream_subject(s, choose_key(s, &dice)),
	    text_of("Nats-Incr: +1%.*d\r\n", (int)count, 0), STR(""));
	increments[count] = (struct increment){ .sent_at = now(), .confirmed_at = NEVER };
	rq->on_reply = take_total;
	rq->arg = &increments[count++];
	judge_error(request_next(rq, PATIENCE_NS));
	fiber_sleep(dice_scale(&c->dice, MS, SECONDS));
}

static const char *
payload_of(const char *digits)
{
	return (json_of("{'val':'%s'}", digits + strspn(digits, "0")));
}

/* Finds the increment that leads from `digits` to the payload, and adds it.  NULL: none does. */
static const struct increment *
add_increment(char *digits, const char *payload)
{
	for (unsigned n = 0; n < count; n++) {
		char *digit = &digits[count - 1 - n];

		if (*digit == '1')
			continue;
		*digit = '1';
		if (strcmp(payload, payload_of(digits)) == 0)
			return (&increments[n]);
		*digit = '0';
	}
	return (NULL);
}

const char *
counter_adds_up(struct client *c, struct stream *s)
{
	char *digits = text_of("%.*d", (int)count, 0);
	struct stored m = { .seq = 0 };
	int64_t last_sent = 0;
	bool answered;

	while ((answered = read_stored(c, s, m.seq + 1, &m)) && m.seq != 0) {
		const struct increment *i = add_increment(digits, m.payload.p);

		if (i == NULL)
			return (text_of("%s follows the total %s", m.payload.p, digits));
		if (i->is_refused || i->confirmed_at < last_sent ||
		    (i->seq != 0 && (i->seq != m.seq || strcmp(m.payload.p, payload_of(i->total)) != 0)))
			return (text_of("sequence %" PRIu64 " contradicts the reply to the increment of %.6f",
			    m.seq, seconds_of(i->sent_at)));
		last_sent = i->sent_at > last_sent ? i->sent_at : last_sent;
	}
	for (unsigned n = 0; answered && n < count; n++)
		if (increments[n].seq != 0 && digits[count - 1 - n] != '1')
			return (text_of("the increment with sequence %" PRIu64 " is lost", increments[n].seq));
	return (answered ? NULL : "a get is not answered");
}
