/*
 * The sums by subject of a stream: in memory, and behind that in the index.
 */
#include "config.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "natsd-js/store/block/block.h"
#include "natsd-js/store/subject/stream_sums.h"

#define BEHIND_MAX 2048u /* sums of a stream; beyond them an append asks the index itself */
#define SUM_BYTES 128u		/* memory of one subject's sum, roughly */
#define SUMS_BEHIND_LEAST 512u
#define SUMS_BEHIND_MOST 131072u /* setting more apart would hold up the owner */
#define VERIFY_AT_ONCE 1000u
#define STAGED_BYTES_MAX ((size_t)1 << 30)

static void
staged_drop(struct stream *s)
{
	buf_free(&s->sums->staged);
	s->sums->staged_count = 0;
}

void
stream_sums_clear(struct stream *s)
{
	s->store->subjects->dropped_bytes += s->sums->subjects.bytes;
	subjects_clear(&s->sums->subjects, store_discards(s->store));
	staged_drop(s);
	s->sums->clear = true;
	stream_void_filters(s);
}

void
stream_sums_free(struct stream *s)
{
	stream_sums_clear(s);
	buf_free(&s->sums->erased.keys);
}

void
stream_sums_damaged(struct stream *s)
{
	store_report(s->store, false, "stream %016" PRIx64 ": its index is damaged, and made again", s->uid);
	recount_request(s);
}

/* The pattern of a stream that is empty begins anew. */
void
stream_sums_see(struct stream *s, struct str subject, const struct subject_sum *sum)
{
	const struct subject_sum *sibling = sum == NULL ? NULL : (const void *)sum->link.next;

	if (s->messages == 0)
		s->sums->pattern.len = 0;
	else if (s->sums->pattern.open && sibling != NULL && sibling->count > 0 && !s->sums->doubtful &&
	    subject.n > 0 && subject.p[subject.n - 1] != '.')
		return;
	pattern_add(&s->sums->pattern, subject);
}

void
stream_sums_emptied(struct stream *s)
{
	if (s->sums->skip)
		return;
	stream_sums_clear(s);
	s->store->subjects->recounts_ended += s->sums->doubtful;
	s->sums->doubtful = false;
	s->sums->recount = (struct recount){ .state = RECOUNT_NOT_BEGUN };
}

static bool
is_pending(const struct sums_erasure *e)
{
	return (e->unknown || e->keys.len > 0);
}

static void
erasure_add(struct sums_erasure *e, const void *keys, size_t n)
{
	e->keys.max = STAGED_BYTES_MAX;
	e->unknown |= n > 0 && buf_add(&e->keys, keys, n) != 0;
}

void
stream_sums_erase(struct stream *s, struct str key)
{
	uint8_t bytes[sizeof(uint16_t) + SUMS_KEY_MAX];
	struct wr out = wr_of(bytes, sizeof(bytes));

	if (s->messages == 0)
		pattern_set(&s->sums->pattern, STR(">"));
	if (s->store->subjects->index == NULL)
		return;
	if (key.p != NULL)
		wr_str16(&out, key);
	erasure_add(&s->sums->erased, bytes, wr_len(&out));
	s->sums->erased.unknown |= key.p == NULL;
	if (s->sums->erasure == ERASURE_FAILED)
		s->sums->erasure = ERASURE_IDLE;
}

bool
stream_sums_are_erased(const struct stream *s)
{
	return (s->sums->erasure == ERASURE_IDLE && !is_pending(&s->sums->erased));
}

/* Unless the batch is whole, the removal of a subject may be among the sums that are left. */
static void
erasure_cut(struct stream *s, struct sums_job *j)
{
	j->erasure = RESULT_NONE;
	if (!j->whole || !is_pending(&s->sums->erased))
		return;
	j->erased = s->sums->erased;
	s->sums->erased = (struct sums_erasure){ .unknown = false };
	s->sums->erasure = ERASURE_IN_JOB;
}

void
sums_job_erase(struct sums_job *j, struct sums *index, uint64_t uid)
{
	if (is_pending(&j->erased))
		j->erasure = sums_erase(index, uid, &j->erased);
}

/* After any failure the removal of a subject is written again, and with it its key. */
static void
erasure_landed(struct stream *s, const struct sums_job *j, bool index_failed, bool job_failed)
{
	if (is_pending(&j->erased)) {
		s->sums->erasure = index_failed || j->erasure == RESULT_ERROR ? ERASURE_FAILED : ERASURE_IDLE;
		if (job_failed || j->erasure != RESULT_OK) {
			erasure_add(&s->sums->erased, j->erased.keys.data, j->erased.keys.len);
			s->sums->erased.unknown |= j->erased.unknown;
		}
	}
	if (!is_pending(&s->sums->erased))
		return;
	stream_touch(s);
	if (!j->whole && !s->sums->doubtful && !index_failed && s->sums->subjects.behind == 0)
		(void)store_cut_soon(s->store);
}

void
stream_sums_replay(struct stream *s, uint64_t commit)
{
	s->sums->skip = commit <= s->sums->commit;
}

void
store_sums_open(struct store *store)
{
	struct sums_options o = { .folder = store->options.index, .keys = store->options.keys,
		.memory = store->options.subject_cache, .base_bytes = store->options.index_base };
	struct err why;

	if (store->options.index == NULL || store->options.read_only)
		return;
	if ((store->subjects->index = sums_open(&o, &why)) == NULL)
		store->subjects->why_none = why;
}

const char *
store_index_error(const struct store *store)
{
	return (store->subjects->why_none.text);
}

/* What the index says of it counts from here on, or it is made again. */
int
stream_sums_open(struct stream *s, struct err *err)
{
	struct store *store = s->store;
	struct sums_point p;

	/* Who only looks may never ask for them. */
	if (store->options.read_only) {
		recount_request(s);
		return (0);
	}
	if (store->subjects->index == NULL || store->subjects->renewing ||
	    sums_point(store->subjects->index, s->uid, &p) != RESULT_OK || p.life - store->id > p.commit ||
	    p.commit < s->point_commit || p.commit == 0) {
		recount_request(s);
		if (s->messages > store->options.recount_at_open && store->subjects->index != NULL)
			store_report(store, false, "stream %016" PRIx64 " waits while the subjects of its %" PRIu64
			    " messages are indexed", s->uid, s->messages);
		if (s->messages > store->options.recount_at_open || steps_in_turn())
			return (0);
		return (recount_slice(s, err) == RESULT_OK ? 0 : -1);
	}
	s->sums->commit = p.commit;
	s->sums->state_commit = p.life - store->id;
	s->sums->subjects.count = p.subjects;
	s->sums->subjects.partial = p.subjects > 0;
	s->sums->unseen = true;
	store->subjects->verify_uid = s->uid;
	return (0);
}

/* ---- looking up ---- */

/* Never RESULT_ERROR: a damaged index makes the sums doubtful, and has no answers until the recount begins. */
static enum result
ask(struct stream *s, struct str subject, struct sum *found)
{
	enum result result;

	assert(!s->store->subjects->renewing);
	if (s->sums->doubtful && s->sums->recount.state == RECOUNT_NOT_BEGUN)
		return (RESULT_NONE);
	result = bounded_reads_are_late() ? WAIT_READ : sums_find(s->store->subjects->index, s->uid, subject, found);
	if (result != RESULT_ERROR)
		return (result);
	if (s->sums->doubtful)
		s->sums->recount.state = RECOUNT_INDEX_FAILED;
	else
		stream_sums_damaged(s);
	return (RESULT_NONE);
}

static struct subject_sum *
fetch(struct stream *s, struct str subject)
{
	struct subject_sum *sum;
	struct sum found;

	if (ask(s, subject, &found) != RESULT_OK)
		return (NULL);
	sum = subjects_add(&s->sums->subjects, subject);
	if (sum == NULL)
		return (NULL);
	sum->first = found.first;
	sum->last = found.last;
	sum->count = found.count;
	sum->first_old = found.first_old;
	sum->last_old = found.last_old;
	s->store->subjects->fetched++;
	return (sum);
}

/* What the index has of it is added to what came since; false: the index is late. */
static bool
catch_up(struct stream *s, struct subject_sum *sum)
{
	struct subjects *t = &s->sums->subjects;
	struct sum found;
	enum result result = ask(s, subject_text(sum), &found);

	if (result == WAIT_READ)
		return (false);
	if (result == RESULT_OK) {
		t->count -= sum->count > 0; /* it was there, and is counted there */
		sum->first = found.first;
		sum->first_old = found.first_old;
		if (sum->count == 0) {
			sum->last = found.last;
			sum->last_old = found.last_old;
		}
		sum->count += found.count;
	}
	subjects_behind(t, sum, false);
	return (true);
}

enum result
stream_sums_catch_up(struct stream *s)
{
	while (s->sums->subjects.behind > 0) {
		(void)catch_up(s, LIST_FIRST(&s->sums->subjects.behind_list));
		if (steps_spent() || bounded_reads_are_late())
			return (bounded_reads_are_late() ? WAIT_READ : RESULT_AGAIN);
	}
	return (RESULT_OK);
}

/* For work that can leave some behind. */
static enum result
catch_up_in_time(struct stream *s)
{
	enum result result;

	bounded_reads_begin();
	result = stream_sums_catch_up(s);
	(void)bounded_reads_end();
	return (result);
}

/* There are at most BEHIND_MAX, but while the sums are replayed or made again, or after the disk has hung. */
static void
catch_up_all(struct stream *s)
{
	struct steps_held held = steps_hold();

	(void)stream_sums_catch_up(s);
	steps_release(held);
}

void
store_sums_catch_up(struct store *store)
{
	if (!store->subjects->behind)
		return;
	store->subjects->behind = false;
	/* Who has some waits for a checkpoint, too. */
	for (struct stream *s = store->dirty; s != NULL; s = s->next_dirty)
		if (s->sums->subjects.behind > 0 && is_unfinished(catch_up_in_time(s))) {
			store->subjects->behind = true;
			return;
		}
}

uint64_t
stream_sums_count(struct stream *s)
{
	STEPS_UNIT((void)catch_up_in_time(s));
	return (s->sums->subjects.count);
}

enum result
stream_sums_ready(struct stream *s, struct err *err)
{
	enum result result;

	if (stream_is_offline(s))
		return (stream_ready(s, err));
	do {
		if (s->sums->doubtful && (result = recount_slice(s, err)) != RESULT_OK)
			return (result);
		catch_up_all(s);
	} while (s->sums->doubtful);
	return (stream_sums_answered(s, err));
}

enum result
stream_sums_answered(const struct stream *s, struct err *err)
{
	if (bounded_reads_are_late())
		return (read_is_late(err));
	return (s->sums->doubtful ? recount_failure(err) : RESULT_OK);
}

static struct subject_sum *
get_unasked(struct stream *s, struct str subject, bool *added)
{
	struct subject_sum *sum = subjects_get(&s->sums->subjects, subject, added);

	if (*added && s->sums->subjects.partial) {
		subjects_behind(&s->sums->subjects, sum, true);
		s->store->subjects->behind = true;
	}
	return (sum);
}

struct subject_sum *
stream_sum_later(struct stream *s, struct str subject)
{
	bool added;
	struct subject_sum *sum = get_unasked(s, subject, &added);

	if (added && s->sums->subjects.behind > BEHIND_MAX && !s->store->replaying && !s->sums->doubtful)
		return (stream_sum_get(s, subject));
	return (sum);
}

/* In memory now, also when it is gone.  Means nothing if the sums are doubtful afterwards. */
static struct subject_sum *
find(struct stream *s, struct str subject)
{
	struct subject_sum *sum = subjects_recent(&s->sums->subjects, subject);

	if (sum != NULL)
		return (!sum->behind || catch_up(s, sum) ? sum : NULL);
	return (s->sums->subjects.partial ? fetch(s, subject) : NULL);
}

struct subject_sum *
stream_sum(struct stream *s, struct str subject)
{
	struct subject_sum *sum;

	disk_may_read(true);
	do {
		if (s->sums->doubtful && (s->store->replaying || recount_await(s, NULL) != RESULT_OK))
			return (NULL);
		sum = find(s, subject);
	} while (s->sums->doubtful);
	return (sum != NULL && sum->count > 0 ? sum : NULL);
}

struct subject_sum *
stream_sum_get(struct stream *s, struct str subject)
{
	struct subject_sum *sum;
	bool added, late;

	do {
		if (s->sums->doubtful && (recount_is_deferred(s) || recount_await(s, NULL) != RESULT_OK))
			return (NULL);
		bounded_reads_begin();
		sum = find(s, subject);
		late = bounded_reads_end();
	} while (s->sums->doubtful);
	if (late)
		return (get_unasked(s, subject, &added));
	return (sum != NULL ? sum : subjects_add(&s->sums->subjects, subject));
}

static bool
look(struct stream *s, struct str subject, struct sum *sum)
{
	struct subject_sum *at = subjects_find(&s->sums->subjects, subject);

	if (at == NULL)
		return (s->sums->subjects.partial && ask(s, subject, sum) == RESULT_OK);
	if (at->behind && !catch_up(s, at))
		return (false);
	*sum = sum_of(at);
	return (at->count > 0);
}

bool
stream_sum_peek(struct stream *s, struct str subject, struct sum *sum)
{
	bool found;

	disk_may_read(true);
	do {
		if (s->sums->doubtful && recount_await(s, NULL) != RESULT_OK)
			return (false);
		found = look(s, subject, sum);
	} while (s->sums->doubtful);
	return (found);
}

/* ---- to the disk ---- */

/* Sums that the index lacks may take a quarter of the subject cache; more while it fails. */
bool
stream_sums_backlog_reaches(struct stream *s, unsigned quarters)
{
	size_t most = s->store->options.subject_cache / 4 / SUM_BYTES;
	size_t unwritten = s->sums->subjects.dirty + s->sums->staged_count;

	if (most < SUMS_BEHIND_LEAST)
		most = SUMS_BEHIND_LEAST;
	if (most > SUMS_BEHIND_MOST)
		most = SUMS_BEHIND_MOST;
	if (s->store->subjects->index == NULL || unwritten < most / 2)
		return (false);
	(void)store_cut_soon(s->store);
	return (!s->store->cut_failed && !s->store->subjects->failing && unwritten >= most / 4 * quarters);
}

bool
stream_sums_wait(struct stream *s)
{
	return (stream_sums_backlog_reaches(s, 4));
}

#define SUMS_AT_ONCE 65536u
#define UNSTAGED_MAX 4096u /* sums that a cut encodes itself */

/* Of one stream in one checkpoint: their copies take about a tenth of the cache. */
static size_t
sums_at_once(const struct store *store)
{
	size_t share = store->options.subject_cache / 1024;

	return (share > SUMS_AT_ONCE ? share : SUMS_AT_ONCE);
}

/* Dirty sums are encoded for the next cut, except those that a late index leaves behind.  RESULT_ERROR: no memory. */
static enum result
stage(struct stream *s)
{
	struct subjects *t = &s->sums->subjects;

	if (is_unfinished(catch_up_in_time(s)) && steps_spent())
		return (RESULT_AGAIN);
	while (t->dirty > t->behind && s->sums->staged_count < sums_at_once(s->store)) {
		struct subject_sum *at = LIST_FIRST(&t->dirty_list);
		struct sum sum = sum_of(at);

		s->sums->staged.max = STAGED_BYTES_MAX;
		if (sums_put(&s->sums->staged, subject_text(at), &sum) != 0)
			return (RESULT_ERROR);
		subjects_clean(t, at);
		at->cut = s->sums->cut + 1;
		s->sums->staged_count++;
		if (steps_spent())
			return (RESULT_AGAIN);
	}
	return (RESULT_OK);
}

/* Under continuous writes it ends when a stream has staged all that one cut takes. */
enum result
store_sums_stage(struct store *store)
{
	size_t left = 0;

	if (store->subjects->index == NULL)
		return (RESULT_OK);
	for (struct stream *s = store->dirty; s != NULL; s = s->next_dirty) {
		if (stream_is_stuck(s) || s->sums->staged_count >= sums_at_once(store))
			continue;
		if (left + s->sums->subjects.dirty > UNSTAGED_MAX && is_unfinished(stage(s)))
			return (RESULT_AGAIN);
		left += s->sums->subjects.dirty;
	}
	return (RESULT_OK);
}

int
stream_sums_cut(struct stream *s, struct sums_job *j, uint64_t state_commit, bool replayable)
{
	struct subjects *t = &s->sums->subjects;
	struct steps_held held;
	enum result result;

	if (s->store->subjects->index == NULL)
		return (0);
	held = steps_hold();
	result = stage(s);
	steps_release(held);
	if (result != RESULT_OK)
		return (-1);
	j->batch = s->sums->staged;
	s->sums->staged = BUF_INIT(STAGED_BYTES_MAX);
	s->sums->staged_count = 0;
	s->sums->cut++;
	j->wanted = true;
	j->clear = s->sums->clear;
	j->cut = s->sums->cut;
	/* One of several parts says commit 0: not to be trusted. */
	j->whole = t->dirty == 0 && !s->sums->doubtful && replayable;
	j->point = (struct sums_point){ .subjects = t->count, .life = s->store->id + state_commit };
	s->sums->clear = false;
	erasure_cut(s, j);
	return (0);
}

void
sums_job_set_commit(struct sums_job *j, uint64_t commit)
{
	if (j->whole)
		j->point.commit = commit;
}

struct sums_batch
sums_job_batch(struct sums_job *j, uint64_t uid)
{
	return ((struct sums_batch){ .uid = uid, .sums = &j->batch, .clear = j->clear, .point = j->point });
}

void
sums_job_free(struct sums_job *j)
{
	buf_free(&j->batch);
	buf_free(&j->erased.keys);
}

/* All that were set apart in this cut or a later one. */
static void
dirty_again(struct subjects *t, uint32_t cut)
{
	struct subject_sum *sum;

	steps_take(t->sums.count);
	for (size_t cursor = 0; (sum = id_table_next(&t->sums, &cursor)) != NULL;)
		if (sum->cut >= cut)
			subjects_changed(t, sum);
}

void
stream_sums_landed(struct stream *s, const struct sums_job *j, bool index_failed, bool job_failed)
{
	bool failed = index_failed || job_failed;
	struct subjects *t = &s->sums->subjects;

	if (index_failed && !s->store->subjects->failing)
		store_report(s->store, false, "the index cannot be written: it waits in memory");
	else if (!failed && s->store->subjects->failing)
		store_report(s->store, false, "the index is written again");
	s->store->subjects->failing = index_failed;
	erasure_landed(s, j, index_failed, job_failed);
	if (!failed) {
		s->sums->landed = j->cut;
		s->store->subjects->trimming |= !s->sums->doubtful && subjects_sweep_begin(t);
		if (j->whole)
			s->sums->commit = j->point.commit;
		if (t->dirty > 0)
			stream_touch(s);
		return;
	}
	s->sums->clear |= j->clear;
	dirty_again(t, s->sums->landed + 1);
}

/* What was only in the old index is counted again.  All other sums are dirty, so they stay in memory and
 * nobody asks the index before the next checkpoint. */
static void
index_lost(struct stream *s)
{
	struct subjects *t = &s->sums->subjects;

	s->sums->unseen = false;
	if (t->partial || t->behind > 0) {
		recount_request(s);
		stream_sums_clear(s);
	}
	staged_drop(s);
	dirty_again(t, 0);
}

struct renewal {
	struct errand errand;
	struct sums *index;
};

static enum result
renewal_run(struct errand *errand)
{
	sums_renew(((struct renewal *)errand)->index);
	return (RESULT_OK);
}

static void
renewal_end(struct errand *errand, struct store *store)
{
	free(errand);
	if (store == NULL)
		return;
	store->subjects->renewing = false;
	if (!sums_worn(store->subjects->index))
		store_report(store, false, "the subject index was replaced and will be rebuilt");
}

struct errand *
store_sums_renewal(struct store *store)
{
	struct subject_cache *c = store->subjects;
	struct renewal *x;

	if (c->index == NULL || !sums_worn(c->index) || (x = malloc(sizeof(*x))) == NULL)
		return (NULL);
	*x = (struct renewal){ .errand = { .run = renewal_run, .end = renewal_end }, .index = c->index };
	c->renewing = true;
	c->verify_uid = 0;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		index_lost(s);
	return (&x->errand);
}

#define TIDY_MS 1000

struct tidying {
	struct errand errand;
	struct sums *index;
	bool urgent, more;
};

static enum result
tidying_run(struct errand *errand)
{
	struct tidying *x = (struct tidying *)errand;

	x->more = sums_tidy(x->index, x->urgent) == RESULT_AGAIN;
	return (RESULT_OK);
}

static void
tidying_end(struct errand *errand, struct store *store)
{
	if (store != NULL)
		store->subjects->tidying = ((struct tidying *)errand)->more;
	free(errand);
}

/* Urgent tidying would give back space. */
static bool
is_merging(const struct store *store)
{
	const struct subject_cache *c = store->subjects;

	return (c->index != NULL && !c->recounting && !c->renewing && sums_is_merging(c->index));
}

struct errand *
store_sums_tidying(struct store *store, struct mono now, bool urgent)
{
	struct subject_cache *c = store->subjects;
	struct tidying *x;

	c->tidying |= urgent && is_merging(store);
	if (c->index == NULL || c->recounting || (!c->tidying && mono_before(now, c->tidy_at)))
		return (NULL);
	c->tidy_at = mono_add_ms(now, TIDY_MS);
	if ((!c->tidying && !sums_is_untidy(c->index)) || (x = malloc(sizeof(*x))) == NULL)
		return (NULL);
	*x = (struct tidying){ .errand = { .run = tidying_run, .end = tidying_end }, .index = c->index, .urgent = urgent };
	return (&x->errand);
}

/* Streams that take more than an equal share of the cache give up the excess, each by what it has. */
void
store_sums_trim(struct store *store)
{
	size_t total = 0, large = 0, most = store->options.subject_cache, share;
	double part;

	if (store->subjects->index == NULL || store->all == NULL)
		return;
	store->subjects->fetched = 0;
	share = most / store->stream_count;
	for (struct stream *s = store->all; s != NULL; s = s->next_all) {
		total += s->sums->subjects.bytes;
		large += s->sums->subjects.bytes > share ? s->sums->subjects.bytes : 0;
	}
	if (total <= most)
		return;
	part = (double)(most - (total - large)) / (double)large;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (s->sums->subjects.bytes > share)
			subjects_trim_begin(&s->sums->subjects, (size_t)((double)s->sums->subjects.bytes * part));
	store->subjects->trimming = true;
	store_sums_tend(store);
}

static enum result
trim_slice(struct stream *s)
{
	struct subjects *t = &s->sums->subjects;
	size_t before = t->bytes;
	bool sweeps = t->sweeping;
	enum result result = subjects_trim(t, s->sums->landed);

	if (sweeps)
		s->store->subjects->dropped_bytes += before - t->bytes;
	return (result);
}

void
store_sums_tend(struct store *store)
{
	if (!store->subjects->trimming)
		return;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		if (s->sums->subjects.trim_left > 0 && s->sums->recount.state != RECOUNT_IN_MEMORY && is_unfinished(trim_slice(s)))
			return;
	store->subjects->trimming = false;
}

/* What an older life left in the index is looked at once, stream by stream. */
static void
verify_some(struct store *store)
{
	struct stream *s = store_by_uid(store, store->subjects->verify_uid);
	enum result result;

	while (s != NULL && !s->sums->unseen)
		s = s->next_all;
	if (s == NULL)
		for (s = store->all; s != NULL && !s->sums->unseen; s = s->next_all)
			;
	store->subjects->verify_uid = s == NULL ? 0 : s->uid;
	if (s == NULL)
		return;
	steps_take(4 * VERIFY_AT_ONCE);
	bounded_reads_begin();
	STEPS_UNIT(result = sums_verify(store->subjects->index, s->uid, VERIFY_AT_ONCE));
	(void)bounded_reads_end();
	s->sums->unseen = is_unfinished(result);
	if (result == RESULT_ERROR)
		stream_sums_damaged(s);
}

void
store_sums_verify(struct store *store)
{
	if (store->subjects->verify_uid != 0)
		verify_some(store);
}
