#include "config.h"

#include <sys/param.h>

#include "natsd-js/dispatch/commit_share.h"

#define SHARE_LEAST (UINT64_C(256) << 10) /* bytes */
#define NS_PER_BYTE 2			  /* of the fastest commit */
#define MESSAGE_BYTES 512u		  /* the work on any message takes as long as writing so many */
#define MEMORY_NS NS_PER_S		  /* for which an account counts as light or heavy */
#define READ_AHEAD_NS (4 * NS_PER_MS)	  /* for which reading the rings comes before a new share */
#define PARKED_MAX (UINT64_C(16) << 20)

/* The publishes of a replicated stream wait for its log, and have a gate. */
static bool
has_share(const struct request *rq)
{
	return (rq->lane->threaded && !rq->lane->forked && rq->stream != NULL && rq->gate == NULL);
}

static uint64_t
share_of(const struct lane *l)
{
	return (MAX(SHARE_LEAST, (uint64_t)(l->first->fastest_ns / NS_PER_BYTE)));
}

/* The share only delays: it must not fill a queue until that refuses. */
static bool
may_park(const struct js_account *a)
{
	const struct options *o = a->js->options;

	return (o->js_max_buffered_msgs <= 0 && o->js_max_buffered_size <= 0 &&
	    a->parked_bytes < options_budget(o, PARKED_MAX, 64));
}

bool
share_is_spent(struct request *rq)
{
	const struct js_account *a = rq->stream->account;
	const struct jetstream *js = rq->js;

	rq->crowds = js->now < (js->light.account == a->id ? js->light.other_until : js->light.until) &&
	    js->now < a->share.heavy_until && has_share(rq);
	if (!rq->crowds || rq->lane->first->carried || !may_park(a)) /* a carried commit stays open for long */
		return (false);
	if (a->share.commit == rq->lane->first->in_flight.number) /* or a small publish would wait for two shares */
		return (true);
	if (a->share.commit == rq->lane->open && a->share.bytes >= share_of(rq->lane))
		return (true);
	return (hub_is_behind(js->hub) && js->now - a->share.began < READ_AHEAD_NS && js->now > a->share.began);
}

void
share_count(const struct request *rq)
{
	struct jetstream *js = rq->js;
	struct js_account *a;

	if (!has_share(rq))
		return;
	a = rq->stream->account;
	if (a->share.commit != rq->lane->open) {
		a->share.commit = rq->lane->open;
		a->share.bytes = 0;
		a->share.began = js->now;
		if (js->now >= a->share.heavy_until) {
			if (js->light.account != a->id)
				js->light.other_until = js->light.until;
			js->light.account = a->id;
			js->light.until = js->now + MEMORY_NS;
		}
	}
	a->share.bytes += MESSAGE_BYTES + rq->msg.payload.n;
	if (a->share.bytes >= share_of(rq->lane))
		a->share.heavy_until = js->now + MEMORY_NS;
}
