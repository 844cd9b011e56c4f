/* OpenBSD's sys/sys/poll.h lacks this. */
#include_next <poll.h>

#undef POLLRDHUP
