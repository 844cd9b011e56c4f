/*
 * dns - libevent's asynchronous resolver, for the connections that the front opens itself.
 *
 * /etc/resolv.conf and /etc/hosts are read once, so dns_new() comes before the sandbox.  Use the
 * result with evdns_getaddrinfo() on the thread of that event loop.
 */
#ifndef FRONT_NET_DNS_H
#define FRONT_NET_DNS_H

#include "common/base/err.h"

struct evdns_base;
struct event_base;

struct evdns_base *dns_new(struct event_base *, struct err *); /* NULL: the reason */
void dns_free(struct evdns_base *); /* pending lookups are not called back; NULL is fine */

#endif
