/*
 * owner - `struct store`: one thread's streams, and the handles that every layer uses.
 *
 * Each layer above keeps its own state behind one pointer here, and defines that state in its own header.
 * Everything belongs to the owner's thread, except struct store_shared and the jobs of a checkpoint.
 */
#ifndef NATSD_JS_STORE_CORE_OWNER_H
#define NATSD_JS_STORE_CORE_OWNER_H

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>

#include "common/base/buf.h"
#include "common/base/clock_guard.h"
#include "common/base/cursor.h"
#include "common/base/keyed_hash.h"
#include "common/base/steps.h"
#include "natsd-js/store/base/deferred_free.h"
#include "natsd-js/store/store.h"

enum store_journal { /* types of the journal's records */
	STORE_J_MESSAGE = 1,
	STORE_J_REMOVE,
	STORE_J_ADVANCE,
	STORE_J_MARK,
	STORE_J_SMALL,
	STORE_J_CREATE,
	STORE_J_DELETE,
	STORE_J_CUT,
	STORE_J_ERASE,
	STORE_J_LARGE,
	/* A large message could not be written, so its sequence is skipped.  Only earlier releases
	 * write this record. */
	STORE_J_FAILED,
	STORE_J_SERIES,
	STORE_J_RESTORE = 20,
	STORE_J_SHOW,
	STORE_J_ID,
};

struct dead_stream { /* a deleted stream whose folder is still there */
	uint64_t uid;
	struct dead_stream *next;
	/* The stream was unwritable, so its journal records were copied to the folder kept/.  They
	 * stay there until its deletion is durable. */
	bool kept;
};

enum store_format {
	STORE_FORMAT_FIRST = 1,
	/* One journal record may stand for several messages; release 1.0.0 would skip it. */
	STORE_FORMAT_SERIES,
	STORE_FORMAT_LATEST = STORE_FORMAT_SERIES,
};

#define STORE_KEYS 32u
struct store_coding { /* the contents of the file `keys`: encryption, compression, format */
	/* The store's enum store_format.  If writing the file `keys` has failed, that file may
	 * still name an older format. */
	_Atomic uint32_t format;
	/* Ids of the keys that may have encrypted files.  The id 0 means that files may be
	 * compressed. */
	uint64_t ids[STORE_KEYS];
	unsigned count;
	enum cipher last; /* the cipher that the previous process used */
	atomic_bool packs; /* files may be compressed or encrypted */
	bool changed; /* new files get another key or cipher than some existing ones have */
	bool unsealed; /* the last scan of the files found unencrypted stream data */
	atomic_bool rotating; /* A change of key is not complete. */
};

/*
 * What the owners of one directory share; an owner is a thread with its own struct store.  They
 * share nothing else: each has its own journal writer, and a stream's name decides its owner.  The
 * first owner has opened the directory; the others keep copies of its handles.
 */
struct store_shared {
	struct store *owners[STORE_OWNERS_MAX];
	unsigned count;
	struct disk *disk, *below; /* the disk with, and without, compression and encryption */
	/* Contents for the file `keys` that every release rejects.  They replace the real contents
	 * while the reserve holds data, so that the store cannot be opened without that data. */
	uint8_t refusal[32];
	struct coding_keys keys;
	pthread_mutex_t lock; /* guards `coding`, and the files that checkpoint threads share */
	struct store_coding coding;
};

enum checkpoint_phase {
	CHECKPOINT_IDLE,
	/* the checkpoint has collected its changes, and waits for the journal to write their last
	 * commit */
	CHECKPOINT_COMMITTING,
	/* The checkpoint's last commit is written, but with sync_interval not yet synced. */
	CHECKPOINT_SYNCING,
	CHECKPOINT_WRITING,    /* the checkpoint thread writes the streams' files */
	CHECKPOINT_ASIDE,      /* the checkpoint thread does other work, between checkpoints */
};

/* A piece of work for the checkpoint's thread.  It is the first member of a struct with all that run() uses, and
 * belongs to that thread from when it is sent until it is taken back. */
struct errand {
	struct errand *next;
	/* Does the work.  Returns RESULT_OK once it has ended, even in failure, or RESULT_AGAIN if
	 * it is unfinished. */
	enum result (*run)(struct errand *);
	/* Applies the result on the store's thread, and frees the errand.  The store is NULL if it
	 * is closing. */
	void (*end)(struct errand *, struct store *);
};

struct store {
	struct store_shared *shared;
	unsigned number; /* index in shared->owners */
	uint64_t faults; /* counts failed writes and reads of streams, and lost messages */
	struct store_options options;
	/* Path of this thread's subject index: the configured path plus ".<number>".  NULL in store
	 * 0, which uses the configured path itself. */
	char *index_path;
	struct doorbell bell; /* rung by the store's threads, if options.done gives no bell */
	struct disk *disk;    /* compresses and encrypts files, on top of `below` */
	/* The disk without compression and encryption.  Used for the lock file, and for the
	 * journal, which encrypts by itself. */
	struct disk *below;
	int top, streams_dir, journal_dir, lock;
	uint64_t id;
	struct journal *journal;
	struct journal_writer *writer;
	bool replaying;

	struct id_table by_uid, by_name;
	struct stream *all;
	uint32_t stream_count;
	struct stream *dirty; /* the streams with changes that only the journal has */
	struct dead_stream *dead;
	/* A circular list of hashes, each recording that the cluster has deleted a stream or moved
	 * it off a server, so that a leftover copy may be deleted; 0: unused slot. */
	uint64_t tombstones[STORE_TOMBSTONES], tombstones_added;
	bool catalogue_dirty;

	/* How far the running checkpoint has got; CHECKPOINT_IDLE if none runs. */
	enum checkpoint_phase phase;
	/* Incremented whenever a checkpoint enters another phase, so that work which waits for room
	 * is retried. */
	uint64_t phases;
	bool cut_wanted;
	bool cut_failed; /* the running checkpoint, or else the last one, has failed */
	uint64_t cuts_begun;
	/* The changed streams that the running checkpoint has yet to capture, which it does in
	 * slices.  Linked by next_dirty. */
	struct stream *uncut;
	void (*cut_now)(struct stream *);

	struct discarded *discarded; /* memory that is still to be freed */
	struct clock_guard clock;    /* filters forward jumps out of the times that callers pass */
	struct clock_guard wall;     /* filters forward jumps out of the machine's wall clock */

	struct block_cache *blocks;
	struct subject_cache *subjects;
	struct store_find *find;
	struct store_commit *commit;
	struct store_ids *ids;
	struct store_expiry *expiry;
	struct store_reclaim *reclaim;
	struct checkpoint *checkpoint;
	struct recovery *recovery;
};

/*
 * checkpoint_runs - whether a checkpoint, or another job for the checkpoint thread, has begun and
 * not yet ended.
 *
 * checkpoint_writes - whether that checkpoint or job has already been passed to the checkpoint
 * thread.
 */
static inline bool
checkpoint_runs(const struct store *store)
{
	return (store->phase != CHECKPOINT_IDLE);
}

static inline bool
checkpoint_writes(const struct store *store)
{
	return (store->phase == CHECKPOINT_WRITING || store->phase == CHECKPOINT_ASIDE);
}

/*
 * store_cut_begin - starts a checkpoint: moves the changed streams to `uncut`, the list of those
 * whose state it has yet to capture.  If such a stream is about to change again, cut_now is called
 * to capture it first.
 *
 * store_cut_fails - notes that the running checkpoint has failed, and so will free no journal
 * space.
 *
 * store_touch_catalogue - has the next checkpoint write the catalogue, the list of streams.
 *
 * store_catalogue_cut - clears that request, once a checkpoint has captured the catalogue.
 *
 * store_replays - sets whether the following changes are replayed from the journal.
 */
void store_cut_begin(struct store *, void (*cut_now)(struct stream *));
void store_enter_phase(struct store *, enum checkpoint_phase);
void store_cut_fails(struct store *);
void store_touch_catalogue(struct store *);
void store_catalogue_cut(struct store *);
void store_replays(struct store *, bool);

/* store_discards - returns the store's list of large structures that are freed bit by bit in later
 * turns.  Pass it to discard() to add one. */
static inline struct discarded **
store_discards(struct store *store)
{
	return (&store->discarded);
}

/*
 * store_clock - the wall time `now`, less any recent forward jump of the clock.  Such a jump may be
 * a mistake, and must not expire messages at once (clock_guard.h).
 *
 * store_clock_for - like store_clock, but subtracts only jumps that took the clock past `deadline`,
 * the earliest expiry time; other jumps have expired nothing.
 */
static inline int64_t
store_clock(struct store *store, int64_t now)
{
	return (clock_guard_now(&store->clock, now));
}

static inline int64_t
store_clock_for(struct store *store, int64_t now, int64_t deadline)
{
	return (clock_guard_for(&store->clock, now, deadline));
}

/* store_wall - the machine's wall time, less any recent forward jump, which may be a mistake
 * (clock_guard.h). */
static inline int64_t
store_wall(struct store *store)
{
	return (clock_guard_now(&store->wall, wall_now().ns));
}

static inline int64_t
store_wall_for(struct store *store, int64_t deadline)
{
	return (clock_guard_for(&store->wall, wall_now().ns, deadline));
}

/* store_note_stored_time - reports a timestamp found in stored data.  A forward jump of the clock
 * is normally ignored for a while; a jump to about this time is accepted as a correction. */
void store_note_stored_time(struct store *, int64_t seen);

static inline bool
is_no_space(const struct err *err)
{
	return (err->sys == ENOSPC || err->sys == EDQUOT);
}

/*
 * store_report - passes a log line to the store's `report` callback.
 *
 * store_report_fault - passes "<what> cannot be written: <why>" to its `fault` callback.
 */
void store_report(struct store *, bool damage, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void store_report_fault(struct store *, const char *what, const char *why);
enum result store_no_memory(struct err *);

/*
 * slice_is_over - whether a call that began at steps_taken() == `began` should pause.  Each call
 *	gets at least SLICE_LEAST steps.
 * store_unfinished - sets the error "more is left to do", and returns RESULT_AGAIN.
 */
#define SLICE_LEAST 64u
static inline bool
slice_is_over(uint64_t began)
{
	return (steps_spent() && steps_taken() - began >= SLICE_LEAST);
}

enum result store_unfinished(struct err *);

/* store_folder_open - opens a stream's folder, from any thread.  Returns a handle, or -1. */
int store_folder_open(const struct store *, uint64_t uid, struct err *);

/* store_file_open - opens a file for writing; DISK_CREATE and DISK_CREATE_PACKED also empty an
 * existing one.  Returns a handle, or -1. */
int store_file_open(struct disk *, int folder, const char *name, enum disk_open, struct err *);

/*
 * store_by_uid, store_by_name - find a stream, or return NULL.  A stream that is being restored
 *     from a backup is not found by name.
 * store_link, store_unlink - add a stream to the store's tables, or remove it.  -1: no memory.
 * store_dead_add - queues the folder of a deleted stream for removal.  `kept`: the stream also has
 *     journal records in natsd/kept/, saved there while its files were unwritable.  -1: no memory.
 * store_dead_remove - takes a stream off that queue, and returns whether it has such records.
 */
struct stream *store_by_uid(struct store *, uint64_t uid);
struct stream *store_by_name(struct store *, struct str account, struct str name);
int store_link(struct store *, struct stream *);
void store_unlink(struct store *, struct stream *);
int store_dead_add(struct store *, uint64_t uid, bool kept);
bool store_dead_remove(struct store *, uint64_t uid);
uint64_t store_uid_make(struct store *); /* a random, nonzero uid for a new stream */

struct store *owner_of_name(const struct store_shared *, struct str account, struct str name);
uint64_t store_name_hash(struct str account, struct str name);

#endif
