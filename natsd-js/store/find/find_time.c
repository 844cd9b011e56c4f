/*
 * Finds a stream's message by its timestamp.  The clock may have been set back, so each run of
 * rising timestamps is searched separately.  The search does not yield to the event loop.
 */
#include "config.h"

#include "natsd-js/store/find/filter.h"

/* For a binary search: the position of the block's last live message from `low` up to the midpoint
 * of low..high; INDEX_NONE if there is none. */
static uint32_t
middle(const struct block *b, uint32_t low, uint32_t high)
{
	uint32_t at = block_live_prev(b, low + (high - low) / 2);

	return (at == INDEX_NONE || at < low ? INDEX_NONE : at);
}

/* Binary search for the block's first live message, from position `low` on, that is not older than
 * `time`.  The timestamps at positions low..high - 1 must not decrease. */
static enum result
within_at_time(struct block *b, uint32_t low, uint32_t high, int64_t time, uint32_t *number, struct err *err)
{
	uint32_t at;
	struct record r;

	while (low < high) {
		enum result result;

		at = middle(b, low, high - 1);
		if (at == INDEX_NONE) { /* all messages in the lower half are removed */
			low = low + (high - 1 - low) / 2 + 1;
			continue;
		}
		result = block_read(b, b->first + at, &r, err);
		if (result == RESULT_DAMAGED)
			block_lost(b, b->first + at);
		else if (result != RESULT_OK)
			return (result);
		else if (r.time < time)
			low = low + (high - 1 - low) / 2 + 1;
		else
			high = at;
	}
	*number = block_live_next(b, low);
	return (RESULT_OK);
}

/* Sets *seq to the first message not older than `time` within one period, a range of sequences
 * whose timestamps never decrease; 0: there is none. */
static enum result
period_at_time(struct stream *s, uint32_t period, int64_t time, uint64_t *seq, struct err *err)
{
	uint64_t first = period_first(&s->timeline, period), last = period_last(&s->timeline, period);

	*seq = 0;
	if (period < s->timeline.count && s->timeline.falls[period].before < time)
		return (RESULT_OK);
	for (uint32_t i = block_find_index(s, first); i < s->blocks->count && s->blocks->list[i]->first <= last; i++) {
		struct block *b = s->blocks->list[i];
		uint32_t end = b->last <= last ? block_numbers(b) : (uint32_t)(last + 1 - b->first), number;
		enum result result;

		if (b->live == 0 || (b->last <= last && b->last_time < time))
			continue;
		if ((result = block_need_removals(b, err)) != RESULT_OK ||
		    (result = within_at_time(b, number_from(b, first), end, time, &number, err)) != RESULT_OK)
			return (result);
		if (number < end) {
			*seq = b->first + number;
			break;
		}
	}
	return (RESULT_OK);
}

/* Finds the first message stored at or after `time`.  Each setback of the clock begins a new period
 * of rising timestamps, and the periods are searched in order.  A match whose timestamp lies in the
 * future is skipped if the next period began before `time`, since the message was really stored
 * before that. */
static enum result
timeline_at_time(struct stream *s, int64_t time, uint64_t *seq, struct err *err)
{
	const struct timeline *t = &s->timeline;
	int64_t future = wall_now().ns + CLOCK_GUARD_JUMP_NS;
	enum result result = RESULT_OK;

	*seq = 0;
	for (uint32_t i = 0; i <= t->count && result == RESULT_OK && *seq == 0; i++) {
		uint64_t ahead = 0;

		result = period_at_time(s, i, time, seq, err);
		if (*seq != 0 && i < t->count && t->falls[i].time < time && time < future)
			result = period_at_time(s, i, future, &ahead, err);
		if (*seq == ahead)
			*seq = 0;
	}
	return (result);
}

static enum result
live_at_time(struct stream *s, int64_t time, uint64_t *seq, struct err *err)
{
	enum result result;

	STEPS_UNIT(result = timeline_at_time(s, time, seq, err));
	if (*seq == 0)
		*seq = s->last_seq + 1;
	return (result == RESULT_OK ? stream_ready(s, err) : result);
}

/* Sets *seq to the first message not older than `time`.  If messages directly before that one were
 * lost to damage, the first of those is chosen, since their unknown timestamps may qualify too. */
enum result
stream_at_time(struct stream *s, int64_t time, uint64_t *seq, struct err *err)
{
	enum result result = live_at_time(s, time, seq, err);
	uint64_t lost, live = 0;

	while (result == RESULT_OK && (lost = stream_lost_after(s, live)) != 0 && lost < *seq) {
		result = stream_live_next(s, lost, &live, err);
		if (result == RESULT_OK && (live == 0 || live >= *seq)) {
			*seq = lost;
			break;
		}
	}
	return (result);
}
