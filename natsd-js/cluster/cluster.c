#include "config.h"

#include <stdarg.h>
#include <stdio.h>

#include "natsd-js/cluster/leader.h"

#define TICK_NS		 (250 * NS_PER_MS)
#define TICKS_PER_SECOND 4u

#define LOG_BUDGET_PART 64u /* of the room; images and the previous generation multiply it */
#define LOG_BUDGET_MIN ((uint64_t)1 << 20)
#define LOG_BUDGET_MAX ((uint64_t)64 << 20)

/* A store that has failed and is full, or whose disk hangs, applies nothing, while natsd-raft may still be
 * able to lead. */
static void
resign_if_stuck(struct cluster *cl)
{
	struct lane *files = cl->js->lanes[STORAGE_FILE];
	struct group *g;

	if (!lane_is_stalled(files, cl->js->now) && (files->failure == NULL || lane_has_room(files, 0)))
		return;
	for (size_t i = 0; (g = id_table_next(&cl->groups, &i)) != NULL;)
		if (g->lane == files && group_is_elected(g) && g->status.size > 1)
			group_command(g, GROUP_STEP_DOWN, 0, STR_NONE);
}

static void
measure_log_budget(struct cluster *cl)
{
	uint64_t bytes = store_room(cl->js->lanes[STORAGE_FILE]->store) / LOG_BUDGET_PART;

	cl->log_budget = bytes < LOG_BUDGET_MIN ? LOG_BUDGET_MIN : bytes < LOG_BUDGET_MAX ? bytes : LOG_BUDGET_MAX;
}

static void
on_tick(struct timer *t)
{
	struct cluster *cl = OWNER_OF(t, struct cluster, tick);

	timer_set(&js_memory_lane(cl->js)->timers, t, cl->js->now + TICK_NS);
	if (cl->removed)
		return;
	STEPS_UNIT(usage_tick(cl, ++cl->ticks % (uint64_t)(10 * TICKS_PER_SECOND) == 0));
	if (cl->ticks % TICKS_PER_SECOND == 1)
		measure_log_budget(cl);
	nodes_tick(cl);
	if (cl->ticks % TICKS_PER_SECOND == 0)
		STEPS_UNIT(resign_if_stuck(cl));
	if (cl->has_strays && cl->ticks % TICKS_PER_SECOND == 0)
		host_register_strays(cl);
	if (cl->js->now >= cl->prune_at && cl->meta.known && cl->was_current && cl->current &&
	    TAILQ_EMPTY(&cl->unsettled))
		STEPS_UNIT(host_prune_groups(cl));
	if (cl->repair_due && cl->leading && nodes_are_known(cl))
		admin_repair(cl);
}

void
cluster_new(struct jetstream *js)
{
	struct cluster *cl = js->cluster = must_alloc(sizeof(*cl));

	*cl = (struct cluster){ .js = js, .self = peer_of_name(js_server_name(js)),
		.log_budget = LOG_BUDGET_MAX,
		.started_at = js->now, .started_wall = js->options->start_wall_ns,
		.replay_end = UINT64_MAX, .intact_end = UINT64_MAX, .meta.js = js, .tick.fire = on_tick,
		.settle_timer.fire = host_settle, .text = BUF_UNBOUNDED,
		.unpacked = BUF_INIT((size_t)1 << 30) };
	TAILQ_INIT(&cl->unsettled);
	js->lanes[STORAGE_FILE]->lazy = true;
}

void
cluster_start(struct cluster *cl)
{
	meta_open(cl);
	nodes_start(cl);
	usage_start(cl);
	timer_set(&js_memory_lane(cl->js)->timers, &cl->tick, cl->js->now);
}

void
cluster_stop(struct cluster *cl)
{
	while (!LIST_EMPTY(&cl->awaited))
		awaited_free(LIST_FIRST(&cl->awaited));
	endpoints_close(&cl->endpoints);
	endpoints_close(&cl->leader_endpoints);
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->tick);
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->settle_timer);
	for (enum pass_kind kind = 0; kind < PASS_KINDS; kind++)
		pass_cancel(cl, kind);
	group_close(&cl->meta);
}

void
cluster_free(struct cluster *cl)
{
	catalogs_free(cl);
	nodes_free(cl);
	id_table_free(&cl->groups);
	buf_free(&cl->text);
	buf_free(&cl->unpacked);
	buf_free(&cl->writing.text);
	buf_free(&cl->applying.text);
	free(cl->meta_failure);
	free(cl);
}

bool
cluster_owes_output(const struct cluster *cl)
{
	const struct group *g;

	for (size_t i = 0; (g = id_table_next(&cl->groups, &i)) != NULL;)
		if (!group_is_drained(g) || fifo_size(&g->held) > 0)
			return (true);
	return (false);
}

/* ---- messages between servers ---- */

void
cluster_route_message(struct request *rq)
{
	rq->kind = REQUEST_CLUSTER;
}

void
cluster_listen(struct cluster *cl, struct endpoint **list, const struct endpoint_ops *ops, void *arg,
    const char *fmt, ...)
{
	struct endpoint_owner owner = { .account = cl->js->system, .ops = ops, .arg = arg };
	char subject[ASSET_SUBJECT_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(subject, sizeof(subject), fmt, args);
	va_end(args);
	endpoint_open(list, &owner, str_of(subject));
}

void
cluster_publish(struct cluster *cl, struct str subject, struct str reply, struct str payload)
{
	lane_publish(js_memory_lane(cl->js), &(struct frame_pub){ .account = ACCOUNT_SYSTEM,
	    .subject = subject, .reply = reply, .payload = payload });
}

void
cluster_begin(struct cluster *cl, struct json_out *j)
{
	cl->text.len = 0;
	json_begin(j, &cl->text, 0);
	json_object_begin(j);
}

struct str
cluster_end(struct json_out *j)
{
	json_object_end(j);
	must(json_end(j));
	return (buf_str(j->to));
}

struct str
cluster_inbox(const char *prefix, char out[CLUSTER_INBOX_MAX])
{
	char token[NAME_SHORT];

	name_make(token);
	(void)snprintf(out, CLUSTER_INBOX_MAX, "%s.%s", prefix, token);
	return (str_of(out));
}
