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
	/* Descriptor of the file store's directory, <home>/natsd; -1 if JetStream is off and
	 * natsd-js runs only because of --dev-roles. */
	int files;
	int logs;		      /* <home>/natsd-raft; -1: not clustered */
	/* Descriptor that locks a default store_dir; -1: store_dir was configured. */
	int claim;
	/* `files` and `logs` are not open yet, because the disk is full or failing. */
	bool postponed;
	bool clustered;
	/* This server replaces a nats-server in a cluster, and gets its streams from the other
	 * members. */
	bool replaces;
	char store_dir[PATH_MAX];
	struct store_home home;
	uint64_t memory_limit;
	bool contained; /* memory_limit comes from a cgroup */
	/* The limit in bytes, from a cgroup or on file sizes, to which the programs scale their
	 * buffers; 0: none. */
	uint64_t budget;
	int64_t default_max_memory, default_max_store; /* measured when it was opened */
};

#define STORAGE_CLOSED \
	((struct storage){ .memory.fd = -1, .outbox = -1, .files = -1, .logs = -1, .claim = -1 })

/* storage_open - opens JetStream's directories and shared memory.  Returns 0, or -1 with the error
 * set and the storage closed.  A full or failing disk is not an error: storage_complete() then
 * opens the directories later. */
int storage_open(struct storage *, const struct options *, struct err *);

/*
 * storage_complete - opens the store directories that a failing disk has refused so far.  Call it
 * before they are passed to a program.  Returns 0 or -1.
 *
 * storage_take_dirs - takes over the directories that storage_complete has opened in `copy`, or
 * closes them if the storage no longer needs them.
 */
int storage_complete(struct storage *, struct err *);
void storage_take_dirs(struct storage *, struct storage *copy);

/* storage_close - discards memory streams and unlocks the directory; a closed one is fine. */
void storage_close(struct storage *);

/* storage_fills_memory - memory streams take so much that they may be why the kernel kills natsd-js. */
bool storage_fills_memory(const struct storage *);

/* storage_resolve - sets store_dir in the options to the directory actually in use, and fills in
 * the limits that they leave open.  Returns 0, or -1 on error. */
int storage_resolve(const struct storage *, struct options *, struct err *);

#endif
