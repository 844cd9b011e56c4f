/* OpenBSD's sys/sys/uio.h has no preadv2. */
#include_next <sys/uio.h>

#undef RWF_NOWAIT
