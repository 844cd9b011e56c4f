/*
 * What both sides of the lockstep link: the baton, the order of threads, and doorbells that are flags in shared memory.
 */
#include "config.h"

#include <linux/futex.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/syscall.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/ring/doorbell.h"
#include "tests/sim/cluster/shim/lockstep.h"

#define LAG_MIN_NS 5000
#define CACHED_FDS 1024u

struct lockstep *lockstep;
static uint32_t bells[CACHED_FDS]; /* bell_number of each descriptor; 0: not known */

void
lockstep_fail(const char *why)
{
	fprintf(stderr, "simulator: %s (errno %d)\n", why, errno);
	abort();
}

void
baton_give(_Atomic uint32_t *word)
{
	atomic_store(word, 1);
	(void)syscall(SYS_futex, word, FUTEX_WAKE, 1, NULL, NULL, 0);
}

void
baton_await(_Atomic uint32_t *word)
{
	while (atomic_exchange(word, 0) == 0)
		(void)syscall(SYS_futex, word, FUTEX_WAIT, 0, NULL, NULL, 0);
}

struct task *
task_new(unsigned process)
{
	unsigned i = 0;

	while (i < lockstep->task_count && lockstep->tasks[i].used)
		i++;
	if (i == TASKS_MAX)
		lockstep_fail("too many threads");
	if (i == lockstep->task_count)
		lockstep->task_count++;
	lockstep->tasks[i] = (struct task){ .used = true, .process = process,
		.deadline = lockstep->now, .woken_at = NEVER };
	return (&lockstep->tasks[i]);
}

static bool
is_woken(const struct task *t)
{
	for (unsigned i = 0; i < TASK_BELLS; i++)
		if (lockstep->rung[t->bells[i]])
			return (true);
	return (t->signalled || (t->wants_mail && lockstep->processes[t->process].has_mail));
}

static int64_t
due_time(struct task *t)
{
	int64_t time;

	if (t->woken_at == NEVER && is_woken(t))
		t->woken_at = lockstep->now;
	time = MAX(MIN(t->deadline, t->woken_at), t->busy_until);
	return (time == NEVER ? NEVER : MAX(time, lockstep->processes[t->process].pace.paused_until) + t->lag);
}

struct task *
task_next(void)
{
	int64_t first = lockstep->next_event;
	struct task *next = NULL;

	for (struct task *t = lockstep->tasks; t < lockstep->tasks + lockstep->task_count; t++) {
		int64_t time = t->used ? due_time(t) : NEVER;

		if (time < first) {
			first = time;
			next = t;
		}
	}
	if (next == NULL)
		return (NULL);
	lockstep->steps++;
	lockstep->running = next->process;
	lockstep->now = MAX(lockstep->now, first);
	next->woken_at = NEVER;
	next->lag = dice_between(&lockstep->lags, LAG_MIN_NS,
	    lockstep->usual_lag_ns + lockstep->processes[next->process].pace.lag_ns);
	return (next);
}

/* A bell is an empty file whose size is its number, which thus travels with the descriptor. */
uint32_t
bell_number(int fd)
{
	bool is_cached = (unsigned)fd < CACHED_FDS;
	off_t size = is_cached && bells[fd] != 0 ? bells[fd] : lseek(fd, 0, SEEK_END);

	if (size <= 0 || size > lockstep->bell_count)
		lockstep_fail("a wait for a descriptor that is not a doorbell");
	if (is_cached)
		bells[fd] = (uint32_t)size;
	return ((uint32_t)size);
}

void
bell_forget(int fd)
{
	if ((unsigned)fd < CACHED_FDS)
		bells[fd] = 0;
}

WRAP(int, doorbell_make, (struct doorbell *bell, struct err *err))
{
	int fd = memfd_create("bell", MFD_CLOEXEC);

	(void)err;
	if (++lockstep->bell_count == BELLS_MAX || fd == -1 ||
	    ftruncate(fd, lockstep->bell_count) != 0)
		lockstep_fail("no more doorbells");
	*bell = (struct doorbell){ .wait = fd, .ring = fd };
	return (0);
}

WRAP(void, doorbell_ring, (const struct doorbell *bell))
{
	if (bell->ring != -1)
		lockstep->rung[bell_number(bell->ring)] = true;
}

WRAP(void, doorbell_clear, (const struct doorbell *bell))
{
	if (bell->wait != -1)
		lockstep->rung[bell_number(bell->wait)] = false;
}
