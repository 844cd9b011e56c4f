/*
 * The store on unfriendly machines and over a long time, and the cost of looking up by prefix.
 */
#include "config.h"

#include <unistd.h>
#include <xxhash.h>
#include <zstd.h>

#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/find/filter.h"
#include "natsd-js/store/find/walk.h"
#include "tests/unit/natsd-js/store_dir.h"
#include "tests/unit/natsd-js/store_rig.h"
#include "tests/unit/unit.h"

static char dir[] = STORE_DIR_INIT, index_dir[64];
static struct disk *disk;
static struct store *store;
static bool is_plain;

/* Encrypted, and with all sums in the index after each checkpoint. */
static void
store_start(void)
{
	struct coding_keys keys = { .cipher = CIPHER_AES };
	struct store_options o = rig_options();

	ck_assert_int_eq(coding_keys_add(&keys, STR("secret"), NULL), 0);
	o.journal.segment_bytes = o.block_bytes = 2u << 20;
	o.keys = is_plain ? NULL : &keys;
	o.index = index_dir;
	o.subject_cache = 1;
	store = store_open(disk, &o, NULL);
	ck_assert_ptr_nonnull(store);
}

static void
add_keys(unsigned from, unsigned to)
{
	char subject[32];

	for (unsigned i = from; i < to; i++) {
		snprintf(subject, sizeof(subject), "k.%05u.v", i);
		ck_assert(stream_append(rig_find(store, "S"),
		    &(struct store_message){ .subject = str_of(subject) }, NULL) == RESULT_OK);
	}
}

static void
begin(void)
{
	memcpy(dir, STORE_DIR_INIT, sizeof(dir));
	ck_assert_ptr_nonnull(store_dir_make(dir));
	snprintf(index_dir, sizeof(index_dir), "%s/index", dir);
	disk = store_dir_open(dir);
	store_start();
	rig_make(store, "S");
	add_keys(0, 50);
	rig_checkpoint(store);
}

static void
end(void)
{
	store_abandon(store);
	disk_free(disk);
	store_dir_remove(dir);
}

static void
is_next_key(void *arg, struct str subject, uint64_t messages)
{
	unsigned *next = arg;
	char expected[32];

	snprintf(expected, sizeof(expected), "k.%05u.v", (*next)++);
	ck_assert(str_eq(subject, str_of(expected)));
	ck_assert_uint_eq(messages, 1);
}

/* Through a filter whose parts overlap, in pages of seven. */
static void
expect_keys(unsigned count)
{
	const struct str parts[] = { STR("k.00001.*"), STR("k.*.v"), STR("k.00002.v") };
	struct stream_filter *f = stream_filter_new(rig_find(store, "S"), filters_parse(parts, 3));
	unsigned next = 0;
	uint64_t total;

	for (unsigned offset = 0; offset < count + 7; offset += 7) {
		ck_assert(stream_subjects_page(f, offset, 7, is_next_key, &next, &total, NULL) ==
		    RESULT_OK);
		ck_assert_uint_eq(total, count);
	}
	ck_assert_uint_eq(next, count);
	stream_filter_free(f);
}

static bool
count_visit(void *arg, struct str subject, const struct sum *sum)
{
	(void)subject;
	(void)sum;
	++*(unsigned *)arg;
	return (true);
}

static void
walk_filter(struct str filter, unsigned *visits)
{
	struct filter_tree tree = { .root = NULL };
	struct filter_entry *entries = NULL;
	struct walk *w;

	ck_assert_int_eq(filter_tree_add(&tree, filter, visits, &entries), 0);
	ck_assert(stream_sums_ready(rig_find(store, "S"), NULL) == RESULT_OK);
	w = walk_new(rig_find(store, "S"), &tree, FILTER_ALL, count_visit, visits);
	ck_assert(walk_run(w, steps_taken() + 300, NULL) == RESULT_OK);
	walk_free(w);
	filter_tree_remove(&tree, &entries);
}

START_TEST(a_prefix_visits_only_its_subjects)
{
	unsigned visits = 0;

	begin();
	add_keys(50, 100); /* these are in memory only */
	walk_filter(STR("k.00007.>"), &visits);
	walk_filter(STR("k.00077.>"), &visits);
	ck_assert_uint_eq(visits, 2);
	expect_keys(100);
	end();
}
END_TEST

#define MANY_STREAMS 30u

static struct stream *
numbered(unsigned i, bool make)
{
	char name[16];

	(void)snprintf(name, sizeof(name), "S%u", i);
	return (make ? rig_make(store, name) : stream_find(store, STR("A"), str_of(name)));
}

/* Streams change and go before the checkpoint has reached them.  The store ends after _i turns. */
START_TEST(a_checkpoint_of_many_streams_begins_in_slices)
{
	struct disk *d = disk_memory(64u << 20);
	struct store_options o = rig_options();

	o.journal.segment_bytes = 1u << 20;
	store = store_open(d, &o, NULL);
	for (unsigned i = 0; i < MANY_STREAMS; i++)
		ck_assert_uint_eq(rig_put(store, numbered(i, true)), 1);
	(void)store_cut_soon(store);
	for (int turn = 0; turn < _i || store->cuts_begun == 0; turn++) {
		bool first = store->cuts_begun == 0;

		steps_begin_turn(STEPS_SLICE_MIN);
		store_turn(store, mono_now());
		steps_end_turn();
		if (!first || store->cuts_begun == 0)
			continue;
		ck_assert(store->uncut != NULL);
		ck_assert(stream_delete(numbered(0, false), NULL) == RESULT_OK);
		for (unsigned i = 1; i < MANY_STREAMS; i += 3)
			ck_assert_uint_eq(rig_put(store, numbered(i, false)), 2);
	}
	ck_assert(_i < 40 || store_cuts(store) > 0);
	store_abandon(store);
	store = store_open(d, &o, NULL);
	ck_assert(numbered(0, false) == NULL);
	for (unsigned i = 1; i < MANY_STREAMS; i++) {
		ck_assert_uint_eq(stream_messages(numbered(i, false)), 1 + (i % 3 == 1));
		ck_assert(rig_load(numbered(i, false), 1));
	}
	store_abandon(store);
	disk_free(d);
}
END_TEST

START_TEST(a_long_listing_works_in_slices)
{
	unsigned count = 20000, next = 5000, slices = 0;
	struct stream_filter *f;
	uint64_t total;

	begin();
	ck_assert(store_has_room(store, 0));
	add_keys(50, 11000);
	rig_checkpoint(store);
	ck_assert(store_has_room(store, 0));
	add_keys(11000, count);
	f = stream_filter_new(rig_find(store, "S"), filters_parse(&STR("k.>"), 1));
	steps_begin_turn(STEPS_SLICE);
	while (is_unfinished(stream_subjects_page(f, 5000, 10000, is_next_key, &next, &total, NULL))) {
		steps_begin_turn(STEPS_SLICE);
		if (++slices == 2)
			rig_checkpoint(store);
		if (slices == 3 && _i == 1) { /* a change in between */
			add_keys(count, count + 1);
			count++;
		}
	}
	steps_end_turn();
	ck_assert_uint_ge(slices, 3);
	ck_assert_uint_eq(total, count);
	ck_assert_uint_eq(next, 15000);
	stream_filter_free(f);
	end();
}
END_TEST

/* LMDB writes its meta page through a descriptor of its own, the only one with O_DSYNC. */
static void
spoil_meta_descriptor(void)
{
	int fd = 3, read_only = open(dir, O_RDONLY | O_CLOEXEC);

	while (fcntl(fd, F_GETFL) == -1 || (fcntl(fd, F_GETFL) & O_DSYNC) == 0)
		ck_assert_int_lt(++fd, 1024);
	ck_assert_int_eq(dup2(read_only, fd), fd);
	close(read_only);
}

START_TEST(the_index_is_written_again_after_its_meta_page_failed)
{
	is_plain = true; /* An encrypted index does not use LMDB. */
	begin();
	spoil_meta_descriptor();
	add_keys(50, 60);
	rig_checkpoint(store);
	ck_assert(store->subjects->failing);
	/* A checkpoint before the sums are counted again must not call the new index complete. */
	ck_assert(stream_put(rig_find(store, "S"), STR("k"), STR("v"), NULL) == RESULT_OK);
	rig_checkpoint(store);
	ck_assert(!store->subjects->failing);
	store_abandon(store);
	store_start();
	expect_keys(60);
	end();
	is_plain = false;
}
END_TEST

static const struct disk_ops *plain_ops;

static int
rename_within(struct disk *d, int from_dir, const char *from, int to_dir, const char *to)
{
	errno = EXDEV;
	return (from_dir != to_dir ? -1 : plain_ops->rename(d, from_dir, from, to_dir, to));
}

static void
damage_catalogue(void *arg, const char *path, uint8_t *data, size_t n)
{
	*(bool *)arg |= strstr(path, "natsd/quarantine.catalogue.") != NULL;
	if (strcmp(path, "natsd/catalogue") == 0)
		data[n - 1] ^= 1;
}

static struct disk *
closed_store(void)
{
	struct disk *d = disk_memory(64u << 20);

	store = rig_open(d);
	rig_make(store, "S");
	ck_assert_int_eq(store_close(store, NULL), 0);
	return (d);
}

START_TEST(quarantine_needs_no_rename_between_folders)
{
	struct disk *d = closed_store();
	struct disk_ops ops = *d->ops;
	bool set_aside = false;

	disk_memory_each(d, damage_catalogue, &set_aside);
	plain_ops = d->ops;
	ops.rename = rename_within;
	d->ops = &ops;
	store = rig_open(d);
	rig_find(store, "S");
	store_abandon(store);
	d->ops = plain_ops;
	disk_memory_each(d, damage_catalogue, &set_aside);
	ck_assert(set_aside);
	disk_free(d);
}
END_TEST

static void
compress_reserve(void *arg, const char *path, uint8_t *data, size_t n)
{
	void *packed = malloc(ZSTD_compressBound(n));

	if (strcmp(path, "natsd/reserve") == 0)
		*(bool *)arg = n > 0 && ZSTD_compress(packed, ZSTD_compressBound(n), data, n, 3) >= n;
	free(packed);
}

START_TEST(the_reserve_cannot_be_compressed)
{
	struct disk *d = closed_store();
	bool keeps_its_size = false;

	disk_memory_each(d, compress_reserve, &keeps_its_size);
	ck_assert(keeps_its_size);
	disk_free(d);
}
END_TEST

static enum result
run_nothing(struct errand *errand)
{
	(void)errand;
	return (RESULT_OK);
}

static void
end_nothing(struct errand *errand, struct store *owner)
{
	(void)errand;
	(void)owner;
}

START_TEST(commits_go_on_during_an_errand_before_the_first_checkpoint)
{
	struct errand errand = { .run = run_nothing, .end = end_nothing };
	struct store_options o = rig_options();
	unsigned count = 0;

	o.thread = true;
	o.reserve = 4u << 20;
	o.journal.segment_bytes = 2u << 20;
	ck_assert_ptr_nonnull(store_dir_make(memcpy(dir, STORE_DIR_INIT, sizeof(dir))));
	disk = store_dir_open(dir);
	ck_assert_ptr_nonnull(store = store_open(disk, &o, NULL));
	rig_make(store, "S");
	for (; count < 3 * JOURNAL_STAGES; count++) {
		if (count == JOURNAL_STAGES + 1)
			checkpoint_errand(store, &errand);
		add_keys(count, count + 1);
		ck_assert(store_wait(store, NULL) == RESULT_OK);
	}
	rig_checkpoint(store);
	ck_assert_uint_eq(stream_messages(rig_find(store, "S")), count);
	end();
}
END_TEST

static void
raise_version(void *arg, const char *path, uint8_t *data, size_t n)
{
	struct wr out;

	(void)arg;
	if (strcmp(path, "natsd/keys") != 0)
		return;
	data[8] = 3;
	out = wr_of(data + n - 8, 8);
	wr_u64(&out, XXH3_64bits(data, n - 8));
}

START_TEST(a_later_format_is_refused)
{
	struct store_options o = rig_options();
	struct disk *d = closed_store();
	struct err err;

	disk_memory_each(d, raise_version, NULL);
	ck_assert_ptr_null(store_open(d, &o, &err));
	ck_assert_ptr_nonnull(strstr(err.text, "later release"));
	disk_free(d);
}
END_TEST

UNIT_MAIN("store_upkeep",
    tcase_set_timeout(tc, 60);
    tcase_add_test(tc, a_prefix_visits_only_its_subjects);
    tcase_add_loop_test(tc, a_checkpoint_of_many_streams_begins_in_slices, 1, 41);
    tcase_add_loop_test(tc, a_long_listing_works_in_slices, 0, 2);
    tcase_add_test(tc, the_index_is_written_again_after_its_meta_page_failed);
    tcase_add_test(tc, quarantine_needs_no_rename_between_folders);
    tcase_add_test(tc, the_reserve_cannot_be_compressed);
    tcase_add_test(tc, commits_go_on_during_an_errand_before_the_first_checkpoint);
    tcase_add_test(tc, a_later_format_is_refused);)
