#define _GNU_SOURCE
#include "config.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_dir.h"

struct any {
	struct disk disk;
	struct disk *files;  /* in memory, or the machine's */
	struct disk *faulty; /* over them; NULL: none */
	struct disk *below;  /* the upper one of these */
	char path[64];	     /* of the machine's; "": in memory, or not ours */
	uint64_t capacity;
	bool late;
	void (*on_change)(void *, struct disk *);
	void *on_change_arg;
};

static const struct disk_ops any_ops;

/* NULL: it is a plain disk in memory. */
static struct any *
any_of(struct disk *disk)
{
	return (disk->ops == &any_ops ? (struct any *)disk : NULL);
}

static bool
is_named(const char *body)
{
	const char *name = getenv("NATSD_DISK");

	return (name != NULL && strcmp(name, body) == 0);
}

[[noreturn]] static void
give_up(const char *what)
{
	perror(what);
	abort();
}

/* ---- the tree of files ---- */

struct walk {
	void (*fn)(void *, const char *path, uint8_t *, size_t);
	void *arg;
};

static int
by_name(const struct dirent **a, const struct dirent **b)
{
	return (strcmp((*a)->d_name, (*b)->d_name));
}

static void
file_visit(const struct walk *w, int dir, const char *name, const char *path)
{
	int fd = openat(dir, name, O_RDWR | O_CLOEXEC);
	uint8_t *data, *before;
	struct stat st;
	size_t n;

	if (fd < 0 || fstat(fd, &st) != 0)
		give_up(path);
	n = (size_t)st.st_size;
	data = malloc(n + 1);
	before = malloc(n + 1);
	if (data == NULL || before == NULL || pread(fd, data, n, 0) != (ssize_t)n)
		give_up(path);
	memcpy(before, data, n);
	w->fn(w->arg, path, data, n);
	if (memcmp(before, data, n) != 0 && pwrite(fd, data, n, 0) != (ssize_t)n)
		give_up(path);
	free(data);
	free(before);
	close(fd);
}

static void
tree_visit(const struct walk *w, int dir, const char *path)
{
	struct dirent **list;
	char below[512];
	int n = scandirat(dir, ".", &list, NULL, by_name), fd;

	if (n < 0)
		give_up(path);
	for (int i = 0; i < n; i++) {
		const char *name = list[i]->d_name;

		snprintf(below, sizeof(below), "%s%s%s", path, path[0] == '\0' ? "" : "/", name);
		if (list[i]->d_type == DT_DIR && name[0] != '.') {
			fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
			tree_visit(w, fd, below);
			close(fd);
		} else if (list[i]->d_type == DT_REG) {
			file_visit(w, dir, name, below);
		}
		free(list[i]);
	}
	free(list);
}

static void
tree_copy(int from, int to)
{
	struct dirent **list;
	int n = scandirat(from, ".", &list, NULL, by_name);

	for (int i = 0; i < n; i++) {
		const char *name = list[i]->d_name;
		bool is_dir = list[i]->d_type == DT_DIR;
		int a, b;

		if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0) {
			if (is_dir && mkdirat(to, name, 0700) != 0)
				give_up(name);
			a = openat(from, name, O_RDONLY | O_CLOEXEC);
			b = openat(to, name, is_dir ? O_RDONLY | O_CLOEXEC :
			    O_RDWR | O_CREAT | O_CLOEXEC, 0600);
			if (is_dir)
				tree_copy(a, b);
			else
				while (copy_file_range(a, NULL, b, NULL, 1 << 30, 0) > 0)
					;
			close(a);
			close(b);
		}
		free(list[i]);
	}
	free(list);
}

static int
remove_one(const char *name, const struct stat *st, int type, struct FTW *where)
{
	(void)st;
	(void)type;
	(void)where;
	return (remove(name));
}

static thread_local uint64_t used; /* of the walk that counts */

static int
add_bytes(const char *path, const struct stat *st, int type, struct FTW *where)
{
	(void)path;
	(void)where;
	used += type == FTW_F ? (uint64_t)st->st_size : 0;
	return (0);
}

/* ---- calls ---- */

#define BELOW (((struct any *)disk)->below)

/* One call of sixteen takes up to 0.2 ms, one of 400 takes 3 ms. */
static void
be_late(void)
{
	static __thread struct seed chance;
	static atomic_uint threads;
	unsigned r;
	int saved = errno;

	if (chance.state == 0)
		chance.state = atomic_fetch_add(&threads, 1) + 1;
	r = seed_below(&chance, 400 * 16);
	if (r % 16 == 0)
		(void)nanosleep(&(struct timespec){ .tv_nsec = r % 400 == 0 ? 3000000 : (long)r * 31 }, NULL);
	errno = saved;
}

/* The disk in memory tells by itself. */
static void
tell(struct disk *disk)
{
	struct any *d = any_of(disk);

	if (d->late)
		be_late();
	if (d->on_change != NULL)
		d->on_change(d->on_change_arg, disk);
}

static int
any_open(struct disk *disk, int dir, const char *name, enum disk_open how)
{
	if (disk_open_creates(how))
		tell(disk);
	return (BELOW->ops->open(BELOW, dir, name, how));
}

static int
any_close(struct disk *disk, int handle)
{
	return (BELOW->ops->close(BELOW, handle));
}

static ssize_t
any_pread(struct disk *disk, int handle, void *p, size_t n, uint64_t at)
{
	return (BELOW->ops->pread(BELOW, handle, p, n, at));
}

/* Only a capacity that was made small is looked after. */
#define SMALL (16u << 20)

static bool
is_small(struct disk *disk)
{
	return (any_of(disk)->path[0] != '\0' && any_of(disk)->capacity < SMALL);
}

static uint64_t
left(struct disk *disk)
{
	uint64_t capacity = any_of(disk)->capacity;

	used = 0;
	nftw(any_of(disk)->path, add_bytes, 16, FTW_PHYS);
	return (used < capacity ? capacity - used : 0);
}

static ssize_t
any_pwritev(struct disk *disk, int handle, const struct iovec *iov, int n, uint64_t at)
{
	uint64_t end = at, size = 0;

	tell(disk);
	for (int i = 0; i < n; i++)
		end += iov[i].iov_len;
	if (is_small(disk) && disk_size(BELOW, handle, &size) == 0 && end > size &&
	    end - size > left(disk)) {
		errno = ENOSPC;
		return (-1);
	}
	return (BELOW->ops->pwritev(BELOW, handle, iov, n, at));
}

static ssize_t
any_pwritev_direct(struct disk *disk, int handle, const struct iovec *iov, int n, uint64_t at)
{
	if (is_small(disk) || BELOW->ops->pwritev_direct == NULL)
		return (any_pwritev(disk, handle, iov, n, at));
	tell(disk);
	return (BELOW->ops->pwritev_direct(BELOW, handle, iov, n, at));
}

static int
any_push(struct disk *disk, int handle)
{
	return (disk_push(BELOW, handle));
}

static int
any_sync(struct disk *disk, int handle)
{
	tell(disk);
	return (BELOW->ops->sync(BELOW, handle));
}

static int
any_truncate(struct disk *disk, int handle, uint64_t bytes)
{
	tell(disk);
	return (BELOW->ops->truncate(BELOW, handle, bytes));
}

static int
any_size(struct disk *disk, int handle, uint64_t *bytes)
{
	return (BELOW->ops->size(BELOW, handle, bytes));
}

static int
any_map(struct disk *disk, int handle, size_t n, struct file_map *map)
{
	return (disk_map(BELOW, handle, n, map));
}

static int
any_rename(struct disk *disk, int from_dir, const char *from, int to_dir, const char *to)
{
	tell(disk);
	return (BELOW->ops->rename(BELOW, from_dir, from, to_dir, to));
}

static int
any_unlink(struct disk *disk, int dir, const char *name, bool is_dir)
{
	tell(disk);
	return (BELOW->ops->unlink(BELOW, dir, name, is_dir));
}

static int
any_mkdir(struct disk *disk, int dir, const char *name)
{
	tell(disk);
	return (BELOW->ops->mkdir(BELOW, dir, name));
}

static int
any_list(struct disk *disk, int dir, disk_list_fn *fn, void *arg)
{
	return (BELOW->ops->list(BELOW, dir, fn, arg));
}

static int
any_lock(struct disk *disk, int handle)
{
	return (BELOW->ops->lock(BELOW, handle));
}

static int
any_space(struct disk *disk, int dir, uint64_t *bytes)
{
	if (!is_small(disk))
		return (BELOW->ops->space(BELOW, dir, bytes));
	*bytes = left(disk);
	return (0);
}

static void
any_free(struct disk *disk)
{
	struct any *d = any_of(disk);

	disk_free(d->faulty);
	disk_free(d->files);
	if (d->path[0] != '\0')
		nftw(d->path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
	free(d);
}

static const struct disk_ops any_ops = { .open = any_open, .close = any_close, .pread = any_pread,
	.pwritev = any_pwritev, .push = any_push, .sync = any_sync, .truncate = any_truncate,
	.size = any_size, .map = any_map, .rename = any_rename, .unlink = any_unlink,
	.mkdir = any_mkdir, .list = any_list, .lock = any_lock, .space = any_space,
	.pwritev_direct = any_pwritev_direct, .free = any_free };

/* ---- disks ---- */

static struct any *
any_over(struct disk *files, uint64_t capacity)
{
	static const struct fault_plan halves = { .what = FAULT_SHORT, .nth = 1, .for_good = true,
		.kinds = 1u << DISK_CALL_READ | 1u << DISK_CALL_WRITE };
	struct any *d = calloc(1, sizeof(*d));

	if (d == NULL || files == NULL)
		give_up("disk");
	d->disk.ops = &any_ops;
	d->files = d->below = files;
	d->capacity = capacity;
	d->late = is_named("late");
	if (is_named("short")) {
		d->faulty = d->below = disk_faulty(files);
		disk_faulty_plan(d->faulty, &halves);
	}
	return (d);
}

static struct disk *
posix_in(const char *folder)
{
	return (disk_posix(open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)));
}

struct disk *
any_disk_in(const char *folder)
{
	return (is_named("short") ? &any_over(posix_in(folder), UINT64_MAX)->disk : posix_in(folder));
}

static struct disk *
in_new_folder(uint64_t capacity)
{
	const char *top = getenv("NATSD_DISK_TOP");
	char path[sizeof((struct any){ 0 }.path)] = STORE_DIR_INIT;
	struct any *d;

	if (top != NULL)
		snprintf(path, sizeof(path), "%s/natsd-XXXXXX", top);
	if ((top != NULL ? mkdtemp(path) : store_dir_make(path)) == NULL)
		give_up(path);
	d = any_over(posix_in(path), capacity);
	memcpy(d->path, path, sizeof(path));
	return (&d->disk);
}

struct disk *
any_disk(uint64_t capacity)
{
	if (is_named("posix"))
		return (in_new_folder(capacity));
	if (is_named("short") || is_named("late"))
		return (&any_over(disk_memory(capacity), capacity)->disk);
	return (disk_memory(capacity));
}

bool
any_disk_cuts(void)
{
	return (!is_named("posix"));
}

unsigned
any_disk_calls(size_t bytes)
{
	unsigned calls = 1;

	for (; is_named("short") && bytes > 1; bytes -= bytes / 2)
		calls++;
	return (calls);
}

struct disk *
any_disk_copy(struct disk *disk)
{
	struct any *d = any_of(disk);
	struct disk *copy;
	int from, to;

	if (d == NULL)
		return (disk_memory_copy(disk));
	if (d->path[0] == '\0')
		return (&any_over(disk_memory_copy(d->files), d->capacity)->disk);
	copy = in_new_folder(d->capacity);
	from = open(d->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	to = open(any_of(copy)->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	tree_copy(from, to);
	close(from);
	close(to);
	return (copy);
}

struct disk *
any_disk_image(struct disk *disk, struct choice *c)
{
	struct any *d = any_of(disk);

	if (d == NULL)
		return (disk_memory_image(disk, c));
	if (d->path[0] == '\0')
		return (&any_over(disk_memory_image(d->files, c), d->capacity)->disk);
	return (any_disk_copy(disk));
}

void
any_disk_each(struct disk *disk, void (*fn)(void *, const char *, uint8_t *, size_t), void *arg)
{
	const struct walk w = { .fn = fn, .arg = arg };
	struct any *d = any_of(disk);
	int top;

	if (d == NULL || d->path[0] == '\0') {
		disk_memory_each(d == NULL ? disk : d->files, fn, arg);
		return;
	}
	top = open(d->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	tree_visit(&w, top, "");
	close(top);
}

void
any_disk_on_change(struct disk *disk, void (*fn)(void *, struct disk *), void *arg)
{
	struct any *d = any_of(disk);

	if (d == NULL || d->path[0] == '\0') {
		disk_memory_on_change(d == NULL ? disk : d->files, fn, arg);
		return;
	}
	d->on_change = fn;
	d->on_change_arg = arg;
}

void
any_disk_set_capacity(struct disk *disk, uint64_t bytes)
{
	struct any *d = any_of(disk);

	if (d == NULL || d->path[0] == '\0')
		disk_memory_set_capacity(d == NULL ? disk : d->files, bytes);
	if (d != NULL)
		d->capacity = bytes;
}

void
any_disk_remove_reserve(struct disk *disk)
{
	int top = disk_open(disk, DISK_ROOT, "natsd", DISK_DIR);

	(void)disk_unlink(disk, top, "reserve");
	disk_close(disk, top);
}
