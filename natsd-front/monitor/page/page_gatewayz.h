/*
 * page_gatewayz - the sections on gateways in other monitoring pages.  The struct facts must
 * include the workers' snapshots (facts_needs.workers).
 */
#ifndef FRONT_PAGE_GATEWAYZ_H
#define FRONT_PAGE_GATEWAYZ_H

#include "natsd-front/monitor/page/metrics.h"
#include "natsd-front/monitor/page/page.h"

/* Writes the key "gateway" of /varz. */
void page_gateways_varz(struct json_out *, const struct facts *);
/* Writes the key "gateways" of STATSZ, if there are any. */
void page_gateways_statsz(struct json_out *, const struct facts *);
/* Writes the gateways' states and reply counters into the object "natsd", if there are any. */
void page_gateways_states(struct json_out *, const struct facts *);
void page_gateways_metrics(struct metrics *, const struct facts *);

#endif
