#include "config.h"

#include "natsd-front/mqtt/core/publish.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/text/header.h"
#include "common/text/quote.h"
#include "natsd-front/base/shown.h"
#include "natsd-front/mqtt/codec/headers.h"
#include "natsd-front/mqtt/codec/sparkplug.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/domain.h"
#include "natsd-front/mqtt/core/env.h"
#include "natsd-front/mqtt/core/request.h"
#include "natsd-front/mqtt/core/retained.h"
#include "natsd-front/mqtt/core/streams.h"
#include "natsd-front/mqtt/core/stream_api.h"

/* If all workers together have queued more than this for JetStream, each client may have only one
 * unacknowledged packet. */
#define OUTBOX_BYTES ((size_t)4 << 20)
#define HEADERS_BEGIN "NATS/1.0\r\nNmqtt-Pub:"
#define STAGED_SUBJECT STR("Nmqtt-Subject")
#define MISSES_MAX 8u /* lookups of a QoS 2 message that may still be on its way into the stream */

struct mqtt_ack {
	/* A QoS 2 message awaits its PUBREL in the stream MQTT_STAGED.  This is its sequence there,
	 * for deleting that copy once the message is published; 0: none. */
	uint64_t staged_seq;
	/* After a PUBREL: the QoS 2 message as loaded from JetStream.  It waits here until the
	 * messages of the client's earlier PUBRELs are published. */
	struct mqtt_context *loaded;
	uint16_t id;
	uint8_t type; /* packet type to send; 0: none, for a retained message of QoS 0 */
	uint8_t code;
	uint8_t calls; /* JetStream requests that must finish before this acknowledgement is sent */
	uint8_t misses; /* lookups that have not found the QoS 2 message of this PUBREC */
	bool loading;
	/* this is a PUBREC, and the client's PUBREL has arrived before it was sent */
	bool overtaken;
	bool repeats;	/* the PUBLISH has the DUP flag */
};

/* A published message while it is delivered and stored. */
struct passage {
	struct mqtt_tenant *tenant;
	struct mqtt_device *device; /* the publisher; NULL for a Will */
	uint32_t ack;		    /* position of its acknowledgement in device->acks */
	uint64_t staged_seq;	    /* QoS 2 after PUBREL: its sequence in MQTT_STAGED; else 0 */
	/* the message is being prepared for the stream $MQTT_msgs, not for direct delivery */
	bool stored;
	struct mqtt_message m;
};

static void unstage(const struct passage *);

/* ---- acknowledgements ---- */

static struct mqtt_ack *
ack_at(const struct mqtt_device *d, uint64_t place)
{
	return (&d->acks[place % MQTT_WINDOW]);
}

static bool
add_ack(struct passage *r, unsigned type, uint16_t id)
{
	struct mqtt_device *d = r->device;

	if (d->acks == NULL && (d->acks = reallocarray(NULL, MQTT_WINDOW, sizeof(*d->acks))) == NULL)
		return (false);
	r->ack = d->end_ack++;
	*ack_at(d, r->ack) = (struct mqtt_ack){ .id = id, .type = (uint8_t)type,
		.repeats = (r->m.flags & MQTT_DUP) != 0 };
	return (true);
}

static void
send_acks(struct mqtt_device *d)
{
	for (; d->first_ack != d->end_ack; d->first_ack++) {
		const struct mqtt_ack *a = ack_at(d, d->first_ack);

		if (a->calls > 0)
			return;
		if (a->type != 0)
			mqtt_write_ack(d, (enum mqtt_type)a->type, a->id, (enum mqtt_code)a->code);
		if (d->session->change == NULL)
			mqtt_resume(d);
	}
	free(d->acks);
	d->acks = NULL;
}

/* The oldest unsent acknowledgement of this type and packet id (0: any); NULL: there is none. */
static struct mqtt_ack *
find_ack(const struct mqtt_device *d, unsigned type, uint16_t id)
{
	for (uint32_t i = d->first_ack; i != d->end_ack; i++)
		if (ack_at(d, i)->type == type && (id == 0 || ack_at(d, i)->id == id))
			return (ack_at(d, i));
	return (NULL);
}

static bool
depends_on_earlier(struct mqtt_device *d, const struct mqtt_packet *p)
{
	struct mqtt_ack *staging = p->type == MQTT_PUBREL ? find_ack(d, MQTT_PUBREC, p->id) : NULL;

	if (staging != NULL) {
		staging->overtaken = true;
		return (true);
	}
	if (p->type == MQTT_PUBREL || p->type == MQTT_DISCONNECT || MQTT_QOS(p->publish.flags) == 2)
		return (find_ack(d, MQTT_PUBCOMP, p->id) != NULL);
	/* PINGREQ and SUBSCRIBE wait for pending retained messages of QoS 0, since their replies
	 * are the client's only sign that those are stored. */
	return ((p->type == MQTT_PINGREQ || p->type == MQTT_SUBSCRIBE) && find_ack(d, 0, 0) != NULL);
}

bool
mqtt_publisher_must_wait(struct mqtt_device *d, const struct mqtt_packet *p)
{
	const struct mqtt_broker *b = d->broker;
	bool publishes = p->type == MQTT_PUBLISH || p->type == MQTT_PUBREL;
	bool full = d->end_ack - d->first_ack == MQTT_WINDOW ||
	    mqtt_queued_bytes(b) + b->queued_elsewhere > OUTBOX_BYTES;

	if (d->acks == NULL || (!(publishes && full) && !depends_on_earlier(d, p)))
		return (false);
	mqtt_pause(d);
	return (true);
}

/* Prepares a JetStream call that must finish before the message is acknowledged. */
static struct mqtt_call
call_for(const struct passage *r, void (*done)(const struct mqtt_call *, const struct mqtt_reply *))
{
	struct mqtt_call call = { .done = done, .tag = r->ack, .unparsed = true };

	if (r->device != NULL) {
		call.device = r->device->number;
		ack_at(r->device, r->ack)->calls++;
	}
	return (call);
}

/*
 * Ends a JetStream request on which a PUBACK, PUBREC or PUBCOMP may wait, and sends those that are
 * now due.  After an error, a client that awaits an acknowledgement is disconnected, so that it
 * sends its packet again.
 */
static void
settle(const struct mqtt_call *call, const char *error)
{
	struct mqtt_device *d = mqtt_call_device(call);
	char quoted[QUOTE_TEXT_MAX];
	struct err e;

	if (error != NULL) {
		(void)err_set(&e, "JetStream failed to store an MQTT message: %s",
		    quote(str_of(error), quoted));
		call->tenant->has_streams = false;
		if (d != NULL && ack_at(d, call->tag)->type != 0)
			mqtt_refuse(d, MQTT_FAILED, e.text);
		else
			call->tenant->broker->env->log(call->tenant, d, LOG_LVL_ERROR, true, e.text);
	}
	if (d == NULL || mqtt_is_closing(d) || --ack_at(d, call->tag)->calls > 0)
		return;
	if (ack_at(d, call->tag)->staged_seq != 0)
		unstage(&(struct passage){ .tenant = call->tenant, .device = d, .ack = (uint32_t)call->tag });
	send_acks(d);
}

/*
 * Handles JetStream's reply to storing a published message.  The copy of a QoS 2 message that
 * awaited its PUBREL is deleted even if the client has left; otherwise a repeated PUBREL would
 * deliver it again.
 */
static void
on_stored(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (call->seq != 0 && r->error == NULL && mqtt_call_device(call) == NULL)
		mqtt_delete(call->tenant, MQTT_STAGED, call->seq, NULL);
	settle(call, r->error);
}

/* ---- routing ---- */

/*
 * Whether to record the RETAIN flag in the message's NATS header.  A subscriber needs the flag if
 * it has asked for Retain As Published, or is fetching retained messages and must not get this one
 * twice.  The flag is left out, as in nats-server, only if the message is delivered at once and no
 * such subscriber can exist.
 */
static bool
keeps_retain_flag(const struct passage *r)
{
	const struct mqtt_tenant *t = r->tenant;

	return (r->device == NULL || r->staged_seq != 0 || r->stored || t->keeps_retain_flag ||
	    t->fetches > 0 || mqtt_streams_are_shared(t));
}

/* Builds the message's NATS headers in broker->headers, with the extra header `name` unless that is
 * empty.  STR_NONE: no memory. */
static struct str
headers_of(const struct passage *r, struct str name, struct str value)
{
	const char flags[] = { (char)('0' + MQTT_QOS(r->m.flags)), "0123456789abcdef"[r->m.flags] };
	bool all_flags = str_eq(name, STAGED_SUBJECT) || ((r->m.flags & MQTT_RETAIN) != 0 &&
	    keeps_retain_flag(r));
	struct buf *out = &r->tenant->broker->headers;
	int rc;

	if (r->m.flags == 0 && r->m.headers.n == 0 && name.n == 0)
		return (MQTT_PLAIN_HEADERS);
	out->len = 0;
	rc = buf_add_str(out, STR(HEADERS_BEGIN));
	rc |= buf_add(out, flags, all_flags ? 2 : 1);
	rc |= buf_add_str(out, STR("\r\n"));
	if (name.n > 0)
		rc |= mqtt_header_add(out, name, value);
	rc |= buf_add_str(out, r->m.headers);
	rc |= buf_add_str(out, STR("\r\n"));
	return (rc == 0 ? buf_str(out) : STR_NONE);
}

/*
 * A client clears a topic's retained message by publishing an empty one.  Once JetStream has stored
 * the empty message, this deletes it by its sequence.  A reply from another JetStream domain,
 * across a leaf connection, deletes nothing, since its sequence belongs to another stream.
 */
static void
on_cleared(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	if (r->error == NULL && mqtt_json_number(r->json, "seq") != 0 &&
	    str_eq(mqtt_json_text(call->tenant, r->json, "domain"), mqtt_acks_domain(call->tenant)))
		mqtt_retained_delete(call->tenant, mqtt_json_number(r->json, "seq"));
	settle(call, r->error);
}

static bool
is_retained(const struct mqtt_message *m)
{
	return (((m->flags & MQTT_RETAIN) != 0) != (sparkplug_kind_of(m->subject) == SPARKPLUG_BIRTH));
}

static int
retain(const struct passage *r)
{
	struct mqtt_call call = call_for(r, r->m.payload.n > 0 ? on_stored : on_cleared);
	struct mqtt_message m = r->m;

	call.unparsed = m.payload.n > 0;
	if ((m.flags & MQTT_RETAIN) != 0)
		return (mqtt_retain(r->tenant, MQTT_RETAINED_PREFIX, &m, &call));
	if (m.payload.n > 0)
		mqtt_send(r->tenant, &(struct mqtt_request){ STR(SPARKPLUG_CERTIFICATES), m.subject,
		    .payload = m.payload }, NULL);
	m.user = STR_NONE; /* the server, not the user, publishes the Sparkplug certificate */
	return (mqtt_retain(r->tenant, MQTT_RETAINED_PREFIX SPARKPLUG_CERTIFICATES, &m, &call));
}

/*
 * Adds a Nats-Msg-Id, so that the stream drops the duplicate after a repeated PUBREL.  The ID
 * includes the domain, since the message also reaches streams of other domains, whose sequences
 * overlap with ours.
 */
static struct str
headers_with_id(const struct passage *r)
{
	struct str domain = mqtt_sessions_domain(r->tenant);
	char id[48], hash[NAME_HASH_CHARS + 1];

	(void)snprintf(id, sizeof(id), "q2-%" PRIu64 "%s%s", r->staged_seq, domain.n > 0 ? "-" : "",
	    domain.n > 0 ? name_hash(domain, hash).p : "");
	return (headers_of(r, STR("Nats-Msg-Id"), str_of(id)));
}

/*
 * Adds a line to the headers in broker->headers for each shared subscription that matches the
 * message.  The line names the one JetStream domain that is to deliver the message to that group.
 * STR_NONE: no memory.
 */
static struct str
headers_with_shares(const struct passage *r)
{
	struct buf *out = &r->tenant->broker->headers;

	out->len -= strlen("\r\n");
	if (r->tenant->broker->env->choose_shares(r->tenant, r->m.subject, out) != 0 ||
	    buf_add_str(out, STR("\r\n")) != 0)
		return (STR_NONE);
	return (buf_str(out));
}

static int
store(struct passage r)
{
	struct mqtt_call call = call_for(&r, on_stored);
	struct str headers;

	r.stored = true;
	call.seq = r.staged_seq;
	/* Sending the message twice is harmless in two cases: QoS 1 allows duplicates, and a QoS 2
	 * message after PUBREL has a Nats-Msg-Id, by which the stream drops them. */
	call.resendable = r.staged_seq != 0 || MQTT_QOS(r.m.flags) == 1;
	headers = r.staged_seq != 0 ? headers_with_id(&r) : headers_of(&r, STR_NONE, STR_NONE);
	if (headers.p != NULL && mqtt_has_peers(r.tenant))
		headers = headers_with_shares(&r);
	if (headers.p == NULL)
		return (-1);
	mqtt_send(r.tenant, &(struct mqtt_request){ STR(MQTT_MESSAGES_PREFIX), r.m.subject,
	    .headers = headers, .payload = r.m.payload }, &call);
	return (0);
}

/* Retains, delivers and stores the message as its flags say.  Returns 0, or -1 without memory. */
static int
route(const struct passage *r)
{
	struct str headers;

	if ((is_retained(&r->m) && retain(r) != 0) ||
	    (headers = headers_of(r, STR_NONE, STR_NONE)).p == NULL)
		return (-1);
	if (r->device == NULL || r->staged_seq != 0)
		mqtt_send(r->tenant, &(struct mqtt_request){ .subject = r->m.subject,
		    .reply = r->m.reply, .headers = headers, .payload = r->m.payload }, NULL);
	else if (r->tenant->broker->env->deliver(r->device, &r->m, headers) != 0)
		return (-1);
	return (MQTT_QOS(r->m.flags) > 0 ? store(*r) : 0);
}

static struct str
reply_of(struct mqtt_broker *b, struct str topic)
{
	return (mqtt_topic_fault(topic, false) == NULL ? mqtt_to_subject(topic, b->reply) : STR_NONE);
}

/* Fills in r->m from the PUBLISH, except for subject and user.  Returns 0, or -1 without memory. */
static int
translate(struct passage *r, const struct mqtt_session *s, const struct mqtt_publish *p)
{
	struct mqtt_broker *b = r->tenant->broker;
	struct mqtt_property response;

	b->lines.len = 0;
	if (mqtt_properties_to_headers(p->properties, mqtt_now_ms(r->tenant), &b->lines) != 0 ||
	    (s->no_local && mqtt_header_add(&b->lines, STR("Nmqtt-Client"), str_of(s->hash)) != 0))
		return (-1);
	if (mqtt_property_find(p->properties, MQTT_RESPONSE_TOPIC, &response))
		r->m.reply = reply_of(b, response.text);
	r->m.flags = p->flags;
	r->m.headers = buf_str(&b->lines);
	r->m.payload = p->payload;
	return (0);
}

/* Whether the client may publish the message.  An empty subject means that a mapping has dropped
 * the message. */
static bool
is_permitted(const struct passage *r, struct mqtt_device *d)
{
	return (r->m.subject.n > 0 && d->broker->env->admits(d, r->m.subject, r->m.reply));
}

/* ---- QoS 2 ---- */

/*
 * Returns "<client>.<packet id>", the end of the subject under which a QoS 2 message is stored
 * until its PUBREL.  The text overwrites the message's reply subject in broker->reply; that subject
 * is not needed before PUBREL, which rebuilds it from the headers.
 */
static struct str
staged_name(const struct mqtt_session *s, uint16_t id)
{
	char *name = s->tenant->broker->reply;
	size_t n = mqtt_staged_owner(s, name).n;

	(void)snprintf(name + n, MQTT_SUBJECT_MAX - n, ".%u", id);
	return (str_of(name));
}

/* Asks the client's own JetStream domain for the QoS 2 message with the packet id of r->ack. */
static void
load_staged(const struct passage *r, void (*done)(const struct mqtt_call *, const struct mqtt_reply *))
{
	struct mqtt_call call = call_for(r, done);

	call.unparsed = false;
	call.delayed = ack_at(r->device, r->ack)->misses > 0;
	mqtt_get_last(r->tenant, MQTT_STAGED, STR(MQTT_STAGED_PREFIX),
	    staged_name(r->device->session, ack_at(r->device, r->ack)->id), &call);
}

/* After another domain's refusal, the lookup may have overtaken the commit in a cluster of our own. */
static void
on_repeat_checked(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_device *d = mqtt_call_device(call);
	bool asks_again = r->code == MQTT_JS_NO_MESSAGE && d != NULL && !mqtt_is_closing(d) &&
	    ++ack_at(d, call->tag)->misses < MISSES_MAX;

	if (asks_again)
		load_staged(&(struct passage){ .tenant = call->tenant, .device = d, .ack = (uint32_t)call->tag }, on_repeat_checked);
	settle(call, asks_again ? NULL : r->error);
}

/*
 * Handles JetStream's reply to storing a QoS 2 message until its PUBREL.  The stream refuses a
 * second message on one subject; that means a repeated PUBLISH.  But a refusal names no domain, and
 * may come from another one across a leaf connection, so the PUBREC waits until the message is found.
 */
static void
on_staged(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	bool repeated = r->error != NULL && strstr(r->error, "maximum messages per subject") != NULL;
	struct mqtt_device *d = mqtt_call_device(call);
	const struct mqtt_ack *a = d != NULL ? ack_at(d, call->tag) : NULL;
	struct err e;

	if (a != NULL && a->overtaken && !a->repeats && r->error == NULL) {
		(void)err_set(&e, "QoS2 PUBREL (pi=%u) received before its PUBREC was sent", a->id);
		mqtt_refuse(d, MQTT_PROTOCOL_ERROR, e.text);
	}
	if (repeated && d != NULL && !mqtt_is_closing(d))
		load_staged(&(struct passage){ .tenant = call->tenant, .device = d, .ack = (uint32_t)call->tag }, on_repeat_checked);
	settle(call, repeated ? NULL : r->error);
}

/* Stores a QoS 2 message until its PUBREL.  A repeated PUBLISH on this connection is not stored
 * again, and its PUBREC follows that of the first. */
static int
stage(const struct passage *r, uint16_t id)
{
	struct mqtt_call call;
	struct str headers;

	if (id_table_get(&r->device->staged, id) != NULL)
		return (0);
	if (r->device->v5 && r->device->staged.count >= MQTT_WINDOW) {
		mqtt_refuse(r->device, MQTT_TOO_MANY_IN_FLIGHT, "receive maximum exceeded");
		return (0);
	}
	headers = headers_of(r, STAGED_SUBJECT, r->m.subject);
	call = call_for(r, on_staged);
	if (headers.p == NULL || mqtt_set_add(&r->device->staged, id) != 0)
		return (-1);
	if (mqtt_fits(r->device, headers.n + r->m.payload.n, 0))
		mqtt_send(r->tenant, &(struct mqtt_request){ STR(MQTT_STAGED_PREFIX),
		    staged_name(r->device->session, id), .headers = headers, .payload = r->m.payload },
		    &call);
	return (0);
}

static void
on_unstaged(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	settle(call, r->code == MQTT_JS_NO_SEQUENCE || r->code == MQTT_JS_NOT_DELETED ? NULL : r->error);
}

static void
unstage(const struct passage *r)
{
	struct mqtt_call call = call_for(r, on_unstaged);

	mqtt_delete(r->tenant, MQTT_STAGED, ack_at(r->device, r->ack)->staged_seq, &call);
	ack_at(r->device, r->ack)->staged_seq = 0;
}

/* Rebuilds r->m from a stored QoS 2 message, with only the headers that MQTT properties can
 * produce.  Returns 0, or -1 without memory. */
static int
restore(struct passage *r, const struct mqtt_stored *staged)
{
	struct mqtt_broker *b = r->tenant->broker;
	struct str name, value;

	b->lines.len = 0;
	for (size_t at = 0; header_next(staged->headers, &at, &name, &value);) {
		if (str_eq(name, STAGED_SUBJECT))
			r->m.subject = shown_is_valid(value) ? value : STR_NONE;
		else if (!str_eq(name, STR("Nmqtt-Pub")) && !str_eq(name, STR("Nmqtt-Mapped")) &&
		    !str_starts(name, STR("Nats-")) && mqtt_header_add(&b->lines, name, value) != 0)
			return (-1);
	}
	r->staged_seq = staged->seq;
	r->m.flags = mqtt_headers_flags(staged->headers);
	r->m.reply = reply_of(b, header_get(staged->headers, STR("Nmqtt-Response")));
	r->m.headers = buf_str(&b->lines);
	r->m.payload = staged->payload;
	r->m.user = b->env->user_name(r->device);
	return (0);
}

/* Publishes the QoS 2 message in `reply` after its PUBREL.  Returns NULL, or the reason to
 * disconnect the client. */
static const char *
release(struct passage *r, const struct mqtt_context *reply)
{
	struct mqtt_ack *a = ack_at(r->device, r->ack);
	const char *error = NULL;
	struct mqtt_stored staged;

	if (a->code == MQTT_UNKNOWN_ID)
		return (NULL);
	if (mqtt_stored_of(r->tenant, reply->json, &staged) != 0)
		return ("invalid JetStream response");
	a->staged_seq = staged.seq;
	if (MQTT_QOS(mqtt_headers_flags(staged.headers)) != 2 ||
	    header_get(staged.headers, STAGED_SUBJECT).p == NULL) {
		mqtt_delete(r->tenant, MQTT_STAGED, staged.seq, NULL);
		error = "invalid message in QoS2 PUBREL stream";
	} else if (restore(r, &staged) != 0 || (is_permitted(r, r->device) && route(r) != 0)) {
		error = "out of memory";
	}
	return (error);
}

/* Publishes the loaded QoS 2 messages in the order of their PUBRELs; a cluster may answer the loads
 * in another order. */
static void
release_loaded(struct mqtt_device *d, struct mqtt_call call)
{
	for (uint32_t i = d->first_ack;
	    i != d->end_ack && d->acks != NULL && !mqtt_is_closing(d); i++) {
		struct passage r = { .tenant = call.tenant, .device = d, .ack = i };
		struct mqtt_context *reply = ack_at(d, i)->loaded;

		if (ack_at(d, i)->loading)
			return;
		if (reply == NULL)
			continue;
		ack_at(d, i)->loaded = NULL;
		call.tag = i;
		settle(&call, release(&r, reply));
		mqtt_context_release(reply);
	}
}

static void
on_loaded(const struct mqtt_call *call, const struct mqtt_reply *r)
{
	struct mqtt_device *d = mqtt_call_device(call);
	struct mqtt_ack *a;

	if (d == NULL)
		return;
	if (r->error != NULL && r->code != MQTT_JS_NO_MESSAGE) {
		settle(call, r->error);
		return;
	}
	a = ack_at(d, call->tag);
	a->code = r->error != NULL ? MQTT_UNKNOWN_ID : MQTT_OK;
	a->loaded = mqtt_context_new(r->json.text);
	a->loading = a->loaded == NULL;
	if (a->loading)
		settle(call, "out of memory");
	else
		release_loaded(d, *call);
}

void
mqtt_on_pubrel(struct mqtt_device *d, uint16_t id)
{
	struct passage r = { .tenant = d->session->tenant, .device = d };

	if (!add_ack(&r, MQTT_PUBCOMP, id)) {
		mqtt_close_no_memory(d, "a message of it");
		return;
	}
	id_table_remove(&d->staged, id);
	ack_at(d, r.ack)->loading = true;
	load_staged(&r, on_loaded);
}

/* ---- PUBLISH ---- */

static enum mqtt_code
resolve_alias(struct mqtt_device *d, struct mqtt_publish *p)
{
	struct mqtt_property alias;
	char **slot;

	if (!mqtt_property_find(p->properties, MQTT_TOPIC_ALIAS, &alias))
		return (p->topic.n > 0 ? MQTT_OK : MQTT_PROTOCOL_ERROR);
	if (alias.number == 0 || alias.number > MQTT_ALIASES)
		return (MQTT_BAD_ALIAS);
	if (d->aliases == NULL && (d->aliases = calloc(MQTT_ALIASES, sizeof(char *))) == NULL)
		return (MQTT_FAILED);
	slot = &d->aliases[alias.number - 1];
	if (p->topic.n > 0) {
		free(*slot);
		*slot = strndup(p->topic.p, p->topic.n);
	}
	p->topic = str_of(*slot);
	return (p->topic.n > 0 ? MQTT_OK : MQTT_PROTOCOL_ERROR);
}

static size_t
size_of(const struct mqtt_message *m)
{
	return (MQTT_PLAIN_HEADERS.n + m->headers.n + m->payload.n);
}

/*
 * Checks a client's message, and routes it or, for QoS 2, stores it until PUBREL.  Returns 0, or -1
 * without memory.  Permissions for QoS 2 are checked at PUBREL.  For an MQTT 5.0 client they are
 * also checked here, since only PUBREC can report a refusal.  A response to a request skips this
 * early check, since each check counts against allow_responses.
 */
static int
publish(struct passage *r, uint16_t id)
{
	static const unsigned ack_types[] = { 0, MQTT_PUBACK, MQTT_PUBREC, 0 };
	size_t size = size_of(&r->m);
	unsigned qos = MQTT_QOS(r->m.flags);
	struct mqtt_device *d = r->device;

	if (!mqtt_fits(d, size, 0))
		return (0);
	if ((qos > 0 || is_retained(&r->m)) && !add_ack(r, ack_types[qos], id))
		return (-1);
	d->broker->env->count(d->broker, d, MQTT_COUNT_IN, r->m.subject, size);
	if ((qos == 2 && (!d->v5 || mqtt_permits(d, MQTT_MAY_RESPOND, r->m.subject))) || is_permitted(r, d))
		return (qos == 2 ? stage(r, id) : route(r));
	if (qos > 0 && r->m.subject.n > 0)
		ack_at(d, r->ack)->code = MQTT_NOT_AUTHORIZED;
	return (0);
}

static struct str
subject_of(const struct mqtt_device *d, struct str topic)
{
	return (d->broker->env->map(d->session->tenant, d, mqtt_to_subject(topic, d->broker->subject)));
}

bool
mqtt_on_publish(struct mqtt_device *d, struct mqtt_packet *p)
{
	struct passage r = { .tenant = d->session->tenant, .device = d,
		.m.user = d->broker->env->user_name(d) };
	enum mqtt_code code = resolve_alias(d, &p->publish);

	if (code != MQTT_OK) {
		mqtt_refuse(d, code, "missing topic or invalid topic alias");
		return (true);
	}
	r.m.subject = subject_of(d, p->publish.topic);
	if (d->broker->env->must_wait(d, r.m.subject))
		return (false);
	if (translate(&r, d->session, &p->publish) != 0 || publish(&r, p->id) != 0) {
		mqtt_count_lost(d->broker);
		mqtt_close_no_memory(d, "a message of it");
	} else if (d->acks != NULL) {
		send_acks(d);
	}
	return (true);
}

void
mqtt_publisher_end(struct mqtt_device *d)
{
	for (size_t i = 0; d->aliases != NULL && i < MQTT_ALIASES; i++)
		free(d->aliases[i]);
	for (uint32_t i = d->first_ack; i != d->end_ack; i++)
		mqtt_context_release(ack_at(d, i)->loaded);
	id_table_free(&d->staged);
	free(d->aliases);
	free(d->acks);
}

/* ---- Wills ---- */

struct str
mqtt_permitted_subject(struct mqtt_device *d, const struct mqtt_publish *p)
{
	struct passage r = { .tenant = d->session->tenant, .m.subject = subject_of(d, p->topic) };

	if (translate(&r, d->session, p) != 0 || !is_permitted(&r, d) ||
	    (!d->accepted && !mqtt_fits(d, size_of(&r.m), 0)))
		return (STR_NONE);
	return (r.m.subject);
}

void
mqtt_publish_unchecked(struct mqtt_session *s, const struct mqtt_publish *p, struct str subject,
    struct str user)
{
	struct passage r = { .tenant = s->tenant, .m = { .subject = subject, .user = user } };

	if (translate(&r, s, p) != 0 || route(&r) != 0)
		mqtt_count_lost(s->tenant->broker);
}

/* ---- imports ---- */

/* Adds the reply subject as the header Nmqtt-Response.  Returns 0, or -1 without memory. */
static int
add_response_topic(struct buf *out, struct str reply)
{
	char *topic = malloc(reply.n);
	int rc = topic == NULL ? -1 : mqtt_header_add(out, STR("Nmqtt-Response"), mqtt_to_topic(reply, topic));

	free(topic);
	return (rc);
}

/* Copies the headers for another account, without the publisher's response topic and client ID,
 * which mean nothing there.  Returns 0, or -1 without memory. */
static int
export_headers(struct str headers, struct str reply, struct buf *out)
{
	int rc = buf_add_str(out, STR("NATS/1.0\r\n"));
	struct str name, value;

	for (size_t at = 0; header_next(headers, &at, &name, &value);) {
		if (!str_eq(name, STR("Nmqtt-Response")) && !str_eq(name, STR("Nmqtt-Client")))
			rc |= mqtt_header_add(out, name, value);
		/* Put the new response topic before the other properties.  The publisher's own
		 * response topic may be encoded among them, and only the first one is used. */
		if (str_eq(name, STR("Nmqtt-Pub")) && reply.n > 0)
			rc |= add_response_topic(out, reply);
	}
	return (rc | buf_add_str(out, STR("\r\n")));
}

int
mqtt_publish_imported(struct mqtt_broker *b, struct account *account, struct str subject, struct str reply,
    const struct msg *m)
{
	struct buf exported = MQTT_BUF;
	int rc = export_headers((struct str){ m->body.p, m->hdr }, reply, &exported);

	if (rc == 0)
		mqtt_post(b, account, &(struct mqtt_request){ STR(MQTT_MESSAGES_PREFIX), subject,
		    .headers = buf_str(&exported), .payload = { m->body.p + m->hdr, m->body.n - m->hdr } });
	buf_free(&exported);
	return (rc);
}
