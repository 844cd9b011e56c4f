/*
 * The journal as its writers know it: what they put comes back, in order, and room is used again.
 */
#include "config.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/journal_rig.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/unit.h"

START_TEST(comes_back)
{
	struct journal_options o = journal_small;
	struct disk *d = any_disk(1 << 24);
	struct found f;
	struct journal *j;
	struct journal_writer *w;
	uint32_t n = 0;
	uint64_t ticket;

	o.segments = 16;
	j = open_journal(d, &o, &f);
	w = journal_writer_new(j, &DOORBELL_NONE);
	ck_assert_uint_eq(f.count, 0);
	for (int round = 0; round < 3; round++) {
		for (int k = 0; k < 20; k++) {
			for (uint32_t r = 0; r < 1 + n % 5; r++)
				ck_assert_int_eq(put(w, n++), 0);
			ticket = journal_submit(w);
			ck_assert_uint_eq(journal_done(w), ticket - 1);
			run_all(j);
			ck_assert_uint_eq(journal_done(w), ticket);
		}
		journal_free(j);
		j = open_journal(d, &o, &f);
		w = journal_writer_new(j, &DOORBELL_NONE);
		ck_assert_uint_eq(f.count, n);
		ck_assert_uint_eq(f.damage, 0);
		for (uint32_t i = 0; i < n; i++)
			ck_assert_uint_eq(f.list[i], i);
	}
	journal_free(j);
	disk_free(d);
}
END_TEST

START_TEST(is_used_again)
{
	struct disk *d = any_disk(SEGMENT * 4 + 100);
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	uint32_t n = 0, released = 0;
	uint64_t ticket;

	for (int k = 0; k < 600; k++) {
		for (uint32_t r = 0; r < 4; r++)
			ck_assert_int_eq(put(w, n++), 0);
		ticket = journal_submit(w);
		run_all(j);
		ck_assert_uint_eq(journal_done(w), ticket);
		if (journal_free_segments(j) < 2) {
			journal_release(w, journal_done_commit(w, ticket));
			released = n;
		}
	}
	journal_free(j);
	j = open_journal(d, &journal_small, &f);
	ck_assert_uint_eq(f.damage, 0);
	ck_assert_uint_ge(f.count, n - released);
	for (uint32_t i = 0; i < f.count; i++)
		ck_assert_uint_eq(f.list[i], n - f.count + i);
	journal_free(j);
	disk_free(d);
}
END_TEST

/* _i: of its segments, or of the disk, which has no room for all of them. */
START_TEST(is_full)
{
	struct disk *d = any_disk(_i == 0 ? 1 << 24 : SEGMENT * 3 + 100);
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	uint64_t done;
	struct err err;
	uint32_t n = 0;

	/* Once all of them, so that it knows how many there can be. */
	while (journal_free_segments(j) > 0 && !journal_error(j, NULL)) {
		ck_assert_int_eq(put(w, n++), 0);
		journal_submit(w);
		run_all(j);
	}
	journal_release(w, journal_synced(j));
	ck_assert_int_eq(put(w, n++), 0);
	journal_submit(w);
	run_all(j);
	while (!journal_error(j, &err)) {
		ck_assert_int_eq(put(w, n++), 0);
		journal_submit(w);
		run_all(j);
	}
	ck_assert_int_eq(err.sys, ENOSPC);
	done = journal_done(w);
	ck_assert_int_eq(journal_run(j), JOURNAL_FAILED);
	journal_release(w, journal_synced(j));
	run_all(j);
	ck_assert_uint_eq(journal_done(w), done + 1);
	ck_assert(!journal_error(j, NULL));
	journal_free(j);
	j = open_journal(d, &journal_small, &f);
	ck_assert_uint_eq(f.count, 1);
	ck_assert_uint_eq(f.list[0], n - 1);
	journal_free(j);
	disk_free(d);
}
END_TEST

static void
put_and_run(struct journal *j, struct journal_writer *w, uint32_t i)
{
	ck_assert_int_eq(put(w, i), 0);
	journal_submit(w);
	run_all(j);
	ck_assert_uint_eq(journal_done(w), journal_ticket(w) - 1);
}

START_TEST(a_frugal_journal_removes_free_segments)
{
	struct journal_options o = journal_small;
	struct disk *d = any_disk(1 << 24);
	struct journal_writer *w;
	struct journal *j;
	struct found f;
	uint32_t n = 0;

	o.segments = 16;
	j = open_journal(d, &o, &f);
	w = journal_writer_new(j, &DOORBELL_NONE);
	while (journal_bytes(j) < 12 * (uint64_t)SEGMENT)
		put_and_run(j, w, n++);
	journal_release(w, journal_synced(j));
	put_and_run(j, w, n);
	ck_assert_uint_ge(journal_bytes(j), 12 * (uint64_t)SEGMENT);
	journal_be_frugal(j, true);
	run_all(j);
	ck_assert_uint_le(journal_bytes(j), 5 * (uint64_t)SEGMENT);
	journal_free(j);
	j = open_journal(d, &o, &f);
	ck_assert_uint_eq(f.damage, 0);
	ck_assert_uint_eq(f.list[f.count - 1], n);
	journal_free(j);
	disk_free(d);
}
END_TEST

/* All files are there, but of another size: smaller ones are replaced, larger ones used. */
START_TEST(the_size_of_segments_changes)
{
	static const uint32_t sizes[] = { SEGMENT, 4 * SEGMENT, 2 * SEGMENT, 8 * SEGMENT };
	struct disk *d = any_disk(1 << 24);
	struct journal_options o = journal_small;
	struct journal_writer *w;
	struct journal *j;
	struct found f;

	for (unsigned life = 0; life < 4; life++) {
		o.segment_bytes = sizes[life];
		j = open_journal(d, &o, &f);
		ck_assert_uint_eq(f.damage, 0);
		w = journal_writer_new(j, &DOORBELL_NONE);
		for (uint32_t i = 0; i < 600; i++) {
			ck_assert_int_eq(put(w, i), 0);
			journal_submit(w);
			ck_assert(journal_run(j) == JOURNAL_RAN);
			journal_release(w, journal_synced(j));
		}
		journal_free(j);
	}
	disk_free(d);
}
END_TEST

/* Two writers: what one of them still needs stays, however much the other has released. */
START_TEST(keeps_what_one_writer_needs)
{
	struct disk *d = any_disk(1 << 24);
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *busy = journal_writer_new(j, &DOORBELL_NONE);
	struct journal_writer *slow = journal_writer_new(j, &DOORBELL_NONE);
	unsigned before;
	uint32_t n = 1;

	put_and_run(j, busy, 0);
	journal_release(busy, journal_synced(j));
	journal_release(slow, journal_synced(j)); /* it needs nothing, until it puts something */
	put_and_run(j, slow, n++);
	for (; journal_free_segments(j) > 2; n++) {
		put_and_run(j, busy, n);
		journal_release(busy, journal_synced(j));
	}
	journal_free(j);
	j = open_journal(d, &journal_small, &f);
	ck_assert_uint_gt(f.count, 0);
	ck_assert_uint_eq(f.list[0], 1);

	busy = journal_writer_new(j, &DOORBELL_NONE);
	slow = journal_writer_new(j, &DOORBELL_NONE);
	put_and_run(j, busy, n);
	before = journal_free_segments(j);
	journal_release(busy, journal_synced(j));
	journal_want_commit(j);
	run_all(j);
	ck_assert_uint_eq(journal_free_segments(j), before); /* slow has not said what it needs */
	journal_release(slow, journal_synced(j));
	journal_want_commit(j);
	run_all(j);
	ck_assert_uint_gt(journal_free_segments(j), before);
	journal_free(j);
	disk_free(d);
}
END_TEST

/* One that always has a commit full of records does not keep the others waiting. */
START_TEST(writers_take_turns)
{
	struct disk *d = any_disk(1 << 24);
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *w[3];
	uint32_t n = 0;

	for (unsigned i = 0; i < 3; i++)
		w[i] = journal_writer_new(j, &DOORBELL_NONE);
	for (unsigned i = 0; i < 3; i++)
		for (unsigned stage = 0; stage < 3; stage++) {
			while (put(w[i], n) == 0)
				n++;
			ck_assert_int_eq(errno, EAGAIN);
			journal_submit(w[i]);
		}
	for (unsigned run = 0; run < 3; run++)
		ck_assert_int_eq(journal_run(j), JOURNAL_RAN);
	for (unsigned i = 0; i < 3; i++)
		ck_assert_uint_ge(journal_done(w[i]), 1);
	journal_free(j);
	disk_free(d);
}
END_TEST

START_TEST(refuses_what_never_fits)
{
	struct disk *d = any_disk(1 << 24);
	struct found f;
	struct journal *j = open_journal(d, &journal_small, &f);
	struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);
	size_t room = journal_room(w);
	uint8_t *p;

	ck_assert_ptr_null(journal_begin(w, SEGMENT));
	ck_assert_int_eq(errno, EMSGSIZE);
	ck_assert_ptr_nonnull(journal_begin(w, room));
	p = journal_begin(w, record_size(0));
	record_fill(0, p);
	journal_end(w, 1, 1, record_size(0));
	ck_assert_ptr_null(journal_begin(w, room));
	ck_assert_int_eq(errno, EAGAIN);
	for (unsigned i = 1; i <= JOURNAL_STAGES; i++) {
		journal_submit(w);
		ck_assert_int_eq(put(w, i), i == JOURNAL_STAGES ? -1 : 0);
	}
	ck_assert_uint_eq(journal_room(w), 0);
	run_all(j);
	ck_assert_uint_gt(journal_room(w), 0);
	journal_free(j);
	disk_free(d);
}
END_TEST

/* ---- the thread ---- */

struct pusher {
	struct journal_writer *w;
	struct doorbell bell;
	uint32_t from, count;
	struct journal *here; /* not NULL: it does the commit itself, when it can */
};

static void *
push(void *arg)
{
	struct pusher *p = arg;
	struct pollfd fd = { .fd = p->bell.wait, .events = POLLIN };
	uint32_t i = 0;

	while (i < p->count || journal_done(p->w) + 1 < journal_ticket(p->w)) {
		if (i < p->count && put(p->w, p->from + i) == 0) {
			i++;
			if (p->here != NULL) {
				journal_submit_quietly(p->w);
				journal_run_here(p->here);
			} else if (i % 3 == 0 || i == p->count) {
				journal_submit(p->w);
			}
			continue;
		}
		journal_submit(p->w);
		(void)poll(&fd, 1, 1000);
		doorbell_clear(&p->bell);
	}
	return (NULL);
}

static const enum journal_policy policies[] = { JOURNAL_DURABLE, JOURNAL_INTERVAL, JOURNAL_NONE };

START_TEST(threads)
{
	const struct journal_options o = { .segment_bytes = 1 << 20, .segments = 8,
		.policy = policies[_i], .interval_ns = 1000000 };
	struct disk *d = any_disk(1 << 24);
	struct pusher p[3];
	pthread_t thread[3];
	struct found f;
	struct err err;
	struct journal *j = open_journal(d, &o, &f);
	bool seen[3 * 600] = { false };

	for (unsigned i = 0; i < 3; i++) {
		ck_assert_int_eq(doorbell_make(&p[i].bell, &err), 0);
		p[i].w = journal_writer_new(j, &p[i].bell);
		p[i].from = i * 600;
		p[i].count = 600;
		p[i].here = i == 0 ? j : NULL;
	}
	ck_assert_int_eq(journal_start(j, &err), 0);
	for (unsigned i = 0; i < 3; i++)
		pthread_create(&thread[i], NULL, push, &p[i]);
	for (unsigned i = 0; i < 3; i++)
		pthread_join(thread[i], NULL);
	journal_want_commit(j);
	journal_free(j);
	for (unsigned i = 0; i < 3; i++)
		doorbell_close(&p[i].bell);
	j = open_journal(d, &o, &f);
	ck_assert_uint_eq(f.count, 1800);
	for (unsigned i = 0; i < f.count; i++) {
		ck_assert(f.list[i] % 600 == 0 || seen[f.list[i] - 1]); /* in order each */
		seen[f.list[i]] = true;
	}
	journal_free(j);
	disk_free(d);
}
END_TEST

START_TEST(joint_writers_commit_together)
{
	struct journal_options o = journal_small;
	struct disk *d = any_disk(1 << 24);
	struct journal_writer *a, *b;
	struct journal *j;
	struct found f;
	size_t room;

	o.joint = true;
	j = open_journal(d, &o, &f);
	a = journal_writer_new(j, &DOORBELL_NONE);
	b = journal_writer_new(j, &DOORBELL_NONE);
	for (uint32_t n = 0; n < 4; n += 2) {
		ck_assert_int_eq(put(a, n), 0);
		ck_assert_uint_eq(room = journal_room(b), journal_room(a));
		journal_divide(j, 1000);
		ck_assert_uint_le(journal_room(a) + journal_room(b), room - 1000);
		ck_assert_int_eq(put(b, n + 1), 0);
		journal_unite(j);
		journal_submit(a);
		if (n == 0)
			journal_barrier(b); /* it must not split the second submit */
	}
	for (uint64_t ticket = 1; ticket <= 2; ticket++) {
		ck_assert_int_eq(journal_run(j), JOURNAL_RAN);
		ck_assert_uint_eq(journal_done(a), ticket);
		ck_assert_uint_eq(journal_done(b), ticket);
	}
	journal_free(j);
	disk_free(d);
}
END_TEST

/* _i: it is read by a journal without the option; or it is released, which frees its space. */
START_TEST(a_commit_outgrows_a_segment)
{
	struct journal_options o = journal_small;
	struct disk *d = any_disk(SEGMENT * 16);
	struct journal_writer *w;
	struct journal *j;
	struct found f;
	uint64_t space;
	uint32_t n = 0;

	o.commit_bytes = SEGMENT * 8;
	j = open_journal(d, &o, &f);
	w = journal_writer_new(j, &DOORBELL_NONE);
	while (journal_staged(w) < (size_t)SEGMENT * 6)
		ck_assert_int_eq(put(w, n++), 0);
	journal_submit(w);
	run_all(j);
	if (_i == 1)
		journal_release(w, journal_synced(j));
	ck_assert_int_eq(put(w, n++), 0);
	journal_submit(w);
	run_all(j);
	ck_assert_int_eq(disk_space(d, DISK_ROOT, &space), 0);
	/* Only a disk in memory has that capacity, and a compressed commit leaves room for the next in its segment. */
	if (any_disk_cuts() && !store_is_packed())
		ck_assert_int_eq(space > (uint64_t)SEGMENT * 10, _i);
	journal_free(j);
	j = open_journal(d, &journal_small, &f);
	ck_assert_uint_eq(f.damage, 0);
	ck_assert_uint_eq(f.count, _i == 1 ? 1 : n);
	journal_free(j);
	disk_free(d);
}
END_TEST

START_TEST(faults_and_restarts_do_not_use_up_the_segments)
{
	struct disk *below = any_disk(1 << 24), *d = disk_faulty(below);
	struct found f;
	uint32_t n = 0;

	for (unsigned life = 0; life < 2; life++) {
		struct journal *j = open_journal(d, &journal_small, &f);
		struct journal_writer *w = journal_writer_new(j, &DOORBELL_NONE);

		ck_assert_uint_eq(f.count, n);
		for (unsigned i = 0; i < journal_small.segments + 8; i++) {
			disk_faulty_plan(d, &(struct fault_plan){ .what = FAULT_ERROR, .error = EIO,
			    .kinds = 1u << DISK_CALL_WRITE, .nth = 1 });
			put_and_run(j, w, n++);
		}
		ck_assert_uint_lt(journal_free_segments(j), 2);
		if (life == 1) {
			journal_release(w, journal_synced(j));
			put_and_run(j, w, n);
			ck_assert_uint_ge(journal_free_segments(j), 2);
		}
		journal_free(j);
	}
	disk_free(d);
	disk_free(below);
}
END_TEST

static void
add_tests(TCase *tc)
{
	unit_rows(tc, threads, policies);
	if (unit_threads_only())
		return;
	tcase_add_test(tc, comes_back);
	tcase_add_test(tc, is_used_again);
	tcase_add_loop_test(tc, is_full, 0, 2);
	tcase_add_test(tc, a_frugal_journal_removes_free_segments);
	tcase_add_test(tc, faults_and_restarts_do_not_use_up_the_segments);
	tcase_add_test(tc, the_size_of_segments_changes);
	tcase_add_test(tc, keeps_what_one_writer_needs);
	tcase_add_test(tc, writers_take_turns);
	tcase_add_test(tc, joint_writers_commit_together);
	tcase_add_loop_test(tc, a_commit_outgrows_a_segment, 0, 2);
	tcase_add_test(tc, refuses_what_never_fits);
}

UNIT_MAIN("store_journal", add_tests(tc);)
