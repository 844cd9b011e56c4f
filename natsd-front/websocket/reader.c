#include "config.h"

#include "natsd-front/websocket/reader.h"

#include <sys/param.h>

#include <stdio.h>

#include "common/text/utf8.h"

#define MASK_BYTES 4u
#define INFLATE_STEP 2048u   /* bytes of input */
#define COMPRESSED_FACTOR 8u /* a message may take this many times inflated_max on the wire */
#define TOO_LARGE "maximum payload exceeded"

static enum ws_event
broken(struct ws_reader *r, enum ws_status status, const char *why)
{
	ws_close_with(&r->control, status, why);
	return (WS_EVENT_BROKEN);
}

static enum ws_event
broken_by(struct ws_reader *r, const char *why, unsigned number)
{
	char text[WS_CONTROL_MAX];

	(void)snprintf(text, sizeof(text), "%s %u", why, number);
	return (broken(r, WS_PROTOCOL_ERROR, text));
}

static unsigned
opcode(const struct ws_reader *r)
{
	return (r->head[0] & WS_OPCODE);
}

static bool
is_control(const struct ws_reader *r)
{
	return (opcode(r) >= WS_CLOSE && opcode(r) <= WS_PONG);
}

/* ---- the head of a frame ---- */

/* Of the first two bytes.  NULL: none. */
static const char *
head_fault(const struct ws_reader *r)
{
	bool compressed = (r->head[0] & WS_COMPRESSED) != 0;

	if ((r->head[0] & WS_RESERVED) != 0)
		return ("RSV2 and RSV3 must be clear");
	if (compressed && !r->mode.deflate)
		return ("compressed frame received without negotiated permessage-deflate");
	if (!r->mode.unmasked && (r->head[1] & WS_MASKED) == 0)
		return ("mask bit missing");
	if (is_control(r) && (r->head[1] & WS_LENGTH) > WS_CONTROL_MAX)
		return ("control frame length bigger than maximum allowed of 125 bytes");
	if (is_control(r) && (r->head[0] & WS_FIN) == 0)
		return ("control frame does not have final bit set");
	if (is_control(r) && compressed)
		return ("control frame must not be compressed");
	if ((opcode(r) == WS_TEXT || opcode(r) == WS_BINARY) && r->in_message)
		return ("new message started before final frame for previous message was received");
	if (opcode(r) == WS_CONTINUATION && (!r->in_message || compressed))
		return ("invalid continuation frame");
	return (NULL);
}

/* True: the head has at least n bytes now. */
static bool
fill_head(struct ws_reader *r, struct str *in, size_t n)
{
	for (; r->head_n < n && in->n > 0; in->p++, in->n--)
		r->head[r->head_n++] = (uint8_t)in->p[0];
	return (r->head_n >= n);
}

static enum ws_event
begin_frame(struct ws_reader *r)
{
	if (r->length > INT64_MAX)
		return (broken(r, WS_PROTOCOL_ERROR, "invalid 64-bit payload length"));
	r->in_frame = true;
	r->done = 0;
	if ((r->head[0] & WS_COMPRESSED) != 0) {
		r->compressed = 0;
		r->codec->deflated.len = 0;
		if ((r->inflater = ws_inflater_get(r->codec)) == NULL)
			return (broken(r, WS_INTERNAL_ERROR, "out of memory"));
	}
	if (r->inflater == NULL || is_control(r))
		return (WS_EVENT_NONE);
	r->compressed += r->length;
	if (r->compressed / COMPRESSED_FACTOR > r->inflated_max)
		return (broken(r, WS_TOO_BIG, TOO_LARGE));
	return (WS_EVENT_NONE);
}

static enum ws_event
read_head(struct ws_reader *r, struct str *in)
{
	const char *fault;
	size_t extra;

	if (!fill_head(r, in, 2))
		return (WS_EVENT_NONE);
	if ((fault = head_fault(r)) != NULL)
		return (broken(r, WS_PROTOCOL_ERROR, fault));
	if (opcode(r) > WS_BINARY && !is_control(r))
		return (broken_by(r, "unknown opcode", opcode(r)));
	r->length = r->head[1] & WS_LENGTH;
	extra = r->length == WS_LENGTH_64 ? 8 : r->length == WS_LENGTH_16 ? 2 : 0;
	if (!fill_head(r, in, 2 + extra + (r->mode.unmasked ? 0 : MASK_BYTES)))
		return (WS_EVENT_NONE);
	for (size_t i = 0; i < extra; i++)
		r->length = (i == 0 ? 0 : r->length << 8) | r->head[2 + i];
	return (begin_frame(r));
}

/* ---- its payload ---- */

/* Copies at most `room` bytes of payload without consuming them.  Returns how many. */
static size_t
unmask(const struct ws_reader *r, struct str in, uint8_t *to, size_t room)
{
	size_t i, n = in.n < room ? in.n : room;
	uint8_t key[sizeof(uint64_t)] = { 0 };
	uint64_t word, wide;

	if (n > r->length - r->done)
		n = (size_t)(r->length - r->done);
	for (i = 0; i < sizeof(key) && !r->mode.unmasked; i++)
		key[i] = r->head[r->head_n - MASK_BYTES + (r->done + i) % MASK_BYTES];
	memcpy(&wide, key, sizeof(wide));
	for (i = 0; i + sizeof(word) <= n; i += sizeof(word)) {
		memcpy(&word, in.p + i, sizeof(word));
		word ^= wide;
		memcpy(to + i, &word, sizeof(word));
	}
	for (; i < n; i++)
		to[i] = (uint8_t)in.p[i] ^ key[i % MASK_BYTES];
	return (n);
}

static void
consume(struct ws_reader *r, struct str *in, size_t n)
{
	if (n > 0)
		*in = (struct str){ in->p + n, in->n - n };
	r->done += n;
}

static void
produce(struct ws_output *out, size_t n)
{
	out->p += n;
	out->room -= n;
}

/* begin_frame() bounds a message. */
static int
keep_deflated(struct buf *to, const void *bytes, size_t n)
{
	to->max = SIZE_MAX / 2;
	return (n == 0 ? 0 : buf_add(to, bytes, n));
}

/* One byte past the limit is inflated to detect an excess, and never handed out. */
static enum ws_event
read_compressed(struct ws_reader *r, struct str *in, struct ws_output *out)
{
	z_stream *z = r->inflater;
	uint8_t step[INFLATE_STEP];
	size_t n = unmask(r, *in, step, sizeof(step));
	uint64_t left = r->inflated_max > z->total_out ? r->inflated_max - z->total_out : 0;
	size_t made;
	int rc;

	z->next_in = step;
	z->avail_in = (uInt)n;
	z->next_out = out->p;
	z->avail_out = (uInt)(out->room <= left ? out->room : left + 1);
	rc = inflate(z, Z_SYNC_FLUSH);
	z->next_in = NULL;
	made = (size_t)(z->next_out - out->p);
	produce(out, made <= left ? made : (size_t)left);
	if (made > left)
		return (broken(r, WS_TOO_BIG, TOO_LARGE));
	if (rc != Z_OK && rc != Z_BUF_ERROR && rc != Z_STREAM_END)
		return (broken(r, WS_INVALID_DATA, "flate: corrupt input"));
	if (r->is_resumable && keep_deflated(&r->codec->deflated, step, n - z->avail_in) != 0)
		return (broken(r, WS_INTERNAL_ERROR, "out of memory"));
	consume(r, in, rc == Z_STREAM_END ? n : n - z->avail_in); /* padding may follow the end */
	r->has_output = z->avail_out == 0;
	return (WS_EVENT_NONE);
}

static enum ws_event
read_payload(struct ws_reader *r, struct str *in, struct ws_output *out)
{
	size_t n;

	if (is_control(r)) {
		n = unmask(r, *in, (uint8_t *)r->control.data + r->done, WS_CONTROL_MAX);
	} else if (r->inflater != NULL) {
		return (read_compressed(r, in, out));
	} else {
		n = unmask(r, *in, out->p, out->room);
		produce(out, n);
	}
	consume(r, in, n);
	return (WS_EVENT_NONE);
}

/* ---- its end ---- */

static bool
is_close_status(unsigned s)
{
	return ((s >= 1000 && s <= 1003) || (s >= 1007 && s <= 1014) || (s >= 3000 && s <= 4999));
}

static enum ws_event
end_close(struct ws_reader *r)
{
	const uint8_t *p = (const uint8_t *)r->control.data;
	unsigned status = (unsigned)(p[0] << 8 | p[1]);

	if (r->control.n == 1)
		return (broken(r, WS_PROTOCOL_ERROR, "close frame payload cannot be 1 byte"));
	if (r->control.n > 0 && !is_close_status(status))
		return (broken_by(r, "invalid close status code", status));
	for (size_t i = 2, n = 1; i < r->control.n && n > 0; i += n)
		if ((n = utf8_rune(p + i, r->control.n - i)) == 0)
			ws_close_with(&r->control, WS_INVALID_DATA, "invalid utf8 body in close frame");
	return (WS_EVENT_CLOSE);
}

static enum ws_event
end_frame(struct ws_reader *r)
{
	r->in_frame = false;
	r->head_n = 0;
	if (!is_control(r)) {
		r->in_message = (r->head[0] & WS_FIN) == 0;
		if (!r->in_message)
			ws_reader_end(r);
		return (WS_EVENT_NONE);
	}
	r->control.n = (uint8_t)r->length;
	if (opcode(r) == WS_CLOSE)
		return (end_close(r));
	return (opcode(r) == WS_PING ? WS_EVENT_PING : WS_EVENT_NONE);
}

enum ws_event
ws_read(struct ws_reader *r, struct str *in, struct ws_output *out)
{
	struct buf *deflated = &r->codec->deflated;
	enum ws_event event = WS_EVENT_NONE;

	deflated->len = 0;
	while (event == WS_EVENT_NONE && out->room > 0 && (in->n > 0 || r->has_output)) {
		event = r->in_frame ? read_payload(r, in, out) : read_head(r, in);
		if (event == WS_EVENT_NONE && r->in_frame && r->done == r->length && !r->has_output)
			event = end_frame(r);
	}
	if (r->inflater != NULL && keep_deflated(&r->deflated, deflated->data, deflated->len) != 0)
		return (broken(r, WS_INTERNAL_ERROR, "out of memory"));
	return (event);
}

void
ws_reader_end(struct ws_reader *r)
{
	ws_inflater_put(r->codec, r->inflater);
	r->inflater = NULL;
	buf_free(&r->deflated);
}

/* ---- going on in another process ---- */

struct ws_position
ws_reader_position(const struct ws_reader *r)
{
	return ((struct ws_position){ .in_message = r->in_message, .inflates = r->inflater != NULL,
	    .head = { (const char *)r->head, r->head_n }, .done = r->in_frame ? r->done : 0,
	    .control = { r->control.data, r->in_frame && is_control(r) ? (size_t)r->done : 0 },
	    .deflated = buf_str(&r->deflated), .announced = r->compressed,
	    .inflated = r->inflater != NULL ? r->inflater->total_out : 0 });
}

static int
resume_frame(struct ws_reader *r, const struct ws_position *at)
{
	struct str head = at->head;

	r->in_message = at->in_message;
	if (at->inflates && at->in_message && (!r->mode.deflate || (r->inflater = ws_inflater_get(r->codec)) == NULL))
		return (-1);
	if (read_head(r, &head) != WS_EVENT_NONE || head.n != 0 || at->inflates != (r->inflater != NULL))
		return (-1);
	if (!r->in_frame)
		return (0);
	if (at->done > r->length || at->control.n != (is_control(r) ? at->done : 0))
		return (-1);
	r->done = at->done;
	if (at->control.n > 0)
		memcpy(r->control.data, at->control.p, at->control.n);
	return (0);
}

static int
inflate_again(struct ws_reader *r, const struct ws_position *at, struct buf *more)
{
	z_stream *z = r->inflater;
	uint8_t step[8 * INFLATE_STEP];
	int rc;

	z->next_in = (const Bytef *)at->deflated.p;
	z->avail_in = (uInt)at->deflated.n;
	do {
		uint64_t owed;

		z->next_out = step;
		z->avail_out = sizeof(step);
		rc = inflate(z, Z_SYNC_FLUSH);
		owed = z->total_out > at->inflated ? MIN(z->total_out - at->inflated, sizeof(step) - z->avail_out) : 0;
		if (z->total_out > r->inflated_max || (owed > 0 && buf_add(more, z->next_out - owed, (size_t)owed) != 0))
			rc = Z_MEM_ERROR;
	} while (rc == Z_OK && z->avail_out == 0);
	z->next_in = NULL;
	return ((rc == Z_OK || rc == Z_BUF_ERROR || rc == Z_STREAM_END) && z->total_out >= at->inflated ? 0 : -1);
}

int
ws_reader_resume(struct ws_reader *r, const struct ws_position *at, struct buf *more)
{
	if (resume_frame(r, at) != 0)
		return (-1);
	if (r->inflater == NULL)
		return (0);
	if (at->announced / COMPRESSED_FACTOR > r->inflated_max || at->deflated.n > at->announced)
		return (-1);
	r->compressed = at->announced;
	r->has_output = r->in_frame && !is_control(r); /* so that a frame whose payload is all there gets its end */
	return (inflate_again(r, at, more) != 0 ? -1 : keep_deflated(&r->deflated, at->deflated.p, at->deflated.n));
}
