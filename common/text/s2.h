/*
 * s2 - reads the stream format of S2, the extension of Snappy that nats-server compresses with.
 *
 * Every Snappy stream is an S2 stream, and so are several in a row: write with snappy_frame().
 * https://github.com/klauspost/compress/tree/master/s2#format-extensions
 */
#ifndef COMMON_TEXT_S2_H
#define COMMON_TEXT_S2_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/err.h"

#define S2_BLOCK_MAX ((size_t)4 << 20)	      /* what one chunk decodes to */
#define S2_CHUNK_MAX (((size_t)16 << 20) + 3) /* one chunk with its head */

struct s2_reader { /* zeroed at the start of a stream */
	bool begun;
};

/*
 * s2_read - decodes the chunk at the front of *in, appends its bytes (perhaps none) to out, and
 *	advances *in.  1; 0: the chunk is not complete yet; -1: it is damaged, or out cannot grow.
 */
int s2_read(struct s2_reader *, struct str *in, struct buf *out, struct err *);

#endif
