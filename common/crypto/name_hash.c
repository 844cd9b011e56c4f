#include "config.h"

#include <sodium.h>

#include "common/crypto/name_hash.h"

/* OpenSSL would load its providers for this, which takes milliseconds at each start. */
struct str
name_hash(struct str name, char out[NAME_HASH_CHARS + 1])
{
	unsigned char digest[crypto_hash_sha256_BYTES];

	(void)crypto_hash_sha256(digest, (const unsigned char *)name.p, name.n);
	for (unsigned i = 0; i < NAME_HASH_CHARS; i++)
		out[i] = NAME_HASH_DIGITS[digest[i] % (sizeof(NAME_HASH_DIGITS) - 1)];
	out[NAME_HASH_CHARS] = '\0';
	return ((struct str){ out, NAME_HASH_CHARS });
}
