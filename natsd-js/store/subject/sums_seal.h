/*
 * sums_seal - the keys and values of the index (sums.h) for who has no key: hashes and sealed bytes.
 *
 * A key has a hash of each beginning of the subject that ends with a token, so that all subjects below
 * one still stand together, and what the hashes give away is how many there are and of how many tokens.
 * The subject itself is in the value.
 *
 * The owner's only.
 */
#ifndef NATSD_JS_STORE_SUBJECT_SUMS_SEAL_H
#define NATSD_JS_STORE_SUBJECT_SUMS_SEAL_H

#include <stddef.h>
#include <stdint.h>

#include "common/crypto/coding.h"
#include "common/base/str.h"

#define SUMS_SEAL_TOKENS 48u /* of a key; those behind them are in the hash of all */
#define SUMS_SEAL_KEY_MAX (8u * SUMS_SEAL_TOKENS + 16u)

struct sums_seal;

/* sums_seal_new - for a table with this salt.  NULL with errno. */
struct sums_seal *sums_seal_new(const struct coding_keys *, const uint8_t salt[CODING_SALT]);
void sums_seal_free(struct sums_seal *); /* NULL is fine */

/* sums_seal_subject - the key of a subject, to SUMS_SEAL_KEY_MAX bytes; how many it took.
 * sums_seal_prefix - what the keys of all subjects begin with that have the whole tokens of `prefix`. */
size_t sums_seal_subject(struct sums_seal *, struct str subject, uint8_t *key);
size_t sums_seal_prefix(struct sums_seal *, struct str prefix, uint8_t *key);

/* sums_seal_value - n bytes, for this key of the table: n + CODING_SEALED to `out`.  0: the library failed.
 * sums_open_value - the reverse; how many, 0: they are damaged. */
size_t sums_seal_value(struct sums_seal *, struct str key, const uint8_t *, size_t n, uint8_t *out);
size_t sums_open_value(struct sums_seal *, struct str key, const uint8_t *, size_t n, uint8_t *out);

#endif
