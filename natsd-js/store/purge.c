/*
 * Purging by subject, in slices.  The stream remembers where the last slice ended.
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/find_priv.h"

struct purge {
	struct stream_filter *filter;
	uint64_t from;		     /* no message below this sequence matches */
	uint64_t matches;	     /* how many messages match, if counted */
	uint64_t messages, last_seq; /* of the stream when `matches` was right; 0: not counted */
};

void
purge_forget(struct stream *s)
{
	if (s->purge == NULL)
		return;
	stream_filter_free(s->purge->filter);
	free(s->purge);
	s->purge = NULL;
}

/* The unfinished purge with this filter, or a new one; NULL: no memory. */
static struct purge *
purge_for(struct stream *s, struct str filter)
{
	if (s->purge != NULL && str_eq(s->purge->filter->subjects[0], filter))
		return (s->purge);
	purge_forget(s);
	s->purge = calloc(1, sizeof(*s->purge));
	if (s->purge != NULL && (s->purge->filter = stream_filter_new(s, &filter, 1)) == NULL)
		purge_forget(s);
	return (s->purge);
}

static enum store_result
purge_count(struct stream *s, struct purge *p, struct err *err)
{
	enum store_result result;
	struct filter_state state;

	if (p->last_seq != 0 && p->last_seq == s->last_seq && p->messages == s->messages)
		return (STORE_OK);
	result = stream_filtered(p->filter, 0, &state, err);
	p->matches = state.messages;
	return (result);
}

/* Removes at most `most` matches below a sequence.  Neighbours share one journal record. */
static enum store_result
purge_slice(struct purge *p, uint64_t below, uint64_t most, uint64_t *purged, struct err *err)
{
	struct stream *s = p->filter->stream;
	uint64_t next, run;
	enum store_result result = filter_next(p->filter, p->from, &next, err);
	unsigned steps = 0;

	while (result == STORE_OK && next != 0 && next < below && *purged < most) {
		p->from = next;
		result = store_slice_step(s->store, &steps, err);
		for (run = 0; result == STORE_OK && next == p->from + run && next < below &&
		    *purged + run < most && run < SLICE_STEPS; run++)
			result = filter_next(p->filter, next + 1, &next, err);
		if (result == STORE_OK)
			result = stream_remove_range(s, p->from, p->from + run - 1, err);
		if (result != STORE_OK)
			break;
		*purged += run;
		steps += (unsigned)run - 1;
	}
	return (result);
}

enum store_result
stream_purge_filter(struct stream *s, struct str filter, uint64_t seq, uint64_t keep,
    uint64_t *purged, struct err *err)
{
	struct purge *p = purge_for(s, filter);
	enum store_result result;

	*purged = 0;
	if (p == NULL)
		return (store_no_memory(err));
	result = keep == 0 ? STORE_OK : purge_count(s, p, err);
	p->last_seq = 0;
	if (result == STORE_OK && (keep == 0 || p->matches > keep)) {
		result = purge_slice(p, seq == 0 ? UINT64_MAX : seq,
		    keep == 0 ? UINT64_MAX : p->matches - keep, purged, err);
		if (keep > 0) {
			p->matches -= *purged;
			p->messages = s->messages;
			p->last_seq = s->last_seq;
		}
	}
	if (result != STORE_BUSY)
		purge_forget(s);
	return (result);
}
