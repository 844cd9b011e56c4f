#include "config.h"

#include <sys/socket.h>
#include <sys/uio.h>

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/array.h"
#include "natsd-front/base/unsent.h"
#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/pending_links.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/auth/grants.h"
#include "natsd-front/conn/opening.h"
#include "natsd-front/conn/throttle.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/conn/conn_s2.h"

#define DISCARD_BUFFERS 16 /* of unread input, at most, when a connection is closed */

int
conn_io_init(struct io_room *io)
{
	*io = (struct io_room){ .read_buf = malloc(WORKER_JOIN_BYTES + WORKER_READ_BYTES) };
	io->s2_plain = io->s2_packed = BUF_INIT(INT32_MAX);
	return (io->read_buf == NULL ? -1 : 0);
}

void
conn_io_free(struct io_room *io)
{
	free(io->read_buf);
	conn_tls_room_free(io->tls);
	buf_free(&io->s2_plain);
	buf_free(&io->s2_packed);
}

/* ---- lists ---- */

void
conn_list_add(struct conn_list *list, struct conn *c)
{
	assert(c->at == NULL);
	c->next = list->head;
	c->at = &list->head;
	if (c->next != NULL)
		c->next->at = &c->next;
	list->head = c;
}

void
conn_list_remove(struct conn *c)
{
	if (c->at == NULL)
		return;
	*c->at = c->next;
	if (c->next != NULL)
		c->next->at = c->at;
	c->next = NULL;
	c->at = NULL;
}

/* ---- names ---- */

void
conn_ip(const struct conn *c, char *out)
{
	if (inet_ntop(c->family, c->addr, out, CONN_IP_MAX) == NULL)
		out[0] = '\0';
}

void
conn_client_ip(const struct conn *c, char *out)
{
	if (c->proxied == NULL)
		conn_ip(c, out);
	else if (inet_ntop(c->proxied->family, c->proxied->addr, out, CONN_IP_MAX) == NULL)
		out[0] = '\0';
}

uint16_t
conn_client_port(const struct conn *c)
{
	return (c->proxied == NULL ? c->port : c->proxied->port);
}

static bool
has_line(const struct conn *c, enum log_level level)
{
	if (level == LOG_LVL_TRACE && (c->flags & CONN_TRACED) == 0)
		return (log_traces_all());
	return (log_wants(level));
}

void
conn_log_bytes(const struct conn *c, enum log_level level, struct str text)
{
	static const char *const id_names[LISTENER_COUNT] = { "cid", "wid", "mid", "rid", "lid",
		"gid", "cid" };
	const char *label = c->labels != NULL && c->labels->text != NULL ? c->labels->text : "";
	const char *forwarded = conn_ws_forwarded_for(c);
	char via[CONN_IP_MAX] = "", ip[CONN_IP_MAX], line[LOG_TEXT_MAX];
	size_t n, left;
	int head;

	if (!has_line(c, level))
		return;
	if (c->listener == LISTENER_UNIX)
		snprintf(ip, sizeof(ip), "uid");
	else
		conn_ip(c, ip);
	if (forwarded != NULL)
		snprintf(via, sizeof(via), strchr(forwarded, ':') != NULL ? "[%s]/" : "%s/", forwarded);
	head = snprintf(line, sizeof(line),
	    c->family == AF_INET6 ? "%s[%s]:%u - %s%s:%llu%s - " : "%s%s:%u - %s%s:%llu%s - ", via, ip,
	    c->listener == LISTENER_UNIX ? c->uid : c->port, id_names[c->listener],
	    c->ws != NULL && c->listener != LISTENER_WEBSOCKET ? "_ws" : "",
	    (unsigned long long)c->cid, label);
	if (head < 0)
		return;
	n = (size_t)head < sizeof(line) ? (size_t)head : sizeof(line) - 1;
	left = sizeof(line) - n;
	memcpy(line + n, text.p, text.n < left ? text.n : left);
	log_bytes(level, line, n + (text.n < left ? text.n : left));
}

void
conn_log(const struct conn *c, enum log_level level, const char *fmt, ...)
{
	char text[LOG_TEXT_MAX / 2];
	va_list ap;

	if (!has_line(c, level))
		return;
	va_start(ap, fmt);
	/* Many callers share the format "%s". */
	if (log_format(level, __builtin_return_address(0), text, sizeof(text), fmt, ap))
		conn_log_bytes(c, level, str_of(text));
	va_end(ap);
}

void
conn_log_seldom(const struct conn *c, enum log_level level, const char *fmt, ...)
{
	struct worker *w = c->worker;
	uint32_t place = c->account->id;
	char text[LOG_TEXT_MAX / 4];
	va_list ap;

	for (const char *p = fmt; *p != '\0'; p++)
		place = place * 31 + (unsigned char)*p;
	if (!log_wants(level) || !shared_may_log(&w->shared->seldom_logged_ns[place % SHARED_SELDOM],
	    w->now.ns, NS_PER_S))
		return;
	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	conn_log(c, level, "%s%s%s", text, (c->flags & CONN_LABELLED) != 0 ? " - Account:" : "",
	    (c->flags & CONN_LABELLED) != 0 ? c->account->name : "");
}

/* ---- begin ---- */

static void
conn_on_event(evutil_socket_t fd, short what, void *arg)
{
	struct conn *c = arg;

	(void)fd;
	c->worker->hooks->enter(c->worker);
	c->worker->worked = true;
	if (what & EV_WRITE) {
		worker_publish(c->worker);
		conn_flush(c);
	}
	if ((what & EV_READ) && c->state == CONN_OPEN)
		conn_input(c);
	else if ((what & EV_READ) && c->state == CONN_OPENING)
		opening_input(c);
}

/* Sockets are never edge-triggered: kqueue keeps the mode of a filter that is deleted and added in one turn. */
void
conn_arm(struct conn *c)
{
	bool is_heard = (c->flags & CONN_RETIRING) == 0 || c->link != NULL;
	bool reads = (c->state == CONN_OPEN && c->paused == 0 && is_heard) ||
	    (c->state == CONN_OPENING && opening_reads(c));
	bool writes = c->waits_write && conn_unwritten(c);
	short want = (short)(EV_PERSIST | (reads ? EV_READ : 0) | (writes ? EV_WRITE : 0));

	if (event_initialized(&c->ev)) {
		if (event_get_events(&c->ev) == want && event_pending(&c->ev, want, NULL) != 0)
			return;
		event_del(&c->ev);
	}
	event_assign(&c->ev, c->worker->base, c->fd, want, conn_on_event, c);
	if (want != EV_PERSIST && event_add(&c->ev, NULL) != 0)
		conn_no_memory(c, REASON_READ_ERROR, "its events");
}

static struct conn *
conn_alloc(struct worker *w, const struct local_adopt *a)
{
	struct conn *c = pool_get(w->conn_pool);

	if (c == NULL)
		return (NULL);
	memset(c, 0, sizeof(*c));
	c->kind = a->kind;
	c->listener = a->listener;
	c->worker = w;
	c->cid = a->cid;
	c->fd = a->fd;
	c->flags = CONN_VERBOSE | CONN_PEDANTIC | CONN_ECHO;
	c->state = CONN_OPEN;
	c->family = a->family;
	c->port = a->port;
	c->uid = a->uid;
	memcpy(c->addr, a->addr, sizeof(c->addr));
	c->started = w->now;
	c->start_wall_ns = c->last_wall_ns = wall_now().ns;
	parser_init(&c->parser, c->kind->verbs, w->settings->max_control_line);
	c->parser.connect_max = w->settings->max_connect_line;
	return (c);
}

struct conn *
conn_adopt_server(struct worker *w, const struct local_adopt *a)
{
	struct conn *c = conn_alloc(w, a);
	int one = 1;

	if (c == NULL)
		return (NULL);
	c->handle = slots_add(&w->server_conns, c);
	if (c->handle.life == 0) {
		pool_put(w->conn_pool, c);
		return (NULL);
	}
	c->flags = CONN_SERVER;
	c->account = w->shared->accounts.global;
	setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	return (c);
}

static struct conn *
conn_new(struct worker *w, const struct local_adopt *a)
{
	struct conn *c = conn_alloc(w, a);

	if (c == NULL)
		return (NULL);
	c->handle = slots_add(&w->conns, c);
	if (c->handle.life == 0) {
		pool_put(w->conn_pool, c);
		return (NULL);
	}
	if (auth_begin(c) != 0) {
		auth_end(c);
		slots_remove(&w->conns, c->handle);
		pool_put(w->conn_pool, c);
		return (NULL);
	}
	return (c);
}

void
conn_adopt(struct worker *w, const struct local_adopt *a)
{
	struct conn *c = conn_new(w, a);
	int one = 1;

	if (c == NULL) {
		log_error("no memory for a connection, cid:%llu", (unsigned long long)a->cid);
		close(a->fd);
		atomic_fetch_sub(&w->shared->pub[w->index].conns, 1);
		return;
	}
	setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	opening_begin(c, a->refuse);
	if (a->listener == LISTENER_LEAF)
		pending_links_add(c);
	conn_arm(c);
	conn_set_timer(c);
}

struct conn *
conn_adopt_inherited(struct worker *w, const struct local_adopt *a)
{
	struct conn *c = conn_new(w, a);

	if (c == NULL) {
		close(a->fd);
		return (NULL);
	}
	atomic_fetch_add(&w->shared->pub[w->index].conns, 1);
	return (c);
}

struct conn *
conn_adopt_dialled(struct worker *w, const struct local_adopt *a)
{
	struct conn *c = conn_adopt_inherited(w, a);
	int one = 1;

	if (c == NULL)
		return (NULL);
	setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	auth_free(c);
	c->parser.connect_only = false;
	c->flags |= CONN_DIALLED;
	conn_arm(c);
	return (c);
}

/* ---- end ---- */

void
conn_close(struct conn *c, enum reason reason)
{
	if (c->state == CONN_CLOSING)
		return;
	c->state = CONN_CLOSING;
	c->reason = (uint8_t)reason;
	c->flags &= ~(uint32_t)CONN_HOLDS_OUTPUT;
	conn_log(c, LOG_LVL_DEBUG, "%s connection closed: %s", c->kind->name, reason_text(reason));
	conn_list_remove(c);
	conn_list_add(&c->worker->closing, c);
}

void
conn_no_memory(struct conn *c, enum reason reason, const char *what)
{
	if (c->state == CONN_CLOSING)
		return;
	conn_log(c, LOG_LVL_ERROR, "no memory for %s", what);
	conn_close(c, reason);
}

static void
conn_free_labels(struct conn *c)
{
	if (c->labels == NULL)
		return;
	free(c->labels->name);
	free(c->labels->lang);
	free(c->labels->version);
	free(c->labels->client_id);
	free(c->labels->text);
	free(c->labels);
	c->labels = NULL;
}

/* Input to a closed socket makes the kernel drop its unsent output, so loop/retire.c closes this one later. */
static bool
keeps_socket(struct conn *c)
{
	struct retirement *r = &c->worker->retire;

	if (!r->clients_closed || r->look_at.ns == 0 || unsent_bytes(c->fd) == 0 ||
	    ARRAY_RESERVE(r->sockets, r->sockets_size, r->nsockets + 1) != 0)
		return (false);
	r->sockets[r->nsockets++] = c->fd;
	return (true);
}

/* A single call takes what has arrived, and cannot keep up with a peer that goes on sending. */
static void
discard_input(struct conn *c)
{
	struct iovec parts[DISCARD_BUFFERS];

	for (size_t i = 0; i < DISCARD_BUFFERS; i++)
		parts[i] = (struct iovec){ c->worker->io.read_buf, WORKER_READ_BYTES };
	(void)recvmsg(c->fd, &(struct msghdr){ .msg_iov = parts, .msg_iovlen = DISCARD_BUFFERS }, MSG_DONTWAIT);
}

/* Unread input would turn the close into a reset, which can overtake the -ERR.  So the FIN is sent first, and that input is discarded. */
static void
conn_hang_up(struct conn *c)
{
	enum reason r = (enum reason)c->reason;

	if (r != REASON_CLIENT_CLOSED && r != REASON_READ_ERROR && r != REASON_WRITE_ERROR) {
		conn_tls_hang_up(c);
		shutdown(c->fd, SHUT_WR);
		discard_input(c);
	} else if ((c->flags & CONN_TLS_OVER) != 0) {
		conn_tls_hang_up(c);
	}
	if (!keeps_socket(c))
		close(c->fd);
}

static void
conn_destroy(struct conn *c)
{
	struct worker *w = c->worker;

	assert((c->flags & CONN_DIRTY) == 0);
	conn_list_remove(c);
	wheel_stop(w->wheel, &c->timer);
	event_del(&c->ev);
	pending_links_remove(c);
	opening_end(c);
	conn_hang_up(c);
	conn_ws_free(c);
	conn_s2_free(c);
	tls_free(c->tls, w->mem.blobs);
	tls_free(c->tunnel, w->mem.blobs);
	free(c->proxied);
	if (c->held != NULL)
		blob_drop(w->mem.blobs, c->held);
	out_drop(&c->out, &w->mem);
	conn_free_labels(c);
	auth_free(c);
	grants_free(c->grants);
	pool_put(w->conn_pool, c);
}

void
conn_free(struct conn *c)
{
	conn_destroy(c);
}

/* Off the books: nobody finds it any more.  Its memory stays while it lingers. */
static void
conn_unregister(struct conn *c)
{
	struct worker *w = c->worker;

	opening_end(c);
	conn_note_backlog(c);
	if ((c->flags & CONN_SERVER) != 0) {
		c->kind->end(c);
		slots_remove(&w->server_conns, c->handle);
		return;
	}
	if (conn_awaits_upgrade(c))
		w->not_upgraded--;
	else
		w->hooks->conn_closed(c);
	c->kind->end(c);
	trace_this(c, false);
	throttle_end(c);
	auth_end(c);
	slots_remove(&w->conns, c->handle);
	atomic_fetch_sub(&w->shared->pub[w->index].conns, 1);
}

static void
conn_linger_or_destroy(struct conn *c)
{
	struct worker *w = c->worker;

	conn_ws_closing(c);
	if (reason_flushes(c->reason) && conn_unwritten(c) && !c->waits_write)
		conn_flush(c);
	if (reason_flushes(c->reason) && c->reason != REASON_WRITE_ERROR && conn_unwritten(c)) {
		c->flags |= CONN_LINGER;
		c->waits_write = true;
		c->ping_at = c->due_at = (struct mono){ 0 };
		conn_list_remove(c);
		conn_list_add(&w->lingering, c);
		conn_arm(c);
		conn_set_timer(c);
		return;
	}
	conn_destroy(c);
}

void
conn_end_turn(struct worker *w)
{
	struct conn *c;

	while ((c = w->closing.head) != NULL) {
		conn_list_remove(c);
		if ((c->flags & CONN_LINGER) != 0) {
			conn_destroy(c);
			continue;
		}
		conn_unregister(c);
		/* Other servers are told once of all that end together. */
		if (w->dirty.head != NULL && (w->closing.head == NULL || (c->flags & CONN_DIRTY) != 0 ||
		    (w->closing.head->flags & CONN_LINGER) != 0)) {
			worker_publish(w);
			conn_flush_dirty(w);
		}
		conn_linger_or_destroy(c);
	}
}

bool
conn_close_random(struct worker *w, void (*end)(struct conn *))
{
	uint32_t from, i;
	struct conn *c;

	if (w->conns.used == 0)
		return (false);
	from = worker_random(w, w->conns.size);
	for (i = 0; i < w->conns.size; i++) {
		c = slots_at(&w->conns, (from + i) % w->conns.size);
		if (c == NULL || c->state == CONN_CLOSING)
			continue;
		end(c);
		if (c->state == CONN_CLOSING)
			return (true);
	}
	return (false);
}

void
conn_close_all(struct worker *w, enum reason reason)
{
	uint32_t i;

	for (i = 0; i < w->conns.size; i++)
		if (slots_at(&w->conns, i) != NULL)
			conn_close(slots_at(&w->conns, i), reason);
}

/* ---- its timer ---- */

void
conn_set_timer(struct conn *c)
{
	struct mono when = c->state == CONN_OPENING ? opening_until(c) : c->ping_at;
	struct mono wake = throttle_wake(c);

	if (c->due_at.ns != 0 && (when.ns == 0 || mono_before(c->due_at, when)))
		when = c->due_at;
	if (c->write_by.ns != 0 && (when.ns == 0 || mono_before(c->write_by, when)))
		when = c->write_by;
	if (wake.ns != 0 && (when.ns == 0 || mono_before(wake, when)))
		when = wake;
	if (when.ns == 0)
		wheel_stop(c->worker->wheel, &c->timer);
	else
		wheel_set(c->worker->wheel, &c->timer, when);
}

void
conn_on_timer(struct wheel_timer *t, void *worker)
{
	struct conn *c = (struct conn *)((char *)t - offsetof(struct conn, timer));
	struct worker *w = worker;

	if (c->write_by.ns != 0 && !mono_before(w->now, c->write_by))
		conn_write_late(c);
	if (c->state == CONN_OPENING && !mono_before(w->now, opening_until(c)))
		opening_late(c);
	if (c->state != CONN_CLOSING && c->due_at.ns != 0 && !mono_before(w->now, c->due_at))
		auth_late(c);
	if ((c->state == CONN_OPEN || c->state == CONN_AUTHENTICATING) &&
	    !mono_before(w->now, c->ping_at))
		c->kind->ping_due(c);
	if (c->state != CONN_CLOSING)
		throttle_on_timer(c);
	if (c->state != CONN_CLOSING || (c->flags & CONN_LINGER) != 0)
		conn_set_timer(c);
}
