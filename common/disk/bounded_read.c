#include "config.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/base/steps.h"
#include "common/disk/bounded_read.h"

#define WAITS 10 /* the limit in parts, so that a process that was stopped does not blame the disk */

static struct reader {
	pthread_mutex_t queue; /* held by the one caller that waits */
	pthread_mutex_t lock;  /* of the rest */
	pthread_cond_t asked, answered;
	bool started;
	enum { READER_IDLE, READER_ASKED, READER_READING, READER_DONE } state;
	atomic_bool stuck; /* the caller has left, so the reader frees the data */
	int fd, error;
	void *data;
	size_t n;
	off_t at;
	ssize_t got;
} reader = { .queue = PTHREAD_MUTEX_INITIALIZER, .lock = PTHREAD_MUTEX_INITIALIZER,
	.asked = PTHREAD_COND_INITIALIZER };

static _Thread_local unsigned depth;
static _Thread_local bool timed_out;

/* ---- the reader's thread ---- */

static void
read_asked(struct reader *r)
{
	ssize_t got;
	int error;

	r->state = READER_READING;
	pthread_mutex_unlock(&r->lock);
	got = pread(r->fd, r->data, r->n, r->at);
	error = errno;
	pthread_mutex_lock(&r->lock);
	r->got = got;
	r->error = error;
	r->state = r->stuck ? READER_IDLE : READER_DONE;
	if (r->stuck)
		free(r->data);
	r->stuck = false;
	pthread_cond_signal(&r->answered);
}

static void *
serve(void *arg)
{
	struct reader *r = arg;

	pthread_mutex_lock(&r->lock);
	for (;;) {
		if (r->state == READER_ASKED)
			read_asked(r);
		else
			pthread_cond_wait(&r->asked, &r->lock);
	}
	return (NULL);
}

static bool
start(struct reader *r)
{
	pthread_condattr_t attr;
	pthread_t thread;

	if (r->started || pthread_condattr_init(&attr) != 0)
		return (r->started);
	if (pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0 && pthread_cond_init(&r->answered, &attr) == 0) {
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

/* Time counts only while the reader is in its call, not while it waits for a processor. */
static bool
await_answer(struct reader *r)
{
	for (unsigned waits = 0; r->state != READER_DONE && waits < WAITS;) {
		bool reading = r->state == READER_READING;
		struct timespec until;

		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_nsec += BOUNDED_READ_MS * NS_PER_MS / WAITS;
		until.tv_sec += until.tv_nsec / NS_PER_S;
		until.tv_nsec %= NS_PER_S;
		if (pthread_cond_timedwait(&r->answered, &r->lock, &until) != 0)
			waits += reading;
	}
	return (r->state == READER_DONE);
}

static ssize_t
time_out(void)
{
	timed_out = true;
	errno = ETIMEDOUT;
	return (-1);
}

/* The reader has a buffer of its own, which outlives a caller that gives up. */
static ssize_t
ask(struct reader *r, int fd, void *to, size_t n, off_t at)
{
	if (r->stuck)
		return (time_out());
	if (!start(r) || (r->data = malloc(n)) == NULL)
		return (pread(fd, to, n, at));
	r->fd = fd;
	r->n = n;
	r->at = at;
	r->state = READER_ASKED;
	pthread_cond_signal(&r->asked);
	if (!await_answer(r)) {
		r->stuck = true;
		return (time_out());
	}
	if (r->got > 0)
		memcpy(to, r->data, (size_t)r->got);
	free(r->data);
	r->state = READER_IDLE;
	errno = r->error;
	return (r->got);
}

/* -1 with EAGAIN: the first byte is not in the cache.  Linux 5.9 and 5.10 say so with 0. */
static ssize_t
read_cached(int fd, void *to, size_t n, off_t at)
{
#ifdef RWF_NOWAIT
	ssize_t got = preadv2(fd, &(struct iovec){ .iov_base = to, .iov_len = n }, 1, at, RWF_NOWAIT);

	if (got == 0)
		errno = EAGAIN;
	if (got > 0 || errno == EAGAIN)
		return (got > 0 ? got : -1);
#endif
	return (pread(fd, to, n, at));
}

ssize_t
bounded_pread(int fd, void *to, size_t n, uint64_t at)
{
	struct mono began;
	ssize_t got;

	if (depth == 0 || n == 0)
		return (pread(fd, to, n, (off_t)at));
	if ((got = read_cached(fd, to, n, (off_t)at)) >= 0 || errno != EAGAIN)
		return (got);
	began = mono_now();
	pthread_mutex_lock(&reader.queue);
	pthread_mutex_lock(&reader.lock);
	got = ask(&reader, fd, to, n, (off_t)at);
	pthread_mutex_unlock(&reader.lock);
	pthread_mutex_unlock(&reader.queue);
	steps_take_time(mono_diff_ns(mono_now(), began));
	return (got);
}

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
bounded_reads_are_late(void)
{
	return (depth > 0 && timed_out);
}

bool
bounded_reads_are_stuck(void)
{
	return (atomic_load_explicit(&reader.stuck, memory_order_relaxed));
}
