/*
 * supervise_restart - replaces running programs with the installed executables: one of them for a
 * restart, all for an upgrade.  Nothing is replaced until all have passed their trial.  Then each in
 * turn takes the other steps.  The front has its trial and its steps last (docs/internals/restart-front.md).
 *
 *	OPEN		a background task opens the installed executables
 *	TRIAL		a process of the new executable gets HELLO, CONFIG and PING but neither rings
 *			nor stores; its answer shows that it runs and that the versions match
 *	WAIT, COUNT, RESERVE	only the front: see supervise_front.c
 *	STOP		the running process finishes its work and exits
 *	START		the new executable opens the stores; READY ends its restart
 *	FALLBACK	if START failed: the previous executable, still open, is started again,
 *			and the remaining programs are left alone
 */
#include "config.h"

#include <unistd.h>

#include "common/base/path.h"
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

static bool
is_installed(const struct program *p, const struct supervised *sd)
{
	return (file_id_equal(p->id, sd->installed));
}

void
restart_finish(struct supervise *s, const char *why)
{
	front_change_end(s);
	event_del(s->restart_deadline);
	close_spares(s);
	s->restart.step = RESTART_IDLE;
	s->restart.done(s->restart.ctx, why);
	if (s->is_lame_due && !s->stopping)
		supervise_lame_duck(s);
	reload_resume(s);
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
	event_del(s->restart_deadline);
	swap_executables(s->restart.target);
	s->restart.step = step;
	supervise_start_soon(s, s->restart.target);
}

int
restart_check_running(const struct supervise *s, const struct supervised *sd, struct err *e)
{
	bool is_front = sd->child.role == ROLE_FRONT;

	if (s->stopping || (is_front && s->lame))
		return (err_set(e, "the server is shutting down"));
	if (!is_front && has_rings(sd) && !s->options.jetstream && !s->setup.dev_roles)
		return (err_set(e, "JetStream is not enabled"));
	if (!sd->wanted)
		return (err_set(e, "JetStream is not clustered"));
	return (0);
}

/* ---- the trial run of a new executable ---- */

static void
on_trial_readable(evutil_socket_t fd, short what, void *arg)
{
	struct restart *r = arg;
	struct ctl_fit fit = { .image_version = 0 };
	struct ctl_msg m;
	struct err e;

	(void)fd;
	if (ctl_recv(r->trial.ctl, &m, &e) == 1) {
		r->trial_passed = r->trial.role == ROLE_FRONT ? m.type == CTL_FIT && ctl_get_fit(&m, &fit) == 0 : m.type == CTL_PONG;
		r->front.image_version = fit.image_version;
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
		restart_finish(s, e.text);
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
	err_set(&r->why, "%s replaced, since %s cannot be used: %s",
	    r->target->child.role == ROLE_FRONT ? "natsd-front was not" : "nothing was", r->target->spare.path, r->trial.why);
	restart_finish(s, r->why.text);
}

/* ---- replacing the running process ---- */

static void
begin_change(struct supervise *s)
{
	struct restart *r = &s->restart;

	if (restart_check_running(s, r->target, &r->why) != 0) {
		restart_finish(s, r->why.text);
	} else if (r->target->child.pid == 0) {
		start_spare(s, RESTART_START);
	} else if (r->target->child.role == ROLE_FRONT) {
		front_change_begin(s);
	} else {
		r->step = RESTART_STOP;
		stop_ask(r->target, true); /* the watchdog kills the process if it hangs */
	}
}

/* Continues the restart of a program that was put off until a reload had ended.  Does nothing if
 * that program has died meanwhile; restart_lost() handles that case. */
void
restart_resume(struct supervise *s)
{
	if (s->restart.step == RESTART_WAIT && s->restart.target->child.pid != 0)
		begin_change(s);
}

void
restart_ready(struct supervise *s, const struct supervised *sd)
{
	struct restart *r = &s->restart;

	if (sd == r->target && r->step == RESTART_START) {
		r->replaced |= sd->child.role;
		proceed(s);
	} else if (sd == r->target && r->step == RESTART_FALLBACK) {
		restart_finish(s, r->why.text);
	}
}

void
restart_lost(struct supervise *s, const struct supervised *sd)
{
	struct restart *r = &s->restart;

	if (sd != r->target || r->step < RESTART_WAIT)
		return;
	if (sd->child.role == ROLE_FRONT)
		front_change_lost(s);
	if (r->step == RESTART_FALLBACK || restart_check_running(s, sd, &r->why) != 0) {
		restart_finish(s, r->why.text);
	} else if (r->step <= RESTART_STOP) {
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
turn_to_front(struct supervise *s)
{
	struct restart *r = &s->restart;

	r->front.is_due = false;
	r->target = &s->children[SUPERVISE_FRONT];
	r->unchanged = ROLE_FRONT;
	if (r->kind == RESTART_OF_ALL && is_installed(&r->target->program, r->target))
		restart_finish(s, "");
	else if (r->target->spare.fd == -1)
		restart_finish(s, r->front.unusable.text);
	else
		begin_trial(s);
}

static void
proceed(struct supervise *s)
{
	struct restart *r = &s->restart;

	if ((r->target = take_first(s, &r->untried)) != NULL) {
		begin_trial(s);
		return;
	}
	/* A program that is not running needs no restart.  It only gets the new executable, in case
	 * a later reload starts it. */
	while ((r->target = take_first(s, &r->unchanged)) != NULL && r->kind != RESTART_OF_HUB && !r->target->wanted)
		swap_executables(r->target);
	if (r->target != NULL)
		begin_change(s);
	else if (r->front.is_due)
		turn_to_front(s);
	else
		restart_finish(s, "");
}

/* Identifies the role's installed executable.  If our start path now leads to another release that
 * lacks the program, returns no file, so that the running one does not pass for up to date. */
static struct file_id
find_installed(const struct supervise *s, enum role role)
{
	if (strcmp(s->installation, s->own.path) == 0 || program_is_beside(role, s->installation))
		return (program_installed(role, s->installation));
	log_warn("%s was not found beside %s", role_program(role), s->installation);
	return ((struct file_id){ 0 });
}

/* Whether `sd` is an outdated natsd-js or natsd-raft that must be replaced before the front.  The
 * front tells other servers what those two can do, so it must not be newer than they are. */
static bool
must_precede_front(const struct restart *r, const struct supervised *sd, struct file_id running)
{
	return (r->kind == RESTART_OF_FRONT && (sd->child.role & (ROLE_JS | ROLE_RAFT)) != 0 && sd->installed.ino != 0 &&
	    !file_id_equal(running, sd->installed));
}

static void
open_programs(void *ctx)
{
	struct supervise *s = ctx;
	struct restart *r = &s->restart;
	bool failed = false;

	if (!program_resolve_start_path(s->started_as, &s->own, s->installation))
		log_warn("%s no longer leads to a %s, so the programs of %s are used", s->started_as,
		    path_base(s->own.path), s->installation);
	log_info("Using the programs that are installed with %s", s->installation);
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		struct supervised *sd = &s->children[i];

		sd->installed = find_installed(s, sd->child.role);
		if (must_precede_front(r, sd, r->running[i]))
			r->untried |= sd->child.role;
		if (!failed && (r->untried & sd->child.role) != 0)
			failed = program_open(sd->child.role, s->installation, &sd->spare, &r->why) != 0;
	}
	r->unchanged = r->untried;
	if (r->front.is_due)
		(void)program_open(ROLE_FRONT, s->installation, &s->children[SUPERVISE_FRONT].spare, &r->front.unusable);
}

static void
on_programs_opened(void *ctx)
{
	struct supervise *s = ctx;

	usage_note_installed(s);
	if (s->stopping)
		restart_finish(s, "the server is shutting down");
	else if (s->restart.why.text[0] != '\0')
		restart_finish(s, s->restart.why.text);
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
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		s->restart.running[i] = s->children[i].program.id;
	s->restart.step = RESTART_OPEN;
	chore_start(s->setup.chores, &s->restart.opening, open_programs, on_programs_opened, s);
	return (0);
}

int
supervise_restart(struct supervise *s, enum role role, void (*done)(void *ctx, const char *why),
    void *ctx, struct err *e)
{
	unsigned roles = role;

	if (restart_check_running(s, take_first(s, &roles), e) != 0)
		return (-1);
	if (role == ROLE_FRONT)
		return (begin(s, &(struct restart){ .kind = RESTART_OF_FRONT, .front.is_due = true, .done = done, .ctx = ctx }, e));
	return (begin(s, &(struct restart){ .kind = RESTART_OF_HUB, .untried = role, .done = done, .ctx = ctx }, e));
}

int
supervise_reset_front(struct supervise *s, void (*done)(void *ctx, const char *why), void *ctx, struct err *e)
{
	if (restart_check_running(s, &s->children[SUPERVISE_FRONT], e) != 0)
		return (-1);
	return (begin(s, &(struct restart){ .kind = RESTART_OF_FRONT, .front = { .is_due = true, .is_reset = true },
		.done = done, .ctx = ctx }, e));
}

int
supervise_upgrade(struct supervise *s, void (*done)(void *ctx, const char *why), void *ctx,
    struct err *e)
{
	if (s->stopping || s->lame)
		return (err_set(e, "the server is shutting down"));
	return (begin(s, &(struct restart){ .kind = RESTART_OF_ALL, .untried = CTL_CHILDREN & ~ROLE_FRONT,
		.front.is_due = s->options.upgrade_front, .done = done, .ctx = ctx }, e));
}

/* ---- what was done, and what is left ---- */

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
	parcel_drop(&s->parcel);
	close_spares(s);
}
