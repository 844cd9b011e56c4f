/*
 * Assignments, stream operations and ledgers, against the logs and snapshots that
 * tests/system/replicated/capture.py recorded from nats-server 2.15.4.
 */
#include "config.h"

#include "common/base/varint.h"
#include <stdio.h>
#include <string.h>

#include "common/base/varint.h"
#include "common/json/pick.h"
#include "common/s2/s2.h"
#include "natsd-js/catalog/location.h"
#include "natsd-js/group/op.h"
#include "natsd-js/replica/ledger.h"
#include "tests/unit/unit.h"

static const struct clocks clocks = { 1900000000 * NS_PER_S, 1900000000 * NS_PER_S };

#define assert_same(a, b)                                                                          \
	ck_assert_msg(str_eq(a, b), STR_FMT "\n" STR_FMT, STR_ARG(a), STR_ARG(b))

/* Valid until the next call. */
static struct rd
recorded(const char *name)
{
	static char bytes[1 << 16];
	const char *top = getenv("srcdir");
	size_t size;
	FILE *f;

	(void)snprintf(bytes, sizeof(bytes), "%s/tests/fuzz/corpus/%s", top ? top : ".", name);
	ck_assert_ptr_nonnull(f = fopen(bytes, "rb"));
	size = fread(bytes, 1, sizeof(bytes), f);
	(void)fclose(f);
	ck_assert(size > 0 && size < sizeof(bytes));
	return (rd_of(bytes, size));
}

static struct str
next_item(struct rd *in)
{
	struct str item;
	unsigned type;

	ck_assert(group_item_next(in, &type, &item));
	return (item);
}

static struct str
recorded_item(const char *name)
{
	struct rd in = recorded(name);

	return (next_item(&in));
}

/* ---- the meta log ---- */

/* The configuration is written from its struct, as for a new asset. */
static void
assert_rewritten(struct json_value v, const struct str *stream, bool brief)
{
	struct assignment *as = assignment_read(v, stream);
	struct buf text = BUF_INIT(SIZE_MAX);
	struct json_out j;

	ck_assert(as != NULL && as->unsupported == NULL);
	assert_same(as->account, STR("A"));
	as->config = STR_NONE;
	json_begin(&j, &text, 0);
	json_object_begin(&j);
	assignment_write(&j, as, brief);
	write_raw(&j, "Consumers", pick(v, "consumers").text);
	json_object_end(&j);
	ck_assert_int_eq(json_end(&j), 0);
	assert_same(buf_str(&text), v.text);
	assignment_free(as);
	buf_free(&text);
}

START_TEST(assignments_are_written_byte_for_byte)
{
	for (struct rd in = recorded("assignment/log"); rd_left(&in) > 0;) {
		struct str item = next_item(&in);
		unsigned op = op_cut(&item);
		bool consumer = op == OP_ASSIGN_CONSUMER || op == OP_REMOVE_CONSUMER;

		assert_rewritten(pick_document(item), consumer ? &STR_NONE : NULL, false);
	}
}
END_TEST

START_TEST(a_consumer_with_a_reserved_deliver_subject_is_unsupported)
{
	struct assignment *as = assignment_read(pick_document(STR("{\"client\":{\"acc\":\"A\"},\"stream\":\"S\","
	    "\"name\":\"C\",\"group\":{\"name\":\"G\",\"peers\":[\"12345678\"]},"
	    "\"consumer\":{\"deliver_subject\":\"$JS.API.INFO\"}}")), &STR("S"));

	ck_assert_ptr_nonnull(as);
	ck_assert_pstr_eq(as->unsupported, "unsupported - config error: invalid push consumer deliver subject");
	assignment_free(as);
}
END_TEST

START_TEST(the_meta_snapshot_lists_assignments)
{
	struct buf text = BUF_INIT(SIZE_MAX);
	struct json_value stream, consumer;
	unsigned count = 0;
	struct err err;

	ck_assert_int_eq(s2_decode_block(&text, recorded_item("assignment/snapshot"), &err), 0);
	for (size_t s = 0; pick_next(pick_document(buf_str(&text)), &s, &stream); count++) {
		assert_rewritten(stream, NULL, true);
		for (size_t c = 0; pick_next(pick(stream, "consumers"), &c, &consumer); count++)
			assert_rewritten(consumer, &STR("S"), true);
	}
	ck_assert_uint_eq(count, 3);
	buf_free(&text);
}
END_TEST

/* ---- streams ---- */

static struct op_message
rewritten_message(struct str item)
{
	struct buf unpacked = BUF_INIT(0);
	char bytes[512];
	struct wr out = wr_of(bytes, sizeof(bytes));
	struct op_message m;

	for (size_t n = 0; n < item.n - 1; n++)
		ck_assert_int_eq(op_message_decode((struct str){ item.p, n }, &m, &unpacked), -1);
	ck_assert_int_eq(op_message_decode(item, &m, &unpacked), 0);
	op_message_encode(&out, &m);
	ck_assert_uint_eq(op_message_size(&m), item.n);
	ck_assert_mem_eq(bytes, item.p, item.n);
	return (m);
}

START_TEST(plain_packed_and_batched_messages)
{
	struct rd in = recorded("stream_op/log");
	struct op_message m = rewritten_message(next_item(&in));
	struct buf unpacked = BUF_INIT(SIZE_MAX);

	assert_same(m.subject, STR("s.a"));
	assert_same(m.headers, STR("NATS/1.0\r\nNats-Msg-Id: one\r\n\r\n"));
	assert_same(m.payload, STR("hello"));
	ck_assert_int_eq(op_message_decode(next_item(&in), &m, &unpacked), 0);
	ck_assert(m.number == 1 && m.payload.n == 20000 && unpacked.len > m.payload.n);
	for (uint64_t seq = 1; seq <= 2; seq++) {
		m = rewritten_message(next_item(&in));
		assert_same(m.batch, STR("B"));
		ck_assert(m.number == 1 + seq && m.batch_seq == seq && m.batch_ends == (seq == 2));
	}
	buf_free(&unpacked);
}
END_TEST

START_TEST(a_gap_of_a_mirror_is_a_range)
{
	struct rd in = recorded("stream_op/mirror");
	char bytes[OP_RANGE_MAX];
	struct seq_range range;
	struct buf unpacked = BUF_INIT(SIZE_MAX); /* the second message is compressed */
	struct op_message m;
	struct str item, body;

	for (unsigned i = 0; i < 5; i++) {
		ck_assert_int_eq(op_message_decode(next_item(&in), &m, &unpacked), 0);
		ck_assert_uint_eq(m.flags, MESSAGE_MIRRORED);
	}
	buf_free(&unpacked);
	body = item = next_item(&in);
	ck_assert(op_cut(&body) == OP_DELETE_RANGE && op_range_decode(body, &range) == 0);
	ck_assert(range.first == 6 && range.count == 2);
	assert_same(op_range_encode(range, false, bytes), item);
}
END_TEST

static void
assert_summary(struct str bytes, struct buf *rewritten)
{
	static const struct seq_range deleted[] = { { 6, 2 }, { 9, 1 } };
	struct stream_summary s = { .deleted = BUF_INIT(SIZE_MAX) };

	ck_assert_int_eq(stream_summary_decode(bytes, &s), 0);
	ck_assert(s.messages == 7 && s.first_seq == 1 && s.last_seq == 10 && s.failed == 0);
	ck_assert_uint_eq(s.deleted.len, sizeof(deleted));
	ck_assert(memcmp(s.deleted.data, deleted, sizeof(deleted)) == 0);
	stream_summary_encode(rewritten, &s);
	buf_free(&s.deleted);
}

/* Version 2, with one source, is written by hand. */
START_TEST(stream_snapshots_of_both_versions)
{
	struct buf own = BUF_INIT(SIZE_MAX);

	assert_summary(recorded_item("stream_op/snapshot"), &own);
	assert_summary(buf_str(&own), &own);
	assert_summary(STR("*\2\7\100\1\12\0\1\1S\5\1i\3!\6\2!\11\1"), &own);
	buf_free(&own);
}
END_TEST

/* ---- consumers ---- */

static void
note_settled(void *bits, uint64_t seq)
{
	*(unsigned *)bits |= 1u << seq;
}

/* Of four messages, 1 and 3 are acknowledged and 2 was delivered twice. */
static void
assert_ledger(struct ledger *l)
{
	ck_assert(l->progress.delivered.number == 5 && l->progress.delivered.seq == 4);
	ck_assert(l->progress.floor.number == 1 && l->progress.floor.seq == 1);
	for (uint64_t seq = 1; seq <= 5; seq++)
		ck_assert(progress_has_finished(&l->progress, seq) == (seq == 1 || seq == 3));
	ck_assert_uint_eq(deliveries_find(&l->progress.open, 2)->again, 1);
	ledger_free(l);
}

/* Applies the first delivery, or a later item about it.  Returns from when, relative to now, it waits. */
static int64_t
waits_from(struct ledger *l, int64_t written, int64_t delay, bool is_fresh)
{
	const struct consumer_config config = { .ack_policy = ACK_EXPLICIT };
	char item[32];
	struct wr out = wr_of(item, sizeof(item));

	wr_bytes(&out, (uint8_t[]){ OP_DELIVERED, 1, 1, 1 }, 4);
	wr_varint(&out, written + delay);
	if (l->started) {
		wr_u8(&out, 0);
		wr_u64(&out, (uint64_t)written);
	}
	ck_assert(ledger_apply(l, &config, (struct ledger_item){ { item, wr_len(&out) }, clocks, is_fresh }, NULL, NULL) == 0);
	return (deliveries_find(&l->progress.open, 1)->at - clocks.now);
}

START_TEST(a_delay_does_not_depend_on_the_leaders_clock)
{
	const int64_t error = 500 * NS_PER_S, delay = 7 * NS_PER_S;
	struct ledger l = { .started = false };
	struct buf snapshot = BUF_UNBOUNDED;

	ck_assert_int_eq(waits_from(&l, clocks.wall - error, 0, true), 0);
	ck_assert_int_eq(waits_from(&l, clocks.wall - error, delay, true), delay);
	ck_assert_int_eq(waits_from(&l, clocks.wall + error, delay, true), delay);
	ck_assert_int_eq(waits_from(&l, clocks.wall - NS_PER_S, delay, false), delay - NS_PER_S);
	ck_assert_int_eq(waits_from(&l, clocks.wall + error, delay, false), delay);
	ck_assert(ledger_encode(&l, (struct clocks){ clocks.wall + error, clocks.now }, &snapshot) == RESULT_OK);
	ck_assert_int_eq(ledger_decode(&l, clocks, buf_str(&snapshot)), 0);
	ck_assert_int_eq(deliveries_find(&l.progress.open, 1)->at, clocks.now + delay);
	buf_free(&snapshot);
	ledger_free(&l);
}
END_TEST

START_TEST(a_time_loses_no_second_from_snapshot_to_snapshot)
{
	struct ledger l = { .started = false };
	struct buf snapshot = BUF_UNBOUNDED;

	ck_assert_int_eq(waits_from(&l, clocks.wall, 0, true), 0);
	ck_assert(ledger_encode(&l, (struct clocks){ clocks.wall, clocks.now + NS_PER_US }, &snapshot) == RESULT_OK);
	ck_assert_int_eq(ledger_decode(&l, clocks, buf_str(&snapshot)), 0);
	ck_assert_int_eq(deliveries_find(&l.progress.open, 1)->at, clocks.now);
	buf_free(&snapshot);
	ledger_free(&l);
}
END_TEST

START_TEST(a_consumer_log_leads_to_its_snapshot)
{
	const struct consumer_config config = { .ack_policy = ACK_EXPLICIT };
	struct ledger l = { .started = false };
	struct buf own = BUF_INIT(SIZE_MAX);
	unsigned settled = 0;

	for (struct rd in = recorded("ledger/log"); rd_left(&in) > 0;)
		ck_assert(ledger_apply(&l, &config, (struct ledger_item){ next_item(&in), clocks, false }, note_settled, &settled) == 0);
	ck_assert_uint_eq(settled, 1u << 1 | 1u << 3);
	ck_assert(ledger_encode(&l, clocks, &own) == RESULT_OK);
	assert_ledger(&l);
	ck_assert_int_eq(ledger_decode(&l, clocks, recorded_item("ledger/snapshot")), 0);
	assert_ledger(&l);
	ck_assert_int_eq(ledger_decode(&l, clocks, buf_str(&own)), 0);
	assert_ledger(&l);
	buf_free(&own);
}
END_TEST

#define MANY 5000u

/* Every third is delivered twice, and every seventh given up. */
static void
deliver_many(struct ledger *l)
{
	l->started = true;
	progress_start(&l->progress, 1);
	for (uint64_t seq = 1; seq <= MANY; seq++) {
		struct delivery *d = progress_deliver(&l->progress, (struct position){ seq, seq }, 1 + (seq % 3 == 0), true);

		if (seq % 7 == 0)
			progress_give_up(&l->progress, d, 3);
	}
}

static void
next_turn(unsigned *turns)
{
	steps_end_turn();
	steps_begin_turn(STEPS_SLICE_MIN);
	(*turns)++;
}

START_TEST(a_snapshot_is_written_and_read_in_slices)
{
	struct ledger from = { .started = false }, to = from;
	struct buf snapshot = BUF_INIT(SIZE_MAX);
	unsigned writing = 0, reading = 0;
	enum result more;

	deliver_many(&from);
	do
		next_turn(&writing);
	while (ledger_encode(&from, clocks, &snapshot) != RESULT_OK);
	do {
		next_turn(&reading);
		ck_assert(!to.started);
	} while (is_unfinished(more = ledger_decode(&to, clocks, buf_str(&snapshot))));
	steps_end_turn();
	ck_assert(more == 0 && writing > MANY / STEPS_SLICE_MIN && reading > MANY / STEPS_SLICE_MIN);
	for (uint64_t seq = 1; seq <= MANY; seq++) {
		const struct delivery *x = deliveries_find(&from.progress.open, seq), *y = deliveries_find(&to.progress.open, seq);

		ck_assert(y != NULL && x->again == y->again && x->given_up == y->given_up && (x->given_up || y->number == seq));
	}
	buf_free(&snapshot);
	ledger_free(&from);
	ledger_free(&to);
}
END_TEST

static void
count_settled(void *count, uint64_t seq)
{
	ck_assert_uint_eq(seq, ++*(uint64_t *)count);
}

START_TEST(one_acknowledgement_of_many_is_applied_in_parts)
{
	const struct consumer_config config = { .ack_policy = ACK_ALL };
	struct ledger l = { .started = false };
	uint64_t settled = 0, last = MANY - 10;
	char bytes[1 + 2 * VARINT_MAX];
	struct wr out = wr_of(bytes, sizeof(bytes));
	struct str item;

	wr_u8(&out, OP_ACKED);
	wr_uvarint(&out, last);
	wr_uvarint(&out, last);
	item = (struct str){ bytes, wr_len(&out) };
	deliver_many(&l);
	while (ledger_apply_part(&l, &config, item, count_settled, &settled) == RESULT_AGAIN)
		continue;
	ck_assert(settled > last - 400 && settled < last);
	ck_assert_int_eq(ledger_apply(&l, &config, (struct ledger_item){ item, clocks, false }, count_settled, &settled), 0);
	ck_assert(settled == last && l.progress.floor.number == last && l.progress.floor.seq == last);
	ledger_free(&l);
}
END_TEST

static void
count_any(void *count, uint64_t seq)
{
	(void)seq;
	++*(uint64_t *)count;
}

START_TEST(one_acknowledgement_of_many_exhausted_is_applied_in_parts)
{
	const struct consumer_config config = { .ack_policy = ACK_ALL };
	struct ledger l = { .started = true };
	uint64_t settled = 0, last = MANY - 10;
	char bytes[1 + 2 * VARINT_MAX];
	struct wr out = wr_of(bytes, sizeof(bytes));
	struct str item;

	wr_u8(&out, OP_ACKED);
	wr_uvarint(&out, last);
	wr_uvarint(&out, last);
	item = (struct str){ bytes, wr_len(&out) };
	for (uint64_t seq = 1; seq <= MANY; seq++) {
		struct delivery *d = progress_deliver(&l.progress, (struct position){ seq, seq }, 1, true);

		if (seq % 1000 != 1 && seq < last)
			deliveries_give_up(&l.progress.open, d);
	}
	for (uint64_t before = 0; ledger_apply_part(&l, &config, item, count_any, &settled) == RESULT_AGAIN; before = settled)
		ck_assert_uint_lt(settled - before, 400);
	ck_assert(settled > last - 400 && settled < last);
	ck_assert_int_eq(ledger_apply(&l, &config, (struct ledger_item){ item, clocks, false }, count_any, &settled), 0);
	ck_assert(settled == last && l.progress.floor.number == last && l.progress.floor.seq == last);
	ck_assert_uint_eq(l.progress.open.open, MANY - last);
	ledger_free(&l);
}
END_TEST

START_TEST(consumers_that_are_alike_share_a_location)
{
	struct consumer_config config = { .durable_name = STR("C") };
	struct assignment as = { .consumer_config = &config, .group.peers = { 2, { 7, 8 } } };
	struct locations all = { NULL };
	struct location *first = location_enter(&all, &as), *second, *moving;

	as.group.peers = (struct peers){ 2, { 8, 7 } };
	ck_assert_ptr_eq(second = location_enter(&all, &as), first);
	as.group.desired.set = true;
	ck_assert_ptr_ne(moving = location_enter(&all, &as), first);
	location_leave(&first);
	location_leave(&moving);
	ck_assert(LIST_FIRST(&all) == second && LIST_NEXT(second, link) == NULL && second->consumers == 1);
	location_leave(&second);
	ck_assert(LIST_EMPTY(&all));
}
END_TEST

UNIT_MAIN("replication", tcase_add_test(tc, a_snapshot_is_written_and_read_in_slices);
    tcase_add_test(tc, one_acknowledgement_of_many_is_applied_in_parts);
    tcase_add_test(tc, one_acknowledgement_of_many_exhausted_is_applied_in_parts);
    tcase_add_test(tc, consumers_that_are_alike_share_a_location);
    tcase_add_test(tc, assignments_are_written_byte_for_byte);
    tcase_add_test(tc, a_consumer_with_a_reserved_deliver_subject_is_unsupported);
    tcase_add_test(tc, the_meta_snapshot_lists_assignments);
    tcase_add_test(tc, plain_packed_and_batched_messages);
    tcase_add_test(tc, a_gap_of_a_mirror_is_a_range);
    tcase_add_test(tc, stream_snapshots_of_both_versions);
    tcase_add_test(tc, a_delay_does_not_depend_on_the_leaders_clock);
    tcase_add_test(tc, a_time_loses_no_second_from_snapshot_to_snapshot);
    tcase_add_test(tc, a_consumer_log_leads_to_its_snapshot);)
