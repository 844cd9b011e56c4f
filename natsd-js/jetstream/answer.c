/*
 * An answer leaves when what it says is durable: the store's ticket is done.  Then the verdict stands in the inbox,
 * the answer in the ring back, and the request may be forgotten, in this order (common/hub/hub.h).
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/killpoint.h"
#include "common/base/log.h"
#include "natsd-js/jetstream/jetstream_priv.h"

#define SPARES_MAX 4096u
#define SPARE_BYTES 4096u /* what one of them may hold on to */

static void
answer_free(struct answer *a)
{
	buf_free(&a->to.reply);
	buf_free(&a->headers);
	buf_free(&a->body);
	free(a);
}

static void
answer_done(struct jetstream *js, struct answer *a)
{
	buf_free(&a->also.headers);
	buf_free(&a->also.body);
	free(a->also.to);
	if (js->spares == SPARES_MAX || a->to.reply.size + a->headers.size + a->body.size > SPARE_BYTES) {
		answer_free(a);
		return;
	}
	a->next = js->spare;
	js->spare = a;
	js->spares++;
}

/* Empty, but with the memory of the one before. */
static struct answer *
answer_take(struct jetstream *js)
{
	struct answer *a = js->spare;
	struct buf reply, headers, body;

	if (a == NULL) {
		a = calloc(1, sizeof(*a));
		if (a != NULL)
			a->to.reply = a->headers = a->body = BUF_INIT(FRAME_PAYLOAD_MAX);
		return (a);
	}
	js->spare = a->next;
	js->spares--;
	reply = a->to.reply;
	headers = a->headers;
	body = a->body;
	reply.len = headers.len = body.len = 0;
	body.max = FRAME_PAYLOAD_MAX;
	*a = (struct answer){ .to.reply = reply, .headers = headers, .body = body };
	return (a);
}

struct answer *
answer_new(struct jetstream *js, const struct hub_request *rq)
{
	struct answer *a = answer_take(js);

	if (a == NULL || buf_add_str(&a->to.reply, rq->msg.reply) != 0) {
		log_error("an answer: no memory");
		hub_done(rq->link, rq->at, rq->end);
		if (a != NULL)
			answer_free(a);
		return (NULL);
	}
	a->to.link = rq->link;
	a->to.at = rq->at;
	a->to.end = rq->end;
	a->to.ingress = rq->ingress;
	a->to.account = rq->msg.account;
	a->verdict = verdict_make(VERDICT_DONE, 0);
	return (a);
}

void
answer_send(struct jetstream *js, struct answer *a)
{
	a->next = NULL;
	if (js->waiting.first == NULL)
		js->waiting.end = &js->waiting.first;
	*js->waiting.end = a;
	js->waiting.end = &a->next;
}

static void
leave_also(const struct answer *a)
{
	struct frame_pub pub = { .account = a->to.account, .subject = str_of(a->also.to),
		.headers = buf_str(&a->also.headers), .payload = buf_str(&a->also.body) };

	if (a->also.to != NULL && hub_publish(a->to.link, &pub) != 0)
		log_warn("a message found no room in the ring back and was not published again");
}

static void
leave(struct answer *a)
{
	struct frame_pub pub = { .account = a->to.account,
		.subject = buf_str(&a->to.reply),
		.headers = buf_str(&a->headers),
		.payload = buf_str(&a->body),
		.tail = { .has_ingress = true, .ingress = a->to.ingress } };

	hub_verdict(a->to.link, a->to.at, a->verdict);
	KILL_POINT("js: verdict, answer");
	leave_also(a);
	if (a->to.reply.len > 0 && !a->silent && hub_publish(a->to.link, &pub) != 0)
		log_warn("an answer found no room in the ring back and was not sent");
	hub_done(a->to.link, a->to.at, a->to.end);
}

void
answers_turn(struct jetstream *js, uint64_t ticket)
{
	uint64_t done = store_done(js->store);
	struct answer *a;

	for (a = js->waiting.first; a != NULL; a = a->next)
		if (a->ticket == 0)
			a->ticket = ticket;
	while ((a = js->waiting.first) != NULL && a->ticket <= done) {
		js->waiting.first = a->next;
		leave(a);
		answer_done(js, a);
	}
}
