#include "config.h"

#include "natsd-supervisor/platform/process.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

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

/* OpenBSD has no transparent huge pages. */
void
process_avoid_huge_pages(void)
{
}
