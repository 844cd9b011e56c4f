#include "config.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/message/account_table.h"
#include "common/message/frame_list.h"
#include "common/base/log.h"
#include "common/disk/disk.h"
#include "common/options/access.h"
#include "natsd-supervisor/children/supervise_priv.h"
#include "natsd-supervisor/platform/usage.h"

#ifdef NATSD_SANITIZED
#define REPORTS_TO_STDERR true /* the sanitizers' reports are looked for there */
#else
#define REPORTS_TO_STDERR false
#endif
#define HOPELESS_LIVES 5u     /* in a row, at the start: it will not come up */
#define STARTING_SILENT 6     /* times the policy's silence: a recovery is no hang */
#define RING_BESIDE_PAYLOAD (64u << 10) /* names and heads of a message of max_payload */

static void start_waiting(struct supervise *);

void
supervise_tell_front(struct supervise *s, const struct supervised *about)
{
	handover_peer(&s->children[SUPERVISE_FRONT], about);
	if (about->child.role == ROLE_JS) /* natsd-raft does not lead for long without it */
		handover_peer(&s->children[SUPERVISE_RAFT], about);
	if (about->child.role == ROLE_RAFT) /* natsd-js waits for it before a restart */
		handover_peer(&s->children[SUPERVISE_JS], about);
}

/* js and raft need to know of the front's lives: its rings belong to them. */
void
supervise_tell_hubs(struct supervise *s)
{
	const struct supervised *front = &s->children[SUPERVISE_FRONT];

	handover_peer(&s->children[SUPERVISE_JS], front);
	handover_peer(&s->children[SUPERVISE_RAFT], front);
}

static void
on_readable(evutil_socket_t fd, short what, void *arg)
{
	struct supervised *sd = arg;
	struct ctl_msg m;
	struct err e;
	int rc;

	(void)fd;
	(void)what;
	while (sd->child.ctl != NULL && (rc = ctl_recv(sd->child.ctl, &m, &e)) != 0) {
		if (rc == 1) {
			if (supervise_said(sd->owner, sd, &m) != 0) {
				rc = -1;
				err_set(&e, "a %s that makes no sense", ctl_name(m.type));
			}
			ctl_msg_close(&m);
		}
		if (rc < 0) {
			/* Gone, or not to be trusted any more; its death follows. */
			log_debug("%s: %s", role_program(sd->child.role), e.text);
			event_del(sd->readable);
			if (sd->child.state != CHILD_STOPPING)
				child_kill(&sd->child, "");
			return;
		}
	}
	supervise_flush(sd);
}

static void
on_writable(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	supervise_flush(arg);
}

void
supervise_flush(struct supervised *sd)
{
	struct err e;

	if (sd->child.ctl == NULL || ctl_flush(sd->child.ctl, &e) != 0)
		return; /* a broken socket shows on the reading side */
	if (sd->child.role == ROLE_FRONT && parcel_give(&sd->owner->parcel, sd->child.ctl, &e) != 0)
		child_kill_after(&sd->child, &e);
	if (ctl_is_crowded(sd->child.ctl) && sd->uncrowded != NULL)
		event_add(sd->uncrowded, &(struct timeval){ .tv_usec = CTL_CROWDED_MS * 1000L });
	else if (ctl_wants_write(sd->child.ctl) && sd->writable != NULL)
		event_add(sd->writable, NULL);
}

/* ---- lives ---- */

static void
drop_events(struct supervised *sd)
{
	if (sd->readable != NULL)
		event_free(sd->readable);
	if (sd->writable != NULL)
		event_free(sd->writable);
	if (sd->uncrowded != NULL)
		event_free(sd->uncrowded);
	sd->readable = sd->writable = sd->uncrowded = NULL;
}

static int
make_events(struct supervise *s, struct supervised *sd, struct err *e)
{
	int fd = ctl_fd(sd->child.ctl);

	sd->readable = event_new(s->setup.base, fd, EV_READ | EV_PERSIST, on_readable, sd);
	sd->writable = event_new(s->setup.base, fd, EV_WRITE, on_writable, sd);
	sd->uncrowded = evtimer_new(s->setup.base, on_writable, sd);
	if (sd->readable == NULL || sd->writable == NULL || sd->uncrowded == NULL || event_add(sd->readable, NULL) != 0)
		return (err_set(e, "no memory"));
	return (0);
}

int
supervise_spawn(struct supervise *s, struct child *c, const struct program *p, struct err *e)
{
	char *const *wrapper = c->role == ROLE_FRONT ? s->setup.front_wrapper : c->role == ROLE_JS ? s->setup.js_wrapper : NULL;
	bool own_stderr = REPORTS_TO_STDERR || wrapper != NULL;
	struct last_words *words = &c->words;
	int log_fd, err_fd = -1;

	*words = (struct last_words){ .fatal = false };
	if ((log_fd = logserver_child(s->setup.log, words, e)) == -1)
		return (-1);
	if (!own_stderr && (err_fd = logserver_stderr(s->setup.log, words, e)) == -1) {
		close(log_fd);
		return (-1);
	}
	return (child_spawn(c, p, log_fd, err_fd, wrapper, e));
}

/* A disk that keeps a program from starting is reported once, not at each retry. */
static void
report_death(struct supervised *sd, unsigned life)
{
	if (!sd->awaits_disk || !sd->disk_reported)
		log_error("%s, life %u: %s", role_program(sd->child.role), life, sd->child.why);
	sd->disk_reported = sd->awaits_disk;
}

static int
spawn(struct supervise *s, struct supervised *sd, struct err *e)
{
	if (supervise_spawn(s, &sd->child, &sd->program, e) != 0)
		return (-1);
	sd->child.words.quiet = sd->disk_reported;
	sd->owed_counts = 0;
	if (make_events(s, sd, e) != 0 || handover(s, sd, e) != 0)
		return (-1);
	reload_spawned(s, sd);
	supervise_flush(sd);
	return (0);
}

/* The rings of a dead front are read to their end by js and raft; the next front has its own. */
static void
retire_rings_of_front(struct supervise *s)
{
	static const unsigned hubs[] = { SUPERVISE_JS, SUPERVISE_RAFT };
	struct err e;

	for (unsigned i = 0; i < 2; i++) {
		struct supervised *hub = &s->children[hubs[i]];

		if (hub->wanted && rings_retire(s->rings, hub->child.role, s->ring_life, &e) != 0)
			fatal("%s", e.text);
	}
	s->ring_life++;
}

static void
give_renewed_rings_of_front(struct supervise *s)
{
	handover_rings(s, &s->children[SUPERVISE_JS], ROLE_FRONT);
	handover_rings(s, &s->children[SUPERVISE_RAFT], ROLE_FRONT);
}

/* At the start only: who has been up is tried again for ever, the others go on meanwhile. */
static void
give_up_hopeless(struct supervise *s, const struct supervised *sd)
{
	if (sd->awaits_disk)
		supervise_check_ready(s);
	else if (!s->ready && !sd->was_up && sd->child.useless >= HOPELESS_LIVES)
		s->setup.on_hopeless(s->setup.ctx, role_program(sd->child.role), sd->child.why);
}

/* A reload or a restart may be waiting for the process that is gone. */
static void
tell_lost(struct supervise *s, struct supervised *sd)
{
	reload_lost(s, sd);
	if (!has_rings(sd) && sd->child.state == CHILD_GONE) { /* it needs another sandbox */
		supervise_start_soon(s, sd);		       /* not during a shutdown */
		sd->child.wait_until = mono_add_ms(sd->child.started, child_policy.step_ms);
	}
	restart_lost(s, sd);
}

static void
not_started(struct supervise *s, struct supervised *sd, const char *why)
{
	child_not_started(&sd->child, why);
	report_death(sd, sd->child.life + 1);
	sd->crashed |= sd->awaits_disk;
	if (sd->awaits_disk)
		supervise_tell_front(s, sd);
	give_up_hopeless(s, sd);
	tell_lost(s, sd);
}

static void
start_child(struct supervise *s, struct supervised *sd)
{
	bool next_front = sd->child.role == ROLE_FRONT && sd->child.life > 0 && s->parcel.state == PARCEL_NONE;
	struct err e;

	if (next_front)
		retire_rings_of_front(s);
	if (spawn(s, sd, &e) == 0) {
		sd->probe = 0;
		if (next_front) {
			give_renewed_rings_of_front(s);
			supervise_tell_hubs(s);
		}
		/* During a restart the front goes on filling the rings as if nothing happened. */
		if (sd != s->restart.target || s->restart.step != RESTART_START)
			supervise_tell_front(s, sd);
		return;
	}
	if (sd->child.pid != 0) {
		child_kill_after(&sd->child, &e);
		return; /* buried, told and tried again like any other death */
	}
	not_started(s, sd, e.text);
}

/* A failing disk has refused its directories so far. */
static bool
lacks_store(const struct supervise *s, const struct supervised *sd)
{
	return (sd->child.role != ROLE_FRONT && has_rings(sd) && s->setup.storage != NULL &&
	    s->setup.storage->postponed);
}

static void
open_store(void *ctx)
{
	struct store_opening *o = &((struct supervise *)ctx)->store;

	if (storage_complete(&o->storage, &o->why) == 0)
		o->why.text[0] = '\0';
}

static void
on_store_opened(void *ctx)
{
	struct supervise *s = ctx;
	const struct err *why = &s->store.why;

	if (why->text[0] == '\0')
		storage_take_dirs(s->setup.storage, &s->store.storage);
	for (unsigned i = 0; i < SUPERVISE_CHILDREN && why->text[0] != '\0' && !s->stopping; i++) {
		struct supervised *sd = &s->children[i];

		if (!sd->wanted || sd->child.state != CHILD_WAITING || !lacks_store(s, sd))
			continue;
		sd->awaits_disk = disk_is_at_fault(why);
		not_started(s, sd, why->text);
	}
	start_waiting(s);
}

static void
start_or_open_store(struct supervise *s, struct supervised *sd)
{
	if (!lacks_store(s, sd)) {
		start_child(s, sd);
	} else if (!s->store.chore.busy) {
		s->store.storage = *s->setup.storage;
		chore_start(s->setup.chores, &s->store.chore, open_store, on_store_opened, s);
	}
}

/* Starts who has waited long enough, and comes again for who has not. */
static void
start_waiting(struct supervise *s)
{
	struct mono now = mono_now(), next = { .ns = INT64_MAX };
	struct timeval tv;
	int64_t us;

	if (s->stopping)
		return;
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		struct supervised *sd = &s->children[i];

		if (!sd->wanted || sd->child.state != CHILD_WAITING)
			continue;
		if (!mono_before(now, sd->child.wait_until))
			start_or_open_store(s, sd);
		if (lacks_store(s, sd) && s->store.chore.busy)
			continue;
		if (sd->child.state == CHILD_WAITING && mono_before(sd->child.wait_until, next))
			next = sd->child.wait_until;
	}
	if (next.ns == INT64_MAX)
		return;
	us = mono_diff_ns(next, now) / NS_PER_US + 1;
	tv = (struct timeval){ .tv_sec = us / 1000000, .tv_usec = us % 1000000 };
	event_add(s->wake, &tv);
}

static void
on_wake(evutil_socket_t fd, short what, void *arg)
{
	(void)fd;
	(void)what;
	start_waiting(arg);
}

void
supervise_start_soon(struct supervise *s, struct supervised *sd)
{
	sd->child.state = CHILD_WAITING;
	sd->child.wait_until = mono_now();
	sd->child.useless = 0;
	event_active(s->wake, EV_TIMEOUT, 0);
}

/* By a signal that says the program was wrong, or because it hung: not by our kill or an operator's. */
static bool
died_by_fault(const struct supervised *sd, int status)
{
	if (sd->child.killed_for[0] != '\0')
		return (true);
	if (!WIFSIGNALED(status))
		return (false);
	switch (WTERMSIG(status)) {
	case SIGSEGV:
	case SIGBUS:
	case SIGABRT:
	case SIGILL:
	case SIGFPE:
	case SIGSYS:
		return (true);
	default:
		return (false);
	}
}

/* After an accusation: all rings of this one are made anew, its peers get their ends. */
static void
renew_rings_of(struct supervise *s, struct supervised *sd)
{
	struct err e;

	sd->child.replaced_rings = false;
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		struct supervised *peer = &s->children[i];

		if (peer == sd || !peer->wanted || !has_rings(peer))
			continue;
		if (rings_renew(s->rings, sd->child.role, peer->child.role, &e) != 0)
			fatal("%s", e.text);
		handover_rings(s, peer, sd->child.role);
	}
}

/* What it still said before it died; there is nobody left to kill for it. */
static void
last_words(struct supervise *s, struct supervised *sd)
{
	struct ctl_msg m;
	struct err e;
	int rc = 0;

	sd->child.pid = 0;
	while (rc == 0 && ctl_recv(sd->child.ctl, &m, &e) == 1) {
		if (m.type != CTL_READY)
			rc = supervise_said(s, sd, &m);
		ctl_msg_close(&m);
	}
}

/* Memory streams outlive natsd-js, so its death does not free the memory for whose lack it is killed. */
static void
give_up_memory_streams(struct supervise *s, struct supervised *sd, int status)
{
	bool starved = sd->child.role == ROLE_JS && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL &&
	    !sd->child.after_fault && s->setup.storage != NULL && storage_fills_memory(s->setup.storage) &&
	    mono_diff_ns(mono_now(), sd->child.started) < child_policy.useful_after_ms * NS_PER_MS;
	struct err e;

	sd->starved_lives = starved ? sd->starved_lives + 1 : 0;
	if (sd->starved_lives < HOPELESS_LIVES)
		return;
	if (volatile_renew(&s->setup.storage->memory, &e) != 0) {
		log_error("The memory streams cannot be given up: %s", e.text);
		return;
	}
	log_error("All memory streams are given up: natsd-js is killed again and again, probably for lack of memory; "
	    "lower max_memory_store");
	*s->setup.gave_up_memory_streams = true;
	sd->starved_lives = 0;
	sd->child.wait_until = mono_now();
}

static void
bury(struct supervise *s, struct supervised *sd, int status)
{
	bool restarts_itself = sd->child.role == ROLE_JS && sd->child.state == CHILD_UP && status == 0 &&
	    !sd->child.replaced_rings;
	bool asked = sd->child.state == CHILD_STOPPING || s->stopping || restarts_itself ||
	    (sd->child.role == ROLE_LOOKUP && status == 0); /* it makes way for a new process */

	drop_events(sd);
	last_words(s, sd);
	logserver_bury(s->setup.log, &sd->child.words);
	if (has_rings(sd) && rings_answered(s->rings, sd->child.role))
		sd->child.useful++;
	sd->child.after_fault = died_by_fault(sd, status);
	child_buried(&sd->child, status, asked);
	tell_lost(s, sd);
	if (s->stopping)
		stop_tell_end(s, sd);
	if (restarts_itself && sd->wanted && !s->stopping)
		supervise_start_soon(s, sd);
	if (asked || !sd->wanted) {
		if (sd->child.after_fault && sd->child.killed_for[0] == '\0') /* it has crashed while it stopped */
			report_death(sd, sd->child.life);
		if (sd->child.role == ROLE_FRONT && s->lame && !s->stopping) /* lame duck mode began during its restart */
			s->setup.on_lame_done(s->setup.ctx);
		else
			stop_next(s);
		return;
	}
	sd->crashed = true;
	sd->awaits_disk = WIFEXITED(status) && WEXITSTATUS(status) == CTL_EXIT_DISK;
	report_death(sd, sd->child.life);
	if (sd->child.role == ROLE_JS && !sd->was_up && sd->child.words.fatal && !sd->awaits_disk)
		sd->child.useless = HOPELESS_LIVES; /* its store will not open next time either */
	give_up_hopeless(s, sd);
	give_up_memory_streams(s, sd, status);
	if (sd->child.role == ROLE_FRONT) {
		supervise_tell_hubs(s);
		if (s->lame) {
			s->setup.on_lame_done(s->setup.ctx); /* its clients went with it */
			return;
		}
		start_waiting(s);
		return;
	}
	if (sd->child.replaced_rings)
		renew_rings_of(s, sd);
	else if (has_rings(sd))
		rings_death(s->rings, sd->child.role, died_by_fault(sd, status));
	start_waiting(s);
	supervise_tell_front(s, sd); /* WAITING ends the waits for it, so a successor that starts at once comes first */
}

void
supervise_reap(struct supervise *s)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		if (pid == s->restart.trial.pid)
			restart_trial_exited(s, status);
		for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
			if (s->children[i].child.pid == pid)
				bury(s, &s->children[i], status);
	}
}

/* ---- the watchdog ---- */

/* The answer says that every thread has turned since. */
void
supervise_ping(struct supervise *s, struct supervised *sd)
{
	struct ctl_ping m = { .number = ++s->pings };
	struct err e;

	sd->child.ping = m.number;
	if (ctl_send_ping(sd->child.ctl, &m, &e) != 0)
		log_debug("%s: %s", role_program(sd->child.role), e.text);
	supervise_flush(sd);
}

/* A silent process hangs if it is blocked, or has had enough processor time to answer.  One that only
 * waits for a processor is left alone: its successor would wait as well. */
static bool
hangs(const struct child *c, unsigned patience)
{
	return (c->blocked >= patience ||
	    usage_cpu_ns(c->pid) - c->silent_cpu_ns >= (uint64_t)(child_policy.enough_ms * NS_PER_MS));
}

/* Once a tick.  Answers that came while we did not run ourselves are read before the next one. */
static void
watch(struct supervise *s, struct supervised *sd)
{
	unsigned most = (unsigned)(child_policy.silent_ms / child_policy.ping_ms);
	struct child *c = &sd->child;

	if (c->pid == 0 || (c->role == ROLE_FRONT && c->state == CHILD_STOPPING)) /* its restart has a deadline */
		return;
	if (c->killed_for[0] != '\0') /* it cannot die while it waits for a hanging disk */
		return;
	if (c->state == CHILD_STARTING)
		most *= STARTING_SILENT;
	if (++c->silent == 2)
		c->silent_cpu_ns = usage_cpu_ns(c->pid);
	c->blocked = c->silent < 2 || usage_is_runnable(c->pid) ? 0 : c->blocked + 1;
	if (c->silent > most && hangs(c, most)) {
		log_error("%s does not answer and is killed", role_program(c->role));
		child_kill(c, "silent beyond the watchdog");
		return;
	}
	if (c->state == CHILD_UP)
		supervise_ping(s, sd);
}

static void
on_tick(evutil_socket_t fd, short what, void *arg)
{
	struct supervise *s = arg;

	(void)fd;
	(void)what;
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].wanted && !s->stopping)
			watch(s, &s->children[i]);
	usage_answer(s);
}

/* ---- the begin ---- */

/* A message stands in the ring as a whole until it is answered, so the ring holds the largest one. */
static uint32_t
ring_bytes(const struct options *o)
{
	uint64_t bytes = (uint64_t)o->ring_bytes, payload = FRAME_PAYLOAD_MAX;

	if (o->max_payload >= 0 && (uint64_t)o->max_payload < payload)
		payload = (uint64_t)o->max_payload;
	while (bytes < payload + RING_BESIDE_PAYLOAD)
		bytes *= 2;
	return ((uint32_t)bytes);
}

/* Before any child starts, so that natsd-js need not wait for the front to learn the numbers. */
static int
number_accounts(struct supervise *s, struct err *e)
{
	struct account_table *table = account_table_attach(s->accounts, true, e);
	const struct access *a = s->options.access;
	int rc = table == NULL ? -1 : 0;

	for (size_t i = 1; i < a->naccounts && rc == 0; i++)
		if (i != a->system_account && account_table_add(table, a->accounts[i].name, e) == 0)
			rc = -1;
	account_table_detach(table);
	return (rc);
}

static int
make_shared(struct supervise *s, struct err *e)
{
	unsigned roles = ROLE_FRONT;

	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++)
		if (s->children[i].wanted && has_rings(&s->children[i]))
			roles |= (unsigned)s->children[i].child.role;
	s->rings = rings_new(s->setup.front_threads, roles, ring_bytes(&s->options), e);
	if (s->rings == NULL || (s->accounts = account_table_make(e)) == -1)
		return (-1);
	if (keeper_parts_make(s, e) != 0)
		return (-1);
	return (number_accounts(s, e));
}

static int
make_timers(struct supervise *s, struct err *e)
{
	struct timeval every = { .tv_sec = child_policy.ping_ms / 1000 };

	s->tick = event_new(s->setup.base, -1, EV_PERSIST, on_tick, s);
	s->wake = evtimer_new(s->setup.base, on_wake, s);
	s->deadline = evtimer_new(s->setup.base, stop_overdue, s);
	s->restart_deadline = evtimer_new(s->setup.base, restart_overdue, s);
	if (s->tick == NULL || s->wake == NULL || s->deadline == NULL || s->restart_deadline == NULL ||
	    event_add(s->tick, &every) != 0)
		return (err_set(e, "timers: no memory"));
	return (0);
}

struct supervise *
supervise_new(const struct supervise_setup *setup, struct err *e)
{
	static const enum role roles[SUPERVISE_CHILDREN] = { ROLE_FRONT, ROLE_JS, ROLE_RAFT,
		ROLE_KEEPER, ROLE_LOOKUP };
	struct supervise *s = calloc(1, sizeof(*s));

	if (s == NULL || options_copy(&s->options, setup->options, e) != 0) {
		free(s);
		return (NULL);
	}
	s->setup = *setup;
	s->setup.options = NULL; /* ours is the copy */
	s->keeper.jwt_dir = s->keeper.ocsp.peers.fd = s->keeper.ocsp.staples.fd = s->keeper.updates = -1;
	s->lookup = (struct lookup_parts){ .roots = -1, .key_channel = { -1, -1 } };
	dialler_init(&s->dialler);
	s->accounts = s->own.fd = -1;
	s->ring_life = 1;
	s->usage_asked = mono_now();
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		s->children[i].owner = s;
		s->children[i].program.fd = s->children[i].spare.fd = -1;
		s->children[i].child.role = roles[i];
		s->children[i].child.state = CHILD_WAITING;
		s->children[i].wanted = roles[i] == ROLE_FRONT || setup->selftest ||
		    (setup->dev_roles && has_rings(&s->children[i])) ||
		    (roles[i] == ROLE_JS && s->options.jetstream) ||
		    (roles[i] == ROLE_RAFT && s->options.js_cluster_size > 0);
	}
	s->children[SUPERVISE_KEEPER].wanted |= keeper_wanted(&s->options);
	if (make_shared(s, e) != 0 || make_timers(s, e) != 0) {
		supervise_free(s);
		return (NULL);
	}
	return (s);
}

void
supervise_free(struct supervise *s)
{
	if (s == NULL)
		return;
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		drop_events(&s->children[i]);
		child_kill(&s->children[i].child, "the end");
		ctl_free(s->children[i].child.ctl);
		if (s->children[i].program.fd != -1)
			close(s->children[i].program.fd);
	}
	restart_free(s);
	if (s->tick != NULL)
		event_free(s->tick);
	if (s->wake != NULL)
		event_free(s->wake);
	if (s->deadline != NULL)
		event_free(s->deadline);
	if (s->restart_deadline != NULL)
		event_free(s->restart_deadline);
	rings_free(s->rings);
	if (s->accounts != -1)
		close(s->accounts);
	if (s->own.fd != -1)
		close(s->own.fd);
	keeper_parts_free(&s->keeper);
	lookup_parts_free(&s->lookup);
	buf_free(&s->creds.waiting);
	options_free(&s->options);
	options_free(&s->next);
	free(s);
}

/* Programs that a reload may start later are opened too, while they are of our release. */
int
supervise_start(struct supervise *s, struct err *e)
{
	int roots;

	if (program_open_own(&s->own, e) != 0)
		return (-1);
	program_started_as(s->setup.argv0, &s->own, s->started_as);
	memcpy(s->installation, s->own.path, sizeof(s->installation));
	for (unsigned i = 0; i < SUPERVISE_CHILDREN; i++) {
		struct supervised *sd = &s->children[i];

		if (program_open(sd->child.role, s->own.path, &sd->program, e) != 0 &&
		    (sd->wanted || (i == SUPERVISE_LOOKUP && lookup_may_run(&s->options))))
			return (-1);
		sd->installed = sd->program.id;
	}
	if (lookup_read_roots(&s->options, &roots, e) != 0 ||
	    lookup_prepare(s, &s->options, roots, e) != 0)
		return (-1);
	start_waiting(s);
	return (0);
}

const struct options *
supervise_options(const struct supervise *s)
{
	return (&s->options);
}
