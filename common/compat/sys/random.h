/* sys/random.h - getrandom(2) for OpenBSD, where it neither waits nor fails. */
#ifndef COMMON_COMPAT_SYS_RANDOM_H
#define COMMON_COMPAT_SYS_RANDOM_H

#include <sys/types.h>

#define GRND_NONBLOCK 1u

ssize_t getrandom(void *to, size_t n, unsigned flags);

#endif
