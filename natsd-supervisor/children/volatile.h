/*
 * volatile - the store that outlives natsd-js and dies with the supervisor (ARCHITECTURE.md 3).
 *
 * It is a disk in a memfd (common/disk/disk_shm.h), which ends with its last descriptor.  Where the system
 * cannot have one, it is a private directory in the tmpfs with most room.  That is removed at the end; what
 * killed supervisors left is removed by the next one that needs such a directory.
 */
#ifndef SUPERVISOR_VOLATILE_H
#define SUPERVISOR_VOLATILE_H

#include <stdint.h>

#include "common/base/err.h"

enum volatile_kind { VOLATILE_SHM, VOLATILE_DIR };

struct volatile_store {
	int fd; /* yours */
	uint64_t room; /* bytes that were free when it was made */
	enum volatile_kind kind;
	char path[128]; /* VOLATILE_DIR: to be removed */
};

/*
 * volatile_make_shm - a disk of that capacity; only what is written takes memory.  0; -1: not on this system.
 * volatile_make_dir - owned by uid and gid when we are root.  0; -1.
 * volatile_bytes - the memory that it takes now.
 */
int volatile_make_shm(struct volatile_store *, uint64_t bytes);
int volatile_make_dir(struct volatile_store *, unsigned uid, unsigned gid, struct err *);
uint64_t volatile_bytes(const struct volatile_store *);

/* volatile_remove - at the end of the supervisor's life. */
void volatile_remove(struct volatile_store *);

/* volatile_text - where it is, for the log. */
const char *volatile_text(const struct volatile_store *);

#endif
