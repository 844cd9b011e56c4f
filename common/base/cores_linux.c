#include "config.h"

#include "common/base/cores.h"

#include <sched.h>

#define KERNEL_CPUS_MAX 8192 /* a set that is too small for the machine is refused */

unsigned
cores_usable(void)
{
	cpu_set_t set[KERNEL_CPUS_MAX / CPU_SETSIZE];

	CPU_ZERO_S(sizeof(set), set);
	if (sched_getaffinity(0, sizeof(set), set) != 0)
		return (1);
	return ((unsigned)CPU_COUNT_S(sizeof(set), set));
}
