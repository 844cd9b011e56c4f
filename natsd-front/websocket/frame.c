#include "config.h"

#include "natsd-front/websocket/frame.h"

#include <sys/random.h>

int
ws_add_head(struct buf *out, unsigned first, size_t n)
{
	unsigned extra = n < WS_LENGTH_16 ? 0 : n <= UINT16_MAX ? 2 : 8;
	uint8_t head[WS_HEAD_MAX] = { (uint8_t)first,
		(uint8_t)(extra == 0 ? n : extra == 2 ? WS_LENGTH_16 : WS_LENGTH_64) };

	for (unsigned i = extra; i > 0; i--, n >>= 8)
		head[1 + i] = (uint8_t)n;
	return (buf_add(out, head, 2 + extra));
}

static int
add_frame(struct buf *out, unsigned first, const char *payload, size_t n)
{
	if (buf_room(out, WS_HEAD_MAX + n) == NULL || ws_add_head(out, first, n) != 0)
		return (-1);
	return (buf_add(out, payload, n));
}

int
ws_add_control(struct buf *out, enum ws_opcode opcode, const struct ws_control *c)
{
	return (add_frame(out, WS_FIN | opcode, c->data, c->n));
}

int
ws_add_data(struct buf *out, struct str data, bool compressed, size_t most)
{
	for (size_t at = 0, n; at < data.n; at += n) {
		unsigned first = WS_FIN | WS_BINARY;

		n = data.n - at < most ? data.n - at : most;
		if (compressed)
			first = (at == 0 ? WS_COMPRESSED | WS_BINARY : WS_CONTINUATION) |
			    (at + n == data.n ? WS_FIN : 0);
		if (add_frame(out, first, data.p + at, n) != 0)
			return (-1);
	}
	return (0);
}

static int
add_masked(struct buf *out, const uint8_t *frame, size_t head, size_t n)
{
	uint8_t *to = buf_room(out, WS_HEAD_MAX + n), key[4];

	if (to == NULL || getrandom(key, sizeof(key), 0) != sizeof(key))
		return (-1);
	memcpy(to, frame, head);
	to[1] |= WS_MASKED;
	to = mempcpy(to + head, key, sizeof(key));
	for (size_t i = 0; i < n; i++)
		to[i] = frame[head + i] ^ key[i % sizeof(key)];
	out->len += head + sizeof(key) + n;
	return (0);
}

int
ws_add_masked(struct buf *out, struct str frames)
{
	for (size_t at = 0, head, n; at < frames.n; at += head + n) {
		const uint8_t *frame = (const uint8_t *)frames.p + at;

		head = frame[1] == WS_LENGTH_64 ? 10 : frame[1] == WS_LENGTH_16 ? 4 : 2;
		n = head == 2 ? frame[1] : 0;
		for (size_t i = 2; i < head; i++)
			n = n << 8 | frame[i];
		if (add_masked(out, frame, head, n) != 0)
			return (-1);
	}
	return (0);
}

void
ws_close_with(struct ws_control *c, enum ws_status status, const char *text)
{
	size_t n = strnlen(text, WS_CONTROL_MAX - 2);

	c->data[0] = (char)(status >> 8);
	c->data[1] = (char)status;
	memcpy(c->data + 2, text, n);
	c->n = (uint8_t)(n + 2);
}

void
ws_close_for(struct ws_control *c, enum reason reason)
{
	static const enum ws_status statuses[REASON_COUNT] = {
		[REASON_CLIENT_CLOSED] = WS_NORMAL,
		[REASON_STALE] = WS_GOING_AWAY,
		[REASON_SHUTDOWN] = WS_GOING_AWAY,
		[REASON_PARSE_ERROR] = WS_PROTOCOL_ERROR,
		[REASON_PROTOCOL] = WS_PROTOCOL_ERROR,
		[REASON_BAD_PROTOCOL_VERSION] = WS_PROTOCOL_ERROR,
		[REASON_AUTH_TIMEOUT] = WS_POLICY_VIOLATION,
		[REASON_AUTH_FAILURE] = WS_POLICY_VIOLATION,
		[REASON_MAX_ACCOUNT_CONNECTIONS] = WS_POLICY_VIOLATION,
		[REASON_MAX_CONNECTIONS] = WS_POLICY_VIOLATION,
		[REASON_MAX_CONTROL_LINE] = WS_POLICY_VIOLATION,
		[REASON_MAX_SUBSCRIPTIONS] = WS_POLICY_VIOLATION,
		[REASON_MAX_PAYLOAD] = WS_TOO_BIG,
	};

	ws_close_with(c, statuses[reason] != 0 ? statuses[reason] : WS_INTERNAL_ERROR,
	    reason_text(reason));
}
