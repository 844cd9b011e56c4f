#include "config.h"

#include <stdio.h>

#include "common/base/log.h"
#include "natsd-js/serve/account.h"

#define STATUS_MAX 600u

/* ---- requests for an earlier leader ---- */

void
request_count_stale(const struct request *rq)
{
	if (rq->js->stale++ == 0)
		log_warn("JetStream drops requests that have waited here: other servers may have served them");
}

bool
request_predates(const struct request *rq, int64_t leads_since)
{
	return (rq->msg.tail.arrived < leads_since);
}

bool
request_may_predate(const struct request *rq, int64_t took_over_at)
{
	return (rq->msg.tail.pinged != 0 && rq->msg.tail.pinged < took_over_at);
}

/* ---- replies ---- */

void
request_reply(const struct request *rq, struct str headers, struct str payload)
{
	struct frame_pub pub = { .account = rq->msg.account, .subject = rq->msg.reply,
		.headers = headers, .payload = payload };

	/* Never reply to a subject under $JS.: a client could otherwise make the server publish a
	 * JetStream request that the client's permissions forbid. */
	if (pub.subject.n == 0 || str_starts(pub.subject, STR("$JS.")))
		return;
	gate_publish(rq->gate, rq->lane, &pub);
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

/* ---- sizes, and room in the commit ---- */

static bool
is_blank(char c)
{
	return (c == ' ' || (c >= '\t' && c <= '\r'));
}

struct str
request_trimmed(struct str s)
{
	while (s.n > 0 && is_blank(s.p[0]))
		s = (struct str){ s.p + 1, s.n - 1 };
	while (s.n > 0 && is_blank(s.p[s.n - 1]))
		s.n--;
	return (s);
}

size_t
request_size(const struct request *rq)
{
	const struct frame_msg *m = &rq->msg;

	return (m->subject.n + m->reply.n + m->headers.n + m->payload.n + m->tail.client.n);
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

bool
request_needs_room(struct request *rq, size_t bytes)
{
	return (!request_defer(rq, lane_room(rq->lane, bytes)));
}

bool
request_claims(struct request *rq, struct lane *lane)
{
	rq->lane = lane;
	/* A memory stream must wait while a creation, update or deletion of one of the account's
	 * file streams is not durable.  A crash could undo that change, and bring back a file
	 * stream with the same name or subjects. */
	return (!request_defer(rq, lane->index == STORAGE_MEMORY && js_account_is_unsettled(rq->account) ? WAIT_ROOM :
	    lane_room(lane, 2 * request_size(rq))));
}

bool
request_claims_space(struct request *rq, struct lane *lane)
{
	return (request_claims(rq, lane) && !request_defer(rq, store_rule(lane->store, USE_MESSAGE) == SPACE_WAIT ? WAIT_ROOM : RESULT_OK));
}

/* ---- slow reads ---- */

struct lookup *
request_keep_lookup(struct request *rq)
{
	if (rq->lookup == NULL) {
		rq->lookup = must_alloc(sizeof(*rq->lookup));
		rq->lookup->text = rq->lookup->page = rq->lookup->key = BUF_UNBOUNDED;
	}
	return (rq->lookup);
}

void
request_drop_filter(struct request *rq)
{
	if (rq->lookup == NULL)
		return;
	STEPS_UNIT(stream_filter_free(rq->lookup->filter));
	rq->lookup->filter = NULL;
}

void
request_drop_lookup(struct request *rq)
{
	if (rq->lookup == NULL)
		return;
	if (rq->lookup->hold != NULL) {
		rq->lookup->hold->active = false;
		js_signal(rq->js, WAIT_STREAM);
	}
	request_drop_filter(rq);
	buf_free(&rq->lookup->text);
	buf_free(&rq->lookup->page);
	buf_free(&rq->lookup->key);
	free(rq->lookup->seqs);
	free(rq->lookup);
	rq->lookup = NULL;
}

void
request_save_progress(struct request *rq, uint64_t progress)
{
	if (progress > rq->progress && progress == verdict_number(progress))
		lane_progress(rq->lane, &rq->place, rq->progress = progress);
}

bool
request_yield(struct request *rq, enum result r)
{
	rq->slow |= is_unfinished(r);
	return (request_defer(rq, r));
}

void
request_yield_search(struct request *rq, enum result r)
{
	rq->searches |= request_yield(rq, r);
}
