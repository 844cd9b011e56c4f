#include "config.h"

#include "natsd-supervisor/requests.h"

#include <sys/param.h>
#include <sys/socket.h>

#include <errno.h>
#include <event2/event.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "natsd-supervisor/children/program.h"
#include "natsd-supervisor/plan.h"
#include "natsd-supervisor/platform/callback.h"
#include "natsd-supervisor/platform/process.h"
#include "natsd-supervisor/reload.h"
#include "natsd-supervisor/server.h"

#define SIGNAL_TRIES 30
#define SIGNAL_WAIT_MS 500
/* Size of the reply to a --signal command: '+' or '-', a text, a NUL, and after an upgrade the path
 * from supervise_installation(). */
#define OUTCOME_MAX (ERR_TEXT_MAX + PATH_MAX + 2)
#define LOG_WAIT_MS 1000
#define PLAN_PART_MAX 1024
#define PLAN_TEXT_MAX ((size_t)256 << 20)
/* How long the server waits for the --signal command to read more output of a reload's dry run. */
#define PLAN_SEND_MS 30000
/* Bytes of a failure's reason, so that the reply has room for the programs' names. */
#define UPGRADE_REASON_MAX 300

struct requests {
	struct server *server;
	/* The event for incoming requests; disabled while one is being handled. */
	struct event *readable;
	int signals;
	int requester; /* socket to the command that waits for the outcome; -1: none */
	enum role restarting;
	bool awaits_reload;

	/* The reply to the command.  It waits up to LOG_WAIT_MS for the log to be written, since a
	 * script may read the log as soon as the command returns. */
	char outcome[OUTCOME_MAX];
	size_t outcome_len; /* 0: no reply is waiting to be sent */
	struct event *log_check;
	uint64_t log_end;
	struct mono log_deadline;

	struct plan plan;
	bool plan_as_json;
	/* Timer that retries a dry run of a reload (a plan) while a real reload is under way. */
	struct event *plan_retry;
	/* Output of a reload's dry run; sent to the --signal command before the final reply. */
	struct buf plan_text;
	size_t plan_sent;
};

/* ---- the side of the --signal command ---- */

static int
accept_server(const struct callback *c, int listener)
{
	struct pollfd p = { .fd = listener, .events = POLLIN };
	int fd;

	if (poll(&p, 1, SIGNAL_WAIT_MS) != 1 || (fd = accept(listener, NULL, NULL)) == -1)
		return (-1);
	if (callback_is_server(c, fd))
		return (fd);
	close(fd);
	return (-1);
}

static int
signal_until_connected(const struct callback *c, int listener, struct err *e)
{
	int fd;

	if (listen(listener, 1) != 0)
		return (err_sys(e, "listen for the outcome"));
	for (unsigned i = 0; i < SIGNAL_TRIES; i++) {
		if (callback_signal(c) != 0)
			return (err_sys(e, "send"));
		if ((fd = accept_server(c, listener)) != -1)
			return (fd);
	}
	return (err_set(e, "no answer: the process is busy, in another network namespace, or not a "
	    "natsd-supervisor that knows %s", c->request));
}

static int
reach_server(struct callback *c, struct err *e)
{
	int listener = socket(AF_UNIX, SOCK_SEQPACKET, 0), fd;

	if (listener == -1)
		return (err_sys(e, "socket"));
	if (callback_bind(c, listener) == 0) {
		fd = signal_until_connected(c, listener, e);
		callback_unbind(c);
	} else {
		fd = err_sys(e, "bind a socket for the outcome");
	}
	close(listener);
	return (fd);
}

/* Warns if the server takes its programs from another installation than this command's, as when it
 * was not started through the symbolic link that was switched to the new release. */
static void
compare_installations(const char *servers)
{
	struct file_id theirs = program_installed(ROLE_KEEPER, servers);

	if (theirs.ino != 0 &&
	    !file_id_equal(theirs, program_installed(ROLE_KEEPER, process_own_executable)))
		printf("the server takes natsd-js and its other programs from the installation of %s, "
		    "not from that of this command\n", servers);
}

/*
 * Receives the server's reply to a --signal command; returns its length, or -1.  The output of a
 * reload's dry run may precede it, and is printed only when complete, so that a pager does not hold
 * up the server's next request.
 */
static ssize_t
receive_outcome(int fd, char outcome[OUTCOME_MAX + 2])
{
	struct buf text = BUF_INIT(PLAN_TEXT_MAX);
	ssize_t n;

	while ((n = recv(fd, outcome, OUTCOME_MAX, 0)) > 0 && outcome[0] == '=' && buf_add(&text, outcome + 1, (size_t)n - 1) == 0)
		memset(outcome, 0, (size_t)n);
	if (n > 0 && text.len > 0)
		fwrite(text.data, 1, text.len, stdout);
	buf_free(&text);
	return (outcome[0] == '=' ? -1 : n);
}

int
requests_send(pid_t server, const char *request, struct err *e)
{
	int fd = reach_server(&(struct callback){ .request = request, .server = server }, e);
	char outcome[OUTCOME_MAX + 2] = "";
	ssize_t n;

	if (fd == -1)
		return (-1);
	n = receive_outcome(fd, outcome);
	close(fd);
	if (n <= 0)
		return (err_set(e, "the server exited before it was done"));
	if (outcome[0] >= '0' && outcome[0] <= '9')
		return (outcome[0] - '0');
	if (outcome[0] != '+')
		return (err_set(e, "%s", outcome + 1));
	if (outcome[1] != '\0')
		printf("%s\n", outcome + 1);
	compare_installations(outcome + strlen(outcome) + 1);
	return (0);
}

/* ---- the server ---- */

static void
deliver_outcome(struct requests *r)
{
	/* The command may have exited, so errors are ignored. */
	(void)send(r->requester, r->outcome, r->outcome_len, MSG_NOSIGNAL);
	close(r->requester);
	r->requester = -1;
	r->outcome_len = r->plan_sent = 0;
	buf_free(&r->plan_text);
	event_add(r->readable, NULL);
}

static void
on_log_check(evutil_socket_t fd, short what, void *arg)
{
	const struct timeval soon = { .tv_usec = 1000 };
	struct requests *r = arg;

	(void)fd;
	(void)what;
	if (logqueue_passed(r->server->logqueue, r->log_end) ||
	    !mono_before(mono_now(), r->log_deadline) || event_add(r->log_check, &soon) != 0)
		deliver_outcome(r);
}

/* Sends the remaining output of a reload's dry run to the --signal command.  Returns false if the
 * socket is full, so that the caller has to try again. */
static bool
send_plan_text(struct requests *r)
{
	char packet[1 + PLAN_PART_MAX] = "=";

	for (size_t n; (n = MIN(r->plan_text.len - r->plan_sent, PLAN_PART_MAX)) > 0; r->plan_sent += n) {
		memcpy(packet + 1, r->plan_text.data + r->plan_sent, n);
		if (send(r->requester, packet, 1 + n, MSG_NOSIGNAL) != -1)
			continue;
		if (errno == EAGAIN)
			return (false);
		shutdown(r->requester, SHUT_WR); /* no status may follow a truncated plan */
		return (true);
	}
	return (poll(&(struct pollfd){ .fd = r->requester, .events = POLLOUT }, 1, 0) != 0);
}

static void
on_plan_writable(evutil_socket_t fd, short what, void *arg)
{
	const struct timeval patience = { .tv_sec = PLAN_SEND_MS / 1000 };
	struct requests *r = arg;

	if ((what & EV_WRITE) != 0 && send_plan_text(r)) {
		deliver_outcome(r);
	} else if ((what & EV_WRITE) == 0 || event_base_once(r->server->base, fd, EV_WRITE, on_plan_writable, r, &patience) != 0) {
		/* Suppress the status, so that the command does not take a truncated plan for a
		 * whole one. */
		shutdown(fd, SHUT_WR);
		deliver_outcome(r);
	}
}

static void
send_outcome(struct requests *r, bool success, const char *text, const char *installation)
{
	r->outcome_len = (size_t)snprintf(r->outcome, sizeof(r->outcome), "%c%.*s%c%.*s",
	    success ? '+' : '-', ERR_TEXT_MAX - 1, text, '\0', PATH_MAX - 1, installation);
	r->awaits_reload = false;
	r->log_end = logqueue_end(r->server->logqueue);
	r->log_deadline = mono_add_ms(mono_now(), LOG_WAIT_MS);
	event_active(r->log_check, EV_TIMEOUT, 0);
}

static void
reply(struct requests *r, const char *why)
{
	send_outcome(r, why[0] == '\0', why, "");
}

/* Logs what became of the front's connections, and adds it to the text as a line. */
static void
add_front_outcome(const struct requests *r, char text[ERR_TEXT_MAX])
{
	struct buf line = BUF_INIT(ERR_TEXT_MAX);
	size_t n = strlen(text);

	supervise_front_outcome(r->server->supervise, &line);
	if (line.len > 0) {
		log_info("Connections: " STR_FMT, STR_ARG(buf_str(&line)));
		snprintf(text + n, ERR_TEXT_MAX - n, "%s" STR_FMT, n > 0 ? "\n" : "", STR_ARG(buf_str(&line)));
	}
	buf_free(&line);
}

static void
report_upgrade(struct requests *r, const char *why, bool front_was_stopped)
{
	struct buf names = BUF_INIT(ERR_TEXT_MAX);
	bool success = why[0] == '\0';
	char text[ERR_TEXT_MAX];

	supervise_outdated(r->server->supervise, &names);
	if (names.len == 0)
		snprintf(text, sizeof(text), "%s", success ? "all programs are the installed ones" : why);
	else
		snprintf(text, sizeof(text), "%.*s%sthese run the previous release until the server is "
		    "restarted: " STR_FMT, UPGRADE_REASON_MAX, why, success ? "" : "; ",
		    STR_ARG(buf_str(&names)));
	buf_free(&names);
	if (success && supervise_front_was_spared(r->server->supervise))
		log_warn("Upgraded in part; %s", text);
	else if (success)
		log_info("Upgraded; %s", text);
	else
		log_error("Failed to upgrade: %s", text);
	if (success || front_was_stopped)
		add_front_outcome(r, text);
	send_outcome(r, success, text, supervise_installation(r->server->supervise));
}

static void
on_upgraded(void *ctx, const char *why)
{
	struct requests *r = ctx;

	report_upgrade(r, why, supervise_front_was_stopped(r->server->supervise));
}

static void
begin_upgrade(struct requests *r)
{
	struct err e;

	log_info("Upgrading to the installed programs");
	if (supervise_upgrade(r->server->supervise, on_upgraded, r, &e) != 0)
		report_upgrade(r, e.text, false);
}

static void
refuse_restart(struct requests *r, const char *why)
{
	log_error("Failed to restart %s: %s", role_program(r->restarting), why);
	reply(r, why);
}

static void
on_restarted(void *ctx, const char *why)
{
	struct requests *r = ctx;
	char text[ERR_TEXT_MAX];

	if (why[0] == '\0')
		log_info("Restarted %s", role_program(r->restarting));
	else
		log_error("Failed to restart %s: %s", role_program(r->restarting), why);
	snprintf(text, sizeof(text), "%.*s", supervise_front_was_stopped(r->server->supervise) ? UPGRADE_REASON_MAX : ERR_TEXT_MAX - 1, why);
	if (why[0] == '\0' || supervise_front_was_stopped(r->server->supervise))
		add_front_outcome(r, text);
	send_outcome(r, why[0] == '\0', text, "");
}

static void
begin_restart(struct requests *r, enum role role)
{
	struct err e;

	r->restarting = role;
	log_info("Restarting %s", role_program(role));
	if (supervise_restart(r->server->supervise, role, on_restarted, r, &e) != 0)
		refuse_restart(r, e.text);
}

static void
begin_reset(struct requests *r)
{
	struct err e;

	r->restarting = ROLE_FRONT;
	log_info("Restarting natsd-front without its connections");
	if (supervise_reset_front(r->server->supervise, on_restarted, r, &e) != 0)
		refuse_restart(r, e.text);
}

static void
begin_reload(struct requests *r)
{
	r->awaits_reload = true;
	if (r->server->stopping || r->server->lame_duck)
		reply(r, "the server is shutting down");
	else
		reload_begin(r->server);
}

void
requests_reloaded(struct requests *r, const char *why)
{
	if (r->awaits_reload)
		reply(r, why);
}

static void
on_planned(void *ctx)
{
	struct requests *r = ctx;
	int rc;

	r->plan_text = BUF_INIT(PLAN_TEXT_MAX);
	rc = plan_write(&r->plan, r->plan_as_json, &r->plan_text);
	r->outcome[0] = (char)('0' + plan_status(&r->plan));
	plan_end(&r->plan);
	if (rc != 0) {
		buf_free(&r->plan_text);
		reply(r, "out of memory");
		return;
	}
	r->outcome_len = 1;
	on_plan_writable(r->requester, EV_WRITE, r);
}

static void
try_plan(evutil_socket_t fd, short what, void *arg)
{
	const struct timeval soon = { .tv_usec = 10000 };
	struct requests *r = arg;

	(void)fd;
	(void)what;
	if (r->server->stopping || r->server->lame_duck)
		reply(r, "the server is shutting down");
	else if (!plan_begin(&r->plan, r->server, on_planned, r) && event_add(r->plan_retry, &soon) != 0)
		reply(r, "out of memory");
}

static void
begin_plan(struct requests *r, bool json)
{
	r->plan_as_json = json;
	try_plan(-1, 0, r);
}

/* Connects to the socket on which a --signal command awaits the outcome of `request`.  Returns
 * false if no command listens there. */
static bool
connect_requester(struct requests *r, const char *request, int token)
{
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd == -1)
		return (false);
	if (callback_connect(fd, request, token) != 0) {
		close(fd);
		return (false);
	}
	r->requester = fd;
	event_del(r->readable);
	return (true);
}

/* Handles the signal sent by a --signal command.  The command listens on a socket named after its
 * request, so the request is identified by trying to connect to each possible name.  If none
 * connects, the signal was a repeat or the command has given up. */
static void
on_signal(evutil_socket_t fd, short what, void *arg)
{
	struct requests *r = arg;
	int token;

	(void)what;
	if (!callback_take(fd, &token))
		return;
	if (connect_requester(r, REQUEST_RESTART_FRONT, token))
		begin_restart(r, ROLE_FRONT);
	else if (connect_requester(r, REQUEST_RESET_FRONT, token))
		begin_reset(r);
	else if (connect_requester(r, REQUEST_RESTART_JS, token))
		begin_restart(r, ROLE_JS);
	else if (connect_requester(r, REQUEST_RESTART_RAFT, token))
		begin_restart(r, ROLE_RAFT);
	else if (connect_requester(r, REQUEST_UPGRADE, token))
		begin_upgrade(r);
	else if (connect_requester(r, REQUEST_RELOAD, token))
		begin_reload(r);
	else if (connect_requester(r, REQUEST_PLAN, token))
		begin_plan(r, false);
	else if (connect_requester(r, REQUEST_PLAN_JSON, token))
		begin_plan(r, true);
}

struct requests *
requests_new(struct server *s, struct err *e)
{
	struct requests *r = malloc(sizeof(*r));

	if (r == NULL) {
		err_set(e, "signals: out of memory");
		return (NULL);
	}
	*r = (struct requests){ .server = s, .requester = -1, .signals = callback_watch() };
	if (r->signals != -1)
		r->readable = event_new(s->base, r->signals, EV_READ | EV_PERSIST, on_signal, r);
	r->log_check = evtimer_new(s->base, on_log_check, r);
	r->plan_retry = evtimer_new(s->base, try_plan, r);
	if (r->readable == NULL || r->log_check == NULL || r->plan_retry == NULL || event_add(r->readable, NULL) != 0) {
		err_sys(e, "signals: wait for requests");
		requests_free(r);
		return (NULL);
	}
	return (r);
}

void
requests_free(struct requests *r)
{
	if (r->outcome_len > 0 && r->plan_text.len == 0)
		deliver_outcome(r);
	buf_free(&r->plan_text);
	plan_free(&r->plan);
	if (r->plan_retry != NULL)
		event_free(r->plan_retry);
	if (r->log_check != NULL)
		event_free(r->log_check);
	if (r->readable != NULL)
		event_free(r->readable);
	if (r->signals != -1)
		close(r->signals);
	if (r->requester != -1)
		close(r->requester);
	free(r);
}
