/*
 * Membership and quorums.  The members are those of the snapshot as changed by the entries after
 * it, committed or not.  One change is in progress at a time.
 */
#include "config.h"

#include "natsd-raft/core/raft_priv.h"

#define RESCUE_MS 300000

/* ---- peers ---- */

struct raft_peer *
members_find(const struct raft *g, uint64_t id)
{
	FOR_PEERS(p, g)
		if (p->id == id)
			return (p);
	return (NULL);
}

static struct raft_peer *
peer_new(struct raft *g, uint64_t id)
{
	struct raft_peer *p = must_alloc(sizeof(*p));

	*p = (struct raft_peer){ .next = g->peers, .id = id, .remote = remote_hold(g->host, id),
		.goal = g->log.last.index };
	g->peers = p;
	return (p);
}

static void
peer_unlink(struct raft *g, struct raft_peer **link)
{
	struct raft_peer *p = *link;

	*link = p->next;
	feed_end(p);
	remote_release(g->host, p->remote);
	free(p);
}

struct raft_peer *
members_hear(struct raft *g, uint64_t id)
{
	struct raft_peer *peer = members_find(g, id);
	unsigned strangers = 0;

	if (id == 0 || peer == g->self)
		return (NULL);
	if (peer == NULL) {
		FOR_PEERS(p, g)
			strangers += !p->member;
		if (strangers >= GROUP_PEERS_MAX)
			return (NULL);
		peer = peer_new(g, id);
	}
	peer->heard = peer->remote->heard = g->host->now;
	return (peer);
}

void
members_prune(struct raft *g)
{
	struct raft_peer **link = &g->peers, *p;

	while ((p = *link) != NULL) {
		if (p->member || p == g->self || p->id == g->leader ||
		    is_within(g, p->heard, QUORUM_MS) ||
		    (g->mode.open && is_within(g, p->removed, QUARANTINE_MS)))
			link = &p->next;
		else
			peer_unlink(g, link);
	}
}

void
members_free(struct raft *g)
{
	while (g->peers != NULL)
		peer_unlink(g, &g->peers);
}

int64_t
raft_heard(const struct raft *g, const struct raft_peer *p)
{
	if (p == g->self)
		return (g->host->now);
	if (p->id == g->leader ? g->asleep || p->remote->vouched : g->asleep && g->role == RAFT_LEADER)
		return (MAX(p->heard, p->remote->heard));
	return (p->heard);
}

bool
raft_is_live(const struct raft *g, const struct raft_peer *p)
{
	return (is_within(g, raft_heard(g, p), remote_may_be_silent(g, p) ? EXCUSED_MS : RECENT_MS));
}

bool
raft_is_current(const struct raft *g, const struct raft_peer *p)
{
	/* Compare the commit index too: a follower that skips entries for lack of space is behind
	 * without a running catch-up. */
	if (p == g->self)
		return (g->catchup.token == 0 && !g->doubt && !g->diverged &&
		    (g->role != RAFT_FOLLOWER || g->commit >= g->leader_commit));
	if (!raft_is_live(g, p) || remote_is_down(p->remote))
		return (false);
	if (g->role != RAFT_LEADER)
		return (p->id == g->leader);
	return (p->feed == NULL && !p->doubt && p->match >= p->goal);
}

/* ---- quorums ---- */

uint32_t
raft_quorum(const struct raft *g)
{
	return (g->host->now < g->rescue_until ? MIN(g->rescue_quorum, majority_of(g->size)) : majority_of(g->size));
}

bool
members_not_all_known(const struct raft *g)
{
	return (g->mode.open && g->members < g->size);
}

/* Whether a quorum gives its support.  Members that may have lost data (SUPPORT_DOUBTFUL) count
 * only when all members agree, since then no other member can have what was lost. */
bool
members_agree(const struct raft *g, support_fn *support, uint64_t argument)
{
	bool strangers = g->role != RAFT_LEADER && members_not_all_known(g);
	uint32_t full = 0, any = 0, quorum = raft_quorum(g);

	FOR_PEERS(p, g) {
		enum raft_support s =
		    p->member || strangers ? support(g, p, argument) : SUPPORT_NONE;

		full += s == SUPPORT_FULL;
		any += s != SUPPORT_NONE;
	}
	return (full >= quorum || any >= (quorum < majority_of(g->size) ? quorum : g->size));
}

/* ---- following the log ---- */

void
members_now(const struct raft *g, struct wire_members *m)
{
	m->size = g->size;
	m->history = g->history.id;
	m->lineage = g->lineage;
	m->count = 0;
	FOR_PEERS(p, g)
		if (p->member)
			m->ids[m->count++] = p->id;
}

static void
members_set(struct raft *g, const struct wire_members *m)
{
	for (uint32_t i = 0; i < m->count; i++)
		if (members_find(g, m->ids[i]) == NULL)
			(void)peer_new(g, m->ids[i]);
	FOR_PEERS(p, g)
		p->member = wire_members_has(m, p->id);
	g->members = m->count;
	g->history.id = m->history;
	g->lineage = m->lineage;
	g->size = MAX(MAX(m->size, m->count), 1);
	if (majority_of(g->size) <= g->rescue_quorum)
		g->rescue_until = 0;
}

static void
apply_item(struct wire_members *m, const struct wire_item *item)
{
	struct wire_members listed;

	if (item->type == ITEM_MEMBERS && wire_members_decode(item->data, &listed) == 0) {
		*m = listed;
	} else if (item->type == ITEM_ADD_PEER) {
		wire_members_add(m, peer_of_text(item->data));
		m->size = m->count;
	} else if (item->type == ITEM_REMOVE_PEER) {
		wire_members_remove(m, peer_of_text(item->data));
		m->size = m->count;
	}
}

static struct rd
items_of(const struct raft_entry *e)
{
	struct str items = raft_entry_items(e);

	return (rd_of(items.p, items.n));
}

/* Fills in the members as of `index`.  Returns the index of the last entry that may have changed
 * them. */
uint64_t
members_at(const struct raft *g, uint64_t index, struct wire_members *m)
{
	uint64_t changed = g->snapshot->at.index;
	struct wire_item item;

	(void)wire_members_decode(g->snapshot->members, m);
	for (uint64_t i = changed + 1; i <= index; i++) {
		const struct raft_entry *e = raft_entry(g, i);

		if (!e->control)
			continue;
		for (struct rd in = items_of(e); group_item_next(&in, &item.type, &item.data);)
			apply_item(m, &item);
		changed = i;
	}
	return (changed);
}

void
members_appended(struct raft *g, const struct raft_entry *e)
{
	struct wire_members m;
	struct wire_item item;
	struct raft_peer *p;

	members_now(g, &m);
	for (struct rd in = items_of(e); group_item_next(&in, &item.type, &item.data);) {
		apply_item(&m, &item);
		if (item.type == ITEM_REMOVE_PEER &&
		    (p = members_find(g, peer_of_text(item.data))) != NULL)
			p->removed = g->host->now;
	}
	members_set(g, &m);
	g->change_index = g->log.last.index;
}

void
members_rebuild(struct raft *g)
{
	struct wire_members m;

	g->change_index = members_at(g, g->log.last.index, &m);
	members_set(g, &m);
}

/* ---- changing ---- */

void
members_announce(struct raft *g, const struct wire_members *m)
{
	uint8_t bytes[WIRE_MEMBERS_BYTES];

	leader_append(g, &(struct wire_item){ ITEM_MEMBERS, wire_members_encode(bytes, m) });
}

/* Returns why the membership cannot be changed now, or NULL.  A term's first entry lists the
 * members, so no change begins before that is committed. */
static const char *
change_refusal(const struct raft *g)
{
	if (g->role != RAFT_LEADER || g->lead.successor != 0)
		return ("raft: not leader");
	if (g->change_index > g->commit)
		return ("raft: membership change in progress");
	return (NULL);
}

static const char *
change(struct raft *g, unsigned type, uint64_t id)
{
	struct peer_text t = peer_text(id);
	const char *refusal = change_refusal(g);

	if (refusal == NULL)
		leader_append(g, &(struct wire_item){ type, str_of(t.text) });
	return (refusal);
}

const char *
raft_add(struct raft *g, uint64_t id)
{
	const struct raft_peer *p = members_find(g, id);

	if (id == 0 || g->members == GROUP_PEERS_MAX || (p != NULL && p->member))
		return ("raft: peer cannot be added");
	if (p != NULL && p->doubt)
		return ("raft: peer has not caught up");
	return (change(g, ITEM_ADD_PEER, id));
}

const char *
raft_remove(struct raft *g, uint64_t id)
{
	const struct raft_peer *p = members_find(g, id);

	if (p == NULL || !p->member)
		return ("raft: peer not found");
	if (g->members == 1)
		return ("raft: cannot remove the last peer");
	return (change(g, ITEM_REMOVE_PEER, id));
}

void
raft_assign(struct raft *g, const struct wire_members *m)
{
	if (g->log.last.index > 0 || !g->doubt || m->count == 0)
		return;
	members_set(g, m);
	raft_touch(g);
}

void
raft_resize(struct raft *g, uint32_t size)
{
	struct wire_members m;

	members_now(g, &m);
	m.size = MAX(size, m.count);
	if (!g->mode.open || m.size == g->size)
		return;
	raft_touch(g);
	if (g->log.last.index == 0)
		members_set(g, &m);
	else if (m.size < g->size && change_refusal(g) == NULL)
		members_announce(g, &m);
}

const char *
raft_rescue(struct raft *g, uint32_t quorum)
{
	if (quorum < 1 || quorum > raft_quorum(g))
		return ("raft: rescue quorum must be between 1 and current quorum");
	if (g->leader != 0)
		return ("raft: leader is known");
	if (g->mode.observer || !g->self->member)
		return ("raft: not a voting member");
	if (g->log.last.index == 0)
		return ("raft: log is empty");
	g->rescue_quorum = quorum;
	g->rescue_until = g->host->now + RESCUE_MS;
	raft_touch(g);
	election_leader_lost(g);
	return (NULL);
}

/* Removes the members in `gone` from a group that has no leader.  Returns NULL, or why it is
 * refused.  Nothing is written: the first entry of the next leader lists the remaining members. */
const char *
raft_evict(struct raft *g, const struct wire_members *gone, bool heir)
{
	struct wire_members m;

	if (g->leader != 0)
		return ("raft: group is not leaderless");
	members_now(g, &m);
	wire_members_remove(&m, g->host->id);
	for (uint32_t i = 0; i < gone->count; i++)
		wire_members_remove(&m, gone->ids[i]);
	/* Members in doubt count only if all members agree, which those in `gone` never will.  If all
	 * the others support us in vain, the group needs the eviction, and none has a better log. */
	if (m.count >= majority_of(g->size) && !election_is_supported_by(g, &m))
		return ("raft: remaining peers could still reach quorum");
	if (g->self->member && m.count + 1 == g->members)
		return ("raft: peer not found");
	if (g->self->member || (heir && m.count == 0))
		wire_members_add(&m, g->host->id);
	else if (m.count == 0 || m.count == g->members)
		return ("raft: peer not found");
	if (heir && m.count == 1)
		g->floor = 0;
	m.size = m.count;
	members_set(g, &m);
	raft_touch(g);
	election_leader_lost(g);
	return (NULL);
}
