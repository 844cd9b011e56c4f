/*
 * What a replica tells clients, other servers and monitoring.
 */
#include "config.h"

#include <sys/param.h>

#include <stdio.h>

#include "common/json/pick.h"
#include "natsd-js/api/consumer_extension.h"
#include "natsd-js/catalog/support.h"
#include "natsd-js/replica/letters.h"
#include "natsd-js/replica/log_revival.h"
#include "natsd-js/replica/reconcile.h"
#include "natsd-js/source/source.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/stream_info.h"

#define DIRECT_QUEUE	 STR("_sys_")
#define NEW_GRACE_NS	 (5 * NS_PER_S)
#define CHANGE_GRACE_NS	 (2 * NS_PER_S)

/* ---- the JSON member "cluster" of stream and consumer info ---- */

/* How many messages the peer's copy of a stream lacks.  Raft knows only how far the peer's log
 * reaches, not what the peer has stored. */
static uint64_t
lag_of_copy(const struct replica *r, uint64_t peer)
{
	return (r->consumer != NULL ? 0 : MAX(catchup_lag(r, peer), fitness_lag(r, peer)));
}

bool
replica_peer_lags(const struct replica *r, uint64_t peer)
{
	bool is_being_filled = r->consumer == NULL && catchup_lag(r, peer) > 0 && node_is_in_contact(r->cluster, peer);

	return (!is_being_filled && node_lags(&r->group, peer, lag_of_copy(r, peer)));
}

static void
write_replicas(struct json_out *j, const struct replica *r, const struct assignment *as)
{
	struct peers shown = as == NULL ? group_peers(&r->group, PEER_MEMBER) : as->group.peers;

	if (r->group.status.leader != 0)
		peers_remove(&shown, r->cluster->self);
	if (shown.n == 0)
		return;
	nodes_sort(r->cluster, shown.id, shown.n);
	json_key(j, "replicas");
	json_array_begin(j);
	PEERS_FOREACH(id, &shown)
		node_write_replica(j, &r->group, id, lag_of_copy(r, id));
	json_array_end(j);
}

static void
write_desired(struct json_out *j, const struct replica *r, const struct desired *d)
{
	json_key(j, "desired");
	json_object_begin(j);
	json_ktime(j, "created", (struct wall){ d->created }, false);
	json_kstr_oe(j, "name", d->cluster);
	if (!d->scale_down)
		nodes_write_names(j, r->cluster, d->peers);
	if (d->origin.set) {
		json_key(j, "origin");
		json_object_begin(j);
		json_ku64(j, "replicas", d->origin.replicas);
		write_raw(j, "placement", d->origin.placement);
		json_kstr_oe(j, "retention", d->origin.retention);
		json_object_end(j);
	}
	if (r->migration != NULL)
		migration_write_status(j, r->migration);
	json_object_end(j);
}

static void
write_group(struct json_out *j, const struct replica *r, const struct assignment *as)
{
	const struct js_account *owner = r->stream->account;
	const struct group *g = &r->group;

	json_kstr(j, "raft_group", str_of(r->name));
	if (g->status.leader != 0 && (!group_is_elected(g) || r->duty != DUTY_FOLLOW)) {
		json_kstr_oe(j, "leader", node_of(r->cluster, g->status.leader)->name);
		json_ktime(j, "leader_since", (struct wall){ g->leader_since }, false);
	}
	json_kbool_oe(j, "system_account", !owner->limits.owns_traffic);
	json_kstr(j, "traffic_account", (owner->limits.owns_traffic ? owner : g->js->system)->name);
	write_replicas(j, r, as);
	if (as != NULL && as->group.desired.set)
		write_desired(j, r, &as->group.desired);
}

void
replica_write_cluster(struct json_out *j, const struct js_stream *s, const struct js_consumer *c)
{
	const struct replica *r = c == NULL ? s->replica : c->replica;

	if (r == NULL)
		return;
	json_key(j, "cluster");
	json_object_begin(j);
	json_kstr_oe(j, "name", cluster_name(r->cluster));
	if (replica_has_log(r))
		write_group(j, r, replica_assignment(r));
	else
		json_kstr(j, "leader", js_server_name(r->stream->js));
	json_object_end(j);
}

/* ---- advisories and health ---- */

static void
advise_in(const struct replica *r, bool elected, const struct js_account *account)
{
	const struct js_consumer *c = r->consumer;
	char type[64], subject[CALL_SUBJECT_MAX];
	struct jetstream *js = r->stream->js;
	struct advisory a;

	(void)snprintf(type, sizeof(type), "advisory.v1.%s_%s", c == NULL ? "stream" : "consumer",
	    elected ? "leader_elected" : "quorum_lost");
	(void)snprintf(subject, sizeof(subject), "$JS.EVENT.ADVISORY.%s.%s.%s%s%s",
	    c == NULL ? "STREAM" : "CONSUMER", elected ? "LEADER_ELECTED" : "QUORUM_LOST",
	    r->stream->name.p, c == NULL ? "" : ".", c == NULL ? "" : c->name.p);
	advisory_begin(&a, js, type);
	json_kstr_oe(&a.j, "account", account == js->system ? r->stream->account->name : STR_NONE);
	json_kstr(&a.j, "stream", r->stream->name);
	json_kstr_oe(&a.j, "consumer", c == NULL ? STR_NONE : c->name);
	json_kstr_oe(&a.j, "leader", elected ? js_server_name(js) : STR_NONE);
	write_replicas(&a.j, r, NULL);
	advisory_domain(&a);
	advisory_publish(&a, r->stream->lane, account, subject);
}

void
replica_advise(const struct replica *r, bool elected)
{
	advise_in(r, elected, r->stream->account);
	advise_in(r, elected, r->stream->js->system);
}

/* A member of the consumer's group that does not support its natsd-only settings; 0 if there is
 * none. */
static uint64_t
ignoring_member(const struct replica *r)
{
	return (r->consumer == NULL || !replica_has_log(r) || consumer_natsd_only(r->consumer->config) == NULL ? 0 :
	    support_plain_host(asset_of(r)));
}

bool
replica_is_held_back(struct replica *r)
{
	uint64_t member = ignoring_member(r);

	if (member != 0 && !r->held_back)
		log_error("JetStream " REPLICA_FMT " delivers nothing: %s is not supported by its server " STR_FMT,
		    REPLICA_ARG(r), consumer_natsd_only(r->consumer->config), STR_ARG(node_of(r->cluster, member)->name));
	return (r->held_back = member != 0);
}

const char *
replica_log_fault(const struct replica *r)
{
	return (r->group.status.state & GROUP_DIVERGED ? "its log and the leader's are of different histories" :
	    "node write error: its log cannot be written");
}

/* Returns why the replica is unhealthy, or NULL.  Faults of the stream's store are left out here:
 * they are reported with the stream, as on a single server. */
const char *
replica_fault(const struct replica *r)
{
	const struct group *g = &r->group;
	int64_t since = g->js->now - g->leader_changed_at;
	const char *reason;

	if (ignoring_member(r) != 0)
		return ("one of its servers does not support its natsd.* settings");
	if (r->created > r->cluster->started_wall && g->js->wall - r->created < NEW_GRACE_NS && r->failure == NULL &&
	    r->created - g->js->wall < NEW_GRACE_NS && !(g->status.state & GROUP_FAILED))
		return (NULL);
	if (!replica_has_log(r))
		return (r->consumer == NULL && r->duty == DUTY_FOLLOW && r->stream->offline == NULL ? "stream not served" : NULL);
	if (r->failure != NULL)
		return (r->failure);
	if (g->id == 0)
		return ("group node missing");
	if (g->status.state & (GROUP_DIVERGED | GROUP_FAILED))
		return (replica_log_fault(r));
	if (r->consumer == NULL && fitness_of(r->stream, &reason) >= FITNESS_CATCHING_UP)
		return (reason);
	if (log_revival_silent_member(r) != 0)
		return ("it waits for a server that may hold its last copy");
	if (g->status.leader == 0 ? g->was_current && since < CHANGE_GRACE_NS :
	    group_is_current(g) || (g->status.state & GROUP_LEARNER))
		return (NULL);
	return ("group node unhealthy");
}

/* ---- subscriptions ---- */

/* Has a complete copy synced, and returns whether the reply may call it complete.  With sync_interval,
 * the reply is sent even if that sync is lost, so one for an earlier request must have succeeded. */
static bool
confirm_copy(struct replica *r)
{
	struct lane *lane = r->stream->lane;
	uint64_t commit;

	if (!replica_rules(r)->complete)
		return (false);
	commit = lane_sync(lane);
	if (r->complete_commit == 0)
		r->complete_commit = commit;
	return (!r->group.unsynced || lane->synced >= r->complete_commit);
}

static void
take_info_request(struct request *rq, void *replica)
{
	struct replica *r = replica;
	struct json_value question = pick_document(rq->msg.payload);
	struct request asked = *rq;
	struct json_out j;

	if (r->consumer != NULL && pick_bool(question, "saved")) {
		consumer_backup_begin(r, rq->msg.reply, pick_bool(question, "pieces"));
		return;
	}
	if (r->consumer != NULL && request_yield(rq, consumer_prepare_info(r->consumer)))
		return;
	call_body_begin(r->cluster->js, &j);
	if (r->consumer != NULL) {
		consumer_info_write(&j, r->consumer, CONFIG_WITH_VERSIONS);
	} else if (pick_u64(question, "meta_index") != 0) {
		uint64_t used = pick(question, "consumer").kind == JSON_STRING ? 0 : log_revival_last_used(r);

		if (!roll_call_may_answer(r, question))
			return;
		write_peer(&j, "peer", r->cluster->self);
		json_ku64(&j, "applied", r->group.applied.index);
		json_ku64_oe(&j, "assigned", consumer_sets_last_index(r));
		json_ku64_oe(&j, "used", used);
		json_kbool_oe(&j, "can_lead", used > 0 && !(r->group.opening.options & GROUP_OBSERVER));
		json_key(&j, "state");
		json_object_begin(&j);
		json_ku64(&j, "last_seq", stream_last_seq(r->stream->stored));
		json_object_end(&j);
	} else if (pick_bool(question, "state")) {
		/* Reply only when the reported state is durable.  If the stream is being moved to
		 * this server, the reply may cause the copy on the old server to be deleted. */
		asked.lane = r->stream->lane;
		write_peer(&j, "peer", r->cluster->self);
		json_kbool_oe(&j, "catching_up", !confirm_copy(r));
		stream_info_write_state(&j, r->stream, NULL);
	} else if (r->duty != DUTY_FOLLOW || replica_is_leaderless(r)) {
		if (request_yield(rq, successor_answer(&j, r, question)))
			return;
		stream_info_write(&j, r->stream, INFO_CLUSTER, NULL);
	} else {
		return;
	}
	request_reply(&asked, STR_NONE, call_body_end(&j));
}

static const struct endpoint_ops info_requests = CALL_ENDPOINT(take_info_request);

static void
listen_for_gets(struct replica *r, struct str name)
{
	struct endpoint_owner owner = { .account = r->stream->account, .id = r->stream->id,
		.ops = &r->stream->js->api->endpoint, .queue = DIRECT_QUEUE };

	call_listen_as(owner, &r->endpoints, "$JS.API.DIRECT.GET." STR_FMT ".>", STR_ARG(name));
	call_listen_as(owner, &r->endpoints, "$JS.API.DIRECT.GET." STR_FMT, STR_ARG(name));
}

/* Describes a subscription whose requests are queued in order with the stream's other requests. */
static struct endpoint_owner
in_order(struct replica *r, const struct endpoint_ops *ops, struct lane *lane)
{
	return ((struct endpoint_owner){ r->stream->js->system, r->stream, lane, r->stream->id, ops, .arg = r });
}

static void
listen_as_stream(struct replica *r)
{
	static const struct endpoint_ops catchups = CALL_ENDPOINT(catchup_take_request),
					 digests = CALL_ENDPOINT(copy_audit_take_request);
	const struct assignment *as = replica_assignment(r);
	const struct stream_config *c = r->stream->config;
	bool readable = r->duty != DUTY_FOLLOW ? r->log.standing.direct_gets != GETS_NONE :
	    replica_rules(r)->answers_gets && r->log.standing.direct_gets == GETS_ANSWERED;

	call_listen(r->cluster->js, &r->endpoints, &info_requests, r, "$JSC.SI.%s.%s",
	    STREAM_ARG(r->stream));
	if (readable && c->allow_direct)
		listen_for_gets(r, r->stream->name);
	if (readable && c->mirror_direct && sources_have_mirrored(r->stream))
		listen_for_gets(r, c->mirror->name);
	if (replica_has_log(r) && r->duty == DUTY_LEAD && as != NULL)
		call_listen(r->cluster->js, &r->endpoints, &catchups, r, "%s", as->sync.p);
	if (r->duty != DUTY_FOLLOW && c->subjects.n > 0)
		call_listen_as(in_order(r, &letter_rounds, r->stream->lane), &r->endpoints, LETTERS_SUBJECT, STREAM_ARG(r->stream));
	if (replica_has_log(r) && r->duty == DUTY_LEAD)
		call_listen_as(in_order(r, &reconcile_requests, NULL), &r->endpoints, RECONCILE_SUBJECT, r->name);
	if (replica_has_log(r))
		call_listen(r->cluster->js, &r->endpoints, &digests, r, "$JSC.DIGEST.%s", r->name);
}

void
replica_listen(struct replica *r)
{
	struct endpoint *before = r->endpoints;

	r->endpoints = NULL;
	if (r->consumer == NULL && r->stream->offline == NULL && !r->cluster->removed && replica_is_assigned(r))
		listen_as_stream(r);
	else if (r->consumer != NULL && r->duty != DUTY_FOLLOW)
		call_listen(r->cluster->js, &r->endpoints, &info_requests, r, "$JSC.CI.%s.%s.%s",
		    STREAM_ARG(r->stream), r->consumer->name.p);
	endpoints_close(&before);
}
