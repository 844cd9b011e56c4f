/*
 * A copy of a stream that follows no assignment is taken out of service.  A tombstone then ends it,
 * or else it stays as an orphan.  enum tenure (replica.h) has the steps.
 */
#include "config.h"

#include "natsd-js/cluster/hosting.h"
#include "natsd-js/replica/replica.h"

#define INQUIRIES 2u		   /* that stay without an answer before a copy is called an orphan */
#define INQUIRY_NS NS_PER_S	   /* from one to the next ... */
#define ORPHAN_NS (5 * NS_PER_S) /* ... and afterwards, since a server with the tombstone may return */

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
	tombstones_ask(r);
}

/* The review that follows withdraws its consumers. */
void
orphans_suspect(struct replica *r)
{
	if (!replica_is_assigned(r))
		return;
	r->log.inquiries = 0;
	replica_set_tenure(r, TENURE_UNCLEAR);
	tombstones_ask(r);
	orphans_review_in(r->cluster, 0);
}

static void
declare_orphan(struct replica *r)
{
	log_warn("Detected orphaned " REPLICA_FMT ": the cluster does not assign it to this server, and no "
	    "server knows of its deletion or move. Its data is kept; see docs/replication.md, Orphans",
	    REPLICA_ARG(r));
	replica_set_tenure(r, TENURE_ORPHAN);
}

/* ---- the review of all replicas ---- */

static void
review_unassigned(struct replica *r)
{
	struct assignment names = { .account = r->stream->account->name, .stream = r->stream->name };

	if (tombstones_verdict(r) != NULL) {
		asset_unsettle(asset_get(r->cluster, &names));
	} else if (r->log.tenure == TENURE_UNCLEAR && r->log.inquiries >= INQUIRIES) {
		declare_orphan(r);
		js_signal(r->cluster->js, WAIT_PEER); /* a namesake may wait to be hosted */
	} else {
		inquire(r);
	}
	orphans_review_in(r->cluster, r->log.tenure == TENURE_UNCLEAR ? INQUIRY_NS : ORPHAN_NS);
}

/* Its stream shows that the meta log is the one that created it, so a compacted entry removed it. */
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
store_if_untied(struct replica *r)
{
	if (r->consumer == NULL && replica_is_untied(r))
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
		store_if_untied(r);
		if (a == NULL)
			orphans_suspect(r);
		if (r->log.tenure == TENURE_UNCLEAR || r->log.tenure == TENURE_ORPHAN)
			review_unassigned(r);
	}
}

static bool
untie(void *cluster, struct stream *stored)
{
	struct cluster *cl = cluster;

	if (stream_told_arg(stored) == NULL) /* it is not loaded */
		cl->control->has_tied_streams |= is_unfinished(replica_untie_stored(stored));
	return (!cl->control->has_tied_streams);
}

void
orphans_untie_unserved(struct cluster *cl)
{
	const struct lane *l;

	cl->control->has_tied_streams = false;
	LANE_FOREACH(l, cl->js->lanes[STORAGE_FILE])
		STEPS_UNIT(stream_each(l->store, untie, cl));
}

/* The next start finds a meta log, and could not tell. */
void
orphans_mark_untied(struct cluster *cl)
{
	orphans_untie_unserved(cl);
	pass_begin(cl, PASS_ORPHANS, (struct pass_ops){ .replica = store_if_untied });
}

void
orphans_review(struct cluster *cl)
{
	cl->control->orphans_at = TIMER_NEVER;
	pass_begin(cl, PASS_ORPHANS, (struct pass_ops){ .replica = cl->removed ? replica_retire : review });
}

/* ---- giving up the identity ---- */

/* The stream has gone on without this copy, and its name has to be free before the copy can be adopted. */
void
orphans_spare(const struct asset *stream)
{
	const struct js_account *account = asset_account(stream);
	const struct js_stream *s = account == NULL ? NULL : js_stream_find(account, stream->name);

	if (s != NULL && s->replica != NULL && s->offline == NULL && s->replica->log.tenure == TENURE_ORPHAN &&
	    assignment_is(stream->applied, s->replica->created, s->replica->name))
		replica_set_tenure(s->replica, TENURE_ENDING);
}

/* An assignment that this process has not seen being made may be the successor of a deleted stream. */
bool
orphans_may_adopt(const struct asset *a, const struct js_stream *s)
{
	return (s->replica->log.tenure == TENURE_ORPHAN && a->created && a->applied->state.n == 0 &&
	    host_may_adopt(a, s));
}

/* The consumers go first.  Beside a stream with another identity, their replicas would count as deleted. */
enum result
orphans_release(struct js_stream *s)
{
	struct replica *r = s->replica;
	struct js_consumer *c;
	enum result result;

	if ((result = js_stream_ready(s, 0)) != RESULT_OK)
		return (result);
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
