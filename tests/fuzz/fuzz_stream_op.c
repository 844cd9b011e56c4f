/* Items of a stream's log: what can be decoded is still the same after it was encoded. */
#include "config.h"

#include <assert.h>

#include "common/message/group_frame.h"
#include "natsd-js/group/op.h"
#include "tests/fuzz/fuzz.h"

static void
check_message(struct str item)
{
	struct buf unpacked = BUF_INIT(1 << 20), encoded = BUF_INIT(SIZE_MAX);
	struct op_message m, again;

	if (op_message_decode(item, &m, &unpacked) == 0) {
		size_t size = op_message_size(&m);
		struct wr out = wr_of(buf_room(&encoded, size), size);

		op_message_encode(&out, &m);
		encoded.len = wr_len(&out);
		assert(encoded.len == size);
		assert(op_message_decode(buf_str(&encoded), &again, &unpacked) == 0);
		assert(again.number == m.number && again.time == m.time && again.flags == m.flags);
		assert(str_eq(again.subject, m.subject) && str_eq(again.payload, m.payload));
		assert(str_eq(again.batch, m.batch) && again.batch_seq == m.batch_seq);
	}
	buf_free(&unpacked);
	buf_free(&encoded);
}

static void
check_range(struct str item)
{
	struct seq_range range, again;
	char encoded[OP_RANGE_MAX];

	if (op_cut(&item) != OP_DELETE_RANGE || op_range_decode(item, &range) != 0)
		return;
	item = op_range_encode(range, false, encoded);
	assert(op_cut(&item) == OP_DELETE_RANGE && op_range_decode(item, &again) == 0);
	assert(again.first == range.first && again.count == range.count);
}

static void
check_summary(struct str item)
{
	struct stream_summary s = { .deleted = BUF_INIT(1 << 20) }, again = s;
	struct buf encoded = BUF_INIT(SIZE_MAX);

	if (stream_summary_decode(item, &s) == 0) {
		stream_summary_encode(&encoded, &s);
		assert(stream_summary_decode(buf_str(&encoded), &again) == 0);
		assert(again.first_seq == s.first_seq && again.last_seq == s.last_seq);
		assert(again.failed == s.failed && again.deleted.len <= s.deleted.len);
	}
	buf_free(&s.deleted);
	buf_free(&again.deleted);
	buf_free(&encoded);
}

static void
check_gaps(struct str piece, struct seq_gaps *gaps)
{
	const struct seq_range *ranges;
	uint64_t end = 1;

	if (op_gaps_decode(piece, gaps) != 0)
		return;
	ranges = (const void *)gaps->ranges.data;
	for (size_t i = 0; i < gaps->ranges.len / sizeof(*ranges); i++) {
		assert(ranges[i].first >= end && ranges[i].count > 0);
		end = ranges[i].first + ranges[i].count;
	}
	assert(end - 1 <= gaps->listed && gaps->listed <= gaps->last_seq);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct seq_gaps gaps = { .ranges = BUF_INIT(1 << 20) };
	struct str item;
	unsigned type;

	for (struct rd in = rd_of(data, size); group_item_next(&in, &type, &item);) {
		check_message(item);
		check_range(item);
		check_summary(item);
		check_gaps(item, &gaps);
	}
	buf_free(&gaps.ranges);
	return (0);
}
