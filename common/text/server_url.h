/*
 * server_url - "scheme://[user[:password]@]host:port[/]", the address of another server.
 */
#ifndef COMMON_TEXT_SERVER_URL_H
#define COMMON_TEXT_SERVER_URL_H

#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/str.h"

#define SERVER_URL_PART_MAX 256

struct server_url { /* unused bytes are zero, so that memcmp() compares two of them */
	char user[SERVER_URL_PART_MAX], password[SERVER_URL_PART_MAX]; /* percent-decoded */
	char host[SERVER_URL_PART_MAX];
	uint16_t port; /* 0 for "-1", with which a listener picks a free one */
};

/* server_url_parse - 0; -1: a reason that quotes nothing, since the text may hold a password. */
int server_url_parse(struct str, struct server_url *, struct err *);

struct server_url_parts { /* as written; each may be empty */
	struct str scheme, login, address, path;
};

struct server_url_parts server_url_split(struct str);

/* server_url_complete - appends the URL, with this port if it has none.  0; -1: no room. */
int server_url_complete(struct buf *, struct str url, unsigned default_port);

#endif
