/*
 * chore - file I/O beside the supervisor's loop, which must go on while a disk is frozen or slow.
 *
 * Each chore runs in a thread of its own, so a file system that hangs delays only the chores that
 * use it.  `work` may log, and may use only data that the loop does not change until `done`.
 */
#ifndef SUPERVISOR_CHORE_H
#define SUPERVISOR_CHORE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

struct chores;
struct event_base;

typedef void chore_fn(void *ctx);

/* Part of its owner; zeroed, it is idle. */
struct chore {
	bool busy; /* from chore_start until `done` is called */
	bool has_thread;
	pthread_t thread;
	struct chores *all;
	chore_fn *work, *done;
	void *ctx;
};

struct chores *chores_new(struct event_base *, struct err *);

/* chores_finish - after the loop has ended, completes the busy chores and frees the set.  False:
 * one is still at work after `ms`, so its data must not be freed. */
bool chores_finish(struct chores *, int64_t ms);

/* chore_start - of an idle chore.  `done` is called in a later turn of the loop.  If the system
 * refuses a thread, `work` runs in this call. */
void chore_start(struct chores *, struct chore *, chore_fn *work, chore_fn *done, void *ctx);

/* chore_thread - creates a thread that takes no signals.  0, or an error number. */
int chore_thread(pthread_t *, void *(*run)(void *), void *arg);

#endif
