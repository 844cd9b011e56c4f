#include "config.h"

#include "natsd-supervisor/children/memory_limit.h"

#include <sys/param.h>

#include <unistd.h>

#include "natsd-supervisor/children/cgroup.h"

#define UNKNOWN_MACHINE_BYTES (256u << 20)

uint64_t
memory_limit(bool *contained)
{
	long pages = sysconf(_SC_PHYS_PAGES), size = sysconf(_SC_PAGESIZE);
	uint64_t cgroup = cgroup_memory(CGROUP_MEMBERSHIP, CGROUP_ROOT);
	uint64_t machine = UNKNOWN_MACHINE_BYTES;

	if (pages > 0 && size > 0)
		machine = (uint64_t)pages * (uint64_t)size;
	*contained = cgroup < machine;
	return (MIN(machine, cgroup));
}
