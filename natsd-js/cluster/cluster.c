#include "config.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/disk/bounded_read.h"
#include "natsd-js/cluster/awaited.h"
#include "natsd-js/cluster/hosting.h"
#include "natsd-js/cluster/leader.h"
#include "natsd-js/replica/replica.h"

#define TICK_NS		 (250 * NS_PER_MS)
#define TICKS_PER_SECOND 4u

#define META_ELECTION_NS (4 * NS_PER_S)

/* Gives up the meta leadership if the file store hangs, or has failed and is full.  No election
 * would happen otherwise, since natsd-raft is another process and may still work. */
static void
resign_if_stuck(struct cluster *cl)
{
	struct lane *files = cl->js->lanes[STORAGE_FILE];

	if ((lane_is_stalled(files, cl->js->now) || (files->failure != NULL && !lane_has_room(files, 0))) &&
	    cl->meta.status.size > 1 && group_is_elected(&cl->meta))
		group_command(&cl->meta, GROUP_STEP_DOWN, 0, STR_NONE);
}

/* Whether this server seems to have no route to the meta leader: it has known none for
 * META_ELECTION_NS, although it reaches a majority of the servers, which must have elected one by
 * now. */
static bool
misses_meta_leader(const struct cluster *cl)
{
	const struct group *g = &cl->meta;
	unsigned in_contact = 0;

	if (!g->known || g->status.leader != 0 || cl->js->now - g->leader_changed_at < META_ELECTION_NS)
		return (false);
	for (unsigned i = 0; i < g->peer_count; i++)
		in_contact += (g->peers[i].state & PEER_MEMBER) != 0 &&
		    (g->peers[i].id == cl->self || node_is_in_contact(cl, g->peers[i].id));
	return (in_contact >= g->status.quorum);
}

/* Starts a health check of all replicas if there is a sign of trouble.  A healthy server needs
 * none, since replicas react to the changes of their Raft groups by themselves. */
static void
watch_fitness(struct cluster *cl)
{
	struct lane *files = cl->js->lanes[STORAGE_FILE];
	const struct store *owner;
	uint64_t faults = 0;

	for (unsigned i = 0; (owner = store_owner_at(files->store, i)) != NULL; i++)
		faults += store_faults(owner);
	cl->misses_meta_leader = misses_meta_leader(cl);
	cl->fitness_due |= faults != cl->control->store_faults || files->failure != NULL || store_is_full(files->store) ||
	    lane_is_stalled(files, cl->js->now) || bounded_reads_are_stuck() ||
	    cl->misses_meta_leader;
	cl->control->store_faults = faults;
	if (!cl->fitness_due || pass_is_running(cl, PASS_FITNESS))
		return;
	cl->fitness_due = false;
	pass_begin(cl, PASS_FITNESS, (struct pass_ops){ .replica = fitness_tend });
}

static void
ask_members(struct replica *r)
{
	struct asset *a = asset_of(r);

	if (a == NULL || !asset_is_here(a) || !asset_is_settled(a))
		return;
	if (r->consumer == NULL) {
		host_count_consumers(a);
		consumer_sets_tend(r, true);
	} else if (!r->confirmed && r->stream->replica->log.consumers_agreed_term != 0) {
		replica_confirm(r);
	}
}

/* While there is no meta leader, asks the members of each stream whether they know newer consumer
 * assignments.  This is repeated, since a member that still reaches a meta leader may learn of
 * more. */
static void
do_without_meta_leader(struct cluster *cl)
{
	if (cl->recovered && cl->meta.status.leader == 0 && !pass_is_running(cl, PASS_CONSUMER_SETS))
		pass_begin(cl, PASS_CONSUMER_SETS, (struct pass_ops){ .replica = ask_members });
}

static void
on_tick(struct timer *t)
{
	struct cluster *cl = OWNER_OF(t, struct control, tick)->cluster;

	timer_set(&js_memory_lane(cl->js)->timers, t, cl->js->now + TICK_NS);
	if (cl->removed)
		return;
	usage_tick(cl, ++cl->control->ticks % (uint64_t)(10 * TICKS_PER_SECOND) == 0);
	nodes_tick(cl);
	if (cl->has_new_names)
		STEPS_UNIT(restart_state_save(cl, false));
	watch_fitness(cl);
	switched_check_streams_fetched(cl);
	if (cl->control->ticks % TICKS_PER_SECOND == 0)
		resign_if_stuck(cl);
	if (cl->control->ticks % TICKS_PER_SECOND == 2)
		do_without_meta_leader(cl);
	if (cl->control->has_unmarked_streams)
		orphans_mark_unloaded(cl);
	if (cl->control->has_strays && cl->control->ticks % TICKS_PER_SECOND == 0)
		host_register_strays(cl);
	if (cl->control->has_retries && cl->control->ticks % TICKS_PER_SECOND == 0)
		host_retry(cl);
	if (cl->was_current && cl->js->now >= cl->control->orphans_at && !pass_is_running(cl, PASS_ORPHANS))
		orphans_review(cl);
	if (cl->control->back_from_evacuation && cl->control->ticks % TICKS_PER_SECOND == 0)
		repair_offer_return(cl);
	if (cl->js->now >= cl->groups.prune_at)
		host_prune_groups(cl);
	if (cl->repair_due && cl->leading && nodes_are_known(cl) && !(cl->meta.status.state & GROUP_CHANGING)) {
		cl->repair_due = false;
		repair_assets(cl);
	}
}

void
cluster_new(struct jetstream *js)
{
	struct cluster *cl = js->cluster = must_alloc(sizeof(*cl));
	uint64_t self = peer_of_name(js_server_name(js));

	*cl = (struct cluster){ .js = js, .control = must_alloc(sizeof(*cl->control)), .self = self,
		.groups = { .self = self, .log_budget = LOG_BUDGET_LEAST, .flight_limits = BUF_UNBOUNDED,
		    .elected = answer_election },
		.calls.body = BUF_UNBOUNDED, .started_at = js->now, .started_wall = js->options->start_wall_ns,
		.settle_timer.fire = host_settle, .text = BUF_UNBOUNDED, .unpacked = BUF_UNBOUNDED };
	*cl->control = (struct control){ .cluster = cl, .replay_end = UINT64_MAX, .intact_end = UINT64_MAX,
		.orphans_at = TIMER_NEVER, .tick.fire = on_tick, .kept_logs = BUF_UNBOUNDED };
	js->groups = &cl->groups;
	js->calls = &cl->calls;
	group_init(&cl->meta, js);
	TAILQ_INIT(&cl->groups.list);
	TAILQ_INIT(&cl->unsettled);
	js->lanes[STORAGE_FILE]->lazy = true;
}

void
cluster_start(struct cluster *cl)
{
	static const struct endpoint_ops reports = CALL_ENDPOINT(fitness_take_report);

	calls_start(cl->js);
	call_listen(cl->js, &cl->endpoints, &reports, cl, STREAM_ASSIGNMENT "BEHIND");
	meta_open(cl);
	nodes_start(cl);
	restart_state_load(cl);
	usage_start(cl);
	denials_start(cl);
	tombstones_start(cl);
	timer_set(&js_memory_lane(cl->js)->timers, &cl->control->tick, cl->js->now);
}

void
cluster_stop(struct cluster *cl)
{
	if (hub_restarting(cl->js->hub))
		restart_state_save(cl, true);
	while (!LIST_EMPTY(&cl->control->awaited))
		awaited_free(LIST_FIRST(&cl->control->awaited));
	endpoints_close(&cl->endpoints);
	endpoints_close(&cl->calls.endpoint);
	endpoints_close(&cl->control->leader_endpoints);
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->control->tick);
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->settle_timer);
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->groups.open_timer);
	visits_stop(cl);
	denials_stop(cl);
	for (enum pass_kind kind = 0; kind < PASS_KINDS; kind++)
		pass_cancel(cl, kind);
	group_close(&cl->meta);
}

void
cluster_free(struct cluster *cl)
{
	catalogs_free(cl);
	nodes_free(cl);
	calls_free(cl->js);
	id_table_free(&cl->groups.by_id);
	buf_free(&cl->groups.flight_limits);
	buf_free(&cl->text);
	buf_free(&cl->unpacked);
	buf_free(&cl->control->kept_logs);
	meta_free(cl);
	tombstones_free(cl);
	free(cl->control);
	free(cl);
}

bool
cluster_owes_output(const struct cluster *cl)
{
	const struct awaited *w;
	const struct asset *a;
	const struct group *g;

	LIST_FOREACH(w, &cl->control->awaited, link)
		if (w->event != AWAITS_NOTHING)
			return (true);
	TAILQ_FOREACH(a, &cl->unsettled, link)
		if (a->created && !a->restoring)
			return (true);
	for (size_t i = 0; (g = id_table_next(&cl->groups.by_id, &i)) != NULL;)
		if (!group_is_drained(g) || fifo_size(&g->held) > 0)
			return (true);
	return (false);
}

void
cluster_leave(struct cluster *cl)
{
	pass_begin(cl, PASS_LEAVE, (struct pass_ops){ .replica = replica_leave });
}

static bool
is_answering(const struct replica *r)
{
	return (r->step_down == STEP_DOWN_WITHDRAWING || r->step_down == STEP_DOWN_DRAINING);
}

bool
cluster_is_leaving(const struct cluster *cl)
{
	const struct jetstream *js = cl->js;
	struct group *g;

	if (pass_is_running(cl, PASS_LEAVE) || (js->now < js->shutdown_deadline && withdrawal_is_pending(js, js->withdrawal)))
		return (true);
	if (hub_has_ended(js->hub, ROLE_RAFT))
		return (false);
	TAILQ_FOREACH(g, &cl->groups.list, link)
		if (g != &cl->meta && is_answering(OWNER_OF(g, struct replica, group)))
			return (true);
	return (false);
}

void
cluster_take_frame(struct cluster *cl, const struct frame_group *f)
{
	if (cl->js->has_unproven_name && f->id == cl->meta.id && (f->verb == GROUP_STATUS || f->verb == GROUP_FOREIGN))
		meta_handle_name_check(cl, f->verb == GROUP_FOREIGN);
	if (f->verb == GROUP_OTHER_HISTORY && f->id == cl->meta.id)
		foreign_cluster_detected(cl, f);
	if (f->verb == GROUP_CONTACTS)
		nodes_take_contacts(cl, f->data);
	if (f->verb == GROUP_MEASURES)
		nodes_take_offsets(cl, f->data);
	group_take_frame(cl->js, f);
}
