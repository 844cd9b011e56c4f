/*
 * Checks whether a nats-server still uses the directory to be imported.  This goes by command
 * lines, since OpenBSD does not know the paths of open files.  A server that is missed here is
 * noticed later, when the directory is found to have changed.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/kinfo_openbsd.h"
#include "natsd-js/tool/import_store.h"

#define COMMAND_MAX 16384u

/* Whether the process's flags or configuration name the JetStream directory `source`.  Only root
 * and the process's own user can read its working directory; for other callers, only absolute paths
 * can match. */
static bool
uses(pid_t pid, const char *source)
{
	char cwd[PATH_MAX], *argv[COMMAND_MAX / sizeof(char *)], **end = argv;
	size_t cwd_bytes = sizeof(cwd), argv_bytes = sizeof(argv);
	struct import_process process = { .root = "", .cwd = cwd };

	if (sysctl((int[]){ CTL_KERN, KERN_PROC_CWD, pid }, 3, cwd, &cwd_bytes, NULL, 0) != 0)
		process.cwd = "/nonexistent";
	if (sysctl((int[]){ CTL_KERN, KERN_PROC_ARGS, pid, KERN_PROC_ARGV }, 4, argv, &argv_bytes, NULL, 0) != 0 || argv[0] == NULL)
		return (false);
	/* Find the last argument.  The strings are contiguous, so one range then covers them
	 * all. */
	while (end[1] != NULL)
		end++;
	process.words = (struct str){ argv[0], (size_t)(*end - argv[0]) + strlen(*end) + 1 };
	return (import_command_uses(&process, source));
}

/* Fails if a process named nats-server uses the directory `source`.  A natsd that was started
 * through a symbolic link of that name does not match, since OpenBSD names a process after the
 * link's target. */
int
import_check_unused(const char *source, struct err *err)
{
	struct kinfo_proc *list;
	size_t count;
	int rc = 0;

	if (access(source, F_OK) != 0)
		return (err_sys(err, "%s", source));
	if ((list = kinfo_list(KERN_PROC_ALL, 0, &count)) == NULL)
		return (err_sys(err, "list the processes"));
	for (size_t i = 0; i < count && rc == 0; i++)
		if (strstr(list[i].p_comm, "nats-server") != NULL && uses(list[i].p_pid, source))
			rc = err_set(err, "%s is in use by process %d; stop it first", source, (int)list[i].p_pid);
	free(list);
	return (rc);
}
