/*
 * sums - the subject index: the sums by subject of one owner's streams, on the disk.
 *
 * The index holds nothing that the blocks lack.  It verifies all that it reads, and knows
 * for each stream up to which commit of the journal its sums count.
 *
 * sums_write, sums_remove, sums_erase, sums_tidy, sums_good and sums_renew wait for the disk, on any thread.
 * The other calls are the owner's.
 * Within bounded reads (common/disk/bounded_read.h) they return WAIT_READ if the disk has not
 * answered in time.  That says nothing about the index, and voids a cursor.
 * RESULT_ERROR means that the stream's sums are damaged, until a batch with `clear` replaces them.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_H
#define NATSD_JS_STORE_SUBJECT_SUMS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/result.h"
#include "common/base/str.h"
#include "common/crypto/coding.h"
#include "common/disk/disk.h"

/* The key of a longer subject is its beginning and its hash. */
#define SUMS_TEXT_MAX 400u
#define SUMS_KEY_MAX (SUMS_TEXT_MAX + 8u)
struct str sums_key(struct str subject, char room[SUMS_KEY_MAX]); /* lies in `room` */
bool sums_key_is_of(struct str key, struct str subject);
uint64_t sums_key_hash(struct str key); /* the subject_hash() of its subject */

struct sums;

struct sum {
	uint64_t first, last, count;
	bool first_old, last_old;
};

struct sums_point { /* of one stream */
	uint64_t commit;   /* it counts what the journal says up to here */
	uint64_t subjects; /* how many there are */
	uint64_t life;	   /* id of the journal that it was counted with, plus the commit that the state file had synced */
};

struct sums_batch {
	uint64_t uid;
	const struct buf *sums; /* is made by sums_put; NULL with `clear` removes the stream */
	bool clear;		/* everything else of the stream goes */
	struct sums_point point;
};

#define SUMS_BASE_BYTES (1u << 20) /* A transaction may keep all of them in memory. */

struct sums_options {
	const char *folder; /* is made if it is absent; without a path there is no base */
	struct disk *disk;  /* may be NULL; a test's disk, with the folder as its root */
	const struct coding_keys *keys; /* With a cipher there is no base. */
	size_t memory;	   /* limits the Bloom filter that is being written, and sizes the cache */
	size_t base_bytes; /* More sums than these become a run; 0 is SUMS_BASE_BYTES. */
};

/*
 * sums_open - an index that is incomplete, or has another format, key or cipher, begins anew, and
 *	all files that it does not need are removed.  Damage of the base can kill the process, so it
 *	also begins anew after SUMS_DEATHS lives that did not reach sums_good.  NULL with a reason.
 * sums_close - accepts NULL.
 */
#define SUMS_DEATHS 2u
struct sums *sums_open(const struct sums_options *, struct err *);
void sums_good(struct sums *);
void sums_close(struct sums *);

/*
 * sums_worn - the index takes no more writes, as after LMDB has failed to write its meta page.
 * sums_renew - empties a worn index, while no other thread uses it.  If that fails it stays worn.
 */
bool sums_worn(struct sums *);
void sums_renew(struct sums *);

/* sums_stream_bytes - about what the stream's keys take of the files, and perhaps of the room for their copy, the void ones too. */
uint64_t sums_stream_bytes(struct sums *, uint64_t uid, bool with_copy);

enum result sums_point(struct sums *, uint64_t uid, struct sums_point *);
enum result sums_find(struct sums *, uint64_t uid, struct str subject, struct sum *);

/*
 * sums_each_from - visits the stream's subjects that begin with `prefix`, in the order of their
 *	bytes, until fn returns false.  It also stops among removed subjects when the slice of steps
 *	is used up.  The cursor is then behind that subject.  Without `whole`, the text is only a
 *	key, and only the messages have the subject.  fn may read the index, but not write it.
 * sums_rewind - moves the cursor to the beginning, or ends it.
 * sums_skip - moves the cursor behind all subjects with this prefix, which ends with a dot and is no
 *	longer than SUMS_TEXT_MAX.
 */
struct sums_cursor { /* zeroed: at the beginning */
	char key[SUMS_KEY_MAX + 1];
	size_t n;
	bool ended; /* out: there are no more */
};
enum result sums_each_from(struct sums *, uint64_t uid, struct str prefix,
    struct sums_cursor *, bool (*fn)(void *, struct str text, bool whole, const struct sum *),
    void *arg);
void sums_rewind(struct sums_cursor *, bool ended);
void sums_skip(struct str prefix, struct sums_cursor *);

/*
 * sums_verify - reads `n` more keys of the stream, and returns RESULT_AGAIN if more are left.  In the
 *	end it compares their number with the point, unless that has changed.  Another uid begins again.
 */
enum result sums_verify(struct sums *, uint64_t uid, unsigned n);

/*
 * sums_put - adds a sum to the bytes of a batch; a count of 0 removes the subject.  -1: no memory.
 * sums_write - writes batches of different streams with their points, all or none.
 * sums_remove - removes a stream.  If the disk fails, the next write does it.
 */
int sums_put(struct buf *, struct str subject, const struct sum *);
int sums_write(struct sums *, const struct sums_batch *, unsigned n, struct err *);
void sums_remove(struct sums *, uint64_t uid);

/*
 * Runs are merged as batches come, so those of a store that only loses subjects would stay.
 * sums_is_untidy - the owner asks now and then whether to have sums_tidy called.  That also
 *	releases an idle cache.
 * sums_tidy - if most keys are void, or a fifth when it is urgent, merges some of them away.  RESULT_AGAIN: more is left.
 */
bool sums_is_untidy(struct sums *);
enum result sums_tidy(struct sums *, bool urgent);

/* sums_copy_bytes - the room that it needs to drop its void keys, beyond what its merges have taken already.
 * sums_merge_bytes - the same if those keys are most; otherwise 0.  Any thread. */
uint64_t sums_copy_bytes(struct sums *);
uint64_t sums_merge_bytes(struct sums *);
/* sums_is_merging - an urgent sums_tidy would give back space: that of an unfinished merge, or of void keys.  Any thread. */
bool sums_is_merging(struct sums *);

/*
 * sums_erase - after a write that has given the stream a point with a commit: the keys leave all files of the index,
 *	except those that have messages.  That writes a few pages for each key, and replaces the base.  For `unknown` keys, or
 *	if a run cannot be edited, all runs are merged instead.
 *	WAIT_READ: a slow read keeps it from beginning.  After RESULT_ERROR the erasure has to be repeated.
 */
struct sums_erasure { /* zeroed: none */
	struct buf keys; /* each a str16 */
	bool unknown;	 /* Any key without messages may be among them. */
};
enum result sums_erase(struct sums *, uint64_t uid, struct sums_erasure *);

#endif
