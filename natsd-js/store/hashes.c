/*
 * What a block will say of itself when it is full: noted while it is filled, so that nobody has to read it
 * back.  One that was begun in another life, or for which there is no room, is read.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/store_priv.h"

/* Of the write cache: those of its messages, if they are not very small. */
#define SHARE 8u

void
block_hash_drop(struct block *b)
{
	b->stream->store->hashes_bytes -= b->hashes_room * sizeof(*b->hashes);
	free(b->hashes);
	b->hashes = NULL;
	b->hashes_room = 0;
	b->hashed = false;
}

static int
grow(struct block *b, uint32_t number)
{
	struct store *store = b->stream->store;
	uint32_t room = b->hashes_room == 0 ? 16 : b->hashes_room;
	uint64_t *hashes;
	size_t more;

	while (room <= number)
		room *= 2;
	more = (room - b->hashes_room) * sizeof(*hashes);
	if (store->hashes_bytes + more > store->options.write_cache / SHARE)
		return (-1);
	hashes = reallocarray(b->hashes, room, sizeof(*hashes));
	if (hashes == NULL)
		return (-1);
	memset(hashes + b->hashes_room, 0, more);
	b->hashes = hashes;
	b->hashes_room = room;
	store->hashes_bytes += more;
	return (0);
}

void
block_hash_put(struct block *b, uint32_t number, uint64_t hash)
{
	if (number >= b->hashes_room && grow(b, number) != 0)
		block_hash_drop(b);
	else
		b->hashes[number] = hash;
}

static int
note_record(void *arg, const struct record *r, uint32_t offset)
{
	struct block *b = arg;

	(void)offset;
	if (r->type == RECORD_MESSAGE && r->seq >= b->first && r->seq <= b->last)
		b->hashes[r->seq - b->first] = subject_tag(r->subject);
	return (0);
}

void
block_hashes_load(struct block *b)
{
	unsigned gaps;

	if (b->hashed || b->sealed || b->looked)
		return;
	b->looked = true;
	b->hashed = grow(b, block_numbers(b)) == 0 &&
	    block_scan(b, note_record, b, &gaps, NULL) == STORE_OK && gaps == 0;
	if (!b->hashed)
		block_hash_drop(b);
}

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

	if (!b->hashed || !b->known || !b->placed || numbers > b->hashes_room)
		return (NULL);
	k = calloc(1, sizeof(*k));
	if (k == NULL)
		return (NULL);
	k->numbers = numbers;
	k->dead_words = b->dead_words;
	k->steps = copy(b->steps, b->steps_room * sizeof(*b->steps), steps * sizeof(*k->steps));
	k->dead = copy(b->dead, b->dead_words * sizeof(*b->dead), b->dead_words * sizeof(*k->dead));
	if (k->steps == NULL || k->dead == NULL) {
		contents_known_free(k);
		return (NULL);
	}
	k->hashes = b->hashes;
	b->hashes = NULL;
	block_hash_drop(b);
	return (k);
}
