/*
 * log_reserve - the reserve (common/reserve/reserve.h) of the Raft log.  After another program has
 * filled the disk, it still lets natsd-raft log a purge, write snapshots, and rewrite the groups'
 * state when it starts.
 *
 * Its size follows the amount of data in the groups.  The journal's thread resizes it and moves its
 * data back to the real files, since the main thread must not wait for the disk.
 */
#ifndef RAFT_LOG_LOG_RESERVE_H
#define RAFT_LOG_LOG_RESERVE_H

#include <stdatomic.h>

#include "common/journal/journal.h"
#include "common/reserve/reserve.h"

struct log_reserve {
	/* The disk that the journal uses: it wraps the real one, and diverts writes to the reserve
	 * when that is full. */
	struct disk *disk;
	_Atomic uint64_t wanted; /* the size that the journal's thread is to give the reserve */
	/* The last attempt to resize the reserve failed, or left its size unchanged. */
	atomic_bool resize_failed;
	/* The largest total size of all groups' logs since the last periodic check whether the
	 * reserve can shrink. */
	uint64_t peak;
	int64_t review_at, work_at; /* when the reserve may next shrink, and when work is next retried; in ms */
};

/*
 * In these functions, `held_bytes` is the size of all Raft logs, and `free_bytes` the free disk
 * space.
 *
 * log_reserve_open - opens the reserve on the disk `below`, which the caller still owns.  Returns
 * -1 on error; call log_reserve_free even then.
 *
 * log_reserve_status - the reserve's size and usage, without the part that the journal's thread is
 * about to give back: another program may take that at any moment.
 *
 * log_reserve_will_grow - whether the reserve is too small for the logs, and is expected to grow
 * soon.
 *
 * log_reserve_wants_work - updates the reserve's wanted size, and returns whether log_reserve_work
 * should run.  Call it in each turn.
 *
 * log_reserve_work - on the journal's thread: moves the reserve's data back to the real files or,
 * if it holds none, resizes it.
 */
int log_reserve_open(struct log_reserve *, struct disk *below, struct err *);
struct reserve_status log_reserve_status(const struct log_reserve *);
bool log_reserve_will_grow(struct log_reserve *, uint64_t held_bytes, uint64_t free_bytes);
bool log_reserve_wants_work(struct log_reserve *, uint64_t held_bytes, uint64_t free_bytes, int64_t now_ms);
void log_reserve_work(void *log_reserve);
void log_reserve_free(struct log_reserve *);

#endif
