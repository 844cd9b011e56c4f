#include "config.h"

#include "common/crypto/library.h"

#include <openssl/crypto.h>

#include "common/base/log.h"

void
crypto_begin(void)
{
	if (OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, NULL) != 1)
		fatal("OpenSSL cannot be initialized");
}
