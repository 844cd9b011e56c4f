/*
 * share - the members of a shared subscription, whose consumer lasts as long as there is one.
 *
 * Each broker lists its own sessions, and those of a server share a count (env->tally).  With peers, each member also has an empty
 * message on "$MQTT.sess.[<domain>.]<consumer>.<session hash>".  The consumer is not deleted while the count is in
 * doubt (doubt.h).
 *
 * Every domain with MQTT streams stores a message, and has its own consumer for the group.  So the
 * publisher's server chooses one domain for each group, and names it in the header Nmqtt-Share.  It
 * knows them from queue subscriptions that never get a message: "$MQTT.share.<subject>", in the
 * queue "<consumer>@<hash of the domain>".
 */
#ifndef FRONT_MQTT_CORE_SHARE_H
#define FRONT_MQTT_CORE_SHARE_H

#include "natsd-front/mqtt/core/state.h"

#define MQTT_SHARE_NAME "$MQTT_SHARE" /* begins that of a shared consumer */
#define MQTT_SHARE_PRESENCE STR("$MQTT.share.")
#define MQTT_SHARE_CHOICE STR("Nmqtt-Share")

struct mqtt_call;

LIST_HEAD(mqtt_members, mqtt_part);

enum mqtt_choice { MQTT_NOT_CHOSEN, MQTT_CHOSEN_HERE, MQTT_CHOSEN_ELSEWHERE };

/* mqtt_share_join - lists the part, whose consumer is named.  0; -1: no memory. */
int mqtt_share_join(struct mqtt_part *);

/* mqtt_share_members - those of the part's group at this broker, with or without a device. */
const struct mqtt_members *mqtt_share_members(const struct mqtt_part *);

/* mqtt_share_announce - tells the peers, if there are any; the reply goes to the call. */
void mqtt_share_announce(const struct mqtt_part *, const struct mqtt_call *);

/* mqtt_share_leave - erase: for good, not just from memory; the last one deletes the consumer.
 * False: it has done so. */
bool mqtt_share_leave(struct mqtt_part *, bool erase);

/* mqtt_share_appear - opens p->presence, if there are peers.  0; -1: no memory. */
int mqtt_share_appear(struct mqtt_part *);

/* For env->choose_shares, which adds a header line for each group that matches.
 * mqtt_share_presence - in the broker's scratch for packets.  STR_NONE: no memory.
 * mqtt_share_group - the consumer in the name of such a queue. */
struct str mqtt_share_presence(struct mqtt_tenant *, struct str subject);
struct str mqtt_share_group(struct str queue);

/* mqtt_share_choice - in which domain these headers give the message to the part's group. */
enum mqtt_choice mqtt_share_choice(const struct mqtt_part *, struct str headers);

/* mqtt_share_await_renewal - the part has a new flight; sets the session's timer.
 * mqtt_share_renew - from that timer: keeps JetStream from giving the messages of a connected member
 *	to another when ack_wait is over. */
void mqtt_share_await_renewal(const struct mqtt_part *);
void mqtt_share_renew(struct mqtt_session *);

#endif
