/*
 * Keeps open groups of the same name apart if they were founded apart.
 *
 * A history has a random identity, which is part of the list of members and so of the log.  A leader of another make, or of
 * release 1.1.0 or earlier, lists none.  The next leader draws a new one only when every member has stored a list without
 * it, so two members of one history never have different ones.
 *
 * A leader sends its credentials behind each broadcast, and a server without one sends its own alone.  A candidate has its
 * identity in the token of its reply subject.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define NONCE_BITS 24 /* of a candidate's token, below the identity */
#define IDENTITY_MARK (UINT64_C(1) << (63 - NONCE_BITS)) /* set in each; no plain token is that high */
#define REPEAT_MS 500 /* of an announcement, and of a report while entries take the place of heartbeats */
#define OWN_LEADER_MS (2 * HEARTBEAT_MS) /* in which a follower would have heard its own leader */

/* 0 while an entry that changes it may still be cut. */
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
	if (g->snapshot->at.index > g->history.vacant_at || g->lead.batch != NULL || (follows(g) && g->history.leader_has_assets))
		return (true);
	for (uint64_t i = g->history.vacant_at + 1; i <= g->log.last.index; i++)
		if (!raft_entry(g, i)->control)
			return (true);
	return (false);
}

void
raft_vacate(struct raft *g, uint64_t index)
{
	if (index <= g->commit)
		g->history.vacant_at = index;
}

/* ---- the leader ---- */

uint64_t
history_draw(struct raft *g)
{
	return (IDENTITY_MARK | (host_token(g->host) & (IDENTITY_MARK - 1)));
}

void
history_review(struct raft *g)
{
	struct wire_members members;

	if (g->history.id != 0 || g->change_index > g->commit || g->lead.successor != 0)
		return;
	FOR_PEERS(p, g)
		if (p->member && p->match < g->term_start)
			return;
	members_now(g, &members);
	members.history = history_draw(g);
	members_announce(g, &members);
}

struct str
history_sign(struct raft *g, struct str append)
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

/* Its clients' requests reach the other group too, which has to know that they are not meant for it. */
void
history_announce(struct raft *g)
{
	char subject[WIRE_SUBJECT_MAX];

	if (g->leader != 0 || is_within(g, g->history.announced, REPEAT_MS))
		return;
	g->history.announced = g->host->now;
	if (identity_of_log(g) == 0 || !has_assets(g))
		return;
	host_send(g, host_subject(g, CHANNEL_CREDENTIALS, 0, subject), STR_NONE, history_sign(g, STR("")));
}

void
history_take_announcement(struct raft *g, const struct raft_message *m)
{
	uint64_t ours = own_identity(g);
	struct wire_credentials c;

	if (wire_credentials_decode(m->payload, &c) == 0 && ours != 0 && c.members.history != ours && g->host->env->foreign != NULL)
		g->host->env->foreign(g->host->ctx, g, 0, &c);
}

/* ---- ballots ---- */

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

/* Without identities, each election of one group would otherwise depose the leader of the other. */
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

/* Without two identities, a leader is foreign if neither list of members names the other server. */
static bool
is_foreign(const struct raft *g, uint64_t leader, const struct wire_credentials *c)
{
	uint64_t ours = own_identity(g);

	if (ours != 0 && c->members.history != 0)
		return (ours != c->members.history);
	return (g->log.last.index > 0 && leader != g->leader && !is_member(g, leader) && !wire_members_has(&c->members, g->host->id));
}

/* Of two groups without assets, the one with the lower identity goes on. */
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
