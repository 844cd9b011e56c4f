/* Requests to the keeper.  Each is kept until it is answered, and sent again to a new keeper. */
#include "config.h"

#include <event2/bufferevent.h>
#include <event2/event.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/resolver/resolver_priv.h"

struct keeper_request {
	STAILQ_ENTRY(keeper_request) link;
	struct keep_msg msg;
	struct entry *entry;
	bool adds; /* a JWT to the store */
	store_done *done;
	struct errand *errand;
	char text[];
};

void
keeper_ask(struct entry *e, enum keep_type type, struct str text, store_done *done,
    struct errand *errand)
{
	struct keeper_request *rq = malloc(sizeof(*rq) + text.n + 1);
	struct keep_msg msg = { type, type == KEEP_SCAN ? STR_NONE : str_of(e->name), text };
	struct resolver *r = e->resolver;

	if (rq == NULL ||
	    (r->keeper != NULL && keep_write(bufferevent_get_output(r->keeper), &msg) != 0)) {
		free(rq);
		done(e, errand, "out of memory");
		return;
	}
	msg.text.p = rq->text;
	*rq = (struct keeper_request){ .msg = msg, .entry = e, .done = done, .errand = errand,
		.adds = type == KEEP_SAVE && e->token == NULL };
	str_terminate(rq->text, text.n + 1, text);
	STAILQ_INSERT_TAIL(&r->requests, rq, link);
	r->saving += rq->adds;
	e->requests++;
}

static void
complete(struct resolver *r, struct str failure)
{
	struct keeper_request *rq = STAILQ_FIRST(&r->requests);
	char text[ERR_TEXT_MAX];

	STAILQ_REMOVE_HEAD(&r->requests, link);
	r->saving -= rq->adds;
	rq->entry->requests--;
	entry_touch(rq->entry);
	if (failure.n == 0)
		store_note(rq->entry, rq->msg.type, rq->msg.text);
	str_terminate(text, sizeof(text), failure);
	rq->done(rq->entry, rq->errand, failure.n == 0 ? NULL : text);
	free(rq);
}

static void
disconnect(struct resolver *r)
{
	if (r->keeper != NULL)
		bufferevent_free(r->keeper);
	r->keeper = NULL;
}

static void
on_readable(struct bufferevent *keeper, void *arg)
{
	struct evbuffer *in = bufferevent_get_input(keeper);
	struct resolver *r = arg;
	struct keep_msg m;
	struct entry *e;
	int rc;

	while ((rc = keep_peek(in, &m)) == 1 && m.type >= KEEP_ACCOUNT && !STAILQ_EMPTY(&r->requests)) {
		if (m.type == KEEP_DONE)
			complete(r, m.text);
		else if ((e = entry_get(r, m.account)) != NULL)
			store_note(e, m.type, m.text);
		keep_drain(in, &m);
	}
	if (rc != 0) {
		log_error("natsd-keeper sent a malformed answer; kill it to have it replaced");
		disconnect(r);
	}
}

static void
on_closed(struct bufferevent *keeper, short what, void *arg)
{
	(void)keeper;
	(void)what;
	disconnect(arg);
}

void
resolver_keeper(struct resolver *r, int fd)
{
	const struct keeper_request *rq;

	disconnect(r);
	if ((r->keeper = bufferevent_socket_new(r->setup.base, fd, BEV_OPT_CLOSE_ON_FREE)) == NULL)
		fatal("no memory for the link to natsd-keeper");
	bufferevent_setcb(r->keeper, on_readable, NULL, on_closed, r);
	bufferevent_enable(r->keeper, EV_READ);
	STAILQ_FOREACH(rq, &r->requests, link)
		if (keep_write(bufferevent_get_output(r->keeper), &rq->msg) != 0)
			fatal("no memory for the link to natsd-keeper");
}

void
keeper_link_free(struct resolver *r)
{
	struct keeper_request *rq;

	disconnect(r);
	while ((rq = STAILQ_FIRST(&r->requests)) != NULL) {
		STAILQ_REMOVE_HEAD(&r->requests, link);
		if (rq->errand != NULL)
			rq->errand->job.drop(&rq->errand->job);
		free(rq);
	}
}
