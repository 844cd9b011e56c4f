/*
 * The *pulse*, a periodic keep-alive between two natsd servers.  It stands in for the heartbeats of
 * all their idle groups and detects a dead leader quickly.
 *
 * Pulses and the other natsd-only messages (struct wire_signal) carry a serial number.  As long as
 * none is missing, the other server has neither restarted nor resigned from a group unnoticed.
 * After a gap, all groups shared with that server resume their heartbeats.
 */
#include "config.h"

#include "common/message/server_clock.h"
#include "natsd-raft/core/raft_priv.h"

#define NO_GROUP STR("~") /* no group has this name */
#define PULSE_MS 200
/*
 * Keep-alive periods (PULSE_MS) of silence that a restarting server asks the others to tolerate.
 * Each server counts the keep-alives that it sends, not time, so that its own stall makes no other
 * look dead.
 */
#define PATIENCE_RESTART 25u
/* A server's replies may arrive this long after it has gone down, since they can take another route
 * than its keep-alives.  A later message shows that it runs, perhaps as a nats-server. */
#define LATE_REPLY_MS 500

struct raft_remote *
remote_hold(struct raft_host *h, uint64_t id)
{
	struct raft_remote *r = id_table_get(&h->remotes, id);

	if (r == NULL) {
		r = must_alloc(sizeof(*r));
		r->id = id;
		r->sent = host_token(h);
		must(id_table_put(&h->remotes, id, r));
	}
	r->references++;
	return (r);
}

void
remote_release(struct raft_host *h, struct raft_remote *r)
{
	if (r == NULL || --r->references > 0)
		return;
	id_table_remove(&h->remotes, r->id);
	free(r);
}

bool
remote_is_up(const struct raft_peer *p)
{
	return (p->remote != NULL && p->remote->patience > 0);
}

bool
remote_is_down(const struct raft_remote *r)
{
	return (r->patience == 0 && r->down_at != 0 && r->heard < r->down_at + LATE_REPLY_MS);
}

bool
remote_may_be_silent(const struct raft *g, const struct raft_peer *p)
{
	return (p != NULL && p->remote != NULL &&
	    (p->remote->vouched || MAX(g->host->patience, p->remote->patience) > PATIENCE));
}

static void
send_signal(struct raft_host *h, struct raft_remote *r, struct str group, struct wire_signal *s)
{
	struct wire_subject to = { .channel = CHANNEL_SIGNAL, .group = group, .server = r->id };
	struct wr out = host_scratch(h, WIRE_SIGNAL_HEAD + s->data.n);
	char subject[WIRE_SUBJECT_MAX];

	s->from = h->id;
	s->serial = ++r->sent;
	wire_signal_encode(&out, s);
	h->env->send(h->ctx, &(struct raft_message){ .subject = wire_subject_encode(subject, &to),
	    .payload = bytes_of(out.start, wr_len(&out)), .account = h->account });
}

void
remote_signal(struct raft *g, const struct raft_peer *p, struct wire_signal s)
{
	s.term = g->term;
	if (p != NULL && p->remote != NULL)
		send_signal(g->host, p->remote, str_of(g->name), &s);
}

void
remote_signal_all(struct raft *g, struct wire_signal s)
{
	FOR_PEERS(p, g)
		remote_signal(g, p, s);
}

static void
send_pulse(struct raft_host *h, struct raft_remote *r)
{
	struct wire_signal pulse = { .type = SIGNAL_PULSE, .value = h->patience, .data = h->name,
		.index = (uint64_t)h->clock, .term = (uint64_t)(SERVER_CLOCK_MAX + r->offset.most) };

	if (space_is_full(h))
		send_signal(h, r, NO_GROUP, &(struct wire_signal){ .type = SIGNAL_FULL });
	send_signal(h, r, NO_GROUP, &pulse);
}

/*
 * Alerts the groups shared with server `r`: they resume their heartbeats or start an election.
 * Called when `r` went down or came up, messages from it were lost, or its disk has filled or has
 * room again.  If `r` went down, also records when.
 */
static void
alert_groups(struct raft_host *h, struct raft_remote *r)
{
	struct raft *g;

	if (r->patience == 0) {
		r->down_at = h->now;
		h->flight_limit_fell = true;
	}
	for (size_t at = 0; (g = id_table_next(&h->groups, &at)) != NULL;) {
		if (members_find(g, r->id) == NULL)
			continue;
		raft_touch(g);
		if (g->role == RAFT_LEADER)
			leader_wake(g);
		else if (g->leader == r->id && r->patience == 0)
			election_leader_lost(g);
		else if (g->leader == r->id)
			follower_wake(g);
		else if (g->election.token != 0 && r->patience > 0)
			election_soon(g);
	}
}

/* Resumes the heartbeats of all idle groups that we lead, because a nats-server that is placed into
 * a group stays silent until it receives one. */
static void
wake_leaders(struct raft_host *h)
{
	struct raft *g;

	for (size_t at = 0; (g = id_table_next(&h->groups, &at)) != NULL;)
		if (g->role == RAFT_LEADER && g->asleep)
			leader_wake(g);
}

void
remote_announce_flight_limit(struct raft_host *h)
{
	uint64_t limit = space_flight_limit(h);
	struct raft_remote *r;

	h->flight_limit_fell |= limit < h->flight_limit;
	h->flight_limit = limit;
	if (limit == UINT64_MAX)
		return;
	for (size_t at = 0; (r = id_table_next(&h->remotes, &at)) != NULL;)
		send_signal(h, r, NO_GROUP, &(struct wire_signal){ .type = SIGNAL_FLIGHT_LIMIT, .value = limit });
}

uint64_t
raft_flight_limit(const struct raft_host *h, const struct raft_remote *r)
{
	if (remote_is_down(r))
		return (0);
	return (h->now < r->flight_limit_until ? r->flight_limit : UINT64_MAX);
}

void
remote_pulse(struct raft_host *h)
{
	struct raft_remote *r;
	bool mixed = false;

	h->pulse_at = h->now + PULSE_MS;
	/* h->patience is the number of keep-alive intervals for which peers are asked to tolerate
	 * our silence.  It exceeds PATIENCE while we pause for a restart.  We cannot hear the peers
	 * then, so their timeouts (r->patience) are not counted down. */
	if (h->patience > PATIENCE)
		h->patience--;
	for (size_t at = 0; (r = id_table_next(&h->remotes, &at)) != NULL;) {
		send_pulse(h, r);
		if (r->vouched && r->patience > 0)
			remote_heard(h, r);
		if (h->patience <= PATIENCE && r->patience > 0 && --r->patience == 0)
			alert_groups(h, r);
		mixed |= r->patience == 0;
	}
	if (mixed && !h->mixed)
		wake_leaders(h);
	h->mixed = mixed;
}

void
raft_host_announce_absence(struct raft_host *h, bool returning)
{
	struct raft_remote *r;

	h->patience = returning ? PATIENCE_RESTART : 0;
	for (size_t at = 0; (r = id_table_next(&h->remotes, &at)) != NULL;)
		send_pulse(h, r);
}

/* Counts any message as a sign that the server runs, because on a congested route its keep-alives
 * queue behind entries. */
void
remote_heard(struct raft_host *h, struct raft_remote *r)
{
	r->heard = h->now;
	r->patience = MAX(r->patience, PATIENCE);
}

static void
compare_clocks(const struct raft_host *h, struct raft_remote *r, const struct wire_signal *pulse)
{
	if (pulse->index == 0 || pulse->index > SERVER_CLOCK_MAX)
		return;
	r->offset.most = h->clock - (int64_t)pulse->index;
	r->offset.least = SERVER_CLOCK_MAX - (int64_t)pulse->term;
	r->offset.estimate = server_clock_estimate(r->offset.estimate, r->offset.least, r->offset.most);
}

void
remote_receive(struct raft_host *h, const struct wire_signal *s)
{
	struct raft_remote *r = id_table_get(&h->remotes, s->from);
	bool steady;

	if (r == NULL)
		return;
	steady = r->patience > 0 && s->serial == r->received + 1;
	r->received = s->serial;
	remote_heard(h, r);
	if (s->type == SIGNAL_PULSE) {
		r->patience = (unsigned)MIN(s->value, PATIENCE_RESTART);
		str_terminate(r->name, sizeof(r->name), s->data);
		compare_clocks(h, r, s);
		steady &= r->is_full == r->said_full;
		r->is_full = r->said_full;
	} else if (s->type == SIGNAL_FLIGHT_LIMIT) {
		h->flight_limit_fell |= s->value < raft_flight_limit(h, r);
		r->flight_limit = s->value;
		r->flight_limit_until = h->now + RECENT_MS;
	}
	r->said_full = s->type == SIGNAL_FULL;
	if (!steady || r->patience == 0)
		alert_groups(h, r);
}
