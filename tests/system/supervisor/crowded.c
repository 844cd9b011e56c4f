/* A machine on which other programs have many descriptors in flight: two of three attempts to pass sockets on fail, as on OpenBSD. */
#include <sys/socket.h>
#include <sys/syscall.h>

#include <errno.h>
#include <unistd.h>

ssize_t
sendmsg(int fd, const struct msghdr *message, int flags)
{
	static thread_local unsigned attempts;

	if (message->msg_controllen > CMSG_SPACE(2 * sizeof(int)) && ++attempts % 3 != 0) {
		errno = EMFILE;
		return (-1);
	}
	return (syscall(SYS_sendmsg, fd, message, flags));
}
