#include "config.h"

#include <sys/param.h>

#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/proposal.h"

/* After a stream has failed to free space on a full disk, it waits this long before it tries again,
 * since each attempt visits all its block files. */
#define JUDGE_NS (50 * NS_PER_MS)
/* A follower with a full disk asks the leader once a second to remove the stream's oldest messages.
 * The leader agrees only if the stream has had a publish within this time. */
#define RECEIVING_NS (1500 * NS_PER_MS)
/* Least interval between warnings that a full disk has shortened a stream's duplicate window. */
#define WARN_NS (600 * NS_PER_S)

/* Whether the stream may remove its oldest messages when the disk is full.  A work queue or
 * interest stream may not, since a consumer still needs each of its messages. */
static bool
discards_old(const struct js_stream *s)
{
	return (s->offline == NULL && s->lane->index == STORAGE_FILE && s->limits.max_bytes > 0 && !s->limits.discard_new &&
	    s->config->retention == RETENTION_LIMITS);
}

static bool
evicts_by_itself(const struct js_stream *s)
{
	struct log_status log = s->log->status(s);

	return (log.leads && log.has_room && !s->standby);
}

static bool
asks_leader(const struct js_stream *s)
{
	return (!s->log->status(s).leads && s->log->leader_evicts(s));
}

/* Whether the stream is still removing old messages to free space on a full disk. */
static bool
is_evicting(const struct js_stream *s)
{
	return (discards_old(s) && stream_first_seq(s->stored) < s->eviction.below &&
	    (js_stream_is_busy(s) || log_is_in_flight(s->log->status(s), s->eviction.proposal) || asks_leader(s)));
}

/* ---- evicting ---- */

static bool
purge_below(struct js_stream *s, uint64_t below, const char *disk)
{
	struct proposal p = { .kind = PROPOSE_PURGE, .time = s->js->wall, .stream = s, .purge.what.below = below };
	struct api_failure why;

	s->eviction.below = below;
	if (propose(&p, &why) != 0) {
		s->eviction.below = 0;
		return (false);
	}
	if (!s->has_overflowed)
		log_warn("stream " STREAM_FMT " removes old messages before it reaches max_bytes: they take more than that of %s, "
		    "which is full", STREAM_ARG(s), disk);
	s->has_overflowed = true;
	s->eviction.proposal = s->log->status(s).proposed;
	return (true);
}

bool
overflow_evict_for_follower(struct js_stream *s, uint64_t below, uint64_t limit)
{
	if (!discards_old(s) || limit != s->limits.max_bytes)
		return (false);
	if (below <= stream_first_seq(s->stored) || below > stream_last_seq(s->stored) || is_evicting(s))
		return (true);
	if (s->js->now - s->eviction.published_at >= RECEIVING_NS)
		return (false);
	if (evicts_by_itself(s) && !js_stream_is_busy(s) && lane_has_room(s->lane, 0))
		(void)purge_below(s, below, "a follower's disk");
	return (true);
}

void
overflow_count(struct js_stream *s, uint64_t below, uint64_t messages)
{
	if (below != s->eviction.below || messages == 0)
		return;
	s->eviction.at = s->js->now;
	s->js->evicted_messages += messages;
}

/* How many bytes of old messages the stream may remove because the disk is full: the amount by
 * which its files exceed max_bytes.  0 if it may remove none now, or if that amount is less than
 * `shortfall`, the bytes that the disk lacks. */
static uint64_t
evictable_bytes(const struct js_stream *s, uint64_t shortfall)
{
	uint64_t blocks, excess;

	if (!discards_old(s) || is_evicting(s) || js_stream_is_busy(s) || !(evicts_by_itself(s) || asks_leader(s)))
		return (0);
	blocks = stream_block_bytes(s->stored);
	excess = blocks - MIN(blocks, s->limits.max_bytes);
	return (excess >= shortfall ? excess : 0);
}

static bool
evict(struct js_stream *s, uint64_t bytes)
{
	uint64_t below;

	bounded_reads_begin();
	below = stream_seq_after_oldest_bytes(s->stored, bytes);
	if (bounded_reads_end() || below <= stream_first_seq(s->stored))
		return (false);
	if (!asks_leader(s))
		return (purge_below(s, below, "the disk"));
	s->eviction.below = below;
	s->eviction.limit = s->limits.max_bytes;
	s->log->ask_to_evict(s);
	return (true);
}

/* ---- freeing disk space: forget message ids, abort backups, remove old messages ---- */

static bool
shed_ids(struct lane *files, bool spares_messages)
{
	struct stream *stored = store_shed_ids(files->store, spares_messages);
	struct js_stream *s = stored == NULL ? NULL : stream_told_arg(stored);

	if (s != NULL && (s->ids_shed_at == 0 || s->js->now - s->ids_shed_at >= WARN_NS)) {
		s->ids_shed_at = s->js->now;
		log_warn("the duplicate window of stream " STREAM_FMT " is shortened: the disk is full, so it forgets the oldest ids "
		    "of messages that are already removed", STREAM_ARG(s));
	}
	return (stored != NULL);
}

/*
 * Aborts the stream's running backups, and returns true, if they keep at least a block's worth of
 * removed messages on disk.  Does nothing if `shortfall`, the bytes that the disk lacks, is a block
 * or more: publishes alone never cause that much, so another program has filled the disk.
 */
static bool
end_backups(struct js_stream *s, uint64_t shortfall)
{
	uint64_t block = store_breathing_room(s->lane->store) / STORE_BREATHING_BLOCKS;

	if (shortfall >= block || stream_pinned_garbage(s->stored) < block)
		return (false);
	stream_release_garbage(s->stored);
	return (true);
}

static bool
free_disk_space(struct js_stream *s)
{
	uint64_t shortfall = store_shortfall(s->lane->store), excess = evictable_bytes(s, shortfall);

	return (shed_ids(s->lane, excess > 0) || end_backups(s, shortfall) ||
	    (excess > 0 && evict(s, MIN(excess, shortfall + store_breathing_room(s->lane->store)))));
}

enum result
overflow_make_room(struct js_stream *s)
{
	s->eviction.published_at = s->js->now;
	return (overflow_make_room_to_follow(s));
}

enum result
overflow_make_room_to_follow(struct js_stream *s)
{
	struct store *store = s->lane->store;
	bool gives_way, is_provisional;

	if (s->is_giving_way)
		return (RESULT_OK);
	if (store_rule(store, USE_MESSAGE) != SPACE_REFUSE)
		return (store_is_full(store) ? WAIT_ROOM : RESULT_OK);
	if (s->lane->index != STORAGE_FILE || s->offline != NULL || s->lane->failure != NULL)
		return (RESULT_OK);
	is_provisional = store_shortfall_is_provisional(store);
	if (s->js->now < s->eviction.next_attempt_at[is_provisional])
		return (is_provisional ? WAIT_ROOM : RESULT_OK);
	/* Freeing space may drop the message ids of any stream, including those that other threads
	 * are serving now.  So retry on the hub's thread. */
	if (s->lane->forked)
		return (RESULT_AGAIN);
	if (!lane_has_room(s->lane, 0))
		return (WAIT_ROOM);
	STEPS_UNIT(gives_way = free_disk_space(s));
	if (gives_way)
		store_expect_space(store, UINT64_MAX);
	if (store_rule(store, USE_MESSAGE) == SPACE_WAIT)
		return (WAIT_ROOM);
	s->eviction.next_attempt_at[is_provisional] = s->js->now + JUDGE_NS;
	if (is_provisional)
		return (WAIT_ROOM);
	s->js->has_refused_message = true;
	return (RESULT_OK);
}
