#include "config.h"

#include <sys/param.h>

#include <inttypes.h>

#include "tests/sim/cluster/model/consumer.h"

#define DELAY_MAX_NS (1500 * MS) /* of any rejection */

/* NOLINTNEXTLINE(bugprone-macro-parentheses): d is a name that it declares */
#define EACH_DELIVERY(d, c) for (struct delivery *d = (c)->deliveries; (d) != NULL; (d) = (d)->next)

static bool
has_excuse(const struct consumer *c, unsigned harms, int64_t from, int64_t to)
{
	return (is_troubled(c->history->scope, c->servers, harms, from, to));
}

static int64_t
wait_of(const struct consumer *c, const struct delivery *d)
{
	return (c->waits[MIN(d->count, WAITS_MAX) - 1]);
}

/* ---- recording ---- */

struct consumer *
consumer_add(struct history *h, const struct consumer *given)
{
	struct consumer *c = allocate(sizeof(*c));

	*c = *given;
	c->history = h;
	c->next = h->consumers;
	c->deliveries = c->last_delivery = NULL;
	c->idle_spans = NULL;
	h->consumers = c;
	return (c);
}

/* A front that takes over from a dead one may send the same delivery to the same request again. */
static bool
conflicts(const struct delivery *a, const struct delivery *b)
{
	bool is_same = a->message == b->message && a->count == b->count;

	if (is_same && a->number == b->number && a->request == b->request)
		return (false);
	return (is_same || a->number == b->number);
}

/* Only a consumer without replicas delivers before it has synced that. */
static void
check_logged(const struct consumer *c, const struct delivery *d)
{
	const struct delivery *rival = NULL;

	EACH_DELIVERY(x, c)
		rival = conflicts(x, d) ? x : rival;
	JUDGE_UNLESS(c->is_alone && has_excuse(c, TAKES_MEMORY, rival == NULL ? d->asked_at : rival->asked_at, now()),
	    RULE_UNLOGGED, c->history->name, rival != NULL,
	    "%s gives #%u m%u as delivery %" PRIu64 " with count %u, and gave #%u m%u as %" PRIu64 " with count %u", c->name,
	    d->request, d->message->number, d->number, d->count, rival->request, rival->message->number, rival->number,
	    rival->count);
}

struct delivery *
consumer_delivered(struct consumer *c, const struct delivery *given)
{
	struct delivery *d = allocate(sizeof(*d));

	*d = *given;
	d->answered_at = d->confirmed_at = NEVER;
	check_logged(c, d);
	EACH_DELIVERY(x, c)
		d->earlier = x->message == d->message ? x : d->earlier;
	if (d->earlier != NULL)
		d->earlier->later = d;
	*(c->last_delivery == NULL ? &c->deliveries : &c->last_delivery->next) = d;
	c->last_delivery = d;
	return (d);
}

void
delivery_answered(struct delivery *d, enum answer answer, int64_t delay_ns)
{
	d->answer = answer;
	d->delay_ns = delay_ns;
	d->answered_at = now();
}

void
consumer_was_idle(struct consumer *c, unsigned request, int64_t from, int64_t to)
{
	struct idle_span *span;

	if (to - from <= PROMPT_NS)
		return;
	span = allocate(sizeof(*span));
	*span = (struct idle_span){ c->idle_spans, request, from, to };
	c->idle_spans = span;
}

/* ---- the earliest redelivery ---- */

static const struct delivery *
first_of_message(const struct delivery *d)
{
	while (d->earlier != NULL)
		d = d->earlier;
	return (d);
}

static int64_t
made_after(const struct consumer *c, const struct delivery *d)
{
	int64_t time = MAX(d->asked_at, d->message->sent_at);

	return (has_excuse(c, ANY_HARM, time, d->arrived_at) ? time : MAX(time, d->arrived_at - PROMPT_NS));
}

static bool
postpones(const struct delivery *d)
{
	return (d->answer == REJECTED || d->answer == IN_PROGRESS);
}

static int64_t
postponed_to(const struct consumer *c, const struct delivery *d)
{
	return (d->answered_at + (d->answer == REJECTED ? d->delay_ns : wait_of(c, d)));
}

/* The answer to another delivery of the message, if it comes late, applies to this one. */
static int64_t
earliest_after(const struct consumer *c, const struct delivery *d)
{
	int64_t made = made_after(c, d), time = made + wait_of(c, d);

	if (postpones(d))
		time = d->confirmed_at < time ? postponed_to(c, d) : MIN(time, postponed_to(c, d));
	for (const struct delivery *x = first_of_message(d); x != NULL; x = x->later)
		if (x != d && postpones(x) && x->confirmed_at >= made)
			time = MIN(time, postponed_to(c, x));
	return (time);
}

/* A snapshot keeps the times of deliveries in whole seconds, as nats-server's do. */
static void
check_not_early(const struct consumer *c, const struct delivery *d)
{
	const struct delivery *before = d->earlier;
	int64_t earliest;

	if (before == NULL || before->count + 1 != d->count)
		return;
	earliest = earliest_after(c, before) - (has_excuse(c, ANY_HARM, before->asked_at, d->arrived_at) ? SECONDS : 0);
	JUDGE_UNLESS(has_excuse(c, WRONG_CLOCK | (c->is_alone ? TAKES_MEMORY : 0), before->asked_at, d->arrived_at), RULE_EARLY,
	    c->history->name, d->arrived_at < earliest,
	    "%s delivers m%u to #%u at %.6f; after its delivery to #%u it was not due before %.6f", c->name,
	    d->message->number, d->request, seconds_of(d->arrived_at), before->request, seconds_of(earliest));
}

/* ---- what is open ---- */

static bool
may_be_gone(const struct message *m, int64_t time)
{
	return (MIN(m->removable_at, m->replaceable_at) <= time);
}

/* Of the message that this is the first delivery of. */
static bool
may_be_finished(const struct consumer *c, const struct delivery *first, int64_t time)
{
	if (may_be_gone(first->message, time))
		return (true);
	for (const struct delivery *d = first; d != NULL; d = d->later)
		if ((d->answer == ACKNOWLEDGED && d->answered_at <= time) ||
		    (c->max_deliver != 0 && d->count >= c->max_deliver && d->asked_at <= time))
			return (true);
	return (false);
}

static void
check_room(const struct consumer *c, const struct delivery *d)
{
	int64_t oldest = d->asked_at;
	unsigned open = 0;

	if (c->max_ack_pending == 0 || d->count > 1)
		return;
	for (const struct delivery *x = c->deliveries; x != d; x = x->next)
		if (x->earlier == NULL && x->number < d->number && !may_be_finished(c, x, d->arrived_at)) {
			oldest = MIN(oldest, x->asked_at);
			open++;
		}
	JUDGE_UNLESS(c->is_alone && has_excuse(c, TAKES_MEMORY, oldest, d->arrived_at), RULE_DELIVERY, c->history->name,
	    open >= c->max_ack_pending, "%s delivers m%u to #%u, although %u are unacknowledged", c->name,
	    d->message->number, d->request, open);
}

/* ---- what a waiting pull is owed ---- */

static int64_t
latest_after(const struct consumer *c, const struct delivery *d)
{
	int64_t time = d->arrived_at + wait_of(c, d), longer_ns = wait_of(c, d) - c->waits[0];

	if (d->answer == REJECTED && d->confirmed_at != NEVER)
		time = 0;
	for (const struct delivery *x = first_of_message(d); x != d->later; x = x->later) {
		if (postpones(x) && x->confirmed_at == NEVER)
			time = MAX(time, last_trouble(c->history->scope, c->servers, ANY_HARM, NEVER));
		if (!postpones(x) || x->confirmed_at < d->asked_at || x->confirmed_at == NEVER)
			continue;
		/* As in nats-server, a delay takes the place of only the first wait of a back-off. */
		if (x->answer == IN_PROGRESS)
			time = MAX(time, x->confirmed_at + wait_of(c, d));
		else
			time = MAX(time, x->confirmed_at + x->delay_ns + (x->delay_ns > 0 ? longer_ns : 0));
	}
	return (time);
}

static bool
is_held(const struct consumer *c, const struct message *m, int64_t time)
{
	for (const struct message *x = c->history->messages; c->orders_keys && x != NULL; x = x->next)
		if (x->key == m->key && x->seq < m->seq && x->ack_confirmed_at > time && (x->seq != 0 || x->refusals < x->attempts))
			return (true);
	return (false);
}

static bool
may_be_full(const struct consumer *c, int64_t from, int64_t to)
{
	unsigned open = 0;

	EACH_DELIVERY(d, c)
		open += d->earlier == NULL && d->arrived_at <= to && d->message->ack_confirmed_at > from && d->message->gone_by > from;
	return (c->max_ack_pending != 0 && open >= c->max_ack_pending);
}

/* The deliveries that a fault has lost between these times count for max_deliver too. */
static bool
may_be_exhausted_unseen(const struct consumer *c, int64_t from, int64_t to)
{
	return (c->max_deliver != 0 && has_excuse(c, LOSES_REPLIES, from, to));
}

static const struct message *
new_message_owed(const struct consumer *c, int64_t since, int64_t until)
{
	if (may_be_full(c, since, until))
		return (NULL);
	for (const struct message *m = c->history->messages; m != NULL; m = m->next)
		if (m->stored_by <= since && m->first_delivered_at > until && !may_be_gone(m, until) && !is_held(c, m, since) &&
		    !(m->first_delivered_at == NEVER && may_be_exhausted_unseen(c, m->sent_at, since)))
			return (m);
	return (NULL);
}

static const struct delivery *
redelivery_owed(const struct consumer *c, int64_t since, int64_t until)
{
	EACH_DELIVERY(d, c)
		if (d->arrived_at <= since && (d->later == NULL || d->later->arrived_at > until) &&
		    latest_after(c, d) <= since && !may_be_finished(c, first_of_message(d), until) && !may_be_exhausted_unseen(c, d->arrived_at, since))
			return (d);
	return (NULL);
}

/* A delivery that was lost is open, and comes again only after its wait. */
static int64_t
aftermath_ns(const struct consumer *c)
{
	return (c->waits[WAITS_MAX - 1] + DELAY_MAX_NS);
}

int64_t
consumer_excused_until(const struct consumer *c)
{
	int64_t healed = last_trouble(c->history->scope, c->servers, LOSES_REPLIES | WRONG_CLOCK, now());

	return (healed == NEVER ? now() : healed + aftermath_ns(c));
}

static bool
awaits_erasure(const struct consumer *c, int64_t since, int64_t until)
{
	for (const struct removal *r = c->history->removals; r != NULL; r = r->next)
		if (r->erases && r->outcome == SUCCEEDED && r->sent_at <= until && r->answered_at > since)
			return (true);
	return (false);
}

static void
check_idle_span(const struct consumer *c, const struct idle_span *span)
{
	int64_t since = span->to - PROMPT_NS;
	bool is_excused = has_excuse(c, ANY_HARM, span->from, span->to) || awaits_erasure(c, since, span->to) ||
	    has_excuse(c, LOSES_REPLIES | WRONG_CLOCK, since - aftermath_ns(c), span->to);
	const struct message *m = new_message_owed(c, since, span->to);
	const struct delivery *d = redelivery_owed(c, since, span->to);

	JUDGE_UNLESS(is_excused, RULE_ASLEEP, c->history->name, m != NULL,
	    "#%u gets nothing from %.6f to %.6f, although %s owes m%u", span->request, seconds_of(span->from),
	    seconds_of(span->to), c->name, m->number);
	JUDGE_UNLESS(is_excused, RULE_OVERDUE, c->history->name, d != NULL,
	    "#%u gets nothing from %.6f to %.6f, although m%u has been due again since %.6f", span->request,
	    seconds_of(span->from), seconds_of(span->to), d->message->number, seconds_of(latest_after(c, d)));
}

void
consumer_check(const struct consumer *c)
{
	EACH_DELIVERY(d, c) {
		check_not_early(c, d);
		check_room(c, d);
	}
	for (const struct idle_span *span = c->idle_spans; span != NULL; span = span->next)
		check_idle_span(c, span);
}
