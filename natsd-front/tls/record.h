/*
 * record - TLS 1.3 records that OpenSSL has no call for (alert.h, dial_staple.h), sealed with a traffic secret from its
 * key log callback.  They replace OpenSSL's records for that secret, which must then never be sent: both have the same nonces.
 */
#ifndef FRONT_TLS_RECORD_H
#define FRONT_TLS_RECORD_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "common/base/str.h"

#define TLS_SEALED_EXTRA 22u /* bytes of a record beyond its content: head, type and tag */

struct tls_secret { /* its owner wipes it */
	const SSL_CIPHER *suite; /* NULL: none yet */
	uint8_t bytes[EVP_MAX_MD_SIZE];
	size_t n;
};

/* tls_secret_read - from a line of the key log.  False: it has another label. */
bool tls_secret_read(struct tls_secret *, const SSL *, const char *line, struct str label);

/* tls_secret_expand - HKDF-Expand-Label with an empty context, for at most one block (RFC 8446, 7.1). */
bool tls_secret_expand(const struct tls_secret *, struct str label, int length, uint8_t out[EVP_MAX_MD_SIZE]);

/* tls_record_seal - the record with this number, of content.n + TLS_SEALED_EXTRA bytes.  content.n is at most 16,384. */
bool tls_record_seal(const struct tls_secret *, uint8_t number, uint8_t type, struct str content, uint8_t *record);

#endif
