/*
 * The table of a reserve in use: the input is its list of files, behind a head and before a check that are right.
 */
#include "config.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/base/cursor.h"
#include "common/reserve/reserve.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/disk_memory.h"

#define RESERVE_BYTES (16 * DISK_PAGE)
#define FRAME_BYTES 40u

static void
must(bool ok)
{
	if (!ok)
		abort();
}

static void
write_reserve(struct disk *below, const uint8_t *data, size_t size)
{
	static uint8_t file[RESERVE_BYTES];
	struct wr out = wr_of(file, DISK_PAGE);

	wr_bytes(&out, "NATSDOVF", 8);
	wr_u32(&out, 1);
	wr_u32(&out, DISK_PAGE);
	wr_u64(&out, 1);
	wr_u64(&out, size + FRAME_BYTES);
	wr_bytes(&out, data, size);
	wr_u64(&out, XXH3_64bits(file, wr_len(&out)));
	must(disk_replace(below, DISK_ROOT, RESERVE_FILE_IN_USE, file, sizeof(file), NULL) == 0);
	must(disk_replace(below, DISK_ROOT, "guard", "yes", 3, NULL) == 0);
}

static bool
read_file(void *disk, const char *name, bool is_dir)
{
	size_t n;

	if (!is_dir)
		free(disk_load(disk, DISK_ROOT, name, RESERVE_BYTES, &n));
	return (true);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct reserve_options options = { .guard = "guard", .refusal = STR("no") };
	struct disk *below, *disk;

	if (size > DISK_PAGE - FRAME_BYTES)
		return (0);
	must((below = disk_memory(4 * (uint64_t)RESERVE_BYTES)) != NULL);
	must((disk = reserve_new(below)) != NULL);
	write_reserve(below, data, size);
	if (reserve_open(disk, DISK_ROOT, &options, NULL) == 0) {
		(void)disk_list(disk, DISK_ROOT, read_file, disk);
		(void)reserve_drain(disk, NULL);
	}
	disk_free(disk);
	disk_free(below);
	return (0);
}
