/*
 * Handles the API requests with which operators make a leader step down, or remove a server from a
 * stream, a consumer or the cluster.
 */
#include "config.h"

#include <stdio.h>

#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/message_get.h"

struct asked { /* the parsed JSON body of any API request that this file handles */
	struct str peer, peer_id;
	struct placement placement;
	int64_t quorum_needed;
};

static const struct json_field placement_fields[] = { ALWAYS(placement, STR, cluster),
	ALWAYS(placement, STRS, tags), ALWAYS(placement, STR, preferred) };
static const struct json_record placement_record = JSON_RECORD("Placement", placement_fields);
static const struct json_field fields[] = { ALWAYS(asked, STR, peer), ALWAYS(asked, STR, peer_id),
	ALWAYS(asked, INT, quorum_needed), { FIELD(asked, PART, placement), .record = &placement_record } };
static const struct json_record record = JSON_RECORD("JSApiPeerRequest", fields);

static int
with_body(struct api_call *c, bool required, int (*act)(struct api_call *, const struct asked *))
{
	struct asked asked = { .quorum_needed = 0 };
	struct arena memory = ARENA_INIT;
	int rc;

	if (api_is_empty(c->rq->msg.payload))
		rc = required ? api_refuse(c, API_BAD_REQUEST) : 0;
	else
		rc = (required ? api_read : api_read_optional)(c, &record, &asked, &memory);
	if (rc == 0)
		rc = act(c, &asked);
	arena_free(&memory);
	return (rc);
}

/* ---- leaderships ---- */

static bool
suits(const struct cluster *cl, const struct group_peer *p, const struct placement *wanted)
{
	const struct node *n = node_of(cl, p->id);

	for (unsigned i = 0; i < wanted->tags.n; i++)
		if (node_tag(n, wanted->tags.list[i], false).n == 0)
			return (false);
	return (p->id != cl->self && (p->state & PEER_MEMBER) && node_is_online(cl, p->id) &&
	    (wanted->cluster.n == 0 || str_eq(wanted->cluster, n->cluster)));
}

static int
choose_successor(struct api_call *c, const struct group *g, const struct placement *wanted, uint64_t *id)
{
	const struct cluster *cl = c->js->cluster;
	uint64_t found = 0;

	*id = wanted->preferred.n > 0 ? peer_of_name(wanted->preferred) : 0;
	if (*id != 0 && (*id == cl->self || !(group_peer(g, *id)->state & PEER_MEMBER)))
		return (api_failf(&c->why, API_CLUSTER_NO_PEERS, "preferred server \"" STR_FMT "\" %s",
		    STR_ARG(wanted->preferred), *id == cl->self ? "is already leader" : "not known"));
	if (*id != 0 || (wanted->cluster.n == 0 && wanted->tags.n == 0))
		return (0);
	for (unsigned i = 0; i < g->peer_count; i++)
		if (suits(cl, &g->peers[i], wanted) && random_u64() % ++found == 0)
			*id = g->peers[i].id;
	return (found > 0 ? 0 :
	    api_fail(&c->why, API_CLUSTER_NO_PEERS, "no replacement peer connected", NULL));
}

static int
step_down(struct api_call *c, const struct asked *asked)
{
	struct replica *r = c->stream.n == 0 ? NULL : asset_replica(call_asset(c, c->consumer));
	struct group *g = r == NULL ? &c->js->cluster->meta : &r->group;
	uint64_t successor;

	if (g->id == 0)
		return (api_succeed(c, NULL));
	if (choose_successor(c, g, &asked->placement, &successor) != 0)
		return (-1);
	/* If the consumer's chosen successor is offline, let any member take over.  Waiting for the
	 * successor would hold up the publishes to the consumer's stream. */
	if (r != NULL && r->consumer != NULL && successor != 0 && !node_is_online(r->cluster, successor))
		successor = 0;
	if (r != NULL)
		replica_step_down(r, successor);
	else
		group_command(g, GROUP_STEP_DOWN, successor, STR_NONE);
	answer_after_election(c, g);
	return (0);
}

int
api_step_down(struct api_call *c)
{
	return (with_body(c, false, step_down));
}

/* ---- servers leave an asset ---- */

static int
refuse_last_copy(struct api_call *c, const struct asset *stream, uint64_t peer)
{
	(void)api_refuse(c, API_PEER_REMAP);
	(void)snprintf(c->why.text, sizeof(c->why.text), "peer remap failed: " STR_FMT " has the last complete copy of stream '"
	    STR_FMT " > " STR_FMT "'; evacuate it, or stop it to give up that copy",
	    STR_ARG(node_of(stream->cluster, peer)->name), STR_ARG(stream->catalog->name), STR_ARG(stream->name));
	return (-1);
}

/* Returns the flags (enum leaving) for removing a server from the asset.  The removal may go ahead
 * without a replacement (MAY_SHRINK) if no running server has a complete copy, or the stream
 * already has too few servers.  In those cases the operator may have no spare server. */
static unsigned
manner_of(const struct asset *a, enum peer_removal removal)
{
	const struct assignment *as = asset_latest(a);
	bool is_short = a->parent == NULL && membership_target(&as->group)->n < asset_replicas(a, as);

	return ((removal == REMOVAL_PREMATURE ? 0u : AT_ONCE) | (removal == REMOVAL_AS_RESCUE || is_short ? MAY_SHRINK : 0u));
}

static int
replace_peer(struct api_call *c, const struct asked *asked)
{
	const struct assignment *as = call_assignment(c, c->consumer, true);
	struct peers gone = { 1, { peer_of_name(asked->peer) } }, all;
	struct asset *a = call_asset(c, c->consumer);
	enum peer_removal removal = REMOVAL_SAFE;
	bool is_removal = str_starts(c->rq->msg.subject, STR("$JS.API.STREAM.PEER.REMOVE.")) ||
	    str_starts(c->rq->msg.subject, STR("$JS.API.CONSUMER.PEER.REMOVE."));

	if (asked->peer.n == 0)
		return (api_refuse(c, API_BAD_REQUEST));
	if (as == NULL)
		return (-1);
	all = peers_involved(as);
	if (!peers_has(&all, gone.id[0]) && !peers_has(&all, gone.id[0] = peer_of_text(asked->peer)))
		return (api_refuse(c, API_CLUSTER_PEER_NOT_MEMBER));
	if (is_removal && a->parent == NULL)
		removal = judge_removal(a, gone.id[0]);
	if (removal == REMOVAL_OF_LAST)
		return (refuse_last_copy(c, a, gone.id[0]));
	if (!replace_peers(a, &gone, is_removal ? manner_of(a, removal) : 0))
		return (api_refuse(c, API_PEER_REMAP));
	c->rq->gate = &c->js->cluster->meta.gate;
	return (api_succeed(c, NULL));
}

int
api_peer_replace(struct api_call *c)
{
	return (with_body(c, true, replace_peer));
}

/* ---- servers leave the cluster ---- */

/* The peer id of the server that the request names.  Returns 0, and sets the call's error, if that
 * server is not in the meta group. */
static uint64_t
server_of(struct api_call *c, const struct asked *asked)
{
	uint64_t id = asked->peer_id.n > 0 ? peer_of_text(asked->peer_id) : peer_of_name(asked->peer);

	if (is_meta_member(c->js->cluster, id))
		return (id);
	(void)api_refuse(c, API_CLUSTER_SERVER_NOT_MEMBER);
	return (0);
}

/* Returns the next supported stream in the request's iteration over all assignments.  NULL: none is
 * left, or the slice is used up and the request continues in a later turn. */
static struct asset *
next_stream(struct api_call *c)
{
	struct name_walk *w = &request_lookup(c->rq, FILTERS_ALL)->walk;
	const struct assignment *as;

	while (!(steps_spent() && w->depth > 0 && request_yield(c->rq, RESULT_AGAIN)) && catalog_walk(c->js->cluster, w)) {
		if (w->depth == 1)
			continue;
		name_walk_skip(w);
		if ((as = asset_latest(w->item[1])) != NULL && as->unsupported == NULL)
			return (w->item[1]);
	}
	return (NULL);
}

static int
remove_server(struct api_call *c, const struct asked *asked)
{
	struct cluster *cl = c->js->cluster;
	const struct asset *a;
	uint64_t id;

	if (removal_is_awaited(cl) || (cl->meta.status.state & GROUP_CHANGING))
		return (api_refuse(c, API_CLUSTER_SERVER_MEMBER_CHANGE_INFLIGHT));
	if ((id = server_of(c, asked)) == 0)
		return (-1);
	while ((a = next_stream(c)) != NULL)
		if (judge_removal(a, id) == REMOVAL_OF_LAST)
			return (refuse_last_copy(c, a, id));
	if (request_is_deferred(c->rq))
		return (-1);
	answer_after_removal(c, id);
	group_command(&cl->meta, GROUP_REMOVE_PEER, id, STR_NONE);
	return (0);
}

int
api_server_remove(struct api_call *c)
{
	return (with_body(c, true, remove_server));
}

static int
evacuate_server(struct api_call *c, const struct asked *asked)
{
	struct peers gone = { 1, { server_of(c, asked) } };
	struct asset *a;

	if (gone.id[0] == 0)
		return (-1);
	while ((a = next_stream(c)) != NULL)
		if (peers_has(membership_target(&asset_latest(a)->group), gone.id[0]))
			STEPS_UNIT((void)replace_peers(a, &gone, MAY_SHRINK));
	return (request_is_deferred(c->rq) ? -1 : api_succeed(c, NULL));
}

int
api_server_evacuate(struct api_call *c)
{
	return (with_body(c, true, evacuate_server));
}

/* ---- the survivors of a lost majority ---- */

static const char *
rescue_refusal(const struct group *g, int64_t quorum)
{
	if (quorum < 1 || quorum > g->status.quorum)
		return ("raft: rescue quorum must be between 1 and current quorum");
	if (g->status.leader != 0)
		return ("raft: leader is known");
	if (g->observer || (g->status.state & GROUP_LEARNER))
		return ("raft: not a voting member");
	return (g->status.last == 0 ? "raft: log is empty" : NULL);
}

static void
write_rescue(struct json_out *j, const struct jetstream *js, int64_t quorum)
{
	json_kstr(j, "server", js_server_name(js));
	json_kstr(j, "server_id", str_of(js->options->server_id));
	json_ku64_oe(j, "prev_quorum", quorum == 0 ? 0 : js->cluster->meta.status.quorum);
	json_ki64_oe(j, "new_quorum", quorum);
}

static int
rescue(struct api_call *c, const struct asked *asked)
{
	struct cluster *cl = c->js->cluster;
	const char *refusal = rescue_refusal(&cl->meta, asked->quorum_needed);
	struct advisory a;

	if (refusal != NULL)
		return (api_fail(&c->why, API_CLUSTER_RESCUE, refusal, NULL));
	group_command(&cl->meta, GROUP_RESCUE, (uint64_t)asked->quorum_needed, STR_NONE);
	write_rescue(c->j, c->js, asked->quorum_needed);
	advisory_begin(&a, c->js, "advisory.v1.meta_rescue");
	write_rescue(&a.j, c->js, asked->quorum_needed);
	json_kstr(&a.j, "cluster", cluster_name(cl));
	advisory_domain(&a);
	advisory_publish(&a, c->rq->lane, c->js->system, "$JS.EVENT.ADVISORY.SERVER.META_RESCUE");
	return (0);
}

/* Handles a rescue request.  Every server replies to it, so an error reply also names its
 * server. */
int
api_rescue(struct api_call *c)
{
	if (with_body(c, true, rescue) != 0) {
		json_key(c->j, "error");
		api_failure_write(c->j, &c->why);
		write_rescue(c->j, c->js, 0);
	}
	return (0);
}
