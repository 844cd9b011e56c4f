/* OpenBSD's sys/netinet/tcp.h lacks this. */
#include_next <netinet/tcp.h>

#undef TCP_USER_TIMEOUT
