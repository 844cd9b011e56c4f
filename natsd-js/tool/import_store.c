#include "config.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/disk/store_home.h"
#include "common/sandbox/sandbox.h"
#include "natsd-js/tool/import_store.h"

#define UNFINISHED "natsd.import"
#define UNFINISHED_ORIGIN UNFINISHED ".origin"
#define FINISHED "natsd"
#define WRITE_CACHE (32u << 20)

/* Prints the line to stderr with control characters replaced, since it may contain names that
 * clients chose. */
static void
print_line(char *line)
{
	for (char *p = line; *p != '\0'; p++)
		if ((unsigned char)*p < ' ' || *p == 0x7f)
			*p = '?';
	fprintf(stderr, "%s\n", line);
}

void
import_report(const struct import *im, const char *fmt, ...)
{
	char line[2 * NAME_MAX + 2 * ERR_TEXT_MAX];
	size_t n = (size_t)snprintf(line, sizeof(line), "%s > %s: ", im->account, im->name);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line + n, sizeof(line) - n, fmt, ap);
	va_end(ap);
	print_line(line);
}

void
import_tell(const char *fmt, ...)
{
	char line[PATH_MAX + ERR_TEXT_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	print_line(line);
}

/* Reports a part that is not imported, and creates the file that marks the import as incomplete.
 * That is done at once, since a resumed import does not read this stream again. */
void
import_leave_out(struct import *im, const char *what)
{
	int fd = open(UNFINISHED "/" FOREIGN_LEFT_OUT_NAME, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

	if (fd == -1)
		im->mark_error = errno;
	else
		close(fd);
	import_report(im, "LEFT OUT: %s", what);
	im->losses++;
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
visit_template(void *arg, const char *folder, const char *name, struct err *err)
{
	struct import *im = arg;

	(void)folder;
	(void)err;
	im->name = name;
	import_leave_out(im, "a stream template, which nats-server 2.15 has dropped too");
	return (0);
}

static int
visit_account(void *arg, const char *folder, const char *name, struct err *err)
{
	char account[PATH_MAX], path[PATH_MAX];
	struct import *im = arg;

	if (strcmp(name, "lost+found") == 0 || strcmp(name, STORE_HOME_NAME) == 0)
		return (0);
	im->account = name;
	if (import_check_account(import_path(account, folder, name), err) != 0 ||
	    import_each(import_path(path, account, "templates"), visit_template, im, err) != 0)
		return (-1);
	return (import_each(import_path(path, account, "streams"), visit_stream, im, err));
}

/* ---- the new store, in the working directory ---- */

static int
fill_store(struct import *im, const char *source, const char *into, struct err *err)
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
	if (im->store == NULL && err->sys == EKEYREJECTED)
		(void)err_set(err, "an earlier run used another key; remove %s/" UNFINISHED " and run the command again", into);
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
	return (0);
}

/* Creates the folder of a new import, or accepts that of an interrupted one if it read the same
 * source with the same --replicated flag.  Returns 0 or -1. */
static int
begin_or_continue(const char *into, const struct foreign_origin *origin, struct err *err)
{
	struct foreign_origin earlier;

	if (access(UNFINISHED, F_OK) != 0) {
		if (foreign_origin_write(UNFINISHED_ORIGIN, origin, err) != 0)
			return (-1);
		return (mkdir(UNFINISHED, 0700) == 0 ? 0 : err_sys(err, "make %s/" UNFINISHED, into));
	}
	if (foreign_origin_read(UNFINISHED_ORIGIN, &earlier, NULL) != 1 ||
	    earlier.fingerprint != origin->fingerprint || earlier.from_peers != origin->from_peers)
		return (err_set(err, "the source or --replicated has changed since an earlier run; "
		    "remove %s/" UNFINISHED " and run the command again", into));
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
publish(const struct foreign_origin *origin, struct err *err)
{
	int dir, result = 0;

	if (sandbox_separates_users() &&
	    nftw(UNFINISHED, give_to_server, 8, FTW_DEPTH | FTW_PHYS) != 0)
		return (err_sys(err, "give the store to the user of natsd-js"));
	if (foreign_origin_write(FOREIGN_ORIGIN_NAME, origin, err) != 0)
		return (-1);
	dir = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir < 0 || rename(UNFINISHED, FINISHED) != 0 || fsync(dir) != 0)
		result = err_sys(err, "rename " UNFINISHED);
	else
		(void)unlink(UNFINISHED_ORIGIN);
	if (dir >= 0)
		close(dir);
	return (result);
}

/* ---- running the import ---- */

static int
check_unchanged(const char *source, const struct foreign_store *before, struct err *err)
{
	struct foreign_store after;

	if (foreign_store_survey(source, &after, err) != 0)
		return (-1);
	if (after.fingerprint != before->fingerprint)
		return (err_set(err, "%s changed during the import; stop the server that uses it",
		    source));
	return (0);
}

/* Records in `origin` the path of the imported nats-server directory, `source`.  If that is the
 * folder "jetstream" in the new store_dir, `into`, the path is made relative, so that the volume
 * can be mounted elsewhere. */
static void
name_source(struct foreign_origin *origin, const char *source, const char *into)
{
	char path[PATH_MAX], beside[PATH_MAX];
	bool in_place = realpath(import_path(path, into, FOREIGN_STORE_NAME), beside) != NULL && strcmp(beside, source) == 0;

	snprintf(origin->path, sizeof(origin->path), "%s", in_place ? FOREIGN_STORE_NAME : source);
}

static int
import_all(struct import *im, const struct import_request *rq, const char *home, struct err *err)
{
	char path[PATH_MAX], source[PATH_MAX];
	struct foreign_origin origin;
	struct foreign_store old;

	if (realpath(import_path(path, rq->from, FOREIGN_STORE_NAME), source) == NULL)
		return (err_sys(err, "%s is not the store_dir of a nats-server: %s", rq->from, path));
	if (import_check_unused(source, err) != 0 || foreign_store_survey(source, &old, err) != 0)
		return (-1);
	im->has_peers = old.clustered && !rq->replicated;
	origin = (struct foreign_origin){ .fingerprint = old.fingerprint, .from_peers = im->has_peers };
	name_source(&origin, source, rq->into);
	if (prepare(home, err) != 0 || begin_or_continue(home, &origin, err) != 0 || fill_store(im, source, home, err) != 0 ||
	    check_unchanged(source, &old, err) != 0)
		return (-1);
	if ((errno = im->mark_error) != 0)
		return (err_sys(err, "record that parts are left out; remove %s/" UNFINISHED " and run the command again", home));
	if (im->failed > 0)
		return (err_set(err, "%u of %u streams were not imported; remove the cause and run "
		    "the command again, or do without them by renaming %s/" UNFINISHED " to "
		    FINISHED, im->failed, im->streams, home));
	origin.from_peers = im->left_to_peers > 0;
	return (publish(&origin, err));
}

int
import_run(const struct import_request *rq)
{
	struct import im = { .keys = rq->keys };
	struct store_home home;
	struct err err;

	if (store_home_find(&home, rq->into, &err) != 0 || import_all(&im, rq, home.path, &err) != 0) {
		err_wrap(&err, "natsd-store");
		print_line(err.text);
		return (EXIT_FAILURE);
	}
	printf("%u streams imported into %s/" FINISHED "%s\n", im.streams - im.left_to_peers, home.path,
	    im.losses > 0 ? ", without the parts marked LEFT OUT" : "");
	if (im.left_to_peers > 0)
		printf("%u replicated streams will come from the other servers of the cluster\n",
		    im.left_to_peers);
	return (im.losses > 0 ? EXIT_DAMAGE : EXIT_SUCCESS);
}
