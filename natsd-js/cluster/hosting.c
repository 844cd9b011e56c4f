/*
 * Makes this server's streams and consumers match their assignments.  The code compares each local
 * copy with its latest assignment, so it does not matter whether the assignment came from a new
 * entry, a replay or a snapshot of the meta log.
 */
#include "config.h"

#include <inttypes.h>

#include "natsd-js/catalog/answer.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/retention.h"
#include "natsd-js/stream/task.h"

#define ASSET_STEPS 16u
#define UNSETTLE_STEPS 2u
/* Each stream or consumer whose assignment cannot be carried out yet adds this much to the delay
 * before all of them are tried again. */
#define ASSET_PAUSE_NS INT64_C(8000)
/* Delay before this server tries again to host an asset after a failure.  Reporting the failure can
 * make the meta leader delete a stream younger than NEW_ASSET_NS, so the delay is longer than
 * that. */
#define RETRY_NS (2 * NEW_ASSET_NS)
#define ACCOUNT_WAIT_NS (2 * NS_PER_S)

static void
settle_at(struct cluster *cl, int64_t at)
{
	timer_advance(&js_memory_lane(cl->js)->timers, &cl->settle_timer, at);
}

static enum result
await_peer_until(struct cluster *cl, int64_t deadline)
{
	settle_at(cl, deadline);
	return (WAIT_PEER);
}

/* Records whether all consumers assigned to the stream exist on this server.  Until they do,
 * retention cannot tell which messages are still needed. */
void
host_count_consumers(struct asset *stream)
{
	struct replica *r = asset_replica(stream);
	bool before;

	if (r == NULL || r->consumer != NULL || r->stream->offline != NULL)
		return;
	before = retention_lacks_consumers(r->stream);
	r->log.lacks_consumers = r->stream->loading != NULL || stream->applied_consumers > r->log.consumers;
	/* This server has fallen behind with the meta log, so it must ask the stream's members
	 * again whether they know consumers that it does not. */
	if (r->log.consumers_counted_epoch != stream->cluster->currency && !stream->cluster->current)
		r->log.consumers_agreed_term = 0;
	r->log.consumers_counted_epoch = stream->cluster->currency;
	r->log.consumers_counted_index = stream->cluster->meta.applied.index;
	if (replica_has_log(r) && r->duty == DUTY_LEAD && retention_lacks_consumers(r->stream))
		replica_due(r, r->stream->js->now);
	if (before && !retention_lacks_consumers(r->stream) && r->stream->retention_waited)
		retention_review(r->stream);
}

/* ---- queueing many streams and consumers to be matched to their assignments ---- */

static enum result
unsettle_consumers(struct asset *stream)
{
	struct asset *consumer;

	while ((consumer = walk_next(&stream->unsettling, &stream->consumers)) != NULL) {
		steps_take(UNSETTLE_STEPS);
		asset_unsettle(consumer);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

static enum result
unsettle_changed_catalogs(struct cluster *cl)
{
	struct catalog *c;

	while ((c = SLIST_FIRST(&cl->changed_catalogs)) != NULL) {
		struct asset *stream = walk_next(&c->unsettling, &c->streams);

		steps_take(UNSETTLE_STEPS);
		if (stream != NULL) {
			stream->with_consumers = true;
			asset_unsettle(stream);
		} else {
			c->changed = false;
			walk_reset(&c->unsettling);
			SLIST_REMOVE_HEAD(&cl->changed_catalogs, link);
		}
		if (steps_spent())
			break;
	}
	return (SLIST_EMPTY(&cl->changed_catalogs) ? RESULT_OK : RESULT_AGAIN);
}

void
host_account_changed(struct js_account *account)
{
	struct cluster *cl = account->js->cluster;
	struct catalog *c = name_list_find(&cl->catalogs, account->name);

	if (c == NULL || c->changed)
		return;
	c->changed = true;
	SLIST_INSERT_HEAD(&cl->changed_catalogs, c, link);
	settle_at(cl, cl->js->now);
}

/* ---- shared by streams and consumers ---- */

static enum result
may_change(struct js_stream *s, const struct assignment *as)
{
	if (as != NULL)
		return (js_stream_ready(s, 2 * as->config.n));
	return (!tasks_admit_removal(s) ? WAIT_STREAM : lane_room(s->lane, 0));
}

/* Whether the replica was stored under a newer assignment than this process has read from the meta
 * log so far, as happens while that log is replayed after a start. */
static bool
is_ahead(const struct replica *r, const struct asset *a)
{
	/* A copy that is out of service may have lost its record of the meta log index that
	 * assigned it.  Until this server has caught up with the meta log, assume that the index is
	 * one not applied yet. */
	if (r != NULL && r->assigned == 0 && r->stream->offline != NULL)
		return (!a->cluster->was_current);
	return (r != NULL && r->assigned > a->cluster->meta_index &&
	    (a->applied == NULL || a->applied->created <= r->created));
}

/* Whether the asset's assignment refers to this replica.  If the assignment has a new Raft group
 * name, only the copy on the group's preferred leader qualifies: the new group starts from that
 * copy, and the old copies on other servers may differ from it. */
static bool
is_assigned(const struct replica *r, const struct asset *a)
{
	const struct assignment *as = a->applied;

	return (as != NULL && asset_is_here(a) && assignment_is(as, r->created, r->name) &&
	    (strcmp(as->group.name, r->name) == 0 || membership_preferred(&as->group) == a->cluster->self));
}

static enum result
fail(struct asset *a, const struct api_failure *why)
{
	const struct replica *r = asset_replica(a);

	if (a->retry_at == 0)
		log_warn("JetStream cannot host '%s > %s': %s", a->catalog->name.p, a->name.p, why->text);
	a->retry_at = a->cluster->js->now + (a->created || why->error != API_NO_ACCOUNT ? RETRY_NS : NS_PER_S);
	a->cluster->control->has_retries = true;
	answers_fail(a, why, r != NULL && r->duty == DUTY_LEAD);
	return (RESULT_OK);
}

static void
retry_if_due(struct asset *a)
{
	if (a->retry_at > a->cluster->js->now)
		a->cluster->control->has_retries = true;
	else if (a->retry_at != 0)
		asset_unsettle(a);
}

void
host_retry(struct cluster *cl)
{
	if (pass_is_running(cl, PASS_RETRY))
		return;
	cl->control->has_retries = false;
	pass_begin(cl, PASS_RETRY, (struct pass_ops){ .asset = retry_if_due });
}

static enum result
follow(struct replica *r, struct asset *a)
{
	if (a->applied->unsupported != NULL || r->stream->offline != NULL ||
	    (r->consumer != NULL && r->consumer->offline != NULL)) {
		replica_retire(r);
		return (RESULT_OK);
	}
	replica_fail(r, NULL);
	asset_require(a, asset_is_here(a), "a copy follows only an assignment to its server");
	r->assigned = a->index;
	return (replica_assign(r, a->applied, a->created));
}

/* ---- streams ---- */

/* The only place at which the cluster deletes a local copy of a stream.  `reason` is for the log: a
 * recorded deletion or move, an operator's request or a repair. */
static int
delete_copy(struct js_stream *s, const char *reason, struct api_failure *why)
{
	int rc;

	log_info("JetStream deletes its copy of stream " STREAM_FMT " with %" PRIu64 " message(s): %s", STREAM_ARG(s),
	    stream_messages(s->stored), reason);
	/* After a restart of natsd-js, loaded_direct_follower makes the front keep the old
	 * process's subscriptions for a while, so that direct gets still reach followers that have
	 * not subscribed again.  Clear it, or direct gets would be routed to the deleted copy and
	 * get no answer. */
	if (s->offline == NULL && (s->config->allow_direct || s->config->mirror_direct))
		s->js->cluster->loaded_direct_follower = false;
	STEPS_UNIT(rc = propose(&(struct proposal){ .kind = PROPOSE_STREAM_DELETE, .stream = s }, why));
	return (rc);
}

/* Deletes the Raft logs of the stream and its consumers.  announce: the stream is deleted from the
 * whole cluster, so leaders publish the advisories. */
static void
erase_logs(struct js_stream *s, bool announce)
{
	struct js_consumer *c;

	NAME_LIST_FOREACH(c, &s->consumers)
		consumer_erase_log(c, announce);
	if (s->replica != NULL)
		replica_delete(s->replica, announce);
}

int
host_delete_orphan(struct js_stream *s, struct api_failure *why)
{
	struct asset *a = asset_find(s->js->cluster, s->account->name, s->name, STR_NONE);

	/* The orphan may have kept this server from hosting the assigned stream of that name. */
	if (a != NULL)
		asset_unsettle(a);
	STEPS_UNIT(erase_logs(s, false));
	return (delete_copy(s, "it is an orphan, and an operator has asked for that", why));
}

/* Returns 0 if the storage that the stream reserves fits this server's limits.  If it does not fit
 * beside the loaded streams, the check is repeated with what the assignments reserve, since another
 * stream may have been shrunk or deleted in the meta log but not yet here. */
static int
may_reserve(const struct asset *a, const struct stream_config *config, const struct js_stream *old,
    struct api_failure *why)
{
	const struct jetstream *js = a->cluster->js;
	struct tally others = tally_of_server(a->cluster, a->cluster->self, a);

	if (js_server_may_reserve(js, config, old == NULL ? NULL : old->config, why) == 0)
		return (0);
	return (js_server_may_reserve_beside(js, config, (uint64_t)tally_reserved(&others, config->storage), why));
}

static int
configure_stream(struct js_stream **s, struct js_account *account, const struct asset *a,
    struct api_failure *why)
{
	const struct assignment *as = a->applied;
	struct stream_config *config = assignment_config_in_effect(as);
	struct proposal p = { .kind = *s == NULL ? PROPOSE_STREAM_CREATE : PROPOSE_STREAM_UPDATE,
		.time = *s == NULL ? as->created : account->js->wall, .stream = *s,
		.setup = { .account = account, .config = config } };

	if (*s != NULL && (config->storage != (*s)->config->storage ||
	    stream_config_same(config, (*s)->config))) {
		stream_config_free(config);
		return (0);
	}
	if ((!STAILQ_EMPTY(&a->answers) && may_reserve(a, config, *s, why) != 0) || propose(&p, why) != 0) {
		stream_config_free(config);
		return (-1);
	}
	*s = p.stream;
	return (0);
}

/* Whether the stream's assignment stems from a restore, and names this server as the one to which
 * the client uploads the backup.  True does not mean that the restore is still running. */
static bool
is_receiver(const struct asset *a)
{
	return (a->applied->state.n > 0 && membership_preferred(&a->applied->group) == a->cluster->self);
}

/* For a stream that was to be restored here from a backup, but is missing: whether an unfinished
 * restore is the likely cause, rather than lost storage.  Storage cannot have been lost if the
 * stream was assigned after this server started, or if it is a file stream and its assignment has
 * survived on this server's disk. */
static bool
may_be_unrestored(const struct asset *a)
{
	uint64_t intact_end = a->cluster->control->intact_end;

	return (a->applied->created > a->cluster->started_wall ||
	    (!a->applied->group.memory && intact_end != UINT64_MAX && a->index <= intact_end));
}

static enum result
create_stream(struct asset *a, struct js_account *account)
{
	const struct assignment *as = a->applied;
	struct request claim = { .js = account->js, .msg.payload = as->config };
	struct js_stream *s = NULL;
	struct api_failure why;

	if (as->unsupported != NULL)
		return (RESULT_OK);
	/* This server has recently reported that it cannot host the stream, so the meta leader may
	 * still delete the stream.  Create no copy before `retry_at`: its vote could elect a
	 * leader, which would accept messages that are then deleted. */
	if (account->js->now < a->retry_at)
		return (STAILQ_EMPTY(&a->answers) ? RESULT_OK : await_peer_until(a->cluster, a->retry_at));
	/* While the meta log catches up, the assignment may be obsolete, and a stream created from
	 * it must not accept publishes. */
	if (!a->created && (a->cluster->meta.status.state & GROUP_CATCHING_UP))
		return (WAIT_PEER);
	if (is_receiver(a) && a->created)
		return (host_restore(a, account));
	if (unsettle_consumers(a) != RESULT_OK)
		return (RESULT_AGAIN);
	if (!request_claims_space(&claim, js_account_lane(account, as->stream_config)))
		return (WAIT_ROOM);
	if (configure_stream(&s, account, a, &why) != 0)
		return (fail(a, &why));
	replica_new(s, NULL)->unannounced = a->created && as->state.n == 0;
	replica_lead_from(s->replica, s->js->now);
	s->replica->unrestored = is_receiver(a) && may_be_unrestored(a);
	s->replica->awaits_restore = a->created && as->state.n > 0 && !is_receiver(a);
	return (follow(s->replica, a));
}

/* Whether the stream was stored without the record of its cluster state (struct replica).  That
 * happens if writing the journal fails in the turn that creates both. */
static bool
is_half_created(const struct js_stream *s, const struct assignment *as)
{
	return (s->replica == NULL && s->offline == NULL && as->group.peers.n > 1 && as->state.n == 0 &&
	    stream_created(s->stored) == as->created && s->consumers.count == 0 && js_stream_is_blank(s));
}

static enum result
update_stream(struct asset *a, struct js_stream *s)
{
	struct api_failure why;
	enum result result;
	bool noted;

	if (is_half_created(s, a->applied))
		replica_lead_from(replica_new(s, NULL), s->js->now);
	if (s->replica == NULL ? !host_adopt(a, s) : !replica_is_assigned(s->replica)) {
		api_fail(&why, API_STREAM_CREATE, s->replica == NULL && s->offline != NULL && !a->created ? s->offline :
		    "a server holds an orphan of that name: adopt it with one replica there, or delete it", NULL);
		return (fail(a, &why));
	}
	if (a->applied->unsupported == NULL && task_sweep_delays_update(s, a->applied->stream_config))
		return (WAIT_STREAM);
	noted = note_orders_config(s->replica);
	s->replica->log.update_owed_until = 0;
	if (a->applied->unsupported == NULL && s->offline == NULL && !noted &&
	    s->replica->log.configured <= a->cluster->meta_index && !note_postpones_update(s->replica, a->applied->stream_config) &&
	    configure_stream(&s, s->account, a, &why) != 0)
		(void)fail(a, &why);
	result = follow(s->replica, a);
	if (a->restoring && a->cluster->control->unassigned_await_stream)
		host_register_strays(a->cluster);
	return (noted && !note_orders_config(s->replica) ? RESULT_AGAIN : result);
}

static enum result
await_account(struct asset *a)
{
	struct api_failure why;

	if (js_account_want(a->cluster->js, a->catalog->name) && a->cluster->js->now < a->changed_at + ACCOUNT_WAIT_NS)
		return (await_peer_until(a->cluster, a->changed_at + ACCOUNT_WAIT_NS));
	api_fail(&why, API_NO_ACCOUNT, NULL, NULL);
	return (fail(a, &why));
}

/* Whether the local copy of a stream may be removed although it is busy: it is no longer assigned
 * here, and is stuck in a repair because truncating it keeps failing.  It would stay busy until its
 * files can be read again, which may be never. */
static bool
ends_failed_repair(struct js_stream *s, const struct asset *a)
{
	return (s->replica != NULL && s->replica->log.stage == SYNC_CUT_FAILS && !is_assigned(s->replica, a) &&
	    lane_has_room(s->lane, 0));
}

/* Deletes an offline copy so that it is created and fetched again.  Its Raft logs stay, since they
 * hold this server's votes. */
static enum result
discard_offline(struct asset *a, struct js_stream *s)
{
	struct api_failure why;

	log_warn("JetStream stream " STREAM_FMT " is offline here, and is fetched again from its leader", STREAM_ARG(s));
	/* Clear the decision to discard the copy, in case the deletion fails. */
	replica_sync(s->replica, SYNC_FAILED);
	return (delete_copy(s, "it is unreadable, and is fetched again from its leader", &why) == 0 ? RESULT_AGAIN : fail(a, &why));
}

static enum result
delete_obsolete_copy(struct asset *a, struct js_stream *s, const char *verdict)
{
	struct js_account *account = s->account;
	struct api_failure why;
	enum result result;

	if (s->lane->failure != NULL)
		return (WAIT_ROOM);
	if ((result = consumers_shed(s, a->removed)) != RESULT_OK)
		return (result);
	STEPS_UNIT(erase_logs(s, a->removed));
	if (delete_copy(s, verdict, &why) != 0)
		return (fail(a, &why));
	return (asset_is_here(a) ? create_stream(a, account) : RESULT_OK);
}

/* Handles a local stream that has the asset's name, but is not the copy that the assignment means.
 * The stream is deleted, taken over by the new assignment, or kept on disk out of service (an
 * orphan). */
static enum result
settle_unassigned(struct asset *a, struct js_stream *s)
{
	struct replica *r = s->replica;
	const char *verdict;
	enum result result;

	if (r->log.tenure == TENURE_ENDING)
		return ((result = orphans_release(s)) == RESULT_OK ? RESULT_AGAIN : result);
	if ((verdict = tombstones_deletion_reason(r)) != NULL)
		return (delete_obsolete_copy(a, s, verdict));
	orphans_suspect(r);
	if (!asset_is_here(a))
		return (RESULT_OK);
	if (orphans_may_adopt(a, s)) {
		replica_set_tenure(r, TENURE_ENDING);
		return (RESULT_AGAIN);
	}
	return (r->log.tenure == TENURE_UNCLEAR ? WAIT_PEER : update_stream(a, s));
}

/* Whether the local copy must be left alone until the meta log is replayed up to the assignment
 * under which the copy was stored.  False if the meta log is up to date and lacks the stream: the
 * copy then comes from another meta log, and waiting would not help. */
static bool
awaits_replay(const struct replica *r, const struct asset *a)
{
	const struct cluster *cl = a->cluster;

	return (r != NULL && replica_is_assigned(r) && is_ahead(r, a) &&
	    (!cl->was_current || !group_is_current(&cl->meta) ||
	    (a->applied != NULL && assignment_is(a->applied, r->created, r->name))));
}

static enum result
settle_stream(struct asset *a)
{
	struct js_account *account = asset_account(a);
	struct js_stream *s;
	enum result result;

	if (a->with_consumers && unsettle_consumers(a) != RESULT_OK)
		return (RESULT_AGAIN);
	if (account != NULL && account->loading != NULL)
		return (WAIT_STREAM);
	if (account == NULL || !account->loaded)
		return (asset_is_here(a) ? await_account(a) : RESULT_OK);
	if ((s = js_stream_find(account, a->name)) == NULL)
		return (asset_is_here(a) ? create_stream(a, account) : RESULT_OK);
	js_stream_at_work(s, WORK_APPLY);
	if (awaits_replay(s->replica, a))
		return (WAIT_PEER);
	if ((result = may_change(s, a->applied)) != RESULT_OK && !ends_failed_repair(s, a))
		return (result);
	if (s->replica != NULL && (s->replica->log.tenure == TENURE_ENDING || !is_assigned(s->replica, a)))
		return (settle_unassigned(a, s));
	if (!asset_is_here(a))
		return (RESULT_OK);
	if (s->replica != NULL && !replica_is_assigned(s->replica)) {
		replica_set_tenure(s->replica, TENURE_ASSIGNED);
		a->with_consumers = true;
		walk_reset(&a->unsettling);
		return (RESULT_AGAIN);
	}
	return (s->replica != NULL && refetch_should_discard(s->replica, a) ? discard_offline(a, s) : update_stream(a, s));
}

/* ---- consumers ---- */

static int
delete_consumer(struct js_consumer *c, const struct asset *a, struct api_failure *why)
{
	c->stream->replica->log.lacks_consumers |= !a->removed ||
	    a->parent->applied_consumers >= c->stream->replica->log.consumers;
	consumer_erase_log(c, a->removed);
	return (propose(&(struct proposal){ .kind = PROPOSE_CONSUMER_DELETE, .time = c->js->wall,
	    .stream = c->stream, .consumer = c, .committed = true }, why));
}

static int
configure_consumer(struct js_consumer **c, struct js_stream *s, const struct assignment *as,
    struct api_failure *why)
{
	struct consumer_config *config = must_have(assignment_consumer_config(as, why));
	struct proposal p = { .kind = *c == NULL ? PROPOSE_CONSUMER_CREATE : PROPOSE_CONSUMER_UPDATE,
		.time = s->js->wall, .stream = s, .consumer = *c, .committed = true,
		.definition = { config, as->consumer, *c == NULL ? random_u64() : (*c)->id, as->created } };
	bool same = *c != NULL && consumer_config_same(config, (*c)->config);
	bool paused = *c != NULL && json_when_ns(&config->pause_until) != json_when_ns(&(*c)->config->pause_until);

	if (same || propose(&p, why) != 0) {
		consumer_config_free(config);
		return (same ? 0 : -1);
	}
	*c = p.consumer;
	if (paused)
		advise_pause(*c);
	return (0);
}

static enum result
host_consumer(struct asset *a, struct js_stream *s, struct js_consumer *c)
{
	bool is_new = c == NULL;
	struct api_failure why;

	if (a->applied->unsupported != NULL)
		return (c == NULL || c->replica == NULL ? RESULT_OK : follow(c->replica, a));
	if ((c == NULL || c->offline == NULL) && configure_consumer(&c, s, a->applied, &why) != 0)
		return (fail(a, &why));
	if (c->replica == NULL) {
		consumer_set_standby(c, true);
		replica_new(s, c)->unannounced = a->created;
		replica_lead_from(c->replica, s->js->now);
		c->replica->start = is_new && a->applied->state.n == 0 ? START_OPEN : START_CHOSEN;
		/* The consumer existed in the cluster before, but this server has no state for it.
		 * Record that it starts over, since earlier progress may be lost. */
		if (replica_lacks_start(c->replica) && !a->created) {
			c->begins_anew = true;
			consumer_changed(c, 0);
		}
		host_restore_consumer(c, a->applied);
	}
	return (follow(c->replica, a));
}

/* Whether the local consumer is to be deleted because its assignment is gone or no longer refers to
 * it.  A stream is deleted only with further proof, since a lost meta log also leaves it without an
 * assignment.  A consumer needs none: its stream is still assigned, so the meta log was not
 * lost. */
static bool
is_obsolete(const struct js_consumer *c, const struct asset *a)
{
	if (a->applied == NULL)
		return (c->replica != NULL && a->removed);
	return (c->replica != NULL ? !is_assigned(c->replica, a) : !asset_is_here(a) || c->config->direct);
}

/* Whether a restored consumer must not be created yet, because its stream may have lost all messages.
 * The stream then goes on behind the states in its consumers' assignments (log_revival_pass_restored),
 * and an entry that this server has yet to apply may remove this one. */
static bool
may_have_outdated_state(const struct asset *a, const struct js_stream *s)
{
	return (a->applied->state.n > 0 && !a->created && log_revival_awaits_meta_log(s->replica));
}

static enum result
settle_consumer(struct asset *a)
{
	struct replica *of_stream = asset_replica(a->parent);
	struct api_failure why;
	struct js_consumer *c;
	enum result result;

	if (a->parent->unsettled)
		return (WAIT_PEER);
	if (of_stream == NULL || of_stream->stream->offline != NULL)
		return (RESULT_OK);
	if ((c = js_consumer_find(of_stream->stream, a->name)) != NULL)
		consumer_at_work(c, WORK_APPLY);
	if ((result = may_change(of_stream->stream, a->applied)) != RESULT_OK)
		return (result);
	if (c == NULL && a->applied != NULL && asset_is_here(a) && lane_lacks_space_for(of_stream->stream->lane, USE_PROGRESS))
		return (WAIT_ROOM);
	if (c == NULL ? asset_is_here(a) && may_have_outdated_state(a, of_stream->stream) : is_ahead(c->replica, a))
		return (WAIT_PEER);
	if (c != NULL && is_obsolete(c, a)) {
		if (c->stream->lane->failure != NULL)
			return (WAIT_ROOM);
		asset_require(a, a->cluster->recovered && !meta_is_applying(a->cluster), "only a committed entry deletes a consumer");
		if (delete_consumer(c, a, &why) != 0)
			return (fail(a, &why));
		c = NULL;
	}
	return (asset_is_here(a) ? host_consumer(a, of_stream->stream, c) : RESULT_OK);
}

/* ---- matching the queued streams and consumers to their assignments ---- */

static void
finish(struct asset *a)
{
	struct replica *r = asset_replica(a);

	if (a->parent != NULL)
		a->parent->unsettled_consumers--;
	a->unsettled = a->with_consumers = a->created = a->unseen = a->restoring = false;
	if (a->retry_at <= a->cluster->js->now)
		a->retry_at = 0;
	walk_reset(&a->unsettling);
	asset_set_removed(a, false);
	js_signal(a->cluster->js, WAIT_PEER);
	if (a->proposal != 0 && !asset_is_in_flight(a)) {
		assignment_free(a->proposed);
		a->proposed = NULL;
		tally_update(a);
	}
	answers_send_deletions(a);
	if (r != NULL)
		answers_send(r);
	else
		answers_drop(a);
	asset_check(a);
	asset_release(a);
}

static void
requeue(struct cluster *cl, struct asset *a, enum result settled)
{
	steps_take(ASSET_STEPS);
	host_count_consumers(a->parent == NULL ? a : a->parent);
	TAILQ_REMOVE(&cl->unsettled, a, link);
	if (settled == RESULT_OK) {
		cl->first_waiting = NULL;
		finish(a);
		return;
	}
	TAILQ_INSERT_TAIL(&cl->unsettled, a, link);
	if (cl->first_waiting == NULL) {
		cl->first_waiting = a;
		cl->waiting_assets = 0;
	}
	cl->waiting_assets++;
	cl->settle_events |= settled;
}

/* Schedules the next attempt to carry out the assignments that have to wait.  Normally the attempt
 * runs when an awaited event occurs.  It runs after a delay instead if the last attempt took
 * several turns (`took_turns`) and so may have missed the event, or if many assets wait for
 * WAIT_ROOM or WAIT_PEER, which occur too often to retry them all each time. */
static void
await_next_round(struct cluster *cl, bool took_turns)
{
	if (took_turns || ((cl->settle_events & (WAIT_ROOM | WAIT_PEER)) != 0 && cl->waiting_assets > CROWD_SIZE))
		settle_at(cl, cl->js->now + earlier_of(CROWD_DELAY_NS + cl->waiting_assets * ASSET_PAUSE_NS, WAIT_LIMIT_NS));
	else
		timer_wait(&js_memory_lane(cl->js)->timers, &cl->settle_timer, cl->settle_events, cl->js->now);
}

/* If the asset is a consumer that keeps nothing on disk, both now and under its new assignment,
 * returns its stream; otherwise NULL. */
static struct js_stream *
stream_of_volatile(const struct asset *a)
{
	const struct replica *of_stream = a->parent == NULL ? NULL : asset_replica(a->parent);
	const struct js_consumer *c = of_stream == NULL ? NULL : js_consumer_find(of_stream->stream, a->name);
	const struct assignment *as = a->applied;

	if (of_stream == NULL || (c == NULL ? as == NULL : !consumer_is_volatile(c)) ||
	    (as != NULL && (as->unsupported != NULL || as->group.peers.n > 1 || as->group.desired.set ||
	    !consumer_config_is_volatile(as->consumer_config))))
		return (NULL);
	return (of_stream->stream);
}

/* Tries to match the local copy to the asset's assignment.  After RESULT_AGAIN the asset is still
 * at the head of the queue. */
static enum result
settle(struct cluster *cl, struct asset *a)
{
	struct stream_bypass bypass = js_stream_begin_bypass(stream_of_volatile(a));
	enum result result;

	if (a->parent == NULL) {
		result = settle_stream(a);
	} else { /* the sweep that this change starts waits only for the other consumers' changes */
		a->parent->unsettled_consumers--;
		result = settle_consumer(a);
		a->parent->unsettled_consumers++;
	}
	if (result != RESULT_AGAIN)
		requeue(cl, a, result);
	js_stream_end_bypass(bypass);
	return (result);
}

/* Works off the queue of assets whose assignment has changed, until all that are left have to
 * wait. */
void
host_settle(struct timer *t)
{
	struct cluster *cl = OWNER_OF(t, struct cluster, settle_timer);
	bool continues = cl->first_waiting != NULL;
	struct asset *a;
	enum result result;

	if (meta_is_applying(cl) && !TAILQ_EMPTY(&cl->unsettled))
		js_resume(cl->js, t, WAIT_PEER);
	if (!cl->recovered || cl->removed || meta_is_applying(cl))
		return;
	/* Stop this function's own timer, which may still be pending when meta.c calls the function
	 * directly. */
	timer_stop(&js_memory_lane(cl->js)->timers, t);
	result = unsettle_changed_catalogs(cl);
	while (result == RESULT_OK && (a = TAILQ_FIRST(&cl->unsettled)) != cl->first_waiting &&
	    (result = settle(cl, a)) != RESULT_AGAIN) {
		blame_nobody();
		result = lane_may_go_on(js_memory_lane(cl->js));
	}
	js_resume(cl->js, t, result);
	if (result != RESULT_OK)
		return;
	if (cl->first_waiting != NULL)
		await_next_round(cl, continues);
	cl->first_waiting = NULL;
	cl->settle_events = 0;
}
