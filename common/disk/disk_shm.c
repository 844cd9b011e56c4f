#include "config.h"

#include <sys/param.h>
#include <sys/queue.h>
#include <sys/statvfs.h>

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/array.h"
#include "common/base/id_table.h"
#include "common/disk/disk_shm.h"
#include "common/disk/shm_chunks.h"
#include "common/ring/shm.h"

#define SLOT_BYTES (UINT64_C(1) << 32)
#define SLOTS (1u << 24)
#define PAGE_LEAST 4096u
#define SPARE_SLOTS 64u /* beside two for each chunk: for directories and empty files */

enum kind { KIND_UNUSED, KIND_FREE, KIND_FILE, KIND_DIR }; /* the first unused entry ends the table */

/* An entry lies within one page, so a killed process has written all of it or nothing. */
struct entry {
	uint64_t size;
	uint64_t serial; /* of its last rename: of two entries with one name, the higher one counts */
	uint32_t parent;
	uint32_t kind;
	char name[DISK_NAME_MAX + 1];
	uint64_t full_size; /* only of entry 0: the capacity before disk_shm_withhold, or 0 */
	uint8_t unused[32];
};
static_assert(PAGE_LEAST % sizeof(struct entry) == 0, "entries do not span pages");

struct node { /* a handle is its slot */
	struct entry e;
	uint32_t slot;
	unsigned handles; /* a removed file keeps its slot and bytes until the last one is closed */
	LIST_ENTRY(node) link; /* among the children of its parent */
	LIST_HEAD(, node) children;
	struct buf chunks;
};

struct shm_disk {
	struct disk disk;
	int fd;
	uint32_t page_bytes;
	pthread_mutex_t lock; /* of all below */
	struct node **nodes;  /* by slot; 0 is the root; NULL: the slot is free */
	uint32_t count, room;
	struct id_table by_name;
	uint32_t *free_slots; /* a stack, with room for all slots */
	uint32_t free_count, free_room;
	uint64_t used, serial;
	uint32_t slots;
	struct shm_chunks chunks;
};

static int
fail(int error)
{
	errno = error;
	return (-1);
}

static struct shm_disk *
enter(struct disk *disk)
{
	struct shm_disk *d = (struct shm_disk *)disk;

	pthread_mutex_lock(&d->lock);
	return (d);
}

static int
leave(struct shm_disk *d, int result)
{
	pthread_mutex_unlock(&d->lock);
	return (result);
}

/* ---- the object ---- */

static off_t
offset_of(uint32_t slot, uint64_t at)
{
	return ((off_t)(slot * SLOT_BYTES + at));
}

static int
punch(int fd, uint32_t slot, uint64_t from)
{
#ifdef FALLOC_FL_PUNCH_HOLE
	return (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset_of(slot, from),
	    (off_t)(SLOT_BYTES - from)));
#else
	(void)fd, (void)slot, (void)from;
	return (fail(EOPNOTSUPP));
#endif
}

static int
entry_write(int fd, uint32_t slot, const struct entry *e)
{
	return (pwrite(fd, e, sizeof(*e), (off_t)(slot * sizeof(*e))) == (ssize_t)sizeof(*e) ? 0 : -1);
}

static bool
is_sparse(const struct shm_disk *d)
{
	return (d->chunks.count == 0);
}

static uint32_t
slots_for(uint64_t chunks)
{
	return (chunks == 0 ? SLOTS : (uint32_t)MIN(SLOTS, 2 * chunks + SPARE_SLOTS));
}

/* The space that a file of this size takes. */
static uint64_t
space_of(const struct shm_disk *d, uint64_t bytes)
{
	uint64_t unit = is_sparse(d) ? d->page_bytes : CHUNK_BYTES;

	return ((bytes + unit - 1) / unit * unit);
}

/* Gives back what lies beyond `size`. */
static int
trim(struct shm_disk *d, struct node *n, uint64_t size)
{
	if (is_sparse(d))
		return (punch(d->fd, n->slot, size));
	return (shm_chunks_fit(&d->chunks, &n->chunks, n->slot, size));
}

/* Allocates the file up to `end`, and zeroes the gap between its size and `at`.  A sparse shared-memory object needs neither. */
static int
extend(struct shm_disk *d, struct node *n, uint64_t at, uint64_t end)
{
	if (is_sparse(d) || end <= n->e.size)
		return (0);
	if (shm_chunks_fit(&d->chunks, &n->chunks, n->slot, end) != 0)
		return (-1);
	return (shm_chunks_write(&d->chunks, &n->chunks, NULL, at - MIN(at, n->e.size), n->e.size));
}

/* After a failure.  Keeps errno. */
static int
undo_extension(struct shm_disk *d, struct node *n)
{
	int error = errno;

	(void)trim(d, n, n->e.size);
	return (fail(error));
}

static ssize_t
write_chunks(struct shm_disk *d, struct node *n, const struct iovec *iov, int parts, uint64_t at,
    uint64_t end)
{
	uint64_t to = at;

	if (at == end)
		return (0);
	if (extend(d, n, at, end) != 0)
		return (undo_extension(d, n));
	for (int i = 0; i < parts; to += iov[i++].iov_len)
		if (shm_chunks_write(&d->chunks, &n->chunks, iov[i].iov_base, iov[i].iov_len, to) != 0)
			return (undo_extension(d, n));
	return ((ssize_t)(end - at));
}

static uint64_t
room_left(const struct shm_disk *d)
{
	return (d->nodes[0]->e.size - MIN(d->used, d->nodes[0]->e.size));
}

/* ---- nodes ---- */

/* The parent is hashed first: neighbouring seeds of XXH3 give similar short names the same hash. */
static uint64_t
key_of(uint32_t parent, const char *name)
{
	return (XXH3_64bits_withSeed(name, strlen(name), XXH3_64bits(&parent, sizeof(parent))));
}

static struct node *
find(const struct shm_disk *d, int dir, const char *name)
{
	return (id_table_get(&d->by_name, key_of((uint32_t)dir, name)));
}

static int
attach(struct shm_disk *d, struct node *n)
{
	if (id_table_put(&d->by_name, key_of(n->e.parent, n->e.name), n) != 0)
		return (fail(ENOMEM));
	LIST_INSERT_HEAD(&d->nodes[n->e.parent]->children, n, link);
	return (0);
}

static void
detach(struct shm_disk *d, struct node *n)
{
	id_table_remove(&d->by_name, key_of(n->e.parent, n->e.name));
	LIST_REMOVE(n, link);
}

static void
free_if_unused(struct shm_disk *d, struct node *n)
{
	if (n->e.kind != KIND_FREE || n->handles > 0 || !LIST_EMPTY(&n->children))
		return;
	(void)trim(d, n, 0);
	buf_free(&n->chunks);
	d->used -= space_of(d, n->e.size);
	d->free_slots[d->free_count++] = n->slot;
	d->nodes[n->slot] = NULL;
	free(n);
}

/* The page of the entry exists, so writing it cannot fail. */
static void
node_remove(struct shm_disk *d, struct node *n)
{
	detach(d, n);
	n->e.kind = KIND_FREE;
	(void)entry_write(d->fd, n->slot, &n->e);
	free_if_unused(d, n);
}

static struct node *
node_new(struct shm_disk *d, uint32_t slot, const struct entry *e)
{
	struct node *n = malloc(sizeof(*n));

	if (n != NULL)
		*n = (struct node){ .e = *e, .slot = slot, .chunks = CHUNK_LIST_INIT };
	d->nodes[slot] = n;
	return (n);
}

static int
slot_add(struct shm_disk *d)
{
	if (ARRAY_RESERVE(d->nodes, d->room, d->count + 1) != 0 ||
	    ARRAY_RESERVE(d->free_slots, d->free_room, d->count + 1) != 0)
		return (-1);
	d->nodes[d->count++] = NULL;
	return (0);
}

static int
have_free_slot(struct shm_disk *d)
{
	if (d->free_count > 0)
		return (0);
	if (d->count == d->slots)
		return (fail(ENOSPC));
	if (entry_write(d->fd, d->count, &(struct entry){ .kind = KIND_FREE }) != 0 || slot_add(d) != 0)
		return (-1);
	d->free_slots[d->free_count++] = d->count - 1;
	return (0);
}

/* Its slot; -1. */
static int
node_make(struct shm_disk *d, int dir, const char *name, enum kind kind)
{
	struct node *n;

	if (d->nodes[dir]->e.kind != KIND_DIR)
		return (fail(ENOENT));
	if (find(d, dir, name) != NULL)
		return (fail(EEXIST));
	if (have_free_slot(d) != 0)
		return (-1);
	n = node_new(d, d->free_slots[d->free_count - 1], &(struct entry){ .parent = (uint32_t)dir, .kind = kind });
	if (n == NULL)
		return (-1);
	d->free_count--;
	snprintf(n->e.name, sizeof(n->e.name), "%s", name);
	if (attach(d, n) != 0) {
		n->e.kind = KIND_FREE;
		free_if_unused(d, n);
		return (-1);
	}
	(void)entry_write(d->fd, n->slot, &n->e);
	return ((int)n->slot);
}

static int
may_grow(const struct shm_disk *d, const struct node *n, uint64_t size)
{
	if (size >= SLOT_BYTES)
		return (fail(EFBIG));
	return (space_of(d, size) > space_of(d, n->e.size) + room_left(d) ? fail(ENOSPC) : 0);
}

static void
resize(struct shm_disk *d, struct node *n, uint64_t size)
{
	d->used += space_of(d, size) - space_of(d, n->e.size);
	n->e.size = size;
	(void)entry_write(d->fd, n->slot, &n->e);
}

/* ---- the calls ---- */

static int
shm_open_at(struct disk *disk, int dir, const char *name, enum disk_open how)
{
	struct shm_disk *d = enter(disk);
	struct node *n;

	if (disk_open_creates(how) && node_make(d, dir, name, KIND_FILE) < 0)
		return (leave(d, -1));
	if ((n = find(d, dir, name)) == NULL)
		return (leave(d, fail(ENOENT)));
	if ((how == DISK_DIR) != (n->e.kind == KIND_DIR))
		return (leave(d, fail(how == DISK_DIR ? ENOTDIR : EISDIR)));
	n->handles++;
	return (leave(d, (int)n->slot));
}

static int
shm_close(struct disk *disk, int handle)
{
	struct shm_disk *d = enter(disk);

	d->nodes[handle]->handles--;
	free_if_unused(d, d->nodes[handle]);
	return (leave(d, 0));
}

static int
shm_size(struct disk *disk, int handle, uint64_t *bytes)
{
	struct shm_disk *d = enter(disk);

	*bytes = d->nodes[handle]->e.size;
	return (leave(d, 0));
}

static ssize_t
shm_pread(struct disk *disk, int handle, void *to, size_t n, uint64_t at)
{
	struct shm_disk *d = enter(disk);
	const struct node *file = d->nodes[handle];

	n = (size_t)MIN(n, file->e.size - MIN(at, file->e.size));
	if (!is_sparse(d))
		return (leave(d, shm_chunks_read(&d->chunks, &file->chunks, to, n, at)) != 0 ? -1 : (ssize_t)n);
	(void)leave(d, 0);
	return (n == 0 ? 0 : pread(d->fd, to, n, offset_of((uint32_t)handle, at)));
}

static ssize_t
shm_pwritev(struct disk *disk, int handle, const struct iovec *iov, int parts, uint64_t at)
{
	struct shm_disk *d = enter(disk);
	struct node *n = d->nodes[handle];
	uint64_t end = at;
	ssize_t written;

	for (int i = 0; i < parts; i++)
		end += iov[i].iov_len;
	if (may_grow(d, n, end) != 0)
		return (leave(d, -1));
	written = is_sparse(d) ? pwritev(d->fd, iov, parts, offset_of(n->slot, at)) :
	    write_chunks(d, n, iov, parts, at, end);
	if (written > 0 && at + (uint64_t)written > n->e.size)
		resize(d, n, at + (uint64_t)written);
	(void)leave(d, 0);
	return (written);
}

static int
shm_truncate(struct disk *disk, int handle, uint64_t bytes)
{
	struct shm_disk *d = enter(disk);
	struct node *n = d->nodes[handle];

	if (may_grow(d, n, bytes) != 0)
		return (leave(d, -1));
	if (extend(d, n, bytes, bytes) != 0)
		return (leave(d, undo_extension(d, n)));
	resize(d, n, bytes);
	return (leave(d, trim(d, n, bytes)));
}

static int
shm_rename(struct disk *disk, int from_dir, const char *from, int to_dir, const char *to)
{
	struct shm_disk *d = enter(disk);
	struct node *n = find(d, from_dir, from), *old = find(d, to_dir, to);

	if (n == NULL || n == old)
		return (leave(d, n == NULL ? fail(ENOENT) : 0));
	if (d->nodes[to_dir]->e.kind != KIND_DIR)
		return (leave(d, fail(ENOENT)));
	if (old != NULL && (old->e.kind != n->e.kind || !LIST_EMPTY(&old->children)))
		return (leave(d, fail(old->e.kind == n->e.kind ? ENOTEMPTY : EISDIR)));
	detach(d, n);
	n->e.parent = (uint32_t)to_dir;
	n->e.serial = ++d->serial;
	snprintf(n->e.name, sizeof(n->e.name), "%s", to);
	(void)entry_write(d->fd, n->slot, &n->e);
	if (old != NULL)
		node_remove(d, old);
	return (leave(d, attach(d, n)));
}

static int
shm_unlink_at(struct disk *disk, int dir, const char *name, bool is_dir)
{
	struct shm_disk *d = enter(disk);
	struct node *n = find(d, dir, name);

	if (n == NULL)
		return (leave(d, fail(ENOENT)));
	if (is_dir != (n->e.kind == KIND_DIR))
		return (leave(d, fail(is_dir ? ENOTDIR : EISDIR)));
	if (!LIST_EMPTY(&n->children))
		return (leave(d, fail(ENOTEMPTY)));
	node_remove(d, n);
	return (leave(d, 0));
}

static int
shm_mkdir(struct disk *disk, int dir, const char *name)
{
	struct shm_disk *d = enter(disk);

	return (leave(d, node_make(d, dir, name, KIND_DIR) < 0 ? -1 : 0));
}

/* From a copy, since fn may use the disk. */
static int
shm_list(struct disk *disk, int dir, disk_list_fn *fn, void *arg)
{
	struct shm_disk *d = enter(disk);
	size_t count = 0, i = 0;
	const struct node *n;
	struct entry *copy;

	LIST_FOREACH(n, &d->nodes[dir]->children, link)
		count++;
	if ((copy = calloc(count + 1, sizeof(*copy))) == NULL)
		return (leave(d, -1));
	LIST_FOREACH(n, &d->nodes[dir]->children, link)
		copy[i++] = n->e;
	(void)leave(d, 0);
	for (i = 0; i < count && fn(arg, copy[i].name, copy[i].kind == KIND_DIR);)
		i++;
	free(copy);
	return (0);
}

static int
shm_space(struct disk *disk, int dir, uint64_t *bytes)
{
	struct shm_disk *d = enter(disk);

	(void)dir;
	*bytes = room_left(d);
	return (leave(d, 0));
}

/* There is nothing to sync, and no second process to lock out. */
static int
shm_nothing(struct disk *disk, int handle)
{
	(void)disk;
	(void)handle;
	return (0);
}

static void
shm_free(struct disk *disk)
{
	struct shm_disk *d = (struct shm_disk *)disk;

	for (uint32_t i = 0; i < d->count; i++) {
		if (d->nodes[i] != NULL)
			buf_free(&d->nodes[i]->chunks);
		free(d->nodes[i]);
	}
	buf_free(&d->chunks.free);
	free(d->free_slots);
	free(d->nodes);
	id_table_free(&d->by_name);
	pthread_mutex_destroy(&d->lock);
	if (d->fd != -1)
		close(d->fd);
	free(d);
}

/* Without `map`: mapped pages would count twice, for the process and for the object. */
static const struct disk_ops shm_ops = {
	.open = shm_open_at,
	.close = shm_close,
	.pread = shm_pread,
	.pwritev = shm_pwritev,
	.sync = shm_nothing,
	.truncate = shm_truncate,
	.size = shm_size,
	.rename = shm_rename,
	.unlink = shm_unlink_at,
	.mkdir = shm_mkdir,
	.list = shm_list,
	.lock = shm_nothing,
	.space = shm_space,
	.free = shm_free,
};

/* ---- opening ---- */

static int
format_chunks(int fd, uint64_t *capacity)
{
	const uint64_t each = CHUNK_BYTES + CHUNK_OWNER_BYTES + 2 * sizeof(struct entry);
	const uint64_t fixed = SPARE_SLOTS * sizeof(struct entry) + CHUNK_BYTES;
	uint64_t room = shm_size_max(), count;
	struct shm_chunks chunks;
	struct statvfs fs;

	if (fstatvfs(fd, &fs) == 0 && fs.f_blocks != 0)
		room = MIN(room, (uint64_t)fs.f_bavail * fs.f_frsize);
	count = MIN(*capacity / CHUNK_BYTES, (room - MIN(room, fixed)) / each);
	if ((count = MIN(count, UINT32_MAX - 1)) == 0)
		return (fail(ENOSPC));
	*capacity = count * CHUNK_BYTES;
	shm_chunks_init(&chunks, fd, (uint32_t)count, (off_t)(slots_for(count) * sizeof(struct entry)));
	if (ftruncate(fd, chunks.chunks_at) != 0)
		return (-1);
	return (entry_write(fd, 0, &(struct entry){ .kind = KIND_DIR, .size = *capacity, .serial = count }));
}

int
disk_shm_format(int fd, uint64_t *capacity)
{
	if (shm_size_max() != UINT64_MAX || punch(fd, 1, 0) != 0 ||
	    ftruncate(fd, offset_of(SLOTS, 0)) != 0)
		return (format_chunks(fd, capacity));
	return (entry_write(fd, 0, &(struct entry){ .kind = KIND_DIR, .size = *capacity }));
}

int
disk_shm_withhold(int fd, uint64_t capacity)
{
	struct entry root;

	if (pread(fd, &root, sizeof(root), 0) != (ssize_t)sizeof(root))
		return (fail(EIO));
	root.full_size = root.size;
	root.size = MIN(root.size, capacity);
	return (entry_write(fd, 0, &root));
}

enum shm_extent
disk_shm_extent(struct disk *disk, uint64_t *full_bytes)
{
	struct shm_disk *d;
	enum shm_extent extent;

	*full_bytes = 0;
	if (disk->ops != &shm_ops)
		return (SHM_FIXED);
	d = enter(disk);
	*full_bytes = d->nodes[0]->e.full_size;
	extent = *full_bytes == 0 ? SHM_FIXED : d->nodes[0]->e.size < *full_bytes ? SHM_WITHHELD : SHM_EXTENDED;
	(void)leave(d, 0);
	return (extent);
}

void
disk_shm_extend(struct disk *disk)
{
	struct shm_disk *d = enter(disk);

	d->nodes[0]->e.size = d->nodes[0]->e.full_size;
	(void)leave(d, entry_write(d->fd, 0, &d->nodes[0]->e)); /* after a failure the next process extends it again */
}

static int
table_read(struct shm_disk *d)
{
	struct entry e;

	for (d->slots = SLOTS; d->count < d->slots; d->slots = slots_for(d->nodes[0]->e.serial)) {
		if (pread(d->fd, &e, sizeof(e), (off_t)(d->count * sizeof(e))) != (ssize_t)sizeof(e))
			return (fail(EIO));
		if (e.kind == KIND_UNUSED)
			break;
		e.name[DISK_NAME_MAX] = '\0';
		if (slot_add(d) != 0 || node_new(d, d->count - 1, &e) == NULL)
			return (-1);
	}
	return (d->count == 0 ? fail(EINVAL) : 0);
}

static struct buf *
chunks_of(void *disk, uint32_t slot)
{
	struct shm_disk *d = disk;

	return (slot < d->count ? &d->nodes[slot]->chunks : NULL);
}

static int
chunks_read(struct shm_disk *d)
{
	shm_chunks_init(&d->chunks, d->fd, (uint32_t)d->nodes[0]->e.serial,
	    (off_t)(d->slots * sizeof(struct entry)));
	for (uint32_t slot = 1; slot < d->count && !is_sparse(d); slot++) {
		struct node *n = d->nodes[slot];
		size_t bytes = space_of(d, n->e.size % SLOT_BYTES) / CHUNK_BYTES * sizeof(uint32_t);

		if (n->e.kind != KIND_FILE || bytes == 0)
			continue;
		if (buf_room(&n->chunks, bytes) == NULL)
			return (fail(ENOMEM));
		memset(n->chunks.data, 0, bytes);
		n->chunks.len = bytes;
	}
	return (shm_chunks_load(&d->chunks, chunks_of, d));
}

/* Finishes what a killed process began: bytes beyond a size, and the file that a rename replaced. */
static int
node_recover(struct shm_disk *d, struct node *n)
{
	struct node *twin;

	if (n->e.kind > KIND_DIR || n->e.parent >= d->count || n->e.size >= SLOT_BYTES ||
	    (n->e.kind != KIND_FREE && d->nodes[n->e.parent] == NULL))
		return (fail(EINVAL));
	d->used += space_of(d, n->e.size);
	d->serial = MAX(d->serial, n->e.serial);
	twin = n->e.kind == KIND_FREE ? NULL : find(d, (int)n->e.parent, n->e.name);
	if (twin != NULL && twin->e.serial < n->e.serial) {
		node_remove(d, twin);
	} else if (twin != NULL) {
		n->e.kind = KIND_FREE;
		(void)entry_write(d->fd, n->slot, &n->e);
	}
	if (n->e.kind != KIND_FREE)
		return (trim(d, n, n->e.size) != 0 ? -1 : attach(d, n));
	free_if_unused(d, n);
	return (0);
}

struct disk *
disk_shm(int fd)
{
	struct shm_disk *d = calloc(1, sizeof(*d));
	int result, error;

	if (d == NULL)
		return (NULL);
	d->disk.ops = &shm_ops;
	d->fd = fd;
	d->page_bytes = (uint32_t)sysconf(_SC_PAGESIZE);
	pthread_mutex_init(&d->lock, NULL);
	result = table_read(d) != 0 ? -1 : chunks_read(d);
	for (uint32_t slot = 1; slot < d->count && result == 0; slot++)
		result = node_recover(d, d->nodes[slot]);
	if (result == 0)
		return (&d->disk);
	error = errno;
	d->fd = -1;
	shm_free(&d->disk);
	errno = error;
	return (NULL);
}
