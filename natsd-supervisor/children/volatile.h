/*
 * volatile - the store that outlives natsd-js and dies with the supervisor.
 *
 * It is a disk in one object of shared memory (common/disk/disk_shm.h).  That has no name, so nothing that
 * cleans a directory can reach it, and it ends with its last descriptor.
 */
#ifndef SUPERVISOR_VOLATILE_H
#define SUPERVISOR_VOLATILE_H

#include <stdint.h>

#include "common/base/err.h"

struct volatile_store {
	int fd;	       /* -1: there is none */
	uint64_t room; /* bytes that it can hold */
};

/* volatile_make - with that capacity at most; only what is written takes memory.  0; -1. */
int volatile_make(struct volatile_store *, uint64_t bytes, struct err *);
void volatile_remove(struct volatile_store *);

/* volatile_renew - replaces it by an empty one, while no natsd-js runs.  0; -1: it is unchanged. */
int volatile_renew(struct volatile_store *, struct err *);

/* volatile_bytes - the memory that it takes now. */
uint64_t volatile_bytes(const struct volatile_store *);

#endif
