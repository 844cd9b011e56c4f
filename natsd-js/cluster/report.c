/*
 * The meta group on monitoring pages, and the health of what is assigned to this server.
 */
#include "config.h"

#include "natsd-js/cluster/cluster.h"
#include "natsd-js/replica/replica.h"

#define NEW_GRACE_NS (5 * NS_PER_S)

void
report_meta_replicas(struct json_out *j, struct cluster *cl)
{
	uint64_t ids[GROUP_PEERS_MAX];
	unsigned n = 0;

	for (unsigned i = 0; i < cl->meta.peer_count; i++)
		if ((cl->meta.peers[i].id != cl->self || cl->meta.status.leader == 0) &&
		    (cl->meta.peers[i].state & PEER_MEMBER))
			ids[n++] = cl->meta.peers[i].id;
	if (n == 0)
		return;
	nodes_sort(cl, ids, n);
	json_key(j, "replicas");
	json_array_begin(j);
	for (unsigned i = 0; i < n; i++)
		node_write_replica(j, &cl->meta, ids[i], 0);
	json_array_end(j);
}

void
report_meta(struct json_out *j, struct cluster *cl)
{
	const struct group *g = &cl->meta;
	uint64_t leader = group_is_elected(g) && !cl->leading ? 0 : g->status.leader;

	json_kbool_oe(j, "removed", cl->removed);
	json_kbool_oe(j, "meta_leader", cl->leading);
	if (cl->removed)
		return;
	json_key(j, "meta");
	json_object_begin(j);
	json_kstr_oe(j, "name", cluster_name(cl));
	json_kstr_oe(j, "leader", node_of(cl, leader)->name);
	write_peer(j, "peer", leader);
	report_meta_replicas(j, cl);
	json_ku64(j, "cluster_size", g->status.size);
	json_ku64(j, "quorum_needed", g->status.quorum);
	json_kbool_oe(j, "rescue", (g->status.state & GROUP_RESCUED) != 0);
	json_ku64(j, "pending", cl->js->parked_api[0] + cl->js->parked_api[1]);
	json_ku64(j, "pending_requests", cl->js->parked_api[0]);
	json_ku64(j, "pending_infos", cl->js->parked_api[1]);
	json_key(j, "snapshot");
	json_object_begin(j);
	json_ku64(j, "pending_entries", g->compaction.entries);
	json_ku64(j, "pending_size", g->compaction.bytes);
	json_object_end(j);
	json_object_end(j);
}

const char *
report_meta_fault(const struct cluster *cl)
{
	if (cl->meta.status.state & GROUP_DIVERGED)
		return ("JetStream meta layer is stopped: its log and the leader's are of different histories");
	if (cl->meta.status.state & GROUP_FAILED)
		return ("JetStream meta layer write error: its log cannot be written");
	if (cl->control->meta_failure != NULL)
		return (cl->control->meta_failure);
	if (cl->removed || !cl->meta.known)
		return ("JetStream meta layer is not running");
	if (!cl->recovered)
		return ("JetStream is still recovering meta layer");
	if (cl->meta.status.leader == 0)
		return ("JetStream has not established contact with a meta leader");
	return (cl->was_current && group_is_current(&cl->meta) ? NULL :
	    "JetStream is not current with the meta leader");
}

const char *
report_asset_fault(const struct asset *a)
{
	const struct replica *r = asset_replica(a);
	const struct cluster *cl = a->cluster;
	const char *blamed;

	if (!asset_is_here(a) || a->applied->unsupported != NULL)
		return (NULL);
	if (r != NULL)
		return (replica_fault(r));
	/* natsd-js died of it before its creation was durable. */
	if (a->parent == NULL && (blamed = blame_reason(blame_key(blame_key(0, a->catalog->name), a->name))) != NULL)
		return (blamed);
	if (a->restoring || (a->created && cl->js->now - a->changed_at < NEW_GRACE_NS))
		return (NULL);
	return (a->parent == NULL ? "stream not found" : "consumer not found");
}
