/*
 * Streams whose files are read when the store is open already.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "tests/support/disk_faulty.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

#define STREAMS 40u

struct seen {
	uint64_t order[4 * STREAMS]; /* of uids, each time that one is in work */
	unsigned count;
};

static void
opening(void *arg, uint64_t uid)
{
	struct seen *x = arg;

	if (uid != 0 && (x->count == 0 || x->order[x->count - 1] != uid)) {
		ck_assert_uint_lt(x->count, 4 * STREAMS);
		x->order[x->count++] = uid;
	}
}

static struct store *
open_later(struct disk *d, struct seen *x)
{
	struct store_options o = rig_options();
	struct store *store;
	struct err err;

	store_test_coding(&o);
	o.later = true;
	o.report = NULL;
	o.opening = x == NULL ? NULL : opening;
	o.arg = x;
	store = store_open(d, &o, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

static struct str
name_of(unsigned i, char text[8])
{
	return ((struct str){ .p = text, .n = (size_t)snprintf(text, 8, "S%u", i) });
}

static void
put(struct store *store, unsigned i, int64_t time)
{
	struct store_message m = { .subject = STR("s"), .time = time };
	char text[8];

	ck_assert(stream_append(stream_find(store, STR("A"), name_of(i, text)), &m, NULL) ==
	    RESULT_OK);
}

/* Stream i was used last at the time i * 7 % STREAMS. */
static void
make(struct disk *d)
{
	struct store *store = open_later(d, NULL);
	char text[8];

	for (unsigned i = 0; i < STREAMS; i++) {
		(void)name_of(i, text);
		(void)rig_make(store, text);
		put(store, i, 1 + i * 7 % STREAMS);
	}
	ck_assert_int_eq(store_close(store, NULL), 0);
}

static uint64_t
uid_of(struct store *store, unsigned i)
{
	char text[8];

	return (stream_uid(stream_find(store, STR("A"), name_of(i, text))));
}

START_TEST(the_last_ones_first)
{
	struct disk *d = any_disk(64u << 20);
	uint64_t uids[STREAMS];
	struct seen x = { .count = 0 };
	struct store *store;

	make(d);
	store = open_later(d, NULL);
	for (unsigned i = 0; i < STREAMS; i++)
		uids[i * 7 % STREAMS] = uid_of(store, i);
	put(store, 5, 1000);
	ck_assert(store_wait(store, NULL) == RESULT_OK);
	store_abandon(store);

	store = open_later(d, &x);
	ck_assert_uint_eq(x.count, 1); /* the journal speaks of it */
	ck_assert_uint_eq(x.order[0], uids[35]);
	ck_assert_uint_eq(uid_of(store, 3), uids[21]);
	ck_assert_uint_eq(x.count, 2); /* somebody asked for it */
	while (x.count < STREAMS)
		store_turn(store, mono_now());
	for (unsigned i = 2, used = STREAMS; i < STREAMS; i++) {
		for (used--; used == 35 || used == 21;)
			used--;
		ck_assert_uint_eq(x.order[i], uids[used]);
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

static bool
count_messages(void *arg, struct stream *s)
{
	struct stream_state st;
	unsigned *sum = arg;

	stream_state(s, &st);
	*sum += (unsigned)st.messages;
	return (true);
}

static void
journal_remove(struct disk *d)
{
	int top = disk_open(d, DISK_ROOT, "natsd", DISK_DIR), dir = disk_open(d, top, "journal", DISK_DIR);
	char name[16];

	for (unsigned i = 0; i < 16; i++) {
		snprintf(name, sizeof(name), "%08x.jnl", i);
		(void)disk_unlink(d, dir, name);
	}
	disk_close(d, dir);
	disk_close(d, top);
}

/* The files know commits with numbers that the new journal will give again. */
START_TEST(a_new_journal_takes_nothing_away)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store;
	unsigned sum = 0;

	make(d);
	store = open_later(d, NULL);
	for (unsigned i = 0; i < 50; i++) { /* many numbers */
		put(store, 1, 1000);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
	}
	put(store, 2, 1000);
	ck_assert_int_eq(store_close(store, NULL), 0);
	journal_remove(d);
	store = open_later(d, NULL);
	put(store, 2, 1001);
	ck_assert(store_wait(store, NULL) == RESULT_OK);
	store_abandon(store);
	store = open_later(d, NULL);
	stream_each(store, count_messages, &sum);
	ck_assert_uint_eq(sum, STREAMS + 50 + 1 + 1);
	store_abandon(store);
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_later",
    tcase_add_test(tc, the_last_ones_first);
    tcase_add_test(tc, a_new_journal_takes_nothing_away);)
