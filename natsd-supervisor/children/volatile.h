/*
 * volatile - the store that outlives natsd-js and dies with the supervisor (ARCHITECTURE.md 3).
 *
 * In this order: a tmpfs of our own that is mounted nowhere (as root; gone with its last descriptor, so
 * that kill -9 of everything leaves nothing), a private directory in the tmpfs with most room (removed at the
 * end; what killed supervisors left is removed by the next one that needs such a directory).
 */
#ifndef SUPERVISOR_VOLATILE_H
#define SUPERVISOR_VOLATILE_H

#include <stdint.h>

#include "common/base/err.h"

enum volatile_kind { VOLATILE_MOUNT, VOLATILE_DIR };

struct volatile_store {
	int fd; /* a directory; yours */
	uint64_t room; /* bytes that were free when it was made */
	enum volatile_kind kind;
	char path[128]; /* VOLATILE_DIR: to be removed */
};

/*
 * volatile_make - owned by uid and gid when we are root.  bytes: the size of a tmpfs of our own;
 * only what is written takes memory.  0; -1.
 */
int volatile_make(struct volatile_store *, uint64_t bytes, unsigned uid, unsigned gid,
    struct err *);

/* volatile_remove - at the end of the supervisor's life. */
void volatile_remove(struct volatile_store *);

/* volatile_text - "a tmpfs of its own", ... for the log. */
const char *volatile_text(const struct volatile_store *);

#endif
