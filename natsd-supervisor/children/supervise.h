/*
 * supervise - the other programs as one: started, handed what they need, watched, replaced, reloaded,
 * stopped (docs/internals/supervisor.md).
 *
 * One thread, in the supervisor's event loop.  Nothing here waits once that loop runs.
 */
#ifndef SUPERVISOR_SUPERVISE_H
#define SUPERVISOR_SUPERVISE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/message/ctl.h"
#include "common/options/options.h"
#include "natsd-supervisor/children/listen.h"
#include "natsd-supervisor/children/storage.h"
#include "natsd-supervisor/children/identity.h"
#include "natsd-supervisor/log/logserver.h"

struct chores;
struct event_base;
struct supervise;

struct supervise_setup {
	struct event_base *base;
	const struct options *options;	 /* copied */
	const struct identity *identity; /* borrowed */
	struct logserver *log;		 /* borrowed */
	struct chores *chores;		 /* borrowed; all must have ended before supervise_free */
	struct storage *storage;	 /* borrowed; open while natsd-js runs */
	const struct listener *listeners; /* [LISTENER_COUNT]; borrowed */
	int monitor_listener;		 /* borrowed; -1: none */
	const char *argv0;		 /* borrowed */
	const bool *reload_failed;	 /* borrowed; for monitoring */
	bool *gave_up_memory_streams;	 /* likewise; set here, and cleared by a reload */
	uint32_t front_threads;
	bool dev_roles;
	bool selftest; /* all programs run, and log the outcomes of their harmless probes */

	/* Test builds only (killpoint.h); NULL otherwise. */
	const char *kill_spec;	    /* "<role>: <place>@<n>", '*' behind it: in every life */
	char *const *front_wrapper; /* words before the front's program */
	char *const *js_wrapper;    /* the same for natsd-js */
	bool probe;		    /* have every role try what it must not, into the log */

	void (*on_ready)(void *ctx);	 /* once: all are up */
	void (*on_hopeless)(void *ctx, const char *program, const char *why); /* it never came up */
	void (*on_lame_begin)(void *ctx); /* no front will need the listeners again */
	void (*on_lame_done)(void *ctx); /* the last client of a lame duck is gone */
	void (*on_reload_ask)(void *ctx, uint64_t token); /* an operator asks by message */
	void (*on_stopped)(void *ctx);	 /* no child is left, after supervise_stop */
	void *ctx;
};

/* supervise_new - makes rings, bells and the account table.  NULL: the reason. */
struct supervise *supervise_new(const struct supervise_setup *, struct err *);
void supervise_free(struct supervise *); /* what is still running is killed */

/* supervise_start - the first life of every program.  0; -1: one cannot be executed. */
int supervise_start(struct supervise *, struct err *);

/* supervise_reap - after SIGCHLD: buries the dead, strangers too (as PID 1). */
void supervise_reap(struct supervise *);

/*
 * supervise_reload - offers the next options to every program; when all can use them they are
 * committed and everybody switches (js and raft before the front), else nothing changes.  done is
 * called once, later; why is empty when it was taken.  One at a time: -1 while another
 * one is under way.
 */
int supervise_reload(struct supervise *, const struct options *next,
    void (*done)(void *ctx, const char *why), void *ctx, struct err *);

/* supervise_reload_setback - why natsd-js did not start with a new key, which was committed all the same; or "". */
const char *supervise_reload_setback(const struct supervise *);

struct impact { /* of a plan, as the programs have counted it */
	uint64_t counts[IMPACT_KINDS];
	struct buf streams; /* at most CTL_IMPACT_NAMES_MAX names, each followed by a NUL */
};

/* supervise_plan - like supervise_reload, but only asks natsd-front and natsd-js, and always drops the options. */
int supervise_plan(struct supervise *, const struct options *next, struct impact *,
    void (*done)(void *ctx, const char *why), void *ctx, struct err *);

/* supervise_reloaded - to the front, which asked with that token; why empty: it was taken. */
void supervise_reloaded(struct supervise *, uint64_t token, const char *why);

/*
 * supervise_restart - replaces natsd-front, natsd-js or natsd-raft with the executable on disk; if that fails,
 * the previous one goes on.  One at a time.  0: done will be called once, with an empty why on
 * success, later, unless the server stops first.  -1: the reason; nothing has changed.
 */
int supervise_restart(struct supervise *, enum role, void (*done)(void *ctx, const char *why),
    void *ctx, struct err *);

/* supervise_reset_front - as for natsd-front, but it closes every connection, and its successor inherits nothing. */
int supervise_reset_front(struct supervise *, void (*done)(void *ctx, const char *why), void *ctx, struct err *);

/* supervise_upgrade - the same for every program.  If one of the executables does not fit this server,
 * none is replaced.  The front follows on its own, and only if that closes no established connection. */
int supervise_upgrade(struct supervise *, void (*done)(void *ctx, const char *why), void *ctx,
    struct err *);

/* supervise_front_outcome - after these three: what became of the front's connections; may add nothing. */
void supervise_front_outcome(const struct supervise *, struct buf *text);

/* supervise_front_was_stopped - the restart that has just ended passed its commit point, so a failure has an outcome too. */
bool supervise_front_was_stopped(const struct supervise *);

/* supervise_front_was_spared - the upgrade that has just ended left the front alone, for its connections. */
bool supervise_front_was_spared(const struct supervise *);

/* supervise_outdated - lists the running programs whose executable is not the one that the last
 * upgrade found installed. */
void supervise_outdated(const struct supervise *, struct buf *names);

/* supervise_installation - the path of the supervisor whose programs the last upgrade looked for. */
const char *supervise_installation(const struct supervise *);

void supervise_lame_duck(struct supervise *); /* waits for the end of a hand-over that has passed its commit point */
void supervise_stop(struct supervise *); /* the front last; who is slow is killed */

/* supervise_options - the committed ones. */
const struct options *supervise_options(const struct supervise *);

#endif
