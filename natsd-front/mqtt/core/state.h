/*
 * state - what the core keeps in memory.  Callers may read it, and write only where it says so.
 *
 *	broker --< tenant --< session --< filter --< part --< flight
 *	                         |
 *	                       device (one connection)
 */
#ifndef FRONT_MQTT_CORE_STATE_H
#define FRONT_MQTT_CORE_STATE_H

#include <sys/queue.h>

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/id_table.h"
#include "common/base/name_list.h"
#include "common/base/wheel.h"
#include "common/crypto/name_hash.h"
#include "common/json/json_out.h"
#include "common/options/options.h"
#include "natsd-front/base/msg.h"
#include "natsd-front/image/members.h"
#include "natsd-front/mqtt/codec/packet.h"
#include "natsd-front/mqtt/codec/topic.h"

#define MQTT_FROM_STREAM (-2) /* see mqtt_part_take() */
#define MQTT_BUF BUF_INIT(SIZE_MAX / 2)
#define MQTT_NAME_MAX 48
#define MQTT_WINDOW 1024u /* packets of a publisher that may wait for their acknowledgement */
#define MQTT_ALIASES 64u
#define MQTT_NEVER UINT32_MAX /* as a session expiry */
#define MQTT_BAN_NS NS_PER_S  /* a CONNECT this soon after a takeover is held as long, then refused */

struct account;
struct mqtt_context;

struct mqtt_broker { /* one thread of a server */
	const struct mqtt_env *env;
	void *ctx;
	unsigned index, siblings; /* its place among the brokers of its server, and how many others there are */

	/* The caller brings these up to date before each input. */
	struct mono now;
	int64_t wall_ns;
	const struct options *options;
	size_t max_pending;
	size_t queued_elsewhere; /* mqtt_queued_bytes() of its siblings */
	bool has_peers; /* other servers may hold the streams, or use them too */
	bool stopping;
	bool retiring; /* broker_pack.h */

	SLIST_HEAD(, mqtt_tenant) tenants;
	struct id_table devices; /* those that have joined, by number */
	struct wheel *timers;	 /* of sessions */
	char node[NAME_HASH_CHARS + 1]; /* names the server */
	char name[NAME_HASH_CHARS + 1]; /* names this broker; the first is named like its server */
	bool hears_peers;		/* all tenants listen for saves */

	/* request.c */
	struct buf outbox, inbox;
	struct buf unplaced; /* acknowledgements, as in the inbox, that wait for a tenant's domain */
	bool has_new_domain;
	struct arena scratch; /* document.h, like the next two */
	struct buf object;
	struct json_out writer;
	struct id_table calls;
	TAILQ_HEAD(mqtt_calls, mqtt_call) calls_by_age;
	uint64_t last_call;
	uint64_t last_waiting; /* last_call when overwrite.h was last told of the requests that wait */
	uint64_t last_probe; /* broker_pack.c: last_call after mqtt_broker_probe() */
	bool blocked;	   /* the first request waits for natsd-js */
	size_t kept_bytes; /* of the requests that may be sent again */
	size_t sent_bytes; /* resend.c: of its copies */
	size_t brief_waits;
	struct mono retry_at;

	/* Scratch: of the message that comes in, and of the packet that goes out. */
	struct buf lines, headers, packet, properties, stamped;
	char subject[MQTT_SUBJECT_MAX], reply[MQTT_SUBJECT_MAX];
};

/* A subscription in the server's own name.  `take` is an input that runs inside a delivery: it
 * writes to connections and queues requests, but neither subscribes nor unsubscribes. */
struct mqtt_inbox {
	void (*take)(void *ctx, const struct msg *);
	void *ctx;
	void *sub; /* the environment's; NULL: closed */
};

enum mqtt_domain_state { MQTT_DOMAIN_ASSUMED, MQTT_DOMAIN_ASKED, MQTT_DOMAIN_KNOWN };

struct mqtt_tenant { /* one account */
	SLIST_ENTRY(mqtt_tenant) link;
	struct mqtt_broker *broker;
	struct account *account; /* only passed to the environment, like ctx */
	void *ctx;
	const char *name;
	struct id_table sessions; /* by the hash of the client ID */
	struct id_table shares;	  /* share.c: members at this broker */
	SLIST_HEAD(, mqtt_session) inherited; /* inherit.c: not yet continued, the latest first */
	struct mqtt_inbox replies;
	struct mqtt_inbox saves; /* JetStream's replies to every server that saves a session */

	/* request.c: the domain that JetStream names for the streams; NULL: as configured */
	char *domain;
	enum mqtt_domain_state domain_state;

	/* flapper.c */
	struct id_table flappers;
	TAILQ_HEAD(, mqtt_flapper) flappers_by_age;

	/* resend.c: when $MQTT_msgs got its leader, if that was asked; the earliest time to ask again */
	struct mono leader_since, asks_leader_at;

	size_t held;		/* request.c: stores that wait for a stream leader */
	size_t fetches;		/* fetch.c: sessions that are fetching retained messages */
	uint64_t sweeps;	/* sweep.c: how many have begun */
	struct mono orphans_at; /* orphan_consumers.c: of the next search; 0: now */
	bool has_streams, swept;
	bool has_doubt;		  /* doubt.h: until one of its sweeps is complete */
	bool sweep_due;		  /* a CONNECT has found the streams */
	bool reads_records;	  /* it sweeps for its siblings too */
	bool keeps_retain_flag;	  /* some subscription asked for Retain As Published */
};

struct mqtt_device MEMBERS(
	/* The caller sets these before mqtt_device_join(). */
	DERIVED(struct mqtt_broker *broker)
	DERIVED(uint64_t number) /* never used twice; not 0 */
	KEPT(const char *id, mqtt_device.client_id) /* the client ID; borrowed */
	DERIVED(uint64_t user) /* mqtt_hash_key() of its name; 0: anonymous */
	DERIVED(int64_t issued) /* Unix time of its user's JWT; 0: it has none */
	KEPT(bool v5, mqtt_device.v5)

	KEPT(struct mqtt_session *session, mqtt_session) /* that it has or waits for; NULL: none */
	KEPT(struct mqtt_will *will, mqtt_will) /* NULL: none */
	TRANSIENT(bool clean_start, assigned_id)
	KEPT(bool accepted, mqtt_device.client_id) /* CONNACK was sent */
	TRANSIENT(bool left) /* by a DISCONNECT that discards the Will */
	KEPT(bool peer_closed, mqtt_device.peer_has_closed) /* only its remaining input is still read */
	TRANSIENT(bool replaced) /* by another connection with its client ID */
	TRANSIENT(uint8_t refusal) /* enum mqtt_code for its last packet; 0: it follows from how it ended */
	KEPT(uint16_t receive_max, mqtt_device.receive_max)
	KEPT(uint32_t expiry_s, mqtt_session.expiry_s)
	KEPT(uint32_t packet_max, mqtt_device.packet_max)

	/* publish.c */
	TRANSIENT(struct mqtt_ack *acks) /* a ring of MQTT_WINDOW; NULL while it is empty */
	TRANSIENT(uint32_t first_ack, end_ack)
	KEPT(struct id_table staged, mqtt_staged) /* identifiers of QoS 2 messages that await their PUBREL */
	KEPT(char **aliases, mqtt_alias) /* [MQTT_ALIASES], or NULL */

	/* resend.c: its messages of QoS 1 that were sent to $MQTT_msgs, and those that are settled */
	TRANSIENT(uint64_t stores_sent, stores_settled)
	TRANSIENT(struct mono resent_at)

	/* While retained messages are fetched, newer ones of QoS 0 wait here. */
	KEPT(bool deferring, mqtt_device.is_fetching)
	KEPT(struct buf deferred, mqtt_device.deferred)
);

struct mqtt_message {
	unsigned flags; /* of PUBLISH */
	struct str subject, reply, payload;
	struct str headers; /* from a publisher: the lines for its properties; otherwise the block */
	struct str user;    /* of the publisher */
};

struct mqtt_encoded { /* a PUBLISH */
	uint8_t *data;
	size_t size;
	size_t id_at; /* where the packet identifier belongs */
};

struct mqtt_consumer MEMBERS(
	KEPT(char name[MQTT_NAME_MAX], mqtt_consumer.name) /* "": there is none */
	KEPT(char deliver_subject[MQTT_NAME_MAX], mqtt_consumer.deliver_subject)
	KEPT(int64_t ack_wait_ns, mqtt_consumer.ack_wait_ns) /* these two as at its creation */
	KEPT(uint16_t max_ack_pending, mqtt_consumer.max_ack_pending)
	DERIVED(struct mqtt_inbox inbox)
);

struct mqtt_backlog MEMBERS( /* backlog.h: the sequences in $MQTT_rmsgs that a part is still owed */
	DERIVED(TAILQ_ENTRY(mqtt_part) link)
	KEPT(uint64_t next, mqtt_backlog.next) /* 0: none, and the part is not in its session's list */
	KEPT(uint64_t last, mqtt_backlog.last) /* 0: not known yet */
);

struct mqtt_part MEMBERS( /* topic_filter.h */
	DERIVED(struct mqtt_filter *filter)
	KEPT(char *key, mqtt_filter.key)
	DERIVED(struct str subject) /* in key */
	DERIVED(void *live) /* the environment's subscription; NULL: no device, or not permitted */
	KEPT(struct mqtt_consumer consumer, mqtt_consumer)
	KEPT(struct id_table flights, mqtt_flight) /* by stream sequence */
	KEPT(struct mqtt_backlog backlog, mqtt_backlog)
	DERIVED(uint32_t retained_flights)
	DERIVED(LIST_ENTRY(mqtt_part) member) /* share.h, like the next */
	DERIVED(struct mqtt_inbox presence)
	DERIVED(struct mqtt_inbox relay) /* relay.h */
	TRANSIENT(bool announced) /* to peers, since it last began to listen */
);

struct mqtt_filter MEMBERS(
	DERIVED(struct mqtt_session *session)
	DERIVED(bool shared)
	KEPT(bool was_started, mqtt_filter.is_started) /* by the broker that handed it over */
	KEPT(uint32_t identifier, mqtt_filter.identifier)
	KEPT(uint8_t options, mqtt_filter.options)
	DERIVED(uint8_t nparts)
	KEPT(struct mqtt_part parts[], mqtt_filter.key)
);

TAILQ_HEAD(mqtt_flights, mqtt_flight);

struct mqtt_flight MEMBERS( /* flight.h */
	DERIVED(TAILQ_ENTRY(mqtt_flight) link, ledger_link)
	KEPT(struct mqtt_flights *queue, mqtt_flight.queue) /* of the session: held, waiting, sent or dormant */
	KEPT(struct mqtt_part *part, mqtt_flight.filter) /* NULL: no consumer repeats the message */
	/* NULL: it is no retained message, or no longer owed */
	KEPT(struct mqtt_part *retained_for, mqtt_flight.is_retained)
	KEPT(uint64_t seq, mqtt_flight.seq)
	/* of the message; NULL: it needs no acknowledgement any more */
	KEPT(char *ack_subject, mqtt_flight.ack_subject)
	KEPT(char *release_subject, mqtt_flight.release_subject) /* of the stored PUBREL; NULL: that has not arrived */
	KEPT(struct mqtt_encoded packet, mqtt_flight.packet) /* a copy while it waits, if memory allows */
	/* when it was requested again for lack of a copy; 0: not yet */
	KEPT(struct mono refetched, mqtt_flight.refetched)
	KEPT(struct mono sent_at, mqtt_flight.sent_at)
	KEPT(struct mono renewed, mqtt_flight.renewed) /* of a shared subscription: when its ack_wait last began */
	KEPT(int64_t expires_ms, mqtt_flight.expires_ms)
	KEPT(uint64_t listed, mqtt_flight.is_listed) /* the first version of the ledger that holds it; 0: none */
	KEPT(uint16_t id, mqtt_flight.id) /* 0: none yet */
	KEPT(uint8_t qos, mqtt_flight.qos)
	KEPT(bool released, mqtt_flight.released)
	/* its PUBREL waits until JetStream has confirmed the acknowledgement */
	KEPT(bool confirming, mqtt_flight.confirming)
	KEPT(bool release_sent, mqtt_flight.release_sent) /* on this connection */
	KEPT(bool restored, mqtt_flight.restored) /* from the ledger, so its PUBREC may have gone to another process */
);

struct mqtt_ledger MEMBERS( /* qos2_ledger.h */
	KEPT(struct mqtt_flights flights, mqtt_flight.is_listed)
	DERIVED(uint64_t written, stored) /* versions */
	KEPT(uint32_t token, mqtt_session.ledger_token) /* ties it to the record; 0: the session has none */
	DERIVED(uint32_t count)
	KEPT(bool exists, mqtt_session.ledger_exists)
	KEPT(bool dirty, mqtt_session.ledger_dirty)
	KEPT(bool writing, mqtt_session.ledger_dirty)
);

/* What a session waits for.  session.h draws the transitions. */
enum mqtt_state {
	MQTT_SETTLED, /* nothing, or only calls whose result leads nowhere */

	MQTT_SETTING_UP, /* CONNECT */
	MQTT_CONVERTING,
	MQTT_LOADING,
	MQTT_OPENING,
	MQTT_ACCEPTING,

	MQTT_CHANGING, /* SUBSCRIBE and UNSUBSCRIBE */
	MQTT_MEASURING,
	MQTT_CONFIRMING,
	MQTT_FETCHING,
	MQTT_SAVING_BACKLOG,

	MQTT_CLAIMING_WILL, /* without a device */
	MQTT_EVICTING,
};

struct mqtt_session MEMBERS(
	DERIVED(struct wheel_timer timer) /* first: for the Will and expiry; with a device, for deliveries */
	KEPT(struct mqtt_tenant *tenant, mqtt_tenant)
	DERIVED(struct mqtt_device *device) /* may be NULL, like the next */
	TRANSIENT(struct mqtt_device *waiter)
	KEPT(struct mono taken_over, mqtt_session.taken_over)
	DERIVED(SLIST_ENTRY(mqtt_session) inherited)

	TRANSIENT(enum mqtt_state state) /* only session.c sets it */
	TRANSIENT(uint32_t calls) /* the state lasts until they are answered */
	TRANSIENT(struct mqtt_change *change) /* the SUBSCRIBE or UNSUBSCRIBE in work */

	/* Events that wait for the state to end. */
	TRANSIENT(bool failed) /* the work ends, and the record is read again */
	TRANSIENT(bool forestalled) /* another server saved the record before this one did */
	TRANSIENT(bool review_due) /* the timer fired without a device, or a sweep found the record */
	TRANSIENT(bool due) /* the device left, or the record was reviewed */
	TRANSIENT(bool backlog_due)
	TRANSIENT(void *eviction) /* the environment's token; NULL: nobody asked for one */
	TRANSIENT(uint64_t peer_seq) /* of the last record that another server was seen to save */

	TRANSIENT(uint32_t doubts) /* doubt.h: one for each review, until it has no call left */
	TRANSIENT(uint8_t conflicts) /* saves of this CONNECT that were forestalled */
	TRANSIENT(uint8_t evictions) /* devices and records that this eviction has ended */
	DERIVED(bool loaded)
	KEPT(bool dirty, mqtt_session.dirty)
	TRANSIENT(bool resumed)
	KEPT(bool will_stored, mqtt_session.will_stored)
	TRANSIENT(bool foreign) /* another server saved the record that was loaded */

	KEPT(uint64_t seq, mqtt_session.seq) /* of the record; 0: there is none */
	KEPT(uint64_t owner, mqtt_session.owner) /* as mqtt_device.user */
	KEPT(int64_t issued, mqtt_session.issued) /* likewise */
	KEPT(uint32_t expiry_s, mqtt_session.expiry_s) /* 0: it ends with its connection */
	KEPT(int64_t left_ms, mqtt_session.left_ms) /* Unix time of the disconnect; 0 while connected */
	KEPT(struct name_list filters, mqtt_filter)
	DERIVED(uint32_t consumers, shared) /* of the filters: all, and those of shared subscriptions */
	KEPT(struct mqtt_consumer releases, mqtt_session.has_releases)
	KEPT(struct mqtt_will *will, mqtt_will) /* of a device that is gone */
	TRANSIENT(uint64_t will_claim) /* the record that is being replaced to publish it; 0: none */
	DERIVED(bool no_local) /* some filter asked for it */

	/* amend.c */
	TRANSIENT(void (*amended)(struct mqtt_session *, const struct mqtt_context *record))
	KEPT(uint32_t amendments, mqtt_session.amendments)
	KEPT(bool amendable, mqtt_session.amendable)

	/* backlog.c, fetch.c */
	KEPT(TAILQ_HEAD(, mqtt_part) backlogs, mqtt_backlog)
	KEPT(struct id_table live, mqtt_live) /* fingerprints of the retained messages that came live */
	TRANSIENT(struct mqtt_fetch *fetch) /* NULL: none is being fetched */
	DERIVED(bool backlog_changed)
	KEPT(bool backlog_stored, mqtt_session.backlog_stored)

	/* flight.c */
	KEPT(struct mqtt_flights sent, mqtt_flight)
	KEPT(struct mqtt_flights waiting, mqtt_flight)
	KEPT(struct mqtt_flights dormant, mqtt_flight)
	KEPT(struct mqtt_flights held, mqtt_flight) /* behind retained messages that are being fetched */
	DERIVED(uint32_t retained_flights)
	KEPT(struct mqtt_ledger ledger, mqtt_session.ledger_token)
	DERIVED(struct id_table flights) /* by packet identifier */
	DERIVED(size_t waiting_bytes)
	DERIVED(uint32_t in_flight) /* the length of `sent` */
	KEPT(uint16_t last_id, mqtt_session.last_id)

	DERIVED(char hash[NAME_HASH_CHARS + 1])
	KEPT(char id[], mqtt_session.client_id)
);

static inline const struct options *
mqtt_options(const struct mqtt_tenant *t)
{
	return (t->broker->options);
}

static inline bool
mqtt_has_peers(const struct mqtt_tenant *t)
{
	return (t->broker->has_peers);
}

/* mqtt_has_company - other brokers use the same streams, on this server or on others. */
static inline bool
mqtt_has_company(const struct mqtt_tenant *t)
{
	return (t->broker->has_peers || t->broker->siblings > 0);
}

/* A table as a set of numbers other than 0, which can be listed.  mqtt_set_add - 0; -1: no memory.  mqtt_set_next - 0: the end. */
static inline int
mqtt_set_add(struct id_table *set, uintptr_t n)
{
	return (n == 0 ? 0 : id_table_put(set, n, (void *)n)); /* NOLINT(performance-no-int-to-ptr) */
}

static inline uintptr_t
mqtt_set_next(const struct id_table *set, size_t *cursor)
{
	return ((uintptr_t)id_table_next(set, cursor));
}

/* mqtt_queued_bytes - of the requests that wait for JetStream. */
static inline size_t
mqtt_queued_bytes(const struct mqtt_broker *b)
{
	return (b->outbox.len + b->kept_bytes);
}

static inline int64_t
mqtt_now_ms(const struct mqtt_tenant *t)
{
	return (t->broker->wall_ns / NS_PER_MS);
}

#endif
