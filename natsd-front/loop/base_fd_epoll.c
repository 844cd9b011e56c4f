#include "config.h"

#include <sys/epoll.h>

#include <event2/event.h>
#include <string.h>
#include <unistd.h>

#include "natsd-front/loop/base_fd.h"

int
base_fd_next(void)
{
	int n = epoll_create1(EPOLL_CLOEXEC);

	if (n >= 0)
		close(n);
	return (n);
}

int
base_fd_check(const struct event_base *base, int n)
{
	struct epoll_event ev;

	if (base == NULL || strcmp(event_base_get_method(base), "epoll") != 0)
		return (-1);
	return (n >= 0 && epoll_wait(n, &ev, 1, 0) >= 0 ? n : -1);
}
