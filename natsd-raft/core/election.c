/*
 * Elections.  A pre-vote comes first, so that a member that cannot win raises no term.
 *
 * A pre-vote is a vote request for term 0.  natsd recognises it by its reply subject.  nats-server
 * refuses it without side effects, which shows only that it can be reached; that counts as consent
 * once the leader is known to be gone or has been silent for as long as nats-server would wait.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define SOON_MS 100
#define RETRY_MS 50	/* before a pre-vote is repeated; doubles with each attempt */
#define VOTING_MS 300	/* extra wait for the disk syncs of a real election */
#define FOUNDING_MS 300 /* time for a server with a log to object to a new meta group */
#define DOUBLINGS_MAX 5u
/* Most doublings of the delay between election attempts while the meta group does not know all its
 * servers.  It is lower than DOUBLINGS_MAX, because only a new attempt can discover that an unknown
 * server has started. */
#define DOUBLINGS_OPEN 3u

void
election_follow(struct raft *g, uint64_t term)
{
	if (g->role == RAFT_LEADER) {
		struct wire_point cut = blockage_find_cut(g);

		remote_signal_all(g, (struct wire_signal){ .type = SIGNAL_RESIGN, .index = cut.index, .value = cut.term });
		leader_end(g);
		blockage_cut(g, cut);
	}
	backlog_discard(g);
	if (g->leader != 0)
		host_arm(g, HEARTBEAT_MS, HEARTBEAT_MS);
	follower_end_catchup(g);
	g->role = RAFT_FOLLOWER;
	g->leader = 0;
	g->election.token = 0;
	g->election.successor = 0;
	raft_touch(g);
	if (term > g->term) {
		g->term = term;
		g->vote = 0;
		state_write(g);
	}
}

void
election_soon(struct raft *g)
{
	g->election.attempts = 0;
	host_arm(g, 0, SOON_MS);
}

void
election_leader_lost(struct raft *g)
{
	election_follow(g, g->term);
	g->election.presume_consent_from = 0;
	election_soon(g);
}

/* ---- asking for votes ---- */

bool
raft_awaits_log(const struct raft *g)
{
	return ((g->mode.successor || g->log_elsewhere) && g->log.last.index == 0);
}

/*
 * Whether our log qualifies us as a candidate: it reaches the required index (g->floor) and lists
 * us as a member, or the members are not all known yet.  A server qualifies until its removal is
 * committed, because no other log may be able to win.
 */
static bool
log_can_win(const struct raft *g)
{
	struct wire_members committed;

	if (g->log.last.index < g->floor)
		return (false);
	if (g->self->member || members_not_all_known(g))
		return (true);
	(void)members_at(g, g->commit, &committed);
	return (wire_members_has(&committed, g->host->id));
}

bool
raft_log_is_expendable(const struct raft *g)
{
	return (g->history.abandoned || (g->mode.in_memory && g->log.last.index > 0 && (g->diverged || !log_can_win(g))));
}

bool
raft_log_is_stranded(const struct raft *g)
{
	return (g->mode.in_memory && g->leader == 0 && g->log.last.index < g->floor);
}

static bool
may_campaign(const struct raft *g)
{
	return (!g->mode.observer && !g->diverged && g->term < WIRE_NUMBER_MAX && !raft_awaits_log(g) && log_can_win(g));
}

static int64_t
retry_ms(const struct raft *g)
{
	unsigned most = members_not_all_known(g) ? DOUBLINGS_OPEN : DOUBLINGS_MAX;

	return ((int64_t)RETRY_MS << MIN(g->election.attempts, most));
}

static void
ask(struct raft *g, enum wire_channel replies, uint64_t term)
{
	struct wire_ballot ballot = { term, g->log.last, g->host->id };
	char subject[WIRE_SUBJECT_MAX], reply[WIRE_SUBJECT_MAX];
	uint8_t bytes[WIRE_BALLOT_BYTES];

	host_send_synced(g, host_subject(g, CHANNEL_BALLOT, 0, subject),
	    host_subject(g, replies, history_ballot_token(g), reply), wire_ballot_encode(bytes, &ballot));
}

static enum raft_support
voted(const struct raft *g, const struct raft_peer *p, uint64_t channel)
{
	if (p == g->self)
		return (g->doubt ? SUPPORT_DOUBTFUL : SUPPORT_FULL);
	return (p->refutes ? SUPPORT_NONE : channel == CHANNEL_PRE_VOTE ? p->pre_vote : p->vote);
}

/*
 * Whether a quorum has granted our pre-vote, so that the election may start.  The size of a new
 * meta group is a guess, so servers with empty logs may form a majority while others already have a
 * log.  They wait FOUNDING_MS to hear of such a log.
 */
static bool
has_won_pre_vote(struct raft *g)
{
	int64_t now = g->host->now;

	if (!members_agree(g, voted, CHANNEL_PRE_VOTE))
		return (false);
	if (!g->mode.open || g->log.last.index > 0)
		return (true);
	if (g->election.founding_at == 0)
		g->election.founding_at = now + FOUNDING_MS;
	if (now < g->election.founding_at)
		host_arm(g, g->election.founding_at - now, RETRY_MS);
	return (now >= g->election.founding_at);
}

/* Whether we are waiting to win a pre-vote that each of these members has granted. */
bool
election_is_supported_by(const struct raft *g, const struct wire_members *m)
{
	FOR_PEERS(p, g)
		if (wire_members_has(m, p->id) && voted(g, p, CHANNEL_PRE_VOTE) == SUPPORT_NONE)
			return (false);
	return (g->election.token != 0);
}

static void
note_log_elsewhere(struct raft *g)
{
	g->log_elsewhere |= g->mode.open;
	if (g->role == RAFT_CANDIDATE && raft_awaits_log(g))
		election_follow(g, g->term);
}

void
election_name_successor(struct raft *g, uint64_t successor)
{
	election_follow(g, g->term);
	g->election.presume_consent_from = 0;
	if (successor != g->host->id)
		g->election.successor = successor;
	else if (may_campaign(g))
		election_start(g);
	else if (g->host->disk_failed)
		host_arm(g, SOON_MS, 0); /* declines with a SIGNAL_WAKE, once the others know of the transfer */
}

void
election_start(struct raft *g)
{
	if (!may_campaign(g))
		return;
	election_follow(g, g->term);
	g->role = RAFT_CANDIDATE;
	g->term++;
	g->vote = g->host->id;
	state_write(g);
	FOR_PEERS(p, g)
		p->vote = SUPPORT_NONE;
	host_arm(g, VOTING_MS + retry_ms(g), VOTING_MS + retry_ms(g));
	ask(g, CHANNEL_VOTE, g->term);
}

/* Starts or repeats a pre-vote.  A candidate keeps its role meanwhile, so that late votes still
 * elect it. */
void
election_timeout(struct raft *g)
{
	if (g->leader != 0)
		election_follow(g, g->term);
	if (!may_campaign(g)) {
		g->election.token = 0;
		host_arm(g, HEARTBEAT_MS, HEARTBEAT_MS);
		remote_signal_all(g, (struct wire_signal){ .type = SIGNAL_WAKE });
		return;
	}
	host_arm(g, retry_ms(g), retry_ms(g));
	g->election.attempts++;
	if (g->unsynced)
		return;
	if (g->election.token == 0) {
		g->election.token = host_token(g->host);
		FOR_PEERS(p, g)
			p->pre_vote = SUPPORT_NONE;
	}
	if (has_won_pre_vote(g))
		election_start(g);
	else
		ask(g, CHANNEL_PRE_VOTE, 0);
}

void
raft_campaign(struct raft *g)
{
	if (g->leader != 0 || g->role != RAFT_FOLLOWER)
		return;
	raft_touch(g);
	g->election.presume_consent_from = 0;
	g->election.attempts = 0;
	election_timeout(g);
}

/*
 * Whether the group has lost its leader and enough members are running to elect another.
 * Keep-alives show whether a peer is running.  A peer that has never sent one (its remote->name is
 * empty), such as a nats-server, is judged by the time of its last message in this group.
 */
bool
raft_may_elect_another(const struct raft *g)
{
	uint32_t others = 0;

	FOR_PEERS(p, g)
		if (p->member && p != g->self)
			others += p->remote->name[0] != '\0' ? remote_is_up(p) : raft_is_live(g, p);
	return (g->leader == 0 && g->leader_since != 0 && g->self->member && others > 0 && others + 1 >= raft_quorum(g));
}

/* ---- counting votes ---- */

static enum raft_support
support_of(const struct raft *g, const struct wire_vote *v)
{
	if ((v->flags & VOTE_GRANTED) == 0)
		return (SUPPORT_NONE);
	if ((v->flags & VOTE_COVERED) != 0 && !g->doubt)
		return (SUPPORT_FULL);
	return ((v->flags & VOTE_EMPTY) != 0 ? SUPPORT_DOUBTFUL : SUPPORT_FULL);
}

static enum raft_support
presumed_support(const struct raft *g, const struct wire_vote *v)
{
	if (v->term == 0)
		return (SUPPORT_FULL);
	if (g->host->now < g->election.presume_consent_from ||
	    (g->log.last.index == 0 && (v->flags & VOTE_EMPTY) == 0))
		return (SUPPORT_NONE);
	return (SUPPORT_FULL);
}

/* Decodes a vote and returns its sender.  NULL: it is malformed, it shows that we have missed a
 * term, or we already have a leader. */
static struct raft_peer *
voter(struct raft *g, const struct raft_message *m, struct wire_vote *v)
{
	if (wire_vote_decode(m->payload, v) != 0)
		return (NULL);
	if ((v->flags & VOTE_HAS_LOG) != 0)
		note_log_elsewhere(g);
	if (v->term <= g->term)
		return (g->leader == 0 ? members_hear(g, v->from) : NULL);
	election_follow(g, v->term);
	g->election.presume_consent_from = g->host->now + ELECTION_MS;
	return (NULL);
}

/* The last index that must stay in our log: the commit index, or the later addition of the server
 * with the newer copy, which can take the lead only as a member. */
static uint64_t
last_needed_index(const struct raft *g, const struct raft_peer *holder)
{
	struct wire_members committed;

	(void)members_at(g, g->commit, &committed);
	return (holder->member && !wire_members_has(&committed, holder->id) ? MAX(g->commit, g->change_index) : g->commit);
}

/* Removes the entries above our commit index if the vote shows that they may contradict a surviving
 * copy (raft_note_copy), and then returns true.  The election starts again, since its votes were
 * given for the longer log. */
static bool
drops_outdated_entries(struct raft *g, const struct raft_peer *from, const struct wire_vote *v)
{
	uint64_t kept;

	if ((v->flags & VOTE_NEWER_COPY) == 0 || !g->mode.in_memory || (kept = last_needed_index(g, from)) >= g->log.last.index)
		return (false);
	election_follow(g, g->term);
	blockage_cut(g, (struct wire_point){ entries_term(g, kept + 1), kept + 1 });
	election_soon(g);
	return (true);
}

void
election_pre_vote(struct raft *g, uint64_t token, const struct raft_message *m)
{
	struct raft_peer *p;
	struct wire_vote v;

	if (g->election.token == 0 || token != history_ballot_token(g) || (p = voter(g, m, &v)) == NULL ||
	    drops_outdated_entries(g, p, &v))
		return;
	p->pre_vote = (v.flags & VOTE_PRE) != 0 ? support_of(g, &v) : presumed_support(g, &v);
	if (has_won_pre_vote(g))
		election_start(g);
}

static enum raft_support
voted_without_doubt(const struct raft *g, const struct raft_peer *p, uint64_t channel)
{
	return (voted(g, p, channel) == SUPPORT_FULL ? SUPPORT_FULL : SUPPORT_NONE);
}

void
election_count(struct raft *g)
{
	if (g->role != RAFT_CANDIDATE || g->unsynced || !members_agree(g, voted, CHANNEL_VOTE))
		return;
	g->election.won_in_doubt = !members_agree(g, voted_without_doubt, CHANNEL_VOTE);
	leader_begin(g);
}

void
election_vote(struct raft *g, const struct raft_message *m)
{
	struct wire_vote v;
	struct raft_peer *p = voter(g, m, &v);

	if (p == NULL || g->role != RAFT_CANDIDATE || v.term != g->term || drops_outdated_entries(g, p, &v))
		return;
	p->vote = support_of(g, &v);
	/* A nats-server that refuses its vote has a better log than ours, and campaigns within a
	 * second.  To let it win, do not count nats-servers as granting our pre-votes for that
	 * long. */
	if (p->vote == SUPPORT_NONE && !remote_is_up(p))
		g->election.presume_consent_from = g->host->now + HEARTBEAT_MS;
	election_count(g);
}

/* ---- voting ---- */

static bool
is_up_to_date(const struct raft *g, struct wire_point last)
{
	if (g->mode.has_lineage && last.index < g->commit)
		return (false);
	if (last.term != g->log.last.term)
		return (last.term > g->log.last.term);
	return (last.index >= g->log.last.index);
}

static bool
grant_pre_vote(struct raft *g, const struct wire_ballot *b)
{
	const struct raft_peer *leader;

	if (g->role == RAFT_LEADER) {
		leader_wake(g);
		return (false);
	}
	if (b->candidate == g->leader)
		election_leader_lost(g);
	leader = members_find(g, g->leader);
	if ((leader != NULL && raft_is_live(g, leader)) || !is_up_to_date(g, b->last))
		return (false);
	/* If two servers ask for pre-votes at once, the higher id yields, or they would split the
	 * vote. */
	if (g->leader == 0 && g->election.attempts <= 2 &&
	    (g->election.token == 0 || b->candidate < g->host->id)) {
		g->election.token = 0;
		g->election.attempts++;
		host_arm(g, VOTING_MS, VOTING_MS);
	}
	return (true);
}

static bool
grant_vote(struct raft *g, const struct wire_ballot *b)
{
	bool newer = b->term > g->term;

	if (newer)
		election_follow(g, b->term);
	if (b->term < g->term || (g->vote != 0 && g->vote != b->candidate) || g->leader != 0)
		return (false);
	if (!is_up_to_date(g, b->last)) {
		if (newer)
			election_leader_lost(g);
		return (false);
	}
	g->vote = b->candidate;
	state_write(g);
	g->election.token = 0;
	host_arm(g, HEARTBEAT_MS, HEARTBEAT_MS);
	return (true);
}

/* Whether the candidate is sure to have the entries that we may have lost: it is the leader that
 * sent them, or its log has an entry of a later term. */
static bool
covers_loss(const struct raft *g, const struct wire_ballot *b)
{
	return (g->doubt && !g->term_unsure &&
	    (b->last.term > g->loss.term || (b->last.term == g->loss.term && b->candidate == g->loss.leader)));
}

void
raft_note_copy(struct raft *g, uint64_t term)
{
	if (g->mode.in_memory && g->doubt)
		g->loss.copy_term = MAX(g->loss.copy_term, term);
}

/* A copy's term above our own is from before the group's terms began anew. */
static bool
has_newer_copy(const struct raft *g, const struct wire_ballot *b)
{
	return (b->last.term < g->loss.copy_term && g->loss.copy_term <= g->term);
}

void
election_ballot(struct raft *g, const struct raft_message *m)
{
	struct wire_vote v = { .from = g->host->id };
	uint8_t bytes[WIRE_VOTE_BYTES];
	bool pre_vote = wire_reply_is(m->reply, CHANNEL_PRE_VOTE), native = pre_vote || wire_reply_is(m->reply, CHANNEL_VOTE), yields;
	struct wire_ballot b;

	if (wire_ballot_decode(m->payload, &b) != 0 || b.candidate == g->host->id ||
	    (g->mode.open && !history_admits_ballot(g, &b, m->reply)))
		return;
	if (b.last.index > 0)
		note_log_elsewhere(g);
	if (raft_awaits_log(g) && b.last.index == 0)
		return;
	if ((yields = native && b.last.index == 0 && raft_log_is_expendable(g)))
		b.last = g->log.last;
	if (pre_vote)
		v.flags = grant_pre_vote(g, &b) ? VOTE_PRE | VOTE_GRANTED : VOTE_PRE;
	else if (grant_vote(g, &b))
		v.flags = VOTE_GRANTED;
	/* By voting for a candidate with an empty log we agree to discard our own; `diverged` makes
	 * natsd-js create the group anew. */
	g->diverged = yields && v.flags == VOTE_GRANTED;
	if (g->doubt || yields || (v.flags == 0 && g->log.last.index == 0))
		v.flags |= VOTE_EMPTY;
	if (pre_vote && g->log.last.index > 0)
		v.flags |= VOTE_HAS_LOG;
	if (native && !yields && covers_loss(g, &b))
		v.flags |= VOTE_COVERED;
	if (native && has_newer_copy(g, &b))
		v.flags |= VOTE_NEWER_COPY;
	if (native && (v.flags & VOTE_GRANTED) != 0)
		lineage_request_check(g, members_find(g, b.candidate));
	v.term = g->term;
	host_send_synced(g, m->reply, STR_NONE, wire_vote_encode(bytes, &v));
}
