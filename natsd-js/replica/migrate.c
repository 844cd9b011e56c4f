/*
 * Scales a stream or consumer, or moves it to other servers.  The meta leader records where the
 * asset should be; the asset's leader adds and removes one Raft member at a time, and reports each
 * step.
 *
 * A server must be in the assignment before it can join.  It becomes a member only if the members
 * with a complete copy will still be a majority; otherwise it first fetches the messages as a
 * learner.  An old member leaves only once the new one holds all the data.
 */
#include "config.h"

#include <xxhash.h>

#include "common/json/pick.h"
#include "natsd-js/replica/replica.h"

#define CHECK_NS     (200 * NS_PER_MS)
/* Interval at which an unchanged progress report is sent to the meta leader again. */
#define REPEAT_NS    CHECK_NS
#define ROLL_CALL_NS NS_PER_S
#define SETTLE_NS    (10 * NS_PER_S)

struct migration {
	/* What the migration is waiting for: a category and a text. */
	const char *type, *description;
	int64_t reported_at, asked_at;
	struct roll_call *roll_call;
	uint64_t report;	/* hash of the last progress report sent to the meta leader */
	/* The stream sequence that a member must reach for its copy to count as complete. */
	uint64_t goal_seq;
	/* The members and learners known to have a complete copy of the stream, up to goal_seq. */
	struct peers complete;
	uint64_t own_commit; /* this leader's copy is on disk once its lane has synced this commit */
	struct call call;	/* asks the members how far their copies have come */
};

struct step {
	struct replica *r;
	struct migration *m;
	const struct asset *asset;
	const struct membership *assigned;
	const struct desired *desired;
	struct peers members, live;
	struct peers complete; /* members and learners that hold the data */
	/* The group's members that hold the data, not counting learners. */
	struct peers ready;
	bool has_polled; /* else the poll ends, so that the next choice gets fresh answers */
};

/* Records what the migration waits for, and returns true.  Each migration step below returns true
 * if it has acted or has to wait. */
static bool
wait_for(const struct step *x, const char *type, const char *description)
{
	x->m->type = type;
	x->m->description = description;
	return (true);
}

/* ---- messages ---- */

static bool
report(const struct step *x, const char *key, const struct peers *peers, bool match,
    const char *description)
{
	const struct replica *r = x->r;
	struct json_out j;
	struct str body;
	uint64_t hash;

	call_body_begin(r->cluster->js, &j);
	write_asset_names(&j, x->asset);
	json_kstr_oe(&j, "id", str_of(x->desired->id));
	json_ku64(&j, "term", r->group.status.term);
	if (key != NULL) {
		write_peers(&j, key, peers);
		write_peers(&j, "members", &x->ready);
	}
	json_kbool_oe(&j, "match", match);
	body = call_body_end(&j);
	hash = XXH3_64bits(body.p, body.n);
	if (hash != x->m->report || r->stream->js->now >= x->m->reported_at + REPEAT_NS) {
		call_publish(r->cluster->js, r->consumer == NULL ? STR(STREAM_ASSIGNMENT "RECONCILE") :
		    STR(CONSUMER_ASSIGNMENT "RECONCILE"), STR_NONE, body);
		x->m->report = hash;
		x->m->reported_at = r->stream->js->now;
	}
	return (wait_for(x, "meta", description));
}

/* Handles a member's reply with its stream state, and notes if its copy is complete.  Having all
 * messages is not enough: a member that is `catching_up` may still need deduplication ids and
 * deleted sequences from this leader, and cannot lead until then. */
static void
take_position(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload);
	uint64_t peer = pick_peer(body, "peer");
	struct replica *r = replica;

	if (pick_u64(pick(body, "state"), "last_seq") < r->migration->goal_seq || pick_bool(body, "catching_up") ||
	    peers_has(&r->migration->complete, peer))
		return;
	peers_add(&r->migration->complete, peer);
	replica_due(r, rq->js->now);
}

/* Asks the members for their last stored sequence.  Their Raft positions do not show whether they
 * have fetched the messages that a snapshot covers. */
static void
ask_positions(struct replica *r, struct migration *m)
{
	char subject[CALL_SUBJECT_MAX];

	if (!call_is_open(&m->call))
		call_begin(&m->call, r->stream->js, take_position, r);
	if (r->stream->js->now < m->asked_at + CHECK_NS / 2)
		return;
	m->asked_at = r->stream->js->now;
	m->goal_seq = m->goal_seq > 0 ? m->goal_seq : stream_last_seq(r->stream->stored);
	call_send(&m->call, asset_info_subject(asset_of(r), subject), 0, STR("{\"state\":true}"));
}

static struct peers
complete_peers(const struct step *x)
{
	struct peers current = group_peers(&x->r->group, PEER_CURRENT);
	struct peers complete = { 1, { x->r->cluster->self } };

	/* Count only assigned peers, since unassigned ones will delete their copies. */
	current = peers_common(&current, &x->assigned->peers);
	x->m->complete = peers_common(&x->m->complete, &x->assigned->peers);
	PEERS_FOREACH(id, &current) {
		if (x->r->consumer == NULL &&
		    (catchup_lag(x->r, id) > 0 || fitness_of_peer(x->asset, id).state >= FITNESS_CATCHING_UP))
			peers_remove(&x->m->complete, id);
		else if (x->r->consumer != NULL || peers_has(&x->m->complete, id))
			peers_add(&complete, id);
	}
	if (!peers_within(&current, &complete))
		ask_positions(x->r, x->m);
	return (complete);
}

/* Whether this leader stays a member, but has not synced its copy of the stream yet.  Messages that it has
 * fetched as a follower are not in its Raft log, so only the other members may have them on disk. */
static bool
keeps_unsynced_copy(const struct step *x)
{
	return (peers_has(&x->desired->peers, x->r->cluster->self) && x->r->stream->lane->synced < x->m->own_commit);
}

/* ---- the steps ---- */

static bool
hand_over(const struct step *x, uint64_t successor)
{
	if (x->r->step_down == STEP_DOWN_NONE)
		replica_step_down(x->r, successor);
	return (wait_for(x, "membership", "stepping down before removing ourselves"));
}

static bool
remove_member(const struct step *x, uint64_t id)
{
	struct peers successors = peers_common(&x->ready, &x->desired->peers);

	if (id != x->r->cluster->self) {
		group_command(&x->r->group, GROUP_REMOVE_PEER, id, STR_NONE);
		return (wait_for(x, "membership", "waiting for membership change to commit"));
	}
	/* A hand-over that comes back would also start that copy's repair over. */
	PEERS_FOREACH(peer, &successors)
		if (peer != id && !fitness_would_give_way(x->r, peer))
			return (hand_over(x, peer));
	return (wait_for(x, "membership", "waiting for a desired peer to step down to"));
}

/* Returns this server and the members that are online and hold all committed entries.  Raft counts
 * a stopped server as live for some seconds; its shutdown event or its lagging log reveals the stop
 * sooner. */
static struct peers
level_members(const struct step *x)
{
	const struct group *g = &x->r->group;
	struct peers level = { 1, { x->r->cluster->self } };

	PEERS_FOREACH(id, &x->members)
		if (node_is_online(x->r->cluster, id) && group_peer(g, id)->match >= g->status.commit)
			peers_add(&level, id);
	return (level);
}

/* Returns `set` sorted by how much each server is worth keeping in the group.  Those with an
 * up-to-date log or the data come first, this server ahead of its equals; then those that are
 * merely reachable; then the rest. */
static struct peers
by_value(const struct step *x, const struct peers *set)
{
	struct peers level = level_members(x), order = peers_common(&level, &x->ready);

	/* `order` begins with the servers that have both an up-to-date log and the stream's
	 * messages.  Append those with only the log, since they may just not have reported their
	 * messages yet. */
	order = peers_union(&order, &level);
	order = peers_union(&order, &x->ready);
	order = peers_union(&order, &x->live);
	order = peers_union(&order, &x->members);
	order = peers_union(&order, set);
	return (peers_common(&order, set));
}

static bool
remove_unassigned(const struct step *x)
{
	struct peers extra = peers_without(&x->members, &x->assigned->peers);

	extra = by_value(x, &extra);
	return (extra.n > 0 && remove_member(x, extra.id[extra.n - 1]));
}

/* Whether `kept` has a majority without the members that have not answered the poll, and so may have
 * crashed.  A nats-server 2.14 never answers, so for a nats-server Raft's view has to do. */
static bool
keeps_quorum(const struct step *x, const struct peers *kept, const struct peers *present)
{
	struct peers silent = peers_without(&x->members, present), running = *kept;

	PEERS_FOREACH(id, &silent)
		if (!node_of(x->r->cluster, id)->plain || !peers_has(&x->live, id))
			peers_remove(&running, id);
	return (running.n >= majority_of(kept->n));
}

/*
 * Fills `kept` up to `count` servers from `candidates`; false while that has to wait.  Servers that
 * answer a poll are preferred, since in an idle group a crash goes unnoticed for seconds.  A more
 * valuable server has ROLL_CALL_NS to answer.
 */
static bool
choose_running(struct step *x, const struct peers *candidates, unsigned count, struct peers *kept)
{
	const struct roll_call *call = roll_call_poll_slowly(&x->m->roll_call, x->r, x->asset->index);
	struct peers order = by_value(x, candidates), answered = peers_common(&order, &call->present);
	struct peers best = peers_union(kept, &order);

	x->has_polled = true;
	answered = peers_union(&answered, &order);
	*kept = peers_union(kept, &answered);
	best.n = kept->n = kept->n < count ? kept->n : count;
	best = peers_common(&best, candidates);
	if (!peers_within(&best, &call->present) && x->r->stream->js->now - call->began_at < ROLL_CALL_NS)
		return (false);
	return (keeps_quorum(x, kept, &call->present));
}

/* For a scale-down, chooses the servers that keep their replicas and reports them to the meta
 * leader; false if there is no scale-down. */
static bool
choose_survivors(struct step *x)
{
	static const char description[] = "selecting peers to scale down to";
	/* With sync_interval, a member reports its copy only after a second request, and so a second sync. */
	int64_t patience = x->r->group.unsynced ? 3 * ROLL_CALL_NS : ROLL_CALL_NS;
	struct peers kept = { 0 };

	if (!x->desired->scale_down)
		return (false);
	/* The choice is final, so it should not fall on a disk that hangs.  A leader with such a disk
	 * steps down meanwhile.  The others have some time to report a synced copy. */
	if (keeps_unsynced_copy(x) || !choose_running(x, &x->desired->peers, asset_replicas(x->asset, x->asset->applied), &kept) ||
	    (!peers_within(&kept, &x->ready) && x->r->stream->js->now - x->m->roll_call->began_at < patience))
		return (wait_for(x, "meta", description));
	return (report(x, "scale_down_peers", &kept, false, description));
}

/*
 * Works on adding the next assigned server to the Raft group; false if all are members.
 *
 * A new member that has not caught up may have lost entries, and counts only after a majority
 * without it has confirmed its log.  So a server without the data is added only if the members with
 * the data form a majority of the enlarged group.  If the addition raises the quorum, one more is
 * required, since a crashed member still looks up to date for seconds.  A server that cannot be a
 * learner is exempt once its log is current.
 */
static bool
add_member(const struct step *x)
{
	struct peers wanted = peers_common(&x->assigned->peers, &x->desired->peers), able;
	bool keeps_majority = x->ready.n >= majority_of(x->members.n + 1) + x->members.n % 2;

	if ((wanted = peers_without(&wanted, &x->members)).n == 0)
		return (false);
	able = peers_common(&wanted, &x->complete);
	PEERS_FOREACH(id, &wanted)
		if ((group_peer(&x->r->group, id)->state & PEER_CURRENT) != 0 &&
		    (keeps_majority || node_of(x->r->cluster, id)->cannot_be_learner))
			peers_add(&able, id);
	if (able.n == 0 && !keeps_majority && peers_common(&wanted, &x->live).n > 0)
		return (wait_for(x, "catchup", "waiting for catchup to add peer"));
	if (able.n == 0 && !keeps_majority)
		return (wait_for(x, "quorum", "waiting for quorum to add peer"));
	group_command(&x->r->group, GROUP_ADD_PEER, able.n > 0 ? able.id[0] : wanted.id[0], STR_NONE);
	return (wait_for(x, "membership", "waiting for membership change to commit"));
}

static bool
expand_assignment(const struct step *x)
{
	struct peers missing = peers_without(&x->desired->peers, &x->assigned->peers), all;

	if (missing.n == 0)
		return (false);
	if (x->asset->parent != NULL &&
	    (missing = peers_common(&missing, &x->asset->parent->applied->group.peers)).n == 0)
		return (wait_for(x, "blocked", "waiting for stream to migrate first"));
	all = peers_union(&x->assigned->peers, &missing);
	return (report(x, "meta_peers", &all, false, "expanding assignment with desired peers"));
}

static bool
report_members(const struct step *x)
{
	return (!peers_within(&x->ready, &x->desired->members) &&
	    report(x, "meta_peers", &x->assigned->peers, false, "reporting membership to meta leader"));
}

static bool
wait_for_consumers(const struct step *x)
{
	const struct location *l;

	LIST_FOREACH(l, &x->asset->applied_locations, link)
		if (!peers_within(&l->peers, &x->desired->peers)) {
			(void)report(x, NULL, NULL, false, NULL);
			return (wait_for(x, "blocked", "waiting for consumers to migrate"));
		}
	return (false);
}

static bool
shrink(struct step *x)
{
	struct peers extra = peers_without(&x->members, &x->desired->peers), rest = peers_without(&x->members, &extra);
	struct peers answering = peers_common(&x->desired->peers, &x->live);

	if (extra.n == 0 || !peers_equal(&x->members, &x->assigned->peers))
		return (false);
	if (wait_for_consumers(x))
		return (true);
	if (answering.n < majority_of(x->desired->peers.n) || !peers_within(&answering, &x->ready) || keeps_unsynced_copy(x))
		return (wait_for(x, "catchup", "waiting for desired peers to catch up"));
	if (!choose_running(x, &extra, x->members.n - 1, &rest) || peers_common(&rest, &x->live).n < majority_of(rest.n))
		return (wait_for(x, "quorum", "waiting for quorum to remove peer"));
	return (remove_member(x, peers_without(&extra, &rest).id[0]));
}

static void
drive(struct step *x)
{
	const struct group *g = &x->r->group;

	x->live = group_peers(g, PEER_LIVE);
	peers_add(&x->live, x->r->cluster->self);
	x->complete = complete_peers(x);
	x->ready = peers_common(&x->complete, &x->members);
	if (!x->desired->set || x->desired->term != g->status.term) {
		(void)report(x, NULL, NULL, false, "recording leadership term with meta leader");
	} else if (x->r->logging == LOGGING_PARTIAL || (g->status.snapshot == 0 &&
	    !peers_within(&x->desired->peers, &x->members))) {
		/* A new member learns from the snapshot that it is a learner. */
		group_compact_soon(&x->r->group);
		(void)wait_for(x, "snapshot", "waiting to install snapshot");
	} else if (g->status.state & GROUP_CHANGING) {
		(void)wait_for(x, "membership", "waiting for membership change to commit");
	} else if (!remove_unassigned(x) && !choose_survivors(x) && !add_member(x) &&
	    !expand_assignment(x) && !report_members(x) && !shrink(x)) {
		(void)report(x, "meta_peers", &x->members, peers_equal(&x->members, &x->assigned->peers) &&
		    x->ready.n >= majority_of(x->members.n), "waiting for peer set to settle");
	}
}

static bool
assigned_are_in_contact(const struct step *x)
{
	PEERS_FOREACH(id, &x->assigned->peers)
		if (id != x->r->cluster->self && !node_is_in_contact(x->r->cluster, id))
			return (false);
	return (true);
}

/*
 * Forces members out of a leaderless group, so that the rest can elect a leader.  Normally only
 * servers that an operator has removed are forced out.
 *
 * An in-memory group that lost its log may have restarted with a member that was about to leave.
 * So after SETTLE_NS without a leader, such a group drops every member that is not in its
 * assignment.  The delay lets the meta log deliver the assignment of any member that has just
 * joined.  Outside a migration all assigned servers must be in contact, since nats-server may
 * shrink an assignment before the servers that remain have caught up.
 */
static void
evict(const struct step *x)
{
	struct peers gone = peers_without(&x->desired->removed, &x->assigned->peers);
	char ids[PEERS_BYTES];

	if (x->assigned->memory && x->r->cluster->current && peers_within(&x->assigned->peers, &x->members) &&
	    x->r->stream->js->now - x->r->group.leader_changed_at >= SETTLE_NS && (x->desired->set || assigned_are_in_contact(x)))
		gone = peers_without(&x->members, &x->assigned->peers);
	if (gone.n > 0 && x->r->cluster->meta.status.leader != 0)
		group_command(&x->r->group, GROUP_EVICT, x->assigned->peers.n == 1, peers_encode(&gone, ids));
}

/* Whether no migration is needed: the group's members are the assigned servers and, for a stream,
 * no more than its replica count.  A surplus means a move, since a meta leader of nats-server 2.14
 * moves a stream by assigning it more peers than replicas. */
static bool
is_at_rest(const struct step *x)
{
	return (peers_equal(&x->members, &x->assigned->peers) && (x->r->consumer != NULL ||
	    x->members.n <= asset_replicas(x->asset, x->asset->applied)));
}

void
migration_tend(struct replica *r)
{
	struct step x = { .r = r, .asset = asset_of(r), .members = group_peers(&r->group, PEER_MEMBER) };

	if (x.asset == NULL || x.asset->applied == NULL || !asset_is_settled(x.asset))
		return;
	x.assigned = &x.asset->applied->group;
	x.desired = &x.assigned->desired;
	/* The only log in memory that is left may be older than a finished migration; see evict(). */
	if (!x.desired->set && (is_at_rest(&x) || !(r->duty == DUTY_LEAD || (x.assigned->memory && r->group.status.leader == 0)))) {
		migration_free(r);
		return;
	}
	replica_due(r, r->stream->js->now + CHECK_NS);
	if (r->group.status.leader == 0)
		evict(&x);
	if (r->duty != DUTY_LEAD)
		return;
	if (r->migration == NULL) {
		r->migration = must_alloc(sizeof(*r->migration));
		r->migration->own_commit = r->consumer == NULL ? lane_sync(r->stream->lane) : 0;
	}
	x.m = r->migration;
	drive(&x);
	if (!x.has_polled)
		roll_call_end(&x.m->roll_call);
}

void
migration_write_status(struct json_out *j, const struct migration *m)
{
	json_key(j, "status");
	json_object_begin(j);
	json_kstr(j, "description", str_of(m->description));
	json_kstr(j, "type", str_of(m->type));
	json_object_end(j);
}

void
migration_free(struct replica *r)
{
	if (r->migration == NULL)
		return;
	roll_call_end(&r->migration->roll_call);
	call_cancel(&r->migration->call);
	free(r->migration);
	r->migration = NULL;
}
