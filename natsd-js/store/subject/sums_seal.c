#include "config.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/subject/sums_seal.h"

#define HASH_KEY 16u

struct sums_seal {
	struct coder *coder;
	struct file_key key;
	uint8_t hash_key[HASH_KEY];
	EVP_MAC_CTX *mac;
};

struct sums_seal *
sums_seal_new(const struct coding_keys *keys, const uint8_t salt[CODING_SALT])
{
	struct sums_seal *s = calloc(1, sizeof(*s));
	EVP_MAC *mac = EVP_MAC_fetch(NULL, "SIPHASH", NULL);

	if (s != NULL && mac != NULL) {
		s->coder = coder_new();
		s->mac = EVP_MAC_CTX_new(mac);
	}
	EVP_MAC_free(mac);
	if (s != NULL && s->coder != NULL && s->mac != NULL &&
	    coding_file_key(keys, keys->cipher, keys->list[0].id, salt, &s->key) == 0 &&
	    coding_derive((struct str){ (const char *)s->key.bytes, sizeof(s->key.bytes) }, STR_NONE,
		STR("natsd at rest: subjects"), s->hash_key, sizeof(s->hash_key)) == 0)
		return (s);
	sums_seal_free(s);
	return (NULL);
}

void
sums_seal_free(struct sums_seal *s)
{
	if (s == NULL)
		return;
	coder_free(s->coder);
	EVP_MAC_CTX_free(s->mac);
	explicit_bzero(s, sizeof(*s));
	free(s);
}

/* SipHash of n bytes, 8 or 16 long.  When the library fails it is zeros: then nothing is found. */
static void
hash(struct sums_seal *s, const char *p, size_t n, uint8_t *out, size_t size)
{
	OSSL_PARAM params[] = { OSSL_PARAM_construct_size_t(OSSL_MAC_PARAM_SIZE, &size),
		OSSL_PARAM_construct_end() };
	size_t got = 0;

	if (EVP_MAC_init(s->mac, s->hash_key, sizeof(s->hash_key), params) != 1 ||
	    EVP_MAC_update(s->mac, (const uint8_t *)p, n) != 1 ||
	    EVP_MAC_final(s->mac, out, &got, size) != 1 || got != size)
		memset(out, 0, size);
}

size_t
sums_seal_prefix(struct sums_seal *s, struct str prefix, uint8_t *key)
{
	size_t used = 0;

	for (size_t i = 0; i < prefix.n && used < 8 * SUMS_SEAL_TOKENS; i++)
		if (prefix.p[i] == '.') {
			hash(s, prefix.p, i, key + used, 8);
			used += 8;
		}
	return (used);
}

size_t
sums_seal_subject(struct sums_seal *s, struct str subject, uint8_t *key)
{
	size_t used = sums_seal_prefix(s, subject, key);

	hash(s, subject.p, subject.n, key + used, 16);
	return (used + 16);
}

/* A key of the table may be longer than a place can be. */
static struct str
place_of(struct sums_seal *s, struct str key, uint8_t bytes[16])
{
	hash(s, key.p, key.n, bytes, 16);
	return ((struct str){ .p = (const char *)bytes, .n = 16 });
}

size_t
sums_seal_value(struct sums_seal *s, struct str key, const uint8_t *p, size_t n, uint8_t *out)
{
	uint8_t place[16];
	bool packed = false;

	return (coder_seal(s->coder, &s->key, place_of(s, key, place), p, n, out, &packed));
}

size_t
sums_open_value(struct sums_seal *s, struct str key, const uint8_t *p, size_t n, uint8_t *out)
{
	uint8_t place[16];

	if (n <= CODING_SEALED || coder_open(s->coder, &s->key, place_of(s, key, place), p, n, false,
		out, n - CODING_SEALED) != 0)
		return (0);
	return (n - CODING_SEALED);
}
