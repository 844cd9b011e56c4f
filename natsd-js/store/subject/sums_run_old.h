/*
 * sums_run - a part of the index that never changes once it is there: keys in order with their values, and a table
 * of where they are (sums_places.h), in a file of LMDB of its own.
 *
 * An empty value says that the key is gone, whatever older parts say.
 *
 * Made by the thread of the jobs and read by any; `txn` is the owner's.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_RUN_H
#define NATSD_JS_STORE_SUBJECT_SUMS_RUN_H

#include <lmdb.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "natsd-js/store/subject/sums_pages.h"
#include "natsd-js/store/subject/sums_places.h"

/* LMDB reads through a mapping, so it must also write there if the mapping misses write(2). */
#define SUMS_WRITER_FLAGS (MDB_NOTLS | MDB_NORDAHEAD | (COHERENT_MMAP ? 0 : MDB_WRITEMAP))

#define RUN_PATH 512u

struct sums_run {
	uint64_t serial; /* a run with a higher one knows better */
	uint64_t keys;
	size_t page; /* bytes of one */
	MDB_env *env;
	MDB_dbi table;
	MDB_txn *txn;
	const uint8_t *first;  /* key */
	int32_t low, high;     /* places are between them */
	struct places places;
	struct sums_pages pages;
	_Atomic unsigned holders;
	struct sums_run *next_retired;
	bool busy; /* it is being merged, or cannot be; of the thread of the jobs */
};

/* run_open - held once; NULL: it is not there, or damaged.  run_drop - the last one closes it.
 * run_unlink - its name goes, whoever holds it still reads it. */
struct sums_run *run_open(const char *folder, uint64_t serial);
void run_hold(struct sums_run *);
void run_drop(struct sums_run *);
void run_unlink(const char *folder, uint64_t serial);

/* run_hash - of a key.  run_get - its value; 0, MDB_NOTFOUND or another error of LMDB;
 * within bounded reads also ETIMEDOUT. */
uint64_t run_hash(const MDB_val *key);
int run_get(struct sums_run *, uint64_t hash, MDB_val *key, MDB_val *value, struct mono now);

/*
 * run_lengthen - of any file of LMDB, behind a commit: pages at its end that were given up again before they were written are
 * counted, but not there.  Without that the file could not be told from one that was cut.
 */
void run_lengthen(MDB_env *);

/* runs_clean - removes the files of runs that `is_listed` says no to. */
void runs_clean(const char *folder, bool (*is_listed)(void *, uint64_t serial), void *arg);

struct run_build {
	const char *folder;
	uint64_t serial, keys;
	size_t memory;
	MDB_env *env; /* NULL: none */
	MDB_txn *txn;
	MDB_dbi table, own;
	MDB_cursor *at;
	size_t waits; /* bytes since the last commit */
	/* behind the last key: where they are, one part of the table after the other */
	bool is_full, is_placed;
	struct places places;
	unsigned part;
	uint8_t *fill; /* that part; NULL: not begun */
	const uint8_t *first;
	int32_t low, high;
};

/*
 * run_begin - a new one.  memory: bytes that its table may take at a time; with too little of it for the keys there
 *	are it has none, and they are searched for.
 * run_add - keys have to rise.  MDB_KEYEXIST: they do not.
 * run_place - behind the last one: looks where some of them are, at most *most, which becomes what is left of it;
 *	until is_placed.
 * run_end - durable with its name.  An error leaves run_abort to the caller.
 * All: 0 or an error of LMDB.  run_abort - none is fine.
 */
int run_begin(struct run_build *, const char *folder, uint64_t serial, size_t memory);
int run_add(struct run_build *, MDB_val *key, MDB_val *value);
int run_place(struct run_build *, uint64_t *most);
int run_end(struct run_build *);
void run_abort(struct run_build *);

#endif
