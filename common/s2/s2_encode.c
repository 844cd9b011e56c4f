/* Greedy matching through a hash table.  Higher levels use a larger table and skip less. */
#include "config.h"

#include <string.h>

#include "common/base/varint.h"
#include "common/s2/s2.h"

#define WINDOW 65536u /* matches stay within pieces of this size, so positions have 16 bits */
#define TABLE_BITS_MAX 15u
#define MATCH_MIN 4u
#define CHUNK_BYTES ((size_t)1 << 20)
#define CHUNK_HEAD 8u

static const struct effort {
	unsigned table_bits, skip_shift; /* no table: no compression */
	bool index_matches;
	bool snappy; /* no repeats, and chunks of one window */
} efforts[] = {
	[S2_FAST] = { 12, 5, false, false },
	[S2_BETTER] = { 14, 7, false, false },
	[S2_BEST] = { TABLE_BITS_MAX, 16, true, false },
}, snappy_effort = { 12, 5, false, true };

static void
put_literal(struct wr *out, const char *p, size_t n)
{
	if (n == 0)
		return;
	if (n <= 60) {
		wr_u8(out, (uint8_t)((n - 1) << 2));
	} else {
		wr_u8(out, 61 << 2);
		wr_u16(out, (uint16_t)(n - 1));
	}
	wr_bytes(out, p, n);
}

/* A copy holds 64 bytes; the rest of a long match is a repeat of its offset. */
static void
put_copy(struct wr *out, size_t offset, size_t n, bool repeats)
{
	for (size_t part; n > 0; n -= part) {
		part = n < 64 ? n : 64;
		if (part >= 4 && part <= 11 && offset < 2048) {
			wr_u8(out, (uint8_t)(1 | (part - 4) << 2 | (offset >> 8) << 5));
			wr_u8(out, (uint8_t)offset);
		} else {
			wr_u8(out, (uint8_t)(2 | (part - 1) << 2));
			wr_u16(out, (uint16_t)offset);
		}
		if (repeats && n - part >= 260) {
			wr_u16(out, 1 | 6 << 2);
			wr_u16(out, (uint16_t)(n - part - 260));
			return;
		}
	}
}

static uint32_t
slot_of(const char *p, unsigned bits)
{
	uint32_t bytes;

	memcpy(&bytes, p, sizeof(bytes));
	return ((bytes * 0x1e35a7bdu) >> (32 - bits));
}

static size_t
match_length(const char *a, const char *b, size_t max)
{
	size_t n = MATCH_MIN;

	while (n + 8 <= max && memcmp(a + n, b + n, 8) == 0)
		n += 8;
	while (n < max && a[n] == b[n])
		n++;
	return (n);
}

static void
compress_window(struct wr *out, const char *p, size_t n, const struct effort *effort)
{
	uint16_t seen[1u << TABLE_BITS_MAX];
	unsigned bits = effort->table_bits;
	size_t at = 0, done = 0;

	while (bits > 8 && (size_t)1 << (bits - 1) > n)
		bits--;
	memset(seen, 0, sizeof(seen[0]) << bits);
	while (at + MATCH_MIN <= n) {
		uint32_t slot = slot_of(p + at, bits);
		size_t from = seen[slot];

		seen[slot] = (uint16_t)at;
		if (from >= at || memcmp(p + from, p + at, MATCH_MIN) != 0) {
			at += 1 + ((at - done) >> effort->skip_shift);
			continue;
		}
		put_literal(out, p + done, at - done);
		done = at + match_length(p + from, p + at, n - at);
		put_copy(out, at - from, done - at, !effort->snappy);
		while (effort->index_matches && ++at + MATCH_MIN <= done)
			seen[slot_of(p + at, bits)] = (uint16_t)at;
		at = done;
	}
	put_literal(out, p + done, n - done);
}

static int
encode_part(struct buf *out, struct str plain, struct s2_progress *p, const struct effort *effort)
{
	size_t n = plain.n - p->read < WINDOW ? plain.n - p->read : WINDOW, most = 32 + n + n / 6;
	uint8_t *to = plain.n <= UINT32_MAX ? buf_room(out, most) : NULL;
	struct wr block;

	if (to == NULL)
		return (-1);
	block = wr_of(to, most);
	if (p->read == 0)
		wr_uvarint(&block, plain.n);
	if (n > 0 && effort->table_bits == 0)
		put_literal(&block, plain.p + p->read, n);
	else if (n > 0)
		compress_window(&block, plain.p + p->read, n, effort);
	out->len += wr_len(&block);
	p->read += n;
	return (wr_end(&block) != 0 ? -1 : p->read < plain.n);
}

int
s2_encode_part(struct buf *out, struct str plain, struct s2_progress *p, enum s2_level level)
{
	return (encode_part(out, plain, p, &efforts[level]));
}

static int
encode_block(struct buf *out, struct str plain, const struct effort *effort)
{
	struct s2_progress progress = { .read = 0 };
	size_t before = out->len;
	int more;

	while ((more = encode_part(out, plain, &progress, effort)) > 0)
		continue;
	if (more < 0)
		out->len = before;
	return (more);
}

int
s2_encode_block(struct buf *out, struct str plain, enum s2_level level)
{
	return (encode_block(out, plain, &efforts[level]));
}

static int
add_chunk(struct buf *out, struct str plain, const struct effort *effort)
{
	size_t body = out->len + CHUNK_HEAD;
	struct wr head;
	bool stored;

	if (buf_room(out, CHUNK_HEAD) == NULL)
		return (-1);
	out->len = body;
	stored = effort->table_bits == 0 || encode_block(out, plain, effort) != 0 ||
	    out->len - body >= plain.n;
	if (stored) {
		out->len = body;
		if (buf_add_str(out, plain) != 0)
			return (-1);
	}
	head = wr_of(out->data + body - CHUNK_HEAD, CHUNK_HEAD);
	wr_u32(&head, (uint32_t)(out->len - body + 4) << 8 | (stored ? 1u : 0u));
	wr_u32(&head, snappy_crc(plain.p, plain.n));
	return (0);
}

static int
write_stream(struct buf *out, struct str plain, const struct effort *effort)
{
	int rc = buf_add_str(out, effort->snappy ? STR("\xff\x06\0\0sNaPpY") : STR("\xff\x06\0\0S2sTwO"));
	size_t most = effort->snappy ? WINDOW : CHUNK_BYTES;

	for (size_t at = 0, n; rc == 0 && at < plain.n; at += n) {
		n = plain.n - at < most ? plain.n - at : most;
		rc = add_chunk(out, (struct str){ plain.p + at, n }, effort);
	}
	return (rc);
}

int
s2_write(struct buf *out, struct str plain, enum s2_level level)
{
	return (write_stream(out, plain, &efforts[level]));
}

int
snappy_frame(struct buf *out, const void *plain, size_t n)
{
	return (write_stream(out, (struct str){ plain, n }, &snappy_effort));
}
