#include "config.h"

#include <sys/param.h>

#include <stdio.h>

#include "natsd-js/replica/letters.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/replica/reconcile.h"
#include "natsd-js/stream/markers.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

/* How long requests wait for this replica to become the leader again (DUTY_RESUME). */
#define RESUME_NS	 (5 * NS_PER_S)
#define ELECTION_NS	 (10 * NS_PER_S) /* time allowed for a group's first election */
#define QUORUM_LOST_NS	 (5 * NS_PER_S)
#define QUORUM_ADVICE_NS (20 * NS_PER_S)

static void on_timer(struct timer *);

/* ---- creating, deleting and finding replicas ---- */

struct replica *
replica_new(struct js_stream *s, struct js_consumer *c)
{
	struct replica *r = must_alloc(sizeof(*r));

	r->cluster = s->js->cluster;
	r->stream = s;
	r->consumer = c;
	group_init(&r->group, s->js);
	r->timer.fire = on_timer;
	if (c == NULL) {
		s->replica = r;
		s->log = &replica_stream_log;
		r->log.lacks_consumers = s->loading != NULL;
		r->log.replayed_config = BUF_UNBOUNDED;
		r->receipts = must_alloc(sizeof(*r->receipts));
		*r->receipts = (struct receipts){ .replica = r, .sweep.fire = letters_sweep };
	} else {
		c->replica = r;
		c->log = &replica_consumer_log;
		s->replica->log.consumers++;
	}
	return (r);
}

void
replica_close_group(struct replica *r)
{
	migration_free(r);
	founding_free(r);
	if (r->consumer == NULL)
		stream_log_free(r);
	else
		ledger_free(&r->ledger);
	group_close(&r->group);
	r->awaits_log = false;
	r->departure = DEPARTURE_NONE;
	step_down_end(r);
	r->left_commit = 0;
	free(r->failure);
	r->failure = NULL;
}

void
replica_free(struct replica *r)
{
	/* Give up the leadership, unless natsd-js is only restarting and will keep it. */
	if (r->stream->js->announced)
		group_observe(&r->group, true, true);
	replica_close_group(r);
	if (r->consumer == NULL)
		walk_reset(&r->log.released);
	letters_stop(r);
	consumer_backup_stop(r);
	receipts_free(r);
	r->stream->replica->log.parking -= r->parks;
	js_signal(r->stream->js, WAIT_PEER);
	replica_set_logging(r, LOGGING_NONE);
	if (r->consumer != NULL) {
		r->stream->replica->log.consumers--;
		r->consumer->replica = NULL;
		r->consumer->log = &journal_consumer_log;
	} else {
		r->stream->replica = NULL;
		r->stream->log = &journal_stream_log;
	}
	roll_call_end(&r->roll_call);
	endpoints_close(&r->endpoints);
	timer_stop(&r->stream->lane->timers, &r->timer);
	lane_clean(r->stream->lane, &r->dirty);
	buf_free(&r->base);
	free(r->left_log); /* the next start finds that log unused, and deletes it */
	free(r);
}

void
replica_retire(struct replica *r)
{
	replica_set_duty(r, DUTY_FOLLOW);
	replica_fail(r, "this server has stopped serving it");
	replica_listen(r);
}

struct asset *
asset_of(const struct replica *r)
{
	if (!replica_is_assigned(r))
		return (NULL);
	return (asset_find(r->cluster, r->stream->account->name, r->stream->name,
	    r->consumer == NULL ? STR_NONE : r->consumer->name));
}

struct replica *
asset_replica(const struct asset *a)
{
	const struct js_account *account = asset_account(a);
	const struct js_consumer *c;
	const struct js_stream *s;

	if (account == NULL ||
	    (s = js_stream_find(account, (a->parent == NULL ? a : a->parent)->name)) == NULL ||
	    s->replica == NULL || !replica_is_assigned(s->replica))
		return (NULL);
	if (a->parent == NULL)
		return (s->replica);
	return ((c = js_consumer_find(s, a->name)) == NULL ? NULL : c->replica);
}

const struct assignment *
replica_assignment(const struct replica *r)
{
	const struct asset *a = asset_of(r);

	return (a == NULL ? NULL : a->applied);
}

void
replica_unsettle(struct replica *r)
{
	struct asset *a = asset_of(r);

	if (a != NULL)
		asset_unsettle(a);
}

/* ---- leading and following ---- */

void
replica_update_parking(struct replica *r)
{
	bool parks = r->duty == DUTY_RESUME ||
	    (r->consumer == NULL && r->log.batch.complete && !sync_is_fetching(r->log.stage)) ||
	    (r->duty == DUTY_LEAD && (r->awaits_log || r->departure != DEPARTURE_NONE || r->step_down >= STEP_DOWN_DRAINING ||
	    note_config_is_in_flight(r)));

	r->stream->replica->log.parking += (uint32_t)parks - r->parks;
	if (r->parks && !parks)
		js_signal(r->stream->js, WAIT_PEER);
	r->parks = parks;
}

void
replica_fail(struct replica *r, const char *why)
{
	if ((why == NULL) == (r->failure == NULL))
		return;
	if (why != NULL)
		log_error("JetStream " REPLICA_FMT " is stopped: %s", REPLICA_ARG(r), why);
	free(r->failure);
	r->failure = NULL;
	if (why != NULL)
		must(asprintf(&r->failure, "%s write error: %s",
		    r->consumer == NULL ? "stream" : "consumer", why) < 0);
	fitness_review(r);
}

enum result
replica_reject(struct replica *r, unsigned op)
{
	struct err err;

	(void)err_set(&err, "unknown %s entry op type: %u", r->consumer == NULL ? "stream" : "consumer", op);
	replica_fail(r, err.text);
	return (RESULT_ERROR);
}

/* Moves the copy to the stage of catching up (sync.h) that follows from the event.  The caller must
 * then update its part in elections with fitness_review; that is not done here, since several
 * stages may pass in one turn. */
void
replica_sync(struct replica *r, enum sync_event event)
{
	const struct sync_rules *before = replica_rules(r);

	r->log.stage = sync_next(r->log.stage, event);
	if (!replica_rules(r)->complete)
		r->complete_commit = 0;
	if (!sync_is_fetching(r->log.stage))
		catchup_cancel(r);
	if (replica_rules(r) != before)
		reconcile_enter_stage(r);
	if (replica_rules(r)->unreconciled != before->unreconciled)
		replica_changed(r);
	if (replica_rules(r)->answers_gets != before->answers_gets)
		replica_listen(r);
}

void
replica_set_logging(struct replica *r, enum logging logging)
{
	r->logging = logging;
	*(r->consumer != NULL ? &r->consumer->gate : &r->stream->gate) = replica_has_log(r) ? &r->group.gate : NULL;
}

static void
begin_term(struct replica *r, enum duty before)
{
	if (r->consumer == NULL)
		stream_log_lead(r);
	else
		consumer_log_lead(r);
	if (before != DUTY_FOLLOW && r->logging != LOGGING_PARTIAL)
		return;
	log_info("JetStream cluster new leader for " REPLICA_FMT, REPLICA_ARG(r));
	replica_advise(r, true);
}

void
replica_lead_from(struct replica *r, int64_t at)
{
	r->leads_since = MAX(r->leads_since, at);
	r->took_over_at = MAX(r->took_over_at, r->group.took_over_at);
}

void
replica_set_duty(struct replica *r, enum duty duty)
{
	enum duty before = r->duty;

	if (duty == before)
		return;
	r->duty = duty;
	js_signal(r->stream->js, WAIT_PEER);
	/* Requests that arrived before this server took over are ignored, since the previous leader
	 * may have run them.  A copy that was the only replica until now had no previous leader,
	 * and serves them. */
	if (duty == DUTY_LEAD && !(before == DUTY_RESUME && r->logging == LOGGING_PARTIAL))
		replica_lead_from(r, r->group.took_over_at);
	r->awaits_log = false;
	if (r->departure == DEPARTURE_HAS_LEDGER)
		r->departure = DEPARTURE_DRAINING;
	r->resume_until = r->stream->js->now + RESUME_NS;
	if (r->consumer != NULL) {
		consumer_set_standby(r->consumer, duty == DUTY_FOLLOW);
		letters_stop(r);
		consumer_backup_stop(r);
		if (duty == DUTY_LEAD)
			letters_resume(r);
	} else {
		catchup_stop_sending(r);
		receipts_void_tickets(r);
		js_stream_set_standby(r->stream, duty == DUTY_FOLLOW);
	}
	step_down_end(r);
	replica_listen(r);
	replica_update_parking(r);
	migration_free(r);
	replica_changed(r);
	if (!replica_has_log(r))
		return;
	replica_due(r, r->stream->js->now);
	if (duty == DUTY_LEAD)
		begin_term(r, before);
}

bool
replica_is_leaderless(const struct replica *r)
{
	const struct group *g = &r->group;

	return (g->id != 0 && g->status.leader == 0 &&
	    g->js->now - (g->leader_since != 0 ? r->cluster->started_at : g->opened_at) > ELECTION_NS);
}

bool
replica_is_only_member(const struct replica *r)
{
	struct peers members = group_peers(&r->group, PEER_MEMBER);

	return (members.n == 1 && members.id[0] == r->cluster->self);
}

/* Called before a replica begins to lead.  If its restore from a backup was interrupted and it is
 * still empty, no peer has the messages either.  In that case asks the meta leader to remove the
 * stream, and returns true. */
static bool
abandons_restore(struct replica *r)
{
	struct asset *a = r->unrestored && stream_last_seq(r->stream->stored) == 0 ? asset_of(r) : NULL;

	if (a != NULL && a->applied != NULL && a->applied->state.n > 0) {
		(void)asset_abandon_restore(a);
		replica_due(r, r->stream->js->now + NS_PER_S / 4);
	}
	return (a != NULL && (a->applied == NULL || a->applied->state.n > 0));
}

/* Whether this copy, elected while still empty, must not serve because the stream's messages are
 * only on the server from which the group began (the founder), as after a restore.  If so, passes
 * the leadership to the founder.  This happens when the founder loses the leadership before it has
 * logged its snapshot. */
static bool
awaits_founder(struct replica *r)
{
	bool is_blank = r->consumer == NULL && r->duty != DUTY_LEAD && r->log.configured == 0 && r->log.noted_term == 0 &&
	    r->stream->offline == NULL && stream_last_seq(r->stream->stored) == 0;
	const struct assignment *as = is_blank ? replica_assignment(r) : NULL;
	uint64_t founder = as != NULL ? membership_founder(&as->group) : 0;
	unsigned state = group_peer(&r->group, founder)->state;

	/* Do not wait for the founder, the server from which the group began, to lead if it runs
	 * nats-server.  The wait ends when a leader logs the configuration, which only natsd does,
	 * so for a stream that is really empty it would never end. */
	if (founder == r->cluster->self || !(state & PEER_MEMBER) || node_of(r->cluster, founder)->ignores_offers)
		return (false);
	if ((state & PEER_LIVE) && r->stream->js->now >= r->resume_until) {
		group_command(&r->group, GROUP_STEP_DOWN, founder, STR_NONE);
		r->resume_until = r->stream->js->now + NS_PER_S;
	}
	return (true);
}

/* Runs `prepare`.  If that is unfinished, returns false and sets the replica's timer to try
 * again. */
static bool
is_prepared(struct replica *r, enum result (*prepare)(struct replica *))
{
	enum result result = prepare(r);

	replica_resume(r, result);
	return (result == RESULT_OK);
}

/* Puts a copy without peers into service, but only once its assignment is confirmed: it might have
 * been deleted or moved while this server was down. */
static void
lead_alone(struct replica *r)
{
	if (r->duty == DUTY_LEAD || r->failure != NULL || !r->confirmed || !replica_is_assigned(r) ||
	    abandons_restore(r) || !is_prepared(r, r->consumer != NULL ? consumer_start : log_revival_pass_restored))
		return;
	replica_set_duty(r, DUTY_LEAD);
	if (r->consumer == NULL)
		markers_expiry_due(r->stream);
	else if (r->stream->retention_waited)
		retention_review(r->stream);
}

static void
tie_to_meta_log(struct replica *r)
{
	if (r->consumer != NULL || !replica_lost_meta_log(r))
		return;
	r->log.had_lost_meta_log = r->log.was_loaded = false;
	replica_changed(r);
}

void
replica_confirm(struct replica *r)
{
	tie_to_meta_log(r);
	r->confirmed = true;
	if (!replica_has_log(r))
		lead_alone(r);
}

/* Called when natsd-raft has lost the group's log.  Notes that the replica holds state that the log
 * does not describe: if all members have lost the log, the next leader has to write its state into
 * the new one. */
void
replica_lose_log(struct group *g)
{
	struct replica *r = OWNER_OF(g, struct replica, group);

	r->logging = LOGGING_PARTIAL;
	if (r->consumer == NULL) {
		/* Forget the term in which a leader last logged the stream's configuration, since
		 * the new log may reuse term numbers. */
		r->log.noted_term = 0;
		/* Compare the copy with the next leader's soon, since their logs may differ. */
		copy_audit_free(r);
		if (sync_is_fetching(r->log.stage))
			replica_sync(r, SYNC_REOPENED);
	} else {
		ledger_cancel_decoding(&r->ledger);
		r->ledger.replaying = true;
	}
	replica_changed(r);
}

void
replica_track_logged(struct replica *r, const struct log_item *item)
{
	if (item->type == ITEM_SNAPSHOT && (r->logging == LOGGING_PARTIAL || r->consumer == NULL))
		group_compact_soon(&r->group);
	if (r->logging == LOGGING_PARTIAL && (item->type == ITEM_SNAPSHOT || item->type == ITEM_NORMAL)) {
		r->logging = LOGGING_WHOLE;
		replica_changed(r);
	}
}

/* Starts or stops leading as the group's state requires.  This runs after each batch of applied
 * items, so rare work is left to the timer. */
void
replica_group_changed(struct replica *r)
{
	const struct group *g = &r->group;
	bool expected = group_is_elected(g) ||
	    (g->status.leader == 0 && (!g->known || r->logging == LOGGING_PARTIAL || replica_is_only_member(r)));

	fitness_review(r);
	/* This copy waits while another server restores the stream from a backup.  End the wait
	 * only when some of the stream's state has arrived.  Being up to date with the Raft log is
	 * not enough, since the log gets its first entry before the leader adds the restored
	 * stream's snapshot. */
	if (r->awaits_restore && group_is_current(g) && !sync_is_fetching(r->log.stage) &&
	    (r->log.configured != 0 || r->log.noted_term != 0 || stream_last_seq(r->stream->stored) > 0))
		r->awaits_restore = false;
	r->unrestored = r->unrestored && (g->status.leader == 0 || group_is_elected(g)) && !sync_is_fetching(r->log.stage);
	if (g->leading && r->failure == NULL && replica_is_assigned(r) && !awaits_founder(r) &&
	    (r->consumer != NULL || fitness_may_lead(r)) &&
	    is_prepared(r, r->consumer != NULL ? consumer_start : log_revival_advance) && !abandons_restore(r) &&
	    (r->consumer != NULL || is_prepared(r, log_revival_pass_restored)) &&
	    (r->duty == DUTY_LEAD || is_prepared(r, r->consumer != NULL ? consumer_log_prepare_lead : stream_log_prepare_lead)))
		replica_set_duty(r, DUTY_LEAD);
	else if (r->duty == DUTY_LEAD || !expected)
		replica_set_duty(r, DUTY_FOLLOW);
	if ((g->status.state & GROUP_LEAVING) && r->step_down == STEP_DOWN_NONE)
		replica_step_down(r, 0);
	r->awaits_log = false;
	replica_update_parking(r);
	if (r->consumer == NULL)
		task_resume_sweeps(r->stream);
	replica_due(r, g->js->now + (r->step_down != STEP_DOWN_NONE ? 0 : 50 * NS_PER_MS));
}

/* ---- the timer ---- */

void
replica_resume(struct replica *r, enum result result)
{
	js_stream_resume(r->stream, &r->timer, result);
}

void
replica_due(struct replica *r, int64_t at)
{
	timer_advance(&r->stream->lane->timers, &r->timer, at);
}

static void
tend_quorum(struct replica *r, int64_t now)
{
	int64_t at = r->group.leader_changed_at + QUORUM_LOST_NS;

	if (r->quorum_advised_at >= at)
		at = r->quorum_advised_at + QUORUM_ADVICE_NS;
	if (now >= at) {
		log_warn("JetStream cluster " REPLICA_FMT " has NO quorum, stalled", REPLICA_ARG(r));
		replica_advise(r, false);
		r->quorum_advised_at = now;
	}
	replica_due(r, at);
}

static void
tend(struct replica *r)
{
	int64_t now = r->stream->js->now;

	replica_blame_crashes(r, WORK_TIMER);
	replica_check(r);
	if (r->consumer == NULL && refetch_tend(r))
		return;
	if (r->duty == DUTY_RESUME && now >= r->resume_until)
		replica_set_duty(r, DUTY_FOLLOW);
	else if (r->duty == DUTY_RESUME)
		replica_due(r, r->resume_until);
	if (!replica_has_log(r) && !r->cluster->removed)
		lead_alone(r);
	else if (r->group.leading && r->duty != DUTY_LEAD)
		replica_group_changed(r);
	answers_send(r);
	if (!r->group.known || r->cluster->removed || !replica_is_assigned(r))
		return;
	if (r->step_down != STEP_DOWN_NONE)
		step_down_tend(r);
	if (r->group.status.leader == 0)
		tend_quorum(r, now);
	migration_tend(r);
	if (r->consumer == NULL) {
		note_tend(r);
		consumer_sets_tend(r, false);
		copy_audit_tend(r);
	}
}

static void
on_timer(struct timer *t)
{
	struct replica *r = OWNER_OF(t, struct replica, timer);
	struct stream_bypass bypass = consumer_begin_bypass(r->consumer);

	tend(r);
	js_stream_end_bypass(bypass);
}

/* ---- following the assignment ---- */

static uint32_t
traffic_account(const struct replica *r)
{
	const struct js_account *a = r->stream->account;

	return (a->limits.owns_traffic ? a->id : ACCOUNT_SYSTEM);
}

void
replica_open_group(struct replica *r, const struct peers *peers, uint32_t options)
{
	struct group *g = &r->group;
	bool memory = r->stream->lane->index == STORAGE_MEMORY ||
	    (r->consumer != NULL && r->consumer->config->mem_storage);

	if (r->left_log != NULL && strcmp(r->left_log->name, r->name) == 0)
		replica_delete_left_log(r);
	g->ops = r->consumer == NULL ? &stream_group_ops : &consumer_group_ops;
	g->lane = r->stream->lane;
	if (r->consumer != NULL) {
		if (!r->ledger.started)
			founding_read_base(r);
		r->ledger.replaying = true;
	}
	g->copy_term = r->consumer == NULL ? r->log.noted_term : 0;
	g->unsynced = r->consumer == NULL && !memory && g->js->options->js_sync_interval > 0;
	g->compact_entries = r->consumer == NULL ? 65536 : 8192;
	g->compact_bytes = r->consumer == NULL ? 8u << 20 : 1u << 20;
	group_open(g, str_of(r->name), &(struct group_opening){ .account = r->stream->account, .size = peers->n, .peers = *peers,
	    .traffic_account = traffic_account(r), .options = options | GROUP_MANAGED | (memory ? GROUP_VOLATILE : 0) });
	fitness_review(r);
}

void
replica_replay(struct replica *r)
{
	struct peers members = group_peers(&r->group, PEER_MEMBER);

	peers_add(&members, r->cluster->self);
	replica_set_duty(r, DUTY_FOLLOW);
	replica_close_group(r);
	replica_sync(r, SYNC_REOPENED);
	r->log.failed = 0;
	replica_changed(r);
	replica_open_group(r, &members, 0);
}

void
replica_open_offline(struct replica *r, const struct membership *m)
{
	if (r->group.id == 0 && replica_has_log(r) && strcmp(m->name, r->name) == 0)
		replica_open_group(r, &m->peers, GROUP_OBSERVER | (m->desired.set ? GROUP_JOINING : 0));
}

static bool
is_joining(const struct replica *r, const struct membership *m, bool created)
{
	if (m->desired.members.n > 0)
		return (!peers_has(&m->desired.members, r->cluster->self));
	return (m->scale_up && created && membership_preferred(m) != r->cluster->self);
}

/* Whether this server was never in the Raft group, so that its empty log is new rather than lost
 * and it may vote at once.  False while the group is scaled or moved, since new, empty members
 * could then outvote the member with the data. */
static bool
was_never_member(const struct replica *r, const struct membership *m)
{
	const struct asset *a = asset_of(r);

	return (a != NULL && a->unseen && !m->scale_up && !m->desired.set);
}

static bool
lacks_assignment(const struct js_consumer *c)
{
	const struct asset *a;

	if (c->replica != NULL || c->config->direct || c->offline != NULL)
		return (false);
	a = asset_find(c->js->cluster, c->stream->account->name, c->stream->name, c->name);
	return (a == NULL || a->applied == NULL);
}

/* For a restored stream with interest retention: returns RESULT_OK once all its consumers are
 * assigned, so that its Raft group may be opened.  A leader on another server would remove messages
 * that an unassigned consumer needs.  Sets `configured` to the meta log index that the other
 * members must reach to know all these consumers. */
static enum result
await_consumer_assignments(struct replica *r)
{
	const struct js_consumer *c;

	if (r->consumer != NULL || r->logging != LOGGING_PARTIAL || r->stream->config->retention != RETENTION_INTEREST)
		return (RESULT_OK);
	if (r->stream->loading != NULL)
		return (WAIT_STREAM);
	while ((c = walk_next(&r->log.assigned, &r->stream->consumers)) != NULL) {
		if (lacks_assignment(c)) {
			name_walk_repeat(r->log.assigned);
			return (WAIT_PEER);
		}
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	walk_reset(&r->log.assigned);
	if (r->log.configured < r->cluster->meta_index)
		r->log.configured = r->cluster->meta_index;
	return (RESULT_OK);
}

/* Opens the replica's Raft group.  A copy that has been the only replica (`has_served`) first
 * records durably that it now has a group.  Otherwise it would serve alone again after a crash, and
 * reuse sequences that the group has given out.  After a restart the group is not opened as new,
 * because an empty log may then be a lost one. */
static enum result
join(struct replica *r, const struct membership *m, bool created, bool has_served)
{
	bool preferred = membership_preferred(m) == r->cluster->self;
	struct lane *lane = r->stream->lane;
	uint32_t options = 0;
	enum result result;

	if (!replica_has_log(r)) {
		replica_set_logging(r, has_served ? LOGGING_PARTIAL : LOGGING_WHOLE);
		if (has_served) {
			replica_set_duty(r, DUTY_RESUME);
			replica_changed(r);
			r->joined_commit = lane_sync(lane);
		}
	}
	if ((result = lane->synced < r->joined_commit ? WAIT_ROOM : await_consumer_assignments(r)) != RESULT_OK)
		return (result);
	if (is_joining(r, m, created))
		options = GROUP_JOINING;
	else if (created || r->logging == LOGGING_PARTIAL)
		options = (created || r->joined_commit != 0 ? GROUP_NEW : 0) | (preferred ? GROUP_PREFERRED : 0);
	else if (was_never_member(r, m))
		options = GROUP_NEW;
	replica_open_group(r, &m->peers, options);
	return (RESULT_OK);
}

enum result
replica_assign(struct replica *r, const struct assignment *as, bool created)
{
	const struct membership *m = &as->group;
	bool logged = m->peers.n > 1 || m->desired.set;
	bool was_alone = !replica_has_log(r) && r->name[0] != '\0' && !replica_lacks_start(r);
	enum result result;

	if (replica_has_log(r) && (!logged || strcmp(m->name, r->name) != 0) && (result = replica_leave_log(r)) != RESULT_OK)
		return (result);
	r->departure = DEPARTURE_NONE;
	r->left_commit = 0;
	r->created = as->created;
	if (r->consumer == NULL && r->log.member != r->cluster->self) {
		r->log.member = r->cluster->self;
		replica_changed(r);
	}
	memcpy(r->name, m->name, sizeof(r->name));
	if (r->cluster->was_current)
		tie_to_meta_log(r);
	r->confirmed |= created || r->cluster->was_current || r->duty != DUTY_FOLLOW;
	if (!logged) {
		if (r->duty == DUTY_RESUME)
			replica_set_duty(r, DUTY_LEAD);
		lead_alone(r);
		task_resume_sweeps(r->stream);
	} else if (r->group.id == 0) {
		if ((result = join(r, m, created, was_alone || r->duty != DUTY_FOLLOW)) != RESULT_OK)
			return (result);
	} else {
		group_reassign(&r->group, traffic_account(r), &m->peers, !is_joining(r, m, true));
		if (r->consumer == NULL && r->duty == DUTY_LEAD)
			note_config(r, false);
	}
	replica_listen(r);
	replica_update_parking(r);
	fitness_review(r);
	replica_changed(r);
	replica_due(r, r->stream->js->now);
	return (replica_finish_leaving(r));
}
