/*
 * log_reserve - the reserve (common/reserve/reserve.h) beneath the Raft log, so that the entry of a purge, the snapshots and the images
 * of a start are written after another program has filled the disk.
 *
 * Its size follows what the groups hold.  The journal's thread resizes and drains it, since the main thread must not wait for the disk.
 */
#ifndef RAFT_LOG_LOG_RESERVE_H
#define RAFT_LOG_LOG_RESERVE_H

#include <stdatomic.h>

#include "common/journal/journal.h"

struct log_reserve {
	struct disk *disk; /* the journal writes through this one */
	_Atomic uint64_t wanted; /* the size that the journal's thread is to give the reserve */
	atomic_bool resize_failed; /* its last attempt changed nothing */
	uint64_t peak;		 /* the most bytes that the groups have held since the last review */
	int64_t review_at, work_at; /* when the reserve may next shrink, and when work is next retried; in ms */
};

/*
 * log_reserve_open - `below` stays the caller's.  -1: the reason; log_reserve_free is still due.
 * log_reserve_will_grow - the reserve is too small for the bytes that the groups hold, and is expected to grow soon.
 * log_reserve_wants_work - call it in each turn, with the bytes that the groups hold and that the disk has free.
 * log_reserve_work - resizes or drains the reserve.  On the journal's thread, after log_reserve_wants_work returned true.
 */
int log_reserve_open(struct log_reserve *, struct disk *below, struct err *);
bool log_reserve_will_grow(struct log_reserve *, uint64_t held_bytes, uint64_t free_bytes);
bool log_reserve_wants_work(struct log_reserve *, uint64_t held_bytes, uint64_t free_bytes, int64_t now_ms);
void log_reserve_work(void *log_reserve);
void log_reserve_free(struct log_reserve *);

#endif
