/*
 * Visits to all assets, or to all replicas or consumers of this server, in slices.
 */
#include "config.h"

#include "natsd-js/cluster/cluster.h"
#include "natsd-js/replica/replica.h"

/* false: it has reached the end. */
static bool
visit_next(struct pass *p)
{
	struct name_walk *w = &p->walk;
	struct replica *r;

	if (p->asset != NULL) {
		if (!catalog_walk(p->cluster, w))
			return (false);
		if (w->depth > 1)
			STEPS_UNIT(p->asset(w->item[w->depth - 1]));
		return (true);
	}
	if (!name_walk_next(w, &p->cluster->js->accounts, js_walk_children))
		return (false);
	if (p->consumer != NULL) {
		if (w->depth == NAME_WALK_LEVELS)
			STEPS_UNIT(p->consumer(w->item[2]));
		return (true);
	}
	r = w->depth == 1 ? NULL : w->depth == 2 ? ((struct js_stream *)w->item[1])->replica :
	    ((struct js_consumer *)w->item[2])->replica;
	if (r != NULL)
		p->replica(r);
	return (true);
}

static void
go_on(struct timer *t)
{
	struct pass *p = OWNER_OF(t, struct pass, timer);
	struct jetstream *js = p->cluster->js;

	while (!steps_spent() && lane_has_room(js_memory_lane(js), 0))
		if (!visit_next(p))
			return;
	timer_set(&js_memory_lane(js)->timers, t, js->now + 1);
}

void
pass_begin(struct cluster *cl, enum pass_kind kind, void (*asset)(struct asset *),
    void (*replica)(struct replica *))
{
	struct pass *p = &cl->control->passes[kind];

	pass_cancel(cl, kind);
	*p = (struct pass){ .cluster = cl, .asset = asset, .replica = replica, .timer.fire = go_on };
	go_on(&p->timer);
}

void
pass_begin_consumers(struct cluster *cl, enum pass_kind kind, void (*consumer)(struct js_consumer *))
{
	struct pass *p = &cl->control->passes[kind];

	pass_cancel(cl, kind);
	*p = (struct pass){ .cluster = cl, .consumer = consumer, .timer.fire = go_on };
	go_on(&p->timer);
}

void
pass_cancel(struct cluster *cl, enum pass_kind kind)
{
	timer_stop(&js_memory_lane(cl->js)->timers, &cl->control->passes[kind].timer);
}
