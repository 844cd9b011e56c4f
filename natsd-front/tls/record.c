#include "config.h"

#include "natsd-front/tls/record.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-front/tls/tls.h"

#define NUMBER_BYTES 8U
/* Most bytes of the test record that OpenSSL encrypts, but never sends, when natsd takes over a
 * session's encryption (tls_secret_continue). */
#define DROPPED_MAX 64U

/* clang-format off */
#define AES_128_1_2(id, name) { id, true, NUMBER_BYTES, name, 16 + TLS_IV_BYTES, EVP_aes_128_gcm, EVP_sha256 }
#define AES_256_1_2(id, name) { id, true, NUMBER_BYTES, name, 32 + TLS_IV_BYTES, EVP_aes_256_gcm, EVP_sha384 }
#define CHACHA_1_2(id, name) { id, true, 0, name, 32 + TLS_IV_BYTES, EVP_chacha20_poly1305, EVP_sha256 }
static const struct tls_suite suites[] = {
	{ 0x1301, false, 0, TLS1_3_RFC_AES_128_GCM_SHA256, 32, EVP_aes_128_gcm, EVP_sha256 },
	{ 0x1302, false, 0, TLS1_3_RFC_AES_256_GCM_SHA384, 48, EVP_aes_256_gcm, EVP_sha384 },
	{ 0x1303, false, 0, TLS1_3_RFC_CHACHA20_POLY1305_SHA256, 32, EVP_chacha20_poly1305, EVP_sha256 },
	AES_128_1_2(0xc02b, TLS1_RFC_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256),
	AES_128_1_2(0xc02f, TLS1_RFC_ECDHE_RSA_WITH_AES_128_GCM_SHA256),
	AES_128_1_2(0x009c, TLS1_RFC_RSA_WITH_AES_128_GCM_SHA256),
	AES_256_1_2(0xc02c, TLS1_RFC_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384),
	AES_256_1_2(0xc030, TLS1_RFC_ECDHE_RSA_WITH_AES_256_GCM_SHA384),
	AES_256_1_2(0x009d, TLS1_RFC_RSA_WITH_AES_256_GCM_SHA384),
	CHACHA_1_2(0xcca9, TLS1_RFC_ECDHE_ECDSA_WITH_CHACHA20_POLY1305),
	CHACHA_1_2(0xcca8, TLS1_RFC_ECDHE_RSA_WITH_CHACHA20_POLY1305),
};
/* clang-format on */

const struct tls_suite *
tls_suite_find(uint16_t id)
{
	for (size_t i = 0; i < sizeof(suites) / sizeof(suites[0]); i++)
		if (suites[i].id == id)
			return (&suites[i]);
	return (NULL);
}

/* Returns `ok`, and clears OpenSSL's error queue if it is false.  An error that stayed there would
 * be blamed on the next connection that this thread reads. */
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
	bool ok = suite != NULL && !suite->is_1_2 &&
	    tls_secret_expand(s, STR("tls13 traffic upd"), suite->secret_bytes, next);

	tls_secret_wipe(s);
	if (ok) {
		s->suite = suite;
		memcpy(s->bytes, next, suite->secret_bytes);
	}
	explicit_bzero(next, sizeof(next));
	return (checked(ok));
}

/* Derives n bytes of TLS 1.2 key material from the master secret (RFC 5246, 6.3). */
static bool
make_key_block(const SSL *ssl, const EVP_MD *digest, uint8_t *block, size_t n)
{
	uint8_t master[SSL_MAX_MASTER_KEY_LENGTH], server[SSL3_RANDOM_SIZE], client[SSL3_RANDOM_SIZE];
	char label[] = "key expansion", digest_name[32];
	size_t master_bytes = SSL_SESSION_get_master_key(SSL_get_session(ssl), master, sizeof(master));
	const OSSL_PARAM params[] = {
		OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest_name,
		    OPENSSL_strlcpy(digest_name, EVP_MD_get0_name(digest), sizeof(digest_name))),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SECRET, master, master_bytes),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SEED, label, strlen(label)),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SEED, server,
		    SSL_get_server_random(ssl, server, sizeof(server))),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SEED, client,
		    SSL_get_client_random(ssl, client, sizeof(client))),
		OSSL_PARAM_construct_end(),
	};
	EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_TLS1_PRF, NULL);
	EVP_KDF_CTX *context = kdf == NULL ? NULL : EVP_KDF_CTX_new(kdf);
	bool ok = context != NULL && EVP_KDF_derive(context, block, n, params) == 1;

	EVP_KDF_CTX_free(context);
	EVP_KDF_free(kdf);
	explicit_bzero(master, sizeof(master));
	return (checked(ok));
}

/* Derives the TLS 1.2 keys of both directions.  The key block holds the client's key, the server's,
 * and then the implicit part of each one's IV. */
bool
tls_secrets_derive(struct tls_secret *client, struct tls_secret *server, const SSL *ssl)
{
	const struct tls_suite *suite = tls_suite_find(SSL_CIPHER_get_protocol_id(SSL_get_current_cipher(ssl)));
	uint8_t block[2 * TLS_SECRET_MAX];
	size_t key_bytes, iv_bytes;
	bool ok;

	if (suite == NULL || !suite->is_1_2)
		return (false);
	key_bytes = suite->secret_bytes - TLS_IV_BYTES;
	iv_bytes = TLS_IV_BYTES - suite->explicit_bytes;
	ok = make_key_block(ssl, suite->digest(), block, 2 * (key_bytes + iv_bytes));
	for (size_t i = 0; ok && i < 2; i++) {
		struct tls_secret *s = i == 0 ? client : server;

		s->suite = suite;
		memcpy(s->bytes, block + i * key_bytes, key_bytes);
		memcpy(s->bytes + key_bytes, block + 2 * key_bytes + i * iv_bytes, iv_bytes);
	}
	explicit_bzero(block, sizeof(block));
	return (ok);
}

/* ---- records ---- */

static uint64_t
get_number(const uint8_t *from)
{
	uint64_t big_endian;

	memcpy(&big_endian, from, NUMBER_BYTES);
	return (be64toh(big_endian));
}

static void
put_number(uint8_t *to, uint64_t number)
{
	uint64_t big_endian = htobe64(number);

	memcpy(to, &big_endian, NUMBER_BYTES);
}

size_t
tls_record_extra(const struct tls_suite *suite)
{
	return (suite->is_1_2 ? TLS_RECORD_HEAD + suite->explicit_bytes + TLS_TAG_BYTES : TLS_SEALED_EXTRA);
}

size_t
tls_record_bytes(const uint8_t *head)
{
	return (TLS_RECORD_HEAD + ((size_t)head[3] << 8 | head[4]));
}

static bool
get_key_and_iv(const struct tls_secret *s, size_t key_bytes, uint8_t *key, uint8_t *iv)
{
	if (!s->suite->is_1_2)
		return (tls_secret_expand(s, STR("tls13 key"), key_bytes, key) &&
		    tls_secret_expand(s, STR("tls13 iv"), TLS_IV_BYTES, iv));
	memcpy(key, s->bytes, key_bytes);
	memcpy(iv, s->bytes + key_bytes, TLS_IV_BYTES);
	return (true);
}

static bool
make_cipher(struct tls_secret *s)
{
	const EVP_CIPHER *kind = s->suite->cipher();
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	uint8_t key[EVP_MAX_MD_SIZE], iv[EVP_MAX_MD_SIZE];
	bool ok = cipher != NULL && get_key_and_iv(s, (size_t)EVP_CIPHER_get_key_length(kind), key, iv) &&
	    EVP_EncryptInit_ex(cipher, kind, NULL, key, NULL) == 1;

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

struct numbered {
	uint64_t number;
	uint8_t nonce[TLS_IV_BYTES];
};

/* Uses up the next sequence number and makes its nonce; no other function does.  The explicit
 * nonces of TLS 1.2 count upwards, as OpenSSL's do. */
static bool
take_number(struct tls_secret *s, struct numbered *next)
{
	const size_t at = TLS_IV_BYTES - NUMBER_BYTES;
	uint64_t first;

	next->number = s->number++;
	if (s->suite == NULL || (s->cipher == NULL && !make_cipher(s)))
		return (false);
	first = get_number(s->iv + at);
	memcpy(next->nonce, s->iv, at);
	put_number(next->nonce + at, s->suite->explicit_bytes != 0 ? first + next->number : first ^ next->number);
	return (true);
}

/* Sets the nonce and the additional authenticated data.  In TLS 1.3 that is the header; in TLS 1.2
 * it is the sequence number, and then the header with the plaintext's length. */
static bool
begin_record(struct tls_secret *s, const struct numbered *next, const uint8_t *head, size_t inner_bytes, bool seals)
{
	uint8_t data[NUMBER_BYTES + TLS_RECORD_HEAD];
	bool is_1_2 = s->suite->is_1_2;
	int n;

	put_number(data, next->number);
	memcpy(data + NUMBER_BYTES, (uint8_t[]){ head[0], head[1], head[2], (uint8_t)(inner_bytes >> 8), (uint8_t)inner_bytes },
	    TLS_RECORD_HEAD);
	return (EVP_CipherInit_ex(s->cipher, NULL, NULL, NULL, next->nonce, seals) == 1 &&
	    EVP_CipherUpdate(s->cipher, NULL, &n, is_1_2 ? data : head, (int)(is_1_2 ? sizeof(data) : TLS_RECORD_HEAD)) == 1);
}

static bool
run_cipher(struct tls_secret *s, const void *from, size_t bytes, uint8_t *to)
{
	int n;

	return (bytes == 0 || EVP_CipherUpdate(s->cipher, to, &n, from, (int)bytes) == 1);
}

bool
tls_record_seal(struct tls_secret *s, uint8_t type, struct str content, uint8_t *record)
{
	size_t explicit_bytes, type_bytes, length;
	struct numbered next;
	uint8_t *inner, *tag;
	int n;

	if (!checked(take_number(s, &next)))
		return (false);
	explicit_bytes = s->suite->explicit_bytes;
	type_bytes = s->suite->is_1_2 ? 0 : 1;
	length = explicit_bytes + content.n + type_bytes + TLS_TAG_BYTES;
	inner = record + TLS_RECORD_HEAD + explicit_bytes;
	tag = inner + content.n + type_bytes;
	memcpy(record, (uint8_t[]){ s->suite->is_1_2 ? type : SSL3_RT_APPLICATION_DATA, 3, 3, (uint8_t)(length >> 8), (uint8_t)length },
	    TLS_RECORD_HEAD);
	memcpy(record + TLS_RECORD_HEAD, next.nonce + TLS_IV_BYTES - explicit_bytes, explicit_bytes);
	return (checked(begin_record(s, &next, record, content.n + type_bytes, true) &&
	    run_cipher(s, content.p, content.n, inner) && run_cipher(s, &type, type_bytes, inner + content.n) &&
	    EVP_CipherFinal_ex(s->cipher, tag, &n) == 1 &&
	    EVP_CIPHER_CTX_ctrl(s->cipher, EVP_CTRL_AEAD_GET_TAG, TLS_TAG_BYTES, tag) == 1));
}

/* Decrypts and authenticates the next record.  The explicit part of the nonce is read from the
 * record, since the sender may choose it freely. */
bool
tls_record_open(struct tls_secret *s, struct str record, uint8_t *inner)
{
	const uint8_t *head = (const uint8_t *)record.p;
	size_t explicit_bytes, inner_bytes;
	uint8_t tag[TLS_TAG_BYTES];
	struct numbered next;
	int n;

	if (!checked(take_number(s, &next)) || record.n < tls_record_extra(s->suite))
		return (false);
	explicit_bytes = s->suite->explicit_bytes;
	inner_bytes = record.n - TLS_RECORD_HEAD - explicit_bytes - TLS_TAG_BYTES;
	memcpy(next.nonce + TLS_IV_BYTES - explicit_bytes, head + TLS_RECORD_HEAD, explicit_bytes);
	memcpy(tag, head + record.n - TLS_TAG_BYTES, TLS_TAG_BYTES);
	return (checked(begin_record(s, &next, head, inner_bytes, false) &&
	    EVP_CIPHER_CTX_ctrl(s->cipher, EVP_CTRL_AEAD_SET_TAG, TLS_TAG_BYTES, tag) == 1 &&
	    run_cipher(s, head + TLS_RECORD_HEAD + explicit_bytes, inner_bytes, inner) &&
	    EVP_CipherFinal_ex(s->cipher, tag, &n) == 1));
}

/* Makes the next record reuse the sequence number and nonce of `dropped`, which OpenSSL encrypted
 * but never sent.  s->cipher is freed, so that s->iv is derived again from the changed secret. */
bool
tls_secret_continue(struct tls_secret *s, struct str dropped)
{
	uint8_t inner[DROPPED_MAX];
	uint64_t number = s->number;

	if (dropped.n > DROPPED_MAX || !tls_record_open(s, dropped, inner)) {
		tls_secret_wipe(s);
		return (false);
	}
	EVP_CIPHER_CTX_free(s->cipher);
	s->cipher = NULL;
	s->number = number;
	if (s->suite->explicit_bytes != 0)
		put_number(s->bytes + s->suite->secret_bytes - NUMBER_BYTES,
		    get_number((const uint8_t *)dropped.p + TLS_RECORD_HEAD) - number);
	return (true);
}
