#include "config.h"

#include <sodium.h>

#include "common/crypto/nkey.h"
#include "common/crypto/xkey.h"

static const uint8_t version[] = { 'x', 'k', 'v', '1' };

#define HEAD_BYTES (sizeof(version) + crypto_box_NONCEBYTES)
#define OVERHEAD (HEAD_BYTES + crypto_box_MACBYTES)

static int
agree(uint8_t shared[crypto_box_BEFORENMBYTES], struct str seed, struct str peer, struct err *e)
{
	uint8_t secret[NKEY_KEY_BYTES], public[NKEY_KEY_BYTES];
	enum nkey_kind kind;
	bool ok = nkey_decode_seed(seed, &kind, secret) == 0 && kind == NKEY_CURVE &&
	    nkey_decode(peer, NKEY_CURVE, public) == 0 &&
	    crypto_box_beforenm(shared, public, secret) == 0;

	explicit_bzero(secret, sizeof(secret));
	return (ok ? 0 : err_set(e, "nkeys: not a valid public curve key"));
}

int
xkey_seal(struct buf *out, struct str plain, struct str seed, struct str peer, struct err *e)
{
	uint8_t shared[crypto_box_BEFORENMBYTES], *to = buf_room(out, OVERHEAD + plain.n);

	if (to == NULL)
		return (err_set(e, "out of memory"));
	if (agree(shared, seed, peer, e) != 0)
		return (-1);
	memcpy(to, version, sizeof(version));
	randombytes_buf(to + sizeof(version), crypto_box_NONCEBYTES);
	crypto_box_easy_afternm(to + HEAD_BYTES, (const uint8_t *)plain.p, plain.n,
	    to + sizeof(version), shared);
	explicit_bzero(shared, sizeof(shared));
	out->len += OVERHEAD + plain.n;
	return (0);
}

int
xkey_open(struct buf *out, struct str sealed, struct str seed, struct str peer, struct err *e)
{
	const uint8_t *from = (const uint8_t *)sealed.p;
	uint8_t shared[crypto_box_BEFORENMBYTES], *to;
	int rc;

	if (sealed.n < OVERHEAD)
		return (err_set(e, "nkeys: encrypted input is not valid"));
	if (memcmp(from, version, sizeof(version)) != 0)
		return (err_set(e, "nkeys: encrypted input wrong version"));
	if ((to = buf_room(out, sealed.n)) == NULL)
		return (err_set(e, "out of memory"));
	if (agree(shared, seed, peer, e) != 0)
		return (-1);
	rc = crypto_box_open_easy_afternm(to, from + HEAD_BYTES, sealed.n - HEAD_BYTES,
	    from + sizeof(version), shared);
	explicit_bzero(shared, sizeof(shared));
	if (rc != 0)
		return (err_set(e, "nkeys: could not decrypt input"));
	out->len += sealed.n - OVERHEAD;
	return (0);
}
