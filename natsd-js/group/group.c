#include "config.h"

#include <sys/param.h>

#include <stdlib.h>

#include "natsd-js/group/group.h"
#include "natsd-js/stream/js_stream.h"

#define ITEM_STEPS     2u
#define OPEN_STEPS     32u
#define ENTRY_OVERHEAD 43u /* bytes of a log entry beside its items */
#define COMPACT_AGE_NS (120 * NS_PER_S)
/* Time until a Raft log that exceeds its share of the space for logs (log_share) is compacted. */
#define LARGE_AGE_NS (500 * NS_PER_MS)
/* Time until a Raft log is compacted that has grown to HUGE_SHARES times its share of the space for
 * logs. */
#define HUGE_AGE_NS (100 * NS_PER_MS)
#define HUGE_SHARES 4u
#define LOG_SHARE_MIN ((uint64_t)64 << 10)
/* The space that natsd-raft may use is divided by this to get the size at which logs are compacted.
 * The margin is needed because natsd-raft also keeps snapshots and the previous generation of its
 * journal. */
#define LOG_BUDGET_PART 8u
#define LOG_IDLE_PART 16u
#define TRIM_NS NS_PER_S
#define RETRY_NS NS_PER_S
#define POLL_NS (10 * NS_PER_MS) /* between the attempts of an item that has called group_poll */

static void on_apply(struct timer *), on_compaction(struct timer *);

/* ---- to natsd-raft ---- */

static void
send_frame(struct jetstream *js, struct frame_group f)
{
	if ((f.life = js->groups->raft_life) != 0)
		lane_tell_raft(js_memory_lane(js), &f);
}

/* Sends a command for this group to natsd-raft.  After a restart of natsd-raft, commands are
 * dropped until the group is reopened, just as if they had been sent to the old process. */
void
group_command(struct group *g, enum group_verb verb, uint64_t index, struct str data)
{
	if (g->raft_life == g->js->groups->raft_life)
		send_frame(g->js, (struct frame_group){ .verb = verb, .id = g->id, .term = g->status.term,
		    .index = index, .data = data });
}

void
group_delete(struct jetstream *js, struct str name)
{
	send_frame(js, (struct frame_group){ .verb = GROUP_DELETE, .data = name });
}

static uint64_t
lowest_id(const struct jetstream *js)
{
	return ((uint64_t)hub_life(js->hub) << GROUP_ID_LIFE_SHIFT);
}

void
group_prune(struct jetstream *js, struct str kept)
{
	send_frame(js, (struct frame_group){ .verb = GROUP_PRUNE, .index = lowest_id(js), .data = kept });
}

static void
send_open(struct group *g)
{
	char bytes[GROUP_OPEN_HEAD + GROUP_NAME_MAX + ACCOUNT_NAME_MAX + PEERS_BYTES], ids[PEERS_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));
	struct group_opening *o = &g->opening;
	struct groups *all = g->js->groups;

	TAILQ_REMOVE(&all->list, g, link);
	TAILQ_INSERT_TAIL(&all->list, g, link);
	g->raft_life = all->raft_life;
	g->known = g->sending = false;
	g->credit = g->compaction.sent = 0;
	g->compaction.taken = false;
	group_open_encode(&out, &(struct group_open){ str_of(o->name), o->account->name, o->traffic_account,
	    o->options | (g->copy_term != 0 ? GROUP_HAS_COPY : 0), o->size, peers_encode(&o->peers, ids) });
	send_frame(g->js, (struct frame_group){ .verb = GROUP_OPEN, .id = g->id, .term = g->copy_term, .index = g->received,
	    .data = { bytes, wr_len(&out) } });
	/* Clear the flags of a new group.  If the group is opened again and its log is empty,
	 * natsd-raft must treat the log as lost. */
	o->options &= ~(uint32_t)(GROUP_NEW | GROUP_PREFERRED);
}

/* Gives the group an id that was never used, since frames for its previous id, or for an id of an
 * earlier natsd-js, may still be on their way. */
static void
take_new_id(struct group *g)
{
	struct groups *all = g->js->groups;

	id_table_remove(&all->by_id, g->id);
	g->id = lowest_id(g->js) + ++all->opened;
	must(id_table_put(&all->by_id, g->id, g));
}

void
group_init(struct group *g, struct jetstream *js)
{
	*g = (struct group){ .js = js, .gate.publish = group_publish };
}

void
group_open(struct group *g, struct str name, const struct group_opening *o)
{
	g->opening = *o;
	str_terminate(g->opening.name, sizeof(g->opening.name), name);
	g->received = g->applied.index;
	g->opened_at = g->leader_changed_at = g->js->now;
	g->observer = (o->options & GROUP_OBSERVER) != 0;
	g->apply_timer.fire = on_apply;
	g->compaction.timer.fire = on_compaction;
	g->compaction.state = BUF_UNBOUNDED;
	g->committed.lingers = g->pending.lingers = true;
	TAILQ_INSERT_TAIL(&g->js->groups->list, g, link);
	take_new_id(g);
	if (g->js->groups->raft_life != 0)
		send_open(g);
}

void
group_close(struct group *g)
{
	if (g->id == 0)
		return;
	if (g->dirty.listed)
		(void)g->dirty.flush(&g->dirty);
	group_drop_proposals(g);
	id_table_remove(&g->js->groups->by_id, g->id);
	TAILQ_REMOVE(&g->js->groups->list, g, link);
	timer_stop(&g->lane->timers, &g->apply_timer);
	timer_stop(&g->lane->timers, &g->compaction.timer);
	fifo_free(&g->committed);
	buf_free(&g->pieces);
	buf_free(&g->compaction.state);
	free(g->peers);
	group_init(g, g->js);
}

void
group_observe(struct group *g, bool observer, bool abstains)
{
	uint32_t options = (g->opening.options & ~(uint32_t)GROUP_OBSERVER) | (abstains ? GROUP_OBSERVER : 0);

	if (g->id == 0 || (g->observer == observer && g->opening.options == options))
		return;
	g->observer = observer;
	g->opening.options = options;
	/* A replica that is leaving the group waits until the log is applied, unless it is an
	 * observer.  Wake it, since it may just have become one. */
	js_signal(g->js, WAIT_PEER);
	group_command(g, GROUP_OBSERVE, abstains, STR_NONE);
}

/* Updates the account that carries the group's traffic, and the member list that natsd-raft assumes
 * if it loses the log.  An outdated list is dangerous: if it named only this server, this server
 * could elect itself without the others. */
void
group_reassign(struct group *g, uint32_t traffic_account, const struct peers *peers, bool joined)
{
	struct group_opening *o = &g->opening;
	char ids[PEERS_BYTES];

	if (o->traffic_account != traffic_account) {
		o->traffic_account = traffic_account;
		take_new_id(g);
		send_open(g);
	}
	o->peers = *peers;
	o->size = peers->n;
	if (joined) {
		o->options &= ~(uint32_t)GROUP_JOINING;
		group_command(g, GROUP_JOINED, 0, peers_encode(peers, ids));
	}
}

/* ---- compaction ---- */

void
group_compact_soon(struct group *g)
{
	if (g->compaction.index == 0 && !g->compaction.unfinished)
		timer_advance(&g->lane->timers, &g->compaction.timer, g->js->now);
}

/* The compaction threshold: `usual`, but at most half of a configured limit.  The other half is for
 * entries that arrive until the snapshot is durable. */
static uint64_t
threshold(uint64_t usual, int64_t limit)
{
	return (limit > 0 && (uint64_t)limit / 2 < usual ? (uint64_t)limit / 2 : usual);
}

/* Each Raft group's equal share of the space for logs, in bytes.  A log that outgrows its share is
 * compacted after a much shorter delay than usual. */
static uint64_t
log_share(const struct group *g)
{
	const struct groups *all = g->js->groups;

	return (MAX(all->log_budget / LOG_IDLE_PART / MAX(all->by_id.count, 1), LOG_SHARE_MIN));
}

/* How long the compaction of the group's log may be put off, in ns.  A large log gets less time, so
 * that bursts of writes in many groups do not fill the space that all logs share. */
static uint64_t
longest_age(const struct group *g, uint64_t state_bytes)
{
	if (g->compaction.bytes >= HUGE_SHARES * log_share(g) + state_bytes)
		return (HUGE_AGE_NS);
	return (g->compaction.bytes >= log_share(g) + state_bytes ? LARGE_AGE_NS : COMPACT_AGE_NS);
}

/* Schedules the next snapshot.  Large states are written less often, so that the cost stays
 * proportional to the size of the log. */
static void
plan_compaction(struct group *g)
{
	const struct options *o = g->js->options;
	uint64_t state = 2 * g->compaction.last_size, bytes = MIN(g->compact_bytes, g->js->groups->log_budget) + state;

	if (g->compaction.entries == 0 && (g->compaction.taken || !(g->status.state & GROUP_WANTS_SNAPSHOT)))
		return;
	if ((g->status.state & GROUP_WANTS_SNAPSHOT) || g->compaction.entries >= threshold(g->compact_entries, o->raft_compact_count) ||
	    g->compaction.bytes >= threshold(bytes, o->raft_compact_size))
		group_compact_soon(g);
	else
		timer_advance(&g->lane->timers, &g->compaction.timer,
		    g->js->now + (int64_t)threshold(longest_age(g, state), o->raft_compact_age));
}

/* Writes a slice of the group's snapshot.  Applying entries pauses while a snapshot spans several
 * turns, and is woken here when such a snapshot ends.  It is not woken otherwise: applying
 * schedules snapshots, so the two would wake each other forever. */
static void
take_snapshot(struct group *g)
{
	bool has_held_up = g->compaction.unfinished;
	enum result r = RESULT_NONE;

	if (!g->compaction.unfinished)
		g->compaction.state.len = 0;
	if (g->compaction.unfinished || (g->applied.index != 0 && g->applied.items == 0))
		r = g->ops->snapshot(g, &g->compaction.state);
	if ((g->compaction.unfinished = is_unfinished(r)))
		timer_resume(&g->lane->timers, &g->compaction.timer, r, g->js->now);
	else if (has_held_up && fifo_size(&g->committed) > 0)
		group_wake(g);
	if (r != RESULT_OK || g->applied.index == 0)
		return;
	g->compaction.entries = g->compaction.bytes = 0;
	g->compaction.taken = true;
	g->compaction.last_size = g->compaction.state.len;
	g->compaction.index = g->applied.index;
	g->compaction.commit = g->lane->open;
	lane_hurry(g->lane);
	if (g->unsynced)
		g->compaction.cut = store_cut_soon(g->lane->store);
	else if (store_cuts(g->lane->store) < g->compaction.cut)
		(void)store_cut_soon(g->lane->store);
}

/* Sends the snapshot to natsd-raft, which then truncates the log.  So this first waits until the
 * store holds durably what the snapshot describes. */
static enum result
send_snapshot(struct group *g)
{
	size_t most = group_piece_bytes(g->js->options->ring_bytes), *sent = &g->compaction.sent;
	struct str state = buf_str(&g->compaction.state);

	if (g->lane->durable < g->compaction.commit || store_cuts(g->lane->store) < g->compaction.cut ||
	    !lane_has_room(js_memory_lane(g->js), 0))
		return (WAIT_ROOM);
	if (state.n > most) {
		struct str piece = { state.p + *sent, state.n - *sent < most ? state.n - *sent : most };

		STEPS_UNIT(group_command(g, GROUP_STATE_PIECE, *sent, piece));
		if ((*sent += piece.n) < state.n)
			return (RESULT_AGAIN);
	}
	STEPS_UNIT(group_command(g, GROUP_COMPACT, g->compaction.index, state.n > most ? STR_NONE : state));
	*sent = 0;
	return (RESULT_OK);
}

static void
on_compaction(struct timer *t)
{
	struct group *g = OWNER_OF(t, struct group, compaction.timer);
	enum result result;

	if (g->compaction.index == 0)
		take_snapshot(g);
	/* No snapshot was taken.  Normally the next applied entry schedules another attempt.  If
	 * natsd-raft wants a snapshot, its log may be too full for more entries, so retry by
	 * timer. */
	if (g->compaction.index == 0) {
		if ((g->status.state & GROUP_WANTS_SNAPSHOT) && !g->compaction.unfinished)
			timer_advance(&g->lane->timers, t, g->js->now + RETRY_NS);
		return;
	}
	if ((result = send_snapshot(g)) != RESULT_OK) {
		timer_resume(&g->lane->timers, t, result, g->js->now);
		return;
	}
	buf_free(&g->compaction.state);
	g->compaction.index = 0;
	plan_compaction(g);
}

/* ---- applying ---- */

void
group_resume(struct group *g, enum result r)
{
	timer_resume(&g->lane->timers, &g->apply_timer, r, g->js->now);
}

void
group_wake(struct group *g)
{
	if (g->id != 0)
		timer_advance(&g->lane->timers, &g->apply_timer, g->js->now);
}

enum result
group_poll(struct group *g)
{
	g->polls = true;
	return (WAIT_PEER);
}

/* The items of an entry that are not applied yet. */
static struct rd
rest_of(struct group *g, uint64_t index, struct str items)
{
	struct rd in = rd_of(items.p + g->item_offset, items.n - g->item_offset);
	struct log_item done;

	if (g->item_offset != 0)
		return (in);
	if (index != g->applied.index + 1)
		g->applied.items = 0;
	for (uint32_t i = 0; i < g->applied.items; i++)
		if (!group_item_next(&in, &done.type, &done.bytes) || done.type == ITEM_SNAPSHOT) {
			/* A snapshot has replaced the partly applied entry at this index, so skip
			 * no items. */
			g->applied.items = 0;
			return (rd_of(items.p, items.n));
		}
	return (in);
}

static enum result
apply_entry(struct group *g, uint64_t index, uint64_t term, struct str items, unsigned *count)
{
	struct log_item item = { .index = index, .term = term };
	struct rd in = rest_of(g, index, items);
	enum result result;

	g->entry_term = term;
	for (; group_item_next(&in, &item.type, &item.bytes); (*count)++) {
		item.own = group_is_next_own(g, &item);
		steps_take(ITEM_STEPS);
		if ((result = *count > 0 && steps_spent() ? RESULT_AGAIN : g->ops->apply(g, &item)) != RESULT_OK)
			return (result);
		if (item.own)
			group_confirm_own(g);
		g->next_is_own = false;
		g->applied.items++;
		js_signal(g->js, WAIT_PEER);
		g->item_offset = items.n - rd_left(&in);
	}
	g->applied = (struct log_position){ .index = index };
	g->item_offset = 0;
	g->credit += items.n;
	g->compaction.entries++;
	g->compaction.bytes += ENTRY_OVERHEAD + items.n;
	return (RESULT_OK);
}

static enum result
apply_committed(struct group *g)
{
	enum result result;

	for (unsigned count = 0; fifo_size(&g->committed) > 0 && !g->compaction.unfinished;) {
		struct rd in = fifo_peek(&g->committed);
		uint64_t index = rd_u64(&in), term = rd_u64(&in);

		if ((result = lane_room(js_memory_lane(g->js), 0)) != RESULT_OK ||
		    (result = apply_entry(g, index, term, rd_str32(&in), &count)) != RESULT_OK)
			return (result);
		fifo_drop_to(&g->committed, &in);
	}
	return (RESULT_OK);
}

static void
trim_queues(struct group *g)
{
	if (g->js->now >= g->trim_at) {
		fifo_trim(&g->committed);
		fifo_trim(&g->pending);
		g->trim_at = g->js->now + TRIM_NS;
	}
	if (fifo_is_large(&g->committed) || fifo_is_large(&g->pending))
		timer_advance(&g->lane->timers, &g->apply_timer, g->trim_at);
}

static void
on_apply(struct timer *t)
{
	struct group *g = OWNER_OF(t, struct group, apply_timer);
	enum result applied = apply_committed(g);

	timer_stop(&g->lane->timers, t);
	if (g->polls)
		timer_advance(&g->lane->timers, t, g->js->now + POLL_NS);
	g->polls = false;
	group_resume(g, applied);
	group_resume(g, group_release_output(g));
	if (g->credit >= GROUP_CREDIT_BYTES) {
		group_command(g, GROUP_CREDIT, g->credit, STR_NONE);
		g->credit = 0;
	}
	if (!g->sending && g->known && group_is_elected(g) && g->applied.index >= g->ready) {
		g->leading = true;
		js_signal(g->js, WAIT_PEER);
		group_resume_sending(g);
	}
	if (g->pieces_sent > 0)
		group_send_unsent(g);
	trim_queues(g);
	plan_compaction(g);
	g->ops->changed(g);
}

/* ---- from natsd-raft ---- */

static void
keep_peers(struct group *g, struct str encoded)
{
	struct rd in = rd_of(encoded.p, encoded.n);

	g->peer_count = (unsigned)(encoded.n / GROUP_PEER_BYTES);
	g->peers = must_have(reallocarray(g->peers, g->peer_count + 1, sizeof(*g->peers)));
	for (unsigned i = 0; i < g->peer_count; i++)
		(void)group_peer_next(&in, &g->peers[i]);
}

static void
end_term(struct group *g, uint64_t next_leader)
{
	if (g->leading) {
		/* Finish this leader's committed proposals before the others are dropped. */
		STEPS_UNIT((void)apply_committed(g); (void)group_release_output(g));
	}
	group_drop_proposals(g);
	if (g->status.leader != 0)
		g->was_current = group_is_current(g);
	if (next_leader != g->status.leader)
		g->leader_changed_at = g->js->now;
	if (next_leader != 0) {
		g->leader_since = g->js->wall;
		g->js->groups->elected(g);
	}
}

static void
track_leader(struct group *g, const struct frame_group *f)
{
	if (g->status.leader != 0 && g->status.term < g->copy_term)
		g->copy_term = 0; /* the terms have begun anew */
	if (group_is_elected(g)) {
		if (g->led_term != g->status.term)
			g->took_over_at = MAX(g->took_over_at, (int64_t)f->index);
		g->led_term = g->status.term;
	} else if (g->status.leader != 0 && g->status.term <= g->led_term) {
		g->led_term = 0; /* all members have lost the log, and its terms begin anew */
	}
}

/* Resets the group after its log was lost.  A snapshot that is not sent yet is dropped, because the
 * new log may have other entries and must not be truncated by it. */
static void
expect_log_from_start(struct group *g)
{
	fifo_free(&g->committed);
	g->applied = (struct log_position){ .index = 0 };
	g->received = g->item_offset = 0;
	g->next_is_own = false;
	/* The leader of an entry's term replies to the client.  Forget that this server led, so
	 * that entries that are applied again get no second reply. */
	g->led_term = 0;
	if (g->compaction.index != 0)
		buf_free(&g->compaction.state);
	g->compaction.index = 0;
	if (g->ops->lost != NULL)
		g->ops->lost(g);
}

static void
take_status(struct group *g, const struct frame_group *f)
{
	struct group_status st;
	bool new_term, has_new_log; /* the other members have begun one */

	if (group_status_decode(f->data, &st) != 0)
		fatal("natsd-raft sent a malformed status");
	if ((has_new_log = (st.state & (GROUP_DIVERGED | GROUP_FAILED)) == GROUP_DIVERGED))
		expect_log_from_start(g);
	if (has_new_log || (st.state & GROUP_STRANDED) != 0) {
		take_new_id(g);
		send_open(g);
		return;
	}
	if ((new_term = st.leader != g->status.leader || st.term != g->status.term))
		end_term(g, st.leader);
	if (!g->known && st.last < g->received)
		expect_log_from_start(g);
	if (new_term || !g->known || (g->status.state & GROUP_CATCHING_UP))
		g->ready = st.leader == g->js->groups->self ? st.last : st.commit;
	/* g->ready, the index that this member must apply to count as caught up, has to cover the
	 * log's snapshot.  Raise it with every status, since the leader may send a snapshot while
	 * GROUP_CATCHING_UP is not set. */
	g->ready = MAX(g->ready, st.snapshot);
	keep_peers(g, st.peers);
	g->status = st;
	g->status.peers = STR_NONE;
	g->known = true;
	track_leader(g, f);
	if (g->compaction.premature && st.commit >= g->received)
		g->compaction.taken = false;
	g->compaction.premature = st.commit < g->received;
	if (st.state & GROUP_WANTS_SNAPSHOT)
		plan_compaction(g);
	g->ops->changed(g);
}

static void
take_committed(struct group *g, const struct frame_group *f)
{
	struct str items = f->data.n > 0 ? f->data : buf_str(&g->pieces);
	struct wr out = fifo_push(&g->committed, 8 + 8 + 4 + items.n);

	wr_u64(&out, f->index);
	wr_u64(&out, f->term);
	wr_str32(&out, items);
	buf_free(&g->pieces);
	g->received = f->index;
}

bool
groups_are_open(const struct groups *all)
{
	return (TAILQ_EMPTY(&all->list) || TAILQ_FIRST(&all->list)->raft_life == all->raft_life);
}

static void
open_anew(struct timer *t)
{
	struct groups *all = OWNER_OF(t, struct groups, open_timer);

	while (!groups_are_open(all)) {
		struct group *g = TAILQ_FIRST(&all->list);

		steps_take(OPEN_STEPS);
		send_open(g);
		if (steps_spent()) {
			js_resume(g->js, t, RESULT_AGAIN);
			return;
		}
	}
}

static void
take_ready(struct jetstream *js, uint32_t life)
{
	struct groups *all = js->groups;

	if (life == all->raft_life)
		return;
	all->raft_life = life;
	all->prune_at = js->now;
	all->open_timer.fire = open_anew;
	open_anew(&all->open_timer);
}

void
group_take_frame(struct jetstream *js, const struct frame_group *f)
{
	struct group *g = id_table_get(&js->groups->by_id, f->id);

	if (f->verb == GROUP_READY)
		take_ready(js, f->life);
	if (f->verb == GROUP_CONTACTS)
		js->groups->reported_at = (int64_t)f->index;
	if (f->verb == GROUP_MEASURES) {
		js->groups->log_budget = MAX(f->index / LOG_BUDGET_PART, LOG_BUDGET_LEAST);
		js->groups->key_id = f->term;
	}
	if (f->verb == GROUP_FLIGHT_LIMITS) {
		js->groups->flight_limits.len = 0;
		must(buf_add_str(&js->groups->flight_limits, f->data));
	}
	if (g == NULL)
		return;
	if (f->verb == GROUP_COMMITTED)
		take_committed(g, f);
	else if (f->verb == GROUP_ITEMS_PIECE)
		must(group_pieces_add(&g->pieces, f->index, f->data));
	else if (f->verb == GROUP_STATUS)
		take_status(g, f);
	else if (f->verb == GROUP_CONTINUED)
		g->continued_to = f->index;
	else if (f->verb == GROUP_READ_OK && f->index > g->reads_confirmed)
		g->reads_confirmed = f->index;
	group_wake(g);
}

/* ---- queries about a group ---- */

bool
groups_have_unread_election(const struct jetstream *js)
{
	return (js->groups->reported_at != 0 && hub_notice(js->hub) > js->groups->reported_at);
}

bool
group_is_elected(const struct group *g)
{
	return (g->status.leader == g->js->groups->self);
}

bool
group_owns_entry(const struct group *g)
{
	return (g->led_term != 0 && g->entry_term == g->led_term);
}

bool
group_is_current(const struct group *g)
{
	return (g->status.leader != 0 && !(g->status.state & (GROUP_CATCHING_UP | GROUP_FAILED)) &&
	    g->applied.index >= g->ready && g->applied.index > 0);
}

void
group_await_backlog(struct group *g)
{
	g->ready = MAX(g->ready, MAX(g->status.commit, g->received));
}

const struct group_peer *
group_peer(const struct group *g, uint64_t id)
{
	static const struct group_peer unknown;

	for (unsigned i = 0; i < g->peer_count; i++)
		if (g->peers[i].id == id)
			return (&g->peers[i]);
	return (&unknown);
}

bool
group_hears_leader(const struct group *g)
{
	return (group_is_elected(g) || (g->status.leader != 0 && (group_peer(g, g->status.leader)->state & PEER_LIVE)));
}

struct peers
group_peers(const struct group *g, unsigned state)
{
	struct peers set = { .n = 0 };

	for (unsigned i = 0; i < g->peer_count; i++)
		if ((g->peers[i].state & state) == state)
			peers_add(&set, g->peers[i].id);
	return (set);
}
