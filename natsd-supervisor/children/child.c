#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/log.h"
#include "natsd-supervisor/children/child.h"
#include "natsd-supervisor/platform/process.h"

#define WRAPPER_WORDS_MAX 16
#define PROGRAM_FD (CTL_LOG_FD + 1) /* until it runs */
#define DESCRIPTOR_TABLE 16384

/* A sanitizer makes every turn of a role longer by about that factor (tests/system/local.mk). */
#ifdef NATSD_SANITIZED
#define SLOWER 5
#else
#define SLOWER 1
#endif

const struct child_policy child_policy = {
	.first_ms = 0,
	.step_ms = 100,
	.longest_ms = 5000,
	.useful_after_ms = 10000,
	.silent_ms = 5000 * SLOWER,
	.enough_ms = 3000 * SLOWER,
	.ping_ms = 1000,
};

/* ---- the new process, between fork and exec; other threads may have held locks ---- */

/* Told as the program itself would: its last words. */
[[noreturn]] static void
give_up(int log_fd, const char *what, const char *program)
{
	struct err e;

	err_sys(&e, "%s %s", what, program);
	log_to_supervisor(log_fd);
	log_bytes(LOG_LVL_FATAL, e.text, strlen(e.text));
	_exit(127);
}

/* Each may stand where another one belongs, so all move up first. */
static void
place_descriptors(int ctl, int log, const struct program *p)
{
	int program;

	if ((ctl = fcntl(ctl, F_DUPFD, PROGRAM_FD + 1)) == -1 ||
	    (log = fcntl(log, F_DUPFD, PROGRAM_FD + 1)) == -1 ||
	    (program = fcntl(p->fd, F_DUPFD, PROGRAM_FD + 1)) == -1 || dup2(ctl, CTL_FD) == -1 ||
	    dup2(log, CTL_LOG_FD) == -1 || dup3(program, PROGRAM_FD, O_CLOEXEC) == -1)
		give_up(log, "place the descriptors of", p->path);
	closefrom(PROGRAM_FD + 1);
}

/* Once a process has threads, Linux stops the caller for 10 to 20 ms each time it doubles this table. */
static void
grow_descriptor_table(void)
{
	long most = sysconf(_SC_OPEN_MAX);
	int fd = fcntl(CTL_FD, F_DUPFD, (most > 0 && most < DESCRIPTOR_TABLE ? (int)most : DESCRIPTOR_TABLE) - 1);

	if (fd != -1)
		close(fd);
}

static void
standard_descriptors(int err)
{
	int null = open("/dev/null", O_RDWR);

	if (err != -1)
		dup2(err, STDERR_FILENO);
	if (null != -1) {
		dup2(null, STDIN_FILENO);
		dup2(null, STDOUT_FILENO);
		if (null > STDERR_FILENO)
			close(null);
	}
}

/* We decide what operators' signals mean; a terminal and a service manager send them to everybody.
 * What is ignored stays so over exec. */
static void
leave_signals_to_us(void)
{
	static const int ours[] = { SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2 };
	sigset_t none;

	for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		signal(ours[i], SIG_IGN);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

/* "NAME=value" of our own environment; NULL: it is not set. */
static char *
variable(const char *name)
{
	size_t n = strlen(name);

	for (char **at = environ; at != NULL && *at != NULL; at++)
		if (strncmp(*at, name, n) == 0 && (*at)[n] == '=')
			return (*at);
	return (NULL);
}

/* Our environment may hold passwords, so each role gets only what it uses. */
static const struct inherited {
	const char *name;
	unsigned roles;
} inherited[] = {
	{ "TZ", CTL_CHILDREN }, /* pages show local times */
	{ "NATSD_TEST_VOUCHED", ROLE_RAFT }, /* natsd-raft/group/vouch.h */
	{ "HTTP_PROXY", ROLE_LOOKUP },
	{ "HTTPS_PROXY", ROLE_LOOKUP },
	{ "NO_PROXY", ROLE_LOOKUP },
	{ "http_proxy", ROLE_LOOKUP },
	{ "https_proxy", ROLE_LOOKUP },
	{ "no_proxy", ROLE_LOOKUP },
	{ "RES_OPTIONS", ROLE_LOOKUP },
	{ "LOCALDOMAIN", ROLE_LOOKUP },
};

#define INHERITED_COUNT (sizeof(inherited) / sizeof(inherited[0]))

static void
make_environment(enum role role, char *envp[INHERITED_COUNT + 2])
{
	static char malloc_arenas[] = "MALLOC_ARENA_MAX=2";
	size_t n = 0;

	envp[n++] = malloc_arenas;
	for (size_t i = 0; i < INHERITED_COUNT; i++)
		if ((inherited[i].roles & role) != 0 && (envp[n] = variable(inherited[i].name)) != NULL)
			n++;
	envp[n] = NULL;
}

[[noreturn]] static void
become(enum role role, const struct program *p, char *const *wrapper, pid_t parent, int ctl, int log,
    int err)
{
	char *argv[WRAPPER_WORDS_MAX + 2] = { 0 }, *envp[INHERITED_COUNT + 2];
	const char *path = p->path;
	unsigned n = 0;

	if (process_end_with_parent() != 0)
		give_up(log, "tie to our life", path);
	if (getppid() != parent)
		_exit(127);
	standard_descriptors(err);
	place_descriptors(ctl, log, p);
	grow_descriptor_table();
	leave_signals_to_us();
	make_environment(role, envp);
	for (; wrapper != NULL && wrapper[n] != NULL && n < WRAPPER_WORDS_MAX; n++)
		argv[n] = wrapper[n];
	memcpy(&argv[n], &path, sizeof(path));
	if (n == 0)
		process_execute(PROGRAM_FD, argv, envp);
	else
		execve(argv[0], argv, envp);
	give_up(CTL_LOG_FD, "execute", argv[0]);
}

static void
close_taken(int log_fd, int err_fd)
{
	close(log_fd);
	if (err_fd != -1)
		close(err_fd);
}

int
child_spawn(struct child *c, const struct program *p, int log_fd, int err_fd, char *const *wrapper,
    struct err *e)
{
	pid_t parent = getpid(), pid;
	struct ctl *ctl;
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) {
		close_taken(log_fd, err_fd);
		return (err_sys(e, "control socket of %s", role_name(c->role)));
	}
	if ((ctl = ctl_new(pair[0], ROLE_SUPERVISOR, c->role, c->life + 1)) == NULL) {
		close(pair[0]);
		err_set(e, "control socket of %s: no memory", role_name(c->role));
		goto close_ends;
	}
	if ((pid = fork()) == 0)
		become(c->role, p, wrapper, parent, pair[1], log_fd, err_fd);
	if (pid == -1) {
		err_sys(e, "start %s", p->path);
		goto free_ctl;
	}
	close(pair[1]);
	close_taken(log_fd, err_fd);
	c->ctl = ctl;
	c->pid = pid;
	c->life++;
	c->useful = 0;
	c->pong = c->ping;
	c->killed_for[0] = '\0';
	c->silent = 0;
	c->state = CHILD_STARTING;
	c->started = mono_now();
	return (0);
free_ctl:
	ctl_free(ctl);
close_ends:
	close(pair[1]);
	close_taken(log_fd, err_fd);
	return (-1);
}

/* ---- the end of a life ---- */

static void
describe_death(struct child *c, int status)
{
	size_t n;

	/* Our kill may have come too late to be what ended it. */
	if (c->killed_for[0] != '\0' && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) {
		snprintf(c->why, sizeof(c->why), "%s", c->killed_for);
		return;
	}
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS)
		snprintf(c->why, sizeof(c->why), "stopped by its sandbox (signal %d)", SIGSYS);
	else if (WIFSIGNALED(status))
		snprintf(c->why, sizeof(c->why), "killed by signal %d (%s)", WTERMSIG(status),
		    strsignal(WTERMSIG(status)));
	else
		snprintf(c->why, sizeof(c->why), "exit status %d", WEXITSTATUS(status));
	n = strlen(c->why);
	if (c->words.text[0] != '\0')
		snprintf(c->why + n, sizeof(c->why) - n, ": %s", c->words.text);
}

static int64_t
backoff_ms(const struct child *c)
{
	int64_t ms;

	if (c->useless == 0)
		return (0);
	ms = child_policy.first_ms + (int64_t)(c->useless - 1) * child_policy.step_ms;
	return (ms > child_policy.longest_ms ? child_policy.longest_ms : ms);
}

void
child_buried(struct child *c, int status, bool asked)
{
	struct mono now = mono_now();
	bool useful = c->useful > 0 || mono_diff_ns(now, c->started) >=
	    child_policy.useful_after_ms * NS_PER_MS;

	ctl_free(c->ctl);
	c->ctl = NULL;
	c->pid = 0;
	if (!asked || c->after_fault)
		describe_death(c, status);
	if (asked) {
		c->state = CHILD_GONE;
		return;
	}
	c->restarts++;
	c->useless = useful ? 0 : c->useless + 1;
	c->wait_until = mono_add_ms(now, backoff_ms(c));
	c->state = CHILD_WAITING;
}

void
child_not_started(struct child *c, const char *why)
{
	snprintf(c->why, sizeof(c->why), "not started: %s", why);
	c->useless++;
	c->wait_until = mono_add_ms(mono_now(), backoff_ms(c));
	c->state = CHILD_WAITING;
}

void
child_kill(struct child *c, const char *why)
{
	if (c->pid == 0)
		return;
	if (c->killed_for[0] == '\0') /* what follows of it is no reason of its own */
		snprintf(c->killed_for, sizeof(c->killed_for), "%.*s", (int)sizeof(c->killed_for) - 1, why);
	kill(c->pid, SIGKILL);
}

void
child_kill_after(struct child *c, const struct err *e)
{
	child_kill(c, e->sys == EPIPE || e->sys == ECONNRESET ? "" : e->text);
}
