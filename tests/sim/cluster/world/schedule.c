#include "config.h"

#include <sys/mman.h>
#include <sys/param.h>

#include <stdlib.h>
#include <ucontext.h>
#include <unistd.h>

#include "tests/sim/cluster/world/schedule.h"
#include "tests/sim/cluster/world/trace.h"

#define EVENTS_MAX (1u << 20)
#define STACK_BYTES ((size_t)256 << 10)
#define STEPS_MAX 20000000u

struct event {
	int64_t time;
	uint64_t number;
	void (*fn)(void *);
	void *arg;
};

struct fiber {
	ucontext_t context;
	void (*fn)(void *);
	void *arg;
	int64_t deadline; /* NEVER: it runs, or has ended */
};

static struct event events[EVENTS_MAX]; /* a heap */
static unsigned event_count;
static uint64_t events_set;
static ucontext_t main_context;
static struct fiber *running;

/* ---- events ---- */

static bool
is_before(const struct event *a, const struct event *b)
{
	return (a->time != b->time ? a->time < b->time : a->number < b->number);
}

void
schedule_at(int64_t time, void (*fn)(void *), void *arg)
{
	struct event e = { time, events_set++, fn, arg };
	unsigned i = event_count++;

	if (i == EVENTS_MAX)
		lockstep_fail("too many events");
	for (; i > 0 && is_before(&e, &events[(i - 1) / 2]); i = (i - 1) / 2)
		events[i] = events[(i - 1) / 2];
	events[i] = e;
}

static void
run_first_event(void)
{
	struct event first = events[0], last = events[--event_count];
	unsigned i = 0;

	for (unsigned child = 1; child < event_count; i = child, child = 2 * i + 1) {
		child += child + 1 < event_count && is_before(&events[child + 1], &events[child]);
		if (!is_before(&events[child], &last))
			break;
		events[i] = events[child];
	}
	events[i] = last;
	lockstep->now = MAX(now(), first.time);
	first.fn(first.arg);
}

/* ---- fibers ---- */

/* The event of an earlier wait finds a later deadline. */
static void
resume(void *fiber)
{
	struct fiber *f = fiber;

	if (f->deadline > now())
		return;
	f->deadline = NEVER;
	running = f;
	swapcontext(&main_context, &f->context);
	running = NULL;
}

static void
enter_fiber(void)
{
	running->fn(running->arg);
}

void
fiber_start(void (*fn)(void *), void *arg)
{
	struct fiber *f = allocate(sizeof(*f));

	*f = (struct fiber){ .fn = fn, .arg = arg, .deadline = now() };
	getcontext(&f->context);
	f->context.uc_stack = (stack_t){ .ss_sp = allocate(STACK_BYTES), .ss_size = STACK_BYTES };
	f->context.uc_link = &main_context;
	makecontext(&f->context, enter_fiber, 0);
	schedule_at(now(), resume, f);
}

struct fiber *
fiber_self(void)
{
	return (running);
}

void
fiber_wait(int64_t deadline)
{
	running->deadline = deadline;
	schedule_at(deadline, resume, running);
	swapcontext(&running->context, &main_context);
}

void
fiber_wake(struct fiber *f)
{
	if (f->deadline == NEVER)
		return;
	f->deadline = now();
	schedule_at(now(), resume, f);
}

void
fiber_sleep(int64_t ns)
{
	for (int64_t until = now() + ns; now() < until;)
		fiber_wait(until);
}

/* ---- the threads of the programs ---- */

WRAP(int, close, (int fd))
{
	bell_forget(fd);
	return (real_close(fd));
}

struct pace *
pace_of(unsigned process)
{
	return (&lockstep->processes[process].pace);
}

void
schedule_run(void (*stepped)(unsigned process))
{
	while (event_count > 0) {
		struct task *next;

		lockstep->next_event = events[0].time;
		if ((next = task_next()) == NULL) {
			run_first_event();
			continue;
		}
		baton_give(&next->has_baton);
		baton_await(&lockstep->simulator_has_baton);
		if ((trace_verdict()->steps = lockstep->steps) >= STEPS_MAX)
			violation(RULE_SPINS, NULL, "the programs have taken %u steps", STEPS_MAX);
		stepped(lockstep->running);
	}
	lockstep_fail("nothing is left to run");
}

int
schedule_begin(uint64_t seed, int64_t lag_ns)
{
	int fd = memfd_create("lockstep", MFD_CLOEXEC);

	if (fd == -1 || ftruncate(fd, sizeof(*lockstep)) != 0)
		lockstep_fail("no shared memory");
	lockstep = mmap(NULL, sizeof(*lockstep), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (lockstep == MAP_FAILED)
		lockstep_fail("no shared memory");
	lockstep->now = TIME_ORIGIN;
	lockstep->lags = dice_for(seed, "threads", 0);
	lockstep->usual_lag_ns = lag_ns;
	for (unsigned i = 0; i < SERVERS_MAX * PROGRAMS_EACH; i++)
		lockstep->processes[i].dice = dice_for(seed, "process", i);
	return (fd);
}
