/*
 * session - what outlives an MQTT connection.
 *
 * Its record in JetStream is the truth.  It is in memory only while it has a device, a timer,
 * unacknowledged deliveries or a shared subscription.
 *
 * Work that needs JetStream is a chain of steps.  A step makes calls and names its successor in
 * `next`, which runs when all of them are answered.  One chain runs at a time, so a second CONNECT
 * or a timer never meets a half-changed session.  The device may vanish between any two steps.
 *
 * Among several servers, a session belongs to the one that saved its record last.  The others learn
 * that from JetStream's reply, and read the record again before a CONNECT or a timer acts on it.
 */
#ifndef FRONT_MQTT_SESSION_H
#define FRONT_MQTT_SESSION_H

#include "common/base/name_list.h"
#include "natsd-front/mqtt/device.h"
#include "natsd-front/mqtt/streams.h"

TAILQ_HEAD(mqtt_flights, mqtt_flight);

struct mqtt_ledger { /* ledger.h */
	struct mqtt_flights flights;
	uint64_t written, stored; /* versions */
	uint32_t token;		  /* ties it to the record; 0: the session has none */
	uint32_t count;
	bool exists, dirty, writing;
};

struct mqtt_session {
	struct wheel_timer timer; /* first: for the Will and expiry; with a device, for deliveries */
	struct mqtt_tenant *tenant;
	struct mqtt_device *device, *waiter; /* each may be NULL */
	struct mono taken_over;

	void (*next)(struct mqtt_session *);
	struct mqtt_change *change; /* the SUBSCRIBE or UNSUBSCRIBE in work */
	uint32_t calls;
	bool failed; /* the chain ends, and the record is read again */
	bool due;    /* the device left or the timer fired */
	bool loaded, dirty, resumed, will_stored;
	bool foreign;	   /* another server saved the record that was loaded */
	uint8_t conflicts; /* saves of this CONNECT that another server forestalled */

	uint64_t seq;	   /* of the record; 0: there is none */
	uint64_t peer_seq; /* of the last record that another server was seen to save */
	uint64_t owner;	   /* as mqtt_device.user */
	int64_t issued;	   /* Unix time of the owner's JWT; 0: it has none */
	uint32_t expiry_s; /* 0: it ends with its connection */
	int64_t left_ms;   /* Unix time of the disconnect; 0 while connected */
	struct name_list filters;
	uint32_t consumers, shared; /* of the filters: all, and those of shared subscriptions */
	struct mqtt_consumer releases;
	struct mqtt_will *will; /* of a device that is gone */
	uint64_t will_claim;	/* the record that is being replaced to publish it; 0: none */
	bool no_local;		/* some filter asked for it */

	/* amend.c */
	void (*amended)(struct mqtt_session *, json_t *record);
	uint32_t amendments;
	bool amendable;

	/* backlog.c */
	TAILQ_HEAD(, mqtt_part) backlogs;
	struct mqtt_fetch *fetch; /* NULL: none is being fetched */
	bool backlog_changed, backlog_stored, backlog_due, saving_backlog;

	/* flight.c */
	struct mqtt_flights sent, waiting, dormant;
	struct mqtt_flights held; /* behind retained messages that are being fetched */
	uint32_t retained_flights;
	struct mqtt_ledger ledger;
	struct id_table flights; /* by packet identifier */
	size_t waiting_bytes;
	uint32_t in_flight; /* the length of `sent` */
	uint16_t last_id;

	char hash[NAME_HASH_CHARS + 1];
	char id[];
};

/* mqtt_session_join - an authenticated device; ends with mqtt_accept or mqtt_refuse. */
void mqtt_session_join(struct mqtt_device *);
void mqtt_session_leave(struct mqtt_device *);

/* mqtt_session_proceed - runs the steps that are due.  It may free the session. */
void mqtt_session_proceed(struct mqtt_session *);

/* mqtt_session_fail - ends the chain and closes the device. */
void mqtt_session_fail(struct mqtt_session *, const char *what, const char *why);

/* mqtt_session_conflict - another server changed the record first.  A CONNECT starts over. */
void mqtt_session_conflict(struct mqtt_session *, const char *why);

/* mqtt_session_unload - forgets all that the record said; JetStream is left alone. */
void mqtt_session_unload(struct mqtt_session *);

/* mqtt_session_review - loads a session, which then expires if its time has come. */
void mqtt_session_review(struct mqtt_tenant *, const char *id);

void mqtt_session_timer(struct wheel_timer *, void *unused);
void mqtt_sessions_free(struct mqtt_tenant *);

#endif
