/* Items of a consumer's log: whatever state they lead to, its snapshot can be read again. */
#include "config.h"

#include <assert.h>

#include "common/message/group_frame.h"
#include "natsd-js/replica/ledger.h"
#include "tests/fuzz/fuzz.h"

static const struct clocks clocks = { 1900000000 * NS_PER_S, 1900000000 * NS_PER_S };

static void
on_settled(void *ledger, uint64_t seq)
{
	assert(seq <= ((const struct ledger *)ledger)->progress.delivered.seq);
}

static void
replay(struct rd in, const struct consumer_config *config)
{
	struct ledger l = { .started = false }, again = l;
	struct buf snapshot = BUF_INIT(SIZE_MAX);
	struct str item;
	unsigned type;

	while (group_item_next(&in, &type, &item))
		if (type == ITEM_SNAPSHOT)
			(void)ledger_decode(&l, clocks, item);
		else
			(void)ledger_apply(&l, config, (struct ledger_item){ item, clocks, false }, on_settled, &l);
	(void)ledger_encode(&l, clocks, &snapshot);
	assert(ledger_decode(&again, clocks, buf_str(&snapshot)) == RESULT_OK);
	assert(again.progress.delivered.seq == l.progress.delivered.seq);
	buf_free(&snapshot);
	ledger_free(&again);
	ledger_free(&l);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct consumer_config configs[] = { { .ack_policy = ACK_NONE },
		{ .ack_policy = ACK_ALL }, { .ack_policy = ACK_EXPLICIT, .max_deliver = 2 } };

	for (size_t i = 0; i < sizeof(configs) / sizeof(*configs); i++)
		replay(rd_of(data, size), &configs[i]);
	return (0);
}
