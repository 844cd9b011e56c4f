/*
 * block - the files that hold the messages of a stream, and what is known of them in memory.
 */
#ifndef NATSD_JS_STORE_BLOCK_BLOCK_H
#define NATSD_JS_STORE_BLOCK_BLOCK_H

#include <sys/queue.h>

#include "common/base/heap.h"
#include "natsd-js/store/base/seqset.h"
#include "natsd-js/store/block/contents.h"
#include "natsd-js/store/core/stream.h"

#define BLOCK_GAP_MAX 1024u  /* sequences without message that a block may hold in a row */
#define BLOCK_STEP CONTENTS_STEP /* messages between two known offsets */
#define BLOCK_CONTENTS_LEAST 2048u /* bytes; a smaller one is looked through as fast */
#define BLOCK_NUMBERS_MAX (1u << 26)
#define INDEX_NONE UINT32_MAX /* no number of a block */

/* A large record behind the part of its block that is known to be in the file: its bytes are there
 * already, or go there by themselves. */
struct extent {
	uint32_t at, bytes;
	struct large *large; /* has its bytes; NULL: the file has them */
	bool unwritten;	     /* the write has failed, so the extent owns `large` until its block is rewritten */
};

enum block_file {
	BLOCK_FILE_MADE,
	BLOCK_FILE_NONE,  /* the next checkpoint makes it */
	BLOCK_FILE_STALE, /* the same, in the place of one that an unfinished checkpoint left */
};

enum block_detail {
	BLOCK_SUMMARY,	    /* only what the state file says */
	BLOCK_DEAD_KNOWN,   /* `dead` is complete; `steps` has only the messages appended since opening */
	BLOCK_PLACES_KNOWN, /* `steps` is complete, too */
};

enum block_hashes {
	HASHES_UNTRIED,
	HASHES_FAILED,	/* no room for them, or the block could not be read */
	HASHES_PARTIAL, /* those of damaged records are missing */
	HASHES_WHOLE,
};

/*
 * A block: a span of sequences, each of them a message or dead.  Its bytes are, in this order, in
 * the file, on their way there, and waiting; but for large records, which go there by themselves.
 */
struct block {
	struct stream *stream;
	uint32_t number;
	enum block_file file;
	uint64_t first, last; /* its span; last = first - 1: empty */
	int64_t last_time;
	uint64_t bytes;	     /* of the live messages, as nats-server counts */
	uint32_t live, head; /* live messages; numbers below head are dead */
	uint32_t omitted;    /* dead numbers that a rewrite has left out; not stored */
	bool sealed;	     /* nothing is appended any more */
	bool broken;	     /* a write or sync of its file failed: it is never written again */
	bool changed;	     /* since the state file was written */
	bool unreadable;     /* a read of its file has failed, and no retry has succeeded since */
	bool has_strays;     /* its file has messages that no state names, so it is set aside in the end */

	/* Its bytes. */
	uint32_t synced, cut, len; /* in the file; with those of the running job; all */
	uint32_t link;		   /* of the last record */
	uint32_t again;		   /* where its last tombstones stand a second time */
	const uint8_t *flight;	   /* [synced, cut): the job's */
	struct buf kept;	   /* the same, when the job has failed */
	struct buf tail;	   /* [cut, len) */
	struct extent *extents;	   /* large records in [synced, len), which are in none of these */
	uint32_t extent_count, extent_room;

	/* Which messages live, and where. */
	enum block_detail detail;
	uint32_t dead_words;
	uint64_t *dead;	     /* a bit for each number; NULL: none */
	struct seqset fresh; /* dead numbers that the file does not know yet */
	uint32_t *steps;     /* offset of the first message of each BLOCK_STEP numbers; 0: none */
	uint32_t steps_room;
	uint32_t sought; /* messages that were found without the steps */
	bool used;	 /* its detail was, since store_known_trim() last looked */

	/* Their subjects. */
	bool searched;		   /* its hashes are in the cache of searched blocks */
	uint32_t contents_at;	   /* offset in the file; 0: it has none */
	struct contents *contents; /* NULL: not read yet */
	enum block_hashes hashed;
	uint32_t hashes_room;
	uint64_t *hashes;      /* subject_tag() of each message */
	struct chains *chains; /* of the hashes; NULL: not built */
	TAILQ_ENTRY(block) search_link;

	int64_t scrubbed; /* wall clock; 0: not since the store was opened */
	int64_t expires;  /* no message of it expires by its TTL before; 0: none has one */
	struct heap deadlines; /* expiry times by number, once the first is due; removed messages stay until they reach the top */
	bool never; /* some messages are exempt from the limit of age */

	bool ghost;	       /* removed, but still pinned; it counts for nothing */
	uint32_t pins, copies; /* snapshots that need it; those with a copy of `dead` */
	struct block *next_ghost;
};

struct erasure { /* a record whose place in its file is overwritten by the next job */
	uint32_t number, at, bytes, link;
};

struct gone_block { /* its file goes with the next job */
	uint32_t number;
	bool keep; /* under another name: it has damage */
	bool emptied; /* its messages were removed, not moved: only the journal has to know first */
	bool there; /* opening: its file was found */
	bool held;  /* a snapshot needs it, still */
	bool said;  /* while it is held: the state file knows */
};

struct inflow { /* of a stream's messages into one commit (large.h) */
	uint64_t ticket, bytes, heads; /* those that its bundles would need in the journal */
	uint64_t surplus; /* bytes of earlier commits beyond those that kept it busy */
	bool admitted;	  /* it counts in awaited_streams */
	bool awaited;	  /* the publisher of the last message waits for the commit */
	bool in_series;	  /* the next message needs no head of its own, if another log has it */
	enum { INFLOW_QUIET, INFLOW_BUSY, INFLOW_SMALL } pace; /* only a busy one is written in bundles */
};

struct losses { /* of one stream */
	struct seqset seqs;
	struct lost_subject {
		uint64_t seq;
		uint32_t hash;
	} *hashed; /* the subjects of some of them */
	uint32_t hashed_count;
	enum loss_outlook outlook;
	bool is_recent; /* one was found since the store was opened */
};

struct block_list { /* of one stream */
	struct block **list; /* by sequence */
	uint32_t count, room;
	uint32_t hint;	      /* where the last message was loaded; may be outdated */
	uint32_t last_number; /* numbers are never used again */
	struct gone_block *gone;
	uint32_t gone_count, gone_room;
	struct seqset replayed; /* numbers of the files from which the replay has taken payloads */
	struct erasure *erasures;
	uint32_t erasure_count, erasure_room;
	struct seqset removed;	     /* used, gone, and in the span of no block */
	struct seqset removed_fresh; /* of these: not in the state file yet */
	struct losses losses;
	uint64_t cut_seq;	     /* the last sequence before a truncation since opening; 0: none */
	int64_t read_at;	     /* time of the last message when a file was last read; 0: none was */
	struct pins *pins;	     /* of running snapshots */
	struct block *ghosts;
	struct inflow inflow;
	bool lost_removals, passes_losses; /* see store.h */
	char read_error[120]; /* of one of its unreadable blocks; empty: it has none */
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

struct read_retry { /* the pass over the streams with unreadable blocks */
	bool wanted;
	struct mono at; /* of the next one */
	uint64_t uid;	/* where the running one goes on; 0: none runs */
};

struct block_cache { /* of one owner */
	uint64_t tail_bytes; /* in all blocks, waiting or on their way */
	struct spares spares;
	size_t hashes_bytes;	      /* of the blocks that are not in `searched` */
	TAILQ_HEAD(, block) searched; /* the most recent first */
	unsigned knowings;	      /* blocks whose detail was loaded since store_known_trim() last looked */
	uint64_t deadlines;	      /* in the heaps of all blocks */
	struct block_reads *reads; /* Only read.c knows the open files and the bytes read last. */
	struct contents_page pages[4];
	struct read_retry retry;

	struct larges *larges;			/* the sync thread's */
	struct large *large_first, *large_last; /* on their way */
	uint64_t large_bytes, bundled_bytes;	/* of them; of the bundles among them */
	_Atomic uint64_t all_large_bytes;	/* The first owner has the sum of all owners. */
	uint64_t large_heads;			/* bytes of all large records since the last cut */
	uint64_t awaited_ticket;		/* of the last commit in which a publisher waits for a busy stream */
	unsigned awaited_streams;		/* so many have bundles in it */
	uint64_t bundles_from;			/* the first ticket that may have bundles again */
	/* Series are written only once the store's format says so (recovery/format.c). */
	enum { SERIES_UNWANTED, SERIES_WANTED, SERIES_REQUESTED, SERIES_ALLOWED } series;

	void (*on_loss)(struct stream *, uint64_t seq); /* the subject index has to count again */
};

static inline bool
block_is_new(const struct block *b)
{
	return (b->file != BLOCK_FILE_MADE);
}

static inline bool
block_is_known(const struct block *b)
{
	return (b->detail != BLOCK_SUMMARY);
}

static inline bool
block_is_placed(const struct block *b)
{
	return (b->detail == BLOCK_PLACES_KNOWN);
}

/* block.c: blocks in memory */
struct block *block_new(struct stream *, uint64_t first_seq); /* the stream's last; NULL */
struct block *block_alone(struct stream *, uint64_t first_seq); /* in no list; NULL */
void block_free(struct store *, struct block *);
uint32_t block_find_index(const struct stream *, uint64_t seq); /* the first with a seq >= it */
struct block *block_find(const struct stream *, uint64_t seq);	/* whose span has it; NULL */
bool block_has_file(const struct block *); /* or will have one, with the job on its way */
/* block_reserve - number and all below may be put or killed without memory.  -1: none. */
int block_reserve(struct block *, uint32_t number);
/* block_fit_steps, block_fit_dead - the empty table for exactly the span of a block that is being loaded, and
 * has none yet.  Growing one would round its size up, to as much as twice that.  -1: no memory. */
int block_fit_steps(struct block *);
int block_fit_dead(struct block *);
/* block_mark_compact - it was written without its dead messages. */
void block_mark_compact(struct block *);

/* block_pass_over - the sequences between the block's last one and `seq` are dead.  -1: no memory.
 * block_prepare - does that, and makes room for block_put.
 * block_put - counts the message at this offset, with the hash of its subject, as the block's last one. */
int block_pass_over(struct block *, uint64_t seq);
int block_prepare(struct block *, uint64_t seq);
void block_put(struct block *, const struct record *, uint32_t offset, uint64_t hash, uint64_t bytes);
/* block_seal - the block takes no more messages.  block_break - its file is never written again.  NULL is fine.
 * block_recounted - a recount has found so many live bytes.  block_scrubbed - the scrub has read all of it. */
void block_seal(struct block *);
void block_break(struct block *);
void block_recounted(struct block *, uint64_t bytes);
void block_scrubbed(struct block *);
/* block_clip - forgets the dead behind its end: what damaged files say of a longer block. */
void block_clip(struct block *);
/* block_kill - number is dead.  block_kill_reserve was asked, for
 * the highest number and so many ranges. */
int block_kill_reserve(struct block *, uint32_t number, size_t ranges);
void block_kill(struct block *, uint32_t number);
/* block_kill_pairs - dead as the pairs of FORMAT say, as far as its span goes.  -1: no memory. */
int block_kill_pairs(struct block *, struct rd *);
/* store_known_trim - blocks that say themselves what they hold are known only while there is memory for
 * it.  Between two operations. */
void store_known_trim(struct store *);
struct block *block_numbered(struct stream *, uint32_t number); /* ghosts too; NULL */
/* stream_gone_add - the file of that block goes with the next checkpoint; keep: it is set aside.  -1: no memory. */
int stream_gone_add(struct stream *, uint32_t number, bool keep);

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

static inline bool
block_is_live(const struct block *b, uint32_t number)
{
	return (number < block_numbers(b) && !block_dead(b, number));
}

static inline struct block *
block_last(const struct stream *s)
{
	return (s->blocks->count == 0 ? NULL : s->blocks->list[s->blocks->count - 1]);
}

/* block_count_out - a message of so many bytes is removed. */
static inline void
block_count_out(struct block *b, uint64_t bytes)
{
	b->live--;
	b->bytes -= bytes < b->bytes ? bytes : b->bytes;
}

/* block_add_tombstone - the next checkpoint tells the file that these numbers are dead. */
static inline void
block_add_tombstone(struct block *b, uint32_t from, uint32_t to)
{
	seqset_add(&b->fresh, from, to);
}

/* block_live_next - the first live number >= it; block_live_prev - the last <= it.  INDEX_NONE. */
uint32_t block_live_next(const struct block *, uint32_t number);
uint32_t block_live_prev(const struct block *, uint32_t number);
uint64_t block_live_count(const struct block *, uint32_t from); /* live ones at or behind it */

/* write_cache_count - a higher layer has so many more bytes waiting for a checkpoint, or fewer. */
static inline void
write_cache_count(struct store *store, int64_t bytes)
{
	store->blocks->tail_bytes += (uint64_t)bytes;
}

/* tail.c: what waits for its file */
/* store_spare_take - a large buffer that somebody gave back, of that size; an empty one: there is none.
 * store_spare_put - whoever has no use for a buffer any more gives it back, and has an empty one.
 * store_spares_trim - in each turn: what is not used for a while is given up. */
struct buf store_spare_take(struct store *, size_t least, size_t most);
void store_spare_put(struct store *, struct buf *);
void store_spare_put_record(struct store *, struct buf *); /* of a large record, whatever its size */
void store_spares_trim(struct store *, struct mono now);
void store_spares_free(struct store *);
int block_room_write(struct block *, size_t n); /* n bytes more in its tail; -1 */
/* block_write_message - encodes the record at p, and copies its n bytes into that room.  Returns its record_place().
 * block_write_record - encodes the record into the tail.  -1: no memory. */
uint64_t block_write_message(struct block *, struct record *, uint8_t *p, size_t n);
int block_write_record(struct block *, struct record *);
int block_write_dead(struct block *); /* its fresh ones; -1: no memory */
int block_write_held(struct block *); /* that what it holds is durable; -1: no memory */

/* deadlines.c */
/* block_expires - the block's last message has this expiry time.
 * block_expired - all due messages are gone, and the others are due from `next` on; 0: never.
 * block_deadlines_load - afterwards the block's heap has a live message at the top, or is empty. */
void block_expires(struct block *, int64_t expires);
void block_expired(struct block *, int64_t next);
enum result block_deadlines_load(struct block *, struct err *);
void block_deadlines_drop(struct block *);

/* hashes.c */
/* block_hash_put - of the message that is its last one.  block_hash_drop - there are none any more.
 * block_hashes_take - all that its contents say, the caller's; NULL: it has to be read. */
void block_hash_put(struct block *, uint32_t number, uint64_t hash);
void block_hash_drop(struct block *);
void block_hashes_load(struct block *); /* of one that is being filled, if there is room for them */
struct contents_known *block_hashes_take(struct block *);
/* block_hashes_seek - the first live number from `from` on with this subject_tag(); prev: the last one up to it. */
enum result block_hashes_seek(struct block *, uint64_t tag, uint32_t from, bool prev, uint32_t *number,
    struct err *);

/* read.c: its bytes */
#define WINDOW_BYTES (64u << 10) /* A sequential reader takes so many at once. */
#define BLOCK_NAME_BYTES 16
#define BLOCK_HEAD 80u	       /* bytes of the first record of its file */
#define BLOCK_HEAD_NUMBER 48u /* where that says which block it is */
void block_name(char name[BLOCK_NAME_BYTES], uint32_t number);
/* block_file_read - exactly these bytes of its file; -1.
 * block_bytes - wherever they are: at least n from offset on, more when they are at hand, and when it has to
 *	read them `want`; NULL: why.  Borrowed until the next call. */
int block_file_read(struct block *, void *, size_t n, uint32_t at);
const uint8_t *block_bytes(struct block *, uint32_t offset, size_t n, size_t want, size_t *have,
    struct err *);
/* block_read - the record of a live message, checked; borrowed.  With RESULT_DAMAGED, its `bytes` are what the block
 * counts for all its messages that do not verify. */
enum result block_read(struct block *, uint64_t seq, struct record *, struct err *);
/* read_is_late - RESULT_ERROR.  After a bounded read has timed out the call will be repeated, so it must neither
 * draw conclusions nor move on, even if another read has found the bytes. */
enum result read_is_late(struct err *);
/* block_scan - all that verifies in the file and in memory, in the order of places. */
/* block_place - where the record of a live message is. */
enum result block_place(struct block *, uint64_t seq, uint32_t *offset, struct record *,
    struct err *);
enum result block_scan(struct block *,
    int (*fn)(void *, const struct record *, uint32_t offset), void *arg, unsigned *gaps,
    struct err *);
/* Smaller messages stay in the page cache: it costs little for each, and they are often read at random. */
#define DIRECT_MESSAGE_BYTES 1024u

/* stream_has_readers - its files were read lately, so what is written now should stay in the page cache. */
bool stream_has_readers(const struct stream *);
/* stream_ignore_reads - the reads since `read_at` had this value do not count for that. */
void stream_ignore_reads(struct stream *, int64_t read_at);
void store_handles_drop(struct store *, uint64_t uid, uint32_t number); /* number 0: all of it */
void store_window_drop(struct store *); /* The bytes that were read last are outdated. */
int block_cache_init(struct block_cache *, void (*on_loss)(struct stream *, uint64_t seq));
void block_cache_free(struct store *);

/* block_open - 0: its file can be opened; -1, also if it is missing. */
int block_open(struct block *, struct err *);

/* check.c */
/* stream_check_ends - in constant time, after each append and removal.
 * store_check - all blocks of changed streams; builds with kill points call it before each commit. */
void stream_check_ends(const struct stream *);
void store_check(const struct store *);

/* unreadable.c */
/* block_read_failed - a read has ended with RESULT_ERROR.  store_want_retry - another round is needed, also without
 * such a block.  store_retry_reads - in each turn; true: a round has ended, which happens at most once a second. */
void block_read_failed(struct block *, const struct err *);
void store_want_retry(struct store *);
bool store_retry_reads(struct store *, struct mono now);

/* load.c: what it holds */
/* block_know - dead is known; block_steps - and where the messages are.
 * The caller may use it until the next call for another block. */
enum result block_learn(struct block *, struct err *);

static inline enum result
block_know(struct block *b, struct err *err)
{
	disk_may_read(!b->stream->store->options.in_memory); /* even if the block is in memory this time */
	b->used = true;
	return (block_is_known(b) ? RESULT_OK : block_learn(b, err));
}

/* block_know_in_time - for a caller that can do without.  WAIT_READ: the disk has not answered in time. */
enum result block_know_in_time(struct block *);

enum result block_steps(struct block *, struct err *);
/* block_contents - what it says of itself; NULL: nothing that can be used.  Asked again, when something of it
 * was bad, it is nothing from then on. */
struct contents *block_contents(struct block *);
/* block_verify - all that lives in it can be read; what cannot is lost. */
enum result block_verify(struct block *, struct err *);

/* messages.c */
/* Bytes, as nats-server counts them in the streams of this store. */
uint64_t stream_counts(const struct stream *, const struct store_message *);
uint64_t stream_counts_record(const struct stream *, const struct record *);
/* stream_live_next - the first message at or behind seq; *found 0: none.  RESULT_ERROR: a block there cannot be
 * read. */
enum result stream_live_next(struct stream *, uint64_t seq, uint64_t *found, struct err *);
/* stream_first_live - as stream_first_seq, without losses.  stream_first_held - with all of them. */
uint64_t stream_first_live(const struct stream *);
uint64_t stream_first_held(const struct stream *);

/* losses.c */
/* block_lost - a live message cannot be read any more, and is dead from now on.  The caller reports it. */
void block_lost(struct block *, uint64_t seq);
void losses_add(struct stream *, uint64_t first, uint64_t last); /* sequences that no block holds */
void losses_forget(struct stream *, uint64_t first, uint64_t last);
void losses_remove(struct stream *, uint64_t first, uint64_t last); /* and tells of those that were not told */
void losses_add_removals(struct stream *); /* see stream_lost_removals */
void losses_free(struct stream *);
/* The payload of their record in the state file.  -1: no memory. */
int losses_encode(const struct stream *, struct buf *);
int losses_decode(struct stream *, struct str);

#endif
