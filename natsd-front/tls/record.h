/*
 * record - seals and opens single records of TLS 1.3 (RFC 8446, 5.2), and of TLS 1.2 with AES-GCM
 * (RFC 5288) or ChaCha20-Poly1305 (RFC 7905), with the secrets of a handshake that OpenSSL made.
 *
 *	TLS 1.3		| head | content type padding | tag |
 *	TLS 1.2, GCM	| head | explicit nonce | content | tag |
 *	TLS 1.2, ChaCha	| head | content | tag |
 *
 * A record's nonce follows from its number, so two different records with one secret and one number
 * must never both be sent.  alert.h, detach.h and dial_staple.h take the numbers of records that
 * OpenSSL has sealed, and drop those records.
 */
#ifndef FRONT_TLS_RECORD_H
#define FRONT_TLS_RECORD_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "common/base/str.h"
#include "natsd-front/image/members.h"

#define TLS_TAG_BYTES 16U
#define TLS_SEALED_EXTRA 22U /* bytes of a TLS 1.3 record beyond its content: head, type and tag */
#define TLS_SECRET_MAX 48U
#define TLS_IV_BYTES 12U

struct tls_suite {
	uint16_t id; /* on the wire */
	bool is_1_2;
	uint8_t explicit_bytes; /* of the nonce, which stand in each record */
	const char *name;
	size_t secret_bytes;
	const EVP_CIPHER *(*cipher)(void);
	const EVP_MD *(*digest)(void);
};

struct tls_secret MEMBERS( /* of one direction.  Zeroed it is empty, and seals and opens nothing */
	KEPT(const struct tls_suite *suite, tls.suite)
	/* TLS 1.3: the traffic secret.  TLS 1.2: the key and then the IV, whose explicit bytes are
	 * those of record 0. */
	KEPT(uint8_t bytes[TLS_SECRET_MAX], tls.write_secret)
	KEPT(uint64_t number, tls.write_number) /* of the next record */
	DERIVED(EVP_CIPHER_CTX *cipher) /* made with iv for the first record that needs it */
	DERIVED(uint8_t iv[TLS_IV_BYTES])
);

/* tls_suite_find - NULL: only OpenSSL knows its records, as for CBC. */
const struct tls_suite *tls_suite_find(uint16_t id);

/* tls_secret_read - from a line of the key log, with number 0.  False: the line has another label, and nothing has changed. */
bool tls_secret_read(struct tls_secret *, const SSL *, const char *line, struct str label);

/* tls_secrets_derive - those of a TLS 1.2 handshake that has ended.  Their numbers stay.
 * False: the suite is unknown or there is no memory, and nothing has changed. */
bool tls_secrets_derive(struct tls_secret *client, struct tls_secret *server, const SSL *);

/*
 * tls_secret_continue - prepares a secret to seal its next record in the place of `dropped`, which
 * another implementation has sealed and nobody must send.  The explicit nonces go on from there.
 * False: that record has another secret or number, or there is no memory; the secret is then empty.
 */
bool tls_secret_continue(struct tls_secret *, struct str dropped);

/* tls_secret_update - the TLS 1.3 secret that follows a KeyUpdate, with number 0.  False: no memory, and it is empty. */
bool tls_secret_update(struct tls_secret *);
void tls_secret_wipe(struct tls_secret *);

/* tls_secret_expand - HKDF-Expand-Label with an empty context, for at most one block (RFC 8446, 7.1). */
bool tls_secret_expand(const struct tls_secret *, struct str label, size_t length, uint8_t out[EVP_MAX_MD_SIZE]);

/* tls_record_extra - bytes of a record beyond its content, without padding.
 * tls_record_bytes - of the whole record that has this head. */
size_t tls_record_extra(const struct tls_suite *);
size_t tls_record_bytes(const uint8_t *head);

/* tls_record_seal - the next record, of content.n + tls_record_extra() bytes.  Its number is used up even if this fails. */
bool tls_record_seal(struct tls_secret *, uint8_t type, struct str content, uint8_t *record);

/*
 * tls_record_open - the next record, with its head.  Writes all but head, explicit nonce and tag to `inner`, which
 * may be the place of those bytes in the record.  False: it is not authentic, and they mean nothing.
 */
bool tls_record_open(struct tls_secret *, struct str record, uint8_t *inner);

#endif
