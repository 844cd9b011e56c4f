/*
 * What the files of the journal share: segments, and the bytes of headers and records.
 *
 * Threads: segments and the batch belong to whoever runs journal_run(); atomics say what others
 * read.
 */
#ifndef COMMON_JOURNAL_PRIV_H
#define COMMON_JOURNAL_PRIV_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/base/waiter.h"
#include "common/journal/journal.h"

#define JOURNAL_SECTOR 512u
#define JOURNAL_COMMIT_HEAD 64u
#define JOURNAL_NAME_BYTES 16

enum segment_state {
	SEGMENT_NONE,	/* no file: an entry of the table that is not in use */
	SEGMENT_FREE,	/* nothing in it counts */
	SEGMENT_BLANK,	/* found without a header: free once nothing turns out to be missing */
	SEGMENT_ACTIVE, /* being filled */
	SEGMENT_FULL,	/* nothing more is written until it is released */
	SEGMENT_BROKEN, /* a write or sync failed: never written again */
	SEGMENT_ALIEN,	/* not ours: the slot is taken, the file is left alone */
};

struct segment {
	enum segment_state state;
	uint64_t wipe; /* to be overwritten once it is free, since this wish; 0: not */
	bool head_due; /* active: its header goes with the first commit */
	bool ours;     /* it was begun or continued since the journal was opened */
	bool is_damaged; /* alien: its file is renamed once the commits up to `last` are released */
	uint32_t slot;
	int handle;
	uint64_t bytes;
	uint64_t zeros; /* so many bytes at its end are known to be zero */
	uint64_t unwritten; /* before its first use: so many bytes at its end are only allocated */
	uint64_t serial, first, released; /* as its header says */
	uint64_t last;			  /* highest commit in it; 0: none */
};

struct segment_head {
	uint64_t id, serial, first, released, bytes;
};

/* The place behind the last commit that the opening has found. */
struct journal_tail {
	struct segment *segment; /* NULL: no commit may follow there */
	uint64_t at, record_link;
	uint8_t page[DISK_PAGE]; /* what precedes `at` in its page */
};

struct commit_head {
	uint32_t bytes, records;
	uint64_t number, durable, released, link;
	uint32_t coding; /* of the records; 0: none */
	uint64_t key;	 /* they are sealed with; 0: none */
	uint64_t check;	 /* out */
};

/* Records of a coded commit: how many bytes, how many of them sealed or packed, then these. */
#define JOURNAL_CODED_HEAD 8u
#define JOURNAL_CODED_MORE (JOURNAL_CODED_HEAD + CODING_SEALED + 12u) /* than without, at most */

struct journal_coding { /* what a thread codes with */
	struct coding_keys keys;
	struct coder *coder;   /* NULL: nothing was coded yet */
	struct file_key key;   /* of the segment with this serial */
	uint64_t serial;
	uint8_t *plain, *coded;
	size_t plain_room, coded_room;
};

struct journal_record_head {
	uint64_t link, check; /* out */
	uint32_t bytes;
	uint16_t type;
	uint16_t split; /* payload bytes in front of those that have a hash of their own; 0: none have */
	uint64_t rest;	/* in: that hash */
	uint64_t owner;
};

struct stage {
	uint8_t *data;
	uint32_t len, room, records;
	bool sealed;		/* checks and links are those of a place */
	uint64_t serial, at; /* which */
	uint64_t commit;
	uint64_t group; /* in a joint journal: the submit that it belongs to */
	struct journal_ahead *ahead, **ahead_end; /* of its records; the first time NULL */
};

struct journal_writer {
	struct journal *j;
	struct journal_writer *next;
	struct doorbell bell;
	journal_ahead_fn *ahead; /* NULL: none of its records needs one */
	void *ahead_arg;
	uint32_t share; /* while the journal is divided: the most bytes of its stage */
	struct stage stages[JOURNAL_STAGES]; /* ticket t lies at t % JOURNAL_STAGES */
	_Atomic uint64_t taken;		     /* tickets up to it are in a batch, or done */
	_Atomic uint64_t submitted, done;
	_Atomic uint64_t barrier; /* the ticket behind this one begins a commit */
	_Atomic uint64_t needs;	  /* commits above this one; NEEDS_NONE: none at all */
};
#define NEEDS_NONE UINT64_MAX

struct batch_part {
	struct journal_writer *writer;
	struct stage *stage;
	uint64_t ticket;
};

#define BATCH_PARTS 64u

#define JOURNAL_EXTRA_SEGMENTS 4u /* beyond options.segments, after the last one was used */

struct journal {
	struct disk *disk;
	int witness; /* its handle; -1: none */
	int dir;
	struct journal_options options;
	struct journal_coding coding; /* of whoever runs journal_run(), and of opening */
	uint64_t id;
	struct segment *segments; /* moves when a file is added */
	unsigned segment_count;	  /* entries that are or were in use */
	uint32_t size; /* of new segments: from first_bytes up to segment_bytes */
	uint64_t written; /* bytes since the last journal_trim() */
	bool shrinking;	  /* free segments above `size` are removed */
	struct segment *active;
	uint64_t at;	      /* where the next commit goes in it */
	uint8_t page[DISK_PAGE]; /* if it writes directly: what precedes `at` in its page */
	uint64_t usual_bytes; /* of a commit: a moving average */
	uint64_t record_link; /* check of the record before, in it */
	uint64_t commit_link;
	uint64_t serial; /* of the last segment used */
	uint64_t number; /* of the last commit done */
	uint64_t released_said; /* in the last header written */
	bool no_room; /* no segment could be made when one was wanted: those there are have to do */
	struct err no_room_why;
	_Atomic bool plain_end; /* the last commit held records: a mark says that it is durable */
	_Atomic int64_t synced_ns;
	struct batch_part batch[BATCH_PARTS];
	unsigned batch_parts;
	uint32_t batch_bytes;
	uint32_t last_records; /* of the last commit */
	struct journal_writer *writers;
	struct journal_writer *first; /* of the next batch: nobody waits behind one that has much */
	bool divided;
	_Atomic uint64_t groups; /* joint submits that are complete ... */
	uint64_t groups_taken;	 /* ... and that are in a batch, or done */
	_Atomic uint64_t released, synced;
	_Atomic uint64_t lost; /* the last commit that counts as synced although its sync has failed */
	_Atomic unsigned free_segments, faults;
	_Atomic uint64_t bytes, spare_bytes;
	_Atomic uint64_t leave_free;
	_Atomic bool mark, trim, give_space, frugal, use_last, upkeep;
	_Atomic uint64_t wipe, wiped; /* wishes: the last one; up to which all are done */
	_Atomic bool first_wipe_is_for_keys;
	uint64_t wipe_seen;	      /* the last one that the segments know */
	pthread_mutex_t error_lock; /* of error */
	struct err error;
	_Atomic bool failed;
	/* interval policy, after a failed sync */
	uint8_t *repair;    /* the active segment up to `at`, until it is in a new file; NULL */
	bool runs_here; /* in journal_run_here, whose caller acts for all writers and needs no bell */
	bool batch_written; /* the batch is among its commits */
	/* the thread */
	bool running;
	pthread_t thread;
	struct doorbell bell;
	struct waiter waiter;
	_Atomic bool asleep, stop;
	_Atomic bool timed;   /* it wakes up by itself, soon enough for what may be left to do */
	_Atomic bool at_work; /* of whoever runs journal_run() when there is a thread */
};

static inline uint64_t
journal_pad(uint64_t n, uint64_t to)
{
	return ((n + to - 1) / to * to);
}

/* A commit that waits for the device anyway gains nothing from the page cache. */
static inline bool
journal_writes_directly(const struct journal *j)
{
	return (j->options.policy == JOURNAL_DURABLE);
}

/* journal_format.c: bytes; encode and decode are neighbours.  Decoding returns -1 for what does not
 * verify; it never reads beyond n bytes. */
uint64_t journal_place(uint64_t id, uint64_t serial, uint64_t at);
void segment_head_encode(uint8_t *sector, const struct segment_head *);
int segment_head_decode(const uint8_t *sector, struct segment_head *);
void commit_head_encode(uint8_t *, uint64_t place, struct commit_head *);
int commit_head_decode(const uint8_t *, size_t n, uint64_t place, struct commit_head *);
void journal_record_encode(uint8_t *, const struct journal_record_head *);
int journal_record_decode(const uint8_t *, size_t n, uint64_t place, struct journal_record_head *);
/* journal_record_move - from one place (0: none) to another; the check it has there. */
uint64_t journal_record_move(uint8_t *, uint64_t from, uint64_t to, uint64_t link);
uint32_t journal_record_bytes(const uint8_t *); /* of one of our own */
struct journal_entry journal_record_entry(const uint8_t *); /* likewise */

/* journal_ahead.c */
/* ahead_write - once for each batch: the writers write what has to be durable before it.
 * ahead_absorb - the batch takes in the bytes that they could not write; -1: no memory, call again.
 * ahead_sync - with an interval, before the journal's own sync. */
void ahead_write(struct journal *);
int ahead_absorb(struct journal *, struct err *);
void ahead_sync(struct journal *);

/* journal_coded.c */
static inline bool
journal_codes(const struct journal *j)
{
	return (j->options.packed || j->coding.keys.cipher != CIPHER_NONE);
}

/*
 * journal_plain_room - the coding's plain bytes have room for n; NULL: no memory.
 * journal_code - n bytes of records of the commit, which stand there, for its place; its bytes, key and
 *	coding are set.  What stands behind its head, zeros up to a multiple of 8 included; NULL: errno.
 * journal_decode - the reverse, of a commit of the segment with this serial; *n is how many.  NULL:
 *	damaged; or errno EKEYREJECTED, ENOMEM.
 */
uint8_t *journal_plain_room(struct journal_coding *, size_t n);
void journal_coding_trim(struct journal_coding *); /* between commits: frees its buffers */
const uint8_t *journal_code(struct journal *, uint64_t serial, uint64_t place,
    struct commit_head *, size_t n);
const uint8_t *journal_decode(struct journal *, uint64_t serial, uint64_t place,
    const struct commit_head *, const uint8_t *body, size_t *n);
void journal_coding_free(struct journal_coding *);

/* journal_segment.c */
void segment_name(char name[JOURNAL_NAME_BYTES], uint32_t slot);
bool segment_name_parse(const char *name, uint32_t *slot);
/* segment_append - writes n parts to the active segment, at j->at or with its header.  The vector has
 * room for one more part on either side.  0; -1. */
int segment_append(struct journal *, struct iovec *, int n);
/* segment_size_for - the smallest size of a segment that is at least n, or the largest one. */
uint32_t segment_size_for(const struct journal *, uint64_t n);
/* segment_next - a segment for commit `first`, of n bytes, becomes active; -1: none, or no space. */
int segment_next(struct journal *, uint64_t first, uint64_t n, struct err *);
/* segment_continue - the segment of the tail becomes active again, if its rest is small and can be cleared. */
void segment_continue(struct journal *, const struct journal_tail *);
/* segment_prepare - a step towards one that is ready, filled with zeros; false: none was needed or possible. */
bool segment_prepare(struct journal *);
/* segment_shrink - to the smallest size.  true: a commit is needed before larger ones can go. */
bool segment_shrink(struct journal *, bool even_if_full);
void segment_forget_surplus(struct journal *); /* removes the free ones beyond the spares */
/* segment_blank_fill - a file without a header gets its size and zeros.
 * segment_recycle - those that hold nothing above `released`, which is durable, are free. */
int segment_blank_fill(struct journal *, struct segment *, struct err *);
void segment_recycle(struct journal *, uint64_t released);
/* segment_broken - a write or sync of the active one failed: it is never written again. */
void segment_broken(struct journal *);
void segment_count_free(struct journal *);
/* segment_wipe_all - all of them, once they are free, for the last wish.  segment_wipe_free - those that
 * are. */
void segment_wipe_all(struct journal *);
void segment_wipe_free(struct journal *);
/* segment_replace - a new file with these first n bytes takes the place of the segment's.  0; -1. */
int segment_replace(struct journal *, struct segment *, const uint8_t *, size_t n, struct err *);

/* journal_repair.c */
/* repair_begin - reads the active segment into `repair`; -1: it does not verify.
 * repair_finish - all of it is durable; -1: try again. */
int repair_begin(struct journal *);
int repair_finish(struct journal *, struct err *);

/* journal_scan.c: fills the segments, the numbers, the id and the tail. */
int journal_scan(struct journal *, const struct journal_replay *, struct journal_tail *, struct err *);

/* journal_thread.c */
void journal_thread_stop(struct journal *);
void journal_wake(struct journal *);

/* journal_witness.c.  witness_read - sets options.known, if it names a commit.  -1: it cannot be read. */
int witness_read(struct journal *, struct err *);
void witness_write(struct journal *);

#endif
