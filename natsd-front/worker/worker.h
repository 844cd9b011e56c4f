/*
 * worker - a thread with its own event loop, connections, buffers and caches (docs/internals/front.md).
 *
 * This is its state; loop/turn.h runs it.
 */
#ifndef FRONT_WORKER_H
#define FRONT_WORKER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"
#include "common/base/qsbr.h"
#include "common/message/frame.h"
#include "common/ring/ring_out.h"
#include "common/subject/trie_cache.h"
#include "common/base/waiter.h"
#include "common/base/wheel.h"
#include "natsd-front/worker/local.h"
#include "natsd-front/base/out.h"
#include "natsd-front/account/settings.h"
#include "natsd-front/worker/shared.h"
#include "natsd-front/base/seldom.h"
#include "natsd-front/base/slots.h"
#include "natsd-front/worker/discard.h"

#define WORKER_READ_BYTES 65536u   /* one read of one socket */
#define WORKER_JOIN_BYTES 65536u   /* what a connection kept may be put in front of it */
#define WORKER_SUBS_A_TURN 1000	   /* SUB and UNSUB lines of all connections */
#define WORKER_RECEIVERS_A_TURN 65536u /* of messages of all connections: some milliseconds of work */
#define WORKER_CONN_CLASSES 64u /* see conn_class() */
#define WORKER_STACK_BYTES (1u << 20) /* touched only as deep as it goes */

struct audit;
struct conn;
struct conn_tls_room;
struct conn_ws_room;
struct early;
struct delivery;
struct errand;
struct event;
struct event_base;
struct fan;
struct gather;
struct hold;
struct msg_trace;
struct own_msg;
struct peer;
struct permit_cache;
struct tally;
struct worker;

enum { PEER_JS, PEER_RAFT, PEER_COUNT };

struct worker_stats { /* written by the worker only */
	uint64_t in_msgs, in_bytes, out_msgs, out_bytes;
	uint64_t total_conns;
	uint64_t slow_consumers, stalled, stale_conns;
	uint64_t dropped; /* for lack of memory, or because a list was at its bound */
	uint64_t overrun; /* messages of other servers for which a role had no room */
	uint64_t unstored; /* the same, of clients */
	uint64_t discarded[DISCARD_REASONS];
	struct link_stats {
		uint64_t in_msgs, in_bytes, out_msgs, out_bytes, slow, stale;
	} linked[MSG_FROM_LEAF + 1]; /* the shares of other servers in these, by enum msg_source */
};

struct retirement { /* loop/retire.h */
	enum retire_step step;
	bool keeps;	     /* as in struct local_retire */
	bool has_lost_link;  /* an established one could not be kept, so no connection may be */
	uint32_t chosen;     /* connections that this step has chosen to close */
	uint32_t next_slot;  /* of RETIRE_DETACH */
	struct mono began;   /* that step */
	struct mono look_at; /* whether it is done; 0: it is */
	uint64_t last_request; /* its position in the ring to natsd-js; UINT64_MAX: not known yet */
	bool clients_closed;
	int *sockets; /* of closed connections, whose output the kernel has not sent yet */
	uint32_t nsockets, sockets_size;
	size_t output_left;   /* bytes, at the last look */
	struct mono moved_at; /* when that changed */
};

struct conn_list {
	struct conn *head;
};

/* The memory with which a worker reads and writes sockets, through TLS and compression. */
struct io_room {
	uint8_t *read_buf;	   /* JOIN + READ bytes, shared by all connections */
	struct conn_tls_room *tls; /* conn/conn_tls.c; NULL: no connection needed it yet */
	struct buf s2_plain, s2_packed; /* scratch of conn/conn_s2.c */
};

struct tallies { /* traffic of connections that are gone (conn/tally.h) */
	struct tally *at; /* [size], by number of the account */
	uint32_t size;
};

/* Calls from the lower layers to the higher ones; loop/assembly.c names the functions. */
struct worker_hooks {
	/* First in every callback of the event loop.  It applies reloads, so a callback whose object a reload can
	 * free must not touch that afterwards (link/dial.c). */
	void (*enter)(struct worker *);
	void (*drain)(struct worker *); /* between reading input and acting on it */
	bool (*cross)(struct delivery *, const struct trie_result *); /* it matched an import */
	void (*interest_changed)(struct worker *, struct account *, struct str subject, bool added);
	void (*callout)(struct conn *, struct account *); /* request/callout.h */
	void (*conns_changed)(struct worker *, struct account *);
	void (*tracked_request)(struct worker *, struct str reply); /* import/latency.h */
	struct outlet (*outlet_towards)(struct worker *, const struct account *, const char *prefix); /* of that server */
	bool (*follow_prefix)(struct worker *, struct account *, const struct msg *); /* OUTLET_OF_PREFIX */
	void (*ping_routes)(struct worker *, int64_t time); /* cluster_ping() */
	void (*confirm_withdrawal)(struct worker *, uint64_t number); /* cluster_confirm_withdrawal() */
	void (*conn_closed)(struct conn *);
	void (*role_status)(struct worker *, unsigned role, const struct frame_status *);
	void (*role_ended)(struct worker *, unsigned role);
	void (*delivery_denied)(struct worker *, const struct account *, struct str reply); /* role/peer.h */
	bool (*mqtt_imported)(const struct delivery *origin, const struct delivery *arrival);
	void (*task_done)(struct worker *, void *task, int result); /* snapshot_task_done() */
	const struct conn_kind *mqtt_kind; /* of a WebSocket that asks for /mqtt */
	const struct conn_kind *leaf_kind; /* or for /leafnode */
};

struct worker {
	unsigned index;
	const struct worker_hooks *hooks;
	struct shared *shared;
	const struct settings *settings;
	const struct imports **claimed_imports; /* by importing account; NULL without operators */
	struct event_base *base;
	int base_fd;			/* what it waits on; -1: unknown */
	struct gather *gather;		/* of worker 0; NULL: every worker keeps its thread */
	struct event *bell_event, *tick_event;
	struct qsbr_thread *qsbr;
	struct link *links;		/* [nworkers]; nothing at our own place */
	struct link main;
	struct ring_out *to_role[PEER_COUNT]; /* owned by peers[] */
	struct peer *peers[PEER_COUNT];	/* NULL: that role does not run */
	struct ring **inbound;		/* [nworkers]: links[].from, for ring_merge() */
	uint64_t stamp;			/* of the records it writes (loop/causal_order.h) */
	struct ring *awaited;		/* input waits for a promised record there; NULL: none */

	struct mqtt_host *mqtt;		/* mqtt/mqtt.h; NULL: the server has no MQTT */
	struct early *early;		/* role/early.h */
	struct audit *audit;		/* conn/login_audit.h; NULL: none is under way */
	struct reply_paths *reply_paths; /* deliver/reply_paths.h; NULL: none */
	struct slots conns, subs;
	struct slots server_conns; /* of conn_adopt_server() */
	uint32_t leafs;	       /* of conns: the established leaf connections */
	uint32_t not_upgraded; /* of conns: see conn_awaits_upgrade() */
	struct pool *conn_pool;
	struct out_mem mem;
	struct trie_cache *cache;
	struct wheel *wheel;
	struct fan *fan;		/* deliver.c: scratch of one delivery */
	struct hold *holds;		/* deliver/stall.c: publishers that wait for its receivers */
	size_t nholds, holds_size;
	struct mono holds_due;		/* the next of them ends; 0: none */
	uint32_t near_gate[WORKER_CONN_CLASSES]; /* connections behind each bit of its public near_gate */
	struct msg_trace *traced;	/* complete, to be sent at the end of the turn */
	struct own_msg *own;		/* messages of the server itself, likewise */
	struct permit_cache *permits;	/* verdicts asked for lately */
	struct own_msg *own_last;
	struct buf crossings, request_info, headers; /* scratch of import/crossing.c */
	struct latency_table *latencies; /* import/latency_remote.c; NULL until needed */
	struct mono replies_due;	/* import/replies.c has timers to run; 0: none */
	char *scratch;
	size_t scratch_size;
	char *mapped;
	size_t mapped_size;
	struct io_room io;
	struct conn_ws_room *ws_room;	/* conn_ws.c; NULL: no connection needed it yet */

	struct conn_list dirty;		/* written to in this turn */
	struct conn_list closing;	/* to be closed at the end of the turn */
	struct conn_list moving;	/* to go to other workers then (conn/move.h) */
	struct conn_list lingering;	/* closed, with output that should still get out */
	struct conn_list resume;	/* no longer paused: held input, then the socket again */
	struct conn_list ring_wait;	/* paused while some list is not empty */
	struct conn_list order_wait;	/* paused while a ring is awaited */
	struct conn_list role_wait;	/* paused while a role is away or full */
	struct conn_list auth_wait;	/* paused while a helper looks at its credentials */
	struct conn_list mark_wait;	/* paused for marks of other workers */
	struct conn_list rate_wait;	/* paused by a rate limit, each until its own timer */
	struct conn_list stall_wait;	/* paused for a slow receiver */

	struct snapshot_ask *copying;	/* the question whose connections it copies, turn by turn */
	uint32_t copied;		/* slots that it went through for that */
	struct snapshot_ask *roles_ask;	/* the question that roles are answering; worker 0 only */
	struct mono now;		/* of this turn */
	int64_t wall_ns;		/* likewise, by way of wall_offset_ns */
	int64_t wall_offset_ns;		/* wall clock less monotonic clock, as of this second */
	struct mono tick_at;		/* when tick_event is due; 0: not set */
	struct mono second;		/* of the last once-a-second work */
	uint32_t role_epoch;		/* grows when roles_unready becomes true */
	uint32_t rung;			/* how often the bell was heard */
	uint64_t random;		/* xorshift state */
	struct blob *feeding;		/* the parser works in this blob; NULL: in read_buf */
	size_t feed_old;		/* of what it works on, bytes that an earlier read brought */
	struct waiter waiter;		/* of its own thread */
	uint64_t msgs_at_wait;		/* in and out, when the thread that runs it last waited */
	struct mono stop_by;		/* while stopping: no later than this */
	struct retirement retire;
	uint32_t subs_left;		/* lines of WORKER_SUBS_A_TURN that may still be taken */
	uint32_t receivers_left;	/* of WORKER_RECEIVERS_A_TURN */
	uint8_t rest_due;		/* seconds of quiet after which memory is given back */
	bool online;			/* may hold pointers into shared structures */
	bool in_turn;			/* turn_enter was called, turn_leave was not */
	bool roles_unready;		/* natsd-js or natsd-raft is away or its ring is full */
	bool congested;			/* a list to a ring is not empty: read no sockets */
	bool worked;			/* something happened in this turn */
	bool asked;			/* since that wait, it has routed a message with a reply subject */
	bool lame, stopping, stopped;
	bool reloading; /* its connections are looked at under new settings */
	uint64_t dropped_told, overrun_told, unstored_told; /* how much of these the log has reported */
	struct worker_stats stats;
	struct tallies tallies;
	struct seldom discards_logged[DISCARD_REASONS];
};

/* worker_link - the rings between two workers.  0; -1. */
int worker_link(struct worker *, struct worker *, struct err *);

/* worker_publish - everything committed so far becomes visible to the other workers and to the
 * roles.  It comes before every write to a socket. */
void worker_publish(struct worker *);

/* worker_random - uniform in [0, n), n > 0. */
uint32_t worker_random(struct worker *, uint32_t n);

/* worker_scratch - n bytes of the worker's, valid until the next call; NULL: no memory. */
char *worker_scratch(struct worker *, size_t n);

/* worker_mapped - the same, for the subject that a published one was mapped to. */
char *worker_mapped(struct worker *, size_t n);

/* worker_say_main - a record to the main thread. */
void worker_say_main(struct worker *, unsigned type, const void *, uint32_t n);

/* worker_send_errand - false: it stays the caller's. */
bool worker_send_errand(struct worker *, struct errand *);

#endif
