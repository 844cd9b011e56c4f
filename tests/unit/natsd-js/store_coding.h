/*
 * store_coding - in which coding the tests of the store run: NATSD_CODING names it; plain without.
 *
 *	zstd, aes, chacha	compressed, sealed, both
 *	change			each time a store is opened its key is another one
 */
#ifndef TESTS_UNIT_STORE_CODING_H
#define TESTS_UNIT_STORE_CODING_H

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/store.h"

/* Tests that look for their bytes in the files do so only when these are plain. */
static inline bool
store_is_coded(void)
{
	return (getenv("NATSD_CODING") != NULL);
}

static inline bool
store_coding_is(const char *name)
{
	const char *coding = getenv("NATSD_CODING");

	return (coding != NULL && strcmp(coding, name) == 0);
}

static inline bool
store_is_packed(void)
{
	return (store_is_coded() && !store_coding_is("aes"));
}

/* Each life with another key wipes the journal, and makes more files than the disk in memory has. */
static inline bool
store_coding_changes(void)
{
	return (store_coding_is("change"));
}

static inline void
store_coding_key(struct coding_keys *keys, const char *text)
{
	ck_assert_int_eq(coding_keys_add(keys, str_of(text), NULL), 0);
}

/* The options of every store that is opened. */
static inline void
store_test_coding(struct store_options *o)
{
	static const char *const names[] = { "first", "second", "third" };
	static struct coding_keys keys;
	static unsigned opened;
	const char *coding = getenv("NATSD_CODING");

	if (coding == NULL || o->keys != NULL)
		return;
	keys = (struct coding_keys){ .cipher = CIPHER_NONE };
	o->keys = &keys;
	o->packed = store_is_packed();
	if (strcmp(coding, "aes") == 0)
		keys.cipher = CIPHER_AES;
	else if (strcmp(coding, "chacha") == 0)
		keys.cipher = CIPHER_CHACHA;
	else if (strcmp(coding, "change") == 0)
		keys.cipher = opened % 2 == 0 ? CIPHER_AES : CIPHER_CHACHA;
	if (strcmp(coding, "change") == 0)
		opened++;
	for (unsigned i = 0; i < 3 && keys.cipher != CIPHER_NONE; i++)
		store_coding_key(&keys, names[(opened + i) % 3]);
}

/* store_test_open - in that coding; the test fails when it cannot be opened. */
static inline struct store *
store_test_open(struct disk *d, struct store_options *o)
{
	struct store *store;
	struct err err;

	store_test_coding(o);
	store = store_open(d, o, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

#endif
