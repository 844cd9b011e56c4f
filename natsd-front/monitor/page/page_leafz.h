/*
 * page_leafz - leaf nodes on other pages than /leafz.  The facts need SNAPSHOT_LEAFS.
 */
#ifndef FRONT_MONITOR_PAGE_LEAFZ_H
#define FRONT_MONITOR_PAGE_LEAFZ_H

#include "natsd-front/monitor/page/metrics.h"
#include "natsd-front/monitor/page/page.h"

void page_leaf_metrics(struct metrics *, const struct facts *);
void page_leaf_varz(struct json_out *, const struct options *); /* members of "leaf" */

/* page_leaf_check_remotes - 0; -1: an enabled one is not connected. */
int page_leaf_check_remotes(const struct facts *, struct err *);

#endif
