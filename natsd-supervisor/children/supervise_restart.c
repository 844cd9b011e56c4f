/*
 * supervise_restart - replaces natsd-js or natsd-raft with the executable on disk.
 *
 *	TRIAL		a process of the new executable gets HELLO, CONFIG and PING but neither rings
 *			nor stores; its PONG shows that it runs and that the versions match
 *	STOP		the running process finishes its work and exits
 *	START		the new executable opens the stores; READY ends the restart
 *	FALLBACK	it did not: the previous executable, still open, is started again
 */
#include "config.h"

#include <unistd.h>

#include "natsd-supervisor/children/supervise_priv.h"

static void
drop_trial_event(struct restart *r)
{
	if (r->trial_readable != NULL)
		event_free(r->trial_readable);
	r->trial_readable = NULL;
}

static void
close_spare(struct restart *r)
{
	if (r->spare.fd != -1)
		close(r->spare.fd);
	r->spare.fd = -1;
}

static void
finish(struct restart *r, const char *why)
{
	close_spare(r);
	r->step = RESTART_IDLE;
	r->done(r->ctx, why);
}

/* The spare executable and the one in use change places. */
static void
start_spare(struct supervise *s, enum restart_step step)
{
	struct supervised *target = s->restart.target;
	struct program previous = target->program;

	target->program = s->restart.spare;
	s->restart.spare = previous;
	s->restart.step = step;
	supervise_start_soon(s, target);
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

static int
check_possible(const struct supervise *s, struct err *e)
{
	if (s->stopping)
		return (err_set(e, "the server is shutting down"));
	if (!s->options.jetstream && !s->setup.dev_roles)
		return (err_set(e, "JetStream is not enabled"));
	if (!s->restart.target->wanted)
		return (err_set(e, "JetStream is not clustered"));
	return (0);
}

int
supervise_restart(struct supervise *s, enum role role, void (*done)(void *ctx, const char *why),
    void *ctx, struct err *e)
{
	struct restart *r = &s->restart;
	struct err why;

	if (r->step != RESTART_IDLE)
		return (err_set(e, "another restart is under way"));
	*r = (struct restart){ .trial.role = role, .spare.fd = -1, .done = done, .ctx = ctx,
		.target = &s->children[role == ROLE_JS ? SUPERVISE_JS : SUPERVISE_RAFT] };
	if (check_possible(s, e) != 0 || child_program(role, s->own.path, &r->spare, e) != 0 ||
	    supervise_spawn(s, &r->trial, &r->spare, e) != 0) {
		close_spare(r);
		return (-1);
	}
	r->step = RESTART_TRIAL;
	if (question_trial(s, &why) != 0)
		child_kill(&r->trial, why.text);
	return (0);
}

void
restart_trial_exited(struct supervise *s, int status)
{
	struct supervised *target = s->restart.target;
	struct restart *r = &s->restart;

	drop_trial_event(r);
	logserver_bury(s->setup.log, &r->trial.words);
	child_buried(&r->trial, status, false);
	if (!r->trial_passed) {
		err_set(&r->why, "the running %s stays, since %s cannot be used: %s",
		    role_program(r->trial.role), r->spare.path, r->trial.why);
		finish(r, r->why.text);
	} else if (check_possible(s, &r->why) != 0) {
		finish(r, r->why.text);
	} else if (target->child.pid == 0) {
		start_spare(s, RESTART_START);
	} else {
		r->step = RESTART_STOP;
		stop_ask(target, true); /* the watchdog kills one that hangs */
	}
}

/* ---- the change ---- */

void
restart_ready(struct supervise *s, const struct supervised *sd)
{
	struct restart *r = &s->restart;

	if (sd == r->target && (r->step == RESTART_START || r->step == RESTART_FALLBACK))
		finish(r, r->why.text);
}

void
restart_lost(struct supervise *s, const struct supervised *sd)
{
	struct restart *r = &s->restart;

	if (sd != r->target || r->step == RESTART_IDLE || r->step == RESTART_TRIAL)
		return;
	if (r->step == RESTART_FALLBACK || check_possible(s, &r->why) != 0) {
		finish(r, r->why.text);
	} else if (r->step == RESTART_STOP) {
		start_spare(s, RESTART_START);
	} else {
		err_set(&r->why, "back to the previous executable, since the new one did not "
		    "start: %s", sd->child.why);
		start_spare(s, RESTART_FALLBACK);
	}
}

void
restart_free(struct supervise *s)
{
	struct restart *r = &s->restart;

	drop_trial_event(r);
	child_kill(&r->trial, "");
	logserver_bury(s->setup.log, &r->trial.words);
	ctl_free(r->trial.ctl);
	close_spare(r);
}
