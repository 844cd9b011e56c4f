/*
 * Changes the bytes of a run of the subject index, gives its pages valid checksums, and then reads
 * and merges it.  The input is a list of changes: a u16 offset and the new byte.
 */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>

#include "natsd-js/store/subject/sums_run.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/disk_memory.h"

#define STREAMS 3u
#define SUBJECTS 150u
#define MEMORY 4096u

static const struct coding_keys plain;

static void
require(bool holds)
{
	if (!holds)
		abort();
}

/* Stream 1 has a single leaf, stream 2 several, and stream 3 long keys in a deep tree. */
static unsigned
subjects_of(unsigned uid)
{
	return (uid == 2 ? SUBJECTS : 20);
}

static struct str
subject(unsigned uid, unsigned i)
{
	static char text[600];

	snprintf(text, sizeof(text), "s.%u.%0*u", i % 7, uid >= 3 ? 380 + (int)i : 3, i);
	return (str_of(text));
}

static void
write_stream(struct sums *t, unsigned uid, unsigned count)
{
	struct buf b = BUF_INIT(1u << 20);
	struct sums_batch batch = { .uid = uid, .sums = &b, .point = { 1, subjects_of(uid), 1 } };

	for (unsigned i = 0; i < count; i++)
		require(sums_put(&b, subject(uid, i), &(struct sum){ .first = 1, .last = 2, .count = 2 }) == 0);
	require(sums_write(t, &batch, 1, NULL) == 0);
	buf_free(&b);
}

static void
change(void *arg, const char *path, uint8_t *file, size_t n)
{
	struct page_coding coding;
	struct rd *in = arg;

	(void)path;
	require(page_coding_init(&coding, &plain, file + sizeof(RUN_MAGIC)) == 0);
	while (rd_left(in) >= 3) {
		uint32_t at = rd_u16(in) % (uint32_t)n;

		file[at] = rd_u8(in);
		require(page_seal(&coding, NULL, at / SUMS_PAGE, file + at - at % SUMS_PAGE) == 0);
	}
}

static bool
see(void *arg, struct str text, bool whole, const struct sum *sum)
{
	require(text.n <= (whole ? SUMS_TEXT_MAX : SUMS_KEY_MAX));
	require(sum->count > 0 && sum->first <= sum->last);
	return (++*(unsigned *)arg % 9 != 0);
}

static void
read_stream(struct sums *t, unsigned uid, bool is_intact)
{
	struct sums_cursor cursor = { .n = 0 };
	unsigned seen = 0;
	struct sum sum;

	for (unsigned i = 0; i < subjects_of(uid); i += 3)
		require(sums_find(t, uid, subject(uid, i), &sum) == RESULT_OK || !is_intact);
	while (!cursor.ended && seen <= SUBJECTS)
		(void)sums_each_from(t, uid, STR("s."), &cursor, see, &seen);
	require((sums_verify(t, uid, UINT32_MAX) == RESULT_OK && seen == subjects_of(uid)) || !is_intact);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct disk *disk = disk_memory(16u << 20);
	struct sums_options options = { .disk = disk, .keys = &plain, .memory = MEMORY };
	struct sums *t = sums_open(&options, NULL);
	struct rd in = rd_of(data, size);

	for (unsigned uid = 1; uid <= STREAMS; uid++)
		write_stream(t, uid, subjects_of(uid));
	sums_close(t);
	disk_memory_each(disk, change, &in);
	t = sums_open(&options, NULL);
	require(t != NULL);
	for (unsigned uid = 1; uid <= STREAMS; uid++)
		read_stream(t, uid, size < 3);
	write_stream(t, STREAMS + 1, 60); /* A larger run causes a merge. */
	for (unsigned uid = 1; uid <= STREAMS; uid++)
		read_stream(t, uid, size < 3);
	sums_close(t);
	disk_free(disk);
	return (0);
}
