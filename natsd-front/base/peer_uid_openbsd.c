/* The promise "inet" covers accept and getpeereid here; "unix" would allow new sockets too. */
#include "config.h"

#include <sys/types.h>
#include <sys/socket.h>

#include <unistd.h>

#include "natsd-front/base/peer_uid.h"

int
peer_uid(int fd, uint32_t *uid)
{
	uid_t user;
	gid_t group;

	if (getpeereid(fd, &user, &group) != 0)
		return (-1);
	*uid = user;
	return (0);
}
