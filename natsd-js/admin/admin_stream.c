/*
 * The meta leader creates, updates and moves streams.
 */
#include "config.h"

#include "natsd-js/api/api_fields.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/api/pick.h"
#include "natsd-js/cluster/leader.h"

static const char *const retention_names[] = { "limits", "interest", "workqueue" };

static int
check_overlap(struct api_call *c, const struct stream_config *config)
{
	const struct catalog *catalog = name_list_find(&c->js->cluster->catalogs, c->account->name);

	return (catalog == NULL ? 0 :
	    overlap_with_others(&catalog->subjects, &config->subjects, call_asset(c, STR_NONE), &c->why));
}

/* Near the client, unless the configuration says where. */
static int
place(struct api_call *c, struct stream_config *config, struct placing *p)
{
	*p = (struct placing){ .config = config, .asset = call_asset(c, STR_NONE),
		.replicas = (unsigned)config->num_replicas,
		.cluster = pick_str(pick_document(c->rq->msg.tail.client), "cluster", &config->memory) };
	if (p->cluster.n == 0)
		p->cluster = cluster_name(c->js->cluster);
	return (place_anywhere(c->js->cluster, p) ? 0 : placement_refuse(p, &c->why));
}

static int
with_config(struct api_call *c, struct str json, int (*decide)(struct api_call *, struct stream_config *))
{
	struct stream_config *config = stream_config_read(json, c->js->options->js_strict, &c->why);
	int rc = config == NULL ? -1 : decide(c, config);

	stream_config_free(config);
	return (rc);
}

/* ---- new streams ---- */

static int
assign(struct api_call *c, struct stream_config *config, struct str restore_state)
{
	char sync[CLUSTER_INBOX_MAX];
	struct assignment as = { .account = c->account->name, .stream = c->stream,
		.created = wall_now().ns, .sync = cluster_inbox("$JSC.SYNC", sync), .state = restore_state,
		.stream_config = config, .group.memory = config->storage == STORAGE_MEMORY };
	struct placing p;

	if (check_overlap(c, config) != 0 || usage_may_reserve(c->account, config, &c->why) != 0 ||
	    place(c, config, &p) != 0)
		return (-1);
	membership_begin(c->js->cluster, &as, &p.peers, p.cluster);
	as.group.scale_up = restore_state.n > 0; /* only the server with the data may lead */
	return (propose_for(c, OP_ASSIGN_STREAM, &as));
}

static int
create(struct api_call *c, struct stream_config *config)
{
	const struct assignment *old = asset_latest(call_asset(c, STR_NONE));
	struct assignment same;

	if (stream_config_may_create(config, c->stream, &c->why) != 0 ||
	    api_stream_check_config(c, config) != 0)
		return (-1);
	if (old == NULL)
		return (assign(c, config, STR_NONE));
	if (call_assignment(c, STR_NONE, true) == NULL)
		return (-1);
	if (!stream_config_same(config, old->stream_config))
		return (api_refuse(c, API_STREAM_NAME_EXIST));
	same = *old;
	same.state = STR_NONE;
	return (propose_for(c, OP_ASSIGN_STREAM, &same));
}

int
admin_stream_create(struct api_call *c)
{
	return (with_config(c, c->rq->msg.payload, create));
}

/* The archive has the state, too; nats-server only needs to find the member. */
int
admin_stream_restore(struct api_call *c)
{
	struct stream_config *config = api_stream_restore_config(c);
	int rc = -1;

	if (config != NULL && api_stream_check_config(c, config) == 0)
		rc = asset_latest(call_asset(c, STR_NONE)) != NULL ?
		    api_refuse(c, API_STREAM_NAME_EXIST_RESTORE_FAILED) : assign(c, config, STR("{}"));
	stream_config_free(config);
	return (rc);
}

/* ---- updates ---- */

static int
check_consumer_limits(struct api_call *c, const struct consumer_limits *limits)
{
	struct buf *names = &c->js->scratch;
	const struct assignment *as;
	const struct asset *a;

	names->len = 0;
	NAME_LIST_FOREACH(a, &call_asset(c, STR_NONE)->consumers)
		if ((as = asset_latest(a)) != NULL && as->consumer_config != NULL &&
		    consumer_exceeds(as->consumer_config, limits))
			must(buf_addf(names, "%s%s", names->len > 0 ? ", " : "", a->name.p));
	return (names->len == 0 ? 0 : api_failf(&c->why, API_STREAM_UPDATE,
	    "change to limits violates consumers: " STR_FMT, STR_ARG(buf_str(names))));
}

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
		desire_remember(as, old);
	if (d->set && retained && d->origin.retention.n == 0)
		d->origin.retention = str_of(retention_names[from->retention]);
	as->group.scale_up &= d->set;
	return (0);
}

/* A host would refuse it too, but the assignment would stay and reserve the bytes. */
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

static int
update(struct api_call *c, struct stream_config *config)
{
	const struct assignment *old;
	struct assignment as;

	if (api_stream_check_config(c, config) != 0)
		return (-1);
	if (!str_eq(config->name, c->stream))
		return (api_refuse(c, API_STREAM_MISMATCH));
	if ((old = call_assignment(c, STR_NONE, true)) == NULL)
		return (-1);
	if (asset_is_offline(call_asset(c, STR_NONE)))
		return (refuse_later(c, API_STREAM_OFFLINE, NULL));
	as = *old;
	as.stream_config = config;
	as.config = as.state = STR_NONE;
	if (stream_config_may_replace(old->stream_config, config, &c->why) != 0 ||
	    usage_may_reserve(c->account, config, &c->why) != 0 || check_overlap(c, config) != 0 ||
	    check_consumer_limits(c, &config->consumer_limits) != 0 || plan(c, &as, old) != 0 ||
	    check_growth(c, &as, old->stream_config->max_bytes) != 0)
		return (-1);
	return (propose_for(c, OP_UPDATE_STREAM, &as));
}

int
admin_stream_update(struct api_call *c)
{
	return (with_config(c, c->rq->msg.payload, update));
}

/* ---- moves ---- */

/* $JS.API.ACCOUNT.STREAM.<verb>.<account>.<stream> is for that account and for the system's. */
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
	desire_remember(&as, old);
	as.group.desired.move = true;
	return (propose_for(c, OP_UPDATE_STREAM, &as));
}

int
admin_stream_move(struct api_call *c)
{
	const struct assignment *old = stream_to_move(c);
	struct move_request asked = { .server = STR_NONE };
	struct arena memory = ARENA_INIT;
	int rc = old == NULL || api_read(c, &move_record, &asked, &memory) != 0 ? -1 :
	    vacate(c, old, &asked);

	arena_free(&memory);
	return (rc);
}

/* origin: a configuration with nothing but the placement and retention to return to. */
static int
cancel(struct api_call *c, struct stream_config *origin)
{
	struct assignment as = *asset_latest(call_asset(c, STR_NONE));
	struct stream_config config = *as.stream_config;
	struct desired *d = &as.group.desired;

	config.num_replicas = (int64_t)d->origin.replicas;
	config.placement = origin->placement;
	config.retention = origin->retention;
	as.stream_config = &config;
	as.config = STR_NONE;
	desire(c->js->cluster, &as, d->origin.peers, d->origin.cluster);
	d->cancel_move = true;
	return (propose_for(c, OP_UPDATE_STREAM, &as));
}

int
admin_stream_cancel_move(struct api_call *c)
{
	const struct assignment *as = stream_to_move(c);
	const struct desired *d;
	struct json_out j;

	if (as == NULL)
		return (-1);
	if (!(d = &as->group.desired)->origin.set)
		return (api_refuse(c, API_STREAM_RECONFIGURE_NOT_IN_PROGRESS));
	cluster_begin(c->js->cluster, &j);
	write_raw(&j, "placement", d->origin.placement);
	json_kstr(&j, "retention", d->origin.retention.n > 0 ? d->origin.retention :
	    str_of(retention_names[as->stream_config->retention]));
	return (with_config(c, cluster_end(&j), cancel));
}

int
admin_account_purge(struct api_call *c)
{
	struct name_walk *w = &request_lookup(c->rq, NULL, 0)->walk;
	struct cluster *cl = c->js->cluster;

	while (name_walk_next(w, catalog_streams(cl, c->stream), NULL)) {
		if (asset_latest(w->item[0]) != NULL)
			propose_removal_of(cl, asset_latest(w->item[0]));
		if (steps_spent()) {
			request_yield(c->rq, 0);
			return (-1);
		}
	}
	json_kbool(c->j, "initiated", true);
	return (0);
}
