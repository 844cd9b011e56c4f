/*
 * page_leafz - leaf nodes on other pages than /leafz.  The facts need SNAPSHOT_LEAFS.
 */
#ifndef FRONT_MONITOR_PAGE_LEAFZ_H
#define FRONT_MONITOR_PAGE_LEAFZ_H

#include "natsd-front/monitor/page/metrics.h"
#include "natsd-front/monitor/page/page.h"

void page_leaf_metrics(struct metrics *, const struct facts *);
void page_leaf_varz(struct json_out *, const struct options *); /* members of "leaf" */

/* page_leaf_next_missing - describes the next enabled remote that is not connected.  The cursor
 * starts at 0.  False: there is no further one. */
bool page_leaf_next_missing(const struct facts *, uint32_t *cursor, struct err *);

#endif
