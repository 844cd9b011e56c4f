/* As much of JetStream as the core uses with a few retained topics.  It loses nothing. */
#include "config.h"

#include <jansson.h>

#include "common/base/num.h"
#include "common/subject/subject.h"
#include "common/text/base64.h"
#include "common/text/header.h"
#include "tests/sim/mqtt/sim.h"

/* This side parses with jansson, to check the broker's JSON independently.  Four names clash. */
#define JSON_NULL PICKED_NULL
#define JSON_STRING PICKED_STRING
#define JSON_ARRAY PICKED_ARRAY
#define JSON_OBJECT PICKED_OBJECT
#include "natsd-front/mqtt/core/streams.h"
#undef JSON_NULL
#undef JSON_STRING
#undef JSON_ARRAY
#undef JSON_OBJECT

#define STREAMS 5u
#define SEQUENCES 8192u

struct stored {
	struct sim_message m;
	char text[];
};

struct consumer {
	LIST_ENTRY(consumer) link;
	json_t *config;
	struct str name, filter, to;
	uint64_t delivered, number; /* its positions */
	uint64_t floor;		    /* nothing up to here is pending */
	size_t pending;
	struct { int64_t due; unsigned attempts; } states[SEQUENCES]; /* due 0: not pending */
};

struct stream {
	const char *name, *prefix;
	enum { KEEPS_ALL, KEEPS_LAST, KEEPS_FIRST } keeps; /* of a subject */
	bool exists;
	uint64_t last;
	struct stored *messages[SEQUENCES];
	LIST_HEAD(, consumer) consumers;
};

struct sim_jetstream {
	struct sim *sim;
	struct stream streams[STREAMS];
	json_t *ids; /* Nats-Msg-Id -> sequence */
};

static struct str
text_of(const json_t *object, const char *key)
{
	return (str_of(json_string_value(json_object_get(object, key))));
}

static uint64_t
number_of(const json_t *object, const char *key)
{
	return ((uint64_t)json_integer_value(json_object_get(object, key)));
}

static json_t *
error_of(int code, const char *text)
{
	return (json_pack("{s:{s:i, s:s}}", "error", "err_code", code, "description", text));
}

/* ---- messages ---- */

/* The first from seq on, or with seq 0 the last.  0: there is none. */
static uint64_t
find(const struct stream *st, struct str filter, uint64_t seq)
{
	for (uint64_t i = seq != 0 ? seq : st->last; i >= 1 && i <= st->last; i = seq != 0 ? i + 1 : i - 1)
		if (st->messages[i] != NULL && subject_matches(st->messages[i]->m.subject, filter))
			return (i);
	return (0);
}

static void
erase(struct stream *st, uint64_t seq)
{
	free(st->messages[seq]);
	st->messages[seq] = NULL;
}

static struct str
copy(char **at, struct str s)
{
	*at = mempcpy(*at, s.p, s.n);
	return ((struct str){ *at - s.n, s.n });
}

static json_t *
store(struct sim_jetstream *js, struct stream *st, const struct sim_message *m)
{
	struct str expected = header_get(m->headers, STR("Nats-Expected-Last-Subject-Sequence"));
	struct str id = header_get(m->headers, STR("Nats-Msg-Id"));
	uint64_t last = st->keeps == KEEPS_ALL ? 0 : find(st, m->subject, 0), wanted;
	struct stored *new;
	char *at;

	if (expected.n > 0 && (num_parse_u64(expected, 0, UINT64_MAX, &wanted) != 0 || wanted != last))
		return (error_of(MQTT_JS_WRONG_SEQUENCE, "wrong last sequence"));
	if (last != 0 && st->keeps == KEEPS_FIRST)
		return (error_of(10077, "maximum messages per subject exceeded"));
	if (id.n > 0 && json_object_getn(js->ids, id.p, id.n) != NULL)
		return (json_pack("{s:s, s:O}", "stream", st->name, "seq",
		    json_object_getn(js->ids, id.p, id.n)));
	sim_check(js->sim, ++st->last < SEQUENCES, "no stream grows without end");
	erase(st, last);
	st->messages[st->last] = new = sim_alloc(sizeof(*new) + m->subject.n + m->headers.n + m->payload.n);
	at = new->text;
	new->m.subject = copy(&at, m->subject);
	new->m.headers = copy(&at, m->headers);
	new->m.payload = copy(&at, m->payload);
	if (id.n > 0)
		(void)json_object_setn_new(js->ids, id.p, id.n, json_integer((json_int_t)st->last));
	client_observe(js->sim, m);
	return (json_pack("{s:s, s:I}", "stream", st->name, "seq", (json_int_t)st->last));
}

static json_t *
base64_of(struct str bytes)
{
	char *text = sim_alloc(BASE64_STD_TEXT(bytes.n) + 1);
	json_t *json = json_stringn(text, base64_encode_std(text, bytes));

	free(text);
	return (json);
}

static json_t *
get(const struct stream *st, const json_t *request)
{
	struct str filter = text_of(request, "next_by_subj");
	uint64_t seq = number_of(request, "seq");
	const struct sim_message *m;

	if (seq == 0 || filter.n > 0)
		seq = find(st, seq == 0 ? text_of(request, "last_by_subj") : filter, seq);
	if (seq > st->last || st->messages[seq] == NULL)
		return (error_of(MQTT_JS_NO_MESSAGE, "no message found"));
	m = &st->messages[seq]->m;
	return (json_pack("{s:{s:s%, s:I, s:o, s:o}}", "message", "subject", m->subject.p, m->subject.n,
	    "seq", (json_int_t)seq, "hdrs", base64_of(m->headers), "data", base64_of(m->payload)));
}

/* ---- consumers ---- */

static struct consumer *
consumer_named(const struct stream *st, struct str name)
{
	struct consumer *c;

	LIST_FOREACH(c, &st->consumers, link)
		if (str_eq(c->name, name))
			break;
	return (c);
}

static void
consumer_create(struct stream *st, json_t *config)
{
	struct consumer *c = sim_alloc(sizeof(*c));

	c->config = json_incref(config);
	c->name = text_of(config, "durable_name");
	c->filter = text_of(config, "filter_subject");
	c->to = text_of(config, "deliver_subject");
	c->delivered = c->floor = st->last;
	LIST_INSERT_HEAD(&st->consumers, c, link);
}

static void
consumer_delete(struct consumer *c)
{
	LIST_REMOVE(c, link);
	json_decref(c->config);
	free(c);
}

static json_t *
consumer_info(const struct sim_jetstream *js, const struct consumer *c)
{
	return (json_pack("{s:s, s:O, s:I, s:{s:I}, s:{s:I, s:I}, s:b}", "name", c->name.p,
	    "config", c->config,
	    "num_ack_pending", (json_int_t)c->pending, "ack_floor", "stream_seq", (json_int_t)c->floor,
	    "delivered", "stream_seq", (json_int_t)c->delivered, "consumer_seq", (json_int_t)c->number,
	    "push_bound", sim_has_interest(js->sim, c->to)));
}

static void
push(struct sim_jetstream *js, const struct stream *st, struct consumer *c, uint64_t seq)
{
	struct sim_message m = st->messages[seq]->m;
	char reply[SIM_TEXT];

	c->states[seq].due = js->sim->now + SIM_ACK_WAIT_MS;
	(void)snprintf(reply, sizeof(reply), "$JS.ACK.%s.%s.%u.%" PRIu64 ".%" PRIu64 ".0.0", st->name,
	    c->name.p, ++c->states[seq].attempts, seq, ++c->number);
	m.to = c->to;
	m.reply = str_of(reply);
	(void)sim_route(js->sim, SIM_JETSTREAM, &m);
}

/* Redeliveries come first.  Returns when the next is due. */
static int64_t
consumer_turn(struct sim_jetstream *js, const struct stream *st, struct consumer *c)
{
	int64_t due = INT64_MAX;
	uint64_t seq;

	if (!sim_has_interest(js->sim, c->to))
		return (due);
	for (seq = c->floor + 1; seq <= c->delivered; seq++)
		if (c->states[seq].due != 0 && c->states[seq].due <= js->sim->now)
			push(js, st, c, seq);
	while (c->pending < number_of(c->config, "max_ack_pending") &&
	    (seq = find(st, c->filter, c->delivered + 1)) != 0) {
		c->pending++;
		push(js, st, c, c->delivered = seq);
	}
	for (seq = c->floor + 1; seq <= c->delivered; seq++)
		if (c->states[seq].due != 0 && c->states[seq].due < due)
			due = c->states[seq].due;
	return (due);
}

int64_t
jetstream_turn(struct sim_jetstream *js)
{
	int64_t due = INT64_MAX, own;
	struct consumer *c;

	for (struct stream *st = js->streams; st < js->streams + STREAMS; st++)
		LIST_FOREACH(c, &st->consumers, link)
			if ((own = consumer_turn(js, st, c)) < due)
				due = own;
	return (due);
}

static void
acknowledge(struct sim_jetstream *js, struct consumer *c, uint64_t seq, struct str verdict)
{
	if (seq >= SEQUENCES || c->states[seq].due == 0)
		return;
	if (verdict.n > 0) {
		c->states[seq].due = js->sim->now + (str_eq(verdict, STR("+WPI")) ? SIM_ACK_WAIT_MS : 0);
		return;
	}
	c->states[seq].due = 0;
	c->pending--;
	while (c->floor < c->delivered && c->states[c->floor + 1].due == 0)
		c->floor++;
}

/* ---- requests ---- */

/* Cuts the prefix off if it is there. */
static bool
begins(struct str *s, const char *prefix)
{
	if (!str_starts(*s, str_of(prefix)))
		return (false);
	*s = (struct str){ s->p + strlen(prefix), s->n - strlen(prefix) };
	return (true);
}

static json_t *
consumer_request(struct sim_jetstream *js, struct stream *st, struct str verb, struct str name,
    json_t *request)
{
	struct consumer *c = consumer_named(st, name);
	json_t *names;

	if (begins(&verb, "NAMES")) {
		names = json_array();
		LIST_FOREACH(c, &st->consumers, link)
			(void)json_array_append_new(names, json_string(c->name.p));
		return (json_pack("{s:o}", "consumers", names));
	}
	if (c == NULL && begins(&verb, "DURABLE.CREATE"))
		consumer_create(st, json_object_get(request, "config"));
	else if (c == NULL)
		return (error_of(MQTT_JS_NO_CONSUMER, "consumer not found"));
	else if (begins(&verb, "DELETE"))
		consumer_delete(c);
	else
		return (consumer_info(js, c));
	return (json_pack("{s:b}", "success", true));
}

static json_t *
stream_request(struct stream *st, struct str verb, const json_t *request)
{
	uint64_t seq = number_of(request, "seq");

	if (begins(&verb, "MSG.GET"))
		return (get(st, request));
	if (begins(&verb, "MSG.DELETE")) {
		if (seq > st->last || st->messages[seq] == NULL)
			return (error_of(MQTT_JS_NO_SEQUENCE, "sequence not found"));
		erase(st, seq);
	} else if (begins(&verb, "PURGE")) {
		while ((seq = find(st, text_of(request, "filter"), 0)) != 0)
			erase(st, seq);
	}
	return (json_pack("{s:{s:i}}", "config", "max_msgs_per_subject", 1));
}

/* rest: "<operation>.<stream>[.<consumer>]" */
static json_t *
api(struct sim_jetstream *js, struct str rest, json_t *request)
{
	const char *dollar = memchr(rest.p, '$', rest.n);
	struct str verb = rest, name;

	if (dollar == NULL)
		return (json_pack("{s:[]}", "streams"));
	rest = (struct str){ dollar, rest.n - (size_t)(dollar - rest.p) };
	name = str_cut(&rest, '.');
	for (struct stream *st = js->streams; st < js->streams + STREAMS; st++) {
		if (!str_eq(name, str_of(st->name)) ||
		    !(st->exists |= str_starts(verb, STR("STREAM.CREATE"))))
			continue;
		if (begins(&verb, "CONSUMER."))
			return (consumer_request(js, st, verb, rest, request));
		if (begins(&verb, "STREAM."))
			return (stream_request(st, verb, request));
	}
	return (error_of(MQTT_JS_NO_STREAM, "stream not found"));
}

bool
jetstream_listens(struct str subject)
{
	return (str_starts(subject, STR("$JS.")) || str_starts(subject, STR("$MQTT.")));
}

void
jetstream_receive(struct sim_jetstream *js, const struct sim_message *m)
{
	json_t *request = json_loadb(m->payload.p, m->payload.n, 0, NULL), *reply = NULL;
	struct str subject = m->subject;
	struct mqtt_delivery ack;
	struct consumer *c;
	char *text;

	if (begins(&subject, "$JS.API."))
		reply = api(js, subject, request);
	for (struct stream *st = js->streams; st < js->streams + STREAMS; st++) {
		if (str_starts(m->subject, str_of(st->prefix)))
			reply = store(js, st, m);
		if (mqtt_delivery_of(m->subject, &ack) && (c = consumer_named(st, ack.consumer)) != NULL)
			acknowledge(js, c, ack.seq, m->payload);
	}
	text = json_dumps(reply, JSON_COMPACT);
	if (m->reply.n > 0)
		(void)sim_route(js->sim, SIM_JETSTREAM, &(struct sim_message){ .to = m->reply,
		    .subject = m->reply, .payload = str_of(text) });
	free(text);
	json_decref(reply);
	json_decref(request);
}

/* ---- for the tests ---- */

bool
jetstream_lists_id(const struct sim_jetstream *js, const char *client_id, unsigned id)
{
	const struct stream *sessions = &js->streams[2];
	char subject[SIM_TEXT], line[16], hash[NAME_HASH_CHARS + 1];
	uint64_t seq;
	struct str text;

	(void)name_hash(str_of(client_id), hash);
	(void)snprintf(subject, sizeof(subject), "%s%s.ids", sessions->prefix, hash);
	(void)snprintf(line, sizeof(line), "\n%u ", id);
	if ((seq = find(sessions, str_of(subject), 0)) == 0)
		return (false);
	text = sessions->messages[seq]->m.payload;
	return (memmem(text.p, text.n, line, strlen(line)) != NULL);
}

size_t
jetstream_messages(const struct sim_jetstream *js, const char *stream)
{
	size_t n = 0;

	for (const struct stream *st = js->streams; st < js->streams + STREAMS; st++)
		for (uint64_t seq = 1; seq <= st->last && strcmp(st->name, stream) == 0; seq++)
			n += st->messages[seq] != NULL;
	return (n);
}

size_t
jetstream_consumers(const struct sim_jetstream *js, bool only_busy)
{
	const struct consumer *c;
	size_t n = 0;

	for (const struct stream *st = js->streams; st < js->streams + STREAMS; st++)
		LIST_FOREACH(c, &st->consumers, link)
			n += !only_busy || c->pending > 0 || find(st, c->filter, c->delivered + 1) != 0;
	return (n);
}

struct sim_jetstream *
jetstream_new(struct sim *sim)
{
	static const char *const names[STREAMS][2] = { { MQTT_MESSAGES, MQTT_MESSAGES_PREFIX },
		{ MQTT_RELEASES, MQTT_RELEASES_PREFIX }, { MQTT_SESSIONS, "$MQTT.sess." },
		{ MQTT_RETAINED, MQTT_RETAINED_PREFIX }, { MQTT_STAGED, MQTT_STAGED_PREFIX } };
	struct sim_jetstream *js = sim_alloc(sizeof(*js));

	js->sim = sim;
	js->ids = json_object();
	for (size_t i = 0; i < STREAMS; i++) {
		js->streams[i].name = names[i][0];
		js->streams[i].prefix = names[i][1];
	}
	js->streams[2].keeps = js->streams[3].keeps = KEEPS_LAST;
	js->streams[4].keeps = KEEPS_FIRST;
	return (js);
}

void
jetstream_free(struct sim_jetstream *js)
{
	for (struct stream *st = js->streams; st < js->streams + STREAMS; st++) {
		for (uint64_t seq = 1; seq <= st->last; seq++)
			erase(st, seq);
		for (struct consumer *c = LIST_FIRST(&st->consumers), *next; c != NULL; c = next) {
			next = LIST_NEXT(c, link);
			consumer_delete(c);
		}
	}
	json_decref(js->ids);
	free(js);
}
