/*
 * The meta leader's handling of requests to create, restore, update or move a stream: it chooses
 * the servers and proposes the assignment.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/admin/admin.h"
#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/leader.h"

static const char *const retention_names[] = { "limits", "interest", "workqueue" };

/* Chooses the servers for a stream, preferably in the requesting client's cluster unless the
 * configuration names one.  Returns 0, or -1 with the reason in c->why. */
static int
place(struct api_call *c, struct stream_config *config, struct placing *p)
{
	*p = (struct placing){ .config = config, .asset = call_asset(c, STR_NONE), .account = c->account->name,
		.replicas = (unsigned)config->num_replicas,
		.cluster = pick_str(pick_document(c->rq->msg.tail.client), "cluster", &config->memory) };
	if (p->cluster.n == 0)
		p->cluster = cluster_name(c->js->cluster);
	return (place_anywhere(c->js->cluster, p) ? 0 : placement_refuse(p, &c->why));
}

/* ---- new streams ---- */

/* For a restore: makes a server that supports natsd's own consumer settings the preferred leader,
 * which receives the backup.  Only such a server can refuse a backup whose consumers use settings
 * that other members would ignore. */
static void
prefer_supporting(struct cluster *cl, struct membership *m)
{
	PEERS_FOREACH(id, &m->peers)
		if (node_of(cl, m->preferred)->plain && !node_of(cl, id)->plain)
			m->preferred = id;
}

static int
assign(struct api_call *c, struct stream_config *config, struct str restore_state)
{
	char sync[CALL_INBOX_MAX];
	struct assignment as = { .account = c->account->name, .stream = c->stream,
		.created = wall_now().ns, .sync = call_inbox("$JSC.SYNC", sync), .state = restore_state,
		.stream_config = config, .group.memory = config->storage == STORAGE_MEMORY };
	struct placing p;

	if (place(c, config, &p) != 0)
		return (-1);
	membership_begin(c->js->cluster, &as, &p.peers, p.cluster);
	as.group.scale_up = restore_state.n > 0; /* only the server with the data may lead */
	if (restore_state.n > 0)
		prefer_supporting(c->js->cluster, &as.group);
	return (propose_for(c, OP_ASSIGN_STREAM, &as));
}

int
meta_create_stream(struct api_call *c, struct stream_config **config)
{
	const struct assignment *old = asset_latest(call_asset(c, STR_NONE));
	struct assignment same;

	if (old == NULL)
		return (assign(c, *config, STR_NONE));
	same = *old;
	same.state = STR_NONE;
	return (propose_for(c, OP_ASSIGN_STREAM, &same));
}

/* Assigns a stream that is to be restored from a backup.  The assignment's restore state is an
 * empty JSON object apart from `resume`: the backup itself has the stream's state, and nats-server
 * only checks that the field is present. */
int
meta_restore_stream(struct api_call *c, struct stream_config **config, struct str resume)
{
	struct buf state = BUF_UNBOUNDED;
	int rc;

	must(resume.n == 0 ? buf_addf(&state, "{}") : buf_addf(&state, "{\"natsd_resume\":" STR_FMT "}", STR_ARG(resume)));
	rc = assign(c, *config, buf_str(&state));
	buf_free(&state);
	return (rc);
}

/* ---- updates ---- */

static bool
is_moved(const struct placement *from, const struct placement *to)
{
	if (to == NULL || from == NULL)
		return (to != NULL);
	for (unsigned i = 0; i < to->tags.n && to->tags.n == from->tags.n; i++)
		if (!str_eq(to->tags.list[i], from->tags.list[i]))
			return (true);
	return (to->tags.n != from->tags.n || !str_eq(to->cluster, from->cluster));
}

static int
check_at_rest(struct api_call *c, const struct desired *d)
{
	return (!d->set ? 0 :
	    api_refuse(c, d->move ? API_STREAM_MOVE_IN_PROGRESS : API_STREAM_RECONFIGURE_IN_PROGRESS));
}

static int
move(struct api_call *c, struct assignment *as)
{
	struct placing p;

	if (check_at_rest(c, &as->group.desired) != 0 || place(c, as->stream_config, &p) != 0)
		return (-1);
	desire(c->js->cluster, as, p.peers, p.cluster);
	as->group.desired.move = true;
	return (0);
}

static int
scale(struct api_call *c, struct assignment *as, int64_t before)
{
	struct cluster *cl = c->js->cluster;
	struct placing p = { .config = as->stream_config, .asset = call_asset(c, STR_NONE),
		.replicas = (unsigned)as->stream_config->num_replicas, .cluster = as->group.cluster,
		.peers = *membership_target(&as->group), .avoided = as->group.excluded };

	if (before == 1 && !placement_has_room(cl, &p.peers))
		return (api_refuse(c, API_INSUFFICIENT_RESOURCES));
	if (p.peers.n < p.replicas && !place_stream(cl, &p))
		return (placement_refuse(&p, &c->why));
	desire(cl, as, p.peers, p.cluster);
	as->group.desired.scale_down = p.peers.n > p.replicas;
	return (0);
}

static int
plan(struct api_call *c, struct assignment *as, const struct assignment *old)
{
	const struct stream_config *to = as->stream_config, *from = old->stream_config;
	bool scaled = to->num_replicas != from->num_replicas, retained = to->retention != from->retention;
	bool moved = is_moved(from->placement, to->placement);
	struct desired *d = &as->group.desired;

	if (moved && (scaled || retained))
		return (api_refuse(c, API_STREAM_MOVE_AND_SCALE));
	if (d->move && (scaled || retained))
		return (api_refuse(c, API_STREAM_MOVE_IN_PROGRESS));
	if ((moved && move(c, as) != 0) || (scaled && scale(c, as, from->num_replicas) != 0))
		return (-1);
	if (retained && !d->set && !consumers_have_followed(call_asset(c, STR_NONE), to, &as->group.peers))
		desire(c->js->cluster, as, as->group.peers, as->group.cluster);
	if (d->set && (moved || scaled || retained))
		desired_save_old_placement(as, old);
	if (d->set && retained && d->origin.retention.n == 0)
		d->origin.retention = str_of(retention_names[from->retention]);
	as->group.scale_up &= d->set;
	return (0);
}

/* Refuses a raised max_bytes that exceeds the capacity of one of the stream's servers.  That server
 * would refuse it too, but by then the assignment would be committed and keep the bytes
 * reserved. */
static int
check_growth(struct api_call *c, const struct assignment *as, int64_t before)
{
	const struct stream_config *config = as->stream_config;

	if (config->max_bytes <= 0 || config->max_bytes <= before)
		return (0);
	PEERS_FOREACH(id, membership_target(&as->group)) {
		struct tally others = tally_of_server(c->js->cluster, id, call_asset(c, STR_NONE));
		const struct node *n = node_of(c->js->cluster, id);

		if (n->described && (uint64_t)tally_reserved(&others, config->storage) +
		    (uint64_t)config->max_bytes > n->capacity[config->storage])
			return (api_refuse(c, config->storage == STORAGE_MEMORY ?
			    API_MEMORY_RESOURCES_EXCEEDED : API_STORAGE_RESOURCES_EXCEEDED));
	}
	return (0);
}

int
meta_update_stream(struct api_call *c, struct stream_config **config)
{
	const struct assignment *old = asset_latest(call_asset(c, STR_NONE));
	struct assignment as = *old;

	if (asset_is_offline(call_asset(c, STR_NONE)))
		return (refuse_later(c, API_STREAM_OFFLINE, NULL));
	as.stream_config = *config;
	as.config = as.state = STR_NONE;
	if (plan(c, &as, old) != 0 || check_growth(c, &as, old->stream_config->max_bytes) != 0)
		return (-1);
	return (propose_for(c, OP_UPDATE_STREAM, &as));
}

/* ---- moves ---- */

/* Returns the assignment of the stream that a move request names; NULL: the call is refused.  The
 * form $JS.API.ACCOUNT.STREAM.<verb>.<account>.<stream> is accepted only from the named account and
 * the system account. */
static const struct assignment *
stream_to_move(struct api_call *c)
{
	struct js_account *named = name_list_find(&c->js->accounts, c->stream);

	if (c->consumer.n > 0) {
		c->silent = c->account != c->js->system && c->account != named;
		if (c->silent || named == NULL) {
			(void)api_refuse(c, API_NO_ACCOUNT);
			return (NULL);
		}
		c->account = named;
		c->stream = c->consumer;
	}
	return (call_assignment(c, STR_NONE, true));
}

struct move_request {
	struct str server, cluster, domain;
	struct json_strs tags;
};

static const struct json_field move_fields[] = { ALWAYS(move_request, STR, server),
	ALWAYS(move_request, STR, cluster), ALWAYS(move_request, STR, domain),
	ALWAYS(move_request, STRS, tags) };
static const struct json_record move_record = JSON_RECORD("JSApiMetaServerStreamMoveRequest", move_fields);

static int
vacate(struct api_call *c, const struct assignment *old, const struct move_request *asked)
{
	uint64_t from = asked->server.n > 0 ? peer_of_name(asked->server) : old->group.peers.id[0];
	struct placing p = { .config = old->stream_config, .asset = call_asset(c, STR_NONE),
		.replicas = (unsigned)old->stream_config->num_replicas, .cluster = old->group.cluster,
		.peers = old->group.peers, .avoided = { 1, { from } }, .more_tags = asked->tags };
	struct assignment as = *old;

	if (asked->server.n > 0 && node_of(c->js->cluster, from)->name.n == 0)
		return (api_refuse(c, API_CLUSTER_SERVER_NOT_MEMBER));
	if (!peers_has(&p.peers, from))
		return (api_refuse(c, API_CLUSTER_PEER_NOT_MEMBER));
	if (check_at_rest(c, &old->group.desired) != 0)
		return (-1);
	peers_remove(&p.peers, from);
	if (!place_anywhere(c->js->cluster, &p))
		return (placement_refuse(&p, &c->why));
	desire(c->js->cluster, &as, p.peers, p.cluster);
	desired_save_old_placement(&as, old);
	as.group.desired.move = true;
	return (propose_for(c, OP_UPDATE_STREAM, &as));
}

int
api_stream_move(struct api_call *c)
{
	const struct assignment *old = stream_to_move(c);
	struct move_request asked = { .server = STR_NONE };
	struct arena memory = ARENA_INIT;
	int rc = old == NULL || api_read(c, &move_record, &asked, &memory) != 0 ? -1 :
	    vacate(c, old, &asked);

	arena_free(&memory);
	return (rc);
}

/* Cancels a stream's move by proposing a return to its original servers.  `origin` holds only the
 * original placement and retention. */
static int
cancel(struct api_call *c, struct stream_config **origin)
{
	struct assignment as = *asset_latest(call_asset(c, STR_NONE));
	struct stream_config config = *as.stream_config;
	struct desired *d = &as.group.desired;

	config.num_replicas = (int64_t)d->origin.replicas;
	config.placement = (*origin)->placement;
	config.retention = (*origin)->retention;
	as.stream_config = &config;
	as.config = STR_NONE;
	desire(c->js->cluster, &as, d->origin.peers, d->origin.cluster);
	d->cancel_move = true;
	return (propose_for(c, OP_UPDATE_STREAM, &as));
}

int
api_stream_cancel_move(struct api_call *c)
{
	const struct assignment *as = stream_to_move(c);
	const struct desired *d;
	struct json_out j;

	if (as == NULL)
		return (-1);
	if (!(d = &as->group.desired)->origin.set)
		return (api_refuse(c, API_STREAM_RECONFIGURE_NOT_IN_PROGRESS));
	call_body_begin(c->js, &j);
	write_raw(&j, "placement", d->origin.placement);
	json_kstr(&j, "retention", d->origin.retention.n > 0 ? d->origin.retention :
	    str_of(retention_names[as->stream_config->retention]));
	return (api_with_config(c, call_body_end(&j), cancel));
}
