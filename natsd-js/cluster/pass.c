/*
 * Visits to all assets, or to all accounts, replicas or consumers of this server, in slices.
 */
#include "config.h"

#include "natsd-js/cluster/cluster.h"
#include "natsd-js/replica/replica.h"

static bool
visit_next_asset(struct pass *p)
{
	struct name_walk *w = &p->walk;

	if (!catalog_walk(p->cluster, w))
		return (false);
	if (w->depth > 1)
		STEPS_UNIT(p->ops.asset(w->item[w->depth - 1]));
	return (true);
}

/* false: it has reached the end. */
static bool
visit_next(struct pass *p)
{
	struct name_walk *w = &p->walk;
	struct replica *r;

	if (p->ops.asset != NULL)
		return (visit_next_asset(p));
	if (!name_walk_next(w, &p->cluster->js->accounts, p->ops.account != NULL ? NULL : js_walk_children))
		return (false);
	r = w->depth == 1 ? NULL : w->depth == 2 ? ((struct js_stream *)w->item[1])->replica :
	    ((struct js_consumer *)w->item[2])->replica;
	if (p->ops.account != NULL)
		p->ops.account(w->item[0]);
	else if (p->ops.consumer != NULL && w->depth == NAME_WALK_LEVELS)
		STEPS_UNIT(p->ops.consumer(w->item[2]));
	else if (p->ops.replica != NULL && r != NULL)
		p->ops.replica(r);
	return (true);
}

static void
go_on(struct timer *t)
{
	struct pass *p = OWNER_OF(t, struct pass, timer);
	struct jetstream *js = p->cluster->js;

	while (p->running && lane_may_go_on(js_memory_lane(js)) == RESULT_OK)
		p->running = visit_next(p);
	if (p->running)
		timer_resume(&js_memory_lane(js)->timers, t, RESULT_AGAIN, js->now);
	else if (p->ops.end != NULL)
		p->ops.end(p->cluster);
}

void
pass_begin(struct cluster *cl, enum pass_kind kind, struct pass_ops ops)
{
	struct pass *p = &cl->control->passes[kind];

	pass_cancel(cl, kind);
	*p = (struct pass){ .cluster = cl, .ops = ops, .running = true, .timer.fire = go_on };
	go_on(&p->timer);
}

bool
pass_is_running(const struct cluster *cl, enum pass_kind kind)
{
	return (cl->control->passes[kind].running);
}

void
pass_cancel(struct cluster *cl, enum pass_kind kind)
{
	cl->control->passes[kind].running = false;
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->control->passes[kind].timer);
}
