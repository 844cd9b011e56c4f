/* stream_api - the requests that read, replace and remove messages of a stream, and their replies. */
#ifndef FRONT_MQTT_CORE_STREAM_API_H
#define FRONT_MQTT_CORE_STREAM_API_H

#include "natsd-front/mqtt/core/request.h"

void mqtt_get_last(struct mqtt_tenant *, const char *stream, struct str prefix, struct str subject,
    const struct mqtt_call *);
void mqtt_get_next(struct mqtt_tenant *, const char *stream, const char *filter, uint64_t from_seq,
    const struct mqtt_call *);
void mqtt_purge(struct mqtt_tenant *, const char *stream, struct str filter, const struct mqtt_call *);
void mqtt_delete(struct mqtt_tenant *, const char *stream, uint64_t seq, const struct mqtt_call *);

#define MQTT_EXPECTATION_MAX 80

/*
 * mqtt_expectation - the headers that make a publish fail unless the last message on its subject has
 * this sequence; 0: unless there is none.
 *
 * mqtt_is_conflict - whether it has failed for that reason.
 */
struct str mqtt_expectation(uint64_t seq, char out[MQTT_EXPECTATION_MAX]);
bool mqtt_is_conflict(const struct mqtt_reply *);

/* mqtt_is_refusal - whether JetStream has certainly not carried the request out, unlike after a timeout. */
bool mqtt_is_refusal(const struct mqtt_reply *);

struct mqtt_stored { /* the message in a reply to STREAM.MSG.GET */
	uint64_t seq;
	struct str subject, headers, payload;
};

/* mqtt_stored_of - decodes the message in a reply to STREAM.MSG.GET, into the broker's scratch
 * arena.  Returns 0, or -1 if there is no message or no memory. */
int mqtt_stored_of(const struct mqtt_tenant *, struct json_value reply, struct mqtt_stored *);

/* mqtt_stored_json - the payload of the message in a reply to STREAM.MSG.GET, if it is a JSON
 * object; else JSON_NULL.  *seq is set if there is a message. */
struct json_value mqtt_stored_json(const struct mqtt_tenant *, struct json_value reply, uint64_t *seq);

#endif
