/*
 * store_user - which server uses a store, as the file STORE_USER_FILE in natsd-js's directory says.
 *
 * natsd-js writes the file, and refuses the store of another member of a cluster.  The supervisor reads it to choose
 * among the default directories.  natsd-js/store/FORMAT has the bytes.
 */
#ifndef COMMON_DISK_STORE_USER_H
#define COMMON_DISK_STORE_USER_H

#include <stdbool.h>

#include "common/base/str.h"
#include "common/disk/disk.h"

#define STORE_USER_FILE "server"
#define STORE_EARLY_FILE "before-1.0.0" /* empty */
#define STORE_USER_BYTES_MAX 4096u

struct store_user { /* zeroed: a single server without a name, or an earlier release */
	struct str name;
	bool clustered;
};

/* store_user_read - the name is borrowed from the file's bytes.  Zeroed if those are empty or damaged. */
struct store_user store_user_read(struct str file);
struct str store_user_write(struct store_user, char out[STORE_USER_BYTES_MAX]);

/*
 * store_user_is_early - whether a member's store comes from a release before 1.0.0, which wrote no STORE_USER_FILE.
 * natsd-js keeps that fact in STORE_EARLY_FILE when it adds the other file.  False if the store cannot be listed.
 */
bool store_user_is_early(struct disk *);

#endif
