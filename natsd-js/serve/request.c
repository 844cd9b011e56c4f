#include "config.h"

#include <stdio.h>

#include "natsd-js/group/group.h"
#include "natsd-js/stream/advisory.h"
#include "natsd-js/stream/markers.h"
#include "natsd-js/stream/parallel.h"

#define RESUMED_PER_TURN 1024u /* of one stream */
#define STATUS_MAX 600u

struct parked { /* the texts of the message follow */
	STAILQ_ENTRY(parked) link;
	struct request rq;
};

/* ---- replies ---- */

void
request_reply(const struct request *rq, struct str headers, struct str payload)
{
	struct frame_pub pub = { .account = rq->msg.account, .subject = rq->msg.reply,
		.headers = headers, .payload = payload };

	/* A reply under $JS. would be a request with the server's rights. */
	if (pub.subject.n == 0 || str_starts(pub.subject, STR("$JS.")))
		return;
	if (rq->gate != NULL)
		group_publish(rq->gate, &pub);
	else
		lane_publish(rq->lane, &pub);
}

void
request_status(const struct request *rq, const char *status)
{
	char text[STATUS_MAX + sizeof("NATS/1.0 \r\n\r\n")];

	(void)snprintf(text, sizeof(text), "NATS/1.0 %.*s\r\n\r\n", (int)STATUS_MAX, status);
	request_reply(rq, str_of(text), STR_NONE);
}

void
request_no_responders(const struct request *rq)
{
	struct buf *text = &rq->lane->scratch;

	text->len = 0;
	must(buf_addf(text, "NATS/1.0 503\r\nNats-Subject: " STR_FMT "\r\n\r\n",
	    STR_ARG(rq->msg.subject)));
	request_reply(rq, buf_str(text), STR_NONE);
}

/* ---- choosing the lane ---- */

size_t
request_size(const struct request *rq)
{
	const struct frame_msg *m = &rq->msg;

	return (m->subject.n + m->reply.n + m->headers.n + m->payload.n + m->tail.client.n);
}

/* A file stream was created or deleted, and a crash could still undo that. */
static bool
catalogue_unsettled(const struct jetstream *js)
{
	const struct lane *files = js->lanes[STORAGE_FILE];

	return (files != NULL && js->catalogue_commit > files->sent);
}

/* A reply that shows only durable state takes the memory lane, where it waits for no sync. */
static struct lane *
lane_for(const struct request *rq)
{
	struct lane *files = rq->js->lanes[STORAGE_FILE], *memory = rq->js->lanes[STORAGE_MEMORY];
	const struct js_stream *s = rq->stream;

	/* What a replicated log makes durable does not wait for the store either. */
	if (rq->gate != NULL || (rq->kind & REQUEST_CLUSTER) ||
	    (s != NULL && s->group != NULL && (rq->kind & REQUEST_READS)))
		return (memory);
	if (s != NULL)
		return ((rq->kind & REQUEST_READS) && s->commit <= s->lane->sent ?
		    lane_at(memory, s->lane->owner) : s->lane);
	if (files == NULL || files->failure != NULL)
		return (memory);
	return ((rq->kind & REQUEST_ACCOUNT) || catalogue_unsettled(rq->js) ? files : memory);
}

bool
request_needs_room(struct request *rq, size_t bytes)
{
	rq->deferred = !lane_has_room(rq->lane, bytes);
	return (!rq->deferred);
}

bool
request_claims(struct request *rq, struct lane *lane)
{
	rq->lane = lane;
	/* Or a crash could leave two streams with the same name or subjects. */
	rq->deferred = lane->index == STORAGE_MEMORY && catalogue_unsettled(rq->js);
	return (!rq->deferred && request_needs_room(rq, 2 * request_size(rq)));
}

/* ---- running ---- */

static const struct endpoint *
route(struct request *rq)
{
	const struct endpoint *e = id_table_get(&rq->js->endpoints, rq->msg.sid);

	if (e != NULL && e->owner.account->id != rq->msg.account)
		e = NULL;
	rq->account = e == NULL ? NULL : e->owner.account;
	rq->stream = e == NULL ? NULL : e->owner.stream;
	rq->endpoint = e;
	rq->gate = rq->stream == NULL ? NULL :
	    e->owner.consumer != NULL ? e->owner.consumer->group : rq->stream->group;
	rq->kind = 0;
	if (e != NULL && e->owner.ops->route != NULL)
		e->owner.ops->route(rq);
	return (e);
}

static void
refuse(struct request *rq, const struct endpoint *e, enum api_error error, const char *text)
{
	struct api_failure why;

	rq->lane = rq->js->lanes[STORAGE_MEMORY];
	api_fail(&why, error, text, NULL);
	if (e != NULL && e->owner.ops->refuse != NULL)
		e->owner.ops->refuse(rq, &why);
	lane_finish(rq->lane, &rq->place);
}

static bool
may_start(struct request *rq)
{
	rq->lane = lane_for(rq);
	if (rq->poisoned || rq->lane->failure != NULL)
		return (lane_has_room(rq->js->lanes[STORAGE_MEMORY], 0));
	if (rq->stream != NULL && (js_stream_is_busy(rq->stream) ||
	    rq->stream->waits > 0 ||
	    (rq->gate != NULL && !lane_has_room(rq->stream->lane, 0))))
		return (false);
	return (request_needs_room(rq, request_size(rq)));
}

/* false: not now, and nothing has changed. */
static bool
run(struct request *rq, const struct endpoint *e)
{
	if ((rq->stream != NULL && !rq->poisoned && !markers_catch_up(rq->stream)) || !may_start(rq))
		return (false);
	if (rq->poisoned) {
		refuse(rq, e, API_INSUFFICIENT_RESOURCES, NULL);
		return (true);
	}
	if (rq->lane->failure != NULL) {
		refuse(rq, e, API_STREAM_STORE_FAILED, rq->lane->failure);
		return (true);
	}
	if (rq->stream != NULL && rq->lane == rq->stream->lane)
		js_stream_touch(rq->stream);
	if (e == NULL)
		request_no_responders(rq);
	else
		e->owner.ops->take(rq, e->owner.arg);
	if (!rq->deferred)
		lane_finish(rq->lane, &rq->place);
	return (!rq->deferred);
}

/* ---- parking ---- */

static struct request_queue *
queue_of(const struct request *rq)
{
	return (rq->stream != NULL ? &rq->stream->parked : &rq->js->parked);
}

static uint64_t *
api_count_of(const struct request *rq)
{
	return (&rq->js->parked_api[(rq->kind & REQUEST_INFO) != 0]);
}

void
request_copy(struct request *to, const struct request *rq, char *text)
{
	struct frame_msg *m = &to->msg;

	*to = *rq;
	m->subject = str_place(&text, m->subject);
	m->reply = str_place(&text, m->reply);
	m->headers = str_place(&text, m->headers);
	m->payload = str_place(&text, m->payload);
	m->tail.client = str_place(&text, m->tail.client);
}

static struct parked *
parked_new(const struct request *rq)
{
	struct parked *p = must_have(malloc(sizeof(*p) + request_size(rq)));

	request_copy(&p->rq, rq, (char *)(p + 1));
	return (p);
}

static void
park(struct parked *p, bool first)
{
	struct request_queue *q = queue_of(&p->rq);

	if (q->count++ == 0 && p->rq.stream != NULL)
		TAILQ_INSERT_TAIL(&p->rq.js->congested, p->rq.stream, congested);
	q->bytes += request_size(&p->rq);
	*api_count_of(&p->rq) += (p->rq.kind & REQUEST_API) != 0;
	if (first)
		STAILQ_INSERT_HEAD(&q->list, p, link);
	else
		STAILQ_INSERT_TAIL(&q->list, p, link);
}

static struct parked *
unpark(struct request_queue *q)
{
	struct parked *p = STAILQ_FIRST(&q->list);

	STAILQ_REMOVE_HEAD(&q->list, link);
	if (--q->count == 0 && p->rq.stream != NULL)
		TAILQ_REMOVE(&p->rq.js->congested, p->rq.stream, congested);
	q->bytes -= request_size(&p->rq);
	*api_count_of(&p->rq) -= (p->rq.kind & REQUEST_API) != 0;
	return (p);
}

static bool
exceeds(uint64_t value, int64_t limit)
{
	return (limit > 0 && value > (uint64_t)limit);
}

/* Refuses the request if its queue is full. */
static bool
overflows(struct request *rq, const struct endpoint *e)
{
	const struct options *o = rq->js->options;
	const struct request_queue *q = queue_of(rq);
	bool own_limit = (rq->kind & REQUEST_INFO) && o->js_info_queue_limit > 0;

	if (rq->kind & REQUEST_API) {
		if (!exceeds(*api_count_of(rq) + 1,
			own_limit ? o->js_info_queue_limit : o->js_request_queue_limit))
			return (false);
		advise_api_limit(rq->js, 1);
	} else if (!(rq->kind & REQUEST_INGEST) ||
	    (!exceeds(q->count + 1, o->js_max_buffered_msgs) &&
		!exceeds(q->bytes + request_size(rq), o->js_max_buffered_size))) {
		return (false);
	}
	refuse(rq, e, API_STREAM_TOO_MANY_REQUESTS, NULL);
	return (true);
}

bool
request_try(struct request *rq)
{
	return ((queue_of(rq)->count == 0 || (rq->kind & REQUEST_CLUSTER)) &&
	    run(rq, rq->endpoint));
}

void
request_run_or_park(struct request *rq)
{
	if (!request_try(rq) && !overflows(rq, rq->endpoint))
		park(parked_new(rq), false);
}

void
request_arrived(struct jetstream *js, const struct hub_request *from)
{
	struct request rq = { .js = js, .msg = from->msg, .poisoned = from->poisoned,
		.place = { from->ingress.ring, from->at, from->end } };
	const struct endpoint *e;

	if (from->verdict != 0) { /* an earlier process has finished it */
		hub_done(from->link, from->at, from->end);
		return;
	}
	e = route(&rq);
	if (e == NULL && js->cluster != NULL)
		rq.msg.reply = STR_NONE; /* no 503: it may have reached a new leader as well */
	if (parallel_queue(&rq))
		return;
	parallel_settle(js);
	if ((rq.msg.flags & FRAME_MSG_DRY_RUN) != 0) {
		if (e != NULL && e->owner.ops->dry_run != NULL && !rq.poisoned)
			e->owner.ops->dry_run(&rq, from);
		else
			hub_traced(from, &(struct frame_traced){ .token = rq.msg.tail.serial });
		return;
	}
	request_run_or_park(&rq);
}

/* ---- resuming ---- */

/* from: the queue whose head it was, or NULL.  false: it is parked again. */
static bool
retry(struct parked *p, const struct request_queue *from)
{
	const struct endpoint *e = route(&p->rq);
	bool first = from != NULL && queue_of(&p->rq) == from, done = false;

	if (first || queue_of(&p->rq)->count == 0) {
		hub_work(p->rq.js->hub, &p->rq.place, true);
		done = run(&p->rq, e);
		hub_work(p->rq.js->hub, &p->rq.place, false);
	}
	if (done)
		free(p);
	else
		park(p, first);
	return (done);
}

/* Any request may delete its stream, so the stream is taken from the list again after each. */
static void
resume_first_stream(struct jetstream *js)
{
	struct js_stream *s = TAILQ_FIRST(&js->congested);
	uint64_t id = s->id;

	for (unsigned n = 1;; n++) {
		bool done = retry(unpark(&s->parked), &s->parked);

		if ((s = TAILQ_FIRST(&js->congested)) == NULL || s->id != id)
			return;
		if (!done || n == RESUMED_PER_TURN)
			break;
	}
	TAILQ_REMOVE(&js->congested, s, congested);
	TAILQ_INSERT_TAIL(&js->congested, s, congested);
}

/* All are routed anew, since one of them may create the stream that later ones name. */
static void
resume_streamless(struct jetstream *js)
{
	STAILQ_HEAD(, parked) all = STAILQ_HEAD_INITIALIZER(all);
	struct parked *p;

	if (js->parked.count == 0 || !may_start(&STAILQ_FIRST(&js->parked.list)->rq))
		return;
	while (js->parked.count > 0) {
		p = unpark(&js->parked);
		STAILQ_INSERT_TAIL(&all, p, link);
	}
	while ((p = STAILQ_FIRST(&all)) != NULL) {
		STAILQ_REMOVE_HEAD(&all, link);
		(void)retry(p, NULL);
	}
}

void
requests_resume(struct jetstream *js)
{
	const struct js_stream *s;
	size_t streams = 0;

	TAILQ_FOREACH(s, &js->congested, congested)
		streams++;
	while (streams-- > 0 && !TAILQ_EMPTY(&js->congested))
		resume_first_stream(js);
	resume_streamless(js);
}

int64_t
requests_due(struct jetstream *js)
{
	struct js_stream *s;

	TAILQ_FOREACH(s, &js->congested, congested)
		if (STAILQ_FIRST(&s->parked.list)->rq.waits_since == 0 &&
		    may_start(&STAILQ_FIRST(&s->parked.list)->rq))
			return (js->now);
	return (js->parked.count > 0 || !TAILQ_EMPTY(&js->congested) ? js->now + NS_PER_MS :
								       TIMER_NEVER);
}

void
requests_orphan(struct js_stream *s)
{
	while (s->parked.count > 0) {
		struct parked *p = unpark(&s->parked);

		p->rq.stream = NULL;
		park(p, false);
	}
}

void
requests_free(struct jetstream *js)
{
	while (js->parked.count > 0)
		free(unpark(&js->parked));
}
