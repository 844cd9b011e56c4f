/*
 * store - the records of all groups in one journal, so that one sync serves them all.
 *
 * The journal is read only at the start.  Once it has grown by more than the groups hold, each
 * group writes a full copy of its state and all earlier records are freed; so an idle group pins no
 * old segment.  The file FORMAT gives the layout.  One thread, beside the journal's own.
 */
#ifndef RAFT_LOG_STORE_H
#define RAFT_LOG_STORE_H

#include "common/journal/journal.h"
#include "natsd-raft/core/raft.h"

struct raft_store;

struct stored_group { /* a Raft group as the store keeps it; raft->owner points back here */
	TAILQ_ENTRY(stored_group) link;
	/* The group's Raft state; its snapshot is NULL if only term and vote were stored. */
	struct raft *raft;
	struct raft_store *store;
	void *user;
	/* When this server took over from another leader, in monotonic ns; only an orderly restart
	 * keeps it. */
	int64_t took_over_at;
	uint64_t key;
	/* Number of the last rewrite of all groups in which this group was written in full. */
	uint64_t generation;
	uint32_t serial;     /* serial number of the group's last journal record */
	bool in_memory;	     /* entries and snapshots are written only at an orderly restart */
	bool has_gap;	     /* the replay found a record of the group missing or unusable */
};

struct raft_store_options {
	const struct coding_keys *keys; /* encryption keys; NULL: none */
	const struct doorbell *bell;	/* rung after a sync; NULL: no thread, syncs block */
	/* Offers a short sync, fn(arg), to the caller's thread.  Returns true if that thread will
	 * run it after raft_store_submit().  May be NULL. */
	bool (*adopt)(void *ctx, void (*fn)(void *), void *arg);
	void *ctx;
	uint64_t server_run;		/* differs after each start of the server */
	uint32_t segment_bytes;
	/* Journal growth after which all groups are normally rewritten; see FORMAT, section 3. */
	uint64_t generation_bytes;
};

/*
 * raft_store_open - restores all groups, without starting them.  The host's write() callback must
 * call raft_store_write().  The caller still owns the disk.  Returns NULL and sets the error on
 * failure.
 *
 * raft_store_stop - waits at most two seconds for pending writes.  With `restart`, first saves the
 * in-memory logs for the next natsd-raft, if the disk has room.
 *
 * raft_store_free - frees the store and its groups; what is not durable may be lost.
 */
struct raft_store *raft_store_open(struct disk *, struct raft_host *,
    const struct raft_store_options *, struct err *);
void raft_store_stop(struct raft_store *, bool restart);
void raft_store_free(struct raft_store *);

/* raft_store_create - finds or creates the group, and gives it an empty log if it has none.  NULL:
 * the name's hash collides with another group's. */
struct stored_group *raft_store_create(struct raft_store *, struct str name,
    const struct wire_members *, bool doubt, bool in_memory);
struct stored_group *raft_store_find(const struct raft_store *, struct str name); /* or NULL */
/* raft_store_first - the first group, or NULL; follow `link` for the others. */
struct stored_group *raft_store_first(const struct raft_store *);
void raft_store_delete(struct stored_group *);

/* raft_store_write - the write() callback of struct raft_env. */
uint64_t raft_store_write(void *ctx, struct raft *, uint16_t type, struct str record);

/* raft_store_submit - starts a sync of what was written; also call it when a sync has completed.
 * raft_store_synced - returns the byte position up to which records are durable. */
void raft_store_submit(struct raft_store *);
uint64_t raft_store_synced(struct raft_store *);

/*
 * raft_store_measure - updates the free disk space in struct raft_host, and its figures for the
 * reserve, the space set aside for writing on a full disk.
 * raft_store_uses_reserve - whether the reserve holds writes that found the disk full.  Measuring
 * then needs no disk access.
 */
void raft_store_measure(struct raft_store *);
bool raft_store_uses_reserve(struct raft_store *);

/* raft_store_has_other_key - whether a file may still hold records under a previous
 * encryption key. */
bool raft_store_has_other_key(const struct raft_store *);
/* raft_store_error - true, with the reason, while syncs fail; they are retried. */
bool raft_store_error(struct raft_store *, struct err *);

#endif
