#include "config.h"

#include "natsd-js/consumer/consumer.h"
#include "natsd-js/serve/request_queue.h"
#include "natsd-js/stream/hold.h"

/* How long requests may hold a stream exclusively, back to back, before they have to pause. */
#define SERIES_NS (40 * NS_PER_MS)
/* Turns in which no request may lock the stream, so that the stream's other work can run. */
#define PAUSE_TURNS 6u
/* A publish must not overtake an unfinished message get from the same connection.  About this many
 * of the stream's queued reads are checked for such a get.  If the queue is longer, the publish
 * waits if any of the checked reads is a get, from whatever connection. */
#define READS_CHECKED 64u

static bool
has_paused(const struct js_stream *s)
{
	return (!s->hold.active && s->js->turns - s->hold.last_turn > PAUSE_TURNS);
}

/* Whether the request must wait a few turns before it locks the stream, because earlier requests
 * have locked it back to back for too long.  Queued long reads (rq->slow) are exempt, since they
 * are among the work that this pause is meant to let run. */
static bool
awaits_pause(const struct request *rq)
{
	const struct js_stream *s = rq->stream;

	return (!rq->slow && !has_paused(s) && s->hold.last_slice_at - s->hold.series_at > SERIES_NS);
}

static void
track_slice(struct js_stream *s)
{
	s->hold.last_slice_at = s->js->now;
	s->hold.last_turn = s->js->turns;
}

bool
hold_may_begin(struct request *rq)
{
	struct js_stream *s = rq->stream;

	if (!hold_is_own(rq))
		return (!request_defer(rq, hub_restarting(s->js->hub) ? WAIT_PEER : awaits_pause(rq) ? RESULT_AGAIN : RESULT_OK));
	track_slice(s);
	return (true);
}

void
hold_stream(struct request *rq, enum result unfinished, uint64_t progress)
{
	struct js_stream *s = rq->stream;

	if (has_paused(s))
		s->hold.series_at = s->js->now;
	track_slice(s);
	s->hold.active = true;
	request_keep_lookup(rq)->hold = &s->hold;
	request_save_progress(rq, progress);
	rq->result = unfinished;
}

bool
holds_owe_output(const struct jetstream *js)
{
	const struct request_queue *q;

	TAILQ_FOREACH(q, &js->queues, link) {
		const struct request *rq = &STAILQ_FIRST(&q->list)->rq;

		if (rq->progress != 0 && rq->lookup != NULL && rq->lookup->hold != NULL)
			return (true);
	}
	return (false);
}

bool
removal_awaits_readers(struct request *rq)
{
	const struct js_stream *s = rq->stream;

	if (s->requests.slow.count > 0)
		return (request_defer(rq, WAIT_STREAM));
	return (consumers_are_delivering(s) && request_defer(rq, RESULT_AGAIN));
}

static bool
follows_search(const struct request *rq, bool rolls_up)
{
	uint64_t cid = rq->msg.tail.cid;
	const struct parked *p;
	unsigned checked = 0;
	bool any = false;

	STAILQ_FOREACH(p, &rq->stream->requests.slow.list, link) {
		if (p->rq.searches && (rolls_up || (cid != 0 && cid == p->rq.msg.tail.cid)))
			return (true);
		any |= p->rq.searches;
		if (++checked > READS_CHECKED)
			return (any || rolls_up);
	}
	return (false);
}

bool
publish_awaits_readers(struct request *rq, bool rolls_up)
{
	return (rq->stream->requests.slow.count > 0 && follows_search(rq, rolls_up) && request_defer(rq, WAIT_STREAM));
}
