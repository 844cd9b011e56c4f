#include "config.h"

#include "common/base/cores.h"

#include <unistd.h>

unsigned
cores_usable(void)
{
	long online = sysconf(_SC_NPROCESSORS_ONLN);

	return (online < 1 ? 1 : (unsigned)online);
}
