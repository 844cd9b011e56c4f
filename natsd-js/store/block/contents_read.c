#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/checksum.h"
#include "common/base/cursor.h"
#include "natsd-js/store/block/block.h"

#define PAGE_STEPS 30u /* to read and check one */

/* ---- pages ---- */

/* Of the page of the file in which `offset` lies: the part that is of the payload. */
static uint32_t
part_from(const struct contents *c, uint32_t offset)
{
	uint32_t from = offset / CONTENTS_PAGE * CONTENTS_PAGE;

	return (from < c->at ? c->at : from);
}

static uint32_t
part_end(const struct contents *c, uint32_t offset)
{
	uint32_t end = offset / CONTENTS_PAGE * CONTENTS_PAGE + CONTENTS_PAGE;

	return (end > c->end ? c->end : end);
}

static uint32_t *
check_at(struct contents *c, uint32_t offset)
{
	return (&c->checks[offset / CONTENTS_PAGE - c->at / CONTENTS_PAGE]);
}

static uint32_t
check_of(const uint8_t *p, size_t n)
{
	return ((uint32_t)XXH3_64bits(p, n));
}

/* Neighbours have places of their own, and so have subjects and messages: a search goes to and fro. */
static struct contents_page *
page_of(struct contents *c, uint32_t offset, bool messages)
{
	struct store *store = c->block->stream->store;
	struct contents_page *p = &store->blocks->pages[offset / CONTENTS_PAGE % 2 + (messages ? 2 : 0)];
	uint32_t from = part_from(c, offset), len = part_end(c, offset) - from;

	if (p->from == from && p->number == c->block->number && p->uid == c->block->stream->uid &&
	    p->len == len)
		return (p);
	p->uid = 0;
	steps_take(PAGE_STEPS);
	if (block_file_read(c->block, p->data, len, from) != 0 ||
	    check_of(p->data, len) != *check_at(c, offset)) {
		c->late = (c->late || !c->bad) && bounded_reads_are_late();
		c->bad = true;
		return (NULL);
	}
	p->uid = c->block->stream->uid;
	p->number = c->block->number;
	p->from = from;
	p->len = len;
	return (p);
}

/* The i-th u32 of the payload. */
static uint32_t
word(struct contents *c, uint64_t i)
{
	uint64_t at = c->at + 4 * i;
	bool messages = i >= CONTENTS_HEAD / 4 + c->steps + 2 * ((uint64_t)c->pairs + c->subjects);
	const struct contents_page *p;
	struct rd in;

	p = at + 4 > c->end ? NULL : page_of(c, (uint32_t)at, messages);
	if (p == NULL)
		return (0);
	in = rd_of(p->data + ((uint32_t)at - p->from), 4);
	return (rd_u32(&in));
}

/* ---- read once ---- */

/* The payload, piece by piece: the checks of its pages, and that of the record. */
static int
verify(struct contents *c, const uint8_t *head, uint64_t check)
{
	struct block *b = c->block;
	XXH3_state_t *state = XXH3_createState();
	const uint8_t *p = head;
	uint32_t n;
	size_t have;

	if (state == NULL)
		return (-1);
	(void)XXH3_64bits_reset(state);
	(void)XXH3_64bits_update(state, head + RECORD_HASHED, RECORD_HEAD - RECORD_HASHED);
	for (uint32_t at = c->at; at < c->end && p != NULL; at += n) {
		n = part_end(c, at) - at;
		p = block_bytes(b, at, n, WINDOW_BYTES, &have, NULL);
		if (p == NULL)
			break;
		(void)XXH3_64bits_update(state, p, n);
		*check_at(c, at) = check_of(p, n);
	}
	if (p != NULL && (XXH3_64bits_digest(state) ^ record_place(b->stream->uid, RECORD_IN_BLOCK,
		b->number, c->at - RECORD_HEAD)) != check)
		p = NULL;
	(void)XXH3_freeState(state);
	return (p == NULL ? -1 : 0);
}

static struct contents *
begin(struct block *b, const uint8_t head[RECORD_HEAD], uint32_t *next, uint64_t *check)
{
	uint32_t at = b->contents_at, pages;
	struct rd in = rd_of(head, 8);
	struct contents *c;
	struct record r;

	*check = rd_u64(&in);
	record_peek(head, &r);
	if (r.type != RECORD_INDEX || r.seq != b->first || r.bytes < RECORD_HEAD + CONTENTS_HEAD ||
	    r.bytes > b->synced - at || record_padded(r.bytes) > b->synced - at)
		return (NULL);
	*next = at + (uint32_t)record_padded(r.bytes);
	pages = (at + r.bytes - 1) / CONTENTS_PAGE - (at + RECORD_HEAD) / CONTENTS_PAGE + 1;
	c = calloc(1, sizeof(*c) + pages * sizeof(c->checks[0]));
	if (c == NULL)
		return (NULL);
	c->block = b;
	c->distinct = (r.flags & CONTENTS_DISTINCT) != 0;
	c->at = at + RECORD_HEAD;
	c->end = at + r.bytes;
	return (c);
}

struct contents *
contents_read(struct block *b, uint32_t *next)
{
	uint8_t head[RECORD_HEAD];
	struct contents *c;
	uint64_t check;
	uint32_t counts[4];

	if (b->contents_at % RECORD_ALIGN != 0 ||
	    b->synced - b->contents_at < RECORD_HEAD + CONTENTS_HEAD ||
	    block_file_read(b, head, sizeof(head), b->contents_at) != 0)
		return (NULL);
	c = begin(b, head, next, &check);
	if (c == NULL)
		return (NULL);
	if (verify(c, head, check) == 0) {
		for (unsigned i = 0; i < 4; i++)
			counts[i] = word(c, i);
		c->steps = counts[0];
		c->pairs = counts[1];
		c->subjects = counts[2];
		c->messages = counts[3];
		if (!c->bad && CONTENTS_HEAD + 4 * ((uint64_t)c->steps + c->messages) +
		    8 * ((uint64_t)c->pairs + c->subjects) == c->end - c->at)
			return (c);
	}
	free(c);
	return (NULL);
}

size_t
contents_bytes(const struct contents *c)
{
	return (sizeof(*c) + ((c->end - c->at) / CONTENTS_PAGE + 2) * sizeof(c->checks[0]));
}

/* ---- looking up ---- */

uint32_t
contents_step(struct contents *c, uint32_t i)
{
	return (i < c->steps ? word(c, CONTENTS_HEAD / 4 + i) : 0);
}

void
contents_pair(struct contents *c, uint32_t i, uint32_t *first, uint32_t *count)
{
	uint64_t at = CONTENTS_HEAD / 4 + c->steps + 2 * (uint64_t)i;

	*first = word(c, at);
	*count = word(c, at + 1);
}

static uint32_t
subject_word(struct contents *c, uint32_t i, uint32_t which)
{
	return (word(c, CONTENTS_HEAD / 4 + c->steps + 2 * ((uint64_t)c->pairs + i) + which));
}

/*
 * The first subject whose hash is not below it.  Hashes are spread evenly, so it is within a few hundred of
 * where it should be: that is one page, or two.
 */
static uint32_t
subject_from(struct contents *c, uint32_t hash)
{
	uint32_t guess = (uint32_t)((uint64_t)hash * c->subjects >> 32), low = 0, high = c->subjects;
	uint32_t mid, width = 32;

	while (low < high && !c->bad) {
		mid = low + (high - low) / 2;
		if (guess > low && guess - low < high - low)
			mid = guess;
		if (subject_word(c, mid, 0) < hash) {
			low = mid + 1;
			guess = mid + width < high ? mid + width : 0;
		} else {
			high = mid;
			guess = mid > width ? mid - width : 0;
		}
		width *= 2;
	}
	return (low);
}

uint32_t
contents_find(struct contents *c, uint32_t hash, uint32_t *count)
{
	uint32_t i = subject_from(c, hash), begin, end;

	steps_take(2);
	*count = 0;
	if (i >= c->subjects || subject_word(c, i, 0) != hash)
		return (0);
	begin = subject_word(c, i, 1);
	end = i + 1 < c->subjects ? subject_word(c, i + 1, 1) : c->messages;
	if (begin > end || end > c->messages || c->bad)
		return (0);
	*count = end - begin;
	return (begin);
}

uint32_t
contents_number(struct contents *c, uint32_t at)
{
	return (word(c, CONTENTS_HEAD / 4 + c->steps + 2 * ((uint64_t)c->pairs + c->subjects) + at));
}

uint32_t
contents_from(struct contents *c, uint32_t at, uint32_t count, uint32_t from)
{
	uint32_t low = at, high = at + count, mid;

	while (low < high && from > 0) {
		mid = low + (high - low) / 2;
		if (contents_number(c, mid) < from)
			low = mid + 1;
		else
			high = mid;
	}
	return (low);
}

bool
contents_hash_of(struct contents *c, uint32_t number, uint32_t *hash)
{
	uint32_t at = 0, i = 0;

	while (at < c->messages && !c->bad && contents_number(c, at) != number)
		at++;
	while (i + 1 < c->subjects && !c->bad && subject_word(c, i + 1, 1) <= at)
		i++;
	if (at == c->messages)
		return (false);
	*hash = subject_word(c, i, 0);
	return (!c->bad);
}
