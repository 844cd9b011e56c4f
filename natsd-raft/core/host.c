/* The inputs and outputs of the core: time, randomness, messages and the disk. */
#include "config.h"

#include "common/base/killpoint.h"
#include "common/base/mix.h"
#include "natsd-raft/core/raft_priv.h"

/* Bytes of messages that may wait for a sync; further ones are dropped, as on a network. */
#define HELD_MAX ((size_t)16 << 20)
#define SCRATCH_KEEP ((size_t)1 << 20)

struct wr
host_scratch(struct raft_host *h, size_t n)
{
	return (wr_of(must_have(buf_room(&h->scratch, n)), n));
}

/* Returns a pseudo-random number (SplitMix64) below 2^48 that is not 0. */
uint64_t
host_token(struct raft_host *h)
{
	h->random += UINT64_C(0x9e3779b97f4a7c15);
	return ((mix(h->random) >> 17) + 1);
}

static struct mono
mono_of(int64_t ms)
{
	return ((struct mono){ ms * NS_PER_MS });
}

struct raft_host *
raft_host_new(const struct raft_env *env, void *ctx, struct str name, uint64_t seed, int64_t now)
{
	struct raft_host *h = must_alloc(sizeof(*h));

	*h = (struct raft_host){ .env = env, .ctx = ctx, .name = name, .random = seed, .now = now,
		.held = BUF_INIT(HELD_MAX), .scratch = BUF_INIT(2 * RAFT_SNAPSHOT_MAX) };
	h->id = peer_of_name(name);
	TAILQ_INIT(&h->touched);
	TAILQ_INIT(&h->unsynced);
	TAILQ_INIT(&h->backlogged);
	h->timers = must_have(wheel_new(mono_of(now)));
	h->patience = PATIENCE;
	h->memory_budget = RAFT_MEMORY_BUDGET;
	h->flight_limit = UINT64_MAX;
	h->free_bytes = UINT64_MAX;
	return (h);
}

void
raft_host_free(struct raft_host *h)
{
	wheel_free(h->timers);
	id_table_free(&h->groups);
	id_table_free(&h->remotes);
	buf_free(&h->held);
	buf_free(&h->scratch);
	free(h);
}

/* ---- time ---- */

void
host_arm(struct raft *g, int64_t after, int64_t jitter)
{
	struct raft_host *h = g->host;

	if (jitter > 0)
		after += (int64_t)host_token(h) % jitter;
	g->asleep = false;
	wheel_set(h->timers, &g->timer, mono_of(h->now + after));
}

static void
on_timer(struct wheel_timer *timer, void *unused)
{
	struct raft *g = (struct raft *)timer;
	const struct raft_peer *leader;

	(void)unused;
	raft_touch(g);
	members_prune(g);
	leader = members_find(g, g->leader);
	if (g->role == RAFT_LEADER)
		leader_timeout(g);
	else if (remote_may_be_silent(g, leader) && raft_is_live(g, leader))
		host_arm(g, HEARTBEAT_MS, HEARTBEAT_MS);
	else
		election_timeout(g);
}

void
raft_touch(struct raft *g)
{
	if (g->touched || !g->started)
		return;
	g->touched = true;
	TAILQ_INSERT_TAIL(&g->host->touched, g, touched_link);
}

int64_t
raft_flush(struct raft_host *h)
{
	struct mono next;
	struct raft *g;

	if (h->now >= h->pulse_at || space_flight_limit(h) < h->flight_limit / 2)
		remote_announce_flight_limit(h);
	if (h->now >= h->pulse_at)
		remote_pulse(h);
	if (h->open_group != NULL)
		history_announce(h->open_group);
	wheel_run(h->timers, mono_of(h->now), on_timer, NULL);
	backlog_run(h);
	while ((g = TAILQ_FIRST(&h->touched)) != NULL) {
		entries_synced(g);
		if (g->role == RAFT_LEADER)
			leader_flush(g);
		/* Save the meta group's commit index, so that a server that restarts alone still
		 * knows all stream assignments. */
		if (g->mode.open)
			state_write_commit(g);
		TAILQ_REMOVE(&h->touched, g, touched_link);
		g->touched = false;
		if (KILLPOINT_BUILD)
			raft_check(g);
		h->env->changed(h->ctx, g);
	}
	if (h->scratch.size > SCRATCH_KEEP)
		buf_free(&h->scratch);
	if (backlog_is_ready(h))
		return (h->now);
	return (wheel_next(h->timers, &next) ? MIN(h->pulse_at, next.ns / NS_PER_MS) : h->pulse_at);
}

/* ---- sending ---- */

struct str
host_subject(const struct raft *g, enum wire_channel channel, uint64_t token,
    char to[WIRE_SUBJECT_MAX])
{
	struct wire_subject s = { channel, str_of(g->name), g->host->id, token };

	return (wire_subject_encode(to, &s));
}

void
host_send(struct raft *g, struct str subject, struct str reply, struct str payload)
{
	struct raft_message m = { subject, reply, payload, g->mode.account };

	if (subject.n > 0)
		g->host->env->send(g->host->ctx, &m);
}

void
raft_forward(struct raft *g, struct str proposal)
{
	char subject[WIRE_SUBJECT_MAX];

	host_send(g, host_subject(g, CHANNEL_PROPOSE, 0, subject), STR_NONE, proposal);
}

void
host_send_synced(struct raft *g, struct str subject, struct str reply, struct str payload)
{
	size_t n = sizeof(uint64_t) + 4 * sizeof(uint32_t) + subject.n + reply.n + payload.n;
	struct raft_host *h = g->host;
	struct wr out;
	uint8_t *p;

	if (g->written <= h->synced) {
		host_send(g, subject, reply, payload);
		return;
	}
	if (subject.n == 0 || (p = buf_room(&h->held, n)) == NULL)
		return;
	out = wr_of(p, n);
	wr_u64(&out, g->written);
	wr_u32(&out, g->mode.account);
	wr_str32(&out, subject);
	wr_str32(&out, reply);
	wr_str32(&out, payload);
	h->held.len += n;
}

static void
release_held(struct raft_host *h)
{
	struct rd in = rd_of(h->held.data, h->held.len);
	struct raft_message m;
	size_t left;

	while ((left = rd_left(&in)) > 0 && rd_u64(&in) <= h->synced) {
		m.account = rd_u32(&in);
		m.subject = rd_str32(&in);
		m.reply = rd_str32(&in);
		m.payload = rd_str32(&in);
		h->env->send(h->ctx, &m);
	}
	buf_drop_front(&h->held, h->held.len - left);
}

/* ---- the disk ---- */

uint64_t
host_write(struct raft *g, uint16_t type, struct str record)
{
	struct raft_host *h = g->host;
	uint64_t position = h->env->write(h->ctx, g, type, record);

	h->written = MAX(h->written, position);
	g->written = MAX(g->written, position);
	if (!g->unsynced && g->written > h->synced) {
		g->unsynced = true;
		g->lead.synced_at = h->now;
		TAILQ_INSERT_TAIL(&h->unsynced, g, unsynced_link);
	}
	return (g->written);
}

void
raft_synced(struct raft_host *h, uint64_t position)
{
	struct raft *next;

	if (position <= h->synced)
		return;
	h->synced = position;
	if (h->held.len > 0)
		release_held(h);
	for (struct raft *g = TAILQ_FIRST(&h->unsynced); g != NULL; g = next) {
		next = TAILQ_NEXT(g, unsynced_link);
		g->lead.synced_at = h->now;
		raft_touch(g);
		if (g->written > position)
			continue;
		TAILQ_REMOVE(&h->unsynced, g, unsynced_link);
		g->unsynced = false;
		election_count(g);
	}
}

/* ---- receiving ---- */

static void
receive_signal(struct raft *g, const struct wire_signal *s)
{
	struct raft_peer *from = members_find(g, s->from);

	if (s->type == SIGNAL_WAKE && g->role == RAFT_LEADER)
		leader_wake(g);
	else if (s->type == SIGNAL_WAKE && g->election.token != 0)
		election_timeout(g); /* the sender has just started and missed our pre-vote */
	else if (s->type == SIGNAL_WAKE && g->leader == 0 && from != NULL && from->id == g->election.successor)
		election_leader_lost(g); /* the successor does not campaign */
	else if (s->type == SIGNAL_LINEAGE && from != g->self)
		lineage_compare(g, s);
	if (from == NULL || from == g->self || s->term != g->term)
		return;
	if (g->role == RAFT_LEADER && s->type == SIGNAL_CHUNK_ASK)
		snapshot_chunks_asked(g, from, s);
	else if (g->role == RAFT_LEADER && s->type == SIGNAL_END_ASK)
		remote_signal(g, from,
		    (struct wire_signal){ .type = SIGNAL_END, .index = g->log.last.index, .value = s->value });
	else if (g->role == RAFT_LEADER && s->type == SIGNAL_NO_ROOM)
		blockage_note_peer_full(g, from, s);
	else if (s->from == g->leader)
		follower_signal(g, from, s);
}

static void
dispatch(struct raft *g, const struct wire_subject *to, const struct raft_message *m,
    const struct wire_signal *signal)
{
	switch (to->channel) {
	case CHANNEL_APPEND:
		follower_append(g, m);
		break;
	case CHANNEL_BALLOT:
		election_ballot(g, m);
		break;
	case CHANNEL_PROPOSE:
	case CHANNEL_REMOVE:
		leader_forwarded(g, to->channel, m);
		break;
	case CHANNEL_CREDENTIALS:
		history_take_announcement(g, m);
		break;
	case CHANNEL_ACK:
		leader_ack(g, to->token, m);
		break;
	case CHANNEL_VOTE:
		election_vote(g, m);
		break;
	case CHANNEL_PRE_VOTE:
		election_pre_vote(g, to->token, m);
		break;
	case CHANNEL_CATCHUP:
		follower_catchup(g, to->token, m);
		break;
	case CHANNEL_PROGRESS:
		feed_progress(g, to->token, m);
		break;
	case CHANNEL_SNAPSHOT:
		follower_snapshot(g, m);
		break;
	case CHANNEL_SIGNAL:
		receive_signal(g, signal);
		break;
	}
}

void
raft_receive(struct raft_host *h, const struct raft_message *m)
{
	struct wire_signal signal = { 0 };
	struct wire_subject to;
	struct raft *g;

	if (wire_subject_decode(m->subject, &to) != 0 || m->reply.n >= WIRE_SUBJECT_MAX ||
	    m->payload.n == 0)
		return;
	if (to.channel == CHANNEL_SIGNAL) {
		if (m->account != h->account || wire_signal_decode(m->payload, &signal) != 0)
			return;
		remote_receive(h, &signal);
	}
	g = id_table_get(&h->groups, raft_key(to.group));
	if (g == NULL || g->diverged || !str_eq(to.group, str_of(g->name)) ||
	    (to.channel != CHANNEL_SIGNAL && m->account != g->mode.account))
		return;
	raft_touch(g);
	dispatch(g, &to, m, &signal);
}
