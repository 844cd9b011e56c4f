#include "config.h"

#include <assert.h>
#include <sys/param.h>
#include <xxhash.h>

#include "common/base/varint.h"
#include "natsd-js/store/subject/sums_page.h"

#define BLOOM_BYTES (BLOOM_LINE - 4u)
#define PAIR_LENGTHS 4u /* bytes in a buffer; a page needs one less */

int
page_coding_init(struct page_coding *c, const struct coding_keys *keys, const uint8_t *salt)
{
	c->seed = XXH3_64bits(salt, CODING_SALT);
	return (coding_file_key(keys, keys->cipher, keys->list[0].id, salt, &c->key));
}

static uint64_t
checksum(const struct page_coding *c, uint32_t number, const uint8_t *page)
{
	return (htole64(XXH3_64bits(page, SUMS_BODY) + c->seed + number));
}

int
page_seal(const struct page_coding *c, struct coder *coder, uint32_t number, uint8_t *page)
{
	uint64_t place = htole64(number), check;
	uint8_t *nonce = page + SUMS_BODY;

	if (c->key.cipher != CIPHER_NONE)
		return (coding_chance(nonce, CODING_NONCE) != 0 ? -1 :
		    coder_aead(coder, &c->key, true, nonce, (struct str){ (char *)&place, 8 }, page,
			SUMS_BODY, page, nonce + CODING_NONCE));
	check = checksum(c, number, page);
	memcpy(page + SUMS_BODY, &check, sizeof(check));
	return (0);
}

int
page_open(const struct page_coding *c, struct coder *coder, uint32_t number, uint8_t *page)
{
	uint64_t place = htole64(number), check;
	uint8_t *nonce = page + SUMS_BODY;

	if (c->key.cipher != CIPHER_NONE)
		return (coder_aead(coder, &c->key, false, nonce, (struct str){ (char *)&place, 8 },
		    page, SUMS_BODY, page, nonce + CODING_NONCE));
	memcpy(&check, page + SUMS_BODY, sizeof(check));
	return (check == checksum(c, number, page) ? 0 : -1);
}

/* ---- values ---- */

struct str
sum_encode(const struct sum *sum, char room[RUN_VALUE_MAX])
{
	struct wr out = wr_of(room, RUN_VALUE_MAX);

	if (sum->count > 0) {
		wr_uvarint(&out, sum->first);
		wr_uvarint(&out, sum->last - sum->first);
		wr_uvarint(&out, sum->count << 2 | (uint64_t)sum->first_old << 1 | sum->last_old);
	}
	return ((struct str){ room, wr_len(&out) });
}

enum result
sum_decode(struct str value, struct sum *sum)
{
	struct rd in = rd_of(value.p, value.n);

	if (value.n == 0)
		return (RESULT_NONE);
	sum->first = rd_uvarint(&in);
	sum->last = sum->first + rd_uvarint(&in);
	sum->count = rd_uvarint(&in);
	sum->first_old = (sum->count & 2) != 0;
	sum->last_old = (sum->count & 1) != 0;
	sum->count >>= 2;
	if (rd_end(&in) != 0 || sum->count == 0 || sum->first == 0 || sum->last < sum->first)
		return (RESULT_ERROR);
	return (RESULT_OK);
}

/* ---- writing pairs ---- */

int
pair_append(struct buf *b, struct sums_pair pair)
{
	size_t n = PAIR_LENGTHS + pair.key.n + pair.value.n;
	uint8_t *to = buf_room(b, n);
	struct wr out;

	if (to == NULL)
		return (-1);
	out = wr_of(to, n);
	wr_str16(&out, pair.key);
	wr_str16(&out, pair.value);
	b->len += n;
	return (0);
}

struct sums_pair
pair_read(struct rd *in)
{
	struct str key = rd_str16(in);

	return ((struct sums_pair){ key, rd_str16(in) });
}

size_t
pair_count(const struct buf *b)
{
	size_t count = 0;

	for (struct rd in = rd_of(b->data, b->len); rd_left(&in) > 0; count++)
		(void)pair_read(&in);
	return (count);
}

static size_t
table_end(unsigned count)
{
	return (2 + 2 * ((size_t)count + 1));
}

static struct str
last_key(const struct page_draft *d)
{
	struct rd in = rd_of(d->pairs.data + d->last_at, d->pairs.len - d->last_at);

	return (rd_str16(&in));
}

static size_t
shared_bytes(struct str a, struct str b, size_t most)
{
	size_t n = 0;

	most = MIN(most, MIN(a.n, b.n));
	while (n + 8 <= most && memcmp(a.p + n, b.p + n, 8) == 0)
		n += 8;
	while (n < most && a.p[n] == b.p[n])
		n++;
	return (n);
}

int
draft_add(struct page_draft *d, struct sums_pair pair)
{
	size_t prefix_n = d->count == 0 ? pair.key.n : shared_bytes(last_key(d), pair.key, d->prefix_n);
	size_t bytes = d->pairs.len + PAIR_LENGTHS + pair.key.n + pair.value.n - (d->count + 1);

	if (d->count == UINT8_MAX || table_end(0) + bytes - d->count * prefix_n > SUMS_BODY)
		return (1);
	d->pairs.max = UINT8_MAX * SUMS_PAGE;
	d->last_at = d->pairs.len;
	d->prefix_n = prefix_n;
	d->count++;
	return (pair_append(&d->pairs, pair));
}

struct str
draft_separator(const struct page_draft *d, struct str next)
{
	size_t n = shared_bytes(last_key(d), next, next.n) + 1;

	return ((struct str){ next.p, MIN(n, next.n) });
}

void
draft_finish(struct page_draft *d, enum page_kind kind, uint8_t *page)
{
	struct wr table = wr_of(page, SUMS_BODY), out = table;
	struct rd in = rd_of(d->pairs.data, d->pairs.len);

	wr_u8(&table, (uint8_t)kind);
	wr_u8(&table, (uint8_t)d->count);
	out.at += table_end(d->count);
	wr_bytes(&out, d->pairs.data + sizeof(uint16_t), d->prefix_n); /* The first key has it. */
	wr_u16(&table, (uint16_t)wr_len(&out));
	for (; d->count > 0; d->count--) {
		struct sums_pair pair = pair_read(&in);

		assert(pair.key.p != NULL);
		wr_u8(&out, (uint8_t)pair.value.n);
		wr_bytes(&out, pair.key.p + d->prefix_n, pair.key.n - d->prefix_n);
		wr_bytes(&out, pair.value.p, pair.value.n);
		wr_u16(&table, (uint16_t)wr_len(&out));
	}
	d->pairs.len = 0;
}

/* ---- reading pairs ---- */

static size_t
offset_of(const uint8_t *page, unsigned i)
{
	uint16_t at;

	memcpy(&at, page + 2 + 2 * i, sizeof(at));
	return (MIN(le16toh(at), SUMS_BODY));
}

struct str
page_prefix(const uint8_t *page)
{
	size_t from = table_end(page_count(page)), to = offset_of(page, 0);

	return ((struct str){ (const char *)page + from, to > from ? to - from : 0 });
}

static inline struct str
suffix_of(const uint8_t *page, unsigned i)
{
	size_t from = offset_of(page, i), to = offset_of(page, i + 1);

	if (from + 1 + page[from] > to)
		return (STR_NONE);
	return ((struct str){ (const char *)page + from + 1, to - from - 1 - page[from] });
}

struct sums_pair
page_pair(const uint8_t *page, unsigned i)
{
	struct sums_pair pair = { .key = suffix_of(page, i) };

	if (pair.key.p != NULL)
		pair.value = (struct str){ pair.key.p + pair.key.n, page[offset_of(page, i)] };
	return (pair);
}

/* Returns the first eight bytes of a key as a number that sorts alike.  All eight are read. */
static inline uint64_t
head_of(const void *key, size_t n)
{
	uint64_t head;

	memcpy(&head, key, sizeof(head));
	return (be64toh(head) & (n < 8 ? ~(UINT64_MAX >> 8 * n) : UINT64_MAX));
}

static inline bool
is_below(const uint8_t *page, unsigned i, struct str key, uint64_t key_head)
{
	struct str suffix = suffix_of(page, i);
	uint64_t head = suffix.p == NULL ? 0 : head_of(suffix.p, suffix.n);

	return (head == key_head ? str_cmp(suffix, key) < 0 : head < key_head);
}

unsigned
page_search(const uint8_t *page, struct str key, bool *found)
{
	struct str prefix = page_prefix(page);
	unsigned low = 0, count = page_count(page);
	int order = str_cmp((struct str){ key.p, MIN(key.n, prefix.n) }, prefix);
	uint64_t head = 0;

	*found = false;
	if (order != 0)
		return (order < 0 ? 0 : count);
	key = (struct str){ key.p + prefix.n, key.n - prefix.n };
	memcpy(&head, key.p, MIN(key.n, sizeof(head)));
	head = head_of(&head, key.n);
	/* The product avoids a branch that the processor cannot predict. */
	for (unsigned left = count; left > 0; left /= 2)
		low += is_below(page, low + left / 2, key, head) * (left - left / 2);
	*found = low < count && str_cmp(suffix_of(page, low), key) == 0;
	return (low);
}

/* ---- Bloom filters: five bits of the hash choose a bit in each four bytes ---- */

void
bloom_add(uint8_t *line, uint64_t hash)
{
	for (unsigned i = 0; i < BLOOM_BYTES; i += 4, hash >>= 5)
		line[i + (hash >> 3 & 3)] |= (uint8_t)(1u << (hash & 7));
}

void
bloom_finish(uint8_t *line, uint64_t place)
{
	struct wr out = wr_of(line + BLOOM_BYTES, 4);

	wr_u32(&out, (uint32_t)XXH3_64bits_withSeed(line, BLOOM_BYTES, place));
}

bool
bloom_excludes(const uint8_t *line, uint64_t place, uint64_t hash)
{
	struct rd in = rd_of(line, BLOOM_LINE);
	uint32_t all = 1;

	for (unsigned i = 0; i < BLOOM_BYTES; i += 4, hash >>= 5)
		all &= rd_u32(&in) >> (hash & 31);
	return (all == 0 && rd_u32(&in) == (uint32_t)XXH3_64bits_withSeed(line, BLOOM_BYTES, place));
}
