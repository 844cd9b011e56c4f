/*
 * topic_filter - the subscriptions of a session.
 *
 * "a/#" also matches "a", so it has two parts, for the subjects "a.>" and "a".  Each part has a
 * NATS subscription for QoS 0 messages and, above QoS 0, a consumer for the stored ones.  A shared
 * subscription is a queue group whose members have one consumer in common, at any QoS.
 *
 * The key of a filter is "<subject>[ $share/<group>]"; that of a second part ends in " fwc".
 */
#ifndef FRONT_MQTT_CORE_TOPIC_FILTER_H
#define FRONT_MQTT_CORE_TOPIC_FILTER_H

#include "natsd-front/mqtt/core/request.h"

#define MQTT_SHARE "$share/"

bool mqtt_filter_key_is_valid(struct str key);

/* mqtt_filter_new - with QoS 0, not yet subscribed.  NULL: no memory. */
struct mqtt_filter *mqtt_filter_new(struct mqtt_session *, struct str key);

/* mqtt_filter_set - names the consumers that it needs now and deletes the others.  0; -1. */
int mqtt_filter_set(struct mqtt_filter *, uint8_t options, uint32_t identifier);

/* mqtt_filter_create - asks for its consumers, which may exist; each reply goes to the call. */
void mqtt_filter_create(struct mqtt_filter *, const struct mqtt_call *);

/* mqtt_filter_start - subscribes for the session's device, if permissions and limits allow. */
enum mqtt_code mqtt_filter_start(struct mqtt_filter *);

/* mqtt_filter_remove - erase: its consumers too. */
void mqtt_filter_remove(struct mqtt_filter *, bool erase);

/* All filters of a session.  _repair recreates consumers that have been deleted. */
void mqtt_filters_repair(struct mqtt_session *);
void mqtt_filters_resume(struct mqtt_session *);
void mqtt_filters_suspend(struct mqtt_session *);
void mqtt_filters_leave_groups(struct mqtt_session *); /* suspends only the shared ones */
void mqtt_filters_meet_peers(struct mqtt_session *); /* a reload may have brought the first */
void mqtt_filters_clear(struct mqtt_session *, bool erase);
void mqtt_filters_review(struct mqtt_session *); /* after a change of permissions */

/* mqtt_releases_name - the consumer of PUBRELs, which exists from the first QoS 2 filter on. */
void mqtt_releases_name(struct mqtt_session *);

/* mqtt_consumer_rename - to the names that it had before.  False: they are invalid, or it is shared. */
bool mqtt_consumer_rename(struct mqtt_part *, struct str name, struct str deliver_subject);

/* mqtt_filters_continue - after a hand-over: starts those that were started.  False: one is refused. */
bool mqtt_filters_continue(struct mqtt_session *);

#endif
