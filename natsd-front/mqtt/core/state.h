/*
 * state - what the MQTT core keeps in memory.  Callers may read it, and write only where it says
 * so.
 *
 * Each worker has a broker, with a tenant for each account.  A device is a connected client.  A
 * topic filter has a part for each NATS subject that it needs, and a flight is an unfinished
 * delivery.  Below, --< means "has many".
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

/* result of mqtt_part_take(): the message is not sent now, since a JetStream consumer will deliver
 * it */
#define MQTT_FROM_STREAM (-2)
#define MQTT_BUF BUF_INIT(SIZE_MAX / 2)
#define MQTT_NAME_MAX 48
#define MQTT_WINDOW 1024u /* packets of a publisher that may wait for their acknowledgement */
#define MQTT_ALIASES 64u
#define MQTT_CONFLICTS_MAX 3 /* most times that a CONNECT starts over because another server wrote first */
#define MQTT_NEVER UINT32_MAX /* a session expiry interval that never ends */
/* a CONNECT this soon after a takeover of its session is delayed by this time, and then refused */
#define MQTT_BAN_NS NS_PER_S

struct account;
struct mqtt_context;

struct mqtt_broker { /* the MQTT state of one worker */
	const struct mqtt_env *env;
	void *ctx;
	unsigned index, siblings; /* the worker's number, and how many other workers there are */

	/* The caller updates these before each call into the core. */
	struct mono now;
	int64_t wall_ns;
	const struct options *options;
	size_t max_pending;
	size_t queued_elsewhere; /* sum of mqtt_queued_bytes() of the other workers */
	/* the server has links, so other servers may hold or use the MQTT streams */
	bool has_peers;
	bool stopping;
	bool retiring; /* a hand-over has begun: no new work is started (broker_pack.h) */

	SLIST_HEAD(, mqtt_tenant) tenants;
	struct id_table devices; /* clients that have called mqtt_device_join(), by number */
	struct wheel *timers;	 /* the sessions' timers */
	char node[NAME_HASH_CHARS + 1]; /* hash of the server's name */
	/* names this worker in the reply subjects of its requests; on worker 0 it is the hash of
	 * the server's name */
	char name[NAME_HASH_CHARS + 1];
	/* in every account, this worker has subscribed to learn when another server saves a
	 * session */
	bool watches_peer_saves;

	/* Requests to JetStream and their replies (request.c). */
	struct buf outbox, inbox;
	/* publish acknowledgements from an unexpected JetStream domain, kept until JetStream has
	 * said which domain holds the MQTT streams */
	struct buf unplaced;
	bool has_new_domain;
	/* `scratch`, `object` and `writer` are temporary memory for JSON (document.h). */
	struct arena scratch;
	struct buf object;
	struct json_out writer;
	struct id_table calls;
	TAILQ_HEAD(mqtt_calls, mqtt_call) calls_by_age;
	uint64_t last_call;
	/*
	 * Requests up to this id have already been reported as delayed
	 * (mqtt_overwrite_note_waiting).  That report keeps a delayed retained message from
	 * replacing a newer one.
	 */
	uint64_t last_waiting;
	/* id of the last call of mqtt_broker_probe(), which tests before a hand-over whether
	 * JetStream answers */
	uint64_t last_probe;
	bool blocked;	   /* the first request in `outbox` waits for natsd-js */
	/* While `outbox` is being sent: the id of the latest call taken from it, or 1 before the
	 * first.  Otherwise 0. */
	uint64_t sending;
	/* bytes in the copies of requests that are kept for a retry (mqtt_call.kept) */
	size_t kept_bytes;
	/* bytes in the copies of sent messages, kept in case the stream's leader changes
	 * (mqtt_call.sent) */
	size_t sent_bytes;
	size_t brief_waits;
	struct mono retry_at;

	/* Temporary buffers for the incoming message and the outgoing packet. */
	struct buf lines, headers, packet, properties, stamped;
	char subject[MQTT_SUBJECT_MAX], reply[MQTT_SUBJECT_MAX];
};

/* A subscription of the server itself.  `take` runs while a message is being delivered: it may
 * write to connections and queue requests, but must not subscribe or unsubscribe. */
struct mqtt_inbox {
	void (*take)(void *ctx, const struct msg *);
	void *ctx;
	void *sub; /* the result of env->listen; NULL: not subscribed */
};

enum mqtt_domain_state { MQTT_DOMAIN_ASSUMED, MQTT_DOMAIN_ASKED, MQTT_DOMAIN_KNOWN };

enum mqtt_legacy { /* whether an account has sessions in nats-server's old format (legacy.h) */
	MQTT_LEGACY_NONE,
	MQTT_LEGACY_FOUND, /* this worker has found some, and has not begun to convert them all */
	MQTT_LEGACY_CONVERTING,
};

struct mqtt_tenant { /* the MQTT state of one account on one worker */
	SLIST_ENTRY(mqtt_tenant) link;
	struct mqtt_broker *broker;
	struct account *account; /* like ctx, opaque to the core and only passed to mqtt_env */
	void *ctx;
	const char *name;
	struct id_table sessions; /* by the hash of the client ID */
	struct id_table shares;	  /* this worker's members of shared subscriptions, by consumer */
	/* sessions from the previous front that are not resumed yet, the latest first */
	SLIST_HEAD(, mqtt_session) inherited;
	struct mqtt_inbox replies;
	/* receives JetStream's acknowledgement whenever a server stores a session, to notice
	 * takeovers */
	struct mqtt_inbox saves;

	/* the JetStream domain of the MQTT streams, as STREAM.INFO has reported it; NULL: the
	 * configured domain is assumed */
	char *domain;
	enum mqtt_domain_state domain_state;

	/* Client IDs that keep reconnecting (flapper.c). */
	struct id_table flappers;
	TAILQ_HEAD(, mqtt_flapper) flappers_by_age;

	/* when $MQTT_msgs got its leader (0: unknown), and the earliest time to ask for that
	 * again */
	struct mono leader_since, asks_leader_at;

	size_t held;		/* messages that are kept back until their stream has a leader */
	size_t fetches;		/* fetch.c: sessions that are fetching retained messages */
	uint64_t sweeps;	/* scans of the stored sessions that have begun (sweep.c) */
	struct mono orphans_at; /* when to search for unused consumers again; 0: now */
	enum mqtt_legacy legacy;
	bool has_streams, swept;
	/* stored sessions may be missing from memory until this worker has scanned them all
	 * (doubt.h) */
	bool has_doubt;
	/*
	 * a CONNECT has verified that the MQTT streams exist, so the stored sessions can be scanned
	 */
	bool sweep_due;
	/* this worker scans the account's stored sessions, for the other workers too */
	bool reads_records;
	bool keeps_retain_flag;	  /* some subscription asked for Retain As Published */
};

struct mqtt_device MEMBERS(
	/* The caller sets these before mqtt_device_join(). */
	DERIVED(struct mqtt_broker *broker)
	DERIVED(uint64_t number) /* identifies the connection; never reused, never 0 */
	KEPT(const char *id, mqtt_device.client_id) /* the client ID; borrowed */
	DERIVED(uint64_t user) /* mqtt_hash_key() of the user's name; 0: anonymous */
	DERIVED(int64_t issued) /* Unix time at which the user's JWT was issued; 0: no JWT */
	KEPT(bool v5, mqtt_device.v5)

	/* the session that the client has or waits for; NULL: none */
	KEPT(struct mqtt_session *session, mqtt_session)
	KEPT(struct mqtt_will *will, mqtt_will) /* the Will from the client's CONNECT; NULL: none */
	TRANSIENT(bool clean_start, assigned_id)
	KEPT(bool accepted, mqtt_device.client_id) /* CONNACK was sent */
	TRANSIENT(bool left) /* the client has sent a DISCONNECT that discards its Will */
	/* the client has closed its socket; only its remaining input is still read */
	KEPT(bool peer_closed, mqtt_device.peer_has_closed)
	TRANSIENT(bool replaced) /* another connection with its client ID has taken over */
	/* the enum mqtt_code for the final CONNACK or DISCONNECT; 0: derived from the reason for
	 * closing */
	TRANSIENT(uint8_t refusal)
	KEPT(uint16_t receive_max, mqtt_device.receive_max)
	KEPT(uint32_t expiry_s, mqtt_session.expiry_s)
	KEPT(uint32_t packet_max, mqtt_device.packet_max)

	/* The client as a publisher (publish.c). */
	/* circular buffer of MQTT_WINDOW pending acknowledgements; NULL while it is empty */
	TRANSIENT(struct mqtt_ack *acks)
	TRANSIENT(uint32_t first_ack, end_ack)
	KEPT(struct id_table staged, mqtt_staged) /* identifiers of QoS 2 messages that await their PUBREL */
	/* the topic of each of the MQTT_ALIASES topic aliases; NULL until one is used */
	KEPT(char **aliases, mqtt_alias)

	/* How many of the client's QoS 1 messages were sent to the stream $MQTT_msgs, and how many
	 * of those JetStream has answered.  Used to notice messages stored out of order. */
	TRANSIENT(uint64_t stores_sent, stores_settled)
	TRANSIENT(struct mono resent_at)

	/* While retained messages are fetched, newly published messages of QoS 0 wait here. */
	KEPT(bool deferring, mqtt_device.is_fetching)
	KEPT(struct buf deferred, mqtt_device.deferred)
);

struct mqtt_message {
	unsigned flags; /* the DUP, QoS and RETAIN bits of PUBLISH */
	struct str subject, reply, payload;
	/* from an MQTT publisher: only the header lines for its properties; otherwise a complete
	 * NATS header block */
	struct str headers;
	struct str user;    /* the publisher's user name */
};

struct mqtt_encoded { /* a PUBLISH packet in wire format */
	uint8_t *data;
	size_t size;
	size_t id_at; /* offset of the packet identifier in `data` */
};

struct mqtt_consumer MEMBERS(
	/* the JetStream consumer's name; "": there is no consumer */
	KEPT(char name[MQTT_NAME_MAX], mqtt_consumer.name)
	KEPT(char deliver_subject[MQTT_NAME_MAX], mqtt_consumer.deliver_subject)
	/* this and max_ack_pending are the values with which the consumer was created */
	KEPT(int64_t ack_wait_ns, mqtt_consumer.ack_wait_ns)
	KEPT(uint16_t max_ack_pending, mqtt_consumer.max_ack_pending)
	DERIVED(struct mqtt_inbox inbox)
);

/* The range of sequences in $MQTT_rmsgs from which a subscription has yet to get retained messages
 * (backlog.h). */
struct mqtt_backlog MEMBERS(
	DERIVED(TAILQ_ENTRY(mqtt_part) link)
	/* the next sequence to fetch; 0: none, and the subscription is not in session->backlogs */
	KEPT(uint64_t next, mqtt_backlog.next)
	KEPT(uint64_t last, mqtt_backlog.last) /* the end of the range; 0: not known yet */
);

/* The subscription to one NATS subject of a topic filter: "a/#" needs "a.>" and "a". */
struct mqtt_part MEMBERS(
	DERIVED(struct mqtt_filter *filter)
	KEPT(char *key, mqtt_filter.key)
	DERIVED(struct str subject) /* points into `key` */
	/* the NATS subscription; NULL: no client is connected, or it is not permitted */
	DERIVED(void *live)
	KEPT(struct mqtt_consumer consumer, mqtt_consumer)
	KEPT(struct id_table flights, mqtt_flight) /* unfinished deliveries, by stream sequence */
	KEPT(struct mqtt_backlog backlog, mqtt_backlog)
	DERIVED(uint32_t retained_flights)
	/* In a shared subscription (share.h): the entry in this worker's list of members, and a
	 * NATS subscription that shows other servers that there is a member. */
	DERIVED(LIST_ENTRY(mqtt_part) member)
	DERIVED(struct mqtt_inbox presence)
	/* If a shared subscription's message reaches a member that lacks permission for it, that
	 * member's worker or server passes it on (relay.h).  This inbox receives such messages. */
	DERIVED(struct mqtt_inbox relay)
	/* this member of a shared subscription was announced to other servers since it last
	 * subscribed */
	TRANSIENT(bool announced)
);

struct mqtt_filter MEMBERS(
	DERIVED(struct mqtt_session *session)
	DERIVED(bool shared)
	/* the previous front had an active subscription for this filter */
	KEPT(bool was_started, mqtt_filter.is_started)
	KEPT(uint32_t identifier, mqtt_filter.identifier)
	KEPT(uint8_t options, mqtt_filter.options)
	DERIVED(uint8_t nparts)
	KEPT(struct mqtt_part parts[], mqtt_filter.key)
);

TAILQ_HEAD(mqtt_flights, mqtt_flight);

struct mqtt_flight MEMBERS( /* one unfinished delivery to a client (flight.h) */
	DERIVED(TAILQ_ENTRY(mqtt_flight) link, ledger_link)
	/* the session's list that holds this delivery: `held` (behind retained messages), `waiting`
	 * (to be sent), `sent`, or `dormant` (until JetStream redelivers it) */
	KEPT(struct mqtt_flights *queue, mqtt_flight.queue)
	/* the subscription whose consumer would redeliver the message; NULL: none */
	KEPT(struct mqtt_part *part, mqtt_flight.filter)
	/* if the message is sent as a retained one, the subscription that it is for; else NULL */
	KEPT(struct mqtt_part *retained_for, mqtt_flight.is_retained)
	KEPT(uint64_t seq, mqtt_flight.seq)
	/* the subject that acknowledges the message to JetStream; NULL: no longer needed */
	KEPT(char *ack_subject, mqtt_flight.ack_subject)
	/* QoS 2: a pending PUBREL is kept as a JetStream message.  This subject acknowledges that
	 * message; NULL: JetStream has not delivered it yet. */
	KEPT(char *release_subject, mqtt_flight.release_subject)
	/* a copy of the PUBLISH while it waits to be sent, if memory allows */
	KEPT(struct mqtt_encoded packet, mqtt_flight.packet)
	/* when the message was requested from JetStream again because no copy was in memory; 0: not
	 * yet */
	KEPT(struct mono refetched, mqtt_flight.refetched)
	KEPT(struct mono sent_at, mqtt_flight.sent_at)
	/* in a shared subscription: when the message's ack_wait last began */
	KEPT(struct mono renewed, mqtt_flight.renewed)
	KEPT(int64_t expires_ms, mqtt_flight.expires_ms)
	/* A session stores the packet identifiers of its QoS 2 deliveries in JetStream, and numbers
	 * these writes.  This is the first write that includes this delivery; 0: none does. */
	KEPT(uint64_t listed, mqtt_flight.is_listed)
	KEPT(uint16_t id, mqtt_flight.id) /* the packet identifier; 0: none yet */
	KEPT(uint8_t qos, mqtt_flight.qos)
	KEPT(bool released, mqtt_flight.released)
	/* QoS 2: the message was acknowledged to JetStream, and PUBREL is sent once JetStream
	 * confirms that */
	KEPT(bool confirming, mqtt_flight.confirming)
	/* PUBREL was sent on the present connection */
	KEPT(bool release_sent, mqtt_flight.release_sent)
	/* the delivery was rebuilt from the stored session, so the client may already have answered
	 * it to another server or an earlier process */
	KEPT(bool restored, mqtt_flight.restored)
);

/* The packet identifiers of a session's QoS 2 deliveries, which are stored in JetStream
 * (qos2_ledger.h). */
struct mqtt_ledger MEMBERS(
	KEPT(struct mqtt_flights flights, mqtt_flight.is_listed)
	/* version numbers of the session's list of QoS 2 deliveries: the last one sent to
	 * JetStream, and the last one confirmed */
	DERIVED(uint64_t written, stored)
	/* a number stored both with this list and in the session's record; if the two differ, the
	 * list is outdated.  0: there is no list */
	KEPT(uint32_t token, mqtt_session.ledger_token)
	DERIVED(uint32_t count)
	/* stream sequence of the stored list; 0: there is none; or MQTT_LEDGER_UNKNOWN */
	KEPT(uint64_t seq, mqtt_session.ledger_seq)
	KEPT(bool dirty, mqtt_session.ledger_dirty)
	TRANSIENT(bool writing)
);

/* What a session waits for.  session.h draws the transitions. */
enum mqtt_state {
	MQTT_SETTLED, /* idle; open requests, if any, need no further step */

	MQTT_SETTING_UP, /* this and the next five are the steps of a CONNECT */
	MQTT_CONVERTING,
	MQTT_LOADING,
	MQTT_OPENING,
	MQTT_RELOADING_LEDGER,
	MQTT_ACCEPTING,

	MQTT_PREPARING, /* the first step of a SUBSCRIBE or UNSUBSCRIBE */
	MQTT_CHANGING,
	MQTT_MEASURING,
	MQTT_CONFIRMING,
	MQTT_FETCHING,
	MQTT_SAVING_BACKLOG,

	/* CLAIMING_WILL: the stored session is being rewritten, which decides which server
	 * publishes its Will.  EXPIRING: likewise, before an expired session is erased.  EVICTING: the
	 * session is being ended at an operator's request. */
	MQTT_CLAIMING_WILL,
	MQTT_EXPIRING,
	MQTT_EVICTING,
};

struct mqtt_session MEMBERS(
	/* Must be first, for casts.  Without a client it times the Will and the expiry; with one,
	 * periodic work on deliveries. */
	DERIVED(struct wheel_timer timer)
	KEPT(struct mqtt_tenant *tenant, mqtt_tenant)
	/* the connected client; `waiter` is one that waits to take over.  Both may be NULL. */
	DERIVED(struct mqtt_device *device)
	TRANSIENT(struct mqtt_device *waiter)
	KEPT(struct mono taken_over, mqtt_session.taken_over)
	DERIVED(SLIST_ENTRY(mqtt_session) inherited)

	TRANSIENT(enum mqtt_state state) /* only session.c sets it */
	/* Number of unanswered JetStream requests; the session stays in its present `state` until
	 * this is 0. */
	TRANSIENT(uint32_t calls)
	TRANSIENT(struct mqtt_change *change) /* the SUBSCRIBE or UNSUBSCRIBE being handled */
	/* the id of the broker's last call before the latest SUBSCRIBE */
	TRANSIENT(uint64_t subscribed_call)

	/* Pending events, which are handled once the session's open requests are answered. */
	/* a step has failed: the session's data in memory is dropped, and must be loaded again */
	TRANSIENT(bool failed)
	/* JetStream refused to store the session or its ledger, since another server had changed it */
	TRANSIENT(bool save_conflicted)
	/* the stored session must be loaded and checked for expiry, because its timer fired without
	 * a client or a scan found it */
	TRANSIENT(bool review_due)
	/* check whether the Will is due or the session has expired; set when the client has left,
	 * or the session was loaded without a client */
	TRANSIENT(bool due)
	TRANSIENT(bool backlog_due)
	/* identifies an operator's pending request to end the session, and is passed to the
	 * callback env->evicted with the outcome; NULL: none */
	TRANSIENT(void *eviction)
	/* stream sequence at which another server was last seen to store this session; above `seq`,
	 * that server has taken it over */
	TRANSIENT(uint64_t peer_seq)

	/*
	 * The number of unfinished requests to load this session from JetStream.  Each is also in
	 * the account's count of sessions that may be missing from memory (doubt.h), and is
	 * subtracted there when the load ends.
	 */
	TRANSIENT(uint32_t doubts)
	/*
	 * how often this CONNECT has started over because another server changed the stored session
	 */
	TRANSIENT(uint8_t conflicts)
	/* attempts so far to end this session at an operator's request, by closing its client or
	 * expiring its record; limits the retries */
	TRANSIENT(uint8_t evictions)
	DERIVED(bool loaded)
	KEPT(bool dirty, mqtt_session.dirty)
	TRANSIENT(bool resumed)
	KEPT(bool will_stored, mqtt_session.will_stored)
	TRANSIENT(bool foreign) /* the stored session was last written by another server */

	/* stream sequence of the session's record; 0: none is stored */
	KEPT(uint64_t seq, mqtt_session.seq)
	/* mqtt_hash_key() of the name of the user who owns the session; 0: anonymous */
	KEPT(uint64_t owner, mqtt_session.owner)
	/* Unix time at which the owner's JWT was issued; 0: no JWT */
	KEPT(int64_t issued, mqtt_session.issued)
	/* how long the session outlives its connection; 0: not at all */
	KEPT(uint32_t expiry_s, mqtt_session.expiry_s)
	KEPT(int64_t left_ms, mqtt_session.left_ms) /* Unix time of the disconnect; 0 while connected */
	KEPT(struct name_list filters, mqtt_filter)
	/* counts of its filters' consumers: all, and those of shared subscriptions */
	DERIVED(uint32_t consumers, shared)
	KEPT(struct mqtt_consumer releases, mqtt_session.has_releases)
	/* to be deleted once the record is saved (obsolete.h): consumers' names, each ended by NUL */
	TRANSIENT(struct buf obsolete_consumers)
	TRANSIENT(bool staged_is_obsolete)
	/* the pending Will of a client that has disconnected */
	KEPT(struct mqtt_will *will, mqtt_will)
	/*
	 * Servers decide which of them publishes a due Will by racing to rewrite the stored
	 * session.  During this server's attempt, this is the stream sequence of the version to
	 * replace; else 0.
	 */
	TRANSIENT(uint64_t will_claim)
	/* the last client's Will was published, so it is ignored if the stored session still has it */
	TRANSIENT(bool will_is_done)
	DERIVED(bool no_local) /* some filter has the option No Local */

	/* An amendment stores a change to the session without rewriting its whole record (amend.h).
	 * `amended` is called when a loaded record has been merged with its amendments.
	 * `amendments` counts the stored ones, and `amendable` says whether the stored record
	 * allows any. */
	TRANSIENT(void (*amended)(struct mqtt_session *, const struct mqtt_context *record))
	KEPT(uint32_t amendments, mqtt_session.amendments)
	KEPT(bool amendable, mqtt_session.amendable)

	/* Retained messages that are still to be sent (backlog.c, fetch.c). */
	KEPT(TAILQ_HEAD(, mqtt_part) backlogs, mqtt_backlog)
	/* Hashes of retained messages that reached the client directly while the stored ones were
	 * being fetched.  The fetch skips them, to avoid duplicates. */
	KEPT(struct id_table live, mqtt_live)
	TRANSIENT(struct mqtt_fetch *fetch) /* NULL: no retained messages are being fetched */
	DERIVED(bool backlog_changed)
	KEPT(bool backlog_stored, mqtt_session.backlog_stored)

	/* Unfinished deliveries (flight.c). */
	KEPT(struct mqtt_flights sent, mqtt_flight)
	KEPT(struct mqtt_flights waiting, mqtt_flight)
	KEPT(struct mqtt_flights dormant, mqtt_flight)
	/* deliveries that wait until the retained messages are fetched */
	KEPT(struct mqtt_flights held, mqtt_flight)
	DERIVED(uint32_t retained_flights)
	KEPT(struct mqtt_ledger ledger, mqtt_session.ledger_token)
	DERIVED(struct id_table flights) /* unfinished deliveries, by packet identifier */
	DERIVED(size_t waiting_bytes)
	DERIVED(uint32_t in_flight) /* the number of deliveries that are sent and unfinished */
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

/* mqtt_streams_are_shared - whether other workers or other servers use the same MQTT streams. */
static inline bool
mqtt_streams_are_shared(const struct mqtt_tenant *t)
{
	return (t->broker->has_peers || t->broker->siblings > 0);
}

/*
 * An id_table used as a set of numbers other than 0.
 * mqtt_set_add - returns 0, or -1 without memory.
 * mqtt_set_next - iterates over the set; returns 0 at the end.
 */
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

/* mqtt_queued_bytes - total size of the requests that wait to be sent to JetStream, or sent
 * again. */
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
