/*
 * sums - the sums by subject of all streams that are not in memory: tables in LMDB (sums_priv.h).
 *
 * An index, never the only record (faults.md rule 9): each value has a check over key and value,
 * what it leads to is verified, and all of it can be made again from the blocks.  Of each stream it
 * says up to which commit of the journal it counts.
 *
 * sums_find, sums_each and sums_put are the owner's; sums_write and sums_remove are of any thread, mostly that of
 * the jobs, which also calls sums_good and sums_renew.
 *
 * Within bounded reads (common/disk/bounded_read.h), sums_find, sums_each and sums_verify touch no page before it is
 * in memory.  SUMS_LATE: the disk has not answered in time.  That says nothing about the index; a cursor is void.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_H
#define NATSD_JS_STORE_SUBJECT_SUMS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/crypto/coding.h"
#include "common/disk/disk.h"
#include "common/base/err.h"
#include "common/base/str.h"
#include "natsd-js/store/result.h"

/* The key of a longer subject is its beginning and its hash. */
#define SUMS_TEXT_MAX 400u
#define SUMS_KEY_MAX (SUMS_TEXT_MAX + 8u)

struct sums;

struct sum {
	uint64_t first, last, count;
	bool first_old, last_old;
};

struct sums_point { /* of one stream */
	uint64_t commit;   /* it counts what the journal says up to here */
	uint64_t subjects; /* how many there are */
	uint64_t life;	   /* id of the journal that it was counted with */
};

struct sums_batch {
	uint64_t uid;
	const struct buf *sums; /* of sums_put */
	bool clear;		/* everything else of the stream goes */
	struct sums_point point;
};

enum sums_result { SUMS_OK, SUMS_NONE, SUMS_ERROR, SUMS_LATE };

/*
 * sums_open - the folder is made when it is absent; a table that is damaged is set aside (renamed),
 *	and begins anew.  Damage of it can kill us: after SUMS_DEATHS lives that did not get as
 *	far as sums_good it is taken for damaged, too.  With a cipher subjects and sums are sealed
 *	(sums_seal.h); a table that is coded in another way is removed, and begins anew.  memory: what it may
 *	take, beside what is written.  NULL.
 * sums_close - NULL is fine.
 */
#define SUMS_DEATHS 2u
struct sums *sums_open(const char *folder, const struct coding_keys *, size_t memory, struct err *);
void sums_good(struct sums *);
void sums_close(struct sums *);

/*
 * sums_worn - the index has to be replaced: LMDB refuses all work after a failed write of its meta
 *	page, or its key has sealed as many values as random nonces allow.
 * sums_renew - replaces it by an empty one with a new key, while no other thread uses it.  If that
 *	fails it stays worn, and every call fails.
 */
bool sums_worn(struct sums *);
void sums_renew(struct sums *, const struct coding_keys *);

enum sums_result sums_point(struct sums *, uint64_t uid, struct sums_point *);
enum sums_result sums_find(struct sums *, uint64_t uid, struct str subject, struct sum *);

/*
 * sums_each - all of the stream whose subject begins with `prefix`, in the order of their bytes,
 *	until fn returns false; when they are sealed in no order, and all that have its whole tokens.  whole:
 *	the text is all of the subject; else it was too long for a key, and only the message `last` says it.
 */
enum sums_result sums_each(struct sums *, uint64_t uid, struct str prefix,
    bool (*fn)(void *, struct str text, bool whole, const struct sum *), void *arg);

/*
 * sums_each_from - the same, behind the subject at which fn last returned false.  It also stops in a long
 *	run of removed subjects when the slice of steps is used up.
 * sums_skip - moves the cursor behind all subjects with this prefix, which ends with a dot and is no
 *	longer than a key holds.
 */
struct sums_cursor { /* zeroed: at the beginning */
	uint8_t key[511];
	size_t n;
	bool ended; /* out: there are no more */
};
void sums_skip(struct sums *, uint64_t uid, struct str prefix, struct sums_cursor *);
enum sums_result sums_each_from(struct sums *, uint64_t uid, struct str prefix, struct sums_cursor *,
    bool (*fn)(void *, struct str text, bool whole, const struct sum *), void *arg);

/*
 * sums_verify - some more of the stream, `n` keys, all of one moment: are they what the point says,
 *	and are they found?  What is not found could not be told from what is not there.  Another
 *	stream than at the last call: from its beginning.  SUMS_OK: there is more; SUMS_NONE: it is
 *	all right; SUMS_ERROR: it is damaged.
 */
enum sums_result sums_verify(struct sums *, uint64_t uid, unsigned n);

/* sums_settled - what the life before left was looked at: the parts of the table may become one. */
void sums_settled(struct sums *);

/*
 * sums_put - adds one to the bytes of a batch, count 0: it is gone.  -1: no memory.
 * sums_write - all batches with their points, as one.
 * sums_remove - all of a stream, some at a time; SUMS_NONE when nothing is left.
 */
int sums_put(struct sums *, struct buf *, uint64_t uid, struct str subject, const struct sum *);
int sums_write(struct sums *, const struct sums_batch *, unsigned n, struct err *);
enum sums_result sums_remove(struct sums *, uint64_t uid);

/*
 * Runs are merged as batches come, so those of a store that only loses subjects would stay.
 * sums_is_untidy - the owner asks now and then whether to have sums_tidy called.
 * sums_tidy - if most keys are void, merges some of them away.  true: more is left.
 */
bool sums_is_untidy(struct sums *);
bool sums_tidy(struct sums *);

#endif
