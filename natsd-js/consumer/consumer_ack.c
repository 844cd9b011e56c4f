/*
 * Acknowledgements, and redelivery when they do not come.
 */
#include "config.h"

#include "common/text/duration.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/retention.h"

/* Between two searches for overdue deliveries, for each open one: about 2 % of a processor. */
#define SEARCH_GAP_NS 200
#define ACK_PART 64u /* deliveries that one proposal acknowledges at most, under ack_policy all */
#define GIVEN_UP_STEPS 4u

/* ---- applying ---- */

static void
track_released(struct js_consumer *c, uint64_t seq)
{
	consumer_changed(c, seq);
	if (c->limited || c->progress.open.bookmarks > 0)
		consumer_wake(c);
}

void
consumer_lose_delivery(struct js_consumer *c, struct delivery *d)
{
	uint64_t seq = d->seq;

	c->log->record(c, &(struct consumer_event){ EVENT_LOSS, .at = { d->number, d->seq } });
	progress_ack(&c->progress, d);
	track_released(c, seq);
}

/* A replicated consumer releases the message when the acknowledgement is committed. */
static void
on_settled(void *consumer, uint64_t seq)
{
	struct js_consumer *c = consumer;

	track_released(c, seq);
	if (!consumer_is_replicated(c))
		retention_release(c->stream, seq);
}

static int64_t
ack_wait_of(const struct js_consumer *c, const struct delivery *d)
{
	const struct json_ints *backoff = &c->config->backoff;

	if (backoff->n == 0)
		return (c->config->ack_wait);
	return (backoff->list[d->again < backoff->n ? d->again : backoff->n - 1]);
}

int64_t
consumer_deadline(const struct js_consumer *c, const struct delivery *d)
{
	if (c->config->ack_policy == ACK_FLOW_CONTROL || d->letter == LETTER_SENDING)
		return (TIMER_NEVER);
	return (d->letter == LETTER_REFUSED ? d->at : later(d->at, ack_wait_of(c, d)));
}

static inline void
expect_deadline(struct js_consumer *c, int64_t deadline)
{
	c->overdue.next = earlier_of(c->overdue.next, deadline);
	if (deadline < c->overdue_at) {
		c->overdue_at = deadline;
		consumer_due(c, deadline > c->js->now ? deadline : c->js->now + 1);
	}
}

void
consumer_await(struct js_consumer *c, struct delivery *d, int64_t since_wall)
{
	deliveries_unqueue(&c->progress.open, d);
	d->at = later(since_wall, c->js->now - c->js->wall);
	consumer_changed(c, d->seq);
	expect_deadline(c, consumer_deadline(c, d));
}

void
consumer_await_retry(struct js_consumer *c, struct delivery *d, int64_t at)
{
	deliveries_unqueue(&c->progress.open, d);
	if (d->letter == LETTER_NONE)
		consumer_changed(c, d->seq);
	deliveries_set_letter(&c->progress.open, d, LETTER_REFUSED);
	d->at = at;
	expect_deadline(c, at);
}

void
consumer_apply_ack(struct proposal *p)
{
	struct js_consumer *c = p->consumer;
	struct position at = { p->progress.number, p->progress.seq };
	struct delivery *d = deliveries_find(&c->progress.open, at.seq);

	switch (p->progress.ack) {
	case ACK_ONE:
		c->acked_wall = p->time;
		if (d != NULL) {
			progress_ack(&c->progress, d);
			on_settled(c, at.seq);
		}
		return;
	case ACK_UP_TO:
		c->acked_wall = p->time;
		STEPS_UNIT(progress_ack_up_to(&c->progress, at, on_settled, c)); /* see consumer_ack_older */
		consumer_changed(c, 0);
		return;
	case ACK_POSTPONE:
		consumer_await(c, d, p->time);
		return;
	case ACK_RETURNED:
	case ACK_REDELIVER:
		d->unseen = p->progress.ack == ACK_RETURNED;
		must(deliveries_queue(&c->progress.open, d));
		break;
	case ACK_EXHAUSTED:
		progress_give_up(&c->progress, d, (uint64_t)d->again + 2);
		break;
	}
	consumer_changed(c, d->seq);
	consumer_wake(c);
}

/* ---- deciding ---- */

static int
propose_at(struct js_consumer *c, enum ack_kind kind, struct position at, int64_t wall)
{
	struct proposal p = { .kind = PROPOSE_ACK, .time = wall, .stream = c->stream, .consumer = c,
		.progress = { .ack = kind, .seq = at.seq, .number = at.number } };
	struct api_failure why;

	return (propose(&p, &why));
}

int
consumer_propose_ack(struct js_consumer *c, enum ack_kind kind, struct position at)
{
	return (propose_at(c, kind, at, c->js->wall));
}

int
consumer_propose_overdue(struct js_consumer *c, struct position at)
{
	return (propose_at(c, ACK_POSTPONE, at, OVERDUE_WALL));
}

static struct position
position_of(const struct ack_subject *a)
{
	return ((struct position){ a->number, a->seq });
}

/* NULL: it is acknowledged, exhausted, or was never delivered. */
static struct delivery *
pending(struct js_consumer *c, uint64_t seq)
{
	struct delivery *d = deliveries_find(&c->progress.open, seq);

	return (d == NULL || d->given_up || d->letter ? NULL : d);
}

/* Like the other verbs below: 0 if a client that asks for a confirmation gets it. */
static int
settle(struct js_consumer *c, const struct ack_subject *a)
{
	const struct delivery *d = c->progress.open.bookmarks > 0 ? deliveries_find(&c->progress.open, a->seq) : NULL;

	if (a->seq >= c->progress.next_seq || (d != NULL && d->is_bookmark))
		return (-1);
	return (consumer_propose_ack(c, c->config->ack_policy == ACK_ALL && c->progress.open.letters == 0 ? ACK_UP_TO : ACK_ONE,
	    position_of(a)));
}

static int
on_ack(struct js_consumer *c, const struct ack_subject *a)
{
	const struct delivery *d;

	if (c->config->sample_freq.n > 0 && c->config->ack_policy == ACK_EXPLICIT &&
	    (d = pending(c, a->seq)) != NULL)
		advise_ack(c, a, d->at > 0 ? c->js->now - d->at : 0);
	return (settle(c, a));
}

static int
on_term(struct js_consumer *c, const struct ack_subject *a, struct str reason)
{
	if (settle(c, a) != 0)
		return (-1);
	advise_terminated(c, a, reason);
	return (0);
}

struct nak {
	int64_t delay;
};
static const struct json_field nak_fields[] = { ALWAYS(nak, INT, delay) };
static const struct json_record nak_record = JSON_RECORD("ConsumerNakOptions", nak_fields);

static bool
read_delay(const struct js_consumer *c, struct str text, struct nak *nak)
{
	char why[JSON_RECORD_WHY_MAX];

	if (text.p[0] == '{' ? json_record_take(text, &nak_record, nak, NULL, false, why) == 0 :
			       duration_parse(text, &nak->delay, NULL) == 0)
		return (true);
	log_warn("JetStream consumer '%s > %s > %s' bad NAK delay value", STREAM_ARG(c->stream),
	    c->name.p);
	return (false);
}

/* As in nats-server, a message that stays in the stream counts as exhausted only when a client wants the next one. */
static bool
ends_without_client(const struct js_consumer *c, const struct delivery *d)
{
	return (consumer_is_last_attempt(c, d) && consumer_exhaust_policy(c->config) != EXHAUST_KEEP);
}

static int
reject(struct js_consumer *c, const struct ack_subject *a)
{
	struct delivery *d = pending(c, a->seq);

	if (!ends_without_client(c, d))
		return (consumer_propose_ack(c, ACK_REDELIVER, position_of(a)));
	return (consumer_exhaust(c, d) == RESULT_OK || pending(c, a->seq) == NULL ? 0 :
	    consumer_propose_overdue(c, position_of(a)));
}

static int
on_nak(struct js_consumer *c, const struct ack_subject *a, struct str delay)
{
	struct nak nak = { .delay = 0 };

	if (pending(c, a->seq) == NULL || a->number <= c->progress.floor.number ||
	    a->number > c->progress.delivered.number + 1)
		return (0);
	advise_nak(c, a);
	if (delay.n == 0 || !read_delay(c, delay, &nak))
		return (reject(c, a));
	return (propose_at(c, ACK_POSTPONE, position_of(a),
	    later(c->js->wall - c->config->ack_wait, nak.delay)));
}

static int
on_progress(struct js_consumer *c, const struct ack_subject *a)
{
	const struct delivery *d = pending(c, a->seq);

	if (d == NULL || d->queued != 0)
		return (0);
	c->delivered_wall = c->js->wall;
	return (consumer_propose_ack(c, ACK_POSTPONE, position_of(a)));
}

/* If the text begins with the verb, it becomes what follows. */
static bool
cut_verb(struct str *text, struct str verb)
{
	if (!str_starts(*text, verb))
		return (false);
	*text = request_trimmed((struct str){ text->p + verb.n, text->n - verb.n });
	return (true);
}

static enum result
may_go_on(const struct js_consumer *c)
{
	return (js_stream_pauses_consumers(c->stream) ? WAIT_STREAM : lane_may_go_on(c->stream->lane));
}

/*
 * Those that have used up max_deliver go one by one, as far as the next part reaches: ACK_UP_TO would move
 * the floor beyond them all with the last open delivery.
 */
static enum result
ack_given_up(struct js_consumer *c, struct position at)
{
	struct deliveries *open = &c->progress.open;
	unsigned awaited = 0;
	struct delivery *d;
	enum result result;

	if (open->end - open->first - open->open <= ACK_PART || progress_floor_has_reached(&c->progress, at))
		return (RESULT_OK);
	for (uint64_t from = 0; awaited <= ACK_PART && (d = deliveries_within(open, from, at.seq - 1)) != NULL;) {
		from = d->seq + 1;
		if (!d->given_up) {
			awaited++;
			continue;
		}
		if (consumer_propose_ack(c, ACK_ONE, (struct position){ d->number, d->seq }) != 0)
			break;
		steps_take(GIVEN_UP_STEPS);
		if ((result = may_go_on(c)) != RESULT_OK)
			return (result);
	}
	return (RESULT_OK);
}

/* The acknowledgement of a later message must not withdraw a dead letter that waits. */
static enum result
ack_around_letters(struct js_consumer *c, struct position at)
{
	struct deliveries *open = &c->progress.open;
	enum result result;

	for (struct delivery *d = deliveries_from(open, 0); d != NULL && d->seq < at.seq;) {
		struct position older = { d->number, d->seq };

		if (d->letter) {
			d = deliveries_after(open, d);
			continue;
		}
		if (consumer_propose_ack(c, ACK_ONE, older) != 0)
			break;
		if ((result = may_go_on(c)) != RESULT_OK)
			return (result);
		d = deliveries_from(open, older.seq + 1);
	}
	return (RESULT_OK);
}

/* After a restart or a change of leader, they are only overdue deliveries. */
static enum result
find_letters(struct js_consumer *c)
{
	enum result result;

	if ((c->overdue_at > c->js->now && c->overdue.from == 0) || consumer_exhaust_policy(c->config) != EXHAUST_DEAD_LETTER)
		return (RESULT_OK);
	result = consumer_tend_deliveries(c);
	return (stream_fenced(c->stream->stored) != NULL ? RESULT_OK : result);
}

enum result
consumer_ack_older(struct js_consumer *c, struct position at)
{
	enum result result;

	if ((result = find_letters(c)) != RESULT_OK)
		return (result);
	if (c->progress.open.letters > 0)
		return (ack_around_letters(c, at));
	while (at.number > c->progress.floor.number) {
		struct delivery *d;
		uint32_t before;

		if ((result = ack_given_up(c, at)) != RESULT_OK)
			return (result);
		if ((before = c->progress.open.open) <= ACK_PART)
			break;
		d = deliveries_from(&c->progress.open, 0);
		for (unsigned n = 1; n < ACK_PART; n++)
			d = deliveries_after(&c->progress.open, d);
		if (d->seq >= at.seq || consumer_propose_ack(c, ACK_UP_TO, (struct position){ d->number, d->seq }) != 0 ||
		    c->progress.open.open == before)
			break;
		steps_take(ACK_PART);
		if ((result = may_go_on(c)) != RESULT_OK)
			return (result);
	}
	return (RESULT_OK);
}

static bool
settles(struct str body)
{
	return (body.n == 0 || str_eq(body, STR("+ACK")) || str_eq(body, STR("+OK")) ||
	    str_starts(body, STR("+NXT")) || str_starts(body, STR("+TERM")));
}

void
consumer_take_ack(struct request *rq, void *consumer)
{
	struct js_consumer *c = consumer;
	struct str body = rq->msg.payload;
	struct ack_subject a;
	int rc = 0;

	if (!ack_subject_read(rq->msg.subject, &a)) {
		request_no_responders(rq);
		return;
	}
	consumer_at_work(c, WORK_REQUEST);
	if (request_defer(rq, consumer_catch_up(c)) || (c->config->ack_policy == ACK_ALL && settles(body) &&
	    a.seq < c->progress.next_seq && request_defer(rq, consumer_ack_older(c, position_of(&a)))))
		return;
	c->active_at = c->js->now;
	if (c->config->inactive_threshold > 0)
		consumer_due(c, later(c->active_at, c->config->inactive_threshold));
	if (body.n == 0 || str_eq(body, STR("+ACK")) || str_eq(body, STR("+OK"))) {
		rc = on_ack(c, &a);
	} else if (cut_verb(&body, STR("+NXT"))) {
		(void)on_ack(c, &a);
		consumer_pull(c, rq, body);
		return;
	} else if (cut_verb(&body, STR("+TERM"))) {
		rc = on_term(c, &a, body);
	} else if (cut_verb(&body, STR("-NAK"))) {
		rc = on_nak(c, &a, body);
	} else if (str_eq(body, STR("+WPI"))) {
		rc = on_progress(c, &a);
	}
	if (rc == 0 && rq->msg.reply.n > 0)
		request_reply(rq, STR_NONE, STR_NONE);
}

/* ---- without an acknowledgement ---- */

static enum result
time_out(struct js_consumer *c, struct delivery *d)
{
	if (consumer_is_last_attempt(c, d))
		return (consumer_exhaust(c, d));
	return (lane_has_room(c->stream->lane, 0) &&
	    consumer_propose_ack(c, ACK_REDELIVER, (struct position){ d->number, d->seq }) == 0 ? RESULT_OK : WAIT_ROOM);
}

/* One slice of the search.  The last one sets the time of the next search. */
static enum result
time_out_overdue(struct js_consumer *c)
{
	struct delivery *d = deliveries_from(&c->progress.open, c->overdue.from);
	int64_t soonest = c->js->now + (int64_t)(c->progress.open.end - c->progress.open.first) * SEARCH_GAP_NS;
	enum result result;

	if (c->overdue.from == 0)
		c->overdue.next = TIMER_NEVER;
	for (; d != NULL; d = deliveries_after(&c->progress.open, d)) {
		int64_t deadline = d->given_up || (d->queued && !ends_without_client(c, d)) ? TIMER_NEVER :
		    consumer_deadline(c, d);

		c->overdue.from = d->seq;
		if (deadline > c->js->now)
			c->overdue.next = earlier_of(c->overdue.next, deadline);
		else if ((result = time_out(c, d)) != RESULT_OK)
			return (result);
		steps_take(1);
		if (steps_spent()) {
			c->overdue.from++;
			return (RESULT_AGAIN);
		}
	}
	c->overdue.from = 0;
	c->overdue_at = c->overdue.next > soonest ? c->overdue.next : soonest;
	return (RESULT_OK);
}

enum result
consumer_tend_deliveries(struct js_consumer *c)
{
	enum result result = c->overdue_at <= c->js->now ? time_out_overdue(c) : RESULT_OK;

	if (result == RESULT_OK)
		consumer_due(c, c->overdue_at);
	else
		consumer_resume(c, result);
	return (result);
}

void
consumer_undelivered(struct js_consumer *c, struct str to, const struct ack_subject *a)
{
	const struct delivery *d = pending(c, a->seq);

	consumer_drop_pulls_to(c, to);
	/* A subscriber that may not receive the message would refuse it for ever: it times out. */
	if (d != NULL && d->again + 1 == a->delivery && !c->push.bound)
		(void)consumer_propose_ack(c, ACK_RETURNED, position_of(a));
}
