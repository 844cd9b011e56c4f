/*
 * codec - zlib streams for permessage-deflate, shared by the connections of one thread.
 *
 * No context is kept between messages, so an idle connection holds no zlib state.  A zeroed codec
 * is ready for use.
 */
#ifndef FRONT_WEBSOCKET_CODEC_H
#define FRONT_WEBSOCKET_CODEC_H

#define ZLIB_CONST
#include <zlib.h>

#include "common/base/buf.h"

struct ws_codec {
	z_stream *deflater, *spare_inflater;
	struct buf deflated; /* scratch of ws_read */
};

void ws_codec_free(struct ws_codec *);

/* ws_deflate - appends the payload of a compressed message.  0; -1: no memory. */
int ws_deflate(struct ws_codec *, struct str plain, struct buf *out);

/* ws_inflater_get - for one message; NULL: no memory.  ws_inflater_put takes NULL for either. */
z_stream *ws_inflater_get(struct ws_codec *);
void ws_inflater_put(struct ws_codec *, z_stream *);

#endif
