/*
 * Handles a connected cluster that was founded separately from this one.  natsd-raft merges the two
 * meta groups only if one has no streams.  It cannot interpret the meta log, so natsd-js tells it
 * when this cluster has none.
 */
#include "config.h"

#include "natsd-js/cluster/cluster.h"

/* Two separately founded clusters cannot merge if both have streams.  That error is logged only
 * after it has lasted this long, because a meta leader that has just started counts as having
 * streams until it has applied its log. */
#define LASTING_NS (2 * NS_PER_S)
/* A separately founded cluster counts as disconnected when natsd-raft has not reported it for this
 * long.  The time is longer than an election in that cluster takes. */
#define SILENCE_NS (10 * NS_PER_S)

static bool
has_streams(const struct cluster *cl)
{
	const struct catalog *c;

	NAME_LIST_FOREACH(c, &cl->catalogs)
		if (c->listed.count > 0)
			return (true);
	return (false);
}

void
foreign_report_no_streams(struct cluster *cl)
{
	struct foreign *f = &cl->control->foreign;
	struct group *g = &cl->meta;

	if ((f->vacant_index == g->applied.index && f->vacant_life == g->raft_life) || !g->known || g->applied.items > 0 ||
	    meta_is_applying(cl) || has_streams(cl))
		return;
	f->vacant_index = g->applied.index;
	f->vacant_life = g->raft_life;
	group_command(g, GROUP_VACANT, g->applied.index, STR_NONE);
}

/* Lets a leaf node with streams campaign in its own meta group.  Normally a leaf node only follows
 * the meta leader of the cluster that it extends.  But streams from a separately founded meta group
 * keep it from joining that cluster, so it needs its own leader. */
static void
stand_for_election(struct cluster *cl)
{
	if (!cl->meta.observer || cl->control->meta_failure != NULL || !has_streams(cl))
		return;
	cl->control->foreign.was_observer = true;
	group_observe(&cl->meta, false, false);
}

static void
track_conflict(struct cluster *cl, uint64_t server)
{
	struct foreign *f = &cl->control->foreign;

	if (f->heard_at == 0 || cl->js->now - f->heard_at >= SILENCE_NS) {
		f->since = cl->js->now;
		f->leader = 0;
	}
	f->heard_at = cl->js->now;
	if (f->leader != 0 || cl->js->now - f->since < LASTING_NS || node_of(cl, server)->name.n == 0)
		return;
	f->leader = server;
	log_error("JetStream does not merge with the cluster of %s: the two were founded apart, and both have streams. "
	    "Each serves its own clients. To join them, see docs/recovery.md, Make two clusters one", node_of(cl, server)->name.p);
}

/* Handles natsd-raft's report of a separately founded cluster.  If that cluster has streams, marks
 * its servers as foreign and tracks the conflict for the log.  The log names the other meta leader
 * or, if there is none, a server that is only in the other cluster. */
void
foreign_cluster_detected(struct cluster *cl, const struct frame_group *f)
{
	bool other_has_streams = f->term != 0;
	uint64_t leader = f->index, stranger = 0;

	for (struct rd in = rd_of(f->data.p, f->data.n); other_has_streams && rd_left(&in) >= PEER_ID_BYTES;) {
		uint64_t id = rd_u64(&in);

		nodes_mark_foreign(cl, id, leader != 0);
		if (id != cl->self && !(group_peer(&cl->meta, id)->state & PEER_MEMBER) && node_is_online(cl, id))
			stranger = id;
	}
	if (leader != 0)
		stand_for_election(cl);
	if (leader != 0 ? other_has_streams : stranger != 0 && has_streams(cl))
		track_conflict(cl, leader != 0 ? leader : stranger);
}

struct str
foreign_leader(const struct cluster *cl)
{
	const struct foreign *f = &cl->control->foreign;

	return (f->leader != 0 && cl->js->now - f->heard_at < SILENCE_NS ? node_of(cl, f->leader)->name : STR_NONE);
}

void
foreign_forget(struct cluster *cl)
{
	nodes_clear_foreign(cl);
	if (cl->control->foreign.was_observer)
		group_observe(&cl->meta, true, true);
	cl->control->foreign = (struct foreign){ .leader = 0 };
}
