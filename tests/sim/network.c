/*
 * The simulated network.  To and from a foreign server it drops signals and disguises reply
 * subjects, so that both ends fall back to nats-server's protocol.
 */
#include "config.h"

#include <sys/param.h>

#include "tests/sim/sim.h"

#define DISGUISE ".x"

struct sim_packet {
	TAILQ_ENTRY(sim_packet) link;
	int64_t at;
	struct sim_server *from, *to;
	struct raft_message message;
	char bytes[];
};

static bool
happens(struct sim *sim, unsigned permille)
{
	return (permille > 0 && sim_below(sim, 1000) < permille);
}

static struct str
put(struct wr *out, struct str s)
{
	struct str copy = { (char *)out->at, s.n };

	wr_bytes(out, s.p, s.n);
	return (copy);
}

static void
schedule(struct sim *sim, struct sim_packet *p)
{
	int64_t *previous = &sim->arrival[p->from->number][p->to->number];
	struct sim_packet *before;

	p->at = sim->now + 1 + sim_below(sim, sim->weather.latency);
	p->at = *previous = MAX(p->at, *previous);
	if (happens(sim, sim->weather.late))
		p->at = sim->now + sim_below(sim, SIM_DELAY_MAX);
	TAILQ_FOREACH_REVERSE(before, &sim->packets, sim_packets, link)
		if (before->at <= p->at)
			break;
	if (before == NULL)
		TAILQ_INSERT_HEAD(&sim->packets, p, link);
	else
		TAILQ_INSERT_AFTER(&sim->packets, before, p, link);
}

static void
post(struct sim_server *from, struct sim_server *to, const struct raft_message *m, bool corrupt)
{
	struct str suffix =
	    (from->foreign || to->foreign) && m->reply.n > 0 ? STR(DISGUISE) : STR("");
	size_t n = m->subject.n + m->reply.n + suffix.n + m->payload.n;
	struct sim_packet *p = malloc(sizeof(*p) + n);
	struct wr out;

	*p = (struct sim_packet){ .from = from, .to = to };
	out = wr_of(p->bytes, n);
	p->message.subject = put(&out, m->subject);
	p->message.reply = put(&out, m->reply);
	p->message.reply.n += put(&out, suffix).n;
	p->message.payload = put(&out, m->payload);
	if (corrupt)
		p->bytes[n - 1] ^= 1;
	schedule(from->sim, p);
}

void
network_send(void *server, const struct raft_message *sent)
{
	struct sim_server *from = server;
	struct raft_message m = *sent;
	struct sim *sim = from->sim;
	struct wire_subject subject;
	int signal;

	if (str_ends(m.subject, STR(DISGUISE)))
		m.subject.n -= strlen(DISGUISE);
	if (wire_subject_decode(m.subject, &subject) != 0)
		sim_fail(sim, "a message has a malformed subject");
	signal = subject.channel == CHANNEL_SIGNAL ? (uint8_t)m.payload.p[0] : 0;
	sim->group_messages += signal != SIGNAL_PULSE;
	sim->largest_payload = MAX(sim->largest_payload, m.payload.n);
	FOR_SERVERS(to, sim) {
		if (to == from || (subject.server != 0 && subject.server != to->id) ||
		    (signal != 0 && (from->foreign || to->foreign)) || (signal >= SIGNAL_FULL && from->is_1_1_0) ||
		    sim->cut[from->number][to->number] || happens(sim, sim->weather.loss))
			continue;
		post(from, to, &m, signal == SIGNAL_CHUNK && happens(sim, sim->weather.corrupt));
		if (happens(sim, sim->weather.duplicates))
			post(from, to, &m, false);
	}
}

int64_t
network_due(const struct sim *sim)
{
	return (TAILQ_EMPTY(&sim->packets) ? INT64_MAX : TAILQ_FIRST(&sim->packets)->at);
}

static void
trace(const struct sim_packet *p)
{
	const struct raft *g = p->to->raft;

	printf("%" PRId64 " %s>%s " STR_FMT " %zu bytes; role %u term %" PRIu64 " last %" PRIu64
	    " commit %" PRIu64 " doubt %d\n", p->at, p->from->name, p->to->name,
	    STR_ARG(p->message.subject), p->message.payload.n, (unsigned)g->role, g->term,
	    g->log.last.index, g->commit, g->doubt);
	fflush(stdout);
}

void
network_deliver(struct sim *sim)
{
	struct sim_packet *p = TAILQ_FIRST(&sim->packets);

	TAILQ_REMOVE(&sim->packets, p, link);
	if (p->to->host != NULL) {
		raft_receive(sim_enter(p->to)->host, &p->message);
		if (sim->trace)
			trace(p);
		oracle_changed(p->to, p->to->raft);
	}
	free(p);
}

void
network_isolate(struct sim_server *s)
{
	for (unsigned i = 0; i < SIM_SERVERS; i++)
		s->sim->cut[s->number][i] = s->sim->cut[i][s->number] = true;
}

void
network_heal(struct sim *sim)
{
	memset(sim->cut, 0, sizeof(sim->cut));
	sim->weather = (struct sim_weather){ .latency = 3, .sync = 5 };
}
