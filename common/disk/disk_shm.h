/*
 * disk_shm - a disk inside one object of shared memory, so that its files have no names outside.
 *
 * The supervisor holds the object; one process at a time opens the disk in it.  Each call takes effect as a
 * whole or, for a write, as a prefix, wherever that process is killed.  Nothing is ever durable.
 *
 * The object is a row of slots of 4 GiB, of which only written pages take memory.  Slot 0 is the table: its
 * entry n has the name, parent and size of the file in slot n, and entry 0 has the capacity.
 *
 * Where an object cannot be that large, or cannot give pages back, the bytes are in chunks behind the table
 * instead (shm_chunks.h).  Entry 0 then has their number as its serial.
 */
#ifndef COMMON_DISK_SHM_H
#define COMMON_DISK_SHM_H

#include "common/disk/disk.h"

/*
 * disk_shm_format - makes an empty disk in an empty object; writes beyond *capacity bytes will fail with
 *	ENOSPC.  It lowers that to what the object's file system and the limit on file sizes allow.  0; -1
 *	with errno.
 * disk_shm - opens it.  The descriptor is the disk's from then on.  NULL with errno: it is still yours.
 */
int disk_shm_format(int fd, uint64_t *capacity);
struct disk *disk_shm(int fd);

/*
 * disk_shm_withhold - lowers the capacity of a disk that was just formatted.  0; -1 with errno.
 * disk_shm_extent - whether that was done, and the capacity before it (else 0).  It accepts any disk.
 * disk_shm_extend - gives a disk that is SHM_WITHHELD its full capacity, also for later processes.
 */
enum shm_extent { SHM_FIXED, SHM_WITHHELD, SHM_EXTENDED };
int disk_shm_withhold(int fd, uint64_t capacity);
enum shm_extent disk_shm_extent(struct disk *, uint64_t *full_bytes);
void disk_shm_extend(struct disk *);

#endif
