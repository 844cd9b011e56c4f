/*
 * fetch - one HTTP or HTTPS request with a deadline, on a connection of its own.
 *
 * Redirects are not followed.  User and password in the URL become basic authentication.  Use it
 * on the thread of the event loop.
 */
#ifndef FRONT_NET_FETCH_H
#define FRONT_NET_FETCH_H

#include <openssl/ssl.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/str.h"

struct evdns_base;
struct event_base;
struct fetch;

struct fetch_request {
	struct event_base *base;
	struct evdns_base *dns;
	SSL_CTX *tls; /* NULL: https is refused */
	const char *url;
	const char *content_type; /* NULL: GET; else POST with that content */
	struct str content;
	int64_t timeout_ns;
	size_t body_max;
	/* Called once, from the event loop; failure is NULL for status 200.  Then the fetch is freed. */
	void (*done)(void *arg, struct str body, const char *failure);
	void *arg;
};

struct fetch *fetch_start(const struct fetch_request *, struct err *); /* NULL: the reason */
void fetch_cancel(struct fetch *); /* before done(), which is then not called; NULL is fine */

/* fetch_tls_new - from PEM texts: the trusted authorities, and a client certificate or "".
 * The caller adds its key.  NULL: the reason. */
SSL_CTX *fetch_tls_new(const char *authorities, const char *cert, struct err *);

#endif
