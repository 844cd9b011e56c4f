/*
 * context - a `tls { }` block made ready for handshakes: certificate, key, what is offered and what
 * is asked of clients.
 *
 * Immutable and reference counted: settings of one generation hold it, handshakes under way and the
 * monitoring thread do too.  Connections live on with the one that they began with.
 */
#ifndef FRONT_TLS_CONTEXT_H
#define FRONT_TLS_CONTEXT_H

#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/options/tls_options.h"

enum tls_use {
	TLS_CLIENTS,
	TLS_MONITOR, /* never asks for a certificate */
	TLS_DIAL,    /* we are the client of another server */
	TLS_USES
};

struct stack_st_X509;
struct tls_context;

struct tls_context *tls_context_new(const struct tls_options *, struct err *); /* NULL: reason */
struct tls_context *tls_context_hold(struct tls_context *);
void tls_context_release(struct tls_context *); /* NULL is fine; any thread */

/* tls_context_ssl - lives as long as the context. */
SSL_CTX *tls_context_ssl(const struct tls_context *, enum tls_use);

/* tls_context_cert - our certificate number i; NULL: there is none, or no context. */
X509 *tls_context_cert(const struct tls_context *, size_t i);

/* tls_context_anchors - the authorities for clients' certificates.  NULL: it asks for none, or there is no context.
 * tls_context_server_anchors - those for servers that we dial.  NULL: none, or no context.
 * tls_context_has_anchor - one of them has this tls_anchor_id().
 * tls_context_rename_anchor - release 1.1.0 names one by its SHA-256, which this replaces by that id. */
const struct stack_st_X509 *tls_context_anchors(const struct tls_context *);
const struct stack_st_X509 *tls_context_server_anchors(const struct tls_context *);
bool tls_context_has_anchor(const struct tls_context *, const uint8_t *hash);
void tls_context_rename_anchor(const struct tls_context *, uint8_t *hash);

/* tls_context_staple - the OCSP response for it from now on: the one thing that changes.  0; -1. */
int tls_context_staple(struct tls_context *, size_t i, struct str der);

/* tls_context_staple_copy - that of the certificate which this handshake shows, for OPENSSL_free(); NULL: none, or no memory. */
void *tls_context_staple_copy(SSL *, size_t *n);

#endif
