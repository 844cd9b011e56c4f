/*
 * The reserve against a model of plain files, on a disk that another program fills: with restarts, power cuts and failing calls.
 */
#include "config.h"

#include <sys/param.h>

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "common/reserve/reserve.h"
#include "tests/support/disk_faulty.h"
#include "tests/support/disk_memory.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define CAPACITY (UINT64_C(1) << 30)
#define RESERVE_BYTES (512u << 10)
#define FILE_MAX (5 * DISK_PAGE + 100)
#define FOLDERS 2u
#define NAMES 3u
#define FILES (FOLDERS * NAMES)
#define GUARD "guard"
#define TRUTH "what the guard file says"
#define REFUSAL "go away"

struct content {
	bool exists;
	size_t size;
	uint8_t bytes[FILE_MAX];
};

struct rig {
	struct disk *memory, *faulty, *disk;
	struct seed dice;
	bool keeps_filling;
	unsigned cut_percent;

	/* All of it is durable, except for the step at work. */
	struct content files[FILES], before[FILES];
	bool is_busy[FILES]; /* the step changes it */
	size_t from, to;     /* The step writes these bytes; 0, 0: it changes names. */
	int kept;	     /* an open handle, of a file that may have lost its name; -1 */
	int kept_file;	     /* -1: it has, and holds `orphan` */
	struct content orphan;
};

static const char *const folder_names[FOLDERS] = { "x", "y" }, *const file_names[NAMES] = { "a", "b", "c" };

static struct reserve_options options;

static size_t
roll(struct rig *x, size_t n)
{
	return (seed_below(&x->dice, (unsigned)n));
}

static struct disk *
open_reserve(struct disk *below)
{
	struct disk *disk = reserve_new(below);
	struct err err;

	if (reserve_open(disk, DISK_ROOT, &options, &err) != 0)
		ck_abort_msg("%s", err.text);
	return (disk);
}

static void
leave_free(struct disk *memory, uint64_t bytes)
{
	uint64_t room;

	disk_memory_set_capacity(memory, CAPACITY);
	ck_assert_int_eq(disk_space(memory, DISK_ROOT, &room), 0);
	disk_memory_set_capacity(memory, CAPACITY - room + bytes);
}

/* ---- reading ---- */

static void
read_handle(struct disk *disk, int handle, struct content *c)
{
	ssize_t got = disk_read(disk, handle, c->bytes, sizeof(c->bytes), 0);
	uint64_t size;

	ck_assert(got >= 0 && disk_size(disk, handle, &size) == 0 && size == (uint64_t)got);
	memset(c->bytes + got, 0, sizeof(c->bytes) - (size_t)got);
	c->size = (size_t)got;
	c->exists = true;
}

static bool
count_name(void *arg, const char *name, bool is_dir)
{
	unsigned *counts = arg;

	ck_assert(!is_dir && name[0] >= 'a' && name[0] < 'a' + (int)NAMES && name[1] == '\0');
	counts[name[0] - 'a']++;
	return (true);
}

static void
read_file(struct disk *disk, unsigned file, struct content *c)
{
	int folder = disk_open(disk, DISK_ROOT, folder_names[file / NAMES], DISK_DIR);
	int handle = folder < 0 ? -1 : disk_open(disk, folder, file_names[file % NAMES], DISK_READ);
	unsigned counts[NAMES] = { 0 };

	ck_assert_msg(handle >= 0 || errno == ENOENT, "errno %d", errno);
	memset(c, 0, sizeof(*c));
	if (handle >= 0)
		read_handle(disk, handle, c);
	ck_assert(folder < 0 || (disk_list(disk, folder, count_name, counts) == 0 && counts[file % NAMES] == c->exists));
	disk_close(disk, handle);
	disk_close(disk, folder);
}

static bool
same(const struct content *a, const struct content *b)
{
	return (a->exists == b->exists && a->size == b->size && memcmp(a->bytes, b->bytes, a->size) == 0);
}

static bool
guard_says(struct disk *disk, const char *text)
{
	size_t n;
	uint8_t *bytes = disk_load(disk, DISK_ROOT, GUARD, 100, &n);
	bool says = bytes != NULL && n == strlen(text) && memcmp(bytes, text, n) == 0;

	free(bytes);
	return (says);
}

/* A write that is not synced may be there in part.  It harms no other byte. */
static bool
is_possible(const struct rig *x, unsigned file, const struct content *c)
{
	const struct content *old = &x->before[file];

	if (same(c, &x->files[file]))
		return (true);
	if (!x->is_busy[file] || same(c, old))
		return (x->is_busy[file]);
	if (x->to == 0 || !c->exists || c->size < MIN(old->size, x->files[file].size))
		return (false);
	return (memcmp(c->bytes, old->bytes, x->from) == 0 && memcmp(c->bytes + x->to, old->bytes + x->to, FILE_MAX - x->to) == 0);
}

/* A program that knows no reserve is either refused, or sees the same. */
static void
verify(const struct rig *x, struct disk *disk, struct disk *below)
{
	static struct content got, plain;
	int bar = disk_open(below, DISK_ROOT, GUARD, DISK_DIR);
	bool refuses = bar >= 0 || guard_says(below, REFUSAL);

	disk_close(below, bar);
	ck_assert(guard_says(disk, TRUTH));
	for (unsigned file = 0; file < FILES; file++) {
		read_file(disk, file, &got);
		ck_assert_msg(is_possible(x, file, &got), "file %u has %zu bytes, for %zu", file, got.size, x->files[file].size);
		if (refuses)
			continue;
		read_file(below, file, &plain);
		ck_assert_msg(same(&got, &plain), "file %u differs without the reserve", file);
	}
}

static void
cut_power(struct rig *x)
{
	struct choice choice = choice_seed(roll(x, 1u << 30));
	struct disk *image = disk_memory_image(x->memory, &choice), *disk = open_reserve(image);

	verify(x, disk, image);
	disk_memory_set_capacity(image, CAPACITY);
	ck_assert_int_eq(reserve_drain(disk, NULL), 0);
	ck_assert(guard_says(image, TRUTH) && reserve_status(disk).used == 0);
	verify(x, disk, image);
	disk_free(disk);
	disk_free(image);
}

static void
on_change(void *arg, struct disk *memory)
{
	struct rig *x = arg;

	if (x->keeps_filling)
		leave_free(memory, 0);
	if (roll(x, 100) < x->cut_percent)
		cut_power(x);
}

/* ---- steps: each is synced, and returns whether all its calls have succeeded ---- */

static void
begin_change(struct rig *x, unsigned file)
{
	x->before[file] = x->files[file];
	x->is_busy[file] = true;
}

static int
open_folder(struct rig *x, unsigned file)
{
	return (disk_open_dir(x->disk, DISK_ROOT, folder_names[file / NAMES], NULL));
}

static bool
step_create(struct rig *x, unsigned file, int folder)
{
	int handle;

	begin_change(x, file);
	x->files[file].exists = true;
	handle = disk_open(x->disk, folder, file_names[file % NAMES], DISK_CREATE);
	disk_close(x->disk, handle);
	return (handle >= 0 && disk_sync(x->disk, folder) == 0);
}

static bool
change_content(struct rig *x, struct content *c, int handle)
{
	bool truncates = roll(x, 8) == 0;
	size_t most = roll(x, 2) == 0 ? 100 : 3 * DISK_PAGE, first;
	struct iovec parts[2];

	x->from = truncates || roll(x, 3) == 0 ? roll(x, MIN(c->size + (truncates ? 1 : 2 * DISK_PAGE), FILE_MAX)) : MIN(c->size, FILE_MAX - 1);
	x->to = truncates ? FILE_MAX : x->from + 1 + roll(x, MIN(FILE_MAX - x->from, most));
	for (size_t i = x->from; i < x->to; i++)
		c->bytes[i] = truncates ? 0 : (uint8_t)(1 + roll(x, 255));
	c->size = truncates ? x->from : MAX(c->size, x->to);
	first = roll(x, x->to - x->from);
	parts[0] = disk_part(c->bytes + x->from, first);
	parts[1] = disk_part(c->bytes + x->from + first, x->to - x->from - first);
	return ((truncates ? disk_truncate(x->disk, handle, x->from) : disk_writev_all(x->disk, handle, parts, 2, x->from)) == 0 &&
	    disk_sync(x->disk, handle) == 0);
}

static bool
step_write(struct rig *x, unsigned file, int folder)
{
	bool uses_kept = x->kept_file == (int)file && roll(x, 4) != 0, is_done;
	int handle = uses_kept ? x->kept : disk_open(x->disk, folder, file_names[file % NAMES], DISK_WRITE);

	if (handle < 0)
		return (false);
	begin_change(x, file);
	is_done = change_content(x, &x->files[file], handle);
	if (uses_kept)
		return (is_done);
	if (x->kept_file < 0 || roll(x, 20) == 0) {
		int older = x->kept;

		x->kept = handle;
		x->kept_file = (int)file;
		handle = older;
	}
	disk_close(x->disk, handle);
	return (is_done);
}

static void
lose_name(struct rig *x, unsigned file)
{
	begin_change(x, file);
	if (x->kept_file == (int)file) {
		x->orphan = x->files[file];
		x->kept_file = -1;
	}
	memset(&x->files[file], 0, sizeof(x->files[file]));
}

static bool
step_unlink(struct rig *x, unsigned file, int folder)
{
	lose_name(x, file);
	return (disk_unlink(x->disk, folder, file_names[file % NAMES]) == 0 && disk_sync(x->disk, folder) == 0);
}

static bool
step_rename(struct rig *x, unsigned file, int folder)
{
	unsigned to = file / NAMES * NAMES + (file + 1 + (unsigned)roll(x, NAMES - 1)) % NAMES;

	lose_name(x, to);
	begin_change(x, file);
	x->files[to] = x->files[file];
	memset(&x->files[file], 0, sizeof(x->files[file]));
	x->kept_file = x->kept_file == (int)file ? (int)to : x->kept_file;
	return (disk_rename(x->disk, folder, file_names[file % NAMES], folder, file_names[to % NAMES]) == 0 &&
	    disk_sync(x->disk, folder) == 0);
}

static bool
step_on_file(struct rig *x)
{
	unsigned file = (unsigned)roll(x, FILES), kind = (unsigned)roll(x, 10);
	int folder = open_folder(x, file);
	bool is_done = folder >= 0 && (!x->files[file].exists ? step_create(x, file, folder) :
	    kind == 0 ? step_unlink(x, file, folder) : kind == 1 ? step_rename(x, file, folder) : step_write(x, file, folder));

	disk_close(x->disk, folder);
	return (is_done);
}

static void
drop_kept(struct rig *x)
{
	disk_close(x->disk, x->kept);
	x->kept = x->kept_file = -1;
}

static void
restart(struct rig *x)
{
	drop_kept(x);
	disk_free(x->disk);
	x->disk = open_reserve(x->faulty);
}

static void
step_on_disk(struct rig *x)
{
	switch (roll(x, 6)) {
	case 0:
		x->keeps_filling = false;
		leave_free(x->memory, roll(x, 2) == 0 ? roll(x, 3 * DISK_PAGE) : RESERVE_BYTES);
		(void)reserve_drain(x->disk, NULL);
		break;
	case 1:
		if (!disk_faulty_hit(x->faulty))
			restart(x);
		break;
	case 2:
		(void)disk_rmdir(x->disk, DISK_ROOT, folder_names[roll(x, FOLDERS)]);
		break;
	default:
		x->keeps_filling = roll(x, 2) == 0;
		leave_free(x->memory, roll(x, 2) * roll(x, DISK_PAGE));
	}
}

static void
end_step(struct rig *x)
{
	static struct content got;

	memset(x->is_busy, 0, sizeof(x->is_busy));
	x->from = x->to = 0;
	verify(x, x->disk, x->memory);
	if (x->kept < 0)
		return;
	read_handle(x->disk, x->kept, &got);
	ck_assert_msg(same(&got, x->kept_file < 0 ? &x->orphan : &x->files[x->kept_file]), "an open handle reads other bytes");
}

static struct rig *
rig_new(int round)
{
	struct rig *x = calloc(1, sizeof(*x));

	ck_assert_ptr_nonnull(x);
	x->memory = disk_memory(CAPACITY);
	x->faulty = disk_faulty(x->memory);
	x->dice = seed_start("reserve");
	x->dice.state += (uint64_t)round << 32;
	options = (struct reserve_options){ .guard = GUARD, .refusal = round % 2 == 0 ? STR(REFUSAL) : STR_NONE, .keeps_unsynced = round % 3 == 2 };
	x->kept = x->kept_file = -1;
	ck_assert_int_eq(disk_replace(x->memory, DISK_ROOT, GUARD, TRUTH, strlen(TRUTH), NULL), 0);
	x->disk = open_reserve(x->faulty);
	ck_assert_int_eq(reserve_resize(x->disk, RESERVE_BYTES, NULL), 0);
	ck_assert_int_eq(disk_sync(x->disk, DISK_ROOT), 0);
	disk_memory_on_change(x->memory, on_change, x);
	return (x);
}

static void
rig_free(struct rig *x)
{
	drop_kept(x);
	disk_free(x->disk);
	disk_free(x->faulty);
	disk_free(x->memory);
	free(x);
}

static void
take_steps(struct rig *x, unsigned count)
{
	for (unsigned i = 0; i < count; i++) {
		if (roll(x, 5) == 0)
			step_on_disk(x);
		else
			ck_assert_msg(step_on_file(x), "step %u: errno %d", i, errno);
		end_step(x);
	}
}

START_TEST(no_call_fails_and_no_power_cut_harms)
{
	struct rig *x = rig_new(_i);

	x->cut_percent = 20;
	take_steps(x, 150);
	rig_free(x);
}
END_TEST

/* What a failed step has left counts once it is written again, as a store does after a failed sync. */
static void
settle_failed_step(struct rig *x)
{
	static struct content got;

	drop_kept(x);
	for (unsigned file = 0; file < FILES; file++) {
		int folder, handle = -1;

		if (!x->is_busy[file])
			continue;
		read_file(x->disk, file, &got);
		ck_assert_msg(is_possible(x, file, &got), "file %u after a failed call", file);
		x->files[file] = got;
		folder = open_folder(x, file);
		if (got.exists && x->to != 0) {
			handle = disk_open(x->disk, folder, file_names[file % NAMES], DISK_WRITE);
			ck_assert(disk_write_all(x->disk, handle, got.bytes, got.size, 0) == 0 && disk_truncate(x->disk, handle, got.size) == 0 &&
			    disk_sync(x->disk, handle) == 0);
		}
		ck_assert_int_eq(disk_sync(x->disk, folder), 0);
		disk_close(x->disk, handle);
		disk_close(x->disk, folder);
	}
}

START_TEST(a_failing_call_harms_no_other_file)
{
	static const enum fault faults[] = { FAULT_ERROR, FAULT_HALF_ERROR, FAULT_SYNC_LOST };
	struct rig *x = rig_new(_i);

	for (unsigned i = 0; i < 150; i++) {
		bool is_done = true;

		disk_faulty_plan(x->faulty, &(struct fault_plan){ .what = faults[roll(x, 3)], .error = EIO, .kinds = FAULT_CHANGES,
			.nth = 1 + roll(x, 30) });
		if (roll(x, 4) != 0) {
			is_done = step_on_file(x);
		} else if (roll(x, 2) == 0) {
			x->keeps_filling = false;
			leave_free(x->memory, RESERVE_BYTES);
			(void)reserve_drain(x->disk, NULL);
		} else {
			x->keeps_filling = true;
		}
		ck_assert(is_done || disk_faulty_hit(x->faulty));
		disk_faulty_plan(x->faulty, &(struct fault_plan){ .nth = 0 });
		if (!is_done)
			settle_failed_step(x);
		end_step(x);
		cut_power(x);
	}
	rig_free(x);
}
END_TEST

/* ---- what the store counts on ---- */

static void
write_file(struct disk *disk, const char *name, size_t bytes)
{
	static const uint8_t zeros[RESERVE_BYTES];
	int handle = disk_open(disk, DISK_ROOT, name, DISK_CREATE);

	ck_assert(handle >= 0 && disk_write_all(disk, handle, zeros, bytes, 0) == 0 && disk_sync(disk, handle) == 0);
	disk_close(disk, handle);
}

START_TEST(compacting_file_after_file_does_not_use_it_up)
{
	struct rig *x = rig_new(0);
	char name[20];

	for (unsigned i = 0; i < 20; i++) {
		snprintf(name, sizeof(name), "old%u", i);
		write_file(x->disk, name, 400000 - 15000 * i);
	}
	x->keeps_filling = true;
	for (unsigned i = 0; i < 20; i++) {
		snprintf(name, sizeof(name), "new%u", i);
		write_file(x->disk, name, 390000 - 15000 * i);
		snprintf(name, sizeof(name), "old%u", i);
		ck_assert_int_eq(disk_unlink(x->disk, DISK_ROOT, name), 0);
		ck_assert_uint_eq(reserve_status(x->disk).used, DISK_PAGE);
	}
	x->keeps_filling = false;
	leave_free(x->memory, strlen(TRUTH));
	ck_assert_int_eq(reserve_drain(x->disk, NULL), 0);
	ck_assert_uint_eq(reserve_status(x->disk).used, 0);
	rig_free(x);
}
END_TEST

START_TEST(a_write_beyond_it_fails_for_lack_of_space)
{
	static const uint8_t zeros[RESERVE_BYTES];
	struct rig *x = rig_new(0);
	size_t room = (size_t)reserve_status(x->disk).free;
	int handle = disk_open(x->disk, DISK_ROOT, "a", DISK_CREATE);

	ck_assert_uint_le(reserve_size_for(room), RESERVE_BYTES);
	x->keeps_filling = true;
	ck_assert(disk_write_all(x->disk, handle, zeros, room, 0) == 0 && reserve_status(x->disk).free == 0);
	ck_assert(disk_write_all(x->disk, handle, zeros, 1, room) == -1 && errno == ENOSPC);
	disk_close(x->disk, handle);
	ck_assert_int_eq(disk_unlink(x->disk, DISK_ROOT, "a"), 0);
	ck_assert_uint_eq(reserve_status(x->disk).free, room);
	rig_free(x);
}
END_TEST

START_TEST(a_handle_that_was_held_once_follows_a_rename)
{
	struct rig *x = rig_new(0);
	int handle = disk_open(x->disk, DISK_ROOT, "a.new", DISK_CREATE);
	uint8_t *bytes;
	size_t n;

	leave_free(x->memory, 0);
	ck_assert_int_eq(disk_write_all(x->disk, handle, "first", 5, 0), 0);
	leave_free(x->memory, DISK_PAGE);
	ck_assert(reserve_drain(x->disk, NULL) == 0 && disk_rename(x->disk, DISK_ROOT, "a.new", DISK_ROOT, "a") == 0);
	leave_free(x->memory, 0);
	ck_assert(disk_write_all(x->disk, handle, " more", 5, 5) == 0 && disk_sync(x->disk, handle) == 0);
	disk_close(x->disk, handle);
	restart(x);
	bytes = disk_load(x->disk, DISK_ROOT, "a", 100, &n);
	ck_assert(bytes != NULL && n == 10 && memcmp(bytes, "first more", n) == 0);
	free(bytes);
	rig_free(x);
}
END_TEST

START_TEST(on_request_a_killed_process_loses_no_write)
{
	struct rig *x = rig_new(2);
	int handle = disk_open(x->disk, DISK_ROOT, "a", DISK_CREATE);
	uint8_t *bytes;
	size_t n;

	x->keeps_filling = true;
	ck_assert_int_eq(disk_write_all(x->disk, handle, "unsynced", 8, 0), 0);
	disk_close(x->disk, handle);
	restart(x);
	bytes = disk_load(x->disk, DISK_ROOT, "a", 100, &n);
	ck_assert(bytes != NULL && n == 8 && memcmp(bytes, "unsynced", n) == 0);
	free(bytes);
	rig_free(x);
}
END_TEST

static void
find_secret(void *found, const char *path, uint8_t *data, size_t n)
{
	(void)path;
	*(bool *)found |= memmem(data, n, "secret", 6) != NULL;
}

START_TEST(an_overwritten_or_removed_byte_stays_nowhere)
{
	struct rig *x = rig_new(0);
	int handle = disk_open(x->disk, DISK_ROOT, "a", DISK_CREATE);
	bool found = false;

	ck_assert_int_eq(disk_write_all(x->disk, handle, "secret", 6, 0), 0);
	x->keeps_filling = true;
	ck_assert(disk_write_all(x->disk, handle, "more", 4, 6) == 0 && disk_erase(x->disk, handle, "erased", 6, 0) == 0);
	disk_close(x->disk, handle);
	ck_assert(disk_replace(x->disk, DISK_ROOT, "b", "secret", 6, NULL) == 0 && disk_unlink(x->disk, DISK_ROOT, "b") == 0);
	disk_memory_each(x->memory, find_secret, &found);
	ck_assert(!found);
	rig_free(x);
}
END_TEST

static void
damage_table(void *copies, const char *path, uint8_t *data, size_t n)
{
	for (size_t copy = 0; strcmp(path, RESERVE_FILE_IN_USE) == 0 && n > 2 * (size_t)DISK_PAGE && copy < 2; copy++)
		data[copy * DISK_PAGE + 40] ^= (uint8_t)(*(int *)copies >> copy & 1);
}

START_TEST(one_copy_of_the_table_suffices)
{
	struct rig *x = rig_new(0);
	int copies = _i;
	struct err err;

	x->keeps_filling = true;
	ck_assert_int_eq(disk_replace(x->disk, DISK_ROOT, "a", "held", 4, NULL), 0);
	disk_memory_each(x->memory, damage_table, &copies);
	disk_free(x->disk);
	x->disk = reserve_new(x->faulty);
	if (reserve_open(x->disk, DISK_ROOT, &options, &err) == 0) {
		size_t n;
		uint8_t *bytes = disk_load(x->disk, DISK_ROOT, "a", 4, &n);

		ck_assert(copies != 3 && bytes != NULL && n == 4 && memcmp(bytes, "held", 4) == 0);
		free(bytes);
	} else {
		ck_assert(copies == 3 && strstr(err.text, "is damaged") != NULL);
	}
	rig_free(x);
}
END_TEST

/* ---- threads ---- */

#define WRITERS 3u
#define PIECES 150u
#define PIECE_BYTES 700u

struct writer {
	struct disk *disk;
	unsigned number;
};

/* Its pieces share their pages with those of the others. */
static void *
write_pieces(void *arg)
{
	const struct writer *w = arg;
	uint8_t piece[PIECE_BYTES];

	memset(piece, 1 + (int)w->number, sizeof(piece));
	for (unsigned i = 0; i < PIECES; i++) {
		int handle = disk_open(w->disk, DISK_ROOT, "shared", DISK_WRITE);

		ck_assert(handle >= 0 && disk_write_all(w->disk, handle, piece, sizeof(piece), (uint64_t)(i * WRITERS + w->number) * PIECE_BYTES) == 0);
		disk_close(w->disk, handle);
		if (w->number == 0 && i % 4 == 0)
			(void)reserve_drain(w->disk, NULL);
	}
	return (NULL);
}

START_TEST(threads_share_a_file_while_it_moves)
{
	struct rig *x = rig_new(0);
	struct writer writers[WRITERS];
	pthread_t threads[WRITERS];
	uint8_t *bytes;
	size_t n;

	disk_memory_on_change(x->memory, NULL, NULL);
	disk_free(x->disk);
	x->disk = open_reserve(x->memory);
	write_file(x->disk, "shared", 0);
	for (unsigned i = 0; i < WRITERS; i++) {
		writers[i] = (struct writer){ x->disk, i };
		ck_assert_int_eq(pthread_create(&threads[i], NULL, write_pieces, &writers[i]), 0);
	}
	for (unsigned i = 0; i < 2000; i++)
		disk_memory_set_capacity(x->memory, i % 3 == 0 ? CAPACITY : 0);
	for (unsigned i = 0; i < WRITERS; i++)
		pthread_join(threads[i], NULL);
	bytes = disk_load(x->disk, DISK_ROOT, "shared", RESERVE_BYTES, &n);
	ck_assert(bytes != NULL && n == (size_t)WRITERS * PIECES * PIECE_BYTES);
	for (size_t i = 0; i < n; i++)
		ck_assert_uint_eq(bytes[i], 1 + i / PIECE_BYTES % WRITERS);
	free(bytes);
	rig_free(x);
}
END_TEST

static void
add_tests(TCase *tc)
{
	int seeds = getenv("NATSD_LONG") != NULL ? 300 : (int)(12 / unit_step(3));

	tcase_add_loop_test(tc, threads_share_a_file_while_it_moves, 0, 10);
	if (unit_threads_only())
		return;
	tcase_add_loop_test(tc, no_call_fails_and_no_power_cut_harms, 0, seeds);
	tcase_add_loop_test(tc, a_failing_call_harms_no_other_file, 0, seeds);
	tcase_add_test(tc, compacting_file_after_file_does_not_use_it_up);
	tcase_add_test(tc, a_write_beyond_it_fails_for_lack_of_space);
	tcase_add_test(tc, a_handle_that_was_held_once_follows_a_rename);
	tcase_add_test(tc, on_request_a_killed_process_loses_no_write);
	tcase_add_test(tc, an_overwritten_or_removed_byte_stays_nowhere);
	tcase_add_loop_test(tc, one_copy_of_the_table_suffices, 1, 4);
}

UNIT_MAIN("reserve", add_tests(tc);)
