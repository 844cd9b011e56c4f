/*
 * store_home - which directory holds natsd's data for a store_dir.  natsd-store and the supervisor share the rule.
 *
 * The *home* has the directories natsd and natsd-raft, and the file natsd.origin.  It is normally store_dir itself.
 * But nats-server writes only to <store_dir>/jetstream, so people mount or link their volume there, and whatever
 * lies beside it is lost with the container.  The home is then inside that volume.
 */
#ifndef COMMON_DISK_STORE_HOME_H
#define COMMON_DISK_STORE_HOME_H

#include <limits.h>
#include <stdbool.h>

#include "common/base/err.h"
#include "common/disk/foreign_store.h"

#define STORE_HOME_NAME "natsd.store" /* no account has a dot in its name */
#define STORE_HOME_INSIDE FOREIGN_STORE_NAME "/" STORE_HOME_NAME

struct store_home {
	char path[PATH_MAX];
	enum {
		HOME_USUAL,
		HOME_BESIDE_VOLUME, /* a store was made in store_dir although there is a volume, and stays in use */
		HOME_HIDES_STORE,   /* the home is inside the volume, and another store in store_dir is not used */
	} remark;
};

/* store_home_find - changes nothing on the disk.  0; -1: the path is too long. */
int store_home_find(struct store_home *, const char *store_dir, struct err *);

/* store_home_is_used - whether natsd has a store in that directory.  One that cannot be read counts. */
bool store_home_is_used(const char *home);

#endif
