/*
 * supervise_restart - replaces running programs with the installed executables: one of them for a
 * restart, all but the front for an upgrade.  Nothing is replaced until all have passed their trial.
 * Then each in turn takes the other steps:
 *
 *	OPEN		a chore opens the installed executables
 *	TRIAL		a process of the new executable gets HELLO, CONFIG and PING but neither rings
 *			nor stores; its PONG shows that it runs and that the versions match
 *	STOP		the running process finishes its work and exits
 *	START		the new executable opens the stores; READY ends its restart
 *	FALLBACK	it did not: the previous executable, still open, is started again, and the
 *			remaining programs are left alone
 */
#include "config.h"

#include <unistd.h>

#include "natsd-supervisor/children/supervise_priv.h"

static void proceed(struct supervise *);

static void
drop_trial_event(struct restart *r)
{
	if (r->trial_readable != NULL)
		event_free(r->trial_readable);
	r->trial_readable = NULL;
}

static void
close_spares(struct supervise *s)
{
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		if (s->children[i].spare.fd != -1)
			close(s->children[i].spare.fd);
		s->children[i].spare.fd = -1;
	}
}

static void
finish(struct supervise *s, const char *why)
{
	close_spares(s);
	s->restart.step = RESTART_IDLE;
	s->restart.done(s->restart.ctx, why);
}

static void
swap_executables(struct supervised *sd)
{
	struct program previous = sd->program;

	sd->program = sd->spare;
	sd->spare = previous;
}

static void
start_spare(struct supervise *s, enum restart_step step)
{
	swap_executables(s->restart.target);
	s->restart.step = step;
	supervise_start_soon(s, s->restart.target);
}

static int
check_running(const struct supervise *s, const struct supervised *sd, struct err *e)
{
	if (s->stopping)
		return (err_set(e, "the server is shutting down"));
	if (has_rings(sd) && !s->options.jetstream && !s->setup.dev_roles)
		return (err_set(e, "JetStream is not enabled"));
	if (!sd->wanted)
		return (err_set(e, "JetStream is not clustered"));
	return (0);
}

/* ---- the trial ---- */

static void
on_trial_readable(evutil_socket_t fd, short what, void *arg)
{
	struct restart *r = arg;
	struct ctl_msg m;
	struct err e;

	(void)fd;
	if (ctl_recv(r->trial.ctl, &m, &e) == 1) {
		r->trial_passed = m.type == CTL_PONG;
		ctl_msg_close(&m);
	}
	child_kill(&r->trial, (what & EV_TIMEOUT) != 0 ? "it does not answer" : "");
}

static int
question_trial(struct supervise *s, struct err *e)
{
	struct timeval patience = { .tv_sec = child_policy.silent_ms / 1000 };
	struct ctl_ping ping = { .number = 1 };
	struct restart *r = &s->restart;

	r->trial_readable = event_new(s->setup.base, ctl_fd(r->trial.ctl), EV_READ,
	    on_trial_readable, r);
	if (r->trial_readable == NULL || event_add(r->trial_readable, &patience) != 0)
		return (err_set(e, "out of memory"));
	if (handover_hello(s, &r->trial, e) != 0)
		return (-1);
	return (ctl_send_ping(r->trial.ctl, &ping, e));
}

static void
begin_trial(struct supervise *s)
{
	struct restart *r = &s->restart;
	struct err e;

	r->trial = (struct child){ .role = r->target->child.role };
	r->trial_passed = false;
	r->step = RESTART_TRIAL;
	if (supervise_spawn(s, &r->trial, &r->target->spare, &e) != 0)
		finish(s, e.text);
	else if (question_trial(s, &e) != 0)
		child_kill_after(&r->trial, &e);
}

void
restart_trial_exited(struct supervise *s, int status)
{
	struct restart *r = &s->restart;

	drop_trial_event(r);
	logserver_bury(s->setup.log, &r->trial.words);
	child_buried(&r->trial, status, false);
	if (r->trial_passed) {
		proceed(s);
		return;
	}
	err_set(&r->why, "nothing was replaced, since %s cannot be used: %s", r->target->spare.path,
	    r->trial.why);
	finish(s, r->why.text);
}

/* ---- the change ---- */

static void
begin_change(struct supervise *s)
{
	struct restart *r = &s->restart;

	if (check_running(s, r->target, &r->why) != 0) {
		finish(s, r->why.text);
	} else if (r->target->child.pid == 0) {
		start_spare(s, RESTART_START);
	} else {
		r->step = RESTART_STOP;
		stop_ask(r->target, true); /* the watchdog kills one that hangs */
	}
}

void
restart_ready(struct supervise *s, const struct supervised *sd)
{
	struct restart *r = &s->restart;

	if (sd == r->target && r->step == RESTART_START)
		proceed(s);
	else if (sd == r->target && r->step == RESTART_FALLBACK)
		finish(s, r->why.text);
}

void
restart_lost(struct supervise *s, const struct supervised *sd)
{
	struct restart *r = &s->restart;

	if (sd != r->target || r->step == RESTART_IDLE || r->step == RESTART_TRIAL)
		return;
	if (r->step == RESTART_FALLBACK || check_running(s, sd, &r->why) != 0) {
		finish(s, r->why.text);
	} else if (r->step == RESTART_STOP) {
		start_spare(s, RESTART_START);
	} else {
		err_set(&r->why, "back to the previous executable of %s, since the new one did not "
		    "start: %s", role_program(sd->child.role), sd->child.why);
		start_spare(s, RESTART_FALLBACK);
	}
}

/* ---- one program after another ---- */

/* Removes the first program from a set of roles.  NULL: the set is empty. */
static struct supervised *
take_first(struct supervise *s, unsigned *roles)
{
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		unsigned role = s->children[i].child.role;

		if ((*roles & role) != 0) {
			*roles &= ~role;
			return (&s->children[i]);
		}
	}
	return (NULL);
}

static void
proceed(struct supervise *s)
{
	struct restart *r = &s->restart;

	if ((r->target = take_first(s, &r->untried)) != NULL) {
		begin_trial(s);
		return;
	}
	/* A program that does not run only gets its executable, for a later reload. */
	while ((r->target = take_first(s, &r->unchanged)) != NULL && r->upgrade && !r->target->wanted)
		swap_executables(r->target);
	if (r->target != NULL)
		begin_change(s);
	else
		finish(s, "");
}

/* If a link has led to another release that lacks a program, ours is not the installed one. */
static struct file_id
find_installed(const struct supervise *s, enum role role)
{
	if (strcmp(s->installation, s->own.path) == 0 || program_is_beside(role, s->installation))
		return (program_installed(role, s->installation));
	log_warn("%s was not found beside %s", role_program(role), s->installation);
	return ((struct file_id){ 0 });
}

static void
open_programs(void *ctx)
{
	struct supervise *s = ctx;
	struct restart *r = &s->restart;
	bool failed = false;

	program_follow(s->started_as, &s->own, s->installation);
	log_info("Using the programs that are installed with %s", s->installation);
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		struct supervised *sd = &s->children[i];

		sd->installed = find_installed(s, sd->child.role);
		if (!failed && (r->untried & sd->child.role) != 0)
			failed = program_open(sd->child.role, s->installation, &sd->spare, &r->why) != 0;
	}
}

static void
on_programs_opened(void *ctx)
{
	struct supervise *s = ctx;

	if (s->stopping)
		finish(s, "the server is shutting down");
	else if (s->restart.why.text[0] != '\0')
		finish(s, s->restart.why.text);
	else
		proceed(s);
}

static int
begin(struct supervise *s, const struct restart *wanted, struct err *e)
{
	if (s->restart.step != RESTART_IDLE)
		return (err_set(e, "another restart is under way"));
	if (s->reload_restarts != 0)
		return (err_set(e, "a reload is restarting JetStream"));
	s->restart = *wanted;
	s->restart.unchanged = wanted->untried;
	s->restart.step = RESTART_OPEN;
	chore_start(s->setup.chores, &s->restart.opening, open_programs, on_programs_opened, s);
	return (0);
}

int
supervise_restart(struct supervise *s, enum role role, void (*done)(void *ctx, const char *why),
    void *ctx, struct err *e)
{
	if (check_running(s, &s->children[role == ROLE_JS ? SUPERVISE_JS : SUPERVISE_RAFT], e) != 0)
		return (-1);
	return (begin(s, &(struct restart){ .untried = role, .done = done, .ctx = ctx }, e));
}

int
supervise_upgrade(struct supervise *s, void (*done)(void *ctx, const char *why), void *ctx,
    struct err *e)
{
	if (s->stopping || s->lame)
		return (err_set(e, "the server is shutting down"));
	return (begin(s, &(struct restart){ .untried = CTL_CHILDREN & ~ROLE_FRONT, .upgrade = true,
		.done = done, .ctx = ctx }, e));
}

/* ---- what is left ---- */

static bool
is_installed(const struct program *p, const struct supervised *sd)
{
	return (file_id_equal(p->id, sd->installed));
}

void
supervise_outdated(const struct supervise *s, struct buf *names)
{
	if (!is_installed(&s->own, &s->children[SUPERVISE_KEEPER]))
		(void)buf_addf(names, "%s", role_program(ROLE_SUPERVISOR));
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		const struct supervised *sd = &s->children[i];

		if (sd->wanted && !is_installed(&sd->program, sd))
			(void)buf_addf(names, "%s%s", names->len > 0 ? ", " : "",
			    role_program(sd->child.role));
	}
}

const char *
supervise_installation(const struct supervise *s)
{
	return (s->installation);
}

void
restart_free(struct supervise *s)
{
	struct restart *r = &s->restart;

	drop_trial_event(r);
	child_kill(&r->trial, "");
	logserver_bury(s->setup.log, &r->trial.words);
	ctl_free(r->trial.ctl);
	close_spares(s);
}
