/*
 * sums_pages - brings pages of one LMDB file into memory before the owner touches them, within bounded reads.
 *
 * Pages whose place is known are read.  Which pages a search or a cursor needs only LMDB knows, so unless the whole
 * file is resident the reader's thread goes that way first: a *probe*.  The owner's.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_PAGES_H
#define NATSD_JS_STORE_SUBJECT_SUMS_PAGES_H

#include <lmdb.h>

#include "common/disk/residency.h"

#define PROBE_KEY_MAX 511u

struct sums_run;

struct probe_key {
	size_t n;
	uint8_t bytes[PROBE_KEY_MAX];
};

struct sums_pages {
	struct residency resident;
	int fd;
	struct probe_key from, to; /* the last probe has passed these keys; to.n 0: and all behind them */
	struct mono probed_until;
};

/* sums_pages_open - of the first bytes of the file.  inside: any key or small value that a read-only txn has returned.
 *	Without memory, accesses wait for the disk.
 * sums_pages_grow - the file has so many bytes now.  sums_pages_close - zeroed is fine. */
void sums_pages_open(struct sums_pages *, MDB_env *, const void *inside, size_t page, size_t bytes);
void sums_pages_grow(struct sums_pages *, size_t bytes);
void sums_pages_close(struct sums_pages *);

/*
 * These return false if the disk has not answered in time.
 * sums_pages_fetch - these bytes of the mapping.  sums_pages_fetch_all - of a small file.
 * sums_pages_seek - what a search of the run for the key needs.  sums_pages_step - what a cursor needs to leave the key.
 */
bool sums_pages_fetch(struct sums_pages *, const void *, size_t n, struct mono now);
bool sums_pages_fetch_all(struct sums_pages *, struct mono now);
bool sums_pages_seek(struct sums_run *, const MDB_val *key, struct mono now);
bool sums_pages_step(struct sums_run *, const MDB_val *key, struct mono now);

#endif
