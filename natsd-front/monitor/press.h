/*
 * press - makes pages, one after the other, for whoever asks: the monitoring port, and requests on the
 * system account.  A page's facts are gathered and written under one mutex.
 */
#ifndef FRONT_PRESS_H
#define FRONT_PRESS_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "natsd-front/monitor/facts.h"
#include "natsd-front/monitor/page/page.h"

struct conn;
struct press;

/* press_new - both outlive it.  NULL: no memory. */
struct press *press_new(struct shared *, struct status *);
void press_free(struct press *); /* NULL is fine */

/* press_count - one more request of the monitoring port for this page. */
void press_count(struct press *, enum facts_page);

/* press_make - gathers what the page needs and appends it to `out`.  0; -1: the reason.  Any thread
 * that may wait FACTS_PATIENCE_MS for workers and as long for the supervisor. */
int press_make(struct press *, struct page_call *, struct buf *out, struct err *);

/* press_order - snapshot_order, in turn with the pages. */
int press_order(struct press *, uint64_t cid, int (*fn)(struct conn *));

/* press_task - likewise a task of snapshot.h. */
int press_task(struct press *, snapshot_task_fn *, struct account *, struct str text, int timeout_ms);

/* What it is made of, for who reports something else than a page. */
const struct facts_source *press_source(const struct press *);

#endif
