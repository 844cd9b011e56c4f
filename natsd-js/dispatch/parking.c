/*
 * Requests that cannot run yet.  Each stream has its own queues, and each account has them for requests
 * that name no existing stream.  The queues that are not empty take turns.
 */
#include "config.h"

#include <inttypes.h>

#include "common/hub/spill.h"
#include "common/message/ctl.h"
#include "natsd-js/dispatch/dispatch.h"
#include "natsd-js/serve/request_queue.h"
#include "natsd-js/stream/advisory.h"

#define BUFFERED_DEFAULT ((uint64_t)128 << 20) /* nats-server's max_buffered_size */
#define RETRY_STEPS 4u

/* ---- the queues ---- */

/* Whether the stream's requests must join its account's queue to stay in order: requests that named
 * the stream before it existed may still wait there. */
static bool
follows_account(const struct js_stream *s)
{
	return (s->account->requests.parked.taken < s->parked_with_account);
}

static struct request_queue *
queue_of(const struct request *rq)
{
	struct js_stream *s = rq->stream;
	struct request_queues *of;

	if (s == NULL && rq->account == NULL)
		return (&rq->js->homeless);
	of = s == NULL ? &rq->account->requests : &s->requests;
	if (rq->slow)
		return (&of->slow);
	return (s != NULL && follows_account(s) ? &s->account->requests.parked : &of->parked);
}

bool
request_is_next(const struct request *rq)
{
	return (rq->js->queue_count == 0 || (rq->kind & (REQUEST_CLUSTER | REQUEST_URGENT)) || queue_of(rq)->count == 0);
}

static struct js_account *
account_of(const struct request *rq)
{
	return (rq->stream != NULL ? rq->stream->account : rq->account);
}

static void
push(struct request_queue *q, struct parked *p, bool first)
{
	p->account = account_of(&p->rq);
	p->kind = p->rq.kind;
	if (p->rq.result >= WAIT_ROOM)
		p->rq.js->awaited |= p->rq.result;
	else if (first || q->count == 0)
		js_signal(p->rq.js, RESULT_AGAIN);
	request_queue_push(q, p, first);
}

/* ---- parking ---- */

static bool
exceeds(uint64_t value, int64_t limit)
{
	return (limit > 0 && value > (uint64_t)limit);
}

static bool
exceeds_configured(const struct request *rq, const struct request_queue *q)
{
	const struct options *o = rq->js->options;
	bool info = (rq->kind & REQUEST_INFO) != 0;

	if (rq->kind & REQUEST_API)
		return (exceeds(account_of(rq)->parked_api[info] + 1,
		    info && o->js_info_queue_limit > 0 ? o->js_info_queue_limit : o->js_request_queue_limit));
	return ((rq->kind & REQUEST_INGEST) && (exceeds(q->count + 1, o->js_max_buffered_msgs) ||
	    exceeds(q->bytes + request_size(rq), o->js_max_buffered_size)));
}

/*
 * Whether the request must be refused because waiting requests use too much of the spill, the
 * memory to which the hub moves them to free its rings.  Each queue has a limit, and an account may
 * use no more of the spill than remains free for other accounts.
 */
static bool
exceeds_spill(const struct request *rq, const struct request_queue *q)
{
	const struct js_account *a = account_of(rq);
	uint64_t spilled = hub_spilled_bytes(rq->js->hub), queued = q->bytes + q->count * SPILL_CHUNK_BYTES;
	int64_t configured = rq->js->options->js_max_buffered_size;
	uint64_t usual = options_budget(rq->js->options, BUFFERED_DEFAULT, 16);
	uint64_t most = configured > (int64_t)usual ? (uint64_t)configured : usual;
	uint64_t all = most > usual ? HUB_SPILL_BYTES : options_budget(rq->js->options, HUB_SPILL_BYTES, 4);
	uint64_t unused = all > spilled ? all - spilled : 0;

	return ((spilled > most && queued > most) || (a != NULL && spilled > unused && a->parked_bytes > unused));
}

static void
refuse(struct request *rq)
{
	const struct js_account *a = account_of(rq);
	struct jetstream *js = rq->js;

	js->refused++;
	if (rq->kind & REQUEST_API)
		advise_api_limit(js, 1);
	if (js->refusal_logged_at == 0 || js->now - js->refusal_logged_at >= NS_PER_S) {
		js->refusal_logged_at = js->now;
		log_warn("JetStream refuses requests for '%s%s%s': too many are waiting (%" PRIu64 " refused in all)",
		    a == NULL ? "" : a->name.p, rq->stream == NULL ? "" : " > ",
		    rq->stream == NULL ? "" : rq->stream->name.p, js->refused);
	}
	request_refuse(rq, API_STREAM_TOO_MANY_REQUESTS, NULL);
}

void
request_park(struct request *rq)
{
	struct request_queue *q = queue_of(rq);
	struct parked *p;

	if (exceeds_configured(rq, q) || exceeds_spill(rq, q)) {
		refuse(rq);
		return;
	}
	p = must_have(malloc(sizeof(*p) + request_size(rq)));
	request_copy(&p->rq, rq, (char *)(p + 1));
	p->rq.parked_at = rq->js->now;
	push(q, p, false);
	if (rq->stream != NULL && q == &rq->stream->account->requests.parked)
		rq->stream->parked_with_account = q->taken + q->count;
}

/* ---- resuming ---- */

/*
 * Runs the queue's first request, or moves it to the queue where it now belongs.  false: it stays.
 */
static bool
retry_first(struct request_queue *q)
{
	struct parked *p = request_queue_pop(q);
	struct request *rq = &p->rq;
	struct request_queue *own;
	bool done = false, batches_wait;

	steps_take(RETRY_STEPS);
	request_route(rq);
	batches_wait = rq->stream != NULL && rq->stream->batches[0].count + rq->stream->batches[1].count > 0;
	/* Choose the queue in which the request belongs now.  queue_of() may put a stream's request
	 * into the account's queue, so that it cannot overtake older requests there.  That is
	 * unnecessary for this request, which was the oldest in its queue. */
	own = rq->stream != NULL && !rq->slow ? &rq->stream->requests.parked : queue_of(rq);
	if (own != q)
		request_drop_lookup(rq);
	if (own == q || own->count == 0) {
		hub_work(rq->js->hub, &rq->place, true);
		done = request_run(rq);
		hub_work(rq->js->hub, &rq->place, false);
	}
	/* Wake the work that may be waiting for this request.  Purges and publishes wait for reads
	 * that take several slices, and an open publish batch postpones its timeout while its
	 * stream has requests queued. */
	if ((done && rq->slow) || (batches_wait && (done || own != q || rq->slow)))
		js_signal(rq->js, WAIT_STREAM);
	if (done) {
		free(p);
		return (true);
	}
	if (rq->slow)
		own = queue_of(rq);
	push(own, p, own == q);
	return (own != q);
}

/* Retries waiting requests, queue by queue, until the slice ends.  A request may delete its stream
 * and so its own queue; js->resuming is then NULL. */
void
requests_resume(struct jetstream *js)
{
	struct request_queue *q;

	for (uint64_t n = js->queue_count; n > 0 && !steps_spent() && (q = TAILQ_FIRST(&js->queues)) != NULL; n--) {
		TAILQ_REMOVE(&js->queues, q, link);
		TAILQ_INSERT_TAIL(&js->queues, q, link);
		js->queues_due -= js->queues_due > 0;
		for (js->resuming = q; retry_first(q) && js->resuming != NULL;)
			if (steps_spent()) {
				js_signal(js, RESULT_AGAIN);
				break;
			}
	}
}

void
requests_wake(struct jetstream *js, unsigned events)
{
	if ((events & (js->awaited | RESULT_AGAIN)) != 0 || js->queues_due > js->queue_count)
		js->queues_due = js->queue_count;
	if (js->queue_count == 0)
		js->awaited = 0;
}
