/*
 * Brings into the cluster the local streams and consumers that the meta log did not create: those
 * restored from a backup, left from running standalone, or without an assignment.  A missing
 * assignment is never a reason to delete a stream.  This file also deletes unused Raft logs.
 */
#include "config.h"

#include "common/s2/s2.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/cluster/cluster.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/replica/replica.h"

#define REGISTER_STEPS 100u
/* Most attempts, one per second, to have the meta leader assign a restored consumer by a request
 * that omits the consumer's state.  Later requests include the state, because a downgraded leader
 * may ignore the short form although it announces support. */
#define OFFERS_MAX 10u
#define PRUNE_RETRY_NS (60 * NS_PER_S)

/* ---- restoring ---- */

static bool
begin_restore(struct asset *a, struct js_account *account)
{
	struct requester asked = a->applied->requester;
	struct str resume = restore_token(a->applied->state);
	struct buf body = BUF_UNBOUNDED;
	bool begun;

	must(buf_addf(&body, "{\"config\":%s%s" STR_FMT "}", a->applied->config.p, resume.n > 0 ? ",\"natsd_resume\":" : "",
	    STR_ARG(resume)));
	asked.body = buf_str(&body);
	begun = answer_requester(account, js_memory_lane(account->js), &asked, NULL, NULL);
	restore_set_created(account, a->name, a->applied->created);
	buf_free(&body);
	return (begun);
}

/* Starts or watches the transfer of a backup into the stream.  If the transfer fails, asks the meta
 * leader to remove the stream's assignment.  Returns WAIT_PEER meanwhile, so that the caller tries
 * again and creates none of the stream's consumers yet. */
enum result
host_restore(struct asset *a, struct js_account *account)
{
	if (a->restoring)
		return (!restore_is_running(account, a->name) && asset_abandon_restore(a) ? RESULT_OK : WAIT_PEER);
	a->restoring = begin_restore(a, account);
	a->expiries = 0;
	return (WAIT_PEER);
}

void
host_cancel_restore(struct asset *a)
{
	if (a->restoring && asset_account(a) != NULL)
		restore_fail(asset_account(a), a->name, "the stream was deleted");
	a->restoring = false;
}

/* Starts a restored consumer from the state in its assignment, as every member does.  The first leader of a replicated
 * one logs that state.  A nats-server or an earlier natsd does not, so the replica keeps it as the base of its log. */
static void
take_assigned_state(struct js_consumer *c, const struct assignment *as)
{
	struct replica *r = c->replica;

	founding_read_assigned(r, as);
	consumer_take_ledger(c, &r->ledger);
	consumer_complete_rewrite(c);
	if (as->group.peers.n > 1)
		founding_keep_base(r);
	else
		ledger_free(&r->ledger);
}

void
host_restore_consumer(struct js_consumer *c, const struct assignment *as)
{
	if (as->state.n > 0)
		take_assigned_state(c, as);
	else if (c->offline == NULL && !replica_lacks_start(c->replica) && as->group.peers.n == 1 && as->group.desired.set)
		/* Only this server has the restored consumer's state, so this copy leads while
		 * replicas are added. */
		replica_set_duty(c->replica, DUTY_LEAD);
}

/* ---- taking existing local streams and consumers into the cluster ---- */

bool
host_may_adopt(const struct asset *a, const struct js_stream *s)
{
	const struct assignment *as = a->applied;

	return (as != NULL && s->offline == NULL && membership_preferred(&as->group) == a->cluster->self &&
	    (as->group.peers.n == 1 || as->state.n > 0) && as->group.memory == (s->lane->index == STORAGE_MEMORY));
}

bool
host_adopt(struct asset *a, struct js_stream *s)
{
	const struct assignment *as = a->applied;

	if (!host_may_adopt(a, s))
		return (false);
	replica_set_duty(replica_new(s, NULL), DUTY_LEAD);
	s->replica->assigned = a->index;
	if (replica_assign(s->replica, as, true) != RESULT_OK)
		asset_unsettle(a);
	host_register_strays(a->cluster);
	return (true);
}

static void
adopt_if_assigned(struct js_stream *s)
{
	struct asset *a = asset_find(s->js->cluster, s->account->name, s->name, STR_NONE);

	s->js->cluster->control->has_strays = true;
	/* Schedule a check whether the loaded stream or any of its consumers lacks an
	 * assignment. */
	orphans_review_in(s->js->cluster, 0);
	if (a != NULL)
		refetch_recreate_replica(a);
	if (s->replica == NULL && s->offline == NULL && (a == NULL || !host_adopt(a, s)))
		log_warn("JetStream stream " STREAM_FMT " is from outside the cluster, and is not served "
		    "until the cluster assigns it to this server, as it does when it is created here with one replica", STREAM_ARG(s));
}

/* Loads the next slice of the replicas of the stream's consumers.  Also schedules a search for
 * unassigned ones, because the meta log may have deleted consumers while they were not loaded. */
static enum result
load_consumer_replicas(struct js_stream *s, struct stream_keys_cursor *cursor)
{
	if (s->replica != NULL)
		orphans_review_in(s->js->cluster, 0);
	return (replicas_load_consumers(s, cursor));
}

struct js_stream *
host_load_stream(struct js_account *a, struct lane *lane, struct stream *stored)
{
	struct js_stream *s = js_stream_load(a, lane, stored, load_consumer_replicas);

	if (s != NULL && s->offline == NULL)
		backups_end_interrupted(s);
	if (s != NULL && !a->js->standalone)
		STEPS_UNIT(replicas_load(s); adopt_if_assigned(s));
	else if (s != NULL)
		replicas_load_alone(s);
	blame_nobody();
	return (s);
}

static void
begin_registration(struct json_out *j, const struct js_consumer *c)
{
	call_body_begin(c->js, j);
	json_kstr(j, "account", c->stream->account->name);
	json_kstr(j, "stream", c->stream->name);
	json_kstr(j, "consumer", c->name);
	json_ktime(j, "created", (struct wall){ c->created_wall }, false);
}

/* Clears natsd's own fields, since nats-server drops a request with unknown JSON members. */
static void
strip_extensions(struct saved_state *s)
{
	s->bounds = (struct bounds){ .next_seq = 0 };
	for (size_t i = 0; i < s->count; i++) {
		s->list[i].key = 0;
		s->list[i].is_bookmark = false;
	}
}

/* Asks the meta leader to assign a restored consumer, with its whole state in the assignment. */
static void
register_consumer(struct cluster *cl, struct js_consumer *c)
{
	struct buf packed = BUF_UNBOUNDED;
	struct saved_state state;
	struct json_out j;

	saved_state_of(c, &state);
	steps_take(state.count);
	if (node_of(cl, cl->meta.status.leader)->plain)
		strip_extensions(&state);
	begin_registration(&j, c);
	saved_consumer_write_members(&j, c->config, &state);
	must(buf_add(&packed, "\1", 1) || s2_write(&packed, call_body_end(&j), S2_FAST));
	call_publish(cl->js, STR(CONSUMER_ASSIGNMENT "CREATE"), STR_NONE, buf_str(&packed));
	buf_free(&packed);
	free(state.list);
}

/* Asks the meta leader to assign a restored consumer without sending its state.  The consumer is
 * assigned to this server first, and then scaled up to its other replicas. */
static void
offer_consumer(struct cluster *cl, struct js_consumer *c)
{
	struct json_out j;

	c->offers += c->offers == 0 || cl->meta.status.leader != 0;
	begin_registration(&j, c);
	saved_consumer_write_members(&j, c->config, &(struct saved_state){ .count = 0 });
	write_peer(&j, "host", cl->self);
	call_publish(cl->js, STR(CONSUMER_ASSIGNMENT "ADOPT"), STR_NONE, call_body_end(&j));
}

static bool
has_many_deliveries(const struct js_consumer *c)
{
	return (c->progress.open.end - c->progress.open.first > consumers_at_once(c->stream));
}

/* Whether the consumer's state is to be left out of its assignment.  A large state would stall
 * every server, since an assignment is parsed in one turn. */
static bool
keeps_its_state(const struct cluster *cl, const struct js_consumer *c)
{
	return (has_many_deliveries(c) && !node_of(cl, cl->meta.status.leader)->ignores_offers &&
	    c->offers < OFFERS_MAX);
}

/* Whether the reply to a stream's restore must still wait for this restored consumer.  A consumer
 * with many pending deliveries must first be assigned and replicated.  With interest retention,
 * every consumer must first be assigned: otherwise a new leader of the stream would not know the
 * consumer, and would remove messages that it needs. */
bool
host_restore_awaits(const struct js_consumer *c)
{
	const struct assignment *as;

	if (c->js->standalone || c->stream->replica == NULL || c->offline != NULL)
		return (false);
	if (c->replica == NULL)
		return (!c->config->direct && (has_many_deliveries(c) || c->stream->config->retention == RETENTION_INTEREST));
	return (c->offers > 0 && (as = replica_assignment(c->replica)) != NULL && as->group.desired.set);
}

static void
register_if_stray(struct js_consumer *c)
{
	if (c->stream->replica == NULL || !replica_is_assigned(c->stream->replica) ||
	    (c->stream->loading == NULL && (c->replica != NULL || c->config->direct)))
		return;
	/* While the stream is busy, a new consumer may still be searching for its first
	 * sequence. */
	if (!js_stream_is_busy(c->stream)) {
		steps_take(REGISTER_STEPS);
		(keeps_its_state(c->js->cluster, c) ? offer_consumer : register_consumer)(c->js->cluster, c);
	}
	c->js->cluster->control->has_strays = true;
	c->js->cluster->control->unassigned_await_stream |= js_stream_is_busy(c->stream);
}

/* Starts a pass over the local consumers that asks the meta leader to assign each one that has no
 * assignment.  If such a pass is running, it may have missed a new consumer, so another is
 * scheduled to follow. */
void
host_register_strays(struct cluster *cl)
{
	cl->control->unassigned_await_stream = cl->control->has_strays = false;
	if (pass_is_running(cl, PASS_UNASSIGNED_CONSUMERS))
		cl->control->passes[PASS_UNASSIGNED_CONSUMERS].ops.end = host_register_strays;
	else
		pass_begin(cl, PASS_UNASSIGNED_CONSUMERS, (struct pass_ops){ .consumer = register_if_stray });
}

/* ---- deleting Raft logs that no stream or consumer uses ---- */

static void
keep_log(struct cluster *cl, const char *name)
{
	char bytes[2 + GROUP_NAME_MAX];
	struct wr out = wr_of(bytes, sizeof(bytes));

	wr_str16(&out, str_of(name));
	must(buf_add(&cl->control->kept_logs, bytes, wr_len(&out)));
}

static void
keep_log_of_replica(struct replica *r)
{
	if (replica_has_log(r) && !r->group.known)
		keep_log(r->cluster, r->name);
}

/* Adds the Raft log of an asset that is assigned here to the logs that must not be deleted.  If the
 * asset's account is not loaded, no log is deleted for now: the copy on disk may still need a log
 * with another name, from an earlier assignment. */
static void
keep_log_of_asset(struct asset *a)
{
	const struct js_account *account = asset_account(a);
	struct replica *r = asset_replica(a);

	/* The logs of all loaded replicas were listed earlier, but this replica may have been
	 * loaded since. */
	if (r != NULL)
		keep_log_of_replica(r);
	if (!asset_is_here(a) || r != NULL)
		return;
	if (account == NULL || !account->loaded)
		a->cluster->groups.prune_at = earlier_of(a->cluster->groups.prune_at, a->cluster->js->now + PRUNE_RETRY_NS);
	keep_log(a->cluster, a->applied->group.name);
}

static bool
may_prune(const struct cluster *cl)
{
	return (cl->meta.known && cl->was_current && cl->current && !cl->removed && groups_are_open(&cl->groups) &&
	    TAILQ_EMPTY(&cl->unsettled) && SLIST_EMPTY(&cl->changed_catalogs));
}

/* Has natsd-raft delete the unused Raft logs, except those named in `kept_logs`.  Does not if
 * another cleanup was scheduled (prune_at) while the names were collected, for example because
 * natsd-raft restarted. */
static void
prune(struct cluster *cl)
{
	if (cl->groups.prune_at == TIMER_NEVER && may_prune(cl))
		group_prune(cl->js, buf_str(&cl->control->kept_logs));
	else if (cl->groups.prune_at == TIMER_NEVER)
		cl->groups.prune_at = cl->js->now;
	buf_free(&cl->control->kept_logs);
}

static void
keep_logs_of_assets(struct cluster *cl)
{
	pass_begin(cl, PASS_LOGS, (struct pass_ops){ .asset = keep_log_of_asset, .end = prune });
}

void
host_prune_groups(struct cluster *cl)
{
	if (pass_is_running(cl, PASS_LOGS) || !may_prune(cl))
		return;
	cl->groups.prune_at = TIMER_NEVER;
	pass_begin(cl, PASS_LOGS, (struct pass_ops){ .replica = keep_log_of_replica, .end = keep_logs_of_assets });
}
