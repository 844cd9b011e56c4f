/*
 * domain - which JetStream holds the MQTT state of an account.
 */
#ifndef FRONT_MQTT_CORE_DOMAIN_H
#define FRONT_MQTT_CORE_DOMAIN_H

#include "natsd-front/mqtt/core/env.h"

/* mqtt_api_domain - where requests go; empty: to the nearest JetStream.
 * mqtt_sessions_domain - the domain that holds the sessions, if it has a name. */
struct str mqtt_api_domain(const struct mqtt_tenant *);
struct str mqtt_sessions_domain(const struct mqtt_tenant *);

/* mqtt_acks_domain - the name with which that JetStream signs its acknowledgements.  It differs if a
 * mapping provides the configured name, which shows once mqtt_ask_domain() is answered. */
struct str mqtt_acks_domain(const struct mqtt_tenant *);

/* mqtt_domain_is_certain - no mapping leads the requests to another domain than that.
 * mqtt_streams_are_local - they stay in this server's own.  Both call env->map. */
bool mqtt_domain_is_certain(struct mqtt_tenant *);
bool mqtt_streams_are_local(struct mqtt_tenant *);

#endif
