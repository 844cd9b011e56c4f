/* The Unix-domain socket for clients, and its file. */
#include "config.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/options/options.h"
#include "natsd-supervisor/children/listen.h"

#define IN_USE_TRIES 6
#define IN_USE_WAIT_NS 50000000

static int
new_socket(void)
{
	return (socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

/* The errno of an attempt to connect; 0: somebody listens. */
static int
probe(const struct sockaddr_un *sa)
{
	int fd = new_socket(), error = 0;

	if (fd == -1)
		return (errno);
	if (connect(fd, (const struct sockaddr *)sa, sizeof(*sa)) != 0 && errno != EAGAIN)
		error = errno;
	close(fd);
	return (error);
}

/* The front of a killed supervisor holds the socket a little longer, hence several tries. */
static int
remove_stale(const struct sockaddr_un *sa, struct err *e)
{
	const struct timespec wait = { .tv_nsec = IN_USE_WAIT_NS };
	struct stat st;

	for (int i = 0; i < IN_USE_TRIES; i++) {
		if (lstat(sa->sun_path, &st) != 0)
			return (errno == ENOENT ? 0 : err_sys(e, "lstat"));
		if (!S_ISSOCK(st.st_mode))
			return (err_set(e, "a file that is not a socket has this name"));
		if ((errno = probe(sa)) == ECONNREFUSED)
			return (unlink(sa->sun_path) != 0 ? err_sys(e, "remove the stale socket") : 0);
		if (errno != 0 && errno != ENOENT)
			return (err_sys(e, "cannot tell whether the socket is in use"));
		nanosleep(&wait, NULL);
	}
	return (err_set(e, "another server is listening on it"));
}

/* The file is created with its final mode, so no chmod can be led to another file. */
static int
bind_with_mode(int fd, const struct sockaddr_un *sa, const char *octal)
{
	mode_t mode = 0, before;
	int rc;

	for (; *octal != '\0'; octal++)
		mode = mode << 3 | (mode_t)(*octal - '0');
	before = umask(~mode & 0777);
	rc = bind(fd, (const struct sockaddr *)sa, sizeof(*sa));
	umask(before);
	return (rc);
}

/* Nobody can connect before listen(), which comes after the change of owner. */
static int
set_up(struct listener *l, const struct sockaddr_un *sa, const struct options *o, struct err *e)
{
	struct stat st;

	if (remove_stale(sa, e) != 0)
		return (-1);
	if ((l->fd = new_socket()) == -1)
		return (err_sys(e, "socket"));
	if (bind_with_mode(l->fd, sa, o->unix_mode) != 0)
		return (err_sys(e, "bind"));
	if (lstat(sa->sun_path, &st) != 0 || !S_ISSOCK(st.st_mode))
		return (err_set(e, "the new socket was replaced"));
	l->dev = st.st_dev;
	l->ino = st.st_ino;
	if ((o->unix_owner != -1 || o->unix_group != -1) &&
	    lchown(sa->sun_path, (uid_t)o->unix_owner, (gid_t)o->unix_group) != 0)
		return (err_sys(e, "set owner and group"));
	return (listen(l->fd, LISTEN_BACKLOG) != 0 ? err_sys(e, "listen") : 0);
}

int
listen_unix_open(struct listener *l, const struct options *o, struct err *e)
{
	struct sockaddr_un sa = { .sun_family = AF_UNIX };

	str_terminate(sa.sun_path, sizeof(sa.sun_path), str_of(o->unix_path));
	snprintf(l->address, sizeof(l->address), "%s", sa.sun_path);
	if (set_up(l, &sa, o, e) == 0)
		return (0);
	listen_unix_close(l);
	return (err_wrap(e, "listen unix %s", l->address));
}

void
listen_unix_close(struct listener *l)
{
	struct stat st;

	if (l->fd != -1 && lstat(l->address, &st) == 0 && st.st_dev == l->dev && st.st_ino == l->ino)
		(void)unlink(l->address);
	listen_close(l);
}
