/*
 * server_url - the address of another server:
 *
 *	[scheme:]//[user[:password]@]host:port[/path][?query][#fragment]
 *
 * An IPv6 address stands in brackets, and may end in a zone: "%25eth0" as in RFC 6874, or "%eth0".
 * The login ends at the last '@' before the first '/', so a password may hold '?' and '#'.
 */
#ifndef COMMON_TEXT_SERVER_URL_H
#define COMMON_TEXT_SERVER_URL_H

#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/str.h"

#define SERVER_URL_PART_MAX 256
#define SERVER_URL_ZONE_MAX 32
#define SERVER_URL_HOST_MAX (SERVER_URL_PART_MAX + SERVER_URL_ZONE_MAX)

struct server_url { /* unused bytes are zero, so that memcmp() compares two of them */
	char user[SERVER_URL_PART_MAX], password[SERVER_URL_PART_MAX]; /* percent-decoded */
	char host[SERVER_URL_PART_MAX]; /* what a certificate or an HTTP request names */
	char zone[SERVER_URL_ZONE_MAX]; /* an interface or its number; empty: none */
	uint16_t port; /* 0 for "-1", with which a listener picks a free one */
};

/* server_url_parse - 0; -1: a reason that quotes nothing, since the text may hold a password. */
int server_url_parse(struct str, struct server_url *, struct err *);

/* server_url_host - "host" or "host%zone", as getaddrinfo(3) takes it. */
const char *server_url_host(const struct server_url *, char out[SERVER_URL_HOST_MAX]);

struct server_url_parts { /* as written; each may be empty */
	struct str scheme, login, address;
	struct str host, zone, port; /* of the address */
	struct str path, query;	     /* with their '/' and '?' */
};

struct server_url_parts server_url_split(struct str);

/* server_url_complete - appends the URL, with this port if it has none.  0; -1: no room. */
int server_url_complete(struct buf *, struct str url, unsigned default_port);

#endif
