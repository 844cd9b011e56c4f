#include "config.h"

#include "natsd-front/base/fd_reserve.h"

#include <sys/resource.h>

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

int
reserve_accept(int listener, struct sockaddr *address, socklen_t *len, unsigned spare)
{
	int lowest_free = fcntl(listener, F_DUPFD_CLOEXEC, 0);
	struct rlimit limit;

	if (lowest_free == -1)
		return (-1);
	close(lowest_free);
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && (rlim_t)lowest_free + spare >= limit.rlim_cur) {
		errno = EMFILE;
		return (-1);
	}
	return (accept4(listener, address, len, SOCK_NONBLOCK | SOCK_CLOEXEC));
}
