#include "config.h"

#include "common/base/crew.h"
#include "natsd-js/dispatch/dispatch.h"
#include "natsd-js/dispatch/parallel.h"
#include "natsd-js/stream/account_limits.h"

#define QUEUE_BYTES ((size_t)512 << 10)
#define REQUEST_BYTES_MAX ((size_t)16 << 10) /* copying a larger one costs more than it gains */
#define OVERSHOOT_MAX (INT64_C(64) << 20)    /* of the outbox: one message of each owner */
#define REPLAY_NS NS_PER_S

struct owner {
	size_t taken, end;
	alignas(struct request) char queue[QUEUE_BYTES]; /* requests, each followed by its texts */
};

struct parallel {
	struct crew *crew;
	unsigned count;
	bool spread;	      /* the last turn kept several owners busy */
	bool with_timers;     /* of this fork */
	int64_t replay_until, serial_until; /* see is_replaying */
	uint64_t queued, queued_bytes;
	struct owner owners[];
};

/* ---- the queues ---- */

static size_t
entry_bytes(const struct request *rq)
{
	const size_t unit = alignof(struct request);

	return (sizeof(*rq) + (request_size(rq) + unit - 1) / unit * unit);
}

static struct request *
entry_at(struct owner *o, size_t offset)
{
	return ((void *)(o->queue + offset));
}

/* Used bytes are counted only after the join, so messages near a storage limit go one by one. */
static bool
is_within_limits(const struct request *rq, uint64_t bytes)
{
	return (!(rq->kind & REQUEST_INGEST) ||
	    js_account_has_space(rq->account, rq->stream->config->storage, bytes));
}

bool
parallel_queue(const struct request *rq)
{
	struct parallel *p = rq->js->parallel;
	struct request *copy;
	struct owner *o;
	size_t bytes;

	if (p == NULL || !p->spread || !(rq->kind & REQUEST_LOCAL) || rq->stream == NULL ||
	    rq->poisoned || (rq->msg.flags & FRAME_MSG_DRY_RUN) || !request_is_next(rq))
		return (false);
	o = &p->owners[rq->stream->lane->owner];
	bytes = entry_bytes(rq);
	if (bytes > REQUEST_BYTES_MAX || bytes > QUEUE_BYTES - o->end ||
	    !is_within_limits(rq, p->queued_bytes + bytes))
		return (false);
	copy = entry_at(o, o->end);
	request_copy(copy, rq, (char *)(copy + 1));
	o->end += bytes;
	p->queued++;
	p->queued_bytes += bytes;
	return (true);
}

/* ---- in a fork ---- */

static void
work(void *arg, unsigned number)
{
	struct jetstream *js = arg;
	struct owner *o = &js->parallel->owners[number];

	if (number > 0) {
		steps_begin_turn(js_slice_steps(js->options));
		(void)disk_waits_ban(true);
	}
	while (o->taken < o->end && !steps_spent() && request_try(entry_at(o, o->taken)))
		o->taken += entry_bytes(entry_at(o, o->taken));
	for (unsigned i = 0; i < STORAGES && js->parallel->with_timers; i++)
		if (js->lanes[i] != NULL)
			lane_fire_timers(lane_at(js->lanes[i], number), js->now);
}

/* ---- on the hub's thread ---- */

/* A bit for each; none while a journal fails. */
static unsigned
owners_with_work(const struct jetstream *js)
{
	const struct parallel *p = js->parallel;
	const struct lane *l;
	unsigned set = 0;

	for (unsigned i = 0; i < STORAGES; i++)
		LANE_FOREACH(l, js->lanes[i]) {
			if (l->failure != NULL)
				return (0);
			if (p->owners[l->owner].end > 0 ||
			    (p->with_timers && timers_next(&l->timers) <= js->now))
				set |= 1u << l->owner;
		}
	return (set);
}

static void
fork_and_join(struct jetstream *js, bool with_timers)
{
	struct parallel *p = js->parallel;
	unsigned owners;

	p->with_timers = with_timers;
	owners = owners_with_work(js);
	if (__builtin_popcount(owners) < (js->options->js_parallel_work > 0 ? 2 : 1))
		return;
	for (unsigned i = 0; i < STORAGES; i++)
		if (js->lanes[i] != NULL)
			lane_fork(js->lanes[i]);
	crew_run(p->crew, owners, work, js);
	for (unsigned i = 0; i < STORAGES; i++)
		if (js->lanes[i] != NULL)
			lane_join(js->lanes[i]);
	js_streams_count_changed(js);
	js->forks++;
}

static void
run_the_rest(struct parallel *p)
{
	for (struct owner *o = p->owners; o < p->owners + p->count; o++) {
		for (; o->taken < o->end; o->taken += entry_bytes(entry_at(o, o->taken)))
			if (steps_spent())
				request_park(entry_at(o, o->taken));
			else
				request_run_or_park(entry_at(o, o->taken));
		o->taken = o->end = 0;
	}
	p->queued = p->queued_bytes = 0;
}

void
parallel_settle(struct jetstream *js)
{
	struct parallel *p = js->parallel;

	if (p == NULL || p->queued == 0)
		return;
	if (p->queued >= (uint64_t)js->options->js_parallel_work)
		fork_and_join(js, false);
	run_the_rest(p);
}

/* Outbox entries since the last call: of all owners, and of the busiest. */
static uint64_t
take_load(struct jetstream *js, uint64_t *most)
{
	uint64_t total = 0, of_owner[CREW_MAX] = { 0 };
	struct lane *l;

	*most = 0;
	for (unsigned i = 0; i < STORAGES; i++)
		LANE_FOREACH(l, js->lanes[i]) {
			total += l->entries;
			if ((of_owner[l->owner] += l->entries) > *most)
				*most = of_owner[l->owner];
			l->entries = 0;
		}
	return (total);
}

/* A crash in a fork is blamed on no request.  A new process therefore runs what the last one left
 * one by one, until it is idle or REPLAY_NS have passed.  After a fault it does not fork for as long
 * as the next fault would count against the same stream or consumer. */
static bool
is_replaying(struct parallel *p, int64_t now, bool idle)
{
	if (now < p->serial_until)
		return (true);
	if (idle || p->replay_until == 0)
		p->replay_until = idle ? now : now + REPLAY_NS;
	return (now < p->replay_until);
}

void
parallel_turn(struct jetstream *js)
{
	struct parallel *p = js->parallel;
	uint64_t total, most;

	if (p == NULL)
		return;
	/* Parked requests get the room of this turn before deliveries do. */
	if (p->spread)
		fork_and_join(js, js->queue_count == 0);
	run_the_rest(p);
	total = take_load(js, &most);
	if (!is_replaying(p, js->now, total == 0) && total > 0)
		p->spread = total - most >= (uint64_t)js->options->js_parallel_work &&
		    js->options->max_payload <= OVERSHOOT_MAX / p->count;
}

void
parallel_start(struct jetstream *js)
{
	struct err err;
	unsigned count = js->lanes[STORAGE_MEMORY]->owners;

	if (count == 1)
		return;
	js->parallel = must_alloc(sizeof(*js->parallel) + count * sizeof(struct owner));
	js->parallel->count = count;
	if (hub_after_fault(js->hub))
		js->parallel->serial_until = mono_now().ns + BLAME_WINDOW_NS;
	js->parallel->crew = crew_new(count, &err);
	if (js->parallel->crew == NULL)
		fatal("JetStream: %s", err.text);
}

void
parallel_stop(struct jetstream *js)
{
	if (js->parallel != NULL)
		crew_free(js->parallel->crew);
	free(js->parallel);
	js->parallel = NULL;
}
