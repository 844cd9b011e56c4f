/*
 * The subject tag of each message of a block, in memory.
 *
 * The tags are noted while the block is filled, and become its contents when it is full.  Until then they are
 * also how one subject is found in it.  A block without tags or usable contents is read for them.
 *
 * The chains are no id_table, since a search needs the messages of one tag in rising order.  They also take 8 bytes
 * for each of a full block's 65,536 messages, where an id_table was measured at 32.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "natsd-js/store/block/block.h"

#define SHARE 8u /* of the write cache, for the tags of blocks that nobody has searched */
#define NEAR 64u /* messages that are compared before a chain is followed from its start */
#define BUCKET_LOAD 2u
#define LINKS_PER_STEP 16u

/* The messages of each bucket of tags, in rising order. */
struct chains {
	uint32_t buckets; /* a power of two */
	uint32_t *first, *last;
	uint32_t next[]; /* by number; INDEX_NONE ends a chain */
};

/* ---- the cache of searched blocks ---- */

static size_t
tag_bytes(const struct block *b)
{
	return (b->hashes_room * sizeof(*b->hashes));
}

static void
cache_use(struct block *b)
{
	struct block_cache *cache = b->stream->store->blocks;

	if (b->searched)
		TAILQ_REMOVE(&cache->searched, b, search_link);
	else
		cache->hashes_bytes -= tag_bytes(b);
	b->searched = true;
	TAILQ_INSERT_HEAD(&cache->searched, b, search_link);
}

/* The most recent block stays in any case.  Chains take as much as the tags. */
static void
cache_trim(struct store *store)
{
	struct block *newest = TAILQ_FIRST(&store->blocks->searched), *next;
	size_t bytes = 0;

	for (struct block *b = newest; b != NULL; b = next) {
		next = TAILQ_NEXT(b, search_link);
		bytes += 2 * tag_bytes(b);
		if (bytes > store->options.read_cache && b != newest)
			block_hash_drop(b);
	}
}

void
block_hash_drop(struct block *b)
{
	struct block_cache *cache = b->stream->store->blocks;

	if (b->searched)
		TAILQ_REMOVE(&cache->searched, b, search_link);
	else
		cache->hashes_bytes -= tag_bytes(b);
	free(b->hashes);
	free(b->chains);
	b->hashes = NULL;
	b->chains = NULL;
	b->hashes_room = 0;
	b->searched = false;
	b->hashed = HASHES_UNTRIED;
}

/* ---- chains ---- */

static uint32_t
bucket_of(const struct chains *c, uint64_t tag)
{
	return ((uint32_t)(tag >> 32) & (c->buckets - 1));
}

static void
chain_add(struct chains *c, uint32_t number, uint64_t tag)
{
	uint32_t bucket = bucket_of(c, tag);

	if (c->first[bucket] == INDEX_NONE)
		c->first[bucket] = number;
	else
		c->next[c->last[bucket]] = number;
	c->last[bucket] = number;
}

static int
chains_make(struct block *b)
{
	uint32_t buckets = b->hashes_room / BUCKET_LOAD, numbers = block_numbers(b);
	size_t links = (b->hashes_room + 2 * (size_t)buckets) * sizeof(uint32_t);
	struct chains *c = malloc(sizeof(*c) + links);

	if (c == NULL)
		return (-1);
	memset(c->next, 0xff, links);
	c->buckets = buckets;
	c->first = c->next + b->hashes_room;
	c->last = c->first + buckets;
	for (uint32_t n = 0; n < numbers && n < b->hashes_room; n++)
		if (b->hashes[n] != 0)
			chain_add(c, n, b->hashes[n]);
	steps_take(numbers / LINKS_PER_STEP);
	b->chains = c;
	return (0);
}

/* ---- noting and loading ---- */

static int
grow(struct block *b, uint32_t number)
{
	struct store *store = b->stream->store;
	uint32_t room = b->hashes_room == 0 ? 16 : b->hashes_room;
	size_t more;

	while (room <= number)
		room *= 2;
	more = (room - b->hashes_room) * sizeof(*b->hashes);
	if (!b->searched && store->blocks->hashes_bytes + more > store->options.write_cache / SHARE)
		return (-1);
	if (ARRAY_RESERVE_ZEROED(b->hashes, b->hashes_room, room) != 0)
		return (-1);
	store->blocks->hashes_bytes += b->searched ? 0 : more;
	free(b->chains);
	b->chains = NULL;
	return (0);
}

void
block_hash_put(struct block *b, uint32_t number, uint64_t hash)
{
	if (number >= b->hashes_room && grow(b, number) != 0) {
		block_hash_drop(b);
		return;
	}
	b->hashes[number] = hash;
	if (b->chains != NULL)
		chain_add(b->chains, number, hash);
}

static int
track_record(void *arg, const struct record *r, uint32_t offset)
{
	struct block *b = arg;

	(void)offset;
	if (r->type == RECORD_MESSAGE && r->seq >= b->first && r->seq <= b->last)
		b->hashes[r->seq - b->first] = subject_tag(r->subject);
	return (0);
}

static enum result
load(struct block *b, struct err *err)
{
	unsigned gaps = 0;
	enum result result = grow(b, block_numbers(b)) != 0 ? store_no_memory(err) :
	    block_scan(b, track_record, b, &gaps, err);

	/* No search would find a damaged message by its tag, so it has to be known as lost. */
	if (result == RESULT_OK && gaps > 0)
		result = block_verify(b, err);
	if (result != RESULT_OK) {
		block_hash_drop(b);
		b->hashed = HASHES_FAILED;
	} else {
		b->hashed = gaps == 0 ? HASHES_WHOLE : HASHES_PARTIAL;
	}
	return (result);
}

void
block_hashes_load(struct block *b)
{
	if (b->hashed == HASHES_UNTRIED && !b->sealed)
		(void)load(b, NULL);
}

/* ---- finding one subject ---- */

static bool
has_tag(const struct block *b, uint32_t n, uint64_t tag)
{
	return (n < b->hashes_room && b->hashes[n] == tag);
}

static bool
is_match(const struct block *b, uint32_t n, uint64_t tag)
{
	return (n < block_numbers(b) && has_tag(b, n, tag) && !block_dead(b, n));
}

static uint32_t
seek_next(const struct block *b, uint64_t tag, uint32_t from)
{
	uint32_t n = b->chains->first[bucket_of(b->chains, tag)], links = 0;

	/* Most searches go on from a message of the same subject. */
	if (from > 0 && has_tag(b, from - 1, tag))
		n = from - 1;
	for (uint32_t i = from; n + 1 < from && i < from + NEAR; i++)
		if (has_tag(b, i, tag))
			n = i;
	for (; n != INDEX_NONE && (n < from || !is_match(b, n, tag)); links++)
		n = b->chains->next[n];
	steps_take(links / LINKS_PER_STEP);
	return (n);
}

static uint32_t
seek_prev(const struct block *b, uint64_t tag, uint32_t upto)
{
	uint32_t found = INDEX_NONE, links = 0;

	for (uint32_t i = 0; i < NEAR && i <= upto; i++)
		if (is_match(b, upto - i, tag))
			return (upto - i);
	for (uint32_t n = b->chains->first[bucket_of(b->chains, tag)]; n <= upto; n = b->chains->next[n]) {
		found = is_match(b, n, tag) ? n : found;
		links++;
	}
	steps_take(links / LINKS_PER_STEP);
	return (found);
}

enum result
block_hashes_seek(struct block *b, uint64_t tag, uint32_t from, bool prev, uint32_t *number, struct err *err)
{
	*number = INDEX_NONE;
	cache_use(b);
	if (b->hashed < HASHES_PARTIAL && load(b, err) != RESULT_OK)
		return (RESULT_ERROR);
	if (b->hashes_room == 0)
		return (RESULT_OK);
	if (b->chains == NULL) {
		if (chains_make(b) != 0)
			return (store_no_memory(err));
		cache_trim(b->stream->store);
	}
	*number = prev ? seek_prev(b, tag, from) : seek_next(b, tag, from);
	return (RESULT_OK);
}

/* ---- for the contents ---- */

static void *
copy(const void *from, size_t bytes, size_t room)
{
	void *to = calloc(1, room + 1);

	if (to != NULL && bytes > 0)
		memcpy(to, from, bytes < room ? bytes : room);
	return (to);
}

struct contents_known *
block_hashes_take(struct block *b)
{
	uint32_t numbers = block_numbers(b), steps = numbers / CONTENTS_STEP + 1;
	struct contents_known *k;

	if (b->hashed != HASHES_WHOLE || b->detail != BLOCK_PLACES_KNOWN || numbers > b->hashes_room)
		return (NULL);
	k = calloc(1, sizeof(*k));
	if (k == NULL)
		return (NULL);
	k->numbers = numbers;
	k->dead_words = b->dead_words;
	k->steps = copy(b->steps, b->steps_room * sizeof(*b->steps), steps * sizeof(*k->steps));
	k->dead = copy(b->dead, b->dead_words * sizeof(*b->dead), b->dead_words * sizeof(*k->dead));
	if (b->searched)
		k->hashes = copy(b->hashes, tag_bytes(b), tag_bytes(b));
	if (k->steps == NULL || k->dead == NULL || (b->searched && k->hashes == NULL)) {
		contents_known_free(k);
		return (NULL);
	}
	if (!b->searched) {
		k->hashes = b->hashes;
		b->hashes = NULL;
		block_hash_drop(b);
	}
	return (k);
}
