/*
 * fd_reserve - keeps connections from taking the last descriptors, which control messages need: the
 * kernel discards a passed descriptor that does not fit.
 */
#ifndef FRONT_FD_RESERVE_H
#define FRONT_FD_RESERVE_H

#include <sys/socket.h>

/* Descriptors that must stay free when the monitoring port accepts a connection.  Clients must
 * leave more, so monitoring still works when they are refused. */
#define RESERVE_MONITOR 8u
#define RESERVE_CLIENTS(workers) (RESERVE_MONITOR + 4u + 2u * (workers))

/* reserve_accept - like accept(2), but returns a non-blocking socket, and fails with EMFILE rather
 * than use one of the last `spare` descriptors below RLIMIT_NOFILE. */
int reserve_accept(int listener, struct sockaddr *, socklen_t *, unsigned spare);

#endif
