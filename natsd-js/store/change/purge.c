/*
 * Purging by subject, in slices.  The stream remembers where the last slice ended.
 */
#include "config.h"

#include <sys/param.h>

#include <stdlib.h>

#include "natsd-js/store/change/change.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/find/filter.h"

struct purge {
	struct stream_filter *filter;
	uint64_t from; /* no message below this sequence matches */
};

void
purge_forget(struct stream *s)
{
	if (s->removal->purge == NULL)
		return;
	stream_filter_free(s->removal->purge->filter);
	free(s->removal->purge);
	s->removal->purge = NULL;
}

/* The unfinished purge with this filter, or a new one; NULL: no memory. */
static struct purge *
purge_for(struct stream *s, struct filter filter)
{
	const struct stream_filter *begun = s->removal->purge == NULL ? NULL : s->removal->purge->filter;

	if (begun != NULL && begun->exact == filter.exact && str_eq(begun->subjects[0], filter.text))
		return (s->removal->purge);
	purge_forget(s);
	s->removal->purge = calloc(1, sizeof(*s->removal->purge));
	if (s->removal->purge != NULL && (s->removal->purge->filter = stream_filter_new(s, FILTERS_OF(filter))) == NULL)
		purge_forget(s);
	return (s->removal->purge);
}

/* RESULT_DAMAGED: this search, or the count before it, has met a record that may have any subject. */
static enum result
next_match(struct purge *p, uint64_t from, uint64_t *seq, struct err *err)
{
	enum result result = filter_next(p->filter, from, seq, err);

	return (p->filter->damaged != 0 ? RESULT_DAMAGED : result);
}

/* Loading the record makes it a known loss, which a replica can repair.  The purge then begins anew without it. */
static enum result
restart_after_damage(struct stream *s, uint64_t seq, struct err *err)
{
	struct store_message m;

	purge_forget(s);
	return (stream_load(s, seq, &m, err) == RESULT_ERROR ? RESULT_ERROR : store_unfinished(err));
}

/* Removes at most `most` matches below a sequence.  Neighbours share one journal record. */
static enum result
purge_slice(struct purge *p, uint64_t below, uint64_t most, uint64_t *purged, struct err *err)
{
	struct stream *s = p->filter->stream;
	uint64_t next, run, had, longest, began = steps_taken();
	enum result result = next_match(p, p->from, &next, err), found = RESULT_OK;
	unsigned steps = 0;
	bool costly;

	while (result == RESULT_OK && next != 0 && next < below && *purged < most) {
		p->from = next;
		longest = MIN(removal_part_at(s, next), SLICE_STEPS);
		costly = longest < removal_part(s) || steps_taken() - began > steps_slice();
		result = steps > 0 && costly && steps_spent() ? store_unfinished(err) : store_slice_step(s->store, &steps, err);
		for (run = 0; result == RESULT_OK && found == RESULT_OK && next == p->from + run &&
		    next < below && *purged + run < most && run < longest; run++)
			found = next_match(p, next + 1, &next, err);
		had = s->messages;
		if (result == RESULT_OK)
			result = stream_remove_range(s, p->from, p->from + run - 1, err);
		*purged += result == RESULT_OK ? run : had - s->messages;
		if (result != RESULT_OK)
			break;
		p->from += run;
		steps += (unsigned)run - 1;
		result = *purged < most ? found : RESULT_OK;
	}
	return (result);
}

enum result
stream_purge_filter(struct stream *s, struct filter filter, uint64_t seq, uint64_t keep,
    uint64_t *purged, struct err *err)
{
	struct purge *p = purge_for(s, filter);
	struct filter_state matching = { .messages = UINT64_MAX };
	enum result result;

	*purged = 0;
	if (p == NULL)
		return (store_no_memory(err));
	/* The filter keeps its count up to date, so only the first slice pays for it. */
	result = keep == 0 ? RESULT_OK : stream_filtered(p->filter, 0, &matching, err);
	if (result == RESULT_OK && matching.messages > keep)
		result = purge_slice(p, seq == 0 ? UINT64_MAX : seq, matching.messages - keep, purged,
		    err);
	if (p->filter->damaged != 0)
		return (restart_after_damage(s, p->filter->damaged, err));
	if (!is_unfinished(result))
		purge_forget(s);
	return (result);
}
