/*
 * Several owners of one store: whatever their number, in this life and the next, and however far behind
 * one of them is, each stream holds what was put into it.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"
#include "natsd-js/store/store.h"

#define LINES 12u
#define THREADS 3u

/* A stream whose messages say where they belong; what is below `first` was purged. */
struct line {
	char name[16];
	bool here;
	unsigned life; /* each time it is created */
	uint64_t first, last;
};

static void
no_damage(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (damage)
		ck_abort_msg("%s", text);
}

static struct store_options
owners_options(unsigned owners, bool thread)
{
	struct store_options o = store_options_default();

	o.journal.segment_bytes = 32u << 10;
	o.journal.segments = 8;
	o.block_bytes = 4096;
	o.write_cache = 64u << 10;
	o.write_age_ns = thread ? NS_PER_MS : 3600 * NS_PER_S;
	o.owners = owners;
	o.thread = thread;
	o.report = no_damage;
	store_test_coding(&o);
	return (o);
}

static struct store *
open_owners(struct disk *d, unsigned owners, bool thread)
{
	struct store_options o = owners_options(owners, thread);
	struct store *store;
	struct err err;

	store = store_open(d, &o, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	ck_assert_ptr_null(store_owner_at(store, owners));
	return (store);
}

static struct store *
owner_of(struct store *store, const struct line *l)
{
	return (store_owner(store, STR("A"), str_of(l->name)));
}

static struct stream *
find(struct store *store, const struct line *l)
{
	return (stream_find(owner_of(store, l), STR("A"), str_of(l->name)));
}

static void
text_of(const struct line *l, uint64_t seq, char text[48])
{
	snprintf(text, 48, "%s %" PRIu64, l->name, seq);
}

/* false: the store has to go on first. */
static bool
append(struct stream *s, struct line *l)
{
	struct store_message m = { .subject = str_of(l->name), .time = 1 };
	char text[48];

	text_of(l, l->last + 1, text);
	m.payload = str_of(text);
	if (stream_append(s, &m, NULL) != RESULT_OK)
		return (false);
	ck_assert_uint_eq(m.seq, ++l->last);
	return (true);
}

/* One change; the same. */
static bool
change(struct store *store, struct line *l, struct seed *seed)
{
	struct stream_identity c = { .account = STR("A"), .name = str_of(l->name), .created = 5 };
	struct stream *s = find(store, l);
	uint64_t purged;

	ck_assert_int_eq(s != NULL, l->here);
	if (!l->here) {
		if (stream_create(owner_of(store, l), &c, &s, NULL) != RESULT_OK)
			return (false);
		l->here = true;
		l->life++;
		l->first = 1;
		l->last = 0;
		return (true);
	}
	switch (seed_below(seed, 60)) {
	case 0:
		if (stream_delete(s, NULL) != RESULT_OK)
			return (false);
		l->here = false;
		return (true);
	case 1:
	case 2:
		if (l->last == 0 || stream_purge_below(s, l->last, &purged, NULL) != RESULT_OK)
			return (false);
		l->first = l->last;
		return (true);
	default:
		return (append(s, l));
	}
}

/* NULL: the stream holds what is between the two, which are the same but for a power cut. */
static const char *
differs(struct store *store, const struct line *acked, const struct line *put)
{
	struct stream *s = find(store, put);
	struct store_message m;
	struct stream_state st;
	char text[48];

	if (s == NULL)
		return (acked->here && put->here && acked->life == put->life ? "is not there" :
		    NULL);
	if (!acked->here && !put->here)
		return ("is there");
	stream_state(s, &st);
	if (acked->here != put->here || acked->life != put->life)
		return (NULL); /* begun or deleted when the power went */
	if (st.last_seq < acked->last || st.last_seq > put->last)
		return ("ends elsewhere");
	if (st.first_seq < acked->first || st.first_seq > put->first + (put->last == 0))
		return ("begins elsewhere");
	if (st.messages != st.last_seq + 1 - st.first_seq)
		return ("has holes");
	for (uint64_t seq = st.first_seq; seq <= st.last_seq; seq++) {
		text_of(put, seq, text);
		if (stream_load(s, seq, &m, NULL) != RESULT_OK ||
		    !str_eq(m.payload, str_of(text)))
			return ("has another message");
	}
	return (NULL);
}

static void
must_hold(struct store *store, const struct line *acked, const struct line *put, unsigned n)
{
	const char *why;

	for (unsigned i = 0; i < n; i++)
		if ((why = differs(store, &acked[i], &put[i])) != NULL)
			ck_abort_msg("stream %s %s", put[i].name, why);
}

static void
lines_name(struct line *lines)
{
	memset(lines, 0, LINES * sizeof(*lines));
	for (unsigned i = 0; i < LINES; i++)
		snprintf(lines[i].name, sizeof(lines[i].name), "S%u", i);
}

/* ---- one thread plays all of them ---- */

struct play {
	struct line put[LINES], acked[LINES];
	struct seed seed;
	unsigned images, every;
	struct rig_disk *rig; /* NULL: all files can be written */
};

static void
cut(void *arg, struct disk *d)
{
	struct play *p = arg;
	struct choice c = choice_seed(seed_next(&p->seed));
	struct store *store;
	struct disk *image;

	if (seed_below(&p->seed, p->every) != 0)
		return;
	image = any_disk_image(d, &c);
	store = open_owners(image, 1 + seed_below(&p->seed, 4), false);
	must_hold(store, p->acked, p->put, LINES);
	store_abandon(store);
	disk_free(image);
	p->images++;
}

/* While the files of some cannot be written removals may fill the journal, until all owners had a turn. */
static void
settle(struct play *p, struct store *store, unsigned owners, struct mono *now)
{
	struct err err;

	for (unsigned i = 0, tries = 0; i < owners; i++) {
		if (store_wait(store_owner_at(store, i), &err) == RESULT_OK)
			continue;
		if (p->rig == NULL || err.sys != ENOSPC || ++tries == 100)
			ck_abort_msg("%s", err.text);
		*now = mono_add_ms(*now, 150);
		for (i = 0; i < owners; i++)
			store_turn(store_owner_at(store, i), *now);
		i = UINT_MAX; /* again from the first one on */
	}
	memcpy(p->acked, p->put, sizeof(p->acked));
}

/* The files of some streams cannot be written for a while, whoever has them. */
static void
spoil_some(struct play *p, struct store *store)
{
	char folders[200] = "";
	size_t n = 0;

	for (unsigned i = 0; i < LINES; i++) {
		struct stream *s = find(store, &p->put[i]);

		if (s != NULL && seed_below(&p->seed, 4) == 0 && n + 18 < sizeof(folders))
			n += (size_t)snprintf(folders + n, sizeof(folders) - n, "%016" PRIx64 " ",
			    stream_uid(s));
	}
	rig_disk_spoil(p->rig, folders, n > 0 && seed_below(&p->seed, 4) != 0 ? EIO : 0);
}

/* The last owner writes as the others do, but its files are far behind. */
static void
life(struct play *p, struct store *store, unsigned owners, unsigned turns)
{
	struct mono now = mono_now();
	struct store *owner;

	for (unsigned turn = 0; turn < turns; turn++) {
		if (p->rig != NULL && seed_below(&p->seed, 30) == 0)
			spoil_some(p, store);
		for (unsigned n = seed_below(&p->seed, 40); n > 0; n--)
			if (!change(store, &p->put[seed_below(&p->seed, LINES)], &p->seed) &&
			    p->rig == NULL)
				break;
		settle(p, store, owners, &now);
		now = mono_add_ms(now, 150);
		for (unsigned i = 0; i < owners; i++) {
			owner = store_owner_at(store, i);
			if (i + 1 < owners || seed_below(&p->seed, 30) == 0)
				store_turn(owner, now);
		}
	}
}

static void
play(struct play *p, struct disk *d, unsigned lives, unsigned turns)
{
	struct store *store;
	unsigned owners;
	struct err err;

	for (unsigned i = 0; i < lives; i++) {
		owners = 1 + seed_below(&p->seed, 4);
		store = open_owners(d, owners, false);
		must_hold(store, p->put, p->put, LINES);
		life(p, store, owners, turns);
		must_hold(store, p->put, p->put, LINES);
		if (seed_below(&p->seed, 2) == 0)
			store_abandon(store);
		else if (store_close(store, &err) != 0 && p->rig == NULL)
			ck_abort_msg("%s", err.text);
	}
}

START_TEST(another_number_each_time)
{
	struct play p = { .seed = seed_start("another_number") };
	struct disk *d = any_disk(256u << 20);

	lines_name(p.put);
	play(&p, d, 60, getenv("NATSD_LONG") != NULL ? 1000 : 40);
	disk_free(d);
}
END_TEST

/* ---- without the journal, or with an older one ---- */

struct moving {
	struct disk *from, *to;
	int from_dir, to_dir;
};

static int
journal_of(struct disk *d)
{
	int top = disk_open(d, DISK_ROOT, "natsd", DISK_DIR), dir = disk_open(d, top, "journal", DISK_DIR);

	ck_assert_int_ge(dir, 0);
	disk_close(d, top);
	return (dir);
}

static bool
segment_remove(void *arg, const char *name, bool is_dir)
{
	const struct moving *m = arg;

	ck_assert(!is_dir && disk_unlink(m->to, m->to_dir, name) == 0);
	return (true);
}

static bool
segment_copy(void *arg, const char *name, bool is_dir)
{
	const struct moving *m = arg;
	struct err err;
	size_t n;
	uint8_t *data = disk_load(m->from, m->from_dir, name, 64u << 20, &n);

	ck_assert(!is_dir && data != NULL);
	ck_assert_int_eq(disk_replace(m->to, m->to_dir, name, data, n, &err), 0);
	free(data);
	return (true);
}

/* older: NULL, or the disk whose journal it gets. */
static void
journal_lose(struct disk *d, struct disk *older)
{
	struct moving m = { .from = older, .to = d, .to_dir = journal_of(d) };

	ck_assert_int_eq(disk_list(d, m.to_dir, segment_remove, &m), 0);
	if (older != NULL) {
		m.from_dir = journal_of(older);
		ck_assert_int_eq(disk_list(older, m.from_dir, segment_copy, &m), 0);
		disk_close(older, m.from_dir);
	}
	disk_close(d, m.to_dir);
}

static void
expected(void *arg, bool damage, const char *text)
{
	(void)arg;
	(void)damage;
	(void)text;
}

static void
append_to_all(struct store *store, struct line *lines)
{
	for (unsigned i = 0; i < LINES; i++)
		ck_assert(append(find(store, &lines[i]), &lines[i]));
	for (unsigned i = 0; store_owner_at(store, i) != NULL; i++)
		ck_assert(store_wait(store_owner_at(store, i), NULL) == RESULT_OK);
}

/* What the files of streams know of is ahead of the next commits: the life that finds out ends at any call, and the one
 * behind it keeps what is new.  _i: there is an older journal, which speaks of them. */
START_TEST(without_its_journal)
{
	struct fault_plan plan = { .what = FAULT_DIE, .kinds = FAULT_CHANGES };
	struct store_options o = owners_options(3, false);
	struct disk *whole = any_disk(64u << 20), *older, *d, *faulty;
	struct store *store = open_owners(whole, 3, false);
	struct seed seed = { .state = 3 };
	struct line lines[LINES], now[LINES];
	bool hit = true;

	lines_name(lines);
	for (unsigned i = 0; i < LINES; i++)
		ck_assert(change(store, &lines[i], &seed));
	append_to_all(store, lines);
	older = any_disk_copy(whole);
	for (unsigned i = 0; i < 20; i++)
		append_to_all(store, lines);
	ck_assert_int_eq(store_close(store, NULL), 0);
	journal_lose(whole, _i == 1 ? older : NULL);
	o.report = expected;
	for (; hit; disk_free(d)) {
		plan.nth++;
		d = any_disk_copy(whole);
		faulty = disk_faulty(d);
		disk_faulty_plan(faulty, &plan);
		store = store_open(faulty, &o, NULL);
		for (unsigned i = 0; store != NULL && i < LINES; i++)
			(void)find(store, &lines[i]);
		store_abandon(store);
		hit = disk_faulty_hit(faulty);
		disk_free(faulty);
		memcpy(now, lines, sizeof(now));
		for (unsigned life = 0; life < 2; life++) {
			store = store_open(d, &o, NULL);
			ck_assert_ptr_nonnull(store);
			must_hold(store, now, now, LINES);
			append_to_all(store, now);
			store_abandon(store);
		}
	}
	printf("%u calls\n", (unsigned)plan.nth);
	ck_assert_uint_gt(plan.nth, 8);
	disk_free(older);
	disk_free(whole);
}
END_TEST

/* What one owner erased is in the journal as long as another one needs the segment. */
static void
search(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *found = arg;

	(void)path;
	*found += memmem(data, n, "S0 1", 4) != NULL;
}

START_TEST(erased_when_nobody_needs_it)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = open_owners(d, 4, false), *other;
	struct seed seed = { .state = 1 };
	struct line lines[LINES], *l = &lines[1];
	unsigned found = 0;
	uint64_t cut;
	struct err err;

	for (unsigned i = 0; i < 4; i++) /* what a new store has to write */
		ck_assert(store_checkpoint(store_owner_at(store, i), &err) == RESULT_OK);
	lines_name(lines);
	while (owner_of(store, l) == owner_of(store, &lines[0]))
		l++;
	other = owner_of(store, l);
	for (unsigned i = 0; i < 2; i++) {
		ck_assert(change(store, &lines[0], &seed));
		ck_assert(change(store, l, &seed));
	}
	ck_assert(store_wait(other, &err) == RESULT_OK);
	ck_assert(store_wait(owner_of(store, &lines[0]), &err) == RESULT_OK);
	ck_assert(stream_erase(find(store, &lines[0]), 1, &cut, &err) == RESULT_OK);
	for (unsigned i = 0; i < 3; i++)
		ck_assert(store_checkpoint(owner_of(store, &lines[0]), &err) == RESULT_OK);
	ck_assert_uint_lt(store_cuts(owner_of(store, &lines[0])), cut);
	ck_assert(store_checkpoint(other, &err) == RESULT_OK);
	ck_assert_uint_ge(store_cuts(owner_of(store, &lines[0])), cut);
	any_disk_each(d, search, &found);
	ck_assert_uint_eq(found, 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(power_goes)
{
	struct play p = { .seed = seed_start("power_goes"),
		.every = getenv("NATSD_LONG") != NULL ? 2 : 40 };
	struct disk *d = any_disk(256u << 20);

	lines_name(p.put);
	lines_name(p.acked);
	any_disk_on_change(d, cut, &p);
	play(&p, d, 12, 40);
	any_disk_on_change(d, NULL, NULL);
	printf("%u images\n", p.images);
	ck_assert_uint_gt(p.images, 50);
	disk_free(d);
}
END_TEST

/* ---- the files of some cannot be written ---- */

static void
count_kept(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *count = arg;

	(void)data;
	(void)n;
	*count += strncmp(path, "natsd/kept/", 11) == 0;
}

static unsigned
kept_files(struct disk *d)
{
	unsigned count = 0;

	any_disk_each(d, count_kept, &count);
	return (count);
}

/* When all can be written again nothing is left beside the journal. */
static void
heal(struct play *p, struct disk *below)
{
	struct store *store = open_owners(rig_disk_of(p->rig), 3, false);
	struct err err;

	must_hold(store, p->put, p->put, LINES);
	rig_disk_spoil(p->rig, "", 0);
	for (unsigned round = 0; round < 3; round++)
		for (unsigned i = 0; i < 3; i++)
			if (store_checkpoint(store_owner_at(store, i), &err) != RESULT_OK)
				ck_abort_msg("%s", err.text);
	must_hold(store, p->put, p->put, LINES);
	ck_assert_uint_eq(kept_files(below), 0);
	store_abandon(store);
}

static void
play_stuck(struct play *p, unsigned lives, unsigned turns)
{
	struct disk *below = any_disk(256u << 20);
	unsigned kept = 0;

	lines_name(p->put);
	lines_name(p->acked);
	p->rig = rig_disk(below);
	/* Chance may be kind to all files in a few lives, not in many. */
	for (unsigned i = 0; i < lives || (kept == 0 && i < 20 * lives); i++) {
		if (p->every != 0)
			any_disk_on_change(below, cut, p);
		play(p, rig_disk_of(p->rig), 4, turns);
		any_disk_on_change(below, NULL, NULL);
		kept += kept_files(below);
		if (i % 3 == 2)
			heal(p, below);
	}
	heal(p, below);
	printf("%u images, %u files kept\n", p->images, kept);
	ck_assert_uint_gt(kept, 0);
	rig_disk_free(p->rig);
	disk_free(below);
}

START_TEST(some_are_stuck)
{
	struct play p = { .seed = seed_start("some_are_stuck") };

	play_stuck(&p, 6, 100);
}
END_TEST

START_TEST(power_goes_while_some_are_stuck)
{
	struct play p = { .seed = seed_start("power_goes_while_some_are_stuck"),
		.every = getenv("NATSD_LONG") != NULL ? 2 : 60 };

	play_stuck(&p, 6, 100);
	ck_assert_uint_gt(p.images, 50);
}
END_TEST

/* ---- a thread each ---- */

struct thread {
	struct store *store;
	unsigned number, turns;
	struct line *lines;
	struct seed seed;
};

/* The last one rests in the middle, while the others fill the journal several times. */
static void *
owner_main(void *arg)
{
	struct thread *t = arg;
	struct store *mine = store_owner_at(t->store, t->number);

	for (unsigned turn = 0; turn < t->turns; turn++) {
		bool rests = t->number + 1 == THREADS && turn > 100 && turn < t->turns - 100;

		for (unsigned i = 0; i < LINES && !rests; i++)
			if (owner_of(t->store, &t->lines[i]) == mine)
				(void)change(t->store, &t->lines[i], &t->seed);
		store_turn(mine, mono_now());
		if (store_wait(mine, NULL) != RESULT_OK)
			abort();
	}
	return (NULL);
}

START_TEST(threads)
{
	struct seed seed = seed_start("threads");
	struct disk *d = any_disk(256u << 20);
	struct thread t[THREADS];
	pthread_t thread[THREADS];
	struct line lines[LINES];
	struct store *store;
	struct err err;

	lines_name(lines);
	for (unsigned round = 0; round < 4; round++) {
		store = open_owners(d, THREADS, true);
		if (round != 2) /* then each reads its own */
			must_hold(store, lines, lines, LINES);
		for (unsigned i = 0; i < THREADS; i++) {
			t[i] = (struct thread){ .store = store, .number = i, .turns = 600,
				.lines = lines, .seed = { .state = seed_next(&seed) } };
			pthread_create(&thread[i], NULL, owner_main, &t[i]);
		}
		for (unsigned i = 0; i < THREADS; i++)
			pthread_join(thread[i], NULL);
		if (round % 2 == 0)
			store_abandon(store);
		else if (store_close(store, &err) != 0)
			ck_abort_msg("%s", err.text);
	}
	store = open_owners(d, 1, true);
	must_hold(store, lines, lines, LINES);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* The store is left while the threads of all of them write files, and one has more to do than the others. */
START_TEST(left_while_all_write)
{
	struct seed seed = seed_start("left_while_all_write");
	struct disk *d = any_disk(256u << 20);
	struct line lines[LINES];
	struct mono now = mono_now();
	struct store *store;

	lines_name(lines);
	for (unsigned round = 0; round < 300; round++) {
		store = open_owners(d, 4, true);
		must_hold(store, lines, lines, LINES);
		for (unsigned i = 0; i < LINES; i++)
			for (unsigned n = seed_below(&seed, 12); n > 0; n--)
				(void)change(store, &lines[i], &seed);
		for (unsigned i = 0; i < 4; i++)
			ck_assert(store_wait(store_owner_at(store, i), NULL) == RESULT_OK);
		for (unsigned i = 0; i < 8; i++) /* its checkpoint begins, and is on its way */
			store_turn(store_owner_at(store, i % 4), now = mono_add_ms(now, 3600 * 1000));
		store_abandon(store);
	}
	disk_free(d);
}
END_TEST

static void
add_tests(TCase *tc)
{
	tcase_add_test(tc, threads);
	tcase_add_test(tc, left_while_all_write);
	if (unit_threads_only())
		return;
	tcase_add_test(tc, another_number_each_time);
	tcase_add_loop_test(tc, without_its_journal, 0, 2);
	tcase_add_test(tc, erased_when_nobody_needs_it);
	tcase_add_test(tc, power_goes);
	tcase_add_test(tc, some_are_stuck);
	tcase_add_test(tc, power_goes_while_some_are_stuck);
}

UNIT_MAIN("store_owners", add_tests(tc);)
