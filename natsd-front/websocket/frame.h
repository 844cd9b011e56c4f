/*
 * frame - the layout of WebSocket frames (RFC 6455, section 5), and the frames that we send.
 *
 *	| FIN RSV1 RSV2 RSV3 opcode | MASK length | 0, 2 or 8 bytes of length | mask | payload |
 */
#ifndef FRONT_WEBSOCKET_FRAME_H
#define FRONT_WEBSOCKET_FRAME_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "natsd-front/base/reasons.h"

#define WS_FIN 0x80u
#define WS_COMPRESSED 0x40u /* RSV1 */
#define WS_RESERVED 0x30u
#define WS_OPCODE 0x0fu
#define WS_MASKED 0x80u
#define WS_LENGTH 0x7fu
#define WS_LENGTH_16 126u
#define WS_LENGTH_64 127u

#define WS_HEAD_MAX 14u
#define WS_CONTROL_MAX 125u /* bytes of payload */
#define WS_SMALL_FRAME 4096u

enum ws_opcode { WS_CONTINUATION, WS_TEXT, WS_BINARY, WS_CLOSE = 8, WS_PING, WS_PONG };

enum ws_status {
	WS_NORMAL = 1000,
	WS_GOING_AWAY = 1001,
	WS_PROTOCOL_ERROR = 1002,
	WS_INVALID_DATA = 1007,
	WS_POLICY_VIOLATION = 1008,
	WS_TOO_BIG = 1009,
	WS_INTERNAL_ERROR = 1011,
};

/* What the upgrade settled. */
struct ws_mode {
	bool deflate;	   /* permessage-deflate without context takeover (RFC 7692) */
	bool unmasked;	   /* the client does not mask */
	bool small_frames; /* a browser: frames to it hold at most WS_SMALL_FRAME bytes */
};

struct ws_control { /* the payload of a control frame */
	uint8_t n;
	char data[WS_CONTROL_MAX];
};

/* These append to `out`.  0; -1: no room.  first: the first byte of the frame. */
int ws_add_head(struct buf *out, unsigned first, size_t payload_bytes);
int ws_add_control(struct buf *out, enum ws_opcode, const struct ws_control *);

/* ws_add_data - binary frames of at most `most` bytes.  Compressed data is one message, and
 * otherwise each frame is. */
int ws_add_data(struct buf *out, struct str data, bool compressed, size_t most);

/* ws_add_masked - whole frames of the functions above, as a client has to send them. */
int ws_add_masked(struct buf *out, struct str frames);

/* The payload of a close frame. */
void ws_close_with(struct ws_control *, enum ws_status, const char *text);
void ws_close_for(struct ws_control *, enum reason);

#endif
