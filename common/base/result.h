/*
 * result - how a piece of work has ended.
 *
 * Work is done, has failed, or is *unfinished*.  Unfinished work has kept its progress, and is called again with the
 * same arguments.  A caller that cannot go on either returns that result unchanged, up to the timer or request, which
 * hands it to the scheduler (in natsd-js: core/timer.h, serve/request.h).
 */
#ifndef NATSD_COMMON_BASE_RESULT_H
#define NATSD_COMMON_BASE_RESULT_H

#include <stdbool.h>

/* The compiler rejects a call whose result is neither read nor cast to void. */
#if defined(__clang__)
#define MUST_BE_READ __attribute__((warn_unused_result))
#elif __GNUC__ >= 11
#define MUST_BE_READ [[nodiscard]]
#else
#define MUST_BE_READ
#endif

enum MUST_BE_READ result {
	RESULT_OK,
	RESULT_NONE,	/* there is no such stream, message or key */
	RESULT_FULL,	/* the disk has no space */
	RESULT_DAMAGED, /* the answer depends on a message that is lost */
	RESULT_ERROR,	/* the reason is in *err, or where the function says */

	RESULT_AGAIN = 8, /* the slice of steps is used up, and the next turn can go on */

	/* The work waits for an event.  Each is a bit, so that an unsigned holds a set of them. */
	WAIT_ROOM = 16,	  /* a commit or checkpoint advances, or output has left */
	WAIT_READ = 32,	  /* a slow read of the disk returns, or a recount of subjects ends */
	WAIT_STREAM = 64, /* other work releases a stream or account: a task, a hold, loading */
	WAIT_PEER = 128,  /* natsd-raft, the front or another server reports, or such a report takes effect */
};

static inline bool
is_unfinished(enum result r)
{
	return (r >= RESULT_AGAIN);
}

/* result_of - for a function that returns 0 or -1. */
static inline enum result
result_of(int rc)
{
	return (rc == 0 ? RESULT_OK : RESULT_ERROR);
}

#endif
