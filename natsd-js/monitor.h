/* monitor - JetStream's part of the monitoring pages, which natsd-front asks for. */
#ifndef NATSD_JS_MONITOR_H
#define NATSD_JS_MONITOR_H

#include "common/json/json_out.h"
#include "common/message/frame.h"

struct jetstream;

/* jetstream_report - adds the members that enum frame_query_part lists to the open object. */
void jetstream_report(struct jetstream *, const struct frame_query *, struct json_out *);

#endif
