#include "config.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>

#include "common/message/key_op.h"

/* The modulus, the x coordinate or the raw key: unlike DER, they have a single encoding. */
static size_t
public_part(EVP_PKEY *key, uint8_t to[KEY_OUTPUT_MAX])
{
	size_t n = KEY_OUTPUT_MAX;
	BIGNUM *number = NULL;

	if (EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_N, &number) != 1 &&
	    EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_EC_PUB_X, &number) != 1)
		return (EVP_PKEY_get_raw_public_key(key, to, &n) == 1 ? n : 0);
	n = (size_t)BN_num_bytes(number) > n ? 0 : (size_t)BN_bn2bin(number, to);
	BN_free(number);
	return (n);
}

int
key_id_of(EVP_PKEY *key, struct key_id *id)
{
	uint8_t bytes[KEY_OUTPUT_MAX];
	size_t n = public_part(key, bytes);

	return (n > 0 && EVP_Digest(bytes, n, id->bytes, NULL, EVP_sha256(), NULL) == 1 ? 0 : -1);
}

void
key_op_write_head(const struct key_op *op, uint8_t head[KEY_HEAD_BYTES])
{
	struct wr out = wr_of(head, KEY_HEAD_BYTES);

	wr_u64(&out, op->number);
	wr_bytes(&out, &op->key, sizeof(op->key));
	wr_u8(&out, (uint8_t)op->operation);
	wr_u16(&out, op->parameter);
}

int
key_op_read(struct key_op *op, const uint8_t *packet, size_t n)
{
	struct rd in = rd_of(packet, n);

	op->number = rd_u64(&in);
	for (size_t i = 0; i < sizeof(op->key.bytes); i++)
		op->key.bytes[i] = rd_u8(&in);
	op->operation = (enum key_operation)rd_u8(&in);
	op->parameter = rd_u16(&in);
	op->input = rd_bytes(&in, rd_left(&in));
	if (op->operation < KEY_SIGN_DIGEST || op->operation > KEY_DECRYPT)
		return (-1);
	return (rd_end(&in));
}
