#include "config.h"

#include "natsd-front/mqtt/core/delivery.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/qos2_ledger.h"
#include "natsd-front/mqtt/core/message.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/retained.h"
#include "natsd-front/mqtt/core/share.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

#define REFETCH_NS (5 * NS_PER_S)

/* ---- packet identifiers ---- */

static bool
needs_ledger(const struct mqtt_session *s, const struct mqtt_flight *f)
{
	return (f->qos == 2 && s->expiry_s != 0);
}

/* Adds the packet identifiers of unsent QoS 2 deliveries to the session's stored list
 * (qos2_ledger.h), many at once so that they share a write.  If nothing is in flight, the first
 * delivery is added even to a full list.  Otherwise a list full of messages that JetStream has yet
 * to redeliver would stop all sending. */
static void
list_waiting(struct mqtt_session *s)
{
	struct mqtt_flight *f = TAILQ_FIRST(&s->waiting);

	for (size_t i = 0; f != NULL && i < MQTT_LEDGER_MAX; i++, f = TAILQ_NEXT(f, link)) {
		uint32_t most = f->retained_for != NULL ? MQTT_LEDGER_RETAINED_MAX : MQTT_LEDGER_MAX;

		if (s->ledger.count >= most && (i > 0 || s->in_flight > 0))
			break;
		if (needs_ledger(s, f) && f->listed == 0 && mqtt_flight_ensure_id(s, f))
			mqtt_flight_list(s, f);
	}
}

/* Gets a packet id for the first message in the session's send queue, and returns whether the
 * message may be sent now.  For QoS 2 in a persistent session, the id must first be stored in
 * JetStream. */
static bool
prepare(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (!needs_ledger(s, f))
		return (mqtt_flight_ensure_id(s, f));
	if (f->listed == 0)
		list_waiting(s);
	return (f->listed != 0 && f->listed <= s->ledger.stored);
}

/* ---- PUBREL ---- */

static void
mark_released(struct mqtt_session *s, struct mqtt_flight *f)
{
	f->released = true;
	mqtt_flight_owe(s, f, NULL);
	mqtt_flight_drop_packet(s, f);
	if (f->queue != &s->sent)
		mqtt_flight_move(s, f, &s->sent);
}

/* Sends a PUBREL.  MQTT 5.0 allows repeating it only after a reconnect.  For older clients it is
 * not repeated within a quarter of ack_wait, since a resumed session asks JetStream to redeliver
 * its stored PUBRELs early (recall.c). */
static void
send_release(struct mqtt_session *s, struct mqtt_flight *f)
{
	struct mono now = s->tenant->broker->now;

	if (f->release_sent && (s->device->v5 || mono_diff_ns(now, f->sent_at) < s->releases.ack_wait_ns / 4))
		return;
	mqtt_write_ack(s->device, MQTT_PUBREL, f->id, MQTT_OK);
	f->release_sent = true;
	f->sent_at = now;
}

static void
on_acknowledged(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_device *d = mqtt_call_device(call);
	struct mqtt_flight *f = d != NULL ? id_table_get(&d->session->flights, call->tag) : NULL;

	if (f == NULL || !f->released || f->release_sent || f->seq != call->seq)
		return;
	if (r->error != NULL && f->part != NULL) {
		mqtt_refuse(d, MQTT_FAILED, "unable to acknowledge a QoS 2 delivery");
		return;
	}
	f->confirming = false;
	mqtt_flight_forget_ack_subject(f);
	send_release(d->session, f);
}

/* Acknowledges a QoS 2 message to JetStream, and sends the client its PUBREL once JetStream has
 * confirmed that.  After the PUBREL, the client would take a redelivery for a new message. */
static void
release(struct mqtt_session *s, struct mqtt_flight *f)
{
	mark_released(s, f);
	f->confirming = f->ack_subject != NULL && f->part != NULL;
	if (!f->confirming)
		send_release(s, f);
	else
		mqtt_send(s->tenant, &(struct mqtt_request){ .subject = str_of(f->ack_subject) },
		    &(struct mqtt_call){ .done = on_acknowledged, .device = s->device->number,
		    .tag = f->id, .seq = f->seq, .confirms = true, .repeatable = true, .resumable = true });
}

/* Ends a delivery whose message has expired, is gone, or is no longer wanted. */
static void
abandon(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (mqtt_flight_needs_release(f)) {
		release(s, f);
		return;
	}
	mqtt_answer(s, str_of(f->ack_subject), MQTT_ACK);
	mqtt_flight_free(s, f);
}

/* ---- sending ---- */

static void
write_packet(struct mqtt_device *d, const struct mqtt_encoded *e, bool may_defer)
{
	if (log_traces())
		mqtt_log(NULL, d, LOG_LVL_TRACE, "->> [PUBLISH QoS=%u size=%zu]", MQTT_QOS(e->data[0]),
		    e->size);
	if (!d->deferring || !may_defer)
		mqtt_write(d, e->data, e->size);
	else if (buf_add(&d->deferred, e->data, e->size) != 0)
		mqtt_close(d, MQTT_END_SLOW);
}

/* Lets the client reply to the packet's Response Topic under allow_responses.  A message from a
 * stream has the publisher's reply subject only in that MQTT 5 property. */
static void
allow_response(struct mqtt_device *d, const struct mqtt_encoded *e)
{
	struct str topic = d->v5 ? mqtt_encoded_response(e) : STR_NONE;

	if (topic.n > 0)
		d->broker->env->may_respond(d, mqtt_to_subject(topic, d->broker->reply));
}

static void
transmit(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	e->data[e->id_at] = (uint8_t)(f->id >> 8);
	e->data[e->id_at + 1] = (uint8_t)f->id;
	f->sent_at = s->tenant->broker->now;
	allow_response(s->device, e);
	write_packet(s->device, e, false);
}

/* Whether the client can take another unacknowledged delivery.  A client with a congested socket
 * gets one only if it has none in flight; otherwise its next acknowledgement resumes sending. */
static bool
has_room(const struct mqtt_session *s)
{
	struct mqtt_link link = mqtt_link(s->device);

	return (s->in_flight < s->device->receive_max && s->in_flight < mqtt_max_ack_pending(s->tenant) &&
	    !link.closing && (!link.congested || s->in_flight == 0));
}

static void
launch(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	mqtt_flight_move(s, f, &s->sent);
	transmit(s, f, e);
	mqtt_flight_drop_packet(s, f);
}

static void
launch_copy(struct mqtt_session *s, struct mqtt_flight *f)
{
	int64_t left_s = (f->expires_ms - mqtt_now_ms(s->tenant) + 999) / 1000;

	if (s->device->v5 && left_s <= UINT32_MAX)
		mqtt_set_expiry(&f->packet, (uint32_t)left_s);
	launch(s, f, &f->packet);
}

/* Whether the client may no longer receive this delivery's queued packet.  Permissions may have
 * changed since the packet was queued. */
static bool
is_revoked(const struct mqtt_session *s, const struct mqtt_flight *f)
{
	if (f->packet.data == NULL)
		return (false);
	return ((f->part != NULL && f->part->live == NULL) || !mqtt_permits(s->device, MQTT_MAY_RECEIVE,
	    mqtt_to_subject(mqtt_encoded_topic(&f->packet), s->tenant->broker->subject)));
}

/* Returns the session's first queued delivery if that waits for retained message `seq` to be
 * fetched again; otherwise NULL. */
static struct mqtt_flight *
awaiting(const struct mqtt_session *s, uint64_t seq)
{
	struct mqtt_flight *f = TAILQ_FIRST(&s->waiting);

	return (f != NULL && f->retained_for != NULL && f->seq == seq && f->packet.data == NULL ? f : NULL);
}

/* Handles the reply to fetching a retained message again for an unfinished delivery.  If the
 * message is gone, the delivery is dropped: a later publish has replaced or deleted it, and the
 * client gets that publish through its subscription. */
static void
on_refetched(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_device *d = mqtt_call_device(call);
	struct mqtt_flight *f = d != NULL ? awaiting(d->session, call->seq) : NULL;
	struct mqtt_stored stored;

	if (f == NULL)
		return;
	if (mqtt_stored_of(call->tenant, r->json, &stored) == 0)
		mqtt_retained_read(f->retained_for, &stored, mqtt_take_retained);
	else if (r->code != MQTT_JS_NO_MESSAGE)
		mqtt_refuse(d, MQTT_FAILED, "failed to load retained message");
	if (awaiting(d->session, call->seq) == f && !mqtt_is_closing(d))
		abandon(d->session, f);
}

static void
refetch_retained(struct mqtt_session *s, uint64_t seq)
{
	mqtt_api(s->tenant, "STREAM.MSG.GET.", MQTT_RETAINED, mqtt_object_of(s->tenant, "seq", seq),
	    &(struct mqtt_call){ .done = on_refetched, .device = s->device->number, .seq = seq, .resumable = true });
}

/* Asks JetStream again for a message that is due to be sent but has no copy in memory.  Returns
 * false while it is awaited.  Unless it is a retained message, it is taken as deleted after
 * REFETCH_NS, and the result is true.  It then leaves the send queue with all later non-retained
 * messages that lack a copy; JetStream redelivers those that still exist. */
static bool
refetch(struct mqtt_session *s, struct mqtt_flight *f)
{
	struct mono now = s->tenant->broker->now;

	if (f->refetched.ns == 0) {
		f->refetched = now;
		mqtt_answer(s, str_of(f->ack_subject), MQTT_NAK);
		if (f->retained_for != NULL)
			refetch_retained(s, f->seq);
	}
	if (f->retained_for != NULL || mono_diff_ns(now, f->refetched) < REFETCH_NS)
		return (false);
	for (struct mqtt_flight *next; f != NULL; f = next) {
		next = TAILQ_NEXT(f, link);
		if (f->packet.data != NULL || f->retained_for != NULL)
			continue;
		if (f->id != 0)
			mqtt_flight_move(s, f, &s->dormant);
		else
			mqtt_flight_free(s, f);
	}
	return (true);
}

void
mqtt_deliveries_launch(struct mqtt_session *s)
{
	struct mqtt_flight *f;

	while ((f = TAILQ_FIRST(&s->waiting)) != NULL && has_room(s)) {
		if (f->expires_ms < mqtt_now_ms(s->tenant))
			abandon(s, f);
		else if (f->packet.data != NULL && prepare(s, f))
			launch_copy(s, f);
		else if (f->packet.data != NULL || !refetch(s, f))
			break;
	}
	mqtt_ledger_flush(s);
}

/* Sends the delivery if possible, or else queues it with a copy of its packet.  Once the copies
 * reach max_pending bytes, only the first in the queue gets one; other messages must be fetched
 * from JetStream again.  A shared subscription's delivery is then dropped instead, since the
 * redelivery may go to another member. */
static void
launch_or_keep(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	uint8_t *copy = NULL;

	f->qos = (uint8_t)MQTT_QOS(e->data[0]);
	if (f->queue == &s->dormant)
		mqtt_flight_move(s, f, s->device->deferring && f->part != NULL ? &s->held : &s->waiting);
	if (TAILQ_FIRST(&s->waiting) == f && has_room(s) && prepare(s, f)) {
		launch(s, f, e);
		return;
	}
	if (TAILQ_FIRST(&s->waiting) == f ||
	    s->waiting_bytes < s->tenant->broker->max_pending)
		copy = malloc(e->size);
	if (copy == NULL) {
		if (TAILQ_FIRST(&s->waiting) == f)
			mqtt_close_no_memory(s->device, "a delivery");
		if (f->part != NULL && f->part->filter->shared)
			mqtt_flight_free(s, f);
		return;
	}
	f->packet = (struct mqtt_encoded){ memcpy(copy, e->data, e->size), e->size, e->id_at };
	s->waiting_bytes += e->size;
}

/* ---- messages ---- */

static unsigned
flags_for(const struct mqtt_filter *f, unsigned published)
{
	unsigned qos = MQTT_QOS(published), most = MQTT_MAX_QOS(f->options);

	return ((qos < most ? qos : most) << 1 |
	    ((f->options & MQTT_RETAIN_AS_PUBLISHED) != 0 ? published & MQTT_RETAIN : 0));
}

static struct mqtt_message
message_of(const struct msg *m)
{
	struct str headers = { m->body.p, m->hdr };

	return ((struct mqtt_message){ .flags = mqtt_headers_flags(headers), .subject = m->subject,
	    .headers = headers, .payload = { m->body.p + m->hdr, m->body.n - m->hdr } });
}

/*
 * Whether the message that is being delivered live is certain to be stored after the session's
 * consumers were created.  Other workers and servers may have stored it earlier.  So may this
 * broker: Wills and released QoS 2 messages are delivered from its outbox, where they may have
 * waited since before the SUBSCRIBE.
 */
static bool
follows_consumers(const struct mqtt_session *s)
{
	uint64_t sending = s->tenant->broker->sending;

	return (!mqtt_streams_are_shared(s->tenant) && (sending == 0 || sending > s->subscribed_call));
}

ssize_t
mqtt_take_live(const struct mqtt_part *p, const struct msg *live)
{
	struct mqtt_message m = message_of(live);
	/* The subscription's JetStream consumer will deliver the message. */
	bool stored = MQTT_QOS(m.flags) > 0 && p->consumer.name[0] != '\0';
	struct mqtt_encoded e;

	/* Tell a running fetch of retained messages to skip this one, since the client gets it here
	 * or, if `stored`, from its consumer. */
	if (!stored || follows_consumers(p->filter->session))
		mqtt_backlog_note_live(p, &m);
	if (stored)
		return (MQTT_FROM_STREAM);
	m.flags = flags_for(p->filter, m.flags) & MQTT_RETAIN;
	m.reply = live->reply;
	if (str_starts(m.reply, STR("$JS.ACK.")) || !mqtt_part_wants(p, &m) ||
	    !mqtt_encode(p->filter, &m, &e))
		return (-1);
	write_packet(p->filter->session->device, &e, true);
	return ((ssize_t)m.payload.n);
}

void
mqtt_take_retained(struct mqtt_part *p, struct mqtt_message *m, uint64_t seq)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f = awaiting(s, seq);
	struct mqtt_encoded e;

	if (f != NULL && f->retained_for != p)
		f = NULL;
	if (f == NULL && mqtt_backlog_is_live(p, m))
		return;
	m->flags = flags_for(p->filter, m->flags) | MQTT_RETAIN;
	if (f != NULL && f->id != 0)
		m->flags = MQTT_DUP | (unsigned)f->qos << 1 | MQTT_RETAIN;
	if ((MQTT_QOS(m->flags) == 2 && mqtt_options(s->tenant)->mqtt_reject_qos2) ||
	    !mqtt_part_wants(p, m) || !mqtt_encode(p->filter, m, &e))
		return;
	if (MQTT_QOS(m->flags) == 0) {
		allow_response(s->device, &e);
		write_packet(s->device, &e, false);
	} else if (f != NULL || (f = mqtt_flight_new(s, NULL, seq, STR_NONE)) != NULL) {
		mqtt_flight_owe(s, f, p);
		f->expires_ms = mqtt_headers_expiry(m->headers);
		launch_or_keep(s, f, &e);
	}
}

/* Sends or queues a message from JetStream for a subscriber.  `f` tracks an earlier attempt to
 * deliver it, or is NULL.  `seq` is 0 if no consumer would redeliver it.  False: no acknowledgement
 * is expected from the client, because the message was skipped or has QoS 0. */
static bool
send_stored(struct mqtt_part *p, struct mqtt_flight *f, const struct mqtt_message *m, uint64_t seq,
    struct str ack_subject)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_encoded e;

	if (!subject_matches(m->subject, p->subject) || !mqtt_part_wants(p, m))
		return (false);
	if (!mqtt_encode(p->filter, m, &e))
		return (mqtt_is_closing(s->device));
	s->tenant->broker->env->count(s->tenant->broker, s->device, MQTT_COUNT_OUT, m->subject, m->payload.n);
	if (MQTT_QOS(m->flags) == 0) {
		allow_response(s->device, &e);
		write_packet(s->device, &e, true);
		return (false);
	}
	if (f != NULL && f->queue == &s->sent) {
		f->qos = (uint8_t)MQTT_QOS(m->flags);
		transmit(s, f, &e);
	} else if (f != NULL || (f = mqtt_flight_new(s, seq != 0 ? p : NULL, seq, ack_subject)) != NULL) {
		f->expires_ms = mqtt_headers_expiry(m->headers);
		f->renewed = s->tenant->broker->now;
		if (p->filter->shared)
			mqtt_share_await_renewal(p);
		launch_or_keep(s, f, &e);
	}
	return (true);
}

/* Whether to act on JetStream's redelivery of a message that the session already tracks.  An unsent
 * message needs it only if no copy is in memory.  A sent one is repeated only in MQTT 3.1.1, and
 * not within a quarter of ack_wait: when a session moves, both the old and the new server may have
 * asked for a redelivery. */
static bool
may_repeat(const struct mqtt_session *s, const struct mqtt_flight *f)
{
	if (f->queue != &s->sent)
		return (f->packet.data == NULL);
	return (!f->released && !s->device->v5 &&
	    mono_diff_ns(s->tenant->broker->now, f->sent_at) >= f->part->consumer.ack_wait_ns / 4);
}

void
mqtt_deliver_once(struct mqtt_part *p, const struct msg *relayed)
{
	struct mqtt_message m = message_of(relayed);

	m.flags = flags_for(p->filter, m.flags);
	m.reply = relayed->reply;
	(void)send_stored(p, NULL, &m, 0, STR_NONE);
	mqtt_deliveries_launch(p->filter->session);
}

void
mqtt_deliver_stored(struct mqtt_part *p, const struct msg *stored)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_message m = message_of(stored);
	struct mqtt_flight *f;
	struct mqtt_delivery ack;

	if (!mqtt_delivery_of(stored->reply, &ack))
		return;
	f = id_table_get(&p->flights, ack.seq);
	if (f != NULL && f->release_sent)
		mqtt_answer(s, stored->reply, MQTT_ACK);
	if (f != NULL && !may_repeat(s, f)) {
		mqtt_deliveries_launch(s);
		return;
	}
	if (ack.attempt == 1)
		mqtt_backlog_note_live(p, &m);
	m.flags = flags_for(p->filter, m.flags);
	/* A delivery begun with QoS 2 is repeated with QoS 2, even if the subscription's QoS is
	 * lower by now. */
	if (f != NULL && mqtt_flight_needs_release(f))
		m.flags = (m.flags & MQTT_RETAIN) | 2u << 1;
	if (ack.attempt > 1 && MQTT_QOS(m.flags) > 0)
		m.flags |= MQTT_DUP;
	if (!send_stored(p, f, &m, ack.seq, stored->reply)) {
		if (f != NULL)
			abandon(s, f);
		else
			mqtt_answer(s, stored->reply, MQTT_ACK);
	}
	mqtt_deliveries_launch(s);
}

bool
mqtt_unwrap_stored(const struct msg *stored, struct msg *m)
{
	const struct str prefix = STR(MQTT_MESSAGES_PREFIX);

	if (!str_starts(stored->subject, prefix))
		return (false);
	*m = *stored;
	m->subject = (struct str){ m->subject.p + prefix.n, m->subject.n - prefix.n };
	return (true);
}

void
mqtt_take_stored(void *part, const struct msg *stored)
{
	struct msg m;

	if (mqtt_unwrap_stored(stored, &m))
		mqtt_deliver_stored(part, &m);
}

/* ---- acknowledgements ---- */

void
mqtt_take_release(void *session, const struct msg *m)
{
	struct mqtt_session *s = session;
	struct str text = header_get((struct str){ m->body.p, m->hdr }, STR("Nmqtt-PubRel"));
	struct mqtt_flight *f;
	uint64_t id;

	if (!str_starts(m->reply, STR("$JS.ACK.")) || num_parse_u64(text, 1, UINT16_MAX, &id) != 0)
		return;
	if ((f = id_table_get(&s->flights, id)) == NULL) {
		if ((f = mqtt_flight_new(s, NULL, 0, STR_NONE)) == NULL ||
		    !mqtt_flight_set_id(s, f, (uint16_t)id))
			return;
	} else if (!f->released && !f->restored) {
		return;
	}
	free(f->release_subject);
	f->release_subject = strndup(m->reply.p, m->reply.n);
	release(s, f);
}

static void
on_release_stored(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_device *d = mqtt_call_device(call);

	if (d != NULL && r->error != NULL)
		mqtt_refuse(d, MQTT_FAILED, "unable to store a PUBREL");
}

/* Stores the PUBREL of a QoS 2 delivery in a stream, so that whichever server the client reconnects
 * to can send it again. */
static void
store_release(struct mqtt_session *s, struct mqtt_flight *f)
{
	char headers[48];

	(void)snprintf(headers, sizeof(headers), "NATS/1.0\r\nNmqtt-PubRel:%u\r\n\r\n", f->id);
	mqtt_send(s->tenant, &(struct mqtt_request){ STR(MQTT_RELEASES_PREFIX), str_of(s->hash),
	    .headers = str_of(headers) }, &(struct mqtt_call){ .done = on_release_stored,
	    .device = s->device->number, .unparsed = true });
	mark_released(s, f);
}

void
mqtt_on_ack(struct mqtt_session *s, const struct mqtt_packet *p)
{
	struct mqtt_flight *f = id_table_get(&s->flights, p->id);

	if (p->type == MQTT_PUBREC && p->reason < MQTT_FAILED) {
		if (f == NULL || f->qos != 2 || f->release_sent)
			mqtt_write_ack(s->device, MQTT_PUBREL, p->id, f != NULL ? MQTT_OK : MQTT_UNKNOWN_ID);
		else if (!f->released)
			store_release(s, f);
	} else if (f != NULL && f->released == (p->type == MQTT_PUBCOMP)) {
		mqtt_answer(s, str_of(f->ack_subject), MQTT_ACK);
		mqtt_answer(s, str_of(f->release_subject), MQTT_ACK);
		mqtt_flight_free(s, f);
	}
	mqtt_deliveries_launch(s);
}

/* ---- all flights of a session ---- */

void
mqtt_deliveries_resume(struct mqtt_session *s)
{
	MQTT_FOREACH_FLIGHT(f, &s->dormant) {
		if (f->released)
			release(s, f);
		else if (f->retained_for != NULL)
			mqtt_flight_move(s, f, &s->waiting);
	}
	if (!s->device->deferring)
		MQTT_FOREACH_FLIGHT(f, &s->held)
			mqtt_flight_move(s, f, &s->waiting);
}

static void
review(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (!is_revoked(s, f))
		return;
	if (f->part != NULL && f->part->filter->shared)
		mqtt_flight_return(s, f);
	else
		abandon(s, f);
}

void
mqtt_deliveries_review(struct mqtt_session *s)
{
	MQTT_FOREACH_FLIGHT(f, &s->waiting)
		review(s, f);
	MQTT_FOREACH_FLIGHT(f, &s->held)
		review(s, f);
}

void
mqtt_deliveries_continue(struct mqtt_session *s)
{
	MQTT_FOREACH_FLIGHT(f, &s->sent)
		if (f->confirming && !f->release_sent)
			release(s, f);
	mqtt_deliveries_review(s);
	mqtt_deliveries_launch(s);
}
