#include "config.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/mono.h"
#include "natsd-supervisor/log/logfile.h"
#include "natsd-supervisor/log/syslog_sink.h"

#define LINE_HEAD_MAX 96
#define BACKUP_SUFFIX_MAX 40

/* How to write without ever waiting for a reader. */
enum sink {
	SINK_PLAIN,  /* a file, or a pipe or terminal whose flags are ours */
	SINK_SHARED, /* a pipe or terminal whose flags others rely on */
	SINK_SOCKET,
};

struct logfile {
	struct logfile_options options;
	char *path; /* NULL: stderr */
	struct syslog_sink *syslog; /* takes the place of stderr; NULL: none */
	int fd;
	enum sink sink;
	bool regular; /* a file that we may shorten and rename */
	bool colours;
	bool torn; /* what was written last ends within a line */
	int64_t size;	/* of the file in use */
	int64_t limit;	/* grows when a rotation fails */
	uint64_t dropped, dropped_told;
	uint64_t missed; /* lost elsewhere, and not told yet */
};

static const struct {
	const char *name, *colour;
} levels[] = {
	[LOG_LVL_TRACE] = { "TRC", "33" },
	[LOG_LVL_DEBUG] = { "DBG", "36" },
	[LOG_LVL_INFO] = { "INF", "32" },
	[LOG_LVL_WARN] = { "WRN", "0;93" },
	[LOG_LVL_ERROR] = { "ERR", "31" },
	[LOG_LVL_FATAL] = { "FTL", "31" },
};

/* ---- files ---- */

/* A pipe that nobody reads is held from both ends: what fits waits for whoever comes. */
static int
open_path(const char *path, struct err *e)
{
	const int flags = O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK;
	int fd = open(path, O_WRONLY | flags, 0640);

	if (fd == -1 && errno == ENXIO)
		fd = open(path, O_RDWR | flags, 0640);
	return (fd == -1 ? err_sys(e, "open %s", path) : fd);
}

static void
take_file(struct logfile *l, int fd)
{
	struct stat st;

	l->fd = fd;
	l->sink = SINK_PLAIN;
	l->regular = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
	l->size = l->regular ? (int64_t)st.st_size : 0;
	l->colours = l->torn = false;
}

/* What we were started with is shared: opened a second time, it has flags of our own. */
static void
use_stderr(struct logfile *l)
{
	struct stat st;
	int fd = -1;

	free(l->path);
	l->path = NULL;
	take_file(l, STDERR_FILENO);
	if (l->regular || fstat(STDERR_FILENO, &st) != 0)
		return;
	l->colours = S_ISCHR(st.st_mode);
	l->sink = S_ISSOCK(st.st_mode) ? SINK_SOCKET : SINK_SHARED;
	if (l->sink == SINK_SHARED)
		fd = open("/dev/fd/2", O_WRONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	if (fd == -1)
		return;
	l->fd = fd;
	l->sink = SINK_PLAIN;
}

static void
close_file(struct logfile *l)
{
	if (l->fd != STDERR_FILENO)
		close(l->fd);
}

static int
use_path(struct logfile *l, const char *path, struct err *e)
{
	char *copy = strdup(path);
	int fd;

	if (copy == NULL)
		return (err_set(e, "log file: no memory"));
	if ((fd = open_path(path, e)) == -1) {
		free(copy);
		return (-1);
	}
	close_file(l);
	free(l->path);
	l->path = copy;
	take_file(l, fd);
	return (0);
}

struct logfile *
logfile_open(const struct logfile_options *o, struct err *e)
{
	struct logfile *l = calloc(1, sizeof(*l));

	if (l == NULL) {
		err_set(e, "log: no memory");
		return (NULL);
	}
	use_stderr(l);
	if (logfile_reconfigure(l, o, e) != 0) {
		free(l);
		return (NULL);
	}
	return (l);
}

void
logfile_close(struct logfile *l)
{
	if (l == NULL)
		return;
	close_file(l);
	syslog_sink_close(l->syslog);
	free(l->path);
	free(l);
}

int
logfile_reconfigure(struct logfile *l, const struct logfile_options *o, struct err *e)
{
	bool named = o->path != NULL && o->path[0] != '\0';
	struct syslog_sink *sink = NULL;

	if (named && use_path(l, o->path, e) != 0)
		return (-1);
	if (!named && o->syslog != NULL && (sink = syslog_sink_open(o->syslog, e)) == NULL)
		return (-1);
	syslog_sink_close(l->syslog);
	l->syslog = sink;
	if (!named && l->path != NULL) {
		close_file(l);
		use_stderr(l);
	}
	l->options = *o;
	l->options.path = l->options.syslog = NULL; /* they were only lent */
	l->limit = o->size_limit;
	return (0);
}

/* ---- lines ---- */

static size_t
line_head(const struct logfile *l, char out[LINE_HEAD_MAX], enum log_level level, int64_t wall_ns)
{
	time_t seconds = (time_t)(wall_ns / NS_PER_S);
	char when[48] = "";
	struct tm tm;
	int n;

	if (l->options.time) {
		if (l->options.utc)
			gmtime_r(&seconds, &tm);
		else
			localtime_r(&seconds, &tm);
		n = (int)strftime(when, sizeof(when), "%Y/%m/%d %H:%M:%S", &tm);
		snprintf(when + n, sizeof(when) - (size_t)n, ".%06d ",
		    (int)(wall_ns % NS_PER_S / NS_PER_US));
	}
	if (l->colours)
		n = snprintf(out, LINE_HEAD_MAX, "[%d] %s[\033[%sm%s\033[0m] ", (int)getpid(), when,
		    levels[level].colour, levels[level].name);
	else
		n = snprintf(out, LINE_HEAD_MAX, "[%d] %s[%s] ", (int)getpid(), when,
		    levels[level].name);
	return ((size_t)n);
}

/* A piece is written only when there is room for it.  How much of it was. */
static ssize_t
write_patient(int fd, const char *p, size_t n)
{
	struct pollfd room = { .fd = fd, .events = POLLOUT };
	size_t done = 0;

	while (done < n) {
		size_t piece = n - done < PIPE_BUF ? n - done : PIPE_BUF;
		ssize_t wrote;

		if (poll(&room, 1, 0) != 1 || (room.revents & POLLOUT) == 0 ||
		    (wrote = write(fd, p + done, piece)) <= 0)
			break;
		done += (size_t)wrote;
	}
	return ((ssize_t)done);
}

static ssize_t
write_some(const struct logfile *l, const char *p, size_t n)
{
	switch (l->sink) {
	case SINK_SHARED:
		return (write_patient(l->fd, p, n));
	case SINK_SOCKET:
		return (send(l->fd, p, n, MSG_DONTWAIT | MSG_NOSIGNAL));
	case SINK_PLAIN:
		break;
	}
	return (write(l->fd, p, n));
}

/* Half a line is worse than none: it is taken back, or at least ended before the next one. */
static void
take_back(struct logfile *l, ssize_t wrote)
{
	struct stat st;

	if (l->path != NULL && l->regular && fstat(l->fd, &st) == 0 &&
	    ftruncate(l->fd, st.st_size - wrote) == 0)
		l->size = st.st_size - wrote;
	else
		l->torn = true;
}

static void
put_line(struct logfile *l, enum log_level level, int64_t wall_ns, struct str text, const char *end)
{
	char line[1 + LINE_HEAD_MAX + LOG_TEXT_MAX + 2], *p = l->torn ? line : line + 1;
	size_t n = 1 + line_head(l, line + 1, level, wall_ns), nend = strlen(end);
	ssize_t wrote;

	if (l->syslog != NULL) {
		l->dropped += !syslog_sink_write(l->syslog, level, wall_ns, text);
		return;
	}
	if (text.n > LOG_TEXT_MAX)
		text.n = LOG_TEXT_MAX;
	line[0] = '\n';
	memcpy(line + n, text.p, text.n);
	n += text.n;
	memcpy(line + n, end, nend);
	n += nend - (size_t)(p - line);
	wrote = write_some(l, p, n);
	if (wrote == (ssize_t)n) {
		l->size += wrote;
		l->torn = false;
		return;
	}
	if (wrote > 0)
		take_back(l, wrote);
	l->dropped++;
}

static void __attribute__((format(printf, 3, 4)))
own_line(struct logfile *l, enum log_level level, const char *fmt, ...)
{
	char text[PATH_MAX + 256];
	va_list ap;
	int n;

	if (!log_wants(level))
		return;
	va_start(ap, fmt);
	n = vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (n >= (int)sizeof(text))
		n = (int)sizeof(text) - 1;
	put_line(l, level, wall_now().ns, (struct str){ .p = text, .n = (size_t)n }, "\n");
}

static void
tell_dropped(struct logfile *l)
{
	uint64_t missing = l->missed + l->dropped - l->dropped_told, before = l->dropped;

	if (missing == 0 || !log_wants(LOG_LVL_WARN))
		return;
	own_line(l, LOG_LVL_WARN, "%llu log lines could not be written", (unsigned long long)missing);
	if (l->dropped == before) {
		l->dropped_told = before;
		l->missed = 0;
	}
	l->dropped = before; /* if this one was lost too, it says nothing new */
}

/* ---- rotation ---- */

static int
backup_compare(const void *a, const void *b)
{
	return (strcmp(*(char *const *)a, *(char *const *)b));
}

/* Is this "<base>.YYYY.MM.DD.hh.mm.ss.nnnnnnnnn"? */
static bool
is_backup(const char *name, const char *base)
{
	static const char shape[] = ".dddd.dd.dd.dd.dd.dd.ddddddddd";
	size_t n = strlen(base);

	if (strncmp(name, base, n) != 0)
		return (false);
	name += n;
	if (strlen(name) != sizeof(shape) - 1)
		return (false);
	for (size_t i = 0; i < sizeof(shape) - 1; i++)
		if (shape[i] == 'd' ? name[i] < '0' || name[i] > '9' : name[i] != shape[i])
			return (false);
	return (true);
}

static size_t
list_backups(const char *dir, const char *base, char ***names)
{
	struct dirent *d;
	size_t n = 0, room = 0;
	DIR *entries = opendir(dir);

	*names = NULL;
	while (entries != NULL && (d = readdir(entries)) != NULL) {
		if (!is_backup(d->d_name, base))
			continue;
		if (ARRAY_RESERVE(*names, room, n + 1) != 0)
			break;
		if (((*names)[n] = strdup(d->d_name)) != NULL)
			n++;
	}
	if (entries != NULL)
		closedir(entries);
	if (n > 0)
		qsort(*names, n, sizeof(**names), backup_compare);
	return (n);
}

/* Oldest first, until the one in use and max_files - 1 others are left. */
static void
purge(struct logfile *l)
{
	char for_dir[PATH_MAX], for_base[PATH_MAX], path[2 * PATH_MAX];
	const char *dir, *base;
	char **names;
	size_t n, keep;

	if (l->options.max_files <= 0)
		return;
	snprintf(for_dir, sizeof(for_dir), "%s", l->path);
	snprintf(for_base, sizeof(for_base), "%s", l->path);
	dir = dirname(for_dir);
	base = basename(for_base);
	n = list_backups(dir, base, &names);
	keep = (size_t)l->options.max_files - 1;
	for (size_t i = 0; i < n; i++) {
		snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
		if (i + keep < n && unlink(path) == 0)
			own_line(l, LOG_LVL_INFO, "Purged log file \"%s\"", path);
		free(names[i]);
	}
	free(names);
}

static void
backup_name(const struct logfile *l, char *out, size_t size)
{
	int64_t now = wall_now().ns;
	time_t seconds = (time_t)(now / NS_PER_S);
	char suffix[BACKUP_SUFFIX_MAX];
	struct tm tm;

	localtime_r(&seconds, &tm);
	strftime(suffix, sizeof(suffix), "%Y.%m.%d.%H.%M.%S", &tm);
	snprintf(out, size, "%s.%s.%09d", l->path, suffix, (int)(now % NS_PER_S));
}

static void
rotate(struct logfile *l)
{
	char backup[PATH_MAX + BACKUP_SUFFIX_MAX], text[PATH_MAX + 128];
	struct err e;
	int fd, n;

	backup_name(l, backup, sizeof(backup));
	if (rename(l->path, backup) != 0 || (fd = open_path(l->path, &e)) == -1) {
		l->limit *= 2;
		own_line(l, LOG_LVL_ERROR,
		    "Unable to rotate the log file (%s), will attempt next rotation at size %lld",
		    strerror(errno), (long long)l->limit);
		return;
	}
	close(l->fd);
	take_file(l, fd);
	l->limit = l->options.size_limit;
	n = snprintf(text, sizeof(text), "Rotated log, backup saved as \"%s\"", backup);
	put_line(l, LOG_LVL_INFO, wall_now().ns, (struct str){ .p = text, .n = (size_t)n }, "\r\n");
	purge(l);
}

/* ---- the outside ---- */

void
logfile_write(struct logfile *l, enum log_level level, int64_t wall_ns, struct str text)
{
	if ((unsigned)level > LOG_LVL_FATAL)
		level = LOG_LVL_ERROR; /* from a child: a number is as hostile as a text */
	tell_dropped(l);
	put_line(l, level, wall_ns, text, "\n");
	if (l->path != NULL && l->regular && l->limit > 0 && l->size > l->limit)
		rotate(l);
}

void
logfile_missed(struct logfile *l, uint64_t lines)
{
	l->missed += lines;
	tell_dropped(l);
}

int
logfile_reopen(struct logfile *l, struct err *e)
{
	char path[PATH_MAX];

	if (l->path == NULL) {
		own_line(l, LOG_LVL_WARN, "File log re-open ignored, not a file logger");
		return (0);
	}
	snprintf(path, sizeof(path), "%s", l->path);
	if (use_path(l, path, e) != 0)
		return (-1);
	own_line(l, LOG_LVL_INFO, "File log re-opened");
	if (l->regular && l->limit > 0 && l->size > l->limit)
		rotate(l);
	return (0);
}

uint64_t
logfile_dropped(const struct logfile *l)
{
	return (l->dropped);
}
