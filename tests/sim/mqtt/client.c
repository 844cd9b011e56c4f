/*
 * A client with a persistent session that follows the standard, and checks that the servers do.
 * A payload is "<value> <number of the connection that first carried it>"; a Will has the value 0.
 */
#include "config.h"

#include "common/base/num.h"
#include "tests/sim/mqtt/sim.h"

#define WINDOW 4u	 /* of its own messages */
#define SILENCE_MS 3000u /* at most, until a server notices a dead connection */
#define PACKET_MAX 120

static void
send_packet(struct sim_client *c, unsigned first, const struct wr *body)
{
	char packet[2 + PACKET_MAX] = { (char)first, (char)wr_len(body) };

	memcpy(packet + 2, body->start, wr_len(body));
	sim_transmit(c->conn, false, (struct str){ packet, 2 + wr_len(body) }, 0);
}

static void
send_ack(struct sim_client *c, enum mqtt_type type, unsigned id)
{
	uint8_t body[2];
	struct wr out = wr_of(body, sizeof(body));

	mqtt_wr_number(&out, id, 2);
	send_packet(c, type << 4 | (type == MQTT_PUBREL ? 2 : 0), &out);
}

static struct str
payload_of(const struct sim_client *c, unsigned value, char out[32])
{
	(void)snprintf(out, 32, "%u %" PRIu64, value, c->conn->device.number);
	return (str_of(out));
}

static uint64_t
cut_number(struct str *text)
{
	uint64_t n = 0;

	(void)num_parse_u64(str_cut(text, ' '), 0, UINT64_MAX, &n);
	return (n);
}

/* ---- connecting ---- */

static void
go_offline(struct sim_client *c)
{
	c->conn = NULL;
	c->online = c->unsubscribing = false;
	id_table_free(&c->unacknowledged);
}

static void
abandon(struct sim_client *c, int64_t noticed_ms)
{
	if (c->conn == NULL)
		return;
	sim_trace(c->sim, "%s abandons connection %" PRIu64, c->id, c->conn->device.number);
	c->raced |= !c->online && c->sim->count > 1;
	c->conn->cut = sim_below(c->sim, 2) == 0;
	sim_transmit(c->conn, false, STR_NONE, noticed_ms);
	go_offline(c);
}

void
client_drop(struct sim_client *c)
{
	abandon(c, 0);
}

void
client_disconnect(struct sim_client *c)
{
	uint8_t none;

	if (!c->online)
		return;
	send_packet(c, MQTT_DISCONNECT << 4, &(struct wr){ .start = &none, .at = &none });
	go_offline(c);
}

static void
send_connect(struct sim_client *c)
{
	uint8_t body[PACKET_MAX];
	struct wr out = wr_of(body, sizeof(body));
	char payload[32];

	mqtt_wr_string(&out, STR("MQTT"));
	wr_bytes(&out, (const uint8_t[]){ c->v5 ? 5 : 4, 0x0c /* a Will of QoS 1 */ | (c->clean ? 0x02 : 0), 0, 0 }, 4);
	if (c->v5) {
		mqtt_wr_varint(&out, 8);
		mqtt_property_write_number(&out, MQTT_SESSION_EXPIRY, c->clean ? 0 : 3600);
		mqtt_property_write_number(&out, MQTT_RECEIVE_MAXIMUM, c->receive_max);
	}
	mqtt_wr_string(&out, str_of(c->id));
	if (c->v5) {
		mqtt_wr_varint(&out, 5);
		mqtt_property_write_number(&out, MQTT_WILL_DELAY, c->will_delay_s);
	}
	mqtt_wr_string(&out, (struct str){ (const char[]){ 'w', '/', c->id[1] }, 3 });
	mqtt_wr_string(&out, payload_of(c, 0, payload));
	send_packet(c, MQTT_CONNECT << 4, &out);
}

void
client_connect(struct sim_client *c, struct sim_server *s)
{
	struct sim_conn *conn;

	abandon(c, sim_below(c->sim, SILENCE_MS));
	if (s->broker == NULL || s->broker->stopping)
		return;
	c->conn = conn = sim_alloc(sizeof(*conn));
	*conn = (struct sim_conn){ .server = s, .client = c, .input = MQTT_BUF, .output = MQTT_BUF,
		.device = { .broker = s->broker, .number = ++c->sim->last_conn } };
	LIST_INSERT_HEAD(&c->sim->conns, conn, link);
	sim_trace(c->sim, "%s opens connection %" PRIu64 " to %s", c->id, conn->device.number, s->name);
	send_connect(c);
}

/* ---- publishing ---- */

static void
send_value(struct sim_client *c, unsigned value, unsigned dup)
{
	uint8_t body[PACKET_MAX];
	struct wr out = wr_of(body, sizeof(body));
	char text[32];
	struct str payload = payload_of(c, value, text);

	mqtt_wr_string(&out, (struct str){ (const char[]){ 't', '/', c->id[1] }, 3 });
	mqtt_wr_number(&out, value, 2);
	if (c->v5)
		mqtt_wr_varint(&out, 0);
	wr_bytes(&out, payload.p, payload.n);
	sim_trace(c->sim, "%s publishes %u%s", c->id, value, c->sent[value].retained ? ", retained" : "");
	send_packet(c, MQTT_PUBLISH << 4 | dup | c->publish_qos << 1 | c->sent[value].retained, &out);
}

void
client_publish(struct sim_client *c, bool retained)
{
	if (!c->online || c->last_sent + 1 == SIM_VALUES ||
	    (c->last_sent >= WINDOW && !c->sent[c->last_sent + 1 - WINDOW].done))
		return;
	c->sent[++c->last_sent].retained = retained;
	send_value(c, c->last_sent, 0);
}

static void
on_ack(struct sim_client *c, unsigned type, unsigned value)
{
	sim_check(c->sim, value >= 1 && value <= c->last_sent && !c->sent[value].done &&
	    type == (c->publish_qos == 1 ? MQTT_PUBACK :
	    c->sent[value].released ? MQTT_PUBCOMP : MQTT_PUBREC),
	    "each packet of a publisher is acknowledged once");
	if (type == MQTT_PUBREC) {
		c->sent[value].released = true;
		send_ack(c, MQTT_PUBREL, value);
		return;
	}
	c->sent[value].done = true;
	if (c->sent[value].retained)
		c->last_retained = value;
}

/* ---- subscribing ---- */

static struct str
filter_of(const struct sim_client *c)
{
	return (c->first_only ? STR("t/0") : STR("t/+"));
}

void
client_subscribe(struct sim_client *c)
{
	uint8_t body[PACKET_MAX];
	struct wr out = wr_of(body, sizeof(body));

	if (!c->online || c->wants_subscription || c->unsubscribing)
		return;
	c->wants_subscription = true;
	FOR_CLIENTS(p, c->sim)
		c->from[p->number].owed_retained = c->shares ? 0 : p->last_retained;
	mqtt_wr_number(&out, 1, 2);
	if (c->v5)
		mqtt_wr_varint(&out, 0);
	mqtt_wr_string(&out, c->shares ? STR("$share/g/t/+") : filter_of(c));
	wr_u8(&out, (uint8_t)c->subscribe_qos);
	send_packet(c, MQTT_SUBSCRIBE << 4 | 2, &out);
}

static void
on_suback(struct sim_client *c, uint8_t code)
{
	c->wants_subscription = c->subscribed = code < MQTT_FAILED;
	FOR_CLIENTS(p, c->sim)
		c->from[p->number].owed_from = c->subscribed ? p->last_sent + 1 : 0;
}

void
client_unsubscribe(struct sim_client *c)
{
	uint8_t body[PACKET_MAX];
	struct wr out = wr_of(body, sizeof(body));

	if (!c->online || !c->subscribed)
		return;
	c->wants_subscription = c->subscribed = false;
	c->unsubscribing = true;
	mqtt_wr_number(&out, 1, 2);
	if (c->v5)
		mqtt_wr_varint(&out, 0);
	mqtt_wr_string(&out, filter_of(c));
	sim_trace(c->sim, "%s unsubscribes", c->id);
	send_packet(c, MQTT_UNSUBSCRIBE << 4 | 2, &out);
}

/* A server that was cut off may stage a message again after its publisher has released it elsewhere. */
static void
note_value(struct sim_client *c, const struct sim_client *p, unsigned value, unsigned qos)
{
	unsigned copies = c->from[p->number].copies[value];
	bool is_owed = c->subscribed && value >= c->from[p->number].owed_from;

	sim_check(c->sim, qos < 2 || copies == 0 || !is_owed || c->raced ||
	    (c->sim->lossy && c->sim->count > 1),
	    "a message of QoS 2 arrives once");
	sim_check(c->sim, c->shares || c->raced || c->sim->lossy || copies > 0 || !is_owed ||
	    value > c->from[p->number].highest, "messages first arrive in the order of their publisher");
	sim_check(c->sim, !c->sim->calm || copies == 0, "a hand-over repeats no message");
	c->from[p->number].copies[value] = 1;
	if (value > c->from[p->number].highest)
		c->from[p->number].highest = value;
}

/* Retained messages are sent before live ones, so one that is newer than the SUBACK could overtake those. */
static void
note_retained_value(struct sim_client *c, const struct sim_client *p, unsigned value)
{
	sim_check(c->sim, !c->subscribed || value < c->from[p->number].owed_from,
	    "a message that is published after the SUBACK arrives only live");
	if (value > c->from[p->number].highest_retained)
		c->from[p->number].highest_retained = value;
}

static void
on_publish(struct sim_client *c, unsigned flags, struct rd *in)
{
	struct str topic = mqtt_rd_string(in), payload;
	const struct sim_client *p = &c->sim->clients[topic.p[2] - '0'];
	unsigned id = mqtt_rd_number(in, 2), qos = MQTT_QOS(flags), value;

	(void)rd_bytes(in, c->v5 ? mqtt_rd_varint(in) : 0);
	payload = rd_bytes(in, rd_left(in));
	value = (unsigned)cut_number(&payload);
	sim_trace(c->sim, "%s receives %u of %s, flags %x, id %u", c->id, value, p->id, flags, id);
	sim_check(c->sim, qos > 0 && qos <= p->publish_qos && qos <= c->subscribe_qos &&
	    value <= p->last_sent,
	    "only what was published arrives, with the lower QoS");
	sim_check(c->sim, !c->v5 || id_table_get(&c->unacknowledged, id) == NULL || qos == 1,
	    "5.0 repeats a packet only after a reconnect");
	sim_check(c->sim, !c->sim->calm || ((flags & MQTT_DUP) == 0 && id_table_get(&c->unreleased, id) == NULL),
	    "a hand-over causes no DUP");
	if (qos == 2 && id_table_put(&c->unacknowledged, id, c) != 0)
		abort();
	sim_check(c->sim, c->unacknowledged.count <= c->receive_max, "Receive Maximum holds");
	send_ack(c, qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, id);
	if (qos == 2 && id_table_get(&c->unreleased, id) != NULL)
		return;
	if (qos == 2 && mqtt_set_add(&c->unreleased, id) != 0)
		abort();
	if ((flags & MQTT_RETAIN) == 0)
		note_value(c, p, value, qos);
	else
		note_retained_value(c, p, value);
}

static void
on_pubrel(struct sim_client *c, unsigned id)
{
	sim_trace(c->sim, "%s receives PUBREL %u", c->id, id);
	sim_check(c->sim, !c->sim->calm || id_table_get(&c->unreleased, id) != NULL, "a hand-over repeats no PUBREL");
	id_table_remove(&c->unreleased, id);
	id_table_remove(&c->unacknowledged, id);
	send_ack(c, MQTT_PUBCOMP, id);
}

/* ---- input ---- */

static void
on_connack(struct sim_client *c, bool present)
{
	sim_trace(c->sim, "%s is accepted", c->id);
	sim_check(c->sim, present || !c->has_session, "a session lasts");
	c->online = c->has_session = true;
	for (unsigned value = 1; value <= c->last_sent; value++) {
		if (c->sent[value].done)
			continue;
		if (c->sent[value].released)
			send_ack(c, MQTT_PUBREL, value);
		else
			send_value(c, value, MQTT_DUP);
	}
	if (c->wants_subscription && !c->subscribed) {
		c->wants_subscription = false;
		client_subscribe(c);
	}
}

void
client_read(struct sim_conn *conn, struct str bytes)
{
	struct sim_client *c = conn->client;

	sim_check(c->sim, !c->sim->calm || bytes.n > 0, "a hand-over closes no connection");
	c->read_at = c->sim->now;
	if (conn == c->conn && bytes.n == 0)
		go_offline(c);
	for (struct rd all = rd_of(bytes.p, bytes.n); conn == c->conn && rd_left(&all) > 0;) {
		unsigned first = mqtt_rd_number(&all, 1), type = first >> 4;
		struct str body = rd_bytes(&all, mqtt_rd_varint(&all));
		struct rd in = rd_of(body.p, body.n);

		sim_check(c->sim, body.n >= 2 && c->online == (type != MQTT_CONNACK), "CONNACK comes first");
		if (type == MQTT_CONNACK)
			on_connack(c, body.p[0] != 0);
		else if (type == MQTT_SUBACK)
			on_suback(c, (uint8_t)body.p[body.n - 1]);
		else if (type == MQTT_UNSUBACK)
			c->unsubscribing = false;
		else if (type == MQTT_PUBLISH)
			on_publish(c, first & 0x0f, &in);
		else if (type == MQTT_PUBREL)
			on_pubrel(c, mqtt_rd_number(&in, 2));
		else
			on_ack(c, type, mqtt_rd_number(&in, 2));
	}
}

/* ---- rules that no single packet shows ---- */

/* The client would drop another message with such an identifier as a duplicate. */
static void
check_ids_are_stored(const struct sim_client *c)
{
	for (size_t at = 0, id; (id = mqtt_set_next(&c->unreleased, &at)) != 0;)
		sim_check(c->sim, jetstream_lists_id(c->sim->jetstream, c->id, (unsigned)id),
		    "a QoS 2 identifier stays stored until its subscriber has the PUBREL");
}

/* The messages of a client that moves away from a server that is cut off can change their order. */
static void
note_retained(struct sim_client *c, uint64_t connection)
{
	if (connection >= c->last_retained_by)
		c->last_retained_by = connection;
	else
		c->retained_is_stale |= c->sim->lossy && c->sim->count > 1;
}

/* A server that is cut off or stopping publishes a Will when in doubt. */
void
client_observe(struct sim *sim, const struct sim_message *stored)
{
	struct str payload = stored->payload;
	uint64_t value = cut_number(&payload), number = cut_number(&payload);
	struct sim_conn *conn;

	if (str_ends(stored->subject, STR(".ids")))
		FOR_CLIENTS(c, sim)
			check_ids_are_stored(c);
	if (str_starts(stored->subject, STR("$MQTT.rmsgs.t.")))
		note_retained(&sim->clients[stored->subject.p[stored->subject.n - 1] - '0'], number);
	if (!str_starts(stored->subject, STR("$MQTT.msgs.")))
		return;
	LIST_FOREACH(conn, &sim->conns, link) {
		struct sim_client *c = conn->client;

		if (conn->device.number != number)
			continue;
		if (value != 0) {
			c->last_stored_by = number > c->last_stored_by ? number : c->last_stored_by;
		} else if (!sim->lossy && !c->raced && !conn->stopped && c->v5) {
			sim_check(sim, conn->wills == 0, "a Will is published once");
			sim_check(sim, c->last_stored_by <= number,
			    "a Will precedes the next connection's messages");
		}
		sim_check(sim, !sim->calm || value != 0, "a hand-over causes no Will");
		conn->wills += value == 0;
	}
}

static bool
has_received(const struct sim_client *c, unsigned publisher, unsigned value)
{
	FOR_CLIENTS(member, c->sim)
		if ((member == c || (member->shares && c->shares)) &&
		    member->from[publisher].copies[value] > 0)
			return (true);
	return (false);
}

void
client_check_complete(const struct sim_client *c)
{
	for (unsigned value = 1; value <= c->last_sent; value++)
		sim_check(c->sim, c->sent[value].done, "every message is acknowledged in the end");
	sim_check(c->sim, !c->sim->calm || c->unreleased.count == 0, "every PUBREC gets its PUBREL");
	if (!c->subscribed)
		return;
	FOR_CLIENTS(p, c->sim) {
		unsigned owed = c->from[p->number].owed_retained;

		for (unsigned value = c->from[p->number].owed_from; value <= p->last_sent; value++) {
			if (!has_received(c, p->number, value))
				sim_trace(c->sim, "%s lacks %u of %s", c->id, value, p->id);
			sim_check(c->sim, has_received(c, p->number, value), "no message is lost");
		}
		sim_check(c->sim, c->from[p->number].highest_retained >= owed ||
		    c->from[p->number].highest >= owed || p->retained_is_stale,
		    "a subscriber gets the retained value or a newer one");
	}
}
