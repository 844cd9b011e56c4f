/*
 * share - tracks the members of an MQTT shared subscription, whose JetStream consumer lasts as long
 * as there is a member.
 *
 * Each worker lists its own members, and the workers share a count (env->tally).  On a server with
 * links, each member also stores an empty message on "$MQTT.sess.[<domain>.]<consumer>.<session
 * hash>".  The consumer is not deleted while members may be missing from memory (doubt.h).
 *
 * Every domain with MQTT streams stores a message, and has its own consumer for the group.  So the
 * publisher's server chooses one domain for each group, and names it in the header Nmqtt-Share.  It
 * knows the domains from queue subscriptions that never get a message: "$MQTT.share.<subject>", in
 * the queue "<consumer>@<hash of the domain>".
 */
#ifndef FRONT_MQTT_CORE_SHARE_H
#define FRONT_MQTT_CORE_SHARE_H

#include "natsd-front/mqtt/core/state.h"

#define MQTT_SHARE_NAME "$MQTT_SHARE" /* prefix of the name of a shared consumer */
#define MQTT_SHARE_PRESENCE STR("$MQTT.share.")
#define MQTT_SHARE_CHOICE STR("Nmqtt-Share")

struct mqtt_call;

LIST_HEAD(mqtt_members, mqtt_part);

enum mqtt_choice { MQTT_NOT_CHOSEN, MQTT_CHOSEN_HERE, MQTT_CHOSEN_ELSEWHERE };

/* mqtt_share_join - adds the subscription to its group; its consumer.name must be set.  Returns 0,
 * or -1 without memory. */
int mqtt_share_join(struct mqtt_part *);

/* mqtt_share_members - the members of the subscription's group on this worker, connected or not. */
const struct mqtt_members *mqtt_share_members(const struct mqtt_part *);

/* mqtt_share_announce - stores the membership in JetStream for other servers to see; the reply goes
 * to the call.  Does nothing on a server without links. */
void mqtt_share_announce(const struct mqtt_part *, const struct mqtt_call *);

/*
 * mqtt_share_leave - removes the subscription from its group in memory.  With `erase` it leaves
 * permanently, and the last member deletes the consumer.  False: this call has requested that
 * deletion.
 */
bool mqtt_share_leave(struct mqtt_part *, bool erase);

/* mqtt_share_open_presence - on a server with links, opens a NATS queue subscription whose only
 * purpose is to show other servers that this MQTT shared subscription has a member in our JetStream
 * domain.  Returns 0, or -1 without memory. */
int mqtt_share_open_presence(struct mqtt_part *);

/*
 * Helpers for env->choose_shares, which adds a header to a message for each shared subscription
 * that matches it.
 *
 * mqtt_share_presence - builds "$MQTT.share.<subject>" in broker->packet; members make themselves
 * known by a queue subscription to that.  STR_NONE: no memory.
 *
 * mqtt_share_group - returns the consumer's name from such a queue's name, "<consumer>@<hash of the
 * domain>".
 */
struct str mqtt_share_presence(struct mqtt_tenant *, struct str subject);
struct str mqtt_share_group(struct str queue);

/* mqtt_share_choice - reads from a message's Nmqtt-Share headers which JetStream domain the
 * publisher's server chose to deliver it to this shared subscription: ours, another, or none. */
enum mqtt_choice mqtt_share_choice(const struct mqtt_part *, struct str headers);

/*
 * mqtt_share_await_renewal - call it for each new delivery to a member; sets the session's timer.
 * mqtt_share_renew - called from that timer.  Reports the member's open deliveries as in progress,
 * so that JetStream does not give them to another member after ack_wait.
 */
void mqtt_share_await_renewal(const struct mqtt_part *);
void mqtt_share_renew(struct mqtt_session *);

#endif
