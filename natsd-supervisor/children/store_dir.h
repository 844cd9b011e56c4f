/* store_dir - <store_dir>/natsd and <store_dir>/natsd-raft: checked, created and locked. */
#ifndef SUPERVISOR_STORE_DIR_H
#define SUPERVISOR_STORE_DIR_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/role.h"

/*
 * store_dir_open - a descriptor of the owner's directory, which it can write to and which stays
 * locked until the last copy of the descriptor is closed.  -1: the reason and what to do about it;
 * nothing that existed has been changed.  The error's `sys` is EWOULDBLOCK if it is in use.
 */
int store_dir_open(const char *store_dir, enum role owner, struct err *);

/*
 * store_dir_claim - creates and locks store_dir itself; results as above.  No child inherits this
 * lock, so unlike store_dir_open it need not wait for the children of a server that was killed.
 */
int store_dir_claim(const char *store_dir, struct err *);

/* store_dir_space - of its file system, without what is kept for root.  Both 0: not known. */
void store_dir_space(int dir, uint64_t *bytes, uint64_t *free_bytes);

/* store_dir_capacity - bytes that the store could have: its present size plus the free space, or all of a
 * disk that is full. */
uint64_t store_dir_capacity(int dir);

#endif
