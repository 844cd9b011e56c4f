/*
 * coding - bytes at rest: compressed (zstd), and sealed so that only who has the key can read or
 * change them (AES-256-GCM or ChaCha20-Poly1305 of OpenSSL).
 *
 * What is handed in as a key may be any text.  Of it come, each by HKDF-SHA256, a secret, the id of the
 * key, which stands in front of what is sealed with it and says nothing about it, and a key for each
 * file, with the salt of that file.  Each piece has a nonce of chance (96 bits, of which one file uses
 * a vanishing part), and its place is authenticated with it: what was moved does not open.
 *
 * natsd-js/store/FORMAT draws the bytes.  Keys are wiped when they go, and nothing prints them.
 */
#ifndef COMMON_CODING_H
#define COMMON_CODING_H

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/str.h"

#ifndef EKEYREJECTED
#define EKEYREJECTED ENEEDAUTH
#endif

enum cipher { CIPHER_NONE, CIPHER_AES, CIPHER_CHACHA }; /* numbers of the format */
#define CIPHERS 3u

#define CODING_KEYS_MAX 4u
#define CODING_SALT 16u
#define CODING_SECRET 32u
#define CODING_NONCE 12u
#define CODING_TAG 16u
#define CODING_SEALED (CODING_NONCE + CODING_TAG) /* in front of what is sealed */
#define CODING_PLACE_MAX 32u

struct coding_key {
	uint64_t id; /* never 0 */
	uint8_t secret[CODING_SECRET];
};

struct coding_keys {
	enum cipher cipher; /* of what is written; CIPHER_NONE: not sealed */
	unsigned count;
	struct coding_key list[CODING_KEYS_MAX]; /* the first is for what is written */
};

/*
 * coding_keys_add - one more, of at least a byte; the first one is that of `cipher`, the others only
 *	open what is there.  0; -1 with a reason.
 * coding_keys_find - NULL: it is none of these.
 * coding_keys_wipe - none are left.
 */
int coding_keys_add(struct coding_keys *, struct str key, struct err *);
const struct coding_key *coding_keys_find(const struct coding_keys *, uint64_t id);
uint64_t coding_keys_id(const struct coding_keys *); /* of the one that seals; 1: none does */
void coding_keys_wipe(struct coding_keys *);

/* coding_key_of_file - the key in the text of a key file, without the byte order mark and the line
 * ends that an editor may have added.  0; -1: the file is empty, or is not UTF-8 text. */
int coding_key_of_file(struct str text, struct str *key, struct err *);

/* coding_keys_configure - from the JetStream options; either key may be "".  0; -1 with a reason. */
int coding_keys_configure(struct coding_keys *, const char *cipher, const char *key,
    const char *previous, struct err *);

/* coding_derive - HKDF-SHA256 (RFC 5869): n bytes to `out`.  0; -1: the library failed. */
int coding_derive(struct str secret, struct str salt, struct str info, uint8_t *out, size_t n);

struct file_key {
	enum cipher cipher;
	uint64_t id; /* 0: not sealed */
	uint8_t bytes[CODING_SECRET];
};

/* coding_file_key - that of the file with this salt.  -1 with errno: EKEYREJECTED the key is none of
 * these, EIO. */
int coding_file_key(const struct coding_keys *, enum cipher, uint64_t id,
    const uint8_t salt[CODING_SALT], struct file_key *);

/* coding_chance - n bytes of chance.  0, -1. */
int coding_chance(void *, size_t n);

/* What one thread at a time works with. */
struct coder;
struct coder *coder_new(void); /* NULL: no memory */
void coder_free(struct coder *); /* NULL is fine */

/*
 * coder_seal - n bytes, compressed when that is asked for and makes them fewer, to `out`, which has
 *	room for n + CODING_SEALED.  How many it took; 0: the library failed.
 * coder_open - the reverse: exactly n bytes to `out`.  0; -1: these are not the bytes that were
 *	sealed at this place with this key.
 * place: what else has to be the same, at most CODING_PLACE_MAX bytes.
 */
size_t coder_seal(struct coder *, const struct file_key *, struct str place, const uint8_t *in,
    size_t n, uint8_t *out, bool *packed);
int coder_open(struct coder *, const struct file_key *, struct str place, const uint8_t *in,
    size_t stored, bool packed, uint8_t *out, size_t n);

/* coder_aead - one call of the cipher, with a nonce of the caller's: text and tag.  0, -1. */
int coder_aead(struct coder *, const struct file_key *, bool seal,
    const uint8_t nonce[CODING_NONCE], struct str place, const uint8_t *in, size_t n,
    uint8_t *out, uint8_t tag[CODING_TAG]);

#endif
