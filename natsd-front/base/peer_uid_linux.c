#include "config.h"

#include <sys/socket.h>

#include "natsd-front/base/peer_uid.h"

int
peer_uid(int fd, uint32_t *uid)
{
	struct ucred peer;
	socklen_t n = sizeof(peer);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &n) != 0)
		return (-1);
	*uid = peer.uid;
	return (0);
}
