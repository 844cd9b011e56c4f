/*
 * Writes the meta group's state for the monitoring pages, and checks the health of the streams and
 * consumers that are assigned to this server.
 */
#include "config.h"

#include "natsd-js/cluster/hosting.h"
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
	json_kstr_oe(j, "foreign_meta_leader", foreign_leader(cl));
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

bool
report_is_orphan(const struct js_stream *s)
{
	const struct cluster *cl = s->js->cluster;

	return (cl->was_current && !meta_is_applying(cl) && orphans_include(s));
}

/* The number of replicas that the stream lacks.  Servers that a migration is about to add are not
 * missing. */
unsigned
report_missing_replicas(const struct js_stream *s)
{
	const struct asset *a = s->replica == NULL ? NULL : asset_of(s->replica);
	unsigned wanted, placed;

	if (a == NULL || a->applied == NULL)
		return (0);
	wanted = asset_replicas(a, a->applied);
	placed = membership_target(&a->applied->group)->n;
	return (wanted > placed ? wanted - placed : 0);
}

void
report_copy(struct json_out *j, const struct js_stream *s)
{
	json_kbool_oe(j, "orphan", report_is_orphan(s));
	json_ku64_oe(j, "missing_replicas", report_missing_replicas(s));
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

static bool
is_being_restored(const struct asset *a)
{
	const struct asset *stream = a->parent != NULL ? a->parent : a;
	const struct replica *r = asset_replica(stream);

	if (r == NULL)
		return (stream->restoring);
	return (r->awaits_restore && r->failure == NULL && !(r->group.status.state & (GROUP_DIVERGED | GROUP_FAILED)));
}

/* Whether an operator has deleted the account, or has disabled its JetStream. */
static bool
is_withdrawn(const struct js_account *account)
{
	return (account != NULL && !account->limits.enabled && js_account_has_jwt(account));
}

const char *
report_asset_fault(const struct asset *a)
{
	const struct replica *r = asset_replica(a);
	const struct js_account *account = asset_account(a);
	const struct cluster *cl = a->cluster;
	const char *blamed;

	if (!asset_is_here(a) || a->applied->unsupported != NULL || is_being_restored(a) || is_withdrawn(account))
		return (NULL);
	if (r != NULL)
		return (replica_fault(r));
	if (account != NULL && js_stream_find(account, a->name) != NULL && a->parent == NULL && !a->unsettled)
		return ("this server holds an orphan of that name; see docs/replication.md, Orphans");
	/* The stream may be missing because it crashed natsd-js before its creation was durable. */
	if (a->parent == NULL && (blamed = blame_reason(blame_key(blame_key(0, a->catalog->name), a->name))) != NULL)
		return (blamed);
	if (a->created && cl->js->now - a->changed_at < NEW_GRACE_NS)
		return (NULL);
	return (a->parent == NULL ? "stream not found" : "consumer not found");
}

bool
report_is_joining(const struct asset *a)
{
	const struct asset *stream = a->parent != NULL ? a->parent : a;
	const struct replica *r = asset_replica(stream), *own = asset_replica(a);

	return (r != NULL && own != NULL && own->failure == NULL && r->group.status.leader != 0 && fitness_is_joining(r) &&
	    !catchup_is_stuck(r));
}
