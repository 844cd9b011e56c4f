/*
 * router - subjects, subscriptions and the routes between the servers, in place of natsd-front's.
 *
 * As in a real cluster, each server knows the others' interest only from what they have sent it,
 * a message crosses at most one route, and a route keeps the order within each account.  Messages
 * are lost only when their route closes.
 */
#ifndef SIM_CLUSTER_ROUTER_H
#define SIM_CLUSTER_ROUTER_H

#include "common/base/str.h"
#include "tests/sim/cluster/world/schedule.h"

#define ACCOUNT_IDS 8u

enum source { FROM_CLIENT, FROM_JS, FROM_SYSTEM, FROM_ROUTE };

struct packet {
	uint32_t account;
	enum source source;
	bool stays_local; /* it takes no route */
	bool is_dry_run;  /* for a message trace */
	struct str subject, reply, headers, payload;
	int64_t pinged;	  /* from a route: as in a frame's tail */
	struct str to; /* decides who gets it; empty: the subject does */
};

struct subscription {
	uint32_t account;
	struct str subject, queue;
	bool (*take)(const struct subscription *, const struct packet *); /* false: refused */
	void *owner;
	uint64_t sid, life; /* the owner's */
	unsigned server;    /* where the subscriber is */
	bool has_wildcard;
};

/* One direction of a route. */
struct route {
	int64_t delay_ns; /* beyond the usual, at most */
	unsigned stalls;  /* while there are any, nothing arrives and nothing is lost */
	unsigned cuts;	  /* while there are any in either direction, the route is closed */
};

/* packet_copy - in one block, for free(). */
struct packet *packet_copy(const struct packet *);

/* router_begin - `changed` is called when a server has learnt of a change of interest; `added` is NULL if interest has ended. */
void router_begin(uint64_t seed, int64_t delay_ns, void (*changed)(unsigned server, const struct subscription *added));

/* router_subscribe - copies it and its texts.  The copy lives for the rest of the run. */
struct subscription *router_subscribe(unsigned server, const struct subscription *);
void router_unsubscribe(const struct subscription *);

/* router_publish - false: the server knows of nobody who takes it. */
bool router_publish(unsigned server, const struct packet *);

/* router_ping - sends a PING on each route of the server. */
void router_ping(unsigned server);

/* router_has - whether the server knows of a subscription that matches the subject, or with `exact`
 * of one to just that subject in that queue group. */
bool router_has(unsigned server, uint32_t account, struct str subject, struct str queue,
    bool exact);

/* router_matches - how many subscriptions that the server knows of match the subject. */
unsigned router_matches(unsigned server, uint32_t account, struct str subject);

/* router_server_up - its routes open.
 * router_server_down - its subscriptions end.  With `silently` the other servers learn that only
 *	when it is up again. */
void router_server_up(unsigned server);
void router_server_down(unsigned server, bool silently);

/* router_cut_off_since - from when on no message of the server can have been answered by another; NEVER. */
int64_t router_cut_off_since(unsigned server);

/* route_between - to be changed at will; route_changed has to follow. */
struct route *route_between(unsigned from, unsigned to);
void route_changed(unsigned from, unsigned to);

#endif
