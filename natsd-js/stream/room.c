#include "config.h"

#include <sys/param.h>

#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/room.h"

#define ROOM_KEY STR("room")
#define SURVEY_NS (5 * NS_PER_S)
#define SURVEY_PAUSE_NS (50 * NS_PER_MS) /* at least, since each visits all streams */
#define GAIN_PART 8u /* of the room; a smaller gain may be an error of its estimate */

bool
room_applies(const struct js_stream *s)
{
	return (s->offline == NULL && s->lane->index == STORAGE_FILE && s->limits.max_bytes > 0);
}

uint64_t
room_of(const struct js_stream *s)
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

uint64_t
room_sum(const struct jetstream *js, uint64_t (*value_of)(const struct js_stream *))
{
	const struct js_account *a;
	const struct js_stream *s;
	uint64_t sum = 0;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			sum += room_applies(s) ? value_of(s) : 0;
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
	uint64_t used = room_sum(js, files_of), room = (uint64_t)js_volume_limit(js, used);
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
			if (!room_applies(s))
				continue;
			result = RESULT_OK;
			if (stream_fenced(s->stored) == NULL && (s->awaits_room || gained > room_of(s)) &&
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

	if (!room_applies(s))
		return;
	s->awaits_room |= is_new;
	if (is_new)
		js->least_spare = 0;
	js->room_survey.fire = on_survey;
	timer_advance(&js_memory_lane(js)->background, &js->room_survey, MAX(js->now, js->room_surveyed_at + SURVEY_PAUSE_NS));
}

void
room_watch(struct js_stream *s)
{
	survey_soon(s, room_applies(s) && room_of(s) == 0);
}

void
room_track_limit(struct js_stream *s, uint64_t old_limit)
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
