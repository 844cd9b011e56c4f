/*
 * fd_reserve - keeps connections from taking the last descriptors, which control messages need: the
 * kernel discards a passed descriptor that does not fit.
 */
#ifndef FRONT_FD_RESERVE_H
#define FRONT_FD_RESERVE_H

#include <sys/socket.h>

#define RESERVE_MONITOR 8u /* left by the monitoring port, which so works when clients are refused */
#define RESERVE_CLIENTS(workers) (RESERVE_MONITOR + 4u + 2u * (workers))

/* reserve_accept - a non-blocking accept(2) that fails with EMFILE `spare` descriptors early. */
int reserve_accept(int listener, struct sockaddr *, socklen_t *, unsigned spare);

#endif
