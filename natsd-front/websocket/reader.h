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
	WS_EVENT_PING,	 /* reader.control holds the payload for the pong */
	WS_EVENT_CLOSE,	 /* reader.control holds the payload for our close frame */
	WS_EVENT_BROKEN, /* invalid input; reader.control holds the close status and reason */
};

/* The state for decoding a connection's WebSocket frames.  To begin, zero it and set the first four
 * members. */
struct ws_reader MEMBERS(
	DERIVED(struct ws_codec *codec)
	KEPT(struct ws_mode mode, ws)
	DERIVED(uint64_t inflated_max) /* most bytes that one compressed message may inflate to */
	/* the reader keeps enough input for ws_reader_position() to save its state in a
	 * hand-over */
	DERIVED(bool is_resumable)

	KEPT(struct ws_control control, ws_input.control)
	DERIVED(bool has_output) /* ws_read may produce more without input */

	KEPT(uint8_t head[WS_HEAD_MAX], ws_input.head)
	DERIVED(uint8_t head_n)
	DERIVED(bool in_frame)
	KEPT(bool in_message, ws_input.in_message)
	DERIVED(uint64_t length)
	KEPT(uint64_t done, ws_input.done) /* payload bytes read of the present frame */
	KEPT(z_stream *inflater, ws_input.inflates) /* NULL: the message is not compressed */
	/* sum of the frame lengths of the present compressed message */
	KEPT(uint64_t compressed, ws_input.announced)
	/* The compressed bytes of the present message that earlier reads have inflated.  After a
	 * hand-over they are inflated again, to rebuild zlib's state. */
	KEPT(struct buf deflated, ws_input.deflated)
);

struct ws_output {
	uint8_t *p;
	size_t room;
};

/* ws_read - advances *in and *out.  After WS_EVENT_CLOSE or _BROKEN only ws_reader_end is valid. */
enum ws_event ws_read(struct ws_reader *, struct str *in, struct ws_output *out);
void ws_reader_end(struct ws_reader *);

struct ws_position { /* a reader's state between two calls, saved in a hand-over */
	bool in_message, inflates;
	struct str head;    /* the header of the present frame, perhaps incomplete */
	uint64_t done;	    /* payload bytes read of the present frame */
	struct str control; /* the payload so far, if it is a control frame */
	struct str deflated;
	/* for a compressed message: the sum of its frame lengths, and the bytes inflated so far */
	uint64_t announced, inflated;
};

/* ws_reader_position - the reader's state; its strings point into the reader. */
struct ws_position ws_reader_position(const struct ws_reader *);

/* ws_reader_resume - puts a fresh reader into a saved state, and appends to `more` the output that
 * the saved reader had not produced yet.  Returns 0, or -1 for an invalid state or no memory. */
int ws_reader_resume(struct ws_reader *, const struct ws_position *, struct buf *more);

#endif
