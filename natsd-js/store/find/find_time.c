/*
 * Looking up a time, in each period of the stream's timeline.  This is not sliced.
 */
#include "config.h"

#include "natsd-js/store/find/filter.h"

/* The live message of the block in the middle of low..high, or one before it; INDEX_NONE. */
static uint32_t
middle(const struct block *b, uint32_t low, uint32_t high)
{
	uint32_t at = block_live_prev(b, low + (high - low) / 2);

	return (at == INDEX_NONE || at < low ? INDEX_NONE : at);
}

/* The first live number from `low` on that is not older, where times do not fall below `high`. */
static enum result
within_at_time(struct block *b, uint32_t low, uint32_t high, int64_t time, uint32_t *number, struct err *err)
{
	uint32_t at;
	struct record r;

	while (low < high) {
		enum result result;

		at = middle(b, low, high - 1);
		if (at == INDEX_NONE) { /* the lower half is dead */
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

/* *seq is 0 if all of the period is older. */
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

/* A message from the future was really stored before the next period began, whose time says more about it. */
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

/* The time of a lost message is not known: directly before the one that is found, it may be new enough too. */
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
