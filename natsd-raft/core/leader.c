/*
 * Leading: batches proposals into entries, broadcasts them while our own disk syncs, and commits
 * what a quorum holds durably.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define BATCH_BYTES (256u << 10)
#define BATCH_ITEMS 4096u
/* How long the leader may put off telling followers of a new commit index, if they do not need the
 * entries urgently.  After COMMIT_NOTICE_DELAY_BYTES of such proposals, it tells them without this
 * delay. */
#define COMMIT_NOTICE_DELAY_MS 20
#define COMMIT_NOTICE_DELAY_BYTES (64u << 10)
#define TELL_AT_TIMEOUT INT64_MAX

void
leader_begin(struct raft *g)
{
	struct wire_members members;

	g->role = RAFT_LEADER;
	g->leader = g->host->id;
	g->leader_since = g->host->now;
	g->term_start = g->log.last.index + 1;
	g->election.token = 0;
	g->election.attempts = 0;
	g->lead.first_round = g->lead.round = host_token(g->host);
	g->lead.commit = (struct raft_commit_notice){ .shown = g->commit };
	if (g->host->env->elected != NULL)
		g->host->env->elected(g->host->ctx, g);
	if (g->doubt)
		follower_end_doubt(g);
	members_now(g, &members);
	FOR_PEERS(p, g) {
		p->goal = g->term_start;
		if (members_not_all_known(g) && (p == g->self || p->vote != SUPPORT_NONE))
			wire_members_add(&members, p->id);
	}
	/* Take back our uncommitted removal, since the members that would remain may have lost their copies in memory. */
	if (g->mode.in_memory && g->election.won_in_doubt)
		wire_members_add(&members, g->host->id);
	members.size = MAX(members.size, members.count);
	if (g->mode.open && g->log.last.index == 0)
		members.history = history_new_identity(g);
	lineage_extend(g, &members.lineage);
	host_arm(g, HEARTBEAT_MS, 0);
	members_announce(g, &members);
}

void
leader_end(struct raft *g)
{
	FOR_PEERS(p, g) {
		feed_end(p);
		p->match = p->complete = p->round = p->vouch_round = p->refusal.index = 0;
		p->doubt = false;
		p->lacks = RESOURCE_NONE;
	}
	g->lead.shortage.resource = RESOURCE_NONE;
	g->lead.congested_at = 0;
	g->lead.snapshot_wanted = false;
	backlog_discard(g);
	free(g->lead.batch);
	g->lead.batch = NULL;
	g->lead.successor = 0;
	raft_forget_reads(g);
}

/* ---- sending ---- */

static void
end_sleep(struct raft *g)
{
	raft_touch(g);
	if (!g->asleep)
		return;
	FOR_PEERS(p, g)
		p->heard = raft_heard(g, p);
	host_arm(g, HEARTBEAT_MS, 0);
}

void
leader_wake(struct raft *g)
{
	end_sleep(g);
	g->lead.heartbeat_due = g->lead.busy = true;
}

static void
write_head(const struct raft *g, uint8_t *to, uint16_t count)
{
	struct wr out = wr_of(to, WIRE_APPEND_HEAD);

	wire_append_head(&out, &(struct wire_append){ .leader = g->host->id, .term = g->term,
	    .commit = g->lead.commit.shown, .previous = g->log.last, .count = count });
}

static void
broadcast(struct raft *g, struct str append, bool want_acks)
{
	uint64_t commit = g->lead.commit.shown, lag = MIN(commit - MIN(g->secured, commit), LAG_UNKNOWN);
	char subject[WIRE_SUBJECT_MAX], reply[WIRE_SUBJECT_MAX];

	if (g->mode.open)
		append = history_add_credentials(g, append);
	host_send(g, host_subject(g, CHANNEL_APPEND, 0, subject),
	    want_acks || lag > 0 ? host_subject(g, CHANNEL_ACK, lag << ROUND_BITS | g->lead.round, reply) : STR_NONE, append);
	g->lead.commit.sent = commit;
	g->lead.heartbeat_due = false;
}

/* Whether every server that may receive the group's broadcasts is known to be up and to run natsd,
 * not nats-server.  Never true for the meta group, which any server may join. */
static bool
all_peers_run_natsd(const struct raft *g)
{
	FOR_PEERS(p, g)
		if (p != g->self && !remote_is_up(p))
			return (false);
	return (!g->mode.open && !g->host->mixed);
}

/* A heartbeat that only announces a commit needs no reply.  It still gets a reply subject if a
 * nats-server may be listening, since that always replies. */
static void
send_heartbeat(struct raft *g)
{
	uint8_t bytes[WIRE_APPEND_HEAD + 1] = { 0 };

	write_head(g, bytes, 0);
	broadcast(g, bytes_of(bytes, sizeof(bytes)), g->lead.heartbeat_due || !all_peers_run_natsd(g));
}

void
leader_send(struct raft *g, struct raft_entry *e, uint16_t count)
{
	g->lead.busy = true;
	write_head(g, e->bytes, count);
	broadcast(g, bytes_of(e->bytes, e->size), true);
	entries_store(g, e);
}

/* Makes one log entry of the collected proposals, and sends it.  If the disk cannot take the entry
 * yet, it is queued instead. */
static void
close_batch(struct raft *g)
{
	struct raft_entry *e = g->lead.batch;
	struct wire_append a;

	if (e == NULL)
		return;
	g->lead.batch = NULL;
	e = must_have(realloc(e, sizeof(*e) + e->size + 1));
	e->bytes[e->size++] = 0;
	a = (struct wire_append){ .term = g->term, .count = g->lead.batch_count, .items = raft_entry_items(e), .control = e->control };
	if (backlog_lets_pass(g, &a)) {
		leader_send(g, e, a.count);
		return;
	}
	backlog_add(g, &(struct raft_arrival){ .channel = CHANNEL_PROPOSE, .append = a });
	free(e);
}

void
leader_append_pending(struct raft *g)
{
	close_batch(g);
	while (g->backlog.count > 0)
		backlog_release_first(g);
}

void
leader_append_fitting(struct raft *g)
{
	close_batch(g);
	backlog_release_fitting(g);
	backlog_discard(g);
}

uint64_t
raft_last_accepted(const struct raft *g)
{
	return (g->log.last.index + (g->role == RAFT_LEADER ? g->backlog.count + (g->lead.batch != NULL) : 0));
}

static void
batch_add(struct raft *g, const struct wire_item *item)
{
	size_t n = GROUP_ITEM_HEAD + item->data.n;
	struct raft_entry *e = g->lead.batch;
	struct wr out;

	if (e == NULL) {
		end_sleep(g);
		g->lead.batch_count = 0;
		g->lead.batch_room = WIRE_APPEND_HEAD + n + 1;
		e = must_have(malloc(sizeof(*e) + g->lead.batch_room));
		*e = (struct raft_entry){ .term = g->term, .size = WIRE_APPEND_HEAD };
	} else if (e->size + n > g->lead.batch_room) {
		g->lead.batch_room = 2 * (size_t)e->size + n;
		e = must_have(realloc(e, sizeof(*e) + g->lead.batch_room));
	}
	out = wr_of(e->bytes + e->size, n);
	wire_item_encode(&out, item);
	e->size += (uint32_t)n;
	e->control |= item->type >= ITEM_MEMBERS && item->type <= ITEM_TRANSFER;
	g->lead.batch = e;
	g->lead.batch_count++;
	g->lead.commit.awaited = raft_last_accepted(g);
}

void
leader_append(struct raft *g, const struct wire_item *item)
{
	leader_append_pending(g);
	batch_add(g, item);
	leader_append_pending(g);
}

uint64_t
raft_propose(struct raft *g, const struct wire_item *item)
{
	if (g->role != RAFT_LEADER || g->lead.successor != 0)
		return (0);
	if (g->log.bytes > LOG_BYTES_LEAD) {
		raft_resign(g);
		return (0);
	}
	if (item->type != ITEM_NORMAL) {
		leader_append(g, item);
		return (g->log.last.index);
	}
	if (g->lead.batch != NULL && (g->lead.batch->size + item->data.n > BATCH_BYTES ||
	    g->lead.batch_count == BATCH_ITEMS))
		close_batch(g);
	batch_add(g, item);
	return (raft_last_accepted(g));
}

uint64_t
raft_propose_unawaited(struct raft *g, const struct wire_item *item)
{
	uint64_t awaited = g->lead.commit.awaited, index = raft_propose(g, item);

	if ((g->lead.commit.bytes += item->data.n) < COMMIT_NOTICE_DELAY_BYTES)
		g->lead.commit.awaited = awaited;
	else
		g->lead.commit.bytes = 0;
	return (index);
}

void
leader_forwarded(struct raft *g, enum wire_channel channel, const struct raft_message *m)
{
	bool accepted;

	if (g->role != RAFT_LEADER || g->commit < g->term_start)
		return;
	if (channel == CHANNEL_REMOVE)
		accepted = raft_remove(g, peer_of_text(m->payload)) == NULL;
	else
		accepted = raft_propose(g, &(struct wire_item){ ITEM_NORMAL, m->payload }) != 0;
	if (accepted)
		host_send(g, m->reply, STR_NONE, STR_NONE);
}

/* ---- committing ---- */

enum raft_support
leader_weight(const struct raft *g, const struct raft_peer *p)
{
	return (p != g->self && p->doubt ? SUPPORT_DOUBTFUL : SUPPORT_FULL);
}

static enum raft_support
holds(const struct raft *g, const struct raft_peer *p, uint64_t index)
{
	return (p->match >= index ? leader_weight(g, p) : SUPPORT_NONE);
}

/* Decides when the followers learn the commit index.  Commits that no reader awaits and that follow
 * each other closely are announced together by a timer, and so applied in one batch. */
static void
schedule_commit_notice(struct raft *g)
{
	struct raft_commit_notice *t = &g->lead.commit;

	if (t->shown == g->commit)
		return;
	if (t->shown < t->awaited || g->host->now >= t->next_at) {
		t->shown = g->commit;
		t->next_at = MAX(t->next_at, g->host->now + COMMIT_NOTICE_DELAY_MS);
	} else if (t->next_at != TELL_AT_TIMEOUT) {
		t->next_at = TELL_AT_TIMEOUT;
		host_arm(g, COMMIT_NOTICE_DELAY_MS, 0);
	}
}

/* Raises the commit index to the last entry of the current term that a quorum has stored.  Entries
 * of earlier terms commit only together with such an entry. */
static void
advance_commit(struct raft *g)
{
	entries_synced(g);
	g->self->match = g->log.durable;
	FOR_PEERS(p, g)
		if (p->match > g->commit && entries_term(g, p->match) == g->term &&
		    members_agree(g, holds, p->match))
			g->commit = p->match;
	compaction_review(g);
	schedule_commit_notice(g);
}

static void
admit_newcomers(struct raft *g)
{
	FOR_PEERS(p, g)
		if (!p->member && p != g->self && raft_is_current(g, p) &&
		    !is_within(g, p->removed, QUARANTINE_MS))
			(void)raft_add(g, p->id);
}

void
leader_flush(struct raft *g)
{
	advance_commit(g);
	confirm_flush(g);
	space_update_shortage(g);
	/* A new entry would wait for the sync in progress, so it may as well grow until then. */
	if ((g->log.durable == g->log.last.index && g->backlog.count == 0) || g->lead.successor != 0)
		close_batch(g);
	/* Our disk has failed and we are handing over: send the waiting entries, which the
	 * followers can still commit. */
	if (g->host->disk_failed && g->lead.successor != 0)
		leader_append_pending(g);
	if (g->mode.open) {
		admit_newcomers(g);
		history_ensure_identity(g);
	}
	/* With a quorum of one, no reply or sync may come to trigger the commit. */
	if (raft_quorum(g) == 1)
		advance_commit(g);
	if (g->lead.heartbeat_due || g->lead.commit.shown > g->lead.commit.sent)
		send_heartbeat(g);
	if (!g->self->member && raft_applicable(g) >= g->change_index)
		raft_resign(g);
	else if (g->lead.successor != 0)
		transfer_continue(g);
}

/* ---- replies ---- */

static void
catchup_asked(struct raft *g, struct raft_peer *p, const struct wire_ack *ack, struct str inbox)
{
	if (ack->at.index < p->match) {
		remote_signal(g, p,
		    (struct wire_signal){ .type = SIGNAL_DOUBT, .index = p->match });
		p->match = p->complete = 0;
	}
	p->goal = g->log.last.index;
	end_sleep(g);
	feed_begin(g, p, ack->at, inbox);
	blockage_note_catchup(g, p, ack->at.index);
}

static void
peer_replied(struct raft *g, struct raft_peer *p, const struct wire_ack *ack, struct str inbox)
{
	bool stored = (ack->flags & ACK_STORED) != 0;

	if (stored)
		p->lacks = (ack->flags & ACK_OVERFULL) == 0 ? RESOURCE_NONE : (ack->flags & ACK_MEMORY) != 0 ? RESOURCE_MEMORY : RESOURCE_DISK;
	if ((ack->flags & ACK_DOUBT) == 0)
		p->doubt = false;
	else if (!p->doubt || !stored)
		confirm_doubt(g, p);
	if (!stored) {
		catchup_asked(g, p, ack, inbox);
	} else if (ack->at.term == g->term) {
		p->match = MAX(p->match, ack->at.index);
		p->complete = (ack->flags & ACK_INCOMPLETE) != 0 ? 0 : MAX(p->complete, ack->at.index);
	}
}

void
leader_ack(struct raft *g, uint64_t token, const struct raft_message *m)
{
	uint64_t round = token & ~(LAG_UNKNOWN << ROUND_BITS);
	struct wire_ack ack;
	struct raft_peer *p;

	if (g->role != RAFT_LEADER || wire_ack_decode(m->payload, &ack) != 0)
		return;
	if ((ack.flags & ACK_STORED) == 0 && m->reply.n == 0) {
		if (ack.at.term > g->term)
			election_follow(g, ack.at.term);
		return;
	}
	if (round < g->lead.first_round || round > g->lead.round ||
	    ack.at.index > g->log.last.index || (p = members_hear(g, ack.from)) == NULL)
		return;
	if (ack.flags != ACK_SNAPSHOT) {
		p->round = MAX(p->round, round);
		peer_replied(g, p, &ack, m->reply);
	} else if (ack.at.term == g->term) {
		g->lead.snapshot_wanted = g->snapshot->at.index < g->commit;
		if (ack.at.index < g->snapshot->at.index)
			snapshot_send(g, m->reply);
	}
}

/* ---- once a second ---- */

/*
 * How a peer counts in the leader's check that it still reaches a quorum.  The peer must have been
 * heard within QUORUM_MS, unless the leader is newer than that.  A peer that may have lost data is
 * discounted as for commits, because a leader that cannot commit must step down.
 */
static enum raft_support
is_reachable(const struct raft *g, const struct raft_peer *p, uint64_t unused)
{
	int64_t heard = raft_heard(g, p);

	(void)unused;
	if (is_within(g, g->leader_since, QUORUM_MS))
		return (SUPPORT_FULL);
	return (is_within(g, heard, QUORUM_MS) ? leader_weight(g, p) : SUPPORT_NONE);
}

/* Whether an idle group may stop its heartbeats.  Every peer must have answered the last one, and
 * have been sent the final commit index, since announcing that later would wake the peers. */
static bool
may_sleep(const struct raft *g)
{
	if (g->lead.busy || g->lead.commit.sent != g->log.last.index || g->lead.successor != 0 ||
	    is_within(g, g->lead.congested_at, RAFT_CONGESTION_MS))
		return (false);
	FOR_PEERS(p, g)
		if (p != g->self && (!p->member || p->lacks != RESOURCE_NONE || p->match != g->commit ||
		    p->round != g->lead.round || !raft_is_current(g, p)))
			return (false);
	return (!g->unsynced && all_peers_run_natsd(g));
}

void
leader_timeout(struct raft *g)
{
	if (!members_agree(g, is_reachable, 0) ||
	    (g->unsynced && !is_within(g, g->lead.synced_at, QUORUM_MS))) {
		election_follow(g, g->term);
		return;
	}
	FOR_PEERS(p, g)
		if (p->feed != NULL && !is_within(g, p->feed->active, RECENT_MS))
			feed_end(p);
	entries_trim(g);
	g->lead.commit.shown = g->commit;
	g->lead.commit.next_at = g->host->now + COMMIT_NOTICE_DELAY_MS;
	if (raft_last_accepted(g) == g->log.last.index && may_sleep(g)) {
		remote_signal_all(g,
		    (struct wire_signal){ .type = SIGNAL_SLEEP, .index = g->commit });
		state_write_commit(g);
		g->asleep = true;
		return;
	}
	g->lead.busy = false;
	g->lead.heartbeat_due = true;
	if (all_peers_run_natsd(g))
		g->lead.round++;
	host_arm(g, HEARTBEAT_MS, 0);
}
