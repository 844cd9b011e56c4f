/*
 * Whether a nats-server still runs on the source.  It takes no lock, and closes the files of idle
 * streams, so its flags and its configuration are looked at as well.  Processes that /proc does not
 * show are caught later, when the source has changed.
 */
#include "config.h"

#include <sys/stat.h>

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/path.h"
#include "common/conf/conf.h"
#include "common/disk/foreign_store.h"
#include "natsd-js/tool/import.h"

#define COMMAND_MAX 16384u

struct search {
	const char *source; /* without symbolic links */
	struct stat identity;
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
	/* The mode of the link tells a writer from, say, a backup.  In another container the same
	 * path is another file. */
	s->found |= lstat(path, &link) == 0 && (link.st_mode & S_IWUSR) != 0 &&
	    stat(path, &link) == 0 && stat(target, &here) == 0 && link.st_dev == here.st_dev &&
	    link.st_ino == here.st_ino;
	return (0);
}

/* ---- flags and configuration ---- */

/* The path as that process resolves it. */
static const char *
path_of_process(const struct search *s, struct str path, char out[PATH_MAX])
{
	if (snprintf(out, PATH_MAX, "%s/%s/%.*s", s->process,
		str_starts(path, STR("/")) ? "root" : "cwd", (int)path.n, path.p) >= PATH_MAX)
		out[0] = '\0';
	return (out);
}

static void
try_store_dir(struct search *s, struct str store_dir)
{
	char dir[PATH_MAX], path[PATH_MAX];
	struct stat st;

	s->found |=
	    stat(import_path(path, path_of_process(s, store_dir, dir), FOREIGN_STORE_NAME), &st) == 0 &&
	    st.st_dev == s->identity.st_dev && st.st_ino == s->identity.st_ino;
}

static void
try_block(struct search *s, const struct conf_value *block)
{
	static const char *const keys[] = { "store_dir", "storedir", "store" };
	const struct conf_item *item;

	for (size_t i = 0; block->kind == CONF_MAP && i < sizeof(keys) / sizeof(keys[0]); i++)
		if ((item = conf_find(block, keys[i])) != NULL && item->value->kind == CONF_STRING)
			try_store_dir(s, item->value->string);
}

static void
try_configuration(struct search *s, struct str file)
{
	const struct conf_item *jetstream;
	char path[PATH_MAX];
	struct conf *c;
	struct stat st;
	struct err err;

	if (stat(path_of_process(s, file, path), &st) != 0 || !S_ISREG(st.st_mode) ||
	    (c = conf_parse_file(path, &conf_reader_files, &err)) == NULL)
		return;
	try_block(s, conf_root(c));
	if ((jetstream = conf_find(conf_root(c), "jetstream")) != NULL)
		try_block(s, jetstream->value);
	conf_free(c);
}

/* words: each ends with a zero byte. */
static void
try_flags(struct search *s, struct str words)
{
	while (words.n > 0) {
		struct str value = str_cut(&words, '\0'), flag, rest = words;

		while (str_starts(value, STR("-")))
			value = (struct str){ value.p + 1, value.n - 1 };
		flag = str_cut(&value, '=');
		if (value.n == 0)
			value = str_cut(&rest, '\0');
		if (str_eq(flag, STR("sd")) || str_eq(flag, STR("store_dir")))
			try_store_dir(s, value);
		else if (str_eq(flag, STR("c")) || str_eq(flag, STR("config")))
			try_configuration(s, value);
	}
}

/* natsd also answers to the name nats-server, but through a link, and it leaves the source alone. */
static void
try_command(struct search *s)
{
	char path[PATH_MAX], text[COMMAND_MAX];
	ssize_t n = readlink(import_path(path, s->process, "exe"), text, sizeof(text) - 1);
	int fd;

	text[n < 0 ? 0 : n] = '\0';
	if (strstr(path_base(text), "nats-server") == NULL ||
	    (fd = open(import_path(path, s->process, "cmdline"), O_RDONLY | O_CLOEXEC)) == -1)
		return;
	n = read(fd, text, sizeof(text));
	close(fd);
	try_flags(s, (struct str){ text, n < 0 ? 0 : (size_t)n });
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

	if (stat(source, &s.identity) != 0)
		return (err_sys(err, "%s", source));
	if (access("/proc/self", F_OK) != 0)
		fprintf(stderr, "natsd-store: cannot see processes here; make sure that no nats-server uses %s\n", source);
	(void)import_each("/proc", visit_process, &s, err);
	return (s.found ? -1 : 0);
}
