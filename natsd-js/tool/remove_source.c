/*
 * Removes nats-server's files after natsd has imported them.  Nothing is removed before all checks
 * have passed.  The file with the fingerprint of the imported directory is renamed first.
 * Otherwise natsd would take a half removed directory for one that nats-server has used again.  The
 * new name also lets an interrupted run be continued.
 */
#include "config.h"

#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/disk/store_home.h"
#include "common/options/options.h"
#include "natsd-js/tool/import_store.h"

#define OPEN_FOLDER (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define BEGUN_NAME FOREIGN_ORIGIN_NAME ".removing"

struct cleanup {
	char source[PATH_MAX]; /* nats-server's directory, with symbolic links resolved */
	struct store_home home;
	/* Paths of the file that records the import's source: before removal begins, and after. */
	char origin[PATH_MAX], begun[PATH_MAX];
	bool removes;				/* false: a dry run that only checks the files */
	/* This run resumes an interrupted removal.  It refuses any file that was modified after
	 * switched_at, when natsd replaced nats-server. */
	bool continues;
	struct timespec switched_at;
	unsigned long files;
};

struct folder {
	int fd;
	const char *path;
	const struct import_known *table; /* the names allowed here; NULL in the top folder */
};

/* ---- the walk, which follows no link ---- */

static int walk(struct cleanup *, const struct folder *, struct err *);

static bool
is_later(struct timespec a, struct timespec b)
{
	return (a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec);
}

static int
visit_file(struct cleanup *c, int folder, const char *name, const char *path, struct err *err)
{
	struct stat st;

	if (fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) != 0)
		return (err_sys(err, "%s", path));
	if (!S_ISREG(st.st_mode))
		return (err_set(err, "%s is not a plain file, as that of nats-server is", path));
	if (c->continues && is_later(st.st_mtim, c->switched_at))
		return (err_set(err, "%s has changed since natsd took over", path));
	if (c->removes && unlinkat(folder, name, 0) != 0)
		return (err_sys(err, "remove %s", path));
	c->files += c->removes;
	return (0);
}

static int
visit_folder(struct cleanup *c, int parent, const char *name, struct folder f, struct err *err)
{
	int result;

	f.fd = openat(parent, name, OPEN_FOLDER);
	if (f.fd == -1 && (errno == ELOOP || errno == ENOTDIR))
		return (err_set(err, "%s is a link or file where nats-server has a folder", f.path));
	if (f.fd == -1 || faccessat(f.fd, ".", W_OK, 0) != 0)
		result = err_sys(err, "%s", f.path);
	else
		result = walk(c, &f, err);
	if (f.fd != -1)
		close(f.fd);
	/* EBUSY and ENOTEMPTY are no errors: a mount point cannot be removed, and so neither can
	 * the folders that contain it. */
	if (result == 0 && c->removes && unlinkat(parent, name, AT_REMOVEDIR) != 0 &&
	    errno != EBUSY && errno != ENOTEMPTY)
		return (err_sys(err, "remove %s", f.path));
	return (result);
}

/*
 * Only account folders belong to nats-server.  Anything else, such as natsd's store, is left alone.
 */
static bool
is_account(const char *path)
{
	char below[PATH_MAX];

	return (access(import_path(below, path, "streams"), F_OK) == 0 ||
	    access(import_path(below, path, "_js_"), F_OK) == 0);
}

static int
visit(struct cleanup *c, const struct folder *f, const char *name, struct err *err)
{
	const struct import_known *k = f->table == NULL ? NULL : import_find(f->table, name);
	char path[PATH_MAX];

	if (import_path(path, f->path, name)[0] == '\0')
		return (err_set(err, "a path is too long"));
	if (f->table == NULL && (name[0] == '.' || !is_account(path))) {
		if (c->removes)
			import_tell("%s is left as it is", path);
		return (0);
	}
	if (f->table != NULL && k == NULL)
		return (err_set(err, "%s is no file of nats-server 2.9 to 2.15; move it away", path));
	if (k != NULL && k->inside == NULL)
		return (visit_file(c, f->fd, name, path, err));
	return (visit_folder(c, f->fd, name,
	    (struct folder){ -1, path, k == NULL ? import_account_files : k->inside }, err));
}

static int
walk(struct cleanup *c, const struct folder *f, struct err *err)
{
	int fd = openat(f->fd, ".", OPEN_FOLDER), result = 0;
	DIR *list = fd == -1 ? NULL : fdopendir(fd);
	const struct dirent *d;

	if (list == NULL) {
		err_sys(err, "read %s", f->path);
		if (fd != -1)
			close(fd);
		return (-1);
	}
	for (errno = 0; result == 0 && (d = readdir(list)) != NULL; errno = 0)
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0)
			result = visit(c, f, d->d_name, err);
	if (result == 0 && errno != 0)
		result = err_sys(err, "read %s", f->path);
	closedir(list);
	return (result);
}

static int
walk_source(struct cleanup *c, struct err *err)
{
	struct folder top = { open(c->source, OPEN_FOLDER), c->source, NULL };
	int result;

	if (top.fd == -1)
		return (err_sys(err, "%s", c->source));
	result = walk(c, &top, err);
	if (result == 0 && c->removes && fsync(top.fd) != 0)
		result = err_sys(err, "sync %s", c->source);
	close(top.fd);
	return (result);
}

/* ---- checking that natsd has all the data ---- */

/* Returns 1 if natsd's store has a file of this name, 0 if not, and -1 on an error. */
static int
store_has(const struct cleanup *c, const char *name, struct err *err)
{
	char store[PATH_MAX], path[PATH_MAX];

	import_path(path, import_path(store, c->home.path, OPTIONS_STORE_NAME), name);
	if (access(path, F_OK) == 0)
		return (1);
	return (errno == ENOENT ? 0 : err_sys(err, "%s", path));
}

static int
check_complete(const struct cleanup *c, const struct foreign_origin *origin, struct err *err)
{
	int left_out = store_has(c, FOREIGN_LEFT_OUT_NAME, err);
	int fetched = origin->from_peers ? store_has(c, FOREIGN_FETCHED_NAME, err) : 1;

	if (left_out < 0 || fetched < 0)
		return (-1);
	if (fetched == 0)
		return (err_set(err, "natsd has not fetched the replicated streams from its peers "
		    "yet; wait until its /healthz passes"));
	if (left_out > 0)
		return (err_set(err, "the import has LEFT OUT some parts; to do without them, "
		    "delete the file %s/" OPTIONS_STORE_NAME "/" FOREIGN_LEFT_OUT_NAME,
		    c->home.path));
	return (0);
}

/* Whether an earlier, interrupted run had already passed the safety checks and begun to remove the
 * nats-server directory c->source. */
static bool
find_begun(struct cleanup *c, const char *into)
{
	char beside[PATH_MAX], source[PATH_MAX];
	struct foreign_origin origin;
	struct stat st;

	if (foreign_origin_read(c->begun, &origin, NULL) != 1 || stat(c->begun, &st) != 0)
		return (false);
	import_path(beside, into, FOREIGN_STORE_NAME);
	c->switched_at = st.st_mtim;
	return (realpath(origin.path[0] == '/' ? origin.path : beside, source) != NULL &&
	    strcmp(source, c->source) == 0);
}

static int
check_taken_over(struct cleanup *c, const char *into, struct err *err)
{
	struct foreign_origin origin;
	struct foreign_store old;
	int found = foreign_origin_read(c->origin, &origin, err);

	if (found < 0 || foreign_store_survey(c->source, &old, err) != 0)
		return (-1);
	if (!store_home_is_used(c->home.path))
		return (err_set(err, "natsd has no store in %s; if it is elsewhere, name its "
		    "store_dir with --into", c->home.path));
	c->continues = found == 0 && find_begun(c, into);
	if (c->continues || (found == 0 && old.streams == 0))
		return (0);
	if (found == 0)
		return (err_set(err, "no %s says that natsd has taken over the streams in %s",
		    c->origin, c->source));
	if (old.fingerprint != origin.fingerprint)
		return (err_set(err, "%s has changed since natsd took over, or is not what natsd "
		    "took over from", c->source));
	return (check_complete(c, &origin, err));
}

/* ---- running the removal ---- */

static int
begin(const struct cleanup *c, struct err *err)
{
	int home, result = 0;

	if (rename(c->origin, c->begun) != 0)
		return (errno == ENOENT ? 0 : err_sys(err, "rename %s", c->origin));
	home = open(c->home.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (home == -1 || fsync(home) != 0)
		result = err_sys(err, "sync %s", c->home.path);
	if (home != -1)
		close(home);
	return (result);
}

static int
prepare(struct cleanup *c, const char *into, struct err *err)
{
	if (store_home_find(&c->home, into, err) != 0)
		return (-1);
	import_path(c->origin, c->home.path, FOREIGN_ORIGIN_NAME);
	import_path(c->begun, c->home.path, BEGUN_NAME);
	if (import_check_unused(c->source, err) != 0 || check_taken_over(c, into, err) != 0)
		return (-1);
	return (walk_source(c, err));
}

static int
remove_all(struct cleanup *c, const struct import_request *rq, struct err *err)
{
	char named[PATH_MAX];

	if (realpath(import_path(named, rq->from, FOREIGN_STORE_NAME), c->source) == NULL)
		return (err_sys(err, "nothing was removed: %s", named));
	if (prepare(c, rq->into, err) != 0 || begin(c, err) != 0)
		return (err_wrap(err, "nothing was removed"));
	c->removes = true;
	if (walk_source(c, err) != 0)
		return (-1);
	(void)rmdir(named); /* succeeds only for an empty folder that is no link or mount point */
	(void)unlink(c->begun);
	return (0);
}

int
remove_source_run(const struct import_request *rq)
{
	static struct cleanup c;
	struct err err;

	if (remove_all(&c, rq, &err) != 0) {
		import_tell("natsd-store: %s", err.text);
		return (EXIT_FAILURE);
	}
	printf("%lu files of nats-server removed\n", c.files);
	return (EXIT_SUCCESS);
}
