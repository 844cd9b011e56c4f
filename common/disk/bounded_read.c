#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#if __has_include(<linux/openat2.h>)
#include <linux/openat2.h>
#include <sys/syscall.h>
#endif

#include "common/base/mono.h"
#include "common/base/steps.h"
#include "common/disk/bounded_read.h"

#define WAITS 10 /* the limit in parts, so that a process that was stopped does not blame the disk */

struct call {
	void (*run)(void *), (*discard)(void *);
	void *arg;
};

struct reader {
	pthread_mutex_t queue; /* held by the one caller that waits */
	pthread_mutex_t lock;  /* of the rest */
	pthread_cond_t asked, answered;
	bool started;
	enum { READER_IDLE, READER_ASKED, READER_READING, READER_DONE } state;
	atomic_bool stuck; /* the caller has left, so the reader discards the call */
	struct call call;
	void (*notify)(void *);
	void *notify_arg;
};

#define READER_INIT                                                                                \
	{ .queue = PTHREAD_MUTEX_INITIALIZER, .lock = PTHREAD_MUTEX_INITIALIZER, .asked = PTHREAD_COND_INITIALIZER }

static struct reader reader = READER_INIT;
static _Atomic(pthread_mutex_t *) stuck_lock; /* a wait for it has timed out, and it was not taken since */
static _Atomic int64_t stuck_lock_ns;	      /* when a caller last gave up on it */
static thread_local unsigned depth;
static thread_local bool timed_out;

/* ---- the reader's thread ---- */

static void
run_asked(struct reader *r)
{
	struct call call = r->call;

	r->state = READER_READING;
	pthread_mutex_unlock(&r->lock);
	call.run(call.arg);
	pthread_mutex_lock(&r->lock);
	if (r->stuck) {
		pthread_mutex_unlock(&r->lock);
		call.discard(call.arg); /* closing a file may wait, too */
		pthread_mutex_lock(&r->lock);
	}
	r->state = r->stuck ? READER_IDLE : READER_DONE;
	if (atomic_exchange(&r->stuck, false) && r->notify != NULL)
		r->notify(r->notify_arg);
	pthread_cond_signal(&r->answered);
}

static void *
serve(void *arg)
{
	struct reader *r = arg;

	pthread_mutex_lock(&r->lock);
	for (;;) {
		if (r->state == READER_ASKED)
			run_asked(r);
		else
			pthread_cond_wait(&r->asked, &r->lock);
	}
	return (NULL);
}

/* The child of a fork has no threads. */
static void
forget_reader(void)
{
	reader = (struct reader)READER_INIT;
}

static bool
start(struct reader *r)
{
	pthread_condattr_t attr;
	pthread_t thread;

	if (r->started || pthread_condattr_init(&attr) != 0)
		return (r->started);
	if (pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0 && pthread_atfork(NULL, NULL, forget_reader) == 0 &&
	    pthread_cond_init(&r->answered, &attr) == 0) {
		r->started = pthread_create(&thread, NULL, serve, r) == 0;
		if (r->started)
			pthread_detach(thread);
		else
			pthread_cond_destroy(&r->answered);
	}
	pthread_condattr_destroy(&attr);
	return (r->started);
}

/* ---- the caller's thread ---- */

static struct timespec
end_of_part(clockid_t clock)
{
	struct timespec until;

	clock_gettime(clock, &until);
	until.tv_nsec += BOUNDED_READ_MS * NS_PER_MS / WAITS;
	until.tv_sec += until.tv_nsec / NS_PER_S;
	until.tv_nsec %= NS_PER_S;
	return (until);
}

/* Time counts only while the reader is in its call, not while it waits for a processor. */
static bool
await_answer(struct reader *r)
{
	for (unsigned waits = 0; r->state != READER_DONE && waits < WAITS;) {
		bool reading = r->state == READER_READING;
		struct timespec until = end_of_part(CLOCK_MONOTONIC);

		if (pthread_cond_timedwait(&r->answered, &r->lock, &until) != 0)
			waits += reading;
	}
	return (r->state == READER_DONE);
}

static int
time_out(void)
{
	timed_out = true;
	errno = ETIMEDOUT;
	return (-1);
}

static int
ask(struct reader *r, struct call call)
{
	if (r->stuck) {
		call.discard(call.arg);
		return (-1);
	}
	if (!start(r)) {
		call.run(call.arg);
		return (0);
	}
	r->call = call;
	r->state = READER_ASKED;
	pthread_cond_signal(&r->asked);
	if (!await_answer(r)) {
		r->stuck = true;
		return (-1);
	}
	r->state = READER_IDLE;
	return (0);
}

int
bounded_call(void (*run)(void *), void (*discard)(void *), void *arg)
{
	struct mono began = mono_now();
	int result;

	pthread_mutex_lock(&reader.queue);
	pthread_mutex_lock(&reader.lock);
	result = ask(&reader, (struct call){ run, discard, arg });
	pthread_mutex_unlock(&reader.lock);
	pthread_mutex_unlock(&reader.queue);
	steps_take_time(mono_diff_ns(mono_now(), began));
	return (result == 0 ? 0 : time_out());
}

/* ---- reading ---- */

struct reading {
	int fd, error;
	size_t n;
	off_t at;
	ssize_t got;
	uint8_t data[];
};

static void
run_read(void *arg)
{
	struct reading *x = arg;

	x->got = pread(x->fd, x->data, x->n, x->at);
	x->error = errno;
}

/* Not above 0: the first byte is not in the cache, or the system cannot tell, or pread(2) has more to say. */
#ifdef RWF_NOWAIT
#define read_cached(fd, to, n, at) preadv2(fd, &(struct iovec){ .iov_base = (to), .iov_len = (n) }, 1, at, RWF_NOWAIT)
#else
#define read_cached(fd, to, n, at) 0
#endif

ssize_t
bounded_pread(int fd, void *to, size_t n, uint64_t at)
{
	struct reading *x;
	ssize_t got;
	int error;

	if (depth > 0 && (got = read_cached(fd, to, n, (off_t)at)) > 0)
		return (got);
	if (depth == 0 || n == 0 || (x = malloc(sizeof(*x) + n)) == NULL)
		return (pread(fd, to, n, (off_t)at));
	*x = (struct reading){ .fd = fd, .n = n, .at = (off_t)at };
	if (bounded_call(run_read, free, x) != 0)
		return (-1);
	if ((got = x->got) > 0)
		memcpy(to, x->data, (size_t)got);
	error = x->error;
	free(x);
	errno = error;
	return (got);
}

/* ---- opening ---- */

struct opening {
	int dir, flags, fd, error;
	char name[];
};

static void
run_open(void *arg)
{
	struct opening *x = arg;

	x->fd = openat(x->dir, x->name, x->flags, 0);
	x->error = errno;
}

static void
discard_open(void *arg)
{
	struct opening *x = arg;

	if (x->fd >= 0)
		close(x->fd);
	free(x);
}

/* -1: as for read_cached(). */
#if defined(RESOLVE_CACHED) && defined(SYS_openat2)
static int
open_cached(int dir, const char *name, int flags)
{
	struct open_how how = { .flags = (unsigned)flags, .resolve = RESOLVE_CACHED };

	return ((int)syscall(SYS_openat2, (long)dir, name, &how, sizeof(how)));
}
#else
#define open_cached(dir, name, flags) (-1)
#endif

int
bounded_openat(int dir, const char *name, int flags, mode_t mode)
{
	bool bounded = depth > 0 && (flags & O_CREAT) == 0;
	size_t n = strlen(name) + 1;
	struct opening *x;
	int fd, error;

	if (bounded && (fd = open_cached(dir, name, flags)) >= 0)
		return (fd);
	if (!bounded || (x = malloc(sizeof(*x) + n)) == NULL)
		return (openat(dir, name, flags, mode));
	*x = (struct opening){ .dir = dir, .flags = flags, .fd = -1 };
	memcpy(x->name, name, n);
	if (bounded_call(run_open, discard_open, x) != 0)
		return (-1);
	fd = x->fd;
	error = x->error;
	free(x);
	errno = error;
	return (fd);
}

/* ---- locking ---- */

/* Not on the reader's thread, for which the holder may be waiting. */
int
bounded_lock(pthread_mutex_t *mutex)
{
	int error = depth == 0 ? pthread_mutex_lock(mutex) : pthread_mutex_trylock(mutex);

	for (unsigned waits = 0; error != 0 && waits < WAITS && stuck_lock != mutex; waits++) {
		struct timespec until = end_of_part(CLOCK_REALTIME);

		error = pthread_mutex_timedlock(mutex, &until);
	}
	if (error != 0) {
		stuck_lock_ns = mono_now().ns;
		stuck_lock = mutex;
		return (time_out());
	}
	if (stuck_lock == mutex)
		stuck_lock = NULL;
	return (0);
}

/* ---- pairs ---- */

void
bounded_reads_begin(void)
{
	if (depth++ == 0)
		timed_out = false;
}

bool
bounded_reads_end(void)
{
	depth--;
	return (timed_out);
}

bool
bounded_reads_apply(void)
{
	return (depth > 0);
}

bool
bounded_reads_are_late(void)
{
	return (depth > 0 && timed_out);
}

void
bounded_reads_give_up(void)
{
	timed_out = true;
}

void
bounded_reads_notify(void (*notify)(void *), void *arg)
{
	pthread_mutex_lock(&reader.lock);
	reader.notify = notify;
	reader.notify_arg = arg;
	pthread_mutex_unlock(&reader.lock);
}

int64_t
bounded_lock_failed_at(void)
{
	return (stuck_lock_ns);
}

/* After `false`, closing a descriptor is ordered behind the abandoned call that used it. */
bool
bounded_reads_are_stuck(void)
{
	return (atomic_load_explicit(&reader.stuck, memory_order_acquire) ||
	    (stuck_lock != NULL && mono_now().ns - stuck_lock_ns < BOUNDED_READ_MS * NS_PER_MS));
}
