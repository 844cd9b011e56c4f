/*
 * streams - the streams and consumers that hold MQTT state.  Names and settings are nats-server's.
 */
#ifndef FRONT_MQTT_STREAMS_H
#define FRONT_MQTT_STREAMS_H

#include "natsd-front/mqtt/request.h"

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

#define MQTT_NAME_MAX 48

struct mqtt_consumer {
	char name[MQTT_NAME_MAX]; /* "": there is none */
	char deliver_subject[MQTT_NAME_MAX];
	int64_t ack_wait_ns; /* these two as at its creation */
	uint16_t max_ack_pending;
	struct mqtt_inbox inbox;
};

/* mqtt_api_domain - where requests go; empty: to the nearest JetStream.
 * mqtt_sessions_domain - the domain that holds the sessions, if it has a name. */
struct str mqtt_api_domain(const struct mqtt_tenant *);
struct str mqtt_sessions_domain(const struct mqtt_tenant *);

/* mqtt_domain_is_certain - no mapping leads the requests to another domain than that.
 * mqtt_streams_are_local - they stay in this server's own.  Both use the worker's mapping scratch. */
bool mqtt_domain_is_certain(struct mqtt_tenant *);
bool mqtt_streams_are_local(struct mqtt_tenant *);

/* mqtt_sessions_prefix - "$MQTT.sess.[<domain>.]", terminated. */
struct str mqtt_sessions_prefix(const struct mqtt_tenant *, char out[MQTT_SESSIONS_PREFIX_MAX]);

/* mqtt_sessions_get - the message that was sent to that prefix + hash + suffix. */
void mqtt_sessions_get(struct mqtt_tenant *, const char *hash, const char *suffix,
    const struct mqtt_call *);

/* mqtt_streams_exist - as far as subscriptions tell. */
bool mqtt_streams_exist(struct worker *, struct account *);

/* mqtt_streams_ensure - creates the missing ones.  The session waits for that and fails with it. */
void mqtt_streams_ensure(struct mqtt_session *);

/* mqtt_max_ack_pending - of each consumer and of each session. */
size_t mqtt_max_ack_pending(const struct mqtt_tenant *);

/* mqtt_consumer_init - gives it the configured limits. */
void mqtt_consumer_init(const struct mqtt_tenant *, struct mqtt_consumer *);

/* mqtt_consumer_config - NULL: no memory.  mqtt_consumer_create takes it over. */
json_t *mqtt_consumer_config(const struct mqtt_tenant *, const struct mqtt_consumer *,
    const char *prefix, struct str subject, bool shared);
void mqtt_consumer_create(struct mqtt_tenant *, const char *stream, json_t *config,
    const struct mqtt_call *);
void mqtt_consumer_info(struct mqtt_tenant *, const char *stream, const char *name,
    const struct mqtt_call *);
void mqtt_consumer_delete(struct mqtt_tenant *, const char *stream, const char *name,
    const struct mqtt_call *);

#endif
