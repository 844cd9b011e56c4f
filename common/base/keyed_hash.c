#include "config.h"

#include <pthread.h>
#include <sodium.h>
#include <stdatomic.h>
#include <xxhash.h>

#include "common/base/keyed_hash.h"

static uint8_t secret[XXH3_SECRET_SIZE_MIN];
static atomic_bool drawn; /* saves the call of pthread_once */

static void
draw_secret(void)
{
	randombytes_buf(secret, sizeof(secret));
	atomic_store_explicit(&drawn, true, memory_order_release);
}

uint64_t
keyed_hash(struct str s)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	if (!atomic_load_explicit(&drawn, memory_order_acquire))
		pthread_once(&once, draw_secret);
	return (XXH3_64bits_withSecret(s.p, s.n, secret, sizeof(secret)));
}
