#include "config.h"

#include <openssl/sha.h>

#include "common/base/log.h"
#include "common/crypto/name_hash.h"

struct str
name_hash(struct str name, char out[NAME_HASH_CHARS + 1])
{
	unsigned char digest[SHA256_DIGEST_LENGTH];

	if (SHA256((const unsigned char *)name.p, name.n, digest) == NULL)
		fatal("SHA-256 failed");
	for (unsigned i = 0; i < NAME_HASH_CHARS; i++)
		out[i] = NAME_HASH_DIGITS[digest[i] % (sizeof(NAME_HASH_DIGITS) - 1)];
	out[NAME_HASH_CHARS] = '\0';
	return ((struct str){ out, NAME_HASH_CHARS });
}
