/*
 * varint - integers of seven bits a byte, low bits first (LEB128), on the cursors of cursor.h.
 * Signed ones are zigzag coded.  One that is cut off or exceeds 64 bits makes the cursor short.
 */
#ifndef COMMON_BASE_VARINT_H
#define COMMON_BASE_VARINT_H

#include "common/base/cursor.h"

#define VARINT_MAX ((size_t)10) /* bytes */

static inline uint64_t
rd_uvarint(struct rd *in)
{
	uint64_t value = 0;

	for (unsigned shift = 0; shift < 64; shift += 7) {
		uint8_t byte = rd_u8(in);

		if (shift == 63 && byte > 1)
			break;
		value |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80)
			return (value);
	}
	in->short_ = true;
	return (0);
}

static inline int64_t
rd_varint(struct rd *in)
{
	uint64_t value = rd_uvarint(in);

	return ((int64_t)(value >> 1) ^ -(int64_t)(value & 1));
}

static inline void
wr_uvarint(struct wr *out, uint64_t value)
{
	for (; value >= 0x80; value >>= 7)
		wr_u8(out, (uint8_t)(value | 0x80));
	wr_u8(out, (uint8_t)value);
}

static inline void
wr_varint(struct wr *out, int64_t value)
{
	wr_uvarint(out, value < 0 ? ~((uint64_t)value << 1) : (uint64_t)value << 1);
}

#endif
