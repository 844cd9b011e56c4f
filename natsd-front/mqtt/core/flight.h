/*
 * flight - the bookkeeping of one delivery to a subscriber; delivery.h moves it along.
 *
 *	waiting --room--> sent --PUBACK--> done
 *	                    `--PUBREC--> released --PUBCOMP--> done
 *
 * JetStream keeps a message until its flight is done and repeats it after ack_wait.  The flight
 * only remembers the packet identifier and where to acknowledge.  When the device leaves, its
 * flights are dormant until JetStream repeats them; they then wait again, with their identifiers.
 *
 * A retained message has no consumer.  Its flight fetches it again by its sequence.
 */
#ifndef FRONT_MQTT_CORE_FLIGHT_H
#define FRONT_MQTT_CORE_FLIGHT_H

#include "natsd-front/mqtt/core/state.h"

#define MQTT_ACK STR_NONE
#define MQTT_NAK STR("-NAK")

/* The body may move or free f. */
#define MQTT_FOREACH_FLIGHT(f, queue) \
	for (struct mqtt_flight *(f) = TAILQ_FIRST(queue), *next_ = NULL; \
	    (f) != NULL && (next_ = TAILQ_NEXT(f, link), true); (f) = next_)

/* mqtt_answer - tells JetStream; an empty subject is fine. */
void mqtt_answer(struct mqtt_session *, struct str ack_subject, struct str verdict);

/* mqtt_flight_new - dormant at first; without a part, no consumer repeats it.  NULL: no memory, and
 * the device is being closed. */
struct mqtt_flight *mqtt_flight_new(struct mqtt_session *, struct mqtt_part *, uint64_t seq,
    struct str ack_subject);
void mqtt_flight_free(struct mqtt_session *, struct mqtt_flight *);

/*
 * mqtt_flight_move - to the end of that queue.
 * mqtt_flight_owe - it is a retained message for that part; NULL: it is no longer owed.
 * mqtt_flight_list - in the next version of the ledger.
 */
void mqtt_flight_move(struct mqtt_session *, struct mqtt_flight *, struct mqtt_flights *to);
void mqtt_flight_owe(struct mqtt_session *, struct mqtt_flight *, struct mqtt_part *);
void mqtt_flight_list(struct mqtt_session *, struct mqtt_flight *);
void mqtt_flight_drop_packet(struct mqtt_session *, struct mqtt_flight *);
void mqtt_flight_forget_ack_subject(struct mqtt_flight *);

/* False: all identifiers are in use, or there is no memory and the device is being closed. */
bool mqtt_flight_set_id(struct mqtt_session *, struct mqtt_flight *, uint16_t id);
bool mqtt_flight_ensure_id(struct mqtt_session *, struct mqtt_flight *);

/* mqtt_flight_needs_release - the subscriber may hold its identifier, and would drop the next
 * message that has it. */
bool mqtt_flight_needs_release(const struct mqtt_flight *);

/* mqtt_flight_restore - a line of the ledger; an invalid one is ignored.  0; -1: no memory. */
int mqtt_flight_restore(struct mqtt_session *, uint16_t id, struct str ack_subject);

/* mqtt_flight_restore_retained - the same for a retained message that was sent. */
int mqtt_flight_restore_retained(struct mqtt_part *, uint64_t seq, uint16_t id, uint8_t qos);

/* mqtt_flights_suspend - when the device leaves.
 * mqtt_flights_recall - before CONNACK, so that JetStream repeats unacknowledged messages ahead of
 *	new ones.  repeats false: another server recalls them. */
void mqtt_flights_suspend(struct mqtt_session *);
void mqtt_flights_recall(struct mqtt_session *, bool repeats);

/* mqtt_flight_return - frees it, and has JetStream repeat its message to any member.
 * mqtt_flights_return_shared - the same for all flights of shared subscriptions. */
void mqtt_flight_return(struct mqtt_session *, struct mqtt_flight *);
void mqtt_flights_return_shared(struct mqtt_session *);

/* mqtt_flights_disown - the part gives up its consumer.  pass_on: other members still use it. */
void mqtt_flights_disown(struct mqtt_part *, bool pass_on);
void mqtt_flights_clear(struct mqtt_session *);

/* mqtt_flights_forget - this consumer will not repeat the messages up to that sequence. */
void mqtt_flights_forget(struct mqtt_session *, struct str consumer, uint64_t seq);

#endif
