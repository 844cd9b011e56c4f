/*
 * xkey - messages encrypted between two curve keys: "xkv1", a 24-byte nonce, and a NaCl box.
 *
 * Keys are in text form: our own seed (SX...) and the other side's public key (X...).  Both
 * functions append to `out`.  0; -1 and the reason.  Any thread.
 */
#ifndef COMMON_CRYPTO_XKEY_H
#define COMMON_CRYPTO_XKEY_H

#include "common/base/buf.h"
#include "common/base/err.h"

int xkey_seal(struct buf *out, struct str plain, struct str seed, struct str peer, struct err *);
int xkey_open(struct buf *out, struct str sealed, struct str seed, struct str peer, struct err *);

#endif
