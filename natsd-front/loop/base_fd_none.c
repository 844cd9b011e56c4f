/* With kqueue, libevent always keeps a change list, so no loop can be waited for. */
#include "config.h"

#include "natsd-front/loop/base_fd.h"

int
base_fd_next(void)
{
	return (-1);
}

int
base_fd_check(const struct event_base *base, int n)
{
	(void)base;
	(void)n;
	return (-1);
}
