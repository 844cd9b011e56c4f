/*
 * What a checkpoint brings goes to the table `fresh` as long as that is small; then all of it becomes a run, and runs
 * become larger ones, so much with each batch as it brings itself, times MERGE_EFFORT.
 */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/cursor.h"
#include "common/disk/disk_wait.h"
#include "natsd-js/store/subject/sums_priv_old.h"

#define FRESH_BYTES (1u << 20) /* of pages: a transaction may keep all of them in memory */
#define PAIR_BYTES 64u	       /* in a page, beside key and value: about */
#define REMOVE_AT_ONCE 4096u
#define MERGE_EFFORT 16u /* keys for each one that comes, at most */
#define PLACE_EFFORT 4u	 /* keys that are placed in the time in which one is merged */
#define MERGE_LEAST 4096u
#define MERGE_TIER 4u /* runs of about one size become one */
#define RUNS_MANY 40u /* then merges are not put off */
#define VOID_KEPT 32768u /* keys; more than `fresh` can remove */
#define TIDY_AT_ONCE 65536u
#define REST 64u      /* batches, after a merge that failed */

static int
failed(struct err *err, const char *what, int error)
{
	return (err_set(err, "index: %s: %s", what, mdb_strerror(error)));
}

static MDB_val
val(const void *p, size_t n)
{
	MDB_val v = { .mv_size = n };

	memcpy(&v.mv_data, &p, sizeof(p)); /* only read from */
	return (v);
}

/* One that is there is in the digest, once. */
static void
digest_turn(struct sums *s, const MDB_val *key, const MDB_val *value)
{
	s->digest ^= sums_check(key, value->mv_data, value->mv_size);
}

static int
commit(struct sums *s, MDB_txn *txn)
{
	int error = mdb_txn_commit(txn);

	if (error == 0)
		run_lengthen(s->env);
	sums_reader_move(s);
	return (error);
}

/* ---- which runs there are ---- */

/* Behind all that txn does with what is fresh. */
static int
runs_list(struct sums *s, MDB_txn *txn, const struct sums_set *runs)
{
	uint8_t bytes[9], text[8 * (SUMS_RUNS_MAX + 4)];
	struct wr out = wr_of(text, sizeof(text));
	MDB_val key = val(bytes, sums_key_begin(bytes, 0, TAG_RUNS)), value;

	wr_u64(&out, s->serial);
	wr_u64(&out, s->since);
	wr_u64(&out, s->digest);
	for (unsigned i = 0; i < runs->count; i++)
		wr_u64(&out, runs->list[i]->serial);
	wr_u64(&out, sums_check(&key, text, wr_len(&out)));
	value = val(text, wr_len(&out));
	return (mdb_put(txn, s->table, &key, &value, 0));
}

static bool
is_listed(void *arg, uint64_t serial)
{
	const struct sums_set *runs = arg;

	for (unsigned i = 0; i < runs->count; i++)
		if (runs->list[i]->serial == serial)
			return (true);
	return (false);
}

/* It is small: all of it is looked at when the index is opened. */
static int
fresh_verify(struct sums *s, MDB_txn *txn)
{
	uint64_t want = s->digest;
	MDB_val key, value;
	MDB_cursor *at;
	int error = mdb_cursor_open(txn, s->fresh, &at);

	if (error != 0)
		return (error);
	for (s->digest = 0; error == 0;) {
		error = mdb_cursor_get(at, &key, &value, MDB_NEXT);
		if (error == 0)
			digest_turn(s, &key, &value);
	}
	mdb_cursor_close(at);
	if (error != MDB_NOTFOUND)
		return (error);
	return (s->digest == want ? 0 : MDB_CORRUPTED);
}

int
sums_runs_load(struct sums *s, MDB_txn *txn)
{
	uint8_t bytes[9];
	MDB_val key = val(bytes, sums_key_begin(bytes, 0, TAG_RUNS)), value;
	int error = mdb_get(txn, s->table, &key, &value);
	struct rd in;

	s->digest = 0;
	if (error == 0) {
		in = rd_of(value.mv_data, value.mv_size);
		s->serial = rd_u64(&in);
		s->since = rd_u64(&in);
		s->digest = rd_u64(&in);
		while (rd_left(&in) > 8 && s->runs.count < SUMS_RUNS_MAX) {
			struct sums_run *r = run_open(s->folder, rd_u64(&in));

			if (r == NULL)
				return (MDB_CORRUPTED);
			s->runs.list[s->runs.count++] = r;
		}
		if (in.short_ || value.mv_size < 32 ||
		    rd_u64(&in) != sums_check(&key, value.mv_data, value.mv_size - 8))
			return (MDB_CORRUPTED);
	}
	if (error == 0 || error == MDB_NOTFOUND)
		error = fresh_verify(s, txn);
	if (error != 0)
		return (error);
	runs_clean(s->folder, is_listed, &s->runs);
	s->version++;
	return (0);
}

/* The owner sees it from now on.  Before the txn that empties what is in a new run: who does not find it there
 * any more looks into the run. */
static void
runs_publish(struct sums *s, const struct sums_set *next)
{
	struct sums_set before = s->runs, held;

	sums_set_hold(&held, next);
	pthread_mutex_lock(&s->lock);
	s->runs = held;
	atomic_fetch_add_explicit(&s->version, 1, memory_order_release);
	pthread_mutex_unlock(&s->lock);
	sums_set_drop(&before);
}

static void
run_retire(struct sums *s, struct sums_run *r)
{
	run_unlink(s->folder, r->serial);
	run_hold(r);
	r->next_retired = s->retired;
	s->retired = r;
}

void
sums_retired_drop(struct sums *s, bool all)
{
	for (struct sums_run **at = &s->retired, *r; (r = *at) != NULL;) {
		if (all || r->holders == 1) {
			*at = r->next_retired;
			run_drop(r);
		} else {
			at = &r->next_retired;
		}
	}
	s->has_retired = s->retired != NULL;
}

/* `gone` neighbours from `at` on are replaced by the run, if there is one; whatever else is in txn happens with
 * it.  The run is the set's then.  An error: nothing happened. */
static int
runs_replace(struct sums *s, MDB_txn *txn, unsigned at, unsigned gone, struct sums_run *r)
{
	struct sums_set before, next = { .count = 0 };
	int error;

	sums_set_hold(&before, &s->runs);
	for (unsigned i = 0; i < at; i++)
		next.list[next.count++] = before.list[i];
	next.list[next.count++] = r;
	for (unsigned i = at + gone; i < before.count; i++)
		next.list[next.count++] = before.list[i];
	error = runs_list(s, txn, &next);
	if (error != 0) {
		mdb_txn_abort(txn);
	} else {
		runs_publish(s, &next);
		error = commit(s, txn);
		if (error != 0)
			runs_publish(s, &before);
	}
	for (unsigned i = at; i < at + gone && error == 0; i++)
		run_retire(s, before.list[i]);
	if (error != 0)
		run_unlink(s->folder, r->serial);
	run_drop(r);
	sums_set_drop(&before);
	return (error);
}

/* ---- points, and what is removed ---- */

/* Up to `most` keys of the stream that are in no run; *none when there are no more. */
static int
fresh_remove(struct sums *s, MDB_txn *txn, uint64_t uid, size_t most, bool *none)
{
	uint8_t bytes[9];
	MDB_val key = val(bytes, sums_key_begin(bytes, uid, TAG_WHOLE)), value;
	MDB_cursor *cursor;
	int error = mdb_cursor_open(txn, s->fresh, &cursor);

	*none = false;
	if (error != 0)
		return (error);
	error = mdb_cursor_get(cursor, &key, &value, MDB_SET_RANGE);
	for (size_t i = 0; error == 0 && i < most; i++) {
		if (key.mv_size < 8 || memcmp(key.mv_data, bytes, 8) != 0) {
			error = MDB_NOTFOUND;
			break;
		}
		digest_turn(s, &key, &value);
		error = mdb_cursor_del(cursor, 0);
		if (error == 0)
			error = mdb_cursor_get(cursor, &key, &value, MDB_NEXT);
	}
	mdb_cursor_close(cursor);
	*none = error == MDB_NOTFOUND;
	return (*none ? 0 : error);
}

/* Nothing of what runs have now counts for some stream.  The owner knows before it is so. */
static void
runs_outdate(struct sums *s)
{
	atomic_store_explicit(&s->since, s->serial + 1, memory_order_release);
}

/* The first run that counts for the stream; 0: all, or there is no such stream, and *known is false. */
static uint64_t
since_of(struct sums *s, MDB_txn *txn, uint64_t uid, bool *known)
{
	uint8_t bytes[9];
	MDB_val key = val(bytes, sums_key_begin(bytes, uid, TAG_POINT)), value;
	struct sums_point p;
	uint64_t since;

	*known = mdb_get(txn, s->table, &key, &value) == 0 &&
	    sums_point_read(&key, &value, &p, &since) == 0;
	return (*known ? since : 0);
}

static int
point_put(struct sums *s, MDB_txn *txn, const struct sums_batch *b)
{
	uint8_t bytes[9], text[POINT_BYTES];
	struct wr out = wr_of(text, sizeof(text));
	MDB_val key = val(bytes, sums_key_begin(bytes, b->uid, TAG_POINT));
	MDB_val value = val(text, sizeof(text));
	bool known, none;
	uint64_t since = since_of(s, txn, b->uid, &known);
	int error = 0;

	if (b->clear || !known) { /* what came before is void */
		since = s->serial + 1;
		runs_outdate(s);
		error = fresh_remove(s, txn, b->uid, SIZE_MAX, &none);
	}
	wr_u64(&out, b->point.commit);
	wr_u64(&out, b->point.subjects);
	wr_u64(&out, b->point.life);
	wr_u64(&out, since);
	wr_u64(&out, sums_check(&key, text, POINT_BYTES - 8));
	return (error != 0 ? error : mdb_put(txn, s->table, &key, &value, 0));
}

static enum sums_result
remove_some(struct sums *s, uint64_t uid)
{
	uint8_t bytes[9];
	MDB_val key = val(bytes, sums_key_begin(bytes, uid, TAG_POINT));
	MDB_txn *txn;
	bool none;
	int error;

	if (s->env == NULL || mdb_txn_begin(s->env, NULL, 0, &txn) != 0)
		return (SUMS_ERROR);
	error = fresh_remove(s, txn, uid, REMOVE_AT_ONCE, &none);
	if (none)
		runs_outdate(s);
	if (error == 0 && none)
		error = mdb_del(txn, s->table, &key, NULL);
	if (error == 0 || error == MDB_NOTFOUND)
		error = runs_list(s, txn, &s->runs);
	if (error != 0) {
		mdb_txn_abort(txn);
		return (SUMS_ERROR);
	}
	if (commit(s, txn) != 0)
		return (SUMS_ERROR);
	return (none ? SUMS_NONE : SUMS_OK);
}

enum sums_result
sums_remove(struct sums *s, uint64_t uid)
{
	enum sums_result result;
	uint64_t digest;

	disk_may_wait(true);
	pthread_mutex_lock(&s->writing);
	digest = s->digest;
	result = remove_some(s, uid);
	s->changed = true;
	s->digest = result == SUMS_ERROR ? digest : s->digest;
	pthread_mutex_unlock(&s->writing);
	return (result);
}

/* ---- runs become one ---- */

/* Nothing of the runs is read any more. */
static void
merging_close(struct sums_merging *g)
{
	unsigned count = g->merge.count;

	merge_end(&g->merge);
	for (unsigned i = 0; i < count; i++)
		mdb_txn_abort(g->merge.parts[i].txn);
}

static void
merging_end(struct sums_merging *g)
{
	merging_close(g);
	run_abort(&g->build);
	g->on = false;
}

void
sums_merges_end(struct sums *s)
{
	for (unsigned i = 0; i < MERGES_MAX; i++)
		if (s->merging[i].on)
			merging_end(&s->merging[i]);
}

/* One that is damaged is left as it is: the next life finds that out. */
static void
merging_fail(struct sums *s, struct sums_merging *g, int error)
{
	for (unsigned i = 0; i < g->count; i++)
		g->from[i]->busy = error == MDB_KEYEXIST || error == MDB_CORRUPTED;
	s->rest = REST;
	merging_end(g);
}

static int
merging_begin(struct sums *s, struct sums_merging *g, unsigned count)
{
	MDB_txn *txn;
	int error = 0;

	memset(g, 0, sizeof(*g));
	g->on = true;
	g->oldest = count == s->runs.count;
	merge_begin(&g->merge, NULL, 0);
	for (; g->count < count && error == 0; g->count++) {
		struct sums_run *r = g->from[g->count] = s->runs.list[g->count];

		r->busy = true;
		error = mdb_txn_begin(r->env, NULL, MDB_RDONLY, &txn);
		if (error == 0)
			merge_add(&g->merge, r->serial, txn, r->table);
	}
	if (error == 0)
		error = run_begin(&g->build, s->folder, ++s->serial, s->memory);
	if (error == 0)
		g->next = merge_next(&g->merge);
	return (error);
}

static unsigned
tier_of(uint64_t keys)
{
	return (keys < 1024 ? 0 : (63 - (unsigned)__builtin_clzll(keys)) / 2);
}

/*
 * How many, from the newest on: as soon as there are MERGE_TIER of about one size, all up to the oldest of these;
 * and all there are when the oldest is no more than half of it, so that what is void takes no more than what counts.
 */
static unsigned
worth_merging(const struct sums *s)
{
	unsigned tiers[33] = { 0 }, most = 0, i;
	uint64_t newer = 0;

	for (i = 0; i < s->runs.count && !s->runs.list[i]->busy; i++) {
		const struct sums_run *r = s->runs.list[i];

		if (++tiers[tier_of(r->keys)] >= MERGE_TIER ||
		    (i > 0 && i + 1 == s->runs.count && newer >= r->keys))
			most = i + 1;
		newer += r->keys;
	}
	return (most);
}

static void
merges_plan(struct sums *s, unsigned count)
{
	if (count == 0)
		return;
	for (unsigned i = 0; i < MERGES_MAX; i++) {
		struct sums_merging *g = &s->merging[i];
		int error;

		if (g->on)
			continue;
		error = merging_begin(s, g, count);
		if (error != 0)
			merging_fail(s, g, error);
		return;
	}
}

static int
merging_land(struct sums *s, struct sums_merging *g)
{
	struct sums_run *r;
	unsigned at = 0;
	MDB_txn *txn;
	int error = run_end(&g->build);

	if (error != 0)
		return (error);
	merging_close(g);
	r = run_open(s->folder, g->build.serial);
	if (r == NULL)
		return (MDB_CORRUPTED);
	error = mdb_txn_begin(s->env, NULL, 0, &txn);
	if (error != 0) {
		run_drop(r);
		return (error);
	}
	while (s->runs.list[at] != g->from[0])
		at++;
	error = runs_replace(s, txn, at, g->count, r);
	if (error == 0)
		merging_end(g);
	return (error);
}

/* Does what an older run says of this stream count? */
static bool
counts(struct sums *s, struct sums_merging *g, const struct merge_part *p)
{
	struct rd in = rd_of(p->key.mv_data, 8);
	uint64_t uid = 0;
	MDB_txn *txn;
	bool known;

	if (p->key.mv_size < 9)
		return (false);
	if (memcmp(g->uid, p->key.mv_data, sizeof(g->uid)) != 0) {
		memcpy(g->uid, p->key.mv_data, sizeof(g->uid));
		for (unsigned i = 0; i < 8; i++)
			uid = uid << 8 | rd_u8(&in);
		g->since = 0;
		if (mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn) == 0) {
			g->since = since_of(s, txn, uid, &known);
			g->since = known ? g->since : UINT64_MAX;
			mdb_txn_abort(txn);
		}
	}
	return (p->serial >= g->since && (p->value.mv_size > 0 || !g->oldest));
}

/* Some keys more; how many are left of them. */
static uint64_t
merging_go_on(struct sums *s, struct sums_merging *g, uint64_t most)
{
	uint64_t places;
	int error = 0;

	for (; g->next != NULL && most > 0 && error == 0; most--) {
		MDB_val key = g->next->key, value = g->next->value;

		if (counts(s, g, g->next))
			error = run_add(&g->build, &key, &value);
		g->next = merge_next(&g->merge);
	}
	if (error == 0)
		error = g->merge.error;
	if (error == 0 && g->next == NULL) {
		places = most > UINT64_MAX / PLACE_EFFORT ? most : most * PLACE_EFFORT;
		error = run_place(&g->build, &places);
		most = places / PLACE_EFFORT;
	}
	if (error == 0 && g->build.is_placed)
		error = merging_land(s, g);
	if (error != 0)
		merging_fail(s, g, error);
	return (most);
}

static struct sums_merging *
smallest(struct sums *s)
{
	struct sums_merging *best = NULL;

	for (unsigned i = 0; i < MERGES_MAX; i++) {
		struct sums_merging *g = &s->merging[i];

		if (g->on && (best == NULL || g->from[0]->serial > best->from[0]->serial))
			best = g;
	}
	return (best);
}

/* The newest first: they are the smallest, and more of them come. */
static void
merges_go_on(struct sums *s, uint64_t most)
{
	struct sums_merging *g;

	if (s->runs.count > RUNS_MANY)
		most = UINT64_MAX;
	else if (!atomic_load_explicit(&s->settled, memory_order_relaxed))
		return;
	if (s->rest > 0) {
		s->rest--;
		return;
	}
	while (most > 0 && s->rest == 0) {
		merges_plan(s, worth_merging(s));
		g = smallest(s);
		if (g == NULL)
			return;
		most = merging_go_on(s, g, most);
	}
}

static uint64_t
keys_of(const struct sums_set *runs)
{
	uint64_t keys = 0;

	for (unsigned i = 0; i < runs->count; i++)
		keys += runs->list[i]->keys;
	return (keys);
}

/* By the points of all streams.  A damaged run is left alone. */
static bool
is_mostly_void(struct sums *s)
{
	uint64_t subjects = 0, since;
	struct sums_point p;
	MDB_val key, value;
	MDB_cursor *at;
	MDB_txn *txn;
	int error;

	for (unsigned i = 0; i < s->runs.count; i++)
		if (s->runs.list[i]->busy)
			return (false);
	if (mdb_txn_begin(s->env, NULL, MDB_RDONLY, &txn) != 0)
		return (false);
	if ((error = mdb_cursor_open(txn, s->table, &at)) == 0) {
		while ((error = mdb_cursor_get(at, &key, &value, MDB_NEXT)) == 0)
			if (key.mv_size == 9 && ((const uint8_t *)key.mv_data)[8] == TAG_POINT &&
			    sums_point_read(&key, &value, &p, &since) == 0)
				subjects += p.subjects;
		mdb_cursor_close(at);
	}
	mdb_txn_abort(txn);
	return (error == MDB_NOTFOUND && keys_of(&s->runs) > 2 * subjects + VOID_KEPT);
}

/* While new runs come, their batches do the merging.  Looking at the runs also lets go of the retired ones. */
bool
sums_is_untidy(struct sums *s)
{
	uint64_t keys = keys_of(sums_runs_see(s));
	bool is_calm = s->seen_version == s->asked_version;

	s->asked_version = s->seen_version;
	return (is_calm && s->settled && (s->has_retired || (s->changed && keys > VOID_KEPT)));
}

bool
sums_tidy(struct sums *s)
{
	bool more = false;

	disk_may_wait(true);
	pthread_mutex_lock(&s->writing);
	if (s->env != NULL && s->rest == 0) {
		if (smallest(s) == NULL && atomic_exchange(&s->changed, false) && is_mostly_void(s))
			merges_plan(s, s->runs.count);
		if ((more = smallest(s) != NULL))
			(void)merging_go_on(s, smallest(s), TIDY_AT_ONCE);
	}
	sums_retired_drop(s, false);
	pthread_mutex_unlock(&s->writing);
	return (more);
}

/* ---- writing ---- */

static int
fresh_put(struct sums *s, MDB_txn *txn, const struct sums_pair *list, size_t count)
{
	MDB_val key, value, before;
	int error = 0;

	for (size_t i = 0; i < count && error == 0; i++) {
		key = val(list[i].key, list[i].n);
		if (mdb_get(txn, s->fresh, &key, &before) == 0)
			digest_turn(s, &key, &before);
		value = val(list[i].value_n > 0 ? list[i].value : list[i].key, list[i].value_n);
		if (value.mv_size > 0 || s->runs.count > 0) {
			digest_turn(s, &key, &value);
			error = mdb_put(txn, s->fresh, &key, &value, 0);
		} else {
			error = mdb_del(txn, s->fresh, &key, NULL);
		}
		error = error == MDB_NOTFOUND ? 0 : error;
	}
	return (error);
}

static int
run_fill(struct run_build *b, struct sums_merge *m, bool oldest)
{
	const struct merge_part *p;
	int error = 0;

	while (error == 0 && (p = merge_next(m)) != NULL) {
		MDB_val key = p->key, value = p->value;

		if (value.mv_size > 0 || !oldest)
			error = run_add(b, &key, &value);
	}
	return (error != 0 ? error : m->error);
}

/* What is fresh and what comes become a run. */
static int
run_write(struct sums *s, MDB_txn *txn, const struct sums_pair *list, size_t count, struct sums_run **r)
{
	struct run_build build;
	struct sums_merge m;
	int error;

	merge_begin(&m, NULL, 0);
	merge_add_pairs(&m, list, count);
	merge_add(&m, UINT64_MAX, txn, s->fresh);
	error = run_begin(&build, s->folder, ++s->serial, s->memory);
	if (error == 0)
		error = run_fill(&build, &m, s->runs.count == 0);
	if (error == 0)
		error = run_end(&build);
	merge_end(&m);
	if (error != 0) {
		run_abort(&build);
		return (error);
	}
	*r = run_open(s->folder, s->serial);
	s->digest = 0;
	return (*r == NULL ? MDB_CORRUPTED : mdb_drop(txn, s->fresh, 0));
}

static bool
fits(struct sums *s, MDB_txn *txn, const struct sums_batch *batches, unsigned n, size_t count)
{
	size_t bytes = count * PAIR_BYTES;
	MDB_stat st;

	if (mdb_stat(txn, s->fresh, &st) != 0)
		return (true);
	for (unsigned i = 0; i < n; i++)
		bytes += batches[i].sums->len;
	return (bytes + (st.ms_branch_pages + st.ms_leaf_pages) * s->page <= FRESH_BYTES);
}

static int
seals_put(struct sums *s, MDB_txn *txn)
{
	uint8_t bytes[9], count[8];
	MDB_val key = val(bytes, sums_key_begin(bytes, 0, TAG_SEALS));
	MDB_val value = val(count, sizeof(count));
	struct wr out = wr_of(count, sizeof(count));

	wr_u64(&out, s->seals);
	return (mdb_put(txn, s->table, &key, &value, 0));
}

static int
write_all(struct sums *s, MDB_txn *txn, const struct sums_batch *batches, unsigned n,
    const struct sums_pair *list, size_t count)
{
	struct sums_run *r = NULL;
	int error = s->seal == NULL ? 0 : seals_put(s, txn);

	for (unsigned i = 0; i < n && error == 0; i++)
		error = point_put(s, txn, &batches[i]);
	if (error == 0 && fits(s, txn, batches, n, count)) {
		error = fresh_put(s, txn, list, count);
		if (error == 0)
			error = runs_list(s, txn, &s->runs);
	} else if (error == 0) {
		error = run_write(s, txn, list, count, &r);
	}
	if (error == 0)
		return (r != NULL ? runs_replace(s, txn, 0, 0, r) : commit(s, txn));
	mdb_txn_abort(txn);
	if (r != NULL) {
		run_unlink(s->folder, r->serial);
		run_drop(r);
	}
	return (error);
}

int
sums_write(struct sums *s, const struct sums_batch *batches, unsigned n, struct err *err)
{
	size_t count;
	struct sums_pair *list = sums_pairs_sort(batches, n, &count);
	MDB_txn *txn;
	uint64_t digest;
	int error = list == NULL ? ENOMEM : 0;

	disk_may_wait(true);
	pthread_mutex_lock(&s->writing);
	digest = s->digest;
	if (error == 0)
		error = s->env == NULL ? MDB_PANIC : mdb_txn_begin(s->env, NULL, 0, &txn);
	if (error == 0)
		error = write_all(s, txn, batches, n, list, count);
	free(list);
	s->changed = true;
	if (error != 0)
		s->digest = digest;
	else
		merges_go_on(s, MERGE_LEAST + MERGE_EFFORT * count);
	sums_retired_drop(s, false);
	pthread_mutex_unlock(&s->writing);
	return (error == 0 ? 0 : failed(err, "write", error));
}
