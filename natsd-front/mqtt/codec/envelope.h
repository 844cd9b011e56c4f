/*
 * envelope - wraps a message that visits several servers in turn (core/relay.h).
 *
 * The whole message is the payload, its subject follows a prefix, and the headers are:
 *
 *	Nmqtt-Relay	the route: the stops that it has yet to visit; all but the first ignore it
 *	Nmqtt-Headers	the bytes of its own headers
 *	Nmqtt-Reply	its reply subject, if it has one
 */
#ifndef FRONT_MQTT_CODEC_ENVELOPE_H
#define FRONT_MQTT_CODEC_ENVELOPE_H

#include "common/base/buf.h"
#include "natsd-front/base/msg.h"

#define MQTT_ENVELOPE_STOPS_MAX 128u

/* mqtt_envelope_headers - appends the whole block.  Blanks separate the stops.  0; -1: no memory. */
int mqtt_envelope_headers(struct buf *, struct str route, uint32_t header_bytes, struct str reply);

/* mqtt_envelope_open - the message and the rest of its route, which borrow from the wrapper.
 * False: it is for another stop, is malformed, or its route is too long or returns to this stop. */
bool mqtt_envelope_open(const struct msg *wrapper, struct str prefix, struct str own_stop,
    struct msg *, struct str *route);

#endif
