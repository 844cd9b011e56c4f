#include "config.h"

#include <sys/param.h>
#include <sys/queue.h>

#include <stdlib.h>

#include "common/subject/subject.h"
#include "tests/sim/cluster/world/router.h"
#include "tests/sim/cluster/world/trace.h"

#define INTEREST_MAX 2048u
#define MEMBERS_MAX 16u /* of queue groups that match one message */

/* What travels on a route: a message, a PING or its PONG, or else news of a subscription. */
struct transit {
	STAILQ_ENTRY(transit) entry;
	int64_t arrival;
	struct packet *packet;
	const struct subscription *subscription; /* with a packet: the queue member that is meant */
	bool ends;
	int64_t ping, pong; /* the time of the PING */
};

/* The traffic of one account in one direction. */
struct lane {
	STAILQ_HEAD(, transit) queue;
	unsigned from, to;
	int64_t last_arrival;
	int64_t pinged; /* by its receiver */
};

struct interest {
	const struct subscription *list[INTEREST_MAX];
	unsigned count;
};

struct node {
	int64_t cut_off_since;
	bool up;
	bool connected[SERVERS_MAX];
	struct route routes[SERVERS_MAX];
	struct lane lanes[SERVERS_MAX][ACCOUNT_IDS];
	struct interest interest[ACCOUNT_IDS]; /* its own subscriptions, and those it was told of */
};

static struct node nodes[SERVERS_MAX];
static struct dice dice;
static int64_t usual_delay_ns;
static void (*interest_changed)(unsigned server, const struct subscription *added);

static void send_on_route(unsigned from, unsigned to, uint32_t account, struct transit);
static bool deliver(unsigned server, const struct packet *);
static bool deliver_to_one(unsigned server, const struct packet *, const struct subscription **members, unsigned count);

static struct str
copy_text(char **to, struct str text)
{
	struct str copy = { *to, text.n };

	if (text.n > 0)
		memcpy(*to, text.p, text.n);
	(*to)[text.n] = '\0';
	*to += text.n + 1;
	return (copy);
}

struct packet *
packet_copy(const struct packet *p)
{
	size_t n = p->subject.n + p->reply.n + p->headers.n + p->payload.n + p->to.n + 5;
	struct packet *copy = allocate(sizeof(*copy) + n);
	char *text = (char *)(copy + 1);

	*copy = *p;
	copy->subject = copy_text(&text, p->subject);
	copy->reply = copy_text(&text, p->reply);
	copy->headers = copy_text(&text, p->headers);
	copy->payload = copy_text(&text, p->payload);
	copy->to = copy_text(&text, p->to);
	return (copy);
}

/* ---- what one server knows ---- */

static void
learn(unsigned server, const struct subscription *s)
{
	struct interest *in = &nodes[server].interest[s->account];

	if (in->count == INTEREST_MAX)
		lockstep_fail("too many subscriptions");
	in->list[in->count++] = s;
	interest_changed(server, s);
}

static void
forget(unsigned server, const struct subscription *s)
{
	struct interest *in = &nodes[server].interest[s->account];

	for (unsigned i = 0; i < in->count; i++)
		if (in->list[i] == s)
			in->list[i] = in->list[--in->count];
	interest_changed(server, NULL);
}

static void
forget_server(unsigned server, unsigned other)
{
	for (struct interest *in = nodes[server].interest;
	    in < nodes[server].interest + ACCOUNT_IDS; in++)
		for (unsigned i = in->count; i-- > 0;)
			if (in->list[i]->server == other)
				in->list[i] = in->list[--in->count];
	interest_changed(server, NULL);
}

/* The first bytes rule out most wildcards, which makes the search through all of them fast. */
static bool
matches(const struct subscription *s, struct str subject)
{
	size_t i = 0;

	if (!s->has_wildcard)
		return (str_eq(subject, s->subject));
	while (i < subject.n && subject.p[i] == s->subject.p[i])
		i++;
	return ((s->subject.p[i] == '*' || s->subject.p[i] == '>' || i == subject.n) &&
	    subject_matches(subject, s->subject));
}

bool
router_has(unsigned server, uint32_t account, struct str subject, struct str queue, bool exact)
{
	const struct interest *in = &nodes[server].interest[account];

	for (unsigned i = 0; i < in->count; i++) {
		const struct subscription *s = in->list[i];

		if (exact ? str_eq(s->subject, subject) &&
		    str_eq(s->queue, queue) : matches(s, subject))
			return (true);
	}
	return (false);
}

unsigned
router_matches(unsigned server, uint32_t account, struct str subject)
{
	const struct interest *in = &nodes[server].interest[account];
	unsigned count = 0;

	for (unsigned i = 0; i < in->count; i++)
		count += matches(in->list[i], subject);
	return (count);
}

/* ---- routes ---- */

static void
arrive(struct lane *l, const struct transit *t)
{
	const struct subscription *members[MEMBERS_MAX];
	const struct interest *in;
	unsigned server = l->to, count = 0;

	if (t->ping != 0)
		send_on_route(l->to, l->from, (uint32_t)(l - nodes[l->from].lanes[l->to]), (struct transit){ .pong = t->ping });
	else if (t->pong != 0)
		l->pinged = t->pong;
	else if (t->packet == NULL)
		(t->ends ? forget : learn)(server, t->subscription);
	if (t->packet == NULL)
		return;
	t->packet->pinged = l->pinged;
	if (t->subscription == NULL) {
		(void)deliver(server, t->packet);
		return;
	}
	in = &nodes[server].interest[t->packet->account];
	for (unsigned i = 0; i < in->count; i++) {
		const struct subscription *s = in->list[i];

		if (s->server == server && str_eq(s->queue, t->subscription->queue) &&
		    str_eq(s->subject, t->subscription->subject) && count < MEMBERS_MAX)
			members[count++] = s;
	}
	if (count > 0)
		(void)deliver_to_one(server, t->packet, members, count);
}

static void
drop_first(struct lane *l)
{
	struct transit *t = STAILQ_FIRST(&l->queue);

	STAILQ_REMOVE_HEAD(&l->queue, entry);
	free(t->packet);
	free(t);
}

static void
pump(void *lane)
{
	struct lane *l = lane;
	const struct transit *t;

	while (nodes[l->from].routes[l->to].stalls == 0 && (t = STAILQ_FIRST(&l->queue)) != NULL &&
	    t->arrival <= now()) {
		if (nodes[l->to].up)
			arrive(l, t);
		drop_first(l);
	}
}

static void
send_on_route(unsigned from, unsigned to, uint32_t account, struct transit what)
{
	struct lane *l = &nodes[from].lanes[to][account];
	struct transit *t = allocate(sizeof(*t));
	int64_t most = usual_delay_ns + nodes[from].routes[to].delay_ns;

	*t = what;
	t->arrival = MAX(l->last_arrival, now() + dice_between(&dice, most / 2, most));
	l->last_arrival = t->arrival;
	STAILQ_INSERT_TAIL(&l->queue, t, entry);
	schedule_at(t->arrival, pump, l);
}

static void
open_direction(unsigned from, unsigned to)
{
	nodes[from].connected[to] = true;
	for (uint32_t account = 0; account < ACCOUNT_IDS; account++) {
		const struct interest *in = &nodes[from].interest[account];

		nodes[from].lanes[to][account].pinged = now();
		for (unsigned i = 0; i < in->count; i++)
			if (in->list[i]->server == from)
				send_on_route(from, to, account,
				    (struct transit){ .subscription = in->list[i] });
	}
}

static void
close_direction(unsigned from, unsigned to)
{
	nodes[from].connected[to] = false;
	for (struct lane *l = nodes[from].lanes[to]; l < nodes[from].lanes[to] + ACCOUNT_IDS; l++) {
		while (!STAILQ_EMPTY(&l->queue))
			drop_first(l);
		l->last_arrival = 0;
	}
	forget_server(to, from);
}

struct route *
route_between(unsigned from, unsigned to)
{
	return (&nodes[from].routes[to]);
}

static bool
has_round_trip(unsigned server)
{
	for (unsigned other = 0; other < SERVERS_MAX; other++)
		if (nodes[other].up && nodes[server].connected[other] &&
		    route_between(server, other)->stalls + route_between(other, server)->stalls == 0)
			return (true);
	return (false);
}

int64_t
router_cut_off_since(unsigned server)
{
	return (nodes[server].cut_off_since);
}

void
route_changed(unsigned from, unsigned to)
{
	bool wanted = from != to && nodes[from].up && nodes[to].up &&
	    route_between(from, to)->cuts + route_between(to, from)->cuts == 0;
	void (*change)(unsigned, unsigned) = wanted ? open_direction : close_direction;

	if (wanted != nodes[from].connected[to]) {
		change(from, to);
		change(to, from);
	}
	for (uint32_t account = 0; account < ACCOUNT_IDS && wanted; account++)
		schedule_at(now(), pump, &nodes[from].lanes[to][account]);
	/* The answer to what has left earlier may pass now, although the other direction has begun to hang. */
	if (wanted && route_between(from, to)->stalls == 0)
		nodes[to].cut_off_since = NEVER;
	for (unsigned i = 0; i < SERVERS_MAX; i++)
		nodes[i].cut_off_since = has_round_trip(i) ? NEVER : MIN(nodes[i].cut_off_since, now());
}

void
router_server_up(unsigned server)
{
	for (unsigned other = 0; other < SERVERS_MAX; other++)
		route_changed(server, other);
	nodes[server].up = true;
	for (unsigned other = 0; other < SERVERS_MAX; other++)
		route_changed(server, other);
}

void
router_server_down(unsigned server, bool silently)
{
	nodes[server].up = false;
	forget_server(server, server);
	for (unsigned other = 0; other < SERVERS_MAX && !silently; other++)
		route_changed(server, other);
}

/* ---- subscribing and publishing ---- */

static void
announce(const struct subscription *s, bool ends)
{
	for (unsigned other = 0; other < SERVERS_MAX; other++)
		if (nodes[s->server].connected[other])
			send_on_route(s->server, other, s->account,
			    (struct transit){ .subscription = s, .ends = ends });
}

struct subscription *
router_subscribe(unsigned server, const struct subscription *given)
{
	struct subscription *s = allocate(sizeof(*s) + given->subject.n + given->queue.n + 2);
	char *text = (char *)(s + 1);

	if (given->account >= ACCOUNT_IDS)
		lockstep_fail("a subscription in an unknown account");
	*s = *given;
	s->subject = copy_text(&text, given->subject);
	s->queue = copy_text(&text, given->queue);
	s->server = server;
	s->has_wildcard = subject_has_wildcard(s->subject);
	announce(s, false);
	learn(server, s);
	return (s);
}

void
router_unsubscribe(const struct subscription *s)
{
	announce(s, true);
	forget(s->server, s);
}

static void
forward(unsigned from, unsigned to, const struct packet *p, const struct subscription *member)
{
	struct packet *copy = packet_copy(p);

	copy->source = FROM_ROUTE;
	send_on_route(from, to, p->account,
	    (struct transit){ .packet = copy, .subscription = member });
}

/* No subject of the simulation matches two queue groups. */
static bool
deliver_to_one(unsigned server, const struct packet *p, const struct subscription **members,
    unsigned count)
{
	unsigned first = dice_below(&dice, count);

	for (unsigned i = 0; i < count; i++) {
		const struct subscription *s = members[(first + i) % count];

		if (s->server != server) {
			forward(server, s->server, p, s);
			return (true);
		}
		if (s->take(s, p))
			return (true);
	}
	return (false);
}

static bool
deliver(unsigned server, const struct packet *p)
{
	const struct interest *in = &nodes[server].interest[p->account];
	const struct subscription *members[MEMBERS_MAX];
	struct str subject = p->to.n > 0 ? p->to : p->subject;
	bool routed = p->source == FROM_ROUTE, taken = false, sent[SERVERS_MAX] = { false };
	unsigned count = 0;

	for (unsigned i = 0; i < in->count; i++) {
		const struct subscription *s = in->list[i];
		bool local = s->server == server;

		if ((!local && (routed || p->stays_local)) || !matches(s, subject))
			continue;
		if (s->queue.n > 0) {
			if (!routed && count < MEMBERS_MAX)
				members[count++] = s;
		} else if (local) {
			taken |= s->take(s, p);
		} else if (!sent[s->server]) {
			forward(server, s->server, p, NULL);
			taken = sent[s->server] = true;
		}
	}
	return ((count > 0 && deliver_to_one(server, p, members, count)) || taken);
}

bool
router_publish(unsigned server, const struct packet *p)
{
	return (nodes[server].up && deliver(server, p));
}

void
router_ping(unsigned server)
{
	for (unsigned other = 0; other < SERVERS_MAX; other++)
		for (uint32_t account = 0; account < ACCOUNT_IDS && nodes[server].connected[other]; account++)
			send_on_route(server, other, account, (struct transit){ .ping = now() });
}

void
router_begin(uint64_t seed, int64_t delay_ns, void (*changed)(unsigned server, const struct subscription *added))
{
	dice = dice_for(seed, "routes", 0);
	usual_delay_ns = delay_ns;
	interest_changed = changed;
	for (unsigned from = 0; from < SERVERS_MAX; from++)
		for (unsigned to = 0; to < SERVERS_MAX; to++)
			for (uint32_t account = 0; account < ACCOUNT_IDS; account++) {
				struct lane *l = &nodes[from].lanes[to][account];

				*l = (struct lane){ .from = from, .to = to };
				STAILQ_INIT(&l->queue);
			}
}
