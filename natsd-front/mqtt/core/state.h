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
	bool retiring; /* handover.h */

	SLIST_HEAD(, mqtt_tenant) tenants;
	struct id_table devices; /* those that have joined, by number */
	struct wheel *timers;	 /* of sessions */
	char node[NAME_HASH_CHARS + 1]; /* names the server */
	char name[NAME_HASH_CHARS + 1]; /* names this broker; the first is named like its server */
	bool hears_peers;		/* all tenants listen for saves */

	/* request.c */
	struct buf outbox, inbox;
	struct arena scratch; /* document.h, like the next two */
	struct buf object;
	struct json_out writer;
	struct id_table calls;
	TAILQ_HEAD(, mqtt_call) calls_by_age;
	uint64_t last_call;
	uint64_t last_probe; /* handover.c: last_call after mqtt_broker_probe() */
	bool blocked;	   /* the first request waits for natsd-js */
	size_t kept_bytes; /* of the requests that may be sent again */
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

	/* flapper.c */
	struct id_table flappers;
	TAILQ_HEAD(, mqtt_flapper) flappers_by_age;

	size_t held;		/* request.c: stores that wait for a stream leader */
	size_t fetches;		/* fetch.c: sessions that are fetching retained messages */
	uint64_t sweeps;	/* sweep.c: how many have begun */
	struct mono orphans_at; /* orphans.c: of the next search; 0: now */
	bool has_streams, swept;
	bool sweep_due;		  /* a CONNECT has found the streams */
	bool reads_records;	  /* it sweeps for its siblings too */
	bool keeps_retain_flag;	  /* some subscription asked for Retain As Published */
};

struct mqtt_device {
	/* The caller sets these before mqtt_device_join(). */
	struct mqtt_broker *broker;
	uint64_t number; /* never used twice; not 0 */
	const char *id;	 /* the client ID; borrowed */
	uint64_t user;	 /* mqtt_hash_key() of its name; 0: anonymous */
	int64_t issued;	 /* Unix time of its user's JWT; 0: it has none */
	bool v5;

	struct mqtt_session *session; /* that it has or waits for; NULL: none */
	struct mqtt_will *will;	      /* NULL: none */
	bool clean_start, assigned_id;
	bool accepted;	 /* CONNACK was sent */
	bool left;	 /* by a DISCONNECT that discards the Will */
	bool peer_closed; /* only its remaining input is still read */
	bool replaced;	 /* by another connection with its client ID */
	uint8_t refusal; /* enum mqtt_code for its last packet; 0: it follows from how it ended */
	uint16_t receive_max;
	uint32_t expiry_s, packet_max;

	/* publish.c */
	struct mqtt_ack *acks; /* a ring of MQTT_WINDOW; NULL while it is empty */
	uint32_t first_ack, end_ack;
	struct id_table staged; /* identifiers of QoS 2 messages that await their PUBREL */
	char **aliases;		/* [MQTT_ALIASES], or NULL */

	/* While retained messages are fetched, newer ones of QoS 0 wait here. */
	bool deferring;
	struct buf deferred;
};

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

struct mqtt_consumer {
	char name[MQTT_NAME_MAX]; /* "": there is none */
	char deliver_subject[MQTT_NAME_MAX];
	int64_t ack_wait_ns; /* these two as at its creation */
	uint16_t max_ack_pending;
	struct mqtt_inbox inbox;
};

struct mqtt_backlog { /* backlog.h: the sequences in $MQTT_rmsgs that a part is still owed */
	TAILQ_ENTRY(mqtt_part) link;
	uint64_t next; /* 0: none, and the part is not in its session's list */
	uint64_t last; /* 0: not known yet */
};

struct mqtt_part { /* filter.h */
	struct mqtt_filter *filter;
	char *key;
	struct str subject; /* in key */
	void *live;	    /* the environment's subscription; NULL: no device, or not permitted */
	struct mqtt_consumer consumer;
	struct id_table flights; /* by stream sequence */
	struct mqtt_backlog backlog;
	uint32_t retained_flights;
	LIST_ENTRY(mqtt_part) member; /* share.h, like the next */
	struct mqtt_inbox presence;
	struct mqtt_inbox relay; /* relay.h */
	bool announced;		 /* to peers, since it last began to listen */
};

struct mqtt_filter {
	struct mqtt_session *session;
	bool shared;
	bool was_started; /* by the broker that handed it over */
	uint32_t identifier;
	uint8_t options, nparts;
	struct mqtt_part parts[];
};

TAILQ_HEAD(mqtt_flights, mqtt_flight);

struct mqtt_flight { /* flight.h */
	TAILQ_ENTRY(mqtt_flight) link, ledger_link;
	struct mqtt_flights *queue;	/* of the session: held, waiting, sent or dormant */
	struct mqtt_part *part;		/* NULL: no consumer repeats the message */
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
	bool confirming; /* its PUBREL waits until JetStream has confirmed the acknowledgement */
	bool release_sent; /* on this connection */
	bool restored;	   /* from the ledger, so its PUBREC may have gone to another process */
};

struct mqtt_ledger { /* ledger.h */
	struct mqtt_flights flights;
	uint64_t written, stored; /* versions */
	uint32_t token;		  /* ties it to the record; 0: the session has none */
	uint32_t count;
	bool exists, dirty, writing;
};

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

struct mqtt_session {
	struct wheel_timer timer; /* first: for the Will and expiry; with a device, for deliveries */
	struct mqtt_tenant *tenant;
	struct mqtt_device *device, *waiter; /* each may be NULL */
	struct mono taken_over;
	SLIST_ENTRY(mqtt_session) inherited;

	enum mqtt_state state; /* only session.c sets it */
	uint32_t calls;	       /* the state lasts until they are answered */
	struct mqtt_change *change; /* the SUBSCRIBE or UNSUBSCRIBE in work */

	/* Events that wait for the state to end. */
	bool failed;	  /* the work ends, and the record is read again */
	bool forestalled; /* another server saved the record before this one did */
	bool review_due;  /* the timer fired without a device, or a sweep found the record */
	bool due;	  /* the device left, or the record was reviewed */
	bool backlog_due;
	void *eviction;	   /* the environment's token; NULL: nobody asked for one */
	uint64_t peer_seq; /* of the last record that another server was seen to save */

	uint8_t conflicts; /* saves of this CONNECT that were forestalled */
	uint8_t evictions; /* devices and records that this eviction has ended */
	bool loaded, dirty, resumed, will_stored;
	bool foreign; /* another server saved the record that was loaded */

	uint64_t seq;	   /* of the record; 0: there is none */
	uint64_t owner;	   /* as mqtt_device.user */
	int64_t issued;	   /* likewise */
	uint32_t expiry_s; /* 0: it ends with its connection */
	int64_t left_ms;   /* Unix time of the disconnect; 0 while connected */
	struct name_list filters;
	uint32_t consumers, shared; /* of the filters: all, and those of shared subscriptions */
	struct mqtt_consumer releases;
	struct mqtt_will *will; /* of a device that is gone */
	uint64_t will_claim;	/* the record that is being replaced to publish it; 0: none */
	bool no_local;		/* some filter asked for it */

	/* amend.c */
	void (*amended)(struct mqtt_session *, const struct mqtt_context *record);
	uint32_t amendments;
	bool amendable;

	/* backlog.c, fetch.c */
	TAILQ_HEAD(, mqtt_part) backlogs;
	struct id_table live;	  /* fingerprints of the retained messages that came live */
	struct mqtt_fetch *fetch; /* NULL: none is being fetched */
	bool backlog_changed, backlog_stored;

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
