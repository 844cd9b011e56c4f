/*
 * Rows of restarts of one journal, on a full disk and on one with space.  No record number is used twice, so a commit
 * shows if it returns after a restart has dropped it.
 */
#include "config.h"

#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/journal_rig.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/seed.h"
#include "tests/unit/unit.h"

#define VOLUME_BYTES (1u << 24)
#define SEGMENTS 8u

struct model {
	struct seed seed;
	struct journal_options options;
	struct disk *disk;
	struct disk *image; /* what the planned power cut has left */
	unsigned changes_until_cut;
	struct journal *journal;
	struct journal_writer *writer;
	uint32_t records[RECORDS_MAX]; /* those that the last start found, and those put since */
	unsigned count, synced, released;
	uint32_t next;
};

static void
cut_power(struct model *m)
{
	struct choice c = choice_seed(seed_next(&m->seed) >> 8);

	if (m->image == NULL)
		m->image = any_disk_image(m->disk, &c);
}

static void
before_change(void *arg, struct disk *d)
{
	struct model *m = arg;

	(void)d;
	if (m->changes_until_cut > 0 && --m->changes_until_cut == 0)
		cut_power(m);
}

/* The journal has a run of the model's records, with all that are synced and not released. */
static void
expect_run(const struct model *m, const struct found *f)
{
	unsigned first = f->count == 0 ? m->released : 0;

	ck_assert_uint_eq(f->damage, 0);
	while (f->count > 0 && first < m->count && m->records[first] != f->list[0])
		first++;
	ck_assert_uint_le(first, m->released);
	ck_assert_uint_ge(first + f->count, m->synced);
	ck_assert_uint_le(first + f->count, m->count);
	for (unsigned i = 0; i < f->count; i++)
		ck_assert_uint_eq(f->list[i], m->records[first + i]);
}

static void
start(struct model *m)
{
	struct found f;

	any_disk_on_change(m->disk, before_change, m);
	m->journal = open_journal(m->disk, &m->options, &f);
	m->writer = journal_writer_new(m->journal, &DOORBELL_NONE);
	expect_run(m, &f);
	if (m->image != NULL)
		return;
	memcpy(m->records, f.list, f.count * sizeof(f.list[0]));
	m->count = m->synced = f.count;
	m->released = 0;
}

static void
stop(struct model *m)
{
	m->changes_until_cut = 0;
	journal_free(m->journal);
	any_disk_on_change(m->disk, NULL, NULL);
	if (m->image != NULL) {
		disk_free(m->disk);
		m->disk = m->image;
		m->image = NULL;
	}
}

/* Returns whether the commit was done before the power cut, if there is one. */
static bool
commit(struct model *m, unsigned records)
{
	uint64_t ticket;

	for (; records > 0; records--) {
		ck_assert_uint_lt(m->count, RECORDS_MAX);
		ck_assert_int_eq(put(m->writer, m->records[m->count++] = m->next++), 0);
	}
	ticket = journal_submit(m->writer);
	run_all(m->journal);
	if (m->image != NULL || journal_done(m->writer) != ticket)
		return (false);
	if (journal_synced(m->journal) >= journal_done_commit(m->writer, ticket))
		m->synced = m->count;
	return (true);
}

static void
release(struct model *m)
{
	journal_want_commit(m->journal);
	run_all(m->journal);
	if (m->image != NULL || journal_error(m->journal, NULL))
		return;
	m->synced = m->released = m->count;
	journal_release(m->writer, journal_synced(m->journal));
}

static void
traffic(struct model *m)
{
	for (unsigned n = seed_below(&m->seed, 12); n > 0 && m->image == NULL; n--) {
		if (journal_free_segments(m->journal) < 3 || seed_below(&m->seed, 20) == 0)
			release(m);
		if (m->image != NULL || !commit(m, 1 + seed_below(&m->seed, 1u << seed_below(&m->seed, 5))))
			return;
	}
}

/* Leaves a journal that has made all its files, and needs none of their records. */
static void
begin(struct model *m, enum journal_policy policy)
{
	m->options = (struct journal_options){ .segment_bytes = SEGMENT, .segments = SEGMENTS, .policy = policy,
		.interval_ns = INT64_MAX };
	m->disk = any_disk(VOLUME_BYTES);
	start(m);
	while (journal_free_segments(m->journal) > 1)
		ck_assert(commit(m, 7));
	release(m);
	ck_assert(commit(m, 1));
	stop(m);
}

/* _i: bit 0, with an interval; bit 1, the disk is full at most starts. */
START_TEST(crashes_and_power_cuts_leave_a_run)
{
	static struct model m;

	m = (struct model){ .seed = seed_start("crashes_and_power_cuts_leave_a_run") };
	begin(&m, (_i & 1) != 0 ? JOURNAL_INTERVAL : JOURNAL_DURABLE);
	for (unsigned n = 2000 / unit_step(10); n > 0; n--) {
		any_disk_set_capacity(m.disk, (_i & 2) != 0 && seed_below(&m.seed, 8) != 0 ? 0 : VOLUME_BYTES);
		m.changes_until_cut = seed_below(&m.seed, 30);
		start(&m);
		traffic(&m);
		if (seed_below(&m.seed, 2) == 0)
			cut_power(&m);
		stop(&m);
	}
	disk_free(m.disk);
}
END_TEST

/* _i: with an interval.  The commits fill half of the segments, and nothing is released. */
START_TEST(on_a_full_disk_a_restart_takes_only_the_space_of_its_commits)
{
	static struct model m;

	m = (struct model){ .next = 0 };
	begin(&m, _i != 0 ? JOURNAL_INTERVAL : JOURNAL_DURABLE);
	any_disk_set_capacity(m.disk, 0);
	for (unsigned n = 0; n < SEGMENTS / 2 * SEGMENT / (2 * DISK_SECTOR); n++) {
		start(&m);
		ck_assert(commit(&m, 1));
		stop(&m);
	}
	start(&m);
	stop(&m);
	disk_free(m.disk);
}
END_TEST

/* ---- two power cuts at one place ---- */

#define FILLS_FIRST_SECTOR (DISK_SECTOR - 64 - JOURNAL_RECORD_HEAD) /* a payload behind the header of a commit */

/* The first bytes of the records that are read back. */
struct letters {
	char text[8];
	unsigned count;
};

static int
note_letter(void *arg, const struct journal_entry *e, struct err *err)
{
	struct letters *l = arg;

	(void)err;
	ck_assert_uint_lt(l->count, sizeof(l->text) - 1);
	l->text[l->count++] = e->payload.p[0];
	return (0);
}

static void explore_cuts(void *letter, struct disk *);

/* Commits two records, each in a sector of its own.  Each power cut in commits b and c is followed by the next letter. */
static void
commit_pair(struct disk *d, char letter)
{
	struct letters found = { .count = 0 };
	struct journal *j = journal_open(d, DISK_ROOT, &journal_small, &(struct journal_replay){ .apply = note_letter, .arg = &found }, NULL);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

	for (unsigned i = 0; i < found.count; i += 2)
		ck_assert_msg(found.text[i] == found.text[i + 1], "the journal has %s", found.text);
	for (unsigned i = 0; i < 2; i++) {
		memset(journal_begin(w, FILLS_FIRST_SECTOR), letter, FILLS_FIRST_SECTOR);
		journal_end(w, 1, 1, FILLS_FIRST_SECTOR);
	}
	(void)journal_submit(w);
	if (letter == 'b' || letter == 'c')
		disk_memory_on_change(d, explore_cuts, &letter);
	run_all(j);
	disk_memory_on_change(d, NULL, NULL);
	journal_free(j);
}

static void
explore_cuts(void *letter, struct disk *d)
{
	struct choice c = choice_all();

	do {
		struct disk *image = disk_memory_image(d, &c);

		commit_pair(image, (char)(*(char *)letter + 1));
		disk_free(image);
	} while (choice_next(&c));
}

START_TEST(on_a_full_disk_torn_commits_do_not_mix)
{
	struct disk *d = disk_memory(VOLUME_BYTES);

	commit_pair(d, 'a');
	disk_memory_set_capacity(d, 0);
	commit_pair(d, 'b');
	disk_free(d);
}
END_TEST

static void
add_tests(TCase *tc)
{
	tcase_add_loop_test(tc, crashes_and_power_cuts_leave_a_run, 0, 4);
	tcase_add_test(tc, on_a_full_disk_torn_commits_do_not_mix);
	if (!store_coding_changes()) /* a segment with another key is not continued */
		tcase_add_loop_test(tc, on_a_full_disk_a_restart_takes_only_the_space_of_its_commits, 0, 2);
}

UNIT_MAIN("store_journal_restarts", add_tests(tc);)
