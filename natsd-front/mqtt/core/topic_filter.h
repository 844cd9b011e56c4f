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

/* mqtt_filter_new - adds a topic filter with QoS 0 to the session, without subscribing yet.  NULL:
 * no memory. */
struct mqtt_filter *mqtt_filter_new(struct mqtt_session *, struct str key);

/* mqtt_filter_set - sets the subscription's options and identifier.  Chooses names for the
 * JetStream consumers that it now needs, and makes the others obsolete (obsolete.h).  Returns 0,
 * or -1 on error. */
int mqtt_filter_set(struct mqtt_filter *, uint8_t options, uint32_t identifier);

/* mqtt_filter_create - asks JetStream to create the topic filter's consumers, which may exist
 * already.  The call's callback gets each reply. */
void mqtt_filter_create(struct mqtt_filter *, const struct mqtt_call *);

/* mqtt_filter_start - subscribes for the session's device, if permissions and limits allow. */
enum mqtt_code mqtt_filter_start(struct mqtt_filter *);

/* mqtt_filter_remove - removes a topic filter from its session; with `erase`, its JetStream
 * consumers become obsolete. */
void mqtt_filter_remove(struct mqtt_filter *, bool erase);

/*
 * The mqtt_filters_* functions act on all topic filters of a session.
 *
 * mqtt_filters_repair - recreates the filters' JetStream consumers if they have been deleted.
 */
void mqtt_filters_repair(struct mqtt_session *);
void mqtt_filters_resume(struct mqtt_session *);
void mqtt_filters_suspend(struct mqtt_session *);
/* Stops delivery to the session's shared subscriptions; its other topic filters stay active. */
void mqtt_filters_leave_groups(struct mqtt_session *);
/* Announces the session's shared subscriptions to other servers.  A server without links announces
 * none, so this is needed after a reload, which may have configured the first link. */
void mqtt_filters_meet_peers(struct mqtt_session *);
void mqtt_filters_clear(struct mqtt_session *, bool erase);
/* mqtt_filters_review - after a change of permissions, stops the subscriptions that are now
 * forbidden, and checks the session's queued deliveries again. */
void mqtt_filters_review(struct mqtt_session *);

/* mqtt_releases_name - sets the name and deliver subject of the session's consumer of stored
 * PUBRELs.  A session has that consumer from its first QoS 2 subscription on.
 * mqtt_releases_drop - takes it from the session; with `erase`, it becomes obsolete. */
void mqtt_releases_name(struct mqtt_session *);
void mqtt_releases_drop(struct mqtt_session *, bool erase);

/* mqtt_consumer_rename - restores the saved name and deliver subject of the subscription's
 * consumer.  False: they are invalid, or the subscription is shared. */
bool mqtt_consumer_rename(struct mqtt_part *, struct str name, struct str deliver_subject);

/* mqtt_filters_continue - after a hand-over, subscribes again to the session's topic filters that
 * were active in the previous front.  False: a subscription was refused or has failed. */
bool mqtt_filters_continue(struct mqtt_session *);

#endif
