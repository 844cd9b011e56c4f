/*
 * errands - the checkpoint's thread, which runs errands one after the other.  All calls are the owner's.
 */
#ifndef NATSD_JS_STORE_CORE_ERRANDS_H
#define NATSD_JS_STORE_CORE_ERRANDS_H

#include "natsd-js/store/core/owner.h"

struct errands;

/* errands_new - NULL: no memory.  errands_start - starts the thread, which rings the bell when it has run all.
 * errands_free - waits for the errand in work, and ends all without a store.  NULL is fine. */
struct errands *errands_new(void);
int errands_start(struct errands *, const struct doorbell *, struct err *);
void errands_free(struct errands *);

/*
 * errands_hold - adds the errand to those that are not sent yet, as the first or the last.  errands_held - the first.
 * errands_send - hands them to the thread.  All earlier ones must have landed.
 * errands_run - if there is no thread, runs them now; within a turn, for one slice.
 * errands_land - ends those that have run.  true: none is left.
 */
void errands_hold(struct errands *, struct errand *, bool last);
struct errand *errands_held(const struct errands *);
void errands_send(struct errands *);
void errands_run(struct errands *);
bool errands_land(struct errands *, struct store *);

#endif
