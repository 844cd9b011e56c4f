/*
 * callback - how a command gets a connection from a running server; one implementation for each
 * platform.
 *
 * The command listens on a Unix socket, named after the request and a token, and sends the server
 * CALLBACK_SIGNAL.  The server learns the token and connects.  So whoever may signal the server may
 * ask, the server has no control socket to protect, and other processes ignore the signal.
 */
#ifndef SUPERVISOR_CALLBACK_H
#define SUPERVISOR_CALLBACK_H

#include <sys/types.h>

#include <signal.h>
#include <stdbool.h>

#define CALLBACK_SIGNAL SIGURG

/* ---- the command ---- */

struct callback {
	const char *request;
	pid_t server;
	int token; /* set by callback_bind */
};

/* callback_bind - names the listening socket.  0: call callback_unbind later; -1 with errno. */
int callback_bind(struct callback *, int listener);
void callback_unbind(const struct callback *);

/* callback_signal - 0; -1 with errno.  Pending signals merge, so it may have to be repeated. */
int callback_signal(const struct callback *);

/* callback_is_server - anybody may connect to the socket; is this connection the server's? */
bool callback_is_server(const struct callback *, int connection);

/* ---- the server ---- */

/* callback_watch - a descriptor that is readable while a signal waits; -1 with errno. */
int callback_watch(void);

/* callback_take - takes one signal from it.  False: there was none, or not from a command. */
bool callback_take(int watch, int *token);

/* callback_connect - connects the socket to a command that waits with this request.  0; -1. */
int callback_connect(int fd, const char *request, int token);

#endif
