#include "config.h"

#include "natsd-front/tls/dial_staple.h"

#include <openssl/ssl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-front/tls/context.h"
#include "natsd-front/tls/library.h"

#define PRIVATE_NUMBER 0xff05u
#define MESSAGE_HEAD 4u	  /* type and length */
#define EXTENSION_HEAD 4u /* number and length */
#define STATUS_HEAD 4u	  /* type and length */

static size_t
number_at(const uint8_t *p, size_t bytes)
{
	size_t number = 0;

	while (bytes-- > 0)
		number = number << 8 | *p++;
	return (number);
}

static void
put_number(uint8_t *p, size_t bytes, size_t number)
{
	for (; bytes > 0; number >>= 8)
		p[--bytes] = (uint8_t)number;
}

/* | head | context, with one byte of length | two bytes of length | extensions | */
static void
renumber_request(uint8_t *message, size_t n)
{
	size_t at = n > MESSAGE_HEAD ? MESSAGE_HEAD + 1 + message[MESSAGE_HEAD] + 2 : n;

	for (; at + EXTENSION_HEAD <= n; at += EXTENSION_HEAD + number_at(message + at + 2, 2))
		if (number_at(message + at, 2) == TLSEXT_TYPE_status_request)
			put_number(message + at, 2, PRIVATE_NUMBER);
}

/* The server's Finished is the last message before our Certificate, which is built in the same buffer. */
void
dial_staple_read(const SSL *ssl, const void *message, size_t n)
{
	uint8_t *buffer = (uint8_t *)(uintptr_t)message; /* NOLINT(performance-no-int-to-ptr): see the header */

	if (n == 0 || SSL_version(ssl) != TLS1_3_VERSION)
		return;
	if (buffer[0] == SSL3_MT_CERTIFICATE_REQUEST)
		renumber_request(buffer, n);
	else if (buffer[0] == SSL3_MT_FINISHED)
		tls_library_follow(buffer, SSL3_RT_MAX_PLAIN_LENGTH);
}

/* The library's callback for each certificate of our chain.  0: no extension. */
static int
add_status(SSL *ssl, unsigned number, unsigned where, const unsigned char **out, size_t *n, X509 *cert, size_t place,
    int *alert, void *context)
{
	size_t len;
	uint8_t *staple, *status;

	(void)number, (void)cert, (void)alert;
	if (where != SSL_EXT_TLS1_3_CERTIFICATE || place != 0 || (staple = tls_context_staple_copy(context, ssl, &len)) == NULL)
		return (0);
	if ((status = malloc(STATUS_HEAD + len)) != NULL) {
		status[0] = TLSEXT_STATUSTYPE_ocsp;
		put_number(status + 1, 3, len);
		memcpy(status + STATUS_HEAD, staple, len);
		*out = status;
		*n = STATUS_HEAD + len;
	}
	OPENSSL_free(staple);
	return (status != NULL);
}

/*
 * The library's callback when it has copied the extension.  The lengths of what encloses it are not written yet.
 * | head | empty context | three bytes of length | three bytes of length | certificate | two bytes of length | extension |
 */
static void
renumber_status(SSL *ssl, unsigned number, unsigned where, const unsigned char *status, void *context)
{
	size_t size, len = STATUS_HEAD + number_at(status + 1, 3);
	size_t at = MESSAGE_HEAD + 1 + 3 + 3 + (size_t)i2d_X509(SSL_get_certificate(ssl), NULL) + 2;
	uint8_t *message = tls_library_followed(&size);

	(void)number, (void)where, (void)context;
	if (message != NULL && at + EXTENSION_HEAD + len <= size && message[0] == SSL3_MT_CERTIFICATE &&
	    number_at(message + at, 2) == PRIVATE_NUMBER && memcmp(message + at + EXTENSION_HEAD, status, len) == 0)
		put_number(message + at, 2, TLSEXT_TYPE_status_request);
	free((void *)(uintptr_t)status); /* NOLINT(performance-no-int-to-ptr): add_status() made it */
}

int
dial_staple_prepare(SSL_CTX *ctx, struct tls_context *context)
{
	unsigned where = SSL_EXT_TLS1_3_ONLY | SSL_EXT_TLS1_3_CERTIFICATE_REQUEST | SSL_EXT_TLS1_3_CERTIFICATE;

	return (SSL_CTX_add_custom_ext(ctx, PRIVATE_NUMBER, where, add_status, renumber_status, context, NULL, NULL) == 1 ? 0 : -1);
}
