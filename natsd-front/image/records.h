/*
 * records - what an image says about a front (docs/internals/restart-front.md): protocol facts, never
 * pointers, flags words or permissions.
 *
 * A struct mono travels as its distance from the moment of packing, so deadlines stand still during the
 * pause; 0 stays "none".  An account is its number in the account table, which outlives the front.
 * Any change in this file needs a new IMAGE_VERSION.
 */
#ifndef FRONT_IMAGE_RECORDS_H
#define FRONT_IMAGE_RECORDS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"
#include "common/base/str.h"

#define IMAGE_VERSION 3u

/*
 * R(NAME, name, code, owner, rank, repeats)
 * Records stand in the order of their ranks.  One with an owner follows that record and belongs to it.
 */
/* clang-format off */
#define IMAGE_RECORDS(R) \
	R(SERVER,	server,		1,  NONE, 1, false) \
	R(ACCOUNT,	account,	2,  NONE, 2, true) \
	R(COUNTER,	counter,	3,  NONE, 3, true) \
	R(RATE,		rate,		4,  NONE, 4, true) \
	R(CLUSTER,	cluster,	31, NONE, 5, false) \
	R(TARGET,	target,		32, NONE, 6, true) \
	R(NEIGHBOUR,	neighbour,	34, NONE, 7, true) \
	R(MQTT,		mqtt,		50, NONE, 20, true) \
	R(MQTT_REQUEST,	mqtt_request,	51, MQTT, 1, true) \
	R(MQTT_TENANT,	mqtt_tenant,	52, MQTT, 1, true) \
	R(MQTT_SESSION,	mqtt_session,	53, MQTT, 1, true) \
	R(MQTT_WILL,	mqtt_will,	54, MQTT, 1, true) \
	R(MQTT_FILTER,	mqtt_filter,	55, MQTT, 1, true) \
	R(MQTT_CONSUMER, mqtt_consumer,	56, MQTT, 1, true) \
	R(MQTT_BACKLOG,	mqtt_backlog,	57, MQTT, 1, true) \
	R(MQTT_LIVE,	mqtt_live,	58, MQTT, 1, true) \
	R(MQTT_FLIGHT,	mqtt_flight,	59, MQTT, 1, true) \
	R(CONN,		conn,		5,  NONE, 20, true) \
	R(OUTPUT,	output,		6,  CONN, 1, true) \
	R(BODY,		body,		7,  CONN, 1, true) \
	R(SHARE,	share,		8,  CONN, 1, true) \
	R(TLS,		tls,		25, CONN, 2, false) \
	R(TLS_DIAL,	tls_dial,	40, CONN, 3, false) \
	R(CERTS,	certs,		26, CONN, 4, false) \
	R(S2,		s2,		27, CONN, 5, false) \
	R(WS,		ws,		9,  CONN, 6, false) \
	R(CLIENT,	client,		10, CONN, 7, false) \
	R(LINK,		link,		28, CONN, 7, false) \
	R(MQTT_DEVICE,	mqtt_device,	60, CONN, 7, true) \
	R(MQTT_ALIAS,	mqtt_alias,	61, CONN, 7, true) \
	R(MQTT_STAGED,	mqtt_staged,	62, CONN, 7, true) \
	R(LOGIN,	login,		11, CONN, 8, false) \
	R(REMOTE,	remote,		41, CONN, 8, false) \
	R(LEAF,		leaf,		42, CONN, 9, false) \
	R(ROUTE,	route,		33, CONN, 9, false) \
	R(GATEWAY,	gateway,	35, CONN, 9, false) \
	R(MODE,		mode,		36, CONN, 10, true) \
	R(TICKET_KEY,	ticket_key,	43, CONN, 10, true) \
	R(THROTTLE,	throttle,	12, CONN, 11, false) \
	R(SUB,		sub,		13, CONN, 12, true) \
	R(REMOTE_SUB,	remote_sub,	29, CONN, 12, true) \
	R(GRANT,	grant,		14, CONN, 13, true) \
	R(INPUT,	input,		15, CONN, 30, false) \
	R(WS_INPUT,	ws_input,	16, CONN, 31, false) \
	R(REPLY_PATH,	reply_path,	37, NONE, 30, true) \
	R(CENSUS,	census,		38, NONE, 31, false) \
	R(REPORT,	report,		39, NONE, 32, true) \
	R(ANNOUNCED,	announced,	30, NONE, 33, true) \
	R(REPLY,	reply,		17, NONE, 40, true) \
	R(INTEREST,	interest,	18, NONE, 41, true) \
	R(WATCH,	watch,		19, NONE, 42, true) \
	R(PEER,		peer,		20, NONE, 43, true) \
	R(SERIAL,	serial,		21, PEER, 1, true) \
	R(ANSWERED,	answered,	22, PEER, 2, true) \
	R(LISTED,	listed,		23, PEER, 3, true) \
	R(END,		end,		24, NONE, 50, false)
/* clang-format on */

#define IMAGE_ENUM(NAME, name, code, ...) IMAGE_##NAME = (code),
enum image_type { IMAGE_NONE, IMAGE_RECORDS(IMAGE_ENUM) };
#undef IMAGE_ENUM

/* ---- the server ---- */

struct image_server {
	uint32_t workers;
	uint64_t last_stamp, last_heard, last_event; /* numbers that must go on rising */
	uint64_t pinned_account_fails;
};

struct image_account { /* in operator mode: in service, or wanted by natsd-js */
	struct str name, token; /* the token is empty if there is none */
	bool is_bootstrapped, has_streams;
};

struct image_counter { /* one that a later front does not know is ignored */
	uint32_t worker;
	uint32_t account; /* 0: of the server */
	struct str name;
	uint64_t value;
};

struct image_rate { /* the debt of a rate limit */
	bool of_account; /* else of a user */
	struct str name;
	struct mono msgs_paid_off, bytes_paid_off;
	uint64_t held_us;
};

/* ---- a connection: the n-th CONN has the parcel's n-th socket ---- */

enum image_kind { IMAGE_KIND_CLIENT = 1, IMAGE_KIND_ROUTE, IMAGE_KIND_GATEWAY, IMAGE_KIND_LEAF, IMAGE_KIND_MQTT };

#define IMAGE_DIALLED UINT8_MAX

struct image_conn {
	uint8_t kind, listener; /* enum image_kind; the enum listener_id that accepted it, or IMAGE_DIALLED */
	uint32_t worker;
	uint64_t cid;
	struct str address, proxied_address; /* of 0, 4 or 16 bytes; the kernel's word counts before the first */
	uint16_t port, proxied_port;
	struct mono started, active_in, ping_at, rtt_from;
	int64_t start_wall_ns, last_wall_ns, rtt_ns;
	uint32_t pings_out;
	uint64_t in_msgs, in_bytes, out_msgs, out_bytes, stalls;
};

struct image_output { /* unsent */
	struct str bytes;
};

struct image_body { /* that several connections share; numbered from 0 through the whole image */
	struct str bytes;
};

struct image_share { /* unsent output that is a part of an earlier BODY */
	uint32_t body;
	uint64_t at, n;
};

struct image_tls { /* TLS 1.3; since version 2, like CERTS */
	uint16_t suite, fragment_max;
	struct str read_secret, write_secret;
	uint64_t read_number, write_number; /* of the next record */
	struct str partial;		    /* a record that has not arrived whole */
	uint8_t update_bytes;		    /* likewise of a KeyUpdate */
	bool owes_update;
	bool is_first, peer_has_ended; /* the handshake came before INFO; close_notify was read */
	struct str unsent;	       /* sealed; it goes out before all OUTPUT */
	uint64_t unsent_plain;	       /* bytes of output that it stands for */
};

struct image_tls_dial { /* this server is the TLS client; since version 3 */
	struct str name;      /* that the other server has proved */
	uint8_t ticket_head;  /* see struct tls_layer, also for the next */
	uint32_t ticket_left;
};

struct image_certs { /* of the peer; see struct tls_peer */
	struct str shown, issuers, anchor;
	int64_t expires_s;
};

struct image_ws {
	bool deflate, unmasked, small_frames; /* unmasked: the frames of the side that dialled */
	uint64_t framed; /* bytes of the output that are WebSocket frames already */
	struct str pongs, forwarded_for;
	struct str jwt_cookie, user_cookie, pass_cookie, token_cookie;
};

struct image_client {
	bool verbose, pedantic, echo, headers, no_responders, tls_required; /* as CONNECT said */
	bool has_connected, has_pinged, was_pinged, is_labelled, is_traced;
	uint8_t protocol;
	struct str name, lang, version, label;
	uint64_t subs_made;
};

enum image_login_state {
	IMAGE_LOGIN_AWAITED,   /* the client must send CONNECT first */
	IMAGE_LOGIN_OPEN,      /* it has, and waits for the decision */
	IMAGE_LOGIN_PASSED,    /* or none was needed */
	IMAGE_LOGIN_RECHECKED, /* it had passed, and a reload has it checked again */
};

struct image_login {
	uint8_t state;
	uint32_t account;
	struct str nonce, proxy;
	struct str user, pass, token, jwt, nkey, sig, proxy_sig; /* of CONNECT, like the next two lines */
	struct str name, lang, version, named_account;
	bool new_account;
	int64_t protocol;
	struct str admitted_jwt;  /* the user that it became; empty: none */
	uint32_t callout_account; /* whose service returned that; 0: none */
};

struct image_throttle {
	int64_t held_ns;
	bool is_charged; /* for its next message */
	bool peer_has_closed;
};

struct image_sub {
	struct str sid, subject, queue;
	uint64_t number, delivered, max;
};

struct image_grant { /* a reply subject under allow_responses */
	struct str reply;
	struct mono since;
	uint32_t answers;
};

struct image_input { /* read, and not yet acted on */
	struct str verb, rest; /* see parser_begun() */
	bool line_is_checked;  /* of a PUB or HPUB */
};

enum image_ws_end { IMAGE_WS_GOES_ON, IMAGE_WS_CLOSES, IMAGE_WS_BREAKS };

struct image_ws_input { /* see struct ws_position */
	uint8_t end;
	bool in_message, inflates;
	struct str head, control, deflated;
	uint64_t done, announced, inflated;
	struct str frames; /* not yet decoded */
};

/* ---- links, since version 3.  They name accounts as the wire does, since this server need not have them ---- */

struct image_s2 {
	uint8_t level;		     /* enum s2_level */
	uint64_t packed, stands_for; /* bytes at the front of the output that are compressed; their size before */
	bool has_begun;		     /* the input's stream identifier was read */
	struct str decoded, undecoded; /* input; they follow INPUT and WS_INPUT in this order */
};

struct image_link { /* see struct server_link */
	struct str name, cluster, stop, zone;
	bool headers, traces;
	uint32_t outlet_slot, outlet_life;
	/* Readings of the monotonic clock.  They prove that a message is recent, so the pause must not move them. */
	int64_t pinged;
	struct str pings; /* u64 each */
};

struct image_remote_sub {
	struct str origin, key; /* as in struct link_sub */
	uint32_t weight;	/* 0: a subject that an optimistic gateway has turned down */
};

struct image_announced { /* one count of the interest set, as the links have been told */
	struct str account, origin, subject, queue;
	uint8_t source; /* enum interest_source */
	int64_t count;
};

struct image_cluster {
	struct str name;
	bool is_generated;
	struct str dedicated; /* accounts, one per line */
};

struct image_target { /* an address that is dialled for routes */
	uint64_t number;
	struct str address, user, server_id;
	bool is_configured;
	uint8_t gossip;
	uint32_t addresses; /* that its name had */
};

struct image_route {
	struct str info;    /* JSON: the sum of the other server's INFO lines, with the route's place */
	struct str connect; /* JSON, if it was accepted */
	uint64_t target;    /* its number, if it was dialled */
	uint8_t compression; /* enum compression */
	uint32_t first_worker;
};

struct image_neighbour { /* another cluster */
	struct str name, discovered; /* URLs, one per line */
	int64_t rtt_ns;
	bool was_connected;
};

struct image_gateway {
	struct str cluster, address; /* if it was dialled */
	struct str connect;	     /* JSON, if it was accepted */
	struct str server_id;
	bool is_registered, is_optimistic;
};

struct image_mode { /* of an account on a gateway connection */
	struct str account;
	uint8_t mode; /* enum gateway_mode */
	bool is_declined;
};

struct image_remote { /* that has dialled this leaf connection; see struct remote */
	uint32_t index, url_index; /* in the options, which both fronts share */
	uint32_t turn;
	struct str address, discovered;
	bool tls_required;
};

struct image_leaf { /* see struct leaf */
	uint32_t account;
	struct str statement;			 /* JSON */
	struct str name, domain, remote_account; /* of the other server; a CONNECT counts before these */
	struct str loop_subject;
	uint8_t compression; /* enum compression */
	int64_t max_payload;
	bool takes_large;
	uint64_t largest_sent;
	uint64_t next_ticket, redeemed_end; /* see struct leaf_tickets, also for the next */
	struct str redeemed;
};

struct image_ticket_key { /* opens the tickets with a serial below `end` that no earlier key covers */
	struct str key;
	uint64_t end;
	struct mono until;
};

struct image_reply_path { /* of a request that came with a gateway's prefix */
	uint32_t worker, account;
	uint64_t seed, key; /* see deliver/reply_paths.c */
	struct mono until;
	struct str prefix;
	uint32_t outlet_worker, outlet_slot, outlet_life;
};

struct image_census {
	struct str secret; /* that seals the reply subjects of relayed requests */
};

struct image_report { /* of another server */
	struct str server_id, account; /* the latter may be empty */
	struct mono heard;
	uint32_t conns, leafs;
};

/* ---- MQTT, since version 3; mqtt/core/state.h explains the fields ---- */

struct image_mqtt {
	struct str home_key; /* gives each client ID its worker */
};

struct image_mqtt_request { /* queued, in the server's name: an acknowledgement, a Will, a store for an import */
	uint32_t worker, account;
	struct str subject, reply, headers, payload;
};

struct image_mqtt_tenant { /* its sessions follow */
	uint32_t worker, account;
};

struct image_mqtt_session { /* the records up to MQTT_FLIGHT belong to the last one */
	struct str client_id;
	uint64_t seq, owner;
	int64_t issued, left_ms; /* left_ms 0: it had a device */
	uint32_t expiry_s, amendments, ledger_token;
	struct mono taken_over;
	uint16_t last_id;
	bool amendable, dirty, will_stored, backlog_stored, has_releases, ledger_exists, ledger_dirty;
};

struct image_mqtt_will {
	uint8_t flags;
	struct str topic, properties, payload;
	struct str subject, user; /* only used if the device is gone; no subject: it is not published then */
};

struct image_mqtt_filter {
	struct str key;
	uint8_t options;
	uint32_t identifier;
	bool is_started;
};

struct image_mqtt_consumer {
	struct str filter; /* its key */
	uint8_t part;
	struct str name, deliver_subject;
	int64_t ack_wait_ns;
	uint16_t max_ack_pending;
};

struct image_mqtt_backlog { /* retained messages that are owed */
	struct str filter;
	uint8_t part;
	uint64_t next, last;
};

struct image_mqtt_live { /* a retained message that came live while they were fetched */
	uint64_t fingerprint;
};

enum image_mqtt_queue { IMAGE_MQTT_SENT, IMAGE_MQTT_WAITING, IMAGE_MQTT_HELD, IMAGE_MQTT_DORMANT };

struct image_mqtt_flight {
	struct str filter; /* empty: it has none */
	uint8_t part, queue, qos;
	uint16_t id;
	uint64_t seq;
	struct str ack_subject, release_subject, packet;
	struct mono refetched, sent_at, renewed;
	int64_t expires_ms;
	bool is_listed, is_stored; /* in the ledger */
	bool is_retained, released, confirming, release_sent, restored;
};

struct image_mqtt_device { /* a part of a CONN, like the next two */
	struct str client_id; /* empty: its CONNECT is still to be read */
	uint16_t keep_alive_s, receive_max;
	uint32_t packet_max;
	bool v5, is_traced, peer_has_closed, is_fetching;
	struct str deferred;
};

struct image_mqtt_alias {
	uint16_t number;
	struct str topic;
};

struct image_mqtt_staged { /* a QoS 2 message that awaits its PUBREL */
	uint16_t id;
};

/* ---- an open request between accounts ---- */

struct image_reply {
	uint64_t id, export_id;
	uint32_t requester, responder;
	struct str original;
	int64_t threshold_ns;
	struct mono deadline;
	bool singleton, api_timeout;
	uint32_t exporter; /* 0: its latency is not sampled, and the rest is unused */
	uint64_t service;  /* subject_hash() of the export */
	struct mono arrived;
	int64_t sent_wall_ns, rtt_ns;
	struct str results, requester_json, headers_json;
};

/* ---- natsd-js and natsd-raft; a role is an enum role ---- */

struct image_interest {
	uint32_t role, worker, account;
	uint64_t life, sid;
	struct str subject, queue;
};

struct image_watch {
	uint32_t account;
	uint64_t life, id;
	struct str subject, queue;
	bool matching, heard;
};

struct image_peer { /* the front's side of one pair of rings */
	uint32_t role, worker;
	uint64_t to_serial, from_serial;
	uint64_t hello_life, sent_at, dry_runs;
	uint16_t cut_type; /* of a frame whose first parts were read; 0: none */
	struct str cut;
};

struct image_serial { /* the highest of its lane */
	uint64_t serial;
};

struct image_answered {
	uint64_t position;
};

struct image_listed { /* a record that found no room in the ring */
	uint16_t type, flags;
	uint64_t stamp;
	struct str bytes;
};

struct image_end {
	uint32_t conns;
};

#endif
