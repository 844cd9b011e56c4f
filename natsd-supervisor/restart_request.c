#include "config.h"

#include "natsd-supervisor/restart_request.h"

#include <sys/random.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <event2/event.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "natsd-supervisor/children/supervise.h"

#define SIGNAL_TRIES 30 /* pending signals of one number merge, so it is sent again */
#define SIGNAL_WAIT_MS 500

struct restart_listener {
	struct supervise *supervise;
	struct event *readable; /* not pending while a restart is under way */
	int signals;
	enum role role;
	int requester; /* -1: none */
};

static struct sockaddr_un
address_of(enum role role, int token)
{
	struct sockaddr_un a = { .sun_family = AF_UNIX };

	snprintf(a.sun_path + 1, sizeof(a.sun_path) - 1, "natsd-restart-%s.%08x", role_name(role),
	    (unsigned)token);
	return (a);
}

/* ---- the command ---- */

/* Anybody can connect to an abstract socket; only the server's connection counts. */
static int
accept_from(int listener, pid_t server)
{
	struct pollfd p = { .fd = listener, .events = POLLIN };
	struct ucred peer;
	socklen_t len = sizeof(peer);
	int fd;

	if (poll(&p, 1, SIGNAL_WAIT_MS) != 1 || (fd = accept(listener, NULL, NULL)) == -1)
		return (-1);
	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 && peer.pid == server)
		return (fd);
	close(fd);
	return (-1);
}

static int
reach_server(int listener, pid_t server, enum role role, struct err *e)
{
	union sigval token = { .sival_ptr = NULL };
	struct sockaddr_un address;
	int fd;

	if (getrandom(&token.sival_int, sizeof(token.sival_int), 0) == -1)
		return (err_sys(e, "random number"));
	address = address_of(role, token.sival_int);
	if (bind(listener, (struct sockaddr *)&address, sizeof(address)) != 0 ||
	    listen(listener, 1) != 0)
		return (err_sys(e, "listen for the outcome"));
	for (unsigned i = 0; i < SIGNAL_TRIES; i++) {
		if (sigqueue(server, RESTART_SIGNAL, token) != 0)
			return (err_sys(e, "send"));
		if ((fd = accept_from(listener, server)) != -1)
			return (fd);
	}
	return (err_set(e, "no answer: the process is busy, in another network namespace, or not a "
	    "natsd-supervisor that knows restart-%s", role_name(role)));
}

int
restart_request(pid_t server, enum role role, struct err *e)
{
	int listener = socket(AF_UNIX, SOCK_SEQPACKET, 0), fd;
	char outcome[ERR_TEXT_MAX];
	ssize_t n;

	if (listener == -1)
		return (err_sys(e, "socket"));
	fd = reach_server(listener, server, role, e);
	close(listener);
	if (fd == -1)
		return (-1);
	n = recv(fd, outcome, sizeof(outcome), 0);
	close(fd);
	if (n <= 0)
		return (err_set(e, "the server exited before the restart was done"));
	return (outcome[0] == '+' ? 0 : err_set(e, "%.*s", (int)n - 1, outcome + 1));
}

/* ---- the server ---- */

static void
on_done(void *ctx, const char *why)
{
	struct restart_listener *l = ctx;
	char outcome[ERR_TEXT_MAX + 1];

	if (why[0] == '\0')
		log_info("Restarted %s", role_program(l->role));
	else
		log_error("Failed to restart %s: %s", role_program(l->role), why);
	snprintf(outcome, sizeof(outcome), "%c%s", why[0] == '\0' ? '+' : '-', why);
	(void)send(l->requester, outcome, strlen(outcome), MSG_NOSIGNAL); /* it may have left */
	close(l->requester);
	l->requester = -1;
	event_add(l->readable, NULL);
}

static int
connect_back(enum role role, int token)
{
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	struct sockaddr_un address = address_of(role, token);

	if (fd == -1 || connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0)
		return (fd);
	close(fd);
	return (-1);
}

static bool
find_requester(struct restart_listener *l, enum role role, int token)
{
	l->role = role;
	l->requester = connect_back(role, token);
	return (l->requester != -1);
}

/* A signal whose sender no longer listens is a repetition or was given up. */
static void
on_signal(evutil_socket_t fd, short what, void *arg)
{
	struct restart_listener *l = arg;
	struct signalfd_siginfo info;
	struct err e;

	(void)what;
	if (read(fd, &info, sizeof(info)) != (ssize_t)sizeof(info) || info.ssi_code != SI_QUEUE ||
	    !(find_requester(l, ROLE_JS, info.ssi_int) || find_requester(l, ROLE_RAFT, info.ssi_int)))
		return;
	event_del(l->readable);
	log_info("Restarting %s", role_program(l->role));
	if (supervise_restart(l->supervise, l->role, on_done, l, &e) != 0)
		on_done(l, e.text);
}

struct restart_listener *
restart_listener_new(struct event_base *base, struct supervise *supervise, struct err *e)
{
	struct restart_listener *l = malloc(sizeof(*l));
	sigset_t set;

	if (l == NULL) {
		err_set(e, "restart-js: out of memory");
		return (NULL);
	}
	sigemptyset(&set);
	sigaddset(&set, RESTART_SIGNAL);
	pthread_sigmask(SIG_BLOCK, &set, NULL);
	*l = (struct restart_listener){ .supervise = supervise, .requester = -1,
		.signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK) };
	if (l->signals != -1)
		l->readable = event_new(base, l->signals, EV_READ | EV_PERSIST, on_signal, l);
	if (l->readable == NULL || event_add(l->readable, NULL) != 0) {
		err_sys(e, "restart-js: wait for its signal");
		restart_listener_free(l);
		return (NULL);
	}
	return (l);
}

void
restart_listener_free(struct restart_listener *l)
{
	if (l->readable != NULL)
		event_free(l->readable);
	if (l->signals != -1)
		close(l->signals);
	if (l->requester != -1)
		close(l->requester);
	free(l);
}
