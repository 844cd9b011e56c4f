#include "config.h"

#include "natsd-js/catalog/catalog.h"

#define AT_ONCE 16u    /* consumers */
#define VISIT_STEPS 4u /* of one, beside those of the function */

static void
enqueue(struct visits *all, struct visit *v, struct asset *stream)
{
	if (TAILQ_EMPTY(&all->queue))
		TAILQ_INIT(&all->queue);
	*v = (struct visit){ .stream = stream };
	TAILQ_INSERT_TAIL(&all->queue, v, link);
}

static void
dequeue(struct visits *all, struct visit *v)
{
	if (v == TAILQ_FIRST(&all->queue))
		all->walk.depth = 0;
	TAILQ_REMOVE(&all->queue, v, link);
	v->stream = NULL;
}

static void
visit_next(struct visits *all, struct visit *v)
{
	struct asset *stream = v->stream;

	steps_take(VISIT_STEPS);
	if (name_walk_next(&all->walk, &stream->consumers, NULL)) {
		STEPS_UNIT(all->function(all->walk.item[0]));
		return;
	}
	dequeue(all, v);
	js_signal(stream->cluster->js, WAIT_PEER);
	if (v->again)
		enqueue(all, v, stream);
}

static void
go_on(struct timer *t)
{
	struct visits *all = OWNER_OF(t, struct visits, timer);
	struct visit *v;

	while ((v = TAILQ_FIRST(&all->queue)) != NULL) {
		struct jetstream *js = v->stream->cluster->js;

		if (lane_may_go_on(js_memory_lane(js)) != RESULT_OK) {
			timer_resume(&js_memory_lane(js)->timers, t, RESULT_AGAIN, js->now);
			return;
		}
		visit_next(all, v);
	}
}

void
visit_consumers(struct asset *stream, enum visit_kind kind, void (*function)(struct asset *))
{
	struct visits *all = &stream->cluster->visits[kind];
	struct jetstream *js = stream->cluster->js;
	struct visit *v = &stream->visits[kind];
	struct asset *consumer;

	if (stream->consumers.count <= AT_ONCE) {
		STEPS_UNIT(NAME_LIST_FOREACH(consumer, &stream->consumers) function(consumer));
		return;
	}
	if (v->stream == NULL)
		enqueue(all, v, stream);
	else if (v == TAILQ_FIRST(&all->queue) && all->walk.depth > 0)
		v->again = true;
	all->function = function;
	all->timer.fire = go_on;
	timer_advance(&js_memory_lane(js)->timers, &all->timer, js->now);
}

bool
visits_are_pending(const struct cluster *cl, enum visit_kind kind)
{
	return (!TAILQ_EMPTY(&cl->visits[kind].queue));
}

void
visits_cancel(struct asset *stream)
{
	for (enum visit_kind kind = 0; kind < VISIT_KINDS; kind++)
		if (stream->visits[kind].stream != NULL)
			dequeue(&stream->cluster->visits[kind], &stream->visits[kind]);
}

void
visits_stop(struct cluster *cl)
{
	for (enum visit_kind kind = 0; kind < VISIT_KINDS; kind++)
		timer_stop(&js_memory_lane(cl->js)->timers, &cl->visits[kind].timer);
}
