/*
 * http - one HTTP or HTTPS request, by libcurl, on a connection of its own.
 *
 * Up to ten redirects are followed, and every address of a name is tried.  User and password in the
 * URL become basic authentication.  As in nats-server, OCSP requests use the proxy that HTTP_PROXY,
 * HTTPS_PROXY and NO_PROXY name, and requests for accounts use none.
 */
#ifndef LOOKUP_HTTP_H
#define LOOKUP_HTTP_H

#include "common/base/buf.h"
#include "common/message/lookup.h"
#include "natsd-lookup/https.h"

/* http_begin - once, before the sandbox and the threads.  0; -1: the reason. */
int http_begin(struct err *);
void http_end(void);

/*
 * http_fetch - blocks; any thread.  The text of the request is terminated.  Returns LOOKUP_BODY and
 * appends the body to `out`, or returns LOOKUP_FAILED or LOOKUP_REFUSED with the reason.
 */
enum lookup_type http_fetch(const struct lookup_msg *request, struct https *, struct buf *out,
    struct err *);

#endif
