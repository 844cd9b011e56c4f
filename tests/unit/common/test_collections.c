/*
 * The filter tree, the tree, the id table, the histogram and the sort, against linear searches.
 */
#include "config.h"

#include "common/base/array.h"
#include "common/base/histogram.h"
#include "common/base/id_table.h"
#include "common/base/sort.h"
#include "common/base/steps.h"
#include "common/base/tree.h"
#include "common/subject/filter_tree.h"
#include "common/subject/subject.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define ITEMS 64u
#define STEM 30u /* tokens; the tree compares what follows the 32nd as text */
#define TEXT_BYTES (2 * (STEM + 4))
#define ROUNDS 5000u

struct item {
	struct filter_entry *entry;
	char filter[TEXT_BYTES];
	unsigned visits;
};

static struct str
random_subject(struct seed *seed, bool wildcards, char text[TEXT_BYTES])
{
	size_t stem = seed_below(seed, 2) == 0 ? 0 : STEM, tokens = stem + 1 + seed_below(seed, 4);

	for (size_t i = 0; i < tokens; i++) {
		text[2 * i] = "abc*>"[i < stem ? 0 :
		    seed_below(seed, !wildcards ? 3 : i + 1 < tokens ? 4 : 5)];
		text[2 * i + 1] = i + 1 < tokens ? '.' : '\0';
	}
	return (str_of(text));
}

static bool
count_visit(void *arg, void *item)
{
	(void)arg;
	((struct item *)item)->visits++;
	return (true);
}

START_TEST(filters_are_found_once)
{
	struct seed seed = seed_start("filter_tree");
	struct filter_tree tree = { .root = NULL };
	static struct item items[ITEMS];
	char text[TEXT_BYTES];

	for (unsigned round = 0; round < ROUNDS; round++) {
		struct item *it = &items[seed_below(&seed, ITEMS)];
		struct str wanted = random_subject(&seed, round % 2, text);

		if (it->entry != NULL)
			filter_tree_remove(&tree, &it->entry);
		else
			ck_assert_int_eq(filter_tree_add(&tree, random_subject(&seed, true, it->filter),
			    it, &it->entry), 0);
		(round % 2 ? filter_tree_overlap : filter_tree_match)(&tree, wanted, count_visit, NULL);
		for (it = items; it < items + ITEMS; it->visits = 0, it++)
			if (it->visits != (it->entry != NULL && subject_collide(wanted, str_of(it->filter))))
				ck_abort_msg("%s finds %s %u times", text, it->filter, it->visits);
	}
	for (unsigned i = 0; i < ITEMS; i++)
		filter_tree_remove(&tree, &items[i].entry);
	ck_assert_ptr_null(tree.root);
}
END_TEST

START_TEST(ids_survive_the_removal_of_others)
{
	struct seed seed = seed_start("id_table");
	struct id_table table = { .count = 0 };
	uint64_t ids[ITEMS];
	bool there[ITEMS] = { false };

	for (unsigned i = 0; i < ITEMS; i++)
		ids[i] = i == 0 ? 0 : seed_next(&seed);
	for (unsigned round = 0; round < ROUNDS; round++) {
		unsigned i = seed_below(&seed, ITEMS);

		there[i] = !there[i];
		if (there[i])
			ck_assert_int_eq(id_table_put(&table, ids[i], &ids[i]), 0);
		else
			id_table_remove(&table, ids[i]);
		for (i = 0; i < ITEMS; i++)
			if (id_table_get(&table, ids[i]) != (there[i] ? &ids[i] : NULL))
				ck_abort_msg("id %u in round %u", i, round);
	}
	id_table_free(&table);
}
END_TEST

START_TEST(percentiles_are_close)
{
	static struct histogram h;

	ck_assert_int_eq(histogram_percentile(&h, 50), 0);
	for (int64_t us = 1; us <= 10000; us++)
		histogram_add(&h, us * 1000);
	for (unsigned percent = 1; percent <= 100; percent++)
		ck_assert_double_eq_tol((double)histogram_percentile(&h, percent) / percent, 1e5, 6.3e3);
	histogram_add(&h, INT64_MAX);
	ck_assert_int_gt(histogram_percentile(&h, 100), INT64_MAX / 10 * 9);
}
END_TEST

static struct tree_node nodes[1000]; /* the key of each is its index */

static int
by_index(const void *key, const struct tree_node *node)
{
	return ((int)(*(const ptrdiff_t *)key - (node - nodes)));
}

static size_t
height(const struct tree_node *n)
{
	size_t low = n == NULL ? 0 : height(n->child[0]), high = n == NULL ? 0 : height(n->child[1]);

	return (n == NULL ? 0 : 1 + (low > high ? low : high));
}

START_TEST(a_tree_stays_ordered_and_shallow)
{
	struct seed seed = seed_start("tree");
	struct tree t = { .root = NULL };
	bool there[1000] = { false };

	for (unsigned round = 0; round < ROUNDS; round++) {
		ptrdiff_t key = round < 1000 ? round : seed_below(&seed, 1000);
		size_t below = 0;

		if (there[key])
			tree_remove(&t, &key, by_index);
		else
			tree_add(&t, &nodes[key], &key, by_index);
		there[key] = !there[key];
		for (ptrdiff_t i = 0; i < key; i++)
			below += there[i];
		ck_assert_ptr_eq(tree_find(&t, &key, by_index), there[key] ? &nodes[key] : NULL);
		ck_assert_uint_eq(tree_rank(&t, &key, by_index, true), below + there[key]);
		ck_assert((tree_at(&t, below) == &nodes[key]) == there[key]);
		ck_assert_uint_le(height(t.root), 24);
	}
}
END_TEST

static int
by_value(const void *a, const void *b)
{
	return (*(const uint16_t *)a - *(const uint16_t *)b);
}

START_TEST(a_sort_takes_turns)
{
	static const size_t counts[] = { 0, 1, 2, 50, 51, 52, 3000 };
	static uint16_t sliced[3000], whole[3000];
	struct seed seed = seed_start("sort");
	size_t count = counts[_i];

	for (size_t i = 0; i < count; i++)
		sliced[i] = whole[i] = (uint16_t)seed_below(&seed, 1000);
	qsort(whole, count, sizeof(*whole), by_value);
	for (struct sorting s = { .at = 0 }; s.stage != SORT_DONE; steps_end_turn()) {
		uint64_t before = steps_taken();

		steps_begin_turn(STEPS_SLICE_MIN);
		(void)sort_slice(&s, sliced, count, sizeof(*sliced), by_value);
		ck_assert_uint_le(steps_taken() - before, (uint64_t)2 * STEPS_SLICE_MIN);
	}
	ck_assert_mem_eq(sliced, whole, count * sizeof(*whole));
}
END_TEST

/* The inverse of the table's multiplier makes ids that all belong to its first part. */
static uint64_t
id_of(uint64_t i, bool crowded)
{
	return (crowded ? (i << 32) * UINT64_C(0xf1de83e19937733d) : i / 2);
}

static bool
is_same(const void *item, const void *key)
{
	return (item == key);
}

START_TEST(a_walk_that_removes_misses_no_item_of_a_large_table)
{
	static bool seen[30000];
	size_t count = _i ? 8000 : sizeof(seen);
	struct id_table t = { .count = 0 };
	bool *item;

	memset(seen, 0, sizeof(seen));
	for (size_t i = 0; i < count; i++)
		if (id_table_add(&t, id_of(i, _i), &seen[i]) != 0)
			ck_abort_msg("item %zu is refused", i);
	ck_assert(t.depth > 0 && t.depth <= 6);
	for (size_t at = 0; (item = id_table_next(&t, &at)) != NULL; *item = true)
		if ((item - seen) % 4 == 0) {
			id_table_remove_item(&t, id_of((size_t)(item - seen), _i), item);
			at--;
		}
	ck_assert_uint_eq(t.count, count / 4 * 3);
	for (size_t i = 0; i < count; i++)
		if (!seen[i] || (id_table_match(&t, id_of(i, _i), &seen[i], is_same) == NULL) != (i % 4 == 0))
			ck_abort_msg("item %zu is missed or misplaced", i);
	id_table_free(&t);
}
END_TEST

START_TEST(an_array_keeps_its_elements_and_refuses_an_overflow)
{
	uint64_t *at = NULL;
	uint32_t room = 0;

	for (uint32_t i = 0; i < 100; i++) {
		ck_assert_int_eq(ARRAY_RESERVE_ZEROED(at, room, i + 1), 0);
		at[i] += i;
	}
	ck_assert_int_eq(ARRAY_RESERVE(at, room, UINT32_MAX - 1), -1);
	ck_assert_uint_eq(room, 128);
	for (uint32_t i = 0; i < room; i++)
		ck_assert_uint_eq(at[i], i < 100 ? i : 0);
	free(at);
}
END_TEST

UNIT_MAIN("collections",
    tcase_add_test(tc, an_array_keeps_its_elements_and_refuses_an_overflow);
    tcase_add_loop_test(tc, a_walk_that_removes_misses_no_item_of_a_large_table, 0, 2);
    tcase_add_loop_test(tc, a_sort_takes_turns, 0, 7);
    tcase_add_test(tc, a_tree_stays_ordered_and_shallow);
    tcase_add_test(tc, filters_are_found_once);
    tcase_add_test(tc, ids_survive_the_removal_of_others);
    tcase_add_test(tc, percentiles_are_close);)
