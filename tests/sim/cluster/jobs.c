/*
 * Process i of n runs every n-th seed and writes the results to its own pipe, so the pipes are read in turn.
 */
#include "config.h"

#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <unistd.h>

#include "tests/sim/cluster/jobs.h"
#include "tests/sim/cluster/shim/lockstep.h"

static_assert(sizeof(struct seed_result) <= PIPE_BUF, "a result passes a pipe in one piece");

/* The baton passes fastest on one processor, and if a thread that is woken preempts nobody. */
static void
prepare_process(size_t processor)
{
	cpu_set_t set;

	CPU_ZERO(&set);
	CPU_SET(processor, &set);
	(void)sched_setaffinity(0, sizeof(set), &set);
	(void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 });
	(void)personality(ADDR_NO_RANDOMIZE);
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
}

/* The next one that this process may use, after the last of which comes the first. */
static size_t
processor_after(size_t processor)
{
	cpu_set_t allowed;

	if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0)
		return (processor);
	do
		processor = (processor + 1) % CPU_SETSIZE;
	while (!CPU_ISSET(processor, &allowed));
	return (processor);
}

/* A closed pipe ends the process between two seeds, when no store is left to remove. */
[[noreturn]] static void
work(const struct jobs *j, unsigned number, int output)
{
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (unsigned i = 0; i <= number; i++)
		close(j->pipes[i]);
	for (uint64_t i = number; i < j->seeds; i += j->count) {
		struct seed_result result = j->run(j->context, j->first_seed + i);

		if (write(output, &result, sizeof(result)) != sizeof(result))
			break;
	}
	_exit(0);
}

static void
start_process(struct jobs *j, unsigned number, size_t processor)
{
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) != 0 || (pid = fork()) == -1)
		lockstep_fail("no process for a job");
	j->pipes[number] = ends[0];
	if (pid == 0) {
		prepare_process(processor);
		work(j, number, ends[1]);
	}
	close(ends[1]);
}

void
jobs_begin(struct jobs *j)
{
	int current = sched_getcpu();
	size_t processor = current < 0 ? 0 : (size_t)current;

	for (unsigned i = 0; j->count > 1 && i < j->count; i++) {
		start_process(j, i, processor);
		processor = processor_after(processor);
	}
	prepare_process(processor);
}

struct seed_result
jobs_next(struct jobs *j)
{
	uint64_t i = j->taken++;
	struct seed_result result;

	if (j->count == 1)
		return (j->run(j->context, j->first_seed + i));
	if (read(j->pipes[i % j->count], &result, sizeof(result)) != sizeof(result))
		lockstep_fail("a job has ended before its last seed");
	return (result);
}

void
jobs_end(struct jobs *j)
{
	for (unsigned i = 0; j->count > 1 && i < j->count; i++)
		close(j->pipes[i]);
	while (wait(NULL) != -1)
		continue;
}
