/*
 * record - seals and opens single records of TLS 1.3 (RFC 8446, 5.2), and of TLS 1.2 with AES-GCM
 * (RFC 5288) or ChaCha20-Poly1305 (RFC 7905), with the secrets of a handshake that OpenSSL made.
 *
 *	TLS 1.3		| head | content type padding | tag |
 *	TLS 1.2, GCM	| head | explicit nonce | content | tag |
 *	TLS 1.2, ChaCha	| head | content | tag |
 *
 * To seal is to encrypt, and to open is to decrypt.  A record's nonce follows from its sequence
 * number, so two different records with one secret and one number must never both be sent.
 * alert.h, detach.h and dial_staple.h reuse the numbers of records that OpenSSL has sealed, and
 * therefore drop those records.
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
	uint16_t id; /* the cipher suite's number in the TLS protocol */
	bool is_1_2;
	uint8_t explicit_bytes; /* bytes of the nonce that are sent in each record */
	const char *name;
	size_t secret_bytes;
	const EVP_CIPHER *(*cipher)(void);
	const EVP_MD *(*digest)(void);
};

/* The keys of one direction.  Zeroed, it is empty, and can neither encrypt nor decrypt. */
struct tls_secret MEMBERS(
	KEPT(const struct tls_suite *suite, tls.suite)
	/* TLS 1.3: the traffic secret.  TLS 1.2: the key and then the IV; for AES-GCM the IV ends
	 * with the explicit nonce of record number 0. */
	KEPT(uint8_t bytes[TLS_SECRET_MAX], tls.write_secret)
	KEPT(uint64_t number, tls.write_number) /* sequence number of the next record */
	DERIVED(EVP_CIPHER_CTX *cipher) /* made together with `iv` when a record first needs it */
	DERIVED(uint8_t iv[TLS_IV_BYTES])
);

/* tls_suite_find - NULL: natsd's record layer does not support the suite, as with CBC. */
const struct tls_suite *tls_suite_find(uint16_t id);

/* tls_secret_read - sets the secret from a line of OpenSSL's key log, with sequence number 0.
 * False: the line has another label, and nothing has changed. */
bool tls_secret_read(struct tls_secret *, const SSL *, const char *line, struct str label);

/*
 * tls_secrets_derive - computes the keys of both directions after a TLS 1.2 handshake, and leaves
 * the sequence numbers alone.  False: the suite is unknown or there is no memory, and nothing has
 * changed.
 */
bool tls_secrets_derive(struct tls_secret *client, struct tls_secret *server, const SSL *);

/*
 * tls_secret_continue - prepares the secret to take over encryption from OpenSSL.  `dropped` is a
 * record that OpenSSL has encrypted.  Our next record reuses its sequence number and nonce, so
 * `dropped` must never be sent.  False: it does not decrypt with this secret and sequence number,
 * or there is no memory; the secret is then wiped.
 */
bool tls_secret_continue(struct tls_secret *, struct str dropped);

/* tls_secret_update - advances to the TLS 1.3 secret after a KeyUpdate, with sequence number 0.
 * False: that has failed, and the secret is wiped. */
bool tls_secret_update(struct tls_secret *);
void tls_secret_wipe(struct tls_secret *);

/* tls_secret_expand - HKDF-Expand-Label with an empty context, for at most one block (RFC 8446, 7.1). */
bool tls_secret_expand(const struct tls_secret *, struct str label, size_t length, uint8_t out[EVP_MAX_MD_SIZE]);

/* tls_record_extra - bytes of a record beyond its content, without padding.
 * tls_record_bytes - the total length of the record that begins with this header. */
size_t tls_record_extra(const struct tls_suite *);
size_t tls_record_bytes(const uint8_t *head);

/* tls_record_seal - encrypts the next record into `record`, which needs content.n +
 * tls_record_extra() bytes.  The sequence number is used up even if this fails. */
bool tls_record_seal(struct tls_secret *, uint8_t type, struct str content, uint8_t *record);

/*
 * tls_record_open - decrypts the next record, which includes its header, into `inner`.  That may be
 * the address of the ciphertext.  False: the record is not authentic, and `inner` holds garbage.
 */
bool tls_record_open(struct tls_secret *, struct str record, uint8_t *inner);

#endif
