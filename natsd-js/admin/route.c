/*
 * An API request reaches every server through the system account, with its client in a header.  Each
 * server decides alone whether it is the one to answer.
 */
#include "config.h"

#include "common/base/num.h"
#include "common/json/pick.h"
#include "common/message/server_clock.h"
#include "common/text/header.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/backup/transfer.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/serve/repeats.h"

#define RECOVERY_NS (2 * NS_PER_S) /* for which requests wait after a start */
#define ACCOUNT_NS  NS_PER_S	   /* likewise for the JWT of their account */
#define NEW_GROUP_NS (10 * NS_PER_S)

/* ---- whose request it is ---- */

static struct json_value
client_of(const struct request *rq)
{
	return (pick_document(header_get(rq->msg.headers, STR("Nats-Request-Info"))));
}

/* The server to which the client is connected. */
static uint64_t
origin_of(const struct request *rq)
{
	struct arena memory = ARENA_INIT;
	uint64_t origin = peer_of_name(pick_str(client_of(rq), "server", &memory));

	arena_free(&memory);
	return (origin);
}

bool
cluster_identify(struct request *rq)
{
	struct json_value client = client_of(rq);
	struct arena memory = ARENA_INIT;
	struct js_account *a;

	if (client.kind != JSON_OBJECT) /* only the system account's own requests have no header */
		return (header_get(rq->msg.headers, STR("Nats-Request-Info")).n == 0);
	a = name_list_find(&rq->js->accounts, requester_account(client, &memory));
	arena_free(&memory);
	if (a == NULL || !a->configured)
		return (false);
	rq->account = a;
	return (true);
}

struct str
cluster_client(const struct request *rq)
{
	struct json_value client = client_of(rq);

	return (client.kind == JSON_OBJECT ? client.text : rq->msg.tail.client);
}

/* In operator mode the meta leader may never have seen the account. */
void
cluster_take_unknown(struct request *rq)
{
	struct cluster *cl = rq->js->cluster;
	struct arena memory = ARENA_INIT;

	if (rq->waits_since == 0 && cl->leading &&
	    js_account_want(rq->js, requester_account(client_of(rq), &memory)))
		rq->waits_since = rq->js->now;
	if (rq->waits_since != 0 && rq->js->now - rq->waits_since < ACCOUNT_NS)
		rq->result = WAIT_PEER;
	arena_free(&memory);
}

/* ---- who answers: these return 0 if this server does ---- */

static int
stay_silent(struct api_call *c)
{
	c->silent = true;
	return (-1);
}

static int
wait_a_moment(struct api_call *c)
{
	if (c->rq->waits_since == 0)
		c->rq->waits_since = c->js->now;
	if (c->js->now - c->rq->waits_since < RECOVERY_NS)
		c->rq->result = WAIT_PEER;
	return (stay_silent(c));
}

/* A read does no harm if it runs twice. */
static bool
is_change(const struct request *rq)
{
	return ((rq->kind & (REQUEST_READS | REQUEST_MOVES)) != REQUEST_READS);
}

static bool
was_sent_before(const struct request *rq, int64_t time)
{
	int64_t reading;

	return (num_parse_i64(header_get(rq->msg.headers, SERVER_CLOCK_HEADER), 1, SERVER_CLOCK_MAX, &reading) == 0 &&
	    node_local_time(rq->js->cluster, origin_of(rq), reading) < time);
}

/* A change belongs to the server that led when it was sent.  Only natsd tells that time; a route tells a bound.
 * r NULL: it is for the meta leader. */
static bool
was_for_predecessor(const struct request *rq, const struct replica *r)
{
	int64_t took_over_at = r != NULL ? r->took_over_at : rq->js->cluster->meta.took_over_at;
	int64_t since = r != NULL ? r->leads_since : took_over_at;

	return (is_change(rq) && (request_predates(rq, since) || request_may_predate(rq, took_over_at) ||
	    was_sent_before(rq, since) || repeats_was_served(rq)));
}

/* Otherwise a deposed leader could refuse a change that its successor then runs. */
void
cluster_confirm_refusal(struct api_call *c)
{
	if (c->authority == NULL || !c->authority->leading || !is_change(c->rq))
		return;
	group_confirm_read(c->authority);
	c->rq->gate = &c->authority->gate;
}

static int
drop_stale(struct api_call *c)
{
	request_count_stale(c->rq);
	return (stay_silent(c));
}

/*
 * This server knows no leader of the group, but the request may have reached one.  If the client's own server is a
 * member, that one can tell.  The delay lets a leader's reply come first.
 */
static int
refuse_leaderless(struct api_call *c, const struct group *g)
{
	const struct cluster *cl = c->js->cluster;
	uint64_t origin = origin_of(c->rq);

	if (origin != cl->self && (group_peer(g, origin)->state & PEER_MEMBER) && node_is_in_contact(cl, origin))
		return (stay_silent(c));
	return (refuse_later(c, API_CLUSTER_NOT_AVAIL, NULL));
}

static int
as_meta_leader(struct api_call *c, bool placing)
{
	struct cluster *cl = c->js->cluster;

	if (meta_is_leaderless(cl))
		return (refuse_leaderless(c, &cl->meta));
	if (!group_is_elected(&cl->meta))
		return (stay_silent(c));
	if (was_for_predecessor(c->rq, NULL))
		return (drop_stale(c));
	if (!cl->leading || group_admit(&cl->meta, ADMIT_BULK) != RESULT_OK || tally_is_behind(cl) || (placing && !nodes_are_known(cl)))
		return (wait_a_moment(c));
	c->rq->lane = js_memory_lane(c->js);
	c->directory = &meta_directory;
	c->authority = &cl->meta;
	return ((c->rq->kind & REQUEST_LISTS) ? meta_await_list(c) : 0);
}

/* An asset whose creation is in flight may already exist on its hosts. */
static int
refuse_missing(struct api_call *c, const struct asset *a)
{
	struct cluster *cl = c->js->cluster;
	const struct asset *stream = asset_find(cl, c->account->name, c->stream, STR_NONE);
	enum api_error error = stream == NULL || stream->applied == NULL ? API_STREAM_NOT_FOUND :
	    API_CONSUMER_NOT_FOUND;

	if (!cl->leading)
		return (meta_is_leaderless(cl) ? refuse_leaderless(c, &cl->meta) : stay_silent(c));
	if (was_for_predecessor(c->rq, NULL))
		return (drop_stale(c));
	c->authority = &cl->meta;
	if (api_check_call(c) != 0)
		return (-1);
	return (asset_latest(a) != NULL ? refuse_later(c, error, NULL) : api_refuse(c, error));
}

static int
as_follower(struct api_call *c, const struct asset *a, const struct replica *r, bool info)
{
	bool diagnoses = info && diagnosis_is_asked(c->rq);
	struct cluster *cl = c->js->cluster;

	if (r != NULL && (group_is_elected(&r->group) || (!replica_has_log(r) && cl->current)) && r->failure == NULL) {
		(void)wait_a_moment(c);
		return (diagnoses && !request_is_deferred(c->rq) ? diagnosis_stand_by(c, true) : -1);
	}
	if (r != NULL && replica_is_leaderless(r))
		return (info && a->parent == NULL ? 0 : refuse_leaderless(c, &r->group));
	if (r != NULL && info && r->group.leader_since == 0 &&
	    membership_preferred(&a->applied->group) == cl->self && c->js->wall - r->created < NEW_GROUP_NS)
		return (0);
	if (diagnoses)
		return (diagnosis_stand_by(c, r != NULL));
	if (cl->leading && asset_is_offline(a))
		return (refuse_later(c, a->parent == NULL ? API_STREAM_OFFLINE : API_CONSUMER_OFFLINE, NULL));
	if (!meta_is_leaderless(cl) || (r != NULL && r->group.status.leader != 0))
		return (stay_silent(c));
	return (refuse_leaderless(c, &cl->meta));
}

static int
as_asset_leader(struct api_call *c, struct str consumer, enum responder responder)
{
	const struct asset *a = asset_find(c->js->cluster, c->account->name, c->stream, consumer);
	struct replica *r;

	if (a == NULL || a->applied == NULL)
		return (refuse_missing(c, a));
	if (a->applied->unsupported != NULL && asset_is_here(a))
		return (refuse_later(c, a->parent == NULL ? API_STREAM_OFFLINE_REASON :
		    API_CONSUMER_OFFLINE_REASON, a->applied->unsupported));
	if ((r = asset_replica(a)) != NULL && r->stream->offline != NULL)
		return (refuse_later(c, API_STREAM_OFFLINE_REASON, r->stream->offline));
	if (r != NULL && r->consumer != NULL && r->consumer->offline != NULL)
		return (refuse_later(c, API_CONSUMER_OFFLINE_REASON, r->consumer->offline));
	if (r == NULL || r->duty != DUTY_LEAD)
		return (as_follower(c, a, r, responder == ASSET_INFO));
	if (was_for_predecessor(c->rq, r))
		return (drop_stale(c));
	c->authority = &r->group;
	if (replica_has_log(r) && responder == ASSET_READER) {
		group_confirm_read(&r->group);
		c->rq->gate = &r->group.gate;
	}
	return (0);
}

/* Mirrors and sources read a stream with limits through a consumer that only its leader knows. */
static bool
is_direct_consumer(const struct api_call *c)
{
	const struct assignment *as;

	if (!pick_bool(pick(pick_document(c->rq->msg.payload), "config"), "direct"))
		return (false);
	as = asset_latest(asset_find(c->js->cluster, c->account->name, c->stream, STR_NONE));
	return (as != NULL && as->stream_config != NULL && as->stream_config->retention == RETENTION_LIMITS);
}

/* The meta leader refuses the name if the server that took the first chunks is away. */
static int
as_restore_placer(struct api_call *c)
{
	const struct cluster *cl = c->js->cluster;
	const struct asset *a = asset_find(cl, c->account->name, c->stream, STR_NONE);
	struct str token = restore_token(c->rq->msg.payload);
	uint64_t receiver;

	if (token.n == 0 || a == NULL || a->applied == NULL || !str_eq(token, restore_token(a->applied->state)))
		return (as_meta_leader(c, true));
	if ((receiver = membership_preferred(&a->applied->group)) != cl->self)
		return (receiver != 0 && node_is_in_contact(cl, receiver) ? stay_silent(c) : as_meta_leader(c, true));
	if (restore_is_resumable(c, token))
		return (0);
	return (a->created && !a->restoring ? wait_a_moment(c) : api_refuse(c, API_STREAM_NAME_EXIST_RESTORE_FAILED));
}

int
cluster_admit(struct api_call *c, enum responder responder)
{
	const struct cluster *cl = c->js->cluster;

	if (responder == SUBSCRIBER || cl->removed)
		return (stay_silent(c));
	if ((!cl->recovered && c->js->now - cl->started_at < RECOVERY_NS) || meta_is_applying(cl))
		return (wait_a_moment(c));
	if (responder == CONSUMER_PLACER && is_direct_consumer(c))
		return (as_asset_leader(c, STR_NONE, ASSET_LEADER));
	if (responder == RESTORE_PLACER)
		return (as_restore_placer(c));
	if (responder == META_LEADER || responder == PLACING_LEADER || responder == CONSUMER_PLACER)
		return (as_meta_leader(c, responder != META_LEADER));
	return (responder == EVERY_SERVER ? 0 : as_asset_leader(c, c->consumer, responder));
}

bool
cluster_is_responder(const struct api_call *c, enum responder responder)
{
	const struct cluster *cl = c->js->cluster;
	const struct asset *a = NULL;
	const struct replica *r;

	if (responder == SUBSCRIBER)
		return (false);
	if (responder == CONSUMER_PLACER && is_direct_consumer(c))
		a = call_asset(c, STR_NONE);
	else if (responder == ASSET_LEADER || responder == ASSET_READER || responder == ASSET_INFO)
		a = call_asset(c, c->consumer);
	if (a == NULL || a->applied == NULL)
		return (cl->leading && !was_for_predecessor(c->rq, NULL));
	r = asset_replica(a);
	return (r != NULL && r->duty == DUTY_LEAD && !was_for_predecessor(c->rq, r));
}
