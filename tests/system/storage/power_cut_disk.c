/*
 * Linked into a natsd-js for power_cut.py: its file store works on disk_memory, which knows what a
 * power cut may leave of unsynced writes.
 *
 * The real directory is read at the start and written only at a cut.  The test asks for one with a
 * file "cut" that holds two numbers: after how many more changes, and a seed.
 */
#include "config.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "tests/support/disk_memory.h"
#include "natsd-js/store/store.h"

#define CAPACITY ((size_t)1 << 30)

/* The linker's --wrap chooses these names. */
struct store *real_open(struct disk *, const struct store_options *,
    struct err *) __asm__("__real_store_open");
struct store *open_on_model(struct disk *, const struct store_options *,
    struct err *) __asm__("__wrap_store_open");

static struct disk *directory, *model;
static const struct disk_ops *model_ops;
static pthread_mutex_t power = PTHREAD_MUTEX_INITIALIZER; /* held for good by a cut */
static uint64_t changes_left, seed;

struct place {
	struct disk *disk;
	int dir;
};

struct copying {
	struct place from, to;
};

static void
check(bool good, const char *name)
{
	if (!good)
		fatal("power cut disk: %s: errno %d", name, errno);
}

/* LMDB reaches the index by path, not through the disk. */
static bool
is_ours(const char *name)
{
	return (strcmp(name, "index") != 0);
}

static bool
copy(void *arg, const char *name, bool is_dir)
{
	const struct copying *c = arg;
	struct copying inner = *c;
	uint8_t *bytes;
	size_t n;

	if (!is_dir) {
		int file = disk_open(c->to.disk, c->to.dir, name, DISK_CREATE);

		bytes = disk_load(c->from.disk, c->from.dir, name, CAPACITY, &n);
		check(bytes != NULL && disk_write_all(c->to.disk, file, bytes, n, 0) == 0, name);
		disk_close(c->to.disk, file);
		free(bytes);
	} else if (is_ours(name)) {
		check(disk_mkdir(c->to.disk, c->to.dir, name) == 0, name);
		inner.from.dir = disk_open(c->from.disk, c->from.dir, name, DISK_DIR);
		inner.to.dir = disk_open(c->to.disk, c->to.dir, name, DISK_DIR);
		check(disk_list(c->from.disk, inner.from.dir, copy, &inner) == 0, name);
		disk_close(c->from.disk, inner.from.dir);
		disk_close(c->to.disk, inner.to.dir);
	}
	return (true);
}

static void
copy_all(struct disk *from, struct disk *to)
{
	struct copying c = { { from, DISK_ROOT }, { to, DISK_ROOT } };

	check(disk_list(from, DISK_ROOT, copy, &c) == 0, ".");
}

static bool
clear(void *arg, const char *name, bool is_dir)
{
	int dir = *(int *)arg, inner;

	if (!is_dir) {
		check(disk_unlink(directory, dir, name) == 0, name);
	} else if (is_ours(name)) {
		inner = disk_open(directory, dir, name, DISK_DIR);
		check(disk_list(directory, inner, clear, &inner) == 0, name);
		disk_close(directory, inner);
		check(disk_rmdir(directory, dir, name) == 0, name);
	}
	return (true);
}

static void
cut(void)
{
	struct choice choice = choice_seed(seed);
	struct disk *image = disk_memory_image(model, &choice);

	check(disk_list(directory, DISK_ROOT, clear, &(int){ DISK_ROOT }) == 0, ".");
	copy_all(image, directory);
	raise(SIGKILL);
}

static void
read_request(void)
{
	int file = disk_open(directory, DISK_ROOT, "cut", DISK_READ);
	char text[64] = "", *rest;

	if (file >= 0 && disk_read(directory, file, text, sizeof(text) - 1, 0) > 0) {
		changes_left = strtoull(text, &rest, 10);
		seed = strtoull(rest, NULL, 10);
	}
	disk_close(directory, file);
}

static void
before_change(void *arg, struct disk *disk)
{
	(void)arg;
	(void)disk;
	pthread_mutex_lock(&power);
	if (changes_left == 0)
		read_request();
	if (changes_left > 0 && --changes_left == 0)
		cut();
	pthread_mutex_unlock(&power);
}

/* A sync that another thread finishes during the cut must not return. */
static int
sync_with_power(struct disk *disk, int handle)
{
	int result = model_ops->sync(disk, handle);

	pthread_mutex_lock(&power);
	pthread_mutex_unlock(&power);
	return (result);
}

struct store *
open_on_model(struct disk *disk, const struct store_options *options, struct err *err)
{
	static struct disk_ops ops;
	struct store_options small = *options;
	struct disk *unsynced;

	if (options->in_memory)
		return (real_open(disk, options, err));
	directory = disk;
	unsynced = disk_memory(CAPACITY);
	copy_all(directory, unsynced);
	model = disk_memory_copy(unsynced);
	disk_free(unsynced);
	disk_memory_on_change(model, before_change, NULL);
	model_ops = model->ops;
	ops = *model_ops;
	ops.sync = sync_with_power;
	model->ops = &ops;
	/* Small and frequent, so that cuts also meet checkpoints and new segments. */
	small.journal.segment_bytes = 1u << 20;
	small.journal.first_bytes = JOURNAL_SEGMENT_MIN;
	small.block_bytes = 16u << 10;
	small.write_age_ns = 30 * NS_PER_MS;
	small.reserve = 0;
	return (real_open(model, &small, err));
}
