/*
 * What the files of the store share.
 *
 * Threads: everything belongs to the owner, but for a job (job.h) on its way, whose bytes nobody
 * changes.
 */
#ifndef NATSD_JS_STORE_STORE_PRIV_H
#define NATSD_JS_STORE_STORE_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/base/buf.h"
#include "common/base/clock_guard.h"
#include "common/base/cursor.h"
#include "common/base/mono.h"
#include "common/base/steps.h"
#include "common/base/tree.h"
#include "common/base/wheel.h"
#include "common/subject/filter_tree.h"
#include "natsd-js/store/compaction.h"
#include "natsd-js/store/contents.h"
#include "natsd-js/store/deadlines.h"
#include "natsd-js/store/ids.h"
#include "natsd-js/store/index.h"
#include "natsd-js/store/job.h"
#include "natsd-js/store/keep.h"
#include "natsd-js/store/large.h"
#include "natsd-js/store/pattern.h"
#include "natsd-js/store/record.h"
#include "natsd-js/store/recount.h"
#include "natsd-js/store/seqset.h"
#include "natsd-js/store/space.h"
#include "natsd-js/store/store.h"
#include "natsd-js/store/stream_ids.h"
#include "natsd-js/store/stream_sums.h"
#include "natsd-js/store/index/sums.h"

#define STORE_BUCKETS 4096u
#define EXPIRE_WHILES 3u /* each half of EXPIRE_AGAIN_NS */
#define STORE_HANDLES 512u   /* block files open for reading */
#define BLOCK_GAP_MAX 1024u  /* sequences without message that a block may hold in a row */
#define BLOCK_STEP CONTENTS_STEP /* messages between two known offsets */
#define BLOCK_CONTENTS_LEAST 2048u /* bytes; a smaller one is looked through as fast */
#define BLOCK_NUMBERS_MAX (1u << 26)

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
	STORE_J_FAILED,
	STORE_J_RESTORE = 20,
	STORE_J_SHOW,
	STORE_J_ID,
};

/* A large record behind the part of its block that is known to be in the file: its bytes are there
 * already, or go there by themselves. */
struct extent {
	uint32_t at, bytes;
	struct large *on_way; /* until its ticket is done; NULL: in the file */
	bool is_void;	      /* it could not be written */
};

struct large_head { /* what the journal has of one */
	uint32_t number, at, bytes; /* without the zeros behind it */
	uint64_t seq;
	const uint8_t *fixed; /* RECORD_HEAD bytes; borrowed */
};

/*
 * A block: a span of sequences, each of them a message or dead.  Its bytes are, in this order, in
 * the file, on their way there, and waiting; but for large records, which go there by themselves.
 */
struct block {
	uint32_t number;
	bool sealed;	  /* nothing is appended any more */
	bool is_new;	  /* its file was not made yet */
	bool stale;	  /* but there is one, of a checkpoint that was not finished */
	bool known;	  /* dead is */
	bool placed;	  /* steps are; else only those of messages that came in this life */
	bool used;	  /* they were, since it was last looked at */
	bool looked;	  /* block_hashes_load() has tried */
	bool changed;	  /* the state file says something else of it */
	bool broken;	  /* its file could not be written: never again */
	uint64_t first, last; /* span; first - 1: empty */
	int64_t last_time;
	int64_t scrubbed; /* wall clock; 0: not since the store was opened */
	int64_t expires; /* no message of it expires by itself before; 0: none does */
	struct deadlines deadlines;
	bool never;	 /* some are not even subject to the limit of age */
	uint32_t live, head; /* live messages; numbers below head are dead */
	uint64_t bytes;	     /* of the live ones, as nats-server counts */
	uint32_t synced, cut, len; /* bytes in the file; with those on their way; all */
	uint32_t again; /* where its last tombstones stand a second time */
	uint32_t link;		   /* of the last record */
	const uint8_t *flight;	   /* [synced, cut): of the job */
	struct buf kept;	   /* the same, when that failed */
	struct buf tail;	   /* [cut, len) */
	struct extent *extents;	   /* of [synced, len): in neither of these */
	uint32_t extent_count, extent_room;
	uint64_t *dead;		   /* a bit a number; NULL: none */
	uint32_t dead_words;
	uint32_t *steps; /* offset of the first message of each BLOCK_STEP numbers; 0: none */
	uint32_t steps_room;
	bool hashed;	  /* hashes has all that live */
	uint64_t *hashes; /* of each message its subject's tag (hashes.c) */
	uint32_t hashes_room;
	uint32_t sought; /* messages that were found without them */
	struct seqset fresh; /* numbers whose death is not in the file yet */
	uint32_t contents_at; /* where it says what it holds; 0: nowhere */
	struct contents *contents; /* that; NULL: it was not read yet */
	struct index *index; /* NULL: not in memory */
	struct block *newer, *older; /* in the list of those that have one */
	uint32_t pins, copies;	     /* snapshots that need it; those with a copy of dead */
	bool ghost;		     /* gone, but for them; it counts for nothing */
	struct block *next_ghost;
	struct stream *stream;
};

struct erasure { /* a record whose place in its file is overwritten by the next job */
	uint32_t number, at, bytes, link;
};

struct small {
	struct tree_node node; /* must be first */
	LIST_ENTRY(small) change; /* among those that the state file lacks */
	struct str key, value;	  /* in text */
	uint32_t holders;	  /* the stream, and snapshots */
	bool changed, gone;	  /* gone: in smalls_gone */
	char text[];
};

struct gone_block { /* its file goes with the next job */
	uint32_t number;
	bool keep; /* under another name: it has damage */
	bool there; /* opening: its file was found */
	bool held;  /* a snapshot needs it, still */
	bool said;  /* while it is held: the state file knows */
};

struct stream {
	struct store *store;
	struct stream *next_uid, *next_name; /* in their buckets */
	struct stream *next_all, *prev_all;
	struct stream *next_dirty, **prev_dirty;
	uint64_t uid;
	int64_t created;
	struct str account, name; /* one allocation, at account.p */
	char *said; /* its subjects, as the catalogue had them when the store was opened; NULL: none */
	uint32_t said_len;
	int64_t used; /* the time of its last message, as the catalogue had that */
	bool has_folder; /* made and durable */
	bool dirty;	 /* in the list of those: something is in the journal alone */
	bool resync;	 /* what its files hold may be in the page cache only */
	bool offline;	 /* its files could not be read: nothing of it is touched */
	bool hidden;	 /* it is being restored: nobody finds it, the next life removes it */
	bool state_whole; /* the state file is to be written anew */
	bool packed;	  /* its blocks are compressed, if those of all are not */
	unsigned failures; /* jobs in a row that failed */
	char fence[160]; /* why; empty: none */
	int fence_sys;	 /* its errno */
	struct mono probe_at;
	bool stuck;	 /* its files cannot be written: keep.h */
	bool kept;	 /* until its next job: something of it is in those files alone */
	bool unread;	 /* only the catalogue's entry of it is known: later.c */
	bool young;	 /* opening: the catalogue says that it may have no files yet */
	uint64_t stuck_bytes; /* that waited for its files then */
	struct block **blocks; /* by sequence */
	uint32_t block_count, block_room;
	uint32_t block_hint; /* where the last message was loaded; may be outdated */
	uint32_t last_block; /* number; never used again */
	struct gone_block *gone;
	uint32_t gone_count, gone_room;
	struct erasure *erasures;
	uint32_t erasure_count, erasure_room;
	uint64_t last_seq;
	uint64_t cut_seq; /* the last one before it was cut; 0: it was not, in this life */
	int64_t last_time;
	uint64_t messages, bytes;
	struct seqset removed; /* used, gone, and in the span of no block */
	struct seqset removed_fresh; /* of these: not in the state file yet */
	struct seqset lost;    /* the medium lost them; they are dead, too */
	struct subjects subjects;
	bool sums_unseen;      /* what the index has of it was not looked at in this life */
	bool sums_doubtful;    /* a message was lost: they have to be made again */
	bool sums_clear;       /* what the index has is void */
	bool sums_skip;	       /* replay: the index has this change already */
	struct recount recount; /* while they are doubtful */
	uint64_t sums_commit;  /* the index counts up to here; 0: not to be trusted */
	uint32_t sums_cut, sums_landed;
	struct buf staged; /* sums that are encoded for the next cut */
	size_t staged_count;
	struct pattern pattern;
	struct tree smalls, smalls_gone; /* by key; the latter until the state file knows */
	LIST_HEAD(, small) smalls_changed;
	struct ids *ids; /* NULL: it never had any */
	uint64_t point_commit; /* the files hold all up to this one */
	uint8_t state_serial; /* of its last batch */
	uint64_t state_bytes, state_live; /* of the state file; and what it was when written anew */
	struct job *job; /* on its way; NULL */
	struct compaction compaction;
	uint64_t epoch;		       /* changes when all that filters remember becomes void */
	struct filter_tree listing;    /* filters that are told of changes (find_priv.h) */
	uint64_t changes;	       /* that they were told of */
	uint32_t append_watchers, removal_watchers; /* those that need every such change */
	struct digest *digests;	       /* unfinished ones; NULL: there never were any */
	struct expiry *expiry;	       /* an unfinished stream_expire */
	struct purge *purge;	       /* an unfinished purge by subject */
	struct over *over;	       /* subjects that are still above their limit */
	struct snapshot *snapshots; /* that are being read */
	struct block *ghosts;
	bool ttl_ignored;
	int64_t max_age; /* ns; 0: none */
	struct seqset refused[EXPIRE_WHILES]; /* may not expire yet: those of this while, of the last one, ... */
	int64_t refused_at;		      /* when this one began */
	uint64_t ageless; /* of the messages below it none is subject to that, ever */
	int64_t expires; /* wall clock; when something may be due; 0: nothing ever */
	struct wheel_timer timer;
	enum removal why; /* of what goes now */
	store_told *told; /* who is told; NULL: nobody */
	void *told_arg;
};

struct open_block {
	uint64_t uid;
	uint32_t number;
	int handle;	      /* -1: none */
	uint32_t reads;	      /* small ones, since it was mapped or could not be */
	struct file_map map;  /* of who reads many of them */
};

/* A run of bytes of a block file: who reads one message after the other. */
#define WINDOW_BYTES (64u << 10)
#define WINDOW_FIRST 4096u
#define WINDOW_LARGE (1u << 20) /* more than that is not kept */
struct window {
	uint64_t uid; /* 0: holds nothing */
	uint32_t number, from, len;
	bool near;	   /* the last one of a block at random was where it should be */
	uint32_t at;	   /* where the message stands that was read last */
	uint32_t next;	   /* where the reader would go on, and for which message */
	uint64_t next_seq;
	uint8_t *data;
	size_t room;
};

/* Large buffers that nobody uses at the moment (tail.c). */
#define STORE_SPARES 64u
struct spares {
	struct buf list[STORE_SPARES];
	unsigned count;
	size_t bytes;
	bool used; /* one was, since it was looked at */
	struct mono looked_at;
};

struct later_stream { /* one that is still to be read */
	uint64_t uid;
	int64_t used;
};

struct dead_stream { /* a deleted stream whose folder is still there */
	uint64_t uid;
	struct dead_stream *next;
	bool named; /* the catalogue on the disk says so */
	bool kept;  /* it counts among kept_streams until that catalogue is durable */
};

#define STORE_KEYS 32u
struct store_coding { /* what `keys` says */
	uint64_t ids[STORE_KEYS]; /* of keys that may have sealed files, 0: files may be compressed */
	unsigned count;
	enum cipher last; /* of the life before */
	bool packs;   /* files may be coded */
	bool changed; /* what is written from now on is coded in another way */
};

/*
 * What the owners of one directory share.  Their threads meet nowhere else: the journal has a writer for
 * each, and a stream belongs to the owner that follows from its name.  The first owner has opened the
 * directory; the others keep copies of its handles.
 */
struct store_shared {
	struct store *owners[STORE_OWNERS_MAX];
	unsigned count;
	struct disk *disk; /* of all of them */
	struct coding_keys keys;
	pthread_mutex_t lock; /* of coding, and of files that the threads of the jobs share */
	struct store_coding coding;
	struct catalogue_part catalogue[STORE_OWNERS_MAX]; /* as each of them has said it last */
	_Atomic uint64_t waits[STORE_OWNERS_MAX]; /* bytes of each that go to files (space.h) */
	/* keep.h */
	_Atomic uint32_t stuck, kept_streams; /* streams that are; of which something is kept */
	_Atomic bool kept;		      /* there are files of it */
	_Atomic uint64_t kept_bytes;
};

struct submit { /* one that may still be in flight */
	size_t bytes;
	struct store_mark mark_before;
};

struct store {
	struct store_shared *shared;
	unsigned number; /* among the owners */
	struct disk *disk;  /* on which files are coded, over the next one */
	struct disk *below; /* the caller's: for the journal, which codes by itself, and the lock */
	struct store_options options;
	struct journal *journal;
	struct journal_writer *writer;
	struct submit submits[JOURNAL_STAGES]; /* by ticket */
	struct store_mark mark, mark_next;     /* submitted last; for the next submit */
	bool mark_dirty;		       /* only the journal has it */
	bool room_promised;		       /* store_has_room said yes since the last submit */
	struct err failure;		       /* what store_failure returns */
	char *index_path;     /* of an owner but the first */
	struct doorbell bell; /* ours, when there is a thread and the owner has none */
	int top, streams_dir, journal_dir, lock;
	uint64_t id;
	struct stream *by_uid[STORE_BUCKETS], *by_name[STORE_BUCKETS], *all;
	uint32_t stream_count;
	struct stream *dirty;
	struct later_stream *later; /* the next one is the last */
	uint32_t later_count;
	struct dead_stream *dead;
	struct dead_stream *twins; /* opening: folders whose streams have the name of another */
	bool catalogue_dirty, catalogue_damaged;
	bool replaying;
	uint64_t failed_uid, failed_seq; /* replay: the previous record was this failed message */
	bool journal_damaged; /* reading it back, something was missing */
	uint64_t tail_bytes; /* in all blocks, waiting or on their way */
	uint64_t loose_bytes; /* what removals and state since the last cut take beside them, about */
	struct spares spares;
	size_t hashes_bytes;  /* of all blocks */
	unsigned knowings;    /* blocks that became known since it was looked how much that takes */
	struct larges *larges; /* the sync thread's */
	struct large *large_first, *large_last; /* on their way */
	uint64_t large_bytes; /* of them */
	uint64_t large_heads; /* bytes of those that the journal has to have, since the last cut */
	uint32_t stuck_count; /* of its own */
	uint64_t stuck_bytes; /* of all that are stuck */
	struct space space;
	struct mono probe_at;
	struct open_block open[STORE_HANDLES]; /* at the hash of uid and number, or not at all */
	struct window window;
	struct contents_page pages[4]; /* of contents */
	struct buf scratch; /* what stream_load gives out */
	struct sums *sums;  /* NULL: all of them are in memory */
	uint64_t ids_bytes; /* that the tables of ids take */
	struct mono spill_at; /* none is moved to a file before, since that has failed */
	bool spill_failing;
	unsigned sums_fetched;
	struct discarded *discarded; /* what is still to be freed */
	struct page *listings;	     /* of subjects, that will be asked for again */
	size_t census_rows;	     /* of all that are running */
	bool recounting, recount_advanced; /* some stream may be; one did in the last turn */
	bool sums_trimming;	     /* some stream is still giving up sums */
	bool sums_behind; /* some know only what came since the index was asked */
	bool sums_failing; /* the last batch could not be written */
	bool sums_damaged; /* the index, as this life has found */
	bool sums_full; /* so many are dirty that it is time for a checkpoint */
	bool sums_over; /* so many that changes have to wait for it */
	struct block *newest, *oldest; /* of those with an index */
	size_t index_bytes;
	/* the checkpoint on its way */
	struct jobs *jobs;
	bool cutting;	       /* there is one */
	bool cut_sent;	       /* its jobs run */
	bool cut_failed;
	uint64_t cuts_begun; /* `cuts` is the number of the last that succeeded */
	bool cut_aside;  /* it is no checkpoint: probes, or about space */
	bool cut_owes;	 /* an erasure is still to be done */
	bool cut_holds;	 /* the journal has to keep what stuck streams need */
	bool cut_keeps;	 /* what stuck streams have in the journal goes to other files */
	uint64_t keep_ticket; /* all that stuck streams have up to this one is there; KEEP_NONE */
	uint64_t cut_ticket, cut_commit;
	bool cut_known;			 /* its commit is */
	struct job *cut_list;		 /* until they run */
	uint32_t cut_jobs;		 /* that run */
	uint64_t cuts;			 /* that ended well */
	uint64_t wipe, cuts_wiped; /* of the journal: the last one asked for, and the cuts before */
	bool erasing; /* the one on its way has erasures: the journal is wiped behind it */
	bool cut_wanted;
	struct compaction_pass compaction;
	bool journal_failing; /* as it was last reported */
	/* care.c */
	struct mono care_at; /* of its last step */
	uint64_t verify_uid; /* whose sums are looked at; 0: nobody's, and nobody waits */
	uint64_t care_uid;   /* where it goes on */
	uint64_t care_seq;
	struct mono cut_at; /* when it began */
	uint32_t created;   /* streams since then */
	struct mono quiet_since; /* when store_tend first saw ... */
	uint64_t quiet_ticket;	 /* ... this ticket open */
	struct mono retry_at; /* not before, after one that failed */
	struct err cut_err;
	struct clock_guard clock, wall; /* what the owner says, and the machine */
	uint64_t deadlines; /* in the heaps of all blocks */
	struct wheel *wheel; /* of the streams, when something is due */
};

/* store.c */
void store_report(struct store *, bool damage, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* store_begin - room in the journal for n bytes; `data`: messages, which leave a reserve to
 * removals and state.  NULL: *result says why. */
uint8_t *store_begin(struct stream *, size_t n, bool data, enum store_result *, struct err *);
void store_end(struct stream *, enum store_journal, size_t n);
void stream_touch(struct stream *); /* it is dirty */
uint64_t store_uid_make(struct store *); /* one that was never used */
void stream_fence(struct stream *, const struct err *); /* unless it is offline */
void stream_unfence(struct stream *);
void store_watch_journal(struct store *); /* reports when it fails, and when it recovers */
/* stream_ready - STORE_OK; STORE_ERROR: it is offline, and why.  What it holds is not known then. */
static inline enum store_result
stream_ready(const struct stream *s, struct err *err)
{
	if (s->offline)
		err_set(err, "%s", s->fence);
	return (s->offline ? STORE_ERROR : STORE_OK);
}

void store_sleep(struct store *);   /* until something is done, or for a while */
enum store_result store_no_memory(struct err *);

/* room.c */
/* stream_sums_wait - so many sums are dirty that the next checkpoint must come first.
 * stream_must_wait - a soft limit refuses the next change.
 * store_slice_step - counts one step of a bulk removal; STORE_BUSY: its slice is over. */
#define SLICE_STEPS 4096u
bool stream_sums_wait(struct stream *);
bool stream_must_wait(struct stream *);
enum store_result store_slice_step(struct store *, unsigned *steps, struct err *);

/* slice_is_over - for a call that began when steps_taken() was `began`; each gets a few dozen steps.
 * store_unfinished - STORE_BUSY, with that reason. */
#define SLICE_LEAST 64u
static inline bool
slice_is_over(uint64_t began)
{
	return (steps_spent() && steps_taken() - began >= SLICE_LEAST);
}

enum store_result store_unfinished(struct err *);

/* purge.c, limits.c: drop what an unfinished bulk removal remembers */
void purge_forget(struct stream *);
void over_forget(struct stream *);

/* find_page.c: drop the listings of a stream; those that nobody has asked for lately */
void pages_forget(struct stream *);
void pages_tend(struct store *, struct mono now);

/* mark.c */
/* mark_put - into the journal, if it has changed.  mark_write - the file, on the thread of the jobs.
 * mark_load - before the journal is read; *commit is one that the journal must have reached. */
#define MARK_BYTES 16u
#define MARK_ROOM (JOURNAL_RECORD_HEAD + MARK_BYTES + 8u)
void mark_put(struct store *);
void mark_replay(struct store *, const struct journal_entry *);
int mark_write(const struct job_place *, const struct job *, struct err *);
int mark_load(struct store *, uint64_t *commit, struct err *);

/* owners.c */
/* owners_new - those that the options ask for, with nothing open; NULL: no memory.
 * owner_of_name, owner_of_entry - whose stream that is.
 * store_name_hash - of account and name. */
struct store_shared *owners_new(struct disk *, const struct store_options *);
void owners_free(struct store_shared *);
struct store *owner_of_name(const struct store_shared *, struct str account, struct str name);
struct store *owner_of_entry(struct store_shared *, const struct journal_entry *);
uint64_t store_name_hash(struct str account, struct str name);

/* store_is_dirty - something of this owner is in the journal alone. */
static inline bool
store_is_dirty(const struct store *store)
{
	return (store->dirty != NULL || store->catalogue_dirty || store->mark_dirty ||
	    store->dead != NULL);
}

/* coding.c */
/* store_coding_open - the store is locked, and nothing was changed yet: are all keys there?
 * store_coding_settle - when the coding is another one what comes goes to new files. */
int store_coding_open(struct store *, struct err *);
void store_coding_settle(struct store *);

static inline bool
stream_packed(const struct stream *s)
{
	return (s->packed || s->store->options.packed);
}

/* catalogue.c */
struct stream *store_by_uid(struct store *, uint64_t uid);
struct stream *stream_new(struct store *, uint64_t uid, int64_t created, struct str account,
    struct str name); /* known to the store; NULL: no memory */
void stream_free(struct stream *); /* and no longer known */
int store_dead_add(struct store *, uint64_t uid, bool named);
int catalogue_load(struct store *, struct err *);
/* catalogue_encode - what this owner has; -1: no memory.
 * catalogue_begin - the same of each, when the store is opened.
 * catalogue_write - the file, with this part of the owner instead of the one before, which it takes; on the
 *	thread of its jobs. */
int catalogue_encode(const struct store *, struct catalogue_part *);
int catalogue_begin(struct store_shared *);
int catalogue_write(struct store *, struct catalogue_part *, struct err *);
/* catalogue_is_dead - of a stream of any owner: it was deleted, its folder may still be there. */
bool catalogue_is_dead(const struct store *, uint64_t uid);
/* catalogue_is_twin - a folder of this uid was found, and another stream of its name.
 * catalogue_settle - after the journal. */
bool catalogue_is_twin(const struct store *, uint64_t uid);
/* catalogue_strays - after the journal: folders of no stream go to quarantine. */
void catalogue_strays(struct store *);
/* store_quarantine - sets a file or folder aside under a new name. */
int store_quarantine(struct store *, int dir, const char *name, const char *as, struct err *);
void catalogue_settle(struct store *);
/* catalogue_rebuild - from the folders of the streams; damaged: there was one. */
int catalogue_rebuild(struct store *, bool damaged, struct err *);

/* block.c: blocks in memory */
struct block *block_new(struct stream *, uint64_t first_seq); /* the stream's last; NULL */
struct block *block_alone(struct stream *, uint64_t first_seq); /* in no list; NULL */
void block_free(struct store *, struct block *);
uint32_t block_find_index(const struct stream *, uint64_t seq); /* the first with a seq >= it */
struct block *block_find(const struct stream *, uint64_t seq);	/* whose span has it; NULL */
bool block_has_file(const struct block *); /* or will have one, with the job on its way */
/* block_reserve - number and all below may be put or killed without memory.  -1: none. */
int block_reserve(struct block *, uint32_t number);
/* block_put - a message at offset, the last one, with this hash of its subject; block_reserve was asked. */
void block_put(struct block *, uint32_t number, uint32_t offset, uint64_t hash);
/* block_clip - forgets the dead behind its end: what damaged files say of a longer block. */
void block_clip(struct block *);
/* block_kill - number is dead; `fresh`: the file has to be told.  block_kill_reserve was asked, for
 * the highest number and so many ranges. */
int block_kill_reserve(struct block *, uint32_t number, size_t ranges);
void block_kill(struct block *, uint32_t number, bool fresh);
void block_kill_range(struct block *, uint32_t from, uint32_t to); /* fresh ones */
/* block_kill_pairs - dead as the pairs of FORMAT say, as far as its span goes.  -1: no memory. */
int block_kill_pairs(struct block *, struct rd *);
void block_index_drop(struct block *);
void store_index_trim(struct store *, const struct block *keep);
/* store_known_trim - blocks that say themselves what they hold are known only while there is memory for
 * it.  Between two operations. */
void store_known_trim(struct store *);
void block_index_use(struct block *);

static inline uint32_t
block_numbers(const struct block *b)
{
	return ((uint32_t)(b->last + 1 - b->first));
}

static inline bool
block_dead(const struct block *b, uint32_t number)
{
	return (number / 64 < b->dead_words && (b->dead[number / 64] >> number % 64 & 1) != 0);
}

/* block_live_next - the first live number >= it; block_live_prev - the last <= it.  INDEX_NONE. */
uint32_t block_live_next(const struct block *, uint32_t number);
uint32_t block_live_prev(const struct block *, uint32_t number);
uint64_t block_live_count(const struct block *, uint32_t from); /* live ones at or behind it */

/* tail.c: what waits for its file */
/* block_tail_room - as buf_room.
 * store_spare_take - a large buffer that somebody gave back, of that size; an empty one: there is none.
 * store_spare_put - whoever has no use for a buffer any more gives it back, and has an empty one.
 * store_spares_trim - in each turn: what is not used for a while is given up. */
uint8_t *block_tail_room(struct block *, size_t n);
struct buf store_spare_take(struct store *, size_t least, size_t most);
void store_spare_put(struct store *, struct buf *);
void store_spares_trim(struct store *, struct mono now);
void store_spares_free(struct store *);
int block_room_write(struct block *, size_t n); /* n bytes more in its tail; -1 */
void block_write(struct block *, const uint8_t *, size_t n, uint32_t link);
int block_write_dead(struct block *); /* its fresh ones; -1: no memory */
int block_write_held(struct block *); /* that what it holds is durable; -1: no memory */

/* hashes.c */
/* block_hash_put - of the message that is its last one.  block_hash_drop - there are none any more.
 * block_hashes_take - all that its contents say, the caller's; NULL: it has to be read. */
void block_hash_put(struct block *, uint32_t number, uint64_t hash);
void block_hash_drop(struct block *);
void block_hashes_load(struct block *); /* of one that is being filled, if there is room for them */
struct contents_known *block_hashes_take(struct block *);

/* read.c: its bytes */
#define BLOCK_NAME_BYTES 16
#define BLOCK_HEAD 80u	       /* bytes of the first record of its file */
#define BLOCK_HEAD_NUMBER 48u /* where that says which block it is */
void block_name(char name[BLOCK_NAME_BYTES], uint32_t number);
int stream_folder(struct stream *, struct err *); /* a handle, to be closed; -1 */
/* block_file_read - exactly these bytes of its file; -1.
 * block_bytes - wherever they are: at least n from offset on, more when they are at hand, and when it has to
 *	read them `want`; NULL: why.  Borrowed until the next call. */
int block_file_read(struct block *, void *, size_t n, uint32_t at);
const uint8_t *block_bytes(struct block *, uint32_t offset, size_t n, size_t want, size_t *have,
    struct err *);
/* block_read - the record of a live message, checked; borrowed. */
enum store_result block_read(struct block *, uint64_t seq, struct record *, struct err *);
/* block_scan - all that verifies in the file and in memory, in the order of places. */
/* block_place - where the record of a live message is. */
enum store_result block_place(struct block *, uint64_t seq, uint32_t *offset, struct record *,
    struct err *);
enum store_result block_scan(struct block *,
    int (*fn)(void *, const struct record *, uint32_t offset), void *arg, unsigned *gaps,
    struct err *);
void store_handles_drop(struct store *, uint64_t uid, uint32_t number); /* number 0: all of it */
void open_block_close(struct store *, struct open_block *); /* also when it is none */

/* know.c: what it holds */
/* block_know - dead is known; block_steps - and where the messages are; block_index - and its index is there.
 * The caller may use it until the next call for another block. */
enum store_result block_learn(struct block *, struct err *);

static inline enum store_result
block_know(struct block *b, struct err *err)
{
	b->used = true;
	return (b->known ? STORE_OK : block_learn(b, err));
}

enum store_result block_steps(struct block *, struct err *);
enum store_result block_index(struct block *, struct err *);
/* block_contents - what it says of itself; NULL: nothing that can be used.  Asked again, when something of it
 * was bad, it is nothing from then on. */
struct contents *block_contents(struct block *);
/* block_verify - all that lives in it can be read; what cannot is lost. */
enum store_result block_verify(struct block *, struct err *);

/* append.c */
/* stream_apply_message - recovery: the message goes to the tail of the last block. */
int stream_apply_message(struct stream *, const struct record *, struct err *);
/* Bytes, as nats-server counts them: stream_counts, stream_counts_record - in streams of this store; record_counts - in
 * files, and in snapshots. */
uint64_t stream_counts(const struct stream *, const struct store_message *);
uint64_t stream_counts_record(const struct stream *, const struct record *);
uint64_t record_counts(const struct record *);

/* remove.c: the effect in memory of what is in the journal.  -1: no memory, or not to be read; then
 * those below *done have gone nevertheless. */
int stream_apply_remove(struct stream *, uint64_t first, uint64_t last, uint64_t *done,
    struct err *);
int stream_apply_advance(struct stream *, uint64_t last);
int stream_apply_cut(struct stream *, uint64_t last, uint64_t *done, struct err *);
void stream_forget_empty(struct stream *); /* blocks in which nothing lives */
int stream_drop_empty(struct stream *);    /* the same, outside a removal; -1: no memory */
int stream_gone_add(struct stream *, uint32_t number, bool keep);
/* stream_remove_range - first <= last <= last_seq; journal and memory. */
enum store_result stream_remove_range(struct stream *, uint64_t first, uint64_t last, struct err *);
/* removal_part - messages that a bulk removal takes between two looks at the steps; outside a turn, all. */
uint64_t removal_part(void);
int stream_apply_erase(struct stream *, uint64_t seq, struct err *);
/* block_lost - a live message cannot be read any more: dead, and reported.
 * block_void - it was never stored.  block_kill_reserve was asked. */
void block_lost(struct block *, uint64_t seq);
void block_void(struct block *, uint64_t seq, const struct record *);

/* large.c */
/* extent_reserve - room for one more; -1: no memory.  extent_add - at the end of its block.
 * extent_from - the first that reaches behind offset; NULL.  extent_bytes - of those that begin in
 * from..to.  extent_on_way - is one of them not done yet?  extent_landed - those in the part that
 * is known to be in the file are forgotten. */
int extent_reserve(struct block *);
void extent_add(struct block *, struct large *);
const struct extent *extent_from(const struct block *, uint32_t offset);
uint32_t extent_bytes(const struct block *, uint32_t from, uint32_t to);
bool extent_on_way(const struct block *);
void extent_landed(struct block *);
void extent_free(struct block *);
/* large_new - with room for so many bytes; NULL: no memory.  large_free - NULL is fine. */
struct large *large_new(struct store *, uint32_t bytes);
void large_free(struct store *, struct large *);
/* large_waits - so much is on its way that a record of n bytes has to wait.  large_send - its head
 * is at the place that store_begin gave.  large_done - all up to this ticket. */
bool large_waits(const struct store *, size_t n);
void large_send(struct store *, struct large *, uint64_t uid);
void large_done(struct store *, uint64_t ticket);
void large_forget(struct store *); /* what is on its way; the sync thread has ended */
/* large_parse - false: it says nothing that can be.  large_load - its bytes, to be freed, and the
 * record in them; NULL.  large_is_absent - for this reason: they are not there, or do not verify.
 * large_holds - as journal_replay wants it. */
bool large_parse(const struct journal_entry *, struct large_head *);
uint8_t *large_load(struct store *, uint64_t uid, const struct large_head *, struct record *,
    struct err *);
bool large_is_absent(const struct err *);
bool large_holds(struct store *, const struct journal_entry *);

/* filter.c: a message was appended or removed, and its sum is up to date */
void filters_see_append(struct stream *, const struct subject_sum *, uint64_t seq);
void filters_see_removal(struct stream *, const struct subject_sum *, uint64_t seq);

/* find.c: first and last of a subject made exact again */
enum store_result subject_settle(struct stream *, struct subject_sum *, struct err *);
/* stream_live_next - the first message at or behind seq; *found 0: none.  STORE_ERROR: a block there cannot be
 * read. */
enum store_result stream_live_next(struct stream *, uint64_t seq, uint64_t *found, struct err *);

/* expire.c */
/* stream_too_old - when a message of that time will be too old.
 * stream_expires - something may be due at this time of the wall clock; its timer is set. */
static inline int64_t
stream_too_old(const struct stream *s, int64_t time)
{
	return (time > INT64_MAX - s->max_age ? INT64_MAX : time + s->max_age);
}

void stream_expires(struct stream *, int64_t when);
void expiry_forget(struct stream *); /* an unfinished stream_expire begins anew */
void block_expires(struct block *, int64_t expires); /* of the message that is its last one */
void block_deadlines_drop(struct block *);

/* care.c */
void store_care(struct store *, struct mono now);

/* snapshot.c */
/* snapshot_keeps - the block goes, but a snapshot needs it: it stays, as a ghost.
 * snapshot_ghost - one of that number; NULL.
 * snapshot_before_kill - something of the block will be dead; -1: no memory.
 * snapshot_erased - no snapshot shows this message of the block any more; behind the former.
 * snapshots_end - all of the stream are over. */
bool snapshot_keeps(struct block *);
struct block *snapshot_ghost(const struct stream *, uint32_t number);
int snapshot_before_kill(struct block *);
void snapshot_erased(struct block *, uint64_t seq);
void snapshots_end(struct stream *);

/* rewrite.c */
/* block_rewrite - what lives in it stands in a block of another number; blocks_rewrite - what lives
 * in count neighbours, the first one blocks[at], in one.  -1: nothing changed. */
int block_rewrite(struct block *, struct err *);
int blocks_rewrite(struct stream *, uint32_t at, uint32_t count, struct err *);

/* small.c */
/* small_is_listed - the catalogue says it, too. */
bool small_is_listed(struct str key);
int small_set(struct stream *, struct str key, struct str value);
void small_unset(struct stream *, struct str key);
void small_free(struct stream *);
/* small_drop - one holder less.  small_written - the state file has all changes. */
void small_drop(struct small *);
void small_written(struct stream *);

/* state_file.c */
/* state_encode - the batch of this checkpoint, behind what the job's state holds; -1: no memory.
 * state_seal - its points say the commit.  state_fill - its gaps; on the thread of the jobs. */
int state_encode(struct stream *, struct job *);
void state_seal(struct job *, uint64_t commit);
void state_fill(struct job *);
/* state_identity - what the state file says that it belongs to; 0, -1.  Its strings lie in *data,
 * to be freed. */
int state_identity(struct store *, int folder, uint64_t uid, struct record *, uint8_t **data);
/* state_load - 0; -1: it cannot be read; ENOENT in err->sys: there is none. */
int state_load(struct stream *, int folder, struct err *);

/* cut.c */
struct block *block_numbered(struct stream *, uint32_t number); /* ghosts too; NULL */
struct job *cut_stream(struct stream *, struct err *);

/* checkpoint.c */
bool store_has_files_to_delete(const struct store *); /* with the next checkpoint */
void checkpoint_note(struct store *);
void checkpoint_free(struct store *); /* what is on its way is waited for, and forgotten */

static inline bool
stream_ids_wanted(const struct stream *s, struct str id)
{
	return (id.n > 0 && (s->ids == NULL || s->ids->window != 0));
}

/* restore.c */
/* restore_replay - what the journal says of it: it began, or (s) it is all there.
 * store_forget_hidden - opening: what was not ended goes. */
int restore_replay(struct store *, struct stream *, const struct journal_entry *, struct err *);
void store_forget_hidden(struct store *);

/* later.c */
/* later_begin - the store is open: which are left?  -1: no memory.  later_turn - some of them.
 * stream_read - one that is unread; also while the store is opened: the journal speaks of it. */
int later_begin(struct store *);
void later_turn(struct store *);
void stream_read(struct stream *);

/* recover.c */
void stream_offline(struct stream *, const struct err *);
int stream_recover(struct stream *, struct err *); /* from its files */
void stream_settle(struct stream *);		   /* after the journal */
int store_replay(struct store *, const struct journal_entry *, struct err *);

#endif
