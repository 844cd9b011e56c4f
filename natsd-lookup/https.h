/*
 * https - the authorities that a kind of request trusts, and the certificate that it shows.
 *
 * Servers are verified by common/tls/chain.h, as on every connection that natsd opens.  The private
 * key of the certificate stays in the keeper.
 */
#ifndef LOOKUP_HTTPS_H
#define LOOKUP_HTTPS_H

#include <openssl/ssl.h>

#include "common/base/err.h"

struct https;

/* https_new - from PEM texts, which are copied; `cert` may be "".  NULL: the reason.
 * https_hold, https_release - count references, on the main thread.  Releasing NULL is fine. */
struct https *https_new(const char *authorities, const char *cert, struct err *);
struct https *https_hold(struct https *);
void https_release(struct https *);

/* https_prepare - sets the protocol versions and our certificate.  Any thread.  0; -1. */
int https_prepare(const struct https *, SSL_CTX *);

/* https_verify - checks the server's chain and name.  X509_V_OK, or an X509_V_ERR_*.  Any thread. */
int https_verify(struct https *, X509_STORE_CTX *, const char *host);

#endif
