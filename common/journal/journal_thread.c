/* The sync thread: runs while there is something to do, else waits until its bell rings. */
#include "config.h"

#include <errno.h>
#include <poll.h>
#include <time.h>

#include "common/journal/journal_priv.h"
#include "common/base/mono.h"

void
journal_wake(struct journal *j)
{
	if (!j->running)
		return;
	/* Sequentially consistent, as in sleep_until_rung: one of the two sees the other. */
	if (atomic_load(&j->asleep) && atomic_exchange(&j->asleep, false))
		doorbell_ring(&j->bell);
}

/* The very last commit before a crash is the only one that can be ambiguous (faults.md rule 3):
 * after so much quiet another one, without records, says that it is durable. */
#define QUIET_MS 100

static bool
wants_quiet_mark(const struct journal *j)
{
	return (j->options.policy == JOURNAL_DURABLE && j->plain_end);
}

static bool
work_waits(struct journal *j)
{
	if (atomic_load(&j->stop) || atomic_load(&j->mark) || atomic_load(&j->trim) || atomic_load(&j->upkeep))
		return (true);
	for (struct journal_writer *w = j->writers; w != NULL; w = w->next)
		if (atomic_load(&w->submitted) > w->taken)
			return (true);
	return (false);
}

/* Until the end of the interval, which may have begun while this thread slept; a whole one if it is over. */
static int64_t
interval_left_ns(const struct journal *j)
{
	int64_t passed = mono_now().ns - atomic_load(&j->synced_ns);

	return (j->options.interval_ns - (passed < j->options.interval_ns ? passed : 0));
}

/* How long, in ms, until there is something to do that nobody rings for. */
static int
sleep_ms(const struct journal *j, enum journal_ran ran, bool quiet)
{
	int64_t ms = -1;

	if (ran == JOURNAL_FAILED)
		ms = JOURNAL_RETRY_MS;
	else if (j->options.policy == JOURNAL_INTERVAL)
		ms = interval_left_ns(j) / NS_PER_MS + 1;
	else if (quiet)
		ms = QUIET_MS;
	return (ms > 3600000 ? 3600000 : (int)ms);
}

struct bell_wait {
	struct pollfd fd;
	int ms;
	bool timed_out;
};

static bool
look_at_bell(void *arg, bool block)
{
	struct bell_wait *b = arg;

	b->timed_out = poll(&b->fd, 1, block ? b->ms : 0) == 0;
	return (!b->timed_out);
}

/* True: the time is over, and nobody has rung. */
static bool
await_bell(struct journal *j, int ms, uint32_t records)
{
	struct bell_wait b = { .fd = { .fd = j->bell.wait, .events = POLLIN }, .ms = ms };

	(void)waiter_await(&j->waiter, (struct waiter_work){ .messages = records }, look_at_bell, &b);
	return (b.timed_out);
}

static void
sleep_until_rung(struct journal *j, enum journal_ran ran, uint32_t records)
{
	uint64_t synced = journal_synced(j);
	bool quiet = ran == JOURNAL_IDLE && wants_quiet_mark(j);
	int ms = sleep_ms(j, ran, quiet);

	atomic_store(&j->timed, ms >= 0);
	atomic_store(&j->asleep, true);
	if (ran == JOURNAL_IDLE && work_waits(j)) {
		atomic_store(&j->asleep, false);
		return;
	}
	if (!atomic_load(&j->stop) && await_bell(j, ms, records) && quiet &&
	    journal_synced(j) == synced)
		atomic_store(&j->mark, true);
	atomic_store(&j->asleep, false);
	doorbell_clear(&j->bell);
}

/* Somebody else is at work, and rings when something is left. */
static void
sleep_until_given(struct journal *j)
{
	struct pollfd fd = { .fd = j->bell.wait, .events = POLLIN };

	atomic_store(&j->timed, true);
	atomic_store(&j->asleep, true);
	if (atomic_load(&j->at_work) && !atomic_load(&j->stop))
		(void)poll(&fd, 1, QUIET_MS);
	atomic_store(&j->asleep, false);
	doorbell_clear(&j->bell);
}

void
journal_run_here(struct journal *j)
{
	enum journal_ran ran = JOURNAL_IDLE;

	if (j->running && atomic_load(&j->asleep) && !atomic_exchange(&j->at_work, true)) {
		j->runs_here = j->options.joint || j->writers->next == NULL;
		ran = journal_run(j);
		j->runs_here = false;
		atomic_store(&j->at_work, false);
	}
	if (ran != JOURNAL_RAN || work_waits(j) || !atomic_load(&j->timed))
		journal_wake(j);
}

/* Where nobody waits for a sync much comes in pieces that are written sooner than somebody is woken for the
 * next one: some of them are let come.  One message after the other does not wait. */
#define MUCH 64u /* records */
#ifdef SLEEPS_TAKE_A_TICK
#define LET_COME_NS 0 /* the shortest sleep would take 10 to 20 ms */
#else
#define LET_COME_NS 50000
#endif

static bool
much_comes(const struct journal *j)
{
	return (j->options.policy != JOURNAL_DURABLE && j->last_records >= MUCH);
}

static void *
run(void *arg)
{
	struct journal *j = arg;
	enum journal_ran ran;
	uint32_t records;
	bool much;

	while (!atomic_load(&j->stop)) {
		if (atomic_exchange(&j->at_work, true)) {
			sleep_until_given(j);
			continue;
		}
		ran = journal_run(j);
		much = much_comes(j);
		records = j->last_records;
		atomic_store(&j->at_work, false);
		if (ran != JOURNAL_RAN)
			sleep_until_rung(j, ran, records);
		else if (much && LET_COME_NS > 0)
			(void)nanosleep(&(struct timespec){ .tv_nsec = LET_COME_NS }, NULL);
	}
	return (NULL);
}

int
journal_start(struct journal *j, struct err *err)
{
	int error;

	if (doorbell_make(&j->bell, err) != 0)
		return (-1);
	j->running = true;
	error = pthread_create(&j->thread, NULL, run, j);
	if (error != 0) {
		j->running = false;
		doorbell_close(&j->bell);
		errno = error;
		return (err_sys(err, "start the journal's thread"));
	}
	return (0);
}

void
journal_thread_stop(struct journal *j)
{
	if (!j->running)
		return;
	atomic_store(&j->stop, true);
	doorbell_ring(&j->bell);
	pthread_join(j->thread, NULL);
	doorbell_close(&j->bell);
	j->running = false;
}
