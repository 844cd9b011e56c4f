#include "config.h"

#include "natsd-js/store/block/list.h"
#include "natsd-js/store/subject/stream_sums.h"

/* A recount that overflows the cache writes the subject index only once this many subjects have
 * changed, since each write costs disk syncs. */
#define ROOM_LEAST 4096u
#define COUNT_STEPS 3u
/* When per-subject counts are rebuilt, smaller streams go first.  A stream with at most this many
 * messages never waits for a smaller one. */
#define SMALL_MESSAGES 1000u

/* ---- the state ---- */

void
recount_request(struct stream *s)
{
	s->sums->doubtful = s->store->subjects->recounting = true;
	s->sums->recount = (struct recount){ .state = RECOUNT_NOT_BEGUN };
}

void
recount_missed(struct stream *s, uint64_t seq)
{
	if (!s->sums->doubtful || seq < s->sums->recount.next)
		recount_request(s);
}

bool
recount_is_deferred(const struct stream *s)
{
	return (s->sums->doubtful && (steps_in_turn() || s->store->replaying));
}

bool
stream_is_recounting(const struct stream *s)
{
	return (s->sums->doubtful && !s->sums->recount.unreadable && !stream_is_offline(s));
}

/* ---- memory ---- */

/* Whether a running recount should move per-subject totals from memory to the subject index: they
 * exceed the cache size, enough of them are unwritten, and the index works. */
static bool
exceeds_cache(const struct stream *s)
{
	const struct store *store = s->store;

	return (s->sums->subjects.bytes > store->options.subject_cache && s->sums->subjects.dirty >= ROOM_LEAST &&
	    s->sums->recount.state == RECOUNT_RUNNING && store->subjects->index != NULL && !store->subjects->failing);
}

/* Frees memory during a recount that runs outside the event loop: if the per-subject counts exceed
 * the cache, writes them to the subject index.  Skipped while a checkpoint may still be writing
 * older counts there. */
static void
make_room(struct stream *s)
{
	struct store *store = s->store;
	struct subjects *t = &s->sums->subjects;
	bool failed;

	if (!exceeds_cache(s) || s->job != NULL || store->subjects->renewing)
		return;
	do {
		struct sums_job j = { .batch = BUF_INIT(0) };

		failed = stream_sums_cut(s, &j, 0, false) != 0;
		if (!failed) {
			/* The recount is unfinished, so this batch is written with commit number 0,
			 * which marks the stream's entries in the subject index as incomplete. */
			struct sums_batch batch = sums_job_batch(&j, s->uid);

			failed = sums_write(store->subjects->index, &batch, 1, NULL) != 0;
			stream_sums_landed(s, &j, failed, false);
		}
		buf_free(&j.batch);
	} while (t->dirty > t->behind && !failed);
	if (failed) {
		s->sums->recount.state = RECOUNT_INDEX_FAILED;
		return;
	}
	subjects_trim_begin(t, store->options.subject_cache / 2);
	(void)subjects_trim(t, s->sums->landed);
}

/* Whether the recount must pause because its per-subject counts exceed the cache.  If so, requests
 * a checkpoint, which writes them to the index. */
static bool
waits_for_checkpoint(struct stream *s)
{
	if (!exceeds_cache(s) || stream_is_stuck(s) || s->store->cut_failed || journal_error(s->store->journal, NULL))
		return (false);
	stream_touch(s);
	(void)store_cut_soon(s->store);
	return (true);
}

/* ---- counting ---- */

struct counting {
	struct block *b;
	uint32_t next; /* lowest sequence not counted yet, relative to the block's first */
	uint32_t found;
	uint64_t bytes;
};

static int
count_message(struct stream *s, const struct record *r)
{
	struct subject_sum *sum = stream_sum_later(s, r->subject);

	if (sum == NULL)
		return (-1);
	subjects_count_in(&s->sums->subjects, sum, r->seq);
	s->sums->recount.next = r->seq + 1;
	if (sum->count == 1)
		pattern_add(&s->sums->recount.pattern, r->subject);
	return (0);
}

static int
count_record(void *arg, const struct record *r, uint32_t offset)
{
	struct counting *c = arg;
	struct block *b = c->b;
	struct stream *s = b->stream;
	uint32_t number;

	(void)offset;
	if (r->type != RECORD_MESSAGE || r->seq < b->first || r->seq > b->last)
		return (0);
	number = (uint32_t)(r->seq - b->first);
	if (number < c->next || block_dead(b, number))
		return (0);
	c->next = number + 1;
	c->found++;
	c->bytes += stream_record_size(s, r);
	if (r->seq < s->sums->recount.next)
		return (0);
	if (count_message(s, r) != 0)
		return (-1);
	if (!steps_in_turn())
		make_room(s);
	return (0);
}

/* Adds the block's remaining messages to the per-subject counts in one go, without yielding.
 * Damaged messages are skipped and reported as lost. */
static enum result
count_block(struct block *b, struct err *err)
{
	struct counting c = { .b = b };
	struct stream *s = b->stream;
	struct steps_held held = steps_hold();
	enum result result = block_need_removals(b, err);

	s->sums->recount.block = 0;
	if (result == RESULT_OK)
		result = block_scan(b, count_record, &c, NULL, err);
	/* The scan missed some messages, so have block_verify() report them as lost.  A loss would
	 * restart the recount, but these were never counted, so its progress is restored. */
	if (result == RESULT_OK && c.found < b->live) {
		struct recount progress = s->sums->recount;

		result = block_verify(b, err);
		s->sums->recount = progress;
	}
	steps_take(c.found);
	steps_release(held);
	if (result != RESULT_OK)
		return (RESULT_ERROR);
	block_recounted(b, c.bytes);
	s->sums->recount.next = b->last + 1;
	return (RESULT_OK);
}

/* Adds the block's messages to the per-subject counts one by one, until the slice ends.  Outside a
 * turn, or after an error, it counts the rest of the block at once. */
static enum result
count_some(struct block *b, struct err *err)
{
	struct stream *s = b->stream;
	struct recount *rc = &s->sums->recount;
	uint64_t began = steps_taken();
	uint32_t n = rc->next > b->first ? (uint32_t)(rc->next - b->first) : 0;
	struct record r;

	if (steps_slice() == 0 || (n > 0 && rc->block != b->number) || block_need_removals(b, NULL) != RESULT_OK)
		return (count_block(b, err));
	if (n == 0) {
		rc->block = b->number;
		rc->block_bytes = 0;
	}
	for (; (n = block_live_next(b, n)) != INDEX_NONE; n++) {
		if (slice_is_over(began))
			return (RESULT_OK);
		if (block_read(b, b->first + n, &r, NULL) != RESULT_OK || count_message(s, &r) != 0)
			return (count_block(b, err));
		rc->block_bytes += stream_record_size(s, &r);
		steps_take(COUNT_STEPS);
	}
	block_recounted(b, rc->block_bytes);
	rc->next = b->last + 1;
	return (RESULT_OK);
}

static void
begin(struct stream *s)
{
	bool failed = s->sums->recount.state == RECOUNT_INDEX_FAILED;

	stream_sums_clear(s);
	s->sums->recount = (struct recount){ .state = failed ? RECOUNT_IN_MEMORY : RECOUNT_RUNNING };
}

static void
end(struct stream *s)
{
	blocks_add_up(s);
	if (s->sums->recount.pattern.len > 0)
		pattern_set(&s->sums->pattern, pattern_text(&s->sums->recount.pattern));
	s->sums->recount = (struct recount){ .state = RECOUNT_NOT_BEGUN };
	s->sums->doubtful = false;
	s->store->subjects->recounts_ended++;
	stream_void_filters(s);
	if (s->store->subjects->index != NULL)
		stream_touch(s);
}

/* The first block with messages that are not counted; NULL: none. */
static struct block *
next_block(const struct stream *s)
{
	for (uint32_t i = block_find_index(s, s->sums->recount.next); i < s->blocks->count; i++)
		if (s->blocks->list[i]->last >= s->sums->recount.next)
			return (s->blocks->list[i]);
	return (NULL);
}

static enum result
fail_block(struct stream *s)
{
	/* The read has only timed out and will be retried, so the block does not count as
	 * unreadable. */
	if (bounded_reads_are_late())
		return (RESULT_ERROR);
	s->sums->recount.unreadable = true;
	s->store->subjects->recounts_ended++;
	store_want_retry(s->store);
	return (RESULT_ERROR);
}

static enum result
count_on(struct stream *s, struct err *err)
{
	struct block *b;

	s->sums->recount.unreadable = false;
	s->store->subjects->recounting = true;
	for (bool first = true; s->sums->doubtful; first = false) {
		if (!first && steps_spent())
			return (store_unfinished(err));
		if (steps_slice() != 0 && s->sums->recount.state == RECOUNT_RUNNING && is_unfinished(stream_sums_catch_up(s)))
			return (store_unfinished(err));
		if (s->sums->recount.state == RECOUNT_NOT_BEGUN || s->sums->recount.state == RECOUNT_INDEX_FAILED)
			begin(s);
		if ((b = next_block(s)) == NULL)
			end(s);
		else if (count_some(b, err) != RESULT_OK)
			return (fail_block(s));
	}
	return (RESULT_OK);
}

enum result
recount_slice(struct stream *s, struct err *err)
{
	if (steps_slice() == 0)
		return (recount_await(s, err));
	if (!waits_for_checkpoint(s))
		return (count_on(s, err));
	err_set(err, "the recount waits for a checkpoint");
	return (WAIT_ROOM);
}

enum result
recount_await(struct stream *s, struct err *err)
{
	enum result result;

	if (!s->sums->doubtful)
		return (RESULT_OK);
	if (!steps_in_turn() || !bounded_reads_apply()) {
		disk_may_wait(s->sums->doubtful);
		STEPS_UNIT(result = count_on(s, err));
		return (result);
	}
	if (!stream_is_recounting(s))
		return (recount_failure(err));
	bounded_reads_give_up();
	return (store_unfinished(err));
}

enum result
recount_failure(struct err *err)
{
	err_set(err, "the subjects cannot be counted, since a block cannot be read");
	return (RESULT_ERROR);
}

/* ---- in each turn ---- */

void
recount_retry(struct store *store)
{
	store->subjects->recounting = true;
	for (struct stream *s = store->all; s != NULL; s = s->next_all)
		s->sums->recount.unreadable = false;
}

/* The messages of the smallest stream that is being recounted; UINT64_MAX: there is none. */
static uint64_t
least_messages(const struct store *store)
{
	uint64_t least = UINT64_MAX;

	for (const struct stream *s = store->all; s != NULL; s = s->next_all)
		if (stream_is_recounting(s) && s->messages < least)
			least = s->messages;
	return (least);
}

void
recount_tend(struct store *store, bool yields)
{
	struct subject_cache *c = store->subjects;
	bool tried = false;
	uint64_t least;

	c->recount_advanced = false;
	if (yields || store->options.read_only)
		return;
	least = least_messages(store);
	c->recounting = least != UINT64_MAX;
	for (struct stream *s = store->all; s != NULL && !(tried && steps_spent()); s = s->next_all)
		if (stream_is_recounting(s) && (s->messages <= SMALL_MESSAGES || s->messages / 2 <= least) &&
		    !waits_for_checkpoint(s)) {
			bounded_reads_begin();
			(void)count_on(s, NULL);
			c->recount_advanced |= !bounded_reads_end();
			tried = true;
		}
}
