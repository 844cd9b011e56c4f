/*
 * page_gatewayz - what other pages show of gateways.  The facts need the workers.
 */
#ifndef FRONT_PAGE_GATEWAYZ_H
#define FRONT_PAGE_GATEWAYZ_H

#include "natsd-front/monitor/page/metrics.h"
#include "natsd-front/monitor/page/page.h"

void page_gateways_varz(struct json_out *, const struct facts *);   /* the key "gateway" */
void page_gateways_statsz(struct json_out *, const struct facts *); /* "gateways", if any */
void page_gateways_states(struct json_out *, const struct facts *); /* likewise, below "natsd" */
void page_gateways_metrics(struct metrics *, const struct facts *);

#endif
