/* stream_api - the requests that read and remove messages of a stream. */
#ifndef FRONT_MQTT_CORE_STREAM_API_H
#define FRONT_MQTT_CORE_STREAM_API_H

#include "natsd-front/mqtt/core/request.h"

void mqtt_get_last(struct mqtt_tenant *, const char *stream, struct str prefix, struct str subject,
    const struct mqtt_call *);
void mqtt_get_next(struct mqtt_tenant *, const char *stream, const char *filter, uint64_t from_seq,
    const struct mqtt_call *);
void mqtt_purge(struct mqtt_tenant *, const char *stream, struct str filter, const struct mqtt_call *);
void mqtt_delete(struct mqtt_tenant *, const char *stream, uint64_t seq, const struct mqtt_call *);

#endif
