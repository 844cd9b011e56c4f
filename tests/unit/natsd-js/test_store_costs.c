/*
 * What lookups cost, in steps: at ten times the data that they do not return, at most 2.5 times as many.
 */
#include "config.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/subject/subject.h"
#include "tests/unit/natsd-js/slice_rig.h"
#include "tests/unit/unit.h"

#define GROUPS 20u
#define SMALL 4000u /* messages */
#define BLOCK_BYTES (64u << 10)

static struct slice_rig rig;

/* Message i has the subject S.<i % GROUPS>.<i / GROUPS % members>. */
static void
fill(int place, unsigned messages, unsigned members)
{
	char subject[32];

	slice_rig_begin(&rig, (enum sums_place)place, BLOCK_BYTES);
	rig.options.subject_cache = 4u << 20;
	slice_rig_reopen(&rig);
	for (unsigned i = 0; i < messages; i++) {
		(void)snprintf(subject, sizeof(subject), "S.%u.%u", i % GROUPS, i / GROUPS % members);
		(void)slice_rig_append(&rig, (struct store_message){ .subject = str_of(subject) });
	}
	slice_rig_settle(&rig);
	slice_rig_reopen(&rig);
}

static uint64_t
count_with(struct stream_filter *f, uint64_t from, uint64_t expected)
{
	uint64_t before = steps_taken();
	struct filter_state st;

	ck_assert(stream_filtered(f, from, &st, NULL) == RESULT_OK);
	ck_assert_uint_eq(st.messages, expected);
	return (steps_taken() - before);
}

static uint64_t
count(const struct str *subjects, unsigned n, uint64_t from, uint64_t expected)
{
	struct stream_filter *f = stream_filter_new(rig.stream, filters_parse(subjects, n));
	uint64_t steps = count_with(f, from, expected);

	stream_filter_free(f);
	return (steps);
}

static void
compare(const char *what, uint64_t small, uint64_t large)
{
	printf("%-32s %8" PRIu64 " %8" PRIu64 "\n", what, small, large);
	if (2 * large > 5 * small + 20)
		ck_abort_msg("%s: %" PRIu64 " steps, then %" PRIu64, what, small, large);
}

enum { COVERING, RESUMED, NEAR_END, FOLLOWER, RANGE, BACKLOG_COSTS };

static void
backlog_costs(int place, unsigned messages, uint64_t *steps)
{
	struct stream_filter *f;
	uint64_t n, half = messages / 2;

	fill(place, messages, 10);
	steps[COVERING] = count(&STR("S.*.*"), 1, half + 1, half);
	steps[RESUMED] = count(&STR("S.17.*"), 1, 101, (messages - 100) / GROUPS);
	steps[NEAR_END] = count(&STR("S.17.*"), 1, messages - 99, 100 / GROUPS);
	f = stream_filter_new(rig.stream, filters_parse(&STR("S.17.*"), 1));
	n = count_with(f, half + 1, half / GROUPS);
	/* By blocks and subjects: far less than a step for each message that was counted. */
	if (messages > SMALL && place != SUMS_SEALED)
		ck_assert_uint_lt(n, half / 3);
	steps[FOLLOWER] = count_with(f, half + 21, half / GROUPS - 1);
	stream_filter_free(f);
	steps[RANGE] = steps_taken();
	ck_assert(stream_count_range(rig.stream, 7, messages - 4, &n, NULL) == RESULT_OK);
	steps[RANGE] = steps_taken() - steps[RANGE];
	ck_assert_uint_eq(n, messages - 10);
	slice_rig_end(&rig);
}

START_TEST(a_count_does_not_cost_by_the_backlog)
{
	static const char *const names[BACKLOG_COSTS] = { "a filter that covers all", "resumed",
		"near the end", "a little further", "a range" };
	uint64_t small[BACKLOG_COSTS], large[BACKLOG_COSTS];

	backlog_costs(_i, SMALL, small);
	backlog_costs(_i, 10 * SMALL, large);
	for (unsigned i = 0; i < BACKLOG_COSTS; i++)
		compare(names[i], small[i], large[i]);
	ck_assert_uint_lt(large[COVERING], 20);
}
END_TEST

static uint64_t
early_wildcard_cost(int place, unsigned members)
{
	uint64_t steps;

	fill(place, GROUPS * members, members);
	steps = count(&STR("*.*.17"), 1, 0, GROUPS);
	slice_rig_end(&rig);
	return (steps);
}

START_TEST(an_early_wildcard_does_not_visit_every_subject)
{
	uint64_t small = early_wildcard_cost(_i, 100);

	compare("*.*.17", small, early_wildcard_cost(_i, 1000));
}
END_TEST

/* The first ones match nine groups, and the others nothing. */
static uint64_t
filters_cost(unsigned n)
{
	static char texts[1000][24];
	struct str subjects[1000];

	for (unsigned i = 0; i < n; i++) {
		if (i < GROUPS - 1)
			(void)snprintf(texts[i], sizeof(texts[i]), "S.%u.*", i % 9);
		else
			(void)snprintf(texts[i], sizeof(texts[i]), "*.*.none%u", i);
		subjects[i] = str_of(texts[i]);
	}
	return (count(subjects, n, 0, 2 * 9 * 500));
}

START_TEST(a_thousand_filters_cost_about_what_ten_do)
{
	uint64_t few;

	fill(_i, 2 * GROUPS * 500, 500);
	few = filters_cost(10);
	compare("10 and 1,000 filters", few, filters_cost(1000));
	slice_rig_end(&rig);
}
END_TEST

/* Two subjects with the same stored hash. */
static void
find_twins(char a[16], char b[16])
{
	enum { SLOTS = 1 << 20 };
	uint32_t *seen = calloc(SLOTS, sizeof(*seen));

	ck_assert_ptr_nonnull(seen);
	for (uint32_t i = 1;; i++) {
		uint32_t hash, *slot;

		(void)snprintf(a, 16, "t.%u", i);
		hash = (uint32_t)subject_hash(str_of(a));
		slot = &seen[hash % SLOTS];
		(void)snprintf(b, 16, "t.%u", *slot);
		if (*slot != 0 && (uint32_t)subject_hash(str_of(b)) == hash)
			break;
		*slot = i;
	}
	free(seen);
}

/* In some blocks they are mixed, and others have only one of them. */
START_TEST(subjects_with_one_hash_are_told_apart)
{
	char twins[2][16];

	find_twins(twins[0], twins[1]);
	slice_rig_begin(&rig, SUMS_IN_MEMORY, 8u << 10);
	for (unsigned i = 0; i < 4000; i++)
		(void)slice_rig_append(&rig, (struct store_message){
		    .subject = str_of(twins[i < 3000 ? i / 500 % 2 : i % 2]) });
	slice_rig_settle(&rig);
	(void)count(&(struct str){ twins[0], strlen(twins[0]) }, 1, 1251, 1250);
	(void)count(&(struct str){ twins[0], strlen(twins[0]) }, 1, 2251, 750);
	slice_rig_end(&rig);
}
END_TEST

/* The pattern of the stream's subjects is stored, and has to grow with them. */
START_TEST(a_filter_covers_only_what_it_matches)
{
	static const char *const subjects[] = { "a.b.c", "a.b.d", "a.*.d", "a.x.d", "a.b", "b", "b.>" };
	static const char *const filters[] = { "a.b.c", "a.b.*", "a.*.*", "a.>", "*.*", "*.>", ">" };

	slice_rig_begin(&rig, SUMS_IN_INDEX, 4096);
	for (unsigned i = 0; i < 7; i++) {
		(void)slice_rig_append(&rig, (struct store_message){ .subject = str_of(subjects[i]) });
		if (i % 2 == 1)
			slice_rig_reopen(&rig);
		for (unsigned k = 0; k < 7; k++) {
			struct str filter = str_of(filters[k]);
			unsigned expected = 0;

			for (unsigned n = 0; n <= i; n++)
				expected += subject_matches(str_of(subjects[n]), filter);
			(void)count(&filter, 1, 0, expected);
		}
	}
	slice_rig_end(&rig);
}
END_TEST

UNIT_MAIN("store_costs",
    tcase_add_loop_test(tc, a_count_does_not_cost_by_the_backlog, 0, SUMS_PLACES);
    tcase_add_loop_test(tc, an_early_wildcard_does_not_visit_every_subject, 0, SUMS_PLACES);
    tcase_add_loop_test(tc, a_thousand_filters_cost_about_what_ten_do, 0, SUMS_PLACES);
    tcase_add_test(tc, subjects_with_one_hash_are_told_apart);
    tcase_add_test(tc, a_filter_covers_only_what_it_matches);)
