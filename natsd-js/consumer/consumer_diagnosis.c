/*
 * Why a consumer delivers nothing (stream/diagnosis.h).  The first cause that holds is the answer.
 */
#include "config.h"

#include <stdio.h>
#include <time.h>

#include "common/text/duration.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/consumer/consumer.h"
#include "natsd-js/stream/diagnosis.h"

/*
 * The front reports each delivery that the subscriber's permissions deny.  For this long after a
 * report, newer deliveries are assumed to be denied too: their reports may be on the way.
 */
#define DENIAL_NS (500 * NS_PER_MS)
/* How long a client may take to respond before a consumer without ack_wait counts as stuck. */
#define ANSWER_NS (30 * NS_PER_S)
#define BACKLOG_TEXT_MAX 96
#define PULLS_SEEN 512u
#define DELIVERIES_SEEN 512u

static const char *
duration_text(int64_t ns, char text[DURATION_TEXT_MAX])
{
	return (duration_print(diagnosis_round(ns), text));
}

static uint64_t
undelivered(const struct js_consumer *c)
{
	return (consumer_left(c) + c->progress.open.queued);
}

/* Formats the numbers of messages to deliver (num_pending) and to redeliver. */
static const char *
backlog_text(const struct js_consumer *c, char text[BACKLOG_TEXT_MAX])
{
	uint64_t left = consumer_left(c), again = c->progress.open.queued;

	if (left == 0 || again == 0)
		(void)snprintf(text, BACKLOG_TEXT_MAX, COUNT_FMT " to %s", COUNT_ARG(left + again, "message"),
		    again == 0 ? "deliver" : "redeliver");
	else
		(void)snprintf(text, BACKLOG_TEXT_MAX, COUNT_FMT " to deliver and %" PRIu64 " to redeliver",
		    COUNT_ARG(left, "message"), again);
	return (text);
}

/* ---- permissions ---- */

static bool
is_denial_recent(const struct js_consumer *c)
{
	return (c->js->wall - c->hitches.denied.wall < DENIAL_NS && c->acked_wall < c->hitches.denied.wall);
}

void
consumer_track_denial(struct js_consumer *c, const struct ack_subject *a)
{
	struct denial *last = &c->hitches.denied;

	if (c->standby || a->number > c->progress.delivered.number)
		return;
	if (last->wall == 0 || (a->number != last->at.number + 1 && !is_denial_recent(c)))
		last->since_wall = c->js->wall;
	last->at = (struct position){ a->number, a->seq };
	last->wall = c->js->wall;
}

/*
 * Whether the subscriber's permissions drop the deliveries.  The front reports only denials, so the
 * condition ends with a later delivery that is not denied, or when a subscriber on another server
 * acknowledges the message.
 */
static bool
is_denied(struct js_consumer *c, struct diagnosis *d)
{
	const struct denial *last = &c->hitches.denied;

	if (last->wall == 0 || (consumer_is_push(c->config) && !c->push.bound) ||
	    (c->config->ack_policy != ACK_NONE && deliveries_find(&c->progress.open, last->at.seq) == NULL))
		return (false);
	return (((last->at.number == c->progress.delivered.number && last->wall >= c->delivered_wall) ||
	    is_denial_recent(c)) && diagnose(d, CAUSE_PERMISSION_DENIED, last->since_wall,
	    "Message %" PRIu64 " was dropped, because the permissions of the subscriber deny its subject.", last->at.seq));
}

/* ---- the consumer cannot work at all ---- */

static bool
is_out_of_service(struct js_consumer *c, struct diagnosis *d)
{
	if (c->offline != NULL)
		return (diagnose(d, CAUSE_OFFLINE, 0, "The consumer is offline: %s.", c->offline));
	if (c->lasts.lost != 0)
		return (diagnose(d, CAUSE_DISK_ERROR, 0, "Message %" PRIu64 " is lost, and may have been the last of its "
		    "subject; deleting that sequence lets the consumer go on with the value before.", c->lasts.lost));
	return (c->stream->log->diagnose(c->stream, c, false, d) || stream_diagnose_store(c->stream, d));
}

static bool
is_paused(const struct js_consumer *c, struct diagnosis *d)
{
	int64_t left = consumer_pause_left(c);
	char text[DURATION_TEXT_MAX], until[sizeof("9999-12-31T23:59:59Z")];
	struct tm tm;

	if (left == 0)
		return (false);
	if (gmtime_r(&(time_t){ c->config->pause_until.seconds }, &tm) == NULL ||
	    strftime(until, sizeof(until), "%FT%TZ", &tm) == 0)
		until[0] = '\0';
	return (diagnose(d, CAUSE_PAUSED, 0, "The consumer is paused for another %s, until %s.", duration_text(left, text),
	    until));
}

static bool
is_busy(const struct js_consumer *c, struct diagnosis *d)
{
	if (js_stream_pauses_consumers(c->stream))
		return (diagnose(d, CAUSE_BUSY, 0, "The stream is busy with a long task, such as a purge or a backup."));
	return (!c->left_known && diagnose(d, CAUSE_BUSY, 0, "The consumer has not finished counting its messages."));
}

/* ---- the consumer has no message to deliver ---- */

static bool
gets_no_input(const struct js_stream *s, struct diagnosis *d)
{
	return (s->log->diagnose(s, NULL, true, d) || stream_diagnose_intake(s, d));
}

static bool
has_dead_letter_error(const struct js_consumer *c)
{
	return (c->progress.open.letters > 0 && c->refusal != NULL && c->refusal->why[0] != '\0');
}

static bool
awaits_dead_letters(const struct js_consumer *c, struct diagnosis *d)
{
	if (has_dead_letter_error(c))
		return (diagnose(d, CAUSE_DEAD_LETTER, 0, COUNT_FMT " cannot be stored under " STR_FMT ": %s.",
		    COUNT_ARG(c->progress.open.letters, "dead letter"), STR_ARG(consumer_dead_letter(c->config)),
		    c->refusal->why));
	return (c->progress.open.letters > 0 && diagnose(d, CAUSE_DEAD_LETTER, 0, "The stream of " STR_FMT
	    " has yet to confirm " COUNT_FMT ".", STR_ARG(consumer_dead_letter(c->config)),
	    COUNT_ARG(c->progress.open.letters, "dead letter")));
}

/*
 * Whether the consumer has delivered a newer message since it last gave up on one, that is, since
 * ack_wait ran out for the last message that used up max_deliver.  Also true if no message that it
 * gave up on is found.
 */
static bool
has_moved_on(const struct js_consumer *c)
{
	const struct deliveries *open = &c->progress.open;

	for (uint32_t i = open->end; i > open->first && open->end - i < DELIVERIES_SEEN; i--) {
		const struct delivery *last = &open->list[i - 1];

		if (last->number != 0)
			return (last->seq < c->progress.delivered.seq &&
			    c->delivered_wall > later(diagnosis_wall(c->js, last->at), c->config->ack_wait));
	}
	return (true);
}

static bool
has_delivered_all(const struct js_consumer *c, struct diagnosis *d)
{
	const struct deliveries *open = &c->progress.open;
	char text[DURATION_TEXT_MAX];

	if (open->open > 0 && c->overdue_at > c->js->now && c->overdue_at != TIMER_NEVER)
		return (diagnose(d, CAUSE_AWAITING_ACK, c->delivered_wall, "All is delivered, with " COUNT_FMT
		    " unacknowledged; %s allows no redelivery for another %s.", COUNT_ARG(open->open, "message"),
		    c->config->backoff.n > 0 ? "backoff" : "ack_wait", duration_text(c->overdue_at - c->js->now, text)));
	if (open->open > 0)
		return (diagnose(d, CAUSE_AWAITING_ACK, c->delivered_wall,
		    "All is delivered, with " COUNT_FMT " unacknowledged.", COUNT_ARG(open->open, "message")));
	/* No delivery awaits an ack, so the redelivered messages have used up max_deliver. */
	return (open->repeated > 0 && !has_moved_on(c) && diagnose(d, CAUSE_EXHAUSTED, 0,
	    "Nothing is left but " COUNT_FMT " whose max_deliver of %" PRId64 " is used up.",
	    COUNT_ARG(open->repeated, "message"), c->config->max_deliver));
}

/* Finds out why the consumer has no message to deliver.  Until the first delivery, `delivered.seq`
 * is the sequence before the consumer's start. */
static void
explain_idleness(const struct js_consumer *c, struct diagnosis *d)
{
	const struct progress *p = &c->progress;
	uint64_t last = stream_last_seq(c->stream->stored);
	unsigned n;
	const struct str *filters = consumer_filters(c->config, &n);
	const char *origins = c->stream->sources.count > 0 ? "; the stream's own diagnosis says whether it is copying" : "";

	if (gets_no_input(c->stream, d) || awaits_dead_letters(c, d) || has_delivered_all(c, d) ||
	    stream_diagnose_filters(c->stream, filters, n, d))
		return;
	if (p->next_seq - 1 > last)
		(void)diagnose(d, CAUSE_FUTURE_START, 0, "The consumer starts at sequence %" PRIu64
		    ", and the stream has only reached %" PRIu64 ".", p->next_seq, last);
	else if (stream_messages(c->stream->stored) == 0)
		(void)diagnose(d, CAUSE_STREAM_EMPTY, 0, "The stream holds no messages%s.", origins);
	else if (n > 0 && p->delivered.number == 0 && p->delivered.seq < last)
		(void)diagnose(d, CAUSE_NO_MATCH, 0, "No stored message from sequence %" PRIu64 " to %" PRIu64
		    " matches the filter (" STR_FMT "%s).", p->delivered.seq + 1, last, STR_ARG(filters[0]), n > 1 ? ", ..." : "");
	else if (n > 0 && p->delivered.seq < last)
		(void)diagnose(d, CAUSE_CAUGHT_UP, c->delivered_wall, "The consumer has reached the end of the stream: no stored "
		    "message from sequence %" PRIu64 " to %" PRIu64 " matches the filter (" STR_FMT "%s)%s.", p->delivered.seq + 1,
		    last, STR_ARG(filters[0]), n > 1 ? ", ..." : "", origins);
	else
		(void)diagnose(d, CAUSE_CAUGHT_UP, c->delivered_wall,
		    "The consumer has reached the end of the stream, at sequence %" PRIu64 "%s.", last, origins);
}

/* ---- the consumer has messages to deliver ---- */

static bool
awaits_keys(const struct js_consumer *c, struct diagnosis *d)
{
	const struct deliveries *open = &c->progress.open;

	if (c->order == NULL || c->left > 0 || open->queued > 0 || order_keys_first_ready(open->keys) != NULL)
		return (false);
	return (awaits_dead_letters(c, d) || diagnose(d, CAUSE_KEYS_IN_USE, c->delivered_wall, ORDER_KEY " holds " COUNT_FMT
	    " back, behind the unacknowledged deliveries of " COUNT_FMT ".", COUNT_ARG(consumer_left(c), "message"),
	    COUNT_ARG(open->bookmarks, "key")));
}

static bool
has_most_unacknowledged(const struct js_consumer *c)
{
	return (c->config->max_ack_pending > 0 && consumer_unacknowledged(c) >= c->config->max_ack_pending);
}

/* Whether max_ack_pending stops all deliveries.  It does not hold back queued redeliveries. */
static bool
is_at_ack_limit(const struct js_consumer *c)
{
	return (c->progress.open.queued == 0 && has_most_unacknowledged(c));
}

/* The wall time at which max_ack_pending was reached; 0: unknown.  After a restart or a change of
 * leader, the time of the newest message's delivery is used, unless it was redelivered. */
static int64_t
ack_limit_wall(struct js_consumer *c)
{
	const struct delivery *last = deliveries_find(&c->progress.open, c->progress.delivered.seq);

	if (c->hitches.filled.seq == c->progress.delivered.seq)
		return (c->hitches.filled.wall);
	return (last == NULL || last->again > 0 || last->letter || last->at > c->js->now ? 0 : diagnosis_wall(c->js, last->at));
}

static bool
awaits_acks(struct js_consumer *c, struct diagnosis *d)
{
	return (is_at_ack_limit(c) && diagnose(d, CAUSE_MAX_ACK_PENDING, ack_limit_wall(c),
	    "max_ack_pending of %" PRId64 " is reached, with " COUNT_FMT " unacknowledged and %" PRIu64 " waiting.",
	    c->config->max_ack_pending, COUNT_ARG(consumer_unacknowledged(c), "message"), consumer_left(c)));
}

static bool
explain_last_pull(const struct js_consumer *c, struct diagnosis *d)
{
	const struct failed_pull *last = &c->hitches.pull;

	switch (last->kind) {
	case PULL_REFUSED:
		return (diagnose(d, CAUSE_PULL_REFUSED, last->wall, "The last pull was refused: %s.", last->status));
	case PULL_UNHEARD:
		return (diagnose(d, CAUSE_NO_SUBSCRIBER, last->wall, "Nobody subscribed to the reply subject of the last pull."));
	case PULL_TOO_SMALL:
		return (last->seq >= stream_first_seq(c->stream->stored) && diagnose(d, CAUSE_MAX_BYTES, last->wall,
		    "The last pull allowed max_bytes of %" PRId64 ", and message %" PRIu64 " needed %zu.", last->max_bytes,
		    last->seq, last->size));
	case PULL_FINE:
		break;
	}
	return (false);
}

static bool
holds_push(struct js_consumer *c, struct diagnosis *d)
{
	const struct consumer_config *config = c->config;
	const struct push *p = &c->push;
	char text[BACKLOG_TEXT_MAX];

	if (!p->bound && explain_last_pull(c, d))
		return (true);
	if (!p->bound)
		return (diagnose(d, CAUSE_NO_SUBSCRIBER, 0, "Nobody subscribes to exactly " STR_FMT "%s" STR_FMT ", with %s.",
		    STR_ARG(config->deliver_subject),
		    config->deliver_group.n > 0 ? " in the queue group " : "", STR_ARG(config->deliver_group),
		    backlog_text(c, text)));
	if (!consumer_push_ready(c) || (config->ack_policy == ACK_FLOW_CONTROL && is_at_ack_limit(c)))
		return (diagnose(d, CAUSE_FLOW_CONTROL, diagnosis_wall(c->js, p->sent_at),
		    "The subscriber has not answered flow control, with " COUNT_FMT " on the way.", COUNT_ARG(p->bytes, "byte")));
	return (awaits_acks(c, d) || (p->short_of_tokens && config->rate_limit_bps > 0 &&
	    diagnose(d, CAUSE_RATE_LIMIT, 0, "rate_limit_bps of %" PRIu64 " delays " COUNT_FMT ".",
	    (uint64_t)config->rate_limit_bps, COUNT_ARG(undelivered(c), "message"))));
}

static bool
lacks_pulls(struct js_consumer *c, struct diagnosis *d)
{
	char text[BACKLOG_TEXT_MAX];

	if (c->waiting > c->abandoned)
		return (false);
	if (explain_last_pull(c, d))
		return (true);
	if (has_most_unacknowledged(c) && consumer_left(c) > 0)
		return (diagnose(d, CAUSE_MAX_ACK_PENDING, ack_limit_wall(c), "max_ack_pending of %" PRId64
		    " is reached and no pull is waiting, with %s.", c->config->max_ack_pending, backlog_text(c, text)));
	return (diagnose(d, CAUSE_NO_PULL, diagnosis_wall(c->js, c->active_at), "No pull is waiting, with %s.",
	    backlog_text(c, text)));
}

static bool
passes_pulls_over(const struct js_consumer *c, struct diagnosis *d)
{
	struct outgoing out = { .next.left = consumer_left(c) - (c->progress.open.queued == 0) };
	const struct pull *p, *first = NULL;
	char text[DURATION_TEXT_MAX];
	unsigned seen = 0;

	for (p = TAILQ_FIRST(&c->pulls); p != NULL && seen++ < PULLS_SEEN; p = TAILQ_NEXT(p, link)) {
		if (!p->abandoned && consumer_turn_of(c, p, &out) == TURN_NOW)
			return (false);
		if (!p->abandoned && first == NULL)
			first = p;
	}
	steps_take(seen / 8);
	if (first == NULL)
		return (false);
	if (c->config->priority_policy == PRIORITY_OVERFLOW)
		return (diagnose(d, CAUSE_OVERFLOW, 0, "The pull asks for min_pending %" PRId64 " or min_ack_pending %" PRId64
		    ", and the consumer has %" PRIu64 " and %" PRIu32 ".", first->min_pending, first->min_ack_pending,
		    consumer_left(c), c->progress.open.open));
	return (c->pin.id[0] != '\0' && diagnose(d, CAUSE_PINNED, c->pin.since_wall,
	    "The pinned client has no pull waiting, and keeps its pin for another %s.",
	    duration_text(c->pin.until - c->js->now, text)));
}

static bool
holds_pulls(struct js_consumer *c, struct diagnosis *d)
{
	return (awaits_acks(c, d) || lacks_pulls(c, d) || passes_pulls_over(c, d));
}

static void
explain_backlog(struct js_consumer *c, struct diagnosis *d)
{
	char text[DURATION_TEXT_MAX];

	if (awaits_keys(c, d) || (consumer_is_push(c->config) ? holds_push(c, d) : holds_pulls(c, d)))
		return;
	if (c->replay.until != 0 && c->replay.due_at > c->js->now)
		(void)diagnose(d, CAUSE_REPLAY, c->delivered_wall, "replay_policy original delays the next message for "
		    "another %s.", duration_text(c->replay.due_at - c->js->now, text));
	else
		(void)diagnose(d, CAUSE_DELIVERING, 0, "The consumer is delivering, with " COUNT_FMT " left.",
		    COUNT_ARG(undelivered(c), "message"));
}

/* Adds to the diagnosis that the consumer's dead letters (messages it has given up and forwards to
 * another stream) cannot be stored.  An operator must learn of that even while other messages
 * flow. */
static void
add_dead_letter_error(const struct js_consumer *c, struct diagnosis *d)
{
	struct diagnosis other = *d, letters;

	if (d->cause == CAUSE_DEAD_LETTER || !has_dead_letter_error(c) || !awaits_dead_letters(c, &letters))
		return;
	(void)diagnose(d, other.cause == CAUSE_DELIVERING ? CAUSE_DEAD_LETTER : other.cause, other.since_wall, "%s %s",
	    other.reason, letters.reason);
}

static void
explain(struct js_consumer *c, struct diagnosis *d)
{
	if (!is_out_of_service(c, d) && !is_paused(c, d) && !is_busy(c, d) && !is_denied(c, d)) {
		if (undelivered(c) == 0)
			explain_idleness(c, d);
		else
			explain_backlog(c, d);
	}
	add_dead_letter_error(c, d);
}

void
consumer_write_diagnosis(struct json_out *j, struct js_consumer *c)
{
	struct diagnosis d;

	explain(c, &d);
	diagnosis_write(j, &d);
}

/* True if the wait is still normal.  A busy consumer reaches its limits all the time, so it counts
 * as stuck only once its client's response is overdue. */
static bool
expects_answer(const struct js_consumer *c, const struct diagnosis *d)
{
	int64_t patience = c->config->ack_wait > 0 ? c->config->ack_wait : ANSWER_NS;

	if (d->cause == CAUSE_DEAD_LETTER)
		return (!has_dead_letter_error(c));
	/* An MQTT session has no subscriber while its device is offline, which is normal. */
	if (d->cause == CAUSE_NO_SUBSCRIBER && str_starts(c->stream->name, STR("$MQTT_")))
		return (true);
	return ((d->cause == CAUSE_MAX_ACK_PENDING || d->cause == CAUSE_FLOW_CONTROL || d->cause == CAUSE_NO_PULL) &&
	    d->since_wall != 0 && c->js->wall - d->since_wall < patience);
}

bool
consumer_is_stuck(struct js_consumer *c, struct diagnosis *d)
{
	explain(c, d);
	return (diagnosis_state(d) == READER_STUCK && !expects_answer(c, d));
}
