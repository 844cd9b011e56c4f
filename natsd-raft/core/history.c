/*
 * Keeps separately founded meta groups from mixing their logs; all have the same name.
 *
 * Each such group, or *history*, has a random identity, stored with the list of members in the log.
 * A leader that is a nats-server, or natsd 1.1.0 or earlier, writes lists without one.  The next
 * leader draws a new identity only when every member has stored such a list, so two members of one
 * history never have different identities.
 *
 * A leader appends its *credentials* (identity, members, whether it has streams) to each broadcast.
 * A server without a leader sends its credentials as a message of their own.  A candidate puts the
 * identity into the token of its reply subject.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

/* Random low bits of the number in a vote request's reply subject; the meta group's identity is
 * above them. */
#define NONCE_BITS 24
/* Set in every meta group's identity, so that a voter can tell whether the number in a vote
 * request's reply subject contains an identity. */
#define IDENTITY_MARK (UINT64_C(1) << (63 - NONCE_BITS))
/* Least time between two announcements of our meta group's identity.  It also limits how often
 * entries from a separately founded meta group are reported to natsd-js. */
#define REPEAT_MS 500
/* How long a server waits for a leader of its own before it joins another meta group. */
#define OWN_LEADER_MS (2 * HEARTBEAT_MS)

/* Returns the group's identity, or 0 while an entry that changes it is uncommitted. */
static uint64_t
identity_of_log(const struct raft *g)
{
	struct wire_members committed;

	if (g->change_index <= g->commit)
		return (g->history.id);
	(void)members_at(g, g->commit, &committed);
	return (committed.history == g->history.id ? g->history.id : 0);
}

static bool
follows(const struct raft *g)
{
	return (g->leader != 0 && g->role != RAFT_LEADER);
}

static uint64_t
own_identity(const struct raft *g)
{
	uint64_t id = identity_of_log(g);

	return (id == 0 && follows(g) ? g->history.leader_id : id);
}

static bool
has_assets(const struct raft *g)
{
	if (g->snapshot->at.index > g->history.vacant_at || g->lead.batch != NULL || g->backlog.count > 0 || (follows(g) && g->history.leader_has_assets))
		return (true);
	for (uint64_t i = g->history.vacant_at + 1; i <= g->log.last.index; i++)
		if (!raft_entry(g, i)->control)
			return (true);
	return (false);
}

void
raft_note_no_streams(struct raft *g, uint64_t index)
{
	if (index <= g->commit)
		g->history.vacant_at = index;
}

/* ---- the leader ---- */

uint64_t
history_new_identity(struct raft *g)
{
	return (IDENTITY_MARK | (host_token(g->host) & (IDENTITY_MARK - 1)));
}

void
history_ensure_identity(struct raft *g)
{
	struct wire_members members;

	if (g->history.id != 0 || g->change_index > g->commit || g->lead.successor != 0)
		return;
	FOR_PEERS(p, g)
		if (p->member && p->match < g->term_start)
			return;
	members_now(g, &members);
	members.history = history_new_identity(g);
	members_announce(g, &members);
}

struct str
history_add_credentials(struct raft *g, struct str append)
{
	struct wire_credentials c = { .has_assets = has_assets(g) };
	struct wr out = host_scratch(g->host, append.n + WIRE_CREDENTIALS_BYTES);

	members_now(g, &c.members);
	c.members.history = identity_of_log(g);
	c.members.lineage.count = 0;
	wr_bytes(&out, append.p, append.n);
	wire_credentials_encode(&out, &c);
	return (bytes_of(out.start, wr_len(&out)));
}

/* ---- without a leader ---- */

/* While the meta group has no leader to do so, periodically broadcasts the group's random identity
 * and its members.  API requests from our clients also reach any connected cluster that was founded
 * separately.  The broadcast tells that cluster that they are not meant for it. */
void
history_announce(struct raft *g)
{
	char subject[WIRE_SUBJECT_MAX];

	if (g->leader != 0 || is_within(g, g->history.announced, REPEAT_MS))
		return;
	g->history.announced = g->host->now;
	if (identity_of_log(g) == 0 || !has_assets(g))
		return;
	host_send(g, host_subject(g, CHANNEL_CREDENTIALS, 0, subject), STR_NONE, history_add_credentials(g, STR("")));
}

void
history_take_announcement(struct raft *g, const struct raft_message *m)
{
	uint64_t ours = own_identity(g);
	struct wire_credentials c;

	if (wire_credentials_decode(m->payload, &c) == 0 && ours != 0 && c.members.history != ours && g->host->env->foreign != NULL)
		g->host->env->foreign(g->host->ctx, g, 0, &c);
}

/* ---- vote requests ---- */

uint64_t
history_ballot_token(const struct raft *g)
{
	uint64_t id = identity_of_log(g);

	return (id == 0 ? g->election.token : id << NONCE_BITS | (g->election.token & ((UINT64_C(1) << NONCE_BITS) - 1)));
}

static bool
is_member(const struct raft *g, uint64_t id)
{
	const struct raft_peer *p = members_find(g, id);

	return (p != NULL && p->member);
}

/*
 * Whether to process a vote request, which may come from a separately founded meta group.  The
 * groups' random identities decide.  If one is unknown, a non-member's request is ignored while we
 * have a leader, or each election in one group would depose the leader of the other.
 */
bool
history_admits_ballot(const struct raft *g, const struct wire_ballot *b, struct str reply)
{
	uint64_t ours = own_identity(g), theirs;
	struct wire_subject s;

	if (wire_subject_decode(reply, &s) != 0)
		return (true);
	if (((theirs = s.token >> NONCE_BITS) & IDENTITY_MARK) != 0 && ours != 0)
		return (theirs == ours);
	return (s.channel != CHANNEL_VOTE || g->leader == 0 || is_member(g, b->candidate));
}

/* ---- broadcasts ---- */

/* Whether a leader belongs to another meta group.  If either identity is unknown, it does when
 * neither server's list of members names the other server. */
static bool
is_foreign(const struct raft *g, uint64_t leader, const struct wire_credentials *c)
{
	uint64_t ours = own_identity(g);

	if (ours != 0 && c->members.history != 0)
		return (ours != c->members.history);
	return (g->log.last.index > 0 && leader != g->leader && !is_member(g, leader) && !wire_members_has(&c->members, g->host->id));
}

/* Whether our meta group, which has no streams, yields to the other one.  If both have a leader and
 * neither has streams, the lower identity survives. */
static bool
gives_way(struct raft *g, uint64_t leader, const struct wire_credentials *c)
{
	uint64_t ours = own_identity(g);

	if (g->leader == 0)
		return (!is_within(g, g->history.foreign_since, OWN_LEADER_MS));
	return (c->has_assets || (c->members.history != ours ? c->members.history < ours : leader < g->leader));
}

static void
meet_foreign(struct raft *g, const struct wire_append *a, const struct wire_credentials *c)
{
	if (!is_within(g, g->history.foreign_heard, RECENT_MS) || g->leader != 0)
		g->history.foreign_since = g->host->now;
	g->history.foreign_heard = g->host->now;
	if (!has_assets(g) && gives_way(g, a->leader, c)) {
		g->history.abandoned = g->diverged = true;
		election_follow(g, g->term);
	} else if ((a->count == 0 || !is_within(g, g->history.reported, REPEAT_MS)) && g->host->env->foreign != NULL) {
		g->history.reported = g->host->now;
		g->host->env->foreign(g->host->ctx, g, a->leader, c);
	}
}

bool
history_admits_append(struct raft *g, const struct wire_append *a)
{
	struct wire_credentials c;
	bool is_signed = wire_credentials_decode(a->trailer, &c) == 0;

	if (is_signed && is_foreign(g, a->leader, &c)) {
		meet_foreign(g, a, &c);
		return (false);
	}
	if (a->sender_term >= g->term) {
		g->history.leader_id = is_signed ? c.members.history : 0;
		g->history.leader_has_assets = is_signed && c.has_assets;
	}
	return (true);
}
