#include "config.h"

#include "natsd-front/websocket/codec.h"

#include <stdlib.h>

#define RAW_DEFLATE (-MAX_WBITS)
#define MEM_LEVEL 6    /* a small hash table, since each message clears it */
#define FLUSH_BYTES 16 /* beyond deflateBound() */
#define SYNC_MARKER 4  /* 00 00 ff ff, which is not sent */

static void
inflater_free(z_stream *z)
{
	if (z != NULL)
		(void)inflateEnd(z);
	free(z);
}

void
ws_codec_free(struct ws_codec *c)
{
	if (c->deflater != NULL)
		(void)deflateEnd(c->deflater);
	free(c->deflater);
	inflater_free(c->spare_inflater);
	buf_free(&c->deflated);
}

static z_stream *
deflater_get(struct ws_codec *c)
{
	z_stream *z = c->deflater;

	if (z != NULL)
		return (deflateReset(z) == Z_OK ? z : NULL);
	z = calloc(1, sizeof(*z));
	if (z != NULL && deflateInit2(z, Z_BEST_SPEED, Z_DEFLATED, RAW_DEFLATE, MEM_LEVEL,
	    Z_DEFAULT_STRATEGY) == Z_OK)
		return (c->deflater = z);
	free(z);
	return (NULL);
}

int
ws_deflate(struct ws_codec *c, struct str plain, struct buf *out)
{
	z_stream *z = deflater_get(c);

	if (z == NULL)
		return (-1);
	z->next_in = (const Bytef *)plain.p;
	z->avail_in = (uInt)plain.n;
	z->avail_out = (uInt)deflateBound(z, plain.n) + FLUSH_BYTES;
	z->next_out = buf_room(out, z->avail_out);
	if (z->next_out == NULL || deflate(z, Z_SYNC_FLUSH) != Z_OK || z->avail_out == 0)
		return (-1);
	out->len += z->total_out - SYNC_MARKER;
	return (0);
}

z_stream *
ws_inflater_get(struct ws_codec *c)
{
	z_stream *z = c->spare_inflater;

	c->spare_inflater = NULL;
	if (z != NULL)
		return (z);
	z = calloc(1, sizeof(*z));
	if (z != NULL && inflateInit2(z, RAW_DEFLATE) == Z_OK)
		return (z);
	free(z);
	return (NULL);
}

void
ws_inflater_put(struct ws_codec *c, z_stream *z)
{
	if (z != NULL && c != NULL && c->spare_inflater == NULL && inflateReset(z) == Z_OK)
		c->spare_inflater = z;
	else
		inflater_free(z);
}
