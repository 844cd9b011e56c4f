/*
 * large - records that go to their place in a block file at once, while the journal holds only their
 * heads (FORMAT, sections 2 and 3): a large message, or a bundle of adjacent messages of a busy stream.
 * Messages that another log has share two heads, however small they are: one for the *series* of all but the last,
 * and one for the last.
 *
 * The owner gives them their place and hangs their bytes on the heads in the journal; the sync thread
 * writes and syncs them ahead of the commit.  If that fails, the commit takes the whole records, and their bytes
 * stay in memory until a checkpoint has moved the block to another file.
 */
#ifndef NATSD_JS_STORE_BLOCK_LARGE_H
#define NATSD_JS_STORE_BLOCK_LARGE_H

#include "natsd-js/store/block/block.h"

#define LARGE_PAYLOAD 48u /* of the journal's record: block, offset, the fixed part of the record */

#define BUNDLE_RECORD_MIN 1024u /* for each head, on average; smaller ones are replayed faster from the journal */

struct series { /* adjacent messages of a block, with consecutive sequences */
	uint32_t number, at, bytes;
	uint64_t first, last;
	uint64_t checks;  /* the sum of theirs */
	struct str whole; /* in the journal, after a failed write: the records; borrowed */
};

struct large_record { /* one head in the journal */
	struct journal_ahead ahead; /* first */
	struct large *large;
	uint32_t offset;       /* in its data */
	uint32_t series_bytes; /* 0: it stands for one message */
};

struct large {
	struct large *next;	    /* in the order of tickets */
	uint64_t ticket, uid;
	uint32_t number, at, bytes; /* its place, and with the zeros behind it */
	bool is_new, packed;	    /* the file is to be made, and compressed */
	bool is_bundle;
	bool direct;		    /* its bytes bypass the page cache */
	bool failed;		    /* out, with its reason */
	struct err err;
	uint8_t *data;
	size_t room; /* there */
	struct block *block; /* the owner's; NULL: it has gone */
	struct large *listed; /* the thread's: the next one that it has yet to write */
	uint64_t series_first, series_checks; /* of the last series */
	uint64_t last_seq, last_check; /* of the last message */
	uint32_t count, most;
	struct large_record records[];
};

struct large_head { /* what the journal has of one */
	uint32_t number, at, bytes; /* without the zeros behind it */
	uint64_t seq;
	const uint8_t *fixed; /* RECORD_HEAD bytes; borrowed */
};

/* bundle_bytes - so many are worth a sync of their own.
 * bundle_count - the open commit gets a message.  awaited: its publisher waits for that commit.  true: it is worth
 *	a bundle.  Beside a waiting publisher that gains nothing from them, the next few commits have no bundles.
 * bundle_open - the block's bundle in the open commit, if it has room for so many bytes; NULL.
 * bundle_allow_series - whether the stream's next message may be replayed together with its last one.  The
 *	owner's first busy stream only asks for the format that series need. */
size_t bundle_bytes(const struct store *);
bool bundle_count(struct stream *, size_t bytes, bool awaited);
struct large *bundle_open(const struct block *, size_t bytes);
void bundle_allow_series(struct stream *, bool);

/* series_take_wish - true once, after such a stream has asked.  series_allow - the store has that format. */
bool series_take_wish(struct store *);
void series_allow(struct store *);

/* extent_reserve - room for one more; -1: no memory.
 * large_place - adds the record at the end of the block, and its head to the journal, where store_begin has room.
 * extent_from - the first that reaches behind offset; NULL.  extent_bytes - of those that begin in
 * from..to.  extent_on_way - is one of them not done yet?  extent_landed - those in the part that
 * is known to be in the file are forgotten. */
int extent_reserve(struct block *);
void large_place(struct block *, struct large *, struct record *, uint8_t *head);
const struct extent *extent_from(const struct block *, uint32_t offset);
uint32_t extent_bytes(const struct block *, uint32_t from, uint32_t to);
bool extent_on_way(const struct block *);
void extent_landed(struct block *);
void extent_free(struct block *);
uint64_t extent_unwritten_bytes(const struct block *);
/* large_new - with room for so many bytes; NULL: no memory.  large_free - NULL is fine. */
struct large *large_new(struct store *, size_t bytes, bool is_bundle);
void large_free(struct store *, struct large *);
/* large_waits - so much is on its way that the next one has to wait.
 * large_take - the next one that is done with this ticket, for large_release; NULL: none.
 * large_release - frees it, or leaves it to its block if it was not written. */
bool large_waits(const struct store *);
struct large *large_take(struct store *, uint64_t ticket);
void large_release(struct store *, struct large *);
void large_forget(struct store *); /* what is on its way; the sync thread has ended */
/* large_parse - false: it says nothing that can be.  large_load - its bytes, to be freed, and the
 * record in them; NULL.  large_is_absent - for this reason: they are not there, or do not verify. */
bool large_parse(const struct journal_entry *, struct large_head *);
uint8_t *large_load(struct store *, uint64_t uid, const struct large_head *, struct record *,
    struct err *);
bool large_is_absent(const struct err *);
/* series_parse - false: it says nothing that can be.  series_load - what the file has of its bytes, to be freed, and
 * how many those are; NULL. */
bool series_parse(const struct journal_entry *, struct series *);
uint8_t *series_load(struct store *, uint64_t uid, const struct series *, size_t *n, struct err *);

/* The side of the sync thread. */
struct larges;
int larges_open(struct store *); /* The owner must have its writer.  -1: no memory. */
void larges_free(struct larges *); /* NULL is fine */
/* larges_sync_error - for the owner: the errno of a failed sync of the interval, once; 0: none. */
int larges_sync_error(struct larges *);

#endif
