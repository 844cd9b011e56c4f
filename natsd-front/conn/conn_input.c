#include "config.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "natsd-front/conn/auth.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/conn_ws.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/conn/conn_s2.h"

#define DECODES_PER_TURN 16 /* bounds what one read of compressed frames costs a turn */
#define STREAMING_READ_BYTES BLOB_HUGE

static size_t
feed(struct conn *c, const uint8_t *p, size_t n, enum parser_end *end)
{
	if (c->kind->feed != NULL)
		return (c->kind->feed(c, p, n, end));
	return (parser_feed(&c->parser, c->kind->ops, c, p, n, end));
}

static size_t
wants(const struct conn *c)
{
	return (c->kind->feed != NULL ? c->wants : parser_wants(&c->parser));
}

static size_t
held_bytes(const struct conn *c)
{
	return (c->held_end - c->held_at);
}

static void
held_drop(struct conn *c)
{
	if (c->held != NULL)
		blob_drop(c->worker->mem.blobs, c->held);
	c->held = NULL;
	c->held_at = c->held_end = 0;
}

/* Keeps n bytes that stand in the shared buffer, with room for the whole operation in work. */
static int
held_keep(struct conn *c, const uint8_t *p, size_t n)
{
	size_t want = wants(c);

	assert(c->held == NULL);
	c->held = blob_new(c->worker->mem.blobs, want > n ? want : n);
	if (c->held == NULL)
		return (-1);
	memcpy(c->held->data, p, n);
	c->held_at = 0;
	c->held_end = n;
	return (0);
}

/* Room for `want` more bytes behind what is held. */
static int
held_grow(struct conn *c, size_t want)
{
	size_t n = held_bytes(c);
	struct blob *b;

	if (c->held->size - c->held_end >= want)
		return (0);
	b = blob_new(c->worker->mem.blobs, n + want);
	if (b == NULL)
		return (-1);
	memcpy(b->data, c->held->data + c->held_at, n);
	blob_drop(c->worker->mem.blobs, c->held);
	c->held = b;
	c->held_at = 0;
	c->held_end = n;
	return (0);
}

struct str
conn_held(const struct conn *c)
{
	return (c->held == NULL ? STR_NONE
				: (struct str){ (const char *)c->held->data + c->held_at, held_bytes(c) });
}

uint8_t *
conn_held_room(struct conn *c, size_t n)
{
	if (c->held == NULL) {
		c->held = blob_new(c->worker->mem.blobs, n);
		c->held_at = c->held_end = 0;
	} else if (held_grow(c, n) != 0) {
		return (NULL);
	}
	return (c->held == NULL ? NULL : c->held->data + c->held_end);
}

void
conn_held_add(struct conn *c, size_t n)
{
	c->held_end += n;
	if (held_bytes(c) == 0)
		held_drop(c);
}

void
conn_held_skip(struct conn *c, size_t n)
{
	c->held_at += n;
	if (held_bytes(c) == 0)
		held_drop(c);
}

int
conn_held_append(struct conn *c, struct str more)
{
	size_t have = held_bytes(c), room = more.n;
	uint8_t *to;

	if (more.n == 0)
		return (0);
	/* A new blob has room for the whole operation in work, or else doubles, so that no byte is moved often. */
	if (c->held != NULL && c->held->size - c->held_end < more.n)
		room += wants(c) > have ? wants(c) - have : have;
	if ((to = conn_held_room(c, room)) == NULL)
		return (-1);
	memcpy(to, more.p, more.n);
	conn_held_add(c, more.n);
	return (0);
}

static void
held_append(struct conn *c, struct str more)
{
	if (conn_held_append(c, more) != 0)
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
}

bool
conn_input_in_order(struct conn *c)
{
	struct worker *w = c->worker;

	w->hooks->drain(w);
	if (w->awaited == NULL)
		return (true);
	conn_pause(c, CONN_PAUSE_ORDER, (struct mono){ 0 });
	return (false);
}

/* Input was just read, behind `old` bytes.  False: it has to be held. */
static bool
input_may_parse(struct conn *c, size_t old)
{
	c->worker->feed_old = old;
	return (conn_input_in_order(c));
}

/* Closes a connection whose peer has ended TLS or its WebSocket, once its input is used up. */
static void
input_check_end(struct conn *c)
{
	if (c->ws != NULL && c->at == NULL)
		conn_ws_check_end(c);
	if ((c->flags & CONN_TLS_OVER) != 0 && c->at == NULL)
		conn_close(c, REASON_CLIENT_CLOSED);
}

/* first: the first byte of a read.  False: the connection is closing. */
static bool
input_check_first(struct conn *c, uint8_t first)
{
	if (held_bytes(c) == 0 && c->parser.connect_only && c->kind->feed == NULL &&
	    c->link == NULL && parser_is_fresh(&c->parser))
		auth_first(c, first);
	return (c->state != CONN_CLOSING);
}

/* n: the result of a read. */
static bool
input_arrived(struct conn *c, ssize_t n)
{
	c->flags &= ~(uint32_t)CONN_FENCED;
	if (n > 0)
		c->last_read = (uint32_t)n;
	else if (n == 0)
		conn_close(c, REASON_CLIENT_CLOSED);
	else if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
		conn_close(c, REASON_READ_ERROR);
	return (n > 0);
}

static void
input_after(struct conn *c, enum parser_end end)
{
	/* What it was paused for may be over already. */
	if (end == PARSER_PAUSED && c->paused == 0 && c->state == CONN_OPEN && c->at == NULL)
		conn_list_add(&c->worker->resume, c);
}

/* Parses n bytes that stand in the shared buffer; the rest is kept. */
static void
input_parse_shared(struct conn *c, const uint8_t *p, size_t n)
{
	enum parser_end end;
	size_t used;

	c->worker->feeding = NULL;
	used = feed(c, p, n, &end);
	if (c->state == CONN_CLOSING)
		return;
	if (used < n && held_keep(c, p + used, n - used) != 0) {
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
		return;
	}
	input_after(c, end);
}

static void
input_parse_held(struct conn *c)
{
	enum parser_end end;
	struct blob *b = c->held;

	if (b == NULL)
		return;
	c->worker->feeding = b;
	c->held_at += feed(c, b->data + c->held_at, held_bytes(c), &end);
	c->worker->feeding = NULL;
	if (c->state == CONN_CLOSING)
		return;
	if (c->held_at == c->held_end)
		held_drop(c);
	input_after(c, end);
}

static bool
is_large(const struct conn *c)
{
	return (held_bytes(c) > WORKER_JOIN_BYTES || wants(c) > WORKER_JOIN_BYTES);
}

/* A busy route or gateway carries the messages of many clients, so it gets larger reads. */
static bool
is_streaming(const struct conn *c)
{
	return ((c->flags & CONN_SERVER) != 0 && c->last_read >= WORKER_READ_BYTES && c->in_msgs != 0);
}

/* Reads straight into a blob, which the receivers of its messages can share. */
static void
input_read_held(struct conn *c)
{
	size_t want = wants(c), have = held_bytes(c);
	ssize_t n;

	if (is_large(c))
		want = want > have ? want - have : have;
	else
		want = STREAMING_READ_BYTES - have;
	if (conn_held_room(c, want) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
		return;
	}
	n = read(c->fd, c->held->data + c->held_end, want);
	conn_held_add(c, input_arrived(c, n) ? (size_t)n : 0);
	if (n > 0 && input_may_parse(c, have))
		input_parse_held(c);
}

static void
input_read_shared(struct conn *c)
{
	uint8_t *buf = c->worker->io.read_buf;
	size_t have = held_bytes(c);
	ssize_t n = read(c->fd, buf + have, WORKER_READ_BYTES);

	if (!input_arrived(c, n) || !input_check_first(c, buf[have]))
		return;
	if (have != 0)
		memcpy(buf, c->held->data + c->held_at, have);
	held_drop(c);
	if (input_may_parse(c, have))
		input_parse_shared(c, buf, have + (size_t)n);
	else if (held_keep(c, buf, have + (size_t)n) != 0)
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
}

/* ---- TLS, S2 and WebSocket: one read, decoded to where its payload is wanted ---- */

static size_t
decode(struct conn *c, uint8_t *to, size_t n)
{
	struct str part;

	if (c->ws != NULL)
		return (conn_ws_open(c, to, n));
	if (c->s2 == NULL)
		return (conn_tls_open(c, to, n));
	part = conn_s2_take(c, n);
	memcpy(to, part.p, part.n);
	return (part.n);
}

/* The rest of a large operation, and nothing behind it. */
static void
open_large(struct conn *c)
{
	size_t want = wants(c), have = held_bytes(c);

	want = want > have ? want - have : have;
	if (conn_held_room(c, want) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "what it sends");
		return;
	}
	conn_held_add(c, decode(c, c->held->data + c->held_end, want));
	if (c->state == CONN_OPEN)
		input_parse_held(c);
}

/* Decodes without parsing: the connection was paused in the midst of this read. */
static void
open_for_later(struct conn *c)
{
	uint8_t *buf = c->worker->io.read_buf;

	held_append(c, (struct str){ (const char *)buf, conn_tls_open(c, buf, WORKER_READ_BYTES) });
}

static void
open_shared(struct conn *c)
{
	struct worker *w = c->worker;
	size_t have = held_bytes(c), n;

	n = decode(c, w->io.read_buf + have, WORKER_READ_BYTES);
	if (n == 0 || c->state != CONN_OPEN || !input_check_first(c, w->io.read_buf[have]))
		return;
	if (have != 0)
		memcpy(w->io.read_buf, c->held->data + c->held_at, have);
	held_drop(c);
	input_parse_shared(c, w->io.read_buf, have + n);
}

static void
input_read_tls(struct conn *c)
{
	ssize_t n = conn_tls_read(c);

	if (!input_arrived(c, n))
		return;
	input_may_parse(c, held_bytes(c));
	while (c->state != CONN_CLOSING && c->state != CONN_OPENING && tls_holds(c->tls) &&
	    (c->flags & CONN_TLS_OVER) == 0) {
		if (c->s2 != NULL) /* plain bytes behind the INFO that began compression */
			conn_close(c, REASON_PROTOCOL);
		else if (c->paused != 0 || c->at != NULL)
			open_for_later(c);
		else if (is_large(c))
			open_large(c);
		else
			open_shared(c);
	}
	input_check_end(c);
}

static bool
holds_frames(struct conn *c)
{
	if (c->ws == NULL)
		return (conn_s2_has_input(c));
	if (c->s2 != NULL && !conn_ws_holds(c) && conn_s2_has_input(c))
		conn_ws_feed(c, conn_s2_take(c, SIZE_MAX));
	return (conn_ws_holds(c));
}

/* Frames stay undecoded while the connection is paused, since they may be compressed. */
static void
open_frames(struct conn *c)
{
	for (unsigned i = 0; c->at == NULL && holds_frames(c); i++) {
		if (i == DECODES_PER_TURN)
			conn_list_add(&c->worker->resume, c);
		else if (is_large(c))
			open_large(c);
		else
			open_shared(c);
	}
	if (c->ws != NULL)
		conn_ws_keep(c);
}

static void
input_read_frames(struct conn *c)
{
	ssize_t n = c->s2 != NULL ? conn_s2_read(c) : conn_ws_read(c);

	if (!input_arrived(c, n))
		return;
	conn_input_in_order(c);
	open_frames(c);
	input_check_end(c);
}

void
conn_input_resume(struct conn *c)
{
	input_parse_held(c);
	if (c->ws != NULL || c->s2 != NULL)
		open_frames(c);
	input_check_end(c);
}

/* False: the connection waits in a list, and what it holds goes first when its turn comes. */
static bool
input_may_go_on(struct conn *c)
{
	if (c->at != NULL)
		return (false);
	if (c->worker->congested)
		conn_pause(c, CONN_PAUSE_RING, (struct mono){ 0 });
	else if (c->worker->awaited != NULL)
		conn_pause(c, CONN_PAUSE_ORDER, (struct mono){ 0 });
	else
		return (true);
	return (false);
}

static void
input_read(struct conn *c)
{
	if (c->ws != NULL || c->s2 != NULL)
		input_read_frames(c);
	else if (c->tls != NULL)
		input_read_tls(c);
	else if (is_large(c) || is_streaming(c))
		input_read_held(c);
	else
		input_read_shared(c);
}

void
conn_input(struct conn *c)
{
	if (input_may_go_on(c))
		input_read(c);
}

void
conn_input_now(struct conn *c)
{
	assert(c->at == NULL && c->state == CONN_OPEN);
	input_read(c);
	(void)conn_input_in_order(c);
}
