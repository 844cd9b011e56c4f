#include "config.h"

#include <sys/socket.h>

#include <arpa/inet.h>
#include <errno.h>
#include <unistd.h>

#include "natsd-front/link/dial.h"

#define CONNECT_MS 1000
#define HOLD_POLL_MS 10
#define STAPLES_POLL_MS 20
#define RETRY_MS 1000
#define BACKOFF_MAX_MS 30000
/* Last-resort timeout for a name lookup; the resolver has shorter ones of its own. */
#define LOOKUP_NS (120 * NS_PER_S)

static void try_next(struct dial *, int error);

/*
 * Runs the next step, but only inside a turn.  Starting a turn applies reloads, which can cancel or
 * free the dial.  So the event is re-activated first, and fires again only if the dial survives.
 */
static void
on_event(evutil_socket_t fd, short what, void *arg)
{
	struct dial *d = arg;
	struct worker *w = d->links->w;

	(void)fd;
	if (w->in_turn) {
		d->next_step(d, what);
		return;
	}
	event_active(&d->ev, what, 0);
	w->hooks->enter(w);
}

static void
await(struct dial *d, int fd, void (*step)(struct dial *, short), int64_t ms)
{
	struct timeval tv = { .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 };

	d->next_step = step;
	event_assign(&d->ev, d->links->w->base, fd, fd < 0 ? 0 : EV_WRITE, on_event, d);
	if (event_add(&d->ev, &tv) != 0)
		event_active(&d->ev, EV_TIMEOUT, 0);
}

static void
finish(struct dial *d, const struct local_adopt *socket, const char *why)
{
	buf_free(&d->untried);
	d->done(d, socket, why);
}

/* ---- the addresses, one after another ---- */

static void on_connected(struct dial *, short);

static void
after_hold(struct dial *d, short what)
{
	(void)what;
	on_connected(d, EV_WRITE);
}

/*
 * connect(2) has finished or timed out.  While the front prepares to be replaced, it takes no new
 * connection, so the socket waits in case the restart is cancelled.
 */
static void
on_connected(struct dial *d, short what)
{
	struct local_adopt socket = d->socket;
	int error = ETIMEDOUT, fd = socket.fd;
	socklen_t n = sizeof(error);

	if ((what & EV_WRITE) != 0 && d->links->w->retire.step != RETIRE_NOT) {
		await(d, -1, after_hold, HOLD_POLL_MS);
		return;
	}
	d->connecting = false;
	if ((what & EV_WRITE) != 0 && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &n) != 0)
		error = errno;
	if (error == 0) {
		finish(d, &socket, NULL);
		return;
	}
	close(fd);
	try_next(d, error);
}

static int64_t
timeout_ms(const struct dial *d)
{
	return (d->timeout_ms > 0 ? d->timeout_ms : CONNECT_MS);
}

/* Takes over `fd` and waits for it to connect, or closes it if `error` is set.  Returns `error`. */
static int
await_connection(struct dial *d, int fd, int error)
{
	if (error != 0 && fd >= 0)
		close(fd);
	if (error != 0)
		return (error);
	d->connecting = true;
	d->socket.fd = fd;
	await(d, fd, on_connected, timeout_ms(d));
	return (0);
}

static void
stop_asking(struct dial *d)
{
	if (d->token != 0)
		id_table_remove(&links_control(d->links)->asking, d->token);
	d->token = 0;
}

static void
on_unanswered(struct dial *d, short what)
{
	(void)what;
	stop_asking(d);
	try_next(d, ETIMEDOUT);
}

static int
ask_supervisor(struct dial *d, const uint8_t *address)
{
	struct local_dial ask = { .token = ++links_control(d->links)->last_id, .port = d->port };

	if (id_table_put(&links_control(d->links)->asking, ask.token, d) != 0)
		return (ENOMEM);
	d->token = ask.token;
	memcpy(ask.address, address, sizeof(ask.address));
	worker_say_main(d->links->w, LOCAL_DIAL_ASK, &ask, sizeof(ask));
	await(d, -1, on_unanswered, timeout_ms(d));
	return (0);
}

void
dial_take_socket(struct links *all, const struct local_dial *m)
{
	struct dial *d = id_table_get(&links_control(all)->asking, m->token);

	if (d == NULL) {
		close(m->fd);
		return;
	}
	stop_asking(d);
	event_del(&d->ev);
	if (await_connection(d, m->fd, m->error) != 0)
		try_next(d, m->error);
}

/* Returns 0 if the connection is under way, or else the error number. */
static int
connect_to(struct dial *d, const uint8_t *address)
{
	union lookup_address to;
	int fd, error;

	(void)lookup_address_decode(&to, address, d->port);
	d->socket = (struct local_adopt){ .fd = -1 };
	local_adopt_address(&d->socket, &to.any);
	if (links_control(d->links)->may_not_connect)
		return (ask_supervisor(d, address));
	fd = lookup_address_connect(address, d->port, &error);
	return (await_connection(d, fd, error));
}

/*
 * Removes a random address from d->untried.  A fixed order could run in step with the rotation of
 * URLs or of DNS answers, and always pick the same address.
 */
static void
take_random(struct dial *d, uint8_t out[LOOKUP_ADDRESS_BYTES])
{
	size_t i = worker_random(d->links->w, (uint32_t)(d->untried.len / LOOKUP_ADDRESS_BYTES));
	uint8_t *chosen = d->untried.data + i * LOOKUP_ADDRESS_BYTES;

	memcpy(out, chosen, LOOKUP_ADDRESS_BYTES);
	d->untried.len -= LOOKUP_ADDRESS_BYTES;
	memmove(chosen, d->untried.data + d->untried.len, LOOKUP_ADDRESS_BYTES);
}

/*
 * Starts connecting to one of the untried addresses.  If none is left, the attempt fails with the
 * last errno, which is `error` at first.
 */
static void
try_next(struct dial *d, int error)
{
	struct err e;

	while (d->untried.len > 0) {
		take_random(d, d->address);
		if ((error = connect_to(d, d->address)) == 0)
			return;
	}
	errno = error;
	err_sys(&e, "connect");
	finish(d, NULL, e.text);
}

static void
keep_addresses(struct dial *d, struct str addresses)
{
	d->addresses = (unsigned)(addresses.n / LOOKUP_ADDRESS_BYTES);
	d->untried = BUF_INIT(addresses.n);
	(void)buf_add_str(&d->untried, addresses);
}

/* ---- resolving the host name ---- */

static void
after_lookup(struct dial *d, short what)
{
	struct err failure = d->lookup_failure;
	bool is_needless = false;

	(void)what;
	if (d->resolved != NULL && d->untried.len > 0) {
		d->resolved(d);
		is_needless = d->untried.len == 0;
	}
	if (failure.text[0] != '\0' || is_needless)
		finish(d, NULL, is_needless ? NULL : failure.text);
	else
		try_next(d, ENOMEM);
}

/*
 * Stores the result of the name lookup.  The lookup may complete outside a turn, so the next step
 * is left to an event.
 */
static void
on_resolved(void *arg, const struct lookup_result *r)
{
	struct dial *d = arg;

	d->lookup = NULL;
	err_set(&d->lookup_failure, "%s", r->failure != NULL ? r->failure : "");
	if (r->failure == NULL)
		keep_addresses(d, r->data);
	await(d, -1, after_lookup, 0);
}

static bool
parse_address(const char *host, uint8_t out[LOOKUP_ADDRESS_BYTES])
{
	union lookup_address a = { .v6 = { .sin6_family = AF_INET6 } };

	if (inet_pton(AF_INET6, host, &a.v6.sin6_addr) == 1)
		return (lookup_address_encode(out, &a.any));
	a.v4 = (struct sockaddr_in){ .sin_family = AF_INET };
	return (inet_pton(AF_INET, host, &a.v4.sin_addr) == 1 && lookup_address_encode(out, &a.any));
}

static void
on_due(struct dial *d, short what)
{
	const struct lookup_request rq = { .type = LOOKUP_HOST, .text = str_of(d->host),
		.timeout_ns = LOOKUP_NS, .done = on_resolved, .arg = d };
	uint8_t address[LOOKUP_ADDRESS_BYTES];
	struct err e;

	(void)what;
	if (d->links->w->stopping || (d->wanted != NULL && !d->wanted(d)))
		return;
	if (d->links->w->shared->lacks_staples) {
		await(d, -1, on_due, STAPLES_POLL_MS);
	} else if (parse_address(d->host, address)) {
		keep_addresses(d, (struct str){ (const char *)address, sizeof(address) });
		try_next(d, ENOMEM);
	} else if ((d->lookup = lookup_start(links_control(d->links)->hosts, &rq, &e)) == NULL) {
		finish(d, NULL, e.text);
	}
}

/* ---- attempts ---- */

void
dial_start(struct dial *d, struct links *all, const struct server_url *to, int64_t delay_ms)
{
	dial_cancel(d);
	d->links = all;
	d->port = to->port;
	(void)server_url_host(to, d->host);
	await(d, -1, on_due, delay_ms);
}

void
dial_cancel(struct dial *d)
{
	if (d->links != NULL)
		event_del(&d->ev);
	lookup_cancel(d->lookup);
	stop_asking(d);
	buf_free(&d->untried);
	if (d->connecting)
		close(d->socket.fd);
	d->lookup = NULL;
	d->connecting = false;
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
