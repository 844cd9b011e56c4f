/* Sockets in: accepted in batches, handed to the worker with the fewest connections. */
#include "config.h"

#include <sys/socket.h>

#include <errno.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include "common/base/log.h"
#include "natsd-front/base/peer_uid.h"
#include "natsd-front/base/fd_reserve.h"
#include "natsd-front/client/client.h"
#include "natsd-front/conn/move.h"
#include "natsd-front/leaf/leaves.h"
#include "natsd-front/process/front.h"
#include "natsd-front/mqtt/mqtt.h"

#define ACCEPT_BATCH 64
#define MANY_WORKERS 8
#define ACCEPT_RETRY_FIRST_MS 10
#define ACCEPT_RETRY_MOST_MS 1000
#define CID_BLOCK 4096u /* connection ids that the supervisor is told ahead of their use */

/* Told ahead, so that a new life of the front goes on above whatever this one gave out. */
static uint64_t
next_cid(struct front *f)
{
	uint64_t cid = ++f->shared->last_cid;
	struct ctl_cid told;

	if (cid > f->cid_told) {
		f->cid_told = cid + CID_BLOCK;
		told.highest = f->cid_told;
		ctl_send_cid(f->ctl, &told, NULL);
	}
	return (cid);
}

/* Raft, the gateways and all output of natsd-js pass ROUTE_WORKER.  Where it is one of many, it gets no clients. */
static bool
is_kept_for_links(const struct front *f, unsigned worker)
{
	const struct options *o = &f->settings->o;

	return (worker == ROUTE_WORKER && f->shared->nworkers >= MANY_WORKERS &&
	    (o->cluster_port != 0 || o->gateway_port != 0));
}

static unsigned
least_loaded(const struct front *f)
{
	unsigned i, best = 0;
	uint32_t n, least = UINT32_MAX;

	for (i = 0; i < f->shared->nworkers; i++) {
		n = atomic_load_explicit(&f->shared->pub[i].conns, memory_order_relaxed);
		if (n < least && !is_kept_for_links(f, i)) {
			least = n;
			best = i;
		}
	}
	return (best);
}

static bool
is_one_too_many(const struct front *f)
{
	int64_t max = f->settings->max_conns, clients = 0;

	for (unsigned i = 0; i < f->shared->nworkers; i++)
		clients += front_clients(f, i);
	return (max < 0 || (max > 0 && clients >= max));
}

static void
hand_over(struct front *f, enum listener_id id, int fd, const struct sockaddr_storage *ss)
{
	struct local_adopt a = { .kind = &client_kind, .fd = fd, .refuse = is_one_too_many(f),
		.cid = next_cid(f), .listener = (uint8_t)id };
	unsigned to = least_loaded(f);

	if (id == LISTENER_UNIX && peer_uid(fd, &a.uid) != 0) {
		log_error("Unable to read the uid of a local client: %s", strerror(errno));
		close(fd);
		return;
	}
	if (id == LISTENER_MQTT)
		a.kind = &mqtt_kind;
	if (id == LISTENER_LEAF) {
		a.kind = &leaf_kind;
		a.refuse = false;
	}
	local_adopt_address(&a, (const struct sockaddr *)ss);
	if (id == LISTENER_ROUTE || id == LISTENER_GATEWAY) { /* not counted among the connections */
		if (!local_say(&f->threads[ROUTE_WORKER].link, LOCAL_ADOPT, &a, sizeof(a)))
			close(fd);
		return;
	}
	atomic_fetch_add_explicit(&f->shared->pub[to].conns, 1, memory_order_relaxed);
	if (!local_say(&f->threads[to].link, LOCAL_ADOPT, &a, sizeof(a))) {
		atomic_fetch_sub(&f->shared->pub[to].conns, 1);
		close(fd);
	}
}

void
accept_moved(struct front *f, unsigned from, const struct local_move *m)
{
	atomic_fetch_add(&f->shared->pub[m->to].conns, 1);
	atomic_fetch_sub(&f->shared->pub[from].conns, 1);
	if (!f->stopping && f->retire.step != RETIRE_INPUT && local_say(&f->threads[m->to].link, LOCAL_MOVE, m, sizeof(*m)))
		return;
	atomic_fetch_sub(&f->shared->pub[m->to].conns, 1);
	conn_move_drop(m);
	settings_release(m->settings);
}

static void
accept_later(struct front *f, enum listener_id id, int error)
{
	struct timeval tv;
	char again[SELDOM_TEXT];

	f->retry_ms = f->retry_ms == 0 ? ACCEPT_RETRY_FIRST_MS : f->retry_ms * 2;
	if (f->retry_ms > ACCEPT_RETRY_MOST_MS)
		f->retry_ms = ACCEPT_RETRY_MOST_MS;
	if (seldom_tell(&f->accept_failed, again))
		log_error("Temporary Client Accept Error(%s), sleeping %lldms%s", strerror(error),
		    (long long)f->retry_ms, again);
	event_del(f->accept_events[id]);
	tv.tv_sec = f->retry_ms / 1000;
	tv.tv_usec = f->retry_ms % 1000 * 1000;
	event_add(f->retry_event, &tv);
}

/* 1: one was accepted; 0: none now; -1: later. */
static int
accept_one(struct front *f, enum listener_id id)
{
	struct sockaddr_storage ss = { .ss_family = AF_UNSPEC };
	socklen_t n = sizeof(ss);
	int fd = reserve_accept(f->listen_fds[id], (struct sockaddr *)&ss, &n,
	    RESERVE_CLIENTS(f->shared->nworkers));

	if (fd >= 0) {
		f->retry_ms = 0;
		hand_over(f, id, fd, &ss);
		return (1);
	}
	switch (errno) {
	case EAGAIN:
		return (0);
	case EINTR:
	case ECONNABORTED:
		return (1);
	default: /* no descriptors, no memory: it may last */
		accept_later(f, id, errno);
		return (-1);
	}
}

static void
on_listener(evutil_socket_t fd, short what, void *arg)
{
	struct front *f = arg;
	enum listener_id id = 0;
	unsigned i;

	(void)what;
	while (f->listen_fds[id] != fd)
		id++;
	for (i = 0; i < ACCEPT_BATCH && accept_one(f, id) == 1; i++)
		continue;
	front_flush(f);
}

void
accept_watch(struct front *f)
{
	for (size_t i = 0; i < LISTENER_COUNT; i++) {
		if (f->accept_events[i] == NULL)
			continue;
		if (f->retire.step != RETIRE_NOT)
			event_del(f->accept_events[i]);
		else if (event_add(f->accept_events[i], NULL) != 0)
			accept_later(f, (enum listener_id)i, errno);
	}
}

static void
on_retry(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	accept_watch(arg);
}

#ifdef TCP_USER_TIMEOUT
void
accept_settings(struct front *f)
{
	const struct settings *s = f->settings;
	int64_t times = s->o.ping_max < 0 ? 1 : s->o.ping_max < INT32_MAX ? s->o.ping_max + 1 : INT32_MAX;
	int64_t ms = s->o.ping_interval < 0 ? 0 : s->o.ping_interval / NS_PER_MS;
	unsigned most = ms < INT32_MAX / times ? (unsigned)(ms * times) : INT32_MAX;

	/* Accepted sockets inherit it; 0, or a failure: the kernel's own patience. */
	for (size_t i = 0; i < LISTENER_TCP_COUNT; i++)
		if (f->listen_fds[i] >= 0)
			setsockopt(f->listen_fds[i], IPPROTO_TCP, TCP_USER_TIMEOUT, &most,
			    sizeof(most));
}
#else
void
accept_settings(struct front *f)
{
	(void)f;
}
#endif

int
accept_begin(struct front *f, struct err *e)
{
	if (f->accepting || f->listen_fds[LISTENER_CLIENT] < 0 || f->lame != LAME_NOT || f->stopping)
		return (0);
	if ((f->retry_event = event_new(f->base, -1, 0, on_retry, f)) == NULL)
		return (err_set(e, "no event for the listener"));
	for (size_t i = 0; i < LISTENER_COUNT; i++) {
		if (f->listen_fds[i] < 0)
			continue;
		f->accept_events[i] =
		    event_new(f->base, f->listen_fds[i], EV_READ | EV_PERSIST, on_listener, f);
		if (f->accept_events[i] == NULL)
			return (err_set(e, "no event for the listener"));
	}
	accept_watch(f);
	accept_settings(f);
	f->accepting = true;
	status_set_listening(f->status, true);
	return (0);
}

void
accept_end(struct front *f)
{
	f->accepting = false;
	status_set_listening(f->status, false);
	if (f->retry_event != NULL)
		event_free(f->retry_event);
	f->retry_event = NULL;
	for (size_t i = 0; i < LISTENER_COUNT; i++) {
		if (f->accept_events[i] != NULL)
			event_free(f->accept_events[i]);
		if (f->listen_fds[i] >= 0)
			close(f->listen_fds[i]);
		f->accept_events[i] = NULL;
		f->listen_fds[i] = -1;
	}
}
