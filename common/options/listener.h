/*
 * listener - what the ports for connections have in common, whichever protocol they speak.
 * The monitoring port is not one of them.
 */
#ifndef COMMON_OPTIONS_LISTENER_H
#define COMMON_OPTIONS_LISTENER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/str.h"

struct options;
struct tls_options;

enum listener_id {
	LISTENER_CLIENT,
	LISTENER_WEBSOCKET,
	LISTENER_MQTT,
	LISTENER_ROUTE,
	LISTENER_LEAF,
	LISTENER_GATEWAY,
	LISTENER_UNIX, /* NATS clients; it has neither a port nor TLS */
	LISTENER_COUNT,
};

#define LISTENER_TCP_COUNT LISTENER_UNIX

/* Borrowed from a struct options. */
struct listener_options {
	const char *name; /* in error texts */
	const char *host;
	int64_t port;		       /* 0: off */
	const struct tls_options *tls; /* NULL: none */
	unsigned access_type;	       /* one bit of enum access_type */

	/* If user, token or no_auth_user is set, all four replace the server's. */
	struct str user, password, token, no_auth_user;
	int64_t auth_timeout_ns, ping_interval_ns; /* 0: the server's */
};

struct listener_options options_listener(const struct options *, enum listener_id);

/* Whether the leaf port has users of its own in place of those of clients. */
bool options_have_leaf_users(const struct options *);

/* The connection types (enum access_type bits) whose user comes from their certificate. */
unsigned options_mapped_types(const struct options *);

/* In the option unix_users: the user of a uid, or STR_NONE. */
struct str unix_users_find(const char *unix_users, uint32_t uid);

/* Whether uids can be mapped to users, even if none is now. */
bool options_map_uids(const struct options *);

/* Where the options keep a TCP listener's port and tls block. */
int64_t *options_port_slot(struct options *, enum listener_id);
struct tls_options **options_tls_slot(struct options *, enum listener_id);

#endif
