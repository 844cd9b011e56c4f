/*
 * The state machine of the meta group, the Raft group of all servers.  It changes only the
 * catalogue of assignments; hosting.c then adjusts the local streams and consumers.
 */
#include "config.h"

#include <stdio.h>

#include "common/disk/disk_wait.h"
#include "common/json/pick.h"
#include "common/s2/s2.h"
#include "natsd-js/catalog/answer.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/cluster/member_identity.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"
#include "natsd-js/serve/repeats.h"
#include "natsd-js/stream/advisory.h"

/* The work of removing one assignment, in the steps that limit a turn's slice. */
#define REMOVAL_STEPS 64u

#define META_GROUP	STR("_meta_")
/* Time after the start during which a missing meta leader is not yet an error. */
#define ELECTION_NS	(10 * NS_PER_S)
#define COMPACT_ENTRIES 8192
#define COMPACT_BYTES	(8 << 20)

static bool
is_consumer_op(unsigned op)
{
	return (op == OP_ASSIGN_CONSUMER || op == OP_ASSIGN_CONSUMER_PACKED || op == OP_REMOVE_CONSUMER);
}

static bool
is_removal(unsigned op)
{
	return (op == OP_REMOVE_STREAM || op == OP_REMOVE_CONSUMER);
}

static struct assignment *
read_op(unsigned op, struct str json)
{
	return (assignment_read(pick_document(json), is_consumer_op(op) ? &STR_NONE : NULL));
}

/* ---- proposing ---- */

static void
track_proposal(struct asset *a, struct assignment *as)
{
	assignment_free(a->proposed);
	a->proposed = as;
	a->proposal = a->cluster->meta.proposed;
	*(a->parent == NULL ? &a->catalog->listed_after : &a->parent->listed_after) = a->proposal;
	tally_update(a);
}

void
meta_propose(struct cluster *cl, enum op op, const struct assignment *as)
{
	struct asset *a = asset_get(cl, as);
	struct json_out j;
	struct str json;
	struct wr out;

	call_body_begin(cl->js, &j);
	STEPS_UNIT(assignment_write(&j, as, false));
	json = call_body_end(&j);
	out = group_propose(&cl->meta, ITEM_NORMAL, 1 + json.n + 1);
	wr_u8(&out, (uint8_t)op);
	wr_bytes(&out, json.p, json.n);
	wr_u8(&out, '\n');
	track_proposal(a, is_removal(op) ? NULL : read_op(op, json));
	if (op == OP_REMOVE_STREAM) {
		a->removal = a->listed_after = a->proposal;
		tally_update_consumers(a);
	}
	asset_check(a);
}

/* ---- applying ---- */

/* Deletes the asset's Raft log if the new assignment `next` no longer needs it here.  Normally the
 * replica does that; this covers an asset with no loaded replica, as when its account has JetStream
 * disabled.  Does nothing while the meta log is replayed at the start, after which
 * host_prune_groups deletes unused logs. */
static void
drop_unused_log(const struct asset *a, const struct assignment *next)
{
	if (a->cluster->was_current && a->applied != NULL && asset_is_here(a) && asset_replica(a) == NULL &&
	    (next == NULL || !peers_has(&next->group.peers, a->cluster->self) ||
	    (next->group.memory && strcmp(next->group.name, a->applied->group.name) != 0)))
		group_delete(a->cluster->js, str_of(a->applied->group.name));
}

/* Evacuating a server puts it on the `excluded` list of its streams' assignments.  Notes whether
 * the assignment `next` has excluded this server since before the server started; the meta leader
 * is then asked to take it off the list.  An assignment counts as that old if it is applied before
 * the server first catches up with the meta log. */
static void
track_evacuation(struct asset *a, const struct assignment *next)
{
	struct cluster *cl = a->cluster;

	a->was_evacuated = next != NULL && peers_has(&next->group.excluded, cl->self) &&
	    (a->was_evacuated || (!cl->was_current && hub_life(cl->js->hub) == 1));
	cl->control->back_from_evacuation |= a->was_evacuated;
}

static void
replace(struct asset *a, struct assignment *as)
{
	if (a->parent == NULL && a->applied != NULL && as != NULL)
		tombstones_record_arrivals(a, as);
	track_evacuation(a, as);
	drop_unused_log(a, as);
	if (as == NULL && a->applied != NULL)
		asset_set_removed(a, true);
	asset_apply(a, as);
	refetch_recreate_replica(a);
}

/*
 * Removes a stream's consumers from the catalogue in slices, before the stream itself.  It goes
 * backwards because lists shrink cheaply at their end, and the consumers are freed in the same
 * order.  If a proposal shifts the list meanwhile, another round finds those that were skipped.
 */
static enum result
remove_consumers(struct asset *a)
{
	uint32_t *at = &a->cluster->control->removal_at;

	while (a->applied_consumers > 0) {
		struct asset *consumer;

		if (*at == 0 || *at > a->consumers.count)
			*at = a->consumers.count;
		consumer = a->consumers.at[--*at].item;
		steps_take(consumer->applied == NULL ? 1 : REMOVAL_STEPS);
		if (consumer->applied != NULL)
			replace(consumer, NULL);
		if (a->applied_consumers > 0 && steps_spent())
			return (RESULT_AGAIN);
	}
	*at = 0;
	return (RESULT_OK);
}

/* Removes the asset's assignment.  A stream's consumers must have been removed before. */
static void
remove_asset(struct asset *a)
{
	host_cancel_restore(a);
	a->retry_at = 0;
	replace(a, NULL);
}

/* Whether `as` is for a different stream or consumer that has the same name as the present one. */
static bool
is_superseded(const struct asset *a, const struct assignment *as)
{
	return (a->applied != NULL && !assignment_is(a->applied, as->created, as->group.name));
}

static bool
answers_deletion(const struct asset *a)
{
	const struct replica *r = asset_replica(a);

	if (a->applied->unsupported != NULL || asset_is_offline(a))
		return (a->cluster->leading);
	return (asset_is_here(a) && (r == NULL || r->group.status.leader == 0 ||
	    group_is_elected(&r->group)));
}

/* Whether the entry is about the stream now in the catalogue, and is not older than its assignment.
 * Older entries occur when a lost log is applied again from its start. */
static bool
continues_stream(const struct asset *a, const struct assignment *entry)
{
	return (a->parent == NULL && a->applied != NULL && !is_superseded(a, entry) && a->cluster->meta_index >= a->index);
}

/* Applies the removal of a stream or consumer.  That of a consumer is ignored if the name now
 * belongs to a different consumer. */
static void
apply_removal(struct asset *a, struct assignment *as)
{
	if (continues_stream(a, as)) {
		orphans_exempt_from_deletion(a);
		tombstones_record_deletion(a);
	}
	if (a->applied != NULL && (a->parent == NULL || !is_superseded(a, as))) {
		if (restart_state_owes_reply(a->cluster) && answers_deletion(a))
			answers_add(a, &as->requester, true);
		remove_asset(a);
	}
	assignment_free(as);
}

/* Copies the Raft group's founder from the previous membership into `m`.  The founder is the server
 * from whose copy the other members are filled.  A stream update omits it, although it may still be
 * the only member with messages.  It is not copied when a migration ends, since the group has then
 * had a working leader. */
static void
keep_founder(struct membership *m, const struct membership *before)
{
	if (m->scale_up || membership_founder(before) == 0 || before->peers.n == 1 || strcmp(m->name, before->name) != 0 ||
	    (before->desired.set && !m->desired.set))
		return;
	m->scale_up = true;
	m->preferred = before->preferred;
}

/* An update omits a restored consumer's state.  Copies it into `next` if this member has yet to create
 * the new consumer, because the consumer's Raft log may build on that state.  It does not hold for
 * other filters: the messages that it has passed over would count as acknowledged. */
static void
keep_restored_state(const struct asset *a, struct assignment *next)
{
	if (a->created && a->applied->state.n > 0 && next->state.n == 0 && asset_replica(a) == NULL &&
	    a->applied->unsupported == NULL && next->unsupported == NULL &&
	    consumer_same_filters(a->applied->consumer_config, next->consumer_config))
		next->state = must_copy(&next->memory, a->applied->state);
}

/* Installs a committed assignment.  If the entry is not a replay (`live`), also queues the reply to
 * the client that requested it.  No reply is queued if the previous assignment had the same reply
 * subject, because every step of a migration repeats the original request. */
static void
apply_assignment(struct asset *a, struct assignment *as, bool live)
{
	bool asked;

	if (is_superseded(a, as))
		remove_asset(a);
	if (as->unsupported != NULL && (a->applied == NULL || a->applied->unsupported == NULL))
		log_warn("Detected unsupported asset '%s > %s%s%s': %s", as->account.p, as->stream.p,
		    a->parent == NULL ? "" : " > ", as->consumer.p, as->unsupported);
	asked = a->applied == NULL || !str_eq(a->applied->requester.reply, as->requester.reply);
	if (a->applied == NULL) {
		a->created = live && (a->cluster->was_current ||
		    (a->cluster->meta_index > a->cluster->control->history_end && as->created > a->cluster->started_wall));
		a->unseen = a->cluster->meta_index > a->cluster->control->intact_end;
	} else if (a->parent == NULL) {
		keep_founder(&as->group, &a->applied->group);
	} else if (!asset_is_here(a)) {
		/* The consumer was on other servers first, so it is not new when it moves here. */
		a->created = false;
	} else {
		keep_restored_state(a, as);
	}
	replace(a, as);
	if (live && asked && asset_is_here(a) && (a->parent != NULL || as->state.n == 0))
		answers_add(a, &as->requester, false);
}

struct str
meta_unpack(struct cluster *cl, struct str packed)
{
	struct s2_reader reader = { .begun = false };
	struct err err;

	cl->unpacked.len = 0;
	while (packed.n > 0)
		if (s2_read(&reader, &packed, &cl->unpacked, &err) != 1)
			return (STR_NONE);
	return (buf_str(&cl->unpacked));
}

static int
apply_op(struct cluster *cl, struct str body, struct err *err)
{
	unsigned op = op_cut(&body);
	struct assignment *as;
	struct asset *a;

	if (!is_consumer_op(op) && !is_removal(op) && op != OP_ASSIGN_STREAM && op != OP_UPDATE_STREAM)
		return (err_set(err, "unknown meta entry op type: %u", op));
	if ((as = read_op(op, op == OP_ASSIGN_CONSUMER_PACKED ? meta_unpack(cl, body) : body)) == NULL) {
		log_warn("JetStream cluster passes over a malformed assignment");
		return (0);
	}
	asset_unsettle(a = asset_get(cl, as));
	cl->control->removing = (op == OP_REMOVE_STREAM || is_superseded(a, as)) && remove_consumers(a) != RESULT_OK;
	if (cl->control->removing) {
		assignment_free(as); /* the same item is applied again in a later turn */
		return (0);
	}
	/* Remember the client's request as served, so that it is not run again if it arrives here
	 * later.  The meta leader needs this too, because the asset's leader sends the reply. */
	repeats_record_served(cl->js, as->requester.subject, as->requester.reply);
	if (!is_removal(op) && continues_stream(a, as))
		tombstones_record_change(a, as);
	if (is_removal(op))
		apply_removal(a, as);
	else if (a->parent != NULL ? a->parent->applied != NULL : op == OP_ASSIGN_STREAM || a->applied != NULL)
		apply_assignment(a, as, restart_state_owes_reply(cl));
	else
		assignment_free(as);
	return (0);
}

/* ---- applying a snapshot in slices; API requests and changes to local copies wait ---- */

static void
reset_snapshot(struct cluster *cl, uint64_t index)
{
	listing_free(&cl->control->applying.listing);
	assignment_free(cl->control->applying.successor);
	memset(&cl->control->applying, 0, sizeof(cl->control->applying));
	cl->control->applying.index = index;
}

/* Begins to remove an asset that the meta snapshot lacks, or replaces by `successor`.  A missing
 * stream is recorded as deleted only if the snapshot is proven to continue this server's log; a
 * snapshot from another history may never have had the stream. */
static void
begin_ending(struct asset *a, struct assignment *successor)
{
	if (a->parent == NULL && a->cluster->meta.continued_to == a->cluster->meta_index && !a->cluster->control->has_lost_log) {
		orphans_exempt_from_deletion(a);
		tombstones_record_deletion(a);
	}
	asset_unsettle(a);
	a->cluster->control->applying.ending = a;
	a->cluster->control->applying.successor = successor;
}

/* Continues to remove a stream or consumer that the snapshot lacks or replaces, then installs its
 * replacement, if any.  Returns false if no removal is pending. */
static bool
end_asset(struct cluster *cl)
{
	struct assignment *successor = cl->control->applying.successor;
	struct asset *a = cl->control->applying.ending;

	if (a == NULL || remove_consumers(a) != RESULT_OK)
		return (a != NULL);
	cl->control->applying.ending = NULL;
	cl->control->applying.successor = NULL;
	steps_take(REMOVAL_STEPS);
	remove_asset(a);
	if (successor != NULL)
		apply_assignment(a, successor, false);
	return (true);
}

static bool
apply_next_listed(struct cluster *cl)
{
	struct asset **stream = &cl->control->applying.stream;
	struct meta_listing *listing = &cl->control->applying.listing;
	struct assignment *as;
	struct asset *a;

	if (*stream == NULL || !listing_next_consumer(listing, (*stream)->applied, &as)) {
		*stream = NULL;
		if (!listing_next_stream(listing, &as))
			return (false);
	}
	if (as == NULL)
		return (true);
	if ((a = asset_get(cl, as))->parent == NULL)
		*stream = a;
	if (is_superseded(a, as))
		begin_ending(a, as);
	else
		apply_assignment(a, as, false);
	return (true);
}

static bool
remove_next_if_missing(struct cluster *cl)
{
	struct name_walk *w = &cl->control->applying.walk;
	struct asset *a;

	if (!catalog_walk(cl, w))
		return (false);
	if (w->depth > 1 && (a = w->item[w->depth - 1])->applied != NULL && a->index != cl->meta_index)
		begin_ending(a, NULL);
	return (true);
}

static enum result
apply_snapshot(struct cluster *cl, struct str packed, struct err *err)
{
	enum result result;

	if (cl->control->applying.index != cl->meta_index)
		reset_snapshot(cl, cl->meta_index);
	if (is_unfinished(result = listing_check(&cl->control->applying.listing, packed)))
		return (result);
	while (result == RESULT_OK && (end_asset(cl) || apply_next_listed(cl) || remove_next_if_missing(cl)))
		if (steps_spent())
			return (RESULT_AGAIN);
	reset_snapshot(cl, 0);
	return (result == RESULT_OK ? result : result_of(err_set(err, "its snapshot cannot be decoded")));
}

/* ---- events of the meta Raft group ---- */

/* Disables JetStream after this server's removal from the cluster.  The data stays on disk, and
 * after a restart the server joins as a new one. */
static void
leave(struct cluster *cl)
{
	struct jetstream *js = cl->js;
	struct advisory a;

	log_error("JetStream being DISABLED, our server was removed from the cluster");
	advisory_begin(&a, js, "advisory.v1.server_removed");
	json_kstr(&a.j, "server", js_server_name(js));
	json_kstr(&a.j, "server_id", str_of(js->options->server_id));
	json_kstr(&a.j, "cluster", cluster_name(cl));
	advisory_domain(&a);
	advisory_publish(&a, js_memory_lane(js), js->system, "$JS.EVENT.ADVISORY.SERVER.REMOVED");
	cl->removed = true;
	orphans_review(cl);
	group_delete(js, META_GROUP);
}

static void
apply_peer_removal(struct cluster *cl, uint64_t peer)
{
	struct js_account *a;

	if (peer == 0 || !cl->was_current)
		return; /* a replayed removal needs no action */
	STEPS_UNIT(NAME_LIST_FOREACH(a, &cl->js->accounts) usage_forget(a, peer));
	answer_removal(cl, peer);
	if (peer == cl->self)
		leave(cl);
	else if (cl->leading)
		repair_assets(cl);
}

bool
meta_is_applying(const struct cluster *cl)
{
	return (cl->control->applying.index != 0 || cl->control->removing);
}

static enum result
apply(struct group *g, const struct log_item *item)
{
	struct cluster *cl = OWNER_OF(g, struct cluster, meta);
	struct err err;

	if (cl->control->meta_failure != NULL)
		return (RESULT_ERROR);
	if (cl->removed)
		return (RESULT_OK);
	cl->meta_index = item->index;
	cl->control->removing = false;
	cl->recovered |= item->index > cl->control->replay_end;
	if (item->type != ITEM_SNAPSHOT && cl->control->applying.index != 0)
		reset_snapshot(cl, 0); /* the log was lost in the middle of a snapshot */
	cl->repair_due |= item->type == ITEM_ADD_PEER || item->type == ITEM_REMOVE_PEER;
	if (item->type == ITEM_REMOVE_PEER)
		apply_peer_removal(cl, peer_of_text(item->bytes));
	if ((item->type == ITEM_NORMAL && apply_op(cl, item->bytes, &err) != 0) ||
	    (item->type == ITEM_SNAPSHOT && apply_snapshot(cl, item->bytes, &err) == RESULT_ERROR)) {
		log_error("JetStream cluster meta group critical write error: %s", err.text);
		must(asprintf(&cl->control->meta_failure, "JetStream meta layer apply error: %s", err.text) < 0);
		group_observe(g, true, true);
	}
	return (cl->control->meta_failure != NULL ? RESULT_ERROR : meta_is_applying(cl) ? RESULT_AGAIN : RESULT_OK);
}

static void
changed(struct group *g)
{
	struct cluster *cl = OWNER_OF(g, struct cluster, meta);
	bool leading = g->leading && !cl->removed && !pass_is_running(cl, PASS_PROPOSALS);

	if (cl->control->replay_end == UINT64_MAX && g->known) {
		cl->control->replay_end = g->status.commit;
		cl->control->intact_end = g->status.last;
		if ((cl->began_without_log = g->status.last == 0))
			orphans_mark_meta_loss(cl);
		cl->control->history_end = hub_life(cl->js->hub) == 1 ? g->status.last : 0;
	}
	if ((g->status.state & GROUP_DIVERGED) && !cl->is_forked)
		cl->is_forked = cl->fitness_due = true;
	if (g->status.state & GROUP_IN_DOUBT)
		cl->control->intact_end = UINT64_MAX;
	if (cl->control->intact_end == UINT64_MAX && (g->status.state & GROUP_CATCHING_UP))
		cl->control->history_end = UINT64_MAX;
	cl->recovered |= g->applied.index >= cl->control->replay_end;
	if (g->status.leader != cl->control->logged_leader && node_of(cl, g->status.leader)->name.n > 0) {
		log_info("JetStream cluster new metadata leader: %s", node_of(cl, g->status.leader)->name.p);
		cl->control->logged_leader = g->status.leader;
	}
	if (leading != cl->leading)
		((cl->leading = leading) ? leader_begin : leader_end)(cl);
	if (!TAILQ_EMPTY(&cl->unsettled) || !SLIST_EMPTY(&cl->changed_catalogs))
		host_settle(&cl->settle_timer);
	if (cl->current != group_is_current(g)) {
		cl->current = !cl->current;
		cl->currency++;
		if (cl->current)
			pass_begin(cl, PASS_CONSUMERS, (struct pass_ops){ .asset = host_count_consumers });
	}
	if (!cl->was_current && group_is_current(g) && g->applied.index >= g->status.last) {
		cl->was_current = true;
		js_signal(cl->js, WAIT_PEER);
		orphans_review(cl);
	}
	foreign_report_no_streams(cl);
}

/* The meta log was lost.  A partly applied snapshot starts over, because the next one may have the
 * same index but other contents. */
static void
lose_log(struct group *g)
{
	struct cluster *cl = OWNER_OF(g, struct cluster, meta);

	reset_snapshot(cl, cl->control->applying.index);
	cl->control->has_lost_log = true;
	cl->fitness_due |= cl->is_forked;
	cl->is_forked = false;
	foreign_forget(cl);
}

/* ---- snapshots ---- */

static void
end_stream(struct cluster *cl)
{
	if (!cl->control->writing.in_stream)
		return;
	json_array_end(&cl->control->writing.json);
	json_object_end(&cl->control->writing.json);
	cl->control->writing.in_stream = false;
}

static void
write_asset(struct cluster *cl, const struct asset *a)
{
	struct json_out *j = &cl->control->writing.json;

	if (a->parent == NULL)
		end_stream(cl);
	if (a->applied == NULL) {
		name_walk_skip(&cl->control->writing.walk);
		return;
	}
	json_object_begin(j);
	assignment_write(j, a->applied, true);
	steps_take_bytes(4 * a->applied->config.n);
	if (a->parent != NULL) {
		json_object_end(j);
		return;
	}
	/* Record in the snapshot that the stream is still being restored from a backup.  Otherwise,
	 * after a crash, this server would create it empty and serve it. */
	if (a->unsettled && a->applied->state.n > 0) {
		json_key(j, "restore_state");
		json_raw(j, a->applied->state);
	}
	json_key(j, "Consumers");
	json_array_begin(j);
	cl->control->writing.in_stream = true;
}

static enum result
write_assets(struct cluster *cl)
{
	struct name_walk *w = &cl->control->writing.walk;

	while (catalog_walk(cl, w)) {
		if (w->depth > 1)
			write_asset(cl, w->item[w->depth - 1]);
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	end_stream(cl);
	json_array_end(&cl->control->writing.json);
	must(json_end(&cl->control->writing.json));
	return (RESULT_OK);
}

/* Writes all assignments as a compressed snapshot, in slices.  Returns RESULT_NONE while this
 * server has yet to carry out the removal of a stream or consumer, because a snapshot would drop
 * the log entry that orders the removal. */
static enum result
snapshot(struct group *g, struct buf *out)
{
	struct cluster *cl = OWNER_OF(g, struct cluster, meta);
	struct s2_progress *packed = &cl->control->writing.packed;
	struct buf *text = &cl->control->writing.text;
	int more;

	if (!g->compaction.unfinished) {
		if (cl->control->applying.index != 0 || cl->removals > 0)
			return (RESULT_NONE);
		memset(&cl->control->writing, 0, sizeof(cl->control->writing));
		*text = BUF_UNBOUNDED;
		json_begin(&cl->control->writing.json, text, 0);
		json_array_begin(&cl->control->writing.json);
	}
	if (!cl->control->writing.complete && !(cl->control->writing.complete = write_assets(cl) == RESULT_OK))
		return (RESULT_AGAIN);
	do {
		size_t before = packed->read;

		must((more = s2_encode_part(out, buf_str(text), packed, S2_FAST)) < 0);
		steps_take_bytes(4 * (packed->read - before));
	} while (more > 0 && !steps_spent());
	if (more > 0)
		return (RESULT_AGAIN);
	buf_free(text);
	g->compaction.cut = cl->control->tombstones.cut;
	return (RESULT_OK);
}

void
meta_configure(struct cluster *cl)
{
	const struct options *o = cl->js->options;

	cl->meta.compact_entries = (uint64_t)(o->js_meta_compact > 0 ? o->js_meta_compact : COMPACT_ENTRIES);
	cl->meta.compact_bytes =
	    (uint64_t)(o->js_meta_compact_size > 0 ? o->js_meta_compact_size : COMPACT_BYTES);
}

void
meta_open(struct cluster *cl)
{
	static const struct group_ops ops = { apply, changed, snapshot, lose_log };
	const struct options *o = cl->js->options;

	cl->meta.ops = &ops;
	cl->meta.lane = cl->js->lanes[STORAGE_FILE];
	group_open(&cl->meta, META_GROUP, &(struct group_opening){
	    .account = cl->js->system, .traffic_account = ACCOUNT_SYSTEM,
	    .options = (o->js_extends ? GROUP_OBSERVER : GROUP_PREFERRED) |
		(o->js_replaces ? GROUP_SUCCESSOR : 0u) | (cl->js->has_unproven_name ? GROUP_UNPROVEN : 0u),
	    .size = (uint32_t)o->js_cluster_size, .peers = { 1, { cl->self } } });
}

void
meta_handle_name_check(struct cluster *cl, bool is_foreign)
{
	struct jetstream *js = cl->js;

	if (!is_foreign) {
		js->has_unproven_name = false;
		DISK_WAIT("once for a store", identity_confirm(js->lanes[STORAGE_FILE]->disk, js->options));
	} else if (cl->control->meta_failure == NULL) {
		must(asprintf(&cl->control->meta_failure, "JetStream does not join the cluster: its store belongs to a member with "
		    "another server_name than \"%s\". Set that name, or empty the store_dir", js->options->server_name) < 0);
		log_error("%s", cl->control->meta_failure);
	}
}

void
meta_free(struct cluster *cl)
{
	reset_snapshot(cl, 0);
	buf_free(&cl->control->writing.text);
	free(cl->control->meta_failure);
}

bool
meta_is_leaderless(const struct cluster *cl)
{
	return (cl->meta.status.leader == 0 && cl->js->now - cl->started_at > ELECTION_NS);
}
