/*
 * s2 - blocks and streams of S2, the extension of Snappy that nats-server compresses with.
 *
 * A block is a length and compressed bytes.  A stream is an identifier and chunks, each a block with
 * a checksum.  Every Snappy stream is an S2 stream, and so are several streams in a row.
 * Debian's Snappy library is C++, whose run-time would be larger than all of natsd-front.
 * https://github.com/klauspost/compress/tree/master/s2#format-extensions
 */
#ifndef COMMON_S2_S2_H
#define COMMON_S2_S2_H

#include <stdbool.h>

#include "common/base/buf.h"
#include "common/base/err.h"

#define S2_BLOCK_MAX ((size_t)4 << 20)	      /* what one chunk decodes to */
#define S2_CHUNK_MAX (((size_t)16 << 20) + 3) /* one chunk with its head */

enum s2_level { S2_UNCOMPRESSED, S2_FAST, S2_BETTER, S2_BEST };

/* These append to `out`.  0; -1: it cannot grow, or the block is damaged.  Blocks hold below 4 GiB. */
int s2_encode_block(struct buf *out, struct str plain, enum s2_level);
int s2_decode_block(struct buf *out, struct str block, struct err *);

/* The same for about 64 KiB of plain bytes at a time.  1: call again with the same input, and leave `out` alone. */
struct s2_progress { /* zeroed at first */
	size_t read, written;
	size_t offset; /* of the last copy */
};
int s2_encode_part(struct buf *out, struct str plain, struct s2_progress *, enum s2_level);
int s2_decode_part(struct buf *out, struct str block, struct s2_progress *, struct err *);

/* s2_write - appends a whole stream.  0; -1: out cannot grow. */
int s2_write(struct buf *out, struct str plain, enum s2_level);

/* snappy_frame - the same without S2's extensions, for readers that know only Snappy.
 * snappy_crc - the checksum of a chunk: CRC-32C, masked. */
int snappy_frame(struct buf *out, const void *, size_t n);
uint32_t snappy_crc(const void *, size_t n);

struct s2_reader { /* zeroed at the start of a stream */
	bool begun;
};

/*
 * s2_read - decodes the chunk at the front of *in, appends its bytes (perhaps none) to out, and
 *	advances *in.  1; 0: the chunk is not complete yet; -1: it is damaged, or out cannot grow.
 */
int s2_read(struct s2_reader *, struct str *in, struct buf *out, struct err *);

#endif
