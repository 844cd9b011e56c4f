/*
 * The store's background work in each turn, and the tests of whether a stream has to wait for it.
 */
#include "config.h"

#include "natsd-js/store/checkpoint/checkpoint.h"
#include "natsd-js/store/find/find.h"
#include "natsd-js/store/reclaim/reclaim.h"
#include "natsd-js/store/recovery/recovery.h"

#define SUMS_FETCHED_MAX 4096u

bool
store_has_slices(const struct store *store)
{
	return (store->uncut != NULL || (checkpoint_writes(store) && !store->options.thread) ||
	    store->discarded != NULL || store->subjects->trimming ||
	    (store->subjects->recounting && store->subjects->recount_advanced));
}

unsigned
store_events(const struct store *store, struct store_seen *seen)
{
	struct store_seen was = *seen;
	bool room;

	*seen = (struct store_seen){ store->phases, journal_wiped(store->journal),
		store->shared->owners[0]->blocks->all_large_bytes, space_cache_bytes(store), store->phase, journal_free_segments(store->journal),
		store->subjects->recounts_ended, store_level(store), journal_error(store->journal, NULL),
		store_shortfall_is_provisional(store) };
	room = seen->phases != was.phases || seen->wipes != was.wipes || seen->large_bytes < was.large_bytes ||
	    seen->cache_bytes > was.cache_bytes || seen->segments > was.segments || seen->level != was.level || seen->failing != was.failing ||
	    seen->is_provisional != was.is_provisional;
	return ((room ? WAIT_ROOM : 0u) |
	    (seen->recounts != was.recounts ? WAIT_READ | WAIT_STREAM : 0u));
}

bool
store_wipe_due(const struct store *store, struct mono *at)
{
	at->ns = store->checkpoint->begun_at.ns + WIPE_MS * NS_PER_MS;
	return (journal_wiping(store->journal));
}

bool
stream_should_pause(struct stream *s)
{
	bool sums = stream_sums_backlog_reaches(s, 3) && (checkpoint_runs(s->store) || store_is_dirty(s->store));

	return ((sums || stream_ids_wait(s)) && !journal_error(s->store->journal, NULL));
}

bool
stream_ids_are_stalled(const struct stream *s, struct mono since)
{
	return (checkpoint_writes(s->store) && mono_before(s->store->checkpoint->sent_at, since) && stream_ids_wait(s));
}

void
store_tend(struct store *store, struct mono now)
{
	checkpoint_tend(store, now);
	format_tend(store);
	store_watch_journal(store);
	if (store->subjects->fetched > SUMS_FETCHED_MAX)
		store_sums_trim(store);
	store_sums_tend(store);
	discard_more(store_discards(store));
	heap_tend(store, now);
	pages_tend(store, now);
	store_trim_block_tables(store);
	store_spares_trim(store, now);
	store_sums_catch_up(store);
	if (store_retry_reads(store, now))
		recount_retry(store);
	/* A due checkpoint takes priority over recounting, since other streams wait for it. */
	if (store->subjects->recounting)
		recount_tend(store, checkpoint_is_due(store, now));
	store_sums_verify(store);
	compaction_tend(store, now);
	store_rekey(store, now);
	store_rotation_tend(store, now);
	store_scrub(store, now);
	checkpoint_tend_aside(store, now);
	offline_probe_tend(store, now);
}

void
store_turn(struct store *store, struct mono now)
{
	store_tend(store, now);
	if (checkpoint_is_due(store, now))
		checkpoint_begin(store, now);
}
