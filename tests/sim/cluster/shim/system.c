/*
 * The rest of what a program learns from its system: clocks, random numbers and its process id.
 * The sandbox is left out.
 */
#include "config.h"

#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/time.h>

#include <execinfo.h>
#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/sandbox/sandbox.h"
#include "tests/sim/cluster/shim/shim.h"

#define CLOCK_READ_NS 50 /* so that a loop which only watches the clock ends */
#define FRAMES_MAX 32

/* The product reads the clock all over, so these are the places where a thread is preempted. */
static int64_t
read_clock(clockid_t clock)
{
	unsigned permille = lockstep->tuning.preempt_permille;

	if (permille != 0 && dice_below(&own_process->dice, 1000) < permille)
		shim_sleep(0);
	lockstep->now += CLOCK_READ_NS;
	if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
		return (lockstep->now + own_machine->wall_offset_ns);
	return (clock == CLOCK_THREAD_CPUTIME_ID ? 0 : lockstep->now);
}

REPLACE(int, clock_gettime, (clockid_t clock, struct timespec *ts))
{
	int64_t ns = lockstep == NULL ? 0 : read_clock(clock);

	*ts = (struct timespec){ .tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S };
	return (0);
}

REPLACE(int, gettimeofday, (struct timeval *tv, void *zone))
{
	int64_t ns = lockstep == NULL ? 0 : read_clock(CLOCK_REALTIME);

	(void)zone;
	*tv = (struct timeval){ .tv_sec = ns / NS_PER_S, .tv_usec = ns % NS_PER_S / NS_PER_US };
	return (0);
}

/* libevent derives the order in which it looks at descriptors from it. */
REPLACE(pid_t, getpid, (void))
{
	return (1000);
}

WRAP(void, randombytes_buf, (void *to, size_t n))
{
	for (size_t done = 0; done < n; done += sizeof(uint64_t)) {
		uint64_t value = dice_next(&own_process->dice);

		memcpy((uint8_t *)to + done, &value, MIN(sizeof(value), n - done));
	}
}

WRAP(ssize_t, getrandom, (void *to, size_t n, unsigned flags))
{
	(void)flags;
	wrap_randombytes_buf(to, n);
	return ((ssize_t)n);
}

WRAP(int, getentropy, (void *to, size_t n))
{
	wrap_randombytes_buf(to, n);
	return (0);
}

/* Building the filter would take longer than all else in the life of a program. */
WRAP(int, sandbox_enter, (const struct sandbox_request *rq, struct err *e))
{
	return (rq->ndirs == 0 || fchdir(rq->dirs[0]) == 0 ? 0 : err_sys(e, "enter the store"));
}

/* ---- crashes ---- */

/* NOLINTBEGIN(bugprone-signal-handler,cert-msc54-cpp,cert-sig30-c): the process ends anyway */
static void
print_stack(int signal_number)
{
	void *frames[FRAMES_MAX];

	backtrace_symbols_fd(frames, backtrace(frames, FRAMES_MAX), STDERR_FILENO);
	(void)signal(signal_number, SIG_DFL);
	(void)raise(signal_number);
}
/* NOLINTEND(bugprone-signal-handler,cert-msc54-cpp,cert-sig30-c) */

__attribute__((constructor)) static void
catch_crashes(void)
{
	(void)signal(SIGSEGV, print_stack);
	(void)signal(SIGABRT, print_stack);
	(void)signal(SIGXCPU, print_stack);
}

/* ---- coverage ---- */

void gcov_dump(void) __asm__("__gcov_dump") __attribute__((weak));

/* NOLINTBEGIN(bugprone-signal-handler,cert-msc54-cpp,cert-sig30-c): all threads wait for the baton */
static void
dump_and_die(int signal_number)
{
	(void)signal_number;
	gcov_dump();
	(void)raise(SIGKILL);
}
/* NOLINTEND(bugprone-signal-handler,cert-msc54-cpp,cert-sig30-c) */

/* SIGKILL would lose the counters of a build for coverage. */
__attribute__((constructor)) static void
catch_kills(void)
{
	if (gcov_dump == NULL)
		return;
	own_process->kill_signal = SIGVTALRM;
	(void)signal(SIGVTALRM, dump_and_die);
	(void)prctl(PR_SET_PDEATHSIG, SIGVTALRM);
}
