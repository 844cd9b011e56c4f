/*
 * Coded files as somebody may have left them: each frame of the input gets a head whose check is right,
 * and, where it asks for it, bytes that open.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/disk/disk_coded_priv.h"
#include "tests/support/disk_memory.h"
#include "tests/fuzz/fuzz.h"

#define FILE_BYTES (256u << 10)

static void
must(bool ok)
{
	if (!ok)
		abort();
}

/* One frame of the input: a head of 20 bytes, then its data. */
static size_t
frame_put(struct coder *c, const struct coded_file *f, struct rd *in, uint8_t *out, size_t at)
{
	struct frame x = { .kind = (enum frame_kind)(1 + rd_u8(in) % 4) };
	uint8_t how = rd_u8(in);
	struct str data;

	x.from = rd_u32(in) % (how % 4 == 0 ? UINT32_MAX : 65536);
	x.size = rd_u32(in) % (how % 4 == 1 ? UINT32_MAX : 131072);
	x.map = rd_u32(in) % 131072;
	x.stored = rd_u16(in);
	x.bytes = rd_u16(in) % (FRAME_MAX + 1);
	x.check = rd_u16(in);
	data = rd_bytes(in, rd_left(in) < x.stored % 256 ? rd_left(in) : x.stored % 256);
	if ((how & 64) != 0 && data.n > 0) {
		x.bytes = (uint32_t)data.n;
		must(frame_seal(c, f, &x, (const uint8_t *)data.p, out + at) == 0);
	} else {
		x.stored = (uint32_t)data.n;
		x.packed = (how & 128) != 0;
		if (data.n > 0)
			memcpy(out + at + FRAME_HEAD, data.p, data.n);
	}
	frame_head_encode(out + at, f->check, &x);
	return (at + FRAME_HEAD + frame_pad(x.stored));
}

static void
use(struct disk *d)
{
	static uint8_t bytes[65536];
	int h = disk_open(d, DISK_ROOT, "f", DISK_WRITE);
	uint64_t size;

	if (h < 0)
		return;
	if (disk_size(d, h, &size) == 0) {
		(void)disk_read(d, h, bytes, sizeof(bytes), 0);
		(void)disk_read(d, h, bytes, 100, size - (size < 50 ? size : 50));
		must(disk_write_all(d, h, "some bytes", 10, 777) == 0);
		must(disk_erase(d, h, "0123456789", 10, 1000) == 0);
		must(disk_read_all(d, h, bytes, 10, 777) == 0 && memcmp(bytes, "some bytes", 10) == 0);
	}
	disk_close(d, h);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t out[FILE_BYTES + FRAME_ROOM];
	struct coding_keys keys = { .cipher = CIPHER_NONE };
	struct coded_file f = { .head = { .packed = true } };
	struct rd in = rd_of(data, size);
	struct coder *c = coder_new();
	struct disk *memory = disk_memory(4u << 20), *d;
	size_t at = CODED_START;

	must(c != NULL && coding_keys_add(&keys, STR("k"), NULL) == 0);
	keys.cipher = f.head.cipher = (enum cipher)(rd_u8(&in) % CIPHERS);
	f.head.key = keys.cipher == CIPHER_NONE ? 0 : keys.list[0].id;
	must(coding_file_key(&keys, f.head.cipher, f.head.key, f.head.salt, &f.key) == 0);
	f.check = coded_check(&f.head);
	memset(out, 0, sizeof(out));
	coded_head_encode(out, &f.head);
	while (rd_left(&in) > 20 && at < FILE_BYTES)
		at = frame_put(c, &f, &in, out, at);
	must(disk_replace(memory, DISK_ROOT, "f", out, at, NULL) == 0);
	d = disk_coded(memory, &keys);
	disk_coded_look(d);
	use(d);
	use(d);
	disk_free(d);
	disk_free(memory);
	coder_free(c);
	return (0);
}
