/* The clock and the network.  Each link and each connection keeps its order. */
#include "config.h"

#include "tests/sim/mqtt/sim.h"

#include <stdarg.h>

#include "common/subject/subject.h"

#define START_MS 1000

struct sim_packet {
	TAILQ_ENTRY(sim_packet) link;
	int64_t at;
	struct sim_conn *conn; /* NULL: it is on a link */
	bool to_client;
	unsigned from, to;
	uint64_t epoch;
	struct sim_message m;
	char text[];
};

void
sim_fail(const struct sim *sim, const char *rule)
{
	printf("NATSD_SEED=%" PRIx64 " at %" PRId64 " ms breaks the rule: %s\n", sim->seed, sim->now, rule);
	fflush(stdout);
	abort();
}

void
sim_trace(const struct sim *sim, const char *fmt, ...)
{
	va_list args;

	if (!sim->trace)
		return;
	printf("[%6" PRId64 "] ", sim->now);
	va_start(args, fmt);
	vprintf(fmt, args);
	va_end(args);
	putchar('\n');
}

unsigned
sim_below(struct sim *sim, unsigned n)
{
	return (seed_below(&sim->random, n));
}

void *
sim_alloc(size_t size)
{
	void *p = calloc(1, size);

	if (p == NULL)
		abort();
	return (p);
}

/* ---- the network ---- */

static struct sim_packet *
enqueue(struct sim *sim, const struct sim_message *m, int64_t *arrival, int64_t delay_ms)
{
	struct sim_packet *p = sim_alloc(sizeof(*p) + m->to.n + m->subject.n + m->reply.n + m->headers.n +
	    m->payload.n), *before;
	struct str *const texts[] = { &p->m.to, &p->m.subject, &p->m.reply, &p->m.headers, &p->m.payload };
	char *at = p->text;

	p->m = *m;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		texts[i]->p = texts[i]->n > 0 ? memcpy(at, texts[i]->p, texts[i]->n) : at;
		at += texts[i]->n;
	}
	p->at = sim->now + 1 + sim_below(sim, sim->latency) + delay_ms;
	*arrival = p->at = p->at > *arrival ? p->at : *arrival;
	for (before = TAILQ_LAST(&sim->packets, sim_packets); before != NULL && before->at > p->at;)
		before = TAILQ_PREV(before, sim_packets, link);
	if (before != NULL)
		TAILQ_INSERT_AFTER(&sim->packets, before, p, link);
	else
		TAILQ_INSERT_HEAD(&sim->packets, p, link);
	return (p);
}

void
sim_send(struct sim *sim, unsigned from, unsigned to, const struct sim_message *m)
{
	struct sim_packet *p = enqueue(sim, m, &sim->arrival[from][to], 0);

	p->from = from;
	p->to = to;
	p->epoch = to == SIM_JETSTREAM ? 0 : sim->servers[to].epoch;
}

void
sim_transmit(struct sim_conn *c, bool to_client, struct str bytes, int64_t delay_ms)
{
	struct sim_packet *p = enqueue(c->server->sim, &(struct sim_message){ .payload = bytes },
	    &c->arrival[to_client], delay_ms);

	p->conn = c;
	p->to_client = to_client;
}

static bool
subscribes(const struct sim_server *s, struct str subject, bool in_queue)
{
	const struct sim_sub *sub;

	LIST_FOREACH(sub, &s->subs, link)
		if ((sub->queue[0] != '\0') == in_queue && subject_matches(subject, str_of(sub->subject)))
			return (true);
	return (false);
}

bool
sim_has_interest(const struct sim *sim, struct str subject)
{
	for (const struct sim_server *s = sim->servers; s < sim->servers + sim->count; s++)
		if (server_is_linked(s) && (subscribes(s, subject, false) || subscribes(s, subject, true)))
			return (true);
	return (false);
}

/* Queue groups are served only by JetStream: no client publishes with QoS 0. */
bool
sim_route(struct sim *sim, unsigned from, const struct sim_message *m)
{
	unsigned members = 0, chosen = 0;
	bool taken = false;

	FOR_SERVERS(s, sim) {
		if (s->number != from && (!server_is_linked(s) ||
		    (from != SIM_JETSTREAM && !server_is_linked(&sim->servers[from]))))
			continue;
		if (from == SIM_JETSTREAM && subscribes(s, m->to, true) && sim_below(sim, ++members) == 0)
			chosen = s->number;
		if (!subscribes(s, m->to, false))
			continue;
		taken = true;
		if (s->number == from)
			server_receive(s, m);
		else
			sim_send(sim, from, s->number, m);
	}
	if (members > 0)
		sim_send(sim, from, chosen, m);
	return (taken || members > 0);
}

static void
arrive(struct sim *sim, const struct sim_packet *p)
{
	const struct sim_message *m = &p->m;

	if (p->conn != NULL) {
		if (!p->conn->cut || m->payload.n == 0)
			(p->to_client ? client_read : server_read)(p->conn, m->payload);
		return;
	}
	if ((p->from != SIM_JETSTREAM && sim->count > 1 && sim->servers[p->from].cut_until > sim->now) ||
	    (p->to != SIM_JETSTREAM && p->epoch != sim->servers[p->to].epoch))
		return;
	sim_trace(sim, "%u > %u " STR_FMT " (" STR_FMT ") " STR_FMT, p->from, p->to, STR_ARG(m->to),
	    STR_ARG(m->reply), STR_ARG(m->payload));
	if (p->to == SIM_JETSTREAM)
		jetstream_receive(sim->jetstream, m);
	else
		server_receive(&sim->servers[p->to], m);
}

/* ---- the clock ---- */

static int64_t
earlier(int64_t a, int64_t b)
{
	return (a < b ? a : b);
}

/* The first that has arrived, and is not on a link to a paused server; NULL: none. */
static struct sim_packet *
next_arrival(const struct sim *sim)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): TAILQ_REMOVE moves the head */
	for (struct sim_packet *p = TAILQ_FIRST(&sim->packets); p != NULL && p->at <= sim->now; p = TAILQ_NEXT(p, link))
		if (p->conn != NULL || p->to == SIM_JETSTREAM || sim->servers[p->to].paused_until <= sim->now)
			return (p);
	return (NULL);
}

void
sim_run(struct sim *sim, int64_t ms)
{
	for (int64_t end = sim->now + ms, next; sim->now < end;
	    sim->now = next > sim->now ? next : sim->now + 1) {
		struct sim_packet *p;

		while ((p = next_arrival(sim)) != NULL) {
			TAILQ_REMOVE(&sim->packets, p, link);
			arrive(sim, p);
			free(p);
		}
		next = end;
		FOR_SERVERS(s, sim) {
			server_turn(s);
			next = earlier(next, server_due(s));
		}
		next = earlier(next, jetstream_turn(sim->jetstream));
		if ((p = TAILQ_FIRST(&sim->packets)) != NULL)
			next = earlier(next, p->at); /* NOLINT(clang-analyzer-unix.Malloc): as in next_arrival */
	}
}

struct sim *
sim_new(uint64_t seed, unsigned count)
{
	struct sim *sim = sim_alloc(sizeof(*sim));

	sim->seed = sim->random.state = seed;
	sim->now = START_MS;
	sim->trace = getenv("NATSD_SIM_TRACE") != NULL;
	sim->count = count;
	sim->latency = 3;
	TAILQ_INIT(&sim->packets);
	sim->jetstream = jetstream_new(sim);
	FOR_CLIENTS(c, sim) {
		unsigned n = (unsigned)(c - sim->clients);

		*c = (struct sim_client){ .sim = sim, .number = n, .id = { 'c', (char)('0' + n) }, .v5 = true,
			.publish_qos = 1, .subscribe_qos = 1, .receive_max = UINT16_MAX };
	}
	FOR_SERVERS(s, sim) {
		unsigned n = (unsigned)(s - sim->servers);

		*s = (struct sim_server){ .sim = sim, .number = n, .name = { 's', (char)('0' + n) } };
		s->options = (struct options){ .server_name = s->name, .jetstream = true, .mqtt5 = true,
			.mqtt_isolation = true, .mqtt_ack_wait = SIM_ACK_WAIT_MS * NS_PER_MS };
		server_start(s);
	}
	return (sim);
}

void
sim_free(struct sim *sim)
{
	FOR_SERVERS(s, sim)
		server_crash(s);
	for (struct sim_packet *p = TAILQ_FIRST(&sim->packets), *next; p != NULL; p = next) {
		next = TAILQ_NEXT(p, link);
		free(p);
	}
	for (struct sim_conn *c = LIST_FIRST(&sim->conns), *next; c != NULL; c = next) {
		next = LIST_NEXT(c, link);
		buf_free(&c->input);
		buf_free(&c->output);
		free(c);
	}
	FOR_CLIENTS(c, sim) {
		id_table_free(&c->unreleased);
		id_table_free(&c->unacknowledged);
	}
	jetstream_free(sim->jetstream);
	free(sim);
}
