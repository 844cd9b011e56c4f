/*
 * record - seals and opens single TLS 1.3 records (RFC 8446, 5.2), with a traffic secret from OpenSSL's key log.
 *
 * A record's number is its nonce, so two different records with one secret and one number must never both be sent.
 * alert.h and dial_staple.h replace records of OpenSSL that are then dropped; layer.h takes a secret that OpenSSL has not used.
 */
#ifndef FRONT_TLS_RECORD_H
#define FRONT_TLS_RECORD_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "common/base/str.h"

#define TLS_TAG_BYTES 16U
#define TLS_SEALED_EXTRA 22U /* bytes of a record beyond its content: head, type and tag */
#define TLS_SECRET_MAX 48U
#define TLS_IV_BYTES 12U

struct tls_suite {
	uint16_t id; /* on the wire */
	const char *name;
	size_t secret_bytes;
	const EVP_CIPHER *(*cipher)(void);
	const EVP_MD *(*digest)(void);
};

struct tls_secret { /* of one direction.  Zeroed it is empty, and seals and opens nothing */
	const struct tls_suite *suite;
	uint8_t bytes[TLS_SECRET_MAX];
	uint64_t number;	/* of the next record */
	EVP_CIPHER_CTX *cipher; /* made with iv for the first record that needs it */
	uint8_t iv[TLS_IV_BYTES];
};

/* tls_suite_find - NULL: natsd does not offer it for TLS 1.3. */
const struct tls_suite *tls_suite_find(uint16_t id);

/* tls_secret_read - from a line of the key log, with number 0.  False: the line has another label, and nothing has changed. */
bool tls_secret_read(struct tls_secret *, const SSL *, const char *line, struct str label);

/* tls_secret_update - the secret that follows a KeyUpdate, with number 0.  False: no memory, and it is empty. */
bool tls_secret_update(struct tls_secret *);
void tls_secret_wipe(struct tls_secret *);

/* tls_secret_expand - HKDF-Expand-Label with an empty context, for at most one block (RFC 8446, 7.1). */
bool tls_secret_expand(const struct tls_secret *, struct str label, size_t length, uint8_t out[EVP_MAX_MD_SIZE]);

/* tls_record_seal - the next record, of content.n + TLS_SEALED_EXTRA bytes.  Its number is used up even if this fails. */
bool tls_record_seal(struct tls_secret *, uint8_t type, struct str content, uint8_t *record);

/*
 * tls_record_open - the next record, with its head.  Writes all but head and tag to `inner`, which may be the
 * record's own body: content, type and padding.  False: it is not authentic, and those bytes mean nothing.
 */
bool tls_record_open(struct tls_secret *, struct str record, uint8_t *inner);

#endif
