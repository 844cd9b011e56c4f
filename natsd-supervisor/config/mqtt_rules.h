/*
 * mqtt_rules - the values of the mqtt block that have rules of their own, and the checks of the
 * block as a whole.
 */
#ifndef SUPERVISOR_MQTT_RULES_H
#define SUPERVISOR_MQTT_RULES_H

#include "natsd-supervisor/config/loader.h"

void mqtt_set_max_ack_pending(struct loader *, const struct option_row *, const struct conf_value *);
void mqtt_set_obsolete(struct loader *, const struct option_row *, const struct conf_value *);

/* mqtt_check - 0; -1 with nats-server's text. */
int mqtt_check(const struct options *, struct err *);

#endif
