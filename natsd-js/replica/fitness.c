#include "config.h"

#include <sys/param.h>

#include "common/disk/bounded_read.h"
#include "natsd-js/api/pick.h"
#include "natsd-js/replica/reconcile.h"

#define REPORT_LIFE_NS (5 * LAG_REPORT_NS / 2)
#define ELECTION_NS (1500 * NS_PER_MS) /* that a change of leader may take */
#define VACANCY_NS (3 * NS_PER_S)
#define STAND_IN_MIN_NS (2 * NS_PER_S)
#define STAND_IN_MAX_NS (60 * NS_PER_S)

static const struct {
	const char *name;    /* in reports */
	int64_t patience_ns; /* until it counts */
	bool often_shared;   /* by all copies at once, so the reports of the others are awaited before giving way */
} states[] = {
	[FITNESS_FIT] = { "fit", 0, false },
	[FITNESS_BEHIND] = { "behind", ELECTION_NS, true },
	[FITNESS_CUT_OFF] = { "cut off", ELECTION_NS, true },
	[FITNESS_UNINFORMED] = { "uninformed", 0, true },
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

/* ---- the verdict ---- */

struct verdict {
	enum fitness state;
	const char *reason;
};

static struct verdict
judge_applying(const struct replica *r)
{
	if (r->failure != NULL)
		return ((struct verdict){ FITNESS_STOPPED, r->failure });
	if (r->stream->repair_from != 0)
		return ((struct verdict){ FITNESS_UNDER_REPAIR, "stream under repair" });
	if (r->log.catchup != NULL || reconcile_needs_leader(r))
		return ((struct verdict){ FITNESS_CATCHING_UP, "stream catching up" });
	if (r->group.status.state & GROUP_FAILED)
		return ((struct verdict){ FITNESS_LOG_FAILS, replica_log_fault(r) });
	return ((struct verdict){ FITNESS_FIT, NULL });
}

static struct verdict
judge_store(const struct js_stream *s)
{
	const char *fenced = stream_fenced(s->stored) != NULL ? stream_fenced(s->stored) : s->lane->failure;
	bool files = s->lane->index == STORAGE_FILE;

	if (s->lane->failure == NULL && js_stream_is_stalled(s))
		return ((struct verdict){ FITNESS_WRITES_HANG, "the disk does not complete its writes" });
	if (files && bounded_reads_are_stuck())
		return ((struct verdict){ FITNESS_READS_HANG, "the disk does not complete its reads" });
	if (stream_is_replicated(s) && stream_lost(s->stored) > 0)
		return ((struct verdict){ FITNESS_DAMAGED, "it has lost messages" });
	if (stream_is_replicated(s) && stream_lost_removals(s->stored))
		return ((struct verdict){ FITNESS_DAMAGED, "it may hold messages that were removed" });
	if (stream_unreadable(s->stored) != NULL)
		return ((struct verdict){ FITNESS_UNREADABLE, stream_unreadable(s->stored) });
	if (s->js->now < s->ids_unreadable_until)
		return ((struct verdict){ FITNESS_UNREADABLE, "its message ids cannot be read" });
	if (fenced != NULL)
		return ((struct verdict){ FITNESS_FENCED, fenced });
	if (files && store_is_full(s->lane->store))
		return ((struct verdict){ FITNESS_FULL, "the disk is full" });
	/* Nothing can repair the only copy, so an old loss must not keep its server from becoming healthy. */
	if (stream_lost_recently(s->stored) > 0)
		return ((struct verdict){ FITNESS_DAMAGED, "it has lost messages" });
	return ((struct verdict){ FITNESS_FIT, NULL });
}

static struct verdict
judge_contact(const struct group *g)
{
	if (!group_hears_leader(g))
		return ((struct verdict){ FITNESS_CUT_OFF, "it hears no leader" });
	if (group_is_elected(g) && group_peers(g, PEER_MEMBER | PEER_LIVE).n < g->status.quorum)
		return ((struct verdict){ FITNESS_CUT_OFF, "it hears no majority" });
	if (!group_is_current(g))
		return ((struct verdict){ FITNESS_BEHIND, "it is behind its leader" });
	return ((struct verdict){ FITNESS_FIT, NULL });
}

enum fitness
fitness_of(const struct js_stream *s, const char **reason)
{
	struct verdict v = { s->offline != NULL ? FITNESS_OFFLINE : FITNESS_FIT, s->offline };

	if (v.state == FITNESS_FIT && stream_is_replicated(s))
		v = judge_applying(s->replica);
	if (v.state == FITNESS_FIT)
		v = judge_store(s);
	if (v.state == FITNESS_FIT && stream_is_replicated(s))
		v = judge_contact(&s->replica->group);
	if (v.state == FITNESS_FIT && stream_is_replicated(s) && s->js->cluster->misses_meta_leader)
		v = (struct verdict){ FITNESS_UNINFORMED, "its server cannot reach the meta leader" };
	if (reason != NULL)
		*reason = v.reason;
	return (v.state);
}

/* ---- reports ---- */

static struct fitness_report
own_report(const struct replica *r)
{
	const struct stream *stored = r->stream->stored;

	return ((struct fitness_report){ .peer = r->cluster->self, .state = r->log.standing.state,
		.last_seq = stream_last_seq(stored), .last_lost = stream_last_lost(stored), .lost = stream_lost(stored) });
}

/* Earlier releases know this subject for a copy that catches up, and also place no consumer on its sender. */
static void
send_report(struct replica *r)
{
	struct fitness_report own = own_report(r);
	struct jetstream *js = r->stream->js;
	struct json_out j;

	r->log.standing.report_at = js->now + LAG_REPORT_NS;
	call_body_begin(js, &j);
	json_kstr(&j, "account", r->stream->account->name);
	json_kstr(&j, "stream", r->stream->name);
	write_peer(&j, "peer", own.peer);
	json_kstr(&j, "state", str_of(states[own.state].name));
	json_ku64(&j, "last_seq", own.last_seq);
	json_ku64_oe(&j, "last_lost", own.last_lost);
	json_ku64_oe(&j, "lost", own.lost);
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

/* A report takes the place of its sender's last one, or else of the oldest. */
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
	struct fitness_report report = { .peer = pick_peer(body, "peer"), .until = rq->js->now + REPORT_LIFE_NS,
		.state = state_named(pick_str(body, "state", &memory)), .last_seq = pick_u64(body, "last_seq"),
		.last_lost = pick_u64(body, "last_lost"), .lost = pick_u64(body, "lost") };

	arena_free(&memory);
	if (a != NULL)
		keep_report(a, &report);
}

struct fitness_report
fitness_of_peer(const struct asset *stream, uint64_t peer)
{
	for (unsigned i = 0; stream != NULL && stream->reports != NULL && i < PEERS_MAX; i++)
		if (stream->reports[i].peer == peer && stream->cluster->js->now < stream->reports[i].until)
			return (stream->reports[i]);
	return ((struct fitness_report){ .peer = peer, .state = FITNESS_FIT });
}

/* ---- comparing copies ---- */

/* Of two damaged copies, the one that is whole from an earlier sequence on can repair the end of the other. */
static bool
is_better(struct fitness_report a, struct fitness_report b)
{
	if (a.state != b.state)
		return (a.state < b.state);
	return (a.last_lost != b.last_lost ? a.last_lost < b.last_lost : a.lost < b.lost);
}

static struct peers
other_members(const struct replica *r)
{
	struct peers members = group_peers(&r->group, PEER_MEMBER);

	peers_remove(&members, r->cluster->self);
	return (members);
}

static bool
is_in_contact(const struct replica *r, uint64_t peer)
{
	return ((group_peer(&r->group, peer)->state & PEER_LIVE) != 0 ||
	    (!group_is_elected(&r->group) && node_is_in_contact(r->cluster, peer)));
}

/* Until natsd-raft has named the members, one of them is taken to be better. */
static bool
gives_way(const struct replica *r)
{
	const struct replica *copy = r->stream->replica;
	struct peers others;

	if (copy->log.standing.state == FITNESS_FIT || r->stream->js->now < copy->log.standing.gives_way_at)
		return (false);
	others = other_members(r);
	PEERS_FOREACH(id, &others)
		if (is_in_contact(r, id) && is_better(fitness_of_peer(asset_of(copy), id), own_report(copy)))
			return (true);
	return (r->group.peer_count == 0);
}

/* A member that is silent may have the lost messages. */
static bool
is_beyond_repair(const struct replica *r)
{
	struct fitness_report own = own_report(r);
	struct peers others = other_members(r);

	PEERS_FOREACH(id, &others) {
		struct fitness_report peer = fitness_of_peer(asset_of(r), id);
		bool shares_loss = peer.last_lost == own.last_lost && peer.lost >= own.lost;
		bool never_had_it = peer.state == FITNESS_CATCHING_UP && peer.last_seq < own.last_lost;

		if (!shares_loss && !never_had_it)
			return (false);
	}
	return (r->group.peer_count > 0);
}

/* ---- the consequences ---- */

static void
update_standing(struct standing *st, enum fitness state, int64_t now)
{
	if (state != st->state && st->differs_since == 0)
		st->differs_since = now;
	if (state > st->state && now - st->differs_since < states[state].patience_ns)
		return;
	if (st->state == FITNESS_FIT || !states[state].often_shared)
		st->gives_way_at = now + (states[state].often_shared ? LAG_REPORT_NS : 0);
	if (state != st->state)
		st->report_at = now;
	st->state = state;
	st->differs_since = 0;
}

/* A better copy may be unable to win, because its log is shorter or its natsd-js is away. */
static bool
stands_in(struct replica *r)
{
	struct stand_in *x = &r->stand_in;
	int64_t now = r->stream->js->now;

	if (r->group.known && r->group.status.leader == 0 && now - r->group.leader_changed_at > VACANCY_NS) {
		if (now >= x->until)
			x->span = MIN(MAX(2 * x->span, STAND_IN_MIN_NS), STAND_IN_MAX_NS);
		x->until = now + x->span;
	}
	return (now < x->until);
}

static void
set_candidacy(struct replica *r, bool unable, bool yields)
{
	if (!yields)
		r->stand_in = (struct stand_in){ .until = 0 };
	group_abstain(&r->group, yields && !stands_in(r));
	group_observe(&r->group, unable || r->stream->account->isolated);
}

/* Raft itself keeps a copy that is behind or cut off from leading its stream, and needs it to campaign. */
static void
review_copy(struct replica *r)
{
	enum fitness state = r->logged ? fitness_of(r->stream, NULL) : FITNESS_FIT;
	struct standing *st = &r->log.standing;
	bool withdrawn = st->withdrawn;

	r->cluster->fitness_due |= state != FITNESS_FIT || st->state != FITNESS_FIT;
	update_standing(st, state, r->stream->js->now);
	stream_set_outlook(r->stream->stored, !r->logged ? LOSSES_FINAL :
	    stream_lost(r->stream->stored) > 0 && is_beyond_repair(r) ? LOSSES_GIVEN_UP : LOSSES_AWAIT_REPAIR);
	st->withdrawn = gives_way(r);
	set_candidacy(r, st->state >= FITNESS_CATCHING_UP, st->withdrawn && st->state > FITNESS_CUT_OFF);
	if (st->withdrawn != withdrawn)
		replica_listen(r);
}

void
fitness_review(struct replica *r)
{
	if (r->consumer == NULL)
		review_copy(r);
	else
		set_candidacy(r, r->failure != NULL, gives_way(r));
}

void
fitness_tend(struct replica *r)
{
	fitness_review(r);
	if (r->consumer != NULL || r->log.standing.state == FITNESS_FIT || r->stream->js->now < r->log.standing.report_at)
		return;
	send_report(r);
	refetch_ask(r);
}
