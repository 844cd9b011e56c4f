/*
 * decrypt - the encrypted files of a nats-server store.
 *
 * Each stream, block and consumer has a key file: a random seed, sealed with a key that is derived
 * from the server's key and from the names of the owner.  The length of the key file tells the
 * cipher: XChaCha20 or AES-256.
 */
#ifndef NATSD_JS_ARCHIVE_DECRYPT_H
#define NATSD_JS_ARCHIVE_DECRYPT_H

#include "common/base/buf.h"
#include "common/crypto/coding.h"

struct decrypt_key {
	enum cipher cipher; /* CIPHER_NONE: the two functions below change nothing */
	uint8_t seed[32], nonce[24];
};

/* decrypt_key - opens a key file.  owner: the account's name, followed by "<stream>",
 * "<stream>:<block>" or "<stream>.<consumer>".  -1: the server's key does not fit. */
int decrypt_key(struct decrypt_key *, struct str server_key, struct str owner, struct str file);

/* In place.  decrypt_sealed - meta.inf, o.dat and the body of index.db; -1: they do not verify. */
int decrypt_sealed(const struct decrypt_key *, struct buf *);
int decrypt_block(const struct decrypt_key *, struct buf *);

/* decrypt_idx - as decrypt_sealed, for a block's .idx file, which has the nonce of the key file. */
int decrypt_idx(const struct decrypt_key *, struct buf *);

#endif
