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

#define BLOCK_GAP_MAX 1024u  /* most consecutive sequences without a message within one block */
#define BLOCK_STEP CONTENTS_STEP /* sequences between two entries of a block's offset table */
/* A block file of fewer bytes than this gets no table of its messages' subjects and offsets, since
 * scanning the file is as fast. */
#define BLOCK_CONTENTS_LEAST 2048u
#define BLOCK_NUMBERS_MAX (1u << 26)
#define INDEX_NONE UINT32_MAX /* "not found", for a message's number within its block */

/* A large record that is written straight to its block file, and not by a checkpoint.  It lies
 * beyond the block's `synced` offset. */
struct extent {
	uint32_t at, bytes;
	struct large *large; /* holds the record's bytes; NULL: they are in the file */
	/* The write has failed, so the record stays in memory, in `large`, until its block is
	 * rewritten. */
	bool unwritten;
};

enum block_file {
	BLOCK_FILE_MADE,
	BLOCK_FILE_NONE,  /* no file yet; the next checkpoint creates it */
	/* A file left by an unfinished checkpoint exists; the next checkpoint replaces it. */
	BLOCK_FILE_STALE,
};

enum block_detail {
	BLOCK_SUMMARY,	    /* only the totals from the stream's state file are loaded */
	/* The bitmap of removed messages is loaded.  Offsets are known only for the messages
	 * appended since the store opened. */
	BLOCK_DEAD_KNOWN,
	BLOCK_PLACES_KNOWN, /* the table of message offsets is loaded too */
};

enum block_hashes {
	HASHES_UNTRIED,
	HASHES_FAILED,	/* no memory for the subject hashes, or the block could not be read */
	HASHES_PARTIAL, /* the subject hashes of damaged records are missing */
	HASHES_WHOLE,
};

/*
 * A block: one file with a span of sequences, each either a live message or dead (removed or
 * unused).  A message's "number" is its sequence minus `first`.  The block's first bytes are in the
 * file, the next are being written by a checkpoint, and the rest wait in memory.  Large records are
 * the exception: they are written straight to the file.
 */
struct block {
	struct stream *stream;
	uint32_t number;
	enum block_file file;
	uint64_t first, last; /* its span of sequences; empty if last == first - 1 */
	int64_t last_time;
	uint64_t bytes;	     /* size of the live messages, as nats-server counts it */
	uint32_t live, head; /* count of live messages; all before sequence first + head are dead */
	uint32_t omitted;    /* removed messages that a rewrite left out of the file; not stored */
	bool sealed;	     /* nothing is appended any more */
	bool broken;	     /* a write or sync of its file failed: it is never written again */
	bool changed;	     /* changed since the stream's state file was written */
	bool unreadable;     /* a read of its file has failed, and no retry has succeeded since */
	/* Recovery found messages in the file that it could not take into the stream.  When the
	 * block is removed, the file is therefore renamed instead of deleted. */
	bool has_strays;

	/* Offsets in the block.  Bytes before `synced` are in the file, those from there to `cut`
	 * are being written by a checkpoint, and those up to `len` wait for the next checkpoint. */
	uint32_t synced, cut, len;
	uint32_t link;		   /* checksum of the last record, which the next record repeats */
	/* Records of removed messages are written twice, so that damage to one copy brings no
	 * message back.  This is the file offset at which the latest second copy begins. */
	uint32_t again;
	/* The bytes that the running checkpoint is writing, which owns them. */
	const uint8_t *flight;
	struct buf kept; /* the bytes that a failed checkpoint did not write, kept for the next */
	struct buf tail;	   /* the newest bytes, which wait for the next checkpoint */
	/* Records beyond offset `synced` that are written straight to the file, and so are not in
	 * the block's buffers. */
	struct extent *extents;
	uint32_t extent_count, extent_room;

	/* The following members tell which of the block's messages are removed, and at which
	 * offsets the messages lie. */
	enum block_detail detail;
	uint32_t dead_words;
	uint64_t *dead;	     /* bitmap of removed messages, by seq - first; NULL: none */
	struct seqset fresh; /* removals, as seq - first, that are not written to the file yet */
	uint32_t *steps;     /* offset of the first message in each BLOCK_STEP sequences; 0: none */
	uint32_t steps_room;
	uint32_t sought; /* reads served without loading the table of message offsets */
	/* accessed since store_trim_block_tables() last ran, so its in-memory tables are not freed
	 * yet */
	bool used;

	/* Tables for finding messages by subject. */
	/*
	 * the block is in block_cache.searched, the list of blocks whose subject hashes are cached
	 */
	bool searched;
	uint32_t contents_at;	   /* file offset of the table of contents; 0: there is none */
	/* The block's table of contents; NULL: not read from the file yet. */
	struct contents *contents;
	enum block_hashes hashed;
	uint32_t hashes_room;
	uint64_t *hashes;      /* the hash of each message's subject, by subject_tag() */
	struct chains *chains; /* finds the messages with a given subject hash; NULL: not built */
	TAILQ_ENTRY(block) search_link;

	int64_t scrubbed; /* wall time of the last scan for damage; 0: none since opening */
	int64_t expires;  /* no message's TTL ends before this time; 0: no message has a TTL */
	/* A heap of the messages' TTL expiry times, loaded once the earliest is due.  The entry of
	 * a removed message is dropped only when it reaches the top of the heap. */
	struct heap deadlines;
	bool never; /* some messages never expire, not even by max_age */

	bool ghost;	       /* removed from the stream, and kept only for a running snapshot */
	/* How many running snapshots need the block, and how many of them have their own copy of
	 * its bitmap of removed messages. */
	uint32_t pins, copies;
	struct block *next_ghost;
};

struct erasure { /* a record that the next checkpoint overwrites in block file `number` */
	uint32_t number, at, bytes, link;
};

struct gone_block { /* a removed block, whose file the next checkpoint deletes */
	uint32_t number;
	bool keep; /* the file is damaged, so it is renamed instead of deleted */
	/* The block's messages were all removed, not copied to another block.  So its file may be
	 * deleted as soon as the removals are durable in the journal. */
	bool emptied;
	bool there; /* while the store opens: the file was found */
	bool held;  /* a running snapshot still needs the file */
	/* The stream's state file already records the removal, though the block's file is kept for
	 * a snapshot. */
	bool said;
};

/* Measures what a stream appends in one commit.  A busy stream writes its messages straight to
 * their block, in "bundles" of adjacent records (large.h). */
struct inflow {
	/*
	 * `ticket`: the number of the commit being measured.  `bytes`: what the stream has appended
	 * in that commit.  `heads`: how many journal records would be needed to give those
	 * messages' locations, if the messages bypassed the journal.
	 */
	uint64_t ticket, bytes, heads;
	/*
	 * A stream writes straight to its block file if it appends enough bytes per commit.  This
	 * is the excess of earlier commits over that threshold; it makes up for a few small
	 * commits.
	 */
	uint64_t surplus;
	/* Writing straight to a block file adds a sync to the commit, so only a few streams whose
	 * publishers await an acknowledgement may do so.  True: this stream may, in this commit. */
	bool admitted;
	bool awaited;	  /* the publisher of the last message waits for the commit */
	/* One journal record can give the location of several consecutive messages of a replicated
	 * stream.  True: the next message may be added to the previous message's record. */
	bool in_series;
	/* The stream's traffic in this commit.  QUIET: few bytes so far.  BUSY: enough to write
	 * messages straight to the block file.  SMALL: the messages are too small for that. */
	enum { INFLOW_QUIET, INFLOW_BUSY, INFLOW_SMALL } pace;
};

struct losses { /* the messages of one stream that disk damage has destroyed */
	struct seqset seqs;
	struct lost_subject {
		uint64_t seq;
		uint32_t hash;
	} *hashed; /* subject hashes of some of the lost messages */
	uint32_t hashed_count;
	enum loss_outlook outlook;
	bool is_recent; /* a loss was found since the store was opened */
};

struct block_list { /* the blocks of one stream */
	struct block **list; /* ordered by sequence */
	uint32_t count, room;
	uint32_t hint;	      /* index in `list` of the block read last; may be outdated */
	uint32_t last_number; /* highest block number so far; numbers are never reused */
	struct gone_block *gone;
	uint32_t gone_count, gone_room;
	/* numbers of the block files from which the journal's replay has read messages that were
	 * written straight to them */
	struct seqset replayed;
	struct erasure *erasures;
	uint32_t erasure_count, erasure_room;
	struct seqset removed;	     /* sequences of removed messages that lie in no block's span */
	/* the sequences in `removed` that are not yet written to the stream's state file */
	struct seqset removed_fresh;
	struct losses losses;
	uint64_t cut_seq;	     /* the last sequence before a truncation since opening; 0: none */
	/*
	 * The newest message's timestamp at the moment a block file was last read; 0: no read yet.
	 */
	int64_t read_at;
	struct pins *pins;	     /* the blocks that running snapshots need */
	struct block *ghosts;
	struct inflow inflow;
	/* lost_removals: disk damage may have brought removed messages back.  passes_losses: reads
	 * skip lost messages that await no repair, instead of failing. */
	bool lost_removals, passes_losses;
	char read_error[120]; /* the error of an unreadable block; empty: all are readable */
};

/* The most large buffers that a store keeps for reuse (tail.c). */
#define STORE_SPARES 64u
struct spares {
	struct buf list[STORE_SPARES];
	unsigned count;
	size_t bytes;
	/* A spare buffer was used since the last periodic check; if not, the next check frees them
	 * all. */
	bool used;
	struct mono looked_at;
};

/* State of the background pass that tries again to read the streams' unreadable blocks. */
struct read_retry {
	bool wanted;
	struct mono at; /* when the next pass over the unreadable blocks begins */
	/* The uid of the stream at which the retrying of unreadable blocks continues; 0: no retry
	 * is in progress. */
	uint64_t uid;
};

struct block_cache { /* block state that all streams of one struct store share */
	uint64_t tail_bytes; /* the write cache: bytes that checkpoints have yet to write */
	struct spares spares;
	/* Bytes of the subject hashes that blocks hold in memory, not counting the recently
	 * searched blocks in the list `searched`. */
	size_t hashes_bytes;
	TAILQ_HEAD(, block) searched; /* blocks with cached hashes, last searched first */
	/* Blocks whose tables were loaded since the last check of the tables' memory budget. */
	unsigned table_loads;
	/* Number of message TTL expiry times that all blocks hold in memory. */
	uint64_t deadlines;
	/* Cache of open block files and of the bytes read last; private to read.c. */
	struct block_reads *reads;
	struct contents_page pages[4];
	struct read_retry retry;

	struct larges *larges; /* the sync thread's state for writing large records */
	/* Queue of the messages being written straight to block files (large.h). */
	struct large *large_first, *large_last;
	/* Bytes queued for writing straight to block files; and how many of them are runs of
	 * ordinary messages, as opposed to single large ones. */
	uint64_t large_bytes, bundled_bytes;
	/* Bytes that all threads have queued for writing straight to block files.  Kept only in the
	 * first thread's store. */
	_Atomic uint64_t all_large_bytes;
	uint64_t large_bytes_since_cut; /* bytes of all large records since the last checkpoint began */
	/* Only a few streams per commit may write batches straight to their block files while a
	 * publisher awaits an acknowledgement.  This is the number of the commit for which
	 * awaited_streams counts them. */
	uint64_t awaited_ticket;
	/* Number of streams that, in one commit, write batches of messages straight to their block
	 * files while a publisher awaits an acknowledgement.  It is limited, since each such stream
	 * adds a sync to the commit. */
	unsigned awaited_streams;
	/*
	 * Streams with much traffic write straight to their block files, which adds syncs to a
	 * commit.  That is suspended when it would delay the acknowledgements of a stream with
	 * little traffic.  This is the number of the first commit in which it is allowed again.
	 */
	uint64_t bundles_from;
	/* Whether one journal record may stand for several messages yet.  Earlier releases cannot
	 * read such a record, so the store's format version is raised first (recovery/format.c). */
	enum { SERIES_UNWANTED, SERIES_WANTED, SERIES_REQUESTED, SERIES_ALLOWED } series;

	/* Called for a damaged message, so that the stream's subjects are counted again. */
	void (*on_loss)(struct stream *, uint64_t seq);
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
/* block_new - closes the stream's last block to appends, and adds an empty one.  NULL: no
 * memory. */
struct block *block_new(struct stream *, uint64_t first_seq);
/* block_new_unlisted - a new block that is not in the stream's list.  NULL: no memory. */
struct block *block_new_unlisted(struct stream *, uint64_t first_seq);
void block_free(struct store *, struct block *);
/* block_find_index - the list index of the first block that ends at or after `seq`. */
uint32_t block_find_index(const struct stream *, uint64_t seq);
/* block_find - the block whose span contains `seq`, or NULL. */
struct block *block_find(const struct stream *, uint64_t seq);
bool block_has_file(const struct block *); /* also true if the running checkpoint creates it */
/* block_reserve - allocates so that messages up to sequence first + number can be added or removed
 * without failing.  -1: no memory. */
int block_reserve(struct block *, uint32_t number);
/* block_fit_steps, block_fit_dead - allocate the table of message offsets, or the bitmap of removed
 * messages, in its exact size for a block that is being loaded.  Growing them instead could take
 * twice the memory.  -1: no memory. */
int block_fit_steps(struct block *);
int block_fit_dead(struct block *);
/* block_mark_compact - records that the block was rewritten without its removed messages. */
void block_mark_compact(struct block *);

/*
 * block_pass_over - marks the sequences between the block's last one and `seq` as unused.  -1: no
 *	memory.
 * block_prepare - does that, and makes room for block_put.
 * block_put - counts the message at this offset, with its subject's hash, as the block's last one.
 */
int block_pass_over(struct block *, uint64_t seq);
int block_prepare(struct block *, uint64_t seq);
void block_put(struct block *, const struct record *, uint32_t offset, uint64_t hash, uint64_t bytes);
/*
 * block_seal - the block takes no more messages.  Accepts NULL.
 * block_break - the block's file is never written again.  Accepts NULL.
 * block_recounted - sets the size of the live messages, after they were counted anew.
 * block_scrubbed - records that the background scan for damage has read the whole block.
 */
void block_seal(struct block *);
void block_break(struct block *);
void block_recounted(struct block *, uint64_t bytes);
void block_scrubbed(struct block *);
/* block_clip - clears the bits beyond the block's last sequence in its bitmap of removed messages.
 * Loading a damaged file may have set them. */
void block_clip(struct block *);
/*
 * block_kill - marks the message at sequence first + number as removed.
 * block_kill_reserve - allocates for that beforehand, given the highest number and the count of
 *	ranges to remove.
 */
int block_kill_reserve(struct block *, uint32_t number, size_t ranges);
void block_kill(struct block *, uint32_t number);
/* block_kill_pairs - marks the encoded ranges (store/FORMAT) as removed, as far as they lie within
 * the block.  -1: no memory. */
int block_kill_pairs(struct block *, struct rd *);
/* store_trim_block_tables - if the blocks' in-memory tables exceed their budget, frees those that can be
 * reloaded from the files.  Call it only between operations. */
void store_trim_block_tables(struct store *);
/* block_numbered - the block with this file number, even one kept only for a snapshot; or NULL. */
struct block *block_numbered(struct stream *, uint32_t number);
/* stream_gone_add - has the next checkpoint delete the block's file or, with `keep`, set it aside.
 * -1: no memory. */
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

/* block_count_out - subtracts a removed message from the block's totals. */
static inline void
block_count_out(struct block *b, uint64_t bytes)
{
	b->live--;
	b->bytes -= bytes < b->bytes ? bytes : b->bytes;
}

/*
 * block_add_tombstone - has the next checkpoint record in the file that these messages are removed.
 */
static inline void
block_add_tombstone(struct block *b, uint32_t from, uint32_t to)
{
	seqset_add(&b->fresh, from, to);
}

/* block_live_next, block_live_prev - the nearest live message at or after `number`, or at or before
 * it; INDEX_NONE if there is none.  Numbers count from the block's first sequence. */
uint32_t block_live_next(const struct block *, uint32_t number);
uint32_t block_live_prev(const struct block *, uint32_t number);
/* block_live_count - how many live messages the block has from sequence first + from on. */
uint64_t block_live_count(const struct block *, uint32_t from);

/*
 * write_cache_count - adds `bytes`, which may be negative, to the data that waits for a checkpoint.
 */
static inline void
write_cache_count(struct store *store, int64_t bytes)
{
	store->blocks->tail_bytes += (uint64_t)bytes;
}

/* tail.c: bytes that wait in memory to be written to a block file */
/*
 * store_spare_take - a pooled buffer of `least` to `most` bytes; an empty one if there is none.
 * store_spare_put - gives a buffer to the pool, and leaves the caller's struct empty.
 * store_spares_trim - call it in each turn; frees pooled buffers that were not used for a while.
 */
struct buf store_spare_take(struct store *, size_t least, size_t most);
void store_spare_put(struct store *, struct buf *);
/* store_spare_put_record - gives a record's buffer to the store's pool for reuse, or frees it if
 * the pool is full.  A small buffer is pooled only while the pool is less than half full. */
void store_spare_put_record(struct store *, struct buf *);
void store_spares_trim(struct store *, struct mono now);
void store_spares_free(struct store *);
/* block_room_write - makes room for n more bytes in the block's write buffer.  -1: no memory. */
int block_room_write(struct block *, size_t n);
/*
 * block_write_message - encodes the record into the n bytes at p, and appends them to the block's
 * write buffer, in which block_room_write must have made room.  Returns the value that ties the
 * record's checksum to its file and offset (record_place()).
 *
 * block_write_record - encodes the record straight into that buffer.  -1: no memory.
 */
uint64_t block_write_message(struct block *, struct record *, uint8_t *p, size_t n);
int block_write_record(struct block *, struct record *);
/* block_write_dead - appends records for the removals that the block's file lacks.  -1: no
 * memory. */
int block_write_dead(struct block *);
/* block_write_durable_mark - appends a record which says that the block's messages so far are durable.  -1:
 * no memory. */
int block_write_durable_mark(struct block *);

/* Defined in deadlines.c. */
/*
 * block_expires - records the TTL expiry time of the message just appended.
 * block_expired - all expired messages are gone, and the next expires at `next`; 0: never.
 * block_deadlines_load - loads the `deadlines` heap, so that a live message, if any, is at its top.
 */
void block_expires(struct block *, int64_t expires);
void block_expired(struct block *, int64_t next);
enum result block_deadlines_load(struct block *, struct err *);
void block_deadlines_drop(struct block *);

/* Defined in hashes.c. */
/*
 * block_hash_put - records the subject hash of the message just appended.
 * block_hash_drop - frees the block's subject hashes.
 * block_hashes_take - the data for the block's table of contents, which the caller frees.  NULL: it
 *	is not all in memory, so the block has to be read.
 */
void block_hash_put(struct block *, uint32_t number, uint64_t hash);
void block_hash_drop(struct block *);
/*
 * block_hashes_load - loads the subject hashes of a block that is still being filled, if they fit.
 */
void block_hashes_load(struct block *);
struct contents_known *block_hashes_take(struct block *);
/* block_hashes_seek - finds the first live message at or after `from` with this subject_tag(); with
 * `prev`, the last one at or before it. */
enum result block_hashes_seek(struct block *, uint64_t tag, uint32_t from, bool prev, uint32_t *number,
    struct err *);

/* read.c: reading a block's bytes */
#define WINDOW_BYTES (64u << 10) /* bytes that a sequential reader reads at once */
#define BLOCK_NAME_BYTES 16
#define BLOCK_HEAD 80u	       /* size of the header record of a block file */
#define BLOCK_HEAD_NUMBER 48u /* offset of the block's number in the header record */
void block_name(char name[BLOCK_NAME_BYTES], uint32_t number);
/*
 * block_file_read - reads exactly n bytes at offset `at` of the block's file.  -1 on failure.
 * block_bytes - returns at least n bytes from `offset` on, from memory or the file, and their count
 *	in *have.  A file read asks for `want` bytes.  Valid until the next call; NULL on an error.
 */
int block_file_read(struct block *, void *, size_t n, uint32_t at);
const uint8_t *block_bytes(struct block *, uint32_t offset, size_t n, size_t want, size_t *have,
    struct err *);
/* block_read - reads and verifies the record of a live message; its data is borrowed.  With
 * RESULT_DAMAGED, the record's `bytes` is the size of all damaged messages of the block. */
enum result block_read(struct block *, uint64_t seq, struct record *, struct err *);
/* read_is_late - sets the error for a read that timed out, and returns RESULT_ERROR.  The operation
 * that needed the read will be repeated as a whole, so the caller must not change any state. */
enum result read_is_late(struct err *);
/*
 * block_place - finds the offset of a live message's record.
 * block_scan - calls fn for each intact record, in the file and in memory, in the order of offsets.
 */
enum result block_place(struct block *, uint64_t seq, uint32_t *offset, struct record *,
    struct err *);
enum result block_scan(struct block *,
    int (*fn)(void *, const struct record *, uint32_t offset), void *arg, unsigned *gaps,
    struct err *);
/* The least message size for direct I/O.  Smaller messages go through the page cache, since caching
 * one costs little and they are often read in random order. */
#define DIRECT_MESSAGE_BYTES 1024u

/* stream_has_readers - its files were read lately, so what is written now should stay in the page cache. */
bool stream_has_readers(const struct stream *);
/* stream_ignore_reads - resets the time of the stream's last file read to `read_at`.  The reads
 * since then no longer cause newly written data to be kept in the page cache. */
void stream_ignore_reads(struct stream *, int64_t read_at);
/* store_handles_drop - closes the cached handle of a block file; number 0: all of stream `uid`. */
void store_handles_drop(struct store *, uint64_t uid, uint32_t number);
void store_window_drop(struct store *); /* discards the cached bytes of the last read */
int block_cache_init(struct block_cache *, void (*on_loss)(struct stream *, uint64_t seq));
void block_cache_free(struct store *);

/* block_open - returns 0 if the block's file can be opened; -1 if not, also if it is missing. */
int block_open(struct block *, struct err *);

/* Defined in check.c. */
/*
 * stream_check_ends - checks a stream's invariants in constant time, after each append and removal.
 * store_check - checks all blocks of changed streams; builds with kill points call it before each
 *	commit.
 */
void stream_check_ends(const struct stream *);
void store_check(const struct store *);

/* Defined in unreadable.c. */
/*
 * block_read_failed - records a failed read, so that the block is tried again.
 *
 * store_retry_reads - tries again to read the store's unreadable blocks, one slice per call; call
 * it in each turn.  Returns true when it has been through all streams, at most once a second.
 *
 * store_want_retry - makes store_retry_reads() go through the streams even if no block is
 * unreadable.
 */
void block_read_failed(struct block *, const struct err *);
void store_want_retry(struct store *);
bool store_retry_reads(struct store *, struct mono now);

/* load.c: loading a block's tables from its file */
/*
 * block_need_removals - makes sure that the block's `dead` bitmap is loaded; block_load_removals is its slow path.
 * block_steps - also loads the offsets of the messages.
 * The tables stay valid until one of these is called for another block.
 */
enum result block_load_removals(struct block *, struct err *);

static inline enum result
block_need_removals(struct block *b, struct err *err)
{
	/* Checks that a disk read is allowed here, even if the block is in memory this time. */
	disk_may_read(!b->stream->store->options.in_memory);
	b->used = true;
	return (block_is_known(b) ? RESULT_OK : block_load_removals(b, err));
}

/*
 * block_need_removals_in_time - block_need_removals with a time limit.  WAIT_READ: the disk has not answered in time.
 */
enum result block_need_removals_in_time(struct block *);

enum result block_steps(struct block *, struct err *);
/* block_contents - the table of subjects and offsets at the end of the block's file, read on
 * demand.  NULL: it is missing, unreadable or damaged. */
struct contents *block_contents(struct block *);
/* block_verify - reads all live messages of the block, and records the damaged ones as lost. */
enum result block_verify(struct block *, struct err *);

/* Defined in messages.c. */
/* A message's size for limits and stream info, as nats-server counts it for this storage type. */
uint64_t stream_message_size(const struct stream *, const struct store_message *);
uint64_t stream_record_size(const struct stream *, const struct record *);
/* stream_live_next - finds the first message at or after `seq`; *found is 0 if there is none.
 * RESULT_ERROR: a block cannot be read. */
enum result stream_live_next(struct stream *, uint64_t seq, uint64_t *found, struct err *);
/* stream_first_live - the stream's first sequence, not counting messages lost to damage.
 * stream_first_held - the same, counting all lost messages. */
uint64_t stream_first_live(const struct stream *);
uint64_t stream_first_held(const struct stream *);

/* Defined in losses.c. */
/* block_lost - a live message cannot be read any more, and is dead from now on.  The caller reports it. */
void block_lost(struct block *, uint64_t seq);
/* losses_add - records these sequences as lost; no block may hold a live message among them. */
void losses_add(struct stream *, uint64_t first, uint64_t last);
void losses_forget(struct stream *, uint64_t first, uint64_t last);
/* losses_remove - takes removed sequences off the list of messages lost to damage, and calls the
 * stream's removal callback for those that it has not been told of. */
void losses_remove(struct stream *, uint64_t first, uint64_t last);
/*
 * losses_add_removals - notes that records of removals were lost, so removed messages may be back.
 */
void losses_add_removals(struct stream *);
void losses_free(struct stream *);
/* Encode and decode the list of lost messages, for the stream's state file.  -1: no memory. */
int losses_encode(const struct stream *, struct buf *);
int losses_decode(struct stream *, struct str);

#endif
