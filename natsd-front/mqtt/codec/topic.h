/*
 * topic - MQTT topics as NATS subjects and back.
 *
 *	a/b <-> a.b	/a <-> /.a	a//b <-> a./.b	a.b <-> a//b	+ -> *	# -> >
 *	a b <-> a/+b
 *
 * An empty level is the token "/".  Every topic survives the round trip; a subject with any other
 * lone slash inside a token loses it.
 */
#ifndef FRONT_MQTT_CODEC_TOPIC_H
#define FRONT_MQTT_CODEC_TOPIC_H

#include "common/base/str.h"

#define MQTT_SUBJECT_MAX (2 * (size_t)UINT16_MAX + 1) /* bytes of a converted topic */

/* mqtt_topic_fault - NULL if the text can be converted; otherwise a static reason. */
const char *mqtt_topic_fault(struct str, bool filter);

/* mqtt_filter_is_strict - every wildcard is a whole level, as 5.0 demands. */
bool mqtt_filter_is_strict(struct str);

/* The results lie in out, which holds 2 * topic.n + 1 or subject.n bytes. */
struct str mqtt_to_subject(struct str topic, char *out);
struct str mqtt_to_topic(struct str subject, char *out);

#endif
