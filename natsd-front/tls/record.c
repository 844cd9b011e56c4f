#include "config.h"

#include "natsd-front/tls/record.h"

#include <openssl/hmac.h>
#include <string.h>

#include "common/base/cursor.h"

#define HEAD_BYTES 5
#define TAG_BYTES 16
#define IV_BYTES 12

bool
tls_secret_read(struct tls_secret *s, const SSL *ssl, const char *line, struct str label)
{
	struct str rest = str_of(line);

	if (!str_eq(str_cut(&rest, ' '), label) ||
	    OPENSSL_hexstr2buf_ex(s->bytes, sizeof(s->bytes), &s->n, strrchr(line, ' ') + 1, '\0') != 1)
		return (false);
	s->suite = SSL_get_pending_cipher(ssl);
	return (s->suite != NULL);
}

bool
tls_secret_expand(const struct tls_secret *s, struct str label, int length, uint8_t out[EVP_MAX_MD_SIZE])
{
	uint8_t info[32];
	struct wr w = wr_of(info, sizeof(info));

	wr_bytes(&w, (uint8_t[]){ 0, (uint8_t)length, (uint8_t)label.n }, 3);
	wr_bytes(&w, label.p, label.n);
	wr_bytes(&w, (uint8_t[]){ 0, 1 }, 2);
	return (HMAC(SSL_CIPHER_get_handshake_digest(s->suite), s->bytes, (int)s->n, info, wr_len(&w), out, NULL) != NULL);
}

static bool
begin_record(EVP_CIPHER_CTX *ctx, const struct tls_secret *s, uint8_t number)
{
	const EVP_CIPHER *cipher = EVP_get_cipherbynid(SSL_CIPHER_get_cipher_nid(s->suite));
	uint8_t key[EVP_MAX_MD_SIZE], iv[EVP_MAX_MD_SIZE];
	bool ok = cipher != NULL && tls_secret_expand(s, STR("tls13 key"), EVP_CIPHER_get_key_length(cipher), key) &&
	    tls_secret_expand(s, STR("tls13 iv"), IV_BYTES, iv);

	if (ok) {
		iv[IV_BYTES - 1] ^= number;
		ok = EVP_EncryptInit(ctx, cipher, key, iv) == 1;
	}
	explicit_bzero(key, sizeof(key));
	explicit_bzero(iv, sizeof(iv));
	return (ok);
}

bool
tls_record_seal(const struct tls_secret *s, uint8_t number, uint8_t type, struct str content, uint8_t *record)
{
	size_t length = content.n + 1 + TAG_BYTES;
	uint8_t *inner = record + HEAD_BYTES, *tag = inner + content.n + 1;
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	bool ok;
	int n;

	memcpy(record, (uint8_t[]){ SSL3_RT_APPLICATION_DATA, 3, 3, (uint8_t)(length >> 8), (uint8_t)length }, HEAD_BYTES);
	memcpy(inner, content.p, content.n);
	inner[content.n] = type;
	ok = ctx != NULL && begin_record(ctx, s, number) && EVP_EncryptUpdate(ctx, NULL, &n, record, HEAD_BYTES) == 1 &&
	    EVP_EncryptUpdate(ctx, inner, &n, inner, (int)content.n + 1) == 1 && EVP_EncryptFinal(ctx, tag, &n) == 1 &&
	    EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1;
	EVP_CIPHER_CTX_free(ctx);
	return (ok);
}
