/*
 * supervise_reload - changes the options of all programs or of none.  Each step ends when no child
 * is awaited any more:
 *
 *	FILES	a chore opens what the next options need: programs, authorities, OCSP directories
 *	OFFER	every program keeps the next options and says whether it can use them
 *	STOP	natsd-js stops as for a restart, if it can take them only at its start
 *	ENABLE	then, or if they turn JetStream on, natsd-js starts with them; its failure refuses the reload
 *	HUBS	they are committed; natsd-js and natsd-raft change over, or natsd-js stops
 *	RAFT	natsd-raft stops and starts, if the key has changed
 *	FRONT	every thread of the front changes over, having read the hubs' new subscriptions
 *
 * So all of the change is in effect when the log says "Reloaded".  A plan is the step OFFER alone.
 */
#include "config.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/log.h"
#include "natsd-supervisor/children/supervise_priv.h"

static void
refuse(struct supervise *s, const char *prefix, struct str why)
{
	if (s->refused[0] == '\0')
		snprintf(s->refused, sizeof(s->refused), "%s" STR_FMT, prefix, STR_ARG(why));
}

static void
offer(struct supervise *s, struct supervised *sd)
{
	struct err e;

	if (sd->child.ctl == NULL)
		return;
	sd->offered = sd->awaited = true;
	if (handover_config(&sd->child, &s->next, &e) != 0)
		child_kill_after(&sd->child, &e);
	supervise_flush(sd);
}

static void
tell_verdict(struct supervised *sd, uint32_t generation, bool use)
{
	struct ctl_config_use u = { .generation = generation };
	struct ctl_config_drop d = { .generation = generation };
	struct err e;
	int rc;

	if (!sd->offered)
		return; /* a later process starts with the committed options */
	sd->offered = false;
	sd->awaited = use;
	rc = use ? ctl_send_config_use(sd->child.ctl, &u, &e) :
		   ctl_send_config_drop(sd->child.ctl, &d, &e);
	if (rc != 0)
		child_kill_after(&sd->child, &e);
	supervise_flush(sd);
}

/* ---- turning JetStream on and off ---- */

static void
enable_js(struct supervise *s, struct supervised *js)
{
	struct err e;

	if (rings_add(s->rings, ROLE_JS, s->setup.front_threads, &e) != 0) {
		rings_remove(s->rings, ROLE_JS);
		refuse(s, "Can't start JetStream: ", str_of(e.text));
		return;
	}
	js->wanted = js->awaited = true;
	handover_rings(s, &s->children[SUPERVISE_FRONT], ROLE_JS);
	supervise_start_soon(s, js);
}

static void
disable_hub(struct supervise *s, struct supervised *hub)
{
	if (!hub->wanted)
		return;
	hub->offered = false;
	if (hub->child.ctl != NULL) {
		hub->awaited = true;
		stop_ask(hub, false);
		return;
	}
	hub->wanted = false;
	hub->child.state = CHILD_GONE;
	rings_remove(s->rings, hub->child.role);
	supervise_tell_front(s, hub);
	restart_lost(s, hub);
}

/* Stops natsd-js and natsd-raft if the committed options have no use for them; called again after
 * their exit. */
static void
disable_js(struct supervise *s, struct supervised *js)
{
	if (s->options.jetstream || s->setup.dev_roles)
		return;
	disable_hub(s, js);
	disable_hub(s, &s->children[SUPERVISE_RAFT]);
}

/* ---- restarting natsd-js and natsd-raft ---- */

static void
stop_for_restart(struct supervised *sd)
{
	sd->offered = false;
	sd->awaited = sd->child.pid != 0;
	stop_ask(sd, true);
}

static void
start_again(struct supervise *s, struct supervised *sd)
{
	sd->awaited = !s->stopping;
	supervise_start_soon(s, sd);
}

/* Only a running natsd-js can say whether the stores allow this. */
static bool
needs_consent(const struct options *old, const struct options *next)
{
	return (old->jetstream && next->jetstream &&
	    (options_lower_limit(old, next) || options_change_key(old, next) || strcmp(old->js_prev_key, next->js_prev_key) != 0));
}

static void
review_offer(struct supervise *s, const struct supervised *js)
{
	bool restarts = options_restart_js(&s->options, &s->next);

	/* A running front has given the new accounts their numbers, which natsd-js needs. */
	if (s->next.jetstream && !s->children[SUPERVISE_FRONT].offered)
		refuse(s, "", STR("natsd-front is restarting; try again"));
	if (needs_consent(&s->options, &s->next) && !js->offered)
		refuse(s, "", STR("natsd-js is not running, and has to check the new limits or keys; try again"));
	if (restarts && (s->restart.step != RESTART_IDLE || s->stopping))
		refuse(s, "", s->stopping ? STR("the server is shutting down") : STR("a restart is under way; try again"));
	s->reload_restarts = !restarts || s->refused[0] != '\0' ? 0 :
	    ROLE_JS | (options_change_key(&s->options, &s->next) ? ROLE_RAFT : 0u);
}

/* ---- the steps ---- */

static void
drop_next(struct supervise *s)
{
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		tell_verdict(&s->children[i], s->next.generation, false);
	options_free(&s->next);
}

/* A restart that has waited goes first, since `done` may begin the next reload. */
static void
end(struct supervise *s, const char *why)
{
	s->reload = RELOAD_IDLE;
	s->reload_restarts = 0;
	restart_resume(s);
	s->reload_done(s->reload_ctx, why);
}

static void
end_plan(struct supervise *s, const struct supervised *js)
{
	if (!s->children[SUPERVISE_FRONT].offered || (js->wanted && !js->offered))
		refuse(s, "", STR("natsd-front or natsd-js is not running, and cannot be asked; try again"));
	drop_next(s);
	s->impact = NULL;
	end(s, s->refused);
}

static void
decide(struct supervise *s)
{
	/* The store may have taken the new key, and then no longer opens with the running options. */
	if (s->refused[0] != '\0' && (s->reload_restarts & ROLE_RAFT) != 0) {
		err_set(&s->reload_setback, "%s; the new key stays in effect", s->refused);
		s->refused[0] = '\0';
	}
	if (s->refused[0] != '\0') {
		drop_next(s);
		return;
	}
	options_free(&s->options);
	s->options = s->next;
	memset(&s->next, 0, sizeof(s->next));
}

static void
next_step(struct supervise *s)
{
	struct supervised *js = &s->children[SUPERVISE_JS], *raft = &s->children[SUPERVISE_RAFT];

	switch (s->reload) {
	case RELOAD_PLAN:
		end_plan(s, js);
		break;
	case RELOAD_OFFER:
		s->reload = RELOAD_STOP;
		review_offer(s, js);
		if (s->reload_restarts != 0)
			stop_for_restart(js);
		break;
	case RELOAD_STOP:
		s->reload = RELOAD_ENABLE;
		if (s->reload_restarts != 0)
			start_again(s, js);
		else if (s->refused[0] == '\0' && s->next.jetstream && !js->wanted)
			enable_js(s, js);
		break;
	case RELOAD_ENABLE:
		s->reload = RELOAD_HUBS;
		decide(s);
		disable_js(s, js);
		tell_verdict(js, s->options.generation, true);
		tell_verdict(raft, s->options.generation, true);
		tell_verdict(&s->children[SUPERVISE_KEEPER], s->options.generation, true);
		tell_verdict(&s->children[SUPERVISE_LOOKUP], s->options.generation, true);
		keeper_follow(s);
		break;
	case RELOAD_HUBS:
		s->reload = (s->reload_restarts & ROLE_RAFT) != 0 && raft->wanted ? RELOAD_RAFT_STOP : RELOAD_RAFT_START;
		if (s->reload == RELOAD_RAFT_STOP)
			stop_for_restart(raft);
		break;
	case RELOAD_RAFT_STOP:
		s->reload = RELOAD_RAFT_START;
		start_again(s, raft);
		break;
	case RELOAD_RAFT_START:
		s->reload = RELOAD_FRONT;
		disable_js(s, js);
		tell_verdict(&s->children[SUPERVISE_FRONT], s->options.generation, true);
		break;
	case RELOAD_FRONT:
		end(s, s->refused);
		break;
	case RELOAD_FILES:
	case RELOAD_IDLE:
		break;
	}
}

static void
advance(struct supervise *s)
{
	while (s->reload != RELOAD_IDLE && s->reload != RELOAD_FILES) {
		for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
			if (s->children[i].awaited)
				return;
		next_step(s);
	}
}

/* ---- what the children do ---- */

static bool
is_undecided(const struct supervise *s)
{
	return (s->reload == RELOAD_PLAN || s->reload == RELOAD_OFFER || s->reload == RELOAD_STOP || s->reload == RELOAD_ENABLE);
}

static bool
is_being_enabled(const struct supervise *s, const struct supervised *sd)
{
	return (s->reload == RELOAD_ENABLE && sd->child.role == ROLE_JS);
}

void
reload_answered(struct supervise *s, struct supervised *sd, uint32_t generation, struct str why)
{
	if (!is_undecided(s) || !sd->offered || generation != s->next.generation)
		return;
	if (why.n > 0 && s->reload_restarts == 0) /* else natsd-js has them, and this program's predecessor has agreed */
		refuse(s, "", why);
	sd->awaited = false;
	advance(s);
}

void
reload_impact(struct supervise *s, const struct ctl_impact *m)
{
	if (s->impact == NULL)
		return;
	s->impact->counts[m->kind] += m->count;
	if (m->name.n > 0)
		(void)buf_addf(&s->impact->streams, STR_FMT "%c", STR_ARG(m->name), '\0');
}

void
reload_used(struct supervise *s, struct supervised *sd, uint32_t generation)
{
	if (is_undecided(s) || generation != s->options.generation)
		return;
	sd->awaited = false;
	advance(s);
}

void
reload_spawned(struct supervise *s, struct supervised *sd)
{
	if (is_undecided(s) && s->reload != RELOAD_PLAN && !is_being_enabled(s, sd))
		offer(s, sd);
}

void
reload_ready(struct supervise *s, struct supervised *sd)
{
	if (!is_being_enabled(s, sd) && !(s->reload == RELOAD_RAFT_START && sd->child.role == ROLE_RAFT))
		return;
	sd->awaited = false;
	advance(s);
}

void
reload_lost(struct supervise *s, struct supervised *sd)
{
	if (is_being_enabled(s, sd))
		refuse(s, "Can't start JetStream: ", str_of(sd->child.why));
	sd->offered = sd->awaited = false;
	advance(s);
}

/* ---- the begin ---- */

static unsigned
missing_programs(const struct supervise *s)
{
	unsigned roles = (s->next.jetstream ? ROLE_JS : 0) | (keeper_wanted(&s->next) ? ROLE_KEEPER : 0) |
	    (lookup_may_run(&s->next) ? ROLE_LOOKUP : 0);

	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].program.fd != -1)
			roles &= ~(unsigned)s->children[i].child.role;
	return (roles);
}

static void
open_files(void *ctx)
{
	struct supervise *s = ctx;
	struct reload_files *f = &s->files;

	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		enum role role = s->children[i].child.role;

		if ((f->missing & role) == 0 ||
		    program_open(role, s->own.path, &f->programs[i], &f->why) == 0)
			continue;
		if (role == ROLE_JS)
			err_wrap(&f->why, "Can't start JetStream");
		return;
	}
	if (lookup_read_roots(&s->next, &f->roots, &f->why) != 0)
		return;
	keeper_open_ocsp(&s->keeper, &s->next, &f->ocsp);
	f->why.text[0] = '\0';
}

/* An upgrade may have opened a program meanwhile. */
static void
take_programs(struct supervise *s)
{
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		const struct program *opened = &s->files.programs[i];

		if (opened->fd != -1 && s->children[i].program.fd == -1)
			s->children[i].program = *opened;
		else if (opened->fd != -1)
			close(opened->fd);
	}
}

static int
use_files(struct supervise *s, struct err *e)
{
	take_programs(s);
	if (e->text[0] != '\0' || lookup_prepare(s, &s->next, s->files.roots, e) != 0)
		return (-1);
	return (s->stopping ? err_set(e, "the server is shutting down") : keeper_prepare(s, &s->next, e));
}

static void
on_files_opened(void *ctx)
{
	struct supervise *s = ctx;
	struct err why = s->files.why;

	if (use_files(s, &why) != 0) {
		keeper_drop_ocsp(&s->files.ocsp, &s->keeper.ocsp);
		options_free(&s->next);
		end(s, why.text);
		return;
	}
	s->files.await_front = true;
	reload_resume(s);
}

void
reload_resume(struct supervise *s)
{
	if (!s->files.await_front || restart_holds_front(s))
		return;
	s->files.await_front = false;
	s->reload = RELOAD_OFFER;
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		offer(s, &s->children[i]);
	advance(s);
}

static int
begin(struct supervise *s, enum reload_step step, const struct options *next, void (*done)(void *, const char *), void *ctx,
    struct err *e)
{
	if (s->reload != RELOAD_IDLE)
		return (err_set(e, "another reload is under way"));
	if (options_copy(&s->next, next, e) != 0)
		return (-1);
	s->reload = step;
	s->refused[0] = s->reload_setback.text[0] = '\0';
	s->reload_done = done;
	s->reload_ctx = ctx;
	return (0);
}

int
supervise_plan(struct supervise *s, const struct options *next, struct impact *impact,
    void (*done)(void *ctx, const char *why), void *ctx, struct err *e)
{
	if (begin(s, RELOAD_PLAN, next, done, ctx, e) != 0)
		return (-1);
	s->next.is_plan = s->next.plan_counts_memory = true;
	s->impact = impact;
	offer(s, &s->children[SUPERVISE_FRONT]);
	offer(s, &s->children[SUPERVISE_JS]);
	advance(s);
	return (0);
}

int
supervise_reload(struct supervise *s, const struct options *next,
    void (*done)(void *ctx, const char *why), void *ctx, struct err *e)
{
	if (begin(s, RELOAD_FILES, next, done, ctx, e) != 0)
		return (-1);
	s->files = (struct reload_files){ .missing = missing_programs(s), .ocsp = s->keeper.ocsp };
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		s->files.programs[i].fd = -1;
	chore_start(s->setup.chores, &s->files.chore, open_files, on_files_opened, s);
	return (0);
}

const char *
supervise_reload_setback(const struct supervise *s)
{
	return (s->reload_setback.text);
}

void
supervise_reloaded(struct supervise *s, uint64_t token, const char *why)
{
	struct supervised *front = &s->children[SUPERVISE_FRONT];
	struct ctl_reloaded m = { .token = token, .why = str_of(why) };
	struct err e;

	if (front->child.ctl == NULL)
		return; /* who asked is gone with it */
	if (ctl_send_reloaded(front->child.ctl, &m, &e) != 0)
		child_kill_after(&front->child, &e);
	supervise_flush(front);
}
