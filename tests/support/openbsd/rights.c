/*
 * The limit on descriptors in flight: sys/kern/uipc_usrreq.c, unp_internalize.  OpenBSD counts those
 * of the whole machine.  This counts those of one socket, from the memory that its unread packets take.
 */
#include "config.h"

#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include <errno.h>
#include <unistd.h>

#include "tests/support/openbsd/stand_ins.h"

#define IN_FLIGHT_MAX (7030 / 10) /* a tenth of the default kern.maxfiles */
#define REMEMBERED 1024U

static thread_local struct {
	int fd, rights;
} sent[REMEMBERED];
static thread_local unsigned nsent;
static thread_local int packet_bytes = 1 << 20; /* that Linux charges for one; too high until it is measured */

static int
unread_bytes(int fd)
{
	int n;

	return (ioctl(fd, TIOCOUTQ, &n) == 0 ? n : 0);
}

static int
unread_rights(int fd, int bytes)
{
	int packets = bytes / packet_bytes, rights = 0;

	for (unsigned back = 1; back <= MIN(nsent, REMEMBERED) && packets > 0; back++)
		if (sent[(nsent - back) % REMEMBERED].fd == fd) {
			rights += sent[(nsent - back) % REMEMBERED].rights;
			packets--;
		}
	return (rights);
}

ssize_t
openbsd_send_rights(int fd, const struct msghdr *message, int flags)
{
	const struct cmsghdr *control = CMSG_FIRSTHDR(message);
	int rights, before, after;
	ssize_t n;

	if (control == NULL)
		return (syscall(SYS_sendmsg, fd, message, flags));
	rights = (int)((control->cmsg_len - CMSG_LEN(0)) / sizeof(int));
	before = unread_bytes(fd);
	if (unread_rights(fd, before) + rights > IN_FLIGHT_MAX) {
		errno = EMFILE;
		return (-1);
	}
	if ((n = syscall(SYS_sendmsg, fd, message, flags)) < 0)
		return (n);
	if (before == 0 && (after = unread_bytes(fd)) > 1) /* a packet that is being freed counts one byte */
		packet_bytes = MIN(packet_bytes, after);
	sent[nsent % REMEMBERED].fd = fd;
	sent[nsent++ % REMEMBERED].rights = rights;
	return (n);
}
