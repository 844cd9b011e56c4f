#include "config.h"

#include <sys/param.h>

#include <stdlib.h>

#include "common/base/num.h"
#include "common/text/header.h"
#include "tests/sim/cluster/world/client.h"
#include "tests/sim/cluster/world/trace.h"

#define REQUESTS_MAX (1u << 20)
#define PAUSE_MAX_NS (2 * SECONDS) /* for which the front holds a client back */
#define RETRY_NS (5 * MS)
#define SHOWN_BYTES 400

static struct request *requests[REQUESTS_MAX];
static unsigned request_count, avoided;

static struct str
shown(struct str text)
{
	const char *padding = text.n == 0 ? NULL : memchr(text.p, '~', text.n);

	if (padding != NULL)
		text.n = (size_t)(padding - text.p);
	return ((struct str){ text.n == 0 ? "" : text.p, MIN(text.n, SHOWN_BYTES) });
}

static struct str
shown_headers(struct str headers)
{
	size_t version = MIN(headers.n, strlen("NATS/1.0"));

	return (shown((struct str){ headers.p + version, headers.n - version }));
}

/* ---- replies ---- */

json_t *
member_at(json_t *value, const char *path)
{
	for (struct str rest = str_of(path); rest.n > 0;) {
		char key[64];

		str_terminate(key, sizeof(key), str_cut(&rest, '.'));
		value = json_object_get(value, key);
	}
	return (value);
}

json_t *
reply_member(const struct reply *r, const char *path)
{
	return (member_at(r->json, path));
}

uint64_t
reply_number(const struct reply *r, const char *path)
{
	return ((uint64_t)json_integer_value(reply_member(r, path)));
}

const char *
reply_text(const struct reply *r, const char *path)
{
	const char *text = json_string_value(reply_member(r, path));

	return (text == NULL ? "" : text);
}

const char *
reply_header(const struct reply *r, const char *key)
{
	struct str name, value, last = STR("");

	for (size_t at = 0; header_next(r->packet->headers, &at, &name, &value);)
		if (str_eq(name, str_of(key)))
			last = value;
	return (text_of(STR_FMT, STR_ARG(last)));
}

static struct reply *
read_reply(const struct packet *packet)
{
	struct reply *r = allocate(sizeof(*r));
	uint64_t status;

	r->packet = packet_copy(packet);
	if (str_starts(packet->headers, STR("NATS/1.0 ")) &&
	    num_parse_u64((struct str){ packet->headers.p + 9, 3 }, 100, 999, &status) == 0)
		r->status = (unsigned)status;
	if (str_starts(packet->payload, STR("{")))
		r->json = json_loadb(packet->payload.p, packet->payload.n, 0, NULL);
	r->error = r->status;
	if (reply_member(r, "error") != NULL)
		r->error = (unsigned)MAX(reply_number(r, "error.err_code"), 1);
	return (r);
}

static void
add_reply(struct request *rq, const struct packet *packet)
{
	struct reply *r = read_reply(packet);
	const char *type_end = reply_member(r, "type") == NULL ?
	    NULL : strchr(r->packet->payload.p, ',');

	trace(rq->topic, "%s #%u  <- " STR_FMT STR_FMT " " STR_FMT, rq->client->name, rq->number,
	    STR_ARG(shown_headers(packet->headers)),
	    STR_ARG(shown(type_end == NULL ? packet->payload : str_of(type_end + 1))),
	    STR_ARG(shown(packet->reply)));
	r->request = rq;
	r->arrived_at = now();
	if (rq == rq->client->deliveries)
		rq->via = rq->client->server;
	*(rq->last == NULL ? &rq->first : &rq->last->next) = r;
	rq->last = r;
	if (rq->replies++ == 0)
		rq->waited_ns = now() - rq->sent_at;
	if (rq->on_reply != NULL)
		rq->on_reply(rq, r);
	if (rq->client->waiting != NULL)
		fiber_wake(rq->client->waiting);
}

static bool
take_reply(const struct subscription *s, const struct packet *packet)
{
	struct str to = packet->to.n > 0 ? packet->to : packet->subject;
	size_t prefix = s->subject.n - strlen(">");
	struct str tokens = { to.p + prefix, to.n - prefix };
	uint64_t number = 0;

	JUDGE(RULE_STRAY, NULL, num_parse_u64(str_cut(&tokens, '.'), 1, request_count, &number) != 0,
	    "a reply to " STR_FMT ", which nobody asked for", STR_ARG(to));
	add_reply(requests[number], packet);
	return (true);
}

const struct reply *
request_next(struct request *rq, int64_t patience_ns)
{
	rq->client->waiting = fiber_self();
	while (rq->read == rq->last && now() < rq->sent_at + patience_ns)
		fiber_wait(rq->sent_at + patience_ns);
	rq->client->waiting = NULL;
	if (rq->read == rq->last) {
		trace(rq->topic, "%s #%u  times out", rq->client->name, rq->number);
		rq->waited_ns = now() - rq->sent_at;
	}
	if (rq->client->after_wait != NULL && rq != rq->client->deliveries)
		rq->client->after_wait(rq, rq->read == rq->last);
	if (rq->read == rq->last)
		return (NULL);
	rq->read = rq->read == NULL ? rq->first : rq->read->next;
	return (rq->read);
}

const struct request *
client_late_request(const struct client *c, int64_t patience_ns)
{
	for (unsigned i = 1; i <= request_count; i++) {
		struct request *rq = requests[i];

		if (rq->client == c && rq->waited_ns == NEVER)
			(void)request_next(rq, patience_ns);
		if (rq->client == c && rq->waited_ns >= patience_ns)
			return (rq);
	}
	return (NULL);
}

/* ---- the connection ---- */

static bool
is_connected(const struct client *c)
{
	return (c->server != NULL && c->server->up && c->server->front_life == c->front_life);
}

void
client_disconnect(struct client *c)
{
	if (is_connected(c))
		router_unsubscribe(c->inbox);
	if (is_connected(c) && c->listens != NULL)
		router_unsubscribe(c->listens);
	c->server = NULL;
}

void
client_connect(struct client *c, struct server *s)
{
	client_disconnect(c);
	c->server = s;
	c->front_life = s->front_life;
	c->inbox = router_subscribe(s->index, &(struct subscription){ .account = c->account,
	    .subject = str_of(text_of("_INBOX.%s.>", c->name)), .take = take_reply, .owner = c });
	if (c->deliveries != NULL)
		c->listens = router_subscribe(s->index, &c->listening);
}

void
clients_avoid(unsigned bits)
{
	avoided = bits;
}

static bool
connect_anywhere(struct client *c)
{
	unsigned first = dice_below(&c->dice, cluster.servers);

	if (is_connected(c) && (c->stays || (avoided & 1u << c->server->index) == 0))
		return (true);
	for (unsigned i = 0; i < cluster.servers; i++) {
		struct server *s = &servers[(first + i) % cluster.servers];

		if (s->up && !s->is_lame && (avoided & 1u << s->index) == 0) {
			client_connect(c, s);
			return (true);
		}
	}
	return (false);
}

/* ---- requests ---- */

static void
publish(struct client *c, struct request *rq)
{
	const struct packet *p = rq->packet;

	trace(rq->topic, "%s #%u via %s -> " STR_FMT STR_FMT " " STR_FMT, c->name, rq->number,
	    c->server->label, STR_ARG(shown(p->subject)), STR_ARG(shown_headers(p->headers)),
	    STR_ARG(shown(p->payload)));
	rq->via = c->server;
	rq->is_for_all = front_passes_to_all(p);
	if (!front_publish(c->server, p))
		add_reply(rq, &(struct packet){ .headers = STR("NATS/1.0 503\r\n\r\n") });
}

/* A request that finds no server for too long is dropped. */
static void
send_unsent(void *client)
{
	struct client *c = client;
	struct request *rq;

	while ((rq = STAILQ_FIRST(&c->unsent)) != NULL) {
		bool connected = connect_anywhere(c);

		if ((!connected || front_holds_back(c->server, rq->packet->subject)) &&
		    now() < rq->sent_at + PAUSE_MAX_NS) {
			schedule_at(now() + RETRY_NS, send_unsent, c);
			return;
		}
		STAILQ_REMOVE_HEAD(&c->unsent, unsent);
		if (connected)
			publish(c, rq);
		free(rq->packet);
		rq->packet = NULL;
	}
}

struct request *
client_send(struct client *c, const char *topic, const char *subject, const char *headers,
    struct str payload)
{
	struct request *rq = allocate(sizeof(*rq));

	if (++request_count == REQUESTS_MAX)
		lockstep_fail("too many requests");
	trace_verdict()->requests++;
	*rq = (struct request){ .client = c, .number = request_count, .topic = topic,
	    .sent_at = now(), .waited_ns = NEVER };
	rq->packet = packet_copy(&(struct packet){ .account = c->account, .source = FROM_CLIENT,
	    .stays_local = c->stays_local && str_starts(str_of(subject), STR("$JS.API.DIRECT.")),
	    .subject = str_of(subject), .payload = payload,
	    .reply = str_of(text_of("_INBOX.%s.%u", c->name, rq->number)),
	    .headers = headers[0] == '\0' ?
	    STR_NONE : str_of(text_of("NATS/1.0\r\n%s\r\n", headers)) });
	requests[rq->number] = rq;
	if (STAILQ_EMPTY(&c->unsent))
		schedule_at(now() + dice_between(&c->dice, 10, 100) * NS_PER_US, send_unsent, c);
	STAILQ_INSERT_TAIL(&c->unsent, rq, unsent);
	return (rq);
}

void
client_tell(struct client *c, const char *topic, const char *subject, const char *payload)
{
	struct request *rq = client_send(c, topic, subject, "", str_of(payload));

	rq->packet->reply = STR("");
	rq->waited_ns = 0;
}

void
request_extend_inbox(struct request *rq, const char *tokens)
{
	rq->packet->reply = str_of(text_of("%s.%s", rq->packet->reply.p, tokens));
	rq->waited_ns = 0; /* a fast batch answers only some of its messages */
}

/* ---- a subscription ---- */

static bool
take_delivery(const struct subscription *s, const struct packet *packet)
{
	add_reply(s->owner, packet);
	return (true);
}

void
client_listen(struct client *c, const char *topic, const char *subject, const char *queue)
{
	client_disconnect(c);
	c->deliveries = allocate(sizeof(*c->deliveries));
	*c->deliveries = (struct request){ .client = c, .topic = topic, .sent_at = now() };
	c->listening = (struct subscription){ .account = c->account, .subject = str_of(subject),
		.queue = str_of(queue), .take = take_delivery, .owner = c->deliveries };
	(void)connect_anywhere(c);
}

const struct reply *
client_receive(struct client *c, int64_t patience_ns)
{
	(void)connect_anywhere(c);
	return (request_next(c->deliveries, now() - c->deliveries->sent_at + patience_ns));
}

struct client *
client_new(const char *name, uint32_t account)
{
	struct client *c = allocate(sizeof(*c));

	*c = (struct client){ .name = name, .account = account,
	    .dice = dice_for(cluster.seed, name, 0) };
	STAILQ_INIT(&c->unsent);
	return (c);
}
