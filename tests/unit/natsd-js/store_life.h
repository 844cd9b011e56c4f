/*
 * store_life - how a store is configured in one of its lives, and in the next: which owners, sizes, and
 * coding it has, and which of its streams are compressed.
 *
 * From a seed of its own, so that what a test does with its seed is the same in each configuration.
 */
#ifndef TESTS_UNIT_STORE_LIFE_H
#define TESTS_UNIT_STORE_LIFE_H

#include <stdio.h>

#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_coding.h"

struct life {
	struct seed seed;
	bool varies; /* false: plain, or as NATSD_CODING says, with one owner, for ever */
	enum cipher cipher;
	bool packed;
	unsigned key;	 /* with which comes what is sealed; the others are known, too */
	unsigned owners;
	unsigned scale;	 /* of blocks and segments */
	struct coding_keys keys;
};

/* life_next - another life; of four, one has another coding or key, and one other sizes or owners. */
static inline void
life_next(struct life *l)
{
	static const char *const names[CODING_KEYS_MAX] = { "one", "two", "three", "four" };

	if (!l->varies)
		return;
	if (l->owners == 0 || seed_below(&l->seed, 4) == 0) {
		l->cipher = (enum cipher)seed_below(&l->seed, CIPHERS);
		l->packed = seed_below(&l->seed, 2) == 0;
		l->key += seed_below(&l->seed, 2);
	}
	if (l->owners == 0 || seed_below(&l->seed, 4) == 0) {
		l->owners = seed_below(&l->seed, 2) == 0 ? 1 : 1 + seed_below(&l->seed, 4);
		l->scale = seed_below(&l->seed, 3);
	}
	l->keys = (struct coding_keys){ .cipher = l->cipher };
	for (unsigned i = 0; i < CODING_KEYS_MAX; i++)
		store_coding_key(&l->keys, names[(l->key + i) % CODING_KEYS_MAX]);
}

/* life_begin - the first one; seed 0: all of them are alike. */
static inline struct life
life_begin(uint64_t seed)
{
	struct life l = { .seed = { .state = seed }, .varies = seed != 0 && !store_is_coded() };

	life_next(&l);
	return (l);
}

static inline void
life_options(const struct life *l, struct store_options *o)
{
	store_test_coding(o);
	if (!l->varies)
		return;
	o->keys = &l->keys;
	o->packed = l->packed;
	o->owners = l->owners;
	/* Each has its part of them. */
	o->write_cache *= l->owners;
	o->read_cache *= l->owners;
	o->subject_cache *= l->owners;
	o->block_bytes <<= l->scale;
	o->journal.segment_bytes <<= l->scale;
}

/* life_streams - when the store is open: what its streams say themselves. */
static inline bool
life_stream(void *arg, struct stream *s)
{
	struct life *l = arg;

	stream_compress(s, seed_below(&l->seed, 3) == 0);
	return (true);
}

static inline void
life_streams(struct life *l, struct store *store)
{
	struct store *owner;

	for (unsigned i = 0; l->varies && (owner = store_owner_at(store, i)) != NULL; i++)
		stream_each(owner, life_stream, l);
}

static inline void
life_print(const struct life *l)
{
	if (l->varies)
		printf("cipher %d, packed %d, key %u, owners %u, scale %u\n", l->cipher,
		    l->packed, l->key, l->owners, l->scale);
}

#endif
