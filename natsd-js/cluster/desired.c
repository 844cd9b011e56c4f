/*
 * The meta leader's part in scaling or moving a stream or consumer.  It records the desired servers
 * in the assignment, handles the progress reports of the asset's leader, and reassigns a stream's
 * consumers to the stream's new servers.
 */
#include "config.h"

#include "common/json/pick.h"
#include "natsd-js/cluster/leader.h"

void
desire(struct cluster *cl, struct assignment *as, struct peers target, struct str cluster)
{
	struct membership *m = &as->group;
	struct desired *d = &m->desired;

	if (!d->set && m->peers.n == 1 && (target.n > 1 || as->consumer.n > 0))
		membership_rename(as, target.n);
	if (!d->set) {
		*d = (struct desired){ .set = true, .created = cl->js->wall, .members = m->peers };
		m->scale_up = false;
	}
	name_unique(d->id);
	d->term = 0;
	d->peers = target;
	d->cluster = cluster;
	if (m->peers.n == 1)
		m->preferred = d->preferred = m->peers.id[0];
	d->scale_down = d->cancel_move = false;
	as->state = STR_NONE;
}

void
desired_save_old_placement(struct assignment *as, const struct assignment *old)
{
	struct desired *d = &as->group.desired;

	if (d->origin.set)
		return;
	d->origin.set = true;
	d->origin.peers = *membership_target(&old->group);
	d->origin.cluster = old->group.cluster;
	d->origin.replicas = (uint64_t)old->stream_config->num_replicas;
	d->origin.placement = pick_object(pick_document(old->config), "placement");
}

void
desired_drop_peers(struct cluster *cl, struct assignment *as, const struct peers *gone)
{
	struct membership *m = &as->group;
	struct peers target = m->desired.peers;

	m->peers = peers_without(&m->peers, gone);
	m->desired.members = peers_without(&m->desired.members, gone);
	m->desired.removed = peers_union(&m->desired.removed, gone);
	if (m->desired.members.n == 0)
		m->desired.members = m->peers;
	if (m->peers.n == 0)
		membership_begin(cl, as, &target, m->desired.cluster);
}

/* ---- consumers ---- */

static unsigned
wanted_on(const struct consumer_config *consumer, const struct stream_config *config, const struct peers *target)
{
	unsigned n = consumer_replicas(consumer, config);

	return (n < target->n ? n : target->n);
}

bool
consumers_have_followed(const struct asset *stream, const struct stream_config *config,
    const struct peers *target)
{
	const struct location *l;

	LIST_FOREACH(l, &stream->locations, link) {
		struct consumer_config alike = { .num_replicas = l->num_replicas,
			.durable_name = l->durable ? STR("durable") : STR_NONE };

		if (l->supported &&
		    (l->moving || !peers_within(&l->peers, target) || l->peers.n != wanted_on(&alike, config, target)))
			return (false);
	}
	return (true);
}

static void
remap(struct cluster *cl, const struct assignment *stream, struct assignment as, unsigned n,
    const struct peers *gone)
{
	const struct membership *m = &stream->group;
	struct peers kept = peers_common(membership_target(&as.group), membership_target(m));
	struct consumer_config config = *as.consumer_config;

	if (gone->n == as.group.peers.n && config.durable_name.n == 0) {
		propose_removal_of(cl, &as);
		return;
	}
	kept.n = kept.n < n ? kept.n : n;
	(void)place_among(cl, m, *membership_target(m), &kept, n);
	desire(cl, &as, kept, m->desired.set ? m->desired.cluster : m->cluster);
	desired_drop_peers(cl, &as, gone);
	if (config.num_replicas != 0)
		config.num_replicas = consumer_replicas(&config, stream->stream_config);
	as.consumer_config = &config;
	as.config = STR_NONE;
	meta_propose(cl, OP_ASSIGN_CONSUMER, &as);
}

/* On the meta leader: reassigns a consumer to match its stream's servers.  While the stream moves,
 * this waits until a majority of the new servers has the messages, unless the stream has already
 * left one of the consumer's servers. */
static void
follow_stream(struct asset *c)
{
	const struct assignment *stream = asset_latest(c->parent), *as = asset_latest(c);
	const struct peers *target, *own;
	const struct desired *d;
	struct peers gone;
	unsigned n;
	bool early;

	if (!c->cluster->leading || stream == NULL || stream->unsupported != NULL || as == NULL || as->unsupported != NULL)
		return;
	d = &stream->group.desired;
	target = membership_target(&stream->group);
	early = d->scale_down || (d->move && peers_common(target, &d->members).n < majority_of(target->n));
	own = membership_target(&as->group);
	gone = peers_without(&as->group.peers, &stream->group.peers);
	gone = peers_without(&gone, target);
	n = wanted_on(as->consumer_config, stream->stream_config, target);
	if (gone.n > 0 || (!early && (!peers_within(own, target) || (own->n != n && !as->group.desired.scale_down))))
		remap(c->cluster, stream, *as, n, &gone);
}

void
consumers_follow_stream(struct asset *a)
{
	visit_consumers(a, VISIT_FOLLOW, follow_stream);
}

/* ---- reports: these return true if they have changed the assignment ---- */

/* Starts a migration that the asset's leader has asked for, because its group's members differ from
 * the assignment, or because a meta leader of an older version began a move by assigning extra
 * servers.  The target is the assigned servers, less the first ones if they exceed the replica
 * count. */
static bool
begin(const struct asset *a, struct assignment *as, uint64_t term)
{
	struct peers target = as->group.peers;

	if (target.n < 2)
		return (false);
	while (target.n > asset_replicas(a, as))
		peers_remove(&target, target.id[0]);
	desire(a->cluster, as, target, as->group.cluster);
	as->group.desired.move = target.n < as->group.peers.n;
	as->group.desired.members.n = target.n;
	as->group.desired.term = term;
	return (true);
}

static bool
finish(const struct asset *a, struct assignment *as)
{
	struct membership *m = &as->group;

	m->peers = m->desired.peers;
	m->cluster = m->desired.cluster;
	m->preferred = 0;
	m->scale_up = false;
	m->desired = (struct desired){ .set = false };
	if (m->peers.n >= asset_replicas(a, as))
		m->excluded.n = 0;
	if (m->peers.n == 1)
		membership_rename(as, 1);
	return (true);
}

/* Adjusts the servers wanted for an asset that is moving.  A consumer is restricted to the servers
 * of its stream; a stream also keeps those of its servers that still host its consumers. */
static struct peers
allowed_peers(const struct asset *a, const struct membership *m, struct peers peers)
{
	const struct assignment *as;
	const struct location *l;

	if ((as = asset_latest(a->parent)) != NULL)
		return (peers_common(&peers, &as->group.peers));
	LIST_FOREACH(l, &a->locations, link) {
		struct peers hosts = peers_common(&l->peers, &m->peers);

		peers = peers_union(&peers, &hosts);
	}
	return (peers);
}

static bool
take_peers(const struct asset *a, struct assignment *as, struct json_value body)
{
	struct peers reported = pick_peers(body, "meta_peers"), members = pick_peers(body, "members");
	struct membership *m = &as->group;
	struct peers peers = allowed_peers(a, m, reported);

	if (reported.n == 0 || peers.n == 0)
		return (false);
	if (pick_bool(body, "match") && peers_equal(&reported, &peers) &&
	    peers_equal(&peers, &m->desired.peers) && consumers_have_followed(a, as->stream_config, &peers))
		return (finish(a, as));
	members = peers_union(&m->desired.members, &members);
	members = peers_common(&members, &peers);
	if (peers_equal(&peers, &m->peers) && peers_equal(&members, &m->desired.members))
		return (false);
	m->scale_up |= !peers_within(&peers, &m->peers);
	m->peers = peers;
	m->desired.members = members;
	/* A server that an operator had removed stops counting as removed only now that it is a
	 * peer again.  Until then, the group had to be able to elect a leader without it. */
	m->desired.removed = peers_without(&m->desired.removed, &peers);
	return (true);
}

static bool
take_report(const struct asset *a, struct assignment *as, struct json_value body, struct str id)
{
	struct peers survivors = pick_peers(body, "scale_down_peers");
	struct desired *d = &as->group.desired;
	uint64_t term = pick_u64(body, "term");

	if (term == 0 || term < d->term || !str_eq(id, str_of(d->id)))
		return (false);
	if (!d->set)
		return (begin(a, as, term));
	name_unique(d->id);
	if (term > d->term) {
		d->term = term;
		return (true);
	}
	if (!d->scale_down)
		return (take_peers(a, as, body));
	if (survivors.n == 0 || !peers_within(&survivors, &d->peers))
		return (false);
	d->peers = survivors;
	d->scale_down = false;
	return (true);
}

void
desired_take_report(struct asset *a, struct json_value body)
{
	struct assignment as = *asset_latest(a);
	struct arena memory = ARENA_INIT;

	if (as.unsupported != NULL)
		return;
	if (take_report(a, &as, body, pick_str(body, "id", &memory)))
		meta_propose(a->cluster, a->parent == NULL ? OP_UPDATE_STREAM : OP_ASSIGN_CONSUMER, &as);
	if (a->parent == NULL)
		consumers_follow_stream(a);
	arena_free(&memory);
}
