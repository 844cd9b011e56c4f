#include "config.h"

#include "common/base/killpoint.h"
#include "common/base/must.h"
#include "natsd-js/core/lane.h"

#define BACKLOG_MAX ((uint64_t)8 << 20) /* bytes in the outbox at which new work waits */
#define CARRY_BYTES ((size_t)1 << 20)
#define TIMER_STEPS 8u
/* Longest interval between calls of store_turn, the store's periodic upkeep. */
#define STORE_TURN_NS (100 * NS_PER_MS)

/* ---- opening ---- */

static void
on_report(void *arg, bool damage, const char *text)
{
	(void)arg;
	if (damage)
		log_error("store: %s", text);
	else
		log_info("store: %s", text);
}

static void
on_fault(void *arg, const char *text)
{
	on_report(arg, true, text);
}

static void
on_opening(void *arg, uint64_t uid)
{
	const struct lane *l = arg;

	if (uid == 0)
		blame_nobody();
	else
		blame_track(blame_key_of_file(l->index, uid), WORK_LOAD);
	hub_progress(l->hub);
}

static void
lane_free(struct lane *first)
{
	struct lane *l;

	if (first->store != NULL)
		store_abandon(first->store);
	disk_free(first->disk);
	LANE_FOREACH(l, first) {
		timers_free(&l->timers);
		timers_free(&l->background);
		buf_free(&l->scratch);
		buf_free(&l->pinned);
		buf_free(&l->held);
	}
	free(first);
}

struct lane *
lane_open(struct hub *hub, unsigned index, struct disk *disk, struct store_options options,
    void *memory, size_t bytes, struct err *err)
{
	unsigned owners = options.owners > 0 ? options.owners : 1;
	struct lane *l = must_alloc(owners * sizeof(*l));
	uint64_t closed[BLAME_SUSPECTS];

	for (unsigned i = 0; i < owners; i++) {
		l[i] = (struct lane){ .hub = hub, .index = index, .owner = i, .owners = owners,
			.first = l, .open = 2, .durable = 1, .part = 2, .part_safe = 1, .threaded = options.thread };
		l[i].scratch = l[i].pinned = l[i].held = BUF_UNBOUNDED;
		TAILQ_INIT(&l[i].dirty);
	}
	l->disk = disk;
	l->backlog_max = options_budget(hub_options(hub), BACKLOG_MAX, 128);
	options.journal.joint = owners > 1;
	options.report = on_report;
	options.fault = on_fault;
	options.opening = on_opening;
	options.arg = l;
	options.closed = closed;
	if (options.thread) {
		bytes -= CARRY_BYTES;
		options.carry = (char *)memory + bytes;
		options.carry_bytes = CARRY_BYTES;
	}
	options.closed_count = blame_files(index, closed);
	if (outbox_attach(&l->outbox, memory, bytes, err) != 0 ||
	    (l->store = store_open(disk, &options, err)) == NULL ||
	    outbox_recover(&l->outbox, store_marked(l->store, l->outbox.epoch), err) != 0) {
		blame_nobody(); /* a later crash must not be blamed on the stream read last */
		lane_free(l);
		return (NULL);
	}
	for (unsigned i = 0; i < owners; i++) {
		l[i].store = store_owner_at(l->store, i);
		l[i].epoch = l->outbox.epoch;
		if (store_index_error(l[i].store)[0] != '\0')
			log_warn("JetStream runs without its subject index, so all subjects stay in memory: %s", store_index_error(l[i].store));
	}
	lane_recover_output(l);
	return (l);
}

struct lane *
lane_of_name(const struct lane *any, struct str account, struct str name)
{
	const struct store *store = store_owner(any->store, account, name);
	struct lane *l = any->first;

	while (l->store != store)
		l++;
	return (l);
}

/* ---- filling a commit ---- */

static size_t
all_dirty_bytes(const struct lane *first)
{
	size_t bytes = 0;

	for (unsigned i = 0; i < first->owners; i++)
		bytes += first[i].dirty_bytes;
	return (bytes);
}

bool
lane_has_room(struct lane *l, size_t bytes)
{
	size_t dirty = l->forked ? l->dirty_bytes : all_dirty_bytes(l->first);

	/* Refuse here if the total exceeds one commit.  store_has_room would take the total for a
	 * single oversized message, which it allows. */
	if (dirty > 0 && dirty + bytes > store_commit_max(l->store))
		return (false);
	return (lane_backlog(l) < l->first->backlog_max && store_has_room(l->store, dirty + bytes));
}

void
lane_dirty(struct lane *l, struct dirty *d, size_t bytes)
{
	if (!d->listed)
		TAILQ_INSERT_TAIL(&l->dirty, d, link);
	d->listed = true;
	l->dirty_bytes += bytes;
}

void
lane_clean(struct lane *l, struct dirty *d)
{
	if (d->listed)
		TAILQ_REMOVE(&l->dirty, d, link);
	d->listed = false;
}

enum result
lane_flush(struct lane *l)
{
	struct dirty *d;

	while ((d = TAILQ_FIRST(&l->dirty)) != NULL) {
		if (d->flush(d) != RESULT_OK)
			return (WAIT_ROOM);
		lane_clean(l, d);
	}
	l->dirty_bytes = 0;
	return (RESULT_OK);
}

static void
fire_first(struct lane *l, struct timers *timers, int64_t now)
{
	void (*work)(struct timer *) = KILLPOINT_BUILD ? timers_first(timers)->fire : NULL;
	unsigned signalled = KILLPOINT_BUILD && l->signals != NULL ? *l->signals : ~0u;
	unsigned events = timers_fire(timers, now);

	/* `events` is not 0 if the timer's wait timed out although its work could go on.  Unless
	 * one of those events is pending, some code forgot to call js_signal; record that for the
	 * invariant checks.  Work that ran out of its slice proves nothing, since it may have
	 * stopped before the point where it waits. */
	if (events != 0 && (events & signalled) == 0 && !steps_spent()) {
		l->unsignalled.events = events;
		l->unsignalled.fire = work;
	}
}

static void
fire(struct lane *l, struct timers *timers, int64_t now)
{
	while (timers_next(timers) <= now && !steps_spent() &&
	    lane_has_room(l, 0) &&
	    (!l->forked || timers_next_is_local(timers))) {
		uint64_t phase = steps_begin_item();

		steps_take(TIMER_STEPS);
		fire_first(l, timers, now);
		steps_end_item(phase);
		if (!l->forked)
			blame_nobody();
	}
}

void
lane_fire_timers(struct lane *l, int64_t now)
{
	fire(l, &l->timers, now);
}

void
lane_fire_background(struct lane *l, int64_t now)
{
	fire(l, &l->background, now);
}

void
lane_wake(struct lane *first, unsigned events, int64_t now)
{
	struct lane *l;

	LANE_FOREACH(l, first) {
		if (l->timers.waiting > 0)
			timers_wake(&l->timers, events, now);
		if (l->background.waiting > 0)
			timers_wake(&l->background, events, now);
	}
}

unsigned
lane_coming_events(const struct lane *first)
{
	unsigned events = first->events | (first->in_flight.number != 0 ? WAIT_ROOM : 0u);
	const struct lane *l;

	LANE_FOREACH(l, first) {
		struct store_seen seen = l->seen;

		events |= store_events(l->store, &seen);
		/* A checkpoint in progress will free journal space, and so cause a WAIT_ROOM
		 * event. */
		if (seen.phase != 0)
			events |= WAIT_ROOM;
	}
	return (events);
}

void
lane_fork(struct lane *first)
{
	struct lane *l;

	store_divide(first->store, all_dirty_bytes(first));
	LANE_FOREACH(l, first)
		l->forked = true;
}

void
lane_join(struct lane *first)
{
	struct lane *l;

	store_unite(first->store);
	LANE_FOREACH(l, first) {
		l->forked = false;
		lane_release_held(l);
	}
}

/* ---- committing ---- */

static bool
all_flushed(const struct lane *first)
{
	const struct lane *l;

	LANE_FOREACH(l, first)
		if (!TAILQ_EMPTY(&l->dirty))
			return (false);
	return (true);
}

bool
lane_flush_all(struct lane *first)
{
	struct lane *l;

	LANE_FOREACH(l, first)
		(void)lane_flush(l);
	return (all_flushed(first));
}

/* Whether the open commit has changes whose replies were sent without waiting for it, and no other
 * output.  No client waits for such a commit, so the hub thread should not block on writing it. */
static bool
is_only_bypassed(const struct lane *l)
{
	return (l->bypassed == l->open && l->outbox.end == l->outbox.committed);
}

static void
track_bypasses(struct lane *first)
{
	struct lane *l;

	LANE_FOREACH(l, first) {
		if (l->has_bypassed) {
			first->memory_end = first->memory->outbox.end;
			first->bypassed = store_changed(first->store) ? first->open : 0;
		}
		l->has_bypassed = false;
	}
}

static void
commit_here(void *store)
{
	store_run_here(store);
}

static void
submit(struct lane *l)
{
	struct lane *each;
	bool changed;

	LANE_FOREACH(each, l)
		(void)lane_flush(each);
	changed = store_changed(l->store);
	if (changed) {
		store_mark(l->store, l->outbox.epoch, l->outbox.end);
		KILL_POINT("js: before commit");
	}
	l->in_flight.waits_for_disk = changed && l->threaded;
	if (l->in_flight.waits_for_disk && !is_only_bypassed(l) && store_is_light(l->store) &&
	    hub_adopt(l->hub, commit_here, l->store))
		(void)store_submit_quietly(l->store);
	else
		(void)store_submit(l->store);
	l->in_flight.number = l->open++;
	if (changed)
		l->events |= WAIT_ROOM;
	/* If some changed state did not fit into this commit, the output may depend on it, and so
	 * waits for the next commit. */
	l->in_flight.outbox_end = all_flushed(l) ? l->outbox.end : l->outbox.committed;
	l->in_flight.fulfils_sync = l->wants_sync && all_flushed(l) && !store_has_lost_sync(l->store);
	l->wants_sync &= !l->in_flight.fulfils_sync;
	l->in_flight.part = all_flushed(l) ? l->part : l->part_safe;
	l->part++;
	l->in_flight.awaited |= changed || l->in_flight.fulfils_sync || l->in_flight.outbox_end > l->outbox.committed;
	l->flush_waits = !changed && !all_flushed(l);
	l->carried = false;
	LANE_FOREACH(each, l)
		each->promises &= l->in_flight.outbox_end < l->outbox.end;
	while (!l->threaded && store_run(l->store) == JOURNAL_RAN)
		;
	if (changed)
		KILL_POINT("js: submitted");
}

static bool
all_synced(const struct lane *first)
{
	const struct lane *l;

	LANE_FOREACH(l, first)
		if (!store_sync(l->store))
			return (false);
	return (true);
}

static void
track_durable(struct lane *l, int64_t now)
{
	if (l->in_flight.number == 0 || !store_all_done(l->store) || (l->in_flight.fulfils_sync && !all_synced(l)))
		return;
	if (l->in_flight.outbox_end > l->outbox.committed) {
		KILL_POINT("js: committed");
		outbox_commit(&l->outbox, l->in_flight.outbox_end);
	}
	if (l->in_flight.waits_for_disk) {
		hub_wait_ended(l->hub);
		durations_add(&l->commit_times, now - l->in_flight.since);
	}
	/* A change whose reply was sent before its commit is also copied to shared memory, in case
	 * natsd-js crashes.  Copies made before this commit was submitted are now needless, so
	 * expire them.  A copy with the same timestamp as the submit may belong to the next commit,
	 * hence the - 1. */
	if (l->memory != NULL)
		memos_advance(&l->memory->copies, l->in_flight.since - 1);
	l->part_safe = l->in_flight.part;
	l->durable = l->in_flight.number;
	if (l->in_flight.fulfils_sync && store_has_lost_sync(l->store))
		l->wants_sync = true; /* a later commit fulfils it, once a checkpoint has saved the changes */
	else if (l->in_flight.fulfils_sync)
		l->synced = l->durable;
	l->in_flight.number = 0;
	if (l->in_flight.awaited)
		l->events |= WAIT_ROOM;
}

/* Runs the stores' upkeep.  store_turn may begin a checkpoint, which must not include changes that
 * are not submitted yet, so a store with such changes gets only store_tend. */
static void
tend_stores(struct lane *first, int64_t now)
{
	unsigned events;
	struct lane *l;

	LANE_FOREACH(l, first) {
		if (store_changed(l->store))
			store_tend(l->store, (struct mono){ now });
		else
			store_turn(l->store, (struct mono){ now });
		first->events |= events = store_events(l->store, &l->seen);
		first->flush_waits &= events == 0;
		l->failure = store_failure(l->store);
		l->open = first->open;
		l->durable = first->durable;
		l->synced = first->synced;
		l->sent = first->sent;
	}
}

static bool
may_stay_open(struct lane *first, int64_t now)
{
	struct lane *l;

	if (now >= first->submit_at || first->wants_sync)
		return (false);
	LANE_FOREACH(l, first)
		if (l->promises || !lane_has_room(l, STORE_SLACK_BYTES) || store_wants_checkpoint(l->store) ||
		    store_wants_submit(l->store))
			return (false);
	return (true);
}

static bool
may_wait(struct lane *l, int64_t now)
{
	if (lane_awaits_bypass_output(l))
		return (true);
	return ((l->lazy || l->carried || l->bypassed == l->open) && l->outbox.end == l->outbox.committed &&
	    may_stay_open(l, now));
}

/* Tries to copy the open commit to shared memory, where it survives a crash of natsd-js.  If its
 * only output is consumer deliveries, these can then be sent without a disk sync.  false: the
 * commit has to be written to the journal instead. */
static bool
carry(struct lane *l, int64_t now)
{
	if (!l->threaded || l->outbox.end == l->outbox.committed || !may_stay_open(l, now))
		return (false);
	if (!lane_flush_all(l) || !store_changed(l->store))
		return (false);
	KILL_POINT("js: before carry");
	if (!store_carry(l->store, l->outbox.epoch, l->outbox.end))
		return (false);
	KILL_POINT("js: carried");
	outbox_commit(&l->outbox, l->outbox.end);
	l->part_safe = l->part++;
	l->carried = true;
	return (true);
}

static void
end_commit(struct lane *l, int64_t now)
{
	if (carry(l, now))
		return;
	l->in_flight.awaited = l->submit_at == 0;
	l->submit_at = now + STORE_TURN_NS;
	l->in_flight.since = now;
	submit(l);
}

/*
 * Tracks the shortest commit time.  It may rise by 1/64 with each commit, to follow a slowing disk.
 */
static void
track_duration(struct lane *l, int64_t ns)
{
	l->fastest_ns = l->fastest_ns == 0 ? ns : earlier_of(ns, l->fastest_ns + l->fastest_ns / 64 + 1);
}

void
lane_commit(struct lane *l, int64_t now)
{
	track_bypasses(l);
	if (l->in_flight.number != 0 && !l->threaded)
		/* Without a sync thread, a commit still in flight has failed: retry it. */
		(void)store_run(l->store);
	else if (l->in_flight.number != 0 && store_all_done(l->store))
		track_duration(l, now - l->in_flight.since);
	track_durable(l, now);
	if (l->in_flight.number == 0 && !may_wait(l, now)) {
		/* A commit must hold all changes so far, so it ignores the turn's work limit. */
		STEPS_UNIT(end_commit(l, now));
		track_durable(l, now);
	}
	lane_send(l);
	steps_begin_slice();
	tend_stores(l, now);
	if (now >= l->trim_at) {
		outbox_trim(&l->outbox);
		l->trim_at = now + NS_PER_S;
	}
}

static int64_t
work_due(struct lane *l, int64_t now)
{
	int64_t at = earlier_of(timers_next(&l->timers), timers_next(&l->background));
	struct mono expiry, wipe;

	if (store_has_slices(l->store) ||
	    (l->first->in_flight.number == 0 && store_prepares_checkpoint(l->store, (struct mono){ now })))
		return (now + 1);
	if (!lane_has_room(l, 0))
		/* The store's threads or the front wake us when there is room. */
		return (TIMER_NEVER);
	if (store_wipe_due(l->store, &wipe) && wipe.ns > now)
		at = earlier_of(at, wipe.ns);
	return (store_due_next(l->store, &expiry) ? earlier_of(at, expiry.ns) : at);
}

/* Whether the open commit should be submitted at once, because of work done since lane_commit. */
static bool
wants_submit(struct lane *first, int64_t now)
{
	return (first->in_flight.number == 0 && ((!all_flushed(first) && !first->flush_waits) ||
	    (first->lazy && now >= first->submit_at) || (store_changed(first->store) && !lane_has_room(first, 0))) &&
	    !may_wait(first, now));
}

int64_t
lane_due(struct lane *first, int64_t now)
{
	int64_t at = first->carried && !lane_awaits_bypass_output(first) ? first->submit_at : now + STORE_TURN_NS;
	struct lane *l;

	if (wants_submit(first, now))
		return (now + 1);
	LANE_FOREACH(l, first)
		at = earlier_of(at, work_due(l, now));
	return (at);
}

static bool
checkpoint_all(struct lane *first, struct err *err)
{
	struct lane *l;

	LANE_FOREACH(l, first)
		if (store_checkpoint(l->store, err) != RESULT_OK)
			return (false);
	return (true);
}

void
lane_close(struct lane *l, bool checkpoint)
{
	struct err err;
	bool good;

	track_bypasses(l);
	l->wants_sync = false; /* store_wait would not wait for it */
	do {
		submit(l);
		good = store_wait(l->store, &err) == RESULT_OK;
		track_durable(l, l->in_flight.since);
	} while (good && !all_flushed(l) && checkpoint_all(l, &err));
	lane_send(l);
	/* The next natsd-js may be an earlier release; store_close leaves a format it can read. */
	if (good && (checkpoint || store_bars_earlier_releases(l->store))) {
		good = store_close(l->store, &err) == 0;
		l->store = NULL;
	}
	if (!good)
		log_error("store: %s", err.text);
	lane_free(l);
}

void
lane_abandon(struct lane *l)
{
	track_durable(l, l->in_flight.since);
	lane_send(l);
	lane_free(l);
}
