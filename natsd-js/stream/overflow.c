#include "config.h"

#include <inttypes.h>
#include <sys/param.h>

#include "natsd-js/stream/account_limits.h"
#include "natsd-js/stream/overflow.h"
#include "natsd-js/stream/proposal.h"

#define ROOM_KEY STR("room")

static bool
has_limit_on_disk(const struct js_stream *s)
{
	return (s->offline == NULL && s->lane->index == STORAGE_FILE && s->limits.max_bytes > 0);
}

void
overflow_track_admission(struct js_stream *s)
{
	char bytes[sizeof(uint64_t)];
	struct wr out = wr_of(bytes, sizeof(bytes));

	if (!has_limit_on_disk(s))
		return;
	wr_u64(&out, (uint64_t)js_volume_limit(s->js));
	(void)stream_put(s->stored, ROOM_KEY, (struct str){ bytes, sizeof(bytes) }, NULL);
}

static uint64_t
admitted_room(const struct js_stream *s)
{
	struct str value;
	struct rd in;

	if (stream_get(s->stored, ROOM_KEY, &value) != RESULT_OK)
		return ((uint64_t)s->js->first_volume_limit);
	in = rd_of(value.p, value.n);
	return (rd_u64(&in));
}

/* What it takes of the disk.  If that exceeds its limit: what it would take once its counted bytes have reached that. */
static double
demand_of(const struct js_stream *s)
{
	uint64_t counted = has_limit_on_disk(s) ? stream_bytes(s->stored) : 0, real = counted == 0 ? 0 : stream_real_bytes(s->stored);

	if (counted == 0 || real <= s->limits.max_bytes)
		return ((double)MAX(real, counted));
	return ((double)real * (double)MAX(s->limits.max_bytes, counted) / (double)counted);
}

static double
all_demand(const struct jetstream *js)
{
	const struct js_account *a;
	const struct js_stream *s;
	double bytes = 0;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			bytes += demand_of(s);
	return (bytes);
}

bool
overflow_defers(const struct js_stream *s)
{
	if (!has_limit_on_disk(s) || !store_is_full(s->lane->store) || store_shortfall(s->lane->store) == 0)
		return (false);
	s->js->awaits_overflow = true;
	return (true);
}

static bool
may_evict(const struct js_stream *s, double demand)
{
	struct log_status log;

	if (!has_limit_on_disk(s) || s->limits.discard_new || demand < (double)admitted_room(s))
		return (false);
	log = s->log->status(s);
	return (log.leads && log.has_room && !s->standby && !js_stream_is_busy(s));
}

/* What its messages can give back of the bytes by which it exceeds max_bytes. */
static uint64_t
excess_of(const struct js_stream *s, double demand)
{
	uint64_t real = may_evict(s, demand) ? stream_real_bytes(s->stored) : 0;

	return (real > s->limits.max_bytes ? MIN(real - s->limits.max_bytes, stream_bytes(s->stored)) : 0);
}

static void
evict(struct js_stream *s, uint64_t bytes)
{
	struct proposal p = { .kind = PROPOSE_PURGE, .time = s->js->wall, .stream = s };
	struct api_failure why;

	bounded_reads_begin();
	p.purge.what.below = stream_oldest_end(s->stored, bytes);
	if (bounded_reads_end() || p.purge.what.below <= stream_first_seq(s->stored) || propose(&p, &why) != 0)
		return;
	if (!s->has_overflowed)
		log_warn("stream " STREAM_FMT " removes old messages before it reaches max_bytes: they take more than that of the "
		    "disk, which is full", STREAM_ARG(s));
	s->has_overflowed = true;
}

static uint64_t
all_excess(const struct jetstream *js, double demand)
{
	const struct js_account *a;
	const struct js_stream *s;
	uint64_t bytes = 0;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams)
			bytes += excess_of(s, demand);
	return (bytes);
}

static void
evict_all(struct jetstream *js, double demand, uint64_t wanted)
{
	const struct js_account *a;
	struct js_stream *s;

	NAME_LIST_FOREACH(a, &js->accounts)
		NAME_LIST_FOREACH(s, &a->streams) {
			uint64_t bytes = wanted == 0 || steps_spent() ? 0 : excess_of(s, demand);

			if (bytes == 0 || !lane_has_room(s->lane, 0))
				continue;
			evict(s, MIN(bytes, wanted));
			wanted -= MIN(bytes, wanted);
		}
}

/* RESULT_NONE: evicting would not make room. */
static enum result
relieve(struct jetstream *js, struct lane *files)
{
	uint64_t shortfall = store_shortfall(files->store), excess;
	double demand;

	if (shortfall == 0)
		return (RESULT_NONE);
	STEPS_UNIT(demand = all_demand(js); excess = all_excess(js, demand));
	if (excess < shortfall)
		return (RESULT_NONE);
	if (!lane_has_room(files, 0))
		return (WAIT_ROOM);
	steps_begin_slice();
	evict_all(js, demand, shortfall + store_breathing_room(files->store));
	return (RESULT_OK);
}

void
overflow_turn(struct jetstream *js)
{
	struct lane *files = js->lanes[STORAGE_FILE];
	enum result result;

	if (!js->awaits_overflow || is_unfinished(result = relieve(js, files)))
		return;
	store_answer_shortfall(files->store, result == RESULT_OK);
	js->awaits_overflow = false;
	js_signal(js, WAIT_ROOM);
}
