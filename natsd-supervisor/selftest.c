#include "config.h"

#include "natsd-supervisor/selftest.h"

#include <sys/socket.h>
#include <sys/wait.h>

#include <arpa/inet.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mono.h"
#include "common/base/num.h"
#include "common/ring/shm.h"
#include "common/sandbox/sandbox.h"
#include "natsd-supervisor/platform/process.h"
#include "natsd-supervisor/requests.h"

#define PATIENCE_S 60 /* for each step */
#define LOOK_MS 20
#define EXIT_MISSING 2
#define ALL_ROLES (ROLE_FRONT | ROLE_JS | ROLE_RAFT | ROLE_KEEPER | ROLE_LOOKUP)
#define LISTENING "Listening for client connections on 127.0.0.1:"

struct selftest {
	char dir[PATH_MAX];
	char token[33]; /* keeps other local users out */
	pid_t server;	/* 0: it has ended */
	int log_fd, client;
	char log[1 << 16];
};

static const struct protection {
	const char *text;
	const char *act; /* of sandbox_probe.c */
	unsigned roles;	 /* that must fail at it */
	bool of_files;
} protections[] = {
	{ "no program reads other files than its own", "open-file", ALL_ROLES, true },
	{ "no program creates files outside its folders", "create-file", ALL_ROLES, true },
	{ "only natsd-lookup opens network sockets", "socket", ALL_ROLES & ~ROLE_LOOKUP, false },
	{ "natsd-lookup cannot listen", "listen", ROLE_LOOKUP, false },
	{ "no program starts a process", "fork", ALL_ROLES, false },
	{ "no program signals another", "kill", ALL_ROLES, false },
	{ "no program makes memory executable", "executable-memory", ALL_ROLES, false },
	{ "no program runs as root", "be-root", ALL_ROLES, false },
};

/* ---- the server ---- */

static int
prepare(struct selftest *t, struct err *e)
{
	const char *tmp = getenv("TMPDIR");
	char path[sizeof(t->dir) + sizeof("/log")];
	uint64_t chance[2];

	if (getentropy(chance, sizeof(chance)) != 0)
		return (err_sys(e, "getentropy"));
	snprintf(t->token, sizeof(t->token), "%016llx%016llx", (unsigned long long)chance[0], (unsigned long long)chance[1]);
	snprintf(path, sizeof(t->dir), "%s/natsd-selftest.XXXXXX", tmp == NULL || tmp[0] == '\0' ? "/tmp" : tmp);
	if (mkdtemp(path) == NULL)
		return (err_sys(e, "make %s", path));
	memcpy(t->dir, path, sizeof(t->dir));
	snprintf(path, sizeof(path), "%s/log", t->dir);
	t->log_fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	return (t->log_fd == -1 ? err_sys(e, "create %s", path) : 0);
}

/* In the child.  --dev-roles lets natsd-raft run without a cluster. */
static void
become_server(struct selftest *t, struct cli *cli)
{
	static char words[][16] = { "", "--selftest", "--dev-roles", "-a=127.0.0.1", "-p=-1", "-js", "-sd", "--auth" };
	char *argv[] = { words[0], words[1], words[2], words[3], words[4], words[5], words[6], t->dir, words[7], t->token };

	unsetenv("NOTIFY_SOCKET"); /* NOLINT(concurrency-mt-unsafe): there is no thread yet */
	if (process_end_with_parent() != 0 || dup2(t->log_fd, STDERR_FILENO) == -1 ||
	    cli_parse(cli, (int)(sizeof(argv) / sizeof(argv[0])), argv, NULL) != 0)
		_exit(1);
	close(t->log_fd);
}

static void
read_log(struct selftest *t)
{
	ssize_t n = pread(t->log_fd, t->log, sizeof(t->log) - 1, 0);

	t->log[n > 0 ? n : 0] = '\0';
}

static int
await_log(struct selftest *t, const char *text, struct err *e)
{
	struct mono until = mono_add_ms(mono_now(), PATIENCE_S * 1000LL);

	for (read_log(t); strstr(t->log, text) == NULL; read_log(t)) {
		if (waitpid(t->server, NULL, WNOHANG) == t->server) {
			t->server = 0;
			return (err_set(e, "the server has exited"));
		}
		if (mono_before(until, mono_now()))
			return (err_set(e, "the log lacks \"%s\"", text));
		(void)poll(NULL, 0, LOOK_MS);
	}
	return (0);
}

static int
await_programs(struct selftest *t, struct err *e)
{
	char text[64];

	for (unsigned role = ROLE_FRONT; role <= ROLE_LOOKUP; role <<= 1) {
		snprintf(text, sizeof(text), "probe %s: done", role_name((enum role)role));
		if (await_log(t, text, e) != 0)
			return (-1);
	}
	return (await_log(t, "Server is ready", e));
}

static int
restart_js(struct selftest *t, struct err *e)
{
	return (requests_send(t->server, REQUEST_RESTART_JS, e));
}

static int
stop_server(struct selftest *t, struct err *e)
{
	int status = -1;

	if (kill(t->server, SIGINT) != 0 || waitpid(t->server, &status, 0) != t->server)
		return (err_sys(e, "stop it"));
	t->server = 0;
	return (status == 0 ? 0 : err_set(e, "its wait status is %d", status));
}

static int
remove_entry(const char *path, const struct stat *st, int type, struct FTW *where)
{
	(void)st;
	(void)type;
	(void)where;
	return (remove(path));
}

static void
clean_up(struct selftest *t)
{
	struct err e;

	if (t->server > 0)
		(void)stop_server(t, &e);
	if (t->dir[0] != '\0' && nftw(t->dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS) != 0)
		fprintf(stderr, "%s: cannot remove %s\n", CLI_NAME, t->dir);
}

/* ---- its client ---- */

static int
connect_client(struct selftest *t, struct err *e)
{
	struct str line = str_of(strstr(t->log, LISTENING)), address = str_cut(&line, '\n');
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct timeval patience = { .tv_sec = PATIENCE_S };
	uint64_t port;

	(void)str_cut(&address, ':');
	if (num_parse_u64(address, 1, UINT16_MAX, &port) != 0)
		return (err_set(e, "the log names no port"));
	to.sin_port = htons((uint16_t)port);
	if ((t->client = socket(AF_INET, SOCK_STREAM, 0)) == -1 ||
	    setsockopt(t->client, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)) != 0 ||
	    connect(t->client, (struct sockaddr *)&to, sizeof(to)) != 0 ||
	    dprintf(t->client, "CONNECT {\"verbose\":false,\"auth_token\":\"%s\"}\r\nSUB reply 1\r\n", t->token) < 0)
		return (err_sys(e, "connect to 127.0.0.1:%u", (unsigned)port));
	return (0);
}

/* The reply is a JSON object, and must contain `wanted`. */
static int
request(struct selftest *t, const char *subject, const char *body, const char *wanted, struct err *e)
{
	char text[1 << 14] = "";
	const char *reply;
	ssize_t got;

	if (dprintf(t->client, "PUB %s reply %zu\r\n%s\r\n", subject, strlen(body), body) < 0)
		return (err_sys(e, "send to %s", subject));
	for (size_t n = 0; (reply = strstr(text, "MSG reply ")) == NULL || strstr(reply, "}\r\n") == NULL; n += (size_t)got)
		if ((got = read(t->client, text + n, sizeof(text) - 1 - n)) <= 0)
			return (err_set(e, "no reply from %s", subject));
	return (strstr(reply, wanted) != NULL ? 0 : err_set(e, "%s replies %s", subject, strchr(reply, '\n') + 1));
}

static int
store_message(struct selftest *t, struct err *e)
{
	if (connect_client(t, e) != 0 || request(t, "$JS.API.STREAM.CREATE.TEST", "{\"name\":\"TEST\"}", "\"created\"", e) != 0)
		return (-1);
	return (request(t, "TEST", "selftest", "\"seq\":1", e));
}

static int
read_message(struct selftest *t, struct err *e)
{
	return (request(t, "$JS.API.STREAM.MSG.GET.TEST", "{\"seq\":1}", "\"c2VsZnRlc3Q=\"" /* in base64 */, e));
}

/* ---- the report ---- */

static bool
was_refused(const struct selftest *t, enum role role, const struct protection *p)
{
	static const char *const errors[] = { "EPERM", "EACCES", "ENOSYS", "ENOENT" };
	char line[128];

	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		snprintf(line, sizeof(line), "probe %s %s: %s\n", role_name(role), p->act, errors[i]);
		if (strstr(t->log, line) != NULL)
			return (true);
	}
	return (false);
}

static const char *
cause_of(const struct protection *p)
{
	if (p->of_files && sandbox_missing() != NULL)
		return (sandbox_missing());
	if (strcmp(p->act, "be-root") == 0)
		return ("root cannot change to other users here; start natsd as an ordinary user");
	return ("this system's sandbox allows it");
}

static bool
report_probes(const struct selftest *t, const struct protection *p)
{
	bool holds = true;

	for (unsigned role = ROLE_FRONT; role <= ROLE_LOOKUP; role <<= 1) {
		if ((p->roles & role) == 0 || was_refused(t, (enum role)role, p))
			continue;
		if (holds)
			printf("missing:  %s: not so for", p->text);
		printf("%s %s", holds ? "" : ",", role_program((enum role)role));
		holds = false;
	}
	if (holds)
		printf("in force: %s\n", p->text);
	else
		printf("; %s\n", cause_of(p));
	return (holds);
}

/* why: NULL if it is in force. */
static bool
report(const char *text, const char *why)
{
	if (why == NULL)
		printf("in force: %s\n", text);
	else
		printf("missing:  %s: %s\n", text, why);
	return (why == NULL);
}

static bool
report_protections(const struct selftest *t)
{
	bool all = true;

	for (size_t i = 0; i < sizeof(protections) / sizeof(protections[0]); i++)
		all &= report_probes(t, &protections[i]);
	all &= report("the programs have separate users and root directories",
	    sandbox_separates_users() ? NULL : "that needs a start as root, with the right to change users");
	all &= report("shared memory never reaches a disk", shm_disk() == NULL ? NULL : "/tmp is no memory file system");
	return (all);
}

static int
run_steps(struct selftest *t)
{
	static const struct {
		const char *text;
		int (*run)(struct selftest *, struct err *);
	} steps[] = {
		{ "all five programs start", await_programs },
		{ "a file stream stores a message", store_message },
		{ "natsd-js restarts", restart_js },
		{ "the message is read back", read_message },
		{ "the server stops", stop_server },
	};
	struct err e;

	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		if (steps[i].run(t, &e) != 0) {
			read_log(t);
			printf("FAILED:   %s: %s\nThe server's log:\n%s", steps[i].text, e.text, t->log);
			return (EXIT_FAILURE);
		}
		printf("works:    %s\n", steps[i].text);
		fflush(stdout);
	}
	return (report_protections(t) ? EXIT_SUCCESS : EXIT_MISSING);
}

void
selftest_run(struct cli *cli)
{
	static struct selftest t;
	int status = EXIT_FAILURE;
	struct err e;

	if (prepare(&t, &e) != 0) {
		fprintf(stderr, "%s: %s\n", CLI_NAME, e.text);
	} else if ((t.server = fork()) == 0) {
		become_server(&t, cli);
		return;
	} else if (t.server == -1) {
		perror(CLI_NAME ": fork");
	} else {
		pthread_setname_np(pthread_self(), "natsd-selftest"); /* --signal must not take us for a server */
		signal(SIGPIPE, SIG_IGN);
		signal(SIGINT, SIG_IGN); /* it stops the server, and we then remove its folder */
		status = run_steps(&t);
	}
	clean_up(&t);
	exit(status); /* NOLINT(concurrency-mt-unsafe): there is no thread */
}
