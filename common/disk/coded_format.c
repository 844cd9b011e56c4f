/*
 * The bytes of a coded file: natsd-js/store/FORMAT, section 10.
 */
#include "config.h"

#include <string.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded_priv.h"

#define CODED_MAGIC "NATSDCOD"
#define CODED_VERSION 1u
#define FRAME_MAGIC 0x4d415246u /* "FRAM" */

void
coded_head_encode(uint8_t *p, const struct coded_head *h)
{
	struct wr out = wr_of(p, CODED_HEAD);

	memset(p, 0, CODED_HEAD);
	wr_bytes(&out, CODED_MAGIC, 8);
	wr_u32(&out, CODED_VERSION);
	wr_u8(&out, h->packed);
	wr_u8(&out, (uint8_t)h->cipher);
	wr_u16(&out, 0);
	wr_u64(&out, h->key);
	wr_bytes(&out, h->salt, sizeof(h->salt));
	out = wr_of(p + CODED_HEAD - 8, 8);
	wr_u64(&out, XXH3_64bits(p, CODED_HEAD - 8));
}

int
coded_head_decode(const uint8_t *p, struct coded_head *h)
{
	struct rd in = rd_of(p, CODED_HEAD), check = rd_of(p + CODED_HEAD - 8, 8);
	uint32_t version;
	uint8_t packed, cipher;

	if (memcmp(p, CODED_MAGIC, 8) != 0 || rd_u64(&check) != XXH3_64bits(p, CODED_HEAD - 8))
		return (-1);
	(void)rd_u64(&in);
	version = rd_u32(&in);
	packed = rd_u8(&in);
	cipher = rd_u8(&in);
	(void)rd_u16(&in);
	h->packed = packed != 0;
	h->cipher = (enum cipher)cipher;
	h->key = rd_u64(&in);
	memcpy(h->salt, rd_bytes(&in, sizeof(h->salt)).p, sizeof(h->salt));
	return (version != CODED_VERSION || packed > 1 || cipher >= CIPHERS ||
	    (h->key == 0) != (cipher == CIPHER_NONE) ? -1 : 0);
}

uint64_t
coded_check(const struct coded_head *h)
{
	return (XXH3_64bits(h->salt, sizeof(h->salt)));
}

void
frame_head_encode(uint8_t *p, uint64_t seed, const struct frame *f)
{
	struct wr out = wr_of(p, FRAME_HEAD);

	wr_u32(&out, FRAME_MAGIC);
	wr_u8(&out, (uint8_t)f->kind);
	wr_u8(&out, f->packed);
	wr_u16(&out, 0);
	wr_u32(&out, f->stored);
	wr_u32(&out, f->bytes);
	wr_u64(&out, f->from);
	wr_u64(&out, f->size);
	wr_u64(&out, f->map);
	wr_u64(&out, f->check);
	wr_u64(&out, XXH3_64bits_withSeed(p, FRAME_HEAD - 8, seed));
}

int
frame_head_decode(const uint8_t *p, uint64_t seed, struct frame *f)
{
	struct rd in = rd_of(p, FRAME_HEAD), check = rd_of(p + FRAME_HEAD - 8, 8);
	uint8_t kind, packed;

	if (rd_u32(&in) != FRAME_MAGIC ||
	    rd_u64(&check) != XXH3_64bits_withSeed(p, FRAME_HEAD - 8, seed))
		return (-1);
	kind = rd_u8(&in);
	packed = rd_u8(&in);
	(void)rd_u16(&in);
	f->kind = (enum frame_kind)kind;
	f->packed = packed != 0;
	f->stored = rd_u32(&in);
	f->bytes = rd_u32(&in);
	f->from = rd_u64(&in);
	f->size = rd_u64(&in);
	f->map = rd_u64(&in);
	f->check = rd_u64(&in);
	if (kind < FRAME_DATA || kind > FRAME_MAP || packed > 1 || f->from > INT64_MAX ||
	    f->size > INT64_MAX || f->stored > FRAME_ROOM - FRAME_HEAD)
		return (-1);
	if (kind == FRAME_DATA || kind == FRAME_COPY)
		return (f->bytes == 0 || f->bytes > FRAME_MAX ? -1 : 0);
	return (0);
}

/* What is authenticated with the bytes: the salt is in the key. */
static struct str
place_of(const struct frame *f, uint8_t place[12])
{
	struct wr out = wr_of(place, 12);

	wr_u64(&out, f->from);
	wr_u32(&out, f->bytes);
	return ((struct str){ .p = (const char *)place, .n = 12 });
}

int
frame_seal(struct coder *c, const struct coded_file *file, struct frame *f, const uint8_t *data,
    uint8_t *out)
{
	uint8_t place[12];
	uint8_t *body = out + FRAME_HEAD;

	f->packed = file->head.packed;
	f->stored = (uint32_t)coder_seal(c, &file->key, place_of(f, place), data, f->bytes, body,
	    &f->packed);
	if (f->stored == 0)
		return (-1);
	f->check = file->key.cipher == CIPHER_NONE ? XXH3_64bits(body, f->stored) : 0;
	memset(body + f->stored, 0, frame_pad(f->stored) - f->stored);
	return (0);
}

/* What is neither sealed nor packed is handed out as it is: its readers find what is damaged in it. */
int
frame_open(struct coder *c, const struct coded_file *file, const struct frame *f,
    const uint8_t *stored, uint8_t *out)
{
	bool plain = file->key.cipher == CIPHER_NONE;
	uint8_t place[12];

	if (plain && (f->packed || f->kind == FRAME_COPY) &&
	    XXH3_64bits(stored, f->stored) != f->check)
		return (-1);
	return (coder_open(c, &file->key, place_of(f, place), stored, f->stored, f->packed, out,
	    f->bytes));
}

void
map_encode(uint8_t *p, struct frame *f, const struct view *v)
{
	struct wr out = wr_of(p + FRAME_HEAD, MAP_ROOM - FRAME_HEAD);

	wr_u64(&out, v->stride);
	wr_u64(&out, v->count);
	for (unsigned i = 0; i < v->count; i++) {
		wr_u64(&out, v->runs[i].at);
		wr_u64(&out, v->runs[i].from);
		wr_u64(&out, v->runs[i].to);
	}
	*f = (struct frame){ .kind = FRAME_MAP, .stored = (uint32_t)wr_len(&out), .size = v->size,
		.map = v->map, .check = XXH3_64bits(p + FRAME_HEAD, wr_len(&out)) };
}

int
map_decode(const struct frame *f, const uint8_t *stored, struct view *v)
{
	struct rd in = rd_of(stored, f->stored);
	uint64_t count;

	if (XXH3_64bits(stored, f->stored) != f->check)
		return (-1);
	v->stride = rd_u64(&in);
	count = rd_u64(&in);
	if (count > RUNS_MAX || f->stored != 16 + count * 24 || v->stride < RUN_LEAST ||
	    v->stride > INT64_MAX)
		return (-1);
	v->count = (unsigned)count;
	for (unsigned i = 0; i < v->count; i++) {
		v->runs[i].at = rd_u64(&in);
		v->runs[i].from = rd_u64(&in);
		v->runs[i].to = rd_u64(&in);
		if (v->runs[i].at < CODED_START || v->runs[i].at >= f->at ||
		    (i > 0 && v->runs[i].at <= v->runs[i - 1].at))
			return (-1);
	}
	return (0);
}
