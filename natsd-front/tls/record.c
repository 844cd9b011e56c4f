#include "config.h"

#include "natsd-front/tls/record.h"

#include <openssl/err.h>
#include <openssl/hmac.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-front/tls/tls.h"

static const struct tls_suite suites[] = {
	{ 0x1301, TLS1_3_RFC_AES_128_GCM_SHA256, 32, EVP_aes_128_gcm, EVP_sha256 },
	{ 0x1302, TLS1_3_RFC_AES_256_GCM_SHA384, 48, EVP_aes_256_gcm, EVP_sha384 },
	{ 0x1303, TLS1_3_RFC_CHACHA20_POLY1305_SHA256, 32, EVP_chacha20_poly1305, EVP_sha256 },
};

const struct tls_suite *
tls_suite_find(uint16_t id)
{
	for (size_t i = 0; i < sizeof(suites) / sizeof(suites[0]); i++)
		if (suites[i].id == id)
			return (&suites[i]);
	return (NULL);
}

/* An error that stays in the thread's queue would be blamed on the next connection that OpenSSL reads. */
static bool
checked(bool ok)
{
	if (!ok)
		ERR_clear_error();
	return (ok);
}

/* ---- secrets ---- */

void
tls_secret_wipe(struct tls_secret *s)
{
	EVP_CIPHER_CTX_free(s->cipher);
	explicit_bzero(s, sizeof(*s));
}

bool
tls_secret_read(struct tls_secret *s, const SSL *ssl, const char *line, struct str label)
{
	const SSL_CIPHER *chosen = SSL_get_pending_cipher(ssl);
	struct str rest = str_of(line);
	size_t n;

	if (!str_eq(str_cut(&rest, ' '), label))
		return (false);
	tls_secret_wipe(s);
	if (chosen != NULL && OPENSSL_hexstr2buf_ex(s->bytes, sizeof(s->bytes), &n, strrchr(line, ' ') + 1, '\0') == 1)
		s->suite = tls_suite_find(SSL_CIPHER_get_protocol_id(chosen));
	return (true);
}

bool
tls_secret_expand(const struct tls_secret *s, struct str label, size_t length, uint8_t out[EVP_MAX_MD_SIZE])
{
	uint8_t info[32];
	struct wr w = wr_of(info, sizeof(info));

	wr_bytes(&w, (uint8_t[]){ 0, (uint8_t)length, (uint8_t)label.n }, 3);
	wr_bytes(&w, label.p, label.n);
	wr_bytes(&w, (uint8_t[]){ 0, 1 }, 2);
	return (HMAC(s->suite->digest(), s->bytes, (int)s->suite->secret_bytes, info, wr_len(&w), out, NULL) != NULL);
}

bool
tls_secret_update(struct tls_secret *s)
{
	const struct tls_suite *suite = s->suite;
	uint8_t next[EVP_MAX_MD_SIZE];
	bool ok = suite != NULL && tls_secret_expand(s, STR("tls13 traffic upd"), suite->secret_bytes, next);

	tls_secret_wipe(s);
	if (ok) {
		s->suite = suite;
		memcpy(s->bytes, next, suite->secret_bytes);
	}
	explicit_bzero(next, sizeof(next));
	return (checked(ok));
}

/* ---- records ---- */

static bool
make_cipher(struct tls_secret *s)
{
	const EVP_CIPHER *kind = s->suite->cipher();
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	uint8_t key[EVP_MAX_MD_SIZE], iv[EVP_MAX_MD_SIZE];
	bool ok = cipher != NULL && tls_secret_expand(s, STR("tls13 key"), (size_t)EVP_CIPHER_get_key_length(kind), key) &&
	    tls_secret_expand(s, STR("tls13 iv"), TLS_IV_BYTES, iv) && EVP_EncryptInit_ex(cipher, kind, NULL, key, NULL) == 1;

	if (ok) {
		s->cipher = cipher;
		memcpy(s->iv, iv, TLS_IV_BYTES);
	} else {
		EVP_CIPHER_CTX_free(cipher);
	}
	explicit_bzero(key, sizeof(key));
	explicit_bzero(iv, sizeof(iv));
	return (ok);
}

/* The only place that turns a number into a nonce. */
static bool
begin_record(struct tls_secret *s, const uint8_t *head, bool seals)
{
	uint64_t number = s->number++;
	uint8_t nonce[TLS_IV_BYTES];
	int n;

	if (s->suite == NULL || (s->cipher == NULL && !make_cipher(s)))
		return (false);
	for (size_t i = TLS_IV_BYTES; i-- > 0; number >>= 8)
		nonce[i] = s->iv[i] ^ (uint8_t)number;
	return (EVP_CipherInit_ex(s->cipher, NULL, NULL, NULL, nonce, seals) == 1 &&
	    EVP_CipherUpdate(s->cipher, NULL, &n, head, TLS_RECORD_HEAD) == 1);
}

bool
tls_record_seal(struct tls_secret *s, uint8_t type, struct str content, uint8_t *record)
{
	size_t length = content.n + 1 + TLS_TAG_BYTES;
	uint8_t *inner = record + TLS_RECORD_HEAD, *tag = inner + content.n + 1;
	int n;

	memcpy(record, (uint8_t[]){ SSL3_RT_APPLICATION_DATA, 3, 3, (uint8_t)(length >> 8), (uint8_t)length }, TLS_RECORD_HEAD);
	return (checked(begin_record(s, record, true) &&
	    EVP_CipherUpdate(s->cipher, inner, &n, (const uint8_t *)content.p, (int)content.n) == 1 &&
	    EVP_CipherUpdate(s->cipher, inner + content.n, &n, &type, 1) == 1 && EVP_CipherFinal_ex(s->cipher, tag, &n) == 1 &&
	    EVP_CIPHER_CTX_ctrl(s->cipher, EVP_CTRL_AEAD_GET_TAG, TLS_TAG_BYTES, tag) == 1));
}

bool
tls_record_open(struct tls_secret *s, struct str record, uint8_t *inner)
{
	const uint8_t *head = (const uint8_t *)record.p;
	uint8_t tag[TLS_TAG_BYTES];
	int n;

	if (record.n < TLS_SEALED_EXTRA)
		return (false);
	memcpy(tag, head + record.n - TLS_TAG_BYTES, TLS_TAG_BYTES);
	return (checked(begin_record(s, head, false) && EVP_CIPHER_CTX_ctrl(s->cipher, EVP_CTRL_AEAD_SET_TAG, TLS_TAG_BYTES, tag) == 1 &&
	    EVP_CipherUpdate(s->cipher, inner, &n, head + TLS_RECORD_HEAD, (int)(record.n - TLS_RECORD_HEAD - TLS_TAG_BYTES)) == 1 &&
	    EVP_CipherFinal_ex(s->cipher, tag, &n) == 1));
}
