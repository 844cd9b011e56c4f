#include "config.h"

#include <sys/param.h>

#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/proposal.h"
#include "natsd-js/stream/room.h"

static uint64_t
demand_of(const struct js_stream *s)
{
	return (stream_real_bytes(s->stored) + stream_pinned_garbage(s->stored));
}

bool
overflow_defers(const struct js_stream *s)
{
	if (!room_applies(s) || !store_lacks_room(s->lane->store))
		return (false);
	if (store_shortfall(s->lane->store) == 0)
		return (store_makes_room(s->lane->store));
	s->js->awaits_overflow = true;
	return (true);
}

/* Each message of a work queue or an interest stream is still owed to a consumer. */
static bool
discards_old(const struct js_stream *s)
{
	return (room_applies(s) && !s->limits.discard_new && s->config->retention == RETENTION_LIMITS);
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

/* Its last eviction has not been applied yet, and will be. */
static bool
is_evicting(const struct js_stream *s)
{
	return (discards_old(s) && stream_first_seq(s->stored) < s->eviction.below &&
	    (js_stream_is_busy(s) || log_is_in_flight(s->log->status(s), s->eviction.proposal) || asks_leader(s)));
}

/* Otherwise something else has filled the disk. */
static bool
has_outgrown_room(const struct js_stream *s, uint64_t demand)
{
	uint64_t room = room_applies(s) ? room_of(s) : 0;

	return (room > 0 && demand >= room);
}

static bool
may_evict(const struct js_stream *s, uint64_t demand)
{
	return (discards_old(s) && has_outgrown_room(s, demand) && !js_stream_is_busy(s) && (evicts_by_itself(s) || asks_leader(s)));
}

/* What its messages can give back of the bytes by which it exceeds max_bytes. */
static uint64_t
excess_of(const struct js_stream *s, uint64_t demand)
{
	uint64_t real = may_evict(s, demand) ? stream_real_bytes(s->stored) : 0;

	return (real > s->limits.max_bytes ? MIN(real - s->limits.max_bytes, stream_bytes(s->stored)) : 0);
}

static void
purge_below(struct js_stream *s, uint64_t below, const char *disk)
{
	struct proposal p = { .kind = PROPOSE_PURGE, .time = s->js->wall, .stream = s, .purge.what.below = below };
	struct api_failure why;

	if (propose(&p, &why) != 0)
		return;
	if (!s->has_overflowed)
		log_warn("stream " STREAM_FMT " removes old messages before it reaches max_bytes: they take more than that of %s, "
		    "which is full", STREAM_ARG(s), disk);
	s->has_overflowed = true;
	s->eviction.below = below;
	s->eviction.proposal = s->log->status(s).proposed;
}

bool
overflow_evict_for_follower(struct js_stream *s, uint64_t below, uint64_t limit)
{
	if (!discards_old(s) || limit != s->limits.max_bytes)
		return (false);
	if (below > stream_first_seq(s->stored) && below <= stream_last_seq(s->stored) && evicts_by_itself(s) &&
	    !is_evicting(s) && !js_stream_is_busy(s) && lane_has_room(s->lane, 0))
		purge_below(s, below, "a follower's disk");
	return (true);
}

/* false: it has nothing to give. */
static bool
evict(struct js_stream *s, uint64_t bytes)
{
	uint64_t below;

	bounded_reads_begin();
	below = stream_oldest_end(s->stored, bytes);
	if (bounded_reads_end())
		return (true);
	if (below <= stream_first_seq(s->stored))
		return (false);
	if (asks_leader(s)) {
		s->eviction.below = below;
		s->eviction.limit = s->limits.max_bytes;
		s->log->ask_to_evict(s);
	} else {
		purge_below(s, below, "the disk");
	}
	return (s->eviction.below == below);
}

static uint64_t
all_excess(const struct jetstream *js, uint64_t demand)
{
	const struct js_account *a;
	const struct js_stream *s;
	uint64_t bytes = 0;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			bytes += excess_of(s, demand);
	return (bytes);
}

/* false: none of them has evicted. */
static bool
evict_all(struct jetstream *js, uint64_t demand, uint64_t wanted)
{
	const struct js_account *a;
	struct js_stream *s;
	bool evicted = false;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams) {
			uint64_t bytes = wanted == 0 || (evicted && steps_spent()) ? 0 : excess_of(s, demand);

			if (bytes == 0 || !lane_has_room(s->lane, 0) || !evict(s, MIN(bytes, wanted)))
				continue;
			wanted -= MIN(bytes, wanted);
			evicted = true;
		}
	return (evicted);
}

/* Those of one stream.  A backup that holds less stays, since it may be faster than the eviction.  false: none was ended. */
static bool
end_backups(const struct jetstream *js, uint64_t demand, uint64_t wanted)
{
	const struct js_account *a;
	const struct js_stream *s;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			if (has_outgrown_room(s, demand) && stream_pinned_garbage(s->stored) >= wanted) {
				stream_release_garbage(s->stored);
				return (true);
			}
	return (false);
}

static bool
any_is_evicting(const struct jetstream *js)
{
	const struct js_account *a;
	const struct js_stream *s;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			if (is_evicting(s))
				return (true);
	return (false);
}

/* Other removals than evictions are not waited for, since their space may go to whatever has filled the disk. */
static bool
is_space_returning(const struct jetstream *js, struct store *store, bool was)
{
	bool evicting;

	STEPS_UNIT(evicting = any_is_evicting(js));
	return (evicting || ((was || store_is_full(store)) && store_is_merging(store)) || (was && store_is_reclaiming(store)));
}

/* RESULT_OK: the store should look again.  RESULT_NONE: evicting would not make room. */
static enum result
relieve(struct jetstream *js, struct lane *files)
{
	uint64_t shortfall = store_shortfall(files->store), excess;
	bool was = js->space_was_returning;
	uint64_t demand;

	/* The store may have looked before the last of that space was free. */
	if ((js->space_was_returning = is_space_returning(js, files->store, was)) || was)
		return (RESULT_OK);
	STEPS_UNIT(demand = room_sum(js, demand_of); js->space_was_returning = end_backups(js, demand, shortfall));
	if (js->space_was_returning)
		return (RESULT_OK);
	STEPS_UNIT(excess = all_excess(js, demand));
	if (excess < shortfall)
		return (RESULT_NONE);
	if (!lane_has_room(files, 0))
		return (WAIT_ROOM);
	steps_begin_slice();
	js->space_was_returning = evict_all(js, demand, shortfall + store_breathing_room(files->store));
	return (js->space_was_returning ? RESULT_OK : RESULT_NONE);
}

void
overflow_turn(struct jetstream *js)
{
	struct lane *files = js->lanes[STORAGE_FILE];
	enum result result;

	if (!js->awaits_overflow)
		return;
	if (store_shortfall(files->store) > 0) {
		if (is_unfinished(result = relieve(js, files)))
			return;
		store_answer_shortfall(files->store, result == RESULT_OK);
	}
	js->awaits_overflow = false;
	js_signal(js, WAIT_ROOM);
}
