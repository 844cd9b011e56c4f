/*
 * The writer's side of the subject index: where a write goes, and when runs are merged.
 */
#include "config.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/array.h"
#include "common/base/num.h"
#include "common/disk/disk_wait.h"
#include "natsd-js/store/subject/sums_priv.h"
#include "natsd-js/store/subject/sums_prune.h"

#define SMALL_SHARE 64u	 /* A new run takes in the newest ones, below this part of base_bytes. */
#define MERGE_EFFORT 1u	 /* A write merges so many keys for each byte of its batches, */
#define MERGE_LEAST 4096u /* and these beyond them. */
#define MERGE_TIER 4u	 /* So many runs of about one size are merged. */
#define RUNS_MANY 40u	 /* With more runs, merges are not put off. */
#define TIDY_AT_ONCE 65536u
#define REMOVE_AT_ONCE 256u
#define REST 8u

static uint64_t
count_subjects(const struct run_set *runs)
{
	struct sums_chain chain;
	uint64_t subjects = 0;

	for (unsigned i = 0; i < runs->count; i++)
		for (uint32_t k = 0; k < runs->list[i]->count; k++) {
			const struct run_section *section = &runs->list[i]->sections[k];

			if (chain_find(&chain, runs, section->uid) == RESULT_OK && chain.newest == section)
				subjects += section->point.subjects;
		}
	return (subjects);
}

/* Estimates what a merge of all runs would write.  true: a fifth of the keys are void. */
static bool
measure_runs(struct sums *s)
{
	uint64_t keys = sums_key_count(&s->runs), subjects = MIN(count_subjects(&s->runs), keys), bytes = 0;

	if (keys > 0) {
		/* It has no keys of removed subjects, which are shorter. */
		const struct sums_run *oldest = s->runs.list[s->runs.count - 1];

		bytes = MIN((uint64_t)oldest->pages * SUMS_PAGE / (oldest->keys + 1), 2 * SUMS_KEY_MAX) * subjects +
		    (keys / BLOOM_PAGE_KEYS + 1) * SUMS_PAGE;
	}
	s->copy_bytes = bytes;
	s->merge_bytes = keys > 2 * subjects + VOID_KEPT ? bytes : 0;
	return (keys > subjects + subjects / 4);
}

/* ---- the folder ---- */

struct cleaning {
	const struct sums *index;
	int error;
};

/* The sync saves the rename of a killed writer, before a run that it replaced goes. */
static bool
remove_unless_needed(void *arg, const char *name, bool is_dir)
{
	struct cleaning *c = arg;
	const struct sums *s = c->index;

	if (is_dir || strlen(name) > DISK_NAME_MAX || (s->base != NULL && base_owns_file(name)))
		return (true);
	for (unsigned i = 0; i < s->runs.count; i++)
		if (strcmp(name, run_name(s->runs.list[i]->serial).text) == 0)
			return (true);
	if (disk_sync(s->folder.disk, DISK_ROOT) != 0 || disk_unlink(s->folder.disk, DISK_ROOT, name) != 0)
		c->error = errno;
	return (true);
}

static bool
find_newest(void *arg, const char *name, bool is_dir)
{
	uint64_t *newest = arg, serial = 0;

	for (const char *c = name; num_hex_digit(*c) >= 0; c++)
		serial = serial << 4 | (uint64_t)num_hex_digit(*c);
	if (!is_dir && serial < RUN_UNFINISHED && strcmp(name, run_name(serial).text) == 0)
		*newest = MAX(*newest, serial);
	return (true);
}

static void
close_runs(struct run_set *runs)
{
	while (runs->count > 0)
		run_close(runs->list[--runs->count]);
}

/* Opens this run and all before it, or none. */
static bool
open_runs(struct sums *s, uint64_t serial)
{
	while (serial != 0) {
		struct sums_run *r = s->runs.count == SUMS_RUNS_MAX ? NULL :
		    run_open(&s->folder, s->writer.reader.coder, serial);

		if (r == NULL) {
			close_runs(&s->runs);
			return (false);
		}
		s->runs.list[s->runs.count++] = r;
		serial = r->previous;
	}
	return (true);
}

int
sums_load(struct sums *s, struct err *err)
{
	struct cleaning c = { .index = s };

	if (disk_list(s->folder.disk, DISK_ROOT, find_newest, &s->writer.serial) != 0)
		return (err_sys(err, "index: list its files"));
	if (s->base == NULL)
		(void)open_runs(s, s->writer.serial);
	else if (!open_runs(s, base_newest_run(s->base)) && base_reset(s->base, err) != 0)
		return (-1);
	if (disk_list(s->folder.disk, DISK_ROOT, remove_unless_needed, &c) != 0)
		return (err_sys(err, "index: list its files"));
	s->merging = s->writer.has_void = measure_runs(s) && s->runs.count > 1;
	errno = c.error;
	return (c.error == 0 ? 0 : err_sys(err, "index: remove a file"));
}

/* ---- replacing runs ---- */

static void
retire(struct sums *s, struct sums_run *r, bool has_name)
{
	if (has_name)
		(void)disk_unlink(s->folder.disk, DISK_ROOT, run_name(r->serial).text);
	r->next_retired = s->writer.retired;
	s->writer.retired = r;
}

/* A read that has timed out may still use the descriptor of a retired run. */
static void
close_retired(struct sums *s, bool even_if_stuck)
{
	struct sums_writer *w = &s->writer;

	while (w->retired != NULL && (even_if_stuck || !bounded_reads_are_stuck())) {
		struct sums_run *r = w->retired;

		w->retired = r->next_retired;
		run_close(r);
	}
	s->has_leftovers = w->retired != NULL || w->removal_count > 0;
	/* The replaced runs have given their space back by now. */
	s->merging = w->has_void || (w->rest == 0 && w->merge_count > 0);
}

static void
end_merges(struct sums_writer *w)
{
	while (w->merge_count > 0)
		merge_free(w->merges[--w->merge_count]);
}

void
sums_unload(struct sums *s)
{
	end_merges(&s->writer);
	close_retired(s, true);
	close_runs(&s->runs);
	free(s->writer.removals);
}

void
sums_renew(struct sums *s)
{
	disk_may_wait(true);
	end_merges(&s->writer);
	(void)base_reset(s->base, NULL);
	while (s->runs.count > 0)
		retire(s, s->runs.list[--s->runs.count], true);
	s->writer.has_void = measure_runs(s);
	close_retired(s, false);
}

/* The owner sees the base and the runs change at one moment. */
static void
publish(struct sums *s, struct run_set runs)
{
	pthread_mutex_lock(&s->lock);
	s->runs = runs;
	if (s->base != NULL)
		base_publish(s->base);
	pthread_mutex_unlock(&s->lock);
}

/* The new run replaces all that lie between its predecessor and itself. */
static void
install(struct sums *s, struct sums_run *made)
{
	struct run_set next = { .count = 0 };
	unsigned i = 0;

	while (i < s->runs.count && s->runs.list[i]->serial > made->serial)
		next.list[next.count++] = s->runs.list[i++];
	next.list[next.count++] = made;
	for (; i < s->runs.count; i++) {
		struct sums_run *r = s->runs.list[i];

		if (r->serial <= made->previous)
			next.list[next.count++] = r;
		else
			retire(s, r, r->serial != made->serial);
	}
	publish(s, next);
	s->writer.has_void = measure_runs(s) && s->runs.count > 1;
}

/* Returns how many of the newest runs are in no merge. */
static unsigned
idle_runs(const struct sums *s)
{
	const struct sums_writer *w = &s->writer;
	uint64_t busy = w->merge_count == 0 ? 0 : w->plans[w->merge_count - 1].serial;
	unsigned n = 0;

	while (n < s->runs.count && s->runs.list[n]->serial > busy)
		n++;
	return (n);
}

static struct merge_plan
plan_of_newest(const struct sums *s, unsigned count, uint64_t serial)
{
	struct merge_plan plan = { .from = s->runs, .serial = serial };

	plan.from.count = count;
	plan.previous = count < s->runs.count ? s->runs.list[count]->serial : 0;
	return (plan);
}

/* ---- merging ---- */

/*
 * Returns how many of the newest runs to merge: up to the oldest of MERGE_TIER with about one size,
 * or all if the oldest is at most half of the index, which limits the space of void keys.
 */
static unsigned
worth_merging(const struct sums *s)
{
	unsigned tiers[16] = { 0 }, count = 0, idle = idle_runs(s);
	uint64_t newer = 0;

	for (unsigned i = 0; i < idle; i++) {
		uint32_t pages = s->runs.list[i]->pages;

		if (++tiers[__builtin_clz(pages) / 2] >= MERGE_TIER ||
		    (i + 1 == s->runs.count && newer >= pages))
			count = i + 1;
		newer += pages;
	}
	return (count);
}

static void
begin_merge(struct sums *s, unsigned count)
{
	struct sums_writer *w = &s->writer;

	if (count == 0 || w->merge_count == MERGES_MAX)
		return;
	s->merging = true;
	w->plans[w->merge_count] = plan_of_newest(s, count, s->runs.list[0]->serial);
	w->merges[w->merge_count] = merge_new(&s->folder, &w->reader, &w->plans[w->merge_count]);
	if (w->merges[w->merge_count] != NULL)
		w->merge_count++;
	else
		w->rest = REST;
}

static void
merge_some(struct sums *s, uint64_t keys)
{
	struct sums_writer *w = &s->writer;

	if (w->rest > 0)
		w->rest--;
	while (keys > 0 && w->rest == 0) {
		struct sums_run *made = NULL;

		begin_merge(s, worth_merging(s));
		if (w->merge_count == 0)
			return;
		if (merge_step(w->merges[w->merge_count - 1], &keys, &made) != 0)
			w->rest = REST;
		else if (made != NULL)
			install(s, made);
		else
			return;
		merge_free(w->merges[--w->merge_count]);
	}
}

/* ---- writing ---- */

static int
write_run(struct sums *s, const struct sums_batch *batches, unsigned n, struct err *err)
{
	uint64_t pages = 0, small_pages = s->base_bytes / SMALL_SHARE / SUMS_PAGE, keys = UINT64_MAX;
	unsigned small = 0, idle = idle_runs(s);
	struct sums_run *made = NULL;
	struct merge_plan plan;
	struct sums_merge *m;
	int result = 0;

	while (small < idle && (pages += s->runs.list[small]->pages) < small_pages)
		small++;
	if (s->runs.count - small == SUMS_RUNS_MAX)
		return (err_set(err, "index: its runs cannot be merged"));
	plan = plan_of_newest(s, small, ++s->writer.serial);
	plan.base = s->writer.reader.base;
	plan.batches = batches;
	plan.batch_count = n;
	m = merge_new(&s->folder, &s->writer.reader, &plan);
	if (m == NULL || merge_step(m, &keys, &made) != 0)
		result = err_sys(err, "index: write");
	merge_free(m);
	if (made == NULL) {
		(void)disk_unlink(s->folder.disk, DISK_ROOT, run_name(plan.serial).text);
	} else if (s->base != NULL && (result = base_empty(s->base, plan.serial, err)) != 0) {
		retire(s, made, true);
		publish(s, s->runs);
	} else {
		install(s, made);
		s->changed = true;
	}
	return (result);
}

/* Only a run can make the sections of older runs void. */
static bool
needs_run(const struct sums *s, const struct sums_batch *batch)
{
	struct sums_chain chain;
	enum result result = batch->clear ? chain_find(&chain, &s->runs, batch->uid) : RESULT_NONE;

	return (result == RESULT_OK ? chain.count > 0 || batch->sums == NULL : result == RESULT_ERROR);
}

static int
write_batches(struct sums *s, const struct sums_batch *batches, unsigned n, struct err *err)
{
	bool fits = s->base != NULL && base_fits(s->base, batches, n, s->base_bytes);
	int result;

	for (unsigned i = 0; i < n && fits; i++)
		fits = !needs_run(s, &batches[i]);
	if (!fits)
		return (write_run(s, batches, n, err));
	result = base_write(s->base, batches, n, err);
	publish(s, s->runs);
	return (result);
}

static int
write_removals(struct sums *s, struct err *err)
{
	struct sums_writer *w = &s->writer;

	while (w->removal_count > 0) {
		unsigned n = MIN(w->removal_count, REMOVE_AT_ONCE);

		if (write_batches(s, w->removals + w->removal_count - n, n, err) != 0)
			return (-1);
		w->removal_count -= n;
	}
	return (0);
}

int
sums_write(struct sums *s, const struct sums_batch *batches, unsigned n, struct err *err)
{
	uint64_t effort = MERGE_LEAST;
	int result;

	disk_may_wait(true);
	for (unsigned i = 0; i < n; i++)
		effort += MERGE_EFFORT * batches[i].sums->len;
	pthread_mutex_lock(&s->writer.lock);
	result = write_removals(s, err);
	if (result == 0 && n > 0)
		result = write_batches(s, batches, n, err);
	if (result == 0 || s->runs.count > RUNS_MANY)
		merge_some(s, s->runs.count > RUNS_MANY ? UINT64_MAX : effort);
	close_retired(s, false);
	pthread_mutex_unlock(&s->writer.lock);
	return (result);
}

void
sums_remove(struct sums *s, uint64_t uid)
{
	struct sums_writer *w = &s->writer;
	struct sums_chain chain;

	pthread_mutex_lock(&w->lock);
	if ((s->base != NULL || chain_find(&chain, &s->runs, uid) != RESULT_NONE) &&
	    ARRAY_RESERVE(w->removals, w->removal_room, w->removal_count + 1) == 0)
		w->removals[w->removal_count++] = (struct sums_batch){ .uid = uid, .clear = true };
	pthread_mutex_unlock(&w->lock);
	(void)sums_write(s, NULL, 0, NULL);
}

/* ---- tidying ---- */

uint64_t
sums_key_count(const struct run_set *runs)
{
	uint64_t keys = 0;

	for (unsigned i = 0; i < runs->count; i++)
		keys += runs->list[i]->keys;
	return (keys);
}

/* An attempt that cannot succeed would take the last free bytes from the journal. */
static bool
has_room_for_copy(const struct sums *s)
{
	uint64_t space;

	return (disk_space(s->folder.disk, DISK_ROOT, &space) != 0 || space >= s->copy_bytes);
}

/* A merge that followed a write may have failed, since the blocks of that checkpoint had not been freed yet. */
static void
begin_urgent_merge(struct sums *s)
{
	s->writer.has_void = false;
	end_merges(&s->writer);
	if (!has_room_for_copy(s))
		return;
	s->writer.rest = 0;
	begin_merge(s, s->runs.count);
}

enum result
sums_tidy(struct sums *s, bool urgent)
{
	struct sums_writer *w = &s->writer;
	bool more;

	disk_may_wait(true);
	pthread_mutex_lock(&w->lock);
	(void)write_removals(s, NULL);
	if (w->rest == 0 && w->merge_count == 0 && atomic_exchange(&s->changed, false) && s->merge_bytes > 0)
		begin_merge(s, s->runs.count);
	if (urgent && w->has_void && (w->rest > 0 || w->merge_count == 0))
		begin_urgent_merge(s);
	merge_some(s, TIDY_AT_ONCE);
	if (w->rest > 0)
		s->changed = true;
	more = w->rest == 0 && w->merge_count > 0;
	close_retired(s, false);
	pthread_mutex_unlock(&w->lock);
	return (more ? RESULT_AGAIN : RESULT_OK);
}

/* ---- erasing ---- */

/* The base's contents become a run, and a new file takes its place. */
static int
replace_base(struct sums *s)
{
	struct sums_base *old = s->base, *next;

	if (write_run(s, NULL, 0, NULL) != 0 || (next = base_successor(old, NULL)) == NULL)
		return (-1);
	pthread_mutex_lock(&s->lock);
	s->base = next;
	s->reader.base = base_view(next, BASE_OWNER);
	s->writer.reader.base = base_view(next, BASE_WRITER);
	pthread_mutex_unlock(&s->lock);
	base_close(old);
	return (0);
}

/* That drops every key without messages. */
static int
merge_all(struct sums *s)
{
	struct sums_writer *w = &s->writer;
	struct sums_run *made = NULL;
	uint64_t keys = UINT64_MAX;

	end_merges(w);
	if (s->runs.count == 0)
		return (0);
	if (has_room_for_copy(s))
		begin_merge(s, s->runs.count);
	if (w->merge_count > 0 && merge_step(w->merges[0], &keys, &made) == 0)
		install(s, made);
	end_merges(w);
	return (made == NULL ? -1 : 0);
}

/* RESULT_OK: the key has messages.  The base is empty. */
static enum result
find_in_runs(struct sums *s, uint64_t uid, struct str key)
{
	enum result result = RESULT_NONE;
	struct sums_chain chain;
	struct run_cursor c;

	(void)chain_find(&chain, &s->runs, uid);
	for (unsigned i = 0; i < chain.count && result == RESULT_NONE; i++)
		if ((result = run_get(&s->writer.reader, &c, chain.list[i], key, run_hash(&s->folder, key))) == RESULT_OK)
			return (c.pair.value.n > 0 ? RESULT_OK : RESULT_NONE);
	return (result);
}

/* The newest run goes last, since its empty value hides the others.  A merge may have copied the key already. */
static int
prune_runs(struct sums *s, uint64_t uid, struct str key)
{
	enum result result = find_in_runs(s, uid, key);

	if (result != RESULT_NONE)
		return (result == RESULT_OK ? 0 : -1);
	for (unsigned i = s->runs.count; i-- > 0 && result != RESULT_ERROR;) {
		const struct run_section *section = run_section_from(s->runs.list[i], uid);

		if (section != NULL && section->uid == uid &&
		    (result = run_prune(&s->writer.reader, section, key, &s->lock)) != RESULT_NONE && i >= idle_runs(s))
			end_merges(&s->writer);
	}
	return (result == RESULT_ERROR ? -1 : 0);
}

/* After a failed sync the cache may show a page that the disk lacks, so pruning is not tried again. */
static int
erase_keys(struct sums *s, uint64_t uid, struct sums_erasure *e)
{
	if (s->base != NULL && replace_base(s) != 0)
		return (-1);
	for (struct rd in = rd_of(e->keys.data, e->keys.len); !e->unknown && rd_left(&in) > 0;)
		e->unknown = prune_runs(s, uid, rd_str16(&in)) != 0;
	return (e->unknown && merge_all(s) != 0 ? -1 : disk_sync(s->folder.disk, DISK_ROOT));
}

enum result
sums_erase(struct sums *s, uint64_t uid, struct sums_erasure *e)
{
	int result;

	if (s->base != NULL && bounded_reads_are_stuck()) /* That read may be of the base's file. */
		return (WAIT_READ);
	disk_may_wait(true);
	pthread_mutex_lock(&s->writer.lock);
	result = erase_keys(s, uid, e);
	close_retired(s, false);
	pthread_mutex_unlock(&s->writer.lock);
	return (result_of(result));
}
