#include "config.h"

#include <openssl/hmac.h>
#include <openssl/ssl.h>

#include "natsd-front/tls/alert.h"

#define TAG_BYTES 16
#define IV_BYTES 12
#define CONTENT_BYTES 3 /* level, description, record type */

/* HKDF-Expand-Label with an empty context, for at most one block (RFC 8446, 7.1). */
static bool
expand(const SSL_CIPHER *suite, struct str secret, struct str label, int length,
    uint8_t out[EVP_MAX_MD_SIZE])
{
	uint8_t info[32];
	struct wr w = wr_of(info, sizeof(info));

	wr_bytes(&w, (uint8_t[]){ 0, (uint8_t)length, (uint8_t)label.n }, 3);
	wr_bytes(&w, label.p, label.n);
	wr_bytes(&w, (uint8_t[]){ 0, 1 }, 2);
	return (HMAC(SSL_CIPHER_get_handshake_digest(suite), secret.p, (int)secret.n, info,
	    wr_len(&w), out, NULL) != NULL);
}

/* As record number 0, whose nonce is the IV.  Only this or OpenSSL's record 0 is ever sent. */
static bool
seal(const SSL_CIPHER *suite, struct str secret, uint8_t record[TLS_ALERT_BYTES])
{
	static const uint8_t plain[] = { SSL3_RT_APPLICATION_DATA, 3, 3, 0,
		CONTENT_BYTES + TAG_BYTES, SSL3_AL_FATAL, SSL3_AD_BAD_CERTIFICATE, SSL3_RT_ALERT };
	const EVP_CIPHER *cipher = EVP_get_cipherbynid(SSL_CIPHER_get_cipher_nid(suite));
	uint8_t *content = record + TLS_RECORD_HEAD, *tag = content + CONTENT_BYTES;
	uint8_t key[EVP_MAX_MD_SIZE], iv[EVP_MAX_MD_SIZE];
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	bool ok;
	int n;

	memcpy(record, plain, sizeof(plain));
	ok = ctx != NULL && cipher != NULL &&
	    expand(suite, secret, STR("tls13 key"), EVP_CIPHER_get_key_length(cipher), key) &&
	    expand(suite, secret, STR("tls13 iv"), IV_BYTES, iv) &&
	    EVP_EncryptInit(ctx, cipher, key, iv) == 1 &&
	    EVP_EncryptUpdate(ctx, NULL, &n, record, TLS_RECORD_HEAD) == 1 &&
	    EVP_EncryptUpdate(ctx, content, &n, content, CONTENT_BYTES) == 1 &&
	    EVP_EncryptFinal(ctx, tag, &n) == 1 &&
	    EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1;
	EVP_CIPHER_CTX_free(ctx);
	explicit_bzero(key, sizeof(key));
	return (ok);
}

/* The record is sealed in advance, so that the secret need not be kept. */
static void
on_secret(const SSL *ssl, const char *line)
{
	uint8_t secret[EVP_MAX_MD_SIZE];
	struct tls *t = tls_of(ssl);
	size_t n;

	if (!str_starts(str_of(line), STR("SERVER_TRAFFIC_SECRET_0 ")) ||
	    OPENSSL_hexstr2buf_ex(secret, sizeof(secret), &n, strrchr(line, ' ') + 1, '\0') != 1)
		return;
	t->has_alert =
	    seal(SSL_get_pending_cipher(ssl), (struct str){ (const char *)secret, n }, t->alert);
	explicit_bzero(secret, sizeof(secret));
}

void
tls_alert_prepare(SSL_CTX *ctx)
{
	SSL_CTX_set_keylog_callback(ctx, on_secret);
}

void
tls_alert_bad_certificate(const struct tls *t, struct buf *flight)
{
	/* In TLS 1.2 the server's encryption begins within its last flight. */
	static const uint8_t plain[] = { SSL3_RT_ALERT, 3, 3, 0, 2, SSL3_AL_FATAL,
		SSL3_AD_BAD_CERTIFICATE };

	flight->len = 0;
	if (!SSL_is_server(t->ssl))
		return;
	if (SSL_version(t->ssl) != TLS1_3_VERSION)
		(void)buf_add(flight, plain, sizeof(plain));
	else if (t->has_alert)
		(void)buf_add(flight, t->alert, sizeof(t->alert));
}
