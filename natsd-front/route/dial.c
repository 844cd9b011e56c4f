/* The addresses that this server dials: configured ones for ever, discovered ones until they fail. */
#include "config.h"

#include <sys/socket.h>
#include <errno.h>
#include <event2/dns.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/route/route.h"

#define CONNECT_MS 1000
#define RETRY_MS 1000
#define BACKOFF_MAX_MS 30000
#define JITTER_MS 100u /* so that two servers that dial each other do not collide again */
#define DIALS_MAX 1024 /* beyond these, introductions are ignored */

enum dial_state {
	DIAL_WAITING, /* for its timer */
	DIAL_RESOLVING,
	DIAL_CONNECTING,
	DIAL_ROUTED,
	DIAL_SPARE, /* the address is our own, or that of a server that has another route */
};

struct dial {
	struct dial *next;
	struct cluster *cluster;
	struct server_url url;
	enum dial_state state;
	struct event ev;
	struct local_adopt socket; /* DIAL_CONNECTING */
	struct route *route;	   /* DIAL_ROUTED */
	int64_t failures;	   /* in a row */
	unsigned attempts, addresses;
	bool configured;
	bool removed; /* by a reload; it is freed when its attempt or its route ends */
	char id[ROUTE_ID_MAX]; /* of the server last seen there */
};

static void on_due(evutil_socket_t, short, void *);

static void
await(struct dial *d, int fd, event_callback_fn fn, int64_t ms)
{
	struct timeval tv = { .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 };

	event_assign(&d->ev, d->cluster->w->base, fd, fd < 0 ? 0 : EV_WRITE, fn, d);
	if (event_add(&d->ev, &tv) != 0)
		event_active(&d->ev, EV_TIMEOUT, 0);
}

static void
schedule(struct dial *d, int64_t ms)
{
	d->state = DIAL_WAITING;
	await(d, -1, on_due, ms + worker_random(d->cluster->w, JITTER_MS));
}

static void
dial_free(struct dial *d)
{
	struct dial **at = &d->cluster->dials;

	while (*at != d)
		at = &(*at)->next;
	*at = d->next;
	event_del(&d->ev);
	if (d->state == DIAL_CONNECTING)
		close(d->socket.fd);
	explicit_bzero(&d->url, sizeof(d->url));
	free(d);
}

static void
retry(struct dial *d)
{
	const struct options *o = &d->cluster->w->settings->o;
	int64_t ms = RETRY_MS;

	for (int64_t i = 0; o->cluster_connect_backoff && i < d->failures && ms < BACKOFF_MAX_MS; i++)
		ms *= 2;
	d->failures++;
	d->removed |= !d->configured && d->failures > o->cluster_connect_retries;
	schedule(d, ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS);
}

static void
failed(struct dial *d, const char *why)
{
	const struct options *o = &d->cluster->w->settings->o;
	int64_t every = d->id[0] != '\0' ? o->reconnect_error_reports : o->connect_error_reports;
	char address[ROUTE_ADDRESS_MAX];

	if (d->failures == 0 || (every > 0 && (d->failures + 1) % every == 0))
		log_error("Error trying to connect to route (attempt %lld): %s: %s",
		    (long long)d->failures + 1,
		    route_address(address, str_of(d->url.host), d->url.port), why);
	retry(d);
}

static void
failed_with(struct dial *d, int error)
{
	struct err e;

	errno = error;
	err_sys(&e, "connect");
	failed(d, e.text);
}

static void
on_connected(evutil_socket_t fd, short what, void *arg)
{
	struct dial *d = arg;
	char address[ROUTE_ADDRESS_MAX];
	int error = ETIMEDOUT;
	socklen_t n = sizeof(error);

	d->cluster->w->hooks->enter(d->cluster->w);
	if ((what & EV_WRITE) != 0 && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &n) != 0)
		error = errno;
	if (d->removed) {
		dial_free(d);
	} else if (error != 0) {
		close(fd);
		failed_with(d, error);
	} else if ((d->route = route_new(d->cluster, &d->socket)) == NULL) {
		retry(d);
	} else {
		d->state = DIAL_ROUTED;
		d->route->dial = d;
		conn_log(d->route->conn, LOG_LVL_INFO, "Route connection created (%s)",
		    route_address(address, str_of(d->url.host), d->url.port));
		route_send_connect(d->route, &d->url);
		route_send_info(d->route);
	}
}

static void
connect_to(struct dial *d, const struct evutil_addrinfo *to)
{
	int fd = socket(to->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0 || (connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS)) {
		failed_with(d, errno);
		if (fd >= 0)
			close(fd);
		return;
	}
	d->state = DIAL_CONNECTING;
	d->socket = (struct local_adopt){ .fd = fd };
	local_adopt_address(&d->socket, to->ai_addr);
	await(d, fd, on_connected, CONNECT_MS);
}

/* Attempts take the addresses of a name in turn. */
static void
on_resolved(int error, struct evutil_addrinfo *all, void *arg)
{
	struct dial *d = arg;
	const struct evutil_addrinfo *to = all;

	if (error != 0 || all == NULL) {
		failed(d, evutil_gai_strerror(error));
		return;
	}
	d->addresses = 1;
	for (const struct evutil_addrinfo *a = all->ai_next; a != NULL; a = a->ai_next)
		d->addresses++;
	for (unsigned i = d->attempts++ % d->addresses; i > 0 && to->ai_next != NULL; i--)
		to = to->ai_next;
	connect_to(d, to);
	evutil_freeaddrinfo(all);
}

static bool
is_own_id(const struct cluster *cl, struct str id)
{
	return (str_eq(id, str_of(cl->w->settings->o.server_id)));
}

/* One name may stand for this server and for others; it is tried until there is some route. */
static bool
is_spare(const struct dial *d)
{
	if (is_own_id(d->cluster, str_of(d->id)))
		return (d->addresses == 1 || d->cluster->registered != NULL);
	return (cluster_find(d->cluster, str_of(d->id)) != NULL);
}

static void
on_due(evutil_socket_t fd, short what, void *arg)
{
	const struct evutil_addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct dial *d = arg;
	char port[8];

	(void)fd;
	(void)what;
	if (d->removed || d->cluster->w->stopping) {
		dial_free(d);
	} else if (is_spare(d)) {
		d->state = DIAL_SPARE;
	} else {
		d->state = DIAL_RESOLVING;
		snprintf(port, sizeof(port), "%u", d->url.port);
		evdns_getaddrinfo(d->cluster->dns, d->url.host, port, &hints, on_resolved, d);
	}
}

static void
dial_new(struct cluster *cl, const struct server_url *url, struct str id)
{
	struct dial *d = calloc(1, sizeof(*d));

	if (d == NULL) {
		log_error("No memory for a route to %s", url->host);
		return;
	}
	*d = (struct dial){ .next = cl->dials, .cluster = cl, .url = *url, .configured = id.n == 0 };
	str_terminate(d->id, sizeof(d->id), id);
	cl->dials = d;
	schedule(d, 0);
}

void
dials_discover(struct cluster *cl, struct str id, const struct server_url *url)
{
	unsigned n = 0;

	if (id.n == 0 || is_own_id(cl, id) || cluster_find(cl, id) != NULL)
		return;
	for (const struct dial *d = cl->dials; d != NULL; d = d->next, n++)
		if (!d->removed && !d->configured && str_eq(str_of(d->id), id))
			return;
	if (n < DIALS_MAX)
		dial_new(cl, url, id);
}

/* A route that ends at once counts as a failure, unless it lost against a duplicate, which the
 * other end closes without a word. */
static void
redial(struct dial *d, const struct route *r)
{
	bool lasted = mono_diff_ns(d->cluster->w->now, r->conn->started) > RETRY_MS * NS_PER_MS;
	bool may_be_duplicate = r->conn->reason == REASON_DUPLICATE_ROUTE ||
	    (r->outlet != NULL && r->conn->reason != REASON_PARSE_ERROR);

	d->route = NULL;
	if (r->id[0] != '\0')
		memcpy(d->id, r->id, sizeof(d->id));
	if (!may_be_duplicate) {
		retry(d);
		return;
	}
	d->failures = 0;
	schedule(d, lasted ? 0 : RETRY_MS);
}

void
dials_route_ended(struct route *r)
{
	if (r->dial != NULL)
		redial(r->dial, r);
	for (struct dial *d = r->cluster->dials; d != NULL; d = d->next)
		if (d->state == DIAL_SPARE && !is_spare(d))
			schedule(d, 0);
}

static void
keep_or_add(struct cluster *cl, const struct server_url *url)
{
	for (struct dial *d = cl->dials; d != NULL; d = d->next)
		if (d->configured && memcmp(&d->url, url, sizeof(*url)) == 0) {
			d->removed = false;
			return;
		}
	dial_new(cl, url, STR(""));
}

void
dials_configure(struct cluster *cl)
{
	struct server_url url;

	for (struct dial *d = cl->dials; d != NULL; d = d->next)
		d->removed |= d->configured;
	for (struct str rest = str_of(cl->w->settings->o.cluster_routes); rest.n > 0;)
		if (server_url_parse(str_cut(&rest, '\n'), &url, NULL) == 0)
			keep_or_add(cl, &url);
	for (struct dial *d = cl->dials; d != NULL; d = d->next)
		if (d->removed && d->state == DIAL_ROUTED)
			conn_close(d->route->conn, REASON_ROUTE_REMOVED);
		else if (d->removed && d->state == DIAL_SPARE)
			schedule(d, 0);
}

bool
dials_reach(const struct cluster *cl, const struct route *r, bool configured_only)
{
	for (const struct dial *d = cl->dials; d != NULL; d = d->next)
		if ((d->configured || !configured_only) && (d->route == r || strcmp(d->id, r->id) == 0))
			return (true);
	return (false);
}

void
dials_free(struct cluster *cl)
{
	for (struct dial *d = cl->dials, *next; d != NULL; d = next) {
		next = d->next;
		dial_free(d);
	}
}
