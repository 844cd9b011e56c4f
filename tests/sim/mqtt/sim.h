/*
 * sim - up to three servers with the MQTT core, one JetStream and four clients, in one process and in
 * simulated time.  Everything follows from a seed.  The clients check what they receive; a violation
 * prints the seed and aborts.  NATSD_SIM_TRACE=1 prints every message.
 */
#ifndef TESTS_SIM_MQTT_SIM_H
#define TESTS_SIM_MQTT_SIM_H

#include "natsd-front/mqtt/core/core.h"
#include "tests/unit/seed.h"

#define SIM_SERVERS 3u
#define SIM_CLIENTS 4u
#define SIM_VALUES 512u /* that a client may publish; they count from 1 */
#define SIM_JETSTREAM SIM_SERVERS /* as an end of a link */
#define SIM_ACK_WAIT_MS 30000
#define SIM_TEXT 160

struct sim_message {
	struct str to, subject, reply, headers, payload;
};

struct sim_sub {
	LIST_ENTRY(sim_sub) link;
	struct mqtt_inbox *inbox; /* or */
	struct mqtt_part *part;
	char subject[SIM_TEXT], queue[SIM_TEXT];
};

struct sim_conn {
	struct mqtt_device device; /* first */
	LIST_ENTRY(sim_conn) link;
	struct sim_server *server;
	struct sim_client *client;
	struct buf input, output;
	int64_t arrival[2];    /* of the last packet to the server, and to the client */
	int64_t wake_at;       /* to join after a delay, or to end after a ban; 0: never */
	bool cut;	       /* packets are lost */
	bool connected, banned, paused, closing, ended;
	bool stopped;	/* by a shutdown */
	unsigned wills; /* that were stored */
};

#define SIM_TALLIES_MAX 32

struct sim_tally {
	uint64_t key;
	int64_t sum;
};

struct sim_server {
	struct sim *sim;
	unsigned number;
	char name[4];
	struct mqtt_broker *broker; /* NULL: it is down */
	struct sim_tally tallies[SIM_TALLIES_MAX];
	size_t ntallies;
	struct id_table contests;
	struct mqtt_tenant *tenant;
	LIST_HEAD(, sim_sub) subs;
	struct options options;
	uint64_t epoch;	    /* messages to it from an earlier one are lost */
	int64_t cut_until;  /* with peers it has no links; without, natsd-js is away */
	int64_t stop_by, discover_at;
	int64_t settle_by; /* of a hand-over: devices that still wait are closed then; 0: that is over */
	int64_t pack_at;
	int64_t paused_until; /* afterwards; all that is sent to it waits */
	bool dying; /* its output goes nowhere */
};

struct sim_client {
	struct sim *sim;
	unsigned number;
	char id[4];
	bool v5, shares, user_is_gone;
	bool clean; /* its session ends with its connection, so it must not reconnect */
	bool first_only; /* it subscribes to the topic of client 0, without a wildcard */
	unsigned publish_qos, subscribe_qos;
	uint16_t receive_max;
	uint32_t will_delay_s;
	struct sim_conn *conn; /* NULL: it has none */
	int64_t read_at;       /* its last packet */
	bool raced; /* two servers had its CONNECT at once, so the older may have won */
	bool online, has_session, wants_subscription, subscribed;
	bool unsubscribing; /* awaits UNSUBACK */

	/* As a publisher, whose values are also its packet identifiers. */
	struct { bool retained, released, done; } sent[SIM_VALUES];
	unsigned last_sent, last_retained; /* the latter of those that are done */
	uint64_t last_stored_by;	   /* the latest connection whose message was stored */
	uint64_t last_retained_by;	   /* the same for a retained message */
	bool retained_is_stale;		   /* a server that was cut off stored one of an earlier connection after that */

	/* As a subscriber, for each publisher. */
	struct {
		unsigned owed_from, owed_retained; /* 0: nothing */
		unsigned highest, highest_retained;
		uint8_t copies[SIM_VALUES];
	} from[SIM_CLIENTS];
	struct id_table unreleased;	/* identifiers of QoS 2 */
	struct id_table unacknowledged; /* identifiers in flight on this connection */
};

struct sim {
	uint64_t seed;
	struct seed random;
	int64_t now; /* ms */
	bool trace;
	unsigned count;	  /* of servers */
	unsigned latency; /* at most so many ms */
	bool lossy;	  /* a link was cut */
	bool calm; /* hand-overs are its only faults, and no client may notice them */
	struct sim_server servers[SIM_SERVERS];
	struct sim_client clients[SIM_CLIENTS];
	struct sim_jetstream *jetstream;
	LIST_HEAD(, sim_conn) conns;
	uint64_t last_conn;
	TAILQ_HEAD(sim_packets, sim_packet) packets; /* by arrival */
	int64_t arrival[SIM_SERVERS + 1][SIM_SERVERS + 1];
	unsigned evictions[MQTT_EVICTION_FAILED + 1];
};

#define FOR_SERVERS(s, sim) \
	for (struct sim_server *(s) = (sim)->servers; (s) < (sim)->servers + (sim)->count; (s)++)
#define FOR_CONNS(c, s) \
	for (struct sim_conn *(c) = LIST_FIRST(&(s)->sim->conns); (c) != NULL; (c) = LIST_NEXT(c, link)) \
		if ((c)->server == (s) && !(c)->ended)
#define FOR_CLIENTS(c, sim) \
	for (struct sim_client *(c) = (sim)->clients; (c) < (sim)->clients + SIM_CLIENTS; (c)++)

/* sim.c */
struct sim *sim_new(uint64_t seed, unsigned count); /* the servers run, and no client is connected */
void sim_free(struct sim *);
void sim_run(struct sim *, int64_t ms);
unsigned sim_below(struct sim *, unsigned n);
#define sim_check(sim, holds, rule) ((holds) ? (void)0 : sim_fail(sim, rule))
[[noreturn]] void sim_fail(const struct sim *, const char *rule);
void sim_trace(const struct sim *, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void *sim_alloc(size_t); /* zeroed */

/* sim_send - over a link.  sim_route - to all that subscribe, from a server or JetStream.  False: nobody.
 * sim_transmit - over a connection; no bytes: its end. */
void sim_send(struct sim *, unsigned from, unsigned to, const struct sim_message *);
bool sim_route(struct sim *, unsigned from, const struct sim_message *);
bool sim_has_interest(const struct sim *, struct str subject);
void sim_transmit(struct sim_conn *, bool to_client, struct str bytes, int64_t delay_ms);

/* server.c */
void server_start(struct sim_server *);
void server_stop(struct sim_server *); /* it is down within 3 s */
void server_crash(struct sim_server *);
void server_hand_over(struct sim_server *); /* to a new broker, once this one has settled */
void server_cut(struct sim_server *, int64_t ms);
bool server_is_linked(const struct sim_server *);
struct mqtt_tenant *server_enter(struct sim_server *); /* for an input */
void server_turn(struct sim_server *);
int64_t server_due(const struct sim_server *);
void server_receive(struct sim_server *, const struct sim_message *);
void server_read(struct sim_conn *, struct str bytes);

/* parcel.c: the broker and its devices in a real image.  parcel_unpack - into a fresh broker; a connection that is
 * closing stands for one whose login is refused. */
void parcel_pack(const struct sim_server *);
void parcel_unpack(struct sim_server *);

/* jetstream.c */
struct sim_jetstream *jetstream_new(struct sim *);
void jetstream_free(struct sim_jetstream *);
bool jetstream_listens(struct str subject);
void jetstream_receive(struct sim_jetstream *, const struct sim_message *);
int64_t jetstream_turn(struct sim_jetstream *); /* returns when the next is due */
bool jetstream_lists_id(const struct sim_jetstream *, const char *client_id, unsigned id); /* in the session's ledger */
size_t jetstream_messages(const struct sim_jetstream *, const char *stream);
size_t jetstream_consumers(const struct sim_jetstream *, bool only_busy);

/* client.c.  A client publishes on "t/<number>", leaves its Will on "w/<number>" and subscribes to "t/+". */
void client_connect(struct sim_client *, struct sim_server *); /* an earlier connection just falls silent */
void client_drop(struct sim_client *);
void client_disconnect(struct sim_client *);
void client_subscribe(struct sim_client *);
void client_unsubscribe(struct sim_client *);
void client_publish(struct sim_client *, bool retained);
void client_read(struct sim_conn *, struct str bytes);
void client_observe(struct sim *, const struct sim_message *stored);
void client_check_complete(const struct sim_client *);

/* chaos.c: random faults and traffic; then, with all faults healed, completeness. */
enum chaos {
	CHAOS_ANY,   /* a random choice of faults */
	CHAOS_CALM,  /* hand-overs alone */
	CHAOS_MOVES, /* clients often move away from a server that is cut off, also amid an UNSUBSCRIBE */
};
void chaos_run(uint64_t seed, enum chaos);

#endif
