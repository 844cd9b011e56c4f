/*
 * The follower.  The leader broadcasts each entry once.  A follower that has missed entries asks
 * for a *catch-up*: it names a reply subject and an index, and the leader sends all later entries
 * to that subject.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

/* Delay before a request for a catch-up or snapshot is repeated; just under the heartbeat period,
 * since heartbeats trigger the requests. */
#define ASK_AGAIN_MS 900
#define UNSYNCED_PART 8u /* unsynced records may take 1/8 of the memory budget */
#define UNSYNCED_LEAST ((uint64_t)8 << 20)

static struct str
encode_ack(const struct raft *g, struct str to, struct wire_ack ack, uint8_t bytes[WIRE_ACK_BYTES])
{
	ack.from = g->host->id;
	if (g->doubt && wire_reply_is(to, CHANNEL_ACK))
		ack.flags |= ACK_DOUBT;
	return (wire_ack_encode(bytes, &ack));
}

static void
acknowledge(struct raft *g, struct str to, struct wire_point at, uint8_t flags)
{
	struct wire_ack ack = { .at = at, .flags = flags };
	enum raft_resource lacking = space_lacking(g);
	uint8_t bytes[WIRE_ACK_BYTES];

	if (lacking != RESOURCE_NONE && wire_reply_is(to, CHANNEL_ACK)) {
		ack.flags |= ACK_OVERFULL | (lacking == RESOURCE_MEMORY ? ACK_MEMORY : 0);
		g->said_overfull = true;
	}
	if (g->incomplete && wire_reply_is(to, CHANNEL_ACK))
		ack.flags |= ACK_INCOMPLETE;
	host_send_synced(g, to, STR_NONE, encode_ack(g, to, ack, bytes));
}

static struct wire_point
end_of(const struct wire_append *a)
{
	if (a->count == 0)
		return (a->previous);
	return ((struct wire_point){ a->term, a->previous.index + 1 });
}

static bool
contradicts_commit(const struct raft *g, struct wire_point at)
{
	return (at.index <= g->commit && !entries_have(g, at));
}

static void
diverge(struct raft *g)
{
	g->diverged = true;
	election_follow(g, g->term);
}

/* Whether we have different bytes under the same term and index.  That can happen when servers
 * restored from older disks elect a second leader for a term. */
static bool
holds_other_entry(const struct raft *g, const struct wire_append *a)
{
	const struct raft_entry *e = a->count == 0 ? NULL : raft_entry(g, a->previous.index + 1);

	return (e != NULL && e->term == a->term && !str_eq(raft_entry_items(e), a->items));
}

/* Stores the append's entry if possible.  Returns whether our log now equals the leader's up to the
 * end of this append. */
static bool
store(struct raft *g, const struct wire_append *a)
{
	struct wire_point end = end_of(a);

	if (contradicts_commit(g, a->previous) || contradicts_commit(g, end) || holds_other_entry(g, a)) {
		diverge(g);
		return (false);
	}
	if (!entries_have(g, a->previous))
		return (false);
	if (!entries_have(g, end)) {
		if (g->log.bytes > LOG_BYTES_MAX && !a->control)
			return (false);
		if (space_admits(g, a) == SPACE_REFUSE) {
			remote_signal(g, members_find(g, g->leader),
			    (struct wire_signal){ .type = SIGNAL_NO_ROOM, .index = end.index, .value = g->doubt });
			return (false);
		}
		entries_truncate(g, a->previous.index);
		entries_store(g, entries_copy(a));
	}
	g->commit = MAX(g->commit, MIN(a->commit, end.index));
	return (true);
}

/* Stores an append from the leader, or queues it for the disk.  If our disk lags far behind, a
 * broadcast is dropped; a catch-up then repeats it, with flow control. */
static void
receive(struct raft *g, const struct raft_arrival *arrival)
{
	const struct raft_host *h = g->host;

	if (arrival->channel == CHANNEL_APPEND &&
	    h->written + h->backlog_bytes > h->synced + MAX(h->memory_budget / UNSYNCED_PART, UNSYNCED_LEAST))
		return;
	if (backlog_lets_pass(g, &arrival->append))
		follower_take(g, arrival);
	else
		backlog_add(g, arrival);
}

void
follower_end_doubt(struct raft *g)
{
	g->doubt = g->term_unsure = false;
	g->floor = g->loss.copy_term = 0;
	state_write(g);
}

/*
 * Clears the mark that this server may have lost entries (`doubt`), once our log reaches the point
 * where the leader's ended at some time after our start.  Asks the leader for that point if need
 * be.  No quorum has to confirm the leader: we have not lost our term, so it is no older than any
 * leader whose entries we acknowledged, and has all of those that can be committed.
 */
static void
end_doubt_if_refilled(struct raft *g, struct raft_peer *leader)
{
	if (!g->doubt || g->term_unsure)
		return;
	if (g->loss.end.index == 0 || g->loss.end.term != g->term)
		remote_signal(g, leader, (struct wire_signal){ .type = SIGNAL_END_ASK, .value = g->loss.token });
	else if (entries_have(g, g->loss.end))
		follower_end_doubt(g);
}

/* ---- catching up ---- */

void
follower_end_catchup(struct raft *g)
{
	g->catchup.token = 0;
	snapshot_end_download(g);
}

/*
 * Whether the leader is still sending the missed entries that we asked for; may repeat a request
 * for snapshot chunks.  A natsd leader (`native`) sends until we have its whole log; nats-server
 * stops at the entry that was its last when we asked.
 */
static bool
catchup_is_running(struct raft *g, struct raft_peer *leader, bool native)
{
	if (g->catchup.token == 0)
		return (false);
	if (!native)
		return (is_within(g, g->catchup.progress_at, STALL_MS) && g->catchup.target != 0);
	return (is_within(g, g->catchup.progress_at, ASK_AGAIN_MS) ||
	    snapshot_ask_again(g, leader));
}

/* Asks for the entries after the last one that surely matches the leader's log: our last entry if
 * it is of this term, else the last committed one. */
static void
ask_catchup(struct raft *g, const struct wire_append *a, struct str to)
{
	uint64_t after = g->log.last.term == g->term ? g->log.last.index : g->commit;
	struct wire_ack request = { .at = { entries_term(g, after), after } };
	uint8_t bytes[WIRE_ACK_BYTES];
	char inbox[WIRE_SUBJECT_MAX];

	/* Do not campaign before reaching the leader's commit index: an old part of the log may
	 * name so few members that we could elect ourselves. */
	if (g->doubt && a->commit > g->floor) {
		g->floor = a->commit;
		state_write(g);
	}
	follower_end_catchup(g);
	g->catchup.token = host_token(g->host);
	g->catchup.target = end_of(a).index;
	g->catchup.progress_at = g->host->now;
	host_send(g, to, host_subject(g, CHANNEL_CATCHUP, g->catchup.token, inbox),
	    encode_ack(g, to, request, bytes));
}

static bool
decode_from_leader(const struct raft *g, const struct raft_message *m, struct wire_append *a)
{
	return (g->role == RAFT_FOLLOWER && g->leader != 0 &&
	    wire_append_decode(m->payload, a) == 0 && a->sender_term == g->term);
}

void
follower_catchup(struct raft *g, uint64_t token, const struct raft_message *m)
{
	struct raft_arrival arrival = { .channel = CHANNEL_CATCHUP, .token = token, .reply = m->reply };

	if (decode_from_leader(g, m, &arrival.append))
		receive(g, &arrival);
}

static void
take_catchup(struct raft *g, uint64_t token, const struct wire_append *a, struct str reply)
{
	struct raft_snapshot *s;
	uint64_t reached;

	if (snapshot_receive(a, &s)) {
		if (s != NULL)
			snapshot_catch_up(g, s);
		reached = a->previous.index;
	} else if (!space_awaits_snapshot(g) && store(g, a)) {
		reached = end_of(a).index;
		if (str_starts(reply, STR("$NRG.CP.")))
			acknowledge(g, reply, end_of(a), ACK_STORED);
	} else {
		return;
	}
	host_arm(g, ELECTION_MS, ELECTION_JITTER_MS);
	g->catchup.progress_at = g->host->now;
	if (token == g->catchup.token && reached >= g->catchup.target)
		g->catchup.target = 0;
}

/* Asks the leader for its snapshot, at most once per ASK_AGAIN_MS.  Nothing else can shorten the
 * log while natsd-js is not applying entries. */
static void
ask_snapshot(struct raft *g, struct str to)
{
	uint64_t beyond = g->incomplete ? g->snapshot->at.index : g->log.last.index;
	struct wire_ack request = { { g->term, beyond }, g->host->id, ACK_SNAPSHOT };
	uint8_t bytes[WIRE_ACK_BYTES];
	char inbox[WIRE_SUBJECT_MAX];

	if (to.n == 0 || is_within(g, g->catchup.snapshot_asked, ASK_AGAIN_MS))
		return;
	g->catchup.snapshot_asked = g->host->now;
	host_send(g, to, host_subject(g, CHANNEL_SNAPSHOT, 0, inbox),
	    wire_ack_encode(bytes, &request));
}

/* Handles the snapshot that the leader sends in reply to ask_snapshot().  If natsd-js has yet to
 * fetch the messages of an earlier snapshot (`incomplete`), the new one is installed even if our
 * log has its entries.  Dropping them is safe, since the group does not rely on such a member to
 * keep messages. */
void
follower_snapshot(struct raft *g, const struct raft_message *m)
{
	struct raft_snapshot *s;
	struct wire_append a;

	if (!decode_from_leader(g, m, &a) || !snapshot_receive(&a, &s) || s == NULL)
		return;
	if (g->incomplete)
		compaction_install_from_leader(g, s);
	else
		snapshot_catch_up(g, s);
}

/* ---- broadcasts ---- */

static void
follow(struct raft *g, const struct raft_peer *leader, const struct wire_append *a)
{
	if (a->sender_term > g->term || a->leader != g->leader) {
		election_follow(g, a->sender_term);
		g->leader = a->leader;
		g->leader_since = g->host->now;
		g->term_start = end_of(a).index;
		g->election.attempts = 0;
		FOR_PEERS(p, g)
			p->refutes = false;
		/* Let the new leader check that its log continues ours.  We ask before any catch-up
		 * request, so that the answer arrives before a snapshot. */
		lineage_request_check(g, leader);
	}
	/* Record the leader as our vote.  If we lose the log, that tells whose entries we had, and
	 * prevents another vote in this term. */
	if (g->vote != g->leader) {
		g->vote = g->leader;
		state_write(g);
	}
	if (a->commit != g->leader_commit) {
		g->leader_commit = a->commit;
		g->leader_commit_at = g->host->now;
	}
	members_prune(g);
	g->election.presume_consent_from = g->host->now + ELECTION_MS;
	host_arm(g, ELECTION_MS, ELECTION_JITTER_MS);
}

/*
 * After an append was skipped for lack of space: advances the commit index, so that natsd-js can
 * compact.  Also asks for the leader's snapshot, since natsd-js cannot compact if its store is full
 * or the log ends inside a batch.
 */
static void
shorten_log(struct raft *g, const struct wire_append *skipped, struct str leader)
{
	if (g->log.last.term == g->term)
		g->commit = MAX(g->commit, MIN(skipped->commit, g->log.last.index));
	if (skipped->commit > g->log.last.index)
		ask_snapshot(g, leader);
}

void
follower_append(struct raft *g, const struct raft_message *m)
{
	struct wire_subject reply = { .token = 0 };
	bool native = m->reply.n == 0 || (wire_subject_decode(m->reply, &reply) == 0 && reply.channel == CHANNEL_ACK);
	uint64_t lag = native ? reply.token >> ROUND_BITS : 0;
	struct raft_peer *leader;
	struct wire_append a;

	if (wire_append_decode(m->payload, &a) != 0 || (g->mode.open && !history_admits_append(g, &a)))
		return;
	if (a.sender_term < g->term) {
		acknowledge(g, m->reply, (struct wire_point){ g->term, g->log.last.index }, 0);
		return;
	}
	if ((leader = members_hear(g, a.leader)) == NULL)
		return;
	if (native)
		remote_heard(g->host, leader->remote);
	follow(g, leader, &a);
	if (lag < MIN(LAG_UNKNOWN, a.commit))
		compaction_secure(g, a.commit - lag);
	receive(g, &(struct raft_arrival){ .channel = CHANNEL_APPEND, .append = a, .reply = m->reply, .native = native });
}

static void
take_broadcast(struct raft *g, const struct wire_append *a, struct str reply, bool native)
{
	struct raft_peer *leader = members_find(g, g->leader);

	if (space_skips(g, a)) {
		shorten_log(g, a, reply);
		return;
	}
	/* While natsd-js is still fetching the messages that our snapshot covers, only a newer
	 * snapshot from the leader can shorten our log.  Ask for one when the log is half full,
	 * since a full log may make the leader hold back new messages. */
	if (g->incomplete && space_is_half_used(g))
		ask_snapshot(g, reply);
	if (!store(g, a)) {
		if (!g->diverged && reply.n > 0 && !catchup_is_running(g, leader, native))
			ask_catchup(g, a, reply);
		return;
	}
	/* The append ends before our commit index: either it was delayed, or the leader lacks
	 * committed entries.  To find out which, ask a natsd leader where its log ends. */
	if (end_of(a).index < g->commit) {
		if (native)
			remote_signal(g, leader, (struct wire_signal){ .type = SIGNAL_END_ASK, .value = g->commit });
		return;
	}
	follower_end_catchup(g);
	/* A natsd leader tells us when we have recovered all lost entries.  A nats-server does not,
	 * so having caught up must suffice. */
	if (g->doubt && !native)
		follower_end_doubt(g);
	end_doubt_if_refilled(g, leader);
	acknowledge(g, reply, end_of(a), ACK_STORED);
	if (a->control)
		transfer_received(g, a);
}

void
follower_take(struct raft *g, const struct raft_arrival *arrival)
{
	if (arrival->channel == CHANNEL_CATCHUP)
		take_catchup(g, arrival->token, &arrival->append, arrival->reply);
	else
		take_broadcast(g, &arrival->append, arrival->reply, arrival->native);
}

/* ---- natsd-only messages from the leader ---- */

void
follower_wake(struct raft *g)
{
	struct raft_peer *leader = members_find(g, g->leader);

	if (!g->asleep || leader == NULL)
		return;
	leader->heard = raft_heard(g, leader);
	host_arm(g, ELECTION_MS, ELECTION_JITTER_MS);
	remote_signal(g, leader, (struct wire_signal){ .type = SIGNAL_WAKE });
}

static void
fall_asleep(struct raft *g, uint64_t last)
{
	if (g->log.last.term != g->term || g->log.last.index != last || g->doubt)
		return;
	g->commit = last;
	/* Allow compaction up to index `last`.  No member still needs those entries, since a leader
	 * lets an idle group sleep only when all members have them. */
	compaction_secure(g, last);
	state_write_commit(g);
	wheel_stop(g->host->timers, &g->timer);
	g->asleep = true;
}

void
follower_signal(struct raft *g, struct raft_peer *leader, const struct wire_signal *s)
{
	bool held = entries_have(g, (struct wire_point){ s->term, s->index });

	switch (s->type) {
	case SIGNAL_SLEEP:
		fall_asleep(g, s->index);
		break;
	case SIGNAL_RESIGN:
		blockage_cut(g, (struct wire_point){ s->value, s->index });
		election_leader_lost(g);
		break;
	case SIGNAL_DOUBT:
		if (!held && !g->doubt) {
			raft_mark_data_loss(g);
			state_write(g);
		}
		break;
	case SIGNAL_VOUCH:
		if (held && g->doubt)
			follower_end_doubt(g);
		break;
	case SIGNAL_END:
		if (s->index < s->value && s->value <= g->commit) {
			diverge(g);
		} else if (s->value == g->loss.token && g->loss.end.term != s->term) {
			g->loss.end = (struct wire_point){ s->term, s->index };
			end_doubt_if_refilled(g, leader);
		}
		break;
	case SIGNAL_SAME_LINEAGE:
		g->log_continuity.term = g->term;
		break;
	case SIGNAL_FORKED:
		diverge(g);
		break;
	case SIGNAL_CHUNK:
		snapshot_receive_chunk(g, leader, s);
		break;
	default:
		break;
	}
}
