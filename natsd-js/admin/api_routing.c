/*
 * Decides whether this server is the one to answer a JetStream API request.  Every server gets the
 * request through the system account, with a header that identifies the client, and decides on its
 * own.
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

/* How long a request may wait for this server to recover or to take up a leadership. */
#define RECOVERY_NS (2 * NS_PER_S)
#define ACCOUNT_NS  NS_PER_S /* How long a request may wait for the JWT of its account. */
#define NEW_GROUP_NS (10 * NS_PER_S)

/* ---- the client and account of a request ---- */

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

static enum allegiance
allegiance_of(const struct request *rq)
{
	uint64_t origin = origin_of(rq);

	return (origin == peer_of_name(STR_NONE) ? ALLEGIANCE_OURS : node_allegiance(rq->js->cluster, origin));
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

/* Whether this server leads the group, or may have won an election whose result natsd-js has yet to
 * read from natsd-raft; the caller then lets the request wait for that result.  The second case is
 * excluded for a request without an arrival time.  After waiting, it could not be recognised as
 * older than the election, and might run on both the previous leader and this one. */
static bool
may_lead(const struct request *rq, const struct group *g)
{
	return (group_is_elected(g) || (g->id != 0 && !rq->untimed && groups_have_unread_election(rq->js)));
}

/* Lets a request of an unknown account wait while the account's JWT is fetched.  In operator mode
 * the meta leader may never have seen the account. */
void
cluster_take_unknown(struct request *rq)
{
	struct cluster *cl = rq->js->cluster;
	struct arena memory = ARENA_INIT;

	if (rq->waits_since == 0 && may_lead(rq, &cl->meta) &&
	    js_account_want(rq->js, requester_account(client_of(rq), &memory)))
		rq->waits_since = rq->js->now;
	if (rq->waits_since != 0 && rq->js->now - rq->waits_since < ACCOUNT_NS)
		rq->result = WAIT_PEER;
	arena_free(&memory);
}

/* ---- checks that return 0 if this server is the one to answer a request ---- */

static int
stay_silent(struct api_call *c)
{
	c->silent = true;
	return (-1);
}

/* Ends a call that cannot be served now.  If this server may lead `g` (which may be NULL) it sends
 * an error, because no other server will reply. */
static int
give_up(struct api_call *c, const struct group *g)
{
	return (g != NULL && may_lead(c->rq, g) ? refuse_later(c, API_CLUSTER_NOT_AVAIL, NULL) : stay_silent(c));
}

/* Postpones the request.  Returns false once it has waited for RECOVERY_NS. */
static bool
defer(struct request *rq)
{
	if (rq->waits_since == 0)
		rq->waits_since = rq->js->now;
	return (rq->js->now - rq->waits_since < RECOVERY_NS && request_defer(rq, WAIT_PEER));
}

static int
wait_a_moment(struct api_call *c, const struct group *g)
{
	return (defer(c->rq) ? stay_silent(c) : give_up(c, g));
}

/* Whether the request modifies state, and so must not run on two successive leaders. */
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

enum addressee { FOR_THIS_LEADER, FOR_PREDECESSOR, FOR_EITHER };

/* Decides whether a modifying request is for this leader or its predecessor: it belongs to the one
 * that led when it was sent.  Only a natsd stamps requests with that time, so the answer may be
 * unknown (FOR_EITHER).  `r` is NULL for a request to the meta leader. */
static enum addressee
addressee_of(const struct request *rq, const struct replica *r)
{
	int64_t took_over_at = r != NULL ? r->took_over_at : rq->js->cluster->meta.took_over_at;
	int64_t since = r != NULL ? r->leads_since : took_over_at;

	if (!is_change(rq))
		return (FOR_THIS_LEADER);
	if (request_predates(rq, since) || was_sent_before(rq, since) || repeats_was_served(rq))
		return (FOR_PREDECESSOR);
	return (request_may_predate(rq, took_over_at) ? FOR_EITHER : FOR_THIS_LEADER);
}

/* Holds back the error reply to a modifying request until a majority confirms that this server
 * still leads.  Otherwise a deposed leader could refuse a request that its successor then
 * executes. */
void
cluster_confirm_refusal(struct api_call *c)
{
	if (c->authority == NULL || !c->authority->leading || !is_change(c->rq) || node_majority_has_shut_down(c->authority))
		return;
	group_confirm_read(c->authority);
	c->rq->gate = &c->authority->gate;
}

/* Checks that the API request was not meant for the group's previous leader, and returns 0 if this
 * leader is to handle it.  A request for the previous leader is dropped silently.  If it could be
 * for either, the client gets an error, since perhaps no other server replies. */
static int
screen_stale(struct api_call *c, const struct replica *r)
{
	enum addressee addressee = addressee_of(c->rq, r);

	if (addressee == FOR_THIS_LEADER)
		return (0);
	request_count_stale(c->rq);
	return (addressee == FOR_EITHER ? refuse_later(c, API_CLUSTER_NOT_AVAIL, NULL) : stay_silent(c));
}

/*
 * Refuses a call because this server knows no leader of the group.  If the client's own server is a
 * reachable member, the refusal is left to that server.  The refusal is delayed so that, if there
 * is a leader after all, its reply comes first.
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

/* Returns 0 if this server is the meta leader that the request is for, and is ready to serve. */
static int
check_meta_leader(struct api_call *c)
{
	struct cluster *cl = c->js->cluster;

	if (!may_lead(c->rq, &cl->meta))
		return (meta_is_leaderless(cl) ? refuse_leaderless(c, &cl->meta) : stay_silent(c));
	if (group_is_elected(&cl->meta) && screen_stale(c, NULL) != 0)
		return (-1);
	return (cl->leading ? 0 : wait_a_moment(c, &cl->meta));
}

static int
as_meta_leader(struct api_call *c, bool placing)
{
	struct cluster *cl = c->js->cluster;

	if (check_meta_leader(c) != 0)
		return (-1);
	if (group_admit(&cl->meta, ADMIT_BULK) != RESULT_OK || tally_is_behind(cl) || (placing && !nodes_are_known(cl)))
		return (wait_a_moment(c, &cl->meta));
	c->rq->lane = js_memory_lane(c->js);
	c->directory = &meta_directory;
	c->authority = &cl->meta;
	return ((c->rq->kind & REQUEST_LISTS) ? meta_await_list(c) : 0);
}

/* Handles a call for a stream or consumer without a committed assignment: the meta leader replies
 * "not found".  If the creation has been proposed, the error is delayed, because a hosting server
 * may have applied the creation already and its reply should arrive first.  Returns -1. */
static int
refuse_missing(struct api_call *c, const struct asset *a)
{
	struct cluster *cl = c->js->cluster;
	const struct asset *stream = asset_find(cl, c->account->name, c->stream, STR_NONE);
	enum api_error error = stream == NULL || stream->applied == NULL ? API_STREAM_NOT_FOUND :
	    API_CONSUMER_NOT_FOUND;

	if (check_meta_leader(c) != 0)
		return (-1);
	c->authority = &cl->meta;
	if (api_check_call(c) != 0)
		return (-1);
	return (asset_latest(a) != NULL ? refuse_later(c, error, NULL) : api_refuse(c, error));
}

static int
refuse_offline(struct api_call *c, const struct asset *a, const char *why)
{
	return (refuse_later(c, a->parent == NULL ? API_STREAM_OFFLINE_REASON : API_CONSUMER_OFFLINE_REASON, why));
}

static int
as_follower(struct api_call *c, const struct asset *a, const struct replica *r, bool info)
{
	bool diagnoses = info && diagnosis_is_asked(c->rq);
	struct cluster *cl = c->js->cluster;

	if (r != NULL && (r->group.status.state & GROUP_BLOCKED) != 0)
		return (info && a->parent == NULL ? 0 : refuse_offline(c, a, GROUP_BLOCKED_TEXT));
	if (r != NULL && (may_lead(c->rq, &r->group) || (!replica_has_log(r) && cl->current)) && r->failure == NULL) {
		if (defer(c->rq))
			return (stay_silent(c));
		return (diagnoses ? diagnosis_stand_by(c, true) : give_up(c, &r->group));
	}
	if (r != NULL && replica_is_leaderless(r))
		return (info && a->parent == NULL ? 0 : refuse_leaderless(c, &r->group));
	if (r != NULL && info && r->group.leader_since == 0 &&
	    membership_preferred(&a->applied->group) == cl->self && c->js->wall - r->created < NEW_GROUP_NS)
		return (0);
	if (diagnoses)
		return (diagnosis_stand_by(c, r != NULL));
	if (r != NULL && group_is_elected(&r->group))
		return (give_up(c, &r->group));
	if (cl->leading && asset_is_offline(a))
		return (refuse_later(c, a->parent == NULL ? API_STREAM_OFFLINE : API_CONSUMER_OFFLINE, NULL));
	if (!meta_is_leaderless(cl) || (r != NULL && r->group.status.leader != 0))
		return (stay_silent(c));
	return (refuse_leaderless(c, &cl->meta));
}

/* Why the stream's only copy is offline, if it is on this server; else NULL.  A copy that could not be
 * loaded has no struct replica. */
static const char *
why_only_copy_is_offline(const struct api_call *c, const struct asset *a)
{
	const struct asset *stream = a->parent == NULL ? a : a->parent;
	const struct js_account *account = asset_account(a);
	const struct js_stream *s;

	if (account == NULL || !asset_is_here(stream) || stream->applied->group.peers.n != 1)
		return (NULL);
	return ((s = js_stream_find(account, c->stream)) == NULL ? NULL : s->offline);
}

static int
as_asset_leader(struct api_call *c, struct str consumer, enum responder responder)
{
	const struct asset *a = asset_find(c->js->cluster, c->account->name, c->stream, consumer);
	struct replica *r;
	const char *offline;

	if (a == NULL || a->applied == NULL)
		return (refuse_missing(c, a));
	if (a->applied->unsupported != NULL && asset_is_here(a))
		return (refuse_offline(c, a, a->applied->unsupported));
	if ((r = asset_replica(a)) != NULL && r->stream->offline != NULL)
		return (refuse_later(c, API_STREAM_OFFLINE_REASON, r->stream->offline));
	if (r == NULL && (offline = why_only_copy_is_offline(c, a)) != NULL)
		return (refuse_later(c, API_STREAM_OFFLINE_REASON, offline));
	if (r != NULL && r->consumer != NULL && r->consumer->offline != NULL)
		return (refuse_later(c, API_CONSUMER_OFFLINE_REASON, r->consumer->offline));
	if (r == NULL || r->duty != DUTY_LEAD)
		return (as_follower(c, a, r, responder == ASSET_INFO));
	if (screen_stale(c, r) != 0)
		return (-1);
	c->authority = &r->group;
	if (replica_has_log(r) && responder == ASSET_READER) {
		group_confirm_read(&r->group);
		c->rq->gate = &r->group.gate;
	}
	return (0);
}

/* Whether the call creates a direct consumer.  Mirrors and sources read a stream with limits
 * retention through such a consumer, which only the stream's leader knows. */
static bool
is_direct_consumer(const struct api_call *c)
{
	const struct assignment *as;

	if (!pick_bool(pick(pick_document(c->rq->msg.payload), "config"), "direct"))
		return (false);
	as = asset_latest(asset_find(c->js->cluster, c->account->name, c->stream, STR_NONE));
	return (as != NULL && as->stream_config != NULL && as->stream_config->retention == RETENTION_LIMITS);
}

/* Returns 0 if this server is to handle a restore request.  A request that resumes a restore is
 * handled by the server that received the first chunks.  All others go to the meta leader, which
 * also refuses a resumption if that server is unreachable. */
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
	return (a->created && !a->restoring ? wait_a_moment(c, NULL) : api_refuse(c, API_STREAM_NAME_EXIST_RESTORE_FAILED));
}

/* The stream or consumer whose leader answers; NULL: the meta leader does. */
static const struct asset *
responsible_asset(const struct api_call *c, enum responder responder)
{
	const struct asset *a = NULL;

	if (responder == CONSUMER_PLACER && is_direct_consumer(c))
		a = call_asset(c, STR_NONE);
	else if (responder == ASSET_LEADER || responder == ASSET_READER || responder == ASSET_INFO)
		a = call_asset(c, c->consumer);
	return (a == NULL || a->applied == NULL ? NULL : a);
}

/* The Raft group whose leader answers the call; NULL if this server is not a member. */
static const struct group *
responsible_group(const struct api_call *c, enum responder responder)
{
	const struct asset *a = responsible_asset(c, responder);
	const struct replica *r = a == NULL ? NULL : asset_replica(a);

	return (a == NULL ? &c->js->cluster->meta : r == NULL ? NULL : &r->group);
}

int
cluster_admit(struct api_call *c, enum responder responder)
{
	const struct cluster *cl = c->js->cluster;
	enum allegiance allegiance = allegiance_of(c->rq);

	if (responder == SUBSCRIBER || cl->removed || allegiance == ALLEGIANCE_FOREIGN ||
	    (cl->is_forked && responder != EVERY_SERVER))
		return (stay_silent(c));
	if (allegiance == ALLEGIANCE_UNKNOWN && is_change(c->rq))
		return (wait_a_moment(c, NULL));
	if ((!cl->recovered && c->js->now - cl->started_at < RECOVERY_NS) || meta_is_applying(cl))
		return (wait_a_moment(c, responsible_group(c, responder)));
	if (responder == CONSUMER_PLACER && is_direct_consumer(c))
		return (as_asset_leader(c, STR_NONE, ASSET_LEADER));
	if (responder == RESTORE_PLACER)
		return (as_restore_placer(c));
	if (responder == META_LEADER || responder == PLACING_LEADER || responder == CONSUMER_PLACER)
		return (as_meta_leader(c, responder != META_LEADER));
	return (responder == EVERY_SERVER ? 0 : as_asset_leader(c, c->consumer, responder));
}

void
cluster_screen_refusal(struct api_call *c, enum responder responder)
{
	const struct cluster *cl = c->js->cluster;
	const struct asset *a = responsible_asset(c, responder);
	const struct replica *r = a == NULL ? NULL : asset_replica(a);
	const struct group *g = responsible_group(c, responder);
	enum addressee addressee = FOR_PREDECESSOR;

	if (allegiance_of(c->rq) == ALLEGIANCE_FOREIGN)
		addressee = FOR_PREDECESSOR;
	else if (a == NULL ? cl->leading : r != NULL && r->duty == DUTY_LEAD)
		addressee = addressee_of(c->rq, r);
	else if (g != NULL && !cl->removed && !cl->is_forked && may_lead(c->rq, g))
		addressee = FOR_EITHER;
	c->silent = responder == SUBSCRIBER || addressee == FOR_PREDECESSOR;
	if (addressee == FOR_EITHER)
		(void)api_refuse(c, API_CLUSTER_NOT_AVAIL);
}
