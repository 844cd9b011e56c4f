/*
 * key_op - how natsd-front has the keeper use a TLS private key.
 *
 *	request	| number u64 | key | operation u8 | parameter u16 | input |
 *	reply	| number u64 | output; none if the operation failed |
 *
 * Each is one packet on a channel: a socket pair that carries one request at a time.  The
 * supervisor keeps both ends open, and the keeper removes a request only after it has replied.
 * A request therefore survives a killed keeper, and may be answered twice.
 */
#ifndef COMMON_MESSAGE_KEY_OP_H
#define COMMON_MESSAGE_KEY_OP_H

#include <openssl/types.h>

#include "common/base/cursor.h"

#define KEY_CHANNELS_MAX 16u
#define KEY_REQUEST_MAX (128u << 10) /* with EdDSA, a TLS 1.2 client signs its whole handshake */
#define KEY_HEAD_BYTES (8 + sizeof(struct key_id) + 1 + 2)
#define KEY_OUTPUT_MAX 2048u /* RSA with 16384 bits */

struct key_id {
	uint8_t bytes[32]; /* SHA-256 of the public key */
};

enum key_operation {
	KEY_SIGN_DIGEST = 1, /* ECDSA or PKCS #1 v1.5; parameter: the NID of the digest */
	KEY_SIGN_PSS,	     /* likewise */
	KEY_SIGN_MESSAGE,    /* EdDSA */
	KEY_DECRYPT,	     /* an RSA premaster secret; parameter: the client's TLS version */
};

struct key_op {
	uint64_t number;
	struct key_id key;
	enum key_operation operation;
	uint16_t parameter;
	struct str input;
};

struct key_reply {
	uint64_t number;
	uint8_t output[KEY_OUTPUT_MAX];
};

/* key_id_of - the same for a private key and for the key in its certificate.  0; -1. */
int key_id_of(EVP_PKEY *, struct key_id *);

/* key_op_write_head - all but the input.  key_op_read - borrows the input.  0; -1: malformed. */
void key_op_write_head(const struct key_op *, uint8_t head[KEY_HEAD_BYTES]);
int key_op_read(struct key_op *, const uint8_t *packet, size_t n);

#endif
