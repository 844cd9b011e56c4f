/* What natsd-front does around the core. */
#include "config.h"

#include "common/subject/subject.h"
#include "natsd-front/mqtt/core/broker_pack.h"
#include "natsd-front/mqtt/core/inherit.h"
#include "tests/sim/mqtt/sim.h"

#define WALL_MS 1700000000000
#define STOP_MS 3000
#define PAUSE_MS 100
#define DISCOVER_MS 60000

static struct sim_conn *
conn_of(const struct mqtt_device *d)
{
	return ((struct sim_conn *)(uintptr_t)d);
}

/* ---- the environment ---- */

static struct mqtt_link
link_of(const struct mqtt_device *d)
{
	return ((struct mqtt_link){ .max_payload = -1, .closing = conn_of(d)->closing });
}

static void
put(struct mqtt_device *d, const void *data, size_t n)
{
	if (!conn_of(d)->closing && buf_add(&conn_of(d)->output, data, n) != 0)
		abort();
}

static void
set_paused(struct mqtt_device *d, bool pauses)
{
	conn_of(d)->paused = pauses;
}

static void
accept_device(struct mqtt_device *d, bool session_present)
{
	put(d, (const uint8_t[]){ MQTT_CONNACK << 4, 2, session_present, MQTT_OK }, 4);
	set_paused(d, false);
}

static void
close_device(struct mqtt_device *d, enum mqtt_end end)
{
	sim_trace(conn_of(d)->server->sim, "connection %" PRIu64 " is closed: %d", d->number, (int)end);
	conn_of(d)->closing = true;
}

static void
starve(struct mqtt_device *d, const char *what)
{
	sim_check(conn_of(d)->server->sim, false, what);
}

static struct str
user_name(const struct mqtt_device *d)
{
	return (str_of(d->id));
}

static bool
permits(const struct mqtt_device *d, enum mqtt_right right, struct str subject)
{
	(void)d, (void)right, (void)subject;
	return (true);
}

static void
may_respond(struct mqtt_device *d, struct str reply)
{
	(void)d, (void)reply;
}

static bool
admits(struct mqtt_device *d, struct str subject, struct str reply)
{
	(void)d, (void)subject, (void)reply;
	return (true);
}

static bool
denies(const struct mqtt_tenant *t, struct str user, struct str subject)
{
	(void)t, (void)user, (void)subject;
	return (false);
}

static enum mqtt_standing
standing(struct mqtt_tenant *t, uint64_t user, int64_t issued, bool foreign)
{
	const struct sim_server *s = t->ctx;

	(void)issued, (void)foreign;
	FOR_CLIENTS(c, s->sim)
		if (c->user_is_gone && mqtt_hash_key(str_of(c->id)) == user)
			return (MQTT_USER_GONE);
	return (MQTT_USER_KNOWN);
}

static void *
listen_to(struct mqtt_tenant *t, struct mqtt_inbox *inbox, struct str subject, struct str queue)
{
	struct sim_server *s = t->ctx;
	struct sim_sub *sub = sim_alloc(sizeof(*sub));

	sub->inbox = inbox;
	str_terminate(sub->subject, SIM_TEXT, subject);
	if (queue.n > 0)
		str_terminate(sub->queue, SIM_TEXT, queue);
	LIST_INSERT_HEAD(&s->subs, sub, link);
	return (sub);
}

static enum mqtt_code
subscribe(struct mqtt_device *d, struct mqtt_part *p, struct str queue)
{
	struct sim_sub *sub = listen_to(d->session->tenant, NULL, p->subject, queue);

	sub->part = p;
	p->live = sub;
	return (MQTT_OK);
}

static void
unsubscribe(void *handle)
{
	struct sim_sub *sub = handle;

	LIST_REMOVE(sub, link);
	free(sub);
}

static struct str
map(struct mqtt_tenant *t, const struct mqtt_device *d, struct str subject)
{
	(void)t, (void)d;
	return (subject);
}

static bool
must_wait(struct mqtt_device *d, struct str subject)
{
	(void)d, (void)subject;
	return (false);
}

static int
deliver(struct mqtt_device *d, const struct mqtt_message *m, struct str headers)
{
	const struct sim_server *s = conn_of(d)->server;

	(void)sim_route(s->sim, s->number, &(struct sim_message){ .to = m->subject, .subject = m->subject,
	    .headers = headers, .payload = m->payload });
	return (0);
}

static int
choose_shares(struct mqtt_tenant *t, struct str subject, struct buf *headers)
{
	(void)t, (void)subject, (void)headers;
	return (0);
}

static int
list_queues(struct mqtt_tenant *t, struct str subject, struct str content, struct buf *names)
{
	(void)t, (void)subject, (void)content, (void)names;
	return (0);
}

static enum mqtt_outcome
publish(struct mqtt_broker *b, struct account *account, struct msg *from, bool may_wait)
{
	const struct sim_server *s = b->ctx;
	struct sim_message m = { from->subject, from->subject, from->reply, { from->body.p, from->hdr },
		{ from->body.p + from->hdr, from->body.n - from->hdr } };

	(void)account;
	if (!jetstream_listens(m.to))
		return (sim_route(s->sim, s->number, &m) ? MQTT_SENT : MQTT_REACHED_NOBODY);
	if (s->cut_until > s->sim->now)
		return (may_wait && !b->has_peers ? MQTT_MUST_WAIT : MQTT_REACHED_NOBODY);
	sim_send(s->sim, s->number, SIM_JETSTREAM, &m);
	return (MQTT_SENT);
}

static unsigned
servers(const struct mqtt_broker *b)
{
	(void)b;
	return (0);
}

static void
fill_random(struct mqtt_broker *b, void *to, size_t n)
{
	for (size_t i = 0; i < n; i++)
		((uint8_t *)to)[i] = (uint8_t)sim_below(((struct sim_server *)b->ctx)->sim, 256);
}

static void
count(struct mqtt_broker *b, struct mqtt_device *d, enum mqtt_count what, struct str subject, size_t bytes)
{
	(void)d, (void)subject, (void)bytes;
	sim_check(((struct sim_server *)b->ctx)->sim, what == MQTT_COUNT_IN || what == MQTT_COUNT_OUT,
	    "no message is discarded");
}

static void
log_line(const struct mqtt_tenant *t, const struct mqtt_device *d, enum log_level level, bool seldom,
    const char *text)
{
	const struct sim_server *s = d != NULL ? conn_of(d)->server : t->ctx;

	(void)level, (void)seldom;
	sim_trace(s->sim, "%s logs: %s", s->name, text);
}

static void
evicted(struct mqtt_broker *b, void *sim, enum mqtt_eviction result)
{
	(void)b;
	((struct sim *)sim)->evictions[result]++;
}

/* Each server has one broker. */
static int64_t
tally(const struct mqtt_tenant *t, uint64_t key, int64_t delta)
{
	struct sim_server *s = t->broker->ctx;
	size_t i = 0;

	while (i < s->ntallies && s->tallies[i].key != key)
		i++;
	if (i == SIM_TALLIES_MAX)
		abort();
	if (i == s->ntallies)
		s->tallies[s->ntallies++] = (struct sim_tally){ .key = key };
	s->tallies[i].sum = s->tallies[i].sum + delta > 0 ? s->tallies[i].sum + delta : 0;
	return (s->tallies[i].sum);
}

static bool
is_home(const struct mqtt_broker *b, struct str id)
{
	(void)b, (void)id;
	return (true);
}

static struct mqtt_version
retaining(struct mqtt_tenant *t, struct str subject)
{
	return ((struct mqtt_version){ mqtt_hash_key(subject), t->broker->last_call + 1 });
}

static struct id_table *
lock_contests(struct mqtt_broker *b, bool always)
{
	(void)always;
	return (&((struct sim_server *)b->ctx)->contests);
}

static void
unlock_contests(struct mqtt_broker *b)
{
	(void)b;
}

static bool
earlier_retained_are_sent(struct mqtt_broker *b, struct mono *since)
{
	*since = b->now;
	return (true);
}

static const struct mqtt_env env = { .link = link_of, .write = put, .accept = accept_device,
	.pause = set_paused, .close = close_device, .starve = starve, .user_name = user_name,
	.permits = permits, .admits = admits, .may_respond = may_respond, .denies = denies, .standing = standing,
	.subscribe = subscribe, .listen = listen_to, .unsubscribe = unsubscribe, .map = map,
	.must_wait = must_wait, .deliver = deliver, .choose_shares = choose_shares,
	.list_queues = list_queues, .publish = publish,
	.tally = tally, .is_home = is_home, .retaining = retaining, .earlier_retained_are_sent = earlier_retained_are_sent,
	.lock_contests = lock_contests, .unlock_contests = unlock_contests,
	.servers = servers, .random = fill_random, .count = count, .log = log_line, .evicted = evicted };

/* ---- inputs ---- */

struct mqtt_tenant *
server_enter(struct sim_server *s)
{
	s->broker->now.ns = s->sim->now * NS_PER_MS;
	s->broker->wall_ns = (WALL_MS + s->sim->now) * NS_PER_MS;
	return (s->tenant);
}

void
server_receive(struct sim_server *s, const struct sim_message *from)
{
	struct buf body = MQTT_BUF;
	struct msg m = { .to = from->to, .subject = from->subject, .reply = from->reply,
		.hdr = (uint32_t)from->headers.n };
	const struct sim_sub *sub, *member = NULL;
	unsigned members = 0;

	if (buf_add_str(&body, from->headers) != 0 || buf_add_str(&body, from->payload) != 0 ||
	    buf_add_str(&body, STR("\r\n")) != 0)
		abort();
	m.body = (struct str){ (const char *)body.data, body.len - 2 };
	(void)server_enter(s);
	LIST_FOREACH(sub, &s->subs, link) {
		if (!subject_matches(m.to, str_of(sub->subject)))
			continue;
		if (sub->part != NULL && !conn_of(sub->part->filter->session->device)->closing)
			(void)mqtt_part_take(sub->part, &m);
		else if (sub->part == NULL && sub->queue[0] == '\0')
			sub->inbox->take(sub->inbox->ctx, &m);
		else if (sub->part == NULL && sim_below(s->sim, ++members) == 0)
			member = sub;
	}
	if (member != NULL)
		member->inbox->take(member->inbox->ctx, &m);
	buf_free(&body);
}

void
server_read(struct sim_conn *c, struct str bytes)
{
	if (bytes.n == 0)
		c->closing = true;
	else if (buf_add_str(&c->input, bytes) != 0)
		abort();
}

static void
join(struct sim_conn *c)
{
	c->banned = !mqtt_device_join(&c->device, c->server->tenant);
	c->wake_at = c->banned ? c->server->sim->now + MQTT_BAN_NS / NS_PER_MS : 0;
}

static void
on_connect(struct sim_conn *c, const struct mqtt_packet *p)
{
	unsigned delay_s;

	c->device.id = c->client->id;
	c->device.user = mqtt_hash_key(str_of(c->client->id));
	c->device.v5 = p->v5;
	c->connected = c->paused = true;
	if (mqtt_device_connect(&c->device, p) != 0)
		abort();
	if ((delay_s = mqtt_device_delay(&c->device, c->server->tenant)) == 0)
		join(c);
	else
		c->wake_at = c->server->sim->now + (int64_t)delay_s * 1000;
}

static void
feed(struct sim_conn *c)
{
	while (c->input.len > 0 && !c->paused && !c->closing && !c->server->broker->retiring) {
		struct mqtt_packet p = { .v5 = c->client->v5 };
		struct err why;

		sim_check(c->server->sim, mqtt_parse_head(buf_str(&c->input), &p, &why) == MQTT_OK &&
		    mqtt_parse_body(buf_str(&c->input), &p, &why) == MQTT_OK, "clients send valid packets");
		if (!c->connected)
			on_connect(c, &p);
		else if (!mqtt_device_take(&c->device, &p))
			return;
		buf_drop_front(&c->input, p.size);
	}
}

static void
serve(struct sim_conn *c)
{
	if (c->wake_at != 0 && c->wake_at <= c->server->sim->now && !c->closing) {
		if (c->banned)
			c->closing = true;
		else
			join(c);
	}
	feed(c);
	if (c->output.len > 0 && !c->server->dying)
		sim_transmit(c, true, buf_str(&c->output), 0);
	c->output.len = 0;
	if (!c->closing)
		return;
	mqtt_device_end(&c->device);
	c->ended = true;
	sim_transmit(c, true, STR_NONE, 0);
}

static void
make_broker(struct sim_server *s, size_t max_pending)
{
	s->broker = sim_alloc(sizeof(*s->broker));
	s->broker->env = &env;
	s->broker->ctx = s;
	s->broker->options = &s->options;
	s->broker->max_pending = max_pending;
	s->broker->has_peers = s->sim->count > 1;
	s->ntallies = 0;
	s->dying = false;
	s->discover_at = s->sim->now + 200;
	(void)server_enter(s);
	if (mqtt_broker_init(s->broker) != 0 ||
	    (s->tenant = mqtt_tenant_new(s->broker, NULL, "A", s)) == NULL)
		abort();
}

static void
free_broker(struct sim_server *s)
{
	mqtt_broker_free(s->broker);
	sim_check(s->sim, LIST_EMPTY(&s->subs), "a broker leaves no subscription behind");
	sim_check(s->sim, s->contests.count == 0, "a broker leaves no contest behind");
	id_table_free(&s->contests);
	free(s->broker);
	s->broker = NULL;
}

static void
go_down(struct sim_server *s)
{
	sim_trace(s->sim, "%s is down", s->name);
	s->dying = true;
	FOR_CONNS(c, s) {
		c->closing = true;
		serve(c);
	}
	free_broker(s);
	s->epoch++;
}

/* ---- a hand-over ---- */

static void
close_unsettled(struct sim_server *s)
{
	(void)mqtt_broker_close_unsettled(s->broker);
	FOR_CONNS(c, s) {
		c->closing |= c->connected && !c->device.accepted;
		serve(c);
	}
}

/* What the old broker does after packing reaches nobody, as if its process had ended. */
static void
replace_broker(struct sim_server *s)
{
	size_t max_pending = s->broker->max_pending;

	sim_trace(s->sim, "%s is handed over", s->name);
	close_unsettled(s);
	mqtt_broker_halt(s->broker);
	parcel_pack(s);
	FOR_CONNS(c, s) {
		mqtt_device_end(&c->device);
		c->paused = false;
		c->closing = !s->sim->calm && sim_below(s->sim, 16) == 0;
	}
	free_broker(s);
	make_broker(s, max_pending);
	parcel_unpack(s);
	mqtt_broker_continue(s->broker);
	s->paused_until = s->sim->now + sim_below(s->sim, PAUSE_MS);
}

/* Deliveries go on arriving between the two steps, while other workers would settle. */
static void
retire(struct sim_server *s)
{
	if (s->settle_by != 0 && (s->settle_by <= s->sim->now || mqtt_broker_is_settled(s->broker))) {
		close_unsettled(s);
		s->settle_by = 0;
		s->pack_at = s->sim->now + sim_below(s->sim, 2 * s->sim->latency);
	}
	if (s->settle_by == 0 && s->pack_at <= s->sim->now)
		replace_broker(s);
}

void
server_hand_over(struct sim_server *s)
{
	if (s->broker == NULL || s->broker->stopping || s->broker->retiring)
		return;
	sim_trace(s->sim, "%s retires", s->name);
	s->broker->retiring = true;
	s->settle_by = s->sim->now + STOP_MS;
}

/* ---- turns ---- */

void
server_turn(struct sim_server *s)
{
	if (s->broker == NULL || s->paused_until > s->sim->now)
		return;
	(void)server_enter(s);
	mqtt_broker_run(s->broker);
	if (s->discover_at <= s->sim->now && !s->broker->stopping && !s->broker->retiring) {
		mqtt_tenant_discover(s->tenant);
		s->discover_at = s->sim->now + (s->sim->now < DISCOVER_MS ? s->sim->now : DISCOVER_MS);
	}
	FOR_CONNS(c, s)
		serve(c);
	if (s->broker->retiring && !s->broker->stopping)
		retire(s);
	if (s->paused_until <= s->sim->now)
		mqtt_broker_flush(s->broker);
	if (s->broker->stopping && (s->stop_by <= s->sim->now || mqtt_broker_is_drained(s->broker)))
		go_down(s);
}

int64_t
server_due(const struct sim_server *s)
{
	struct mono due;
	int64_t at;

	if (s->broker == NULL)
		return (INT64_MAX);
	if (s->broker->retiring || s->paused_until > s->sim->now)
		return (s->sim->now);
	at = s->broker->stopping ? s->stop_by : s->discover_at;
	due = mqtt_broker_due(s->broker);
	if (due.ns != 0 && due.ns / NS_PER_MS < at)
		at = due.ns / NS_PER_MS;
	FOR_CONNS(c, s) {
		if (c->closing || c->output.len > 0 || (c->input.len > 0 && !c->paused))
			return (s->sim->now);
		if (c->wake_at != 0 && c->wake_at < at)
			at = c->wake_at;
	}
	return (at);
}

/* ---- faults ---- */

void
server_start(struct sim_server *s)
{
	if (s->broker != NULL)
		return;
	sim_trace(s->sim, "%s starts", s->name);
	make_broker(s, 1 + sim_below(s->sim, 2000)); /* so that some flights keep no copy */
}

void
server_stop(struct sim_server *s)
{
	if (s->broker == NULL || s->broker->stopping)
		return;
	sim_trace(s->sim, "%s stops", s->name);
	s->broker->stopping = true;
	s->stop_by = s->sim->now + STOP_MS;
	FOR_CONNS(c, s)
		c->closing = c->stopped = true;
}

void
server_crash(struct sim_server *s)
{
	if (s->broker != NULL)
		go_down(s);
}

void
server_cut(struct sim_server *s, int64_t ms)
{
	sim_trace(s->sim, "%s is cut off for %" PRId64 " ms", s->name, ms);
	s->cut_until = s->sim->now + ms;
	s->epoch += s->sim->count > 1;
	s->sim->lossy = true;
}

bool
server_is_linked(const struct sim_server *s)
{
	return (s->broker != NULL && (s->sim->count == 1 || s->cut_until <= s->sim->now));
}
