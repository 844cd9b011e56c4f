/* The rules of OpenBSD's kqueue and of libevent's backend for it, on top of epoll. */
#include "config.h"

#include <sys/epoll.h>
#include <sys/syscall.h>

#include <errno.h>
#include <event2/event.h>
#include <signal.h>
#include <unistd.h>

#include "tests/support/openbsd/include/sys/event.h"
#include "tests/support/openbsd/stand_ins.h"

#define FDS 65536

const int openbsd_kqueue = 1; /* lets the linker ask for this file */

/* libevent's kqueue.c always keeps a change list, in which evmap.c merges a delete and an add of one turn. */
struct event_base *
event_base_new_with_config(const struct event_config *config)
{
	union {
		const struct event_config *given;
		struct event_config *own;
	} c = { config };

	event_config_set_flag(c.own, EVENT_BASE_FLAG_EPOLL_USE_CHANGELIST);
	return (REAL(event_base_new_with_config)(config));
}

/* sys/kern/kern_event.c, knote_assign: EV_ADD for a filter that exists leaves its EV_CLEAR as it was. */
int
epoll_ctl(int set, int op, int fd, struct epoll_event *event)
{
	static _Atomic uint32_t reading[FDS]; /* EPOLLIN, and EPOLLET if the filter was made with it */
	struct epoll_event e = op == EPOLL_CTL_DEL ? (struct epoll_event){ 0 } : *event;
	_Atomic uint32_t *filter = &reading[fd % FDS];

	if (op == EPOLL_CTL_MOD && (e.events & *filter & EPOLLIN) != 0)
		e.events = (e.events & ~(uint32_t)EPOLLET) | *filter;
	if (syscall(SYS_epoll_ctl, set, op, fd, &e) != 0)
		return (-1);
	*filter = e.events & (EPOLLIN | EPOLLET);
	return (0);
}

/* libevent's kq_sig_add ignores each signal but SIGCHLD, which discards one that is pending. */
int
event_add(struct event *event, const struct timeval *timeout)
{
	static typeof(&event_add) _Atomic real;

	if (real == NULL)
		real = REAL(event_add);
	if ((event_get_events(event) & EV_SIGNAL) != 0 && event_get_fd(event) != SIGCHLD)
		signal(event_get_fd(event), SIG_IGN);
	return (real(event, timeout));
}

int
kqueue(void)
{
	return (epoll_create1(EPOLL_CLOEXEC));
}

/* Adds one EVFILT_READ and polls it.  sys/kern/uipc_socket.c, filt_soread: EV_EOF comes ahead of unread data. */
int
kevent(int queue, const struct kevent *changes, int nchanges, struct kevent *events, int nevents, const struct timespec *wait)
{
	struct epoll_event e = { .events = EPOLLIN | EPOLLRDHUP };
	int n;

	errno = EINVAL;
	if (nchanges != 1 || nevents != 1 || changes->filter != EVFILT_READ || wait->tv_sec != 0 || wait->tv_nsec != 0 ||
	    syscall(SYS_epoll_ctl, queue, EPOLL_CTL_ADD, (int)changes->ident, &e) != 0)
		return (-1);
	if ((n = epoll_wait(queue, &e, 1, 0)) == 1)
		*events = (struct kevent){ changes->ident, EVFILT_READ, (e.events & (EPOLLRDHUP | EPOLLHUP)) != 0 ? EV_EOF : 0 };
	return (n);
}
