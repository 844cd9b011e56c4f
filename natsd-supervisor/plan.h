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
	struct report report; /* its errors: the reload would fail, whatever the changes are */
	struct options next;
	bool had_jetstream; /* in the running options */
	bool is_loaded;
	struct changes changes;
	struct impact impact;
};

/* plan_begin - done is called later, and then plan_end has to be.  False: a reload is under way. */
bool plan_begin(struct plan *, struct server *, void (*done)(void *ctx), void *ctx);

/* plan_end - frees it, and lets reloads go on.  plan_free - only the first, also of a zeroed or unfinished plan. */
void plan_end(struct plan *);
void plan_free(struct plan *);

/* plan_status - the command's exit status.  plan_write - 0; -1: no memory. */
int plan_status(const struct plan *);
int plan_write(const struct plan *, bool json, struct buf *);

#endif
