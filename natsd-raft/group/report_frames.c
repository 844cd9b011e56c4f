/* Sends natsd-js the groups' status, committed entries and snapshots, and reports on the other
 * servers.  Frames that cannot or need not be sent at once are deferred. */
#include "config.h"

#include <sys/param.h>

#include "common/base/checksum.h"
#include "natsd-raft/group/groups.h"

#define STATUS_MS 100
#define CONTACTS_MS 1000
#define CONTACT_BYTES 16u
#define MEASURE_BYTES 24u
#define FLIGHT_LIMIT_BYTES 16u

int
report_frame(struct groups *gs, struct frame_group f)
{
	f.life = hub_life(gs->hub);
	return (hub_send_group(gs->hub, &f));
}

static bool
has_room(struct groups *gs)
{
	const struct hub_link *link = hub_sibling(gs->hub);

	if (link == NULL || hub_is_held(link))
		gs->blocked = true;
	return (!gs->blocked);
}

static void
defer(struct groups *gs, struct group *g)
{
	if (!g->deferred)
		TAILQ_INSERT_TAIL(&gs->deferred, g, deferred_link);
	g->deferred = true;
}

void
report_forget(struct groups *gs, struct group *g)
{
	if (g->deferred)
		TAILQ_REMOVE(&gs->deferred, g, deferred_link);
	g->deferred = false;
}

void
report_ready(struct groups *gs)
{
	gs->announced = report_frame(gs, (struct frame_group){ .verb = GROUP_READY }) == 0;
	gs->contacts_at = 0;
}

static void
fail(struct groups *gs, struct group *g, const char *why)
{
	log_error("Raft group %s has stopped on this server: %s", g->raft->name, why);
	g->failed = true;
	groups_apply_mode(gs, g);
}

static void
log_blockage(struct group *g)
{
	if (g->blocked_term == g->raft->lead.blocked_term)
		return;
	g->blocked_term = g->raft->lead.blocked_term;
	log_error("Raft group %s waits: " GROUP_BLOCKED_TEXT, g->raft->name);
}

/* ---- status reports to natsd-js ---- */

static bool
is_contradicted(const struct raft *r)
{
	return (r->diverged && !raft_log_is_expendable(r));
}

static uint32_t
state_of(const struct groups *gs, const struct group *g)
{
	const struct raft *r = g->raft;
	uint32_t state = 0;

	if (r->change_index > r->commit)
		state |= GROUP_CHANGING;
	if (r->leader != 0 && !raft_is_current(r, r->self))
		state |= GROUP_CATCHING_UP;
	if (!r->self->member)
		state |= GROUP_LEARNER;
	if (r->host->now < r->rescue_until)
		state |= GROUP_RESCUED;
	if (g->failed || gs->host->disk_failed || is_contradicted(r))
		state |= GROUP_FAILED;
	if (r->diverged)
		state |= GROUP_DIVERGED;
	if (raft_log_is_stranded(r))
		state |= GROUP_STRANDED;
	if (r->doubt)
		state |= GROUP_IN_DOUBT;
	if (r->role == RAFT_LEADER && r->election.won_in_doubt)
		state |= GROUP_ELECTED_IN_DOUBT;
	if (raft_wants_snapshot(r))
		state |= GROUP_WANTS_SNAPSHOT;
	if (r->lead.congested_at != 0)
		state |= r->host->now - r->lead.congested_at < RAFT_CONGESTION_MS ? GROUP_CONGESTED : GROUP_REFUSES;
	if (r->lead.shortage.resource == RESOURCE_MEMORY)
		state |= GROUP_LACKS_MEMORY;
	if (groups_awaits_step_down(gs, g))
		state |= GROUP_LEAVING;
	if (raft_is_blocked(r))
		state |= GROUP_BLOCKED;
	return (state);
}

static struct group_peer
describe_peer(const struct raft *r, const struct raft_peer *p, bool progress)
{
	struct group_peer peer = { .id = p->id, .state = p->member ? PEER_MEMBER : 0 };

	if ((r->role == RAFT_LEADER || p == r->self || p->id == r->leader) && raft_is_live(r, p))
		peer.state |= PEER_LIVE;
	if (r->lead.congested_at != 0 && r->lead.shortage.peer == p->id)
		peer.state |= PEER_LACKS_CREDIT;
	if (progress && raft_is_current(r, p))
		peer.state |= PEER_CURRENT;
	if (progress)
		peer.match = p == r->self ? r->log.last.index : p->match;
	return (peer);
}

/* Encodes the group's status report for natsd-js, and returns a hash of it that is never 0.  If
 * `progress` is false, the fields that change with each entry are encoded as 0. */
static uint64_t
encode_status(struct wr *out, const struct groups *gs, const struct group *g, bool progress)
{
	const struct raft *r = g->raft;
	uint64_t last = raft_last_accepted(r);
	struct group_peer peer;

	out->at = out->start;
	group_status_encode(out, &(struct group_status){ .term = r->term, .leader = r->leader,
	    .commit = progress ? r->commit : 0, .last = progress ? last : 0,
	    .snapshot = r->snapshot->at.index, .size = r->size, .quorum = raft_quorum(r),
	    .state = state_of(gs, g) });
	for (const struct raft_peer *p = r->peers; p != NULL && out->at < out->end; p = p->next) {
		peer = describe_peer(r, p, progress);
		if (peer.state != 0)
			group_peer_encode(out, &peer);
	}
	return (XXH3_64bits(out->start, wr_len(out)) | 1);
}

static void
send_status(struct groups *gs, struct group *g, bool due)
{
	char bytes[GROUP_STATUS_HEAD + GROUP_PEERS_MAX * GROUP_PEER_BYTES];
	struct wr out = wr_of(bytes, sizeof(bytes));
	uint64_t urgent = encode_status(&out, gs, g, false), all;

	due |= urgent != g->reported.urgent;
	if ((!due && g->deferred) || (all = encode_status(&out, gs, g, true)) == g->reported.all)
		return;
	if (!due) {
		defer(gs, g);
		return;
	}
	g->reported.term = g->raft->term;
	g->reported.urgent = urgent;
	g->reported.all = all;
	(void)report_frame(gs, (struct frame_group){ .verb = GROUP_STATUS, .id = g->id,
	    .term = g->raft->term, .index = (uint64_t)stored_of(g)->took_over_at, .data = { bytes, wr_len(&out) } });
}

/* ---- committed entries for natsd-js ---- */

/* Sends the next frame of an entry or a snapshot, whose bytes are `head` and then `body`. */
static void
send_committed(struct groups *gs, struct group *g, struct wire_point at, struct str head, struct str body)
{
	struct frame_group f = { .verb = GROUP_COMMITTED, .id = g->id, .term = at.term, .index = at.index };
	size_t most = group_piece_bytes(hub_options(gs->hub)->ring_bytes), sent;

	if (g->pieces.index != at.index || g->pieces.snapshot != (head.n > 0))
		g->pieces.sent = 0;
	g->pieces.index = at.index;
	g->pieces.snapshot = head.n > 0;
	if (head.n == 0 && body.n <= most)
		f.data = body;
	else if ((sent = g->pieces.sent) < head.n + body.n)
		f = (struct frame_group){ .verb = GROUP_ITEMS_PIECE, .id = g->id, .index = sent,
		    .data = sent < head.n ? head : (struct str){ body.p + (sent - head.n), MIN(most, body.n - (sent - head.n)) } };
	if (report_frame(gs, f) != 0) {
		fail(gs, g, "an entry does not fit the ring to natsd-js; raise natsd.ring_bytes");
	} else if (f.verb == GROUP_ITEMS_PIECE) {
		g->pieces.sent += f.data.n;
	} else {
		g->delivered = at.index;
		g->unconsumed += head.n + body.n;
	}
}

static void
send_snapshot(struct groups *gs, struct group *g, const struct raft_snapshot *s)
{
	char head[GROUP_ITEM_HEAD];
	struct wr out = wr_of(head, sizeof(head));

	if (s->at.index == g->raft->log_continuity.snapshot)
		(void)report_frame(gs, (struct frame_group){ .verb = GROUP_CONTINUED, .id = g->id, .index = s->at.index });
	group_item_head(&out, ITEM_SNAPSHOT, s->data.n);
	send_committed(gs, g, s->at, (struct str){ head, sizeof(head) }, s->data);
}

static void
deliver(struct groups *gs, struct group *g)
{
	uint64_t last = raft_applicable(g->raft);

	while (g->delivered < last && g->unconsumed < gs->window && !g->failed &&
	    has_room(gs)) {
		const struct raft_entry *e = raft_entry(g->raft, g->delivered + 1);

		if (e != NULL)
			send_committed(gs, g, (struct wire_point){ e->term, g->delivered + 1 }, STR_NONE, raft_entry_items(e));
		else if (g->raft->snapshot->at.index <= last)
			send_snapshot(gs, g, g->raft->snapshot);
		else
			break;
	}
}

/*
 * Has the front ping its routes after we became leader at `time`.  natsd-js drops requests that a
 * route delivers before its PONG, since they may predate the election.  The request to the front is
 * a field of a PUB frame whose subject has no subscriber.
 */
static void
ping_routes(struct groups *gs, int64_t time)
{
	struct frame_pub pub = { .account = ACCOUNT_SYSTEM, .subject = STR("$NRG.PING"), .tail.pinged = time };
	struct hub_link *front = hub_front(gs->hub, 0);

	if (time > gs->pinged && front != NULL && hub_publish(front, &pub) == 0)
		gs->pinged = time;
}

/* Records when this server took over from another leader.  It is no takeover if we also led the
 * previous term, or resume our term after a restart. */
void
report_election(struct groups *gs, struct group *g)
{
	int64_t now = mono_now().ns;

	if (g->raft->term > g->led_term + 1 && g->reported.term != 0)
		stored_of(g)->took_over_at = now;
	g->led_term = g->raft->term;
	hub_set_notice(gs->hub, now);
	ping_routes(gs, stored_of(g)->took_over_at);
	/* Report the other servers' last contact times and clock offsets at once: natsd-js needs
	 * them for its first requests as leader. */
	gs->contacts_at = 0;
}

/* Tells natsd-js of a separately founded meta group.  The report recurs with each heartbeat of that
 * group, so it is dropped if the ring is full. */
void
report_other_history(struct groups *gs, const struct group *g, uint64_t leader, const struct wire_credentials *c)
{
	char ids[GROUP_PEERS_MAX * PEER_ID_BYTES];
	struct wr out = wr_of(ids, sizeof(ids));

	for (uint32_t i = 0; i < c->members.count; i++)
		wr_u64(&out, c->members.ids[i]);
	if (has_room(gs))
		(void)report_frame(gs, (struct frame_group){ .verb = GROUP_OTHER_HISTORY, .id = g->id, .index = leader,
		    .term = c->has_assets ? 1 : 0, .data = { ids, wr_len(&out) } });
}

/* Sends natsd-js the group's status, newly committed entries and confirmed read.  A new term is
 * reported before its entries, and a leader's resignation after the entries that it committed. */
void
report_group(struct groups *gs, struct group *g, bool status_due)
{
	log_blockage(g);
	/* A leaving server that has handed the group over must not campaign again. */
	if (gs->leaving != LEAVING_NO && g->raft->role != RAFT_LEADER && !g->raft->mode.observer)
		groups_apply_mode(gs, g);
	/* After an election, the front must ping its routes once: natsd-js drops requests that
	 * arrive before the PONG, since they may predate the election.  Ask for the ping now if the
	 * front was down then. */
	if (g->raft->role == RAFT_LEADER)
		ping_routes(gs, stored_of(g)->took_over_at);
	if (has_room(gs)) {
		if (g->reported.all == 0 || g->reported.term != g->raft->term)
			send_status(gs, g, true);
		deliver(gs, g);
		send_status(gs, g, status_due);
	}
	/* natsd-js first gets all that is committed here, since no other member may have it. */
	if (is_contradicted(g->raft) && !g->failed && g->delivered >= raft_applicable(g->raft))
		fail(gs, g, "the leader's log contradicts committed entries; this copy may be the only one "
		    "with them, so keep its store_dir and see docs/troubleshooting.md");
	if (gs->blocked) {
		defer(gs, g);
	} else if (g->read_term != 0) {
		(void)report_frame(gs, (struct frame_group){ .verb = GROUP_READ_OK, .id = g->id,
		    .term = g->read_term, .index = g->read_token });
		g->read_term = 0;
	}
}

static void
send_contacts(struct groups *gs)
{
	char contacts[GROUP_PEERS_MAX * CONTACT_BYTES], measures[GROUP_PEERS_MAX * MEASURE_BYTES];
	struct wr heard = wr_of(contacts, sizeof(contacts)), offsets = wr_of(measures, sizeof(measures));
	const struct raft_remote *r;

	for (size_t at = 0; (r = id_table_next(&gs->host->remotes, &at)) != NULL;) {
		if (r->heard == 0)
			continue;
		wr_u64(&heard, r->id);
		wr_u64(&heard, (uint64_t)(r->heard * NS_PER_MS));
		wr_u64(&offsets, r->id);
		wr_u64(&offsets, (uint64_t)r->offset.least);
		wr_u64(&offsets, (uint64_t)r->offset.estimate);
	}
	(void)report_frame(gs, (struct frame_group){ .verb = GROUP_MEASURES, .index = raft_budget(gs->host),
	    .term = raft_store_has_other_key(gs->store) ? 0 : gs->key_id,
	    .data = { measures, wr_len(&offsets) } });
	(void)report_frame(gs, (struct frame_group){ .verb = GROUP_CONTACTS, .index = (uint64_t)mono_now().ns,
	    .data = { contacts, wr_len(&heard) } });
}

static void
write_flight_limit(struct wr *out, uint64_t server, uint64_t limit)
{
	if (limit == UINT64_MAX)
		return;
	wr_u64(out, server);
	wr_u64(out, limit);
}

static void
send_flight_limits(struct groups *gs)
{
	char limits[GROUP_PEERS_MAX * FLIGHT_LIMIT_BYTES];
	struct wr out = wr_of(limits, sizeof(limits));
	struct raft_host *h = gs->host;
	const struct raft_remote *r;

	h->flight_limit_fell = false;
	write_flight_limit(&out, h->id, h->flight_limit);
	for (size_t at = 0; (r = id_table_next(&h->remotes, &at)) != NULL;)
		write_flight_limit(&out, r->id, raft_flight_limit(h, r));
	(void)report_frame(gs, (struct frame_group){ .verb = GROUP_FLIGHT_LIMITS, .data = { limits, wr_len(&out) } });
}

int64_t
report_turn(struct groups *gs)
{
	int64_t now = gs->host->now;
	struct group *g;

	if (gs->blocked || now >= gs->statuses_at) {
		gs->blocked = false;
		gs->statuses_at = now + STATUS_MS;
		while ((g = TAILQ_FIRST(&gs->deferred)) != NULL && has_room(gs)) {
			report_forget(gs, g);
			report_group(gs, g, true);
		}
	}
	if ((now >= gs->contacts_at || gs->host->flight_limit_fell) && has_room(gs))
		send_flight_limits(gs);
	if (now >= gs->contacts_at && has_room(gs)) {
		gs->contacts_at = now + CONTACTS_MS;
		send_contacts(gs);
	}
	return (TAILQ_EMPTY(&gs->deferred) ? now + CONTACTS_MS : gs->statuses_at);
}
