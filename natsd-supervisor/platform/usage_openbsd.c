#include "config.h"

#include "natsd-supervisor/platform/usage.h"

#include <sys/param.h>
#include <sys/proc.h>

#include <stdlib.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/base/kinfo_openbsd.h"

struct usage
usage_of(const pid_t *pids, unsigned n)
{
	struct usage u = { 0 };

	for (unsigned i = 0; i < n; i++) {
		size_t count;
		struct kinfo_proc *p = kinfo_list(KERN_PROC_PID, pids[i], &count);

		if (count > 0) {
			u.cpu_ns += (uint64_t)p->p_rtime_sec * NS_PER_S +
			    (uint64_t)p->p_rtime_usec * NS_PER_US;
			u.rss_bytes += (uint64_t)p->p_vm_rssize * (uint64_t)getpagesize();
		}
		free(p);
	}
	return (u);
}

uint64_t
usage_cpu_ns(pid_t pid)
{
	return (usage_of(&pid, 1).cpu_ns);
}

bool
usage_is_runnable(pid_t pid)
{
	size_t count;
	struct kinfo_proc *threads = kinfo_list(KERN_PROC_PID | KERN_PROC_SHOW_THREADS, pid, &count);
	bool runnable = false;

	for (size_t i = 0; i < count && !runnable; i++)
		runnable = threads[i].p_stat == SRUN || threads[i].p_stat == SONPROC;
	free(threads);
	return (runnable);
}
