/*
 * plan - what a reload would do, found without changing anything.
 */
#ifndef SUPERVISOR_PLAN_H
#define SUPERVISOR_PLAN_H

#include <stdbool.h>

#include "natsd-supervisor/chore/chore.h"
#include "natsd-supervisor/children/supervise.h"
#include "natsd-supervisor/config/changes.h"
#include "natsd-supervisor/config/options_load.h"

struct server;

struct plan {
	struct server *server;
	void (*done)(void *ctx);
	void *ctx;
	struct chore chore;
	struct report report; /* any error in here means that the reload would fail */
	struct options next;
	bool had_jetstream; /* JetStream is enabled in the running server */
	bool is_loaded;
	struct changes changes;
	struct impact impact;
};

/* plan_begin - starts the plan and calls done() later; the caller must then call plan_end().
 * Returns false, and starts nothing, while a reload is under way. */
bool plan_begin(struct plan *, struct server *, void (*done)(void *ctx), void *ctx);

/* plan_end - frees the plan, and allows reloads again.
 * plan_free - only frees it; also accepts a zeroed or unfinished plan. */
void plan_end(struct plan *);
void plan_free(struct plan *);

/* plan_status - the exit status for the command that asked for the plan.
 * plan_write - appends the plan as text or JSON.  Returns 0, or -1 if out of memory. */
int plan_status(const struct plan *);
int plan_write(const struct plan *, bool json, struct buf *);

#endif
