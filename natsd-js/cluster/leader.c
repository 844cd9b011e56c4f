#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/stream/advisory.h"

static struct asset *
asset_named_in(const struct cluster *cl, struct json_value body, bool consumer)
{
	struct arena memory = ARENA_INIT;
	struct asset *a = asset_find(cl, pick_str(body, "account", &memory),
	    pick_str(body, "stream", &memory), consumer ? pick_str(body, "consumer", &memory) : STR_NONE);

	arena_free(&memory);
	return (asset_latest(a) == NULL ? NULL : a);
}

void
propose_removal_of(struct cluster *cl, const struct assignment *as)
{
	struct assignment copy = *as;

	copy.requester.subject = copy.requester.reply = copy.state = STR_NONE;
	meta_propose(cl, as->consumer.n == 0 ? OP_REMOVE_STREAM : OP_REMOVE_CONSUMER, &copy);
}

/* ---- requests of other servers ---- */

/* Whether all JSON members of the report are known.  An unknown one may change the meaning of the
 * others. */
static bool
is_understood(struct json_value report)
{
	static const char *const keys[] = { "account", "stream", "consumer", "id", "term",
		"scale_down_peers", "meta_peers", "members", "match" };
	struct json_value value;
	struct str key;
	bool known = true;

	for (size_t at = 0; known && json_in_next_member(&report, &at, &key, &value);) {
		known = false;
		for (size_t i = 0; i < sizeof(keys) / sizeof(*keys); i++)
			known |= json_in_key_is(key, keys[i]);
	}
	return (known);
}

static void
take_report(struct request *rq, void *cluster)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct asset *a = asset_named_in(cluster, body, true);

	if (a != NULL && is_understood(body))
		desired_take_report(a, body);
}

/* Guesses which server has reported that it cannot host an asset, since a nats-server's report does
 * not name the sender.  Returns the first of `hosts` that lacks natsd's extensions and has not
 * refused yet, or 0. */
static uint64_t
unnamed_refuser(const struct asset *a, const struct peers *hosts)
{
	PEERS_FOREACH(id, hosts)
		if (node_of(a->cluster, id)->plain && !peers_has(&a->refusers, id))
			return (id);
	return (0);
}

/* Records that a server cannot host the asset.  Returns true if this is the refusal that leaves too
 * few hosts to elect a leader. */
static bool
count_refusal(struct asset *a, struct json_value refuser)
{
	const struct peers *hosts = &asset_latest(a)->group.peers;
	uint64_t peer = pick_peer(refuser, "peer"), index = peer != 0 ? pick_u64(refuser, "index") : a->index;

	if (hosts->n == 1)
		return (peer == 0 || peer == hosts->id[0]);
	if (index > a->refused_index) {
		a->refused_index = index;
		a->refusers.n = 0;
	}
	if (peer == 0)
		peer = unnamed_refuser(a, hosts);
	if (index < a->refused_index || !peers_has(hosts, peer) || peers_has(&a->refusers, peer))
		return (false);
	peers_add(&a->refusers, peer);
	return (hosts->n - a->refusers.n == majority_of(hosts->n) - 1);
}

/* Handles a server's report that it cannot host an asset.  A new stream is removed only if too few
 * of its servers remain to elect a leader.  If enough remain, their leader may already have
 * confirmed the creation to the client and accepted messages. */
static void
take_failure(struct request *rq, void *cluster)
{
	static const char *const keys[] = { "create_response", "restore_response", "response" };
	struct json_value body = pick_document(rq->msg.payload);
	struct json_value refuser = pick(body, "natsd");
	struct asset *a = asset_named_in(cluster, body, true);
	const struct assignment *as = asset_latest(a);
	bool is_named = refuser.kind == JSON_OBJECT, has_failed;
	bool is_new = is_named ? pick_bool(refuser, "is_new") : !pick_bool(body, "is_update");
	struct str response = STR_NONE;

	for (size_t i = 0; i < sizeof(keys) / sizeof(*keys) && response.n == 0; i++)
		response = pick_object(body, keys[i]);
	if (as == NULL || response.n == 0 || (is_named && pick_time(refuser, "created") != as->created))
		return;
	/* The reporting server has hosted the stream before, so a client may have been told that it
	 * exists.  Note that, so that the stream is not removed as a failed creation. */
	if (!is_new)
		a->hosted_creation = as->created;
	has_failed = count_refusal(a, refuser);
	if (as->requester.reply.n > 0 && (has_failed || !is_named || pick_bool(refuser, "leads")))
		call_publish(rq->js, as->requester.reply, STR_NONE, response);
	if (has_failed && a->hosted_creation != as->created && as->consumer.n == 0 && as->state.n == 0 &&
	    rq->js->wall - as->created < NEW_ASSET_NS)
		propose_removal_of(cluster, as);
}

static void
take_expiry(struct request *rq, void *cluster)
{
	struct json_value body = pick_document(rq->msg.payload);
	const struct assignment *as = asset_latest(asset_named_in(cluster, body, true));

	if (as != NULL && as->consumer.n > 0 && as->created == pick_time(body, "created"))
		propose_removal_of(cluster, as);
}

static void
take_failed_restore(struct request *rq, void *cluster)
{
	struct json_value body = pick_document(rq->msg.payload);
	const struct assignment *as = asset_latest(asset_named_in(cluster, body, false));

	if (as != NULL && as->created == pick_time(body, "created"))
		propose_removal_of(cluster, as);
}

static void
take_return(struct request *rq, void *cluster)
{
	struct json_value body = pick_document(rq->msg.payload);
	struct asset *a = asset_named_in(cluster, body, false);

	if (a != NULL)
		repair_readmit(a, pick_peer(body, "peer"));
}

/* Assigns a restored consumer to `host` alone, the only server with its state, and records that it
 * is then to be scaled up to its full replica count.  Returns false if `host` does not have the
 * stream. */
static bool
assign_to_host(struct cluster *cl, const struct assignment *stream, struct assignment *as, uint64_t host)
{
	struct peers alone = { 1, { host } }, target = alone;

	if (!peers_has(&stream->group.peers, host))
		return (false);
	(void)place_among(cl, &stream->group, as->group.peers, &target, as->group.peers.n);
	membership_begin(cl, as, &alone, as->group.cluster);
	as->state = STR_NONE;
	if (target.n > 1)
		desire(cl, as, target, as->group.cluster);
	return (true);
}

/* Places a restored consumer, preferring the server that received the backup as its first leader.
 * Any other server would still be fetching the messages, and would step down at once. */
static bool
place_restored(struct cluster *cl, const struct assignment *stream, struct assignment *as)
{
	uint64_t receiver = membership_preferred(&stream->group);

	if (!consumer_place(cl, stream, as))
		return (false);
	if (peers_has(&as->group.peers, receiver))
		as->group.preferred = receiver;
	return (true);
}

/* Handles the request to assign a consumer that came with a restored stream.  If the request names
 * a "host", the consumer's state stays on that server and is not included. */
static void
take_consumer(struct request *rq, void *cluster)
{
	struct str text = rq->msg.payload, packed = text;
	struct json_value body = pick_document(op_cut(&packed) == 1 ? meta_unpack(cluster, packed) : text);
	uint64_t host = pick_peer(body, "host");
	const struct assignment *stream = asset_latest(asset_named_in(cluster, body, false));
	struct api_failure why;
	struct assignment as;

	if (stream == NULL || stream->unsupported != NULL || asset_named_in(cluster, body, true) != NULL)
		return;
	as = (struct assignment){ .account = stream->account, .stream = stream->stream,
		.requester.client = stream->requester.client, .created = pick_time(body, "created"),
		.config = pick_object(body, "config"), .state = pick_object(body, "state") };
	as.consumer = pick_str(body, "consumer", &as.memory);
	if (as.config.n > 0 && (as.consumer_config = assignment_consumer_config(&as, &why)) != NULL &&
	    js_name_valid(as.consumer) && place_restored(cluster, stream, &as) &&
	    (host == 0 || assign_to_host(cluster, stream, &as, host)))
		meta_propose(cluster, OP_ASSIGN_CONSUMER, &as);
	consumer_config_free(as.consumer_config);
	arena_free(&as.memory);
}

/* ---- beginning and ending the meta leadership ---- */

void
leader_begin(struct cluster *cl)
{
	static const struct endpoint_ops reports = CALL_ENDPOINT(take_report),
					 failures = CALL_ENDPOINT(take_failure),
					 expiries = CALL_ENDPOINT(take_expiry),
					 restores = CALL_ENDPOINT(take_failed_restore),
					 returns = CALL_ENDPOINT(take_return),
					 consumers = CALL_ENDPOINT(take_consumer);
	struct endpoint **list = &cl->control->leader_endpoints;
	struct advisory a;

	call_listen(cl->js, list, &reports, cl, "$SYS.JSC.*.ASSIGNMENT.RECONCILE");
	call_listen(cl->js, list, &failures, cl, "$SYS.JSC.*.ASSIGNMENT.RESULT");
	call_listen(cl->js, list, &expiries, cl, CONSUMER_ASSIGNMENT "DELETE");
	call_listen(cl->js, list, &consumers, cl, CONSUMER_ASSIGNMENT "CREATE");
	call_listen(cl->js, list, &consumers, cl, CONSUMER_ASSIGNMENT "ADOPT");
	call_listen(cl->js, list, &restores, cl, STREAM_ASSIGNMENT "ABANDON");
	call_listen(cl->js, list, &returns, cl, STREAM_ASSIGNMENT "RETURN");
	cl->repair_due = true;
	cl->unknown_since = 0;
	nodes_survey(cl);
	timer_advance(&js_memory_lane(cl->js)->timers, &cl->control->tick, cl->js->now);
	if (cl->meta.leader_changed_at - cl->started_at < NS_PER_S && hub_life(cl->js->hub) > 1)
		return; /* natsd-js was restarted: there was no election */
	advisory_begin(&a, cl->js, "advisory.v1.domain_leader_elected");
	write_peer(&a.j, "leader", cl->self);
	report_meta_replicas(&a.j, cl);
	json_kstr(&a.j, "cluster", cluster_name(cl));
	advisory_domain(&a);
	advisory_publish(&a, js_memory_lane(cl->js), cl->js->system,
	    "$JS.EVENT.ADVISORY.DOMAIN.LEADER_ELECTED");
}

static void
forget_proposal(struct asset *a)
{
	bool counted = a->share.tally.streams + a->share.tally.consumers > 0;

	if (a->proposed != NULL || !counted)
		tally_update(a);
	if (a->proposed != NULL || a->applied == NULL)
		asset_unsettle(a);
}

static void
wake_meta_group(struct cluster *cl)
{
	group_wake(&cl->meta);
}

void
leader_end(struct cluster *cl)
{
	endpoints_close(&cl->control->leader_endpoints);
	pass_begin(cl, PASS_PROPOSALS, (struct pass_ops){ .asset = forget_proposal, .end = wake_meta_group });
}
