#include "config.h"

#include <errno.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <zstd.h>

#include "common/base/array.h"
#include "common/crypto/coding.h"
#include "common/base/cursor.h"

#define LEVEL 1 /* of zstd: it must not hold up who writes */

int
coding_chance(void *p, size_t n)
{
	uint8_t *to = p;
	ssize_t got;

	while (n > 0) {
		got = getrandom(to, n, 0);
		if (got < 0 && errno != EINTR)
			return (-1);
		if (got > 0) {
			to += got;
			n -= (size_t)got;
		}
	}
	return (0);
}

/* ---- keys ---- */

static void *
writable(struct str s)
{
	void *p;

	memcpy(&p, &s.p, sizeof(p)); /* only read from */
	return (p);
}

int
coding_derive(struct str secret, struct str salt, struct str info, uint8_t *out, size_t n)
{
	char digest[] = "SHA256";
	EVP_KDF *kdf = EVP_KDF_fetch(NULL, "HKDF", NULL);
	EVP_KDF_CTX *ctx = kdf == NULL ? NULL : EVP_KDF_CTX_new(kdf);
	OSSL_PARAM params[] = {
		OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, writable(secret), secret.n),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, writable(info), info.n),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, writable(salt), salt.n),
		OSSL_PARAM_construct_end(),
	};
	int result;

	if (salt.n == 0)
		params[3] = OSSL_PARAM_construct_end();
	result = ctx != NULL && EVP_KDF_derive(ctx, out, n, params) == 1 ? 0 : -1;
	EVP_KDF_CTX_free(ctx);
	EVP_KDF_free(kdf);
	return (result);
}

int
coding_keys_add(struct coding_keys *keys, struct str key, struct err *err)
{
	struct coding_key *k = &keys->list[keys->count];
	uint8_t id[sizeof(k->id)] = { 0 };
	struct rd in = rd_of(id, sizeof(id));

	if (key.n == 0)
		return (err_set(err, "the encryption key is empty"));
	if (keys->count == CODING_KEYS_MAX)
		return (err_set(err, "more than %u encryption keys", CODING_KEYS_MAX));
	if (coding_derive(key, STR_NONE, STR("natsd at rest: secret"), k->secret,
		sizeof(k->secret)) != 0 ||
	    coding_derive(key, STR_NONE, STR("natsd at rest: id"), id, sizeof(id)) != 0)
		return (err_set(err, "the encryption key cannot be derived"));
	k->id = rd_u64(&in) | 1;
	keys->count++;
	return (0);
}

const struct coding_key *
coding_keys_find(const struct coding_keys *keys, uint64_t id)
{
	for (unsigned i = 0; i < keys->count; i++)
		if (keys->list[i].id == id)
			return (&keys->list[i]);
	return (NULL);
}

int
coding_keys_configure(struct coding_keys *keys, const char *cipher, const char *key,
    const char *previous, struct err *err)
{
	if (key[0] != '\0') {
		keys->cipher = strcmp(cipher, "aes") == 0 ? CIPHER_AES : CIPHER_CHACHA;
		if (coding_keys_add(keys, str_of(key), err) != 0)
			return (-1);
	}
	if (previous[0] == '\0' || strcmp(key, previous) == 0)
		return (0);
	return (coding_keys_add(keys, str_of(previous), err));
}

uint64_t
coding_keys_id(const struct coding_keys *keys)
{
	return (keys->cipher == CIPHER_NONE ? 1 : keys->list[0].id);
}

void
coding_keys_wipe(struct coding_keys *keys)
{
	explicit_bzero(keys, sizeof(*keys));
}

int
coding_file_key(const struct coding_keys *keys, enum cipher cipher, uint64_t id,
    const uint8_t salt[CODING_SALT], struct file_key *key)
{
	const struct coding_key *k = coding_keys_find(keys, id);

	*key = (struct file_key){ .cipher = cipher, .id = id };
	if (cipher == CIPHER_NONE)
		return (0);
	if (k == NULL) {
		errno = EKEYREJECTED;
		return (-1);
	}
	if (coding_derive((struct str){ (const char *)k->secret, sizeof(k->secret) },
		(struct str){ (const char *)salt, CODING_SALT }, STR("natsd at rest: file"),
		key->bytes, sizeof(key->bytes)) == 0)
		return (0);
	errno = EIO;
	return (-1);
}

/* ---- pieces ---- */

struct coder {
	EVP_CIPHER *ciphers[CIPHERS]; /* by number */
	EVP_CIPHER_CTX *ctx;
	ZSTD_CCtx *pack;
	ZSTD_DCtx *unpack;
	uint8_t *text; /* packed and not sealed */
	size_t room;
};

struct coder *
coder_new(void)
{
	struct coder *c = calloc(1, sizeof(*c));

	if (c == NULL)
		return (NULL);
	c->ciphers[CIPHER_AES] = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
	c->ciphers[CIPHER_CHACHA] = EVP_CIPHER_fetch(NULL, "ChaCha20-Poly1305", NULL);
	c->ctx = EVP_CIPHER_CTX_new();
	c->pack = ZSTD_createCCtx();
	c->unpack = ZSTD_createDCtx();
	if (c->ciphers[CIPHER_AES] != NULL && c->ciphers[CIPHER_CHACHA] != NULL &&
	    c->ctx != NULL && c->pack != NULL && c->unpack != NULL)
		return (c);
	coder_free(c);
	return (NULL);
}

void
coder_free(struct coder *c)
{
	if (c == NULL)
		return;
	EVP_CIPHER_free(c->ciphers[CIPHER_AES]);
	EVP_CIPHER_free(c->ciphers[CIPHER_CHACHA]);
	EVP_CIPHER_CTX_free(c->ctx);
	ZSTD_freeCCtx(c->pack);
	ZSTD_freeDCtx(c->unpack);
	free(c->text);
	free(c);
}

/* Room for text of n bytes, which grows to what was needed once; NULL: no memory. */
static uint8_t *
text_room(struct coder *c, size_t n)
{
	return (ARRAY_RESERVE(c->text, c->room, n) != 0 ? NULL : c->text);
}

/* Naming a cipher makes OpenSSL allocate its state again, which costs more than sealing a small piece. */
static const EVP_CIPHER *
cipher_if_changed(const struct coder *c, enum cipher cipher)
{
	return (EVP_CIPHER_CTX_get0_cipher(c->ctx) == c->ciphers[cipher] ? NULL : c->ciphers[cipher]);
}

int
coder_aead(struct coder *c, const struct file_key *key, bool seal,
    const uint8_t nonce[CODING_NONCE], struct str place, const uint8_t *in, size_t n,
    uint8_t *out, uint8_t tag[CODING_TAG])
{
	int got = 0, rest = 0;

	if (n > INT32_MAX ||
	    EVP_CipherInit_ex2(c->ctx, cipher_if_changed(c, key->cipher), key->bytes, nonce, seal, NULL) != 1 ||
	    EVP_CipherUpdate(c->ctx, NULL, &got, (const uint8_t *)place.p, (int)place.n) != 1 ||
	    EVP_CipherUpdate(c->ctx, out, &got, in, (int)n) != 1)
		return (-1);
	if (!seal &&
	    EVP_CIPHER_CTX_ctrl(c->ctx, EVP_CTRL_AEAD_SET_TAG, CODING_TAG, tag) != 1)
		return (-1);
	if (EVP_CipherFinal_ex(c->ctx, out + got, &rest) != 1 || (size_t)(got + rest) != n)
		return (-1);
	if (seal && EVP_CIPHER_CTX_ctrl(c->ctx, EVP_CTRL_AEAD_GET_TAG, CODING_TAG, tag) != 1)
		return (-1);
	return (0);
}

/* The place, and whether the text is packed. */
static struct str
place_of(uint8_t bytes[CODING_PLACE_MAX + 1], struct str place, bool packed)
{
	memcpy(bytes, place.p, place.n);
	bytes[place.n] = packed;
	return ((struct str){ .p = (const char *)bytes, .n = place.n + 1 });
}

size_t
coder_seal(struct coder *c, const struct file_key *key, struct str place, const uint8_t *in,
    size_t n, uint8_t *out, bool *packed)
{
	uint8_t bytes[CODING_PLACE_MAX + 1], *text = out;
	size_t got;

	if (*packed && key->cipher != CIPHER_NONE)
		text = text_room(c, n);
	/* The library says that it did not fit when it would take as many. */
	got = *packed && text != NULL && n > 1 ?
	    ZSTD_compressCCtx(c->pack, text, n - 1, in, n, LEVEL) : 0;
	*packed = got != 0 && !ZSTD_isError(got);
	if (!*packed)
		got = n;
	if (key->cipher == CIPHER_NONE) {
		if (!*packed)
			memcpy(out, in, n);
		return (got);
	}
	if (coding_chance(out, CODING_NONCE) != 0 ||
	    coder_aead(c, key, true, out, place_of(bytes, place, *packed), *packed ? text : in, got,
		out + CODING_SEALED, out + CODING_NONCE) != 0)
		return (0);
	return (got + CODING_SEALED);
}

int
coder_open(struct coder *c, const struct file_key *key, struct str place, const uint8_t *in,
    size_t stored, bool packed, uint8_t *out, size_t n)
{
	uint8_t bytes[CODING_PLACE_MAX + 1], tag[CODING_TAG], *to;

	if (key->cipher != CIPHER_NONE) {
		if (stored < CODING_SEALED)
			return (-1);
		stored -= CODING_SEALED;
		if (packed ? stored >= n : stored != n)
			return (-1);
		to = packed ? text_room(c, n) : out;
		memcpy(tag, in + CODING_NONCE, sizeof(tag));
		if (to == NULL || coder_aead(c, key, false, in, place_of(bytes, place, packed),
			in + CODING_SEALED, stored, to, tag) != 0)
			return (-1);
		in = to;
		if (!packed)
			return (0);
	}
	if (packed)
		return (ZSTD_decompressDCtx(c->unpack, out, n, in, stored) == n ? 0 : -1);
	if (stored != n)
		return (-1);
	memcpy(out, in, n);
	return (0);
}

int
coding_key_of_file(struct str text, struct str *key, struct err *e)
{
	if (str_starts(text, STR("\xef\xbb\xbf")))
		text = (struct str){ text.p + 3, text.n - 3 };
	while (str_ends(text, STR("\n")) || str_ends(text, STR("\r")))
		text.n--;
	*key = text;
	if (text.n == 0 || memchr(text.p, '\0', text.n) != NULL)
		return (err_set(e, "it must hold the key as one line of UTF-8 text"));
	return (0);
}
