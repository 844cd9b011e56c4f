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
	STORE_J_FAILED, /* only earlier releases write it */
	STORE_J_SERIES,
	STORE_J_RESTORE = 20,
	STORE_J_SHOW,
	STORE_J_ID,
};

struct dead_stream { /* a deleted stream whose folder is still there */
	uint64_t uid;
	struct dead_stream *next;
	bool kept;  /* it counts among kept_streams until that catalogue is durable */
};

enum store_format {
	STORE_FORMAT_FIRST = 1,
	STORE_FORMAT_SERIES, /* the journal may hold series, which release 1.0.0 would skip */
	STORE_FORMAT_LATEST = STORE_FORMAT_SERIES,
};

#define STORE_KEYS 32u
struct store_coding { /* what `keys` says */
	_Atomic uint32_t format; /* an enum store_format; after a failed write, the file's may be lower */
	uint64_t ids[STORE_KEYS]; /* of keys that may have sealed files, 0: files may be compressed */
	unsigned count;
	enum cipher last; /* of the life before */
	atomic_bool packs; /* files may be coded */
	bool changed; /* what is written from now on is coded in another way than some files */
	bool unsealed; /* The last look at the files found data of streams without a key. */
	atomic_bool rotating; /* A change of key is not complete. */
};

/*
 * What the owners of one directory share.  Their threads meet nowhere else: the journal has a writer for
 * each, and a stream belongs to the owner that follows from its name.  The first owner has opened the
 * directory; the others keep copies of its handles.
 */
struct store_shared {
	struct store *owners[STORE_OWNERS_MAX];
	unsigned count;
	struct disk *disk, *below; /* of all of them */
	uint8_t refusal[32]; /* for the reserve; see keys_refusal */
	struct coding_keys keys;
	pthread_mutex_t lock; /* of coding, and of files that the threads of the jobs share */
	struct store_coding coding;
};

enum checkpoint_phase {
	CHECKPOINT_IDLE,
	CHECKPOINT_COMMITTING, /* the cut is made; its last commit is in flight */
	CHECKPOINT_SYNCING,    /* that commit is done; with a sync interval it is not durable yet */
	CHECKPOINT_WRITING,    /* the jobs run */
	CHECKPOINT_ASIDE,      /* The thread runs an errand that is no part of a checkpoint. */
};

/* A piece of work for the checkpoint's thread.  It is the first member of a struct with all that run() uses, and
 * belongs to that thread from when it is sent until it is taken back. */
struct errand {
	struct errand *next;
	enum result (*run)(struct errand *); /* RESULT_OK, also after a failure, or RESULT_AGAIN */
	void (*end)(struct errand *, struct store *); /* takes the result and frees it; NULL: the store is closing */
};

struct store {
	struct store_shared *shared;
	unsigned number; /* among the owners */
	uint64_t faults; /* see store_faults */
	struct store_options options;
	char *index_path;     /* of an owner but the first */
	struct doorbell bell; /* ours, when there is a thread and the owner has none */
	struct disk *disk;    /* codes files, over `below` */
	struct disk *below;   /* the caller's with the reserve: for the journal, which codes by itself, and the lock */
	int top, streams_dir, journal_dir, lock;
	uint64_t id;
	struct journal *journal;
	struct journal_writer *writer;
	bool replaying;

	struct id_table by_uid, by_name;
	struct stream *all;
	uint32_t stream_count;
	struct stream *dirty; /* those with changes that only the journal has */
	struct dead_stream *dead;
	uint64_t tombstones[STORE_TOMBSTONES], tombstones_added; /* a ring; 0: free */
	bool catalogue_dirty;

	/* Any layer may ask for a checkpoint, and see how far it is. */
	enum checkpoint_phase phase;
	uint64_t phases; /* that were entered */
	bool cut_wanted;
	bool cut_failed; /* the running one, or the last */
	uint64_t cuts_begun;
	/* The streams that the running one has yet to set apart, which it does in slices; linked like the dirty ones. */
	struct stream *uncut;
	void (*cut_now)(struct stream *);

	struct discarded *discarded; /* memory that is still to be freed */
	struct clock_guard clock;    /* of the times that the caller passes */
	struct clock_guard wall;     /* of the machine's clock */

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

/* checkpoint_runs - the thread of the jobs is taken.  checkpoint_writes - it has its jobs. */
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
 * store_cut_begin - the dirty streams become the uncut ones, and each gets cut_now before it changes again.
 * store_cut_fails - the running checkpoint will not release the journal.
 * store_touch_catalogue - the next checkpoint writes the catalogue.  store_catalogue_cut - it has taken it.
 * store_replays - says whether the next changes come from the journal.
 */
void store_cut_begin(struct store *, void (*cut_now)(struct stream *));
void store_enter_phase(struct store *, enum checkpoint_phase);
void store_cut_fails(struct store *);
void store_touch_catalogue(struct store *);
void store_catalogue_cut(struct store *);
void store_replays(struct store *, bool);

/* store_discards - returns the list for discard(), whose entries only base/ can see. */
static inline struct discarded **
store_discards(struct store *store)
{
	return (&store->discarded);
}

/* store_clock - returns the caller's time, as far as it is believed.  For a deadline, see clock_guard_for. */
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

/* store_wall - the machine's wall clock, as far as it is believed. */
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

void store_witness(struct store *, int64_t seen); /* see clock_guard_witness */

static inline bool
is_no_space(const struct err *err)
{
	return (err->sys == ENOSPC || err->sys == EDQUOT);
}

/* store_report - a line for the log.  store_report_fault - `what` has begun to fail. */
void store_report(struct store *, bool damage, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void store_report_fault(struct store *, const char *what, const char *why);
enum result store_no_memory(struct err *);

/* slice_is_over - for a call that began when steps_taken() was `began`; each gets a few dozen steps.
 * store_unfinished - RESULT_AGAIN, with that reason. */
#define SLICE_LEAST 64u
static inline bool
slice_is_over(uint64_t began)
{
	return (steps_spent() && steps_taken() - began >= SLICE_LEAST);
}

enum result store_unfinished(struct err *);

/* store_folder_open - any thread opens the folder of a stream.  Returns a handle, or -1. */
int store_folder_open(const struct store *, uint64_t uid, struct err *);

/* store_file_open - to be written; DISK_CREATE, DISK_CREATE_PACKED: empty, whatever it held.  A handle; -1. */
int store_file_open(struct disk *, int folder, const char *name, enum disk_open, struct err *);

/*
 * store_by_uid, store_by_name - NULL: none.  The latter skips hidden streams.  Neither reads an unread one.
 * store_link, store_unlink - the stream is known from now on, or no longer.  0; -1: no memory.
 * store_dead_add - the folder of a deleted stream is to be removed; -1: no memory.
 * store_dead_remove - that folder is gone.  Returns `kept`.
 */
struct stream *store_by_uid(struct store *, uint64_t uid);
struct stream *store_by_name(struct store *, struct str account, struct str name);
int store_link(struct store *, struct stream *);
void store_unlink(struct store *, struct stream *);
int store_dead_add(struct store *, uint64_t uid, bool kept);
bool store_dead_remove(struct store *, uint64_t uid);
uint64_t store_uid_make(struct store *); /* one that was never used */

struct store *owner_of_name(const struct store_shared *, struct str account, struct str name);
uint64_t store_name_hash(struct str account, struct str name);

#endif
