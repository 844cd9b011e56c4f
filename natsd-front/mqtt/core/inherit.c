#include "config.h"

#include "natsd-front/mqtt/core/inherit.h"

#include <stdlib.h>

#include "natsd-front/base/reserved.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/topic_filter.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/qos2_ledger.h"
#include "natsd-front/mqtt/core/session.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/sweep.h"
#include "natsd-front/mqtt/core/will.h"

/* the latest accepted disconnect time, in 2109; with any expiry added, the time from now still fits
 * int64_t nanoseconds */
#define LEFT_MS_MAX (INT64_C(1) << 42)
#define FILTER_OPTIONS 0x3fu

static int
invalid(struct err *e)
{
	return (err_set(e, "it is invalid"));
}

static int
no_memory(struct err *e)
{
	return (err_set(e, "no memory"));
}

/* True without white space, so that the text cannot break a line of the NATS protocol. */
static bool
is_word(struct str s)
{
	for (size_t i = 0; i < s.n; i++)
		if (s.p[i] == ' ' || s.p[i] == '\t' || s.p[i] == '\r' || s.p[i] == '\n')
			return (false);
	return (true);
}

static bool
is_topic(struct str s)
{
	return (s.n <= UINT16_MAX && mqtt_topic_fault(s, false) == NULL);
}

/* ---- sessions and their filters ---- */

/* Restores an MQTT session.  The hand-over does not say whether the list of undelivered retained
 * messages was saved, so backlog_changed is set and it is saved again. */
static int
on_session(struct mqtt_tenant *t, const struct image_mqtt_session *r, struct err *e)
{
	struct mqtt_session *s;

	if (r->client_id.n == 0 || !mqtt_is_client_id(r->client_id, true) || !t->broker->env->is_home(t->broker, r->client_id) ||
	    id_table_get(&t->sessions, mqtt_hash_key(r->client_id)) != NULL || r->left_ms < 0 || r->left_ms > LEFT_MS_MAX)
		return (invalid(e));
	if ((s = mqtt_session_inherit(t, r->client_id)) == NULL)
		return (no_memory(e));
	SLIST_INSERT_HEAD(&t->inherited, s, inherited);
	s->loaded = s->backlog_changed = true;
	s->seq = r->seq;
	s->owner = r->owner;
	s->issued = r->issued;
	s->expiry_s = r->expiry_s;
	s->left_ms = r->left_ms;
	s->taken_over = r->taken_over;
	s->amendments = r->amendments;
	s->amendable = r->amendable;
	s->dirty = r->dirty;
	s->will_stored = r->will_stored;
	s->backlog_stored = r->backlog_stored;
	s->last_id = r->last_id;
	s->ledger.token = r->ledger_token;
	s->ledger.seq = r->ledger_exists && r->ledger_seq == 0 ? MQTT_LEDGER_UNKNOWN : r->ledger_seq;
	s->ledger.dirty = r->ledger_dirty;
	s->ledger.written = s->ledger.stored = 1;
	if (r->has_releases)
		mqtt_releases_name(s);
	return (0);
}

static int
on_filter(struct mqtt_session *s, const struct image_mqtt_filter *r, struct err *e)
{
	bool dirty = s->dirty;
	struct mqtt_filter *f;

	if (r->key.n == 0 || memchr(r->key.p, '\0', r->key.n) != NULL || !mqtt_filter_key_is_valid(r->key) ||
	    name_list_find(&s->filters, r->key) != NULL || MQTT_MAX_QOS(r->options) == 3 || r->identifier > MQTT_VARINT_MAX)
		return (invalid(e));
	if ((f = mqtt_filter_new(s, r->key)) == NULL || mqtt_filter_set(f, r->options & FILTER_OPTIONS, r->identifier) != 0)
		return (no_memory(e));
	f->was_started = r->is_started;
	s->dirty = dirty;
	return (0);
}

/* A topic filter needs one or two NATS subscriptions, its parts.  Returns the one at `index` of the
 * session's filter with this key; NULL: there is none. */
static struct mqtt_part *
find_filter_part(const struct mqtt_session *s, struct str filter, uint8_t index)
{
	struct mqtt_filter *f = name_list_find(&s->filters, filter);

	return (f != NULL && index < f->nparts ? &f->parts[index] : NULL);
}

static bool
has_consumer(const struct mqtt_part *p)
{
	return (p != NULL && p->consumer.name[0] != '\0');
}

static int
on_consumer(const struct mqtt_session *s, const struct image_mqtt_consumer *r, struct err *e)
{
	struct mqtt_part *p = find_filter_part(s, r->filter, r->part);

	if (!has_consumer(p) || r->ack_wait_ns < 0 || (!p->filter->shared && !mqtt_consumer_rename(p, r->name, r->deliver_subject)))
		return (invalid(e));
	p->consumer.ack_wait_ns = r->ack_wait_ns;
	p->consumer.max_ack_pending = r->max_ack_pending;
	return (0);
}

static int
on_backlog(const struct mqtt_session *s, const struct image_mqtt_backlog *r, struct err *e)
{
	struct mqtt_part *p = find_filter_part(s, r->filter, r->part);

	if (p == NULL || r->next == 0 || r->last == UINT64_MAX)
		return (invalid(e));
	mqtt_backlog_add(p, r->next, r->last);
	return (0);
}

/* ---- flights: unfinished deliveries to a client ---- */

/* The offset of the packet identifier in `packet`; 0: it is no valid PUBLISH of that QoS. */
static size_t
id_position(struct str packet, unsigned qos)
{
	struct rd in = rd_of(packet.p, packet.n);
	unsigned first = rd_u8(&in);
	uint32_t length = mqtt_rd_varint(&in);

	if (first >> 4 != MQTT_PUBLISH || qos == 0 || MQTT_QOS(first) != qos || length != rd_left(&in) || !is_topic(mqtt_rd_string(&in)))
		return (0);
	return (rd_left(&in) >= sizeof(uint16_t) ? packet.n - rd_left(&in) : 0);
}

static bool
is_ack_subject(struct str s)
{
	return (s.n == 0 || (str_starts(s, STR("$JS.ACK.")) && is_word(s)));
}

static bool
fits_queue(const struct mqtt_session *s, const struct image_mqtt_flight *r)
{
	if (r->queue == IMAGE_MQTT_DORMANT)
		return (r->packet.n == 0);
	if (r->queue == IMAGE_MQTT_SENT)
		return (s->left_ms == 0 && r->packet.n == 0);
	return (s->left_ms == 0 && (r->queue == IMAGE_MQTT_WAITING || (r->queue == IMAGE_MQTT_HELD && !r->is_retained)) &&
	    (r->packet.n == 0 || id_position(r->packet, r->qos) != 0));
}

static bool
fits_part(const struct mqtt_part *p, const struct image_mqtt_flight *r)
{
	if (r->filter.n == 0)
		return (!r->is_retained);
	if (!has_consumer(p) || r->seq == 0)
		return (false);
	return (r->is_retained ? r->seq != UINT64_MAX : id_table_get(&p->flights, r->seq) == NULL);
}

static bool
copy_text(char **to, struct str from)
{
	free(*to);
	*to = from.n > 0 ? strndup(from.p, from.n) : NULL;
	return (from.n == 0 || *to != NULL);
}

static bool
copy_packet(struct mqtt_session *s, struct mqtt_flight *f, const struct image_mqtt_flight *r)
{
	uint8_t *copy;

	if (r->packet.n == 0)
		return (true);
	if ((copy = malloc(r->packet.n)) == NULL)
		return (false);
	f->packet = (struct mqtt_encoded){ memcpy(copy, r->packet.p, r->packet.n), r->packet.n, id_position(r->packet, r->qos) };
	s->waiting_bytes += r->packet.n;
	return (true);
}

static void
list_flight(struct mqtt_session *s, struct mqtt_flight *f, bool is_stored)
{
	bool dirty = s->ledger.dirty;

	mqtt_flight_list(s, f);
	if (is_stored) {
		f->listed = s->ledger.stored;
		s->ledger.dirty = dirty;
	}
}

static int
on_flight(struct mqtt_session *s, const struct image_mqtt_flight *r, struct err *e)
{
	struct mqtt_flights *const queues[] = { [IMAGE_MQTT_SENT] = &s->sent, [IMAGE_MQTT_WAITING] = &s->waiting,
		[IMAGE_MQTT_HELD] = &s->held, [IMAGE_MQTT_DORMANT] = &s->dormant };
	struct mqtt_part *p = find_filter_part(s, r->filter, r->part);
	struct mqtt_flight *f;

	if (!fits_queue(s, r) || !fits_part(p, r) || r->qos > 2 || id_table_get(&s->flights, r->id) != NULL ||
	    !is_ack_subject(r->ack_subject) || !is_ack_subject(r->release_subject))
		return (invalid(e));
	if ((f = mqtt_flight_new(s, r->is_retained ? NULL : p, r->seq, STR(""))) == NULL || !copy_text(&f->ack_subject, r->ack_subject) ||
	    !copy_text(&f->release_subject, r->release_subject) || !copy_packet(s, f, r) || (r->id != 0 && !mqtt_flight_set_id(s, f, r->id)))
		return (no_memory(e));
	mqtt_flight_move(s, f, queues[r->queue]);
	if (r->is_retained)
		mqtt_flight_owe(s, f, p);
	if (r->is_listed)
		list_flight(s, f, r->is_stored);
	f->qos = r->qos;
	f->refetched = r->refetched;
	f->sent_at = r->sent_at;
	f->renewed = r->renewed;
	f->expires_ms = r->expires_ms;
	f->released = r->released;
	f->confirming = r->confirming;
	f->release_sent = r->release_sent;
	f->restored = r->restored;
	return (0);
}

int
mqtt_tenant_unpack(struct mqtt_tenant *t, enum image_type type, const void *fields, struct err *e)
{
	struct mqtt_session *s = SLIST_FIRST(&t->inherited);

	if (type == IMAGE_MQTT_SESSION)
		return (on_session(t, fields, e));
	if (s == NULL)
		return (err_set(e, "it has no session"));
	switch ((unsigned)type) {
	case IMAGE_MQTT_WILL:
		return (mqtt_will_unpack(s, fields, e));
	case IMAGE_MQTT_FILTER:
		return (on_filter(s, fields, e));
	case IMAGE_MQTT_CONSUMER:
		return (on_consumer(s, fields, e));
	case IMAGE_MQTT_BACKLOG:
		return (on_backlog(s, fields, e));
	case IMAGE_MQTT_LIVE:
		return (mqtt_set_add(&s->live, ((const struct image_mqtt_live *)fields)->fingerprint) == 0 ? 0 : no_memory(e));
	case IMAGE_MQTT_FLIGHT:
		return (on_flight(s, fields, e));
	default:
		return (invalid(e));
	}
}

/* ---- devices: connected MQTT clients ---- */

/*
 * Restores an MQTT client after a hand-over.  `deferred` is output that is held back until the
 * client has its retained messages.  That buffer may have to be larger than max_pending, since a
 * reload may have lowered the limit after the buffer was filled.
 */
static int
on_device(struct mqtt_device *d, const struct image_mqtt_device *r, struct err *e)
{
	d->peer_closed = r->peer_has_closed;
	if (r->client_id.n == 0)
		return (0);
	d->accepted = true;
	d->v5 = r->v5;
	d->receive_max = r->receive_max;
	d->packet_max = r->packet_max;
	d->deferring = r->is_fetching;
	d->deferred = BUF_INIT(r->deferred.n > d->broker->max_pending ? r->deferred.n : d->broker->max_pending);
	return (r->deferred.n == 0 || buf_add_str(&d->deferred, r->deferred) == 0 ? 0 : no_memory(e));
}

static int
on_alias(struct mqtt_device *d, const struct image_mqtt_alias *r, struct err *e)
{
	if (r->number == 0 || r->number > MQTT_ALIASES || !is_topic(r->topic))
		return (invalid(e));
	if (d->aliases == NULL && (d->aliases = calloc(MQTT_ALIASES, sizeof(char *))) == NULL)
		return (no_memory(e));
	return (copy_text(&d->aliases[r->number - 1], r->topic) ? 0 : no_memory(e));
}

int
mqtt_device_unpack(struct mqtt_device *d, enum image_type type, const void *fields, struct err *e)
{
	if (type == IMAGE_MQTT_DEVICE)
		return (on_device(d, fields, e));
	if (type == IMAGE_MQTT_ALIAS)
		return (on_alias(d, fields, e));
	return (mqtt_set_add(&d->staged, ((const struct image_mqtt_staged *)fields)->id) == 0 ? 0 : no_memory(e));
}

int
mqtt_device_claim(struct mqtt_device *d, struct mqtt_tenant *t, struct err *e)
{
	struct mqtt_session *s = id_table_get(&t->sessions, mqtt_hash_key(str_of(d->id)));

	if (s == NULL || s->device != NULL || s->left_ms != 0 || strcmp(s->id, d->id) != 0 ||
	    id_table_get(&d->broker->devices, d->number) != NULL)
		return (err_set(e, "the device before it has no session of its own"));
	if (id_table_put(&d->broker->devices, d->number, d) != 0)
		return (no_memory(e));
	s->device = d;
	d->session = s;
	d->expiry_s = s->expiry_s;
	d->will = s->will;
	s->will = NULL;
	mqtt_will_review(d);
	if (!mqtt_filters_continue(s))
		mqtt_refuse(d, MQTT_NOT_AUTHORIZED, "a subscription that was handed over is refused");
	return (0);
}

/* ---- the broker ---- */

/*
 * Whether to send a request that the previous front had queued.  Nobody will read the reply, so
 * JetStream API requests are dropped unless they make one of the listed changes.  With the option
 * mqtt_isolation off, MQTT clients may publish API requests themselves, so nothing is dropped.
 */
static bool
is_worth_sending(const struct mqtt_tenant *t, struct str subject)
{
	static const char *const changes[] = { "STREAM.MSG.DELETE.$MQTT_", "STREAM.PURGE.$MQTT_", "CONSUMER.DELETE.$MQTT_",
		"CONSUMER.DURABLE.CREATE.$MQTT_" };

	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++)
		if (str_starts(reserved_js_request(subject), str_of(changes[i])))
			return (true);
	return (!reserved_js(subject) || is_ack_subject(subject) || !mqtt_options(t)->mqtt_isolation);
}

void
mqtt_request_unpack(struct mqtt_tenant *t, const struct image_mqtt_request *r)
{
	if (r->subject.n == 0 || !is_word(r->subject) || !is_word(r->reply) || !is_worth_sending(t, r->subject))
		return;
	mqtt_send_inherited(t, &(struct mqtt_request){ .subject = r->subject, .reply = r->reply, .headers = r->headers, .payload = r->payload },
	    str_starts(r->subject, STR(MQTT_RETAINED_PREFIX)));
}

/*
 * Resumes this worker's MQTT sessions after a hand-over.  mqtt_sweep() scans the stored sessions.
 * That finds those that were too busy to be handed over, and repeats a scan that the hand-over has
 * cut short.
 */
void
mqtt_broker_continue(struct mqtt_broker *b)
{
	struct mqtt_session *s;
	struct mqtt_tenant *t;

	SLIST_FOREACH(t, &b->tenants, link) {
		while ((s = SLIST_FIRST(&t->inherited)) != NULL) {
			SLIST_REMOVE_HEAD(&t->inherited, inherited);
			mqtt_session_continue(s);
		}
		/*
		 * Ask now which JetStream domain holds our MQTT streams, since another server may
		 * take over a session at any time.  We notice a takeover by seeing JetStream
		 * acknowledge that server's write of the session, and ignore acknowledgements from
		 * other domains.
		 */
		if (mqtt_has_peers(t) && mqtt_api_domain(t).n > 0)
			mqtt_ask_domain(t);
		mqtt_sweep(t);
	}
}
