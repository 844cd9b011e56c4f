#include "config.h"

#include <stdlib.h>

#include "natsd-js/cluster/awaited.h"

#define DELAY_NS (500 * NS_PER_MS)
/* Delay between an election and the reply to the step-down request that caused it.  It gives the
 * new leader time to subscribe before the client's next request. */
#define TAKE_OVER_NS (50 * NS_PER_MS)
#define REMOVAL_NS (10 * NS_PER_S)
/* Delay of the reply after a server's removal, so that its streams are usually reassigned by
 * then. */
#define REASSIGN_NS (100 * NS_PER_MS)

static void
on_timeout(struct timer *t)
{
	awaited_answer(OWNER_OF(t, struct awaited, timeout));
}

static struct awaited *
begin(struct api_call *c, api_writer *write, size_t state_bytes, int64_t ns)
{
	struct awaited *w = must_alloc(sizeof(*w));
	struct requester asked = requester_of(c->rq);

	*w = (struct awaited){ .account = c->account, .write = write, .timeout.fire = on_timeout };
	w->requester = requester_copy(&asked, &w->memory);
	w->state = must_have(arena_get(&w->memory, state_bytes));
	LIST_INSERT_HEAD(&c->js->cluster->control->awaited, w, link);
	timer_set(&js_memory_lane(c->js)->timers, &w->timeout, c->js->now + ns);
	c->silent = true;
	return (w);
}

struct awaited *
awaited_new(struct api_call *c, api_writer *write, size_t state_bytes, int64_t ns)
{
	struct awaited *w = begin(c, write, state_bytes, ns);

	w->place = c->rq->place;
	c->rq->adopted = true;
	return (w);
}

void
awaited_free(struct awaited *w)
{
	LIST_REMOVE(w, link);
	timer_stop(&js_memory_lane(w->account->js)->timers, &w->timeout);
	call_cancel(&w->call);
	arena_free(&w->taken);
	arena_free(&w->memory);
	free(w);
}

void
awaited_answer(struct awaited *w)
{
	struct lane *lane = js_memory_lane(w->account->js);

	if (!answer_requester(w->account, lane, &w->requester, w->write, w->state))
		return;
	if (w->place.end != 0)
		lane_finish(lane, &w->place);
	awaited_free(w);
}

/* ---- events ---- */

static void
await_event(struct api_call *c, enum awaited_event event, uint64_t subject, api_writer *write, int64_t ns)
{
	struct awaited *w = begin(c, write, 1, ns);

	w->event = event;
	w->subject = subject;
}

static void
succeed_soon(struct cluster *cl, enum awaited_event event, uint64_t subject, int64_t ns)
{
	struct awaited *w;

	LIST_FOREACH(w, &cl->control->awaited, link)
		if (w->event == event && w->subject == subject) {
			w->write = api_succeed;
			timer_advance(&js_memory_lane(cl->js)->timers, &w->timeout, cl->js->now + ns);
		}
}

void
answer_after_election(struct api_call *c, const struct group *g)
{
	await_event(c, AWAITS_ELECTION, g->id, api_succeed, NS_PER_S);
}

void
answer_election(const struct group *g)
{
	succeed_soon(g->js->cluster, AWAITS_ELECTION, g->id, TAKE_OVER_NS);
}

static int
write_unavailable(struct api_call *c, void *arg)
{
	(void)arg;
	return (api_refuse(c, API_CLUSTER_NOT_AVAIL));
}

void
answer_after_removal(struct api_call *c, uint64_t peer)
{
	await_event(c, AWAITS_REMOVAL, peer, write_unavailable, REMOVAL_NS);
}

void
answer_removal(struct cluster *cl, uint64_t peer)
{
	succeed_soon(cl, AWAITS_REMOVAL, peer, REASSIGN_NS);
}

bool
removal_is_awaited(const struct cluster *cl)
{
	const struct awaited *w;

	LIST_FOREACH(w, &cl->control->awaited, link)
		if (w->event == AWAITS_REMOVAL)
			return (true);
	return (false);
}

/* ---- refusals ---- */

static int
write_refusal(struct api_call *c, void *why)
{
	c->why = *(const struct api_failure *)why;
	c->not_run = c->why.error == API_CLUSTER_NOT_AVAIL;
	return (-1);
}

int
refuse_later(struct api_call *c, enum api_error error, const char *text)
{
	return (api_fail(awaited_new(c, write_refusal, sizeof(c->why), DELAY_NS)->state, error, text,
	    NULL));
}
