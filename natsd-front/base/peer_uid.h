/*
 * peer_uid - who is at the other end of a Unix-domain socket.
 */
#ifndef FRONT_PEER_UID_H
#define FRONT_PEER_UID_H

#include <stdint.h>

/* peer_uid - the effective uid that the peer had when it connected.  0; -1 with errno. */
int peer_uid(int fd, uint32_t *uid);

#endif
