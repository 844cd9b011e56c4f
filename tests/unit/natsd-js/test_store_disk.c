/*
 * One suite for the three bodies of the I/O table, and what only the body in memory can do.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/disk/disk.h"
#include "tests/support/disk_faulty.h"
#include "tests/support/disk_memory.h"
#include "common/disk/disk_shm.h"
#include "common/ring/shm_object.h"
#include "tests/unit/unit.h"

enum body { BODY_POSIX, BODY_MEMORY, BODY_FAULTY, BODY_SHM, BODY_CHUNKS };
static const enum body bodies[] = { BODY_POSIX, BODY_MEMORY, BODY_FAULTY, BODY_SHM, BODY_CHUNKS };
static const enum body locking[] = { BODY_POSIX, BODY_MEMORY, BODY_FAULTY };

static struct disk *below;
static char path[] = "/tmp/natsd-disk-XXXXXX";

static int
remove_one(const char *name, const struct stat *st, int type, struct FTW *where)
{
	(void)st;
	(void)type;
	(void)where;
	return (remove(name));
}

static int
shm_formatted(bool in_chunks)
{
	int fd = shm_object_make("test", NULL);
	struct rlimit before, limit;

	ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &before), 0);
	limit = (struct rlimit){ in_chunks ? 1 << 30 : before.rlim_cur, before.rlim_max };
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
	ck_assert_int_eq(disk_shm_format(fd, &(uint64_t){ 1 << 20 }), 0);
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &before), 0);
	return (fd);
}

static struct disk *
body_open(enum body body)
{
	switch (body) {
	case BODY_SHM:
	case BODY_CHUNKS:
		return (disk_shm(shm_formatted(body == BODY_CHUNKS)));
	case BODY_POSIX:
		ck_assert_ptr_nonnull(mkdtemp(path));
		return (disk_posix(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)));
	case BODY_MEMORY:
		return (disk_memory(1 << 20));
	case BODY_FAULTY:
		below = disk_memory(1 << 20);
		return (disk_faulty(below));
	}
	return (NULL);
}

static void
body_close(struct disk *d)
{
	disk_free(d);
	disk_free(below);
	below = NULL;
	nftw(path, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static int
make(struct disk *d, int dir, const char *name, const char *text)
{
	int h = disk_open(d, dir, name, DISK_CREATE);

	ck_assert_int_ge(h, 0);
	ck_assert_int_eq(disk_write_all(d, h, text, strlen(text), 0), 0);
	return (h);
}

static bool
collect(void *arg, const char *name, bool is_dir)
{
	char *all = arg;
	size_t used = strlen(all);

	snprintf(all + used, 200 - used, "%s%s ", name, is_dir ? "/" : "");
	return (true);
}

START_TEST(files_and_directories)
{
	struct disk *d = body_open(bodies[_i]);
	struct err err;
	char buf[32], all[200] = "";
	uint64_t size;
	int dir = disk_open_dir(d, DISK_ROOT, "sub", &err), h;

	ck_assert_int_ge(dir, 0);
	ck_assert_int_eq(disk_open(d, dir, "a", DISK_READ), -1);
	ck_assert_int_eq(errno, ENOENT);
	h = make(d, dir, "a", "hello");
	ck_assert_int_eq(disk_open(d, dir, "a", DISK_CREATE), -1);
	ck_assert_int_eq(errno, EEXIST);
	ck_assert_int_eq(disk_write_all(d, h, "J", 1, 10), 0);
	ck_assert_int_eq(disk_size(d, h, &size), 0);
	ck_assert_uint_eq(size, 11);
	ck_assert_int_eq(disk_read_all(d, h, buf, 11, 0), 0);
	ck_assert_int_eq(memcmp(buf, "hello\0\0\0\0\0J", 11), 0);
	ck_assert_int_eq(disk_read_all(d, h, buf, 12, 0), -1);
	ck_assert_int_eq(errno, ENODATA);
	ck_assert_int_eq(disk_truncate(d, h, 3), 0);
	ck_assert_int_eq(disk_truncate(d, h, 5), 0);
	ck_assert_int_eq(disk_read_all(d, h, buf, 5, 0), 0);
	ck_assert_int_eq(memcmp(buf, "hel\0\0", 5), 0);
	ck_assert_int_eq(disk_sync(d, h), 0);
	disk_close(d, h);
	ck_assert_int_eq(disk_rename(d, dir, "a", DISK_ROOT, "b"), 0);
	ck_assert_int_eq(disk_list(d, DISK_ROOT, collect, all), 0);
	ck_assert(strstr(all, "b ") != NULL && strstr(all, "sub/ ") != NULL);
	ck_assert_int_eq(disk_unlink(d, DISK_ROOT, "sub"), -1);
	ck_assert_int_eq(disk_unlink(d, DISK_ROOT, "b"), 0);
	ck_assert_int_eq(disk_unlink(d, DISK_ROOT, "b"), -1);
	ck_assert_int_eq(errno, ENOENT);
	disk_close(d, dir);
	ck_assert_int_eq(disk_rmdir(d, DISK_ROOT, "sub"), 0);
	ck_assert_int_eq(disk_space(d, DISK_ROOT, &size), 0);
	body_close(d);
}
END_TEST

START_TEST(vectors)
{
	struct disk *d = body_open(bodies[_i]);
	struct iovec iov[3000];
	char from[3000], to[3000];
	int h = disk_open(d, DISK_ROOT, "v", DISK_CREATE);

	for (unsigned i = 0; i < 3000; i++) {
		from[i] = (char)i;
		iov[i] = (struct iovec){ .iov_base = &from[i], .iov_len = i % 3 == 0 ? 0 : 1 };
		iov[i].iov_len = 1;
	}
	iov[7].iov_len = 0;
	ck_assert_int_eq(disk_writev_all(d, h, iov, 3000, 5), 0);
	ck_assert_int_eq(disk_read_all(d, h, to, 2999, 5), 0);
	ck_assert_int_eq(memcmp(to, from, 7), 0);
	ck_assert_int_eq(memcmp(to + 7, from + 8, 2992), 0);
	disk_close(d, h);
	body_close(d);
}
END_TEST

START_TEST(replaces_as_one)
{
	struct disk *d = body_open(bodies[_i]);
	struct err err;
	size_t n;
	uint8_t *p;

	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "f", "one", 3, &err), 0);
	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "f", "three", 5, &err), 0);
	p = disk_load(d, DISK_ROOT, "f", 10, &n);
	ck_assert_ptr_nonnull(p);
	ck_assert_uint_eq(n, 5);
	ck_assert_int_eq(memcmp(p, "three", 5), 0);
	free(p);
	ck_assert_ptr_null(disk_load(d, DISK_ROOT, "f", 4, &n));
	ck_assert_int_eq(errno, EFBIG);
	body_close(d);
}
END_TEST

START_TEST(locks)
{
	struct disk *d = body_open(locking[_i]);
	int a = make(d, DISK_ROOT, "l", ""), b = disk_open(d, DISK_ROOT, "l", DISK_WRITE);

	ck_assert_int_eq(disk_lock(d, a), 0);
	ck_assert_int_eq(disk_lock(d, b), -1);
	ck_assert_int_eq(errno, EWOULDBLOCK);
	disk_close(d, a);
	ck_assert_int_eq(disk_lock(d, b), 0);
	disk_close(d, b);
	body_close(d);
}
END_TEST

/* ---- power cuts ---- */

static unsigned
outcomes(struct disk *d, const char *name, char (*seen)[64], size_t *images)
{
	struct choice c = choice_all();
	unsigned count = 0, i;
	struct disk *image;
	char text[64];
	size_t n;
	uint8_t *p;

	*images = 0;
	do {
		image = disk_memory_image(d, &c);
		p = disk_load(image, DISK_ROOT, name, 4096, &n);
		snprintf(text, sizeof(text), p == NULL ? "absent" : "%zu:%c%c", n,
		    p != NULL && n > 0 && p[0] != 0 ? p[0] : '-',
		    p != NULL && n > 512 && p[512] != 0 ? p[512] : '-');
		free(p);
		disk_free(image);
		(*images)++;
		for (i = 0; i < count && strcmp(seen[i], text) != 0; i++)
			;
		if (i == count)
			memcpy(seen[count++], text, sizeof(text));
	} while (choice_next(&c));
	return (count);
}

START_TEST(cut_keeps_any_subset)
{
	struct disk *d = disk_memory(1 << 20);
	char data[1024], seen[32][64];
	size_t images;
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE);

	memset(data, 'a', 512);
	memset(data + 512, 'b', 512);
	ck_assert_int_eq(disk_write_all(d, h, data, 1024, 0), 0);
	ck_assert_uint_eq(outcomes(d, "f", seen, &images), 6); /* absent, 0, 1024 x 4 */
	ck_assert_int_eq(disk_sync(d, h), 0);
	ck_assert_uint_eq(outcomes(d, "f", seen, &images), 2);
	ck_assert_int_eq(disk_sync(d, DISK_ROOT), 0);
	ck_assert_uint_eq(outcomes(d, "f", seen, &images), 1);
	ck_assert_str_eq(seen[0], "1024:ab");
	ck_assert_uint_eq(images, 1);
	ck_assert_int_eq(disk_write_all(d, h, "c", 1, 0), 0);
	ck_assert_int_eq(disk_write_all(d, h, "d", 1, 0), 0);
	ck_assert_uint_eq(outcomes(d, "f", seen, &images), 3);
	ck_assert_int_eq(disk_truncate(d, h, 512), 0);
	ck_assert_uint_eq(outcomes(d, "f", seen, &images), 3 * 3); /* sizes x first x second */
	disk_close(d, h);
	disk_free(d);
}
END_TEST

START_TEST(cut_of_a_replacement)
{
	struct disk *d = disk_memory(1 << 20);
	char seen[32][64];
	size_t images;
	int h = make(d, DISK_ROOT, "f", "a");
	struct err err;

	disk_sync(d, h);
	disk_close(d, h);
	disk_sync(d, DISK_ROOT);
	h = make(d, DISK_ROOT, "f.new", "bb");
	disk_sync(d, h);
	disk_close(d, h);
	ck_assert_int_eq(disk_rename(d, DISK_ROOT, "f.new", DISK_ROOT, "f"), 0);
	ck_assert_uint_eq(outcomes(d, "f", seen, &images), 2);
	ck_assert_int_eq(disk_replace(d, DISK_ROOT, "f", "ccc", 3, &err), 0);
	ck_assert_uint_eq(outcomes(d, "f", seen, &images), 1);
	ck_assert_str_eq(seen[0], "3:c-");
	disk_free(d);
}
END_TEST

START_TEST(memory_is_full)
{
	struct disk *d = disk_memory(1000);
	char data[600] = { 0 };
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE);

	ck_assert_int_eq(disk_write_all(d, h, data, 600, 0), 0);
	ck_assert_int_eq(disk_write_all(d, h, data, 600, 600), -1);
	ck_assert_int_eq(errno, ENOSPC);
	ck_assert_int_eq(disk_write_all(d, h, data, 600, 100), 0);
	disk_memory_set_capacity(d, 2000);
	ck_assert_int_eq(disk_write_all(d, h, data, 600, 600), 0);
	disk_close(d, h);
	disk_free(d);
}
END_TEST

/* ---- a map of a file ---- */

START_TEST(map_of_a_file)
{
	struct disk *d = body_open(BODY_POSIX), *memory = disk_memory(1 << 20);
	int h = make(d, DISK_ROOT, "f", "begin"), other = make(memory, DISK_ROOT, "f", "begin");
	struct mono forgets = mono_add_ms(mono_now(), RESIDENCY_MS); /* that the page was there */
	struct file_map map;
	char buf[16] = "";

	ck_assert_int_eq(disk_map(memory, other, 5, &map), -1);
	disk_close(memory, other);
	disk_free(memory);
	ck_assert_int_eq(disk_map(d, h, 6, &map), -1); /* it has only five */
	ck_assert_int_eq(errno, ENODATA);
	ck_assert_int_eq(disk_write_all(d, h, "end", 3, 70000), 0);
	/* A page of several blocks is not resident until the unwritten ones have been read. */
	free(disk_load(d, DISK_ROOT, "f", 70003, &(size_t){ 0 }));
	ck_assert_int_eq(disk_map(d, h, 70003, &map), 0);
	ck_assert_int_eq(file_map_copy(&map, buf, 5, 0, mono_now()), 0);
	ck_assert_int_eq(file_map_copy(&map, buf + 5, 3, 70000, mono_now()), 0);
	ck_assert_str_eq(buf, "beginend");
	/* A page that is gone is an error, each time; the others are as they were. */
	ck_assert_int_eq(disk_truncate(d, h, 100), 0);
	for (unsigned i = 0; i < 3; i++) {
		ck_assert_int_eq(file_map_copy(&map, buf, 3, 70000, mono_now()), -1);
		ck_assert(errno == EIO || (errno == EAGAIN && !mono_before(mono_now(), forgets)));
		ck_assert_int_eq(file_map_copy(&map, buf, 5, 0, mono_now()), 0);
	}
	file_map_close(&map);
	file_map_close(&map);
	disk_close(d, h);
	body_close(d);
}
END_TEST

/* ---- faults ---- */

START_TEST(faults_strike_once)
{
	struct disk *memory = disk_memory(1 << 20), *d = disk_faulty(memory);
	struct fault_plan plan = { .what = FAULT_ERROR, .error = ENOSPC, .nth = 2,
		.kinds = 1u << DISK_CALL_WRITE };
	int h = disk_open(d, DISK_ROOT, "f", DISK_CREATE);
	char buf[8] = "";

	disk_faulty_plan(d, &plan);
	ck_assert_int_eq(disk_write_all(d, h, "abcd", 4, 0), 0);
	ck_assert_int_eq(disk_write_all(d, h, "efgh", 4, 0), -1);
	ck_assert_int_eq(errno, ENOSPC);
	ck_assert(disk_faulty_hit(d));
	ck_assert_int_eq(disk_write_all(d, h, "ijkl", 4, 4), 0);
	ck_assert_uint_eq(disk_faulty_calls(d), 3);
	ck_assert_int_eq(disk_read_all(d, h, buf, 8, 0), 0);
	ck_assert_int_eq(memcmp(buf, "abcdijkl", 8), 0);
	plan = (struct fault_plan){ .what = FAULT_SHORT, .nth = 1, .for_good = true,
		.kinds = FAULT_ALL_CALLS & ~(1u << DISK_CALL_SYNC) };
	disk_faulty_plan(d, &plan);
	ck_assert_int_eq(disk_write_all(d, h, "ABCDEFGH", 8, 0), 0);
	ck_assert_int_eq(disk_read_all(d, h, buf, 8, 0), 0);
	ck_assert_int_eq(memcmp(buf, "ABCDEFGH", 8), 0);
	plan = (struct fault_plan){ .what = FAULT_DIE_HALF, .nth = 1, .kinds = FAULT_CHANGES };
	disk_faulty_plan(d, &plan);
	ck_assert_int_eq(disk_write_all(d, h, "01234567", 8, 0), -1);
	ck_assert_int_eq(disk_read_all(d, h, buf, 8, 0), -1);
	ck_assert_int_eq(errno, EIO);
	ck_assert_int_eq(disk_read_all(memory, h, buf, 8, 0), 0);
	ck_assert_int_eq(memcmp(buf, "0123EFGH", 8), 0);
	disk_close(d, h);
	disk_free(d);
	disk_free(memory);
}
END_TEST

/* A process replaces one file again and again, until it is killed. */
static void
replace_for_ever(int fd, int started)
{
	struct disk *d = disk_shm(fd);
	char bytes[10000];

	for (unsigned i = 0;; i++) {
		memset(bytes, (int)(i % 100), sizeof(bytes));
		if (disk_replace(d, DISK_ROOT, "file", bytes, 100 * (i % 100 + 1), NULL) != 0 ||
		    (i == 0 && write(started, "", 1) != 1))
			_exit(1);
	}
}

START_TEST(shared_memory_outlives_its_process)
{
	int fd = shm_formatted(_i == 1), started[2];

	ck_assert_int_eq(pipe(started), 0);
	for (unsigned round = 0; round < 100; round++) {
		pid_t pid = fork();
		struct stat st;
		struct disk *d;
		uint8_t *bytes;
		size_t n;

		if (pid == 0)
			replace_for_ever(fd, started[1]);
		ck_assert_int_eq(read(started[0], &(char){ 0 }, 1), 1);
		usleep(round * 7);
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
		ck_assert_ptr_nonnull(d = disk_shm(dup(fd)));
		ck_assert_ptr_nonnull(bytes = disk_load(d, DISK_ROOT, "file", 10000, &n));
		ck_assert_uint_eq(n, 100 * (bytes[0] + 1u));
		ck_assert_uint_eq(bytes[n - 1], bytes[0]);
		ck_assert(fstat(fd, &st) == 0 && st.st_blocks * 512 <= (_i == 1 ? 12 : 7) * sysconf(_SC_PAGESIZE));
		free(bytes);
		disk_free(d);
	}
}
END_TEST

START_TEST(shared_memory_tells_similar_names_apart)
{
	int fd = shm_formatted(false);
	struct disk *d = fd == -1 ? NULL : disk_shm(fd);

	for (char folder[] = "a"; d != NULL && folder[0] <= 'z'; folder[0]++) {
		int dir;

		ck_assert_int_eq(disk_mkdir(d, DISK_ROOT, folder), 0);
		ck_assert_int_ge(dir = disk_open(d, DISK_ROOT, folder, DISK_DIR), 0);
		for (char name[] = "aaa"; name[2] <= 'z'; name[2]++)
			ck_assert_int_eq(disk_mkdir(d, dir, name), 0);
		disk_close(d, dir);
	}
	if (d != NULL)
		disk_free(d);
}
END_TEST

#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 33
#include <malloc.h>
#define HEAP_BYTES() (mallinfo2().uordblks)
#else
#define HEAP_BYTES() 0u
#endif

/* Only the tables of slots and names keep their size. */
START_TEST(shared_memory_frees_the_nodes_of_removed_files)
{
	enum { FILES = 2000 };
	int fd = shm_formatted(false);
	struct disk *d = fd == -1 ? NULL : disk_shm(fd);
	size_t before = HEAP_BYTES();
	char name[16];

	if (d == NULL)
		return;
	for (unsigned i = 0; i < 2 * FILES; i++) {
		(void)snprintf(name, sizeof(name), "%u", i % FILES);
		if (i < FILES)
			disk_close(d, make(d, DISK_ROOT, name, ""));
		else
			ck_assert_int_eq(disk_unlink(d, DISK_ROOT, name), 0);
	}
	ck_assert_uint_lt(HEAP_BYTES(), before + (size_t)FILES * 100);
	disk_free(d);
}
END_TEST

/* Each file takes a whole page, also where pages exceed 4 KiB.  The table of files is not counted. */
START_TEST(small_files_keep_to_the_capacity)
{
	int fd = shm_formatted(_i == 1), result = 0;
	struct disk *d = disk_shm(fd);
	struct stat st;
	char name[16];

	for (unsigned i = 0; result == 0; i++) {
		(void)snprintf(name, sizeof(name), "%u", i);
		result = disk_replace(d, DISK_ROOT, name, "x", 1, NULL);
	}
	ck_assert_int_eq(fstat(fd, &st), 0);
	ck_assert_int_le(st.st_blocks * 512, (1 << 20) + (128 << 10));
	disk_free(d);
}
END_TEST

/* One random change of one of four files.  Returns the result of its call. */
static int
change_at_random(struct disk *d, unsigned seed, const uint8_t *bytes)
{
	char name[] = { (char)('a' + rand_r(&seed) % 4), '\0' };
	unsigned what = (unsigned)rand_r(&seed) % 8, at = (unsigned)rand_r(&seed) % 100000;
	int h, result;

	if (what == 0)
		return (disk_unlink(d, DISK_ROOT, name));
	if ((h = disk_open(d, DISK_ROOT, name, DISK_WRITE)) == -1)
		h = disk_open(d, DISK_ROOT, name, DISK_CREATE);
	result = what < 3 ? disk_truncate(d, h, at) :
	    disk_write_all(d, h, bytes + at % 1000, (size_t)rand_r(&seed) % 50000, at);
	disk_close(d, h);
	return (result);
}

/* Used chunks come back with old bytes in them, unless the system can punch holes. */
START_TEST(chunks_act_like_a_sparse_object)
{
	int fds[] = { shm_formatted(false), shm_formatted(true) };
	static uint8_t bytes[51000], dirt[1 << 20];
	struct stat st;

	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (uint8_t)(1 + i % 251);
	memset(dirt, 0xee, sizeof(dirt));
	ck_assert_int_eq(fstat(fds[1], &st), 0);
	ck_assert_int_eq(pwrite(fds[1], dirt, sizeof(dirt), st.st_size), sizeof(dirt));
	for (unsigned round = 0; round < 200; round++) {
		struct disk *d[] = { disk_shm(dup(fds[0])), disk_shm(dup(fds[1])) };

		for (unsigned seed = round * 5; seed < round * 5 + 5; seed++)
			ck_assert_int_eq(change_at_random(d[0], seed, bytes), change_at_random(d[1], seed, bytes));
		for (char name[] = "a"; name[0] <= 'd'; name[0]++) {
			size_t n[2] = { 0 };
			uint8_t *a = disk_load(d[0], DISK_ROOT, name, 1 << 20, &n[0]);
			uint8_t *b = disk_load(d[1], DISK_ROOT, name, 1 << 20, &n[1]);

			ck_assert((a == NULL) == (b == NULL) && n[0] == n[1]);
			ck_assert(a == NULL || memcmp(a, b, n[0]) == 0);
			free(a);
			free(b);
		}
		disk_free(d[0]);
		disk_free(d[1]);
	}
}
END_TEST

UNIT_MAIN("store_disk",
    tcase_add_test(tc, shared_memory_tells_similar_names_apart);
    tcase_add_loop_test(tc, shared_memory_outlives_its_process, 0, 2);
    tcase_add_test(tc, shared_memory_frees_the_nodes_of_removed_files);
    tcase_add_loop_test(tc, small_files_keep_to_the_capacity, 0, 2);
    tcase_add_test(tc, chunks_act_like_a_sparse_object);
    unit_rows(tc, files_and_directories, bodies);
    unit_rows(tc, vectors, bodies);
    unit_rows(tc, replaces_as_one, bodies);
    unit_rows(tc, locks, locking);
    tcase_add_test(tc, cut_keeps_any_subset);
    tcase_add_test(tc, cut_of_a_replacement);
    tcase_add_test(tc, memory_is_full);
    tcase_add_test(tc, map_of_a_file);
    tcase_add_test(tc, faults_strike_once);)
