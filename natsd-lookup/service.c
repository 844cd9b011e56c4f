#include "config.h"

#include <event2/bufferevent.h>
#include <event2/event.h>
#include <unistd.h>

#include "common/base/log.h"
#include "natsd-lookup/service.h"
#include "natsd-lookup/system_files.h"

/* True: this process cannot resolve names correctly any more, and is ending. */
static bool
ends_if_outdated(struct service *s)
{
	const char *replaced = system_files_replaced();

	if (replaced != NULL && !event_base_got_break(s->base)) {
		log_info("%s was replaced; natsd-lookup restarts to read it", replaced);
		event_base_loopbreak(s->base);
	}
	return (replaced != NULL);
}

/* A file may have been replaced while the request ran; then the next process answers it. */
static void
send_answer(void *client, const struct lookup_msg *answer)
{
	struct service_socket *to = client;

	if (ends_if_outdated(to->service))
		return;
	if (lookup_write(bufferevent_get_output(to->stream), answer) != 0)
		fatal("natsd-lookup: out of memory");
	to->service->answered++;
}

static void
on_readable(struct bufferevent *stream, void *arg)
{
	struct evbuffer *in = bufferevent_get_input(stream);
	struct service_socket *from = arg;
	struct service *s = from->service;
	struct lookup_msg m;
	int rc;

	if (ends_if_outdated(s))
		return;
	while ((rc = lookup_peek(in, &m)) == 1 && lookup_is_request(m.type)) {
		jobs_start(s->jobs, &m, m.type == LOOKUP_ACCOUNT ? s->accounts : s->ocsp, from);
		lookup_drain(in, &m);
	}
	if (rc != 0)
		fatal("natsd-lookup: a malformed request");
}

static void
on_closed(struct bufferevent *stream, short what, void *arg)
{
	const struct service_socket *socket = arg;

	(void)stream;
	(void)what;
	event_base_loopbreak(socket->service->base);
}

int
service_connect(struct service *s, unsigned which, int fd, struct err *e)
{
	struct service_socket *socket = &s->sockets[which];

	if (socket->stream != NULL) { /* it leads to a new front */
		close(fd);
		return (event_base_loopbreak(s->base));
	}
	socket->service = s;
	if ((socket->stream = bufferevent_socket_new(s->base, fd, BEV_OPT_CLOSE_ON_FREE)) == NULL)
		return (err_set(e, "out of memory"));
	bufferevent_setcb(socket->stream, on_readable, NULL, on_closed, socket);
	return (bufferevent_enable(socket->stream, EV_READ));
}

int
service_configure(struct service *s, const struct options *o, const char *roots, struct err *e)
{
	https_release(s->ocsp);
	https_release(s->accounts);
	s->ocsp = https_new(roots, "", e);
	s->accounts = https_new(o->resolver_ca[0] != '\0' ? o->resolver_ca : roots, o->resolver_cert, e);
	return (s->ocsp == NULL || s->accounts == NULL ? -1 : 0);
}

int
service_init(struct service *s, struct event_base *base, struct err *e)
{
	*s = (struct service){ .base = base, .jobs = jobs_new(base, send_answer, e) };
	return (s->jobs == NULL ? -1 : 0);
}

void
service_free(struct service *s)
{
	for (unsigned i = 0; i < SERVICE_SOCKETS; i++)
		if (s->sockets[i].stream != NULL)
			bufferevent_free(s->sockets[i].stream);
	https_release(s->ocsp);
	https_release(s->accounts);
	jobs_free(s->jobs);
}
