/*
 * sums_base - the *base* of the subject index: the file data.mdb, and all use of LMDB.
 *
 * The base has the points and sums that have changed since the newest run, and names that run.
 * It is small, so it is verified whole when it is opened, and brought into memory whole for reading.
 *
 * LMDB's lock file would raise SIGBUS on a full disk, and is not used.  LMDB then preserves only the
 * latest snapshot, so base_publish must follow each base_write and base_empty, while nobody reads.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_BASE_H
#define NATSD_JS_STORE_SUBJECT_SUMS_BASE_H

#include "common/disk/disk.h"
#include "natsd-js/store/subject/sums_page.h"

struct sums_base;

/*
 * base_open - opens or makes the base in the disk's root, whose path is `folder`.  A damaged one is
 *	set aside and begins empty; see SUMS_DEATHS.  NULL with a reason.
 * base_close - accepts NULL.
 * base_good - records that this life has not died of the base.
 * base_reset - replaces the base by an empty one that names no run.  After -1 it is worn.
 * base_successor - of an emptied base: a new file takes its name, so that its free pages go.  The caller closes the old
 *	one.  NULL: nothing has changed.
 * base_is_worn - LMDB has given up, or a point is damaged.  Writes fail until base_reset.
 * base_newest_run - returns a serial, or 0.
 */
struct sums_base *base_open(struct disk *, const char *folder, struct err *);
void base_close(struct sums_base *);
void base_good(struct sums_base *);
int base_reset(struct sums_base *, struct err *);
struct sums_base *base_successor(struct sums_base *, struct err *);
bool base_is_worn(const struct sums_base *);
bool base_owns_file(const char *name);
uint64_t base_newest_run(const struct sums_base *);

/*
 * base_fits - with these batches, the sums would take no more than about so many bytes.
 * base_write - commits batches.  Clearing or removing a stream does not hide what runs have of it.
 * base_empty - commits that the run with this serial has taken over all contents.
 */
bool base_fits(struct sums_base *, const struct sums_batch *, unsigned n, size_t bytes);
int base_write(struct sums_base *, const struct sums_batch *, unsigned n, struct err *);
int base_empty(struct sums_base *, uint64_t run, struct err *);
void base_publish(struct sums_base *);
size_t base_file_bytes(const struct sums_base *); /* as of the last base_publish */

/* The owner and the writer each read what was published through a *view*.  NULL is an empty view. */
enum base_user { BASE_OWNER, BASE_WRITER, BASE_USERS };
struct base_view *base_view(struct sums_base *, enum base_user);

struct base_cursor {
	struct MDB_cursor *at;
	uint64_t uid;
	struct str from; /* must stay until the first base_next */
	char value[RUN_VALUE_MAX];
};

/*
 * These return RESULT_OK, RESULT_NONE, or RESULT_ERROR for damage.
 * base_fetch - lets the owner read without page faults, or returns WAIT_READ.  It accepts NULL.
 * base_point_from - raises *uid to the next stream that has a point.
 * base_find - gives a count of 0 for a subject that was removed.
 * base_seek - moves in front of the stream's first key that is not lower.  base_end always follows.
 */
enum result base_fetch(struct sums_base *, struct mono now);
enum result base_point(struct base_view *, uint64_t uid, struct sums_point *);
enum result base_point_from(struct base_view *, uint64_t *uid, struct sums_point *);
enum result base_find(struct base_view *, uint64_t uid, struct str key, struct sum *);
enum result base_seek(struct base_view *, struct base_cursor *, uint64_t uid, struct str from);
enum result base_next(struct base_cursor *, struct sums_pair *);
void base_end(struct base_cursor *);

#endif
