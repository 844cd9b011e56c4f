/*
 * The parts that bound the work and the waiting of natsd-js, against simple models.
 */
#include "config.h"

#include <signal.h>
#include <sys/mman.h>

#include "common/base/killpoint.h"
#include "common/base/name_list.h"
#include "common/base/steps.h"
#include "common/hub/hub_priv.h"
#include "common/hub/spill.h"
#include "common/subject/subject.h"
#include "natsd-js/api/overlap.h"
#include "natsd-js/dispatch/commit_share.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

/* ---- steps ---- */

START_TEST(an_item_gets_a_whole_slice)
{
	uint64_t phase;

	steps_begin_turn(1000);
	steps_take(999);
	phase = steps_begin_item();
	steps_take(999);
	ck_assert(!steps_spent());
	steps_end_item(phase);
	ck_assert(steps_spent());
	steps_end_turn();
	ck_assert(!steps_spent());
}
END_TEST

START_TEST(a_loop_without_slices_aborts_a_test_build)
{
	steps_begin_turn(1000);
	for (unsigned i = 0; i <= 1000 * STEPS_TURN_SLICES; i++)
		steps_take(1);
}
END_TEST

/* ---- spill ---- */

#define SPILL_BYTES ((size_t)1 << 20)
#define FRAMES 300u
#define FRAME_MAX 20000u

struct kept {
	uint32_t handle;
	unsigned number;
};

static struct str
frame_of(unsigned number)
{
	static char bytes[FRAME_MAX];
	size_t n = 1 + (number % 4 == 0 ? number * 7919u % FRAME_MAX : number % (2 * SPILL_CHUNK_BYTES));

	for (size_t i = 0; i < n; i++)
		bytes[i] = (char)(number + i % 251);
	return ((struct str){ bytes, n });
}

static void
restart_and_compare(struct spill *s, void *memory, const struct kept *kept, unsigned count)
{
	struct buf found = BUF_INIT(SPILL_BYTES), frame = BUF_INIT(FRAME_MAX);

	*s = (struct spill){ .chunks = NULL };
	ck_assert_int_eq(spill_attach(s, memory, SPILL_BYTES, &found), 0);
	ck_assert_uint_eq(found.len, count * sizeof(uint32_t));
	for (unsigned i = 0; i < count; i++) {
		frame.len = 0;
		ck_assert_mem_eq(found.data + i * sizeof(uint32_t), &kept[i].handle, sizeof(uint32_t));
		ck_assert_uint_eq(spill_head(s, kept[i].handle)->at, kept[i].number);
		ck_assert_int_eq(spill_read(s, kept[i].handle, &frame), 0);
		ck_assert(str_eq(buf_str(&frame), frame_of(kept[i].number)));
	}
	buf_free(&found);
	buf_free(&frame);
}

START_TEST(spilled_frames_survive_a_restart_in_order)
{
	void *memory = mmap(NULL, SPILL_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANON, -1, 0);
	struct seed seed = seed_start("spill");
	struct kept kept[FRAMES] = { { 0, 0 } };
	unsigned count = 0, refused = 0;
	struct spill s;

	ck_assert_ptr_ne(memory, MAP_FAILED);
	restart_and_compare(&s, memory, kept, 0);
	for (unsigned n = 0; n < 8000 || count > 0; n++) {
		unsigned step = seed_below(&seed, 200);

		if (step == 0) {
			restart_and_compare(&s, memory, kept, count);
		} else if (step < 130 && n < 8000 && count < FRAMES) {
			unsigned number = n < 4000 ? n : 4 * n;

			kept[count] = (struct kept){ spill_add(&s, &(struct spill_head){ .at = number }, frame_of(number)), number };
			refused += kept[count].handle == 0;
			count += kept[count].handle != 0;
		} else if (count > 0) {
			unsigned i = seed_below(&seed, count--);

			spill_remove(&s, kept[i].handle);
			memmove(&kept[i], &kept[i + 1], (count - i) * sizeof(*kept));
			spill_trim(&s);
		}
	}
	ck_assert_uint_gt(refused, 0);
	ck_assert_uint_eq(spill_used_bytes(&s), 0);
}
END_TEST

/* ---- overlap ---- */

#define SUBJECTS 8u

static struct str
random_subject(struct seed *seed, char text[8])
{
	size_t tokens = 1 + seed_below(seed, 4);

	for (size_t i = 0; i < tokens; i++) {
		text[2 * i] = "abcdef*>"[seed_below(seed, i + 1 == tokens && i > 0 ? 8 : 7)];
		text[2 * i + 1] = '.';
	}
	return ((struct str){ text, 2 * tokens - 1 });
}

static unsigned
first_pair(const struct str *s, enum overlap_rule rule)
{
	for (unsigned i = 0; i < SUBJECTS; i++)
		for (unsigned k = 0; k < SUBJECTS; k++)
			if (rule == OVERLAP_COLLIDE ? k > i && subject_collide(s[i], s[k]) :
						      k != i && subject_subset(s[i], s[k]))
				return (i * SUBJECTS + k);
	return (0);
}

START_TEST(overlaps_are_those_of_a_pairwise_comparison)
{
	struct seed seed = seed_start("overlap");
	struct str subjects[SUBJECTS];
	char texts[SUBJECTS][8];

	for (unsigned round = 0; round < 3000; round++) {
		enum overlap_rule rule = round % 2 == 0 ? OVERLAP_COLLIDE : OVERLAP_SUBSET;
		unsigned first = 0, other = 0;
		enum overlap_result result;

		for (unsigned i = 0; i < SUBJECTS; i++)
			subjects[i] = random_subject(&seed, texts[i]);
		result = overlap_first(subjects, SUBJECTS, rule, &first, &other);
		ck_assert_int_ne(result, OVERLAP_GAVE_UP);
		ck_assert_uint_eq(result == OVERLAP_FOUND ? first * SUBJECTS + other : 0, first_pair(subjects, rule));
	}
}
END_TEST

/* ---- name_walk ---- */

static const struct name_list *
children(void *item, unsigned depth)
{
	return (depth == 1 ? item : NULL);
}

static void
expect_next(struct name_walk *w, const struct name_list *top, unsigned depth, const void *item)
{
	ck_assert(name_walk_next(w, top, children));
	ck_assert_uint_eq(w->depth, depth);
	ck_assert_ptr_eq(w->item[depth - 1], item);
}

START_TEST(a_walk_keeps_its_place_while_the_lists_change)
{
	struct name_list top = { .count = 0 }, a = top, b = top, c = top;
	struct name_walk w = { .depth = 0 };
	int x, y, z;

	ck_assert_int_eq(name_list_add(&top, STR("a"), &a) | name_list_add(&top, STR("b"), &b), 0);
	ck_assert_int_eq(name_list_add(&a, STR("x"), &x) | name_list_add(&b, STR("y"), &y), 0);
	expect_next(&w, &top, 1, &a);
	expect_next(&w, &top, 2, &x);
	name_list_remove(&a, STR("x"));
	ck_assert_int_eq(name_list_add(&a, STR("w"), &y) | name_list_add(&a, STR("z"), &z), 0);
	expect_next(&w, &top, 2, &z);
	name_list_remove(&top, STR("a"));
	ck_assert_int_eq(name_list_add(&top, STR("c"), &c), 0);
	expect_next(&w, &top, 1, &b);
	name_walk_skip(&w);
	expect_next(&w, &top, 1, &c);
	ck_assert(!name_walk_next(&w, &top, children));
	name_list_free(&top);
	name_list_free(&a);
	name_list_free(&b);
}
END_TEST

START_TEST(a_walk_that_keeps_to_a_name_passes_over_the_other_siblings)
{
	static const char *const wanted[] = { "a", "b", "cc", "d", "f", "g" };
	struct name_list top = { .count = 0 }, first = top, second = top;
	struct name_walk w = { .depth = 0 };
	struct str name = str_of(wanted[_i]);
	unsigned parents = 0, visited = 0, found = 0;
	int item;

	ck_assert_int_eq(name_list_add(&top, STR("1"), &first) | name_list_add(&top, STR("2"), &second), 0);
	for (const char *p = "bcdef"; *p != '\0'; p++)
		ck_assert_int_eq(name_list_add(&first, (struct str){ p, 1 }, &item), 0);
	while (name_walk_next(&w, &top, children)) {
		if (w.depth == 1) {
			parents++;
			continue;
		}
		visited++;
		found += name_walk_keep_to(&w, name);
		name_walk_skip(&w);
	}
	ck_assert_uint_eq(parents, 2);
	ck_assert_uint_le(visited, 3);
	ck_assert_uint_eq(found, name_list_find(&first, name) != NULL);
	name_list_free(&top);
	name_list_free(&first);
}
END_TEST

/* ---- shares of a commit ---- */

START_TEST(a_busy_account_waits_until_its_share_is_durable)
{
	static struct options options;
	static struct hub hub;
	static struct jetstream js = { .options = &options, .hub = &hub, .now = NS_PER_S };
	static struct lane lane = { .first = &lane, .threaded = true, .open = 1 };
	static struct js_account accounts[] = { { .js = &js, .id = 1 }, { .js = &js, .id = 2 } };
	static struct js_stream streams[] = { { .account = &accounts[0] }, { .account = &accounts[1] } };
	struct request light = { .js = &js, .lane = &lane, .stream = &streams[0] };
	struct request busy = { .js = &js, .lane = &lane, .stream = &streams[1], .msg.payload.n = 1u << 20 };

	for (unsigned round = 0; round < 3; round++) {
		ck_assert(!share_is_spent(&light) && !share_is_spent(&busy));
		share_count(&light);
		share_count(&busy);
		ck_assert(share_is_spent(&busy));
		lane.in_flight.number = lane.open++;
		ck_assert(!share_is_spent(&light) && share_is_spent(&busy));
		share_count(&light);
		lane.in_flight.number = lane.open++; /* the commit of the light account alone holds nobody up */
	}
}
END_TEST

/* ---- syncs on the hub's thread ---- */

static void
sync_quickly(void *hub)
{
	((struct hub *)hub)->deputy.offered_at.ns = INT64_MAX / 2; /* no time passes, however long this test is descheduled */
}

static void
sync_slowly(void *hub)
{
	struct hub *h = hub;

	h->deputy.offered_at.ns -= 2 * NS_PER_MS;
	h->taken++; /* input has come meanwhile */
}

/* How many of so many syncs, which follow each other closely, the hub makes itself. */
static unsigned
adopted(struct hub *h, void (*sync)(void *), unsigned count)
{
	unsigned n = 0;

	while (count-- > 0) {
		sync_quickly(h);
		n += hub_adopt(h, sync, h) && hub_run_adopted(h);
	}
	return (n);
}

START_TEST(only_a_run_of_slow_syncs_ends_the_adopting)
{
	static const struct hub_role role = { .disk_bound = true };
	static struct hub h = { .role = &role, .deputy = { .may_adopt = true, .started = true, .turns = PTHREAD_MUTEX_INITIALIZER } };

	pthread_mutex_lock(&h.deputy.turns);
	ck_assert_uint_eq(adopted(&h, sync_quickly, 15), 0);
	ck_assert_uint_eq(adopted(&h, sync_quickly, 50), 50);
	ck_assert_uint_eq(adopted(&h, sync_slowly, 3), 3);
	ck_assert_uint_eq(adopted(&h, sync_quickly, 50), 50);
	ck_assert_uint_eq(adopted(&h, sync_slowly, 10), 4);
	pthread_mutex_unlock(&h.deputy.turns);
}
END_TEST

UNIT_MAIN("containment",
    tcase_add_test(tc, an_item_gets_a_whole_slice);
    tcase_add_test_raise_signal(tc, a_loop_without_slices_aborts_a_test_build, KILLPOINT_BUILD ? SIGABRT : 0);
    tcase_add_test(tc, a_busy_account_waits_until_its_share_is_durable);
    tcase_add_test(tc, only_a_run_of_slow_syncs_ends_the_adopting);
    tcase_add_test(tc, spilled_frames_survive_a_restart_in_order);
    tcase_add_test(tc, overlaps_are_those_of_a_pairwise_comparison);
    tcase_add_test(tc, a_walk_keeps_its_place_while_the_lists_change);
    tcase_add_loop_test(tc, a_walk_that_keeps_to_a_name_passes_over_the_other_siblings, 0, 6);)
