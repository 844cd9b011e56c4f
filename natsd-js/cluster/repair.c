/*
 * The meta leader replaces servers that leave an asset, or the cluster.
 */
#include "config.h"

#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/fitness.h"

bool
is_meta_member(const struct cluster *cl, uint64_t id)
{
	return ((group_peer(&cl->meta, id)->state & PEER_MEMBER) != 0);
}

struct peers
peers_involved(const struct assignment *as)
{
	return (peers_union(&as->group.peers, &as->group.desired.peers));
}

enum copy { COPY_PARTIAL, COPY_DAMAGED, COPY_COMPLETE };

/* How complete the peer's copy of the stream is.  A running server that reports no problem counts
 * as complete if it is in `holders`, which during a migration are the members that the stream's
 * leader has confirmed. */
static enum copy
judge_copy(const struct asset *stream, const struct peers *holders, uint64_t peer)
{
	enum fitness state = fitness_of_peer(stream, peer).state;

	if (!peers_has(holders, peer) || state >= FITNESS_CATCHING_UP || !node_may_be_running(stream->cluster, peer))
		return (COPY_PARTIAL);
	return (state == FITNESS_DAMAGED || state == FITNESS_UNREADABLE ? COPY_DAMAGED : COPY_COMPLETE);
}

enum peer_removal
judge_removal(const struct asset *stream, uint64_t peer)
{
	const struct membership *m = &asset_latest(stream)->group;
	const struct peers *holders = m->desired.set ? &m->desired.members : &m->peers;
	enum copy removed = judge_copy(stream, holders, peer);
	unsigned as_good = 0, usable = 0;

	PEERS_FOREACH(id, holders) {
		as_good += id != peer && judge_copy(stream, holders, id) >= removed;
		usable += judge_copy(stream, holders, id) != COPY_PARTIAL;
	}
	if (removed == COPY_PARTIAL)
		return (usable == 0 ? REMOVAL_AS_RESCUE : REMOVAL_SAFE);
	if (as_good == 0)
		return (REMOVAL_OF_LAST);
	return (m->desired.set || as_good < majority_of(m->peers.n) ? REMOVAL_PREMATURE : REMOVAL_SAFE);
}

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
		desired_drop_peers(a->cluster, &as, gone);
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
		desired_drop_peers(a->cluster, &as, gone);
	meta_propose(a->cluster, OP_ASSIGN_CONSUMER, &as);
	return (true);
}

bool
replace_peers(struct asset *a, const struct peers *gone, unsigned how)
{
	return ((a->parent == NULL ? replace_in_stream : replace_in_consumer)(a, gone, how));
}

static void
repair(struct asset *a)
{
	const struct assignment *as = asset_latest(a);
	struct peers all, gone = { .n = 0 };

	if (as == NULL || as->stream_config == NULL || !a->cluster->leading)
		return;
	all = peers_involved(as);
	PEERS_FOREACH(id, &all)
		if (!is_meta_member(a->cluster, id))
			peers_add(&gone, id);
	if (!replace_in_stream(a, &gone, AT_ONCE | MAY_SHRINK))
		consumers_follow_stream(a);
}

void
repair_assets(struct cluster *cl)
{
	pass_begin(cl, PASS_REPAIR, (struct pass_ops){ .asset = repair });
}

/* ---- an evacuated server has restarted ---- */

static void
offer_return(struct asset *a)
{
	struct cluster *cl = a->cluster;
	struct json_out j;

	cl->control->back_from_evacuation |= a->was_evacuated;
	if (!a->was_evacuated || a->applied->group.desired.set)
		return;
	call_body_begin(cl->js, &j);
	write_asset_names(&j, a);
	write_peer(&j, "peer", cl->self);
	call_publish(cl->js, STR(STREAM_ASSIGNMENT "RETURN"), STR_NONE, call_body_end(&j));
}

void
repair_offer_return(struct cluster *cl)
{
	if (!cl->was_current || pass_is_running(cl, PASS_RETURN))
		return;
	cl->control->back_from_evacuation = false;
	pass_begin(cl, PASS_RETURN, (struct pass_ops){ .asset = offer_return });
}

void
repair_readmit(struct asset *a, uint64_t peer)
{
	struct assignment as = *asset_latest(a);

	if (as.unsupported != NULL || as.group.desired.set || !peers_has(&as.group.excluded, peer))
		return;
	peers_remove(&as.group.excluded, peer);
	meta_propose(a->cluster, OP_ASSIGN_STREAM, &as);
	repair(a);
}
