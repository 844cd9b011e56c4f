/*
 * route - what the files of this folder share.  All of it runs on ROUTE_WORKER.
 *
 * A route is registered when the other server's INFO has been accepted.  Only then does it carry
 * subscriptions and messages.
 */
#ifndef FRONT_ROUTE_ROUTE_H
#define FRONT_ROUTE_ROUTE_H

#include "common/text/server_url.h"
#include "natsd-front/route/announced.h"
#include "natsd-front/route/cluster.h"

#define ROUTE_URLS_MAX 8192 /* bytes of the client URLs of one server, and of all together */
#define ROUTE_ADDRESS_MAX (SERVER_URL_PART_MAX + 16)
#define ROUTE_URL_KINDS (LISTENER_WEBSOCKET + 1u) /* the listeners whose clients get URLs */

struct dial;
struct evdns_base;

struct route {
	struct route *next, **at;
	struct cluster *cluster;
	struct conn *conn;
	struct dial *dial;  /* NULL: it was accepted */
	struct sub *outlet; /* in no trie: messages for the other server are delivered to it */
	struct buf urls[ROUTE_URL_KINDS]; /* for clients, each followed by a line feed */
	char id[ROUTE_ID_MAX], name[ROUTE_NAME_MAX];
};

struct cluster {
	struct worker *w;
	struct route *opening, *registered;
	struct dial *dials;
	struct evdns_base *dns;
	struct event *announce_event;
	struct announced announced;
	struct id_table accounts; /* by the hash of the name, or the next free number */
	struct account *last_account;
	uint64_t last_rid;
	bool lame;
	struct buf interfaces; /* the addresses of this machine */
	pthread_mutex_t urls_lock; /* other workers read the next two */
	struct buf urls[ROUTE_URL_KINDS];
	size_t own_bytes[ROUTE_URL_KINDS]; /* of this server's URLs, which come first */
};

/* ---- cluster.c ---- */

void cluster_link(struct route **list, struct route *);
void cluster_unlink(struct route *);
struct route *cluster_find(const struct cluster *, struct str id); /* registered, not closing */
struct account *cluster_account(struct cluster *, struct str name); /* NULL: unknown */

/* cluster_announce - sends changes of interest to the registered routes, and all interest to
 * `joining` unless that is NULL. */
void cluster_announce(struct cluster *, struct route *joining);

/* ---- route.c ---- */

struct route *route_new(struct cluster *, const struct local_adopt *); /* NULL: socket closed */
void route_put(struct route *, struct str); /* of any length */

/* ---- greeting.c ---- */

void route_send_connect(struct route *, const struct server_url *);
void route_send_info(struct route *);
void route_on_connect(struct route *, struct str json);
void route_on_info(struct route *, struct str json);

/* ---- traffic.c ---- */

void route_on_interest(struct route *, bool added, struct str line);
void route_on_msg(struct route *, const struct parser_pub *);
void route_drop_interest(struct route *);
ssize_t route_write_msg(struct delivery *, struct sub *outlet);

/* ---- dial.c ---- */

void dials_configure(struct cluster *); /* follows cluster.routes */
void dials_discover(struct cluster *, struct str id, const struct server_url *);
void dials_route_ended(struct route *);
void dials_free(struct cluster *);
bool dials_reach(const struct cluster *, const struct route *, bool configured_only);

/* ---- urls.c ---- */

const char *route_address(char out[ROUTE_ADDRESS_MAX], struct str host, int64_t port);
void urls_write_own(const struct cluster *, struct json_out *);
void urls_find_interfaces(struct cluster *);
bool urls_collect(struct cluster *); /* true: a list has changed */
void urls_update(struct cluster *);  /* and clients are told */

#endif
