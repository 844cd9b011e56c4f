/*
 * Sliced calls, each in turns of the smallest size, while the stream changes between the turns.  Their
 * answers are compared with a model as it is when they come.
 */
#include "config.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/subject/subject.h"
#include "natsd-js/store/change/small.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/find/filter.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/subject/stream_sums.h"
#include "tests/unit/natsd-js/slice_rig.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define SUBJECTS 900u
#define SEQS 60000u
#define GONE UINT16_MAX
#define PARTS_MAX 40u
#define TURNS_MAX 20000u

static struct slice_rig rig;
static struct seed seed;
static char names[SUBJECTS][48];
static uint16_t model[SEQS]; /* the subject of each sequence */
static uint64_t last;

struct question {
	struct stream_filter *filter;
	char parts[PARTS_MAX][48];
	bool matches[SUBJECTS];
};

/* ---- the stream and its model ---- */

static void
note_removal(void *arg, uint64_t first, uint64_t upto, struct str subject, enum removal why)
{
	(void)arg;
	(void)subject;
	(void)why;
	for (uint64_t seq = first; seq <= upto; seq++)
		model[seq] = GONE;
}

static void
append(unsigned subject)
{
	last = slice_rig_append(&rig, (struct store_message){ .subject = str_of(names[subject]) });
	model[last] = (uint16_t)subject;
}

static void
append_any(void)
{
	append(seed_below(&seed, seed_below(&seed, 2) == 0 ? 5 : SUBJECTS));
}

static void
begin(int place, unsigned messages)
{
	static const char *const forms[] = { "s.%u.%u", "s.%u.%u", "s.%u.%u", "s.%u-%u", "t.%u.%u.x",
		"s.%u.a.b.c.d.e.f.g.h.i.j.k.l.%u" };

	seed = seed_start("slices");
	for (unsigned i = 0; i < SUBJECTS; i++) {
		const char *form = forms[i / 150];
		const char *second = strrchr(form, '%');

		(void)snprintf(names[i], sizeof(names[i]), "%.2s%u%.*s%u%s", form, i % 7,
		    (int)(second - form - 4), form + 4, i / 7, second + 2);
	}
	slice_rig_begin(&rig, (enum sums_place)place, (4u << 10) << 2 * seed_below(&seed, 4));
	stream_tell(rig.stream, note_removal, NULL);
	for (last = 0; last < messages;)
		append_any();
	slice_rig_settle(&rig);
}

static void
remove_near(uint64_t seq)
{
	while (seq > 0 && seq <= last && is_unfinished(stream_remove(rig.stream, seq, NULL)))
		slice_rig_settle(&rig);
}

/* What other clients do between two turns; `rare` changes make unfinished calls begin again. */
static void
disturb(bool rare)
{
	unsigned chance = seed_below(&seed, 2000);
	uint64_t purged;

	if (chance < 500 && last + 1 < SEQS)
		append_any();
	else if (chance < 600)
		remove_near(seed_below(&seed, (unsigned)last + 1));
	else if (chance < 700)
		remove_near(stream_first_seq(rig.stream));
	else if (chance < 800)
		remove_near(last - seed_below(&seed, 3));
	else if (chance < 820)
		(void)stream_purge_filter(rig.stream, filter_parse(str_of(names[seed_below(&seed, SUBJECTS - 5) + 5])),
		    0, 0, &purged, NULL);
	else if (chance < 830)
		slice_rig_settle(&rig);
	else if (chance == 830 && rare && stream_truncate(rig.stream, last - 5, NULL) == RESULT_OK)
		last -= 5;
}

/* true: the call has to be repeated. */
static bool
again(enum result result, unsigned *turns)
{
	if (!is_unfinished(result))
		return (false);
	if (++*turns == TURNS_MAX)
		ck_abort_msg("it does not end");
	disturb(true);
	return (true);
}

static void
random_part(char *text, size_t room)
{
	struct subject_iter tokens = subject_iter(str_of(names[seed_below(&seed, SUBJECTS)]));
	unsigned wild = seed_below(&seed, 4);
	struct str token;
	size_t n = 0;

	while (subject_next(&tokens, &token)) {
		unsigned chance = seed_below(&seed, 12);

		if (chance < 2 * wild)
			token = chance == 0 ? STR(">") : STR("*");
		n += (size_t)snprintf(text + n, room - n, "%s" STR_FMT, n > 0 ? "." : "", STR_ARG(token));
		if (str_eq(token, STR(">")))
			break;
	}
}

static void
ask(struct question *q)
{
	unsigned n = seed_below(&seed, 3) > 0 ? 1 : 1 + seed_below(&seed, PARTS_MAX) / (1 + seed_below(&seed, 8));
	struct str parts[PARTS_MAX];

	memset(q->matches, 0, sizeof(q->matches));
	for (unsigned i = 0; i < n; i++) {
		random_part(q->parts[i], sizeof(q->parts[i]));
		parts[i] = str_of(seed_below(&seed, 8) == 0 ? names[seed_below(&seed, 5)] : q->parts[i]);
		for (unsigned k = 0; k < SUBJECTS; k++)
			q->matches[k] |= subject_matches(str_of(names[k]), parts[i]);
	}
	q->filter = stream_filter_new(rig.stream, filters_parse(parts, n));
	ck_assert_ptr_nonnull(q->filter);
}

static bool
is_match(const struct question *q, uint64_t seq)
{
	return (seq > 0 && model[seq] != GONE && q->matches[model[seq]]);
}

static struct filter_state
expected(const struct question *q, uint64_t from)
{
	struct filter_state st = { .messages = 0 };

	for (uint64_t seq = from; seq <= last; seq++) {
		if (!is_match(q, seq))
			continue;
		st.first_seq = st.messages++ == 0 ? seq : st.first_seq;
		st.last_seq = seq;
	}
	return (st);
}

/* ---- looking up ---- */

/* true: it is unfinished. */
static bool
next_slice(const struct question *q, uint64_t from)
{
	struct store_message m = { .seq = 0 };
	enum result result;

	IN_TURN(result, stream_next(q->filter, from, &m, NULL));
	if (is_unfinished(result))
		return (true);
	ck_assert(result == RESULT_OK || result == RESULT_NONE);
	ck_assert_uint_eq(m.seq, expected(q, from).first_seq);
	return (false);
}

/* With a search on the same filter between its slices, and a start that may move. */
static uint64_t
check_count(const struct question *q, uint64_t from)
{
	uint64_t search = seed_below(&seed, (unsigned)last);
	struct filter_state st, want;
	enum result result;
	unsigned turns = 0;

	do {
		if (seed_below(&seed, 20) == 0)
			from += seed_below(&seed, 3);
		if (seed_below(&seed, 4) == 0 && !next_slice(q, search))
			search = seed_below(&seed, (unsigned)last);
		IN_TURN(result, stream_filtered(q->filter, from, &st, NULL));
	} while (again(result, &turns));
	want = expected(q, from);
	ck_assert(result == RESULT_OK);
	ck_assert_uint_eq(st.messages, want.messages);
	ck_assert_uint_eq(st.first_seq, want.first_seq);
	ck_assert_uint_eq(st.last_seq, want.last_seq);
	return (from);
}

START_TEST(counts_and_searches_are_exact)
{
	struct question q;

	begin(_i, 4000);
	for (unsigned round = 0; round < 60; round++) {
		uint64_t from = round % 4 == 0 ? 0 : seed_below(&seed, (unsigned)last + 2);
		unsigned turns = 0;

		ask(&q);
		for (unsigned i = 0; i < 5; i++) {
			from = check_count(&q, from);
			while (again(next_slice(&q, from) ? RESULT_AGAIN : RESULT_OK, &turns))
				;
			for (unsigned k = seed_below(&seed, 40); k > 0; k--)
				disturb(true);
			from = i == 3 ? from / 2 : from + seed_below(&seed, 200);
		}
		stream_filter_free(q.filter);
	}
	slice_rig_end(&rig);
}
END_TEST

/* Every second round begins with all sums in memory, and a checkpoint gives most of them up in mid-count. */
START_TEST(broad_counts_are_exact_without_rows)
{
	struct question q;

	begin(_i, 8000);
	for (unsigned k = 0; k < SUBJECTS; k++)
		q.matches[k] = names[k][0] == 's';
	for (unsigned round = 0; round < 40; round++) {
		struct filter_state st;
		enum result result;
		unsigned turns = 0;

		rig.store->options.subject_cache = 8u << 20;
		if (round % 2 == 0)
			recount_request(rig.stream);
		ck_assert(stream_sums_ready(rig.stream, NULL) == RESULT_OK);
		slice_rig_settle(&rig);
		rig.store->options.subject_cache = 8u << 10;
		q.filter = stream_filter_new(rig.stream, filters_parse(&STR("s.>"), 1));
		do {
			for (unsigned k = 0; k < 10; k++)
				disturb(false);
			IN_TURN(result, stream_filtered(q.filter, 0, &st, NULL));
			ck_assert_uint_lt(rig.store->find->census_rows, SUBJECTS / 2);
		} while (is_unfinished(result) && ++turns < TURNS_MAX);
		ck_assert_uint_eq(st.messages, expected(&q, 0).messages);
		stream_filter_free(q.filter);
	}
	slice_rig_end(&rig);
}
END_TEST

static bool
is_sweeping(const struct stream_filter *f)
{
	return (f->survey != NULL && f->survey->census.walk != NULL && walk_sweeps(f->survey->census.walk));
}

/* In some rounds the descent has met the removed message, and the sweep has not reached its subject. */
START_TEST(a_sweep_forgets_the_bounds_of_the_descent)
{
	struct question q;
	unsigned removals = 0;

	begin(_i, 8000);
	for (unsigned k = 0; k < SUBJECTS; k++)
		q.matches[k] = names[k][0] == 's';
	for (unsigned round = 0; round < 100; round++) {
		struct filter_state st, want;
		enum result result;

		append(round * (SUBJECTS / 100));
		q.filter = stream_filter_new(rig.stream, filters_parse(&STR("s.>"), 1));
		do {
			if (is_sweeping(q.filter)) {
				remove_near(last);
				removals++;
			}
			IN_TURN(result, stream_filtered(q.filter, 0, &st, NULL));
		} while (is_unfinished(result));
		want = expected(&q, 0);
		ck_assert_uint_eq(st.first_seq, want.first_seq);
		ck_assert_uint_eq(st.last_seq, want.last_seq);
		stream_filter_free(q.filter);
	}
	ck_assert_uint_gt(removals, 0);
	slice_rig_end(&rig);
}
END_TEST

static void
check_lasts(const struct question *q, uint64_t upto)
{
	bool seen[SUBJECTS] = { false };
	struct stream_lasts found;
	enum result result;
	unsigned turns = 0;

	do
		IN_TURN(result, stream_lasts(q->filter, upto, SIZE_MAX, &found, NULL));
	while (again(result, &turns));
	ck_assert(result == RESULT_OK);
	for (uint64_t seq = upto < last ? upto : last; seq > 0; seq--) {
		if (!is_match(q, seq) || seen[model[seq]])
			continue;
		seen[model[seq]] = true;
		if (found.count == 0 || found.seqs[--found.count] != seq)
			ck_abort_msg("%" PRIu64 " is missing", seq);
	}
	ck_assert_uint_eq(found.count, 0);
	free(found.seqs);
}

struct page_seen {
	char previous[48];
	uint64_t messages[SUBJECTS], count;
};

static void
see_row(void *arg, struct str subject, uint64_t messages)
{
	struct page_seen *p = arg;
	unsigned i = 0;

	while (!str_eq(subject, str_of(names[i])))
		i++;
	if (str_cmp(str_of(p->previous), subject) >= 0 || messages != p->messages[i])
		ck_abort_msg("%s is out of order, or its count is wrong", names[i]);
	memcpy(p->previous, names[i], sizeof(p->previous));
	p->count++;
}

static void
check_page(const struct question *q, uint64_t offset)
{
	enum result result;
	uint64_t total, subjects;
	struct page_seen p;
	unsigned turns = 0;

	do {
		p = (struct page_seen){ .count = 0 };
		subjects = 0;
		for (uint64_t seq = 1; seq <= last; seq++)
			if (is_match(q, seq))
				subjects += p.messages[model[seq]]++ == 0;
		IN_TURN(result, stream_subjects_page(q->filter, offset, 50, see_row, &p, &total, NULL));
	} while (again(result, &turns));
	ck_assert(result == RESULT_OK);
	ck_assert_uint_eq(total, subjects);
	subjects = subjects > offset ? subjects - offset : 0;
	ck_assert_uint_eq(p.count, subjects < 50 ? subjects : 50);
}

START_TEST(lasts_and_pages_are_exact)
{
	struct question q;

	begin(_i, 3000);
	for (unsigned round = 0; round < 25; round++) {
		ask(&q);
		check_lasts(&q, round % 2 == 0 ? UINT64_MAX : seed_below(&seed, (unsigned)last));
		check_page(&q, 0);
		disturb(true);
		check_page(&q, 50);
		stream_filter_free(q.filter);
	}
	slice_rig_end(&rig);
}
END_TEST

/* More is appended between two turns than one turn can read. */
START_TEST(writers_do_not_keep_an_answer_away)
{
	struct stream_filter *f;
	struct filter_state st;
	struct store_message m;
	enum result result;
	unsigned turns;

	begin(SUMS_IN_MEMORY, 3000);
	f = stream_filter_new(rig.stream, filters_parse(&STR("*.*.*.none"), 1));
	for (int count = 0; count < 2; count++) {
		for (turns = 0, result = RESULT_AGAIN; is_unfinished(result); turns++) {
			for (unsigned i = 0; i < 150; i++)
				(void)slice_rig_append(&rig, (struct store_message){ .subject = STR("s.0.0") });
			IN_TURN(result, count ? stream_filtered(f, 9, &st, NULL) : stream_next(f, 1, &m, NULL));
			ck_assert_uint_lt(turns, 500);
		}
		ck_assert_uint_gt(turns, 1);
		ck_assert(result == (count ? RESULT_OK : RESULT_NONE));
	}
	stream_filter_free(f);
	slice_rig_end(&rig);
}
END_TEST

START_TEST(a_digest_is_that_of_its_end)
{
	enum result result;
	uint64_t sliced, whole;
	unsigned turns = 0;

	begin(SUMS_IN_MEMORY, 3000);
	do {
		if (turns % 8 == 7 && turns < 40)
			remove_near(100 + turns);
		IN_TURN(result, stream_digest(rig.stream, 5, 900, &sliced, NULL));
		if (is_unfinished(result))
			IN_TURN(whole, stream_digest(rig.stream, 7, 2000, &whole, NULL));
	} while (is_unfinished(result) && ++turns < TURNS_MAX);
	ck_assert_uint_gt(turns, 3);
	ck_assert(stream_digest(rig.stream, 5, 900, &whole, NULL) == RESULT_OK);
	ck_assert_uint_eq(sliced, whole);
	slice_rig_end(&rig);
}
END_TEST

/* ---- removing ---- */

enum bulk { BY_FILTER, KEEP_OF_FILTER, BELOW, KEEP, TRUNCATE, PER_SUBJECT, BY_AGE, BULKS };

static enum result
bulk_slice(enum bulk what)
{
	uint64_t purged;

	switch (what) {
	case BY_FILTER:
	case KEEP_OF_FILTER:
		return (stream_purge_filter(rig.stream, filter_parse(STR("s.*.*")), 0, what == BY_FILTER ? 0 : 10,
		    &purged, NULL));
	case BELOW:
		return (stream_purge_below(rig.stream, 7991, &purged, NULL));
	case KEEP:
		return (stream_purge_keep(rig.stream, 10, &purged, NULL));
	case TRUNCATE:
		return (stream_truncate(rig.stream, 10, NULL));
	case PER_SUBJECT:
		return (stream_enforce(rig.stream, &(struct stream_limits){ .max_per_subject = 1 }, NULL,
		    NULL));
	case BY_AGE:
	case BULKS:
		break;
	}
	return (stream_expire(rig.stream, NS_PER_S, NULL, NULL, NULL));
}

START_TEST(bulk_removals_take_turns)
{
	enum bulk what = (enum bulk)_i;
	struct stream_state before, after;
	uint64_t of_filter = 0, left[BULKS];
	enum result result;
	unsigned turns = 0;

	begin(SUMS_IN_INDEX, 8000);
	stream_state(rig.stream, &before);
	for (uint64_t seq = 1; seq <= last; seq++)
		of_filter += subject_matches(str_of(names[model[seq]]), STR("s.*.*"));
	left[BY_FILTER] = 8000 - of_filter;
	left[KEEP_OF_FILTER] = left[BY_FILTER] + 10;
	left[BELOW] = left[KEEP] = left[TRUNCATE] = 10;
	left[PER_SUBJECT] = before.subjects;
	left[BY_AGE] = 0;
	stream_max_age(rig.stream, what == BY_AGE, NS_PER_S);
	do {
		if (!store_has_room(rig.store, 0))
			slice_rig_settle(&rig);
		IN_TURN(result, bulk_slice(what));
		(void)store_wait(rig.store, NULL);
	} while (is_unfinished(result) && ++turns < TURNS_MAX);
	ck_assert(result == RESULT_OK);
	ck_assert_uint_gt(turns, 20);
	slice_rig_reopen(&rig);
	stream_state(rig.stream, &after);
	ck_assert_uint_eq(after.messages, left[what]);
	slice_rig_end(&rig);
}
END_TEST

static void
check_against_model(void)
{
	struct question q;

	for (unsigned round = 0; round < 10; round++) {
		ask(&q);
		check_page(&q, 0);
		(void)check_count(&q, 0);
		stream_filter_free(q.filter);
	}
}

START_TEST(a_much_lower_limit_costs_by_what_stays)
{
	const struct stream_limits limits = { .max_msgs = 500 };
	bool crashes = _i >= SUMS_PLACES;
	enum result result;
	uint64_t before;

	begin(_i % SUMS_PLACES, 50000);
	before = steps_taken();
	do
		IN_TURN(result, stream_enforce(rig.stream, &limits, NULL, NULL));
	while (is_unfinished(result) && store_wait(rig.store, NULL) == RESULT_OK);
	ck_assert_uint_lt(steps_taken() - before, 25000);
	ck_assert(store_wait(rig.store, NULL) == RESULT_OK);
	if (crashes) {
		store_abandon(rig.store);
		ck_assert_ptr_nonnull(rig.store = store_open(rig.disk, &rig.options, NULL));
	}
	slice_rig_reopen(&rig);
	stream_tell(rig.stream, note_removal, NULL);
	ck_assert_uint_eq(stream_messages(rig.stream), 500);
	ck_assert_uint_eq(stream_first_seq(rig.stream), 49501);
	check_against_model();
	slice_rig_end(&rig);
}
END_TEST

/* Checkpoints, giving up sums and freeing them, all inside turns. */
START_TEST(upkeep_takes_turns)
{
	struct stream_state st;
	uint64_t purged;
	char subject[32];

	slice_rig_begin(&rig, SUMS_IN_INDEX, 1u << 20);
	rig.options.subject_cache = 8u << 20;
	rig.options.write_age_ns = 0;
	slice_rig_reopen(&rig);
	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < 12000; i++) {
			(void)snprintf(subject, sizeof(subject), "k.%u.v", i);
			(void)slice_rig_append(&rig, (struct store_message){ .subject = str_of(subject) });
		}
		for (unsigned turn = 0; turn < 400; turn++) {
			(void)slice_rig_append(&rig, (struct store_message){ .subject = STR("k.11999.v") });
			(void)store_wait(rig.store, NULL);
			steps_begin_turn(STEPS_SLICE_MIN);
			if (round == 0 && turn == 30)
				ck_assert(stream_purge_all(rig.stream, &purged, NULL) == RESULT_OK);
			store_turn(rig.store, mono_now());
			steps_end_turn();
		}
	}
	ck_assert_uint_lt(store_cached_bytes(rig.store), 4096);
	slice_rig_reopen(&rig);
	stream_state(rig.stream, &st);
	ck_assert_uint_eq(st.subjects, 12000);
	ck_assert(stream_last(rig.stream, STR("k.11999.v"), UINT64_MAX, &(struct store_message){ 0 },
	    NULL) == RESULT_OK);
	slice_rig_end(&rig);
}
END_TEST

static void
spoil_first_block(off_t at)
{
	char path[128];
	int fd;

	(void)snprintf(path, sizeof(path), "%s/natsd/streams/%016" PRIx64 "/00000001.blk", rig.dir,
	    stream_uid(rig.stream));
	fd = open(path, O_WRONLY | O_CLOEXEC);
	ck_assert_int_eq(pwrite(fd, "?", 1, at), 1);
	close(fd);
}

START_TEST(the_scrub_goes_on_within_a_block)
{
	struct mono now = mono_now();
	unsigned turns = 0;

	slice_rig_begin(&rig, SUMS_IN_INDEX, 8u << 20);
	for (unsigned i = 0; i < 60000; i++)
		(void)slice_rig_append(&rig, (struct store_message){ .subject = STR("a") });
	rig.options.care_rate = 1u << 30;
	slice_rig_reopen(&rig);
	spoil_first_block(80 + 48 * 50000 + 40); /* the subject of a message */
	for (; stream_lost(rig.stream) == 0 && turns < 20; turns++) {
		now = mono_add_ms(now, 1000);
		steps_begin_turn(STEPS_SLICE_MIN);
		store_turn(rig.store, now);
		steps_end_turn();
	}
	ck_assert_uint_gt(turns, 1);
	ck_assert_uint_eq(stream_lost(rig.stream), 1);
	slice_rig_end(&rig);
}
END_TEST

/* ---- small state ---- */

static bool
see_key(void *arg, struct str key, struct str value)
{
	unsigned *next = arg;
	char want[32];

	(void)value;
	(void)snprintf(want, sizeof(want), "b/%05u", *next);
	if (!str_eq(key, str_of(want)))
		ck_abort_msg("%s is missing", want);
	*next += 2;
	return (true);
}

START_TEST(keys_are_listed_in_order)
{
	struct stream_keys_cursor cursor = { .n = 0 };
	unsigned next = 0, turns = 0;
	enum result result;
	char key[32];

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 4096);
	for (unsigned i = 0; i < 6000; i++) {
		(void)snprintf(key, sizeof(key), "%c/%05u", "abc"[i % 3], i / 3 * 7 % 2000);
		ck_assert(stream_put(rig.stream, str_of(key), STR("v"), NULL) == RESULT_OK);
	}
	for (unsigned i = 1; i < 2000; i += 2) {
		(void)snprintf(key, sizeof(key), "b/%05u", i);
		if (stream_unset(rig.stream, str_of(key), NULL) != RESULT_OK)
			ck_abort();
	}
	do
		IN_TURN(result, stream_keys_from(rig.stream, STR("b/"), &cursor, see_key, &next));
	while (is_unfinished(result) && ++turns < TURNS_MAX);
	ck_assert_uint_gt(turns, 5);
	ck_assert_uint_eq(next, 2000);
	slice_rig_end(&rig);
}
END_TEST

static bool
count_key(void *arg, struct str key, struct str value)
{
	*(unsigned *)arg += str_eq(key, value);
	return (true);
}

/* So many that the checkpoint's thread encodes them, for a whole state file and for a batch of it. */
START_TEST(many_keys_are_written)
{
	unsigned count = 0;
	char key[32];

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 4096);
	for (unsigned i = 0; i < 15000; i++) {
		struct str text = { key, (size_t)snprintf(key, sizeof(key), "k%u", i % 10000) };

		if ((i < 10000 ? stream_put(rig.stream, text, text, NULL) :
		    stream_unset(rig.stream, text, NULL)) != RESULT_OK)
			ck_abort();
		if (i == 9999)
			slice_rig_reopen(&rig);
	}
	slice_rig_reopen(&rig);
	stream_keys(rig.stream, count_key, &count);
	ck_assert_uint_eq(count, 5000);
	/* A state file with a broken chain would be written again. */
	ck_assert_ptr_null(rig.store->dirty);
	slice_rig_end(&rig);
}
END_TEST

static struct str
numbered_key(char key[32], unsigned i)
{
	return ((struct str){ key, (size_t)snprintf(key, 32, "k%u", i) });
}

#define LONG_KEYS 6000u
#define PIECE_STEPS 2000u /* at least, of a turn that writes a piece of the state file */

static struct str
long_key(char key[128], unsigned i)
{
	return ((struct str){ key, (size_t)snprintf(key, 128, "%0100u", i) });
}

/* Ends the process after so many pieces, or with the checkpoint. */
static void
write_keys_in_turns(unsigned pieces)
{
	unsigned turns = 0;
	char key[128];

	for (unsigned i = 0; i < LONG_KEYS; i++)
		if (stream_put(rig.stream, long_key(key, i), long_key(key, i), NULL) != RESULT_OK ||
		    (i % 500 == 0 && store_wait(rig.store, NULL) != RESULT_OK))
			_exit(2);
	(void)store_wait(rig.store, NULL);
	rig.store->cut_wanted = true;
	do {
		uint64_t before = steps_taken();

		steps_begin_turn(STEPS_SLICE_MIN);
		store_turn(rig.store, mono_now());
		steps_end_turn();
		pieces -= steps_taken() - before >= PIECE_STEPS;
	} while (++turns < TURNS_MAX && pieces > 0 && store_has_slices(rig.store));
	_exit(turns > 100 && turns < TURNS_MAX ? 0 : 1);
}

START_TEST(many_keys_are_written_in_slices_without_a_thread)
{
	unsigned count = 0;
	int status;
	pid_t pid;

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 4096);
	slice_rig_reopen(&rig);
	if ((pid = fork()) == 0)
		write_keys_in_turns(1 + (unsigned)_i);
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert_int_eq(status, 0);
	store_abandon(rig.store);
	ck_assert_ptr_nonnull(rig.store = store_open(rig.disk, &rig.options, NULL));
	slice_rig_reopen(&rig);
	stream_keys(rig.stream, count_key, &count);
	ck_assert_uint_eq(count, LONG_KEYS);
	slice_rig_end(&rig);
}
END_TEST

/* What a checkpoint holds is overwritten, removed and put again, and then its stream is deleted. */
START_TEST(held_keys_do_not_change)
{
	struct small_batch batch;
	struct small_hold *hold;
	uint64_t before;
	char key[32], other[32];

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 4096);
	for (unsigned i = 0; i < 3000; i++)
		if (small_set(rig.stream, numbered_key(key, i), numbered_key(key, i)) != 0)
			ck_abort();
	for (unsigned i = 0; i < 1000; i++)
		small_unset(rig.stream, numbered_key(key, i));
	before = steps_taken();
	batch = small_batch(rig.stream, false);
	hold = small_hold(rig.stream, &batch);
	small_written(rig.stream);
	ck_assert_uint_le(steps_taken() - before, 200);
	for (unsigned i = 0; i < 3000; i++) {
		if (i % 3 > 0)
			small_unset(rig.stream, numbered_key(key, i));
		if (i % 3 < 2 && small_set(rig.stream, numbered_key(key, i), numbered_key(other, i ^ 1)) != 0)
			ck_abort();
	}
	ck_assert_uint_eq(small_batch(rig.stream, true).count, 2000);
	ck_assert(stream_delete(rig.stream, NULL) == RESULT_OK);
	ck_assert(batch.live == 2000 && batch.count == 3000);
	for (uint32_t i = 0; i < batch.count; i++)
		if (!str_eq(batch.list[i]->key, batch.list[i]->value))
			ck_abort();
	small_release(hold);
	slice_rig_end(&rig);
}
END_TEST

START_TEST(subjects_between_two_looks_count_as_heap)
{
	char subject[1001];
	struct mono now = mono_add_ms(mono_now(), 3600 * 1000); /* the rig's own turns do not look before then */
	uint64_t purged;

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 1u << 20);
	heap_tend(rig.store, now);
	for (unsigned i = 0; i < 2000; i++) {
		(void)snprintf(subject, sizeof(subject), "%01000u", i);
		last = slice_rig_append(&rig, (struct store_message){ .subject = str_of(subject) });
	}
	slice_rig_settle(&rig);
	ck_assert(stream_purge_below(rig.stream, last + 1, &purged, NULL) == RESULT_OK);
	heap_tend(rig.store, now = mono_add_ms(now, 1000));
	ck_assert_uint_gt(rig.store->commit->space.heap, 2000000);
	for (unsigned i = 0; i < 2; i++)
		heap_tend(rig.store, now = mono_add_ms(now, 1000));
	ck_assert_uint_eq(rig.store->commit->space.heap, 0);
	slice_rig_end(&rig);
}
END_TEST

/* Each match is the last message of a stretch that has to be read from its start. */
START_TEST(a_purge_of_scattered_messages_ends_with_its_slice)
{
	static const char payload[400];
	enum result result;
	uint64_t purged;

	slice_rig_begin(&rig, SUMS_IN_MEMORY, 1u << 20);
	for (unsigned i = 1; i <= 1024; i++)
		(void)slice_rig_append(&rig, (struct store_message){ .subject = i % 64 == 0 ? STR("a") : STR("b"),
		    .payload = { payload, sizeof(payload) } });
	slice_rig_settle(&rig);
	do {
		IN_TURN(result, stream_purge_filter(rig.stream, filter_parse(STR("a")), 0, 0, &purged, NULL));
		ck_assert_uint_lt(purged, 8);
	} while (is_unfinished(result));
	ck_assert_uint_eq(stream_messages(rig.stream), 1024 - 16);
	slice_rig_end(&rig);
}
END_TEST

UNIT_MAIN("store_slices",
    tcase_add_test(tc, a_purge_of_scattered_messages_ends_with_its_slice);
    tcase_add_test(tc, subjects_between_two_looks_count_as_heap);
    tcase_add_loop_test(tc, counts_and_searches_are_exact, 0, SUMS_PLACES);
    tcase_add_loop_test(tc, lasts_and_pages_are_exact, 0, SUMS_PLACES);
    tcase_add_loop_test(tc, broad_counts_are_exact_without_rows, 0, SUMS_PLACES);
    tcase_add_loop_test(tc, a_sweep_forgets_the_bounds_of_the_descent, 0, SUMS_PLACES);
    tcase_add_loop_test(tc, a_much_lower_limit_costs_by_what_stays, 0, 2 * SUMS_PLACES);
    tcase_add_test(tc, writers_do_not_keep_an_answer_away);
    tcase_add_test(tc, a_digest_is_that_of_its_end);
    tcase_add_loop_test(tc, bulk_removals_take_turns, 0, BULKS);
    tcase_add_test(tc, upkeep_takes_turns);
    tcase_add_test(tc, the_scrub_goes_on_within_a_block);
    tcase_add_test(tc, many_keys_are_written);
    tcase_add_loop_test(tc, many_keys_are_written_in_slices_without_a_thread, 0, 5);
    tcase_add_test(tc, held_keys_do_not_change);
    tcase_add_test(tc, keys_are_listed_in_order);)
