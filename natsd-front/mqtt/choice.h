/*
 * choice - picks the domain that serves a shared subscription; core/share.h has the rules.
 */
#ifndef FRONT_MQTT_CHOICE_H
#define FRONT_MQTT_CHOICE_H

#include "natsd-front/mqtt/host.h"

int mqtt_choose_shares(struct mqtt_tenant *, struct str subject, struct buf *headers);
int mqtt_list_queues(struct mqtt_tenant *, struct str subject, struct str content, struct buf *names);

#endif
