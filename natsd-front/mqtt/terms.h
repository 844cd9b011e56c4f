/*
 * terms - what the configuration or a JWT says about a device's user and account.
 */
#ifndef FRONT_MQTT_TERMS_H
#define FRONT_MQTT_TERMS_H

#include "natsd-front/mqtt/host.h"

/* mqtt_identify - sets d->user and d->issued. */
void mqtt_identify(struct mqtt_device *);

/* mqtt_terms_changed - forgets the account's users.  False: none of them can be gone. */
bool mqtt_terms_changed(struct mqtt_agent *);
void mqtt_terms_free(struct mqtt_agent *);

/* For struct mqtt_env. */
struct str mqtt_user_name(const struct mqtt_device *);
bool mqtt_user_may(const struct mqtt_device *, enum mqtt_right, struct str subject);
bool mqtt_user_is_admitted(struct mqtt_device *, struct str subject, struct str reply);
void mqtt_user_may_respond(struct mqtt_device *, struct str reply);
bool mqtt_user_is_denied(const struct mqtt_tenant *, struct str user, struct str subject);
enum mqtt_standing mqtt_user_standing(struct mqtt_tenant *, uint64_t user, int64_t issued, bool foreign);
struct str mqtt_map(struct mqtt_tenant *, const struct mqtt_device *, struct str subject);

#endif
