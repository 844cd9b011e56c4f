#include "config.h"

#include "natsd-front/mqtt/client.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/text/quote.h"
#include "natsd-front/auth/connect_json.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/auth_image.h"
#include "natsd-front/conn/conn_image.h"
#include "natsd-front/conn/move.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/deliver/fan.h"
#include "natsd-front/event/client_event.h"
#include "natsd-front/event/slow_event.h"
#include "natsd-front/mqtt/agent.h"
#include "natsd-front/mqtt/core/device.h"
#include "natsd-front/mqtt/core/broker_pack.h"
#include "natsd-front/mqtt/core/inherit.h"
#include "natsd-front/mqtt/siblings.h"
#include "natsd-front/mqtt/terms.h"

/* The Maximum Packet Size told to MQTT 5.0 clients is this much below max_payload, to leave room
 * for the NATS headers that the server adds. */
#define HEADERS_ROOM 64
/* Bytes by which a packet may exceed max_payload: the largest fixed header, topic and packet
 * identifier. */
#define PACKET_OVERHEAD (MQTT_HEAD_MAX + 2 + UINT16_MAX + 2)

static struct mqtt_client *
client_of(const struct conn *c)
{
	return ((struct mqtt_client *)c->mqtt);
}

/* ---- writing ---- */

static void
write_capabilities(const struct mqtt_device *d, struct wr *out)
{
	const struct conn *c = mqtt_conn(d);

	mqtt_property_write_number(out, MQTT_RECEIVE_MAXIMUM, MQTT_WINDOW);
	mqtt_property_write_number(out, MQTT_ALIAS_MAXIMUM, MQTT_ALIASES);
	if (c->max_payload > HEADERS_ROOM)
		mqtt_property_write_number(out, MQTT_MAXIMUM_PACKET,
		    (uint32_t)(c->max_payload - HEADERS_ROOM));
	if (c->worker->settings->o.mqtt_reject_qos2)
		mqtt_property_write_number(out, MQTT_MAXIMUM_QOS, 1);
	if (d->assigned_id)
		mqtt_property_write(out, &(struct mqtt_property){ .id = MQTT_ASSIGNED_ID,
		    .text = str_of(c->labels->client_id) });
}

/* Sets the deadline for the client's next input: 1.5 times its Keep Alive after its last input. */
static void
watch_keep_alive(struct conn *c)
{
	if (client_of(c)->keep_alive_s > 0)
		c->ping_at = mono_add_ms(c->active_in, (int64_t)client_of(c)->keep_alive_s * 1500);
}

void
mqtt_client_accept(struct mqtt_device *d, bool session_present)
{
	char fields[64] = { (char)session_present, MQTT_OK };
	struct wr properties = wr_of(fields + 3, sizeof(fields) - 3);

	write_capabilities(d, &properties);
	fields[2] = (char)wr_len(&properties);
	mqtt_write_head(d, MQTT_CONNACK, (struct str){ fields, d->v5 ? 3 + wr_len(&properties) : 2 }, 0);
	conn_log(mqtt_conn(d), LOG_LVL_DEBUG, "Client connected");
	mqtt_client_pause(d, false);
	watch_keep_alive(mqtt_conn(d));
	conn_set_timer(mqtt_conn(d));
}

void
mqtt_client_pause(struct mqtt_device *d, bool pauses)
{
	struct conn *c = mqtt_conn(d);

	if (pauses || d->broker->retiring) {
		conn_pause(c, CONN_PAUSE_SESSION, (struct mono){ 0 });
		return;
	}
	if ((c->paused & CONN_PAUSE_SESSION) != 0)
		c->active_in = c->worker->now;
	conn_resume(c, CONN_PAUSE_SESSION);
}

/* ---- closing ---- */

void
mqtt_client_close(struct mqtt_device *d, enum mqtt_end end)
{
	static const enum reason reasons[] = {
		[MQTT_END_DISCONNECT] = REASON_CLIENT_CLOSED,
		[MQTT_END_REFUSED] = REASON_PROTOCOL,
		[MQTT_END_REPLACED] = REASON_DUPLICATE_CLIENT_ID,
		[MQTT_END_EVICTED] = REASON_KICKED,
		[MQTT_END_SLOW] = REASON_SLOW_PENDING,
		[MQTT_END_SHUTDOWN] = REASON_SHUTDOWN,
	};

	conn_close(mqtt_conn(d), d->refusal == MQTT_TOO_LARGE ? REASON_MAX_PAYLOAD : reasons[end]);
}

static uint8_t
closing_code(const struct mqtt_device *d)
{
	static const uint8_t codes[REASON_COUNT] = {
		[REASON_AUTH_FAILURE] = MQTT_NOT_AUTHORIZED,
		[REASON_AUTH_EXPIRED] = MQTT_NOT_AUTHORIZED,
		[REASON_REVOKED] = MQTT_NOT_AUTHORIZED,
		[REASON_PROXY_REQUIRED] = MQTT_NOT_AUTHORIZED,
		[REASON_MAX_CONNECTIONS] = MQTT_QUOTA_EXCEEDED,
		[REASON_MAX_ACCOUNT_CONNECTIONS] = MQTT_QUOTA_EXCEEDED,
		[REASON_MAX_SUBSCRIPTIONS] = MQTT_QUOTA_EXCEEDED,
		[REASON_STALE] = MQTT_KEEP_ALIVE_TIMEOUT,
		[REASON_SHUTDOWN] = MQTT_SHUTTING_DOWN,
		[REASON_KICKED] = MQTT_ADMINISTRATIVE,
		[REASON_DUPLICATE_CLIENT_ID] = MQTT_TAKEN_OVER,
	};
	uint8_t code = d->refusal != 0 ? d->refusal : codes[mqtt_conn(d)->reason];

	if (!d->accepted && (code == MQTT_TAKEN_OVER || code == MQTT_SHUTTING_DOWN))
		return (MQTT_BUSY);
	return (code != 0 ? code : MQTT_FAILED);
}

/* Tells a client why it is being closed, in CONNACK or, if it was already accepted, in DISCONNECT.
 * MQTT 3.1.1 has codes only for some refusals of CONNECT, and otherwise gets no packet. */
static void
write_last_packet(const struct mqtt_device *d)
{
	static const uint8_t v3_codes[UINT8_MAX + 1] = { [MQTT_BAD_VERSION] = 1,
		[MQTT_BAD_CLIENT_ID] = 2, [MQTT_BAD_USER_NAME] = 4, [MQTT_NOT_AUTHORIZED] = 5,
		[MQTT_BAD_QOS] = 0x10 };
	uint8_t code = d->v5 ? closing_code(d) : v3_codes[closing_code(d)];
	const uint8_t connack[] = { MQTT_CONNACK << 4, d->v5 ? 3 : 2, 0, code, 0 };
	const uint8_t disconnect[] = { MQTT_DISCONNECT << 4, 2, code, 0 };
	const uint8_t *packet = d->accepted ? disconnect : connack;

	if (mqtt_conn(d)->reason == REASON_CLIENT_CLOSED && d->refusal == 0)
		return;
	if (code != 0 && (d->v5 || !d->accepted))
		(void)out_copy(&mqtt_conn(d)->out, &mqtt_conn(d)->worker->mem, packet, 2u + packet[1]);
}

static void
on_end(struct conn *c)
{
	struct mqtt_device *d = c->mqtt;

	client_event_end(c);
	if (d == NULL)
		return;
	write_last_packet(d);
	(void)mqtt_enter(c->worker);
	mqtt_device_end(d);
	free(d);
	c->mqtt = NULL;
}

/* ---- CONNECT ---- */

/* Moves the connection and returns true if the session of client `id` belongs to another worker.
 * That worker parses the CONNECT again. */
static bool
goes_home(struct conn *c, struct str id)
{
	unsigned home = id.n == 0 ? c->worker->index : mqtt_session_worker(c->worker, id);

	if (home == c->worker->index)
		return (false);
	free(c->mqtt);
	c->mqtt = NULL;
	conn_move(c, home);
	return (true);
}

static int
keep_client_id(struct conn *c, struct str id)
{
	char assigned[MQTT_UNIQUE_CHARS + 1], label[QUOTE_TEXT_MAX + 3] = " - ";

	while (id.n == 0 || !mqtt_is_home(c->mqtt->broker, id))
		id = str_of(mqtt_unique(c->mqtt->broker, assigned));
	(void)quote(id, label + 3);
	if ((c->labels = calloc(1, sizeof(*c->labels))) == NULL)
		return (-1);
	c->labels->text = strdup(label);
	c->mqtt->id = c->labels->client_id = strndup(id.p, id.n);
	return (c->labels->client_id == NULL ? -1 : 0);
}

/* Copies a credential to the heap with its length, since a password may contain NUL.  -1: no
 * memory. */
static int
copy_credential(struct json_text *to, struct str s)
{
	if (s.n == 0)
		return (0);
	if ((to->p = malloc(s.n + 1)) == NULL)
		return (-1);
	str_terminate(to->p, s.n + 1, s);
	to->n = s.n;
	return (0);
}

/* Saves the CONNECT's user name and password for authentication.  The password also serves as the
 * token and, if it looks like one, as the JWT. */
static int
keep_credentials(struct conn *c, const struct mqtt_connect *from)
{
	struct connect_options o = { .echo = true };
	int rc = copy_credential(&o.user, from->user);

	rc |= copy_credential(&o.pass, from->password);
	rc |= copy_credential(&o.auth_token, from->password);
	if (str_starts(from->password, STR("eyJ")))
		rc |= copy_credential(&o.jwt, from->password);
	rc |= auth_keep(c, &o);
	connect_options_free(&o);
	return (rc);
}

static void
join(struct conn *c)
{
	struct mqtt_tenant *t = mqtt_tenant_in(c->worker, c->account);

	if (t == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its session");
	} else if (!mqtt_device_join(c->mqtt, t)) {
		client_of(c)->flapping = true;
		c->ping_at = mono_add_ns(c->worker->now, MQTT_BAN_NS);
		conn_set_timer(c);
	}
}

static void
on_authenticated(struct conn *c)
{
	struct mqtt_tenant *t = mqtt_tenant_in(c->worker, c->account);
	unsigned delay_s;

	auth_settle(c);
	mqtt_client_pause(c->mqtt, true);
	mqtt_identify(c->mqtt);
	if (t == NULL || (delay_s = mqtt_device_delay(c->mqtt, t)) == 0) {
		join(c);
		return;
	}
	conn_log_seldom(c, LOG_LVL_WARN, "Client keeps reconnecting, delaying it by %us", delay_s);
	client_of(c)->delayed = true;
	c->ping_at = mono_add_ms(c->worker->now, (int64_t)delay_s * 1000);
	conn_set_timer(c);
}

static void
on_connect(struct mqtt_device *d, const struct mqtt_packet *p)
{
	struct conn *c = mqtt_conn(d);

	client_of(c)->keep_alive_s = p->connect.keep_alive_s;
	c->flags |= CONN_CONNECTED;
	c->parser.connect_only = false;
	if (keep_client_id(c, p->connect.client_id) != 0 || keep_credentials(c, &p->connect) != 0 ||
	    mqtt_device_connect(d, p) != 0)
		conn_no_memory(c, REASON_READ_ERROR, "its CONNECT");
	else if (auth_connect(c) == AUTH_DONE)
		on_authenticated(c);
}

/* ---- input ---- */

static void
trace_packet(const struct conn *c, const struct mqtt_packet *p)
{
	const struct mqtt_publish *m = &p->publish;
	char topic[QUOTE_TEXT_MAX];

	if (p->type == MQTT_PUBLISH)
		conn_log(c, LOG_LVL_TRACE, "<<- [PUBLISH %s QoS=%u retain=%u size=%zu pi=%u]",
		    quote(m->topic, topic), MQTT_QOS(m->flags), m->flags & MQTT_RETAIN, m->payload.n,
		    p->id);
	else
		conn_log(c, LOG_LVL_TRACE, "<<- [%s pi=%u]", mqtt_type_name(p->type), p->id);
}

/* Handles one packet from the client.  False: the connection is paused, and the caller must pass
 * the packet again later. */
static bool
dispatch(struct mqtt_device *d, struct mqtt_packet *p)
{
	if (log_traces())
		trace_packet(mqtt_conn(d), p);
	if (MQTT_QOS(p->publish.flags) == 2 && mqtt_conn(d)->worker->settings->o.mqtt_reject_qos2)
		mqtt_refuse(d, MQTT_BAD_QOS, "QoS=2 is disabled for PUBLISH and Will messages");
	else if (p->type == MQTT_CONNECT)
		on_connect(d, p);
	else
		return (mqtt_device_take(d, p));
	return (true);
}

/* When to send the next unrequested PINGRESP to a client that a rate limit holds back: after half
 * its keep-alive period.  Its PINGREQ may be stuck behind its messages, and without a reply it
 * would disconnect. */
static struct mono
next_reassurance(const struct conn *c)
{
	return (mono_add_ms(c->worker->now, (int64_t)client_of(c)->keep_alive_s * 500));
}

/* Handles a packet from the client if its rate limit allows.  False: the packet has to wait, and
 * the caller must pass it again later. */
static bool
dispatch_limited(struct mqtt_device *d, struct mqtt_packet *p)
{
	struct conn *c = mqtt_conn(d);

	if (throttle_admit(c, (uint32_t)(p->publish.properties.n + p->publish.payload.n))) {
		if (dispatch(d, p))
			return (true);
		throttle_defer(c);
	} else if (mono_before(next_reassurance(c), c->ping_at)) {
		c->ping_at = next_reassurance(c);
		conn_set_timer(c);
	}
	return (false);
}

static enum mqtt_code
check_order(const struct mqtt_device *d, struct str input, struct err *why)
{
	unsigned type = (uint8_t)input.p[0] >> 4;

	if (d->accepted == (type != MQTT_CONNECT))
		return (MQTT_OK);
	if (d->accepted)
		(void)err_set(why, "received a second CONNECT packet");
	else if (str_starts(input, STR("GET ")))
		(void)err_set(why, "MQTT clients over websocket must connect to the Websocket port, "
		    "not the MQTT port");
	else
		(void)err_set(why, "the first packet should be a CONNECT (16), got %u", type << 4);
	return (MQTT_PROTOCOL_ERROR);
}

/* Returns the bytes consumed: one packet, or none. */
static size_t
feed_packet(struct mqtt_device *d, struct str input)
{
	struct conn *c = mqtt_conn(d);
	struct mqtt_packet p = { .v5 = d->accepted ? d->v5 : c->worker->settings->o.mqtt5 };
	struct err why;
	enum mqtt_code code = check_order(d, input, &why);

	if (code == MQTT_OK)
		code = mqtt_parse_head(input, &p, &why);
	if (code == MQTT_OK && (p.size == 0 || !mqtt_fits(d, p.size, d->accepted ? PACKET_OVERHEAD : 0)))
		return (0);
	if (code == MQTT_OK && p.size > input.n) {
		c->wants = d->accepted ? (uint32_t)p.size : 0; /* reserve nothing before the login */
		return (0);
	}
	if (code == MQTT_OK) {
		code = mqtt_parse_body(input, &p, &why);
		d->v5 = p.v5;
	}
	if (code != MQTT_OK)
		mqtt_refuse(d, code, why.text);
	else if (p.type == MQTT_CONNECT && goes_home(c, p.connect.client_id))
		return (0);
	if (c->throttle != NULL && code == MQTT_OK && p.type == MQTT_PUBLISH)
		return (dispatch_limited(d, &p) ? p.size : 0);
	return (code == MQTT_OK && dispatch(d, &p) ? p.size : 0);
}

static size_t
feed(struct conn *c, const uint8_t *data, size_t n, enum parser_end *end)
{
	size_t used = 0, step = 1;

	if (mqtt_enter(c->worker)->retiring) {
		mqtt_client_pause(c->mqtt, true);
		*end = PARSER_PAUSED;
		return (0);
	}
	c->wants = 0;
	c->active_in = c->worker->now;
	c->last_wall_ns = c->worker->wall_ns;
	for (*end = PARSER_MORE; *end == PARSER_MORE && used < n && step > 0; used += step) {
		step = feed_packet(c->mqtt, (struct str){ (const char *)data + used, n - used });
		if (c->state == CONN_CLOSING)
			*end = PARSER_CLOSED;
		else if (c->paused != 0 || (step > 0 && c->worker->receivers_left == 0))
			*end = PARSER_PAUSED;
	}
	return (used);
}

/* ---- opening, and passing to the next front ---- */

/* Allocates the connection's MQTT client state, c->mqtt.  Returns 0, or -1 without memory. */
static int
make_device(struct conn *c)
{
	struct mqtt_client *client = malloc(sizeof(*client));

	if (client == NULL)
		return (-1);
	*client = (struct mqtt_client){ .conn = c,
		.device = { .broker = &c->worker->mqtt->broker, .number = c->cid } };
	c->mqtt = &client->device;
	/* Mark the connection as awaiting its CONNECT, so that a reload does not check its login
	 * yet. */
	c->parser.connect_only = true;
	return (0);
}

static void
on_opened(struct conn *c)
{
	if (make_device(c) != 0)
		conn_no_memory(c, REASON_READ_ERROR, "its opening");
	else
		auth_expect(c);
}

/* Saves an MQTT connection for a hand-over.  One that is about to move to its session's worker has
 * no MQTT state yet; its CONNECT is saved as unparsed input. */
static void
pack(const struct conn *c, struct image_out *out)
{
	static const struct mqtt_client fresh;
	const struct mqtt_client *client = c->mqtt != NULL ? client_of(c) : &fresh;

	conn_pack(c, IMAGE_KIND_MQTT, out);
	mqtt_device_pack(&client->device, (struct image_mqtt_device){ .keep_alive_s = client->keep_alive_s,
	    .is_traced = (c->flags & CONN_TRACED) != 0 }, &(struct mqtt_packer){ mqtt_put_record, out });
	if (client->device.accepted) {
		auth_pack(c, out);
		throttle_pack(c, out);
		grants_pack(c->grants, out);
	}
	conn_pack_input(c, out);
}

static int
unpack_device(struct conn *c, const struct image_mqtt_device *r, struct err *e)
{
	bool has_connected = r->client_id.n > 0;

	if (c->worker->mqtt == NULL || c->mqtt != NULL || conn_awaits_upgrade(c))
		return (err_set(e, "it does not fit its connection"));
	if (has_connected && (!mqtt_is_client_id(r->client_id, r->v5) || !mqtt_is_home(mqtt_enter(c->worker), r->client_id)))
		return (err_set(e, "it is invalid"));
	c->listener = LISTENER_MQTT;
	if (make_device(c) != 0 || (has_connected && keep_client_id(c, r->client_id) != 0))
		return (err_set(e, "no memory"));
	if (has_connected)
		c->flags |= CONN_CONNECTED;
	else
		c->ping_at = (struct mono){ 0 };
	client_of(c)->keep_alive_s = r->keep_alive_s;
	trace_this(c, r->is_traced);
	return (mqtt_device_unpack(c->mqtt, IMAGE_MQTT_DEVICE, r, e));
}

int
mqtt_client_unpack(struct conn *c, const struct image_record *r, struct err *e)
{
	if (r->type == IMAGE_MQTT_DEVICE)
		return (unpack_device(c, &r->mqtt_device, e));
	if (c->mqtt == NULL || !c->mqtt->accepted)
		return (err_set(e, "its device has not connected"));
	switch ((unsigned)r->type) {
	case IMAGE_MQTT_ALIAS:
	case IMAGE_MQTT_STAGED:
		return (mqtt_device_unpack(c->mqtt, r->type, &r->mqtt_alias, e));
	case IMAGE_LOGIN:
		return (auth_unpack(c, &r->login, e));
	case IMAGE_THROTTLE:
		throttle_unpack(c, &r->throttle);
		return (0);
	case IMAGE_GRANT:
		return (grants_unpack(&c->grants, c->permit, &r->grant) == 0 ? 0 : err_set(e, "no memory"));
	default:
		return (err_set(e, "a device has none"));
	}
}

int
mqtt_client_unpack_end(struct conn *c, struct err *e)
{
	struct mqtt_tenant *t;

	if (c->state == CONN_CLOSING)
		return (0);
	if (c->mqtt == NULL || c->mqtt->accepted != auth_is_admitted(c))
		return (err_set(e, "the connection before it lacks its device or its login"));
	if (!c->mqtt->accepted)
		return (0);
	mqtt_identify(c->mqtt);
	return ((t = mqtt_tenant_in(c->worker, c->account)) == NULL ? err_set(e, "no memory") : mqtt_device_claim(c->mqtt, t, e));
}

/* ---- the kind ---- */

static ssize_t
on_message(struct delivery *d, struct sub *sub)
{
	ssize_t size;

	(void)mqtt_enter(d->w);
	size = mqtt_part_take(sub->owner, d->msg);
	return (size == MQTT_FROM_STREAM ? WRITE_LATER : size);
}

static void
on_timer(struct conn *c)
{
	struct mqtt_client *client = client_of(c);

	if (c->ping_at.ns == 0)
		return;
	if (client->flapping) {
		conn_close(c, REASON_DUPLICATE_CLIENT_ID);
		return;
	}
	if (client->delayed) {
		client->delayed = false;
		c->ping_at = (struct mono){ 0 };
		join(c);
		return;
	}
	if (throttle_is_behind(c)) {
		/* Send a PINGRESP unasked.  The client's PINGREQ may be stuck behind its
		 * rate-limited messages, and without a reply it would disconnect. */
		mqtt_write_head(c->mqtt, MQTT_PINGRESP, STR_NONE, 0);
		c->active_in = c->worker->now;
		c->ping_at = next_reassurance(c);
		return;
	}
	if (c->paused != 0)
		c->active_in = c->worker->now;
	watch_keep_alive(c);
	if (!mono_before(c->worker->now, c->ping_at))
		conn_close(c, c->mqtt->v5 ? REASON_STALE : REASON_READ_ERROR);
}

static void
on_too_many(struct conn *c)
{
	conn_log_seldom(c, LOG_LVL_ERROR, "maximum connections exceeded");
	conn_close(c, REASON_MAX_CONNECTIONS);
}

static void
on_slow(struct conn *c)
{
	slow_event_count(c->worker, c->account);
}

static void
on_permit_moved(struct conn *c, const struct permit *from)
{
	if (c->grants != NULL)
		grants_moved(c->grants, from, c->permit);
	(void)mqtt_enter(c->worker);
	if (c->mqtt != NULL && c->permit != NULL)
		mqtt_device_review(c->mqtt);
}

static void
on_reloaded(struct conn *c)
{
	if (c->mqtt == NULL || !c->mqtt->accepted)
		return;
	/* The reload has closed the connection because its login no longer holds, as when its user
	 * has moved to another account. */
	if (c->state == CONN_CLOSING && c->reason == REASON_CLIENT_CLOSED)
		c->mqtt->refusal = MQTT_NOT_AUTHORIZED;
	(void)mqtt_enter(c->worker);
	mqtt_device_reloaded(c->mqtt);
}

static void
on_peer_closed(struct conn *c)
{
	(void)mqtt_enter(c->worker);
	mqtt_device_peer_closed(c->mqtt);
}

static void
nothing(struct conn *c)
{
	(void)c;
}

const struct conn_kind mqtt_kind = {
	.name = "Client",
	.source = MSG_FROM_CLIENT,
	.feed = feed,
	.greet = nothing,
	.refuse = on_too_many,
	.opened = on_opened,
	.authenticated = client_event_connect,
	.connected = on_authenticated,
	.write_msg = on_message,
	.ping_due = on_timer,
	.slow = on_slow,
	.permit_moved = on_permit_moved,
	.reloaded = on_reloaded,
	.peer_closed = on_peer_closed,
	.lame_duck = nothing,
	.end = on_end,
	.pack = pack,
};
