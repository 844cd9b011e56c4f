/*
 * reader - turns a client's frames into a byte stream.  No I/O; resumable at every byte.
 *
 * Frames and messages are never collected: payload is unmasked and inflated straight into the
 * caller's buffer.  A connection therefore holds this struct and, inside a compressed message, one
 * inflater, whatever lengths its frames announce.  An inflater cannot leave its process, so a resumable
 * reader also keeps what has arrived of an incomplete compressed message.
 */
#ifndef FRONT_WEBSOCKET_READER_H
#define FRONT_WEBSOCKET_READER_H

#include "natsd-front/image/members.h"
#include "natsd-front/websocket/codec.h"
#include "natsd-front/websocket/frame.h"

enum ws_event {
	WS_EVENT_NONE,	 /* the input is used up, or the output is full */
	WS_EVENT_PING,	 /* control is the payload of the pong */
	WS_EVENT_CLOSE,	 /* control is the payload of the answering close frame */
	WS_EVENT_BROKEN, /* likewise: a status, then the reason as text */
};

/* Zero it and set the first four members. */
struct ws_reader MEMBERS(
	DERIVED(struct ws_codec *codec)
	KEPT(struct ws_mode mode, ws)
	DERIVED(uint64_t inflated_max) /* bytes of one compressed message */
	DERIVED(bool is_resumable) /* ws_reader_position may be called */

	KEPT(struct ws_control control, ws_input.control)
	DERIVED(bool has_output) /* ws_read may produce more without input */

	KEPT(uint8_t head[WS_HEAD_MAX], ws_input.head)
	DERIVED(uint8_t head_n)
	DERIVED(bool in_frame)
	KEPT(bool in_message, ws_input.in_message)
	DERIVED(uint64_t length)
	KEPT(uint64_t done, ws_input.done) /* of the frame's payload */
	KEPT(z_stream *inflater, ws_input.inflates) /* NULL: the message is not compressed */
	KEPT(uint64_t compressed, ws_input.announced) /* bytes of the message so far */
	KEPT(struct buf deflated, ws_input.deflated) /* what the inflater has consumed in earlier calls */
);

struct ws_output {
	uint8_t *p;
	size_t room;
};

/* ws_read - advances *in and *out.  After WS_EVENT_CLOSE or _BROKEN only ws_reader_end is valid. */
enum ws_event ws_read(struct ws_reader *, struct str *in, struct ws_output *out);
void ws_reader_end(struct ws_reader *);

struct ws_position { /* of a reader between two calls */
	bool in_message, inflates;
	struct str head;    /* of the frame in work, perhaps incomplete */
	uint64_t done;	    /* bytes of its payload */
	struct str control; /* those bytes, of a control frame */
	struct str deflated;
	uint64_t announced, inflated; /* of a compressed message: the lengths of its frames; its output so far */
};

/* ws_reader_position - borrows from the reader. */
struct ws_position ws_reader_position(const struct ws_reader *);

/* ws_reader_resume - brings a fresh reader there, and appends to `more` the output that the other one still owed.
 * 0; -1: no valid input leads there, or there is no memory. */
int ws_reader_resume(struct ws_reader *, const struct ws_position *, struct buf *more);

#endif
