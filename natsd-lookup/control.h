/* control - obeys the supervisor (common/message/ctl.h), and enters the sandbox on GO. */
#ifndef LOOKUP_CONTROL_H
#define LOOKUP_CONTROL_H

#include "natsd-lookup/service.h"

struct control {
	struct service *service;
	struct ctl *ctl;
	struct event *readable;
	struct options options, offered;
	char *roots; /* the system's authorities; NULL: no HTTP is configured */
	bool confined;
};

/*
 * control_init - reads CTL_FD in the service's event loop, which STOP ends.  0; -1: the reason.
 * It lasts until the exit, since the supervisor kills a process that closes its control socket.
 */
int control_init(struct control *, struct service *, struct err *);

#endif
