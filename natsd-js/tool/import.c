#include "config.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sandbox/sandbox.h"
#include "natsd-js/tool/import.h"

#define UNFINISHED "natsd.import"
#define FINISHED "natsd"
#define WRITE_CACHE (32u << 20)

/* Clients chose the names, so control characters do not reach the terminal. */
void
import_report(const struct import *im, const char *fmt, ...)
{
	char line[2 * NAME_MAX + 2 * ERR_TEXT_MAX];
	size_t n = (size_t)snprintf(line, sizeof(line), "%s > %s: ", im->account, im->name);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line + n, sizeof(line) - n, fmt, ap);
	va_end(ap);
	for (char *p = line; *p != '\0'; p++)
		if ((unsigned char)*p < ' ' || *p == 0x7f)
			*p = '?';
	fprintf(stderr, "%s\n", line);
}

const char *
import_path(char out[PATH_MAX], const char *folder, const char *name)
{
	if (folder[0] == '\0' || snprintf(out, PATH_MAX, "%s/%s", folder, name) >= PATH_MAX)
		out[0] = '\0';
	return (out);
}

static int
shorter_first(const struct dirent **a, const struct dirent **b)
{
	size_t x = strlen((*a)->d_name), y = strlen((*b)->d_name);

	return (x == y ? strcmp((*a)->d_name, (*b)->d_name) : (x > y) - (x < y));
}

int
import_each(const char *folder, import_visit *fn, void *arg, struct err *err)
{
	struct dirent **names;
	int count = scandir(folder, &names, NULL, shorter_first), result = 0;

	if (folder[0] == '\0')
		return (err_set(err, "a path is too long"));
	if (count < 0)
		return (errno == ENOENT || errno == ENOTDIR ? 0 : err_sys(err, "read %s", folder));
	for (int i = 0; i < count; i++) {
		if (result == 0 && names[i]->d_name[0] != '.')
			result = fn(arg, folder, names[i]->d_name, err);
		free(names[i]);
	}
	free(names);
	return (result);
}

/* ---- accounts and streams ---- */

static int
visit_stream(void *arg, const char *folder, const char *name, struct err *err)
{
	struct import *im = arg;
	char path[PATH_MAX];

	im->name = name;
	im->streams++;
	if (stream_find(im->store, str_of(im->account), str_of(name)) != NULL) {
		import_report(im, "imported by an earlier run");
	} else if (import_stream(im, import_path(path, folder, name), err) != 0) {
		import_report(im, "NOT IMPORTED: %s", err->text);
		im->failed++;
	}
	return (0);
}

static int
visit_account(void *arg, const char *folder, const char *name, struct err *err)
{
	char account[PATH_MAX], path[PATH_MAX];
	struct import *im = arg;

	if (strcmp(name, "lost+found") == 0)
		return (0);
	im->account = name;
	im->name = "_js_";
	import_path(account, folder, name);
	if (access(import_path(path, account, im->name), F_OK) == 0)
		import_report(im, "the logs of the cluster are not imported");
	return (import_each(import_path(path, account, "streams"), visit_stream, im, err));
}

/* ---- the new store, in the working directory ---- */

static int
fill_store(struct import *im, const char *source, struct err *err)
{
	struct store_options o = store_options_default();
	int fd = open(UNFINISHED, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC), result = -1;
	struct disk *disk = fd < 0 ? NULL : disk_posix(fd);

	if (disk == NULL)
		return (err_sys(err, "open " UNFINISHED));
	o.in_place = true;
	o.thread = false;
	o.index = UNFINISHED "/index";
	o.keys = &im->keys->coding;
	o.write_cache = WRITE_CACHE;
	o.reserve = 0;
	o.journal.first_bytes = 256u << 10; /* messages bypass the journal */
	im->store = store_open(disk, &o, err);
	if (im->store != NULL && import_each(source, visit_account, im, err) == 0)
		result = store_close(im->store, err);
	else
		store_abandon(im->store);
	disk_free(disk);
	return (result);
}

static int
prepare(const char *into, struct err *err)
{
	if ((mkdir(into, 0700) != 0 && errno != EEXIST) || chdir(into) != 0)
		return (err_sys(err, "%s", into));
	if (rmdir(FINISHED) != 0 && errno != ENOENT)
		return (err_set(err, "%s/" FINISHED " exists already; move it away, or name another "
		    "directory with --into", into));
	if (mkdir(UNFINISHED, 0700) != 0 && errno != EEXIST)
		return (err_sys(err, "make %s/" UNFINISHED, into));
	return (0);
}

static int
give_to_server(const char *path, const struct stat *st, int type, struct FTW *where)
{
	(void)st;
	(void)type;
	(void)where;
	return (lchown(path, sandbox_user_id(ROLE_JS), sandbox_group_id(ROLE_JS)));
}

static int
publish(struct err *err)
{
	int dir, result = 0;

	if (sandbox_separates_users() &&
	    nftw(UNFINISHED, give_to_server, 8, FTW_DEPTH | FTW_PHYS) != 0)
		return (err_sys(err, "give the store to the user of natsd-js"));
	dir = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir < 0 || rename(UNFINISHED, FINISHED) != 0 || fsync(dir) != 0)
		result = err_sys(err, "rename " UNFINISHED);
	if (dir >= 0)
		close(dir);
	return (result);
}

static int
import_all(struct import *im, const char *from, const char *into, struct err *err)
{
	char path[PATH_MAX], source[PATH_MAX];

	if (realpath(import_path(path, from, "jetstream"), source) == NULL)
		return (err_sys(err, "%s is not the store_dir of a nats-server: %s", from, path));
	if (prepare(into, err) != 0 || fill_store(im, source, err) != 0)
		return (-1);
	if (im->failed > 0)
		return (err_set(err, "%u of %u streams were not imported; remove the cause and run "
		    "the command again, or do without them by renaming %s/" UNFINISHED " to "
		    FINISHED, im->failed, im->streams, into));
	return (publish(err));
}

int
import_run(const char *from, const char *into, const struct tool_keys *keys)
{
	struct import im = { .keys = keys };
	struct err err;

	if (import_all(&im, from, into, &err) != 0) {
		fprintf(stderr, "natsd-store: %s\n", err.text);
		return (EXIT_FAILURE);
	}
	printf("%u streams imported into %s/" FINISHED "%s\n", im.streams, into,
	    im.losses > 0 ? ", without the parts marked LEFT OUT" : "");
	return (im.losses > 0 ? EXIT_DAMAGE : EXIT_SUCCESS);
}
