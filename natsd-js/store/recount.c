#include "config.h"

#include "natsd-js/store/store_priv.h"

#define ROOM_LEAST 4096u /* sums that are worth the syncs of writing the index */
#define COUNT_STEPS 3u

/* ---- the state ---- */

void
recount_request(struct stream *s)
{
	s->sums_doubtful = s->store->recounting = true;
	s->recount = (struct recount){ .state = RECOUNT_NOT_BEGUN };
}

void
recount_missed(struct stream *s, uint64_t seq)
{
	if (!s->sums_doubtful || seq < s->recount.next)
		recount_request(s);
}

bool
recount_is_deferred(const struct stream *s)
{
	return (s->sums_doubtful && (steps_slice() != 0 || s->store->replaying));
}

bool
stream_is_recounting(const struct stream *s)
{
	return (s->sums_doubtful && !s->recount.unreadable && !s->offline);
}

/* ---- memory ---- */

/* More sums are in memory than the cache allows, and the index can take them. */
static bool
exceeds_cache(const struct stream *s)
{
	const struct store *store = s->store;

	return (s->subjects.bytes > store->options.subject_cache && s->subjects.dirty >= ROOM_LEAST &&
	    s->recount.state == RECOUNT_RUNNING && store->sums != NULL && !store->sums_failing &&
	    !store->sums_damaged);
}

/* Outside a turn: writes the sums counted so far to the index, unless older ones are on their way there. */
static void
make_room(struct stream *s)
{
	struct store *store = s->store;
	struct subjects *t = &s->subjects;
	struct job *j;
	bool failed = false;

	if (!exceeds_cache(s) || s->job != NULL)
		return;
	while (t->dirty > 0 && !failed) {
		struct sums_batch batch = { .uid = s->uid };

		j = job_new(s->uid);
		failed = j == NULL || stream_sums_cut(s, j) != 0;
		if (!failed) {
			batch.sums = &j->sums;
			batch.clear = j->sums_clear;
			batch.point = j->sums_point; /* of no commit: not all of it is there */
			j->sums_failed = sums_write(store->sums, &batch, 1, NULL) != 0;
			stream_sums_landed(s, j, j->sums_failed);
			failed = j->sums_failed;
		}
		job_free(j);
	}
	if (failed) {
		s->recount.state = RECOUNT_INDEX_FAILED;
		return;
	}
	subjects_trim_begin(t, store->options.subject_cache / 2);
	(void)subjects_trim(t, s->sums_landed);
}

/* Within turns a checkpoint writes them. */
static bool
waits_for_checkpoint(struct stream *s)
{
	if (!exceeds_cache(s) || s->stuck || s->store->cut_failed || journal_error(s->store->journal, NULL))
		return (false);
	stream_touch(s);
	s->store->cut_wanted = true;
	return (true);
}

/* ---- counting ---- */

struct counting {
	struct block *b;
	bool in_turn;
	uint32_t next; /* number that may come next */
	uint32_t found;
	uint64_t bytes;
};

static int
count_message(struct stream *s, const struct record *r)
{
	struct subject_sum *sum = stream_sum_later(s, r->subject);

	if (sum == NULL)
		return (-1);
	subjects_count_in(&s->subjects, sum, r->seq);
	s->recount.next = r->seq + 1;
	if (sum->count == 1)
		pattern_add(&s->recount.pattern, r->subject);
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
	c->bytes += stream_counts_record(s, r);
	if (r->seq < s->recount.next)
		return (0);
	if (count_message(s, r) != 0)
		return (-1);
	if (!c->in_turn)
		make_room(s);
	return (0);
}

/* The rest of the block at once, whatever its damage. */
static enum store_result
count_block(struct block *b, struct err *err)
{
	struct counting c = { .b = b, .in_turn = steps_slice() != 0 };
	struct stream *s = b->stream;
	struct steps_held held = steps_hold();
	enum store_result result = block_know(b, err);

	s->recount.block = 0;
	if (result == STORE_OK)
		result = block_scan(b, count_record, &c, NULL, err);
	/* The others are reported as lost.  They were not counted, so the recount goes on. */
	if (result == STORE_OK && c.found < b->live) {
		struct recount progress = s->recount;

		result = block_verify(b, err);
		s->recount = progress;
	}
	steps_take(c.found);
	steps_release(held);
	if (result != STORE_OK)
		return (STORE_ERROR);
	b->bytes = c.bytes;
	s->recount.next = b->last + 1;
	return (STORE_OK);
}

/* Within a turn: message by message, until the slice ends. */
static enum store_result
count_some(struct block *b, struct err *err)
{
	struct stream *s = b->stream;
	struct recount *rc = &s->recount;
	uint64_t began = steps_taken();
	uint32_t n = rc->next > b->first ? (uint32_t)(rc->next - b->first) : 0;
	struct record r;

	if (steps_slice() == 0 || (n > 0 && rc->block != b->number) || block_know(b, NULL) != STORE_OK)
		return (count_block(b, err));
	if (n == 0) {
		rc->block = b->number;
		rc->block_bytes = 0;
	}
	for (; (n = block_live_next(b, n)) != INDEX_NONE; n++) {
		if (slice_is_over(began))
			return (STORE_OK);
		if (block_read(b, b->first + n, &r, NULL) != STORE_OK || count_message(s, &r) != 0)
			return (count_block(b, err));
		rc->block_bytes += stream_counts_record(s, &r);
		steps_take(COUNT_STEPS);
	}
	b->bytes = rc->block_bytes;
	rc->next = b->last + 1;
	return (STORE_OK);
}

static void
begin(struct stream *s)
{
	bool failed = s->recount.state == RECOUNT_INDEX_FAILED;

	stream_sums_clear(s);
	s->recount = (struct recount){ .state = failed ? RECOUNT_IN_MEMORY : RECOUNT_RUNNING };
}

static void
end(struct stream *s)
{
	s->bytes = 0;
	for (uint32_t i = 0; i < s->block_count; i++)
		s->bytes += s->blocks[i]->bytes;
	if (s->recount.pattern.len > 0)
		pattern_set(&s->pattern, pattern_text(&s->recount.pattern));
	s->recount = (struct recount){ .state = RECOUNT_NOT_BEGUN };
	s->sums_doubtful = false;
	s->epoch++;
	if (s->store->sums != NULL)
		stream_touch(s);
}

/* The first block with messages that are not counted; NULL: none. */
static struct block *
next_block(const struct stream *s)
{
	for (uint32_t i = block_find_index(s, s->recount.next); i < s->block_count; i++)
		if (s->blocks[i]->last >= s->recount.next)
			return (s->blocks[i]);
	return (NULL);
}

enum store_result
recount_slice(struct stream *s, struct err *err)
{
	struct block *b;

	for (bool first = true; s->sums_doubtful; first = false) {
		if (!first && steps_spent())
			return (store_unfinished(err));
		if (steps_slice() != 0 && s->recount.state == RECOUNT_RUNNING && !stream_sums_catch_up(s))
			return (store_unfinished(err));
		if (s->recount.state == RECOUNT_NOT_BEGUN || s->recount.state == RECOUNT_INDEX_FAILED)
			begin(s);
		if ((b = next_block(s)) == NULL)
			end(s);
		else if ((s->recount.unreadable = count_some(b, err) != STORE_OK))
			return (STORE_ERROR);
	}
	return (STORE_OK);
}

int
recount_finish(struct stream *s, struct err *err)
{
	struct steps_held held = steps_hold();
	enum store_result result = recount_slice(s, err);

	steps_release(held);
	return (result == STORE_OK ? 0 : -1);
}

void
recount_tend(struct store *store)
{
	if (store->options.read_only)
		return;
	store->recounting = false;
	for (struct stream *s = store->all; s != NULL; s = s->next_all) {
		if (!stream_is_recounting(s))
			continue;
		if (!(store->recount_advanced && steps_spent()) && !waits_for_checkpoint(s)) {
			(void)recount_slice(s, NULL);
			store->recount_advanced = true;
		}
		store->recounting |= stream_is_recounting(s);
	}
}
