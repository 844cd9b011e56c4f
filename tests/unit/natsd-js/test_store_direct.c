/*
 * Writes that bypass the page cache, and space that is allocated without writing: what they leave in
 * the file, who uses them, and what happens where the file system refuses them.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/disk/direct_io.h"
#include "natsd-js/store/store.h"
#include "tests/unit/natsd-js/journal_rig.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define MIB ((size_t)1 << 20)

/* ---- the file system, as the test wants it ---- */

/* The linker's --wrap chooses these names. */
ssize_t real_pwritev(int, const struct iovec *, int, off_t) __asm__("__real_pwritev");
ssize_t watched_pwritev(int, const struct iovec *, int, off_t) __asm__("__wrap_pwritev");
int watched_fallocate(int, int, off_t, off_t) __asm__("__wrap_fallocate");

static struct {
	int direct_error, allocate_error; /* 0: the call succeeds */
	unsigned direct_calls;
	size_t direct, cached, allocated; /* bytes */
} fs;

ssize_t
watched_pwritev(int fd, const struct iovec *iov, int n, off_t at)
{
	bool direct = (fcntl(fd, F_GETFL) & O_DIRECT) != 0;
	ssize_t written;

	fs.direct_calls += direct;
	for (int i = 0; direct && i < n; i++)
		ck_assert_uint_eq(((uintptr_t)iov[i].iov_base | iov[i].iov_len | (uint64_t)at) % DISK_PAGE, 0);
	if (direct && fs.direct_error != 0) {
		errno = fs.direct_error;
		return (-1);
	}
	if ((written = real_pwritev(fd, iov, n, at)) > 0)
		*(direct ? &fs.direct : &fs.cached) += (size_t)written;
	return (written);
}

int
watched_fallocate(int fd, int mode, off_t at, off_t bytes)
{
	ck_assert_int_eq(mode, 0);
	if ((errno = fs.allocate_error) != 0)
		return (-1);
	fs.allocated += (size_t)bytes;
	return (ftruncate(fd, at + bytes));
}

static char path[] = STORE_DIR_ON_DISK;
static bool supported; /* by the file system that the test runs on */

static struct disk *
disk_new(void)
{
	struct disk *d;
	int probe;

	memcpy(path, STORE_DIR_ON_DISK, sizeof(path));
	ck_assert_ptr_nonnull(mkdtemp(path));
	ck_assert_ptr_nonnull(d = disk_posix(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)));
	ck_assert_int_ge(probe = disk_open(d, DISK_ROOT, "probe", DISK_CREATE), 0);
	supported = fcntl(probe, F_SETFL, O_DIRECT) == 0;
	disk_close(d, probe);
	ck_assert_int_eq(disk_unlink(d, DISK_ROOT, "probe"), 0);
	memset(&fs, 0, sizeof(fs));
	return (d);
}

static void
disk_remove(struct disk *d)
{
	disk_free(d);
	store_dir_remove(path);
}

/* ---- the disk ---- */

static uint8_t source[3 * MIB], model[4 * MIB];
static alignas(DISK_PAGE) uint8_t copy[4 * MIB];
static const int refusals[] = { 0, EINVAL, EOPNOTSUPP };

START_TEST(any_range_reads_back)
{
	struct seed s = seed_start("any_range_reads_back");
	struct disk *d = disk_new();
	int file = disk_open(d, DISK_ROOT, "file", DISK_CREATE);
	size_t size = 0;

	fs.direct_error = refusals[_i];
	memset(model, 0, sizeof(model));
	for (size_t i = 0; i < sizeof(source); i++)
		source[i] = (uint8_t)(i % 251);
	for (unsigned round = 0; round < 40; round++) {
		size_t unit = round % 2 == 0 ? 1 : DISK_PAGE, at = seed_below(&s, MIB) / unit * unit, end = at;
		struct iovec parts[3];

		for (unsigned i = 0; i < 3; i++) {
			size_t n = round == 0 ? MIB : seed_below(&s, round % 4 < 2 ? 3 * DISK_PAGE : MIB / 4);

			parts[i] = disk_part(source + seed_below(&s, MIB), n / unit * unit);
			memcpy(model + end, parts[i].iov_base, parts[i].iov_len);
			end += parts[i].iov_len;
		}
		ck_assert_int_eq(disk_writev_direct(d, file, parts, 3, at), 0);
		size = end > at && end > size ? end : size;
		ck_assert_int_eq((round % 3 == 2 ? disk_read_direct : disk_read)(d, file, copy, sizeof(copy), 0),
		    (ssize_t)size);
		ck_assert(memcmp(copy, model, size) == 0);
	}
	if (supported && fs.direct_error != 0)
		ck_assert_uint_eq(fs.direct_calls, 1);
	else if (supported)
		ck_assert_uint_gt(fs.direct, fs.cached);
	disk_close(d, file);
	disk_remove(d);
}
END_TEST

START_TEST(a_file_that_refuses_the_flag_is_written)
{
	struct direct direct = { .refused = false };
	struct iovec part = disk_part(source, DISK_PAGE);
	int fd = open("/dev/null", O_WRONLY | O_CLOEXEC);

	ck_assert_int_eq(direct_pwritev(&direct, fd, &part, 1, 0), DISK_PAGE);
	direct_free(&direct);
	close(fd);
}
END_TEST

START_TEST(a_full_disk_is_no_refusal)
{
	struct disk *d = disk_new();
	int file = disk_open(d, DISK_ROOT, "file", DISK_CREATE);
	struct iovec part = disk_part(source, DISK_PAGE);

	if (supported) {
		fs.direct_error = ENOSPC;
		ck_assert_int_eq(disk_writev_direct(d, file, &part, 1, 0), -1);
		ck_assert_int_eq(errno, ENOSPC);
		ck_assert_int_eq(fcntl(file, F_GETFL) & O_DIRECT, 0);
		fs.direct_error = 0;
		ck_assert_int_eq(disk_writev_direct(d, file, &part, 1, 0), 0);
		ck_assert_uint_eq(fs.direct, DISK_PAGE);
	}
	disk_close(d, file);
	disk_remove(d);
}
END_TEST

/* ---- the journal ---- */

/* Several commits share each page, and a segment may end within one. */
START_TEST(commits_of_one_page_all_come_back)
{
	struct journal_options o = { .segment_bytes = SEGMENT + DISK_SECTOR, .segments = 16 };
	struct disk *d = disk_new();
	struct found f;
	struct journal *j = open_journal(d, &o, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

	fs.direct_error = refusals[_i];
	for (uint32_t i = 0; i < 100; i++) {
		ck_assert_int_eq(put(w, i), 0);
		journal_submit(w);
		run_all(j);
	}
	journal_free(j);
	j = open_journal(d, &o, &f);
	ck_assert_uint_eq(f.damage, 0);
	ck_assert_uint_eq(f.count, 100);
	ck_assert(!supported || fs.direct_error != 0 || fs.direct > fs.cached);
	journal_free(j);
	disk_remove(d);
}
END_TEST

static const struct {
	enum journal_policy policy;
	size_t commit;
	int allocate_error;
	bool zeros;
} fills[] = {
	{ JOURNAL_DURABLE, 64 << 10, 0, true },
	{ JOURNAL_DURABLE, 400 << 10, 0, false },
	{ JOURNAL_DURABLE, 400 << 10, EOPNOTSUPP, true },
	{ JOURNAL_INTERVAL, 64 << 10, 0, false },
	{ JOURNAL_INTERVAL, 64 << 10, ENOSYS, true },
};

START_TEST(zeros_are_written_only_for_small_synced_commits)
{
	struct journal_options o = { .segment_bytes = MIB, .segments = 16, .policy = fills[_i].policy,
		.interval_ns = 3600 * NS_PER_S };
	struct disk *d = disk_new();
	struct found f;
	struct journal *j = open_journal(d, &o, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	size_t n = fills[_i].commit, payload = 0;

	fs.allocate_error = fills[_i].allocate_error;
	for (unsigned half = 0; half < 2; half++) {
		fs.direct = fs.cached = fs.allocated = 0;
		for (payload = 0; payload < 3 * MIB; payload += n) {
			memcpy(journal_begin(w, n), source, n);
			journal_end(w, 1, 1, n);
			journal_submit(w);
			for (uint64_t before = fs.direct + fs.cached; journal_run(j) == JOURNAL_RAN; before = fs.direct + fs.cached)
				if (fs.allocate_error == 0 && fs.direct + fs.cached - before > n + MIB / 2)
					ck_abort_msg("a commit waits for the zeros of a whole segment");
		}
	}
	ck_assert(!journal_error(j, NULL));
	ck_assert_int_eq(fs.direct + fs.cached > payload * 3 / 2, fills[_i].zeros);
	ck_assert_int_eq(fs.allocated == 0, fs.allocate_error != 0);
	journal_free(j);
	disk_remove(d);
}
END_TEST

/* ---- the store ---- */

/* Appends 2 MiB, makes a checkpoint, and tells whether most of the blocks' bytes bypassed the cache. */
static bool
bypasses(struct store *store, struct stream *s, size_t bytes)
{
	struct store_message m = { .subject = STR("a"), .time = 1, .payload = { (const char *)source, bytes } };

	fs.cached = 0;
	for (size_t sum = 0; sum < 2 * MIB; sum += bytes)
		ck_assert_int_eq(stream_append(s, &m, NULL), RESULT_OK);
	ck_assert_int_eq(store_checkpoint(store, NULL), RESULT_OK);
	return (fs.cached < MIB);
}

static const size_t sizes[] = { 200, 4096, 128 << 10 };

START_TEST(blocks_stay_cached_for_readers_and_small_messages)
{
	struct stream_identity id = { .account = STR("A"), .name = STR("S"), .created = 1 };
	struct store_options o = store_options_default();
	struct disk *d = disk_new();
	struct store_message m;
	struct store *store;
	struct stream *s;

	o.thread = false;
	o.reserve = 0;
	o.journal.segment_bytes = 4 * MIB;
	ck_assert_ptr_nonnull(store = store_open(d, &o, NULL));
	ck_assert_int_eq(stream_create(store, &id, &s, NULL), RESULT_OK);
	ck_assert_int_eq(store_checkpoint(store, NULL), RESULT_OK);
	ck_assert_int_eq(bypasses(store, s, sizes[_i]), supported && sizes[_i] > 200);
	ck_assert_int_eq(stream_load(s, 2, &m, NULL), RESULT_OK);
	ck_assert(m.payload.n == sizes[_i] && memcmp(m.payload.p, source, sizes[_i]) == 0);
	ck_assert(!bypasses(store, s, sizes[_i]));
	ck_assert_int_eq(store_close(store, NULL), 0);
	disk_remove(d);
}
END_TEST

UNIT_MAIN("store_direct",
    unit_rows(tc, any_range_reads_back, refusals);
    tcase_add_test(tc, a_file_that_refuses_the_flag_is_written);
    tcase_add_test(tc, a_full_disk_is_no_refusal);
    unit_rows(tc, commits_of_one_page_all_come_back, refusals);
    unit_rows(tc, zeros_are_written_only_for_small_synced_commits, fills);
    unit_rows(tc, blocks_stay_cached_for_readers_and_small_messages, sizes);)
