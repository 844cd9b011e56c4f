#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/num.h"
#include "common/base/sort.h"
#include "common/base/varint.h"
#include "common/s2/s2.h"
#include "natsd-js/archive/blocks.h"

#define CHECK_BYTES 8u
#define RECORD_LEAST 30u
#define HAS_HEADERS (UINT32_C(1) << 31) /* in the length */
#define ERASED (UINT64_C(1) << 63)	/* in the sequence */
#define TOMBSTONE (UINT64_C(1) << 62)
#define INDEX_MAGIC 11u
#define INDEX_VERSION 4u
#define SET_MAGIC 22u
#define IDX_MAGIC 22u

uint32_t
blocks_number(struct str name, struct str suffix)
{
	uint64_t number;

	if (name.n <= suffix.n)
		return (0);
	name.n -= suffix.n;
	if (!str_eq((struct str){ name.p + name.n, suffix.n }, suffix) ||
	    num_parse_u64(name, 1, UINT32_MAX, &number) != 0)
		return (0);
	return ((uint32_t)number);
}

void
blocks_free(struct blocks *b)
{
	buf_free(&b->unpacked);
	seqset_free(&b->deleted);
	seqset_free(&b->idx_deleted);
}

/* ---- records ---- */

/* The record at the front of the bytes, with the flags still in m->seq.  Its length; 0: damaged. */
static size_t
record_read(const struct highway_key *key, struct str bytes, struct store_message *m)
{
	struct rd in = rd_of(bytes.p, bytes.n);
	uint32_t head = rd_u32(&in), length = head & ~HAS_HEADERS;
	uint64_t check;

	if (length < RECORD_LEAST || length > bytes.n)
		return (0);
	in = rd_of(bytes.p + 4, length - 4 - CHECK_BYTES);
	*m = (struct store_message){ .seq = rd_u64(&in) };
	m->time = (int64_t)rd_u64(&in);
	m->subject = rd_str16(&in);
	if ((head & HAS_HEADERS) != 0)
		m->headers = rd_str32(&in);
	m->payload = rd_bytes(&in, rd_left(&in));
	if (in.short_)
		return (0);
	check = highway_hash(key,
	    (const struct str[]){ { bytes.p + 4, 16 }, m->subject, m->headers, m->payload }, 4);
	in = rd_of(bytes.p + length - CHECK_BYTES, CHECK_BYTES);
	return (rd_u64(&in) == check ? length : 0);
}

/* "cmp", 1, the size, an S2 stream, and the last eight bytes as they are. */
static int
unpack(struct blocks *b, struct str file, struct err *err)
{
	struct rd in = rd_of(file.p + 4, file.n - 4);
	struct s2_reader s2 = { .begun = false };
	struct str packed;
	int result;

	(void)rd_uvarint(&in);
	if (!rd_need(&in, CHECK_BYTES))
		return (err_set(err, "the compressed data is cut off"));
	packed = rd_bytes(&in, rd_left(&in) - CHECK_BYTES);
	b->unpacked.max = BLOCKS_FILE_MAX;
	b->unpacked.len = 0;
	while ((result = s2_read(&s2, &packed, &b->unpacked, err)) > 0)
		;
	if (result < 0)
		return (-1);
	if (packed.n > 0)
		return (err_set(err, "the compressed data is cut off"));
	if (buf_add(&b->unpacked, in.at, CHECK_BYTES) != 0)
		return (err_set(err, "out of memory"));
	b->rest = buf_str(&b->unpacked);
	return (0);
}

int
blocks_open(struct blocks *b, uint32_t number, struct str file, struct err *err)
{
	struct str stream = b->loader->config->name;
	char name[JS_NAME_MAX + 16];
	struct store_message m;

	if (number <= b->number)
		return (err_set(err, "block %" PRIu32 " is out of order", number));
	snprintf(name, sizeof(name), "%.*s-%" PRIu32, (int)stream.n, stream.p, number);
	b->key = highway_key(str_of(name));
	b->number = number;
	b->rest = file;
	/* The length of a plain record can look like the mark of compression. */
	b->damaged = str_starts(file, STR("cmp\1")) && record_read(&b->key, file, &m) == 0 &&
	    unpack(b, file, err) != 0;
	return (b->damaged ? err_wrap(err, "block %" PRIu32, number) : 0);
}

static enum result
remove_loaded(struct blocks *b, uint64_t first, uint64_t last, struct err *err)
{
	return (STORE_TRY(result_of(restore_remove(b->loader->restore, first, last, err))));
}

static enum result
record_load(struct blocks *b, const struct store_message *m, struct err *err)
{
	uint64_t seq = m->seq & ~(ERASED | TOMBSTONE);

	loader_reach(b->loader, seq, m->time);
	if ((m->seq & TOMBSTONE) != 0)
		return (remove_loaded(b, seq, seq, err));
	if ((m->seq & ERASED) != 0 || seq <= b->loader->stored_seq || seqset_has(&b->deleted, seq))
		return (RESULT_OK);
	if (b->idx_number == b->number && seqset_has(&b->idx_deleted, seq))
		return (RESULT_OK);
	return (result_of(loader_message(b->loader, m, err)));
}

enum result
blocks_step(struct blocks *b, struct err *err)
{
	struct store_message m;
	size_t length;
	enum result result;

	if (b->rest.n == 0)
		return (RESULT_OK);
	length = record_read(&b->key, b->rest, &m);
	if (length == 0) {
		b->damaged = true;
		err_set(err, "block %" PRIu32 ": the %zu bytes after sequence %" PRIu64
		    " begin with a damaged record", b->number, b->rest.n, b->loader->stored_seq);
		return (RESULT_ERROR);
	}
	if (!is_unfinished(result = record_load(b, &m, err))) {
		b->rest.p += length;
		b->rest.n -= length;
	}
	return (result == RESULT_OK ? RESULT_AGAIN : result);
}

enum result
blocks_finish(struct blocks *b, struct err *err)
{
	const struct seqrange *range;
	enum result result;

	if (!b->index_late || b->deleted_done == b->deleted.count)
		return (RESULT_OK);
	range = &b->deleted.ranges[b->deleted_done];
	result = remove_loaded(b, range->first, range->last, err);
	b->deleted_done += !is_unfinished(result);
	return (result == RESULT_OK ? RESULT_AGAIN : result);
}

/* ---- index.db ---- */

struct str
blocks_index_body(struct str stream, struct str file)
{
	struct highway_key key = highway_key(stream);
	struct rd in;

	if (file.n < CHECK_BYTES)
		return (STR_NONE);
	file.n -= CHECK_BYTES;
	in = rd_of(file.p + file.n, CHECK_BYTES);
	return (rd_u64(&in) == highway_hash(&key, &file, 1) ? file : STR_NONE);
}

/* Only what extends the set counts, so that adding never moves its ranges. */
static int
deleted_add(struct seqset *set, uint64_t first, uint64_t last)
{
	if (set->count > 0 && first <= set->ranges[set->count - 1].last)
		first = set->ranges[set->count - 1].last + 1;
	if (set->count > BLOCKS_FILE_MAX / sizeof(*set->ranges))
		return (-1);
	return (first == 0 || first > last || last >= TOMBSTONE ? 0 : seqset_add(set, first, last));
}

static int
by_base(const void *a, const void *b)
{
	struct rd in_a = rd_of(a, 8), in_b = rd_of(b, 8);
	uint64_t x = rd_u64(&in_a), y = rd_u64(&in_b);

	return ((x > y) - (x < y));
}

static int
read_node(struct seqset *set, struct rd in)
{
	for (uint64_t base = rd_u64(&in); rd_left(&in) >= 8; base += 64)
		for (uint64_t bits = rd_u64(&in); bits != 0; bits &= bits - 1) {
			uint64_t seq = base + (unsigned)__builtin_ctzll(bits);

			if (deleted_add(set, seq, seq) != 0)
				return (-1);
		}
	return (0);
}

/* The nodes of a tree, each a base sequence, a bitmap and a height. */
static int
read_set(struct seqset *set, struct rd *in)
{
	unsigned magic = rd_u8(in), version = rd_u8(in);
	size_t count = rd_u32(in), size = 8 + (version == 1 ? 512 : 256) + 2;
	uint8_t *nodes;
	int result = 0;

	(void)rd_u32(in);
	if (in->short_ || magic != SET_MAGIC || count > rd_left(in) / size ||
	    (nodes = calloc(count + 1, size)) == NULL)
		return (-1);
	memcpy(nodes, in->at, count * size);
	(void)rd_bytes(in, count * size);
	qsort(nodes, count, size, by_base);
	for (size_t i = 0; i < count && result == 0; i++)
		result = read_node(set, rd_of(nodes + i * size, size));
	free(nodes);
	return (result);
}

static void
skip_numbers(struct rd *in, unsigned count)
{
	while (count-- > 0)
		(void)rd_uvarint(in);
}

static void
skip_subjects(struct rd *in, unsigned version)
{
	for (uint64_t count = rd_uvarint(in); count > 0 && !in->short_; count--) {
		(void)rd_bytes(in, (size_t)rd_uvarint(in));
		skip_numbers(in, rd_uvarint(in) > 1 || version >= 4 ? 2 : 1);
	}
}

/* Deleted is what lies in no block's span, and what a block lists as deleted. */
static int
read_spans(struct seqset *set, struct rd *in, unsigned version, uint64_t last_seq)
{
	uint64_t next = 1, first, last, deleted;

	for (uint64_t count = rd_uvarint(in); count > 0 && !in->short_; count--) {
		skip_numbers(in, 2); /* number, bytes */
		first = rd_uvarint(in);
		skip_numbers(in, 1);
		last = rd_uvarint(in);
		skip_numbers(in, 1);
		deleted = rd_uvarint(in);
		skip_numbers(in, version >= 3 ? 2 : version - 1); /* TTLs, schedules */
		if (first >= next && first <= last && deleted_add(set, next, first - 1) != 0)
			return (-1);
		if (first <= last && last >= next)
			next = last + 1;
		if (deleted > 0 && read_set(set, in) != 0)
			return (-1);
	}
	return (in->short_ ? -1 : deleted_add(set, next, last_seq));
}

int
blocks_read_index(struct blocks *b, struct str body, struct err *err)
{
	struct rd in = rd_of(body.n == 0 ? "" : body.p, body.n);
	unsigned magic = rd_u8(&in), version = rd_u8(&in);
	uint64_t last_seq;
	int64_t last_time;

	skip_numbers(&in, 4); /* messages, bytes, first sequence and its time */
	last_seq = rd_uvarint(&in);
	last_time = rd_varint(&in);
	skip_subjects(&in, version);
	if (magic != INDEX_MAGIC || version == 0 || version > INDEX_VERSION ||
	    last_seq >= TOMBSTONE || read_spans(&b->deleted, &in, version, last_seq) != 0) {
		seqset_clear(&b->deleted);
		return (err_set(err, "index.db is damaged"));
	}
	b->index_late = b->number > 0;
	loader_reach(b->loader, last_seq, last_time);
	return (0);
}

bool
blocks_index_is_newer(struct str body)
{
	return (body.n >= 2 && (uint8_t)body.p[0] == INDEX_MAGIC && (uint8_t)body.p[1] > INDEX_VERSION);
}

/* ---- <number>.idx ---- */

/* Distances from the block's first sequence, in no order. */
static int
read_distances(struct seqset *set, struct rd *in, uint64_t first, uint64_t count)
{
	uint64_t *seqs;
	int result = 0;

	if (count > rd_left(in) || (seqs = calloc(count, sizeof(*seqs))) == NULL)
		return (-1);
	for (size_t i = 0; i < count; i++)
		seqs[i] = first + rd_uvarint(in);
	qsort(seqs, count, sizeof(*seqs), sort_by_u64);
	for (size_t i = 0; i < count && result == 0; i++)
		result = in->short_ ? -1 : deleted_add(set, seqs[i], seqs[i]);
	free(seqs);
	return (result);
}

/*
 * Magic, version, messages, bytes, first sequence and time, last sequence and time, the number of
 * deleted messages, the block's last checksum, and the deleted sequences.  The file may be older than
 * its block; what it calls deleted is so in any case.
 */
int
blocks_read_idx(struct blocks *b, uint32_t number, struct str body, struct err *err)
{
	struct rd in = rd_of(body.n == 0 ? "" : body.p, body.n);
	unsigned magic = rd_u8(&in), version = rd_u8(&in);
	uint64_t messages = rd_uvarint(&in), first, last, deleted;
	struct seqset *set = &b->idx_deleted;
	int64_t last_time;

	skip_numbers(&in, 1);
	first = rd_uvarint(&in) & ~ERASED;
	skip_numbers(&in, 1);
	last = rd_uvarint(&in) & ~ERASED;
	last_time = rd_varint(&in);
	deleted = rd_uvarint(&in);
	(void)rd_bytes(&in, CHECK_BYTES);
	b->idx_number = number;
	seqset_clear(set);
	if (body.n == 0 || (!in.short_ && first == 0 && messages == 0))
		return (0); /* nothing was written to the block yet */
	if (in.short_ || magic != IDX_MAGIC || version == 0 || version > 2 || first == 0 ||
	    last >= TOMBSTONE || first > last + 1 || deleted_add(set, 1, first - 1) != 0 ||
	    messages != last + 1 - first - deleted)
		return (err_set(err, "%" PRIu32 ".idx is damaged", number));
	loader_reach(b->loader, last, last_time);
	if (deleted > 0 &&
	    (version == 1 ? read_distances(set, &in, first, deleted) : read_set(set, &in)) != 0)
		return (err_set(err, "%" PRIu32 ".idx is damaged", number));
	return (0);
}
