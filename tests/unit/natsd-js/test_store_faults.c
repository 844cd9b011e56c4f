/*
 * Items of the checklist of faults that the store alone can show, one test each.
 */
#include "config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/disk_faulty.h"
#include "natsd-js/store/store.h"
#include "tests/unit/natsd-js/any_disk.h"
#include "tests/unit/seed.h"
#include "tests/unit/natsd-js/store_coding.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

/* The sequence that it got; 0: none. */
static uint64_t
put_at(struct store *store, struct stream *s, int64_t time)
{
	struct store_message m = { .subject = STR("s"), .payload = STR("a payload of some bytes"),
		.time = time };
	enum result result = stream_append(s, &m, NULL);

	if (is_unfinished(result)) {
		rig_checkpoint(store);
		result = stream_append(s, &m, NULL);
	}
	if (result != RESULT_OK)
		return (0);
	if (store_wait(store, NULL) != RESULT_OK)
		return (0);
	ck_assert_int_ge(m.time, time);
	return (m.seq);
}

/* ---- 13 ---- */

struct flip {
	size_t at, seen;
	uint8_t mask;
	bool journal; /* may be hit, too */
};

static void
flip_do(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct flip *x = arg;

	if (strstr(path, "/lock") != NULL || (!x->journal && strstr(path, ".jnl") != NULL))
		return;
	if (x->at >= x->seen && x->at - x->seen < n)
		data[x->at - x->seen] ^= x->mask;
	x->seen += n;
}

static void
flip_one(struct disk *d, struct seed *seed, bool journal)
{
	struct flip x = { .at = SIZE_MAX, .journal = journal };

	any_disk_each(d, flip_do, &x);
	x.at = seed_next(seed) % x.seen;
	x.mask = (uint8_t)(1u << seed_below(seed, 8));
	x.seen = 0;
	any_disk_each(d, flip_do, &x);
}

/* A bit flips in each pause between two lives.  After a kill it spares the journal, whose last commit
 * is open until another one says that it was durable. */
START_TEST(sequences_never_go_back_faults_13)
{
	struct seed seed = seed_start("sequences");
	struct disk *d = any_disk(64u << 20), *before;
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	uint64_t last = 0, seq, offline = 0;

	rig_checkpoint(store);
	for (unsigned life = 0; life < 1000; life++) {
		bool clean = seed_below(&seed, 2) == 0;

		for (unsigned n = seed_below(&seed, 6); n > 0; n--) {
			seq = put_at(store, s, 1000);
			ck_assert_uint_gt(seq, last);
			last = seq;
		}
		if (seed_below(&seed, 4) == 0)
			(void)stream_purge_keep(s, 5, &seq, NULL);
		if (seed_below(&seed, 3) == 0)
			rig_checkpoint(store);
		if (clean)
			ck_assert_int_eq(store_close(store, NULL), 0);
		else
			store_abandon(store);
		before = any_disk_copy(d);
		flip_one(d, &seed, clean);
		store = rig_open(d);
		s = stream_find(store, STR("A"), STR("S"));
		if (s == NULL || stream_fenced(s) != NULL) { /* all of its files are left alone */
			offline++;
			store_abandon(store);
			disk_free(d);
			d = before;
			store = rig_open(d);
			s = rig_find(store, "S");
		} else {
			disk_free(before);
		}
	}
	ck_assert_uint_lt(offline, 100);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- 14 ---- */

START_TEST(messages_keep_their_times_faults_14)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	int64_t hour = 3600 * NS_PER_S, now = 1000 * hour, last = 0;
	struct store_message m;
	uint64_t purged;

	for (unsigned i = 0; i < 40; i++) {
		m = (struct store_message){ .subject = STR("s"), .time = i % 4 == 3 ? now - hour : now };
		last = m.time;
		ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
		ck_assert(stream_load(s, m.seq, &m, NULL) == RESULT_OK);
		ck_assert_int_eq(m.time, last);
		now += i % 2 == 0 ? NS_PER_S : -hour;
		if (i % 10 == 5) /* nothing is left that could say which was the last */
			ck_assert(stream_purge_all(s, &purged, NULL) == RESULT_OK);
		if (i % 3 == 0)
			rig_checkpoint(store);
		if (i % 5 == 0) {
			ck_assert(store_wait(store, NULL) == RESULT_OK);
			store_abandon(store);
			store = rig_open(d);
			s = rig_find(store, "S");
		}
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- 19 ---- */

#define PURGED_FROM 120u

/* A purge of each kind, of a stream in several blocks. */
static void
purge(struct stream *s, int kind)
{
	uint64_t purged;

	ck_assert((kind == 0 ? stream_purge_all(s, &purged, NULL) :
	    kind == 1 ? stream_purge_below(s, PURGED_FROM + 50, &purged, NULL) :
	    kind == 2 ? stream_purge_keep(s, 7, &purged, NULL) :
	    stream_purge_filter(s, filter_parse(STR("odd")), 0, 3, &purged, NULL)) == RESULT_OK);
	ck_assert_uint_gt(purged, 50);
}

struct purging {
	struct stream_state old, new;
	bool acked;
	uint64_t seed;
	unsigned olds, news;
};

static bool
state_is(const struct stream_state *a, const struct stream_state *b)
{
	return (a->messages == b->messages && a->bytes == b->bytes && a->first_seq == b->first_seq &&
	    a->last_seq == b->last_seq && a->lost == 0);
}

/* Before each call: what a kill leaves, or a power cut. */
static void
purge_cut(void *arg, struct disk *d)
{
	struct purging *x = arg;

	for (unsigned i = 0; i < 6; i++) {
		struct choice c = choice_seed(x->seed++);
		struct disk *image = any_disk_image(d, &c);
		struct store *store = rig_open(image);
		struct stream_state st;
		struct store_message m;
		uint64_t n = 0;

		stream_state(rig_find(store, "S"), &st);
		ck_assert(state_is(&st, &x->new) || (!x->acked && state_is(&st, &x->old)));
		x->news += state_is(&st, &x->new);
		x->olds += state_is(&st, &x->old);
		for (uint64_t seq = 1; seq <= st.last_seq; seq++)
			n += stream_load(rig_find(store, "S"), seq, &m, NULL) == RESULT_OK;
		ck_assert_uint_eq(n, st.messages);
		store_abandon(store);
		disk_free(image);
	}
}

START_TEST(a_purge_is_whole_faults_19)
{
	struct disk *d = any_disk(64u << 20), *copy;
	struct store *store = rig_open(d), *other;
	struct stream *s = rig_make(store, "S");
	struct purging x = { .seed = 1 };

	for (unsigned i = 0; i < PURGED_FROM; i++) {
		struct store_message m = { .subject = i % 2 == 1 ? STR("odd") : STR("even"),
			.payload = STR("a payload of some bytes, so that there are blocks"), .time = 1 };

		ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
		if (i == PURGED_FROM - 10) /* some of them are in the journal only */
			rig_checkpoint(store);
	}
	stream_state(s, &x.old);
	ck_assert_uint_gt(x.old.blocks, 2);
	/* What it has to become. */
	copy = any_disk_copy(d);
	other = rig_open(copy);
	purge(rig_find(other, "S"), _i);
	stream_state(rig_find(other, "S"), &x.new);
	store_abandon(other);
	disk_free(copy);
	any_disk_on_change(d, purge_cut, &x);
	purge(s, _i);
	ck_assert(store_wait(store, NULL) == RESULT_OK);
	x.acked = true;
	rig_checkpoint(store);
	rig_checkpoint(store);
	any_disk_on_change(d, NULL, NULL);
	ck_assert(x.olds > 0 && x.news > 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- 22 ---- */

static const char *const names[] = { "config", "consumer.a", "consumer.b" };

/* Each update is one commit of all three. */
static void
update(struct stream *s, uint32_t version)
{
	struct str value = { .p = (const char *)&version, .n = sizeof(version) };

	for (unsigned i = 0; i < 3; i++)
		(void)stream_put(s, str_of(names[i]), value, NULL);
}

static uint32_t
version_of(struct stream *s)
{
	uint32_t version = 0, other;
	struct str value;

	for (unsigned i = 0; i < 3; i++) {
		ck_assert(stream_get(s, str_of(names[i]), &value) == RESULT_OK);
		ck_assert_uint_eq(value.n, sizeof(other));
		memcpy(&other, value.p, sizeof(other));
		ck_assert(i == 0 || other == version);
		version = other;
	}
	return (version);
}

static bool
count_key(void *arg, struct str key, struct str value)
{
	unsigned *count = arg;

	(void)key;
	(void)value;
	(*count)++;
	return (true);
}

/* 1,000 deaths at the calls of updates; each next life goes on with what it finds. */
START_TEST(config_survives_kills_faults_22)
{
	static const enum fault deaths[] = { FAULT_DIE, FAULT_DIE_HALF, FAULT_DIE_AFTER };
	struct disk *below = any_disk(64u << 20);
	struct store *store = rig_open(below);
	uint32_t acked = 1, found;
	unsigned kills = 0, keys;

	update(rig_make(store, "S"), acked);
	rig_checkpoint(store);
	store_abandon(store);
	for (uint64_t nth = 1; kills < 1000; nth = nth % 37 + 1) {
		struct disk *d = disk_faulty(below);
		struct fault_plan plan = { .what = deaths[kills % 3], .nth = nth,
			.kinds = FAULT_CHANGES };
		struct stream *s;

		store = rig_open(d);
		s = rig_find(store, "S");
		disk_faulty_plan(d, &plan);
		for (unsigned turn = 0; turn < 12 && !disk_faulty_hit(d); turn++) {
			update(s, acked + 1);
			if (store_wait(store, NULL) == RESULT_OK)
				acked++;
			if (turn % 2 == 1)
				(void)store_checkpoint(store, NULL);
		}
		kills += disk_faulty_hit(d);
		store_abandon(store);
		disk_free(d);
		store = rig_open(below);
		ck_assert_msg(rig_damage == 0, "%s", rig_report);
		s = rig_find(store, "S");
		found = version_of(s);
		ck_assert(found == acked || found == acked + 1);
		acked = found;
		ck_assert_int_eq(stream_created(s), 77);
		keys = 0;
		stream_keys(s, count_key, &keys);
		ck_assert_uint_eq(keys, 3);
		rig_checkpoint(store);
		store_abandon(store);
	}
	disk_free(below);
}
END_TEST

/* ---- 29 ---- */

struct state_flip {
	size_t bit;
	bool done;
};

static void
state_flip(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct state_flip *x = arg;

	if (strstr(path, "/state") == NULL || x->bit / 8 >= n)
		return;
	data[x->bit / 8] ^= (uint8_t)(1u << x->bit % 8);
	x->done = true;
}

/* Any one bit of it: the consumer's state is the last one, from its second copy. */
START_TEST(consumer_state_has_a_second_copy_faults_29)
{
	struct disk *d = any_disk(64u << 20), *copy;
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	struct state_flip x = { .done = true };
	unsigned told = 0;
	struct str value;

	(void)put_at(store, s, 1000);
	ck_assert(stream_put(s, STR("consumer.a"), STR("floor 1"), NULL) == RESULT_OK);
	rig_checkpoint(store);
	ck_assert(stream_put(s, STR("consumer.a"), STR("floor 2"), NULL) == RESULT_OK);
	ck_assert_int_eq(store_close(store, NULL), 0);
	for (x.bit = 0; x.done; x.bit++) {
		copy = any_disk_copy(d);
		x.done = false;
		any_disk_each(copy, state_flip, &x);
		store = rig_open(copy);
		s = rig_find(store, "S");
		ck_assert_ptr_null(stream_fenced(s));
		ck_assert(stream_get(s, STR("consumer.a"), &value) == RESULT_OK);
		ck_assert_msg(str_eq(value, STR("floor 2")), "bit %zu", x.bit);
		told += rig_damage;
		store_abandon(store);
		disk_free(copy);
	}
	ck_assert_uint_gt(told, 1000); /* all but those of the last batch, which is told as torn */
	disk_free(d);
}
END_TEST

/* ---- 35 ---- */

#define MESSAGES 200u

struct payload_flip {
	uint64_t seq; /* which */
	bool done;
};

/* Payload of sequence n: n, all over. */
static void
payload_flip(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct payload_flip *x = arg;
	uint64_t look[3] = { x->seq, x->seq, x->seq };

	if (strstr(path, ".blk") == NULL)
		return;
	for (size_t i = 0; i + sizeof(look) <= n; i++)
		if (memcmp(data + i, look, sizeof(look)) == 0) {
			data[i + 9] ^= 1;
			x->done = true;
			return;
		}
}

START_TEST(lost_names_exactly_those_faults_35)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	struct stream *s = rig_make(store, "S");
	struct seed seed = seed_start("lost");
	bool hit[MESSAGES + 1] = { false };
	struct stream_state st;
	struct store_message m;
	unsigned hits = 0;

	for (uint64_t i = 1; i <= MESSAGES; i++) {
		uint64_t payload[250];
		size_t n = i % 20 == 0 ? sizeof(payload) : 64; /* some large ones */

		for (unsigned k = 0; k < 250; k++)
			payload[k] = 0x0101010101010000 + i;
		m = (struct store_message){ .subject = STR("s"), .time = 1,
			.payload = { .p = (const char *)payload, .n = n } };
		while (stream_append(s, &m, NULL) != RESULT_OK)
			rig_checkpoint(store);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
	}
	ck_assert_int_eq(store_close(store, NULL), 0);
	for (unsigned i = 0; i < 15; i++) {
		uint64_t seq = 1 + seed_below(&seed, MESSAGES);
		struct payload_flip x = { .seq = 0x0101010101010000 + seq };

		if (hit[seq])
			continue;
		any_disk_each(d, payload_flip, &x);
		ck_assert(x.done);
		hit[seq] = true;
		hits++;
	}
	store = rig_open(d);
	s = rig_find(store, "S");
	for (uint64_t seq = 1; seq <= MESSAGES; seq++)
		ck_assert(stream_load(s, seq, &m, NULL) == (hit[seq] ? RESULT_DAMAGED : RESULT_OK));
	stream_state(s, &st);
	ck_assert_uint_eq(st.lost, hits);
	ck_assert_uint_eq(st.messages, MESSAGES - hits);
	ck_assert_uint_gt(rig_damage, 0);
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- 45 ---- */

static void
spoil(void *arg, const char *path, uint8_t *data, size_t n)
{
	(void)arg;
	if (strcmp(path, "natsd/catalogue") == 0)
		memset(data, 'x', n);
}

static void
count_quarantine(void *arg, const char *path, uint8_t *data, size_t n)
{
	unsigned *count = arg;

	*count += strstr(path, "quarantine/") != NULL && n > 0 && data[0] == 'x';
}

START_TEST(quarantine_stays_faults_45)
{
	struct disk *d = any_disk(64u << 20);
	struct store *store = rig_open(d);
	unsigned count;

	(void)put_at(store, rig_make(store, "S"), 1);
	ck_assert_int_eq(store_close(store, NULL), 0);
	any_disk_each(d, spoil, NULL);
	store = rig_open(d);
	ck_assert_uint_gt(rig_damage, 0); /* the log says so */
	for (unsigned life = 0; life < 4; life++) {
		struct stream *s = stream_find(store, STR("A"), STR("S"));

		if (life == 2)
			ck_assert(stream_delete(s, NULL) == RESULT_OK);
		rig_checkpoint(store);
		rig_checkpoint(store);
		ck_assert_int_eq(store_close(store, NULL), 0);
		count = 0;
		any_disk_each(d, count_quarantine, &count);
		ck_assert_uint_eq(count, 1);
		store = rig_open(d);
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

/* ---- 48 ---- */

/* One stream's files cannot be written: of another one each change is done as before, with no call that
 * waits; reads of the first go on, and it heals. */
START_TEST(eio_of_one_stream_stays_its_own_faults_48)
{
	struct disk *below = any_disk(64u << 20);
	struct rig_disk *x = rig_disk(below);
	struct store *store = rig_open(rig_disk_of(x));
	struct stream *bad = rig_make(store, "bad"), *good = rig_make(store, "good");
	struct mono now = mono_now();
	struct store_message m;
	char folder[20];

	(void)put_at(store, bad, 1);
	rig_checkpoint(store);
	snprintf(folder, sizeof(folder), "%016" PRIx64, stream_uid(bad));
	rig_disk_spoil(x, folder, EIO);
	(void)put_at(store, bad, 1);
	for (unsigned i = 1; i <= 60; i++) {
		m = (struct store_message){ .subject = STR("s"), .time = 1 };
		ck_assert(stream_append(good, &m, NULL) == RESULT_OK);
		ck_assert_uint_eq(m.seq, i);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
		now = mono_add_ms(now, 3600 * 1000); /* a checkpoint each time */
		store_turn(store, now);
		store_turn(store, now);
	}
	ck_assert_uint_gt(rig_disk_refused(x), 0);
	ck_assert_ptr_null(stream_fenced(good));
	ck_assert_ptr_nonnull(stream_fenced(bad));
	ck_assert_ptr_nonnull(strstr(stream_fenced(bad), "input/output error"));
	ck_assert(stream_load(bad, 1, &m, NULL) == RESULT_OK);
	ck_assert(stream_load(bad, 2, &m, NULL) == RESULT_OK);
	ck_assert(stream_append(bad, &m, NULL) == RESULT_FULL);
	rig_disk_spoil(x, folder, 0);
	rig_checkpoint(store);
	ck_assert_ptr_null(stream_fenced(bad));
	ck_assert_uint_eq(put_at(store, bad, 1), 3);
	store_abandon(store);
	rig_disk_free(x);
	disk_free(below);
}
END_TEST

/* ---- 62 ---- */

struct deaths { /* shared with those that die */
	uint64_t opening; /* uid */
	unsigned served;
};

static void
note_opening(void *arg, uint64_t uid)
{
	((struct deaths *)arg)->opening = uid;
}

/* One life: it opens the store, and does something with the other stream. */
static void
open_once(struct disk *d, struct deaths *seen, const uint64_t *closed, unsigned count)
{
	struct store_options o = rig_options();
	struct store *store;

	o.report = NULL;
	o.opening = note_opening;
	o.arg = seen;
	o.closed = closed;
	o.closed_count = count;
	store_test_coding(&o);
	store = store_open(d, &o, NULL);
	seen->served = store != NULL && stream_fenced(rig_find(store, "bad")) != NULL &&
	    rig_put(store, rig_find(store, "good")) == 2 && seen->opening == 0;
	_exit(0);
}

/* Who starts the process again counts, and says which stream is to stay closed. */
START_TEST(stream_that_kills_twice_is_offline_faults_62)
{
	struct disk *below = any_disk(64u << 20);
	struct deaths *seen = mmap(NULL, sizeof(*seen), PROT_READ | PROT_WRITE,
	    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct rig_disk *x = rig_disk(below);
	struct store *store = rig_open(below);
	struct stream *bad = rig_make(store, "bad");
	uint64_t uid = stream_uid(bad), last = 0;
	unsigned lives = 0, count = 0;
	char folder[20];
	int status;
	pid_t pid;

	(void)rig_put(store, bad);
	(void)rig_put(store, rig_make(store, "good"));
	ck_assert_int_eq(store_close(store, NULL), 0);
	snprintf(folder, sizeof(folder), "%016" PRIx64, uid);
	rig_disk_deadly(x, folder);
	for (; seen->served == 0; lives++) {
		ck_assert_uint_lt(lives, 3);
		pid = fork();
		if (pid == 0)
			open_once(rig_disk_of(x), seen, &last, count >= 2);
		ck_assert_int_eq(waitpid(pid, &status, 0), pid);
		ck_assert(WIFSIGNALED(status) == (lives < 2));
		count = seen->opening == last ? count + 1 : 1;
		last = seen->opening;
		ck_assert_uint_eq(last, lives < 2 ? uid : 0);
	}
	ck_assert_uint_eq(lives, 3);
	store = rig_open(below); /* its files were left alone */
	ck_assert(rig_load(rig_find(store, "bad"), 1));
	store_abandon(store);
	rig_disk_free(x);
	munmap(seen, sizeof(*seen));
	disk_free(below);
}
END_TEST

/* ---- 47, where a file is written in parts ---- */

#define LONG_MESSAGES 1700u /* more than three parts */

static struct store *
open_roomy(struct disk *d)
{
	struct store_options o = rig_options();
	struct err err;
	struct store *store;

	o.journal.segment_bytes = 1u << 20;
	o.block_bytes = 4u << 20;
	o.reserve = 0; /* it would have to grow first, in turns */
	store_test_coding(&o);
	store = store_open(d, &o, &err);
	if (store == NULL)
		ck_abort_msg("%s", err.text);
	return (store);
}

static void
put_long(struct store *store, struct stream *s)
{
	static char payload[1024];
	struct store_message m = { .subject = STR("s"), .time = 1,
		.payload = { .p = payload, .n = sizeof(payload) } };

	for (unsigned i = 0; i < LONG_MESSAGES; i++) {
		ck_assert(stream_append(s, &m, NULL) == RESULT_OK);
		if (i % 100 == 99)
			ck_assert(store_wait(store, NULL) == RESULT_OK);
	}
}

/* The n-th sync or push of the checkpoint fails, and what it was for never becomes durable; then the power
 * goes.  false: there was no n-th one. */
static bool
part_fails(uint64_t nth)
{
	struct disk *below = any_disk(64u << 20), *d = disk_faulty(below), *after;
	struct fault_plan plan = { .what = FAULT_SYNC_LOST, .error = EIO, .nth = nth,
		.kinds = 1u << DISK_CALL_SYNC };
	struct choice choice = choice_seed(0);
	struct store *store = open_roomy(d);
	struct stream *s = rig_make(store, "S");
	struct store_message m;
	bool hit;

	choice.kind = 0;
	put_long(store, s);
	disk_faulty_plan(d, &plan);
	rig_checkpoint(store); /* the second try went to another file */
	hit = disk_faulty_hit(d);
	ck_assert(!disk_faulty_wrote_on(d));
	after = any_disk_image(below, &choice);
	store_abandon(store);
	store = open_roomy(after);
	s = rig_find(store, "S");
	for (uint64_t seq = 1; seq <= LONG_MESSAGES; seq++)
		ck_assert(stream_load(s, seq, &m, NULL) == RESULT_OK);
	store_abandon(store);
	disk_free(after);
	disk_free(d);
	disk_free(below);
	return (hit);
}

START_TEST(part_that_does_not_arrive_finishes_the_file_faults_47)
{
	uint64_t nth = 1;

	while (part_fails(nth))
		nth++;
	ck_assert_uint_gt(nth, 4);
}
END_TEST

UNIT_MAIN("store_faults",
    tcase_add_test(tc, part_that_does_not_arrive_finishes_the_file_faults_47);
    tcase_add_test(tc, stream_that_kills_twice_is_offline_faults_62);
    if (!store_coding_changes()) tcase_add_test(tc, sequences_never_go_back_faults_13);
    tcase_add_test(tc, messages_keep_their_times_faults_14);
    tcase_add_loop_test(tc, a_purge_is_whole_faults_19, 0, 4);
    if (!store_coding_changes()) tcase_add_test(tc, config_survives_kills_faults_22);
    tcase_add_test(tc, consumer_state_has_a_second_copy_faults_29);
    if (!store_is_coded()) tcase_add_test(tc, lost_names_exactly_those_faults_35);
    tcase_add_test(tc, quarantine_stays_faults_45);
    tcase_add_test(tc, eio_of_one_stream_stays_its_own_faults_48);)
