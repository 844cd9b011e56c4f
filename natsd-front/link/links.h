/*
 * links - what routes, leaf nodes and gateways share in one server: shared->links, which is NULL
 * in a server that has none of them.  Only ROUTE_WORKER uses it.
 */
#ifndef FRONT_LINK_LINKS_H
#define FRONT_LINK_LINKS_H

#include <sys/queue.h>

#include "common/base/id_table.h"
#include "common/text/server_url.h"
#include "natsd-front/conn/conn.h"
#include "natsd-front/net/lookup_link.h"

#define LINK_ADDRESS_MAX (SERVER_URL_HOST_MAX + 16)
#define LINKS_RECENT_ACCOUNTS 1024u

struct link_msg;

/* For subjects with a reply prefix (base/reply_path.h). */
struct gateway_hooks {
	struct handle (*outlet)(struct gateways *, const char *prefix); /* to its cluster, or none */
	bool (*deliver)(struct gateways *, struct account *, struct link_msg *);
};

struct links {
	struct worker *w;
	const struct gateway_hooks *gateway_hooks; /* NULL: no gateways */
	struct lookup_link *hosts;
	struct buf interfaces; /* this machine's public addresses, each followed by a line feed */
	struct buf queues;     /* of the message being delivered: an array of struct str */
	struct buf offered, arrived_ticket, way_back; /* of the same message */
	struct buf ticket;     /* of the one being sent */
	uint64_t last_id;      /* of a link, or of a request in `asking` */
	bool may_not_connect;  /* made by a reload, inside the sandbox; the supervisor connects for us */
	struct id_table asking; /* dial.c: those that wait for its socket, by token */
	struct account *recent[LINKS_RECENT_ACCOUNTS]; /* by the hash of the name */

	/* interest_set.c */
	struct event *log_event;
	struct interest_observer *observers;
	struct id_table sets; /* by account number */
	unsigned observed; /* the sources of all observers */
};

/* links_new - before the sandbox and the threads, or on its worker.  NULL: the reason.
 * links_free - after routes, leaf nodes and gateways, and before the worker.  NULL is fine. */
struct links *links_new(struct worker *, struct err *);
void links_free(struct links *);

/* links_account - by name; NULL: unknown.  links_account_for_interest - with operators, an account
 * that is not loaded yet is made empty, so that it keeps the subscriptions of other servers. */
struct account *links_account(struct links *, struct str name);
struct account *links_account_for_interest(struct links *, struct str name);

const char *link_address(char out[LINK_ADDRESS_MAX], struct str host, int64_t port); /* host:port */
const char *link_url_address(char out[LINK_ADDRESS_MAX], const struct server_url *); /* with its zone */

#endif
