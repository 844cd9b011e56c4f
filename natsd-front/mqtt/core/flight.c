#include "config.h"

#include "natsd-front/mqtt/core/flight.h"

#include <stdlib.h>

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/backlog.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/streams.h"

void
mqtt_answer(struct mqtt_session *s, struct str ack_subject, struct str verdict)
{
	if (ack_subject.n > 0)
		mqtt_send(s->tenant, &(struct mqtt_request){ .subject = ack_subject, .payload = verdict },
		    NULL);
}

void
mqtt_flight_drop_packet(struct mqtt_session *s, struct mqtt_flight *f)
{
	s->waiting_bytes -= f->packet.size;
	free(f->packet.data);
	f->packet = (struct mqtt_encoded){ .data = NULL };
}

void
mqtt_flight_move(struct mqtt_session *s, struct mqtt_flight *f, struct mqtt_flights *to)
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

void
mqtt_flight_owe(struct mqtt_session *s, struct mqtt_flight *f, struct mqtt_part *p)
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

void
mqtt_flight_forget_ack_subject(struct mqtt_flight *f)
{
	free(f->ack_subject);
	f->ack_subject = NULL;
}

void
mqtt_flight_list(struct mqtt_session *s, struct mqtt_flight *f)
{
	TAILQ_INSERT_TAIL(&s->ledger.flights, f, ledger_link);
	f->listed = s->ledger.written + 1;
	s->ledger.count++;
	s->ledger.dirty = true;
}

static void
unlist(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (f->listed == 0)
		return;
	TAILQ_REMOVE(&s->ledger.flights, f, ledger_link);
	f->listed = 0;
	s->ledger.count--;
	s->ledger.dirty = true;
}

void
mqtt_flight_free(struct mqtt_session *s, struct mqtt_flight *f)
{
	mqtt_flight_move(s, f, NULL);
	unlist(s, f);
	id_table_remove(&s->flights, f->id);
	leave_part(f);
	mqtt_flight_owe(s, f, NULL);
	mqtt_flight_drop_packet(s, f);
	free(f->ack_subject);
	free(f->release_subject);
	free(f);
}

static void
starve(struct mqtt_session *s)
{
	if (s->device != NULL)
		mqtt_close_no_memory(s->device, "a delivery");
}

struct mqtt_flight *
mqtt_flight_new(struct mqtt_session *s, struct mqtt_part *p, uint64_t seq, struct str ack_subject)
{
	struct mqtt_flight *f = malloc(sizeof(*f));

	if (f != NULL) {
		*f = (struct mqtt_flight){ .part = p, .seq = seq, .expires_ms = INT64_MAX,
			.ack_subject = p != NULL ? strndup(ack_subject.p, ack_subject.n) : NULL };
		mqtt_flight_move(s, f, &s->dormant);
		if (p == NULL || (f->ack_subject != NULL && id_table_put(&p->flights, seq, f) == 0))
			return (f);
		mqtt_flight_free(s, f);
	}
	starve(s);
	return (NULL);
}

/* ---- packet identifiers ---- */

bool
mqtt_flight_set_id(struct mqtt_session *s, struct mqtt_flight *f, uint16_t id)
{
	if (id_table_put(&s->flights, id, f) != 0) {
		starve(s);
		return (false);
	}
	f->id = id;
	return (true);
}

bool
mqtt_flight_ensure_id(struct mqtt_session *s, struct mqtt_flight *f)
{
	if (f->id != 0 || s->flights.count == UINT16_MAX)
		return (f->id != 0);
	do
		s->last_id++;
	while (s->last_id == 0 || id_table_get(&s->flights, s->last_id) != NULL);
	return (mqtt_flight_set_id(s, f, s->last_id));
}

bool
mqtt_flight_needs_release(const struct mqtt_flight *f)
{
	return (f->released || (f->qos == 2 && f->id != 0));
}

/* ---- loading ---- */

int
mqtt_flight_restore(struct mqtt_session *s, uint16_t id, struct str ack_subject)
{
	struct mqtt_delivery ack = { .seq = 0 };
	struct mqtt_part *p = NULL;
	struct mqtt_flight *f = id_table_get(&s->flights, id);

	if (mqtt_delivery_of(ack_subject, &ack) && subject_is_plain(ack_subject))
		p = mqtt_part_of(s, ack.consumer);
	if (f != NULL && f->listed == 0) /* a retained message from the session's record */
		mqtt_flight_list(s, f);
	if (f != NULL || (p != NULL && id_table_get(&p->flights, ack.seq) != NULL))
		return (0);
	if ((f = mqtt_flight_new(s, p, ack.seq, ack_subject)) == NULL || !mqtt_flight_set_id(s, f, id))
		return (-1);
	f->qos = 2;
	f->restored = true;
	f->released = p == NULL;
	s->last_id = id;
	mqtt_flight_list(s, f);
	return (0);
}

int
mqtt_flight_restore_retained(struct mqtt_part *p, uint64_t seq, uint16_t id, uint8_t qos)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f;

	if (id_table_get(&s->flights, id) != NULL)
		return (0);
	if ((f = mqtt_flight_new(s, NULL, seq, STR_NONE)) == NULL || !mqtt_flight_set_id(s, f, id))
		return (-1);
	f->qos = qos;
	f->restored = true;
	mqtt_flight_owe(s, f, p);
	return (0);
}

/* ---- all flights of a session ---- */

/* Moves all the session's unfinished deliveries to its list `sent`, oldest first. */
static void
gather(struct mqtt_session *s)
{
	MQTT_FOREACH_FLIGHT(f, &s->waiting)
		mqtt_flight_move(s, f, &s->sent);
	MQTT_FOREACH_FLIGHT(f, &s->held)
		mqtt_flight_move(s, f, &s->sent);
	MQTT_FOREACH_FLIGHT(f, &s->dormant)
		mqtt_flight_move(s, f, &s->sent);
}

/* Sets a session's unacknowledged deliveries aside when its client disconnects.  Those of a shared
 * subscription get a NAK instead, so that JetStream sends them to another member. */
void
mqtt_flights_suspend(struct mqtt_session *s)
{
	gather(s);
	MQTT_FOREACH_FLIGHT(f, &s->sent) {
		mqtt_flight_drop_packet(s, f);
		f->release_sent = false;
		f->released |= f->part == NULL && f->retained_for == NULL && mqtt_flight_needs_release(f);
		if (f->retained_for != NULL && f->id == 0) {
			mqtt_backlog_add(f->retained_for, f->seq, f->seq);
			mqtt_flight_free(s, f);
		} else if (f->released || f->retained_for != NULL ||
		    (f->part != NULL && !f->part->filter->shared)) {
			mqtt_flight_move(s, f, &s->dormant);
		} else {
			mqtt_flight_return(s, f);
		}
	}
}

void
mqtt_flight_return(struct mqtt_session *s, struct mqtt_flight *f)
{
	mqtt_answer(s, str_of(f->ack_subject), MQTT_NAK);
	mqtt_flight_free(s, f);
}

void
mqtt_flights_return_shared(struct mqtt_session *s)
{
	struct mqtt_flights *const queues[] = { &s->sent, &s->waiting, &s->held, &s->dormant };

	for (size_t i = 0; i < sizeof(queues) / sizeof(queues[0]); i++)
		MQTT_FOREACH_FLIGHT(f, queues[i])
			if (f->part != NULL && f->part->filter->shared)
				mqtt_flight_return(s, f);
}

void
mqtt_flights_recall(struct mqtt_session *s, bool repeats)
{
	MQTT_FOREACH_FLIGHT(f, &s->dormant) {
		if (f->released)
			mqtt_answer(s, str_of(f->ack_subject), MQTT_ACK);
		else if (repeats)
			mqtt_answer(s, str_of(f->ack_subject), MQTT_NAK);
		if (f->id == 0)
			mqtt_flight_free(s, f);
	}
}

/* Detaches the deliveries of retained messages in `queue` from subscription `p`.  One that waits to
 * be sent and has no packet in memory is dropped, unless it is a QoS 2 delivery for which the
 * client may still need a PUBREL. */
static void
disown_retained(struct mqtt_session *s, const struct mqtt_part *p, struct mqtt_flights *queue)
{
	MQTT_FOREACH_FLIGHT(f, queue) {
		if (f->retained_for != p)
			continue;
		mqtt_flight_owe(s, f, NULL);
		if (queue == &s->sent || f->packet.data != NULL)
			continue;
		f->released = mqtt_flight_needs_release(f);
		if (!f->released)
			mqtt_flight_free(s, f);
		else if (queue != &s->dormant)
			mqtt_flight_move(s, f, &s->dormant);
	}
}

/*
 * Detaches the unfinished deliveries from a subscription that ends.  `pass_on` means that it is a
 * shared subscription that goes on without this session.
 *
 * A delivery that was already sent is still completed if it has QoS 2, if it counts against an MQTT
 * 5.0 Receive Maximum, or if `pass_on` is set.  The others are dropped, unless they still need a
 * PUBREL.  With `pass_on`, the dropped ones get a NAK, so that another member receives them.
 */
void
mqtt_flights_disown(struct mqtt_part *p, bool pass_on)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_flight *f;

	for (size_t at = 0; (f = id_table_next(&p->flights, &at)) != NULL;) {
		f->part = NULL;
		if (f->released || (f->queue == &s->sent && (pass_on || f->qos == 2 || s->device->v5)))
			continue;
		if (mqtt_flight_needs_release(f)) {
			mqtt_flight_drop_packet(s, f);
			mqtt_flight_forget_ack_subject(f);
			f->released = true;
			mqtt_flight_move(s, f, &s->dormant);
			continue;
		}
		if (pass_on)
			mqtt_answer(s, str_of(f->ack_subject), MQTT_NAK);
		mqtt_flight_free(s, f);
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
	MQTT_FOREACH_FLIGHT(f, &s->dormant) {
		if (f->part == NULL || f->seq > seq || !str_eq(consumer, str_of(f->part->consumer.name)))
			continue;
		leave_part(f);
		mqtt_flight_forget_ack_subject(f);
		f->released = mqtt_flight_needs_release(f);
		if (!f->released)
			mqtt_flight_free(s, f);
	}
}

void
mqtt_flights_clear(struct mqtt_session *s)
{
	gather(s);
	MQTT_FOREACH_FLIGHT(f, &s->sent)
		mqtt_flight_free(s, f);
	id_table_free(&s->flights);
	s->last_id = 0;
}
