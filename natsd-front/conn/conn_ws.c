#include "config.h"

#include "natsd-front/conn/conn_ws.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-front/base/http_request.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/conn/conn_input.h"
#include "natsd-front/conn/conn_s2.h"
#include "natsd-front/conn/conn_tls.h"
#include "natsd-front/conn/pending_links.h"
#include "natsd-front/image/members.h"
#include "natsd-front/tls/detach.h"
#include "natsd-front/tls/tls.h"
#include "natsd-front/websocket/reader.h"

#define READ_BYTES (TLS_READ_BYTES + TLS_RECORD_BYTES) /* all plaintext of one TLS read */
/* most output copied or compressed at a time */
#define BATCH_BYTES ((size_t)256 << 10)
/* bytes of payload that fit a 16-bit frame length, even if compression enlarges them */
#define SHORT_FRAME (60 << 10)
#define COMPRESS_ABOVE 64u
#define PONGS_MAX 4096u /* bytes of queued pongs; beyond that only the latest ping is answered */

struct conn_ws_room {
	struct ws_codec codec;
	struct buf plain, deflated, frames, masked;
	uint8_t in[READ_BYTES];
};

enum close_frame { CLOSE_NOT_DUE, CLOSE_DUE, CLOSE_SENT };

struct conn_ws MEMBERS(
	KEPT(struct ws_reader reader, ws_input)
	/* frames not yet decoded; points into the worker's read buffer, or into `kept` */
	KEPT(struct str input, ws_input.frames)
	DERIVED(char *kept)
	/* how the input has ended; WS_EVENT_NONE while frames may follow */
	KEPT(enum ws_event end, ws_input.end)

	KEPT(size_t framed, ws.framed) /* bytes at the front of c->out that are ready for the wire */
	KEPT(bool masks, ws.unmasked) /* we mask our frames, as the WebSocket client */
	KEPT(struct buf pongs, ws.pongs)
	/* state of our close frame, whose payload is in reader.control */
	TRANSIENT(enum close_frame close)

	KEPT(char *cookies[WS_COOKIES], ws.jwt_cookie)
	KEPT(char *forwarded_for, ws.forwarded_for)
);

static struct conn_ws_room *
room_of(struct worker *w)
{
	if (w->ws_room == NULL && (w->ws_room = calloc(1, sizeof(*w->ws_room))) != NULL)
		w->ws_room->plain = w->ws_room->deflated = w->ws_room->frames = w->ws_room->masked =
		    BUF_INIT(2 * BATCH_BYTES);
	return (w->ws_room);
}

void
conn_ws_room_free(struct conn_ws_room *room)
{
	if (room == NULL)
		return;
	ws_codec_free(&room->codec);
	buf_free(&room->plain);
	buf_free(&room->deflated);
	buf_free(&room->frames);
	buf_free(&room->masked);
	free(room);
}

/* Reads the socket, and points *plain at the input, decrypted if need be.  Returns the result of
 * read(2).  Under TLS, *plain may be empty although bytes were read. */
static ssize_t
read_plain(struct conn *c, struct str *plain)
{
	struct conn_ws_room *room = room_of(c->worker);
	ssize_t n;

	if (room == NULL)
		return (-1);
	n = c->tls != NULL ? conn_tls_read(c) : read(c->fd, room->in, sizeof(room->in));
	if (n > 0)
		*plain = (struct str){ (const char *)room->in,
			c->tls != NULL ? conn_tls_open(c, room->in, sizeof(room->in)) : (size_t)n };
	return (n);
}

/* ---- the upgrade ---- */

void
conn_ws_receive(struct conn *c)
{
	struct str more = STR_NONE;
	ssize_t n = read_plain(c, &more);
	uint8_t *to;

	if (n == 0 || (c->flags & CONN_TLS_OVER) != 0)
		conn_close(c, REASON_CLIENT_CLOSED);
	else if (n < 0 && errno != EAGAIN && errno != EINTR)
		conn_close(c, REASON_READ_ERROR);
	if (more.n == 0)
		return;
	if ((to = conn_held_room(c, more.n)) == NULL) {
		conn_no_memory(c, REASON_READ_ERROR, "its upgrade request");
		return;
	}
	memcpy(to, more.p, more.n);
	conn_held_add(c, more.n);
}

static bool
copy_text(char **to, struct str text)
{
	return (text.n == 0 || (*to = strndup(text.p, text.n)) != NULL);
}

static bool
begin_framing(struct conn *c, const struct ws_upgrade *u)
{
	struct conn_ws_room *room = room_of(c->worker);

	if (room == NULL || (c->ws = malloc(sizeof(*c->ws))) == NULL)
		return (false);
	c->worker->not_upgraded -= c->listener == LISTENER_WEBSOCKET;
	*c->ws = (struct conn_ws){ .reader = { .codec = &room->codec, .mode = u->mode },
		.framed = c->out.pending, .pongs = BUF_INIT(PONGS_MAX) };
	for (size_t i = 0; i < WS_COOKIES; i++)
		if (!copy_text(&c->ws->cookies[i], u->cookies[i]))
			return (false);
	return (copy_text(&c->ws->forwarded_for, u->forwarded_for));
}

/* Answers the HTTP upgrade request in `held`.  `end` is the length of its header, or 0 if that is
 * incomplete.  Returns NULL, or the reason to close the connection. */
static const char *
answer(struct conn *c, struct str held, size_t end, struct ws_upgrade *u)
{
	struct buf response = BUF_INIT(WS_RESPONSE_MAX);
	const char *why = "request too large";

	if ((end == 0 ? held.n : end) > WS_REQUEST_MAX)
		ws_refusal(&response, "431 Request Header Fields Too Large");
	else
		why = ws_upgrade((struct str){ held.p, end == 0 ? held.n : end },
		    &c->worker->settings->o, u, &response);
	if (why == NULL && end < held.n)
		why = "client sent data before handshake is complete";
	else if (response.len > 0)
		conn_put(c, response.data, response.len);
	buf_free(&response);
	if (why == NULL && u->path == WS_PATH_LEAF && c->worker->settings->o.leaf_port == 0)
		why = "Not configured to accept leaf node connections";
	return (why);
}

bool
conn_ws_upgrade(struct conn *c, size_t seen)
{
	struct str held = conn_held(c);
	struct ws_upgrade u;
	const char *why;
	size_t end;

	if (held.n == seen || c->state == CONN_CLOSING)
		return (false);
	end = http_head_end(held, seen);
	if (end == 0 && held.n <= WS_REQUEST_MAX && !http_first_line_bad(held, seen, &why))
		return (false);
	if ((why = answer(c, held, end, &u)) != NULL) {
		conn_log(c, LOG_LVL_ERROR, "websocket handshake error: %s", why);
		conn_close(c, REASON_PROTOCOL);
	} else if (!begin_framing(c, &u)) {
		conn_no_memory(c, REASON_READ_ERROR, "its WebSocket");
	} else if (u.path == WS_PATH_MQTT) {
		c->kind = c->worker->hooks->mqtt_kind;
		c->listener = LISTENER_MQTT;
	} else if (u.path == WS_PATH_LEAF) {
		c->kind = c->worker->hooks->leaf_kind;
		c->listener = LISTENER_LEAF;
		parser_init(&c->parser, c->kind->verbs, c->parser.line_max);
		c->parser.connect_max = c->worker->settings->max_connect_line;
		pending_links_add(c);
	}
	conn_held_skip(c, held.n);
	return (c->state != CONN_CLOSING);
}

void
conn_ws_begin_client(struct conn *c, struct ws_mode mode, struct str frames)
{
	struct ws_upgrade reading = { .mode = { .deflate = mode.deflate, .unmasked = true } };

	if (!begin_framing(c, &reading)) {
		conn_no_memory(c, REASON_READ_ERROR, "its WebSocket");
		return;
	}
	c->ws->masks = !mode.unmasked;
	c->ws->input = frames;
	conn_ws_keep(c);
}

void
conn_ws_detach(struct conn *c)
{
	if (c->ws != NULL)
		c->ws->reader.codec = NULL;
}

bool
conn_ws_attach(struct conn *c)
{
	if (c->ws == NULL)
		return (true);
	if (room_of(c->worker) == NULL)
		return (false);
	c->ws->reader.codec = &c->worker->ws_room->codec;
	return (true);
}

bool
conn_ws_deflates(const struct conn *c)
{
	return (c->ws != NULL && c->ws->reader.mode.deflate);
}

const char *
conn_ws_cookie(const struct conn *c, enum ws_cookie which)
{
	return (c->ws == NULL ? NULL : c->ws->cookies[which]);
}

const char *
conn_ws_forwarded_for(const struct conn *c)
{
	return (c->ws == NULL ? NULL : c->ws->forwarded_for);
}

/* ---- reading ---- */

ssize_t
conn_ws_read(struct conn *c)
{
	return (read_plain(c, &c->ws->input));
}

void
conn_ws_feed(struct conn *c, struct str frames)
{
	conn_ws_keep(c);
	c->ws->input = frames;
}

bool
conn_ws_holds(const struct conn *c)
{
	return (c->ws->end == WS_EVENT_NONE && (c->ws->input.n > 0 || c->ws->reader.has_output));
}

static void
queue_pong(struct conn *c)
{
	struct conn_ws *ws = c->ws;

	if (ws->pongs.len + WS_HEAD_MAX + WS_CONTROL_MAX > PONGS_MAX)
		ws->pongs.len = 0;
	if (ws_add_control(&ws->pongs, WS_PONG, &ws->reader.control) != 0)
		conn_no_memory(c, REASON_WRITE_ERROR, "its output");
	conn_mark_dirty(c);
}

static void
set_reader_limits(struct conn *c)
{
	struct ws_reader *r = &c->ws->reader;

	r->inflated_max = c->max_payload > 0 ? (uint64_t)c->max_payload : INT32_MAX;
	/* another server sends all its pending output as one WebSocket message */
	if (c->link != NULL && !c->parser.connect_only)
		r->inflated_max = INT32_MAX;
	r->is_resumable = c->kind->pack != NULL && (c->tls == NULL || tls_can_detach(c->tls));
}

size_t
conn_ws_open(struct conn *c, uint8_t *to, size_t n)
{
	struct conn_ws *ws = c->ws;
	struct ws_output out = { .room = n };

	out.p = to;
	set_reader_limits(c);
	while ((ws->end = ws_read(&ws->reader, &ws->input, &out)) == WS_EVENT_PING)
		queue_pong(c);
	return (n - out.room);
}

void
conn_ws_keep(struct conn *c)
{
	struct conn_ws *ws = c->ws;

	if (ws->input.n == 0 || ws->end != WS_EVENT_NONE) {
		free(ws->kept);
		ws->kept = NULL;
		ws->input = STR_NONE;
	} else if (ws->kept == NULL) {
		if ((ws->kept = malloc(ws->input.n)) == NULL)
			conn_no_memory(c, REASON_READ_ERROR, "what it sends");
		else
			ws->input.p = memcpy(ws->kept, ws->input.p, ws->input.n);
	}
}

void
conn_ws_check_end(struct conn *c)
{
	struct conn_ws *ws = c->ws;

	if (ws->end == WS_EVENT_NONE || c->state == CONN_CLOSING)
		return;
	ws->close = CLOSE_DUE;
	if (ws->end == WS_EVENT_CLOSE) {
		conn_close(c, REASON_CLIENT_CLOSED);
		return;
	}
	conn_log(c, LOG_LVL_ERROR, "read error: %.*s", ws->reader.control.n - 2,
	    ws->reader.control.data + 2);
	worker_publish(c->worker);
	conn_flush(c); /* now, since closing for a read error writes nothing */
	conn_close(c, REASON_READ_ERROR);
}

/* ---- writing ---- */

/* Bytes of output for the next frame.  They are limited because nats.go disconnects at a frame with
 * a 64-bit length above eight times max_payload. */
static size_t
next_bytes(const struct conn *c)
{
	size_t most = (size_t)(c->max_payload > SHORT_FRAME ? c->max_payload : SHORT_FRAME);

	return (c->out.pending < most ? c->out.pending : most);
}

/* Takes up to BATCH_BYTES from the start of c->out, and appends them to room->frames as WebSocket
 * frames.  Returns 0 or -1. */
static int
frame_copy(struct conn *c, struct conn_ws_room *room, bool compress)
{
	size_t most = c->ws->reader.mode.small_frames ? WS_SMALL_FRAME : SIZE_MAX;
	size_t n = next_bytes(c) < BATCH_BYTES ? next_bytes(c) : BATCH_BYTES;
	uint8_t *plain = buf_room(&room->plain, n);
	struct str data = { (const char *)plain, n };

	if (plain == NULL)
		return (-1);
	out_move(&c->out, &c->worker->mem, plain, n);
	room->deflated.len = 0;
	if (compress && ws_deflate(&room->codec, data, &room->deflated) != 0)
		return (-1);
	return (ws_add_data(&room->frames, compress ? buf_str(&room->deflated) : data, compress,
	    most));
}

static int
frame_data(struct conn *c, struct conn_ws_room *room)
{
	struct ws_mode mode = c->ws->reader.mode;
	size_t n = next_bytes(c);
	bool compress = mode.deflate && n > COMPRESS_ABOVE;

	if (compress || c->ws->masks || (mode.small_frames && n > WS_SMALL_FRAME))
		return (frame_copy(c, room, compress));
	c->ws->framed = n;
	return (ws_add_head(&room->frames, WS_FIN | WS_BINARY, n));
}

/* Puts the next WebSocket frames at the front of c->out: pending pongs, and then data or, if none
 * is left, a due close frame.  Returns 0, or -1 on error. */
static int
frame_next(struct conn *c)
{
	struct conn_ws_room *room = c->worker->ws_room;
	struct conn_ws *ws = c->ws;
	const struct buf *ready = ws->masks ? &room->masked : &room->frames;
	int rc = 0;

	room->frames.len = 0;
	if (ws->pongs.len > 0) {
		rc = buf_add_str(&room->frames, buf_str(&ws->pongs));
		buf_free(&ws->pongs);
	}
	if (c->out.pending > 0) {
		rc |= frame_data(c, room);
	} else if (ws->close == CLOSE_DUE) {
		ws->close = CLOSE_SENT;
		rc |= ws_add_control(&room->frames, WS_CLOSE, &ws->reader.control);
	}
	room->masked.len = 0;
	if (rc == 0 && ws->masks)
		rc = ws_add_masked(&room->masked, buf_str(&room->frames));
	if (rc != 0 || ready->len == 0)
		return (rc);
	ws->framed += ready->len;
	return (out_prepend(&c->out, &c->worker->mem, ready->data, ready->len));
}

ssize_t
conn_ws_write(struct conn *c)
{
	struct conn_ws *ws = c->ws;
	size_t before = c->out.pending, saved;
	ssize_t n;

	if (ws->framed == 0 && frame_next(c) != 0) {
		errno = ENOMEM;
		return (-1);
	}
	/* bytes that compression has saved */
	saved = before > c->out.pending ? before - c->out.pending : 0;
	if ((n = conn_write_raw(c, ws->framed)) < 0)
		return (-1);
	ws->framed -= (size_t)n;
	return (n + (ssize_t)saved);
}

bool
conn_ws_unwritten(const struct conn *c)
{
	return (c->ws->pongs.len > 0 || c->ws->close == CLOSE_DUE);
}

/* ---- closing ---- */

void
conn_ws_closing(struct conn *c)
{
	if (c->ws == NULL || c->ws->close != CLOSE_NOT_DUE)
		return;
	ws_close_for(&c->ws->reader.control, (enum reason)c->reason);
	c->ws->close = CLOSE_DUE;
}

void
conn_ws_forget(struct conn *c)
{
	if (c->ws == NULL)
		return;
	c->ws->framed = c->ws->pongs.len = 0;
	c->ws->close = CLOSE_SENT;
}

void
conn_ws_free(struct conn *c)
{
	struct conn_ws *ws = c->ws;

	if (ws == NULL)
		return;
	for (size_t i = 0; i < WS_COOKIES; i++) {
		if (ws->cookies[i] != NULL)
			explicit_bzero(ws->cookies[i], strlen(ws->cookies[i]));
		free(ws->cookies[i]);
	}
	ws_reader_end(&ws->reader);
	buf_free(&ws->pongs);
	free(ws->forwarded_for);
	free(ws->kept);
	free(ws);
}

/* ---- saving and restoring in a hand-over ---- */

void
conn_ws_pack(const struct conn *c, struct image_out *out)
{
	const struct conn_ws *ws = c->ws;

	if (ws == NULL)
		return;
	image_put_ws(out, &(struct image_ws){ .deflate = ws->reader.mode.deflate, .unmasked = ws->reader.mode.unmasked && !ws->masks,
	    .small_frames = ws->reader.mode.small_frames, .framed = ws->framed, .pongs = buf_str(&ws->pongs),
	    .forwarded_for = str_of(ws->forwarded_for), .jwt_cookie = str_of(ws->cookies[WS_COOKIE_JWT]),
	    .user_cookie = str_of(ws->cookies[WS_COOKIE_USER]), .pass_cookie = str_of(ws->cookies[WS_COOKIE_PASS]),
	    .token_cookie = str_of(ws->cookies[WS_COOKIE_TOKEN]) });
}

void
conn_ws_pack_input(const struct conn *c, struct image_out *out)
{
	const struct conn_ws *ws = c->ws;
	struct ws_position at;

	if (ws == NULL)
		return;
	if (ws->end != WS_EVENT_NONE) {
		image_put_ws_input(out, &(struct image_ws_input){ .end = ws->end == WS_EVENT_CLOSE ? IMAGE_WS_CLOSES : IMAGE_WS_BREAKS,
		    .control = { ws->reader.control.data, ws->reader.control.n } });
		return;
	}
	at = ws_reader_position(&ws->reader);
	image_put_ws_input(out, &(struct image_ws_input){ .in_message = at.in_message, .inflates = at.inflates, .head = at.head,
	    .control = at.control, .deflated = at.deflated, .done = at.done, .announced = at.announced, .inflated = at.inflated,
	    .frames = ws->input });
}

int
conn_ws_unpack(struct conn *c, const struct image_ws *r, struct err *e)
{
	bool is_client = (c->flags & CONN_DIALLED) != 0 && c->listener == LISTENER_LEAF;
	const struct ws_upgrade u = { .mode = { .deflate = r->deflate, .unmasked = r->unmasked || is_client, .small_frames = r->small_frames },
		.cookies = { [WS_COOKIE_JWT] = r->jwt_cookie, [WS_COOKIE_USER] = r->user_cookie, [WS_COOKIE_PASS] = r->pass_cookie,
		    [WS_COOKIE_TOKEN] = r->token_cookie },
		.forwarded_for = r->forwarded_for };
	size_t plain, fixed = conn_s2_fixed_output(c, &plain);

	if ((!is_client && !conn_awaits_upgrade(c)) || r->framed < plain || r->framed - plain > c->out.pending - fixed ||
	    r->pongs.n > PONGS_MAX)
		return (err_set(e, "it does not fit its connection"));
	if (!begin_framing(c, &u) || (r->pongs.n > 0 && buf_add_str(&c->ws->pongs, r->pongs) != 0))
		return (err_set(e, "no memory"));
	c->ws->framed = (size_t)r->framed;
	c->ws->masks = is_client && !r->unmasked;
	if (c->kind->source == MSG_FROM_LEAF)
		c->listener = LISTENER_LEAF;
	return (0);
}

static int
unpack_end(struct conn_ws *ws, const struct image_ws_input *r, struct err *e)
{
	if (r->end > IMAGE_WS_BREAKS || r->control.n > WS_CONTROL_MAX || (r->end == IMAGE_WS_BREAKS && r->control.n < 2))
		return (err_set(e, "its close frame is invalid"));
	ws->end = r->end == IMAGE_WS_CLOSES ? WS_EVENT_CLOSE : WS_EVENT_BROKEN;
	ws->reader.control.n = (uint8_t)r->control.n;
	memcpy(ws->reader.control.data, r->control.p, r->control.n);
	return (0);
}

int
conn_ws_unpack_input(struct conn *c, const struct image_ws_input *r, struct err *e)
{
	const struct ws_position at = { .in_message = r->in_message, .inflates = r->inflates, .head = r->head, .done = r->done,
		.control = r->control, .deflated = r->deflated, .announced = r->announced, .inflated = r->inflated };
	struct buf more = BUF_INIT(INT32_MAX);

	if (c->ws == NULL)
		return (err_set(e, "its connection has no WebSocket"));
	if (r->end != IMAGE_WS_GOES_ON)
		return (unpack_end(c->ws, r, e));
	set_reader_limits(c);
	if (ws_reader_resume(&c->ws->reader, &at, &more) == 0 && conn_held_append(c, buf_str(&more)) == 0) {
		c->ws->input = r->frames;
		conn_ws_keep(c);
	} else {
		conn_log(c, LOG_LVL_ERROR, "read error: its incomplete message is invalid or too large");
		conn_close(c, REASON_READ_ERROR);
	}
	buf_free(&more);
	return (0);
}
