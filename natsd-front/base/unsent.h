/* unsent - output of a TCP socket that the kernel has taken and not yet sent. */
#ifndef FRONT_BASE_UNSENT_H
#define FRONT_BASE_UNSENT_H

#include <stddef.h>

/* unsent_bytes - 0 also if the connection is over, is no TCP, or the system does not tell. */
size_t unsent_bytes(int fd);

#endif
