/*
 * Threads and their waits.  The threads are real, but only the one with the baton runs.
 */
#include "config.h"

#include <sys/mman.h>
#include <sys/socket.h>

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/base/steps.h"
#include "common/message/ctl.h"
#include "tests/sim/cluster/shim/shim.h"

struct thread {
	struct thread *next;
	pthread_t id;
	struct task *task;
	void *(*run)(void *);
	void *arg;
	bool done;
};

struct process *own_process;
struct machine *own_machine;
static struct thread *threads;
static thread_local struct task *own_task;
static thread_local uint64_t steps_paid;

/* ---- the baton ---- */

/* Switches between processes are a third of the cost of a run, so the simulator is left out where it has no work. */
static void
pass_baton(void)
{
	struct task *next = own_process->has_said || lockstep->rung[own_process->front_bell] ? NULL : task_next();

	if (next == own_task)
		return;
	baton_give(next != NULL ? &next->has_baton : &lockstep->simulator_has_baton);
	baton_await(&own_task->has_baton);
}

/* Waits for the deadline, or for what the caller has noted in its task. */
static void
yield(int64_t deadline)
{
	struct task *t = own_task;
	int saved = errno;

	t->deadline = deadline;
	t->busy_until = lockstep->now + (int64_t)(steps_taken() - steps_paid) * lockstep->tuning.step_ns;
	steps_paid = steps_taken();
	pass_baton();
	memset(t->bells, 0, sizeof(t->bells));
	t->wants_mail = t->signalled = false;
	t->key = 0;
	errno = saved;
}

void
shim_sleep(int64_t ns)
{
	yield(lockstep->now + ns);
}

/* false: the deadline has passed without a signal. */
static bool
await_key(const void *key, int64_t deadline)
{
	own_task->key = (uintptr_t)key;
	yield(deadline);
	return (lockstep->now < deadline);
}

static void
signal_key(const void *key)
{
	for (struct task *t = lockstep->tasks; t < lockstep->tasks + lockstep->task_count; t++)
		if (t->key == (uintptr_t)key && t->process == own_task->process)
			t->signalled = true;
}

__attribute__((constructor(101))) static void
join_lockstep(void)
{
	lockstep = mmap(NULL, sizeof(*lockstep), PROT_READ | PROT_WRITE, MAP_SHARED, LOCKSTEP_FD,
	    0);
	if (lockstep == MAP_FAILED)
		lockstep_fail("this program is started only by the simulator");
	close(LOCKSTEP_FD);
	own_task = &lockstep->tasks[lockstep->starting];
	own_process = &lockstep->processes[own_task->process];
	own_machine = &lockstep->machines[own_task->process / PROGRAMS_EACH];
	heap_begin();
	own_process->has_said = true; /* the simulator waits for the start */
	yield(lockstep->now);
}

/* ---- threads ---- */

static void *
run_thread(void *arg)
{
	struct thread *t = arg;
	void *result;

	own_task = t->task;
	baton_await(&own_task->has_baton);
	heap_is_counted = true;
	result = t->run(t->arg);
	heap_is_counted = false;
	t->done = true;
	signal_key(t);
	own_task->used = false;
	baton_give(&lockstep->simulator_has_baton);
	return (result);
}

WRAP(int, pthread_create,
    (pthread_t *id, const pthread_attr_t *attr, void *(*run)(void *), void *arg))
{
	struct thread *t;

	heap_is_counted = false;
	if ((t = malloc(sizeof(*t))) == NULL)
		lockstep_fail("no memory");
	*t = (struct thread){ threads, .task = task_new(own_task->process), .run = run,
	    .arg = arg };
	if (real_pthread_create(&t->id, attr, run_thread, t) != 0)
		lockstep_fail("no more threads");
	heap_is_counted = true;
	threads = t;
	*id = t->id;
	return (0);
}

WRAP(int, pthread_join, (pthread_t id, void **result))
{
	struct thread *t = threads;
	int error;

	while (!pthread_equal(t->id, id))
		t = t->next;
	while (!t->done)
		(void)await_key(t, NEVER);
	heap_is_counted = false;
	error = real_pthread_join(id, result);
	heap_is_counted = true;
	return (error);
}

/* ---- locks, conditions and semaphores ---- */

static int64_t
ns_of(const struct timespec *ts)
{
	return (ts->tv_sec * NS_PER_S + ts->tv_nsec);
}

static int
lock_until(pthread_mutex_t *mutex, int64_t deadline)
{
	while (pthread_mutex_trylock(mutex) != 0)
		if (!await_key(mutex, deadline))
			return (ETIMEDOUT);
	return (0);
}

WRAP(int, pthread_mutex_lock, (pthread_mutex_t *mutex))
{
	return (lock_until(mutex, NEVER));
}

WRAP(int, pthread_mutex_timedlock, (pthread_mutex_t *mutex, const struct timespec *until))
{
	return (lock_until(mutex, ns_of(until) - own_machine->wall_offset_ns));
}

WRAP(int, pthread_mutex_unlock, (pthread_mutex_t *mutex))
{
	signal_key(mutex);
	return (real_pthread_mutex_unlock(mutex));
}

static int
await_condition(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t deadline)
{
	bool signalled;

	(void)wrap_pthread_mutex_unlock(mutex);
	signalled = await_key(condition, deadline);
	(void)lock_until(mutex, NEVER);
	return (signalled ? 0 : ETIMEDOUT);
}

WRAP(int, pthread_cond_wait, (pthread_cond_t *condition, pthread_mutex_t *mutex))
{
	return (await_condition(condition, mutex, NEVER));
}

/* The product's timed conditions use the monotonic clock. */
WRAP(int, pthread_cond_timedwait,
    (pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until))
{
	return (await_condition(condition, mutex, ns_of(until)));
}

WRAP(int, pthread_cond_signal, (pthread_cond_t *condition))
{
	signal_key(condition);
	return (0);
}

WRAP(int, pthread_cond_broadcast, (pthread_cond_t *condition))
{
	signal_key(condition);
	return (0);
}

WRAP(int, sem_wait, (sem_t *semaphore))
{
	while (sem_trywait(semaphore) != 0)
		(void)await_key(semaphore, NEVER);
	return (0);
}

WRAP(int, sem_post, (sem_t *semaphore))
{
	signal_key(semaphore);
	return (real_sem_post(semaphore));
}

WRAP(int, nanosleep, (const struct timespec *time, struct timespec *left))
{
	(void)left;
	shim_sleep(ns_of(time));
	return (0);
}

/* ---- descriptors: the control socket and doorbells ---- */

WRAP(ssize_t, sendmsg, (int fd, const struct msghdr *message, int flags))
{
	own_process->has_said = true;
	return (real_sendmsg(fd, message, flags));
}

static bool
has_mail(void)
{
	char byte;

	if (own_process->has_mail && recv(CTL_FD, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0)
		own_process->has_mail = false;
	return (own_process->has_mail);
}

static void
await_descriptors(const struct pollfd *fds, nfds_t n, int64_t deadline)
{
	unsigned bells = 0;

	for (nfds_t i = 0; i < n; i++) {
		if (fds[i].fd == CTL_FD) {
			own_task->wants_mail = true;
			(void)has_mail();
		} else if (fds[i].fd >= 0) {
			if (bells == TASK_BELLS)
				lockstep_fail("a wait for too many descriptors");
			own_task->bells[bells++] = bell_number(fds[i].fd);
		}
	}
	yield(deadline);
}

static int
count_ready(struct pollfd *fds, nfds_t n)
{
	int ready = 0;

	for (struct pollfd *p = fds; p < fds + n; p++) {
		bool readable = p->fd == CTL_FD ? has_mail() :
		    p->fd >= 0 && lockstep->rung[bell_number(p->fd)];

		p->revents = (short)(p->events & ((readable ? POLLIN : 0) | POLLOUT));
		ready += p->revents != 0;
	}
	return (ready);
}

/* Every call yields, so time passes between the turns of a loop that never sleeps. */
REPLACE(int, poll, (struct pollfd *fds, nfds_t n, int ms))
{
	int64_t deadline = ms < 0 ? NEVER : lockstep->now + ms * NS_PER_MS;
	int ready;

	if (n > 1) /* the event loop */
		own_process->restless_polls = ms == 0 ? own_process->restless_polls + 1 : 0;
	do
		await_descriptors(fds, n, deadline);
	while ((ready = count_ready(fds, n)) == 0 && lockstep->now < deadline);
	return (ready);
}
