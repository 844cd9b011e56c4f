#include "config.h"

#include "natsd-front/mqtt/core/subscribe.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/text/quote.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/delivery.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/fetch.h"
#include "natsd-front/mqtt/core/qos2_ledger.h"
#include "natsd-front/mqtt/core/topic_filter.h"
#include "natsd-front/mqtt/core/session_record.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

/* most filters in one SUBSCRIBE, since other clients wait behind its JetStream requests */
#define FILTERS_MAX 4096

struct mqtt_change {
	enum mqtt_type type;
	uint16_t id;
	uint8_t *codes; /* a result code for each item; allocated after items[] */
	size_t count;
	size_t measured; /* items that mqtt_change_measure() has finished */
	/* When the subscriptions were made.  Retained messages are read only after other workers
	 * have sent JetStream those published before this time.  0: no need to wait. */
	struct mono subscribed;
	uint32_t identifier; /* the SUBSCRIBE's Subscription Identifier */
	struct item {
		char *key; /* NULL: the filter is refused before it is looked up */
		uint8_t options;
		bool wants_retained;
		/* the session had this filter before, with these options and this identifier */
		bool was_known;
		uint8_t old_options;
		uint32_t old_identifier;
	} items[];
};

void
mqtt_change_end(struct mqtt_session *s)
{
	if (s->change == NULL)
		return;
	for (size_t i = 0; i < s->change->count; i++)
		free(s->change->items[i].key);
	mqtt_fetch_end(s);
	free(s->change);
	s->change = NULL;
}

static struct mqtt_filter *
filter_of(const struct mqtt_session *s, size_t item)
{
	return (name_list_find(&s->filters, str_of(s->change->items[item].key)));
}

void
mqtt_change_finish(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;

	mqtt_change_end(s);
	if (d == NULL)
		return;
	if (d->deferred.len > 0)
		mqtt_write(d, d->deferred.data, d->deferred.len);
	buf_free(&d->deferred);
	d->deferring = false;
	mqtt_deliveries_resume(s);
	mqtt_deliveries_launch(s);
	mqtt_resume(d);
}

/* ---- retained messages ---- */

bool
mqtt_change_may_read_retained(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;

	return (s->change->subscribed.ns == 0 || b->env->earlier_retained_are_sent(b, &s->change->subscribed));
}

void
mqtt_change_add_backlogs(struct mqtt_session *s)
{
	for (size_t i = 0; i < s->change->count; i++) {
		struct mqtt_filter *f = s->change->items[i].wants_retained ? filter_of(s, i) : NULL;

		for (size_t k = 0; f != NULL && k < f->nparts; k++)
			mqtt_backlog_add(&f->parts[k], 1, 0);
	}
}

/* A subject of the SUBSCRIBE's filter `item` whose last retained match must still be looked up
 * before the SUBACK; NULL: none. */
static struct mqtt_part *
unmeasured_part(const struct mqtt_session *s, size_t item)
{
	struct mqtt_filter *f = s->change->items[item].wants_retained ? filter_of(s, item) : NULL;

	for (size_t k = 0; f != NULL && MQTT_MAX_QOS(f->options) > 0 && k < f->nparts; k++)
		if (f->parts[k].backlog.next != 0 && f->parts[k].backlog.last == 0)
			return (&f->parts[k]);
	return (NULL);
}

/* Notes the sequence of the last retained message that matches.  An error leaves the remaining
 * lookups to fetch.c, after the SUBACK.  So does a hand-over, since all devices wait for its end. */
static void
on_measured(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_change *ch = call->session->change;
	struct mqtt_part *p = unmeasured_part(call->session, ch->measured);
	uint64_t last = mqtt_json_number(pick(r->json, "message"), "seq");
	bool failed = p == NULL || (r->error != NULL && r->code != MQTT_JS_NO_MESSAGE);

	if (failed || call->tenant->broker->retiring)
		ch->measured = ch->count;
	if (failed)
		return;
	if (last == 0)
		mqtt_backlog_drop(p);
	else
		p->backlog.last = last;
}

bool
mqtt_change_measure(struct mqtt_session *s)
{
	for (struct mqtt_change *ch = s->change; s->device != NULL && ch->measured < ch->count; ch->measured++) {
		const struct mqtt_part *p = unmeasured_part(s, ch->measured);

		if (p != NULL) {
			mqtt_get_last(s->tenant, MQTT_RETAINED, STR(MQTT_RETAINED_PREFIX), p->subject,
			    &(struct mqtt_call){ .done = on_measured, .session = s });
			return (true);
		}
	}
	return (false);
}

/* Begins a SUBSCRIBE or UNSUBSCRIBE with `count` filters, and pauses the client.  NULL: no memory,
 * and the client is being disconnected. */
static struct mqtt_change *
change_begin(struct mqtt_device *d, enum mqtt_type type, uint16_t id, size_t count)
{
	struct mqtt_change *ch = calloc(1, sizeof(*ch) + count * (sizeof(struct item) + 1));

	if (ch == NULL || (type == MQTT_SUBSCRIBE && mqtt_fetch_begin(d->session) != 0)) {
		free(ch);
		mqtt_close_no_memory(d, "a subscription");
		return (NULL);
	}
	*ch = (struct mqtt_change){ .type = type, .id = id, .count = count,
		.codes = (uint8_t *)&ch->items[count] };
	d->session->change = ch;
	mqtt_pause(d);
	return (ch);
}

bool
mqtt_change_resume(struct mqtt_session *s)
{
	for (struct mqtt_part *p = TAILQ_FIRST(&s->backlogs), *next; p != NULL; p = next) {
		next = TAILQ_NEXT(p, backlog.link);
		if (MQTT_MAX_QOS(p->filter->options) == 0)
			mqtt_backlog_drop(p);
	}
	return (!TAILQ_EMPTY(&s->backlogs) && mqtt_change_continue(s));
}

bool
mqtt_change_continue(struct mqtt_session *s)
{
	if (change_begin(s->device, MQTT_SUBSCRIBE, 0, 0) == NULL)
		return (false);
	s->device->deferring = true;
	return (true);
}

/* ---- filters ---- */

void
mqtt_change_acknowledge(struct mqtt_session *s)
{
	const struct mqtt_change *ch = s->change;

	if (s->device != NULL)
		mqtt_write_codes(s->device, ch->type == MQTT_SUBSCRIBE ? MQTT_SUBACK : MQTT_UNSUBACK,
		    ch->id, (struct str){ (const char *)ch->codes, ch->count });
}

static enum mqtt_code
unsubscribe(struct mqtt_session *s, size_t item)
{
	struct mqtt_filter *f = filter_of(s, item);

	if (f == NULL)
		return (MQTT_NO_SUBSCRIPTION);
	mqtt_filter_remove(f, true);
	return (MQTT_OK);
}

static bool
has_consumers(const struct mqtt_filter *f)
{
	return (f->parts[0].consumer.name[0] != '\0');
}

/* Undoes a refused filter of a SUBSCRIBE.  An earlier subscription to it goes on, with its backlog.
 * One that is at QoS 0 by now stays so, since its consumers are gone. */
static void
revert(struct mqtt_session *s, size_t item)
{
	const struct item *it = &s->change->items[item];
	struct mqtt_filter *f = filter_of(s, item);

	if (f == NULL || (it->was_known && (!has_consumers(f) ||
	    (f->options == it->old_options && f->identifier == it->old_identifier))))
		return;
	if (!it->was_known || mqtt_filter_set(f, it->old_options, it->old_identifier) != 0)
		mqtt_filter_remove(f, true);
	else if (s->device != NULL && !mqtt_is_closing(s->device))
		(void)mqtt_filter_start(f);
}

/*
 * Handles the reply to creating a consumer; true if JetStream has refused it.  Without a definite
 * answer the session fails instead: the consumer may exist, with a backlog, and may already serve
 * the client on another server.
 */
static bool
is_refused(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	char key[QUOTE_TEXT_MAX], why[QUOTE_TEXT_MAX];

	if (r->error == NULL || r->code == MQTT_JS_CONSUMER_EXISTS)
		return (false);
	mqtt_log(s->tenant, NULL, LOG_LVL_ERROR,
	    "Unable to add JetStream consumer for subscription on %s: err=%s",
	    quote(str_of(s->change->items[call->tag].key), key), quote(str_of(r->error), why));
	s->change->codes[call->tag] = MQTT_FAILED;
	s->change->items[call->tag].wants_retained = false;
	if (s->failed || !mqtt_is_refusal(r))
		mqtt_session_fail(s, "unable to subscribe", r->error);
	return (!s->failed);
}

/* The limit refuses only a consumer that does not exist.  So an earlier subscription that needs it
 * has lost it, and ends too. */
static void
on_consumer(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	const struct mqtt_filter *f;

	if (!is_refused(call, r))
		return;
	revert(call->session, call->tag);
	f = filter_of(call->session, call->tag);
	if (r->code == MQTT_JS_TOO_MANY_CONSUMERS && f != NULL && has_consumers(f))
		(void)unsubscribe(call->session, call->tag);
}

/*
 * nats-server's rule for MQTT 3.1.1: max_ack_pending of all consumers of a session must fit into
 * the 65535 packet identifiers.  natsd does not need the rule, since a delivery can wait for a free
 * identifier, and so does not apply it to MQTT 5.0.
 */
static enum mqtt_code
check_quota(const struct mqtt_session *s)
{
	size_t total = (s->consumers + (s->releases.name[0] != '\0')) * mqtt_max_ack_pending(s->tenant);

	if (s->device->v5 || total <= UINT16_MAX)
		return (MQTT_OK);
	mqtt_log(NULL, s->device, LOG_LVL_ERROR,
	    "max_ack_pending for all consumers would be %zu which exceeds the limit of 65535", total);
	return (MQTT_QUOTA_EXCEEDED);
}

/* Subscribes to the filter at position `item` of the SUBSCRIBE.  Returns the granted QoS or a
 * reason code. */
static unsigned
subscribe(struct mqtt_session *s, size_t item)
{
	struct item *it = &s->change->items[item];
	struct mqtt_filter *f = filter_of(s, item);
	unsigned skips_retained = MQTT_RETAINED_NEVER | (f != NULL ? MQTT_RETAINED_IF_NEW : 0);
	uint32_t consumers = s->consumers;
	enum mqtt_code code;

	it->was_known = f != NULL;
	if (s->device == NULL || (MQTT_MAX_QOS(it->options) == 2 && s->releases.name[0] == '\0') ||
	    (f == NULL && (f = mqtt_filter_new(s, str_of(it->key))) == NULL))
		return (MQTT_FAILED);
	it->old_options = f->options;
	it->old_identifier = f->identifier;
	code = mqtt_filter_set(f, it->options, s->change->identifier) != 0 ? MQTT_FAILED : mqtt_filter_start(f);
	if (code == MQTT_OK && s->consumers > consumers)
		code = check_quota(s);
	if (code != MQTT_OK) {
		revert(s, item);
		return (code);
	}
	it->wants_retained = !f->shared && (it->options & skips_retained) == 0;
	return (MQTT_MAX_QOS(it->options));
}

/* The filter's key, "<subject>[ $share/<group>]", which the caller frees.  NULL: the filter is
 * invalid, or there is no memory. */
static char *
key_of(struct str filter, bool v5, bool may_share)
{
	size_t size = 2 * filter.n + 2, n;
	struct str group = STR_NONE;
	char *key;

	if (may_share && str_starts(filter, STR(MQTT_SHARE))) {
		(void)str_cut(&filter, '/');
		group = str_cut(&filter, '/');
	}
	if (mqtt_topic_fault(filter, true) != NULL || (v5 && !mqtt_filter_is_strict(filter)) ||
	    (key = calloc(1, size)) == NULL)
		return (NULL);
	n = mqtt_to_subject(filter, key).n;
	if (group.p != NULL)
		(void)snprintf(key + n, size - n, " " MQTT_SHARE STR_FMT, STR_ARG(group));
	if (mqtt_filter_key_is_valid(str_of(key)))
		return (key);
	free(key);
	return (NULL);
}

/* The key under which the session keeps this topic filter; the caller frees it.  In a 3.1.1 session
 * "$share/..." stays a plain filter if nats-server or an earlier release stored it as one. */
static char *
key_in(const struct mqtt_session *s, struct str filter)
{
	char *key = key_of(filter, s->device->v5, s->device->v5);

	if (s->device->v5 || !mqtt_options(s->tenant)->mqtt5 || !str_starts(filter, STR(MQTT_SHARE)) ||
	    name_list_find(&s->filters, str_of(key)) != NULL)
		return (key);
	free(key);
	return (key_of(filter, false, true));
}

/*
 * After a SUBSCRIBE, stores the session and creates the filters' consumers.  For a single filter,
 * only the change is stored if possible: rewriting the whole session for each of many SUBSCRIBEs
 * would take quadratic time.
 */
static void
save_and_create(struct mqtt_session *s, bool was_saved)
{
	const struct mqtt_change *ch = s->change;
	struct mqtt_filter *f = ch->count == 1 && ch->codes[0] < MQTT_FAILED ? filter_of(s, 0) : NULL;

	if (s->dirty && was_saved && f != NULL)
		mqtt_record_update(s, f);
	else if (s->dirty)
		mqtt_record_save(s);
	for (size_t i = 0; i < ch->count; i++)
		if (ch->codes[i] < MQTT_FAILED && (f = filter_of(s, i)) != NULL)
			mqtt_filter_create(f,
			    &(struct mqtt_call){ .done = on_consumer, .session = s, .tag = i });
}

void
mqtt_change_apply(struct mqtt_session *s)
{
	struct mqtt_broker *b = s->tenant->broker;
	struct mqtt_change *ch = s->change;
	bool was_saved = !s->dirty;

	if (s->device != NULL)
		s->device->deferring = ch->type == MQTT_SUBSCRIBE;
	for (size_t i = 0; i < ch->count; i++)
		if (ch->items[i].key != NULL)
			ch->codes[i] = (uint8_t)(ch->type == MQTT_SUBSCRIBE ? subscribe(s, i) : unsubscribe(s, i));
	if (ch->type == MQTT_SUBSCRIBE) {
		(void)b->env->earlier_retained_are_sent(b, &ch->subscribed);
		s->subscribed_call = b->last_call;
		save_and_create(s, was_saved);
	}
}

static void
on_releases_consumer(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (is_refused(call, r)) {
		mqtt_releases_drop(call->session, false);
		mqtt_ledger_clear(call->session, true);
	}
}

/* Creates the consumer of PUBRELs, without which no QoS 2 delivery could end.  Also reads a ledger
 * that an earlier session may have left; the save that follows shows that it is no newer owner's. */
static void
prepare_qos2(struct mqtt_session *s, size_t item)
{
	mqtt_releases_name(s);
	if (s->expiry_s != 0)
		mqtt_ledger_load(s, 0);
	mqtt_consumer_create(s->tenant, MQTT_RELEASES, mqtt_config(s, NULL),
	    &(struct mqtt_call){ .done = on_releases_consumer, .session = s, .tag = item });
}

/* A shared subscription gets at most QoS 1: it passes unacknowledged messages to other members,
 * which QoS 2 forbids. */
static uint8_t
permitted_options(const struct mqtt_session *s, const char *key, uint8_t options)
{
	bool is_capped = strchr(key, ' ') != NULL || mqtt_options(s->tenant)->mqtt_downgrade_qos2;

	return (MQTT_MAX_QOS(options) == 2 && is_capped ? options - 1 : options);
}

bool
mqtt_change_begin(struct mqtt_device *d, struct mqtt_packet *p)
{
	struct mqtt_change *ch = change_begin(d, p->type, p->id, p->nfilters);
	struct mqtt_session *s = d->session;
	struct str filter;
	uint8_t options;

	if (ch == NULL)
		return (false);
	ch->identifier = mqtt_property_number(p->properties, MQTT_SUBSCRIPTION_ID, 0);
	for (size_t i = 0; mqtt_next_filter(p, &filter, &options); i++) {
		struct item *it = &ch->items[i];

		if (p->type == MQTT_SUBSCRIBE && ch->count > FILTERS_MAX)
			ch->codes[i] = MQTT_QUOTA_EXCEEDED;
		else if ((it->key = key_in(s, filter)) == NULL)
			ch->codes[i] = MQTT_BAD_FILTER;
		else if (p->type == MQTT_SUBSCRIBE)
			it->options = permitted_options(s, it->key, options);
		if (MQTT_MAX_QOS(it->options) == 2 && s->releases.name[0] == '\0')
			prepare_qos2(s, i);
	}
	return (true);
}
