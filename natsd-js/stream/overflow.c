#include "config.h"

#include <inttypes.h>
#include <sys/param.h>

#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/proposal.h"

#define ROOM_KEY STR("room")
#define SURVEY_NS (5 * NS_PER_S)
#define SURVEY_PAUSE_NS (50 * NS_PER_MS) /* at least, since each visits all streams */
#define GAIN_PART 8u /* of the room; a smaller gain may be an error of its estimate */

static bool
has_limit_on_disk(const struct js_stream *s)
{
	return (s->offline == NULL && s->lane->index == STORAGE_FILE && s->limits.max_bytes > 0);
}

/* ---- the record of a stream's room ---- */

/* 0: there is none. */
static uint64_t
read_room(const struct js_stream *s)
{
	struct str value;
	struct rd in;

	if (stream_get(s->stored, ROOM_KEY, &value) != RESULT_OK)
		return (0);
	in = rd_of(value.p, value.n);
	return (rd_u64(&in));
}

static enum result
write_room(struct js_stream *s, uint64_t room)
{
	char bytes[sizeof(uint64_t)];
	struct wr out = wr_of(bytes, sizeof(bytes));

	if (!lane_has_room(s->lane, 0))
		return (WAIT_ROOM);
	wr_u64(&out, MAX(room, 1));
	if (stream_put(s->stored, ROOM_KEY, (struct str){ bytes, sizeof(bytes) }, NULL) == RESULT_OK)
		s->awaits_room = false;
	return (RESULT_OK);
}

static uint64_t
sum_of_limited(const struct jetstream *js, uint64_t (*value_of)(const struct js_stream *))
{
	const struct js_account *a;
	const struct js_stream *s;
	uint64_t sum = 0;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			sum += has_limit_on_disk(s) ? value_of(s) : 0;
	return (sum);
}

static uint64_t
files_of(const struct js_stream *s)
{
	return (stream_file_bytes(s->stored));
}

/* Compressed files count as nothing unless they are measured, which is worth a checkpoint when the free space has grown. */
static enum result
measure(struct jetstream *js, uint64_t spare)
{
	struct store *store = js->lanes[STORAGE_FILE]->store;
	uint64_t least = js->least_spare;

	if (least == 0 || spare > least + least / GAIN_PART + store_breathing_room(store)) {
		js->least_spare = 0;
		if (store_measure(store) != RESULT_OK)
			return (WAIT_ROOM);
		least = UINT64_MAX;
	}
	js->least_spare = MAX(MIN(least, spare), 1);
	return (RESULT_OK);
}

static uint64_t
estimate_room(const struct jetstream *js, uint64_t spare)
{
	uint64_t used = sum_of_limited(js, files_of), room = (uint64_t)js_volume_limit(js, used);
	uint64_t overhead = store_overhead_to_come(js->lanes[STORAGE_FILE]->store, spare + used);

	return (room - MIN(overhead, room));
}

/* RESULT_NONE: no stream has a limit. */
static enum result
survey(struct jetstream *js)
{
	uint64_t spare = store_room(js->lanes[STORAGE_FILE]->store), room, gained;
	enum result result = RESULT_NONE;
	const struct js_account *a;
	struct js_stream *s;

	if (spare == STORE_ROOM_UNKNOWN)
		return (RESULT_OK);
	if (js->loading_streams > 0)
		return (WAIT_STREAM);
	if (measure(js, spare) != RESULT_OK)
		return (WAIT_ROOM);
	room = estimate_room(js, spare);
	gained = spare == 0 ? 0 : room - room / GAIN_PART;
	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams) {
			if (!has_limit_on_disk(s))
				continue;
			result = RESULT_OK;
			if (stream_fenced(s->stored) == NULL && (s->awaits_room || gained > read_room(s)) &&
			    write_room(s, room) != RESULT_OK)
				return (WAIT_ROOM);
		}
	return (result);
}

static void
on_survey(struct timer *timer)
{
	struct jetstream *js = OWNER_OF(timer, struct jetstream, room_survey);
	struct timers *timers = &js_memory_lane(js)->background;
	enum result result;

	STEPS_UNIT(result = survey(js));
	js->room_surveyed_at = js->now;
	if (result == RESULT_OK)
		timer_advance(timers, timer, js->now + SURVEY_NS);
	else if (result != RESULT_NONE)
		timer_resume(timers, timer, result, js->now);
}

static void
survey_soon(struct js_stream *s, bool is_new)
{
	struct jetstream *js = s->js;

	if (!has_limit_on_disk(s))
		return;
	s->awaits_room |= is_new;
	if (is_new)
		js->least_spare = 0;
	js->room_survey.fire = on_survey;
	timer_advance(&js_memory_lane(js)->background, &js->room_survey, MAX(js->now, js->room_surveyed_at + SURVEY_PAUSE_NS));
}

void
overflow_watch_room(struct js_stream *s)
{
	survey_soon(s, has_limit_on_disk(s) && read_room(s) == 0);
}

void
overflow_track_limit(struct js_stream *s, uint64_t old_limit)
{
	const struct js_account *a;
	struct js_stream *other;

	if (s->limits.max_bytes > old_limit)
		survey_soon(s, true);
	if (old_limit == 0 || s->limits.max_bytes > 0 || s->lane->index != STORAGE_FILE)
		return;
	NAME_LIST_FOREACH(a, &s->js->accounts) /* Its files are no longer part of their room. */
		NAME_LIST_FOREACH(other, &a->streams)
			survey_soon(other, true);
}

/* ---- making room ---- */

static uint64_t
demand_of(const struct js_stream *s)
{
	return (stream_real_bytes(s->stored) + stream_pinned_garbage(s->stored));
}

bool
overflow_defers(const struct js_stream *s)
{
	if (!has_limit_on_disk(s) || !store_lacks_room(s->lane->store))
		return (false);
	if (store_shortfall(s->lane->store) == 0)
		return (store_makes_room(s->lane->store));
	s->js->awaits_overflow = true;
	return (true);
}

static bool
discards_old(const struct js_stream *s)
{
	return (has_limit_on_disk(s) && !s->limits.discard_new);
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
	uint64_t room = has_limit_on_disk(s) ? read_room(s) : 0;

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
	STEPS_UNIT(demand = sum_of_limited(js, demand_of); js->space_was_returning = end_backups(js, demand, shortfall));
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
