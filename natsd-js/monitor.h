/*
 * monitor - JetStream's share of the monitoring pages.
 */
#ifndef NATSD_JS_MONITOR_H
#define NATSD_JS_MONITOR_H

#include "natsd-js/jetstream.h"

/* jetstream_report - one slice of the members that the query asks for, as hub_role.report. */
enum result jetstream_report(struct jetstream *, const struct frame_query *, struct json_out *, bool first);
void jetstream_report_free(struct jetstream *);

#endif
