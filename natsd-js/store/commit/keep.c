/*
 * Which streams are stuck, and what is kept of them (keep.h).
 */
#include "config.h"

#include <stdlib.h>

#include "natsd-js/store/block/large.h"
#include "natsd-js/store/commit/commit.h"
#include "natsd-js/store/commit/keep.h"

static struct keep_totals *
totals(const struct store *store)
{
	return (&store->shared->owners[0]->commit->totals);
}

/* What waits for the files of the stream. */
static uint64_t
stream_waits(const struct stream *s)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < s->blocks->count; i++)
		sum += s->blocks->list[i]->tail.len + s->blocks->list[i]->kept.len +
		    extent_unwritten_bytes(s->blocks->list[i]);
	return (sum);
}

void
stream_stick(struct stream *s)
{
	if (!stream_is_stuck(s)) {
		s->store->commit->stuck_count++;
		s->store->commit->keep_ticket = KEEP_NONE;
		atomic_fetch_add(&totals(s->store)->stuck, 1);
	}
	stream_writes_fail(s, WRITES_STUCK);
	s->store->commit->stuck_bytes -= s->keep->bytes;
	s->keep->bytes = stream_waits(s);
	s->store->commit->stuck_bytes += s->keep->bytes;
	stream_touch(s);
}

void
stream_unstick(struct stream *s)
{
	if (!stream_is_stuck(s))
		return;
	stream_writes_fail(s, WRITES_RETRIED);
	s->store->commit->stuck_count--;
	atomic_fetch_sub(&totals(s->store)->stuck, 1);
	s->store->commit->stuck_bytes -= s->keep->bytes;
	s->keep->bytes = 0;
}

uint64_t
keep_waits(const struct store *store)
{
	uint64_t most = 2 * store->options.write_cache;
	uint64_t stuck = store->commit->stuck_bytes < most ? store->commit->stuck_bytes : most;

	return (store->blocks->tail_bytes > stuck ? store->blocks->tail_bytes - stuck : 0);
}

bool
keep_is_full(const struct stream *s, struct err *err)
{
	const struct journal_options *o = &s->store->options.journal;

	if (!stream_is_stuck(s) || atomic_load(&totals(s->store)->kept_bytes) <
	    (uint64_t)o->segments * o->segment_bytes)
		return (false);
	err_set(err, "what is kept beside the journal is full: %.100s", s->fence);
	return (true);
}

void
keep_count_in(struct stream *s)
{
	if (!s->keep->kept)
		atomic_fetch_add(&totals(s->store)->kept_streams, 1);
	s->keep->kept = true;
}

void
keep_done(struct stream *s)
{
	if (s->keep->kept)
		atomic_fetch_sub(&totals(s->store)->kept_streams, 1);
	s->keep->kept = false;
}

bool
keep_ends(const struct store *store)
{
	const struct keep_totals *x = totals(store);

	return (atomic_load(&x->kept) && atomic_load(&x->kept_streams) == 0 &&
	    atomic_load(&x->stuck) == 0);
}

bool
keep_is_needed(const struct stream *s)
{
	return (s->keep->kept || stream_is_stuck(s));
}

/* Whoever drops the files must not be ahead of the deletion: without them, and with the stream, a power cut
 * would leave a hole. */
void
keep_bury(struct stream *s)
{
	keep_count_in(s);
	s->keep->kept = false;
}

void
keep_buried(struct store *store)
{
	atomic_fetch_sub(&totals(store)->kept_streams, 1);
}

void
keep_covers(struct store *store, uint64_t ticket)
{
	store->commit->keep_ticket = ticket;
}

void
keep_files_added(struct store *store, uint64_t bytes)
{
	atomic_store(&totals(store)->kept, true);
	atomic_fetch_add(&totals(store)->kept_bytes, bytes);
}

void
keep_files_dropped(struct store *store)
{
	atomic_store(&totals(store)->kept, false);
	atomic_store(&totals(store)->kept_bytes, 0);
}
