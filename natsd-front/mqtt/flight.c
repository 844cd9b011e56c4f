#include "config.h"

#include "natsd-front/mqtt/flight.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/header.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/mqtt/headers.h"

#define ACK STR_NONE
#define NAK STR("-NAK")
#define REFETCH_NS (5 * NS_PER_S)
#define SHORT_ACK_TOKENS 9u /* $JS.ACK.<stream>.<consumer>.<count>.<seq>.<3 more> */

struct mqtt_flight {
	TAILQ_ENTRY(mqtt_flight) link;
	struct mqtt_part *part; /* NULL: no consumer repeats the message */
	uint64_t seq;
	char *ack_subject;	    /* of the message, or once released of the PUBREL; may be NULL */
	struct mqtt_encoded packet; /* a copy while it waits, if memory allows */
	struct mono refetched;	    /* when it was requested again for lack of a copy; 0: not yet */
	int64_t expires_ms;
	uint16_t id;		    /* 0: it waits */
	uint8_t qos;
	bool released;
	bool current; /* it was sent on this connection */
};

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

static void
flight_free(struct mqtt_session *s, struct mqtt_flight *f)
{
	TAILQ_REMOVE(f->id != 0 ? &s->sent : &s->waiting, f, link);
	id_table_remove(&s->flights, f->id);
	if (f->part != NULL)
		id_table_remove(&f->part->flights, f->seq);
	drop_packet(s, f);
	free(f->ack_subject);
	free(f);
}

static void
starve(struct mqtt_session *s)
{
	conn_no_memory(s->device->conn, REASON_WRITE_ERROR, "a delivery");
}

/* It waits at first.  NULL: no memory, and the device is being closed. */
static struct mqtt_flight *
flight_new(struct mqtt_session *s, struct mqtt_part *p, uint64_t seq, struct str ack_subject)
{
	struct mqtt_flight *f = malloc(sizeof(*f));

	if (f != NULL) {
		*f = (struct mqtt_flight){ .part = p, .seq = seq, .expires_ms = INT64_MAX,
			.ack_subject = strndup(ack_subject.p, ack_subject.n) };
		TAILQ_INSERT_TAIL(&s->waiting, f, link);
		if (f->ack_subject != NULL && (p == NULL || id_table_put(&p->flights, seq, f) == 0))
			return (f);
		flight_free(s, f);
	}
	starve(s);
	return (NULL);
}

/* False: no memory, and the device is being closed. */
static bool
set_id(struct mqtt_session *s, struct mqtt_flight *f, uint16_t id)
{
	if (id_table_put(&s->flights, id, f) != 0) {
		starve(s);
		return (false);
	}
	f->id = id;
	TAILQ_REMOVE(&s->waiting, f, link);
	TAILQ_INSERT_TAIL(&s->sent, f, link);
	return (true);
}

/* ---- sending ---- */

static void
write_packet(struct mqtt_device *d, const struct mqtt_encoded *e, bool retained)
{
	if (log_traces())
		conn_log(d->conn, LOG_LVL_TRACE, "->> [PUBLISH QoS=%u size=%zu]", MQTT_QOS(e->data[0]),
		    e->size);
	if (!d->deferring || retained)
		conn_put(d->conn, e->data, e->size);
	else if (buf_add(&d->deferred, e->data, e->size) != 0)
		conn_close(d->conn, REASON_SLOW_PENDING);
}

static void
transmit(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	e->data[e->id_at] = (uint8_t)(f->id >> 8);
	e->data[e->id_at + 1] = (uint8_t)f->id;
	f->qos = (uint8_t)MQTT_QOS(e->data[0]);
	f->current = true;
	write_packet(s->device, e, f->part == NULL);
}

/* A subscriber with a long queue at its socket gets more with its next acknowledgement. */
static bool
has_room(const struct mqtt_session *s)
{
	const struct conn *c = s->device->conn;

	return (s->flights.count < s->device->receive_max &&
	    s->flights.count < mqtt_max_ack_pending(s->tenant) && c->state != CONN_CLOSING &&
	    ((c->flags & CONN_GATED) == 0 || s->flights.count == 0));
}

static void
launch(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	do
		s->last_id++;
	while (s->last_id == 0 || id_table_get(&s->flights, s->last_id) != NULL);
	if (set_id(s, f, s->last_id))
		transmit(s, f, e);
	drop_packet(s, f);
}

/* False: the message is on its way.  True: it has not come, so it was deleted from the stream;
 * all flights without a copy are then left to JetStream's next attempt. */
static bool
refetch(struct mqtt_session *s, struct mqtt_flight *f)
{
	struct mono now = s->tenant->agent.worker->now;

	if (f->refetched.ns == 0) {
		f->refetched = now;
		answer(s, str_of(f->ack_subject), NAK);
	}
	if (mono_diff_ns(now, f->refetched) < REFETCH_NS)
		return (false);
	for (struct mqtt_flight *next; f != NULL; f = next) {
		next = TAILQ_NEXT(f, link);
		if (f->packet.data == NULL)
			flight_free(s, f);
	}
	return (true);
}

void
mqtt_flights_launch(struct mqtt_session *s)
{
	struct mqtt_flight *f;

	while ((f = TAILQ_FIRST(&s->waiting)) != NULL && has_room(s)) {
		if (f->expires_ms < mqtt_now_ms(s->tenant)) {
			answer(s, str_of(f->ack_subject), ACK);
			flight_free(s, f);
		} else if (f->packet.data != NULL) {
			launch(s, f, &f->packet);
		} else if (!refetch(s, f)) {
			break;
		}
	}
}

/* Beyond max_pending bytes a stored message keeps only its place in the queue.  That of a shared
 * subscription does not, since JetStream may repeat it to another member. */
static void
launch_or_keep(struct mqtt_session *s, struct mqtt_flight *f, const struct mqtt_encoded *e)
{
	uint8_t *copy = NULL;

	if (TAILQ_FIRST(&s->waiting) == f && has_room(s)) {
		launch(s, f, e);
		return;
	}
	if (TAILQ_FIRST(&s->waiting) == f ||
	    s->waiting_bytes < s->tenant->agent.worker->settings->max_pending)
		copy = malloc(e->size);
	if (copy == NULL) {
		if (f->part == NULL)
			conn_close(s->device->conn, REASON_SLOW_PENDING);
		if (f->part == NULL || f->part->filter->shared)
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
	struct mqtt_encoded e;

	if (MQTT_QOS(m.flags) > 0 && p->consumer.name[0] != '\0')
		return (-1); /* the consumer brings it */
	m.flags = flags_for(p->filter, m.flags) & MQTT_RETAIN;
	m.reply = d->msg->reply;
	if (str_starts(m.reply, STR("$JS.ACK.")) || !mqtt_part_wants(p, &m) ||
	    !mqtt_encode(p->filter, &m, &e))
		return (-1);
	write_packet(sub->conn->mqtt, &e, false);
	return ((ssize_t)m.payload.n);
}

void
mqtt_take_retained(const struct mqtt_part *p, struct mqtt_message *m)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f;
	struct mqtt_encoded e;

	m->flags = flags_for(p->filter, m->flags) | MQTT_RETAIN;
	if ((MQTT_QOS(m->flags) == 2 && mqtt_options(s->tenant)->mqtt_reject_qos2) ||
	    !mqtt_part_wants(p, m) || !mqtt_encode(p->filter, m, &e))
		return;
	if (MQTT_QOS(m->flags) == 0)
		write_packet(s->device, &e, true);
	else if ((f = flight_new(s, NULL, 0, STR(""))) != NULL)
		launch_or_keep(s, f, &e);
}

/* The longer form has a domain and an account before the stream. */
static bool
parse_ack_subject(struct str subject, uint64_t *attempt, uint64_t *seq)
{
	if (!str_starts(subject, STR("$JS.ACK.")))
		return (false);
	for (int skip = subject_tokens(subject) > SHORT_ACK_TOKENS ? 6 : 4; skip > 0; skip--)
		(void)str_cut(&subject, '.');
	return (num_parse_u64(str_cut(&subject, '.'), 1, UINT64_MAX, attempt) == 0 &&
	    num_parse_u64(str_cut(&subject, '.'), 1, UINT64_MAX, seq) == 0);
}

/* f: of an earlier attempt, or NULL.  False: the message needs no flight. */
static bool
send_stored(struct mqtt_part *p, struct mqtt_flight *f, const struct mqtt_message *m, uint64_t seq,
    struct str ack_subject)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_encoded e;

	if (!subject_matches(m->subject, p->subject) || !mqtt_part_wants(p, m))
		return (false);
	if (!mqtt_encode(p->filter, m, &e))
		return (s->device->conn->state == CONN_CLOSING);
	s->device->conn->out_msgs++;
	s->device->conn->out_bytes += m->payload.n;
	if (MQTT_QOS(m->flags) == 0) {
		write_packet(s->device, &e, false);
		return (false);
	}
	if (f != NULL && f->id != 0) {
		transmit(s, f, &e);
	} else if (f != NULL || (f = flight_new(s, p, seq, ack_subject)) != NULL) {
		f->expires_ms = mqtt_headers_expiry(m->headers);
		launch_or_keep(s, f, &e);
	}
	return (true);
}

/* MQTT 5.0 repeats a packet only after a reconnect. */
static bool
may_repeat(const struct mqtt_session *s, const struct mqtt_flight *f)
{
	return (f->id == 0 ? f->packet.data == NULL : !(f->current && s->device->v5));
}

void
mqtt_take_stored(void *part, const struct msg *stored)
{
	const struct str prefix = STR(MQTT_MESSAGES_PREFIX);
	struct mqtt_part *p = part;
	struct mqtt_session *s = p->filter->session;
	struct mqtt_message m = message_of(stored);
	struct mqtt_flight *f;
	uint64_t attempt, seq;

	if (!str_starts(m.subject, prefix) || !parse_ack_subject(stored->reply, &attempt, &seq))
		return;
	f = id_table_get(&p->flights, seq);
	if (f != NULL && f->released)
		answer(s, stored->reply, ACK);
	if (f != NULL && (f->released || !may_repeat(s, f))) {
		mqtt_flights_launch(s);
		return;
	}
	m.subject = (struct str){ m.subject.p + prefix.n, m.subject.n - prefix.n };
	m.flags = flags_for(p->filter, m.flags);
	if (attempt > 1 && MQTT_QOS(m.flags) > 0)
		m.flags |= MQTT_DUP;
	if (!send_stored(p, f, &m, seq, stored->reply)) {
		answer(s, stored->reply, ACK);
		if (f != NULL)
			flight_free(s, f);
	}
	mqtt_flights_launch(s);
}

/* ---- acknowledgements ---- */

static void
send_release(struct mqtt_session *s, struct mqtt_flight *f)
{
	f->released = f->current = true;
	mqtt_write_ack(s->device, MQTT_PUBREL, f->id, MQTT_OK);
}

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
		if ((f = flight_new(s, NULL, 0, m->reply)) != NULL && set_id(s, f, (uint16_t)id))
			send_release(s, f);
	} else if (f->released) {
		free(f->ack_subject);
		f->ack_subject = strndup(m->reply.p, m->reply.n);
		if (may_repeat(s, f))
			send_release(s, f);
	}
}

static void
on_release_stored(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct conn *c = slots_find(&call->tenant->agent.worker->conns, call->conn);

	if (c != NULL && r->error != NULL)
		mqtt_refuse(c->mqtt, MQTT_FAILED, "unable to store a PUBREL");
}

/* The PUBREL goes through a stream, so that it is repeated even after a restart. */
static void
release(struct mqtt_session *s, struct mqtt_flight *f)
{
	char headers[48];

	(void)snprintf(headers, sizeof(headers), "NATS/1.0\r\nNmqtt-PubRel:%u\r\n\r\n", f->id);
	mqtt_send(s->tenant, &(struct mqtt_request){ STR(MQTT_RELEASES_PREFIX), str_of(s->hash),
	    .headers = str_of(headers) }, &(struct mqtt_call){ .done = on_release_stored,
	    .conn = s->device->conn->handle, .unparsed = true });
	answer(s, str_of(f->ack_subject), ACK);
	free(f->ack_subject);
	f->ack_subject = NULL;
	f->released = true;
	f->current = false;
}

void
mqtt_on_ack(struct mqtt_session *s, const struct mqtt_packet *p)
{
	struct mqtt_flight *f = id_table_get(&s->flights, p->id);

	if (p->type == MQTT_PUBREC && p->reason < MQTT_FAILED) {
		if (f != NULL && f->qos == 2 && !f->released)
			release(s, f);
		else
			mqtt_write_ack(s->device, MQTT_PUBREL, p->id, f != NULL ? MQTT_OK : MQTT_UNKNOWN_ID);
	} else if (f != NULL && f->released == (p->type == MQTT_PUBCOMP)) {
		answer(s, str_of(f->ack_subject), ACK);
		flight_free(s, f);
		mqtt_flights_launch(s);
	}
}

/* ---- all flights of a session ---- */

/* Oldest first; fn may free the flight. */
static void
for_each(struct mqtt_session *s, void (*fn)(struct mqtt_session *, struct mqtt_flight *))
{
	struct mqtt_flight *const firsts[] = { TAILQ_FIRST(&s->sent), TAILQ_FIRST(&s->waiting) };

	for (size_t i = 0; i < 2; i++) {
		for (struct mqtt_flight *f = firsts[i], *next; f != NULL; f = next) {
			next = TAILQ_NEXT(f, link);
			fn(s, f);
		}
	}
}

/* What a shared subscription has not got acknowledged goes to another member. */
static void
suspend(struct mqtt_session *s, struct mqtt_flight *f)
{
	drop_packet(s, f);
	f->current = false;
	if (f->released || (f->part != NULL && !f->part->filter->shared))
		return;
	answer(s, str_of(f->ack_subject), NAK);
	flight_free(s, f);
}

void
mqtt_flights_suspend(struct mqtt_session *s)
{
	for_each(s, suspend);
}

static void
recall(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (!f->released)
		answer(s, str_of(f->ack_subject), NAK);
	if (f->id == 0)
		flight_free(s, f);
}

void
mqtt_flights_recall(struct mqtt_session *s)
{
	for_each(s, recall);
}

void
mqtt_flights_resume(struct mqtt_session *s)
{
	struct mqtt_flight *f;

	TAILQ_FOREACH(f, &s->sent, link)
		if (f->released)
			send_release(s, f);
}

/* A member of a shared subscription may still acknowledge what it was sent. */
void
mqtt_flights_disown(struct mqtt_part *p, bool pass_on)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f;

	for (size_t at = 0; (f = id_table_next(&p->flights, &at)) != NULL;) {
		f->part = NULL;
		if (f->released || (pass_on && f->id != 0))
			continue;
		if (pass_on)
			answer(s, str_of(f->ack_subject), NAK);
		flight_free(s, f);
	}
	id_table_free(&p->flights);
}

void
mqtt_flights_forget(struct mqtt_session *s, struct str consumer)
{
	struct mqtt_flight *f;

	TAILQ_FOREACH(f, &s->sent, link) {
		if (f->part != NULL && str_eq(consumer, str_of(f->part->consumer.name))) {
			mqtt_flights_disown(f->part, false);
			return;
		}
	}
}

void
mqtt_flights_clear(struct mqtt_session *s)
{
	for_each(s, flight_free);
	id_table_free(&s->flights);
	s->last_id = 0;
}
