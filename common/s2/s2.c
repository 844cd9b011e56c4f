#include "config.h"

#include <string.h>

#include "common/base/varint.h"
#include "common/s2/s2.h"

#define PART_BYTES 65536u

enum { CHUNK_COMPRESSED = 0x00, CHUNK_PLAIN = 0x01, CHUNK_SKIPPABLE = 0x80, CHUNK_STREAM = 0xff };
enum { TAG_LITERAL, TAG_COPY_1, TAG_COPY_2, TAG_COPY_4 };

static int
corrupt(struct err *err)
{
	return (err_set(err, "s2: corrupt input"));
}

static size_t
read_number(struct rd *in, unsigned bytes)
{
	size_t value = 0;

	for (unsigned i = 0; i < bytes; i++)
		value |= (size_t)rd_u8(in) << (8 * i);
	return (value);
}

/* The length of a copy.  A short copy with offset 0 repeats the previous offset. */
static size_t
read_copy(struct rd *in, unsigned tag, size_t *offset)
{
	static const size_t repeat_base[] = { 8, 260, 65540 };
	unsigned length = tag >> 2 & 7;
	size_t near;

	if ((tag & 3) != TAG_COPY_1) {
		*offset = read_number(in, (tag & 3) == TAG_COPY_2 ? 2 : 4);
		return ((tag >> 2) + 1);
	}
	near = (size_t)(tag >> 5) << 8 | rd_u8(in);
	if (near != 0)
		*offset = near;
	if (near != 0 || length < 5)
		return (length + 4);
	return (repeat_base[length - 5] + read_number(in, length - 4));
}

/* Source and destination may overlap: the run that can be copied doubles with each step. */
static void
copy_back(struct wr *out, size_t offset, size_t length)
{
	const uint8_t *from = out->at - offset;

	for (size_t part; length > 0 && !out->full; length -= part) {
		part = (size_t)(out->at - from);
		if (part > length)
			part = length;
		wr_bytes(out, from, part);
	}
}

/* Stops once `enough` bytes are written.  0: that was all; 1: more is left; -1. */
static int
decode(struct rd *in, struct wr *out, size_t *offset, size_t enough)
{
	struct str literal;
	size_t length;

	while (rd_left(in) > 0 && !in->short_ && !out->full) {
		unsigned tag;

		if (wr_len(out) >= enough)
			return (1);
		if (((tag = rd_u8(in)) & 3) == TAG_LITERAL) {
			length = tag >> 2 < 60 ? tag >> 2 : read_number(in, (tag >> 2) - 59);
			literal = rd_bytes(in, length + 1);
			wr_bytes(out, literal.p, literal.n);
			continue;
		}
		length = read_copy(in, tag, offset);
		if (*offset == 0 || *offset > wr_len(out))
			return (-1);
		copy_back(out, *offset, length);
	}
	return (in->short_ || out->full || out->at != out->end ? -1 : 0);
}

/* The room behind `out` holds what is decoded so far. */
int
s2_decode_part(struct buf *out, struct str block, struct s2_progress *p, struct err *err)
{
	struct rd in = rd_of(block.p, block.n);
	uint64_t n = rd_uvarint(&in);
	struct wr plain;
	uint8_t *to;
	int more;

	if (in.short_ || n >= UINT32_MAX || p->written > n || p->read > block.n)
		return (corrupt(err));
	if ((to = buf_room(out, (size_t)n + 1)) == NULL)
		return (err_set(err, "s2: decoded data is too large"));
	if (p->read > 0)
		in = rd_of(block.p + p->read, block.n - p->read);
	plain = wr_of(to, (size_t)n);
	plain.at += p->written;
	if ((more = decode(&in, &plain, &p->offset, p->written + PART_BYTES)) < 0)
		return (corrupt(err));
	p->read = block.n - rd_left(&in);
	p->written = wr_len(&plain);
	if (more == 0)
		out->len += (size_t)n;
	return (more);
}

int
s2_decode_block(struct buf *out, struct str block, struct err *err)
{
	struct s2_progress progress = { .read = 0 };
	int more;

	while ((more = s2_decode_part(out, block, &progress, err)) > 0)
		continue;
	return (more);
}

static int
read_data(struct str chunk, bool compressed, struct buf *out, struct err *err)
{
	struct rd in = rd_of(chunk.p, chunk.n);
	uint32_t crc = rd_u32(&in);
	uint64_t n = compressed ? rd_uvarint(&in) : rd_left(&in);
	struct wr block;
	uint8_t *to;

	if (in.short_ || n > S2_BLOCK_MAX)
		return (corrupt(err));
	to = buf_room(out, (size_t)n + 1);
	if (to == NULL)
		return (err_set(err, "s2: decoded data is too large"));
	block = wr_of(to, (size_t)n);
	if (!compressed)
		wr_bytes(&block, in.at, (size_t)n);
	else if (decode(&in, &block, &(size_t){ 0 }, SIZE_MAX) != 0)
		return (corrupt(err));
	if (snappy_crc(to, (size_t)n) != crc)
		return (err_set(err, "s2: corrupt input, crc mismatch"));
	out->len += (size_t)n;
	return (1);
}

int
s2_read(struct s2_reader *r, struct str *in, struct buf *out, struct err *err)
{
	struct str chunk;
	struct rd head;
	uint8_t type;

	if (in->n == 0)
		return (0);
	head = rd_of(in->p, in->n);
	type = rd_u8(&head);
	if (r->begun ? type > CHUNK_PLAIN && type < CHUNK_SKIPPABLE : type != CHUNK_STREAM)
		return (corrupt(err));
	chunk = rd_bytes(&head, read_number(&head, 3));
	if (head.short_)
		return (0);
	*in = rd_bytes(&head, rd_left(&head));
	if (type == CHUNK_STREAM && !str_eq(chunk, STR("S2sTwO")) && !str_eq(chunk, STR("sNaPpY")))
		return (corrupt(err));
	r->begun = true;
	return (type >= CHUNK_SKIPPABLE ? 1 : read_data(chunk, type == CHUNK_COMPRESSED, out, err));
}
