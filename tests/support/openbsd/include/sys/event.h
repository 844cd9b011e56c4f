/* As much of OpenBSD's sys/sys/event.h as natsd uses itself; kqueue.c has the functions. */
#ifndef TESTS_SUPPORT_OPENBSD_SYS_EVENT_H
#define TESTS_SUPPORT_OPENBSD_SYS_EVENT_H

#include <stdint.h>
#include <time.h>

#define EVFILT_READ (-1)
#define EV_ADD 0x0001
#define EV_EOF 0x8000

struct kevent {
	uintptr_t ident;
	short filter;
	unsigned short flags;
};

int kqueue(void);
int kevent(int queue, const struct kevent *changes, int nchanges, struct kevent *events, int nevents, const struct timespec *);

#endif
