#include "config.h"

#include <sys/socket.h>

#include <linux/tcp.h>
#include <netinet/in.h>

#include "natsd-front/base/unsent.h"

#define STATE_CLOSED 7 /* TCP_CLOSE of <netinet/tcp.h>, whose tcp_info lacks the field */

size_t
unsent_bytes(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t n = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) != 0 || info.tcpi_state == STATE_CLOSED)
		return (0);
	return (info.tcpi_notsent_bytes);
}
