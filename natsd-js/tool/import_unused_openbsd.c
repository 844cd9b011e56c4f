/*
 * Whether a nats-server still runs on the source, by its command; OpenBSD does not know the paths of open files.
 * A server that this misses is caught later, when the source has changed.
 */
#include "config.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/kinfo_openbsd.h"
#include "natsd-js/tool/import_store.h"

#define COMMAND_MAX 16384u

/* Only root and its own user learn the directory of a process; absolute paths need none. */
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
	while (end[1] != NULL) /* the texts follow each other behind these pointers */
		end++;
	process.words = (struct str){ argv[0], (size_t)(*end - argv[0]) + strlen(*end) + 1 };
	return (import_command_uses(&process, source));
}

/* natsd also answers to the name nats-server, but through a link, and a process has the name of its file. */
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
