/*
 * A signal carries no value here, so the token is the server's process id.  Anybody can predict that
 * name in /tmp; the server therefore checks who listens.
 */
#include "config.h"

#include "natsd-supervisor/platform/callback.h"

#include <sys/event.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>

#include <stdio.h>
#include <unistd.h>

static struct sockaddr_un
address_of(const char *request, int token)
{
	struct sockaddr_un a = { .sun_family = AF_UNIX };

	snprintf(a.sun_path, sizeof(a.sun_path), "/tmp/natsd-%s.%d", request, token);
	return (a);
}

int
callback_bind(struct callback *c, int listener)
{
	struct sockaddr_un address = address_of(c->request, c->server);
	mode_t mask = umask(0); /* root may ask the server of another user */
	int rc;

	c->token = c->server;
	unlink(address.sun_path); /* left by a command that was killed */
	rc = bind(listener, (struct sockaddr *)&address, sizeof(address));
	umask(mask);
	return (rc);
}

void
callback_unbind(const struct callback *c)
{
	struct sockaddr_un address = address_of(c->request, c->token);

	unlink(address.sun_path);
}

int
callback_signal(const struct callback *c)
{
	return (kill(c->server, CALLBACK_SIGNAL));
}

bool
callback_is_server(const struct callback *c, int connection)
{
	struct sockpeercred peer;
	socklen_t len = sizeof(peer);

	return (getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 &&
	    peer.pid == c->server);
}

int
callback_watch(void)
{
	struct kevent change;
	int watch = kqueue();

	EV_SET(&change, CALLBACK_SIGNAL, EVFILT_SIGNAL, EV_ADD, 0, 0, NULL);
	if (watch == -1 || kevent(watch, &change, 1, NULL, 0, NULL) == 0)
		return (watch);
	close(watch);
	return (-1);
}

bool
callback_take(int watch, int *token)
{
	const struct timespec at_once = { 0 };
	struct kevent event;

	*token = getpid();
	return (kevent(watch, NULL, 0, &event, 1, &at_once) == 1);
}

int
callback_connect(int fd, const char *request, int token)
{
	struct sockaddr_un address = address_of(request, token);
	uid_t uid;
	gid_t gid;

	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) != 0 ||
	    getpeereid(fd, &uid, &gid) != 0)
		return (-1);
	return (uid == 0 || uid == geteuid() ? 0 : -1);
}
