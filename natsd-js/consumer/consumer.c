#include "config.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/base/log.h"
#include "common/subject/subject.h"
#include "natsd-js/jetstream/advisory.h"
#include "natsd-js/jetstream/names.h"

#define INACTIVE_DEFAULT (5 * NS_PER_S)
#define INACTIVE_SLACK (500 * NS_PER_MS) /* a client that comes a little late still finds it */

struct js_consumer *
js_consumer_find(const struct js_stream *s, struct str name)
{
	const struct interest_slot *slot = js_slot_find(s->account->js, js_name_key(s->uid, name));
	struct js_consumer *c = s->consumers;

	if (slot != NULL && slot->consumer != NULL && slot->stream == s && str_eq(str_of(slot->consumer->name), name))
		return (slot->consumer);
	while (c != NULL && !str_eq(str_of(c->name), name))
		c = c->next;
	return (c);
}

bool
consumer_is_paused(const struct js_consumer *c)
{
	const struct json_when *until = &c->config->pause_until;

	return (until->said && wall_now().ns < json_when_ns(until));
}

bool
consumer_acks(const struct js_consumer *c)
{
	return (c->config->ack_policy != ACK_NONE);
}

/* ---- made and ended ---- */

int
consumer_add(struct jetstream *js, struct js_consumer *c)
{
	struct js_consumer **at = &c->stream->consumers;

	if (consumer_slots(js, c, true) != 0)
		return (-1);
	while (*at != NULL && strcmp((*at)->name, c->name) < 0)
		at = &(*at)->next;
	c->next = *at;
	*at = c;
	c->stream->consumer_count++;
	return (0);
}

static void
list_drop(struct js_consumer **at, struct js_consumer *c, size_t next)
{
	while (*at != NULL && *at != c)
		at = (struct js_consumer **)(void *)((char *)*at + next);
	if (*at == c)
		*at = *(struct js_consumer **)(void *)((char *)c + next);
}

void
consumer_free(struct jetstream *js, struct js_consumer *c)
{
	struct pull *p;

	if (c == NULL)
		return;
	wheel_stop(js->wheel, &c->timer);
	(void)consumer_slots(js, c, false);
	list_drop(&js->changed, c, offsetof(struct js_consumer, next_changed));
	list_drop(&js->hungry, c, offsetof(struct js_consumer, next_hungry));
	while ((p = c->pulls) != NULL) {
		c->pulls = p->next;
		free(p);
	}
	stream_filter_free(c->filter);
	deliveries_free(&c->open);
	consumer_config_free(c->config);
	free(c->lasts);
	free(c->chunks);
	free(c->name);
	free(c);
}

static struct js_consumer *
consumer_new(struct js_stream *s, struct consumer_config *config)
{
	struct js_consumer *c = calloc(1, sizeof(*c));
	char name[NAME_SHORT];

	if (c == NULL)
		return (NULL);
	if (config->name.n > 0)
		c->name = strndup(config->name.p, config->name.n);
	else if (name_make(name) == 0)
		c->name = strdup(name);
	c->stream = s;
	c->pulls_end = &c->pulls;
	c->created = wall_now().ns;
	c->active_at = mono_now().ns;
	c->next_number = 1;
	c->due = INT64_MAX;
	if (c->name == NULL || getrandom(&c->id, sizeof(c->id), 0) != sizeof(c->id)) {
		free(c->name);
		free(c);
		return (NULL);
	}
	c->config = config;
	consumer_push_begin(c);
	return (c);
}

/* What natsd does not do yet is said no to, and not forgotten. */
static int
is_built(const struct consumer_config *c, struct api_failure *why)
{
	const struct {
		bool wanted;
		const char *what;
	} missing[] = {
		{ c->ack_policy == ACK_FLOW_CONTROL, "acknowledgement by flow control" },
		{ c->direct || c->sourcing, "consumers for sources" },
	};

	for (size_t i = 0; i < sizeof(missing) / sizeof(*missing); i++)
		if (missing[i].wanted)
			return (api_failf(why, API_CONSUMER_CREATE, "natsd does not support %s yet", missing[i].what));
	return (0);
}

int
consumer_make(struct jetstream *js, struct js_stream *s, struct consumer_config *config, struct hub_link *link,
    struct js_consumer **made, struct api_failure *why)
{
	struct js_consumer *c;
	struct err err;

	if (config->name.n > JS_NAME_MAX)
		return (api_failf(why, API_CONSUMER_NAME_TOO_LONG, "%u", JS_NAME_MAX));
	if (config->name.n > 0 && memchr(config->name.p, '\0', config->name.n) != NULL)
		return (api_fail(why, API_CONSUMER_BAD_DURABLE_NAME, NULL, NULL));
	if (is_built(config, why) != 0)
		return (-1);
	c = consumer_new(s, config);
	if (c == NULL)
		return (api_fail(why, API_INSUFFICIENT_RESOURCES, NULL, NULL));
	err_set(&err, "no memory");
	if (consumer_filter(c) != 0 || consumer_start(c, &err) != 0 || consumer_keep_config(js, c, &err) != 0 ||
	    consumer_add(js, c) != 0) {
		log_error("consumer %s of " STR_FMT ": %s", c->name, STR_ARG(s->config->name), err.text);
		c->config = NULL; /* stays with who asked */
		consumer_free(js, c);
		return (api_fail(why, API_CONSUMER_CREATE, "error creating store for consumer", NULL));
	}
	consumer_replay_begin(c);
	consumer_changed(js, c, 0);
	consumer_clock(js, c, c->active_at);
	consumer_listen(c, link);
	advise_consumer(js, c, "CREATED", "create");
	if (c->paused)
		advise_pause(js, c);
	*made = c;
	return (0);
}

/* Who listens there from now on has none of what was delivered before. */
static void
move(struct js_consumer *c, struct hub_link *link)
{
	struct delivery *d;

	consumer_listen_no_more(c, link);
	consumer_listen(c, link);
	for (d = deliveries_from(&c->open, 0); d != NULL; d = deliveries_after(&c->open, d))
		if (!d->given_up)
			(void)deliveries_queue(&c->open, d);
}

int
consumer_change(struct jetstream *js, struct js_consumer *c, struct consumer_config *config, struct hub_link *link,
    struct api_failure *why)
{
	struct consumer_config *old = c->config;
	bool moved = !str_eq(old->deliver_subject, config->deliver_subject);
	struct err err;

	if (is_built(config, why) != 0)
		return (-1);
	if (moved && c->push.heard)
		return (api_fail(why, API_CONSUMER_NAME_EXIST, NULL, NULL));
	c->config = config;
	err_set(&err, "no memory");
	if (consumer_keep_config(js, c, &err) != 0 || consumer_filter(c) != 0) {
		c->config = old;
		(void)consumer_filter(c);
		return (api_fail(why, API_CONSUMER_CREATE, err.text, NULL));
	}
	if (!consumer_config_same(old, config))
		retention_sweep(js, c->stream, true); /* it may take less than before */
	consumer_config_free(old);
	if (moved)
		move(c, link);
	consumer_wake(js, c);
	consumer_clock(js, c, mono_now().ns);
	return (0);
}

void
consumer_reset(struct jetstream *js, struct js_consumer *c, uint64_t seq)
{
	struct delivery *d;

	for (d = deliveries_from(&c->open, 0); d != NULL; d = deliveries_after(&c->open, d))
		consumer_changed(js, c, d->seq);
	deliveries_free(&c->open);
	free(c->lasts);
	c->lasts = NULL;
	c->lasts_at = c->lasts_count = 0;
	c->resume = 0;
	c->next_seq = seq;
	c->next_number = 1;
	c->delivered = c->floor = (struct position){ .seq = seq - 1 };
	c->delivered_at = c->acked_at = 0;
	c->left_doubtful = true;
	consumer_changed(js, c, 0);
	consumer_wake(js, c);
}

void
consumer_end(struct jetstream *js, struct js_consumer *c, struct hub_link *link)
{
	struct js_stream *s = c->stream;

	advise_consumer(js, c, "DELETED", "delete");
	consumer_pulls_end(js, c, "409 Consumer Deleted");
	consumer_listen_no_more(c, link);
	consumer_forget(js, c);
	list_drop(&s->consumers, c, offsetof(struct js_consumer, next));
	s->consumer_count--;
	consumer_free(js, c);
	retention_sweep(js, s, true);
}

void
consumers_let_go(struct js_stream *s)
{
	for (struct js_consumer *c = s->consumers; c != NULL; c = c->next) {
		stream_filter_free(c->filter);
		c->filter = NULL;
	}
}

void
consumers_take_up(struct js_stream *s)
{
	for (struct js_consumer *c = s->consumers; c != NULL; c = c->next)
		if (consumer_filter(c) != 0)
			fatal("consumer %s: no memory", c->name);
}

void
consumers_free(struct jetstream *js, struct js_stream *s, struct hub_link *link)
{
	struct js_consumer *c;

	while ((c = s->consumers) != NULL) {
		advise_consumer(js, c, "DELETED", "delete");
		consumer_pulls_end(js, c, "409 Consumer Deleted");
		consumer_listen_no_more(c, link);
		s->consumers = c->next;
		consumer_free(js, c);
	}
}

/* ---- what its stream does ---- */

bool
consumer_takes(const struct js_consumer *c, struct str subject)
{
	const struct str *filters;
	unsigned n;

	filters = consumer_filters(c->config, &n);
	for (unsigned i = 0; i < n; i++)
		if (subject_matches(subject, filters[i]))
			return (true);
	return (n == 0);
}

void
consumers_see(struct jetstream *js, struct js_stream *s, uint64_t seq, struct str subject)
{
	for (struct js_consumer *c = s->consumers; c != NULL; c = c->next) {
		if (seq < c->next_seq || !consumer_takes(c, subject))
			continue;
		c->left++;
		consumer_wake(js, c);
	}
}

static void
lose_delivered(struct jetstream *js, struct js_consumer *c, uint64_t first, uint64_t last)
{
	struct delivery *d;

	while ((d = deliveries_from(&c->open, first)) != NULL && d->seq <= last) {
		c->acked_at = wall_now().ns;
		if (!d->given_up)
			advise_terminated(js, c, &(struct ack_subject){ .delivery = d->again + 1, .seq = d->seq,
			    .number = d->number }, STR("Unacknowledged message was deleted"));
		consumer_release(js, c, d);
	}
}

void
consumers_lose(void *arg, uint64_t first, uint64_t last, struct str subject, enum removal why)
{
	struct js_stream *s = arg;
	struct jetstream *js = s->account->js;

	if (why == REMOVAL_FAILED)
		js_publish_failed(js, s, first);
	for (struct js_consumer *c = s->consumers; c != NULL; c = c->next) {
		if (first != last || subject.n == 0)
			c->left_doubtful |= last >= c->next_seq;
		else if (first >= c->next_seq && consumer_takes(c, subject))
			c->left--;
		lose_delivered(js, c, first, last);
	}
}

void
consumers_purged(struct jetstream *js, struct js_stream *s)
{
	struct stream_state st;
	uint64_t first;

	stream_state(s->stored, &st);
	first = st.messages == 0 ? st.last_seq + 1 : st.first_seq;
	for (struct js_consumer *c = s->consumers; c != NULL; c = c->next) {
		if (c->next_seq < first)
			c->next_seq = first;
		if (c->open.open == 0) {
			c->delivered.seq = c->next_seq - 1;
			c->floor = c->delivered;
		}
		consumer_changed(js, c, 0);
	}
}

/* ---- its clock ---- */

static int64_t
patience(const struct js_consumer *c)
{
	if (c->config->inactive_threshold > 0)
		return (later(c->config->inactive_threshold, INACTIVE_SLACK));
	return (c->config->durable_name.n > 0 ? INT64_MAX : INACTIVE_DEFAULT + INACTIVE_SLACK);
}

/* Somebody waits for messages, or listens. */
static bool
is_wanted(const struct js_consumer *c)
{
	return (c->waiting > 0 || c->push.heard);
}

/* When nobody has been here for long enough. */
static int64_t
ends_at(const struct js_consumer *c, int64_t now)
{
	int64_t t = patience(c), since = is_wanted(c) ? now : c->active_at;

	return (later(since, t));
}

/* When its pause is over; the clock of the world says that. */
static int64_t
goes_on_at(struct js_consumer *c, int64_t now)
{
	const struct json_when *until = &c->config->pause_until;
	int64_t left = json_when_ns(until);

	c->paused = consumer_is_paused(c);
	if (!c->paused)
		return (INT64_MAX);
	left -= wall_now().ns;
	return (later(now, left));
}

void
consumer_clock(struct jetstream *js, struct js_consumer *c, int64_t now)
{
	int64_t at = consumer_overdue(js, c, now);
	int64_t other = consumer_is_push(c->config) ? consumer_push_look(js, c, now) : consumer_pulls_look(js, c, now, false);

	at = other < at ? other : at;
	other = ends_at(c, now);
	at = other < at ? other : at;
	other = consumer_pin_look(js, c, now);
	at = other < at ? other : at;
	other = goes_on_at(c, now);
	at = other < at ? other : at;
	c->due = INT64_MAX;
	wheel_stop(js->wheel, &c->timer);
	consumer_due(js, c, at);
}

void
consumer_due(struct jetstream *js, struct js_consumer *c, int64_t at)
{
	if (at >= c->due)
		return;
	c->due = at;
	wheel_set(js->wheel, &c->timer, (struct mono){ .ns = at });
}

/* What was delivered may still be acknowledged, for as long again, by somebody who does not ask for more. */
static bool
is_left(struct js_consumer *c, int64_t now)
{
	struct delivery *d;

	if (ends_at(c, now) > now)
		return (false);
	for (d = deliveries_from(&c->open, 0); d != NULL; d = deliveries_after(&c->open, d))
		if (!d->given_up && later(later(d->at, consumer_wait(c, d)), patience(c)) > now)
			return (false);
	return (true);
}

static void
on_timer(struct wheel_timer *t, void *arg)
{
	struct js_consumer *c = (struct js_consumer *)(void *)((char *)t - offsetof(struct js_consumer, timer));
	struct jetstream *js = arg;
	int64_t now = mono_now().ns;

	if (is_left(c, now)) {
		consumer_end(js, c, hub_front(js->hub, 0));
		return;
	}
	if (ends_at(c, now) <= now)
		c->active_at = now;
	if (c->paused && !consumer_is_paused(c))
		advise_pause(js, c);
	consumer_wake(js, c);
	consumer_clock(js, c, now);
}

void
consumer_wake(struct jetstream *js, struct js_consumer *c)
{
	if (c->hungry || !is_wanted(c))
		return;
	c->hungry = true;
	c->next_hungry = js->hungry;
	js->hungry = c;
}

int
consumers_turn(struct jetstream *js, struct mono now)
{
	struct js_consumer *c, *next, *list;
	struct mono when;

	wheel_run(js->wheel, now, on_timer, js);
	list = js->hungry;
	js->hungry = NULL;
	js->more = false;
	for (c = list; c != NULL; c = next) {
		next = c->next_hungry;
		c->hungry = false;
		if (consumer_is_push(c->config))
			consumer_serve_push(js, c, now.ns);
		else
			consumer_serve(js, c, now.ns);
	}
	if (js->more)
		return (0);
	if (!wheel_next(js->wheel, &when))
		return (-1);
	return (mono_before(when, now) ? 0 : (int)(mono_diff_ns(when, now) / NS_PER_MS) + 1);
}
