#include "config.h"

#include <sys/param.h>

#include "common/json/pick.h"
#include "natsd-js/replica/candidacy.h"
#include "natsd-js/replica/replica.h"

#define REPORT_LIFE_NS (5 * LAG_REPORT_NS / 2)
#define ELECTION_NS (1500 * NS_PER_MS) /* time allowed for a change of leader */
#define VACANCY_NS (3 * NS_PER_S)
/* After this long without a leader, a copy may lead that has fetched the messages, but has not
 * learned the last leader's deduplication ids and which messages are deleted. */
#define LAST_RESORT_NS (4 * NS_PER_S)
#define PASSED_OVER_MIN_NS (2 * NS_PER_S)
#define PASSED_OVER_MAX_NS (60 * NS_PER_S)

static const struct {
	const char *name;    /* the state's name in reports to other servers */
	int64_t patience_ns; /* how long the state must last before the replica acts on it */
	/* The fault often hits all copies at once, and a change of leader would then not help.  So
	 * the leader waits for the others' health reports before it steps down. */
	bool often_shared;
} states[] = {
	[FITNESS_FIT] = { "fit", 0, false },
	[FITNESS_UNINFORMED] = { "uninformed", 0, true },
	[FITNESS_BEHIND] = { "behind", ELECTION_NS, true },
	[FITNESS_CUT_OFF] = { "cut off", ELECTION_NS, true },
	[FITNESS_FULL] = { "full", 0, true },
	[FITNESS_FENCED] = { "fenced", 0, true },
	[FITNESS_UNREADABLE] = { "unreadable", 0, false },
	[FITNESS_DAMAGED] = { "damaged", 0, false },
	[FITNESS_READS_HANG] = { "reads hang", LANE_STALLED_NS, false },
	[FITNESS_WRITES_HANG] = { "writes hang", 0, false },
	[FITNESS_LOG_FAILS] = { "log fails", 0, false },
	[FITNESS_CATCHING_UP] = { "catching up", 0, false },
	[FITNESS_UNDER_REPAIR] = { "under repair", 0, false },
	[FITNESS_STOPPED] = { "stopped", 0, false },
	[FITNESS_OFFLINE] = { "offline", 0, false },
};

/* ---- judging the local copy ---- */

static struct peers
other_members(const struct replica *r)
{
	struct peers members = group_peers(&r->group, PEER_MEMBER);

	peers_remove(&members, r->cluster->self);
	return (members);
}

static struct peers
others_in_contact(const struct replica *r)
{
	struct peers others = other_members(r), heard = { .n = 0 };

	PEERS_FOREACH(id, &others)
		if ((group_peer(&r->group, id)->state & PEER_LIVE) != 0 ||
		    (!group_is_elected(&r->group) && node_is_in_contact(r->cluster, id)))
			peers_add(&heard, id);
	return (heard);
}

static bool
another_can_lead(const struct replica *r, bool even_unreconciled)
{
	struct peers others = others_in_contact(r);

	PEERS_FOREACH(id, &others) {
		struct fitness_report report = fitness_of_peer(asset_of(r), id);

		if (report.state < FITNESS_LOG_FAILS && (even_unreconciled || !report.unreconciled) && !replica_has_dropped(r, id))
			return (true);
	}
	return (false);
}

/* Whether no member is worth waiting for: each of the others reports that it has never had a message, or
 * that it may not lead yet either and has fetched no more than this copy. */
static bool
is_best_copy(const struct replica *r)
{
	uint64_t first = MAX(r->stream->config->first_seq, 1), last = stream_last_seq(r->stream->stored);
	struct peers others = other_members(r);

	PEERS_FOREACH(id, &others) {
		struct fitness_report report = fitness_of_peer(asset_of(r), id);
		bool waits_too = report.unreconciled && report.state == FITNESS_CATCHING_UP;

		if (waits_too ? report.last_seq > last : (report.state != FITNESS_CUT_OFF || report.last_seq >= first))
			return (false);
	}
	return (others.n > 0);
}

/* Whether this incomplete copy has to lead because no complete one can.  It keeps waiting while no
 * majority is reachable, since a member that returns may be complete.  The best copy does not wait:
 * empty ones that are elected and step down again would restart its wait for ever. */
static bool
is_last_resort(const struct replica *r)
{
	const struct group *g = &r->group;

	if (g->status.leader != 0)
		return (false);
	return (is_best_copy(r) || (g->js->now - g->leader_changed_at >= LAST_RESORT_NS &&
	    others_in_contact(r).n + 1 >= g->status.quorum && !another_can_lead(r, false)));
}

/* Whether the copy has caught up far enough to serve as the leader.  A copy that has the messages,
 * but not yet the deduplication ids and the list of deleted messages, may serve in three cases: it
 * is already elected, and not just to pass its log on (as an observer); it is the only member; or
 * no complete copy can lead. */
bool
fitness_may_lead(const struct replica *r)
{
	const struct group *g = &r->group;

	if (replica_rules(r)->candidacy != CANDIDACY_LAST_RESORT)
		return (replica_rules(r)->candidacy == CANDIDACY_FULL);
	return ((group_is_elected(g) && !g->observer) || (g->status.size == 1 && !(g->status.state & GROUP_LEARNER)) ||
	    is_last_resort(r));
}

static struct verdict
judge_applying(const struct replica *r)
{
	if (r->failure != NULL)
		return (verdict_of(FITNESS_STOPPED, r->failure));
	if (!replica_is_assigned(r))
		return (verdict_of(FITNESS_STOPPED, "it is not assigned to this server"));
	if (sync_is_cutting(r->log.stage))
		return (verdict_of(FITNESS_UNDER_REPAIR, "stream under repair"));
	if (!fitness_may_lead(r))
		return (verdict_of(FITNESS_CATCHING_UP, "stream catching up"));
	if (r->group.status.state & GROUP_FAILED)
		return (verdict_of(FITNESS_LOG_FAILS, replica_log_fault(r)));
	return (verdict_of(FITNESS_FIT, NULL));
}

static struct verdict
judge_contact(const struct group *g)
{
	if (!group_hears_leader(g))
		return (verdict_of(FITNESS_CUT_OFF, "it hears no leader"));
	if (group_is_elected(g) && group_peers(g, PEER_MEMBER | PEER_LIVE).n < g->status.quorum)
		return (verdict_of(FITNESS_CUT_OFF, "it hears no majority"));
	if (!group_is_current(g))
		return (verdict_of(FITNESS_BEHIND, "it is behind its leader"));
	return (verdict_of(FITNESS_FIT, NULL));
}

enum fitness
fitness_of(const struct js_stream *s, const char **reason)
{
	struct verdict v = verdict_of(s->offline != NULL ? FITNESS_OFFLINE : FITNESS_FIT, s->offline);

	if (v.state == FITNESS_FIT && stream_is_replicated(s))
		v = judge_applying(s->replica);
	if (v.state == FITNESS_FIT)
		v = verdict_on_store(s);
	if (v.state == FITNESS_FIT && stream_is_replicated(s))
		v = judge_contact(&s->replica->group);
	if (v.state == FITNESS_FIT && stream_is_replicated(s) && s->js->cluster->misses_meta_leader)
		v = verdict_of(FITNESS_UNINFORMED, "its server cannot reach the meta leader");
	if (reason != NULL)
		*reason = v.reason;
	return (v.state);
}

bool
fitness_is_joining(const struct replica *r)
{
	const struct assignment *as = replica_assignment(r);
	enum fitness state = fitness_of(r->stream, NULL);

	if (r->log.standing.is_joining)
		return (state == FITNESS_CATCHING_UP || state == FITNESS_BEHIND);
	return (state == FITNESS_CATCHING_UP && as != NULL && as->group.desired.set);
}

/* ---- reports ---- */

static bool
lacks_entries(enum fitness state)
{
	return (state == FITNESS_BEHIND || state >= FITNESS_CATCHING_UP);
}

/* Publishes this copy's health to all servers, so that the meta leader places no consumer on an
 * unhealthy copy.  Older natsd releases read every such report as "catching up", which has the same
 * effect. */
static void
send_report(struct replica *r)
{
	struct jetstream *js = r->stream->js;
	struct json_out j;

	r->log.standing.report_at = js->now + LAG_REPORT_NS;
	r->log.standing.reported_lag = lacks_entries(r->log.standing.state);
	call_body_begin(js, &j);
	json_kstr(&j, "account", r->stream->account->name);
	json_kstr(&j, "stream", r->stream->name);
	write_peer(&j, "peer", r->cluster->self);
	json_kstr(&j, "state", str_of(states[r->log.standing.state].name));
	json_ku64(&j, "last_seq", stream_last_seq(r->stream->stored));
	json_kbool_oe(&j, "lost_removals", stream_lost_removals(r->stream->stored));
	json_kbool_oe(&j, "unreconciled", replica_rules(r)->unreconciled);
	loss_match_write(&j, r->stream->stored, &r->log.standing.unlisted);
	call_publish(js, STR(STREAM_ASSIGNMENT "BEHIND"), STR_NONE, call_body_end(&j));
}

static enum fitness
state_named(struct str name)
{
	for (enum fitness state = FITNESS_FIT; state <= FITNESS_OFFLINE; state++)
		if (str_eq(name, str_of(states[state].name)))
			return (state);
	return (FITNESS_CATCHING_UP);
}

/* Stores a peer's health report in place of that peer's last one, or else of the oldest. */
static void
keep_report(struct asset *a, const struct fitness_report *report)
{
	struct fitness_report *place;

	if (a->reports == NULL)
		a->reports = must_alloc(PEERS_MAX * sizeof(*a->reports));
	place = a->reports;
	for (unsigned i = 1; i < PEERS_MAX && place->peer != report->peer; i++)
		if (a->reports[i].peer == report->peer || a->reports[i].until < place->until)
			place = &a->reports[i];
	*place = *report;
}

void
fitness_take_report(struct request *rq, void *cluster)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct arena memory = ARENA_INIT;
	struct asset *a = asset_find(cluster, pick_str(body, "account", &memory), pick_str(body, "stream", &memory), STR_NONE);
	struct fitness_report report = fitness_of_peer(a, pick_peer(body, "peer"));
	const struct replica *r = a == NULL ? NULL : asset_replica(a);

	report.until = rq->js->now + REPORT_LIFE_NS;
	report.state = state_named(pick_str(body, "state", &memory));
	report.last_seq = pick_u64(body, "last_seq");
	report.lost_removals = pick_bool(body, "lost_removals");
	report.unreconciled = pick_bool(body, "unreconciled");
	/* Compare the peer's lost messages with ours.  Messages after its last sequence count as
	 * missing only while it is catching up: a copy that merely lags gets them from the log. */
	if (r != NULL && pick(body, "last_seq").kind == JSON_NUMBER)
		report.losses = loss_match_report(r->stream->stored, report.losses, body,
		    report.state == FITNESS_CATCHING_UP ? report.last_seq : UINT64_MAX);
	arena_free(&memory);
	if (a != NULL)
		keep_report(a, &report);
}

/* Builds a health report from the stream state of a nats-server or an older natsd, which does not
 * report its lost messages by itself. */
static void
take_polled_state(struct request *rq, void *replica)
{
	struct json_value body = pick_document(rq->msg.payload), state = pick(body, "state");
	struct fitness_report report = { .peer = pick_peer(body, "peer"), .until = rq->js->now + REPORT_LIFE_NS };
	const struct replica *r = replica;
	struct asset *a = asset_of(r);
	bool fetches;

	if (a == NULL || !node_of(r->cluster, report.peer)->cannot_reconcile)
		return;
	report.last_seq = pick_u64(state, "last_seq");
	fetches = catchup_lag(r, report.peer) > 0;
	if (fetches || report.last_seq < stream_lost_after(r->stream->stored, 0))
		report.state = FITNESS_CATCHING_UP;
	else if (pick(state, "lost").kind == JSON_OBJECT)
		report.state = FITNESS_DAMAGED;
	report.losses = loss_match_state(r->stream->stored, state, fetches ? report.last_seq : UINT64_MAX);
	keep_report(a, &report);
}

static void
poll_silent_members(struct replica *r)
{
	struct call *poll = &r->log.standing.poll;
	struct peers others = other_members(r);
	const struct asset *a = asset_of(r);
	char subject[CALL_SUBJECT_MAX];
	bool any = false;

	PEERS_FOREACH(id, &others)
		any |= node_of(r->cluster, id)->cannot_reconcile;
	if (!any || a == NULL)
		return;
	if (!call_is_open(poll))
		call_begin(poll, r->stream->js, take_polled_state, r);
	call_send(poll, asset_info_subject(a, subject), 0, STR("{\"state\":true}"));
}

struct fitness_report
fitness_of_peer(const struct asset *stream, uint64_t peer)
{
	for (unsigned i = 0; stream != NULL && stream->reports != NULL && i < PEERS_MAX; i++)
		if (stream->reports[i].peer == peer && stream->cluster->js->now < stream->reports[i].until)
			return (stream->reports[i]);
	return ((struct fitness_report){ .peer = peer, .state = FITNESS_FIT });
}

/* The last sequence against which lag is measured: this copy's or, without a leader, the highest
 * reported one.  Every running member sends reports while there is no leader. */
static uint64_t
fullest_last_seq(const struct replica *r)
{
	const struct asset *a = asset_of(r);
	uint64_t last = stream_last_seq(r->stream->stored);

	if (r->group.status.leader == 0 && a != NULL && a->applied != NULL)
		PEERS_FOREACH(id, &a->applied->group.peers)
			last = MAX(last, fitness_of_peer(a, id).last_seq);
	return (last);
}

uint64_t
fitness_lag(const struct replica *r, uint64_t peer)
{
	struct fitness_report report = fitness_of_peer(asset_of(r), peer);
	uint64_t last = fullest_last_seq(r), behind;

	if (peer == r->cluster->self)
		report = (struct fitness_report){ .state = r->log.standing.state, .last_seq = stream_last_seq(r->stream->stored) };
	behind = last - MIN(report.last_seq, last);
	if (r->group.status.leader == 0 && report.state != FITNESS_FIT)
		return (behind + lacks_entries(report.state));
	return (lacks_entries(report.state) ? MAX(behind, 1) : 0);
}

/* ---- comparing copies ---- */

/* Whether the peer's copy is healthier than this one.  If both have lost messages, take the highest
 * sequence that only one of them holds.  The copy that holds it is better: as leader, it can resend
 * all messages from that sequence on, without the other copy losing any. */
static bool
has_better_copy(const struct replica *copy, uint64_t peer)
{
	struct fitness_report report = fitness_of_peer(asset_of(copy), peer);
	const struct node *node = node_of(copy->cluster, peer);
	struct loss_match losses;

	/* A nats-server does not report lost messages by itself, and accepts the leadership even if
	 * it has lost some.  So it does not count as healthier before it has replied to
	 * poll_silent_members. */
	if (copy->log.standing.state == FITNESS_DAMAGED && stream_lost(copy->stream->stored) > 0 && report.until == 0 &&
	    node->cannot_reconcile && !node->dated)
		return (false);
	if (report.state != copy->log.standing.state)
		return (report.state < copy->log.standing.state);
	/* A copy that has lost its record of which messages are deleted is the worse one: it has to
	 * be a follower, to get that list from a leader. */
	if (report.lost_removals != stream_lost_removals(copy->stream->stored))
		return (!report.lost_removals);
	losses = loss_match_now(copy->stream->stored, report.losses);
	return (losses.offers > losses.needs);
}

bool
fitness_would_give_way(const struct replica *r, uint64_t peer)
{
	const struct replica *copy = r->stream->replica;
	struct fitness_report report = fitness_of_peer(asset_of(copy), peer);
	struct loss_match losses = loss_match_now(copy->stream->stored, report.losses);

	if (report.state < FITNESS_FULL)
		return (false);
	return (report.state != copy->log.standing.state ? report.state > copy->log.standing.state : losses.needs > losses.offers);
}

/* Whether a reachable member has a healthier copy.  An unhealthy copy assumes so until natsd-raft
 * has reported the members. */
static bool
is_outranked(const struct replica *r)
{
	const struct replica *copy = r->stream->replica;
	struct peers others;

	if (copy->log.standing.state == FITNESS_FIT || r->stream->js->now < copy->log.standing.gives_way_at)
		return (false);
	others = others_in_contact(r);
	PEERS_FOREACH(id, &others)
		if (has_better_copy(copy, id) && !replica_has_dropped(copy, id))
			return (true);
	return (r->group.peer_count == 0);
}

/* Whether the members that this server cannot reach are enough for a quorum.  They may then have
 * elected a leader and accepted writes that this copy lacks.  Members that have announced their
 * shutdown do not count. */
static bool
is_outnumbered(const struct replica *r)
{
	unsigned unheard = 0;
	struct peers others, heard;

	if (r->log.standing.state == FITNESS_FIT || r->stream->js->now < r->log.standing.gives_way_at ||
	    judge_contact(&r->group).state != FITNESS_CUT_OFF)
		return (false);
	others = other_members(r);
	heard = others_in_contact(r);
	PEERS_FOREACH(id, &others)
		unheard += !peers_has(&heard, id) && !node_of(r->cluster, id)->left;
	return (unheard > 0 && unheard >= r->group.status.quorum);
}

uint64_t
fitness_last_repairable(const struct replica *r)
{
	uint64_t last = r->group.peer_count == 0 ? stream_last_lost(r->stream->stored) : 0;
	struct peers others = other_members(r);

	PEERS_FOREACH(id, &others) {
		struct loss_match losses = loss_match_now(r->stream->stored, fitness_of_peer(asset_of(r), id).losses);

		last = MAX(last, losses.offers);
	}
	return (last);
}

/* ---- acting on the copy's health ---- */

static void
update_standing(struct standing *st, enum fitness state, int64_t now)
{
	if (state != st->state && st->differs_since == 0)
		st->differs_since = now;
	if (state > st->state && now - st->differs_since < states[state].patience_ns)
		return;
	if (st->state == FITNESS_FIT || !states[state].often_shared)
		st->gives_way_at = now + (states[state].often_shared ? LAG_REPORT_NS : 0);
	if (st->state == FITNESS_FIT)
		st->fit_at = now;
	if (state != st->state)
		st->report_at = now;
	st->state = state;
	st->differs_since = 0;
}

static bool
is_vacant(const struct group *g)
{
	return (g->known && g->status.leader == 0 && g->js->now - g->leader_changed_at > VACANCY_NS);
}

/* Whether the group has no leader, all other assigned servers are still fetching messages or have
 * yet to join, and this copy has the highest last sequence.  False until there has been no leader
 * for twice LAST_RESORT_NS.  A member that has finished fetching may lead after half that time and
 * should come first, since its log may have the missing messages. */
bool
fitness_has_fetched_most(const struct replica *r, const struct peers *assigned)
{
	uint64_t self = r->cluster->self, last = stream_last_seq(r->stream->stored);

	if (r->group.status.leader != 0 || r->stream->js->now - r->group.leader_changed_at < 2 * LAST_RESORT_NS)
		return (false);
	PEERS_FOREACH(id, assigned) {
		struct fitness_report report = fitness_of_peer(asset_of(r), id);
		bool is_member = (group_peer(&r->group, id)->state & PEER_MEMBER) != 0;

		/* A server that has yet to join may never have got the snapshot, and so fetches nothing. */
		if (!is_member && report.state == FITNESS_CUT_OFF && report.last_seq <= last)
			continue;
		if (id != self && (report.state != FITNESS_CATCHING_UP || report.last_seq + (id < self) > last))
			return (false);
	}
	return (true);
}

static enum claim
claim_of(const struct replica *r)
{
	const struct assignment *as = r->logging == LOGGING_PARTIAL ? replica_assignment(r) : NULL;
	struct claimant c = { .state = r->log.standing.state, .candidacy = CANDIDACY_NONE };

	if (r->stream->account->isolated)
		return (CLAIM_NONE);
	if (r->consumer != NULL)
		return (r->failure != NULL || !replica_is_assigned(r) ? CLAIM_NONE : CLAIM_IMPAIRED);
	if (r->failure == NULL)
		c.candidacy = fitness_may_lead(r) ? CANDIDACY_FULL : replica_rules(r)->candidacy;
	c.is_founder = as != NULL && membership_founder(&as->group) == r->cluster->self;
	return (candidacy_claim(c));
}

/* Updates the period for which this replica campaigns although a healthier copy `exists`.  The
 * period begins when the healthier copy has failed to get elected (`has_left_vacancy`), and doubles
 * with each failure. */
static void
track_rival(struct rival *x, bool exists, bool has_left_vacancy, int64_t now)
{
	if (!exists) {
		*x = (struct rival){ .passed_over_until = 0 };
	} else if (has_left_vacancy) {
		if (now >= x->passed_over_until)
			x->span = MIN(MAX(2 * x->span, PASSED_OVER_MIN_NS), PASSED_OVER_MAX_NS);
		x->passed_over_until = now + x->span;
	}
}

static enum contest
contest_of(const struct replica *r, bool outranked)
{
	if (!is_vacant(&r->group))
		return (outranked && r->stream->js->now >= r->rival.passed_over_until ? CONTEST_OUTRANKED : CONTEST_UNRIVALLED);
	if (another_can_lead(r, false))
		return (CONTEST_VACANT);
	return (another_can_lead(r, true) ? CONTEST_VACANT_UNRECONCILED : CONTEST_VACANT_ALONE);
}

/*
 * A stream's leader with a full disk can still reply, so it steps down in stages before it stops
 * campaigning.  The stream's consumers on this server wait for that, since their requests share its
 * queue.  Returns whether the replica has to go on leading for now.
 */
static bool
step_down_if_full(struct replica *r)
{
	struct js_stream *s = r->stream;

	if (r->duty != DUTY_LEAD || !r->group.leading || (r->group.opening.options & GROUP_OBSERVER) ||
	    s->replica->log.standing.state != FITNESS_FULL || s->replica->step_down == STEP_DOWN_OFFERED)
		return (false);
	if (r->consumer == NULL && !s->is_giving_way) {
		if (r->step_down == STEP_DOWN_NONE)
			replica_step_down(r, 0);
		s->is_giving_way = true;
		js_signal(s->js, WAIT_ROOM);
	}
	return (s->is_giving_way);
}

/* An assigned server of a memory stream that is no member yet but holds more messages than all members, none of which can
 * lead; 0: none.  The members do not give those messages up (fitness_has_fetched_most), so a relay has to add that server. */
static uint64_t
fuller_learner(const struct replica *r)
{
	const struct assignment *as = replica_assignment(r);
	const struct group *g = &r->group;
	uint64_t last = stream_last_seq(r->stream->stored);
	struct peers members = group_peers(g, PEER_MEMBER);

	if (as == NULL || !as->group.memory || !(is_vacant(g) || group_is_elected(g)) || another_can_lead(r, true))
		return (0);
	PEERS_FOREACH(id, &members)
		last = MAX(last, fitness_of_peer(asset_of(r), id).last_seq);
	PEERS_FOREACH(id, &as->group.peers) {
		struct fitness_report report = fitness_of_peer(asset_of(r), id);

		if (report.last_seq > last && (report.state < FITNESS_LOG_FAILS || report.state == FITNESS_CATCHING_UP))
			return (id);
	}
	return (0);
}

static void
take_stance(struct replica *r, bool outranked)
{
	enum claim claim = r->cluster->is_forked ? CLAIM_NONE : claim_of(r);
	uint64_t learner = claim == CLAIM_LOG_ONLY ? fuller_learner(r) : 0;
	enum stance stance;

	track_rival(&r->rival, outranked && claim != CLAIM_FULL, is_vacant(&r->group), r->stream->js->now);
	stance = learner != 0 ? STANCE_RELAY : candidacy_stance(claim, contest_of(r, outranked));
	if (learner != 0 && group_is_elected(&r->group) && (r->group.status.state & GROUP_CHANGING) == 0)
		group_command(&r->group, GROUP_ADD_PEER, learner, STR_NONE);
	if (stance == STANCE_YIELDING && step_down_if_full(r))
		return;
	group_observe(&r->group, stance == STANCE_RELAY || stance == STANCE_OBSERVER, stance == STANCE_YIELDING || stance == STANCE_OBSERVER);
}

static void
review_copy(struct replica *r)
{
	enum fitness state = replica_has_log(r) ? fitness_of(r->stream, NULL) : FITNESS_FIT;
	struct standing *st = &r->log.standing;
	unsigned gets_before = st->direct_gets;
	bool awaited_repair = stream_awaits_repair(r->stream->stored), outranked;

	r->cluster->fitness_due |= replica_is_assigned(r) && (state != FITNESS_FIT || st->state != FITNESS_FIT);
	update_standing(st, state, r->stream->js->now);
	st->is_joining = state != FITNESS_FIT && fitness_is_joining(r);
	stream_set_outlook(r->stream->stored, !replica_has_log(r) ? LOSSES_FINAL :
	    stream_lost(r->stream->stored) > 0 && fitness_last_repairable(r) == 0 ? LOSSES_GIVEN_UP : LOSSES_AWAIT_REPAIR);
	/* A new consumer may have waited for the repair to choose its first sequence. */
	if (awaited_repair && !stream_awaits_repair(r->stream->stored))
		js_signal(r->stream->js, WAIT_PEER);
	outranked = is_outranked(r);
	take_stance(r, outranked);
	st->direct_gets = r->cluster->is_forked || is_outnumbered(r) ? GETS_NONE : outranked ? GETS_AS_LEADER : GETS_ANSWERED;
	if (st->direct_gets != gets_before)
		replica_listen(r);
}

void
fitness_review(struct replica *r)
{
	if (r->consumer == NULL)
		review_copy(r);
	else
		take_stance(r, is_outranked(r));
}

/* Gives up the meta leadership if the local copy of a stream is stuck and a healthier one exists.
 * On the meta leader, requests to update the stream or add a consumer wait in the request queue of
 * the local copy, so a stuck copy would block them for the whole cluster. */
static void
resign_meta_if_stuck(const struct replica *r)
{
	struct group *meta = &r->cluster->meta;
	const struct js_stream *s = r->stream;
	bool refuses = s->replica->log.stage == SYNC_CUT_FAILS || s->lane->failure != NULL || lane_lacks_space_for(s->lane, USE_REQUEST);

	if (is_outranked(r) && (s->requests.parked.count > 0 || refuses) && group_is_elected(meta) &&
	    s->js->now - MAX(meta->leader_changed_at, r->log.standing.fit_at) > LANE_STALLED_NS)
		group_command(meta, GROUP_STEP_DOWN, 0, STR_NONE);
}

/* Reviews the replica's health.  An unhealthy copy of a stream reports to the other servers and
 * asks for repair.  Recovery is announced only if the last report showed lag, to correct the lag in
 * stream info.  Otherwise the last report is left to expire: if all copies recover together, the
 * first to announce it would look healthier and cause a change of leader. */
void
fitness_tend(struct replica *r)
{
	const struct standing *st = &r->log.standing;

	fitness_review(r);
	if (r->consumer != NULL || !replica_is_assigned(r) || r->stream->js->now < st->report_at)
		return;
	if (st->state != FITNESS_FIT || st->reported_lag)
		send_report(r);
	if (st->state == FITNESS_FIT)
		return;
	if (stream_lost(r->stream->stored) > 0)
		poll_silent_members(r);
	resign_meta_if_stuck(r);
	refetch_ask(r);
}
