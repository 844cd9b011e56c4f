#include "config.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>

#include "common/base/cursor.h"
#include "natsd-js/archive/decrypt.h"

#define KEY_BYTES 32u
#define TAG_BYTES 16u

struct setup { /* key and IV as OpenSSL takes them */
	uint8_t key[KEY_BYTES];
	uint8_t iv[16]; /* of ChaCha20: a counter of 4 bytes, then the nonce */
};

static size_t
nonce_bytes(enum cipher cipher)
{
	return (cipher == CIPHER_AES ? 16 : 24);
}

static int
xor_stream(const EVP_CIPHER *cipher, const struct setup *s, uint8_t *bytes, size_t n)
{
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	int done;
	bool good = ctx != NULL && n <= INT32_MAX &&
	    EVP_DecryptInit_ex2(ctx, cipher, s->key, s->iv, NULL) == 1 &&
	    EVP_DecryptUpdate(ctx, bytes, &done, bytes, (int)n) == 1;

	EVP_CIPHER_CTX_free(ctx);
	return (good ? 0 : -1);
}

static void
put_difference(struct wr *out, const void *a, const void *b)
{
	struct rd x = rd_of(a, 16), y = rd_of(b, 16);

	while (rd_left(&x) > 0)
		wr_u32(out, rd_u32(&x) - rd_u32(&y));
}

/*
 * OpenSSL has no XChaCha20.  Its subkey, HChaCha20, is the first and the last row of a ChaCha20
 * block before the input is added to it, so subtracting that input recovers it.
 */
static int
set_up(struct setup *s, const struct decrypt_key *key, const uint8_t *nonce)
{
	struct wr subkey = wr_of(s->key, sizeof(s->key));
	uint8_t block[64] = { 0 };

	memcpy(s->key, key->seed, sizeof(s->key));
	memcpy(s->iv, nonce, sizeof(s->iv));
	if (key->cipher == CIPHER_AES)
		return (0);
	if (xor_stream(EVP_chacha20(), s, block, sizeof(block)) != 0)
		return (-1);
	put_difference(&subkey, block, "expand 32-byte k");
	put_difference(&subkey, block + 48, nonce);
	memset(s->iv, 0, 8);
	memcpy(s->iv + 8, nonce + 16, 8);
	return (0);
}

int
decrypt_block(const struct decrypt_key *key, struct buf *b)
{
	const EVP_CIPHER *cipher = key->cipher == CIPHER_AES ? EVP_aes_256_ctr() : EVP_chacha20();
	struct setup s;

	if (key->cipher == CIPHER_NONE || b->len == 0)
		return (0);
	return (set_up(&s, key, key->nonce) != 0 ? -1 : xor_stream(cipher, &s, b->data, b->len));
}

/* The tag stands behind the n bytes. */
static int
open_text(bool aes, const struct setup *s, uint8_t *text, size_t n)
{
	const EVP_CIPHER *cipher = aes ? EVP_aes_256_gcm() : EVP_chacha20_poly1305();
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	int done;
	bool good = ctx != NULL && n <= INT32_MAX &&
	    EVP_DecryptInit_ex2(ctx, cipher, NULL, NULL, NULL) == 1 &&
	    EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_IVLEN, aes ? 16 : 12, NULL) == 1 &&
	    EVP_DecryptInit_ex2(ctx, NULL, s->key, aes ? s->iv : s->iv + 4, NULL) == 1 &&
	    EVP_DecryptUpdate(ctx, text, &done, text, (int)n) == 1 &&
	    EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, text + n) == 1 &&
	    EVP_DecryptFinal_ex(ctx, text + n, &done) == 1;

	EVP_CIPHER_CTX_free(ctx);
	return (good ? 0 : -1);
}

int
decrypt_sealed(const struct decrypt_key *key, struct buf *b)
{
	size_t nonce = nonce_bytes(key->cipher);
	struct setup s;

	if (key->cipher == CIPHER_NONE)
		return (0);
	if (b->len < nonce + TAG_BYTES || set_up(&s, key, b->data) != 0)
		return (-1);
	buf_drop_front(b, nonce);
	b->len -= TAG_BYTES;
	return (open_text(key->cipher == CIPHER_AES, &s, b->data, b->len));
}

int
decrypt_idx(const struct decrypt_key *key, struct buf *b)
{
	struct setup s;

	if (key->cipher == CIPHER_NONE || b->len == 0)
		return (0);
	if (b->len < TAG_BYTES || set_up(&s, key, key->nonce) != 0)
		return (-1);
	b->len -= TAG_BYTES;
	return (open_text(key->cipher == CIPHER_AES, &s, b->data, b->len));
}

int
decrypt_key(struct decrypt_key *key, struct str server_key, struct str owner, struct str file)
{
	uint8_t bytes[sizeof(key->nonce) + KEY_BYTES + TAG_BYTES];
	struct buf sealed = { .data = bytes, .len = file.n, .size = sizeof(bytes) };

	key->cipher = file.n == sizeof(bytes) ? CIPHER_CHACHA : CIPHER_AES;
	if (file.n != nonce_bytes(key->cipher) + KEY_BYTES + TAG_BYTES)
		return (-1);
	memcpy(bytes, file.p, file.n);
	memcpy(key->nonce, file.p, nonce_bytes(key->cipher));
	if (HMAC(EVP_sha256(), server_key.p, (int)server_key.n, (const uint8_t *)owner.p, owner.n,
		key->seed, NULL) == NULL ||
	    decrypt_sealed(key, &sealed) != 0)
		return (-1);
	memcpy(key->seed, bytes, KEY_BYTES);
	return (0);
}
