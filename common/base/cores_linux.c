#include "config.h"

#include "common/base/cores.h"

#include <sched.h>

unsigned
cores_usable(void)
{
	cpu_set_t set;

	CPU_ZERO(&set);
	if (sched_getaffinity(0, sizeof(set), &set) != 0)
		return (1);
	return ((unsigned)CPU_COUNT(&set));
}
