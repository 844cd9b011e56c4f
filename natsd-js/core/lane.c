#include "config.h"

#include "common/base/killpoint.h"
#include "natsd-js/core/lane.h"
#include "natsd-js/core/must.h"

#define BACKLOG_MAX ((uint64_t)8 << 20) /* bytes in the outbox at which new work waits */
#define TIMERS_PER_TURN 256u
#define STORE_TURN_NS (100 * NS_PER_MS) /* the store needs a turn this often */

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
on_failed_write(void *arg, uint64_t uid, uint64_t seq)
{
	struct lane_condition failed = { .uid = uid, .first = seq, .last = seq };
	struct lane *l = arg;

	must(buf_add(&l->failed, &failed, sizeof(failed)));
}

static void
lane_free(struct lane *l)
{
	if (l->store != NULL)
		store_abandon(l->store);
	disk_free(l->disk);
	timers_free(&l->timers);
	buf_free(&l->failed);
	free(l);
}

struct lane *
lane_open(struct hub *hub, unsigned index, struct disk *disk, struct store_options options,
    void *memory, size_t bytes, struct err *err)
{
	struct lane *l = must_alloc(sizeof(*l));

	*l = (struct lane){ .hub = hub, .index = index, .disk = disk, .open = 2, .durable = 1,
		.threaded = options.thread, .large_bytes = options.large_bytes,
		.failed = BUF_UNBOUNDED };
	TAILQ_INIT(&l->dirty);
	options.report = on_report;
	options.failed = on_failed_write;
	options.arg = l;
	if (outbox_attach(&l->outbox, memory, bytes, err) != 0 ||
	    (l->store = store_open(disk, &options, err)) == NULL ||
	    outbox_recover(&l->outbox, store_marked(l->store, l->outbox.epoch), err) != 0) {
		lane_free(l);
		return (NULL);
	}
	lane_recover_output(l);
	return (l);
}

/* ---- filling a commit ---- */

bool
lane_has_room(struct lane *l, size_t bytes)
{
	/* The store would take such a sum for one large message. */
	if (l->dirty_bytes > 0 && l->dirty_bytes + bytes > store_commit_max(l->store))
		return (false);
	return (l->outbox.end - l->outbox.released < BACKLOG_MAX &&
	    store_has_room(l->store, l->dirty_bytes + bytes));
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

void
lane_flush(struct lane *l)
{
	struct dirty *d;

	while ((d = TAILQ_FIRST(&l->dirty)) != NULL) {
		if (!d->flush(d))
			return;
		lane_clean(l, d);
	}
	l->dirty_bytes = 0;
}

void
lane_fire_timers(struct lane *l, int64_t now)
{
	for (unsigned n = 0; n < TIMERS_PER_TURN; n++) {
		if (timers_next(&l->timers) > now || !lane_has_room(l, 0))
			return;
		timers_fire(&l->timers);
	}
}

/* ---- committing ---- */

static void
submit(struct lane *l)
{
	bool changed;

	lane_flush(l);
	changed = store_changed(l->store);
	if (changed) {
		store_mark(l->store, l->outbox.epoch, l->outbox.end);
		KILL_POINT("js: before commit");
	}
	l->in_flight.ticket = store_submit(l->store);
	l->in_flight.number = l->open++;
	/* State that overflowed this commit holds the output back until the next. */
	l->in_flight.outbox_end = TAILQ_EMPTY(&l->dirty) ? l->outbox.end : l->outbox.committed;
	while (!l->threaded && store_run(l->store) == JOURNAL_RAN)
		;
	if (changed)
		KILL_POINT("js: submitted");
}

static void
note_durable(struct lane *l)
{
	if (l->in_flight.number == 0 || store_done(l->store) < l->in_flight.ticket)
		return;
	if (l->in_flight.outbox_end > l->outbox.committed) {
		KILL_POINT("js: committed");
		outbox_commit(&l->outbox, l->in_flight.outbox_end);
	}
	l->durable = l->in_flight.number;
	l->in_flight.number = 0;
}

void
lane_commit(struct lane *l, int64_t now)
{
	if (l->in_flight.number != 0 && !l->threaded)
		(void)store_run(l->store); /* it failed before */
	note_durable(l);
	if (l->in_flight.number == 0) {
		submit(l);
		note_durable(l);
	}
	lane_send(l);
	/* A checkpoint must not see changes that have no mark yet. */
	if (store_changed(l->store))
		store_tend(l->store, (struct mono){ now });
	else
		store_turn(l->store, (struct mono){ now });
	l->failure = store_failure(l->store);
	if (now >= l->trim_at) {
		outbox_trim(&l->outbox);
		l->trim_at = now + NS_PER_S;
	}
}

int64_t
lane_due(struct lane *l, int64_t now)
{
	int64_t at = now + STORE_TURN_NS;
	struct mono expiry;

	if (l->outbox.released < l->outbox.committed ||
	    (l->in_flight.number == 0 && !TAILQ_EMPTY(&l->dirty)))
		at = now + NS_PER_MS;
	if (!lane_has_room(l, 0))
		return (l->in_flight.number != 0 ? at : now + NS_PER_MS);
	if (store_due_next(l->store, &expiry))
		at = earlier_of(at, expiry.ns);
	return (earlier_of(at, timers_next(&l->timers)));
}

void
lane_close(struct lane *l, bool checkpoint)
{
	struct err err;
	bool good;

	do {
		submit(l);
		good = store_wait(l->store, &err) == STORE_OK;
		note_durable(l);
	} while (good && !TAILQ_EMPTY(&l->dirty) && store_checkpoint(l->store, &err) == STORE_OK);
	lane_send(l);
	if (good && checkpoint) {
		good = store_close(l->store, &err) == 0;
		l->store = NULL;
	}
	if (!good)
		log_error("store: %s", err.text);
	lane_free(l);
}
