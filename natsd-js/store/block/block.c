/*
 * Blocks in memory: which messages they hold, and the bytes that wait for their file.
 */
#include "config.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/cursor.h"
#include "natsd-js/store/block/large.h"
#include "natsd-js/store/block/pin.h"

#define HEAD_PAYLOAD 36u
#define DEAD_PAIR 8u

/* ---- making ---- */

/* The first record of the file says whose it is. */
static int
block_start(struct block *b)
{
	uint8_t payload[HEAD_PAYLOAD] = { 0 }, *p;
	struct wr out = wr_of(payload, sizeof(payload));
	struct record r = { .type = RECORD_BLOCK, .seq = b->first,
		.payload = { .p = (const char *)payload, .n = sizeof(payload) } };
	size_t n = record_length(&r);

	assert(n == BLOCK_HEAD);
	wr_u64(&out, b->stream->uid);
	wr_u32(&out, b->number);
	p = buf_room(&b->tail, n);
	if (p == NULL)
		return (-1);
	record_encode(p, record_place(b->stream->uid, RECORD_IN_BLOCK, b->number, 0), &r);
	b->tail.len = n;
	b->len = (uint32_t)n;
	b->link = (uint32_t)r.check;
	b->stream->store->blocks->tail_bytes += n;
	return (0);
}

struct block *
block_new_unlisted(struct stream *s, uint64_t first_seq)
{
	struct block *b;

	if (s->blocks->last_number == UINT32_MAX)
		return (NULL);
	b = calloc(1, sizeof(*b));
	if (b == NULL)
		return (NULL);
	b->stream = s;
	b->number = s->blocks->last_number + 1;
	b->file = BLOCK_FILE_NONE;
	b->detail = BLOCK_PLACES_KNOWN;
	b->hashed = HASHES_WHOLE;
	b->changed = true;
	b->first = first_seq;
	b->last = first_seq - 1;
	b->tail = BUF_INIT(s->store->options.block_bytes + 2 * (size_t)RECORD_MAX);
	if (block_start(b) != 0) {
		free(b);
		return (NULL);
	}
	s->blocks->last_number++;
	return (b);
}

struct block *
block_new(struct stream *s, uint64_t first_seq)
{
	struct block *b;

	if (ARRAY_RESERVE(s->blocks->list, s->blocks->room, s->blocks->count + 1) != 0)
		return (NULL);
	b = block_new_unlisted(s, first_seq);
	if (b == NULL)
		return (NULL);
	block_seal(block_last(s));
	s->blocks->list[s->blocks->count++] = b;
	return (b);
}

void
block_free(struct store *store, struct block *b)
{
	if (snapshot_keeps(b))
		return;
	if (!b->ghost)
		store->blocks->tail_bytes -= b->tail.len + b->kept.len;
	buf_free(&b->tail);
	buf_free(&b->kept);
	block_hash_drop(b);
	block_deadlines_drop(b);
	extent_free(b);
	seqset_free(&b->fresh);
	free(b->contents);
	free(b->dead);
	free(b->steps);
	free(b);
}

bool
block_has_file(const struct block *b)
{
	return (b->file != BLOCK_FILE_NONE || b->cut > b->synced);
}

/* ---- finding ---- */

uint32_t
block_find_index(const struct stream *s, uint64_t seq)
{
	uint32_t low = 0, high = s->blocks->count, mid;

	if (high > 0 && s->blocks->list[high - 1]->first <= seq)
		return (s->blocks->list[high - 1]->last >= seq ? high - 1 : high);
	mid = s->blocks->hint;
	if (mid < high && s->blocks->list[mid]->first <= seq && s->blocks->list[mid]->last >= seq)
		return (mid);
	/* Blocks are about as long as each other: it may be where it should be. */
	if (high > 2 && seq > s->blocks->list[0]->first) {
		mid = (uint32_t)((double)(seq - s->blocks->list[0]->first) * high /
		    (double)(s->last_seq + 1 - s->blocks->list[0]->first));
		if (mid > 0 && mid < high && s->blocks->list[mid]->last >= seq &&
		    s->blocks->list[mid - 1]->last < seq)
			return (mid);
	}
	while (low < high) {
		mid = low + (high - low) / 2;
		if (s->blocks->list[mid]->last < seq)
			low = mid + 1;
		else
			high = mid;
	}
	return (low);
}

struct block *
block_find(const struct stream *s, uint64_t seq)
{
	uint32_t i = block_find_index(s, seq);

	return (i < s->blocks->count && s->blocks->list[i]->first <= seq ? s->blocks->list[i] : NULL);
}

/* Bits of a word whose messages live; those behind the end do not. */
static uint64_t
live_word(const struct block *b, uint32_t w)
{
	uint64_t bits = w < b->dead_words ? ~b->dead[w] : UINT64_MAX;
	uint32_t n = block_numbers(b);

	if (w == n / 64)
		bits &= (UINT64_C(1) << n % 64) - 1;
	return (w > n / 64 ? 0 : bits);
}

uint32_t
block_live_next(const struct block *b, uint32_t number)
{
	uint32_t w = number / 64, words = block_numbers(b) / 64 + 1;
	uint64_t bits = UINT64_MAX << number % 64;

	for (; w < words; w++, bits = UINT64_MAX) {
		bits &= live_word(b, w);
		if (bits != 0)
			return (w * 64 + (uint32_t)__builtin_ctzll(bits));
	}
	return (INDEX_NONE);
}

uint32_t
block_live_prev(const struct block *b, uint32_t number)
{
	uint32_t w = number / 64;
	uint64_t bits = UINT64_MAX >> (63 - number % 64);

	for (;; w--, bits = UINT64_MAX) {
		bits &= live_word(b, w);
		if (bits != 0)
			return (w * 64 + 63 - (uint32_t)__builtin_clzll(bits));
		if (w == 0)
			return (INDEX_NONE);
	}
}

uint64_t
block_live_count(const struct block *b, uint32_t from)
{
	uint32_t w = from / 64, words = block_numbers(b) / 64 + 1;
	uint64_t bits = UINT64_MAX << from % 64, n = 0;

	if (from == 0)
		return (b->live);
	for (; w < words; w++, bits = UINT64_MAX)
		n += (uint64_t)__builtin_popcountll(bits & live_word(b, w));
	return (n);
}

/* ---- changing ---- */

static int
steps_reserve(struct block *b, uint32_t number)
{
	return (ARRAY_RESERVE_ZEROED(b->steps, b->steps_room, number / BLOCK_STEP + 1));
}

static int
dead_reserve(struct block *b, uint32_t number)
{
	return (ARRAY_RESERVE_ZEROED(b->dead, b->dead_words, number / 64 + 1));
}

int
block_reserve(struct block *b, uint32_t number)
{
	if (number >= BLOCK_NUMBERS_MAX || steps_reserve(b, number) != 0)
		return (-1);
	return (0);
}

int
block_fit_steps(struct block *b)
{
	uint32_t numbers = block_numbers(b), room = numbers / BLOCK_STEP + 1;

	assert(b->steps == NULL);
	if (numbers >= BLOCK_NUMBERS_MAX || (b->steps = calloc(room, sizeof(*b->steps))) == NULL)
		return (-1);
	b->steps_room = room;
	return (0);
}

int
block_fit_dead(struct block *b)
{
	uint32_t words = block_numbers(b) / 64 + 1;

	assert(b->dead == NULL);
	if ((b->dead = calloc(words, sizeof(*b->dead))) == NULL)
		return (-1);
	b->dead_words = words;
	return (0);
}

int
block_prepare(struct block *b, uint64_t seq)
{
	if (block_reserve(b, (uint32_t)(seq - b->first)) != 0)
		return (-1);
	return (seq == b->last + 1 ? 0 : block_pass_over(b, seq));
}

void
block_put(struct block *b, const struct record *r, uint32_t offset, uint64_t hash, uint64_t bytes)
{
	uint32_t number = (uint32_t)(r->seq - b->first);
	uint32_t *step = &b->steps[number / BLOCK_STEP];

	assert(number == block_numbers(b));
	if (*step == 0)
		*step = offset;
	b->last = r->seq;
	b->last_time = r->time;
	b->bytes += bytes;
	b->live++;
	b->changed = true;
	if (b->hashed >= HASHES_PARTIAL)
		block_hash_put(b, number, hash);
	if (r->expires != 0)
		block_expires(b, r->expires);
}

void
block_clip(struct block *b)
{
	uint32_t numbers = block_numbers(b);

	for (uint32_t w = numbers / 64; w < b->dead_words; w++)
		b->dead[w] &= w == numbers / 64 ? (UINT64_C(1) << (numbers % 64)) - 1 : 0;
}

int
block_kill_reserve(struct block *b, uint32_t number, size_t ranges)
{
	if (b->pins > 0 && snapshot_before_kill(b) != 0)
		return (-1);
	return (dead_reserve(b, number) != 0 || seqset_reserve(&b->fresh, ranges) != 0 ? -1 : 0);
}

void
block_kill(struct block *b, uint32_t number)
{
	b->dead[number / 64] |= UINT64_C(1) << number % 64;
	b->changed = true;
}

void
block_mark_compact(struct block *b)
{
	b->omitted = block_numbers(b) - b->live;
}

int
block_pass_over(struct block *b, uint64_t seq)
{
	uint32_t from = block_numbers(b), to = (uint32_t)(seq - 1 - b->first);

	if (seq == b->last + 1)
		return (0);
	if (block_kill_reserve(b, to + 1, 1) != 0)
		return (-1);
	for (uint32_t w = from / 64; w <= to / 64; w++) {
		uint64_t bits = UINT64_MAX;

		if (w == from / 64)
			bits &= UINT64_MAX << from % 64;
		if (w == to / 64)
			bits &= UINT64_MAX >> (63 - to % 64);
		b->dead[w] |= bits;
	}
	block_add_tombstone(b, from, to);
	b->last = seq - 1;
	b->changed = true;
	return (0);
}

void
block_seal(struct block *b)
{
	if (b != NULL)
		b->sealed = b->changed = true;
}

void
block_break(struct block *b)
{
	if (b != NULL)
		b->broken = b->changed = true;
}

void
block_recounted(struct block *b, uint64_t bytes)
{
	b->changed |= b->bytes != bytes;
	b->bytes = bytes;
}

void
block_scrubbed(struct block *b)
{
	b->scrubbed = wall_now().ns;
}

int
block_kill_pairs(struct block *b, struct rd *in)
{
	uint32_t first, count, numbers = block_numbers(b);

	while (rd_left(in) >= DEAD_PAIR) {
		first = rd_u32(in);
		count = rd_u32(in);
		if (first >= numbers || count == 0)
			continue;
		if (count > numbers - first)
			count = numbers - first; /* the stream was cut there */
		if (block_kill_reserve(b, first + count - 1, 0) != 0)
			return (-1);
		for (uint32_t i = first; i < first + count; i++)
			block_kill(b, i);
	}
	return (0);
}

/* ---- what is known, as long as there is room for it ---- */

#define TRIM_AFTER_LOADS 16u /* until it is looked how much they take */

static size_t
known_bytes(const struct block *b)
{
	return (b->steps_room * sizeof(*b->steps) + b->dead_words * sizeof(*b->dead) +
	    (b->contents == NULL ? 0 : contents_bytes(b->contents)));
}

/* Its file says all of it, in one place. */
static bool
known_again(const struct block *b)
{
	return (block_is_known(b) && b->sealed && !block_is_new(b) && !b->broken && b->contents_at != 0 &&
	    b->synced == b->len && b->flight == NULL && b->kept.len == 0 && b->extent_count == 0 &&
	    b->fresh.count == 0 && b->pins == 0);
}

static void
block_forget(struct block *b)
{
	block_hash_drop(b);
	free(b->contents);
	free(b->steps);
	free(b->dead);
	b->contents = NULL;
	b->steps = NULL;
	b->dead = NULL;
	b->steps_room = b->dead_words = b->sought = 0;
	b->detail = BLOCK_SUMMARY;
}

void
store_trim_block_tables(struct store *store)
{
	size_t sum = 0, most = store->options.read_cache / 2;

	if (store->blocks->table_loads < TRIM_AFTER_LOADS)
		return;
	store->blocks->table_loads = 0;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		for (uint32_t i = 0; i < s->blocks->count; i++)
			sum += known_bytes(s->blocks->list[i]);
	/* At first those that nobody asked for since the last time. */
	for (unsigned round = 0; round < 2; round++)
		for (struct stream *s = store->all; s != NULL; s = s->next_all)
			for (uint32_t i = 0; i < s->blocks->count && sum > most; i++) {
				struct block *b = s->blocks->list[i];

				if (known_again(b) && !b->used) {
					sum -= known_bytes(b);
					block_forget(b);
				}
				b->used = false;
			}
}

struct block *
block_numbered(struct stream *s, uint32_t number)
{
	for (uint32_t i = s->blocks->count; i > 0; i--)
		if (s->blocks->list[i - 1]->number == number)
			return (s->blocks->list[i - 1]);
	return (snapshot_ghost(s, number));
}

int
stream_gone_add(struct stream *s, uint32_t number, bool keep)
{
	if (ARRAY_RESERVE(s->blocks->gone, s->blocks->gone_room, s->blocks->gone_count + 1) != 0)
		return (-1);
	s->blocks->gone[s->blocks->gone_count++] = (struct gone_block){ .number = number, .keep = keep };
	return (0);
}
