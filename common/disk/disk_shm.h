/*
 * disk_shm - a disk inside one sparse object of shared memory, so that it needs no mounted file system.
 *
 * The supervisor holds the object; one process at a time opens the disk in it.  Each call takes effect as a
 * whole or, for a write, as a prefix, wherever that process is killed.  Nothing is ever durable.
 *
 * The object is a row of slots of 4 GiB, of which only written pages take memory.  Slot 0 is the table: its
 * entry n has the name, parent and size of the file in slot n, and entry 0 has the capacity.
 */
#ifndef COMMON_DISK_SHM_H
#define COMMON_DISK_SHM_H

#include "common/disk/disk.h"

/*
 * disk_shm_format - makes an empty disk in an empty object; writes beyond `capacity` bytes will fail with
 *	ENOSPC.  -1 with errno: this system cannot have such an object, or cannot give its pages back.
 * disk_shm - opens it.  The descriptor is the disk's from then on.  NULL with errno: it is still yours.
 */
int disk_shm_format(int fd, uint64_t capacity);
struct disk *disk_shm(int fd);

#endif
