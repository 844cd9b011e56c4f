/*
 * agent - subscribes and publishes in the server's own name.
 */
#ifndef FRONT_MQTT_AGENT_H
#define FRONT_MQTT_AGENT_H

#include "natsd-front/mqtt/host.h"

/* mqtt_tenant_in - made on first use, outside of any delivery.  NULL: no memory. */
struct mqtt_tenant *mqtt_tenant_in(struct worker *, struct account *);

/* mqtt_agents_free - after the broker. */
void mqtt_agents_free(struct mqtt_host *);

/* mqtt_streams_exist - as far as subscriptions tell. */
bool mqtt_streams_exist(struct worker *, struct account *);

/* For struct mqtt_env. */
void *mqtt_agent_listen(struct mqtt_tenant *, struct mqtt_inbox *, struct str subject, struct str queue);
enum mqtt_outcome mqtt_agent_publish(struct mqtt_broker *, struct account *, struct msg *, bool may_wait);

#endif
