#include "config.h"

#include <sodium.h>
#include <sys/random.h>

#include "natsd-supervisor/children/identity.h"

static int
make_key(enum nkey_kind kind, char public[IDENTITY_TEXT], char secret[NKEY_SEED_TEXT], struct err *e)
{
	uint8_t seed[NKEY_KEY_BYTES], key[NKEY_KEY_BYTES];

	if (getrandom(seed, sizeof(seed), 0) != (ssize_t)sizeof(seed))
		return (err_sys(e, "random number"));
	if (nkey_preload(e) != 0 ||
	    (kind == NKEY_CURVE ? crypto_scalarmult_base(key, seed) : nkey_public(seed, key)) != 0)
		return (err_set(e, "server key: libsodium cannot make it"));
	nkey_encode(public, kind, key);
	nkey_encode_seed(secret, kind, seed);
	explicit_bzero(seed, sizeof(seed));
	return (0);
}

int
identity_make(struct identity *id, struct err *e)
{
	if (getrandom(&id->life, sizeof(id->life), 0) != (ssize_t)sizeof(id->life))
		return (err_sys(e, "random number"));
	if (make_key(NKEY_SERVER, id->server_id, id->server_seed, e) != 0)
		return (-1);
	return (make_key(NKEY_CURVE, id->xkey, id->xkey_seed, e));
}
