/*
 * Handles a connected cluster that was founded separately from this one.  natsd-raft does not merge
 * the two meta groups while both have streams, so it has to be told when this one has none.
 */
#include "config.h"

#include "natsd-js/cluster/cluster.h"

/* How long a conflict with another cluster must last before it is logged.  A leader that has just
 * started does not know yet that it has no streams. */
#define LASTING_NS (2 * NS_PER_S)
/* The other cluster counts as gone after this silence, which outlasts an election there. */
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

/* A leaf node that extends another cluster's meta group normally only observes.  If it has streams
 * from a separately founded group it cannot merge, and must elect a leader of its own. */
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

/* Handles natsd-raft's report of a separately founded cluster.  That cluster may serve streams
 * without a meta leader; the conflict is then recorded under one of its servers that is not in our
 * group. */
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
