#include "config.h"

#include "natsd-front/mqtt/core/broker_pack.h"

#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/fetch.h"
#include "natsd-front/mqtt/core/session_record.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/will.h"

/* ---- before a hand-over: whether JetStream answers ---- */

static bool
has_device(const struct mqtt_tenant *t)
{
	const struct mqtt_session *s;

	for (size_t at = 0; (s = id_table_next(&t->sessions, &at)) != NULL;)
		if (s->device != NULL && s->device->accepted)
			return (true);
	return (false);
}

/* Tests before a hand-over whether JetStream answers, in each account with a connected MQTT client.
 * Any reply will do, so it asks for a session record that does not exist. */
void
mqtt_broker_probe(struct mqtt_broker *b)
{
	struct mqtt_tenant *t;

	SLIST_FOREACH(t, &b->tenants, link)
		if (has_device(t))
			mqtt_sessions_get(t, "probe", "", &(struct mqtt_call){ .resumable = true });
	b->last_probe = b->last_call;
}

bool
mqtt_broker_is_stalled(const struct mqtt_broker *b)
{
	const struct mqtt_call *call;

	TAILQ_FOREACH(call, &b->calls_by_age, link)
		if (!call->background)
			return (call->id <= b->last_probe && b->devices.count > 0);
	return (false);
}

/* ---- settling ---- */

static bool
is_awaited(const struct mqtt_call *call)
{
	return (!call->background && !call->resumable);
}

bool
mqtt_broker_is_settled(const struct mqtt_broker *b)
{
	const struct mqtt_call *call;

	TAILQ_FOREACH(call, &b->calls_by_age, link)
		if (is_awaited(call))
			return (false);
	return (true);
}

/* Closes the client's connection and returns 1; returns 0 if `d` is NULL or closing already. */
static uint32_t
close_device(struct mqtt_device *d)
{
	if (d == NULL || mqtt_is_closing(d))
		return (0);
	mqtt_close(d, MQTT_END_SHUTDOWN);
	return (1);
}

uint32_t
mqtt_broker_close_unsettled(struct mqtt_broker *b)
{
	const struct mqtt_call *call;
	uint32_t n = 0;

	TAILQ_FOREACH(call, &b->calls_by_age, link) {
		if (is_awaited(call))
			n += close_device(mqtt_call_device(call));
		if (call->session != NULL)
			n += close_device(call->session->device) + close_device(call->session->waiter);
	}
	return (n);
}

/* Whether the session is saved in a hand-over.  One with a client counts even while it waits for
 * JetStream: that happens only before mqtt_broker_halt(), when the saved state is just being
 * measured. */
static bool
is_kept(const struct mqtt_session *s)
{
	return (s->device != NULL || (s->calls == 0 && s->loaded && !s->foreign && s->left_ms != 0));
}

/*
 * Deals with the Will of a session that is not handed to the next front.  A Will that is only in
 * memory is published now.  One that is stored in JetStream is normally left for a later scan of
 * the stored sessions to publish.
 *
 * If this server has already begun to rewrite the stored session without its Will (s->will_claim),
 * the Will is published now too.  An unconfirmed write is then sent again: if it was lost, the scan
 * would publish the Will a second time.  At most one of the two writes succeeds.
 */
static void
give_up(struct mqtt_session *s)
{
	mqtt_will_end(s, !s->will_stored || s->will_claim != 0);
	if (s->will_claim != 0 && s->will_claim == s->seq)
		mqtt_record_save(s);
}

void
mqtt_broker_halt(struct mqtt_broker *b)
{
	struct mqtt_session *s;
	struct mqtt_tenant *t;

	SLIST_FOREACH(t, &b->tenants, link)
		for (size_t at = 0; (s = id_table_next(&t->sessions, &at)) != NULL;) {
			mqtt_fetch_interrupt(s);
			if (!is_kept(s))
				give_up(s);
		}
}

/* ---- packing ---- */

static struct str
filter_key(const struct mqtt_part *p)
{
	return (p != NULL ? str_of(p->filter->parts[0].key) : STR_NONE);
}

static uint8_t
part_index(const struct mqtt_part *p)
{
	return (p != NULL && p != p->filter->parts);
}

static void
pack_filter(const struct mqtt_filter *f, const struct mqtt_packer *out)
{
	out->put(out->ctx, IMAGE_MQTT_FILTER, &(struct image_mqtt_filter){ .key = filter_key(f->parts), .options = f->options,
	    .identifier = f->identifier, .is_started = f->parts[0].live != NULL });
	for (const struct mqtt_part *p = f->parts; p < f->parts + f->nparts; p++)
		if (p->consumer.name[0] != '\0')
			out->put(out->ctx, IMAGE_MQTT_CONSUMER, &(struct image_mqtt_consumer){ .filter = filter_key(p),
			    .part = part_index(p), .name = str_of(p->consumer.name), .deliver_subject = str_of(p->consumer.deliver_subject),
			    .ack_wait_ns = p->consumer.ack_wait_ns, .max_ack_pending = p->consumer.max_ack_pending });
}

/* Saves one list of a session's unfinished deliveries for the next front.  A retained message that
 * was requested again is saved as not requested, since the next front would not get the reply and
 * has to repeat the request. */
static void
pack_flights(const struct mqtt_session *s, const struct mqtt_flights *queue, enum image_mqtt_queue name, const struct mqtt_packer *out)
{
	const struct mqtt_flight *f;

	TAILQ_FOREACH(f, queue, link) {
		const struct mqtt_part *p = f->retained_for != NULL ? f->retained_for : f->part;

		out->put(out->ctx, IMAGE_MQTT_FLIGHT, &(struct image_mqtt_flight){ .filter = filter_key(p), .part = part_index(p),
		    .is_retained = f->retained_for != NULL, .queue = (uint8_t)name, .seq = f->seq, .id = f->id, .qos = f->qos,
		    .ack_subject = str_of(f->ack_subject), .release_subject = str_of(f->release_subject),
		    .packet = { (const char *)f->packet.data, f->packet.size },
		    .refetched = { f->retained_for != NULL ? 0 : f->refetched.ns }, .sent_at = f->sent_at, .renewed = f->renewed,
		    .expires_ms = f->expires_ms, .is_listed = f->listed != 0, .is_stored = f->listed <= s->ledger.stored,
		    .released = f->released, .confirming = f->confirming, .release_sent = f->release_sent, .restored = f->restored });
	}
}

static void
pack_backlog(const struct mqtt_session *s, const struct mqtt_packer *out)
{
	const struct mqtt_part *p;

	TAILQ_FOREACH(p, &s->backlogs, backlog.link)
		out->put(out->ctx, IMAGE_MQTT_BACKLOG, &(struct image_mqtt_backlog){ .filter = filter_key(p), .part = part_index(p),
		    .next = p->backlog.next, .last = p->backlog.last });
	for (size_t at = 0, n; (n = mqtt_set_next(&s->live, &at)) != 0;)
		out->put(out->ctx, IMAGE_MQTT_LIVE, &(struct image_mqtt_live){ n });
}

static void
pack_session(const struct mqtt_session *s, const struct mqtt_packer *out)
{
	struct image_mqtt_will will;
	const struct mqtt_filter *f;

	out->put(out->ctx, IMAGE_MQTT_SESSION, &(struct image_mqtt_session){ .client_id = str_of(s->id), .seq = s->seq,
	    .owner = s->owner, .issued = s->issued, .expiry_s = s->expiry_s, .left_ms = s->left_ms, .taken_over = s->taken_over,
	    .amendments = s->amendments, .amendable = s->amendable, .dirty = s->dirty, .will_stored = s->will_stored,
	    .backlog_stored = s->backlog_stored, .has_releases = s->releases.name[0] != '\0', .last_id = s->last_id,
	    .ledger_token = s->ledger.token, .ledger_exists = s->ledger.seq != 0, .ledger_dirty = s->ledger.dirty, .ledger_seq = s->ledger.seq });
	if (mqtt_will_pack(s, &will))
		out->put(out->ctx, IMAGE_MQTT_WILL, &will);
	NAME_LIST_FOREACH(f, &s->filters)
		pack_filter(f, out);
	pack_backlog(s, out);
	pack_flights(s, &s->sent, IMAGE_MQTT_SENT, out);
	pack_flights(s, &s->waiting, IMAGE_MQTT_WAITING, out);
	pack_flights(s, &s->held, IMAGE_MQTT_HELD, out);
	pack_flights(s, &s->dormant, IMAGE_MQTT_DORMANT, out);
}

void
mqtt_tenant_pack(const struct mqtt_tenant *t, const struct mqtt_packer *out)
{
	const struct mqtt_session *s;

	for (size_t at = 0; (s = id_table_next(&t->sessions, &at)) != NULL;)
		if (is_kept(s))
			pack_session(s, out);
}

void
mqtt_device_pack(const struct mqtt_device *d, struct image_mqtt_device r, const struct mqtt_packer *out)
{
	r.client_id = d->accepted ? str_of(d->id) : STR_NONE;
	r.v5 = d->v5;
	r.receive_max = d->receive_max;
	r.packet_max = d->packet_max;
	r.peer_has_closed = d->peer_closed;
	r.is_fetching = d->deferring;
	r.deferred = buf_str(&d->deferred);
	out->put(out->ctx, IMAGE_MQTT_DEVICE, &r);
	for (unsigned i = 0; d->aliases != NULL && i < MQTT_ALIASES; i++)
		if (d->aliases[i] != NULL)
			out->put(out->ctx, IMAGE_MQTT_ALIAS, &(struct image_mqtt_alias){ (uint16_t)(i + 1), str_of(d->aliases[i]) });
	for (size_t at = 0, id; (id = mqtt_set_next(&d->staged, &at)) != 0;)
		out->put(out->ctx, IMAGE_MQTT_STAGED, &(struct image_mqtt_staged){ (uint16_t)id });
}
