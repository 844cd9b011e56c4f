#include "config.h"

#include <stdlib.h>

#include "common/hub/spill.h"
#include "natsd-js/serve/request_queue.h"

static void
enlist(struct jetstream *js, struct request_queue *q)
{
	STAILQ_INIT(&q->list);
	TAILQ_INSERT_TAIL(&js->queues, q, link);
	js->queue_count++;
}

static void
unlist(struct jetstream *js, struct request_queue *q)
{
	TAILQ_REMOVE(&js->queues, q, link);
	js->queue_count--;
	if (js->resuming == q)
		js->resuming = NULL;
}

/* Estimates the memory that a waiting request takes once the hub has moved it out of its ring. */
static uint64_t
cost_of(const struct request *rq)
{
	return (request_size(rq) + SPILL_CHUNK_BYTES);
}

/* Adds the request to the totals of waiting requests (n is 1), or subtracts it (n is -1 modulo
 * 2^64). */
static void
count(struct request_queue *q, const struct parked *p, uint64_t n)
{
	bool info = (p->kind & REQUEST_INFO) != 0;
	uint64_t api = (p->kind & REQUEST_API) != 0 ? n : 0;

	q->count += n;
	q->bytes += n * request_size(&p->rq);
	p->rq.js->parked += n;
	p->rq.js->parked_api[info] += api;
	if (p->account == NULL)
		return;
	p->account->parked_bytes += n * cost_of(&p->rq);
	p->account->parked_api[info] += api;
}

void
request_queue_push(struct request_queue *q, struct parked *p, bool first)
{
	if (q->count == 0)
		enlist(p->rq.js, q);
	else if (!first)
		/* Free the search state of a request that waits behind others, since the store
		 * would have to keep it up to date. */
		request_drop_lookup(&p->rq);
	count(q, p, 1);
	q->taken -= first;
	if (first)
		STAILQ_INSERT_HEAD(&q->list, p, link);
	else
		STAILQ_INSERT_TAIL(&q->list, p, link);
}

struct parked *
request_queue_pop(struct request_queue *q)
{
	struct parked *p = STAILQ_FIRST(&q->list);

	STAILQ_REMOVE_HEAD(&q->list, link);
	count(q, p, UINT64_MAX);
	q->taken++;
	if (q->count == 0)
		unlist(p->rq.js, q);
	return (p);
}

void
requests_drop_lookups(struct request_queues *of)
{
	if (of->parked.count > 0)
		request_drop_lookup(&STAILQ_FIRST(&of->parked.list)->rq);
	if (of->slow.count > 0)
		request_drop_lookup(&STAILQ_FIRST(&of->slow.list)->rq);
}

static void
move_all(struct jetstream *js, struct request_queue *to, struct request_queue *from)
{
	if (from->count == 0)
		return;
	if (to->count == 0)
		enlist(js, to);
	STAILQ_CONCAT(&to->list, &from->list);
	to->count += from->count;
	to->bytes += from->bytes;
	from->count = from->bytes = 0;
	unlist(js, from);
	js_signal(js, RESULT_AGAIN);
}

void
requests_orphan(struct request_queues *of, struct js_account *a)
{
	requests_drop_lookups(of);
	move_all(a->js, &a->requests.parked, &of->parked);
	move_all(a->js, &a->requests.slow, &of->slow);
}

void
requests_free(struct jetstream *js)
{
	while (js->queue_count > 0)
		free(request_queue_pop(TAILQ_FIRST(&js->queues)));
}
