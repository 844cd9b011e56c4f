/* OpenBSD's sleeps.  sys/kern/kern_synch.c, tsleep_nsec: a time is rounded up to ticks of 10 ms, and one is added. */
#include "config.h"

#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>

#include <poll.h>
#include <time.h>
#include <unistd.h>

#include "common/base/mono.h"

#define TICK_NS (10 * NS_PER_MS)

const int openbsd_tick = 1; /* lets the linker ask for this file */

/* The first of those ticks has begun already. */
static struct timespec
in_ticks(struct timespec t)
{
	int64_t ns = t.tv_sec * NS_PER_S + t.tv_nsec;

	if (ns > 0)
		ns = ((ns + TICK_NS - 1) / TICK_NS + 1) * TICK_NS - mono_now().ns % TICK_NS;
	return ((struct timespec){ ns / NS_PER_S, ns % NS_PER_S });
}

static struct timespec
ms_in_ticks(int ms)
{
	return (in_ticks((struct timespec){ ms / 1000, ms % 1000 * NS_PER_MS }));
}

int
nanosleep(const struct timespec *wait, struct timespec *left)
{
	struct timespec t = in_ticks(*wait);

	return ((int)syscall(SYS_clock_nanosleep, CLOCK_MONOTONIC, 0, &t, left));
}

int
poll(struct pollfd *fds, nfds_t n, int ms)
{
	struct timespec t = ms_in_ticks(ms);

	return ((int)syscall(SYS_ppoll, fds, n, ms < 0 ? NULL : &t, NULL, 0));
}

/* These two are the timeout of kevent(2). */
int
epoll_wait(int set, struct epoll_event *events, int n, int ms)
{
	struct timespec t = ms_in_ticks(ms);

	return (epoll_pwait(set, events, n, ms <= 0 ? ms : (int)(t.tv_sec * 1000 + t.tv_nsec / NS_PER_MS), NULL));
}

int
timerfd_settime(int fd, int flags, const struct itimerspec *value, struct itimerspec *old)
{
	struct itimerspec t = { value->it_interval, flags == 0 ? in_ticks(value->it_value) : value->it_value };

	return ((int)syscall(SYS_timerfd_settime, fd, flags, &t, old));
}
