#include "config.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/must.h"
#include "common/base/varint.h"
#include "common/json/pick.h"
#include "common/s2/s2.h"
#include "natsd-js/group/op.h"
#include "natsd-js/source/position.h"

#define MESSAGE_HEAD	(1 + 8 + 8 + 2 + 2 + 2 + 4 + 1)
#define SUMMARY_MAGIC	0x2a
#define RUN_MAGIC	0x21
#define BITMAP_MAGIC	0x16
#define SEQUENCE_LIMIT	(UINT64_MAX - 1)

unsigned
op_cut(struct str *bytes)
{
	if (bytes->n == 0)
		return (OP_NONE);
	bytes->n--;
	return ((uint8_t)*bytes->p++);
}

/* ---- messages ---- */

size_t
op_message_size(const struct op_message *m)
{
	size_t bytes = MESSAGE_HEAD + m->subject.n + m->reply.n + m->headers.n + m->payload.n;

	if (m->flags & MESSAGE_DRAWN)
		bytes += 2 + m->drawn.n;
	if (m->flags & MESSAGE_LETTER)
		bytes += 2 + m->receipt.n;
	if (m->batch.n == 0)
		return (bytes);
	for (uint64_t rest = m->batch_seq; rest >= 0x80; rest >>= 7)
		bytes++;
	return (bytes + 1 + 2 + m->batch.n + 1);
}

void
op_message_encode(struct wr *out, const struct op_message *m)
{
	if (m->batch.n > 0) {
		wr_u8(out, m->batch_ends ? OP_BATCH_COMMIT : OP_BATCH_MESSAGE);
		wr_str16(out, m->batch);
		wr_uvarint(out, m->batch_seq);
	}
	wr_u8(out, OP_MESSAGE);
	wr_u64(out, m->number);
	wr_u64(out, (uint64_t)m->time);
	wr_str16(out, m->subject);
	wr_str16(out, m->reply);
	wr_str16(out, m->headers);
	wr_str32(out, m->payload);
	wr_u8(out, (uint8_t)m->flags);
	if (m->flags & MESSAGE_DRAWN)
		wr_str16(out, m->drawn);
	if (m->flags & MESSAGE_LETTER)
		wr_str16(out, m->receipt);
}

static int
decode_body(struct rd in, struct op_message *m)
{
	m->number = rd_u64(&in);
	m->time = (int64_t)rd_u64(&in);
	m->subject = rd_str16(&in);
	m->reply = rd_str16(&in);
	m->headers = rd_str16(&in);
	m->payload = rd_str32(&in);
	if (in.short_ || m->number >= SEQUENCE_LIMIT || m->time < 0)
		return (-1);
	m->flags = rd_uvarint(&in) & 0x7f; /* older servers send none */
	if (m->flags & MESSAGE_DRAWN)
		m->drawn = rd_str16(&in);
	if (m->flags & MESSAGE_LETTER)
		m->receipt = rd_str16(&in);
	return (0);
}

int
op_message_decode(struct str item, struct op_message *m, struct buf *unpacked)
{
	struct rd in = rd_of(item.p, item.n);
	unsigned op = rd_u8(&in);
	struct err err;

	*m = (struct op_message){ .batch_ends = op == OP_BATCH_COMMIT };
	if (op == OP_BATCH_MESSAGE || op == OP_BATCH_COMMIT) {
		m->batch = rd_str16(&in);
		m->batch_seq = rd_uvarint(&in);
		op = m->batch.n == 0 ? OP_NONE : rd_u8(&in);
	}
	if (op == OP_MESSAGE)
		return (decode_body(in, m));
	unpacked->len = 0;
	if (op != OP_MESSAGE_PACKED ||
	    s2_decode_block(unpacked, rd_bytes(&in, rd_left(&in)), &err) != 0 || unpacked->len == 0)
		return (-1);
	return (decode_body(rd_of(unpacked->data, unpacked->len), m));
}

/* ---- ranges ---- */

struct str
op_range_encode(struct seq_range range, bool lost, char item[OP_RANGE_MAX])
{
	(void)snprintf(item, OP_RANGE_MAX, "%c{\"First\":%" PRIu64 ",\"Num\":%" PRIu64 "%s}\n",
	    OP_DELETE_RANGE, range.first, range.count, lost ? ",\"lost\":true" : "");
	return (str_of(item));
}

bool
op_is_lost_range(struct str item)
{
	return (op_cut(&item) == OP_DELETE_RANGE && pick_bool(pick_document(item), "lost"));
}

int
op_range_decode(struct str body, struct seq_range *range)
{
	struct json_value object = pick_document(body);

	*range = (struct seq_range){ pick_u64(object, "first"), pick_u64(object, "num") };
	return (object.kind == JSON_OBJECT && range->count <= UINT64_MAX - range->first ? 0 : -1);
}

/* ---- snapshots ---- */

void
stream_summary_encode(struct buf *to, const struct stream_summary *s)
{
	const struct seq_range *ranges = (const void *)s->deleted.data;
	size_t count = s->deleted.len / sizeof(*ranges);
	size_t most = 2 + 7 * VARINT_MAX + s->sources.n + count * (1 + 2 * VARINT_MAX);
	struct wr out = wr_of(must_have(buf_room(to, most)), most);
	uint64_t deleted = 0;

	for (size_t i = 0; i < count; i++)
		deleted += ranges[i].count;
	wr_u8(&out, SUMMARY_MAGIC);
	wr_u8(&out, s->source_count > 0 ? 2 : 1);
	wr_uvarint(&out, s->messages);
	wr_uvarint(&out, s->bytes);
	wr_uvarint(&out, s->first_seq);
	wr_uvarint(&out, s->last_seq);
	wr_uvarint(&out, s->failed);
	if (s->source_count > 0)
		wr_uvarint(&out, s->source_count);
	wr_bytes(&out, s->sources.p, s->sources.n);
	wr_uvarint(&out, deleted);
	for (size_t i = 0; i < count; i++) {
		wr_u8(&out, RUN_MAGIC);
		wr_uvarint(&out, ranges[i].first);
		wr_uvarint(&out, ranges[i].count);
	}
	to->len += wr_len(&out);
}

static int
add_deleted(struct buf *list, uint64_t first, uint64_t count)
{
	struct seq_range *last = list->len == 0 ? NULL :
	    (struct seq_range *)(void *)(list->data + list->len) - 1;

	if (count > UINT64_MAX - first)
		return (-1);
	if (last == NULL || last->first + last->count != first)
		return (buf_add(list, &(struct seq_range){ first, count }, sizeof(*last)));
	last->count += count;
	return (0);
}

/* Nodes of a tree, each with a bit for 2,048 sequences; 4,096 in version 1. */
static int
decode_bitmap(struct rd *in, struct buf *list)
{
	uint64_t bits = rd_u8(in) == 1 ? 4096 : 2048;
	uint32_t nodes = rd_u32(in);

	(void)rd_u32(in);
	for (; nodes > 0 && !in->short_; nodes--) {
		uint64_t base = rd_u64(in);

		for (uint64_t at = 0; at < bits; at += 64)
			for (uint64_t word = rd_u64(in); word != 0; word &= word - 1)
				if (add_deleted(list, base + at + (unsigned)__builtin_ctzll(word), 1))
					return (-1);
		(void)rd_u16(in);
	}
	return (0);
}

static int
decode_deleted(struct rd *in, struct buf *list)
{
	while (rd_left(in) > 0 && !in->short_) {
		unsigned magic = rd_u8(in);
		uint64_t first = magic == RUN_MAGIC ? rd_uvarint(in) : 0;

		if (magic == RUN_MAGIC ? add_deleted(list, first, rd_uvarint(in)) != 0 :
		    magic != BITMAP_MAGIC || decode_bitmap(in, list) != 0)
			return (-1);
	}
	return (0);
}

static void
find_sources(struct rd *in, struct stream_summary *s)
{
	struct rd start;

	s->source_count = rd_uvarint(in);
	start = *in;
	for (uint64_t n = s->source_count; n > 0 && !in->short_; n--)
		(void)source_position_decode(in);
	s->sources = rd_bytes(&start, rd_left(&start) - rd_left(in));
}

int
stream_summary_decode(struct str bytes, struct stream_summary *s)
{
	struct rd in = rd_of(bytes.p, bytes.n);
	unsigned magic = rd_u8(&in), version = rd_u8(&in);

	s->messages = rd_uvarint(&in);
	s->bytes = rd_uvarint(&in);
	s->first_seq = rd_uvarint(&in);
	s->last_seq = rd_uvarint(&in);
	s->failed = rd_uvarint(&in);
	if (magic != SUMMARY_MAGIC || version < 1 || version > 2 || s->last_seq > SEQUENCE_LIMIT ||
	    s->first_seq > s->last_seq + 1)
		return (-1);
	if (version == 2)
		find_sources(&in, s);
	if (rd_uvarint(&in) > 0 && decode_deleted(&in, &s->deleted) != 0)
		return (-1);
	return (in.short_ ? -1 : 0);
}

/* ---- the gaps of a stream ---- */

int
op_gaps_add(struct buf *piece, uint64_t first, uint64_t second)
{
	char pair[2 * 10];
	struct wr out = wr_of(pair, sizeof(pair));

	wr_uvarint(&out, first);
	wr_uvarint(&out, second);
	return (buf_add(piece, pair, wr_len(&out)));
}

int
op_gaps_decode(struct str piece, struct seq_gaps *g)
{
	struct rd in = rd_of(piece.p, piece.n);
	uint64_t listed = rd_uvarint(&in), last_seq = rd_uvarint(&in);

	if (in.short_ || last_seq == UINT64_MAX || (listed != 0 && (listed != g->listed || last_seq != g->last_seq)))
		return (-1);
	if (listed == 0)
		g->ranges.len = 0;
	g->last_seq = last_seq;
	g->listed = 0; /* after an error only a first piece fits */
	while (rd_left(&in) > 0) {
		struct seq_range gap = { listed + 1, rd_uvarint(&in) };
		uint64_t present = rd_uvarint(&in);

		if (in.short_ || gap.count > last_seq - listed || present > last_seq - listed - gap.count ||
		    (gap.count > 0 && buf_add(&g->ranges, &gap, sizeof(gap)) != 0))
			return (-1);
		listed += gap.count + present;
	}
	g->listed = listed;
	return (0);
}
