/*
 * dial_staple - an OCSP staple on the certificate that we show as the client of a TLS 1.3 handshake (RFC 8446, 4.4.2.1).
 *
 * OpenSSL has no call for that, and refuses a custom extension with the number of status_request.  So the extension has a
 * private number inside the library, and the real one on the wire and in the transcript:
 *
 *	CertificateRequest	renumbered after the library has hashed it, and before it parses it
 *	Certificate		renumbered after the library has built the extension, and before it hashes the message
 *
 * Both lie in the library's handshake buffer, which its message callback shows.  If the extension is not found there, it
 * keeps the private number, and the other server sees no staple.
 */
#ifndef FRONT_TLS_DIAL_STAPLE_H
#define FRONT_TLS_DIAL_STAPLE_H

#include <openssl/types.h>
#include <stddef.h>

struct tls_context;

/* dial_staple_prepare - the context's SSL_CTX for TLS_DIAL.  0; -1. */
int dial_staple_prepare(SSL_CTX *, struct tls_context *);

/* dial_staple_read - from the message callback: a handshake message that a client has read. */
void dial_staple_read(const SSL *, const void *message, size_t n);

#endif
