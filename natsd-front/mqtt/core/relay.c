#include "config.h"

#include "natsd-front/mqtt/core/relay.h"

#include <stdio.h>

#include "natsd-front/mqtt/codec/envelope.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/core/delivery.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/flight.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/share.h"

#define PREFIX "$MQTT.relay."
/* Buffer size for the subject PREFIX "<consumer name>.<wildcard>". */
#define PREFIX_MAX (sizeof(PREFIX) + MQTT_NAME_MAX + 2)
#define STOP_CHARS (2 * NAME_HASH_CHARS + 1)

/* ---- names ---- */

static struct str
subject_of(const struct mqtt_part *p, const char *end, char out[PREFIX_MAX])
{
	(void)snprintf(out, PREFIX_MAX, PREFIX "%s.%s", p->consumer.name, end);
	return (str_of(out));
}

static struct str
own_stop(const struct mqtt_tenant *t, char out[STOP_CHARS + 1])
{
	char domain[NAME_HASH_CHARS + 1];

	(void)name_hash(mqtt_sessions_domain(t), domain);
	(void)snprintf(out, STOP_CHARS + 1, "%s@%s", t->broker->name, domain);
	return (str_of(out));
}

static bool
is_same_domain(struct str a, struct str b)
{
	return (a.n == STOP_CHARS && b.n == STOP_CHARS &&
	    memcmp(a.p + NAME_HASH_CHARS, b.p + NAME_HASH_CHARS, STOP_CHARS - NAME_HASH_CHARS) == 0);
}

/* Whether the message is a delivery of this subscription's own JetStream consumer.  The consumer's
 * name in the reply subject is checked, or a sender could make the server acknowledge another
 * consumer's message. */
static bool
is_stored(const struct mqtt_part *p, const struct msg *m)
{
	struct mqtt_delivery ack;

	return (mqtt_delivery_of(m->reply, &ack) && str_eq(ack.consumer, str_of(p->consumer.name)));
}

/* ---- at this broker ---- */

static bool
may_receive(const struct mqtt_part *p, struct str subject)
{
	const struct mqtt_device *d = p->filter->session->device;

	return (p->live != NULL && !mqtt_is_closing(d) && mqtt_permits(d, MQTT_MAY_RECEIVE, subject));
}

/* Picks a random member of the same shared subscription as `denied` that may receive `subject`;
 * NULL if there is none. */
static struct mqtt_part *
permitted_member(const struct mqtt_part *denied, struct str subject)
{
	const struct mqtt_members *members = mqtt_share_members(denied);
	struct mqtt_part *p;
	uint32_t n = 0;

	LIST_FOREACH(p, members, member)
		n += may_receive(p, subject);
	if (n == 0)
		return (NULL);
	n = mqtt_random(denied->filter->session->tenant->broker) % n;
	LIST_FOREACH(p, members, member)
		if (may_receive(p, subject) && n-- == 0)
			break;
	return (p);
}

/* ---- to other brokers ---- */

/* Appends to `route` the other brokers in `queues` that a relayed message is to visit, starting
 * with a random one.  `near` selects those of our JetStream domain; otherwise those of all other
 * domains. */
static int
add_stops(struct mqtt_tenant *t, struct str queues, bool near, struct buf *route)
{
	char room[STOP_CHARS + 1];
	struct str own = own_stop(t, room), stops[MQTT_ENVELOPE_STOPS_MAX];
	size_t most = MQTT_ENVELOPE_STOPS_MAX - (route->len + 1) / (STOP_CHARS + 1);
	uint32_t n = 0, first = mqtt_random(t->broker) % UINT16_MAX;

	while (queues.n > 0 && n < most) {
		stops[n] = str_cut(&queues, ' ');
		n += stops[n].n == STOP_CHARS && mqtt_is_header_value(stops[n]) &&
		    !str_eq(stops[n], own) && is_same_domain(stops[n], own) == near;
	}
	for (uint32_t i = 0; i < n; i++)
		if (buf_addf(route, "%s" STR_FMT, route->len > 0 ? " " : "",
		    STR_ARG(stops[(first + i) % n])) != 0)
			return (-1);
	return (0);
}

/* Lists in `route` the other MQTT brokers to which a shared subscription's message is offered in
 * turn: those of our JetStream domain, then with `leaves_domain` the rest.  The list may be empty.
 * Returns 0, or -1 without memory. */
static int
plan_route(const struct mqtt_part *p, const struct msg *m, bool leaves_domain, struct buf *route)
{
	struct mqtt_tenant *t = p->filter->session->tenant;
	struct buf queues = MQTT_BUF;
	char subject[PREFIX_MAX];
	int rc = 0;

	if (mqtt_streams_are_shared(t))
		rc = t->broker->env->list_queues(t, subject_of(p, "_", subject), m->subject, &queues);
	if (rc == 0)
		rc = add_stops(t, buf_str(&queues), true, route);
	if (rc == 0 && leaves_domain)
		rc = add_stops(t, buf_str(&queues), false, route);
	buf_free(&queues);
	return (rc);
}

/* Passes a shared subscription's message on to the other MQTT brokers listed in `route`, which try
 * in turn to deliver it.  False: no memory. */
static bool
forward(const struct mqtt_part *p, const struct msg *m, struct str reply, struct str route)
{
	char prefix[PREFIX_MAX];
	struct buf headers = MQTT_BUF;
	bool ok = mqtt_envelope_headers(&headers, route, m->hdr, reply) == 0;

	if (ok)
		mqtt_send(p->filter->session->tenant, &(struct mqtt_request){
		    .prefix = subject_of(p, "", prefix), .subject = m->subject,
		    .headers = buf_str(&headers), .payload = m->body }, NULL);
	buf_free(&headers);
	return (ok);
}

/* Forwards a shared subscription's message to the first broker in `route`, the list of those yet to
 * be tried (relay.h).  If the list is empty, no member may receive the message, and it is counted
 * as denied. */
static void
move_on(const struct mqtt_part *p, const struct msg *m, struct str route)
{
	struct mqtt_session *s = p->filter->session;
	struct mqtt_broker *b = s->tenant->broker;
	char own[STOP_CHARS + 1];
	struct str rest = route, next = str_cut(&rest, ' ');
	bool settles = is_stored(p, m) && !is_same_domain(next, own_stop(s->tenant, own));

	if (route.n == 0) {
		b->env->count(b, s->device, MQTT_COUNT_DENIED, m->subject, m->body.n - m->hdr);
	} else if (!forward(p, m, settles ? STR_NONE : m->reply, route)) {
		mqtt_count_lost(b);
		return;
	}
	if (settles)
		mqtt_answer(s, m->reply, MQTT_ACK);
}

static void
relay_stored(struct mqtt_part *p, const struct msg *m)
{
	struct mqtt_part *other = permitted_member(p, m->subject);
	bool only_copy = mqtt_share_choice(p, (struct str){ m->body.p, m->hdr }) == MQTT_CHOSEN_HERE;
	struct buf route = MQTT_BUF;

	/* If plan_route() runs out of memory, the message is dropped, and JetStream redelivers
	 * it. */
	if (other != NULL)
		mqtt_deliver_stored(other, m);
	else if (plan_route(p, m, only_copy, &route) == 0)
		move_on(p, m, buf_str(&route));
	buf_free(&route);
}

void
mqtt_relay_take_stored(void *part, const struct msg *stored)
{
	struct mqtt_part *p = part;
	struct mqtt_session *s = p->filter->session;
	struct mqtt_delivery ack;
	struct mqtt_flight *earlier;
	struct msg m;

	if (!mqtt_unwrap_stored(stored, &m) || !mqtt_delivery_of(m.reply, &ack))
		return;
	if (mqtt_share_choice(p, (struct str){ m.body.p, m.hdr }) == MQTT_CHOSEN_ELSEWHERE) {
		mqtt_answer(s, m.reply, MQTT_ACK);
	} else if (mqtt_permits(s->device, MQTT_MAY_RECEIVE, m.subject)) {
		mqtt_deliver_stored(p, &m);
	} else {
		/* Drop an earlier delivery of this message, begun while the client was still
		 * permitted to receive it. */
		if ((earlier = id_table_get(&p->flights, ack.seq)) != NULL)
			mqtt_flight_free(s, earlier);
		relay_stored(p, &m);
		mqtt_deliveries_launch(s);
	}
}

/* ---- from other brokers ---- */

static void
on_relayed(void *part, const struct msg *wrapper)
{
	const struct mqtt_part *p = part;
	char own[STOP_CHARS + 1], prefix[PREFIX_MAX];
	struct mqtt_part *member;
	struct str route;
	struct msg m;

	if (!mqtt_envelope_open(wrapper, subject_of(p, "", prefix),
	    own_stop(p->filter->session->tenant, own), &m, &route))
		return;
	if ((member = permitted_member(p, m.subject)) == NULL)
		move_on(p, &m, route);
	else if (is_stored(p, &m))
		mqtt_deliver_stored(member, &m);
	else
		mqtt_deliver_once(member, &m);
}

int
mqtt_relay_listen(struct mqtt_part *p)
{
	struct mqtt_tenant *t = p->filter->session->tenant;
	char subject[PREFIX_MAX], queue[STOP_CHARS + 1];

	if (!mqtt_streams_are_shared(t))
		return (0);
	p->relay.take = on_relayed;
	p->relay.ctx = p;
	return (mqtt_inbox_open(t, &p->relay, subject_of(p, ">", subject), own_stop(t, queue)));
}
