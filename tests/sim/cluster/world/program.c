/*
 * What natsd-supervisor does for natsd-js and natsd-raft (common/message/ctl.h).
 */
#include "config.h"

#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/ring/shm.h"
#include "natsd-supervisor/children/rings.h"
#include "tests/sim/cluster/world/server.h"
#include "tests/sim/cluster/world/trace.h"

#define SILENT_TICKS 5u
#define STARTING_SILENT_TICKS 30u
#define SHORT_LIFE_NS (10 * SECONDS)
#define RESTLESS_MAX 4000u
#define CPU_SECONDS 60 /* a program that loops without a call to the shim ends then */

static volatile sig_atomic_t has_died; /* the program that ran last */
static struct err err;

static const char *
name_of(const struct program *p)
{
	return (role_name(p->role));
}

static void
sent(struct program *p, int result)
{
	if (result != 0)
		lockstep_fail(err.text);
	lockstep->processes[p->process].has_mail = true;
}

/* ---- the start ---- */

/* A thread that dies with its process cannot hand the baton back. */
static void
on_death(int signal_number)
{
	(void)signal_number;
	has_died = true;
	lockstep->simulator_has_baton = 1;
}

[[noreturn]] static void
become(const struct program *p, int ctl, int log)
{
	char *path = text_of("%s/%s", cluster.programs, role_program(p->role));
	char *environment[] = { text_of("EVENT_NOEPOLL=1"), text_of("MALLOC_ARENA_MAX=1"), NULL };
	int fds[] = { [CTL_FD] = ctl, [CTL_LOG_FD] = log, [LOCKSTEP_FD] = cluster.lockstep_fd };

	for (int i = CTL_FD; i <= LOCKSTEP_FD; i++)
		fds[i] = fcntl(fds[i], F_DUPFD_CLOEXEC, LOCKSTEP_FD + 1);
	for (int i = CTL_FD; i <= LOCKSTEP_FD; i++)
		dup2(fds[i], i);
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)setrlimit(RLIMIT_CPU, &(struct rlimit){ CPU_SECONDS, 2 * CPU_SECONDS });
	execve(path, (char *[]){ path, NULL }, environment);
	lockstep_fail(path);
}

static void
spawn(struct program *p)
{
	int ctl[2], log[2], type = SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC;

	if (socketpair(AF_UNIX, type, 0, ctl) != 0 || socketpair(AF_UNIX, type, 0, log) != 0)
		lockstep_fail("no sockets");
	lockstep->starting = (unsigned)(task_new(p->process) - lockstep->tasks);
	if ((p->pid = fork()) == 0)
		become(p, ctl[1], log[1]);
	if (p->pid == -1)
		lockstep_fail("no more processes");
	close(ctl[1]);
	close(log[1]);
	p->ctl = ctl_new(ctl[0], ROLE_SUPERVISOR, p->role, ++p->life);
	p->log = log[0];
	baton_await(&lockstep->simulator_has_baton);
	if (has_died)
		lockstep_fail("a program does not start");
}

static void
hand_config(struct program *p)
{
	uint8_t *bytes;
	size_t n;
	int fd;

	sent(p, options_encode(&p->server->options, p->role, &bytes, &n, &err));
	fd = shm_make_sealed_copy("options", bytes, n, &err);
	options_encoded_free(bytes, n);
	sent(p, ctl_send_config(p->ctl, &(struct ctl_config){ (uint32_t)p->server->options.generation }, fd, &err));
	close(fd);
}

static void
hand_store(struct program *p, enum ctl_store kind, int fd)
{
	sent(p, ctl_send_store(p->ctl, &(struct ctl_store_msg){ kind }, fd, &err));
}

static void
tell_raft_of_js(struct server *s)
{
	const struct program *js = &s->programs[JS];
	struct ctl_peer m = { .role = ROLE_JS, .life = js->life, .restarts = js->restarts,
		.state = js->seems_up ? CTL_PEER_UP : CTL_PEER_STARTING };

	if (s->programs[RAFT].pid != 0)
		sent(&s->programs[RAFT], ctl_send_peer(s->programs[RAFT].ctl, &m, &err));
}

static void
tell_state(struct program *p, bool up)
{
	p->seems_up = up;
	if (p->role == ROLE_JS)
		tell_raft_of_js(p->server);
}

void
program_start(struct program *p)
{
	struct server *s = p->server;
	struct ctl_hello hello = { .stamp = CTL_STAMP, .role = p->role, .front_threads = 1,
		.natsd_life = dice_for(cluster.seed, s->label, s->starts).state,
		.after_fault = p->after_fault, .dev_roles = cluster.has_echoes,
		.kill_spec = p->armed_lives == 0 ? STR_NONE : str_of(p->kill_spec) };
	int files = volume_open(p);

	spawn(p);
	p->state = PROGRAM_STARTING;
	p->started_at = now();
	p->announced_reopening = false;
	p->armed_lives -= p->armed_lives > 0;
	p->silent_ticks = 0;
	sent(p, ctl_send_hello(p->ctl, &hello, &err));
	hand_config(p);
	sent(p, rings_hand(s->rings, p->ctl, p->role, 0, 1, s->front_life, &err));
	sent(p, ctl_send_accounts(p->ctl, &(struct ctl_accounts){ 0 }, s->accounts, &err));
	hand_store(p, CTL_STORE_FILE, files);
	close(files);
	if (p->role == ROLE_JS) {
		hand_store(p, CTL_STORE_VOLATILE, s->memory_store);
		hand_store(p, CTL_STORE_OUTBOX, s->outbox);
	} else {
		tell_raft_of_js(s);
	}
	sent(p, ctl_send_go(p->ctl, &(struct ctl_go){ 0 }, &err));
}

/* ---- the end ---- */

static void
start_if_due(void *program)
{
	struct program *p = program;

	if (p->state == PROGRAM_WAITING && p->start_at <= now())
		program_start(p);
}

/* A start takes a few milliseconds.  One that keeps failing is tried ever less often. */
static void
start_later(struct program *p)
{
	p->state = PROGRAM_WAITING;
	p->start_at = now() + 5 * MS;
	if (p->short_lives > 1)
		p->start_at += MIN(100 * MS << MIN(p->short_lives - 2, 6u), 5 * SECONDS);
	schedule_at(p->start_at, start_if_due, p);
}

static void
judge_exit(const struct program *p, int status)
{
	bool may_reopen = p->announced_reopening && p->server->had_failed_reads;
	bool may_fail = p->state == PROGRAM_STARTING && p->server->had_disk_fault;

	if (p->may_die && (WIFSIGNALED(status) ? WTERMSIG(status) == SIGKILL : p->state == PROGRAM_STARTING))
		return;
	if (WIFSIGNALED(status))
		violation(RULE_CRASH, NULL, "natsd-%s of %s died of signal %d", name_of(p), p->server->label, WTERMSIG(status));
	JUDGE_UNLESS(status == 0 ? may_reopen : may_fail, RULE_CRASH, NULL, status != 0 || !p->stopping,
	    "natsd-%s of %s exited with status %d", name_of(p), p->server->label, WEXITSTATUS(status));
}

static void
bury(struct program *p, bool killed)
{
	bool orderly, leaves = p->stopping && !p->restarting;
	int status;

	if (waitpid(p->pid, &status, 0) != p->pid)
		lockstep_fail("a program has vanished");
	has_died = false;
	lockstep->simulator_has_baton = 0;
	for (struct task *t = lockstep->tasks; t < lockstep->tasks + lockstep->task_count; t++)
		t->used &= t->process != p->process;
	if (!killed)
		judge_exit(p, status);
	orderly = status == 0;
	trace(NULL, "%s %s %s", p->server->label, name_of(p), killed ? "is killed" : "has exited");
	ctl_free(p->ctl);
	close(p->log);
	p->pid = 0;
	p->state = PROGRAM_GONE;
	p->stopping = false;
	pace_of(p->process)->paused_until = 0;
	p->short_lives = orderly || now() - p->started_at > SHORT_LIFE_NS ? 0 : p->short_lives + 1;
	if (!orderly) {
		p->restarts++;
		p->crashed_at = now();
		rings_death(p->server->rings, p->role, p->after_fault);
	}
	if (!orderly || leaves)
		tell_state(p, false);
	if (p->server->up && !leaves)
		start_later(p);
}

static void
kill_for(struct program *p, bool fault)
{
	int own_signal = lockstep->processes[p->process].kill_signal;

	if (p->pid == 0)
		return;
	p->after_fault = fault;
	kill(p->pid, own_signal != 0 ? own_signal : SIGKILL);
	bury(p, true);
}

void
program_kill(struct program *p)
{
	kill_for(p, false);
}

void
program_stop(struct program *p, bool restart)
{
	if (p->state == PROGRAM_WAITING && !restart)
		p->state = PROGRAM_GONE;
	if (p->pid == 0 || (p->stopping && restart))
		return;
	p->restarting = restart;
	if (!p->stopping)
		sent(p, ctl_send_stop(p->ctl, &(struct ctl_stop){ .restart = restart }, &err));
	if (p->state == PROGRAM_UP && p->life % 2 == 1) /* the watchdog's next question may be close behind */
		sent(p, ctl_send_ping(p->ctl, &(struct ctl_ping){ .number = 1 }, &err));
	p->stopping = true;
	if (!restart)
		tell_state(p, false);
}

/* ---- while it runs ---- */

/* The options are always valid, so CONFIG_USE need not wait for the program to say so. */
void
program_reload(struct program *p)
{
	struct ctl_config_use use = { (uint32_t)p->server->options.generation };

	if (p->pid == 0 || p->stopping)
		return;
	hand_config(p);
	sent(p, ctl_send_config_use(p->ctl, &use, &err));
}

const char *
program_offer(struct program *p, int64_t patience_ns)
{
	struct ctl_config_drop drop = { (uint32_t)++p->server->options.generation };
	int64_t deadline = now() + patience_ns;
	const char *answer;

	p->offer_answer = "";
	hand_config(p);
	while (strchr(p->offer_answer, '\n') == NULL && now() < deadline)
		fiber_sleep(5 * MS);
	answer = strchr(p->offer_answer, '\n') == NULL ? NULL : p->offer_answer;
	p->offer_answer = NULL;
	sent(p, ctl_send_config_drop(p->ctl, &drop, &err));
	return (answer);
}

void
program_meet_front(struct program *p)
{
	struct server *s = p->server;
	struct ctl_peer front = { .role = ROLE_FRONT, .life = s->front_life, .state = CTL_PEER_STARTING };

	if (rings_retire(s->rings, p->role, s->front_life - 1, &err) != 0)
		lockstep_fail(err.text);
	if (p->pid == 0)
		return;
	sent(p, rings_hand(s->rings, p->ctl, p->role, ROLE_FRONT, 0, s->front_life, &err));
	sent(p, ctl_send_peer(p->ctl, &front, &err));
}

static bool
is_hindered(const struct program *p)
{
	return (pace_of(p->process)->paused_until > now() || pace_of(p->process)->lag_ns > 0 ||
	    disk_faults_of(p)->hung || disk_faults_of(p)->delay_ns > 0);
}

static void
watch(void *program)
{
	struct program *p = program;
	bool is_silent;

	schedule_at(now() + SECONDS, watch, p);
	if (p->pid == 0)
		return;
	if (cluster.must_rest)
		JUDGE(RULE_SPINS, NULL, lockstep->processes[p->process].restless_polls > RESTLESS_MAX,
		    "natsd-%s of %s never waits", name_of(p), p->server->label);
	if (is_hindered(p))
		p->hindered_at = now();
	is_silent = ++p->silent_ticks > (p->state == PROGRAM_UP ? SILENT_TICKS : STARTING_SILENT_TICKS);
	JUDGE_UNLESS(now() - p->hindered_at <= SILENT_TICKS * SECONDS, RULE_HANGS, NULL, is_silent,
	    "natsd-%s of %s is silent, and no fault holds it up", name_of(p), p->server->label);
	if (is_silent) {
		trace(NULL, "%s %s does not answer the watchdog", p->server->label, name_of(p));
		kill_for(p, true);
	} else if (p->state == PROGRAM_UP) {
		sent(p, ctl_send_ping(p->ctl, &(struct ctl_ping){ .number = 1 }, &err));
	}
}

static void
read_log(struct program *p)
{
	char record[LOG_RECORD_HEAD + LOG_TEXT_MAX];
	ssize_t n;

	while ((n = recv(p->log, record, sizeof(record), 0)) >= LOG_RECORD_HEAD) {
		struct str text = { record + LOG_RECORD_HEAD, (size_t)n - LOG_RECORD_HEAD };

		p->announced_reopening |= str_starts(text, STR("Restarting natsd-js to open a stream"));
		trace_bytes(text.p, text.n);
		trace(NULL, "%s %s logs: %.*s", p->server->label, name_of(p),
		    (int)n - LOG_RECORD_HEAD, record + LOG_RECORD_HEAD);
		if (cluster.has_logged != NULL)
			cluster.has_logged(p, text);
		if (record[0] >= LOG_LVL_WARN)
			cluster.has_warned(p, text);
	}
}

/* A line feed ends the answer. */
static void
note_offer_answer(struct program *p, struct ctl_msg *m)
{
	struct ctl_config_valid valid;
	struct ctl_impact impact;

	if (m->type == CTL_IMPACT && ctl_get_impact(m, &impact) == 0)
		p->offer_answer = text_of("%s[" STR_FMT ":%u] ", p->offer_answer, STR_ARG(impact.name), (unsigned)impact.count);
	if (m->type == CTL_CONFIG_VALID && ctl_get_config_valid(m, &valid) == 0)
		p->offer_answer = text_of("%s%s " STR_FMT "\n", p->offer_answer, valid.why.n > 0 ? "refused:" : "accepted",
		    STR_ARG(valid.why));
}

static void
read_control(struct program *p)
{
	struct ctl_config_valid valid;
	struct ctl_drained drained;
	struct ctl_msg m;

	while (ctl_recv(p->ctl, &m, &err) == 1) {
		p->silent_ticks = 0;
		if (m.type == CTL_PEER_FAULT)
			violation(RULE_CRASH, NULL, "natsd-%s of %s reports a broken ring", name_of(p),
			    p->server->label);
		if (p->offer_answer != NULL)
			note_offer_answer(p, &m);
		else if (m.type == CTL_CONFIG_VALID && ctl_get_config_valid(&m, &valid) == 0)
			JUDGE(RULE_RELOAD, NULL, valid.why.n > 0, "natsd-%s of %s refuses: " STR_FMT, name_of(p),
			    p->server->label, STR_ARG(valid.why));
		if (m.type == CTL_DRAINED && ctl_get_drained(&m, &drained) == 0)
			rings_forget(p->server->rings, p->role, drained.peer_life, drained.thread);
		if (m.type == CTL_READY) {
			trace(NULL, "%s %s is ready", p->server->label, name_of(p));
			p->state = PROGRAM_UP;
			p->after_fault = false;
			tell_state(p, !p->stopping || p->restarting);
		}
		ctl_msg_close(&m);
	}
}

void
program_stepped(unsigned process)
{
	struct program *p = &servers[process / PROGRAMS_EACH].programs[process % PROGRAMS_EACH];
	struct process *shared = &lockstep->processes[p->process];

	front_serve(p);
	if (shared->has_said) {
		shared->has_said = false;
		read_log(p);
		read_control(p);
	}
	if (has_died)
		bury(p, false);
}

void
program_init(struct program *p, struct server *s, unsigned which)
{
	*p = (struct program){ .server = s, .role = which == JS ? ROLE_JS : ROLE_RAFT,
		.process = s->index * PROGRAMS_EACH + which };
	(void)sigaction(SIGCHLD,
	    &(struct sigaction){ .sa_handler = on_death, .sa_flags = SA_RESTART | SA_NOCLDSTOP },
	    NULL);
	schedule_at(now() + SECONDS, watch, p);
}
