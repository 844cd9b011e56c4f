/*
 * A copy of a stream without an assignment is taken out of service.  It is deleted if a server has
 * a record of its deletion or move (a tombstone), and otherwise stays as an orphan.  enum tenure
 * (replica.h) has the steps.
 */
#include "config.h"

#include "natsd-js/cluster/hosting.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/stream/task.h"

/* How often the other servers are asked whether an unassigned stream was deleted or moved, before
 * its local copy is declared an orphan and kept. */
#define INQUIRIES 2u
/* Interval between the first queries to other servers whether a stream was deleted or moved. */
#define INQUIRY_NS NS_PER_S
/* Interval at which other servers are still asked whether an orphaned stream was deleted or moved:
 * a server that knows may come back. */
#define ORPHAN_NS (5 * NS_PER_S)

void
orphans_review_in(struct cluster *cl, int64_t ns)
{
	cl->control->orphans_at = earlier_of(cl->control->orphans_at, cl->js->now + ns);
}

bool
orphans_include(const struct js_stream *s)
{
	const struct asset *a = asset_find(s->js->cluster, s->account->name, s->name, STR_NONE);

	return (a == NULL || (s->replica == NULL ? asset_is_settled(a) : s->replica->log.tenure >= TENURE_ORPHAN));
}

/* ---- leaving service ---- */

static void
inquire(struct replica *r)
{
	r->log.inquiries += r->cluster->was_current && group_is_current(&r->cluster->meta);
	r->log.inquire_at = r->cluster->js->now + INQUIRY_NS;
	tombstones_ask(r);
}

/* Takes a stream without an assignment out of service, and asks the other servers whether it was
 * deleted or moved.  Its consumers follow in the orphans_review that this schedules. */
void
orphans_suspect(struct replica *r)
{
	if (!replica_is_assigned(r))
		return;
	r->log.inquiries = 0;
	r->log.inquire_at = 0;
	replica_set_tenure(r, TENURE_UNCLEAR);
	tombstones_ask(r);
	orphans_review_in(r->cluster, 0);
}

static void
declare_orphan(struct replica *r)
{
	log_warn("Detected orphaned " REPLICA_FMT ": %s. Its data is kept; see docs/replication.md, Orphans", REPLICA_ARG(r),
	    tombstones_show_move(r) ? "it has left this server, but its leader has not yet shown that it has all of this copy's messages" :
	    "the cluster does not assign it to this server, and no server knows of its deletion or move");
	replica_set_tenure(r, TENURE_ORPHAN);
}

/* ---- the review of all replicas ---- */

static void
review_unassigned(struct replica *r)
{
	struct assignment names = { .account = r->stream->account->name, .stream = r->stream->name };
	bool is_due = r->cluster->js->now >= r->log.inquire_at; /* other copies cause reviews too */

	if (tombstones_deletion_reason(r) != NULL) {
		asset_unsettle(asset_get(r->cluster, &names));
	} else if (is_due && r->log.tenure == TENURE_UNCLEAR && r->log.inquiries >= INQUIRIES) {
		declare_orphan(r);
		/* A new stream of the same name may be waiting for this decision. */
		js_signal(r->cluster->js, WAIT_PEER);
	} else if (is_due) {
		inquire(r);
	}
	orphans_review_in(r->cluster, r->log.tenure == TENURE_UNCLEAR ? INQUIRY_NS : ORPHAN_NS);
}

/* Queues the deletion of a local consumer that has no assignment.  That is safe only if the present
 * meta log created the consumer, for then the log must also have removed it.  So returns false,
 * doing nothing, unless the consumer's stream matches its assignment and the log has reached the
 * consumer's last assignment. */
static bool
remove_consumer(const struct replica *r)
{
	const struct replica *owner = r->stream->replica;
	const struct assignment *stream = replica_assignment(owner);
	struct asset *a;

	if (stream == NULL || r->assigned > r->cluster->meta_index ||
	    !assignment_is(stream, owner->created, owner->name))
		return (false);
	a = asset_get(r->cluster, &(struct assignment){ .account = stream->account,
	    .stream = stream->stream, .consumer = r->consumer->name });
	asset_set_removed(a, true);
	asset_unsettle(a);
	return (true);
}

static void
review_consumer(struct replica *r)
{
	if (!replica_is_assigned(r)) {
		replica_withdraw(r);
	} else if (asset_of(r) == NULL && !remove_consumer(r)) {
		replica_retire(r);
		orphans_review_in(r->cluster, ORPHAN_NS);
	}
}

static void
store_if_meta_lost(struct replica *r)
{
	if (r->consumer == NULL && replica_lost_meta_log(r))
		replica_changed(r);
}

static void
review(struct replica *r)
{
	const struct asset *a = asset_of(r);

	if (a != NULL && asset_is_settled(a) && asset_is_here(a)) {
		replica_confirm(r);
	} else if (r->consumer != NULL) {
		review_consumer(r);
	} else {
		store_if_meta_lost(r);
		if (a == NULL)
			orphans_suspect(r);
		if (r->log.tenure == TENURE_UNCLEAR || r->log.tenure == TENURE_ORPHAN)
			review_unassigned(r);
	}
}

static bool
mark_if_unloaded(void *cluster, struct stream *stored)
{
	struct cluster *cl = cluster;

	if (stream_told_arg(stored) == NULL) /* the stream is not loaded */
		cl->control->has_unmarked_streams |= is_unfinished(replica_mark_meta_loss(stored));
	return (!cl->control->has_unmarked_streams);
}

void
orphans_mark_unloaded(struct cluster *cl)
{
	const struct lane *l;

	cl->control->has_unmarked_streams = false;
	LANE_FOREACH(l, cl->js->lanes[STORAGE_FILE])
		STEPS_UNIT(stream_each(l->store, mark_if_unloaded, cl));
}

/* Records in each stored stream that the meta log was lost, because the next start will find a log
 * again and could not detect the loss. */
void
orphans_mark_meta_loss(struct cluster *cl)
{
	orphans_mark_unloaded(cl);
	pass_begin(cl, PASS_ORPHANS, (struct pass_ops){ .replica = store_if_meta_lost });
}

void
orphans_review(struct cluster *cl)
{
	cl->control->orphans_at = TIMER_NEVER;
	pass_begin(cl, PASS_ORPHANS, (struct pass_ops){ .replica = cl->removed ? replica_retire : review });
}

/* ---- detaching an unassigned stream from the cluster, keeping its data ---- */

/* Called before the cluster deletes a stream.  If the local copy is an orphan (kept on disk, but
 * out of service), detaches it from the cluster so that it survives.  An operator has to delete the
 * cluster's stream before a new one of that name can take over the orphan's data. */
void
orphans_exempt_from_deletion(const struct asset *stream)
{
	const struct js_account *account = asset_account(stream);
	const struct js_stream *s = account == NULL ? NULL : js_stream_find(account, stream->name);

	if (s != NULL && s->replica != NULL && s->offline == NULL && s->replica->log.tenure == TENURE_ORPHAN &&
	    assignment_is(stream->applied, s->replica->created, s->replica->name))
		replica_set_tenure(s->replica, TENURE_ENDING);
}

/* Whether the assigned stream `a` may take over the data of `s`, an unassigned local stream of the
 * same name.  Only an assignment made while this process ran may: an older one may be for a stream
 * that was created after `s` was deleted. */
bool
orphans_may_adopt(const struct asset *a, const struct js_stream *s)
{
	return (s->replica->log.tenure == TENURE_ORPHAN && a->created && a->applied->state.n == 0 &&
	    host_may_adopt(a, s));
}

/* Removes the Raft logs and the stored cluster state of an unassigned stream and its consumers, and
 * keeps their data.  The consumers go first: if the stream were assigned anew while a consumer
 * still had cluster state, that consumer would be deleted for lack of an assignment. */
enum result
orphans_release(struct js_stream *s)
{
	struct replica *r = s->replica;
	struct js_consumer *c;
	enum result result;

	if ((result = js_stream_ready(s, 0)) != RESULT_OK)
		return (result);
	task_drop_sweeps(s);
	while ((c = walk_next(&r->log.released, &s->consumers)) != NULL) {
		if (c->replica != NULL && (result = replica_release(c->replica)) != RESULT_OK) {
			name_walk_repeat(r->log.released);
			return (result);
		}
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	walk_reset(&r->log.released);
	return (replica_release(r));
}
