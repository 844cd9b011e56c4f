#include "config.h"

#include "natsd-front/mqtt/flight.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-front/auth/permit.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/mqtt/backlog.h"
#include "natsd-front/mqtt/headers.h"
#include "natsd-front/mqtt/ledger.h"
#include "natsd-front/mqtt/share.h"

#define ACK STR_NONE
#define NAK STR("-NAK")
#define REFETCH_NS (5 * NS_PER_S)

static void
answer(struct mqtt_session *s, struct str ack_subject, struct str verdict)
{
	if (ack_subject.n > 0)
		mqtt_send(s->tenant, &(struct mqtt_request){ .subject = ack_subject, .payload = verdict },
		    NULL);
}

static void
drop_packet(struct mqtt_session *s, struct mqtt_flight *f)
{
	s->waiting_bytes -= f->packet.size;
	free(f->packet.data);
	f->packet = (struct mqtt_encoded){ .data = NULL };
}

/* To the end of that queue; NULL: out of its queue. */
static void
move(struct mqtt_session *s, struct mqtt_flight *f, struct mqtt_flights *to)
{
	if (f->queue != NULL)
		TAILQ_REMOVE(f->queue, f, link);
	if (f->queue == &s->sent)
		s->in_flight--;
	if (to != NULL)
		TAILQ_INSERT_TAIL(to, f, link);
	if (to == &s->sent)
		s->in_flight++;
	f->queue = to;
	f->refetched = (struct mono){ 0 };
}

static void
leave_part(struct mqtt_flight *f)
{
	if (f->part != NULL)
		id_table_remove(&f->part->flights, f->seq);
	f->part = NULL;
}

/* p NULL: the retained message is no longer owed. */
static void
owe(struct mqtt_session *s, struct mqtt_flight *f, struct mqtt_part *p)
{
	if (f->retained_for == p)
		return;
	if (p != NULL) {
		p->retained_flights++;
		s->retained_flights++;
	} else {
		f->retained_for->retained_flights--;
		s->retained_flights--;
	}
	f->retained_for = p;
	mqtt_backlog_changed(s);
}

static void
forget_ack_subject(struct mqtt_flight *f)
{
	free(f->ack_subject);
	f->ack_subject = NULL;
}

static void
flight_free(struct mqtt_session *s, struct mqtt_flight *f)
{
	move(s, f, NULL);
	mqtt_ledger_remove(s, f);
	id_table_remove(&s->flights, f->id);
	leave_part(f);
	owe(s, f, NULL);
	drop_packet(s, f);
	free(f->ack_subject);
	free(f->release_subject);
	free(f);
}

static void
starve(struct mqtt_session *s)
{
	if (s->device != NULL)
		conn_no_memory(s->device->conn, REASON_WRITE_ERROR, "a delivery");
}

/* It is dormant at first.  NULL: no memory, and the device is being closed. */
static struct mqtt_flight *
flight_new(struct mqtt_session *s, struct mqtt_part *p, uint64_t seq, struct str ack_subject)
{
	struct mqtt_flight *f = malloc(sizeof(*f));

	if (f != NULL) {
		*f = (struct mqtt_flight){ .part = p, .seq = seq, .expires_ms = INT64_MAX,
			.ack_subject = p != NULL ? strndup(ack_subject.p, ack_subject.n) : NULL };
		move(s, f, &s->dormant);
		if (p == NULL || (f->ack_subject != NULL && id_table_put(&p->flights, seq, f) == 0))
			return (f);
		flight_free(s, f);
	}
	starve(s);
	return (NULL);
}

/* ---- packet identifiers ---- */

/* False: no memory, and the device is being closed. */
static bool
set_id(struct mqtt_session *s, struct mqtt_flight *f, uint16_t id)
{
	if (id_table_put(&s->flights, id, f) != 0) {
		starve(s);
		return (false);
	}
	f->id = id;
	return (true);
}

static bool
ensure_id(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (f->id != 0 || s->flights.count == UINT16_MAX)
		return (f->id != 0);
	do
		s->last_id++;
	while (s->last_id == 0 || id_table_get(&s->flights, s->last_id) != NULL);
	return (set_id(s, f, s->last_id));
}

static bool
needs_ledger(const struct mqtt_session *s, const struct mqtt_flight *f)
{
	return (f->qos == 2 && f->part != NULL && s->expiry_s != 0);
}

/* Many at once, so that they share a write.  Dormant flights alone must not block the first. */
static void
list_waiting(struct mqtt_session *s)
{
	struct mqtt_flight *f = TAILQ_FIRST(&s->waiting);

	for (size_t i = 0; f != NULL && i < MQTT_LEDGER_MAX; i++, f = TAILQ_NEXT(f, link)) {
		if (s->ledger.count >= MQTT_LEDGER_MAX && (i > 0 || s->in_flight > 0))
			break;
		if (needs_ledger(s, f) && f->listed == 0 && ensure_id(s, f))
			mqtt_ledger_add(s, f);
	}
}

/* For the first waiting flight.  True: it has an identifier, which is stored if it has to be. */
static bool
prepare(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (!needs_ledger(s, f))
		return (ensure_id(s, f));
	if (f->listed == 0)
		list_waiting(s);
	return (f->listed != 0 && f->listed <= s->ledger.stored);
}

/* ---- PUBREL ---- */

static void
mark_released(struct mqtt_session *s, struct mqtt_flight *f)
{
	f->released = true;
	owe(s, f, NULL);
	drop_packet(s, f);
	if (f->queue != &s->sent)
		move(s, f, &s->sent);
}

/* MQTT 5.0 repeats a packet only after a reconnect. */
static void
send_release(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (!f->release_sent || !s->device->v5)
		mqtt_write_ack(s->device, MQTT_PUBREL, f->id, MQTT_OK);
	f->release_sent = true;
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
	forget_ack_subject(f);
	send_release(d->session, f);
}

/* After the PUBREL a repetition would count as a new message, so JetStream has to confirm the
 * acknowledgement first. */
static void
release(struct mqtt_session *s, struct mqtt_flight *f)
{
	mark_released(s, f);
	if (f->ack_subject == NULL || f->part == NULL)
		send_release(s, f);
	else
		mqtt_send(s->tenant, &(struct mqtt_request){ .subject = str_of(f->ack_subject) },
		    &(struct mqtt_call){ .done = on_acknowledged, .conn = s->device->conn->handle,
		    .tag = f->id, .seq = f->seq, .confirms = true, .repeatable = true });
}

/* The subscriber may hold its identifier, and would drop the next message that has it. */
static bool
needs_release(const struct mqtt_flight *f)
{
	return (f->released || (f->qos == 2 && f->id != 0));
}

void
mqtt_flight_abandon(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (needs_release(f)) {
		release(s, f);
		return;
	}
	answer(s, str_of(f->ack_subject), ACK);
	flight_free(s, f);
}

/* ---- sending ---- */

static void
write_packet(struct mqtt_device *d, const struct mqtt_encoded *e, bool may_defer)
{
	if (log_traces())
		conn_log(d->conn, LOG_LVL_TRACE, "->> [PUBLISH QoS=%u size=%zu]", MQTT_QOS(e->data[0]),
		    e->size);
	if (!d->deferring || !may_defer)
		conn_put(d->conn, e->data, e->size);
	else if (buf_add(&d->deferred, e->data, e->size) != 0)
		conn_close(d->conn, REASON_SLOW_PENDING);
}

static void
transmit(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	e->data[e->id_at] = (uint8_t)(f->id >> 8);
	e->data[e->id_at + 1] = (uint8_t)f->id;
	f->sent_at = s->tenant->agent.worker->now;
	write_packet(s->device, e, false);
}

/* A subscriber with a long queue at its socket gets more with its next acknowledgement. */
static bool
has_room(const struct mqtt_session *s)
{
	const struct conn *c = s->device->conn;

	return (s->in_flight < s->device->receive_max &&
	    s->in_flight < mqtt_max_ack_pending(s->tenant) && c->state != CONN_CLOSING &&
	    ((c->flags & CONN_GATED) == 0 || s->in_flight == 0));
}

static void
launch(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	move(s, f, &s->sent);
	transmit(s, f, e);
	drop_packet(s, f);
}

static void
launch_copy(struct mqtt_session *s, struct mqtt_flight *f)
{
	int64_t left_s = (f->expires_ms - mqtt_now_ms(s->tenant) + 999) / 1000;

	if (s->device->v5 && left_s <= UINT32_MAX)
		mqtt_set_expiry(&f->packet, (uint32_t)left_s);
	launch(s, f, &f->packet);
}

/* The copy was made under earlier permissions. */
static bool
is_revoked(const struct mqtt_session *s, const struct mqtt_flight *f)
{
	const struct permit *permit = s->device->conn->permit;

	if (permit == NULL || f->packet.data == NULL)
		return (false);
	return ((f->part != NULL && f->part->live == NULL) || !permit_deliver(permit,
	    mqtt_to_subject(mqtt_encoded_topic(&f->packet), s->tenant->broker->subject), STR_NONE));
}

/* False: the message is on its way.  True: it has not come, so it was deleted from the stream;
 * all stored ones without a copy are then left to JetStream's next attempt. */
static bool
refetch(struct mqtt_session *s, struct mqtt_flight *f)
{
	struct mono now = s->tenant->agent.worker->now;

	if (f->refetched.ns == 0) {
		f->refetched = now;
		answer(s, str_of(f->ack_subject), NAK);
		if (f->retained_for != NULL)
			mqtt_backlog_refetch(s, f->seq);
	}
	if (f->retained_for != NULL || mono_diff_ns(now, f->refetched) < REFETCH_NS)
		return (false);
	for (struct mqtt_flight *next; f != NULL; f = next) {
		next = TAILQ_NEXT(f, link);
		if (f->packet.data != NULL || f->retained_for != NULL)
			continue;
		if (f->id != 0)
			move(s, f, &s->dormant);
		else
			flight_free(s, f);
	}
	return (true);
}

void
mqtt_flights_launch(struct mqtt_session *s)
{
	struct mqtt_flight *f;

	while ((f = TAILQ_FIRST(&s->waiting)) != NULL && has_room(s)) {
		if (f->expires_ms < mqtt_now_ms(s->tenant))
			mqtt_flight_abandon(s, f);
		else if (f->packet.data != NULL && prepare(s, f))
			launch_copy(s, f);
		else if (f->packet.data != NULL || !refetch(s, f))
			break;
	}
	mqtt_ledger_flush(s);
}

/* Beyond max_pending bytes a message keeps only its place in the queue.  That of a shared
 * subscription does not, since JetStream may repeat it to another member. */
static void
launch_or_keep(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	uint8_t *copy = NULL;

	f->qos = (uint8_t)MQTT_QOS(e->data[0]);
	if (f->queue == &s->dormant)
		move(s, f, s->device->deferring && f->part != NULL ? &s->held : &s->waiting);
	if (TAILQ_FIRST(&s->waiting) == f && has_room(s) && prepare(s, f)) {
		launch(s, f, e);
		return;
	}
	if (TAILQ_FIRST(&s->waiting) == f ||
	    s->waiting_bytes < s->tenant->agent.worker->settings->max_pending)
		copy = malloc(e->size);
	if (copy == NULL) {
		if (TAILQ_FIRST(&s->waiting) == f)
			starve(s);
		if (f->part != NULL && f->part->filter->shared)
			flight_free(s, f);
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

ssize_t
mqtt_take_live(struct delivery *d, struct sub *sub)
{
	const struct mqtt_part *p = sub->owner;
	struct mqtt_message m = message_of(d->msg);
	bool stored = MQTT_QOS(m.flags) > 0 && p->consumer.name[0] != '\0'; /* the consumer brings it */
	struct mqtt_encoded e;

	/* Among peers, a new consumer may not exist yet, and would then not bring it. */
	if (!stored || !mqtt_has_peers(p->filter->session->tenant))
		mqtt_backlog_note_live(p, &m);
	if (stored)
		return (-1);
	m.flags = flags_for(p->filter, m.flags) & MQTT_RETAIN;
	m.reply = d->msg->reply;
	if (str_starts(m.reply, STR("$JS.ACK.")) || !mqtt_part_wants(p, &m) ||
	    !mqtt_encode(p->filter, &m, &e))
		return (-1);
	write_packet(sub->conn->mqtt, &e, true);
	return ((ssize_t)m.payload.n);
}

struct mqtt_flight *
mqtt_flight_awaiting(const struct mqtt_session *s, uint64_t seq)
{
	struct mqtt_flight *f = TAILQ_FIRST(&s->waiting);

	return (f != NULL && f->retained_for != NULL && f->seq == seq && f->packet.data == NULL ? f : NULL);
}

void
mqtt_take_retained(struct mqtt_part *p, struct mqtt_message *m, uint64_t seq)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f = mqtt_flight_awaiting(s, seq);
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
		write_packet(s->device, &e, false);
	} else if (f != NULL || (f = flight_new(s, NULL, seq, STR_NONE)) != NULL) {
		owe(s, f, p);
		f->expires_ms = mqtt_headers_expiry(m->headers);
		launch_or_keep(s, f, &e);
	}
}

/* f: of an earlier attempt, or NULL.  False: the message needs no flight. */
static bool
send_stored(struct mqtt_part *p, struct mqtt_flight *f, const struct mqtt_message *m, uint64_t seq,
    struct str ack_subject)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_encoded e;

	if (!subject_matches(m->subject, p->subject) || mqtt_share_is_elsewhere(p, m->headers) ||
	    !mqtt_part_wants(p, m))
		return (false);
	if (!mqtt_encode(p->filter, m, &e))
		return (s->device->conn->state == CONN_CLOSING);
	s->device->conn->out_msgs++;
	s->device->conn->out_bytes += m->payload.n;
	if (MQTT_QOS(m->flags) == 0) {
		write_packet(s->device, &e, true);
		return (false);
	}
	if (f != NULL && f->queue == &s->sent) {
		f->qos = (uint8_t)MQTT_QOS(m->flags);
		transmit(s, f, &e);
	} else if (f != NULL || (f = flight_new(s, p, seq, ack_subject)) != NULL) {
		f->expires_ms = mqtt_headers_expiry(m->headers);
		f->renewed = s->tenant->agent.worker->now;
		if (p->filter->shared)
			mqtt_share_await_renewal(p);
		launch_or_keep(s, f, &e);
	}
	return (true);
}

/* After a move, both servers may have recalled the message; that is no reason to send it twice. */
static bool
may_repeat(const struct mqtt_session *s, const struct mqtt_flight *f)
{
	if (f->queue != &s->sent)
		return (f->packet.data == NULL);
	return (!f->released && !s->device->v5 &&
	    mono_diff_ns(s->tenant->agent.worker->now, f->sent_at) >= f->part->consumer.ack_wait_ns / 4);
}

void
mqtt_take_stored(void *part, const struct msg *stored)
{
	const struct str prefix = STR(MQTT_MESSAGES_PREFIX);
	struct mqtt_part *p = part;
	struct mqtt_session *s = p->filter->session;
	struct mqtt_message m = message_of(stored);
	struct mqtt_flight *f;
	struct mqtt_delivery ack;

	if (!str_starts(m.subject, prefix) || !mqtt_delivery_of(stored->reply, &ack))
		return;
	f = id_table_get(&p->flights, ack.seq);
	if (f != NULL && f->release_sent)
		answer(s, stored->reply, ACK);
	if (f != NULL && !may_repeat(s, f)) {
		mqtt_flights_launch(s);
		return;
	}
	m.subject = (struct str){ m.subject.p + prefix.n, m.subject.n - prefix.n };
	if (ack.attempt == 1)
		mqtt_backlog_note_live(p, &m);
	m.flags = flags_for(p->filter, m.flags);
	if (f != NULL && needs_release(f)) /* even if the subscription has a lower QoS by now */
		m.flags = (m.flags & MQTT_RETAIN) | 2u << 1;
	if (ack.attempt > 1 && MQTT_QOS(m.flags) > 0)
		m.flags |= MQTT_DUP;
	if (!send_stored(p, f, &m, ack.seq, stored->reply)) {
		if (f != NULL)
			mqtt_flight_abandon(s, f);
		else
			answer(s, stored->reply, ACK);
	}
	mqtt_flights_launch(s);
}

int
mqtt_flight_restore(struct mqtt_session *s, uint16_t id, struct str ack_subject)
{
	struct mqtt_delivery ack = { .seq = 0 };
	struct mqtt_part *p = NULL;
	struct mqtt_flight *f;

	if (mqtt_delivery_of(ack_subject, &ack) && subject_is_plain(ack_subject))
		p = mqtt_part_of(s, ack.consumer);
	if (id_table_get(&s->flights, id) != NULL ||
	    (p != NULL && id_table_get(&p->flights, ack.seq) != NULL))
		return (0);
	if ((f = flight_new(s, p, ack.seq, ack_subject)) == NULL || !set_id(s, f, id))
		return (-1);
	f->qos = 2;
	f->restored = true;
	f->released = p == NULL;
	s->last_id = id;
	mqtt_ledger_add(s, f);
	return (0);
}

int
mqtt_flight_restore_retained(struct mqtt_part *p, uint64_t seq, uint16_t id, uint8_t qos)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f;

	if (id_table_get(&s->flights, id) != NULL)
		return (0);
	if ((f = flight_new(s, NULL, seq, STR_NONE)) == NULL || !set_id(s, f, id))
		return (-1);
	f->qos = qos;
	f->restored = true;
	owe(s, f, p);
	return (0);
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
		if ((f = flight_new(s, NULL, 0, STR_NONE)) == NULL || !set_id(s, f, (uint16_t)id))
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

/* The PUBREL goes through a stream, so that any server repeats it. */
static void
store_release(struct mqtt_session *s, struct mqtt_flight *f)
{
	char headers[48];

	(void)snprintf(headers, sizeof(headers), "NATS/1.0\r\nNmqtt-PubRel:%u\r\n\r\n", f->id);
	mqtt_send(s->tenant, &(struct mqtt_request){ STR(MQTT_RELEASES_PREFIX), str_of(s->hash),
	    .headers = str_of(headers) }, &(struct mqtt_call){ .done = on_release_stored,
	    .conn = s->device->conn->handle, .unparsed = true });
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
		answer(s, str_of(f->ack_subject), ACK);
		answer(s, str_of(f->release_subject), ACK);
		flight_free(s, f);
	}
	mqtt_flights_launch(s);
}

/* ---- all flights of a session ---- */

/* The body may move or free f. */
#define FOREACH_FLIGHT(f, queue) \
	for (struct mqtt_flight *(f) = TAILQ_FIRST(queue), *next_ = NULL; \
	    (f) != NULL && (next_ = TAILQ_NEXT(f, link), true); (f) = next_)

/* Into `sent`, oldest first. */
static void
gather(struct mqtt_session *s)
{
	FOREACH_FLIGHT(f, &s->waiting)
		move(s, f, &s->sent);
	FOREACH_FLIGHT(f, &s->held)
		move(s, f, &s->sent);
	FOREACH_FLIGHT(f, &s->dormant)
		move(s, f, &s->sent);
}

/* What a shared subscription has not got acknowledged goes to another member. */
void
mqtt_flights_suspend(struct mqtt_session *s)
{
	gather(s);
	FOREACH_FLIGHT(f, &s->sent) {
		drop_packet(s, f);
		f->release_sent = false;
		f->released |= f->part == NULL && f->retained_for == NULL && needs_release(f);
		if (f->retained_for != NULL && f->id == 0) {
			mqtt_backlog_add(f->retained_for, f->seq, f->seq);
			flight_free(s, f);
		} else if (f->released || f->retained_for != NULL ||
		    (f->part != NULL && !f->part->filter->shared)) {
			move(s, f, &s->dormant);
		} else {
			answer(s, str_of(f->ack_subject), NAK);
			flight_free(s, f);
		}
	}
}

void
mqtt_flights_recall(struct mqtt_session *s, bool repeats)
{
	FOREACH_FLIGHT(f, &s->dormant) {
		if (f->released)
			answer(s, str_of(f->ack_subject), ACK);
		else if (repeats)
			answer(s, str_of(f->ack_subject), NAK);
		if (f->id == 0)
			flight_free(s, f);
	}
}

void
mqtt_flights_resume(struct mqtt_session *s)
{
	FOREACH_FLIGHT(f, &s->dormant) {
		if (f->released)
			release(s, f);
		else if (f->retained_for != NULL)
			move(s, f, &s->waiting);
	}
	if (!s->device->deferring)
		FOREACH_FLIGHT(f, &s->held)
			move(s, f, &s->waiting);
}

void
mqtt_flights_review(struct mqtt_session *s)
{
	FOREACH_FLIGHT(f, &s->waiting)
		if (is_revoked(s, f))
			mqtt_flight_abandon(s, f);
	FOREACH_FLIGHT(f, &s->held)
		if (is_revoked(s, f))
			mqtt_flight_abandon(s, f);
}

/* Those that cannot be sent without fetching the message again end here. */
static void
disown_retained(struct mqtt_session *s, const struct mqtt_part *p, struct mqtt_flights *queue)
{
	FOREACH_FLIGHT(f, queue) {
		if (f->retained_for != p)
			continue;
		owe(s, f, NULL);
		if (queue == &s->sent || f->packet.data != NULL)
			continue;
		f->released = needs_release(f);
		if (!f->released)
			flight_free(s, f);
		else if (queue != &s->dormant)
			move(s, f, &s->dormant);
	}
}

/* What was sent is completed if a shared subscription, QoS 2 or a Receive Maximum depends on it. */
void
mqtt_flights_disown(struct mqtt_part *p, bool pass_on)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f;

	for (size_t at = 0; (f = id_table_next(&p->flights, &at)) != NULL;) {
		f->part = NULL;
		if (f->released || (f->queue == &s->sent && (pass_on || f->qos == 2 || s->device->v5)))
			continue;
		if (needs_release(f)) {
			drop_packet(s, f);
			forget_ack_subject(f);
			f->released = true;
			move(s, f, &s->dormant);
			continue;
		}
		if (pass_on)
			answer(s, str_of(f->ack_subject), NAK);
		flight_free(s, f);
	}
	id_table_free(&p->flights);
	if (p->retained_flights > 0) {
		disown_retained(s, p, &s->sent);
		disown_retained(s, p, &s->dormant);
		disown_retained(s, p, &s->waiting);
	}
}

void
mqtt_flights_forget(struct mqtt_session *s, struct str consumer, uint64_t seq)
{
	FOREACH_FLIGHT(f, &s->dormant) {
		if (f->part == NULL || f->seq > seq || !str_eq(consumer, str_of(f->part->consumer.name)))
			continue;
		leave_part(f);
		forget_ack_subject(f);
		f->released = needs_release(f);
		if (!f->released)
			flight_free(s, f);
	}
}

void
mqtt_flights_clear(struct mqtt_session *s)
{
	gather(s);
	FOREACH_FLIGHT(f, &s->sent)
		flight_free(s, f);
	id_table_free(&s->flights);
	s->last_id = 0;
}
