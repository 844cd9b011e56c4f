/*
 * Parts of JetStream that stand by themselves: what is not acknowledged, subjects of acknowledgements, short names.
 */
#include "config.h"

#include <stdlib.h>

#include "common/base/must.h"
#include "common/base/steps.h"
#include "natsd-js/api/ack_subject.h"
#include "natsd-js/consumer/deliveries.h"
#include "natsd-js/serve/names.h"
#include "tests/unit/unit.h"

static struct delivery *
dequeue(struct deliveries *d)
{
	struct delivery *e = deliveries_peek(d);

	if (e != NULL)
		deliveries_unqueue(d, e);
	return (e);
}

/* ---- deliveries ---- */

START_TEST(dropped_ones_leave_no_trace)
{
	struct deliveries d = { .list = NULL };

	for (uint64_t seq = 1; seq <= 1000; seq++)
		ck_assert_ptr_nonnull(deliveries_add(&d, seq * 2, seq, 0));
	for (uint64_t seq = 1; seq <= 1000; seq++)
		if (seq % 10 != 0)
			deliveries_drop(&d, deliveries_find(&d, seq * 2));
	ck_assert_uint_eq(d.open, 100);
	ck_assert_ptr_null(deliveries_find(&d, 2));
	ck_assert_ptr_null(deliveries_find(&d, 21));
	ck_assert_uint_eq(deliveries_from(&d, 21)->seq, 40);
	ck_assert_uint_eq(deliveries_after(&d, deliveries_find(&d, 40))->seq, 60);
	ck_assert_ptr_null(deliveries_after(&d, deliveries_find(&d, 2000)));
	ck_assert_ptr_null(deliveries_from(&d, 2001));
	deliveries_free(&d);
}
END_TEST

/* However many come and go, memory is that of those that are there at one time. */
START_TEST(room_is_used_again)
{
	struct deliveries d = { .list = NULL };

	for (uint64_t seq = 1; seq <= 100000; seq++) {
		ck_assert_ptr_nonnull(deliveries_add(&d, seq, seq, 0));
		if (seq > 11) /* the first one stays, so that the list never begins anew */
			deliveries_drop(&d, deliveries_find(&d, seq - 10));
	}
	ck_assert_uint_eq(d.open, 11);
	ck_assert_uint_le(d.room, 64);
	deliveries_free(&d);
}
END_TEST

START_TEST(again_in_the_order_of_asking)
{
	struct deliveries d = { .list = NULL };
	static const uint64_t asked[] = { 5, 3, 9, 1 };

	for (uint64_t seq = 1; seq <= 9; seq++)
		ck_assert_ptr_nonnull(deliveries_add(&d, seq, seq, 0));
	for (unsigned round = 0; round < 100; round++) {
		for (unsigned i = 0; i < 4; i++) {
			ck_assert_int_eq(deliveries_queue(&d, deliveries_find(&d, asked[i])), 0);
			ck_assert_int_eq(deliveries_queue(&d, deliveries_find(&d, asked[i])), 0);
		}
		ck_assert_uint_eq(d.queued, 4);
		/* Taken out and asked again it is the last one. */
		deliveries_unqueue(&d, deliveries_find(&d, 3));
		ck_assert_int_eq(deliveries_queue(&d, deliveries_find(&d, 3)), 0);
		ck_assert_uint_eq(dequeue(&d)->seq, 5);
		ck_assert_uint_eq(dequeue(&d)->seq, 9);
		ck_assert_uint_eq(dequeue(&d)->seq, 1);
		ck_assert_uint_eq(dequeue(&d)->seq, 3);
		ck_assert_ptr_null(dequeue(&d));
	}
	ck_assert_int_eq(deliveries_queue(&d, deliveries_find(&d, 7)), 0);
	deliveries_drop(&d, deliveries_find(&d, 7));
	ck_assert_ptr_null(dequeue(&d));
	deliveries_free(&d);
}
END_TEST

/* Each call is a turn with the smallest slice. */
static uint64_t
dequeue_in_turns(struct deliveries *d)
{
	struct delivery *e;

	do {
		steps_begin_turn(STEPS_SLICE_MIN);
		e = dequeue(d);
		steps_end_turn();
	} while (e == NULL && d->queued > 0);
	return (e == NULL ? 0 : e->seq);
}

START_TEST(a_long_queue_is_sorted_and_searched_in_slices)
{
	const uint64_t count = 10000;
	struct deliveries d = { .last_ticket = UINT32_MAX - 1 };

	for (uint64_t seq = 1; seq <= count; seq++)
		ck_assert_ptr_nonnull(deliveries_add(&d, seq, seq, 0));
	must(deliveries_queue(&d, deliveries_find(&d, count)) || deliveries_queue(&d, deliveries_find(&d, 5000)) ||
	    deliveries_queue(&d, deliveries_find(&d, 2)));
	deliveries_sort_queue(&d);
	for (uint64_t seq = 3; seq < 5000; seq++)
		must(deliveries_queue(&d, deliveries_find(&d, seq)));
	must(deliveries_queue(&d, deliveries_find(&d, 1)));
	for (uint64_t seq = 4; seq < 5000; seq++)
		deliveries_unqueue(&d, deliveries_find(&d, seq));
	for (const uint64_t *want = (const uint64_t[]){ 2, 5000, count, 3, 1, 0 }; *want != 0; want++)
		ck_assert_uint_eq(dequeue_in_turns(&d), *want);
	ck_assert_uint_eq(dequeue_in_turns(&d), 0);
	deliveries_free(&d);
}
END_TEST

START_TEST(given_up_and_repeated_are_counted)
{
	struct deliveries d = { .list = NULL };

	for (uint64_t seq = 1; seq <= 3; seq++)
		ck_assert_ptr_nonnull(deliveries_add(&d, seq, seq, 0));
	deliveries_count(&d, deliveries_find(&d, 2), 1);
	deliveries_count(&d, deliveries_find(&d, 2), 2);
	deliveries_give_up(&d, deliveries_find(&d, 2));
	deliveries_give_up(&d, deliveries_find(&d, 2));
	ck_assert_uint_eq(d.open, 2);
	ck_assert_uint_eq(d.repeated, 1);
	deliveries_drop(&d, deliveries_find(&d, 2));
	ck_assert_uint_eq(d.open, 2);
	ck_assert_uint_eq(d.repeated, 0);
	deliveries_free(&d);
}
END_TEST

/* ---- subjects of acknowledgements ---- */

static const struct {
	const char *subject;
	bool good;
	uint64_t delivery, seq, number;
} acks[] = {
	{ "$JS.ACK.S.c.2.7.9.1700000000000000000.5", true, 2, 7, 9 },
	{ "$JS.ACK._.szMpdrwD.S.c.2.7.9.1700000000000000000.5", true, 2, 7, 9 },
	{ "$JS.ACK.d.szMpdrwD.S.c.2.7.9.1.5.more.and.more", true, 2, 7, 9 },
	{ "$JS.ACK.S.c.2.x.-9.1.5", true, 2, UINT64_MAX, UINT64_MAX },
	{ "$JS.ACK.S.c.2.7.9.1", false, 0, 0, 0 },
	{ "$JS.ACK.S.c.2.7.9.1.5.x", false, 0, 0, 0 },
	{ "$JS.FC.S.c.2.7.9.1.5", false, 0, 0, 0 },
	{ "", false, 0, 0, 0 },
};

START_TEST(ack_subjects)
{
	struct ack_subject a;

	for (size_t i = 0; i < sizeof(acks) / sizeof(*acks); i++) {
		ck_assert_msg(ack_subject_read(str_of(acks[i].subject), &a) == acks[i].good, "%s", acks[i].subject);
		if (!acks[i].good)
			continue;
		ck_assert(str_eq(a.stream, STR("S")) && str_eq(a.consumer, STR("c")));
		ck_assert_uint_eq(a.delivery, acks[i].delivery);
		ck_assert_uint_eq(a.seq, acks[i].seq);
		ck_assert_uint_eq(a.number, acks[i].number);
	}
}
END_TEST

#define KEYS 40u

struct model_key {
	uint64_t open, number, mark;
};

/* Sequences are the key modulo KEYS. */
static void
change_key(struct deliveries *d, struct model_key *m, uint64_t key, uint64_t number, unsigned chance)
{
	uint64_t later = (m->mark != 0 ? m->mark : m->open) + KEYS * (1 + chance / 4 % 50);

	if (m->open != 0 && chance % 4 != 0) {
		deliveries_drop(d, deliveries_find(d, m->open));
		m->open = m->number = 0;
	} else if (m->open == 0 && m->mark != 0 && chance % 4 != 0) {
		*m = (struct model_key){ m->mark, number, chance % 3 == 0 ? 0 : later };
		ck_assert_uint_eq(deliveries_drop_bookmark(d, deliveries_find(d, m->open), number, m->mark)->seq, m->open);
	} else {
		m->mark = m->mark != 0 && chance % 5 == 0 ? 0 : m->mark != 0 || m->open != 0 ? later : later + key;
		deliveries_bookmark(d, key, m->mark);
	}
}

static bool
agrees(struct deliveries *d, const struct model_key *model)
{
	const struct order_key *ready = order_keys_first_ready(d->keys);
	uint64_t oldest = UINT64_MAX, first = UINT64_MAX, last = 0;
	uint32_t open = 0, marks = 0, listed = 0;

	for (const struct delivery *e = deliveries_from(d, 0); e != NULL; e = deliveries_from(d, last + 1), listed++) {
		const struct model_key *m = &model[deliveries_key_of(d, e) - 1];

		if ((last = e->seq) != (e->is_bookmark ? m->mark : m->open))
			return (false);
	}
	for (const struct model_key *m = model; m < model + KEYS; m++) {
		open += m->open != 0;
		marks += m->mark != 0;
		oldest = m->open != 0 && m->number < oldest ? m->number : oldest;
		first = m->open == 0 && m->mark != 0 && m->mark < first ? m->mark : first;
	}
	return (d->open == open && d->bookmarks == marks && listed == open + marks &&
	    order_keys_first_number(d->keys) == (open == 0 ? 0 : oldest) && (ready == NULL ? UINT64_MAX : ready->held) == first);
}

START_TEST(marks_and_keys_follow_a_model)
{
	struct deliveries d = { .list = NULL }, copy = { .list = NULL };
	struct model_key model[KEYS] = { { .open = 0 } };
	unsigned seed = 1;
	bool same = true;

	for (uint64_t number = 1; number <= 20000 && same; number++) {
		unsigned key = (unsigned)rand_r(&seed) % KEYS;

		change_key(&d, &model[key], key + 1, number, (unsigned)rand_r(&seed));
		same = agrees(&d, model);
	}
	ck_assert(same && d.room <= 8 * KEYS);
	ck_assert(deliveries_copy(&copy, &d) == RESULT_OK && agrees(&copy, model));
	deliveries_free(&copy);
	deliveries_free(&d);
}
END_TEST

START_TEST(marks_enter_a_long_list_cheaply)
{
	const uint64_t count = 20000;
	struct deliveries d = { .list = NULL };
	uint64_t began = steps_taken(), seq = 0;

	for (uint64_t i = 0; i < count; i++)
		(void)deliveries_add(&d, 2 * i + 1, i + 1, 0);
	for (uint64_t i = 0; i < count; i++)
		deliveries_bookmark(&d, i + 1, 2 * (i * 7919 % count) + 2);
	ck_assert_uint_lt(steps_taken() - began, 10 * count);
	for (struct delivery *e = deliveries_from(&d, 0); e != NULL && e == deliveries_find(&d, seq + 1); seq++)
		e = deliveries_after(&d, e);
	ck_assert(seq == 2 * count && d.room <= 8 * count);
	deliveries_free(&d);
}
END_TEST

START_TEST(a_mark_spreads_only_a_part_of_a_very_long_list)
{
	const uint64_t count = 200000;
	struct deliveries d = { .list = NULL };
	uint64_t seq = 0;

	for (uint64_t i = 0; i < count; i++)
		(void)deliveries_add(&d, 2 * i + 1, i + 1, 0);
	for (uint64_t i = 0; i < count; i++) {
		deliveries_bookmark(&d, i + 1, 2 * ((count / 2 + i * 7919) % count) + 2);
		if (i == 0)
			ck_assert_uint_lt(d.end - d.first, count + count / 4);
	}
	for (struct delivery *e = deliveries_from(&d, 0); e != NULL && e == deliveries_find(&d, seq + 1); seq++)
		e = deliveries_after(&d, e);
	ck_assert(seq == 2 * count && d.room <= 8 * count);
	deliveries_free(&d);
}
END_TEST

START_TEST(short_names)
{
	char name[NAME_SHORT], other[NAME_SHORT];

	name_hash(STR("$G"), name);
	ck_assert_str_eq(name, "szMpdrwD");
	name_make(name);
	name_make(other);
	ck_assert_uint_eq(strlen(name), 8);
	ck_assert_str_ne(name, other);
}
END_TEST

UNIT_MAIN("js_parts",
    tcase_add_test(tc, dropped_ones_leave_no_trace);
    tcase_add_test(tc, room_is_used_again);
    tcase_add_test(tc, again_in_the_order_of_asking);
    tcase_add_test(tc, a_long_queue_is_sorted_and_searched_in_slices);
    tcase_add_test(tc, given_up_and_repeated_are_counted);
    tcase_add_test(tc, marks_and_keys_follow_a_model);
    tcase_add_test(tc, marks_enter_a_long_list_cheaply);
    tcase_add_test(tc, a_mark_spreads_only_a_part_of_a_very_long_list);
    tcase_add_test(tc, ack_subjects);
    tcase_add_test(tc, short_names);)
