/*
 * The bytes of the journal: natsd-js/store/FORMAT, section 2.
 */
#include "config.h"

#include <string.h>

#include "common/base/checksum.h"
#include "common/base/cursor.h"
#include "common/base/mix.h"
#include "common/journal/journal_priv.h"

#define SEGMENT_MAGIC "NATSDJNL"
#define SEGMENT_VERSION 1u
#define COMMIT_MAGIC 0x544d434au /* "JCMT" */
#define HEAD_BYTES 64u
#define HEAD_COPY 256u

/* A key that no other place of this or another journal has; 0 means none. */
uint64_t
journal_place(uint64_t id, uint64_t serial, uint64_t at)
{
	uint64_t key = mix(id + mix(serial + UINT64_C(0x9e3779b97f4a7c15) * (at + 1)));

	return (key == 0 ? 1 : key);
}

void
segment_head_encode(uint8_t *sector, const struct segment_head *h)
{
	struct wr out = wr_of(sector, HEAD_BYTES);

	memset(sector, 0, JOURNAL_SECTOR);
	wr_bytes(&out, SEGMENT_MAGIC, 8);
	wr_u32(&out, SEGMENT_VERSION);
	wr_u32(&out, 0);
	wr_u64(&out, h->id);
	wr_u64(&out, h->serial);
	wr_u64(&out, h->first);
	wr_u64(&out, h->released);
	wr_u64(&out, h->bytes);
	wr_u64(&out, XXH3_64bits(sector, HEAD_BYTES - 8));
	memcpy(sector + HEAD_COPY, sector, HEAD_BYTES);
}

static int
segment_head_decode_one(const uint8_t *p, struct segment_head *h)
{
	struct rd in = rd_of(p, HEAD_BYTES);
	struct str magic = rd_bytes(&in, 8);
	uint32_t version = rd_u32(&in), zero = rd_u32(&in);

	h->id = rd_u64(&in);
	h->serial = rd_u64(&in);
	h->first = rd_u64(&in);
	h->released = rd_u64(&in);
	h->bytes = rd_u64(&in);
	if (rd_u64(&in) != XXH3_64bits(p, HEAD_BYTES - 8))
		return (-1);
	if (memcmp(magic.p, SEGMENT_MAGIC, 8) != 0 || version != SEGMENT_VERSION || zero != 0)
		return (-1);
	return (h->serial == 0 || h->first == 0 ? -1 : 0);
}

int
segment_head_decode(const uint8_t *sector, struct segment_head *h)
{
	if (segment_head_decode_one(sector, h) == 0)
		return (0);
	return (segment_head_decode_one(sector + HEAD_COPY, h));
}

/* The check of a header stands at its end. */
static uint64_t
commit_check(const uint8_t *p, uint64_t place)
{
	return (XXH3_64bits_withSeed(p, JOURNAL_COMMIT_HEAD - 8, place));
}

void
commit_head_encode(uint8_t *p, uint64_t place, struct commit_head *h)
{
	struct wr out = wr_of(p, JOURNAL_COMMIT_HEAD);

	wr_u32(&out, COMMIT_MAGIC);
	wr_u32(&out, h->bytes);
	wr_u64(&out, h->number);
	wr_u64(&out, h->durable);
	wr_u64(&out, h->released);
	wr_u64(&out, h->link);
	wr_u32(&out, h->records);
	wr_u32(&out, h->coding);
	wr_u64(&out, h->key);
	h->check = commit_check(p, place);
	wr_u64(&out, h->check);
}

int
commit_head_decode(const uint8_t *p, size_t n, uint64_t place, struct commit_head *h)
{
	struct rd in = rd_of(p, n);

	if (rd_u32(&in) != COMMIT_MAGIC || n < JOURNAL_COMMIT_HEAD)
		return (-1);
	h->bytes = rd_u32(&in);
	h->number = rd_u64(&in);
	h->durable = rd_u64(&in);
	h->released = rd_u64(&in);
	h->link = rd_u64(&in);
	h->records = rd_u32(&in);
	h->coding = rd_u32(&in);
	h->key = rd_u64(&in);
	h->check = rd_u64(&in);
	if (h->check != commit_check(p, place))
		return (-1);
	if (h->bytes < JOURNAL_COMMIT_HEAD || h->bytes > n || h->bytes % 8 != 0)
		return (-1);
	return (h->number == 0 || h->durable >= h->number ? -1 : 0);
}

#define RECORD_HASHED 16u /* from here on */

/* How many bytes of the record have the first hash. */
static uint32_t
first_part(const struct journal_record_head *h)
{
	return ((h->split == 0 ? h->bytes : JOURNAL_RECORD_HEAD + h->split) - RECORD_HASHED);
}

void
journal_record_encode(uint8_t *p, const struct journal_record_head *h)
{
	struct wr out = wr_of(p, JOURNAL_RECORD_HEAD);
	uint64_t check;

	wr_u64(&out, 0);
	wr_u64(&out, 0);
	wr_u32(&out, h->bytes);
	wr_u16(&out, h->type);
	wr_u16(&out, h->split);
	wr_u64(&out, h->owner);
	memset(p + h->bytes, 0, journal_pad(h->bytes, 8) - h->bytes);
	check = XXH3_64bits(p + RECORD_HASHED, first_part(h));
	out = wr_of(p + 8, 8);
	wr_u64(&out, h->split == 0 ? check : check ^ h->rest);
}

int
journal_record_decode(const uint8_t *p, size_t n, uint64_t place, struct journal_record_head *h)
{
	struct rd in = rd_of(p, n);
	uint64_t check;
	uint32_t from;

	h->link = rd_u64(&in);
	h->check = rd_u64(&in);
	h->bytes = rd_u32(&in);
	h->type = rd_u16(&in);
	h->split = rd_u16(&in);
	h->owner = rd_u64(&in);
	if (in.short_ || h->type == 0 || h->bytes < JOURNAL_RECORD_HEAD ||
	    h->split > h->bytes - JOURNAL_RECORD_HEAD || journal_pad(h->bytes, 8) > n)
		return (-1);
	check = XXH3_64bits(p + RECORD_HASHED, first_part(h));
	from = RECORD_HASHED + first_part(h);
	if (h->split != 0)
		check ^= XXH3_64bits(p + from, h->bytes - from);
	return (check == (h->check ^ place) ? 0 : -1);
}

uint64_t
journal_record_move(uint8_t *p, uint64_t from, uint64_t to, uint64_t link)
{
	struct rd in = rd_of(p + 8, 8);
	struct wr out = wr_of(p, 16);
	uint64_t check = rd_u64(&in) ^ from ^ to;

	wr_u64(&out, link);
	wr_u64(&out, check);
	return (check);
}

uint32_t
journal_record_bytes(const uint8_t *p)
{
	struct rd in = rd_of(p + 16, 4);

	return (rd_u32(&in));
}

struct journal_entry
journal_record_entry(const uint8_t *p)
{
	struct rd in = rd_of(p + RECORD_HASHED, JOURNAL_RECORD_HEAD - RECORD_HASHED);
	struct journal_entry e = { .payload.p = (const char *)p + JOURNAL_RECORD_HEAD };

	e.payload.n = rd_u32(&in) - JOURNAL_RECORD_HEAD;
	e.type = rd_u16(&in);
	(void)rd_u16(&in);
	e.owner = rd_u64(&in);
	return (e);
}
