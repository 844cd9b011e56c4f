/*
 * terms - what the configuration or a JWT says about a device's user and account.
 *
 * The headers for JWTs cannot be included together with jansson.h, which the other files need.
 */
#ifndef FRONT_MQTT_TERMS_H
#define FRONT_MQTT_TERMS_H

#include "natsd-front/mqtt/device.h"

/* mqtt_identify - the value for d->user. */
uint64_t mqtt_identify(const struct mqtt_device *);

/* mqtt_login_issued - the Unix time of its user's JWT; 0: it has none. */
int64_t mqtt_login_issued(const struct mqtt_device *);

/* mqtt_user_is_gone - that user of the device's account was removed, or revoked by its key.  False
 * if this server cannot know.  foreign: the user logged in at another server. */
bool mqtt_user_is_gone(const struct mqtt_device *, uint64_t user, int64_t issued, bool foreign);

/* mqtt_tenant_map - applies the account's mappings; the result is valid until the next call. */
struct str mqtt_tenant_map(struct mqtt_tenant *, struct str subject);
void mqtt_tenant_release_mappings(struct mqtt_tenant *);

#endif
