#include "config.h"

#include "common/disk/shm_chunks.h"

#include <sys/param.h>

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define FREE_SLOT UINT32_MAX
#define OWNERS_READ 512u /* at once */

struct owner {
	uint32_t slot, place;
};
static_assert(sizeof(struct owner) == CHUNK_OWNER_BYTES, "an owner is written as a whole");

static uint32_t
length_of(const struct buf *list)
{
	return ((uint32_t)(list->len / sizeof(uint32_t)));
}

static uint32_t
chunk_at(const struct buf *list, uint64_t place)
{
	uint32_t chunk;

	memcpy(&chunk, list->data + place * sizeof(chunk), sizeof(chunk));
	return (chunk);
}

static uint32_t
take_last(struct buf *list)
{
	uint32_t chunk = chunk_at(list, length_of(list) - 1);

	list->len -= sizeof(chunk);
	return (chunk);
}

static off_t
offset_of(const struct shm_chunks *c, uint32_t chunk)
{
	return (c->chunks_at + (off_t)chunk * CHUNK_BYTES);
}

/* A short transfer means that the file system is full, or that the object was cut. */
static int
whole(ssize_t done, size_t n, int error)
{
	if (done >= 0 && (size_t)done != n)
		errno = error;
	return (done >= 0 && (size_t)done == n ? 0 : -1);
}

static int
set_owner(const struct shm_chunks *c, uint32_t chunk, struct owner owner)
{
	off_t at = c->owners_at + (off_t)chunk * CHUNK_OWNER_BYTES;

	return (whole(pwrite(c->fd, &owner, sizeof(owner), at), sizeof(owner), ENOSPC));
}

void
shm_chunks_init(struct shm_chunks *c, int fd, uint32_t count, off_t table_bytes)
{
	off_t end = table_bytes + (off_t)count * CHUNK_OWNER_BYTES;

	*c = (struct shm_chunks){ .fd = fd, .count = count, .owners_at = table_bytes,
		.chunks_at = (end + CHUNK_BYTES - 1) / CHUNK_BYTES * CHUNK_BYTES, .free = CHUNK_LIST_INIT };
}

/* ---- taking and freeing ---- */

/* Without memory for the list, the chunk is lost until the disk is opened again. */
static void
release(struct shm_chunks *c, uint32_t chunk)
{
	(void)set_owner(c, chunk, (struct owner){ .slot = FREE_SLOT });
#ifdef FALLOC_FL_PUNCH_HOLE
	(void)fallocate(c->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset_of(c, chunk),
	    CHUNK_BYTES);
#endif
	(void)buf_add(&c->free, &chunk, sizeof(chunk));
}

static int
append_chunk(struct shm_chunks *c, struct buf *list, uint32_t slot)
{
	bool fresh = c->free.len == 0;
	uint32_t chunk = fresh ? c->used : chunk_at(&c->free, length_of(&c->free) - 1);

	errno = chunk == c->count ? ENOSPC : ENOMEM;
	if (chunk == c->count || buf_room(list, sizeof(chunk)) == NULL ||
	    set_owner(c, chunk, (struct owner){ slot, length_of(list) }) != 0)
		return (-1);
	if (fresh)
		c->used++;
	else
		(void)take_last(&c->free);
	return (buf_add(list, &chunk, sizeof(chunk)));
}

int
shm_chunks_fit(struct shm_chunks *c, struct buf *list, uint32_t slot, uint64_t size)
{
	uint64_t wanted = (size + CHUNK_BYTES - 1) / CHUNK_BYTES;

	while (length_of(list) > wanted)
		release(c, take_last(list));
	while (length_of(list) < wanted)
		if (append_chunk(c, list, slot) != 0)
			return (-1);
	return (0);
}

/* A killed process may have left chunks beyond a file's size. */
static int
load_chunk(struct shm_chunks *c, struct owner owner, struct buf *list)
{
	uint32_t chunk = c->used++;

	if (owner.slot == FREE_SLOT)
		return (buf_add(&c->free, &chunk, sizeof(chunk)));
	if (list != NULL && owner.place < length_of(list))
		memcpy(list->data + (size_t)owner.place * sizeof(chunk), &chunk, sizeof(chunk));
	else
		release(c, chunk);
	return (0);
}

int
shm_chunks_load(struct shm_chunks *c, struct buf *(*list_of)(void *ctx, uint32_t slot), void *ctx)
{
	struct owner owners[OWNERS_READ];

	while (c->used < c->count) {
		size_t n = MIN(OWNERS_READ, c->count - c->used), bytes = n * sizeof(*owners);

		if (whole(pread(c->fd, owners, bytes, c->owners_at + (off_t)c->used * CHUNK_OWNER_BYTES),
		    bytes, EIO) != 0)
			return (-1);
		for (size_t i = 0; i < n; i++) {
			if (owners[i].slot == 0)
				return (0);
			if (load_chunk(c, owners[i], list_of(ctx, owners[i].slot)) != 0)
				return (-1);
		}
	}
	return (0);
}

/* ---- bytes ---- */

/* Where a file's byte is, and how many of the next n are in the same chunk. */
static size_t
piece_at(const struct shm_chunks *c, const struct buf *list, uint64_t n, uint64_t at, off_t *where)
{
	*where = offset_of(c, chunk_at(list, at / CHUNK_BYTES)) + (off_t)(at % CHUNK_BYTES);
	return ((size_t)MIN(n, CHUNK_BYTES - at % CHUNK_BYTES));
}

int
shm_chunks_read(const struct shm_chunks *c, const struct buf *list, void *to, size_t n, uint64_t at)
{
	off_t where;

	for (size_t done = 0, piece; done < n; done += piece) {
		piece = piece_at(c, list, n - done, at + done, &where);
		if (whole(pread(c->fd, (char *)to + done, piece, where), piece, EIO) != 0)
			return (-1);
	}
	return (0);
}

int
shm_chunks_write(const struct shm_chunks *c, const struct buf *list, const void *from, uint64_t n,
    uint64_t at)
{
	static const char zeros[CHUNK_BYTES];
	off_t where;

	for (uint64_t done = 0; done < n;) {
		size_t piece = piece_at(c, list, n - done, at + done, &where);
		const char *bytes = from == NULL ? zeros : (const char *)from + done;

		if (whole(pwrite(c->fd, bytes, piece, where), piece, ENOSPC) != 0)
			return (-1);
		done += piece;
	}
	return (0);
}
