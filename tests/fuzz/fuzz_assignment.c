/* Items of the meta log: an assignment that can be read is still the same after it was written. */
#include "config.h"

#include <assert.h>

#include "common/s2/s2.h"
#include "natsd-js/api/pick.h"
#include "natsd-js/catalog/assignment.h"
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

static void
check_snapshot(struct str packed)
{
	struct buf text = BUF_INIT(1 << 20);
	struct json_value streams = { .kind = JSON_NULL }, stream, consumer;
	struct err err;

	if (s2_decode_block(&text, packed, &err) == 0)
		streams = pick_document(buf_str(&text));
	for (size_t s = 0; pick_next(streams, &s, &stream);) {
		check_assignment(stream, NULL);
		for (size_t c = 0; pick_next(pick(stream, "consumers"), &c, &consumer);)
			check_assignment(consumer, &STR("S"));
	}
	buf_free(&text);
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
