#include "config.h"

#include <event2/bufferevent.h>
#include <event2/event.h>
#include <stdlib.h>

#include "common/base/id_table.h"
#include "common/base/log.h"
#include "common/base/mono.h"
#include "natsd-front/net/lookup_link.h"

/* natsd-lookup enforces a request's timeout.  This much is added for its start, or for the watchdog
 * to replace it. */
#define RESTART_MS 10000

struct lookup {
	struct lookup_link *link;
	struct lookup_msg msg;
	struct event *deadline;
	void (*done)(void *, const struct lookup_result *);
	void *arg;
	char bytes[]; /* the text and the data */
};

struct lookup_link {
	struct event_base *base;
	struct bufferevent *socket; /* NULL: natsd-lookup is not running */
	struct id_table pending;
	uint64_t last_id;
	void (*needed)(void *); /* NULL: the supervisor keeps natsd-lookup running */
	void *ctx;
};

/* ---- one request ---- */

void
lookup_cancel(struct lookup *l)
{
	if (l == NULL)
		return;
	id_table_remove(&l->link->pending, l->msg.id);
	if (l->deadline != NULL)
		event_free(l->deadline);
	explicit_bzero(l->bytes, l->msg.text.n); /* a URL may hold a password */
	free(l);
}

static void
finish(struct lookup *l, const struct lookup_result *result)
{
	void (*done)(void *, const struct lookup_result *) = l->done;
	void *arg = l->arg;

	lookup_cancel(l);
	done(arg, result);
}

static void
on_deadline(evutil_socket_t fd, short what, void *l)
{
	(void)fd;
	(void)what;
	finish(l, &(struct lookup_result){ .failure = "natsd-lookup does not answer", .untried = true });
}

static uint32_t
timeout_ms(int64_t ns)
{
	int64_t ms = ns / NS_PER_MS;

	return (ms < 1 ? 1 : ms > LOOKUP_TIMEOUT_MAX_MS ? LOOKUP_TIMEOUT_MAX_MS : (uint32_t)ms);
}

static struct str
copy_to(char *to, struct str from)
{
	if (from.n > 0)
		memcpy(to, from.p, from.n);
	return ((struct str){ to, from.n });
}

static int
submit(struct lookup_link *link, struct lookup *l)
{
	int64_t ms = (int64_t)l->msg.timeout_ms + RESTART_MS;
	struct timeval patience = { .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 };

	if ((l->deadline = evtimer_new(link->base, on_deadline, l)) == NULL ||
	    event_add(l->deadline, &patience) != 0 || id_table_put(&link->pending, l->msg.id, l) != 0)
		return (-1);
	if (link->socket != NULL)
		return (lookup_write(bufferevent_get_output(link->socket), &l->msg));
	if (link->needed != NULL)
		link->needed(link->ctx);
	link->needed = NULL;
	return (0);
}

struct lookup *
lookup_start(struct lookup_link *link, const struct lookup_request *rq, struct err *e)
{
	struct lookup_msg m = { .type = rq->type, .id = ++link->last_id,
		.timeout_ms = timeout_ms(rq->timeout_ns), .text = rq->text, .data = rq->data };
	struct lookup *l;

	if (!lookup_is_valid(&m)) {
		err_set(e, rq->type == LOOKUP_HOST ? "invalid host name" : "unsupported URL");
		return (NULL);
	}
	if ((l = malloc(sizeof(*l) + m.text.n + m.data.n)) != NULL) {
		*l = (struct lookup){ .link = link, .msg = m, .done = rq->done, .arg = rq->arg };
		l->msg.text = copy_to(l->bytes, m.text);
		l->msg.data = copy_to(l->bytes + m.text.n, m.data);
		if (submit(link, l) == 0)
			return (l);
	}
	lookup_cancel(l);
	err_set(e, "out of memory");
	return (NULL);
}

/* ---- the socket ---- */

static void
disconnect(struct lookup_link *link)
{
	if (link->socket != NULL)
		bufferevent_free(link->socket);
	link->socket = NULL;
}

/* False: the answer does not fit its request.  The answer to a cancelled request is dropped. */
static bool
take_answer(struct lookup_link *link, const struct lookup_msg *m)
{
	struct lookup *l = id_table_get(&link->pending, m->id);
	char reason[LOOKUP_REASON_MAX + 1];

	if (l == NULL)
		return (true);
	if (!lookup_answers(m, l->msg.type))
		return (false);
	str_terminate(reason, sizeof(reason), m->text);
	finish(l, &(struct lookup_result){ .failure = m->text.n > 0 ? reason : NULL,
		.untried = m->type == LOOKUP_REFUSED, .data = m->data });
	return (true);
}

static void
on_readable(struct bufferevent *socket, void *link)
{
	struct evbuffer *in = bufferevent_get_input(socket);
	struct lookup_msg m;
	int rc;

	while ((rc = lookup_peek(in, &m)) == 1 && take_answer(link, &m))
		lookup_drain(in, &m);
	if (rc != 0) {
		log_error("natsd-lookup sent a malformed answer");
		disconnect(link); /* which makes it exit */
	}
}

static void
on_closed(struct bufferevent *socket, short what, void *link)
{
	(void)socket;
	(void)what;
	disconnect(link);
}

void
lookup_link_connect(struct lookup_link *link, int fd)
{
	const struct lookup *l;
	size_t cursor = 0;

	disconnect(link);
	link->needed = NULL;
	if ((link->socket = bufferevent_socket_new(link->base, fd, BEV_OPT_CLOSE_ON_FREE)) == NULL)
		fatal("no memory for the link to natsd-lookup");
	bufferevent_setcb(link->socket, on_readable, NULL, on_closed, link);
	bufferevent_enable(link->socket, EV_READ);
	while ((l = id_table_next(&link->pending, &cursor)) != NULL)
		if (lookup_write(bufferevent_get_output(link->socket), &l->msg) != 0)
			fatal("no memory for the link to natsd-lookup");
}

struct lookup_link *
lookup_link_new(struct event_base *base, void (*needed)(void *), void *ctx)
{
	struct lookup_link *link = malloc(sizeof(*link));

	if (link != NULL)
		*link = (struct lookup_link){ .base = base, .needed = needed, .ctx = ctx };
	return (link);
}

void
lookup_link_free(struct lookup_link *link)
{
	if (link == NULL)
		return;
	disconnect(link);
	id_table_free(&link->pending);
	free(link);
}
