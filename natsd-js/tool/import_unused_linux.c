/*
 * Checks whether a nats-server still uses the directory to be imported, by each process's open
 * files and command line.  A server that /proc does not show is noticed only after the import, if
 * it has changed the directory.
 */
#include "config.h"

#include <sys/stat.h>

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/path.h"
#include "common/disk/store_home.h"
#include "natsd-js/tool/import_store.h"

#define COMMAND_MAX 16384u

struct search {
	const char *source; /* nats-server's directory, with symbolic links resolved */
	char process[PATH_MAX]; /* /proc/<pid> */
	bool found;
};

/* ---- open files ---- */

static int
visit_descriptor(void *arg, const char *folder, const char *name, struct err *err)
{
	struct search *s = arg;
	char path[PATH_MAX], target[PATH_MAX];
	ssize_t n = readlink(import_path(path, folder, name), target, sizeof(target) - 1);
	size_t prefix = strlen(s->source);
	struct stat link, here;

	(void)err;
	if (n <= (ssize_t)prefix || memcmp(target, s->source, prefix) != 0 || target[prefix] != '/')
		return (0);
	target[n] = '\0';
	if (str_starts(str_of(target + prefix), STR("/" STORE_HOME_NAME "/")))
		return (0); /* a file of natsd's own store */
	/* Only files open for writing count, so that a backup program is ignored; the mode of the
	 * link in /proc shows that.  Inodes are compared, since in another container the same path
	 * is another file. */
	s->found |= lstat(path, &link) == 0 && (link.st_mode & S_IWUSR) != 0 &&
	    stat(path, &link) == 0 && stat(target, &here) == 0 && link.st_dev == here.st_dev &&
	    link.st_ino == here.st_ino;
	return (0);
}

/* ---- flags and configuration ---- */

/* Checks whether the process is a nats-server configured for the source.  natsd can be started
 * through a link of that name, but /proc/<pid>/exe then shows its real name. */
static void
try_command(struct search *s)
{
	char path[PATH_MAX], root[PATH_MAX], cwd[PATH_MAX], text[COMMAND_MAX];
	struct import_process process = { import_path(root, s->process, "root"), import_path(cwd, s->process, "cwd"), { text, 0 } };
	ssize_t n = readlink(import_path(path, s->process, "exe"), text, sizeof(text) - 1);
	int fd;

	text[n < 0 ? 0 : n] = '\0';
	if (strstr(path_base(text), "nats-server") == NULL ||
	    (fd = open(import_path(path, s->process, "cmdline"), O_RDONLY | O_CLOEXEC)) == -1)
		return;
	n = read(fd, text, sizeof(text));
	close(fd);
	process.words.n = n < 0 ? 0 : (size_t)n;
	s->found |= import_command_uses(&process, s->source);
}

/* ---- processes ---- */

static int
visit_process(void *arg, const char *folder, const char *name, struct err *err)
{
	struct search *s = arg;
	char path[PATH_MAX];

	if (name[0] < '1' || name[0] > '9')
		return (0);
	import_path(s->process, folder, name);
	(void)import_each(import_path(path, s->process, "fd"), visit_descriptor, s, NULL);
	try_command(s);
	return (s->found ? err_set(err, "%s is in use by process %s; stop it first", s->source, name) : 0);
}

int
import_check_unused(const char *source, struct err *err)
{
	struct search s = { .source = source };

	if (access(source, F_OK) != 0)
		return (err_sys(err, "%s", source));
	if (access("/proc/self", F_OK) != 0)
		fprintf(stderr, "natsd-store: cannot see processes here; make sure that no nats-server uses %s\n", source);
	(void)import_each("/proc", visit_process, &s, err);
	return (s.found ? -1 : 0);
}
