#include "config.h"

#include "natsd-front/mqtt/subscribe.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/subject/subject.h"
#include "common/text/quote.h"
#include "natsd-front/mqtt/flight.h"
#include "natsd-front/mqtt/record.h"
#include "natsd-front/mqtt/retained.h"

#define FETCH_BATCH 64 /* retained messages that are requested at a time */
#define FILTERS_MAX 4096 /* of one SUBSCRIBE, whose requests all other devices wait behind */

struct mqtt_change {
	enum mqtt_type type;
	uint16_t id;

	/* The retained messages of one part after the other. */
	size_t next_part; /* two for each item */
	const struct mqtt_part *part;
	json_t *page; /* of its retained subjects */
	void *cursor; /* in page */
	uint64_t listed, total;

	uint8_t *codes; /* behind the items */
	size_t count;
	struct item {
		char *key; /* NULL: the filter is invalid */
		bool wants_retained;
	} items[];
};

void
mqtt_change_end(struct mqtt_session *s)
{
	if (s->change == NULL)
		return;
	for (size_t i = 0; i < s->change->count; i++)
		free(s->change->items[i].key);
	json_decref(s->change->page);
	free(s->change);
	s->change = NULL;
}

static struct mqtt_filter *
filter_of(const struct mqtt_session *s, size_t item)
{
	return (name_list_find(&s->filters, str_of(s->change->items[item].key)));
}

static void
step_finish(struct mqtt_session *s)
{
	struct mqtt_device *d = s->device;

	mqtt_change_end(s);
	if (d == NULL)
		return;
	if (d->deferred.len > 0)
		conn_put(d->conn, d->deferred.data, d->deferred.len);
	buf_free(&d->deferred);
	d->deferring = false;
	mqtt_flights_resume(s);
	mqtt_flights_launch(s);
	mqtt_resume(d);
}

/* ---- retained messages ---- */

static void
on_fetched(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;

	if (r->error != NULL && r->code != MQTT_JS_NO_MESSAGE)
		mqtt_session_fail(s, "failed to load retained message", r->error);
	else if (s->device != NULL)
		mqtt_retained_deliver(s->change->part, r);
}

static void
fetch(struct mqtt_session *s, const char *prefix, struct str subject)
{
	mqtt_get_last(s->tenant, MQTT_RETAINED, str_of(prefix), subject,
	    &(struct mqtt_call){ .done = on_fetched, .session = s });
}

static void
on_listed(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_change *ch = call->session->change;

	if (r->error != NULL)
		mqtt_session_fail(call->session, "failed to list retained messages", r->error);
	json_decref(ch->page);
	ch->page = json_incref(json_object_get(json_object_get(r->json, "state"), "subjects"));
	ch->cursor = json_object_iter(ch->page);
	ch->listed += json_object_size(ch->page);
	ch->total = ch->cursor == NULL ? 0 : mqtt_json_number(r->json, "total");
}

static void
list(struct mqtt_session *s)
{
	struct str filter = s->change->part->subject;

	mqtt_api(s->tenant, "STREAM.INFO.", MQTT_RETAINED, json_pack("{s:s+%, s:I}", "subjects_filter",
	    MQTT_RETAINED_PREFIX, filter.p, filter.n, "offset", (json_int_t)s->change->listed),
	    &(struct mqtt_call){ .done = on_listed, .session = s });
}

static void
begin_part(struct mqtt_session *s, size_t item, size_t part)
{
	const struct mqtt_filter *f = filter_of(s, item);
	struct mqtt_change *ch = s->change;

	if (f == NULL || !ch->items[item].wants_retained || part >= f->nparts)
		return;
	ch->part = &f->parts[part];
	ch->listed = ch->total = 0;
	if (subject_has_wildcard(ch->part->subject))
		list(s);
	else
		fetch(s, MQTT_RETAINED_PREFIX, ch->part->subject);
}

static void
step_retained(struct mqtt_session *s)
{
	struct mqtt_change *ch = s->change;

	s->next = s->device != NULL ? step_retained : step_finish;
	if (ch->cursor != NULL) {
		for (int i = 0; i < FETCH_BATCH && ch->cursor != NULL; i++) {
			fetch(s, "", str_of(json_object_iter_key(ch->cursor)));
			ch->cursor = json_object_iter_next(ch->page, ch->cursor);
		}
	} else if (ch->listed < ch->total) {
		list(s);
	} else if (ch->next_part < 2 * ch->count) {
		begin_part(s, ch->next_part / 2, ch->next_part % 2);
		ch->next_part++;
	} else {
		s->next = step_finish;
	}
}

/* ---- filters ---- */

static void
step_acknowledge(struct mqtt_session *s)
{
	const struct mqtt_change *ch = s->change;

	if (s->device != NULL)
		mqtt_write_codes(s->device, ch->type == MQTT_SUBSCRIBE ? MQTT_SUBACK : MQTT_UNSUBACK,
		    ch->id, (struct str){ (const char *)ch->codes, ch->count });
	s->next = step_retained;
}

static void
step_save(struct mqtt_session *s)
{
	if (s->dirty)
		mqtt_record_save(s);
	s->next = step_acknowledge;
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

static void
on_consumer(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_session *s = call->session;
	char key[QUOTE_TEXT_MAX], why[QUOTE_TEXT_MAX];

	if (r->error == NULL || r->code == MQTT_JS_CONSUMER_EXISTS)
		return;
	log_error("Unable to add JetStream consumer for subscription on %s: err=%s",
	    quote(str_of(s->change->items[call->tag].key), key), quote(str_of(r->error), why));
	s->change->codes[call->tag] = MQTT_FAILED;
	(void)unsubscribe(s, call->tag);
}

/* All consumers of a session together must not need more packet identifiers than there are. */
static enum mqtt_code
check_quota(const struct mqtt_session *s)
{
	size_t total = (s->consumers + (s->releases.name[0] != '\0')) * mqtt_max_ack_pending(s->tenant);

	if (total <= UINT16_MAX)
		return (MQTT_OK);
	conn_log(s->device->conn, LOG_LVL_ERROR,
	    "max_ack_pending for all consumers would be %zu which exceeds the limit of 65535", total);
	return (MQTT_QUOTA_EXCEEDED);
}

/* Returns the granted QoS or a reason code. */
static unsigned
subscribe(struct mqtt_session *s, size_t item, uint8_t options, uint32_t identifier)
{
	struct mqtt_filter *f = filter_of(s, item);
	unsigned skips_retained = MQTT_RETAINED_NEVER | (f != NULL ? MQTT_RETAINED_IF_NEW : 0);
	uint32_t consumers = s->consumers;
	enum mqtt_code code;

	if (f == NULL && (f = mqtt_filter_new(s, str_of(s->change->items[item].key))) == NULL)
		return (MQTT_FAILED);
	/* A group passes unacknowledged messages to other members, which QoS 2 forbids. */
	if (MQTT_MAX_QOS(options) == 2 && (f->shared || mqtt_options(s->tenant)->mqtt_downgrade_qos2))
		options--;
	code = mqtt_filter_set(f, options, identifier) != 0 ? MQTT_FAILED : mqtt_filter_start(f);
	if (code == MQTT_OK && s->consumers > consumers)
		code = check_quota(s);
	if (code != MQTT_OK) {
		mqtt_filter_remove(f, true);
		return (code);
	}
	mqtt_filter_create(f, &(struct mqtt_call){ .done = on_consumer, .session = s, .tag = item });
	s->change->items[item].wants_retained = !f->shared && (options & skips_retained) == 0;
	return (MQTT_MAX_QOS(options));
}

/* NULL: the filter is invalid, or there is no memory. */
static char *
key_of(struct str filter, bool v5)
{
	size_t size = 2 * filter.n + 2, n;
	struct str group = STR_NONE;
	char *key;

	if (v5 && str_starts(filter, STR(MQTT_SHARE))) {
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

void
mqtt_on_filters(struct mqtt_device *d, struct mqtt_packet *p)
{
	uint32_t identifier = mqtt_property_number(p->properties, MQTT_SUBSCRIPTION_ID, 0);
	struct mqtt_change *ch = calloc(1, sizeof(*ch) + p->nfilters * (sizeof(struct item) + 1));
	struct mqtt_session *s = d->session;
	struct str filter;
	uint8_t options;

	if ((s->change = ch) == NULL) {
		conn_no_memory(d->conn, REASON_READ_ERROR, "a subscription");
		return;
	}
	*ch = (struct mqtt_change){ .type = p->type, .id = p->id, .count = p->nfilters,
		.codes = (uint8_t *)&ch->items[p->nfilters] };
	d->deferring = p->type == MQTT_SUBSCRIBE;
	mqtt_pause(d);
	for (size_t i = 0; mqtt_next_filter(p, &filter, &options); i++) {
		if (p->type == MQTT_SUBSCRIBE && ch->count > FILTERS_MAX)
			ch->codes[i] = MQTT_QUOTA_EXCEEDED;
		else if ((ch->items[i].key = key_of(filter, d->v5)) == NULL)
			ch->codes[i] = MQTT_BAD_FILTER;
		else if (p->type == MQTT_SUBSCRIBE)
			ch->codes[i] = (uint8_t)subscribe(s, i, options, identifier);
		else
			ch->codes[i] = (uint8_t)unsubscribe(s, i);
	}
	s->next = step_save;
	mqtt_session_proceed(s);
}
