/*
 * Operators move leaderships, and take servers out of a stream, a consumer or the cluster.
 */
#include "config.h"

#include "natsd-js/api/api_fields.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/advisory.h"

#define REMOVAL_NS  (10 * NS_PER_S)
#define REASSIGN_NS (100 * NS_PER_MS) /* so that the reply usually finds the streams reassigned */

struct asked { /* the bodies of all these requests */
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

static int
succeed(struct api_call *c)
{
	json_kbool(c->j, "success", true);
	return (0);
}

static bool
is_meta_member(const struct cluster *cl, uint64_t id)
{
	return ((group_peer(&cl->meta, id)->state & PEER_MEMBER) != 0);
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
		return (succeed(c));
	if (choose_successor(c, g, &asked->placement, &successor) != 0)
		return (-1);
	if (r != NULL)
		replica_step_down(r, successor);
	else
		group_command(g, GROUP_STEP_DOWN, successor, STR_NONE);
	answer_after_election(c, g);
	return (0);
}

int
admin_step_down(struct api_call *c)
{
	return (with_body(c, false, step_down));
}

/* ---- servers leave an asset ---- */

enum leaving {
	AT_ONCE = 1,	/* they are given up; else their data is copied first */
	MAY_SHRINK = 2, /* also without replacements */
};

static bool
replace_in_stream(struct asset *a, const struct peers *gone, unsigned how)
{
	struct assignment as = *asset_latest(a);
	const struct membership *m = &as.group;
	bool scale_down = m->desired.scale_down;
	unsigned wanted = asset_replicas(a, &as);
	struct placing p = { .config = as.stream_config, .asset = a, .repair = true, .replicas = wanted,
		.cluster = m->desired.set ? m->desired.cluster : m->cluster,
		.peers = peers_without(membership_target(m), gone),
		.avoided = peers_union(&m->excluded, gone) };

	while (p.replicas > p.peers.n && !place_stream(a->cluster, &p))
		p.replicas--;
	if (p.peers.n == 0 || (p.peers.n < wanted && !(how & MAY_SHRINK)) ||
	    (gone->n == 0 && p.peers.n == membership_target(m)->n))
		return (false);
	desire(a->cluster, &as, p.peers, p.cluster);
	as.group.desired.scale_down = scale_down;
	if (how & AT_ONCE)
		desire_without(a->cluster, &as, gone);
	else if (p.peers.n < wanted)
		as.group.excluded = p.avoided;
	meta_propose(a->cluster, OP_ASSIGN_STREAM, &as);
	consumers_follow_stream(a);
	return (true);
}

static bool
replace_in_consumer(struct asset *a, const struct peers *gone, unsigned how)
{
	const struct membership *stream = &asset_latest(a->parent)->group;
	struct assignment as = *asset_latest(a);
	struct peers target = peers_without(membership_target(&as.group), gone);
	unsigned wanted = asset_replicas(a, &as);

	(void)place_among(a->cluster, stream, peers_without(membership_target(stream), gone), &target, wanted);
	if (target.n < wanted)
		return (false);
	desire(a->cluster, &as, target, as.group.cluster);
	if (how & AT_ONCE)
		desire_without(a->cluster, &as, gone);
	meta_propose(a->cluster, OP_ASSIGN_CONSUMER, &as);
	return (true);
}

static struct peers
involved_in(const struct assignment *as)
{
	return (peers_union(&as->group.peers, &as->group.desired.peers));
}

static int
replace_peer(struct api_call *c, const struct asked *asked)
{
	const struct assignment *as = call_assignment(c, c->consumer, true);
	struct peers gone = { 1, { peer_of_name(asked->peer) } }, all;
	unsigned how = str_starts(c->rq->msg.subject, STR("$JS.API.STREAM.PEER.REMOVE.")) ||
	    str_starts(c->rq->msg.subject, STR("$JS.API.CONSUMER.PEER.REMOVE.")) ? AT_ONCE : 0;

	if (asked->peer.n == 0)
		return (api_refuse(c, API_BAD_REQUEST));
	if (as == NULL)
		return (-1);
	all = involved_in(as);
	if (!peers_has(&all, gone.id[0]) && !peers_has(&all, gone.id[0] = peer_of_text(asked->peer)))
		return (api_refuse(c, API_CLUSTER_PEER_NOT_MEMBER));
	if (!(c->consumer.n == 0 ? replace_in_stream : replace_in_consumer)(call_asset(c, c->consumer),
	    &gone, how))
		return (api_refuse(c, API_PEER_REMAP));
	c->rq->gate = &c->js->cluster->meta;
	return (succeed(c));
}

int
admin_peer_replace(struct api_call *c)
{
	return (with_body(c, true, replace_peer));
}

/* ---- servers leave the cluster ---- */

static void
repair(struct asset *a)
{
	const struct assignment *as = asset_latest(a);
	struct peers all, gone = { .n = 0 };

	if (as == NULL || as->stream_config == NULL || !a->cluster->leading)
		return;
	all = involved_in(as);
	PEERS_FOREACH(id, &all)
		if (!is_meta_member(a->cluster, id))
			peers_add(&gone, id);
	if (!replace_in_stream(a, &gone, AT_ONCE | MAY_SHRINK))
		consumers_follow_stream(a);
}

void
admin_repair(struct cluster *cl)
{
	if (cl->meta.status.state & GROUP_CHANGING)
		return;
	cl->repair_due = false;
	pass_begin(cl, PASS_REPAIR, repair, NULL);
}

/* 0: call->why. */
static uint64_t
server_of(struct api_call *c, const struct asked *asked)
{
	uint64_t id = asked->peer_id.n > 0 ? peer_of_text(asked->peer_id) : peer_of_name(asked->peer);

	if (is_meta_member(c->js->cluster, id))
		return (id);
	(void)api_refuse(c, API_CLUSTER_SERVER_NOT_MEMBER);
	return (0);
}

static int
write_removed(struct api_call *c, void *pending)
{
	return (*(uint64_t *)pending == 0 ? succeed(c) : api_refuse(c, API_CLUSTER_NOT_AVAIL));
}

static struct awaited *
pending_removal(const struct cluster *cl)
{
	struct awaited *w;

	LIST_FOREACH(w, &cl->awaited, link)
		if (w->write == write_removed)
			break;
	return (w);
}

static int
remove_server(struct api_call *c, const struct asked *asked)
{
	struct cluster *cl = c->js->cluster;
	uint64_t id;

	if (pending_removal(cl) != NULL || (cl->meta.status.state & GROUP_CHANGING))
		return (api_refuse(c, API_CLUSTER_SERVER_MEMBER_CHANGE_INFLIGHT));
	if ((id = server_of(c, asked)) == 0)
		return (-1);
	*(uint64_t *)awaited_new(c, write_removed, sizeof(id), REMOVAL_NS)->state = id;
	group_command(&cl->meta, GROUP_REMOVE_PEER, id, STR_NONE);
	return (0);
}

int
admin_server_remove(struct api_call *c)
{
	return (with_body(c, true, remove_server));
}

void
admin_server_removed(struct cluster *cl, uint64_t id)
{
	struct awaited *w = pending_removal(cl);

	if (w != NULL && *(uint64_t *)w->state == id) {
		*(uint64_t *)w->state = 0;
		timer_set(&js_memory_lane(cl->js)->timers, &w->timeout, cl->js->now + REASSIGN_NS);
	}
	if (cl->leading && id != cl->self)
		pass_begin(cl, PASS_REPAIR, repair, NULL);
}

static int
evacuate_server(struct api_call *c, const struct asked *asked)
{
	struct peers gone = { 1, { server_of(c, asked) } };
	const struct assignment *as;
	struct name_walk *w = &request_lookup(c->rq, NULL, 0)->walk;

	if (gone.id[0] == 0)
		return (-1);
	while (catalog_walk(c->js->cluster, w)) {
		if (w->depth == 1)
			continue;
		name_walk_skip(w);
		if ((as = asset_latest(w->item[1])) != NULL && as->unsupported == NULL &&
		    peers_has(membership_target(&as->group), gone.id[0]))
			STEPS_UNIT((void)replace_in_stream(w->item[1], &gone, MAY_SHRINK));
		if (steps_spent()) {
			request_yield(c->rq, 0);
			return (-1);
		}
	}
	return (succeed(c));
}

int
admin_server_evacuate(struct api_call *c)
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

/* Every server answers, so a refusal names its server too. */
int
admin_rescue(struct api_call *c)
{
	if (with_body(c, true, rescue) != 0) {
		json_key(c->j, "error");
		api_failure_write(c->j, &c->why);
		write_rescue(c->j, c->js, 0);
	}
	return (0);
}
