/* Creating, saving, restoring, starting and stopping a group.  Record layouts: ../log/FORMAT. */
#include "config.h"

#include "common/base/checksum.h"
#include "natsd-raft/core/raft_priv.h"

#define STATE_BYTES 33u
#define READS_MAX ((size_t)4 << 20)
#define FIRST_ELECTION_MS 1500 /* delay that lets a new group's preferred leader campaign first */

enum { STATE_DOUBT = 1, STATE_SUSPENDED = 2, STATE_TERM_SURE = 4, STATE_INCOMPLETE = 8 };

uint64_t
raft_key(struct str name)
{
	return (XXH3_64bits(name.p, name.n));
}

struct raft *
raft_new(struct raft_host *h, struct str name, void *owner)
{
	struct raft *g = must_alloc(sizeof(*g) + name.n + 1);

	g->host = h;
	g->owner = owner;
	g->lead.reads = BUF_INIT(READS_MAX);
	g->peers = g->self = must_alloc(sizeof(*g->self));
	g->self->id = h->id;
	memcpy(g->name, name.p, name.n);
	return (g);
}

static void
detach(struct raft *g)
{
	if (g->started)
		id_table_remove(&g->host->groups, raft_key(str_of(g->name)));
	if (g->touched)
		TAILQ_REMOVE(&g->host->touched, g, touched_link);
	if (g->host->open_group == g)
		g->host->open_group = NULL;
	g->started = g->touched = false;
	wheel_stop(g->host->timers, &g->timer);
}

void
raft_free(struct raft *g)
{
	if (g == NULL)
		return;
	detach(g);
	if (g->unsynced)
		TAILQ_REMOVE(&g->host->unsynced, g, unsynced_link);
	leader_end(g);
	follower_end_catchup(g);
	raft_forget(g);
	members_free(g);
	free(g);
}

void
raft_create(struct raft *g, const struct wire_members *members, bool doubt)
{
	uint8_t bytes[WIRE_MEMBERS_BYTES];
	struct wire_point start = { 0, 0 };

	g->doubt = doubt || g->term > 0;
	if (g->term == 0)
		g->term_unsure = doubt;
	snapshot_adopt(g, snapshot_new(start, wire_members_encode(bytes, members), STR_NONE));
}

/* ---- writing ---- */

static struct str
encode_state(struct raft *g)
{
	struct wr out = host_scratch(g->host, STATE_BYTES);

	g->saved_commit = g->commit;
	wr_u64(&out, g->term);
	wr_u64(&out, g->vote);
	wr_u64(&out, g->commit);
	wr_u64(&out, g->floor);
	wr_u8(&out, (uint8_t)((g->doubt ? STATE_DOUBT : 0) | (g->suspended ? STATE_SUSPENDED : 0) |
	    (g->doubt && !g->term_unsure ? STATE_TERM_SURE : 0) | (g->incomplete ? STATE_INCOMPLETE : 0)));
	return (bytes_of(out.start, STATE_BYTES));
}

static void
write_unawaited(struct raft *g, uint16_t type, struct str record)
{
	(void)g->host->env->write(g->host->ctx, g, type, record);
}

void
state_write(struct raft *g)
{
	(void)host_write(g, RAFT_RECORD_STATE, encode_state(g));
}

void
state_write_cut(struct raft *g)
{
	uint8_t record[STATE_BYTES + sizeof(uint64_t)];
	struct wr out = wr_of(record, sizeof(record));

	wr_bytes(&out, encode_state(g).p, STATE_BYTES);
	wr_u64(&out, g->log.last.index + 1);
	(void)host_write(g, RAFT_RECORD_STATE, bytes_of(record, sizeof(record)));
}

void
state_write_commit(struct raft *g)
{
	if (g->commit > g->saved_commit)
		write_unawaited(g, RAFT_RECORD_STATE, encode_state(g));
}

void
raft_save(struct raft *g)
{
	const struct raft_snapshot *s = g->snapshot;
	const struct raft_entry *e;

	if (s != NULL) {
		write_unawaited(g, RAFT_RECORD_SNAPSHOT, bytes_of(s->bytes, s->size));
		for (uint64_t i = s->at.index + 1; (e = raft_entry(g, i)) != NULL; i++)
			write_unawaited(g, RAFT_RECORD_ENTRY, bytes_of(e->bytes, e->size));
	}
	raft_save_state(g);
}

void
raft_save_state(struct raft *g)
{
	write_unawaited(g, RAFT_RECORD_STATE, encode_state(g));
}

/* ---- restoring ---- */

int
raft_restore_state(struct raft *g, struct str record, bool has_gap)
{
	struct rd in = rd_of(record.p, record.n);
	uint64_t term = rd_u64(&in), vote = rd_u64(&in), commit = rd_u64(&in), least = rd_u64(&in);
	uint8_t flags = rd_u8(&in);
	uint64_t cut = rd_left(&in) >= sizeof(cut) ? rd_u64(&in) : 0;

	if (in.short_ || term > WIRE_NUMBER_MAX || (has_gap ? term < g->term : commit > g->log.last.index))
		return (-1);
	g->term = term;
	g->vote = vote;
	g->term_unsure = (flags & (STATE_DOUBT | STATE_TERM_SURE)) == STATE_DOUBT;
	if (has_gap)
		return (0);
	g->saved_commit = g->commit = MAX(g->commit, commit);
	if (cut > g->commit && cut <= g->log.last.index)
		entries_truncate(g, cut - 1);
	g->floor = least;
	g->doubt = (flags & STATE_DOUBT) != 0;
	g->suspended = (flags & STATE_SUSPENDED) != 0;
	g->incomplete = (flags & STATE_INCOMPLETE) != 0;
	return (0);
}

static int
restore_entry(struct raft *g, struct str record)
{
	struct wire_append a;

	if (wire_append_decode(record, &a) != 0 || a.previous.index < g->commit ||
	    !entries_have(g, a.previous))
		return (-1);
	entries_truncate(g, a.previous.index);
	entries_append(g, entries_copy(&a));
	g->commit = MAX(g->commit, MIN(a.commit, a.previous.index));
	return (0);
}

static int
restore_snapshot(struct raft *g, struct str record)
{
	struct raft_snapshot *s = snapshot_decode(record);

	if (s == NULL || (g->snapshot != NULL && (s->at.index < g->snapshot->at.index ||
	    (s->at.index <= g->commit && !entries_have(g, s->at))))) {
		snapshot_release(s);
		return (-1);
	}
	snapshot_adopt(g, s);
	return (0);
}

int
raft_restore(struct raft *g, uint16_t type, struct str record)
{
	if (type == RAFT_RECORD_SNAPSHOT)
		return (restore_snapshot(g, record));
	if (g->snapshot == NULL)
		return (-1);
	if (type == RAFT_RECORD_ENTRY)
		return (restore_entry(g, record));
	return (type == RAFT_RECORD_STATE ? raft_restore_state(g, record, false) : -1);
}

void
raft_forget(struct raft *g)
{
	g->commit = g->saved_commit = g->floor = 0;
	entries_reset(g, (struct wire_point){ 0, 0 });
	snapshot_drop(g);
	compaction_forget(g);
	g->doubt = true;
	/* The terms of an abandoned meta group mean nothing in the one that we join. */
	g->term_unsure |= g->history.abandoned;
	g->history = (struct raft_history){ .id = 0 };
	g->log_continuity.term = g->log_continuity.snapshot = 0;
	g->suspended = g->diverged = g->log_elsewhere = false;
}

void
raft_mark_data_loss(struct raft *g)
{
	g->doubt = g->term_unsure = true;
	g->suspended = false;
}

void
raft_record_data_loss(struct raft *g)
{
	if (g->started) {
		follower_wake(g);
		election_follow(g, g->term);
	}
	raft_mark_data_loss(g);
	state_write(g);
}

/* ---- starting and stopping ---- */

void
raft_suspend(struct raft *g)
{
	if (g->role == RAFT_LEADER) {
		/* Append the waiting proposals for which there is room.  natsd-js proposes the rest
		 * again after the restart. */
		leader_append_fitting(g);
		leader_flush(g);
	}
	if (g->lead.successor != 0)
		raft_resign(g);
	g->suspended = g->role == RAFT_LEADER;
	state_write(g);
}

void
raft_interrupted(struct raft *g)
{
	g->suspended = false;
}

static void
assign_mode(struct raft *g, struct raft_mode mode)
{
	size_t bytes = g->log.bytes + (g->snapshot == NULL ? 0 : g->snapshot->size);

	g->host->file_bytes -= on_disk(g, bytes);
	g->mode = mode;
	g->host->file_bytes += on_disk(g, bytes);
}

void
raft_start(struct raft *g, struct raft_mode mode)
{
	bool leading = g->suspended && !mode.observer;

	must(id_table_put(&g->host->groups, raft_key(str_of(g->name)), g));
	g->started = true;
	g->suspended = false;
	assign_mode(g, mode);
	if (mode.open) {
		g->host->account = mode.account;
		g->host->open_group = g;
	}
	g->election.presume_consent_from = g->host->now + ELECTION_MS;
	g->loss.term = g->term;
	g->loss.leader = g->vote;
	g->loss.token = host_token(g->host);
	entries_synced(g);
	raft_touch(g);
	if (leading) {
		leader_begin(g);
		return;
	}
	remote_signal_all(g, (struct wire_signal){ .type = SIGNAL_WAKE });
	host_arm(g, FIRST_ELECTION_MS, FIRST_ELECTION_MS);
	if (g->vote == g->host->id || g->size == 1)
		raft_campaign(g);
	else if (g->term > 0 || mode.open)
		election_soon(g);
}

void
raft_stop(struct raft *g)
{
	if (!g->started)
		return;
	raft_resign(g);
	follower_wake(g);
	election_follow(g, g->term);
	state_write_commit(g);
	detach(g);
}

void
raft_set_mode(struct raft *g, struct raft_mode mode)
{
	bool promoted = g->mode.observer && !mode.observer;

	assign_mode(g, mode);
	raft_touch(g);
	if (g->role == RAFT_LEADER && mode.observer)
		raft_transfer(g, 0);
	else if (g->role == RAFT_CANDIDATE && mode.observer)
		election_follow(g, g->term);
	else if (promoted && g->leader == 0)
		election_soon(g);
}
