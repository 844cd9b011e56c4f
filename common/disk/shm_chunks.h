/*
 * shm_chunks - where disk_shm keeps its files' bytes if the object cannot be huge and sparse.
 *
 *	| disk_shm's table | an owner for each chunk | chunks |
 *
 * An owner is two u32: the slot of a file, and the chunk's place in that file.  Slot 0 ends the list of
 * chunks that were ever used.  A file has all the chunks below its size.  Free ones are used again first,
 * so the object is no larger than the files have ever been together.  The caller serializes all calls.
 */
#ifndef COMMON_DISK_SHM_CHUNKS_H
#define COMMON_DISK_SHM_CHUNKS_H

#include <sys/types.h>

#include <stdint.h>

#include "common/base/buf.h"

#define CHUNK_BYTES 16384u
#define CHUNK_OWNER_BYTES 8u

struct shm_chunks {
	int fd;
	uint32_t count;	 /* 0: the object is sparse, and has no chunks */
	uint32_t used;	 /* have ever had an owner */
	off_t owners_at, chunks_at;
	struct buf free; /* uint32_t */
};

/* A file's chunks, in order, are a struct buf of uint32_t. */
#define CHUNK_LIST_INIT BUF_INIT(SIZE_MAX / 2)

void shm_chunks_init(struct shm_chunks *, int fd, uint32_t count, off_t table_bytes);

/* shm_chunks_load - reads the owners.  list_of gives the list of a slot, with room for the file's size, or
 * NULL; a chunk beyond that is freed.  0; -1. */
int shm_chunks_load(struct shm_chunks *, struct buf *(*list_of)(void *ctx, uint32_t slot), void *ctx);

/* shm_chunks_fit - adds or frees chunks until the list holds `size` bytes.  0; -1, only when it grows. */
int shm_chunks_fit(struct shm_chunks *, struct buf *list, uint32_t slot, uint64_t size);

/* Within the list.  0; -1.  shm_chunks_write - NULL writes zeros. */
int shm_chunks_read(const struct shm_chunks *, const struct buf *list, void *, size_t n, uint64_t at);
int shm_chunks_write(const struct shm_chunks *, const struct buf *list, const void *, uint64_t n,
    uint64_t at);

#endif
