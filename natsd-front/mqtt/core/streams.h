/*
 * streams - the streams and consumers that hold MQTT state.  Names and settings are nats-server's.
 */
#ifndef FRONT_MQTT_CORE_STREAMS_H
#define FRONT_MQTT_CORE_STREAMS_H

#include "natsd-front/mqtt/core/request.h"

#define MQTT_SESSIONS "$MQTT_sess"
#define MQTT_MESSAGES "$MQTT_msgs" /* QoS 1 and 2, until every subscriber has acknowledged */
#define MQTT_RETAINED "$MQTT_rmsgs"
#define MQTT_STAGED "$MQTT_qos2in" /* QoS 2 from publishers, between PUBREC and PUBREL */
#define MQTT_RELEASES "$MQTT_out"  /* PUBRELs to subscribers, until PUBCOMP */

#define MQTT_MESSAGES_PREFIX "$MQTT.msgs."
#define MQTT_RETAINED_PREFIX "$MQTT.rmsgs."
#define MQTT_STAGED_PREFIX "$MQTT.qos2.in."
#define MQTT_RELEASES_PREFIX "$MQTT.out.pubrel."
#define MQTT_SESSIONS_PREFIX_MAX 272

#define MQTT_DELIVER_PREFIX "$MQTT.sub."
#define MQTT_RELEASES_CONSUMER_PREFIX "$MQTT_PUBREL_"

/* mqtt_sessions_prefix - "$MQTT.sess.[<domain>.]", terminated. */
struct str mqtt_sessions_prefix(const struct mqtt_tenant *, char out[MQTT_SESSIONS_PREFIX_MAX]);

/* mqtt_sessions_get - the message that was sent to that prefix + hash + suffix. */
void mqtt_sessions_get(struct mqtt_tenant *, const char *hash, const char *suffix,
    const struct mqtt_call *);

/* mqtt_staged_owner - between MQTT_STAGED_PREFIX and the packet identifier: the client ID or, if that
 * has a space, "<hash>.hash".  Terminated. */
struct str mqtt_staged_owner(const struct mqtt_session *, char out[MQTT_SUBJECT_MAX]);

/* mqtt_max_ack_pending - of each consumer and of each session. */
size_t mqtt_max_ack_pending(const struct mqtt_tenant *);

/* mqtt_consumer_init - gives it the configured limits. */
void mqtt_consumer_init(const struct mqtt_tenant *, struct mqtt_consumer *);

/* mqtt_consumer_stream - the stream of a session's consumer with this name. */
const char *mqtt_consumer_stream(struct str name);

/* mqtt_consumer_create - the configuration is empty if making it failed. */
void mqtt_consumer_create(struct mqtt_tenant *, const char *stream, struct str config,
    const struct mqtt_call *);
void mqtt_consumer_info(struct mqtt_tenant *, const char *stream, const char *name,
    const struct mqtt_call *);
void mqtt_consumer_delete(struct mqtt_tenant *, const char *stream, const char *name,
    const struct mqtt_call *);

/* mqtt_part_of - by the name of its consumer; NULL: there is none. */
struct mqtt_part *mqtt_part_of(const struct mqtt_session *, struct str consumer);

/* The configuration of a part's consumer or, without a part, of the one for the session's PUBRELs.
 * mqtt_config_write - its members.  mqtt_config - as an object of document.h. */
void mqtt_config_write(struct json_out *, const struct mqtt_session *, const struct mqtt_part *);
struct str mqtt_config(const struct mqtt_session *, const struct mqtt_part *);

#endif
