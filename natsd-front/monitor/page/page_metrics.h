/*
 * page_metrics - parts of /metrics that are made of facts directly.
 */
#ifndef FRONT_PAGE_METRICS_H
#define FRONT_PAGE_METRICS_H

#include "natsd-front/monitor/page/metrics.h"
#include "natsd-front/monitor/page/page.h"

/* page_metrics_connz - of all open connections together and, when asked, of each.  0; -1: no memory. */
int page_metrics_connz(struct metrics *, const struct page_metrics *, const struct facts *);

/* page_metrics_accountz - the state and the limits of each account. */
void page_metrics_accountz(struct metrics *, const struct facts *);

/* page_metrics_jsz - of JetStream, as far as natsd-js was asked. */
void page_metrics_jsz(struct metrics *, const struct facts *);

/* page_metrics_natsd - what only natsd has. */
void page_metrics_natsd(struct metrics *, const struct facts *);

/* page_metrics_problems - the findings of a survey, and what is held up. */
void page_metrics_problems(struct metrics *, const struct facts *);

#endif
