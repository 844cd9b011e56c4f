#include "config.h"

#include "natsd-front/conn/move.h"

#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/conn_s2.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/conn/trace.h"
#include "natsd-front/tls/tls.h"

void
conn_move(struct conn *c, unsigned to)
{
	conn_pause(c, CONN_PAUSE_SESSION, (struct mono){ 0 });
	if (c->state == CONN_CLOSING)
		return;
	c->moves_to = (uint16_t)to;
	conn_list_remove(c);
	conn_list_add(&c->worker->moving, c);
}

static bool
is_route(const struct conn *c)
{
	return ((c->flags & CONN_SERVER) != 0);
}

static struct slots *
slots_for(struct worker *w, const struct conn *c)
{
	return (is_route(c) ? &w->server_conns : &w->conns);
}

/* Moves the connection into *copy, and frees `c`.  The copy refers to no memory of this worker,
 * except for reference-counted buffers (blobs). */
static void
detach(struct conn *c, struct conn *copy)
{
	struct worker *w = c->worker;

	conn_list_remove(c);
	wheel_stop(w->wheel, &c->timer);
	event_del(&c->ev);
	if (!is_route(c))
		auth_end(c);
	auth_free(c);
	out_drop(&c->out, &w->mem);
	conn_ws_detach(c);
	slots_remove(slots_for(w, c), c->handle);
	*copy = *c;
	copy->ev = (struct event){ .ev_base = NULL };
	copy->worker = NULL;
	copy->permit = NULL;
	copy->paused = 0;
	pool_put(w->conn_pool, c);
}

static void
lose(struct worker *w, const struct local_move *m)
{
	log_error("no memory for a connection, cid:%llu", (unsigned long long)m->conn->cid);
	if (!is_route(m->conn))
		atomic_fetch_sub(&w->shared->pub[w->index].conns, 1);
	conn_move_drop(m);
}

static void
send_one(struct conn *c)
{
	struct worker *w = c->worker;
	struct local_move m = { .to = c->moves_to, .conn = malloc(sizeof(*c)), .settings = w->settings };

	if (m.conn == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its move to another worker");
		return;
	}
	w->shared->moves_begun++;
	detach(c, m.conn);
	(void)settings_hold(m.settings);
	if (is_route(m.conn)) {
		m.conn->kind->departs(w, &m);
	} else if (!local_say(&w->main, LOCAL_MOVE, &m, sizeof(m))) {
		lose(w, &m);
		settings_release(m.settings);
	}
}

void
conn_send_moving(struct worker *w)
{
	while (w->moving.head != NULL) {
		if (conn_unwritten(w->moving.head))
			conn_close(w->moving.head, REASON_WRITE_ERROR);
		else
			send_one(w->moving.head);
	}
	link_flush(&w->main);
}

void
conn_move_drop(const struct local_move *m)
{
	struct conn *c = m->conn;

	close(c->fd);
	trace_this(c, false);
	conn_ws_free(c);
	conn_s2_free(c);
	tls_free(c->tls, NULL);
	free(c->proxied);
	if (c->held != NULL)
		blob_drop(NULL, c->held);
	free(c);
}

static void
open_again(struct conn *c)
{
	if (auth_begin(c) != 0 || !conn_ws_attach(c))
		conn_no_memory(c, REASON_READ_ERROR, "its move to another worker");
	else
		c->kind->opened(c);
}

struct conn *
conn_arrive(struct worker *w, const struct local_move *m)
{
	struct conn *c = pool_get(w->conn_pool);
	struct handle handle = c != NULL ? slots_add(slots_for(w, m->conn), c) : HANDLE_NONE;

	w->shared->moves_ended++;
	if (handle.life == 0) {
		if (c != NULL)
			pool_put(w->conn_pool, c);
		lose(w, m);
		return (NULL);
	}
	*c = *m->conn;
	free(m->conn);
	c->worker = w;
	c->handle = handle;
	conn_arm(c);
	if (!is_route(c))
		open_again(c);
	/* The moved connection is not read until this worker has handled the older messages from
	 * the other workers. */
	conn_pause(c, CONN_PAUSE_ORDER, (struct mono){ 0 });
	conn_set_timer(c);
	return (c);
}
