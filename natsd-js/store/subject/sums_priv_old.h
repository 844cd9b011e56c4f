/*
 * What the files of the index share.
 *
 * data.mdb has of each stream its point, which runs there are, and, in a table of its own, what came last.  When
 * that is much it becomes a run, together with what comes then; and runs become one, bit by bit, so that a
 * key is written a few times and not a page for each change of it.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_PRIV_H
#define NATSD_JS_STORE_SUBJECT_SUMS_PRIV_H

#include <pthread.h>

#include "natsd-js/store/subject/sums.h"
#include "natsd-js/store/subject/sums_merge_old.h"
#include "natsd-js/store/subject/sums_run_old.h"
#include "natsd-js/store/subject/sums_seal.h"

#define KEY_TEXT_MAX 400u /* LMDB takes 511 bytes, of which 17 are ours */
#define KEY_MAX (9u + KEY_TEXT_MAX + 8u)
#define SUM_BYTES 24u /* of a value, without its check; before the subject when they are sealed */
#define VALUE_MAX (CODING_SEALED + SUM_BYTES + KEY_TEXT_MAX)
#define POINT_BYTES 40u
#define MERGES_MAX 4u
#define SEALS_MAX (UINT64_C(1) << 31) /* half of what NIST SP 800-38D 8.3 allows for one key */

enum sums_tag { TAG_POINT, TAG_WHOLE, TAG_RUNS, TAG_SEALS };

struct sums_set { /* newest first */
	unsigned count;
	struct sums_run *list[SUMS_RUNS_MAX]; /* each is held */
};

struct sums_merging { /* neighbours in the set become one */
	bool on;
	bool oldest; /* there is nothing older: what is gone need not be said */
	unsigned count;
	struct sums_run *from[SUMS_RUNS_MAX]; /* held by the set */
	struct sums_merge merge;
	struct run_build build;
	const struct merge_part *next;
	uint8_t uid[8]; /* of the last key, and the first serial that counts for it */
	uint64_t since;
};

struct merge_seen {
	MDB_val key, value; /* the last ones of this part */
};

struct sums {
	MDB_env *env;
	MDB_dbi table; /* points */
	MDB_dbi fresh; /* sums that are in no run yet */
	struct sums_seal *seal; /* NULL: none */
	_Atomic uint64_t seals; /* values sealed with its key, ever */
	uint8_t open[VALUE_MAX]; /* the value that was read last */
	size_t page;		 /* bytes of one */
	/*
	 * LMDB's lock file is written through a mapping, which raises SIGBUS on a full disk, so it is not
	 * used.  LMDB then preserves only the latest snapshot: each commit moves the one reader there.
	 */
	pthread_mutex_t reading; /* of the next three; recursive */
	MDB_txn *reader;
	int reader_error; /* of LMDB, when it was last moved */
	size_t bytes;	  /* of the file then */
	struct sums_pages pages; /* the owner's */
	char folder[RUN_PATH - 32];
	size_t memory; /* that the table of a run may take while it is made */
	char deaths[RUN_PATH]; /* path of the file that counts them; empty: this life is good */

	pthread_mutex_t writing; /* one thread at a time; mostly that of the jobs */
	/* of who writes; what it says under the lock the owner takes over */
	struct sums_set runs;
	uint64_t serial; /* the highest one ever used */
	uint64_t digest; /* of all that is fresh: an older page of the file, which is right in itself, is found out */
	struct sums_merging merging[MERGES_MAX];
	struct sums_run *retired; /* held, so that the owner is not the one to free their space on the disk */
	unsigned rest; /* so many batches, after a merge that failed */
	pthread_mutex_t lock;
	_Atomic unsigned version; /* of runs */
	_Atomic uint64_t since;	  /* runs from this one on count for all streams */
	_Atomic bool settled;	  /* merges may begin */
	_Atomic bool changed;	  /* since sums_tidy has last counted the void keys */
	_Atomic bool has_retired;
	unsigned asked_version;	  /* at the last sums_is_untidy */
	struct sums_set seen;	  /* the owner's */
	unsigned seen_version;

	/* sums_verify.c */
	uint64_t walk_uid, walk_seen; /* uid 0: there is no walk */
	struct buf walk_fresh;	      /* a copy of the fresh keys of the stream */
	struct sums_pair *walk_pairs; /* in that */
	uint8_t walk_prefix[9];
	struct sums_set walk_runs;
	struct sums_merge walk_merge;
	struct merge_seen walk_last[SUMS_RUNS_MAX + 2];
	struct sums_point walk_point;
};

/* sums.c */
/* sums_key_begin - uid in order of its bytes, what it is: 9 bytes.
 * sums_check - of a key and the `n` bytes of its value in front of it.
 * sums_value_read - text: the subject, or, when it was too long, nothing (sealed) or more than KEY_TEXT_MAX bytes;
 *	-1: damaged.
 * sums_point_read - since: the first run that counts for the stream.  -1: damaged. */
size_t sums_key_begin(uint8_t *key, uint64_t uid, enum sums_tag);
uint64_t sums_check(const MDB_val *key, const void *value, size_t n);
int sums_value_read(struct sums *, const MDB_val *key, const MDB_val *value, struct sum *, struct str *text);
int sums_point_read(const MDB_val *key, const MDB_val *value, struct sums_point *, uint64_t *since);
/* sums_read_begin - 0: `reader` may be used; else an error of LMDB.  sums_read_end - in either case.
 * sums_table_fetch - between them: all of data.mdb is in memory.  false: a bounded read has timed out.
 * sums_reader_move - after each commit, before the next transaction that writes. */
int sums_read_begin(struct sums *);
void sums_read_end(struct sums *);
bool sums_table_fetch(struct sums *, struct mono now);
void sums_reader_move(struct sums *);
/* sums_runs_see - the owner's view of them; not before its txn began: what was in `fresh` then, and is not any
 * more, is in one of them. */
const struct sums_set *sums_runs_see(struct sums *);
void sums_set_hold(struct sums_set *, const struct sums_set *from);
void sums_set_drop(struct sums_set *);

/* sums_write.c */
int sums_runs_load(struct sums *, MDB_txn *); /* as the table lists them; an error of LMDB */
void sums_merges_end(struct sums *);
void sums_retired_drop(struct sums *, bool all); /* or those that nobody else holds */

/* sums_verify.c */
void sums_walk_end(struct sums *);

#endif
