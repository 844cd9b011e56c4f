/*
 * device - writes small control packets to a connected MQTT client (a "device"), and closes its
 * connection.
 */
#ifndef FRONT_MQTT_CORE_DEVICE_H
#define FRONT_MQTT_CORE_DEVICE_H

#include "natsd-front/mqtt/core/env.h"

/* mqtt_write_head - writes a packet's fixed header, followed by `fields`.  The Remaining Length
 * includes `more` further bytes, which the caller must write next. */
void mqtt_write_head(struct mqtt_device *, enum mqtt_type, struct str fields, size_t more);

/* mqtt_write_ack - PUBACK, PUBREC, PUBREL or PUBCOMP. */
void mqtt_write_ack(struct mqtt_device *, enum mqtt_type, uint16_t id, enum mqtt_code);

/* mqtt_write_codes - writes a SUBACK or UNSUBACK; `codes` has one reason code per topic filter. */
void mqtt_write_codes(struct mqtt_device *, enum mqtt_type, uint16_t id, struct str codes);

/* mqtt_refuse - logs the text and closes the connection. */
void mqtt_refuse(struct mqtt_device *, enum mqtt_code, const char *why);

/* mqtt_fits - whether `size` is at most max_payload plus `allowance` bytes.  If not, refuses the
 * client with "maximum payload exceeded". */
bool mqtt_fits(struct mqtt_device *, size_t size, size_t allowance);

/* mqtt_session_fail - reports an error, disconnects the session's client, and marks the session as
 * failed.  Its work ends once its pending JetStream requests are answered. */
void mqtt_session_fail(struct mqtt_session *, const char *what, const char *why);

static inline void
mqtt_write(struct mqtt_device *d, const void *data, size_t n)
{
	d->broker->env->write(d, data, n);
}

static inline struct mqtt_link
mqtt_link(const struct mqtt_device *d)
{
	return (d->broker->env->link(d));
}

static inline bool
mqtt_is_closing(const struct mqtt_device *d)
{
	return (mqtt_link(d).closing);
}

static inline void
mqtt_close(struct mqtt_device *d, enum mqtt_end end)
{
	d->broker->env->close(d, end);
}

static inline void
mqtt_close_no_memory(struct mqtt_device *d, const char *what)
{
	d->broker->env->starve(d, what);
}

/* mqtt_pause, mqtt_resume - stop and resume reading a client's packets, around a wait for
 * JetStream. */
static inline void
mqtt_pause(struct mqtt_device *d)
{
	d->broker->env->pause(d, true);
}

static inline void
mqtt_resume(struct mqtt_device *d)
{
	d->broker->env->pause(d, false);
}

static inline bool
mqtt_permits(const struct mqtt_device *d, enum mqtt_right right, struct str subject)
{
	return (d->broker->env->permits(d, right, subject));
}

#endif
