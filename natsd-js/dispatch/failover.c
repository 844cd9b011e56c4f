#include "config.h"

#include <sys/param.h>

#include "natsd-js/dispatch/failover.h"
#include "natsd-js/replica/replica.h"

#define API_ABSENCE_NS (3 * NS_PER_S) /* clients give up after 5 s */
#define RESUBSCRIBE_NS (3 * NS_PER_S) /* after a restart, for a follower to find that it is current */
#define KEPT_INTEREST_NS (250 * NS_PER_MS) /* after that, new gets go to the other replicas */

int64_t
failover_arrival(const struct request *rq)
{
	return ((rq->msg.flags & FRAME_MSG_KEPT) ? rq->js->serves_since - blame_absence() : rq->js->now);
}

/* Direct gets go to a queue group. */
bool
failover_has_copies(const struct request *rq)
{
	return (!str_starts(rq->msg.subject, STR("$JS.API.DIRECT.GET.")));
}

static bool
is_stale(const struct request *rq)
{
	const struct endpoint *e = rq->endpoint;
	const struct replica *r;

	if (e == NULL)
		return (rq->stream == NULL && (rq->msg.flags & FRAME_MSG_KEPT) && failover_has_copies(rq));
	if (rq->kind & REQUEST_API)
		return (request_predates(rq, rq->js->serves_since - API_ABSENCE_NS));
	if (e->owner.stream == NULL)
		return (false);
	r = e->owner.consumer != NULL ? e->owner.consumer->replica : e->owner.stream->replica;
	if (r != NULL && r->consumer == NULL && request_may_predate(rq, r->took_over_at))
		return (true);
	return (r != NULL && request_predates(rq, r->leads_since));
}

/* The front has taken a get for a subscription of the previous process, which this one is about to repeat. */
static bool
awaits_endpoint(const struct request *rq)
{
	const struct jetstream *js = rq->js;

	return (rq->endpoint == NULL && hub_life(js->hub) > 1 && !failover_has_copies(rq) &&
	    (js->loading_streams > 0 || js->now - js->serves_since < RESUBSCRIBE_NS));
}

enum result
failover_screen(const struct request *rq)
{
	if (rq->progress == 0 && is_stale(rq))
		return (RESULT_NONE);
	return (awaits_endpoint(rq) ? WAIT_PEER : RESULT_OK);
}

bool
failover_keeps_interest(const struct jetstream *js)
{
	return (js->cluster->loaded_direct_follower && hub_life(js->hub) > 1 &&
	    js->now - MAX(js->serves_since, js->loaded_at) < KEPT_INTEREST_NS);
}
