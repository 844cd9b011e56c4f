/* The process table of sys/kern/kern_sysctl.c, from /proc. */
#include "config.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/num.h"
#include "common/base/path.h"
#include "tests/support/openbsd/include/sys/sysctl.h"

/* A file of the process, or the target of a link, with a zero byte behind it.  Its length; -1. */
static ssize_t
read_entry(int pid, const char *name, char *text, size_t room)
{
	char path[64];
	ssize_t n;
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	if ((n = readlink(path, text, room - 1)) == -1 && errno == EINVAL && (fd = open(path, O_RDONLY | O_CLOEXEC)) != -1) {
		n = read(fd, text, room - 1);
		close(fd);
	}
	text[n < 0 ? 0 : n] = '\0';
	return (n);
}

/* sys/kern/kern_exec.c: a process has the name of its file, whatever it calls its threads. */
static bool
describe(int pid, struct kinfo_proc *p)
{
	char text[PATH_MAX];
	const char *parent;

	if (read_entry(pid, "status", text, sizeof(text)) <= 0 || (parent = strstr(text, "\nPPid:")) == NULL)
		return (false);
	*p = (struct kinfo_proc){ .p_pid = pid, .p_ppid = (int32_t)strtol(parent + strlen("\nPPid:"), NULL, 10) };
	if (read_entry(pid, "exe", text, sizeof(text)) > 0)
		str_terminate(p->p_comm, sizeof(p->p_comm), str_of(path_base(text)));
	return (true);
}

/* sysctl_doproc.  Without a list, it only measures. */
static int
list_processes(struct kinfo_proc *list, size_t *bytes)
{
	DIR *dir = opendir("/proc");
	const struct dirent *entry;
	struct kinfo_proc p;
	size_t count = 0;
	uint64_t pid;

	if (dir == NULL)
		return (-1);
	while ((entry = readdir(dir)) != NULL) { /* NOLINT(concurrency-mt-unsafe): the stream is ours */
		if (num_parse_u64(str_of(entry->d_name), 1, INT32_MAX, &pid) != 0 || !describe((int)pid, &p))
			continue;
		if (list != NULL && count < *bytes / sizeof(p))
			list[count] = p;
		count++;
	}
	closedir(dir);
	errno = ENOMEM;
	if (list != NULL && count > *bytes / sizeof(p))
		return (-1);
	*bytes = count * sizeof(p);
	return (0);
}

/* sysctl_proc_args: the pointers, NULL, and then the texts. */
static int
list_arguments(int pid, char **argv, size_t room)
{
	size_t slots = room / 2 / sizeof(*argv), count = 0;
	char *text = (char *)(argv + slots);
	ssize_t n = read_entry(pid, "cmdline", text, room / 2);

	for (char *word = text; word < text + n && count < slots - 1; word += strlen(word) + 1)
		argv[count++] = word;
	argv[count] = NULL;
	return (n < 0 ? -1 : 0);
}

int
sysctl(const int *name, unsigned length, void *old, size_t *old_bytes, void *new, size_t new_bytes)
{
	errno = EOPNOTSUPP;
	if (length < 3 || name[0] != CTL_KERN || new != NULL || new_bytes != 0)
		return (-1);
	if (name[1] == KERN_PROC && length == 6 && name[2] == KERN_PROC_ALL)
		return (list_processes(old, old_bytes));
	if (name[1] == KERN_PROC_ARGS && length == 4 && name[3] == KERN_PROC_ARGV)
		return (list_arguments(name[2], old, *old_bytes));
	if (name[1] == KERN_PROC_CWD && length == 3)
		return (read_entry(name[2], "cwd", old, *old_bytes) < 0 ? -1 : 0);
	return (-1);
}
