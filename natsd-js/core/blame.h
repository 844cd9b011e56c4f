/*
 * blame - finds the stream or consumer whose work keeps ending natsd-js, so that the next process leaves
 * it alone.
 *
 * Work on an asset is noted in memory that outlives the process.  After a death the next process counts it
 * against the asset that was noted:
 *
 *	a fault signal or the watchdog	twice within ten minutes, or four times in requests, since each
 *					request is refused by itself after two (common/ring/ring.h)
 *	any other cause			three times, without a change to the asset in between; a slice of a
 *					purge, a sweep, an expiry or a catch-up is a change.  Deaths while loading it
 *					are forgotten once a process ends in neither loading nor its work
 *
 * The asset is then offline until it is deleted, natsd-js is restarted on request, or the server is.
 * The hub's thread only.  Before blame_attach nothing is noted and nothing is blamed.
 */
#ifndef NATSD_JS_CORE_BLAME_H
#define NATSD_JS_CORE_BLAME_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/str.h"

enum work { WORK_LOAD = 1, WORK_TIMER, WORK_APPLY, WORK_REPORT, WORK_REQUEST, WORK_ASSIGNMENT };

#define BLAME_WINDOW_NS (600 * NS_PER_S)
#define BLAME_KEY_MASK (~UINT64_C(7)) /* keys leave these bits to enum work */

/* Keys are the same in every process.  blame_key_of_file - a stream as its store knows it. */
uint64_t blame_key(uint64_t parent, struct str name);
uint64_t blame_key_of_file(unsigned storage, uint64_t uid);

/* blame_attach - to HUB_BLAME_BYTES that are zeroed or were left by the last process, which died with a
 * fault or not.  life: the number of this process.  blame_detach - after a stop on request: the next
 * process tries the offline assets again. */
void blame_attach(void *memory, bool after_fault, uint32_t life);
void blame_detach(void);

/* blame_alive - in each turn.  blame_absence - the time from the last turn of an earlier process to the first one
 * of this.  A long one carries over to a process that follows within seconds, and so finds the same backlog. */
void blame_alive(int64_t now);
int64_t blame_absence(void);

/* blame_allows_reopening - natsd-js may restart itself for a stream that it could not read.  That may fail again, so
 * each yes doubles the pause before the next one, from a second to about an hour. */
bool blame_allows_reopening(int64_t now);

extern _Atomic uint64_t *blame_slot; /* private */

/* blame_track - until the next note, or blame_nobody. */
static inline void
blame_track(uint64_t key, enum work work)
{
	atomic_store_explicit(blame_slot, key | work, memory_order_relaxed);
	atomic_signal_fence(memory_order_seq_cst);
}

static inline void
blame_nobody(void)
{
	blame_track(0, 0);
}

/* blame_reason - why the asset must be offline, a constant; NULL: it need not.
 * blame_files - the uids of such streams in a store: at most BLAME_SUSPECTS. */
#define BLAME_SUSPECTS 1024u
const char *blame_reason(uint64_t key);
unsigned blame_files(unsigned storage, uint64_t *uids);

/* blame_is_suspect - a death counts against it.  blame_changed - it has been changed since.
 * blame_forget - it is deleted. */
bool blame_is_suspect(uint64_t key);
void blame_changed(uint64_t key);
void blame_forget(uint64_t key);

/* blame_stage - in builds with kill points, work on an asset named "fault-<work>-<n>" aborts, and on
 * "kill-<work>-<n>" raises SIGKILL, in the first n processes.  "later-<work>-<n>" is killed the fourth time. */
#ifdef NATSD_KILLPOINTS
void blame_stage(struct str name, enum work);
#else
#define blame_stage(name, work) ((void)0)
#endif

#endif
