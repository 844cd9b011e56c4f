/*
 * flight - deliveries to a subscriber, and their acknowledgement.
 *
 *	waiting --room--> sent --PUBACK--> done
 *	                    `--PUBREC--> released --PUBCOMP--> done
 *
 * JetStream keeps a message until its flight is done and repeats it after ack_wait.  The flight
 * only remembers the packet identifier and where to acknowledge.  When the device leaves, its
 * flights are dormant until JetStream repeats them; they then wait again, with their identifiers.
 *
 * A retained message has no consumer.  Its flight fetches it again by its sequence (backlog.h).
 */
#ifndef FRONT_MQTT_FLIGHT_H
#define FRONT_MQTT_FLIGHT_H

#include "natsd-front/mqtt/message.h"

struct mqtt_flight {
	TAILQ_ENTRY(mqtt_flight) link, ledger_link;
	struct mqtt_flights *queue; /* of the session: held, waiting, sent or dormant */
	struct mqtt_part *part;	    /* NULL: no consumer repeats the message */
	struct mqtt_part *retained_for; /* NULL: it is no retained message, or no longer owed */
	uint64_t seq;
	char *ack_subject;	    /* of the message; NULL: it needs no acknowledgement any more */
	char *release_subject;	    /* of the stored PUBREL; NULL: that has not arrived */
	struct mqtt_encoded packet; /* a copy while it waits, if memory allows */
	struct mono refetched;	    /* when it was requested again for lack of a copy; 0: not yet */
	struct mono sent_at;
	struct mono renewed; /* of a shared subscription: when its ack_wait last began */
	int64_t expires_ms;
	uint64_t listed; /* the first version of the ledger that holds it; 0: none */
	uint16_t id;	 /* 0: none yet */
	uint8_t qos;
	bool released;
	bool release_sent; /* on this connection */
	bool restored;	   /* from the ledger, so its PUBREC may have gone to another process */
};

/* mqtt_flight_restore - a line of the ledger; an invalid one is ignored.  0; -1: no memory. */
int mqtt_flight_restore(struct mqtt_session *, uint16_t id, struct str ack_subject);

/* mqtt_flight_restore_retained - the same for a retained message that was sent. */
int mqtt_flight_restore_retained(struct mqtt_part *, uint64_t seq, uint16_t id, uint8_t qos);

/* Messages from a part's subscription, from its consumer, and from the consumer of PUBRELs. */
ssize_t mqtt_take_live(struct delivery *, struct sub *);
void mqtt_take_stored(void *part, const struct msg *);
void mqtt_take_release(void *session, const struct msg *);
void mqtt_take_retained(struct mqtt_part *, struct mqtt_message *, uint64_t seq);

/* mqtt_flight_awaiting - the flight that has asked for this retained message again; NULL: none.
 * mqtt_flight_abandon - its message has expired, is gone, or is no longer wanted. */
struct mqtt_flight *mqtt_flight_awaiting(const struct mqtt_session *, uint64_t seq);
void mqtt_flight_abandon(struct mqtt_session *, struct mqtt_flight *);

/* mqtt_on_ack - PUBACK, PUBREC or PUBCOMP. */
void mqtt_on_ack(struct mqtt_session *, const struct mqtt_packet *);

/* mqtt_flights_launch - sends waiting ones as far as there is room. */
void mqtt_flights_launch(struct mqtt_session *);

/* mqtt_flights_review - drops the waiting ones that the device may no longer receive. */
void mqtt_flights_review(struct mqtt_session *);

/* Around a reconnect: _suspend when the device leaves; _recall before CONNACK, so that JetStream
 * repeats unacknowledged messages ahead of new ones; _resume after CONNACK, and after a change of
 * filters.  repeats false: another server recalls them. */
void mqtt_flights_suspend(struct mqtt_session *);
void mqtt_flights_recall(struct mqtt_session *, bool repeats);
void mqtt_flights_resume(struct mqtt_session *);

/* mqtt_flights_disown - the part gives up its consumer.  pass_on: other members still use it. */
void mqtt_flights_disown(struct mqtt_part *, bool pass_on);
void mqtt_flights_clear(struct mqtt_session *);

/* mqtt_flights_forget - this consumer will not repeat the messages up to that sequence. */
void mqtt_flights_forget(struct mqtt_session *, struct str consumer, uint64_t seq);

#endif
