/*
 * sparkplug - what a "Sparkplug aware" MQTT server does for Sparkplug B: it retains birth messages
 * under $sparkplug/certificates/, and stamps death messages with the time of delivery.
 */
#ifndef FRONT_MQTT_CODEC_SPARKPLUG_H
#define FRONT_MQTT_CODEC_SPARKPLUG_H

#include "common/base/buf.h"

#define SPARKPLUG_CERTIFICATES "$sparkplug.certificates."

enum sparkplug_kind { SPARKPLUG_NONE, SPARKPLUG_BIRTH, SPARKPLUG_CERTIFICATE, SPARKPLUG_DEATH };

enum sparkplug_kind sparkplug_kind_of(struct str subject);

/* sparkplug_stamp - the payload with this timestamp, in scratch.  The payload itself if it is no
 * protobuf message. */
struct str sparkplug_stamp(struct str payload, uint64_t now_ms, struct buf *scratch);

#endif
