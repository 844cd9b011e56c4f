#include "config.h"

#include <sys/socket.h>
#include <errno.h>
#include <event2/dns.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/link/dial.h"

#define CONNECT_MS 1000
#define RETRY_MS 1000
#define BACKOFF_MAX_MS 30000

/* The resolver calls back even for a cancelled request, so this may outlive its dial. */
struct dial_lookup {
	LIST_ENTRY(dial_lookup) entry;
	struct dial *dial; /* NULL: cancelled */
};

static void
await(struct dial *d, int fd, event_callback_fn fn, int64_t ms)
{
	struct timeval tv = { .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 };

	event_assign(&d->ev, d->links->w->base, fd, fd < 0 ? 0 : EV_WRITE, fn, d);
	if (event_add(&d->ev, &tv) != 0)
		event_active(&d->ev, EV_TIMEOUT, 0);
}

static void
fail(struct dial *d, int fd, int error)
{
	struct err e;

	if (fd >= 0)
		close(fd);
	errno = error;
	err_sys(&e, "connect");
	d->done(d, NULL, e.text);
}

static void
on_connected(evutil_socket_t fd, short what, void *arg)
{
	struct dial *d = arg;
	struct local_adopt socket = d->socket;
	int error = ETIMEDOUT;
	socklen_t n = sizeof(error);

	d->links->w->hooks->enter(d->links->w);
	d->connecting = false;
	if ((what & EV_WRITE) != 0 && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &n) != 0)
		error = errno;
	if (error != 0)
		fail(d, fd, error);
	else
		d->done(d, &socket, NULL);
}

static void
connect_to(struct dial *d, const struct evutil_addrinfo *to)
{
	int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0 || (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS)) {
		fail(d, fd, errno);
		return;
	}
	d->connecting = true;
	d->socket = (struct local_adopt){ .fd = fd };
	local_adopt_address(&d->socket, to->ai_addr);
	await(d, fd, on_connected, d->timeout_ms > 0 ? d->timeout_ms : CONNECT_MS);
}

static const struct evutil_addrinfo *
next_address(struct dial *d, const struct evutil_addrinfo *to)
{
	d->addresses = 1;
	for (const struct evutil_addrinfo *a = to->ai_next; a != NULL; a = a->ai_next)
		d->addresses++;
	for (unsigned i = d->attempts++ % d->addresses; i > 0 && to->ai_next != NULL; i--)
		to = to->ai_next;
	return (to);
}

static void
on_resolved(int error, struct evutil_addrinfo *found, void *arg)
{
	struct dial_lookup *lookup = arg;
	struct dial *d = lookup->dial;

	LIST_REMOVE(lookup, entry);
	free(lookup);
	if (d != NULL) {
		d->links->w->hooks->enter(d->links->w);
		d->lookup = NULL;
		if (error != 0 || found == NULL)
			d->done(d, NULL, evutil_gai_strerror(error));
		else
			connect_to(d, next_address(d, found));
	}
	if (found != NULL)
		evutil_freeaddrinfo(found);
}

static void
on_due(evutil_socket_t fd, short what, void *arg)
{
	const struct evutil_addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct dial *d = arg;
	char port[8];

	(void)fd;
	(void)what;
	d->links->w->hooks->enter(d->links->w);
	if (d->links->w->stopping || (d->wanted != NULL && !d->wanted(d)))
		return;
	if ((d->lookup = malloc(sizeof(*d->lookup))) == NULL) {
		d->done(d, NULL, "no memory");
		return;
	}
	d->lookup->dial = d;
	LIST_INSERT_HEAD(&d->links->lookups, d->lookup, entry);
	snprintf(port, sizeof(port), "%u", d->port);
	evdns_getaddrinfo(d->links->dns, d->host, port, &hints, on_resolved, d->lookup);
}

void
dial_start(struct dial *d, struct links *all, const char *host, uint16_t port, int64_t delay_ms)
{
	dial_cancel(d);
	d->links = all;
	d->port = port;
	str_terminate(d->host, sizeof(d->host), str_of(host));
	await(d, -1, on_due, delay_ms);
}

void
dial_cancel(struct dial *d)
{
	if (d->links != NULL)
		event_del(&d->ev);
	if (d->lookup != NULL)
		d->lookup->dial = NULL;
	if (d->connecting)
		close(d->socket.fd);
	d->lookup = NULL;
	d->connecting = false;
}

void
dial_free_lookups(struct links *all)
{
	for (struct dial_lookup *l = LIST_FIRST(&all->lookups), *next; l != NULL; l = next) {
		next = LIST_NEXT(l, entry);
		free(l);
	}
}

int64_t
dial_retry_ms(int64_t failures, bool backoff)
{
	int64_t ms = RETRY_MS;

	for (int64_t i = 1; backoff && i < failures && ms < BACKOFF_MAX_MS; i++)
		ms *= 2;
	return (ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS);
}

bool
dial_reports(const struct options *o, int64_t failures, bool reconnecting)
{
	int64_t every = reconnecting ? o->reconnect_error_reports : o->connect_error_reports;

	return (failures == 1 || (every > 0 && failures % every == 0));
}
