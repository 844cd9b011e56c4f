#include "config.h"

#include "natsd-supervisor/platform/process.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "natsd-supervisor/platform/kinfo_openbsd.h"

/* A process cannot ask for its executable, so natsd runs only when it is installed. */
const char process_own_executable[] = SBINDIR "/natsd-supervisor";

int
process_open_executable(const char *path)
{
	return (open(path, O_RDONLY | O_CLOEXEC));
}

void
process_execute(int executable, char *const argv[], char *const envp[])
{
	(void)executable;
	execve(strchr(argv[0], '/') != NULL ? argv[0] : process_own_executable, argv, envp);
}

/* There is no parent-death signal; a child exits when its control socket closes. */
int
process_end_with_parent(void)
{
	return (0);
}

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

/* OpenBSD has no transparent huge pages. */
void
process_avoid_huge_pages(void)
{
}
