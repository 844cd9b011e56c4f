#include "config.h"

#include "common/base/kinfo_openbsd.h"

#include <stdlib.h>

#define MIB_LENGTH 6
#define SPARE_ENTRIES 64 /* for processes that start between the two calls */

struct kinfo_proc *
kinfo_list(int filter, int argument, size_t *count)
{
	struct kinfo_proc *list;
	int mib[MIB_LENGTH] = { CTL_KERN, KERN_PROC, filter, argument, sizeof(*list), 0 };
	size_t bytes = 0;

	*count = 0;
	if (sysctl(mib, MIB_LENGTH, NULL, &bytes, NULL, 0) != 0)
		return (NULL);
	bytes += SPARE_ENTRIES * sizeof(*list);
	mib[MIB_LENGTH - 1] = (int)(bytes / sizeof(*list));
	if ((list = malloc(bytes)) == NULL || sysctl(mib, MIB_LENGTH, list, &bytes, NULL, 0) != 0) {
		free(list);
		return (NULL);
	}
	*count = bytes / sizeof(*list);
	return (list);
}
