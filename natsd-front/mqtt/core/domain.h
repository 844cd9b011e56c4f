/*
 * domain - which JetStream holds the MQTT state of an account.
 */
#ifndef FRONT_MQTT_CORE_DOMAIN_H
#define FRONT_MQTT_CORE_DOMAIN_H

#include "natsd-front/mqtt/core/env.h"

/*
 * mqtt_api_domain - the JetStream domain that API requests are sent to; empty: the nearest
 * JetStream.
 * mqtt_sessions_domain - the domain that holds the sessions; empty if it has no name.
 */
struct str mqtt_api_domain(const struct mqtt_tenant *);
struct str mqtt_sessions_domain(const struct mqtt_tenant *);

/*
 * mqtt_acks_domain - the JetStream domain to expect in publish acknowledgements of the MQTT
 * streams.  That is the configured domain until JetStream has named the real one
 * (mqtt_ask_domain()); the two differ if a subject mapping redirects the requests.
 */
struct str mqtt_acks_domain(const struct mqtt_tenant *);

/*
 * mqtt_domain_is_certain - API requests are known to reach mqtt_sessions_domain(), and not to be
 * mapped to another domain.
 * mqtt_streams_are_local - they are known to reach this server's own domain.
 * Both may call env->map, which invalidates its previous result.
 */
bool mqtt_domain_is_certain(struct mqtt_tenant *);
bool mqtt_streams_are_local(struct mqtt_tenant *);

#endif
