/*
 * nats-server's backups and store files.  The first byte chooses the reader; checksums that would
 * hide it from the fuzzer are made right.  What is accepted must become a readable stream.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/cursor.h"
#include "common/s2/s2.h"
#include "tests/support/disk_memory.h"
#include "natsd-js/archive/blocks.h"
#include "natsd-js/archive/decrypt.h"
#include "natsd-js/archive/unpack_backup.h"
#include "tests/fuzz/fuzz.h"

#define PIECE 700u
#define TAR_SECTOR 512u
#define TAR_SUM 148u
#define TAR_MAGIC 257u

static void
require(bool holds)
{
	if (!holds)
		abort();
}

static bool
read_backup(struct loader *l, struct buf *in)
{
	struct unpack *u = unpack_new(l);
	struct str rest = buf_str(in);
	enum result step = WAIT_PEER;
	struct err err;

	while (step == WAIT_PEER || step == RESULT_AGAIN) {
		size_t n = rest.n < PIECE ? rest.n : PIECE;

		require(unpack_add(u, (struct str){ rest.p, n }, &err) == 0);
		rest = (struct str){ rest.p + n, rest.n - n };
		step = unpack_slice(u, rest.n == 0, &err);
	}
	unpack_free(u);
	return (step == RESULT_OK);
}

static void
sum_tar_header(uint8_t *header)
{
	unsigned sum = 0;

	memset(header + TAR_SUM, ' ', 8);
	for (unsigned i = 0; i < TAR_SECTOR; i++)
		sum += header[i];
	snprintf((char *)header + TAR_SUM, 8, "%06o", sum & 0777777);
}

static bool
read_archive(struct loader *l, struct buf *in)
{
	struct buf packed = BUF_INIT(BLOCKS_FILE_MAX);
	bool good;

	for (size_t at = 0; at + TAR_SECTOR <= in->len; at += TAR_SECTOR)
		if (in->data[at + TAR_MAGIC] == 'u')
			sum_tar_header(in->data + at);
	require(snappy_frame(&packed, in->data, in->len) == 0);
	good = read_backup(l, &packed);
	buf_free(&packed);
	return (good);
}

/* Of the records without headers. */
static void
sum_records(uint8_t *p, size_t left)
{
	struct highway_key key = highway_key(STR("S-1"));

	for (size_t n; left >= 30; p += n, left -= n) {
		struct rd in = rd_of(p, left);
		uint32_t head = rd_u32(&in);
		struct wr out;

		n = head & INT32_MAX;
		if (n < 30 || n > left)
			return;
		out = wr_of(p + n - 8, 8);
		if (n == head)
			wr_u64(&out, highway_hash(&key, (const struct str[]){ { (char *)p + 4, 16 },
			    { (char *)p + 22, n - 30 } }, 2));
	}
}

/* The length of the index, the index, a block.  The index is tried as each file that stands
 * beside blocks. */
static bool
read_block(struct loader *l, struct buf *bytes)
{
	struct rd in = rd_of(bytes->data, bytes->len);
	struct str index = rd_str16(&in), block = rd_bytes(&in, rd_left(&in));
	struct blocks b = { .loader = l };
	struct err err;

	sum_records(bytes->data + bytes->len - block.n, block.n);
	l->progress = saved_progress_new(l->config);
	(void)saved_progress_read_sources(l->progress, index, &err);
	(void)saved_progress_read_schedules(l->progress, index, &err);
	(void)blocks_read_idx(&b, 1, index, &err);
	if (blocks_open(&b, 1, block, &err) == 0)
		while (blocks_step(&b, &err) == RESULT_AGAIN)
			;
	(void)blocks_read_index(&b, index, &err);
	while (blocks_finish(&b, &err) == RESULT_AGAIN)
		;
	blocks_free(&b);
	return (true);
}

static bool
read_encrypted(struct loader *l, struct buf *in)
{
	struct decrypt_key key = { .cipher = CIPHER_NONE };

	(void)l;
	(void)decrypt_key(&key, STR("secret"), STR("$GS"), buf_str(in));
	(void)decrypt_block(&key, in);
	return (decrypt_sealed(&key, in) == 0);
}

static void
show_and_read(struct store *store, struct loader *l)
{
	struct store_message m = { .seq = 0 };
	struct stream_filter *all;
	enum result result;
	uint64_t count = 0;
	struct stream *s;

	while (is_unfinished(result = restore_end(&l->restore, &s, NULL)))
		require(store_checkpoint(store, NULL) == RESULT_OK);
	require(result == RESULT_OK);
	all = stream_filter_new(s, FILTERS_ALL);
	while (stream_next(all, m.seq + 1, &m, NULL) == RESULT_OK)
		count++;
	require(count == stream_messages(s));
	stream_filter_free(all);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static bool (*const readers[])(struct loader *, struct buf *) = { read_backup, read_archive,
		read_block, read_encrypted };
	struct stream_source origin = { .name = STR("O") };
	const struct stream_config config = { .name = STR("S"), .num_replicas = 1,
		.sources = { (void *[]){ &origin }, 1 },
		.allow_msg_ttl = true, .allow_msg_schedules = true, .duplicate_window = INT64_MAX };
	struct store_options o = store_options_default();
	struct buf in = BUF_INIT(BLOCKS_FILE_MAX);
	struct loader loader;
	struct store *store;
	struct disk *disk;
	struct err err;

	if (size < 2)
		return (0);
	o.thread = false;
	o.reserve = 0;
	o.journal.segment_bytes = JOURNAL_SEGMENT_MIN;
	disk = disk_memory(UINT32_MAX);
	store = store_open(disk, &o, &err);
	require(store != NULL && buf_add(&in, data + 1, size - 1) == 0 &&
	    loader_begin(&loader, store, STR("$G"), &config, &err) == 0);
	if (readers[data[0] % 4](&loader, &in) && loader_complete(&loader, &err) == 0)
		show_and_read(store, &loader);
	loader_free(&loader);
	store_abandon(store);
	disk_free(disk);
	buf_free(&in);
	return (0);
}
