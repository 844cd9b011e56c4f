#include "config.h"

#include "natsd-front/base/keyed_hash.h"

#include <pthread.h>
#include <sodium.h>
#include <xxhash.h>

static uint8_t secret[XXH3_SECRET_SIZE_MIN];

static void
draw_secret(void)
{
	randombytes_buf(secret, sizeof(secret));
}

uint64_t
keyed_hash(struct str s)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, draw_secret);
	return (XXH3_64bits_withSecret(s.p, s.n, secret, sizeof(secret)));
}
