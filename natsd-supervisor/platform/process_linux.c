#include "config.h"

#include "natsd-supervisor/platform/process.h"

#include <sys/prctl.h>

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

const char process_own_executable[] = "/proc/self/exe";

int
process_open_executable(const char *path)
{
	return (open(path, O_PATH | O_CLOEXEC));
}

void
process_execute(int executable, char *const argv[], char *const envp[])
{
	fexecve(executable, argv, envp);
}

int
process_end_with_parent(void)
{
	return (prctl(PR_SET_PDEATHSIG, SIGKILL));
}

void
process_avoid_huge_pages(void)
{
	(void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}
