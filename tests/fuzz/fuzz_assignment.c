/* Items of the meta log: an assignment that can be read is still the same after it was written, and a snapshot
 * that is read in slices has the assignments of the whole document. */
#include "config.h"

#include <assert.h>

#include "common/base/steps.h"
#include "common/json/pick.h"
#include "common/s2/s2.h"
#include "natsd-js/catalog/assignment.h"
#include "natsd-js/cluster/listing.h"
#include "natsd-js/group/op.h"
#include "tests/fuzz/fuzz.h"

static void
check_assignment(struct json_value v, const struct str *stream)
{
	struct assignment *as = assignment_read(v, stream), *again;
	struct buf text = BUF_INIT(SIZE_MAX);
	struct json_out j;

	if (as == NULL)
		return;
	assert((as->unsupported == NULL) ==
	    (as->stream_config != NULL || as->consumer_config != NULL));
	json_begin(&j, &text, 0);
	json_object_begin(&j);
	assignment_write(&j, as, false);
	json_object_end(&j);
	assert(json_end(&j) == 0);
	again = assignment_read(pick_document(buf_str(&text)), stream);
	assert(again != NULL && str_eq(again->config, as->config));
	assert(str_eq(again->stream, as->stream) && str_eq(again->consumer, as->consumer));
	assignment_free(again);
	assignment_free(as);
	buf_free(&text);
}

static unsigned
check_document(struct json_value streams)
{
	struct json_value stream, consumer;
	unsigned count = 0;

	for (size_t s = 0; pick_next(streams, &s, &stream); count += stream.kind == JSON_OBJECT) {
		check_assignment(stream, NULL);
		for (size_t c = 0; pick_next(pick(stream, "consumers"), &c, &consumer);)
			check_assignment(consumer, &STR("S"));
	}
	return (count);
}

/* Returns the number of streams. */
static unsigned
read_listing(struct meta_listing *l)
{
	struct assignment *stream, *consumer;
	unsigned count = 0;

	for (; listing_next_stream(l, &stream); count++) {
		while (stream != NULL && listing_next_consumer(l, stream, &consumer))
			assignment_free(consumer);
		assignment_free(stream);
	}
	return (count);
}

/* The listing allows a little more nesting than the whole document may have. */
static void
check_listing(struct str packed, struct str text)
{
	struct json_value streams = pick_document(text);
	struct meta_listing l = { .stage = LISTING_NEW };
	unsigned count;
	enum result more;

	do {
		steps_begin_turn(STEPS_SLICE_MIN);
		more = listing_check(&l, packed);
		steps_end_turn();
	} while (is_unfinished(more));
	count = more == RESULT_OK ? read_listing(&l) : 0;
	assert(streams.kind != JSON_ARRAY || (more == RESULT_OK && count == check_document(streams)));
	listing_free(&l);
}

/* What is not compressed is taken as the JSON, which is easier to mutate. */
static void
check_snapshot(struct str item)
{
	struct buf other = BUF_INIT(1 << 20);
	struct err err;

	if (s2_decode_block(&other, item, &err) == 0)
		check_listing(item, buf_str(&other));
	else if (s2_encode_block(&other, item, S2_FAST) == 0)
		check_listing(buf_str(&other), item);
	buf_free(&other);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct str item;
	unsigned type;

	for (struct rd in = rd_of(data, size); group_item_next(&in, &type, &item);)
		if (type == ITEM_SNAPSHOT)
			check_snapshot(item);
		else if (op_cut(&item) == OP_ASSIGN_CONSUMER)
			check_assignment(pick_document(item), &STR_NONE);
		else
			check_assignment(pick_document(item), NULL);
	return (0);
}
