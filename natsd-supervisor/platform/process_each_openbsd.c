#include "config.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/kinfo_openbsd.h"
#include "natsd-supervisor/platform/process.h"

/* A process keeps the name of its file, so the keeper would pass for a second supervisor. */
static bool
has_name_of_parent(const struct kinfo_proc *p, const struct kinfo_proc *list, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (list[i].p_pid == p->p_ppid)
			return (strcmp(list[i].p_comm, p->p_comm) == 0);
	return (false);
}

int
process_each(void (*visit)(void *, pid_t, const char *), void *ctx)
{
	size_t count;
	struct kinfo_proc *list = kinfo_list(KERN_PROC_ALL, 0, &count);

	if (list == NULL)
		return (-1);
	for (size_t i = 0; i < count; i++)
		if (!has_name_of_parent(&list[i], list, count))
			visit(ctx, list[i].p_pid, list[i].p_comm);
	free(list);
	return (0);
}
