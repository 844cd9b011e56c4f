/*
 * storage - everything that holds JetStream's state while natsd-js restarts.  The supervisor keeps
 * it for as long as JetStream is on and hands it to each natsd-js.
 */
#ifndef SUPERVISOR_STORAGE_H
#define SUPERVISOR_STORAGE_H

#include <limits.h>

#include "common/disk/store_home.h"
#include "common/options/options.h"
#include "natsd-supervisor/children/volatile.h"

struct storage {
	struct volatile_store memory; /* memory streams */
	int outbox;		      /* shared memory; -1: the storage is closed */
	int files;		      /* <home>/natsd; -1: --dev-roles without JetStream */
	int logs;		      /* <home>/natsd-raft; -1: not clustered */
	int claim;		      /* the lock on a default store_dir; -1: it was named */
	bool postponed;		      /* files and logs, until the disk allows them */
	bool clustered;
	bool replaces;		      /* as of switching_check_nats_store */
	char store_dir[PATH_MAX];
	struct store_home home;
	uint64_t memory_limit;
	bool contained; /* that is the limit of a cgroup */
	uint64_t budget; /* bytes by which the programs size their buffers; 0: they need not */
	int64_t default_max_memory, default_max_store; /* measured when it was opened */
};

#define STORAGE_CLOSED \
	((struct storage){ .memory.fd = -1, .outbox = -1, .files = -1, .logs = -1, .claim = -1 })

/* storage_open - for the configured options.  0; -1: the reason, and it is closed.  A full or failing disk is no
 * such reason: the directories are then postponed. */
int storage_open(struct storage *, const struct options *, struct err *);

/* storage_complete - before a program gets them, opens the directories that a failing disk has refused so far.
 * 0; -1.
 * storage_take_dirs - from a copy that was completed.  They are closed if the storage has been closed since. */
int storage_complete(struct storage *, struct err *);
void storage_take_dirs(struct storage *, struct storage *copy);

/* storage_close - discards memory streams and unlocks the directory; a closed one is fine. */
void storage_close(struct storage *);

/* storage_fills_memory - memory streams take so much that they may be why the kernel kills natsd-js. */
bool storage_fills_memory(const struct storage *);

/* storage_resolve - replaces store_dir by the home, and fills in the limits that the options leave open.  0; -1. */
int storage_resolve(const struct storage *, struct options *, struct err *);

#endif
