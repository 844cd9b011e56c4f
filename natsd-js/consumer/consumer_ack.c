/*
 * Acknowledgements, and what comes again without them (jetstream-consumers.md 18 and 19).
 */
#include "config.h"

#include <string.h>

#include "common/text/duration.h"
#include "common/base/log.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/jetstream/advisory.h"

/* ---- settled ---- */

static struct delivery *
first_open(struct deliveries *open, uint64_t from)
{
	struct delivery *d = deliveries_from(open, from);

	while (d != NULL && d->given_up)
		d = deliveries_after(open, d);
	return (d);
}

void
consumer_release(struct jetstream *js, struct js_consumer *c, struct delivery *d)
{
	struct position was = { d->number, d->seq };
	bool counted = !d->given_up;
	struct delivery *next;

	deliveries_drop(&c->open, d);
	consumer_changed(js, c, was.seq);
	retention_settled(js, c->stream, was.seq);
	if (c->limited)
		consumer_wake(js, c);
	if (!counted)
		return;
	if (c->open.open == 0) {
		c->floor = c->delivered;
	} else if (was.number == c->floor.number + 1) {
		next = first_open(&c->open, was.seq + 1);
		c->floor = next == NULL ? was : (struct position){ next->number - 1, next->seq - 1 };
	}
}

/* It is in the stream still, and may be acknowledged late. */
void
consumer_give_up(struct jetstream *js, struct js_consumer *c, struct delivery *d)
{
	advise_given_up(js, c, d->seq, d->again + 1);
	deliveries_give_up(&c->open, d);
	consumer_changed(js, c, d->seq);
	if (c->limited)
		consumer_wake(js, c);
}

static void
release_up_to(struct jetstream *js, struct js_consumer *c, const struct ack_subject *a)
{
	struct delivery *d;

	if (a->number <= c->floor.number || a->seq <= c->floor.seq)
		return;
	while ((d = deliveries_from(&c->open, 0)) != NULL && d->seq <= a->seq)
		consumer_release(js, c, d);
	c->floor = (struct position){ a->number, a->seq };
	consumer_changed(js, c, 0);
}

/* false: it was never delivered, and nobody hears that it was acknowledged. */
static bool
acknowledge(struct jetstream *js, struct js_consumer *c, const struct ack_subject *a, bool sample)
{
	struct delivery *d;

	if (a->seq >= c->next_seq)
		return (false);
	c->acked_at = wall_now().ns;
	if (c->config->ack_policy == ACK_ALL)
		release_up_to(js, c, a);
	else if ((d = deliveries_find(&c->open, a->seq)) != NULL) {
		if (sample)
			advise_ack(js, c, a, mono_now().ns - d->at);
		consumer_release(js, c, d);
	}
	return (true);
}

/* ---- not now, and not yet ---- */

struct nak {
	int64_t delay;
};
static const struct json_field nak_fields[] = { ALWAYS(nak, INT, delay) };
static const struct json_record nak_record = JSON_RECORD("ConsumerNakOptions", nak_fields);

static bool
is_blank(char c)
{
	return (c == ' ' || (c >= '\t' && c <= '\r'));
}

struct str
consumer_trimmed(struct str s)
{
	while (s.n > 0 && is_blank(s.p[0]))
		s = (struct str){ s.p + 1, s.n - 1 };
	while (s.n > 0 && is_blank(s.p[s.n - 1]))
		s.n--;
	return (s);
}

/* false: at once. */
static bool
nak_delay(const struct js_consumer *c, struct str rest, int64_t *delay)
{
	struct nak nak = { .delay = 0 };
	char why[JSON_RECORD_WHY_MAX];

	rest = consumer_trimmed(rest);
	if (rest.n == 0)
		return (false);
	if (rest.p[0] == '{' ? json_record_take(rest, &nak_record, &nak, NULL, false, why) == 0 :
	    duration_parse(rest, &nak.delay, NULL) == 0) {
		*delay = nak.delay;
		return (true);
	}
	log_warn("consumer %s: a NAK with a delay that is none: " STR_FMT, c->name, STR_ARG(rest));
	return (false);
}

static void
not_now(struct jetstream *js, struct js_consumer *c, const struct ack_subject *a, struct str rest)
{
	struct delivery *d = deliveries_find(&c->open, a->seq);
	int64_t now = mono_now().ns, delay;

	if (d == NULL || d->given_up || a->number <= c->floor.number || a->number > c->next_number)
		return;
	advise_nak(js, c, a);
	if (nak_delay(c, rest, &delay)) {
		deliveries_unqueue(&c->open, d);
		d->at = later(now - c->config->ack_wait, delay);
		consumer_changed(js, c, d->seq);
		consumer_clock(js, c, now);
	} else if (deliveries_queue(&c->open, d) == 0) {
		consumer_wake(js, c);
	}
}

static bool
terminate(struct jetstream *js, struct js_consumer *c, const struct ack_subject *a, struct str reason)
{
	if (!acknowledge(js, c, a, false))
		return (false);
	advise_terminated(js, c, a, consumer_trimmed(reason));
	return (true);
}

static void
in_work(struct jetstream *js, struct js_consumer *c, const struct ack_subject *a)
{
	struct delivery *d = deliveries_find(&c->open, a->seq);

	if (d == NULL || d->given_up)
		return;
	d->at = mono_now().ns;
	c->delivered_at = wall_now().ns;
	consumer_changed(js, c, d->seq);
}

void
consumer_ack(struct jetstream *js, struct js_consumer *c, const struct hub_request *rq)
{
	struct str said = rq->msg.payload;
	struct ack_subject a;
	bool good = ack_subject_read(rq->msg.subject, &a), confirm = good;
	struct answer *answer;

	c->active_at = mono_now().ns;
	if (good && str_starts(said, STR("+NXT"))) {
		(void)acknowledge(js, c, &a, true);
		consumer_pull(js, c, rq, (struct str){ said.p + 4, said.n - 4 });
		return;
	}
	if (good && (said.n == 0 || str_eq(said, STR("+ACK")) || str_eq(said, STR("+OK"))))
		confirm = acknowledge(js, c, &a, true);
	else if (good && str_starts(said, STR("+TERM")))
		confirm = terminate(js, c, &a, (struct str){ said.p + 5, said.n - 5 });
	else if (good && str_starts(said, STR("-NAK")))
		not_now(js, c, &a, (struct str){ said.p + 4, said.n - 4 });
	else if (good && str_eq(said, STR("+WPI")))
		in_work(js, c, &a);
	answer = answer_new(js, rq);
	if (answer == NULL)
		return;
	answer->silent = !confirm;
	answer_send(js, answer);
}

/* ---- what comes again ---- */

int64_t
consumer_wait(const struct js_consumer *c, const struct delivery *d)
{
	const struct json_ints *backoff = &c->config->backoff;

	return (backoff->n == 0 ? c->config->ack_wait : backoff->list[d->again < backoff->n ? d->again : backoff->n - 1]);
}

int64_t
consumer_overdue(struct jetstream *js, struct js_consumer *c, int64_t now)
{
	int64_t most = c->config->max_deliver, due, next = INT64_MAX;
	struct delivery *d;

	if (!consumer_acks(c))
		return (next);
	for (d = deliveries_from(&c->open, 0); d != NULL; d = deliveries_after(&c->open, d)) {
		if (d->given_up || d->queued != 0)
			continue;
		due = later(d->at, consumer_wait(c, d));
		if (due > now) {
			next = due < next ? due : next;
		} else if (most == 1 || (most > 0 && d->again >= most)) {
			consumer_give_up(js, c, d);
		} else if (deliveries_queue(&c->open, d) == 0) {
			consumer_wake(js, c);
		}
	}
	return (next);
}

void
consumer_undelivered(struct jetstream *js, struct js_consumer *c, uint64_t seq)
{
	struct delivery *d = deliveries_find(&c->open, seq);

	if (d == NULL || d->given_up)
		return;
	d->unseen = true;
	consumer_changed(js, c, seq);
	if (deliveries_queue(&c->open, d) == 0)
		consumer_wake(js, c);
}
