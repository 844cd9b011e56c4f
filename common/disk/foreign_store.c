#include "config.h"

#include "common/disk/foreign_store.h"

#include <sys/stat.h>

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/checksum.h"
#include "common/text/quote.h"

#define HEAD_BYTES 65536u /* read of each small file */
#define HEX_DIGITS 16u

/* Depths in <account>/streams/<stream>/obs/<consumer>/meta.inf. */
enum { DEPTH_ACCOUNT = 1, DEPTH_AREA, DEPTH_STREAM, DEPTH_PART, DEPTH_CONSUMER, DEPTH_CONSUMER_FILE };

/* ---- the survey ---- */

static bool
is_named(const FTSENT *f, const char *name)
{
	return (strcmp(f->fts_name, name) == 0);
}

static bool
has_suffix(const FTSENT *f, const char *suffix)
{
	const char *dot = strrchr(f->fts_name, '.');

	return (dot != NULL && strcmp(dot, suffix) == 0);
}

static const char *
ancestor_name(const FTSENT *f, int depth)
{
	while (f->fts_level > depth)
		f = f->fts_parent;
	return (f->fts_name);
}

static void
list_add(struct foreign_list *list, const FTSENT *meta)
{
	char name[3 * (NAME_MAX + 3)], quoted[FOREIGN_NAMES_MAX / 2];
	bool of_consumer = meta->fts_level == DEPTH_CONSUMER_FILE;
	size_t used = strlen(list->names), n;

	snprintf(name, sizeof(name), "%s > %s%s%s", ancestor_name(meta, DEPTH_ACCOUNT),
	    ancestor_name(meta, DEPTH_STREAM), of_consumer ? " > " : "",
	    of_consumer ? ancestor_name(meta, DEPTH_CONSUMER) : "");
	n = quote_into(quoted, sizeof(quoted), str_of(name));
	list->count++;
	if (used > 0 && list->names[used - 1] == '.')
		return;
	snprintf(list->names + used, sizeof(list->names) - used, "%s%s", used == 0 ? "" : ", ",
	    used + n + sizeof(", , ...") > sizeof(list->names) ? "..." : quoted);
}

/* What follows the first occurrence; STR_NONE: there is none. */
static struct str
after(struct str text, struct str part)
{
	const char *at = memmem(text.p, text.n, part.p, part.n);

	if (at == NULL)
		return (STR_NONE);
	return ((struct str){ at + part.n, text.n - (size_t)(at - text.p) - part.n });
}

/*
 * Clients chose parts of a meta.inf, so the supervisor does not parse it.  A search is enough: inside
 * a JSON string a quote is escaped, and the values of metadata are strings.
 */
static void
note_meta(struct foreign_store *s, const FTSENT *f, struct str json)
{
	struct str rest = after(json, STR("\"num_replicas\":"));
	int replicas = rest.n > 0 ? rest.p[0] - '0' : -1;

	if (f->fts_level == DEPTH_PART && (replicas < 2 || replicas > 9))
		list_add(&s->single_streams, f);
	if (f->fts_level == DEPTH_CONSUMER_FILE && replicas == 1 &&
	    after(json, STR("\"durable_name\":\"")).n > 0)
		list_add(&s->single_consumers, f);
}

static ssize_t
read_head(const char *path, char *to, size_t size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY), error;
	ssize_t n = fd == -1 ? -1 : read(fd, to, size);

	error = errno;
	if (fd != -1)
		close(fd);
	errno = error;
	return (n);
}

/* A sum does not depend on the order of a directory. */
static int
note_file(struct foreign_store *s, const FTSENT *f, size_t root_bytes, struct err *e)
{
	const char *below = f->fts_path + root_bytes;
	char head[HEAD_BYTES];
	ssize_t n = 0;

	if (!has_suffix(f, ".blk") && !has_suffix(f, ".key") &&
	    (n = read_head(f->fts_accpath, head, sizeof(head))) < 0)
		return (err_sys(e, "read a file of a stream"));
	s->fingerprint += XXH3_64bits_withSeed(head, (size_t)n,
	    XXH3_64bits_withSeed(below, strlen(below), (uint64_t)f->fts_statp->st_size));
	if (is_named(f, "meta.inf"))
		note_meta(s, f, (struct str){ head, (size_t)n });
	return (0);
}

/* False: nothing below it belongs to a stream.  A leading dot marks what is being deleted. */
static bool
note_directory(struct foreign_store *s, const FTSENT *f)
{
	if (f->fts_level == FTS_ROOTLEVEL)
		return (true);
	if (f->fts_name[0] == '.' || (f->fts_level == DEPTH_ACCOUNT && is_named(f, "lost+found")))
		return (false);
	if (f->fts_level == DEPTH_AREA && is_named(f, "_js_"))
		s->clustered = true;
	s->streams += f->fts_level == DEPTH_STREAM;
	return (f->fts_level != DEPTH_AREA || is_named(f, "streams"));
}

static int
walk(FTS *tree, struct foreign_store *s, size_t root_bytes, struct err *e)
{
	FTSENT *f;

	while ((f = fts_read(tree)) != NULL) {
		if (f->fts_info == FTS_D && !note_directory(s, f))
			(void)fts_set(tree, f, FTS_SKIP);
		if (f->fts_info == FTS_F && f->fts_level > DEPTH_STREAM &&
		    note_file(s, f, root_bytes, e) != 0)
			return (-1);
		errno = f->fts_errno;
		if ((f->fts_info == FTS_DNR || f->fts_info == FTS_NS || f->fts_info == FTS_ERR) &&
		    errno != ENOENT && errno != ENOTDIR)
			return (err_sys(e, "read a directory"));
	}
	return (errno == 0 ? 0 : err_sys(e, "read a directory"));
}

int
foreign_store_survey(const char *path, struct foreign_store *s, struct err *e)
{
	char root[PATH_MAX];
	FTS *tree;
	int rc;

	*s = (struct foreign_store){ .streams = 0 };
	snprintf(root, sizeof(root), "%s", path);
	if ((tree = fts_open((char *[]){ root, NULL }, FTS_LOGICAL, NULL)) == NULL)
		return (err_sys(e, "\"%s\"", path));
	rc = walk(tree, s, strlen(root), e);
	fts_close(tree);
	return (rc == 0 ? 0 : err_wrap(e, "\"%s\"", path));
}

/* ---- the origin ---- */

static int
parse_origin(struct str line, struct foreign_origin *o)
{
	static const char digits[] = "0123456789abcdef";
	struct str hex = str_cut(&line, ' '), scope = str_cut(&line, ' ');
	const char *digit;

	*o = (struct foreign_origin){ .from_peers = str_eq(scope, STR("peers")) };
	if (hex.n != HEX_DIGITS || (!o->from_peers && !str_eq(scope, STR("all"))) || line.n < 2 ||
	    line.n > sizeof(o->path) || line.p[line.n - 1] != '\n')
		return (-1);
	for (size_t i = 0; i < hex.n; i++) {
		if ((digit = memchr(digits, hex.p[i], sizeof(digits) - 1)) == NULL)
			return (-1);
		o->fingerprint = o->fingerprint << 4 | (uint64_t)(digit - digits);
	}
	memcpy(o->path, line.p, line.n - 1);
	return (0);
}

int
foreign_origin_read(const char *file, struct foreign_origin *o, struct err *e)
{
	char line[HEX_DIGITS + sizeof(" peers ") + PATH_MAX];
	ssize_t n = read_head(file, line, sizeof(line));

	if (n < 0)
		return (errno == ENOENT ? 0 : err_sys(e, "read \"%s\"", file));
	if (parse_origin((struct str){ line, (size_t)n }, o) != 0)
		return (err_set(e, "\"%s\" is damaged", file));
	return (1);
}

/* Others may own the directory, so a file that is already there is not written through. */
int
foreign_origin_write(const char *file, const struct foreign_origin *o, struct err *e)
{
	int fd, rc = 0;

	(void)unlink(file);
	if ((fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644)) == -1)
		return (err_sys(e, "create \"%s\"", file));
	if (fchmod(fd, 0644) != 0 || dprintf(fd, "%016" PRIx64 " %s %s\n", o->fingerprint,
	    o->from_peers ? "peers" : "all", o->path) < 0 || fsync(fd) != 0)
		rc = err_sys(e, "write \"%s\"", file);
	close(fd);
	return (rc);
}
