/* The socket is abstract, and the token is a random number that is queued with the signal. */
#include "config.h"

#include "natsd-supervisor/platform/callback.h"

#include <sys/random.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <stdio.h>
#include <unistd.h>

static struct sockaddr_un
address_of(const char *request, int token)
{
	struct sockaddr_un a = { .sun_family = AF_UNIX };

	snprintf(a.sun_path + 1, sizeof(a.sun_path) - 1, "natsd-%s.%08x", request, (unsigned)token);
	return (a);
}

int
callback_bind(struct callback *c, int listener)
{
	struct sockaddr_un address;

	if (getrandom(&c->token, sizeof(c->token), 0) == -1)
		return (-1);
	address = address_of(c->request, c->token);
	return (bind(listener, (struct sockaddr *)&address, sizeof(address)));
}

void
callback_unbind(const struct callback *c)
{
	(void)c; /* an abstract name ends with its socket */
}

int
callback_signal(const struct callback *c)
{
	union sigval value = { .sival_ptr = NULL };

	value.sival_int = c->token;
	return (sigqueue(c->server, CALLBACK_SIGNAL, value));
}

bool
callback_is_server(const struct callback *c, int connection)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return (getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 &&
	    peer.pid == c->server);
}

int
callback_watch(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, CALLBACK_SIGNAL);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	return (signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
}

bool
callback_take(int watch, int *token)
{
	struct signalfd_siginfo info;

	if (read(watch, &info, sizeof(info)) != (ssize_t)sizeof(info) || info.ssi_code != SI_QUEUE)
		return (false);
	*token = info.ssi_int;
	return (true);
}

int
callback_connect(int fd, const char *request, int token)
{
	struct sockaddr_un address = address_of(request, token);

	return (connect(fd, (struct sockaddr *)&address, sizeof(address)));
}
