/*
 * service - answers the requests of one natsd-front (common/message/lookup.h).
 *
 * It ends the event loop when that front has gone, or when a file of the resolver has been replaced.
 * The supervisor then starts a new process, and the front repeats its open requests.
 */
#ifndef LOOKUP_SERVICE_H
#define LOOKUP_SERVICE_H

#include "common/options/options.h"
#include "natsd-lookup/jobs.h"

#define SERVICE_SOCKETS 2 /* one for each thread of the front that asks */

struct service {
	struct event_base *base;
	struct jobs *jobs;
	struct https *ocsp, *accounts;
	struct service_socket {
		struct service *service;
		struct bufferevent *stream; /* NULL: not connected */
	} sockets[SERVICE_SOCKETS];
	uint64_t answered;
};

/* service_init - 0; -1: the reason.  service_free - only when the jobs are idle. */
int service_init(struct service *, struct event_base *, struct err *);
void service_free(struct service *);

/* service_configure - for later requests; `roots` are the system's authorities in PEM.  0; -1. */
int service_configure(struct service *, const struct options *, const char *roots, struct err *);

/* service_connect - takes over a socket to the front.  After service_configure().  0; -1. */
int service_connect(struct service *, unsigned which, int fd, struct err *);

#endif
